//! Random bits of the operating system.

use std::hash::{BuildHasher, DefaultHasher, Hasher};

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

/// Returns random bytes to a caller that cannot report an error, such as the core when it draws a ballot.
///
/// # Panics
///
/// If the operating system gives no random bits, as `HashMap::new` does. A weaker source is no way out,
/// because two candidates with the same ballot would both lead.
#[must_use]
#[expect(clippy::expect_used, reason = "a system that has given random bits once goes on giving them")]
pub fn expect_bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    fill(&mut bytes).expect("the operating system gives no random bits");
    bytes
}

/// Returns 64 random bits, and panics as [`expect_bytes`] does.
#[must_use]
pub fn expect_u64() -> u64 {
    u64::from_le_bytes(expect_bytes())
}

impl Default for KeyedHasher {
    fn default() -> Self {
        Self(expect_u64())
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
