//! Names for services that are created without one: the name of the image, with a number if that name is taken.

use store_objects::wire::{Service, ServiceSpec};
use tonic::Code;

use crate::error::Error;
use crate::kind::Kind as _;
use crate::requests::Create as _;
use crate::selection::Selection;
use crate::session::Session;
use crate::task::image;

/// Maximum length of the name of an image. A number fits behind it: names have at most 63 characters.
const BASE_CHARS_MAX: usize = 52;

/// Maximum number of attempts if other clients keep taking the name.
const ATTEMPTS_MAX: u32 = 20;

/// Creates a service with a generated name.
///
/// # Errors
/// If the server rejects the service.
pub(super) async fn create(
    session: &mut Session<'_>,
    mut spec: ServiceSpec,
) -> Result<Service, Error> {
    let base = base(&image(spec.task.as_deref()));
    let mut attempt = 0;
    loop {
        attempt += 1;
        let same_image = Selection::of_name_prefix(&base);
        let taken = Service::list(&mut session.client, &same_image).await?;
        let taken: Vec<_> = taken.iter().map(Service::display_name).collect();
        spec.annotations.get_or_insert_default().name = free(&base, &taken);
        match Service::create(&mut session.client, spec.clone()).await {
            // Another client has taken the name in the meantime.
            Err(status) if status.code() == Code::AlreadyExists && attempt < ATTEMPTS_MAX => {}
            result => return Ok(result?),
        }
    }
}

/// Returns the name of an image without registry, tag and digest, as a valid name of a service.
fn base(image: &str) -> String {
    let (image, _) = image.split_once('@').unwrap_or((image, ""));
    let (_, image) = image.rsplit_once('/').unwrap_or(("", image));
    let (image, _) = image.split_once(':').unwrap_or((image, ""));
    let valid = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
    let name: String = image.chars().map(valid).take(BASE_CHARS_MAX).collect();
    match name.trim_matches('-') {
        "" => "service".to_owned(),
        name => name.to_ascii_lowercase(),
    }
}

/// Returns the base, or else the base with the lowest number that is free. The server ignores the case of names.
fn free(base: &str, taken: &[String]) -> String {
    let is_free = |name: &String| !taken.iter().any(|taken| taken.eq_ignore_ascii_case(name));
    let numbered = (2_u32..).map(|number| format!("{base}-{number}"));
    std::iter::once(base.to_owned())
        .chain(numbered)
        .find(is_free)
        .expect("a free name because there are fewer services than numbers")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_comes_from_the_last_part_of_the_image() {
        for (image, expected) in [
            ("nginx", "nginx"),
            ("nginx:1.27", "nginx"),
            ("localhost:5000/team/web_app:v2", "web-app"),
            ("ghcr.io/a/b@sha256:0123", "b"),
            ("", "service"),
            ("_._", "service"),
        ] {
            assert_eq!(base(image), expected, "{image}");
        }
        assert_eq!(base(&"n".repeat(100)).len(), BASE_CHARS_MAX);
    }

    #[test]
    fn the_lowest_free_number_is_used() {
        let taken = ["Nginx", "nginx-2", "nginx-4"].map(str::to_owned);
        assert_eq!(free("nginx", &taken[1..]), "nginx");
        assert_eq!(free("nginx", &taken), "nginx-3");
    }
}
