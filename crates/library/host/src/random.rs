//! Random bits of the operating system.

use std::hash::{BuildHasher, DefaultHasher, Hasher, RandomState};

pub use getrandom::Error;

/// Hashes with a secret key, so that nobody can choose names that collide.
pub struct KeyedHasher(u64);

/// Fills `bytes` with random bits from the operating system.
///
/// # Errors
///
/// The operating system gives no random bits.
pub fn fill(bytes: &mut [u8]) -> Result<(), Error> {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        process.fill_random(bytes);
        return Ok(());
    }
    getrandom::fill(bytes)
}

/// Returns 64 random bits from the operating system.
///
/// # Errors
///
/// As [`fill`].
pub fn u64() -> Result<u64, Error> {
    let mut bytes = [0; 8];
    fill(&mut bytes).map(|()| u64::from_le_bytes(bytes))
}

/// Returns 64 random bits. Falls back to a weaker source if the operating system provides none.
#[must_use]
pub fn u64_with_fallback() -> u64 {
    // Hash the process id, because a forked child inherits the seeds of its parent's hashers.
    u64().unwrap_or_else(|_| RandomState::new().hash_one(std::process::id()))
}

impl Default for KeyedHasher {
    fn default() -> Self {
        Self(u64_with_fallback())
    }
}

impl BuildHasher for KeyedHasher {
    type Hasher = DefaultHasher;

    fn build_hasher(&self) -> DefaultHasher {
        let mut hasher = DefaultHasher::new();
        hasher.write_u64(self.0);
        hasher
    }
}
