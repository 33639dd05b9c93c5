//! A value that many reviews need at once. One of them reads it, and the others get the same.

use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Moment;
use tokio::sync::Mutex;

/// Covers the pods that a controller makes in one go.
const FRESHNESS: Duration = Duration::from_secs(1);

pub(crate) struct Recent<T>(Mutex<Option<(Moment, Arc<T>)>>);

impl<T> Default for Recent<T> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<T> Recent<T> {
    /// Awaits `read` only if the last value is too old.
    pub(crate) async fn get(&self, read: impl Future<Output = T>) -> Arc<T> {
        let asked = clock::now().at;
        let mut last = self.0.lock().await;
        if let Some((_, value)) = last.as_ref().filter(|(at, _)| asked.is_before(at.plus(FRESHNESS))) {
            return Arc::clone(value);
        }
        let value = Arc::new(read.await);
        *last = Some((clock::now().at, Arc::clone(&value)));
        value
    }
}
