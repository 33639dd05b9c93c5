//! Converts Python's settings of a lock into the library's builders.

#![expect(clippy::too_many_arguments, reason = "the generated constructor takes each field")]

use std::time::Duration;

use pyo3::prelude::*;
use quorate::{Lock, LockBuilder, LocksBuilder, NotAcquired, Voters};
use quorate_runtime::admission::Caller;

use crate::hold::MinHold;
use crate::voters::set_if_given;

/// The settings of a lock, which Python has validated. Durations are in milliseconds.
#[pyclass(frozen, get_all, from_py_object, new = "from_fields")]
#[derive(Clone)]
pub struct LockSettings {
    wait: Option<u64>,
    pub only_if_free: bool,
    hold_at_least: u64,
    hold_in_background: bool,
    hold_at_most: Option<u64>,
    limit: usize,
    ttl: u64,
    identity: Option<String>,
    key_prefix: String,
}

/// The builder for one lock or for several locks, ready to be taken.
pub enum Request {
    One(LockBuilder),
    Several(LocksBuilder),
}

/// Applies the settings that `LockBuilder` and `LocksBuilder` have in common.
macro_rules! configure {
    ($builder:expr, $settings:expr) => {{
        let LockSettings { wait, hold_at_most, ttl, identity, key_prefix, .. } = $settings;
        let mut lock = $builder.ttl(Duration::from_millis(*ttl)).key_prefix(key_prefix);
        lock = set_if_given(lock, *wait, |lock, wait| lock.wait(Duration::from_millis(wait)));
        lock = set_if_given(lock, *hold_at_most, |lock, max| lock.hold_at_most(Duration::from_millis(max)));
        set_if_given(lock, identity.as_ref(), |lock, identity| lock.identity(identity))
    }};
}

impl LockSettings {
    pub fn without_wait(self) -> Self {
        Self { wait: None, ..self }
    }

    pub fn min_hold(&self) -> MinHold {
        MinHold {
            duration: Duration::from_millis(self.hold_at_least),
            is_in_background: self.hold_in_background,
        }
    }

    pub fn one(&self, voters: &Voters, name: String) -> LockBuilder {
        configure!(voters.lock(name), self).limit(self.limit)
    }

    pub fn request(&self, voters: &Voters, names: Vec<String>, caller: Caller) -> Request {
        match <[String; 1]>::try_from(names) {
            Ok([name]) => Request::One(self.one(voters, name).caller(caller)),
            Err(names) => Request::Several(configure!(voters.lock_all(names), self).caller(caller)),
        }
    }
}

impl Request {
    pub async fn take(self, only_if_free: bool) -> Result<Vec<Lock>, NotAcquired> {
        Ok(match self {
            Self::One(lock) if only_if_free => vec![lock.try_take_explained().await?],
            Self::One(lock) => vec![lock.take_explained().await?],
            // Boxed, so that the futures of thousands of waiting single locks stay small.
            Self::Several(locks) if only_if_free => {
                Box::pin(locks.try_take_explained()).await?.into_iter().collect()
            }
            Self::Several(locks) => Box::pin(locks.take_explained()).await?.into_iter().collect(),
        })
    }
}
