//! References to container images: `nginx`, `localhost:5000/team/app:1.2`, `nginx@sha256:...`.
//!
//! The grammar is that of `distribution/reference` for names as users write them. References are only validated, neither
//! completed nor resolved.

use store_objects::internal::image::{DEFAULT_REGISTRY, split_registry};

/// Maximum length of the complete name, including the registry and `library/`, which short names leave out.
const NAME_BYTES_MAX: usize = 255;

const TAG_BYTES_MAX: usize = 128;

/// Digest algorithms, with the number of hexadecimal digits.
const DIGESTS: [(&str, usize); 3] = [("sha256", 64), ("sha384", 96), ("sha512", 128)];

/// Validates an image reference. The error says what is wrong.
pub(crate) fn check(image: &str) -> Result<(), &'static str> {
    if image.len() == 64 && image.bytes().all(is_lower_hex) {
        return Err("64 hexadecimal digits are an image id, not a name");
    }
    let (domain, remainder) = split_registry(image);
    // Something that is not a host name may still be the first part of a path: `my_registry.local/app`.
    if !is_domain(domain) && !is_component(domain) {
        return Err("the registry before the first `/` is not a host name with an optional port");
    }
    let name_end = remainder.find([':', '@']).unwrap_or(remainder.len());
    let (path, rest) = remainder.split_at(name_end);
    let (tag, digest) = match rest.split_once('@') {
        Some((tag, digest)) => (tag, Some(digest)),
        None => (rest, None),
    };
    is_path(path)?;
    let library = if domain == DEFAULT_REGISTRY && !path.contains('/') {
        "library/".len()
    } else {
        0
    };
    if domain.len() + "/".len() + library + path.len() > NAME_BYTES_MAX {
        return Err("the name, with its registry, must not be longer than 255 bytes");
    }
    if !tag.strip_prefix(':').map_or(tag.is_empty(), is_tag) {
        return Err(
            "a tag has up to 128 letters, digits, `_`, `.` and `-`, and starts with none of the last two",
        );
    }
    if !digest.is_none_or(is_digest) {
        return Err(
            "a digest is sha256, sha384 or sha512, `:`, and its lower-case hexadecimal digits",
        );
    }
    Ok(())
}

fn is_domain(domain: &str) -> bool {
    let (host, port) = if domain.starts_with('[') {
        let Some(end) = domain.find(']') else {
            return false;
        };
        let (host, port) = domain.split_at(end + 1);
        match (port.is_empty(), port.strip_prefix(':')) {
            (true, _) => (host, None),
            (false, Some(port)) => (host, Some(port)),
            (false, None) => return false,
        }
    } else {
        match domain.split_once(':') {
            Some((host, port)) => (host, Some(port)),
            None => (domain, None),
        }
    };
    let is_number = |port: &str| !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
    port.is_none_or(is_number) && (is_ipv6_literal(host) || host.split('.').all(is_label))
}

fn is_ipv6_literal(host: &str) -> bool {
    host.strip_prefix('[')
        .and_then(|host| host.strip_suffix(']'))
        .is_some_and(|inner| {
            !inner.is_empty()
                && inner
                    .bytes()
                    .all(|byte| byte.is_ascii_hexdigit() || byte == b':')
        })
}

fn is_label(label: &str) -> bool {
    let bytes = label.as_bytes();
    let is_end = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
    is_end(bytes.first())
        && is_end(bytes.last())
        && bytes
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || *byte == b'-')
}

fn is_path(path: &str) -> Result<(), &'static str> {
    if path.contains(char::is_uppercase) {
        return Err("the repository name must be lower-case");
    }
    if !path.split('/').all(is_component) {
        return Err(
            "a component of the repository name is a-z and 0-9, with `.`, `_`, `__` or dashes between them",
        );
    }
    Ok(())
}

/// Whether it consists of lower-case letters and digits, in groups joined by `.`, `_`, `__` or any number of `-`.
fn is_component(component: &str) -> bool {
    let is_word = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let bytes = component.as_bytes();
    let is_end = |byte: Option<&u8>| byte.copied().is_some_and(is_word);
    is_end(bytes.first())
        && is_end(bytes.last())
        && bytes.split(|byte| is_word(*byte)).all(|joint| {
            matches!(joint, b"" | b"." | b"_" | b"__") || joint.iter().all(|byte| *byte == b'-')
        })
}

fn is_tag(tag: &str) -> bool {
    let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    tag.len() <= TAG_BYTES_MAX
        && tag.bytes().next().is_some_and(is_word)
        && tag
            .bytes()
            .all(|byte| is_word(byte) || byte == b'.' || byte == b'-')
}

fn is_digest(digest: &str) -> bool {
    digest.split_once(':').is_some_and(|(algorithm, hex)| {
        DIGESTS.contains(&(algorithm, hex.len())) && hex.bytes().all(is_lower_hex)
    })
}

fn is_lower_hex(byte: u8) -> bool {
    matches!(byte, b'0'..=b'9' | b'a'..=b'f')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_references() {
        let (hex, long) = ("a".repeat(64), "a".repeat(237));
        for image in [
            "image",
            "nginx:1.25",
            "library/nginx:latest",
            "localhost:5000/x:tag",
            "localhost/x",
            "UPPER/x",
            "Registry.example.com/a/b__c/d.e/f---g/h_i",
            "[2001:db8::1]:5000/x",
            "[::1]/x",
            "index.docker.io/x",
            "x:_t.a-g",
            &format!("x:{}", "t".repeat(128)),
            &format!("nginx@sha256:{hex}"),
            &format!("host.io/a/nginx:tag@sha256:{hex}"),
            &format!("x@sha512:{hex}{hex}"),
            &long,
            &format!("example.com/{long}/aaaaa"),
            &format!("u/{long}aaaaaa"),
            "foo_bar.example.com/app:latest",
            "a__b.c/x",
        ] {
            assert_eq!(check(image), Ok(()), "{image}");
        }
    }

    #[test]
    fn invalid_references() {
        let (hex, long) = ("a".repeat(64), "a".repeat(238));
        for image in [
            "",
            " x",
            "x ",
            "busybox###",
            "UPPER",
            "a/B",
            "docker.io/Lib/x",
            "x:",
            "x@",
            "/x",
            "x/",
            "a//b",
            "a.-b",
            "a___b",
            "-a",
            "a..b",
            "example.com:/x",
            "example.com:80a/x",
            "-example.com/x",
            "[::1/x",
            "[::1]5000/x",
            "[]/x",
            "x:-tag",
            "x:a:b",
            &format!("x:{}", "t".repeat(129)),
            "nginx@sha256:abc",
            &format!("x@md5:{}", &hex[..32]),
            &format!("x@sha256:{}", hex.to_uppercase()),
            &format!("x@sha256:{hex}@sha256:{hex}"),
            &hex,
            &long,
            &format!("index.docker.io/{long}"),
            &format!("example.com/{long}/aaaaa"),
            &format!("u/{long}aaaaaa"),
            "a_b.c:80/x",
            "A_b.c/x",
            "a___b.c/x",
            "a_b.c/X",
        ] {
            assert!(check(image).is_err(), "{image}");
        }
    }
}
