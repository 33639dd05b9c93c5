//! The elections that a process has resigned, and for how long. No other place knows that time: an election
//! is only told whether it has to stay out.
//!
//! Promise: a resignation covers elections that join later, and its time counts from the release of the last
//! lease that it covers. Otherwise work that is slow to stop could be elected again at once.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_host::{clock, task};
use quorate_proto::Moment;
use quorate_runtime::Absence;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use super::{ElectionEntries, ElectionEntry};

/// How often a resignation checks whether its leases are released. It lasts at most this much too long.
const RELEASE_POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Resignations {
    /// Locked before `lasting`, so that an election that joins misses no change.
    entries: watch::Sender<ElectionEntries>,
    lasting: watch::Sender<Lasting>,
}

/// The name of an election, or `None` for all elections.
type Scope = Option<String>;
type Lasting = BTreeMap<(Scope, Absence), Resignation>;

struct Resignation {
    /// The longest time that was requested.
    time: Duration,
    ends: Moment,
    /// Whether a lease was still held at the last check.
    is_releasing: bool,
    _timer: AbortOnDropHandle<()>,
}

impl Resignations {
    pub(super) fn new(entries: watch::Sender<ElectionEntries>) -> Self {
        Self { entries, lasting: watch::Sender::default() }
    }

    /// Resigns the elections with these names, or else all. A repeated request never shortens the time.
    pub(super) fn begin(self: &Arc<Self>, names: Option<&[&str]>, cause: Absence, time: Duration) {
        let ends = clock::now().at.plus(time);
        for scope in scopes(names) {
            self.change(&scope, |lasting| {
                let resignation = lasting.entry((scope.clone(), cause)).or_insert_with_key(|key| {
                    let timer = task::spawn(end_in_time(Arc::downgrade(self), key.clone()));
                    Resignation { time, ends, is_releasing: false, _timer: AbortOnDropHandle::new(timer) }
                });
                resignation.time = resignation.time.max(time);
                resignation.ends = resignation.ends.latest(ends);
            });
        }
    }

    /// Ends the requested resignations of these names, or else all requested ones.
    pub(super) fn cancel(&self, names: Option<&[&str]>) {
        for scope in scopes(names) {
            self.change(&scope, |lasting| match &scope {
                Some(_) => drop(lasting.remove(&(scope.clone(), Absence::Requested))),
                None => lasting.retain(|(_, cause), _| *cause != Absence::Requested),
            });
        }
    }

    pub(super) fn covers_all(&self) -> bool {
        first_cause(&self.lasting.borrow(), None).is_some()
    }

    pub(super) fn has_cause(&self, cause: Absence) -> bool {
        self.lasting.borrow().keys().any(|(_, other)| *other == cause)
    }

    pub(super) async fn wait_until_over(&self, name: &str) {
        // The channel cannot close, because `self` has its sender.
        let _ = self.lasting.subscribe().wait_for(|lasting| absence(lasting, name).is_none()).await;
    }

    /// Tells an election whether it has to stay out. The caller holds the lock of the entries.
    pub(super) fn apply_to(&self, entry: &ElectionEntry) {
        let absence = absence(&self.lasting.borrow(), entry.name());
        if entry.control.absence() == absence {
            return;
        }
        entry.control.set_absence(absence);
        // The election's task sees only the latest absence, and would miss one that is cancelled at once.
        if let Some(absence) = absence
            && let Some(term) = entry.handle.term(clock::now().at)
        {
            entry.control.hand_over(term, absence.cause());
        }
    }

    /// Changes the resignations, and tells the elections in `scope`.
    fn change(&self, scope: &Scope, change: impl FnOnce(&mut Lasting)) {
        self.entries.send_if_modified(|entries| {
            self.lasting.send_modify(change);
            covered(entries, scope).for_each(|entry| self.apply_to(entry));
            false
        });
    }

    /// Ends a resignation if its time has passed since the last release. Otherwise returns when to check again.
    fn check(&self, key: &(Scope, Absence)) -> Option<Duration> {
        let now = clock::now().at;
        let is_held = covered(&self.entries.borrow(), &key.0).any(|entry| entry.handle.view().holds(now));
        let mut next_check = None;
        self.change(&key.0, |lasting| {
            let Some(resignation) = lasting.get_mut(key) else { return };
            if std::mem::replace(&mut resignation.is_releasing, is_held) {
                resignation.ends = resignation.ends.latest(now.plus(resignation.time));
            }
            if is_held {
                next_check = Some(RELEASE_POLL_INTERVAL);
            } else if now.is_before(resignation.ends) {
                next_check = Some(resignation.ends.observer_elapsed(now).max(RELEASE_POLL_INTERVAL));
            } else {
                lasting.remove(key);
            }
        });
        next_check
    }
}

async fn end_in_time(resignations: Weak<Resignations>, key: (Scope, Absence)) {
    while let Some(wait) = resignations.upgrade().and_then(|resignations| resignations.check(&key)) {
        tokio::time::sleep(wait).await;
    }
}

fn scopes(names: Option<&[&str]>) -> Vec<Scope> {
    names.map_or(vec![None], |names| names.iter().map(|&name| Some(name.to_owned())).collect())
}

fn covered<'a>(entries: &'a ElectionEntries, scope: &Scope) -> impl Iterator<Item = &'a Arc<ElectionEntry>> {
    let named = scope.as_ref().and_then(|name| entries.get(name));
    named.into_iter().chain(scope.is_none().then(|| entries.values()).into_iter().flatten())
}

fn absence(lasting: &Lasting, name: &str) -> Option<Absence> {
    if lasting.is_empty() {
        return None;
    }
    [None, Some(name)].into_iter().filter_map(|scope| first_cause(lasting, scope)).min()
}

fn first_cause(lasting: &Lasting, name: Option<&str>) -> Option<Absence> {
    let first = (name.map(str::to_owned), Absence::Requested);
    lasting
        .range(first..)
        .next()
        .filter(|((scope, _), _)| scope.as_deref() == name)
        .map(|((_, cause), _)| *cause)
}
