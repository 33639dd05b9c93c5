//! Warns if a pod of another Kubernetes namespace holds a lock or election that a client asks for.
//!
//! Each namespace has its own Kubernetes Leases, but all share the names at the voters. So the copy of a
//! program in `staging` can keep the production copy waiting, which then looks like any standby.

use std::collections::HashSet;
use std::time::Duration;

use quorate_api::LockBuilder;
use quorate_host::sync::Mutex;
use quorate_runtime::{CandidateInfo, Leader};
use tokio::time::sleep;

/// How long a request waits before the holder's namespace is checked. A shorter wait is ordinary contention.
const FIRST_POLL_AFTER: Duration = Duration::from_secs(5);
/// The interval between polls for one request. Polls repeat because the name may pass to another holder.
const POLL_INTERVAL: Duration = Duration::from_mins(1);
/// The time between any two polls, however many requests wait.
const POLL_SPACING: Duration = Duration::from_millis(100);
/// The maximum number of warnings. Bounds the log and the memory use, because a program may have a lock for
/// each of its objects.
const MAX_WARNINGS: usize = 100;

pub(super) struct NamespaceConflictMonitor {
    own_namespace: String,
    /// The names and namespaces that have been logged.
    warned_conflicts: Mutex<HashSet<(String, String)>>,
    poll_lock: tokio::sync::Mutex<()>,
}

impl NamespaceConflictMonitor {
    /// Returns `None` outside Kubernetes, and with `sharedElection`, where the candidate has no `owner`.
    pub(super) fn new(info: &CandidateInfo) -> Option<Self> {
        let own_namespace = if info.owner.is_some() { info.namespace.clone()? } else { return None };
        Some(Self {
            own_namespace,
            warned_conflicts: Mutex::default(),
            poll_lock: tokio::sync::Mutex::default(),
        })
    }

    /// Checks the holders of a name while a request waits for it. Never returns.
    pub(super) async fn watch(&self, name: &str, lock: impl Fn() -> LockBuilder) -> ! {
        sleep(FIRST_POLL_AFTER).await;
        loop {
            let guard = self.poll_lock.lock().await;
            sleep(POLL_SPACING).await;
            // Box the future, so that a waiting request takes the memory for a poll only while it polls.
            let holders = Box::pin(async { lock().holders().await }).await;
            drop(guard);
            self.check(name, &holders.unwrap_or_default());
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Warns once for each name and namespace.
    pub(super) fn check(&self, name: &str, holders: &[Option<Leader>]) {
        for holder in holders.iter().flatten() {
            let Some(other) = holder.namespace.as_deref().filter(|other| *other != self.own_namespace) else {
                continue;
            };
            let mut warned_conflicts = self.warned_conflicts.lock();
            if warned_conflicts.len() < MAX_WARNINGS
                && warned_conflicts.insert((name.to_owned(), other.to_owned()))
            {
                tracing::warn!(
                    election = name,
                    holder = holder.identity.as_deref(),
                    holder_namespace = other,
                    "a pod of another namespace holds this name; put the namespace into the name, or give each \
                     namespace a release of its own (docs/kubernetes/webhook.md#teams-that-share-a-release)"
                );
            }
        }
    }
}
