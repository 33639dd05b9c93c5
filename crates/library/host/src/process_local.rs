//! Static variables with a separate value in each simulated process.

/// Wraps the value of a `static`, so that simulated processes do not share the value.
pub struct ProcessLocal<T>(T);

impl<T: Default + Send + Sync + 'static> ProcessLocal<T> {
    /// Wraps `default`, which must equal `T::default()`. A `const fn` cannot call that method itself.
    pub const fn new(default: T) -> Self {
        Self(default)
    }

    /// Calls `action` with the value of this process.
    pub fn with<R>(&'static self, action: impl FnOnce(&T) -> R) -> R {
        #[cfg(feature = "simulation")]
        if let Some(process) = crate::simulated::current() {
            return action(&process.locals().get::<T>(std::ptr::from_ref(self).addr()));
        }
        action(&self.0)
    }
}
