//! The deprecated constructors, whose stores name their log in their type.

use proposer::{Proposer, StartError};

use crate::commit::options::StoreOptions;
use crate::schema::Schema;
use crate::schema::changes::Changes;
use crate::store::Store;

impl<S: Schema, P: Proposer<Changes<S>>> Store<S, P> {
    /// Like [`Store::new`], but the type of the store names the log.
    ///
    /// # Errors
    /// Like [`Store::with_options`].
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Store::new`, and write the type as `Store<S>`"
    )]
    pub fn open(proposer: P) -> Result<Self, StartError> {
        Store::new(proposer).map(Store::retyped)
    }

    /// Like [`Store::with_options`], but the type of the store names the log.
    ///
    /// # Errors
    /// Like [`Store::with_options`].
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "use `Store::with_options`, and write the type as `Store<S>`"
    )]
    pub fn open_with(proposer: P, options: StoreOptions) -> Result<Self, StartError> {
        Store::with_options(proposer, options).map(Store::retyped)
    }

    /// Returns the same store, with a type that does not name the log.
    #[must_use]
    #[cfg_attr(not(show_deprecated), doc(hidden))]
    #[deprecated(
        since = "0.2.3",
        note = "open the store with `Store::new`, which returns a `Store<S>`"
    )]
    pub fn erase(self) -> Store<S> {
        self.retyped()
    }
}
