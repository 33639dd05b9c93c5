//! Follows what the voters store, so that oracles need not take a holder's word for it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::addresses::Side;
use crate::history::{FollowerReset, Grant, History};
use crate::network::Route;
use crate::time::{self, NEVER};
use crate::voter::Voter;
use crate::workloads::NAME;

/// A record that a voter has not released.
#[derive(PartialEq)]
struct HeldRecord {
    name: String,
    ballot: String,
    version: u64,
}

/// Turns the changes of records into [`Grant`]s.
pub(crate) struct GrantTracker {
    /// Those that workloads wait for. Tests of overload have thousands of others, which no oracle needs.
    names: BTreeSet<String>,
    /// The connection by which each ballot has first reached a voter.
    owners: BTreeMap<String, Route>,
    /// The record of each grant that has not ended, by the grant's index.
    open: BTreeMap<usize, HeldRecord>,
    /// The records that a voter's spare server has copied. The spare has not granted those.
    copied: Vec<(usize, HeldRecord)>,
    /// The instance of the memory on each server of each voter.
    instances: BTreeMap<(usize, Side), Vec<u8>>,
    /// For each process and voter, the server of its last request, and when it came there from the other one.
    arrivals: BTreeMap<(usize, usize), (Side, Option<Duration>)>,
}

impl HeldRecord {
    fn parse(name: &str, value: &[u8]) -> Option<Self> {
        let words: Vec<_> = str::from_utf8(value).ok()?.splitn(6, ' ').collect();
        let [version, "0", _term, _ttl, ballot, ..] = words[..] else { return None };
        Some(Self { name: name.to_owned(), ballot: ballot.to_owned(), version: version.parse().ok()? })
    }
}

impl GrantTracker {
    pub(crate) fn new() -> Self {
        Self {
            names: [NAME.to_owned()].into(),
            owners: BTreeMap::new(),
            open: BTreeMap::new(),
            copied: Vec::new(),
            instances: BTreeMap::new(),
            arrivals: BTreeMap::new(),
        }
    }

    pub(crate) fn follow(&mut self, name: &str) {
        self.names.insert(name.to_owned());
    }

    fn held_records(&self, voter: &Voter) -> Vec<HeldRecord> {
        self.names.iter().filter_map(|name| HeldRecord::parse(name, &voter.record(name)?)).collect()
    }

    pub(crate) fn ignore_copied(&mut self, voter: usize, spare: &Voter) {
        let records = self.held_records(spare);
        self.copied.extend(records.into_iter().map(|record| (voter, record)));
        self.instances.extend(spare.instance().map(|instance| ((voter, Side::Spare), instance)));
    }

    /// To be called after each request on this route.
    pub(crate) fn record_reset(&mut self, history: &mut History, route: Route, voter: &Voter) {
        let (side, arrived) = self.arrivals.entry((route.process, route.voter)).or_insert((route.side, None));
        if std::mem::replace(side, route.side) != route.side {
            *arrived = Some(time::now());
        }
        let Some(instance) = voter.instance() else { return };
        let before = self.instances.insert((route.voter, route.side), instance.clone());
        if before.is_none_or(|before| before == instance) {
            return;
        }
        if arrived.is_some_and(|at| time::now() < at + history.ttl) {
            history.follower_resets.push(FollowerReset {
                at: time::now(),
                voter: route.voter,
                side: route.side,
            });
        }
        self.record_lost_renewals(history, route, voter);
    }

    /// One command may renew a lease, and then begin a new memory. Only the lease key shows that renewal.
    fn record_lost_renewals(&self, history: &mut History, route: Route, voter: &Voter) {
        let now = time::now();
        for name in self.names.iter().filter(|name| voter.record(name).is_none()) {
            let is_renewed = voter.lease_key(name).is_some_and(|(ballot, left)| {
                left == history.ttl
                    && self.owners.get(&ballot).is_some_and(|owner| owner.process == route.process)
            });
            if is_renewed {
                history.grants.push(Grant { span: now..now, ..new_grant(name, route, route) });
            }
        }
    }

    /// To be called after each request on this route.
    pub(crate) fn update(&mut self, grants: &mut Vec<Grant>, route: Route, voter: &Voter) {
        let mut held = self.held_records(voter);
        if route.side == Side::Spare {
            // Versions begin anew with a new memory, so a later record may equal a copy that is gone.
            self.copied.retain(|(at, copy)| *at != route.voter || held.contains(copy));
            held.retain(|record| !self.copied.iter().any(|(at, copy)| *at == route.voter && copy == record));
        }

        self.open.retain(|&index, before| {
            let grant = &mut grants[index];
            if (grant.voter, grant.side) != (route.voter, route.side) {
                return true;
            }
            let is_own = grant.process == route.process;
            let Some(position) = held.iter().position(|record| record.ballot == before.ballot) else {
                grant.span.end = time::now();
                grant.is_released = is_own;
                return false;
            };
            let record = held.swap_remove(position);
            grant.renewals.extend((is_own && record != *before).then(time::now));
            *before = record;
            true
        });

        for record in held {
            let owner = *self.owners.entry(record.ballot.clone()).or_insert(route);
            grants.push(new_grant(&record.name, route, owner));
            self.open.insert(grants.len() - 1, record);
        }
    }

    /// The voter has restarted, so the end of its grants is not a release.
    pub(crate) fn end_all_at(&mut self, grants: &mut [Grant], voter: usize) {
        self.open.retain(|&index, _| {
            let grant = &mut grants[index];
            if grant.voter == voter {
                grant.span.end = time::now();
            }
            grant.voter != voter
        });
    }
}

/// A grant that begins now, on the server of `route`.
fn new_grant(name: &str, route: Route, owner: Route) -> Grant {
    Grant {
        name: name.to_owned(),
        voter: route.voter,
        side: route.side,
        process: owner.process,
        host: owner.host,
        span: time::now()..NEVER,
        renewals: vec![time::now()],
        is_released: false,
    }
}
