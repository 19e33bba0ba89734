//! Sends gRPC calls as raw HTTP/2 frames, so that a test decides whether and how to read the responses.

use std::io::Write as _;
use std::os::unix::net::UnixStream;
use std::path::Path;

/// Frame types.
pub(crate) const DATA: u8 = 0;
pub(crate) const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const WINDOW_UPDATE: u8 = 8;

/// Flags.
pub(crate) const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// Connects, and sends a message to a method (`Service/Method`) on each of `streams` streams. Reads nothing.
pub(crate) fn call(socket: &Path, method: &str, message: &[u8], streams: u32) -> UnixStream {
    let path = format!("/docker.swarmkit.v1.{method}");
    let headers = [
        &[0x83, 0x86, 0x04, u8::try_from(path.len()).unwrap()][..],
        path.as_bytes(),
        &[0x0f, 0x10, 16],
        b"application/grpc",
    ];
    let body = [&[0][..], &length(message), message].concat();
    let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    // The largest window for each stream and for the connection.
    bytes.extend(frame(SETTINGS, 0, 0, &[0, 4, 0x7f, 0xff, 0xff, 0xff]));
    bytes.extend(frame(WINDOW_UPDATE, 0, 0, &[0x7f, 0xff, 0, 0]));
    for id in (0..streams).map(|number| 2 * number + 1) {
        bytes.extend(frame(HEADERS, END_HEADERS, id, &headers.concat()));
        bytes.extend(frame(DATA, END_STREAM, id, &body));
    }
    let mut stream = UnixStream::connect(socket).unwrap();
    stream.write_all(&bytes).unwrap();
    stream
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [
        &length(payload)[1..],
        &[kind, flags],
        &stream.to_be_bytes(),
        payload,
    ]
    .concat()
}

fn length(bytes: &[u8]) -> [u8; 4] {
    u32::try_from(bytes.len()).unwrap().to_be_bytes()
}
