//! A short-lived cache for one value. One review fetches the value, and concurrent reviews share the result.

use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Moment;
use tokio::sync::Mutex;

/// How long a value is reused: long enough for a batch of pods that a controller creates.
const CACHE_TTL: Duration = Duration::from_secs(1);

pub(crate) struct ShortLivedCache<T>(Mutex<Option<(Moment, Arc<T>)>>);

impl<T> Default for ShortLivedCache<T> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<T> ShortLivedCache<T> {
    /// Returns the cached value, or awaits `read` if that value is missing or too old.
    pub(crate) async fn get(&self, read: impl Future<Output = T>) -> Arc<T> {
        let requested_at = clock::now().at;
        let mut last = self.0.lock().await;
        if let Some((_, value)) = last.as_ref().filter(|(at, _)| requested_at.is_before(at.plus(CACHE_TTL))) {
            return Arc::clone(value);
        }
        let value = Arc::new(read.await);
        *last = Some((clock::now().at, Arc::clone(&value)));
        value
    }
}
