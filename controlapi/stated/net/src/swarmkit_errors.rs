//! Replaces errors of the gRPC library by those that SwarmKit returns.
//!
//! Clients match on codes and texts. The gRPC library answers some requests itself, before a handler runs. Three of these
//! errors differ from SwarmKit's: the request is too large, it cannot be decoded, or
//! the method does not exist. Texts of all errors are also shortened to fit into a header. Everything else passes
//! unchanged.

use controlapi::internal::{TEXT_BYTES_MAX, shortened};
use tonic::codegen::http::{HeaderMap, HeaderValue, Uri};
use tonic::{Code, Status};

/// Maximum size of a request, in bytes. Same as SwarmKit's.
pub const REQUEST_BYTES_MAX: usize = 4 << 20;
/// Maximum size, in bytes, of requests for certificates, which need no certificate, and of those for logs, which contain up to 1,000
/// ids.
pub(super) const SMALL_BYTES_MAX: usize = 64 << 10;

/// Replaces the gRPC status in the headers of a response that consists of nothing else.
pub(super) fn replace_status(uri: &Uri, headers: &mut HeaderMap) {
    let Some(status) = Status::from_header_map(headers) else {
        return;
    };
    let (code, text) = match swarmkit_error(uri.path(), status.code(), status.message()) {
        Some(swarmkit_error) => swarmkit_error,
        None if status.message().len() > TEXT_BYTES_MAX => {
            (status.code(), status.message().to_owned())
        }
        None => return,
    };
    headers.insert(Status::GRPC_STATUS, HeaderValue::from(i32::from(code)));
    headers.remove(Status::GRPC_MESSAGE);
    // Without a text if no header can hold it; the code is enough.
    let _ = Status::new(code, shortened(text)).add_header(headers);
}

/// Returns SwarmKit's code and text for an error of the gRPC library.
fn swarmkit_error(path: &str, code: Code, message: &str) -> Option<(Code, String)> {
    match code {
        Code::OutOfRange => {
            let size = message.strip_prefix("Error, decoded message length too large: found ")?;
            let (size, rest) = size.split_once(" bytes, the limit is: ")?;
            let max = rest.strip_suffix(" bytes")?;
            Some((
                Code::ResourceExhausted,
                format!("grpc: received message larger than max ({size} vs. {max})"),
            ))
        }
        Code::Internal => {
            let what = message.strip_prefix("failed to decode Protobuf message: ")?;
            Some((
                Code::Internal,
                format!("grpc: error unmarshalling request: {what}"),
            ))
        }
        Code::Unimplemented if message.is_empty() => {
            let (service, method) = path.strip_prefix('/')?.split_once('/')?;
            Some((
                code,
                format!("unknown method {method} for service {service}"),
            ))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers_after(path: &'static str, status: &Status) -> Status {
        let mut headers = HeaderMap::new();
        status.add_header(&mut headers).unwrap();
        replace_status(&Uri::from_static(path), &mut headers);
        Status::from_header_map(&headers).unwrap()
    }

    #[test]
    fn errors_of_the_grpc_library_are_replaced() {
        let large = "Error, decoded message length too large: found 5242911 bytes, the limit is: 4194304 bytes";
        for (given, code, text) in [
            (
                Status::out_of_range(large),
                Code::ResourceExhausted,
                "grpc: received message larger than max (5242911 vs. 4194304)",
            ),
            (
                Status::internal("failed to decode Protobuf message: invalid wire type"),
                Code::Internal,
                "grpc: error unmarshalling request: invalid wire type",
            ),
            (
                Status::unimplemented(""),
                Code::Unimplemented,
                "unknown method Fly for service a.Bird",
            ),
        ] {
            let received = headers_after("/a.Bird/Fly", &given);
            assert_eq!((received.code(), received.message()), (code, text));
        }
    }

    #[test]
    fn texts_that_quote_the_request_are_shortened() {
        let long = "x".repeat(10_000);
        for (path, given) in [
            (format!("/a.Bird/{long}"), Status::unimplemented("")),
            ("/a.Bird/Fly".to_owned(), Status::unimplemented(long)),
        ] {
            let mut headers = HeaderMap::new();
            given.add_header(&mut headers).unwrap();
            replace_status(&path.parse().unwrap(), &mut headers);
            let received = Status::from_header_map(&headers).unwrap();
            assert_eq!(received.code(), Code::Unimplemented);
            assert!(received.message().len() <= TEXT_BYTES_MAX, "{received}");
            assert!(received.message().contains("bytes left out"), "{received}");
        }
    }

    #[test]
    fn errors_of_handlers_are_unchanged() {
        for given in [
            Status::out_of_range("history is gone"),
            Status::internal("broken"),
            Status::unimplemented("renaming services is not supported"),
            Status::not_found("service ünknown not found"),
        ] {
            let received = headers_after("/a.Bird/Fly", &given);
            assert_eq!(
                (received.code(), received.message()),
                (given.code(), given.message())
            );
        }
    }

    #[test]
    fn a_response_without_a_status_is_unchanged() {
        let mut headers = HeaderMap::new();
        replace_status(&Uri::from_static("/a.Bird/Fly"), &mut headers);
        assert!(headers.is_empty());
    }
}
