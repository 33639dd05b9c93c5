//! A voter as the protocol describes it: what the Lua script does on a real server, in Rust.
//!
//! The script is authoritative. This model lets the simulation run without servers, and a differential test
//! compares the two. Each call is one atomic operation; the caller provides the server's time, life and role.
//!
//! This file has the stored data. The submodules: `operations` has the operations, `records` writes, pins and
//! removes records, `clearing` clears up, `marks` keeps marks, `lease_key` keeps the lease key, and `faults`
//! loses data. `renaming` corrects a wrong name, `sightings` remembers another voter's new data, and `trust` has
//! what differs if the server is trusted. The conversion of records of format 1 is left to the script.
//!
//! [`deployment`] and [`BallotStoreModel`] are models of another kind: what Kubernetes does in a rollout, and
//! what a leader leaves for the next process of its container.

mod ballot_store;
mod clearing;
pub mod deployment;
mod faults;
mod lease_key;
mod marks;
mod operations;
mod records;
mod renaming;
mod sightings;
mod trust;

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::HostClockReading;
use quorate_proto::ReleasedRecord;
use quorate_proto::{
    Ballot, Instance, Operation, RecordLocation, ServerRunId, Term, VersionHighWaterMark, VoterRequest,
    VoterResponse, hash_bucket_of,
};
use quorate_proto::{Bug, ListVersion, Mutation, TrustServers, VersionComparison};
use quorate_proto::{MAX_TTL, observer_wait};

pub use self::ballot_store::BallotStoreModel;
use self::lease_key::StoredKey;
use self::marks::{Marks, RecordMarks};
use self::renaming::IdlePeriod;
use self::sightings::StoredSighting;

/// The state of the voter's server at the time of a call.
#[derive(Clone, Copy, Debug)]
pub struct Server {
    /// Identifies this run of the server.
    pub run: ServerRunId,
    /// Whether the server is a primary.
    pub primary: bool,
    /// The server's wall clock, in microseconds since 1970. Keys expire by it.
    pub time_us: u64,
    /// How long the server has been running, in whole seconds.
    pub uptime: Duration,
    /// Whether Quorate has never used the server: it knows neither the marker nor a script of a released
    /// version, and its statistics show no loss of data.
    pub is_unused: bool,
}

impl Server {
    /// A primary that has been used before.
    #[must_use]
    pub const fn primary(run: ServerRunId, time_us: u64) -> Self {
        Self { run, primary: true, time_us, uptime: Duration::ZERO, is_unused: false }
    }
}

/// What a request says about its caller: names that must agree with the memory, and the election.
#[derive(Clone, Copy, Debug)]
pub struct Caller<'a> {
    /// The sorted names of the caller's voters, as `d,e,f`; with former voters, as `a,b,c>d,e,f`.
    pub lists: &'a str,
    /// What the caller calls this voter.
    pub voter: &'a str,
    /// The election.
    pub election: &'a str,
}

/// A response, and the release notification that was published with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ModelReply {
    /// The response to the caller.
    pub response: VoterResponse,
    /// The notification to all subscribers.
    pub notification: Option<ReleasedRecord>,
}

/// The voter that a memory belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct VoterListBinding {
    electorate: Box<str>,
    voter: Box<str>,
}

/// The record of one election; or the largest numbers of all removed records of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Record {
    version: u64,
    released: bool,
    term: Term,
    ttl: Option<Duration>,
    holder: Option<Ballot>,
}

impl Record {
    /// The record of a name that nobody has held at this voter.
    const NONE: Self = Self { version: 0, released: true, term: 0, ttl: None, holder: None };
}

/// The hash that a voter keeps for all elections of a key prefix.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct StoredMemory {
    binding: Option<VoterListBinding>,
    run: ServerRunId,
    instance: Instance,
    floor: Option<Term>,
    highest: Term,
    waited: Duration,
    /// The memory's age, as far as marks have proven it.
    marked_age: Duration,
    marks: Marks,
    unused_for: Option<Duration>,
    longest_ttl: Duration,
    lost_ttl: Option<Duration>,
    removals: u64,
    idle: Option<IdlePeriod>,
    sighting: Option<StoredSighting>,
    records: BTreeMap<Box<str>, Record>,
    record_marks: BTreeMap<Box<str>, RecordMarks>,
    removed: BTreeMap<u16, Record>,
}

impl StoredMemory {
    fn age(&self) -> Duration {
        if self.is_old() { self.waited } else { self.waited.max(self.marked_age) }
    }

