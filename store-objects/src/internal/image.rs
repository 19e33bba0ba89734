//! The registry in the reference to a container image. Credentials belong to one registry, so clients and the server must agree on it.

/// The registry of names without one.
pub const DEFAULT_REGISTRY: &str = "docker.io";

/// Returns the registry from which engines pull an image, and the rest of the reference.
#[must_use]
pub fn split_registry(image: &str) -> (&str, &str) {
    match image.split_once('/') {
        Some(("index.docker.io", remainder)) => (DEFAULT_REGISTRY, remainder),
        Some((first, remainder))
            if first.contains(['.', ':'])
                || first == "localhost"
                || first.contains(char::is_uppercase) =>
        {
            (first, remainder)
        }
        _ => (DEFAULT_REGISTRY, image),
    }
}

/// Whether engines pull two images from the same registry.
#[must_use]
pub fn have_same_registry(one: &str, other: &str) -> bool {
    split_registry(one).0 == split_registry(other).0
}
