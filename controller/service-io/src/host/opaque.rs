//! Hides a large type from the compiler's proofs that futures are `Send`.
//!
//! For each method of an `async_trait`, the compiler goes through every type that the future can reach, several times and without its
//! cache. A trait object ends that search, at the price of one indirect call for each use.

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;

/// Like a `Box<T>` whose content can't be changed.
pub struct Opaque<T>(Box<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    pub fn new(value: T) -> Self {
        Self(Box::new(value))
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}

impl<T: fmt::Debug> fmt::Debug for Opaque<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, formatter)
    }
}
