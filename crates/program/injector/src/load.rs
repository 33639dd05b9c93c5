//! Bounds the memory of the reviews under way. Parsed, a request takes many times its size.
//!
//! A review that waits for a registry gives up its turn, and counts against its namespace instead. So a registry that hangs
//! delays no pod of another namespace, and none that names its command.

use tokio::sync::{Semaphore, SemaphorePermit};

/// etcd stores no object above 1.5 MiB, unless it is told otherwise.
pub(crate) const MAX_REQUEST_BYTES: u32 = 2 << 20;
/// So many small requests are handled at a time. More wait, until the API server gives them up.
const MAX_IN_REVIEW: u32 = 64;
/// So many small requests of one namespace wait for registries. The server has 512 connections.
const MAX_WAITING: u32 = 128;

/// The turns of all reviews. It has a permit for each byte.
pub(crate) struct Turns(Semaphore);

/// The waits of one namespace for registries. It has a permit for each byte.
pub(crate) struct RegistryWaits(Semaphore);

pub(crate) struct Turn<'a> {
    bytes: u32,
    permit: Option<SemaphorePermit<'a>>,
}

impl Default for Turns {
    fn default() -> Self {
        Self(Semaphore::new(MAX_REQUEST_BYTES as usize))
    }
}

impl Turns {
    /// `announced` is the size of the request, if it says that.
    pub(crate) async fn take(&self, announced: Option<u64>) -> Turn<'_> {
        let bytes =
            announced.and_then(|bytes| u32::try_from(bytes).ok()).unwrap_or(u32::MAX).min(MAX_REQUEST_BYTES);
        Turn { bytes, permit: self.0.acquire_many(bytes.max(MAX_REQUEST_BYTES / MAX_IN_REVIEW)).await.ok() }
    }
}

impl Default for RegistryWaits {
    fn default() -> Self {
        Self(Semaphore::new(MAX_REQUEST_BYTES as usize))
    }
}

impl<'a> Turn<'a> {
    /// Exchanges the turn for a place among the waits. Returns whether there was one.
    pub(crate) fn begin_wait(&mut self, waits: &'a RegistryWaits) -> bool {
        let Ok(place) = waits.0.try_acquire_many(self.bytes.max(MAX_REQUEST_BYTES / MAX_WAITING)) else {
            return false;
        };
        self.permit = Some(place);
        true
    }
}