    /// Whether so much time has been counted that the other fields about its age decide nothing, and are not
    /// read.
    fn is_old(&self) -> bool {
        self.waited >= observer_wait(MAX_TTL)
    }

    /// The longest ttl of a leader whose record may have been lost here.
    fn lost_ttl(&self, planted: Mutation) -> Duration {
        self.lost_ttl
            .filter(|_| !self.is_old() && !planted.has(Bug::LaterTtlsWaitedFor))
            .unwrap_or(self.longest_ttl)
    }

    /// Whether this memory began so long ago that no leader of an election with this ttl can rely on an
    /// earlier one.
    fn is_older_than(&self, ttl: Duration, planted: Mutation) -> bool {
        let is_ignored = planted.has(Bug::LongestTtlWithoutHints) || planted.has(Bug::LostTtlNotChecked);
        let ttl = if is_ignored { ttl } else { self.lost_ttl(planted).clamp(ttl, 2 * ttl) };
        let wait = if planted.has(Bug::NoRateMargin) { ttl } else { observer_wait(ttl) };
        let age = self.age().saturating_add(self.unused_for.unwrap_or_default());
        self.floor.is_some() && (age >= wait || planted.has(Bug::NoQuarantine))
    }

    /// The summary of the removed records of the election's group.
    fn group_summary(&self, election: &str) -> Record {
        self.removed.get(&hash_bucket_of(election)).copied().unwrap_or(Record::NONE)
    }

    /// The election's record, or else the summary of its group.
    fn record_or_summary(&self, election: &str) -> (RecordLocation, Record) {
        if let Some(&record) = self.records.get(election) {
            return (RecordLocation::Memory, record);
        }
        let rest = self.group_summary(election);
        (RecordLocation::Nowhere, Record { term: rest.term.max(self.floor.unwrap_or_default()), ..rest })
    }
}

/// All data of one voter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct VoterModel {
    memory: Option<StoredMemory>,
    /// The lease key of each election that has one.
    keys: BTreeMap<Box<str>, StoredKey>,
    planted: Mutation,
    trust: TrustServers,
}

impl VoterModel {
    /// Creates a voter without data. `planted` may disable one rule, to plant a bug.
    #[must_use]
    pub fn new(planted: Mutation) -> Self {
        Self { planted, ..Self::default() }
    }

    /// Whether the memory has a record of this election.
    #[must_use]
    pub fn has_record(&self, election: &str) -> bool {
        self.memory.as_ref().is_some_and(|memory| memory.records.contains_key(election))
    }

    /// The voter list that the memory stores in `:voters`.
    #[must_use]
    pub fn electorate(&self) -> Option<&str> {
        Some(&self.memory.as_ref()?.binding.as_ref()?.electorate)
    }

    /// How many elections the memory has a record of.
    #[must_use]
    pub fn records(&self) -> usize {
        self.memory.as_ref().map_or(0, |memory| memory.records.len())
    }

    /// How many records are held.
    #[must_use]
    pub fn held(&self) -> usize {
        let records = self.memory.iter().flat_map(|memory| memory.records.values());
        records.filter(|record| !record.released).count()
    }

    /// Handles one request as the script does.
    pub fn apply(&mut self, server: &Server, caller: &Caller<'_>, request: &VoterRequest) -> ModelReply {
        self.expire(server);
        if !server.primary && !self.planted.has(Bug::RoleIgnored) {
            return without_notification(VoterResponse::Replica);
        }

        self.rename_if_idle(server, caller, request.operation);
        let before = self.keys.get(caller.election).copied();
        let list = request.list.unwrap_or_else(|| ListVersion::first(caller.lists.contains('>')));
        let has_holder = before.is_some_and(|key| key.holder.is_some());
        let is_read_only = matches!(request.operation, Operation::Observe { proposal: None, .. });

        if let Some(binding) = self.memory.as_mut().and_then(|memory| memory.binding.as_mut()) {
            let is_named = *binding.voter == *caller.voter;
            match binding.compare_with_caller(caller, list, self.planted) {
                VersionComparison::Earlier if is_named && !is_read_only => {
                    binding.electorate = list.text(caller.lists).into();
                }
                VersionComparison::Same | VersionComparison::Earlier if is_named => {}
                VersionComparison::Later(version) if is_named => {
                    return without_notification(VoterResponse::LaterList(version));
                }
                shown => {
                    let electorate_differs = shown == VersionComparison::Other;
                    return without_notification(VoterResponse::Mismatch { electorate_differs, has_holder });
                }
            }
        }

        if self.has_lost_data(server, caller, request.high_water) {
            let Operation::Observe { proposal: Some(proposal), .. } = request.operation else {
                return without_notification(VoterResponse::Amnesia);
            };
            self.init_memory(server, proposal);
        }

        let Some(memory) = &mut self.memory else { return without_notification(VoterResponse::Amnesia) };
        let planted = self.planted;
        let high_water = request.high_water;
        let sent = request.sent.filter(|_| !planted.has(Bug::NoMarks));
        let trust = self.trust;
        let mut voter =
            RequestContext { memory, key: before, server, caller, list, planted, trust, high_water, sent };
        // A change marks a voter without a list, too: with `all` it has a floor, and could grant to the
        // former list.
        if list.number > 1 && !is_read_only && !planted.has(Bug::UnusedVoterNotMarked) {
            voter.bind_voter_list();
        }

        let reply = voter.execute(request.operation);
        match voter.key {
            after if after == before => {}
            Some(key) => drop(self.keys.insert(caller.election.into(), key)),
            None => drop(self.keys.remove(caller.election)),
        }
        reply
    }

