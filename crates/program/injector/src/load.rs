//! Bounds the memory of concurrent admission reviews. A parsed request takes many times its size.
//!
//! A review that waits for a registry releases its share of the global limit, and counts against a limit of
//! its namespace instead. So a hanging registry delays neither pods of other namespaces nor pods with an
//! explicit command.

use tokio::sync::{Semaphore, SemaphorePermit};

/// The maximum size of a review request. By default, etcd stores no object above 1.5 MiB.
pub(crate) const MAX_REQUEST_BYTES: u32 = 2 << 20;
/// The maximum number of concurrent reviews of small requests. Further requests wait, at most until the API
/// server cancels them.
const MAX_IN_REVIEW: u32 = 64;
/// The maximum number of small requests per namespace that wait for registries. The server accepts 512
/// connections.
const MAX_WAITING: u32 = 128;

/// The global limit on concurrent reviews, with one permit per byte of a request.
pub(crate) struct Turns(Semaphore);

/// One namespace's limit on reviews that wait for registries, with one permit per byte of a request.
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
    /// Waits until the memory budget allows another admission review. `announced` is the request's content length, if known.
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
    /// Moves this review from the global limit to its namespace's limit on registry waits. Returns `false` if
    /// that limit is reached.
    pub(crate) fn begin_wait(&mut self, waits: &'a RegistryWaits) -> bool {
        let Ok(place) = waits.0.try_acquire_many(self.bytes.max(MAX_REQUEST_BYTES / MAX_WAITING)) else {
            return false;
        };
        self.permit = Some(place);
        true
    }
}
