#![doc = include_str!("../README.md")]

mod certificate;
mod credentials;
mod evaluation;
mod identity;
mod issuer;
mod key;
mod pem;
mod root;
mod token;

pub use certificate::Certificate;
pub use credentials::Credentials;
pub use evaluation::{RootError, evaluated};
pub use identity::Identity;
pub use issuer::{BACKDATED, Issuer, MANAGER, WORKER, signing_request};
pub use root::{Root, new_root, rotated};
pub use token::{derived_token, is_same_token, is_token_of, join_token};