    fn expire(&mut self, server: &Server) {
        self.keys.retain(|_, key| !key.has_expired(server));
    }

    /// Whether there is no memory from this run of the server, or the caller has seen a later state of the
    /// memory.
    fn has_lost_data(
        &self,
        server: &Server,
        caller: &Caller<'_>,
        high_water: Option<VersionHighWaterMark>,
    ) -> bool {
        let Some(memory) = &self.memory else { return true };
        let is_alive = if self.trust != TrustServers::None {
            memory.run.history == self.stored_server_life(server, 0).history
        } else if self.planted.has(Bug::RunWithoutReplid) {
            memory.run.process == server.run.process
        } else {
            memory.run.history == server.run.history
        };
        let is_above = |seen: VersionHighWaterMark| {
            seen.is_above(memory.instance, memory.record_or_summary(caller.election).1.version)
        };
        !is_alive || high_water.is_some_and(is_above)
    }

    fn init_memory(&mut self, server: &Server, proposal: u128) {
        let run = self.stored_server_life(server, proposal);
        let instance = if self.planted.has(Bug::InstanceRepeated) {
            Instance { proposal: 0, time_us: 0, run: ServerRunId { process: [0; 20], history: [0; 20] } }
        } else {
            Instance { proposal, time_us: server.time_us, run }
        };

        let old = self.memory.take();
        let (binding, highest, longest_ttl) =
            old.map_or((None, 0, Duration::ZERO), |old| (old.binding, old.highest, old.longest_ttl));
        self.memory = Some(StoredMemory {
            binding: binding.filter(|_| !self.planted.has(Bug::ElectorateDropped)),
            run,
            instance,
            floor: None,
            highest,
            waited: Duration::ZERO,
            marked_age: Duration::ZERO,
            marks: Marks::default(),
            unused_for: None,
            longest_ttl,
            lost_ttl: None,
            removals: 0,
            idle: None,
            sighting: None,
            records: BTreeMap::new(),
            record_marks: BTreeMap::new(),
            removed: BTreeMap::new(),
        });

        self.skip_joining(server);
    }
}

impl VoterListBinding {
    fn compare_with_caller(
        &self,
        caller: &Caller<'_>,
        list: ListVersion,
        planted: Mutation,
    ) -> VersionComparison {
        match list.compare(&self.electorate, caller.lists) {
            // Left over from an earlier change.
            VersionComparison::Later(_) if planted.has(Bug::LaterListMovedBack) && list.number > 2 => {
                VersionComparison::Earlier
            }
            VersionComparison::Other if planted.has(Bug::AnyListMoved) && list.number > 1 => {
                VersionComparison::Earlier
            }
            VersionComparison::Other
                if planted.has(Bug::VoterGoesBackToFormer)
                    && ListVersion::parse(&self.electorate, caller.lists)
                        .is_some_and(|ours| ours.number < list.number) =>
            {
                VersionComparison::Earlier
            }
            shown => shown,
        }
    }
}

/// A voter that has its memory, and one request to it.
struct RequestContext<'a> {
    memory: &'a mut StoredMemory,
    /// The election's lease key.
    key: Option<StoredKey>,
    server: &'a Server,
    caller: &'a Caller<'a>,
    list: ListVersion,
    planted: Mutation,
    trust: TrustServers,
    high_water: Option<VersionHighWaterMark>,
    sent: Option<HostClockReading>,
}

fn without_notification(response: VoterResponse) -> ModelReply {
    ModelReply { response, notification: None }
}
