//! Caches registry responses, so that many pods cost one request, and pods can start during an outage.
//!
//! The cache key includes the credentials, so a caller learns nothing about an image that its own credentials
//! cannot read.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_inject::ImageConfig;
use quorate_proto::Moment;

use crate::image::ResolvedImage;
use crate::reference::Reference;
use crate::{Credentials, Error, Registries};

/// How long a result is reused: long enough for the pods that a rollout creates at once. Later, a tag may
/// have moved or a login may have been revoked.
const DEFAULT_CACHE_TTL: Duration = Duration::from_secs(10);
/// The maximum number of cached images. With commands of at most 32 KiB, the entries take at most 32 MiB.
const MAX_ENTRIES: usize = 1024;

/// [`Registries`] with a bounded cache.
#[derive(Debug)]
pub struct CachedRegistries {
    registries: Registries,
    cache_ttl: Duration,
    slots: Mutex<Slots>,
}

/// The cache key: the image, and the digests of the credentials for its registry and mirrors.
type Key = (Reference, String);
/// A cache entry. The lock is held during a registry request, so that concurrent callers share the result.
type Slot = Arc<tokio::sync::Mutex<Option<Entry>>>;

#[derive(Debug, Default)]
struct Slots {
    /// The slots, each with the value of `access_counter` at its last access, for least-recently-used
    /// eviction.
    by_key: HashMap<Key, (u64, Slot)>,
    access_counter: u64,
}

#[derive(Debug)]
struct Entry {
    result: Result<ResolvedImage, Error>,
    /// When the latest request ended.
    at: Moment,
}

impl CachedRegistries {
    /// Wraps `registries` with an empty cache.
    #[must_use]
    pub fn new(registries: Registries) -> Self {
        Self { registries, cache_ttl: DEFAULT_CACHE_TTL, slots: Mutex::default() }
    }

    /// Sets how long a result is reused without a new request. The default is 10 s.
    #[must_use]
    pub fn with_cache_ttl(self, cache_ttl: Duration) -> Self {
        Self { cache_ttl, ..self }
    }

    /// Like [`Registries::read`], but cached. During an outage, returns the last successful result of any
    /// age, unless the registry has refused the image since.
    ///
    /// # Errors
    ///
    /// See [`Registries::read`].
    pub async fn read(&self, image: &str, credentials: &Credentials) -> Result<ImageConfig, Error> {
        let image: Reference = image.parse()?;
        let requested_at = clock::now().at;

        let logins = self
            .registries
            .sources
            .for_image(&image)?
            .iter()
            .map(|source| credentials.digest(source))
            .collect();
        let key = (image.clone(), logins);
        let slot = self.slots.lock().slot(key);
        let mut entry = slot.lock().await;

        // Callers that have waited for a request also share its failure. Otherwise they would each wait for a
        // timeout in turn.
        let is_current = |entry: &&Entry| {
            requested_at.is_before(entry.at)
                || entry.result.is_ok() && requested_at.leader_elapsed(entry.at) < self.cache_ttl
        };
        if let Some(entry) = entry.as_ref().filter(is_current) {
            return entry.result.clone().map(|resolved| resolved.config);
        }

        let known = entry.as_ref().and_then(|entry| entry.result.as_ref().ok());
        let result = match (self.registries.resolve(&image, credentials, known).await, known) {
            (Err(error), Some(known)) if error.is_outage() => Ok(known.clone()),
            (result, _) => result,
        };
        *entry = Some(Entry { result: result.clone(), at: clock::now().at });
        result.map(|resolved| resolved.config)
    }
}

impl Slots {
    fn slot(&mut self, key: Key) -> Slot {
        if self.by_key.len() >= MAX_ENTRIES && !self.by_key.contains_key(&key) {
            self.evict();
        }
        self.access_counter += 1;
        let (used, slot) = self.by_key.entry(key).or_default();
        *used = self.access_counter;
        Arc::clone(slot)
    }

    /// Evicts the least recently used entry. Failures go first, so that wrong image names do not displace
    /// results needed during an outage.
    fn evict(&mut self) {
        let is_useful = |slot: &Slot| {
            slot.try_lock().map_or(true, |entry| entry.as_ref().is_some_and(|entry| entry.result.is_ok()))
        };
        let oldest = self.by_key.iter().min_by_key(|(_, (used, slot))| (is_useful(slot), *used));
        if let Some(key) = oldest.map(|(key, _)| key.clone()) {
            self.by_key.remove(&key);
        }
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test that fails may panic")]
mod tests {
    use super::*;

    #[test]
    fn full_cache_evicts_failures_then_least_recently_used() {
        let key = |number: usize| (number.to_string().parse().unwrap(), String::new());
        let mut slots = Slots::default();
        // A slot with a request under way counts as useful.
        let mut requests: Vec<_> =
            (0..MAX_ENTRIES).map(|number| slots.slot(key(number)).try_lock_owned()).collect();
        drop(requests.remove(7));
        slots.slot(key(0));
        requests
            .extend([MAX_ENTRIES, MAX_ENTRIES + 1].map(|number| slots.slot(key(number)).try_lock_owned()));
        let dropped: Vec<_> =
            (0..MAX_ENTRIES + 2).filter(|number| !slots.by_key.contains_key(&key(*number))).collect();
        assert_eq!(dropped, [1, 7]);
    }
}
