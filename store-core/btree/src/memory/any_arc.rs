//! An `Arc` of any type that still lends itself as `&Arc<T>`, which `Arc<dyn Any>` cannot do. A box around it would cost an allocation.
//!
//! Invariant: `place` holds an `Arc<T>` of the type that `of` was made for.

use std::any::{Any, TypeId};
use std::fmt;
use std::mem::MaybeUninit;
use std::sync::Arc;

/// Room for one `Arc` of a sized type.
type Place = MaybeUninit<*const ()>;

/// A type that an [`AnyArc`] can hold, with a description of the caller's.
pub struct ArcType<D> {
    id: TypeId,
    clone: unsafe fn(&Place) -> Place,
    drop: unsafe fn(&mut Place),
    description: D,
}

/// An `Arc<T>` whose `T` is known only at run time. It takes two words.
pub struct AnyArc<D: 'static> {
    place: Place,
    of: &'static ArcType<D>,
}

// SAFETY: it is an `Arc` of a type that `ArcType::of` requires to be `Send + Sync`, and a shared reference to `D`.
unsafe impl<D: Sync> Send for AnyArc<D> {}
// SAFETY: as for `Send`.
unsafe impl<D: Sync> Sync for AnyArc<D> {}

impl<D> ArcType<D> {
    /// Describes the type `T`.
    pub const fn of<T: Any + Send + Sync>(description: D) -> Self {
        Self {
            id: TypeId::of::<T>(),
            // SAFETY: by the invariant, the caller's place holds an `Arc<T>`.
            clone: |place| put(Arc::clone(unsafe { &*place.as_ptr().cast::<Arc<T>>() })),
            // SAFETY: as above, and the caller does not use the place again.
            drop: |place| unsafe { place.as_mut_ptr().cast::<Arc<T>>().drop_in_place() },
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
    #[inline]
    pub fn new<T: Any>(of: &'static ArcType<D>, arc: Arc<T>) -> Self {
        assert!(of.id == TypeId::of::<T>(), "the `Arc` has this type");
        let place = put(arc);
        Self { place, of }
    }

    /// Returns the description of its type.
    #[inline]
    #[must_use]
    pub const fn description(&self) -> &'static D {
        &self.of.description
    }

    /// Returns the `Arc`, if it has this type.
    #[inline]
    #[must_use]
    pub fn downcast_ref<T: Any>(&self) -> Option<&Arc<T>> {
        if self.of.id != TypeId::of::<T>() {
            return None;
        }
        // SAFETY: by the invariant, the place holds an `Arc<T>`.
        Some(unsafe { &*self.place.as_ptr().cast() })
    }

    /// Like [`AnyArc::downcast_ref`], for changing it.
    #[inline]
    pub fn downcast_mut<T: Any>(&mut self) -> Option<&mut Arc<T>> {
        if self.of.id != TypeId::of::<T>() {
            return None;
        }
        // SAFETY: as in `downcast_ref`. The caller can only put another `Arc<T>` there.
        Some(unsafe { &mut *self.place.as_mut_ptr().cast() })
    }
}

impl<D> Clone for AnyArc<D> {
    #[inline]
    fn clone(&self) -> Self {
        // SAFETY: by the invariant, the function was made for the type in the place.
        let place = unsafe { (self.of.clone)(&self.place) };
        Self { place, of: self.of }
    }
}

impl<D> Drop for AnyArc<D> {
    #[inline]
    fn drop(&mut self) {
        // SAFETY: as in `clone`, and nothing reads the place afterwards.
        unsafe { (self.of.drop)(&mut self.place) }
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

#[inline]
fn put<T>(arc: Arc<T>) -> Place {
    const {
        assert!(size_of::<Arc<T>>() == size_of::<Place>());
        assert!(align_of::<Arc<T>>() <= align_of::<Place>());
    }
    let mut place = Place::uninit();
    // SAFETY: the assertions show that an `Arc<T>` fits.
    unsafe { place.as_mut_ptr().cast::<Arc<T>>().write(arc) };
    place
}
