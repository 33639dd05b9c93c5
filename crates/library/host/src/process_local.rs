//! Static variables that each process has for itself, also a simulated one.

/// The type of such a static.
pub struct ProcessLocal<T>(T);

impl<T: Default + Send + Sync + 'static> ProcessLocal<T> {
    /// `default` has to equal `T::default()`, which a constant cannot call.
    pub const fn new(default: T) -> Self {
        Self(default)
    }

    /// Calls `act` with the value of this process.
    pub fn with<R>(&'static self, act: impl FnOnce(&T) -> R) -> R {
        #[cfg(feature = "simulation")]
        if let Some(process) = crate::simulated::current() {
            return act(&process.locals().get::<T>(std::ptr::from_ref(self).addr()));
        }
        act(&self.0)
    }
}
