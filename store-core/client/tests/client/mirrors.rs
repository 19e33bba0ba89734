//! Mirrors and pages of the library's routes.

use std::assert_matches;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use proposer_testing::{Flow, Proxy};
use statehouse::prelude::*;
use store_client::MirrorChange;
use store_client::{ClientError, MirrorView};

use crate::service::*;

fn ids(view: &MirrorView<Slot>) -> Vec<u64> {
    view.iter().map(|(_, slot)| slot.id).collect()
}

#[tokio::test]
async fn a_mirror_follows_reconnects_and_ends_with_its_last_handle() {
    for path in ["/events", "/resumable"] {
        let store = store();
        let (port, _) = serve(&store, keeping(9)).await;
        let proxy = Proxy::new(port, Duration::ZERO);
        let send = async |on, off| {
            client(port)
                .send(&RequestId::random(), &switch(on, off, 0))
                .await
                .unwrap()
                .version
        };
        send(1, 0).await;
        let mut mirror = client(proxy.port()).mirror::<Slot>(path).await.unwrap();
        let first = mirror.view();
        assert_eq!(
            ids(&soon(mirror.wait_for(send(2, 0).await)).await.unwrap()),
            [1, 2]
        );
        until(|| mirror.is_current()).await;

        proxy.set(Flow::Refused);
        proxy.cut();
        while mirror.is_current() {
            soon(mirror.changed()).await.unwrap();
        }
        assert_matches!(mirror.last_error(), Some(ClientError::Connection(_)));
        let missed = send(3, 2).await;
        proxy.set(Flow::Open);
        let last = soon(mirror.wait_for(missed)).await.unwrap();
        assert_eq!((ids(&first), ids(&last)), (vec![1], vec![1, 3]));
        let has_resumed = std::ptr::eq(first.get("1").unwrap(), last.get("1").unwrap());
        assert_eq!(has_resumed, path == "/resumable");

        let clone = mirror.clone();
        drop(mirror);
        soon(clone.wait_for(send(4, 0).await)).await.unwrap();
        until(|| clone.is_current() && clone.last_error().is_none()).await;
        drop(clone);
        until(|| store.stats().watches == 0).await;
    }
}

#[tokio::test]
async fn a_restore_replaces_the_whole_result_and_pages_have_each_object() {
    let (store, mut backup) = (store(), Vec::new());
    let (port, commands) = serve(&store, keeping(9)).await;
    for on in 1..=1_100 {
        commands.send_without_id(&switch(on, 0, 0)).await.unwrap();
        if on == 1 {
            store.save(&mut backup).unwrap();
        }
    }
    let listed: Vec<_> = client(port)
        .list("/slots?limit=300")
        .map_ok(|slot: Slot| slot.id)
        .try_collect()
        .await
        .unwrap();
    assert!(listed.into_iter().eq(1..=1_100));
    let token = store
        .view()
        .page_after(Slot::BY_IS_ON.eq(&true), 1_000, None)
        .unwrap()
        .next
        .unwrap();
    let rest: Vec<Slot> = client(port)
        .list(&format!("/slots?after={token}&limit=30"))
        .try_collect()
        .await
        .unwrap();
    assert_eq!(rest.len(), 100);
    let mirror = client(port).mirror::<Slot>("/resumable").await.unwrap();
    assert_eq!(mirror.view().len(), 1_100);
    assert_eq!(
        ids(&soon(mirror.wait_for(store.restore(&*backup).unwrap()))
            .await
            .unwrap()),
        [1]
    );
}

#[tokio::test]
async fn a_new_whole_result_gives_only_its_differences() {
    let store = store();
    let (port, commands) = serve(&store, keeping(9)).await;
    let send = async |on, off| commands.send_without_id(&switch(on, off, 0)).await.unwrap();
    send(1, 0).await;
    send(2, 0).await;
    let proxy = Proxy::new(port, Duration::ZERO);
    let mut mirror = client(proxy.port())
        .mirror::<Slot>("/events")
        .await
        .unwrap();
    assert_eq!(soon(mirror.next_changes()).await.unwrap().len(), 2);
    proxy.set(Flow::Refused);
    proxy.cut();
    send(3, 1).await;
    proxy.set(Flow::Open);
    let changes = soon(mirror.next_changes()).await.unwrap();
    std::assert_matches!(&changes[..], [MirrorChange::Removed(old), MirrorChange::Added(new)] if (old.id, new.id) == (1, 3));
}
