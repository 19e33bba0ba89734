//! Many writes at once on each of several connections, which the server handles in the tasks of the connections.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use prost::Message as _;
use stated_testing::create_config;
use stated_testing::managers::start_steady;
use store_objects::wire::GetConfigRequest;
use tonic::Code;

use crate::frames;

const WRITES: usize = 100;

#[tokio::test]
async fn each_write_of_a_burst_gets_its_own_answer_and_version() {
    let managers = start_steady().await;
    // These clients neither read their answers nor leave, or they leave at once. The others must not wait for them.
    let abandon = || {
        let request = create_config("abandoned", 10).encode_to_vec();
        frames::call(
            managers[0].server.socket(),
            "Control/CreateConfig",
            &request,
            100,
        )
    };
    let _silent = abandon();
    drop(abandon());
    let write = async |connection: usize| {
        let control = managers[connection % 3].server.control().await;
        let writes = (0..WRITES).map(async |write| {
            // Each name comes twice, and some messages take several frames.
            let name = format!("config-{connection}-{}", write / 2);
            let request = create_config(&name, if write % 25 == 0 { 40_000 } else { 10 });
            let created = match control.clone().create_config(request.clone()).await {
                Ok(created) => created.into_inner().config.unwrap(),
                Err(taken) => {
                    assert_eq!(taken.code(), Code::AlreadyExists, "{taken}");
                    assert!(taken.message().contains(&format!("{name} ")), "{taken}");
                    return None;
                }
            };
            assert_eq!(created.spec, request.spec);
            let config_id = created.id.clone();
            let read = control
                .clone()
                .get_config(GetConfigRequest { config_id })
                .await;
            assert_eq!(read.unwrap().into_inner().config.as_ref(), Some(&created));
            Some(created.meta?.version?.index)
        });
        join_all(writes).await
    };
    let versions = join_all((0..6).map(write)).await.concat();
    let versions: Vec<_> = versions.into_iter().flatten().collect();
    assert_eq!(versions.len(), 6 * WRITES / 2);
    assert_eq!(BTreeSet::from_iter(&versions).len(), versions.len());
}
