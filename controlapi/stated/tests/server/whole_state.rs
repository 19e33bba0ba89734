//! `statehouse.v1.Store`: saving and restoring the state over the API, and comparing it.

use std::path::Path;

use controlapi_rpc::statehouse::store_client::StoreClient;
use controlapi_rpc::statehouse::{
    DigestRequest, DigestResponse, Member, RestoreRequest, SaveRequest, StatusRequest,
};
use stated_testing::{Need, Stated, skip};
use store_objects::wire::{Annotations, ConfigSpec, CreateConfigRequest, ListConfigsRequest};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// A server, and its clients. Nothing changes by itself, because configs need no control loop.
struct Server {
    stated: Stated,
    store: StoreClient<Channel>,
}

impl Server {
    async fn start(directory: &Path) -> Self {
        let stated = Stated::start(directory);
        let store = StoreClient::new(stated.channel().await);
        Self { stated, store }
    }

    async fn create_config(&self, name: &str, bytes: usize) {
        let annotations = Annotations {
            name: name.to_owned(),
            ..Annotations::default()
        };
        let spec = ConfigSpec {
            annotations: Some(annotations),
            data: vec![b'x'; bytes],
            ..ConfigSpec::default()
        };
        let request = CreateConfigRequest { spec: Some(spec) };
        let mut control = self.stated.control().await;
        control.create_config(request).await.unwrap();
    }

    async fn configs(&self) -> Vec<String> {
        let mut control = self.stated.control().await;
        let listed = control.list_configs(ListConfigsRequest::default()).await;
        let configs = listed.unwrap().into_inner().configs;
        let names = configs
            .into_iter()
            .filter_map(|config| Some(config.spec?.annotations?.name));
        let mut names: Vec<_> = names.collect();
        names.sort();
        names
    }

    /// Returns the backup in parts, and its version.
    async fn save(&mut self) -> (Vec<Vec<u8>>, u64) {
        let mut responses = self.store.save(SaveRequest {}).await.unwrap().into_inner();
        let mut parts = Vec::new();
        loop {
            let response = responses.message().await.unwrap().expect("a last response");
            if response.data.is_empty() {
                assert_eq!(response.objects, response.objects_total);
                assert_eq!(responses.message().await.unwrap(), None);
                return (parts, response.version);
            }
            parts.push(response.data.to_vec());
        }
    }

    async fn restore(&mut self, parts: Vec<Vec<u8>>) -> Result<u64, Status> {
        let parts = parts
            .into_iter()
            .map(|data| RestoreRequest { data: data.into() });
        let restored = self.store.restore(tokio_stream::iter(parts)).await?;
        Ok(restored.into_inner().version)
    }

    /// Returns the only member of the cluster.
    async fn status(&mut self) -> Member {
        let status = self.store.status(StatusRequest {}).await.unwrap();
        let status = status.into_inner();
        let [member] = &status.members[..] else {
            panic!("{status:?} has not one member");
        };
        assert!(member.reachable);
        assert_eq!(status.leader, member.id);
        assert_eq!(status.digest_version, member.version);
        member.clone()
    }
}

#[tokio::test]
async fn a_checkpoint_is_restored_on_another_server() {
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut first = Server::start(directories[0].path()).await;
    let mut second = Server::start(directories[1].path()).await;
    for name in ["a", "b", "c", "d", "e"] {
        first.create_config(name, 900_000).await;
    }
    second.create_config("another", 1).await;
    let before = second.status().await;
    let (parts, version) = first.save().await;
    assert!(parts.len() > 1, "it has several parts");
    assert_ne!(before.digest, first.status().await.digest);

    let restored = second.restore(parts).await.unwrap();
    assert!(restored > before.version.max(version));
    assert_eq!(second.configs().await, ["a", "b", "c", "d", "e"]);
    let (first, second) = (first.status().await, second.status().await);
    assert_eq!(first.version, version);
    assert_eq!(first.digest, second.digest);
}

#[tokio::test]
async fn an_incomplete_or_damaged_state_changes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let mut server = Server::start(directory.path()).await;
    server.create_config("a", 900_000).await;
    let (complete, _) = server.save().await;
    server.create_config("b", 1).await;
    let before = server.status().await;

    let mut cut_off = complete.clone();
    cut_off.pop();
    let mut damaged = complete.clone();
    damaged[0][20] ^= 1;
    let foreign = vec![vec![b'x'; 1 << 20]; 8];
    for parts in [cut_off, damaged, foreign, Vec::new()] {
        let error = server.restore(parts).await.unwrap_err();
        assert_eq!(error.code(), Code::InvalidArgument, "{error}");
        let text = error.message();
        assert!(text.starts_with("nothing was restored; "), "{text}");
    }
    assert_eq!(server.status().await, before);
    server.restore(complete).await.unwrap();
    assert_eq!(server.configs().await, ["a"]);
}

