//! An `Arc` of any type that still lends itself as `&Arc<T>`. Here it lies in a box; `memory/any_arc.rs` saves that allocation.

use std::any::{Any, TypeId};
use std::fmt;
use std::sync::Arc;

type Boxed = Box<dyn Any + Send + Sync>;

/// A type that an [`AnyArc`] can hold, with a description of the caller's.
pub struct ArcType<D> {
    id: TypeId,
    /// Gets an `Arc` of this type.
    clone: fn(&dyn Any) -> Boxed,
    description: D,
}

/// An `Arc<T>` whose `T` is known only at run time.
pub struct AnyArc<D: 'static> {
    arc: Boxed,
    of: &'static ArcType<D>,
}

const OF_ITS_TYPE: &str = "the `Arc` has this type";

impl<D> ArcType<D> {
    /// Describes the type `T`.
    pub const fn of<T: Any + Send + Sync>(description: D) -> Self {
        Self {
            id: TypeId::of::<T>(),
            clone: clone::<T>,
            description,
        }
    }

    /// Returns the description.
    pub const fn description(&self) -> &D {
        &self.description
    }
}

impl<D> AnyArc<D> {
    /// Hides the type of an `Arc`.
    ///
    /// # Panics
    /// If `of` describes another type.
    #[expect(clippy::needless_pass_by_value, reason = "as in `memory`")]
    pub fn new<T: Any>(of: &'static ArcType<D>, arc: Arc<T>) -> Self {
        assert!(of.id == TypeId::of::<T>(), "{OF_ITS_TYPE}");
        let arc = (of.clone)(&arc);
        Self { arc, of }
    }

    /// Returns the description of its type.
    #[must_use]
    pub const fn description(&self) -> &'static D {
        &self.of.description
    }

    /// Returns the `Arc`, if it has this type.
    #[must_use]
    pub fn downcast_ref<T: Any>(&self) -> Option<&Arc<T>> {
        self.arc.downcast_ref()
    }

    /// Like [`AnyArc::downcast_ref`], for changing it.
    pub fn downcast_mut<T: Any>(&mut self) -> Option<&mut Arc<T>> {
        self.arc.downcast_mut()
    }
}

impl<D> Clone for AnyArc<D> {
    fn clone(&self) -> Self {
        let arc = (self.of.clone)(&*self.arc);
        Self { arc, of: self.of }
    }
}

impl<D> fmt::Debug for ArcType<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ArcType").finish_non_exhaustive()
    }
}

impl<D> fmt::Debug for AnyArc<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AnyArc").finish_non_exhaustive()
    }
}

fn clone<T: Any + Send + Sync>(arc: &dyn Any) -> Boxed {
    Box::new(Arc::<T>::clone(arc.downcast_ref().expect(OF_ITS_TYPE)))
}
