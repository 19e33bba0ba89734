//! All clients of a follower share its connections to the leader. Nothing that one client does there may fail the requests of another.

use control_testing::managers::{Manager, start_three};
use h2::client::SendRequest;
use tonic::codegen::Bytes;
use tonic::{Code, Status};

async fn plain_client(manager: &Manager) -> SendRequest<Bytes> {
    let socket = tokio::net::UnixStream::connect(manager.server.socket()).await;
    let (client, connection) = h2::client::handshake(socket.unwrap()).await.unwrap();
    tokio::spawn(connection);
    client
}

/// Sends the parts of a request, and returns its status.
async fn call(
    client: &SendRequest<Bytes>,
    path: &str,
    timeout: &str,
    parts: &[&'static [u8]],
) -> Status {
    let request = hyper::Request::post(format!("http://localhost/{path}"));
    let request = request.header("grpc-timeout", timeout).body(()).unwrap();
    let mut client = client.clone().ready().await.unwrap();
    let (response, mut body) = client.send_request(request, false).unwrap();
    for (number, part) in (1..).zip(parts) {
        body.send_data(Bytes::from(*part), number == parts.len())
            .unwrap();
    }
    Status::from_header_map(response.await.unwrap().headers()).unwrap()
}

/// Regression: the empty frame that ends an engine's stream of logs was forwarded, and the leader closed the connection after 100.
#[tokio::test]
async fn empty_frames_do_not_close_a_followers_connection() {
    let [_leader, follower, _third] = &start_three().await;
    let client = plain_client(follower).await;
    for _ in 0..250 {
        let status = call(&client, "statehouse.v1.Store/Restore", "1M", &[b""]).await;
        assert_eq!(status.code(), Code::InvalidArgument, "{status}");
    }
}

/// Regression: such a write ended as `Cancelled`, which means that nothing was changed, or the follower blamed a lost leader.
#[tokio::test]
async fn a_write_through_a_follower_says_that_its_deadline_has_passed() {
    let [_leader, follower, _third] = &start_three().await;
    let client = plain_client(follower).await;
    let remove = "docker.swarmkit.v1.Control/RemoveConfig";
    for timeout in ["1M", "1n", "100u", "1m"] {
        let status = call(&client, remove, timeout, &[b"\0\0\0\0\x03\n\x01x"]).await;
        let has_passed = status.code() == Code::DeadlineExceeded
            && status.message().starts_with("Timeout expired");
        assert!(
            has_passed || status.code() == Code::NotFound,
            "{timeout}: {status}"
        );
    }
}