#[tokio::test]
async fn a_member_tells_its_digest_at_a_later_version() {
    let directory = tempfile::tempdir().unwrap();
    let mut server = Server::start(directory.path()).await;
    let (sender, requests) = mpsc::channel(1);
    let digests = server.store.digest(ReceiverStream::new(requests)).await;
    let mut digests = digests.unwrap().into_inner();
    let own = digests.message().await.unwrap().unwrap();
    assert!(own.version <= server.status().await.version);
    assert_eq!(own.digest, "");

    server.create_config("a", 1).await;
    server.create_config("b", 1).await;
    let then = server.status().await;
    server.create_config("c", 1).await;
    let version = then.version;
    sender.send(DigestRequest { version }).await.unwrap();
    let digest = digests.message().await.unwrap().unwrap();
    let expected = DigestResponse {
        version,
        digest: then.digest,
    };
    assert_eq!(digest, expected);
    assert_eq!(digests.message().await.unwrap(), None);
}

#[tokio::test]
async fn a_member_has_no_digest_of_the_past() {
    let directory = tempfile::tempdir().unwrap();
    let mut server = Server::start(directory.path()).await;
    let version = server.status().await.version - 1;
    let request = tokio_stream::once(DigestRequest { version });
    let mut digests = server.store.digest(request).await.unwrap().into_inner();
    digests.message().await.unwrap().unwrap();
    let error = digests.message().await.unwrap_err();
    assert_eq!(error.code(), Code::Aborted, "{error}");
}

#[tokio::test]
async fn stated_restore_fills_only_an_empty_directory() {
    let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (mut server, file) = (Server::start(old.path()).await, old.path().join("backup"));
    server.create_config("kept", 10).await;
    let mut restore = std::process::Command::new(env!("CARGO_BIN_EXE_stated"));
    restore
        .arg("restore")
        .arg(&file)
        .arg("--state-dir")
        .arg(new.path().join("state"));
    assert_eq!(restore.output().unwrap().status.code(), Some(3));
    assert_eq!(
        new.path().read_dir().unwrap().count(),
        0,
        "a server would take an empty log for a state"
    );
    std::fs::write(&file, server.save().await.0.concat()).unwrap();
    assert!(restore.output().unwrap().status.success());
    let again = String::from_utf8(restore.output().unwrap().stderr).unwrap();
    assert!(again.contains("is not empty"), "{again}");
    assert_eq!(Server::start(new.path()).await.configs().await, ["kept"]);
}

/// Regression: the restore gave the files to the owner of the volume. In Kubernetes, that is root, and only the group is the pod's.
#[tokio::test]
async fn stated_restore_needs_no_root_on_a_volume_that_its_group_may_write() {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
    use std::os::unix::process::CommandExt as _;

    const USER: u32 = 1_000;
    let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let [program, file, volume] = ["stated", "backup", "volume"].map(|it| new.path().join(it));
    fs::create_dir(&volume).unwrap();
    if chown(&volume, Some(0), Some(USER)).is_err() {
        return skip(Need::ROOT);
    }
    // A process that is started meanwhile must not inherit the open file, so this process does not write it.
    let mut copy = std::process::Command::new("cp");
    assert!(
        copy.arg(env!("CARGO_BIN_EXE_stated"))
            .arg(&program)
            .status()
            .unwrap()
            .success()
    );
    fs::write(
        &file,
        Server::start(old.path()).await.save().await.0.concat(),
    )
    .unwrap();
    for (path, mode) in [
        (new.path(), 0o755),
        (&program, 0o755),
        (&file, 0o644),
        (&volume, 0o2775),
    ] {
        fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }
    let mut restore = std::process::Command::new(program);
    restore.uid(USER).gid(USER).arg("restore").arg(file);
    let restored = restore.arg("--state-dir").arg(&volume).output().unwrap();
    assert!(restored.status.success(), "{restored:?}");
    assert_eq!(volume.join("log").metadata().unwrap().uid(), USER);
}

/// Regression: the state was written beside the directory, and then renamed. That fails for a mount point.
#[tokio::test]
async fn stated_restore_keeps_an_existing_directory_and_writes_nothing_beside_it() {
    use std::fs;
    use std::os::unix::fs::MetadataExt as _;

    let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (mut server, file) = (Server::start(old.path()).await, old.path().join("backup"));
    server.create_config("kept", 10).await;
    fs::write(&file, server.save().await.0.concat()).unwrap();
    let (state, socket) = (
        new.path().join("state"),
        stated_testing::socket_in(new.path()),
    );
    // A restore that was killed has left its directory.
    for name in ["lost+found", "restoring/log"] {
        fs::create_dir_all(state.join(name)).unwrap();
    }
    let started = String::from_utf8(stated_testing::run(&state, &socket).stderr).unwrap();
    assert!(started.contains("run `stated restore` again"), "{started}");

    let identity = || {
        (
            state.metadata().unwrap().ino(),
            new.path().metadata().unwrap().modified().unwrap(),
        )
    };
    let before = identity();
    let restored = stated_testing::command(&state, &socket)
        .arg("restore")
        .arg(&file)
        .output()
        .unwrap();
    assert!(restored.status.success(), "{restored:?}");
    assert_eq!(identity(), before);
    assert!(state.join("lost+found").exists() && !state.join("restoring").exists());
    assert_eq!(Server::start(new.path()).await.configs().await, ["kept"]);
}
