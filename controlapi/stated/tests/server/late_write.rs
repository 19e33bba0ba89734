//! A forwarded write that the network delivers after its leader was replaced and elected again.

use std::net::SocketAddr;
use std::sync::Arc;

use stated_testing::managers::{Host, Manager, are_complete, tokens};
use stated_testing::{PATIENCE, create_config, until};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{Duration, sleep, timeout};
use tonic::Code;

/// More than the managers send each other at once, and less than a TLS record.
const BYTES: usize = 12_000;

/// What the proxy does with the next large message.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Large {
    Pass,
    Hold,
    Held,
    Deliver,
    Delivered,
}

/// Passes the bytes of one connection on. A connection with a held message stays open at the server, as after lost packets.
async fn relay(
    mut client: TcpStream,
    server: SocketAddr,
    large: &watch::Sender<Large>,
) -> Option<()> {
    let mut server = TcpStream::connect(server).await.ok()?;
    let ((mut requests, mut to_client), (mut answers, mut to_server)) =
        (client.split(), server.split());
    let mut buffer = vec![0; 1 << 16];
    let until_held = async {
        loop {
            let bytes = requests
                .read(&mut buffer)
                .await
                .ok()
                .filter(|bytes| *bytes > 0)?;
            if bytes >= BYTES && *large.borrow() == Large::Hold {
                return Some(bytes);
            }
            to_server.write_all(&buffer[..bytes]).await.ok()?;
        }
    };
    let bytes = tokio::select! {
        bytes = until_held => bytes?,
        _ = copy(&mut answers, &mut to_client) => return None,
    };
    large.send_replace(Large::Held);
    // The end of the request may follow separately. What the client sends after giving up is lost.
    let mut held = buffer[..bytes].to_vec();
    let _ = timeout(Duration::from_millis(200), requests.read_buf(&mut held)).await;
    large
        .subscribe()
        .wait_for(|now| *now == Large::Deliver)
        .await
        .ok()?;
    let _ = to_server.write_all(&held).await;
    // The fault lasts until the server has had time for a transaction.
    sleep(Duration::from_secs(1)).await;
    large.send_replace(Large::Delivered);
    Some(())
}

/// Regression: a write took effect a minute after its error, although a read under the next leader had shown that it had not.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_forwarded_write_is_refused_in_a_later_term() {
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = proxy.local_addr().unwrap().to_string();
    let mut first = Manager::start(Host::Here, None);
    let listening: SocketAddr = first.server.remote().parse().unwrap();
    first.kill();
    first
        .arguments
        .extend(["--advertise".to_owned(), address.clone()]);
    first.start_again();
    let (server, large) = (listening, Arc::new(watch::Sender::new(Large::Pass)));
    let shared = Arc::clone(&large);
    tokio::spawn(async move {
        while let Ok((client, _)) = proxy.accept().await {
            let large = Arc::clone(&shared);
            tokio::spawn(async move { relay(client, server, &large).await });
        }
    });
    let leads = async |asked: &Manager| asked.leader().await.map(|leader| leader == address);
    until("the proxy's address is stored", async || {
        leads(&first).await == Some(true)
    })
    .await;
    let token = tokens(&first).await.manager;
    let mut others = [(); 2].map(|()| Manager::start(Host::Here, Some((&first, &token))));
    let all_answer = async |asked: &Manager| {
        asked
            .nodes()
            .await
            .is_ok_and(|nodes| are_complete(&nodes, 3))
    };
    until("all have a vote", async || all_answer(&others[0]).await).await;

    let mut control = others[0].server.control().await;
    large.send_replace(Large::Hold);
    let mut state = large.subscribe();
    let depose = async {
        state.wait_for(|now| *now == Large::Held).await.unwrap();
        first.server.pause();
    };
    let send =
        async { tokio::join!(control.create_config(create_config("late", BYTES)), depose).0 };
    let lost = timeout(PATIENCE, send).await.unwrap().unwrap_err();
    assert_eq!(lost.code(), Code::DeadlineExceeded, "{lost}");
    until("another manager leads", async || {
        leads(&others[0]).await == Some(false)
    })
    .await;
    first.server.resume();

    until("the first manager leads again", async || {
        let leader = first.leader().await;
        for other in &mut others {
            if leader.as_deref() == Some(other.server.remote()) && all_answer(other).await {
                other.server.ask_to_end();
                other.server.ended();
                other.start_again();
            }
        }
        leads(&others[0]).await == Some(true)
    })
    .await;
    large.send_replace(Large::Deliver);
    let delivered = state.wait_for(|now| *now == Large::Delivered);
    timeout(PATIENCE, delivered).await.unwrap().unwrap();
    let mut control = first.server.control().await;
    let created = control.create_config(create_config("late", 1)).await;
    created.expect("the name is still free");
}
