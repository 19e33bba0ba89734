//! Items that most programs never name: methods return them, or they serve tables and keys that are written by hand.

pub use crate::engine::{IndexMemory, TableDef};
pub use crate::object::compound::{AsKey, CompoundKey, FirstPart, Within};
pub use crate::object::index::{Indexes, Keys};
pub use crate::object::key::PrefixKey;
pub use crate::object::reference::{References, RefersTo};
pub use crate::object::topic::Topic;
pub use crate::schema::AnyObject;
pub use crate::schema::def::SchemaDef;
pub use crate::schema::framing::{Action, Framed, Framing};
pub use crate::schema::kind::ListedIn;
pub use crate::schema::kind_def::KindDef;
pub use crate::store::read::LatestView;
pub use crate::view::groups::Groups;
pub use crate::view::rows::Rows;
pub use crate::wait::position::ParsePositionError;
pub use crate::wait::wait_for::{Closed, WaitFor, WaitTimeoutError};
#[cfg(feature = "stream")]
pub use crate::watch::stream::SubscriptionStream;
