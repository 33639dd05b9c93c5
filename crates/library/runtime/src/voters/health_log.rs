//! Tracks each voter's last response and errors, and logs when a voter's health changes.
//!
//! This module sends no requests. The responses come from an election's driver or from `idle_polls`.

use std::sync::Arc;
use std::time::Duration;

use quorate_host::cpu;
use quorate_proto::{
    Instance, LeaseKey, Moment, Now, Observation, VoterIndex, VoterList, VoterResponse, VoterSet, VoterView,
    whole_ms,
};
use quorate_redis::{Message, SharedLog, VoterError, VoterErrorKind, Warnings};

use super::send::CompletedRequest;
use crate::report::metrics_sink::{MetricEvent, MetricsSink, OperationKind};
use crate::report::status::{ForeignKey, HELD_ON_FORMER_SERVER};
use crate::state::candidate_info::CandidateInfo;
use crate::state::observed::{VoterDetails, VoterState};

/// The minimum time between two logged errors of one voter, even if the voter flaps or the error changes.
pub(crate) const MIN_LOG_INTERVAL: Duration = Duration::from_secs(10);

const SUBSCRIPTION_FAILED: &str =
    "cannot subscribe to release notifications of this voter, so a release there is noticed at the next poll";
pub(crate) const HIDDEN_SENTINELS: &str =
    "one Sentinel decides which server is this voter's primary, so a partition may make two leaders";
const CAUSES_OF_DATA_LOSS: &str =
    "a restart, a flush, a failover, or a backup, which changes the replication id";
const PASSWORD_UNREADABLE: &str = "using the last password that could be read";

#[allow(clippy::struct_excessive_bools, reason = "each is what was last seen or told of one thing")]
#[derive(Debug, Default)]
struct VoterEntry {
    index: VoterIndex,
    name: Arc<str>,
    log: Arc<SharedLog>,
    last: Option<(Instance, u64)>,
    details: VoterDetails,
    /// Boxed, because most voters never fail, and each election has an entry per voter.
    errors: Option<Box<ErrorHistory>>,
    electorate: Option<Arc<str>>,
    foreign_format: Option<String>,
    is_duplicate: bool,
    has_completed_request: bool,
    /// The warnings that were last logged.
    warnings: Warnings,
    /// Whether another client's key without a TTL blocks the voter, as last logged.
    is_blocked: bool,
    /// Whether the voter was seen to lose its data, and may not vote again yet.
    is_joining: bool,
    /// Whether the voter was reported to have lost its data, and has stored no new data since.
    is_empty: bool,
}

/// When a voter has failed, and what was logged of that. The ongoing error itself is in [`VoterDetails`].
#[derive(Debug, Default)]
struct ErrorHistory {
    /// When the voter began to fail.
    since: Moment,
    last: Moment,
    last_operation: Option<OperationKind>,
    logged: Option<Moment>,
    /// The kind of error that was last logged since the voter began to fail.
    logged_kind: Option<VoterErrorKind>,
}

impl ErrorHistory {
    /// Whether a response to this operation at `at` shows that the ongoing error of this kind is over.
    fn is_over(&self, kind: VoterErrorKind, operation: OperationKind, at: Moment) -> bool {
        // Some errors affect only some operations: a full server, for example, still serves reads.
        let hits_some_operations = matches!(
            kind,
            VoterErrorKind::NoPerm
                | VoterErrorKind::Misconf
                | VoterErrorKind::ReadOnly
                | VoterErrorKind::OutOfMemory
                | VoterErrorKind::Malformed
                | VoterErrorKind::Other
        );
        let is_recent = at.leader_elapsed(self.last) < MIN_LOG_INTERVAL;
        !(hits_some_operations && is_recent && Some(operation) != self.last_operation)
    }
}

/// The election on whose behalf lines are logged. Only one election per process logs each message about a
/// server.
struct LogSource {
    election: String,
    ttl: Duration,
}

impl LogSource {
    /// Whether this election should log `message`. Duplicates are suppressed for at least one TTL, within
    /// which all other elections notice the same change. Always false for a lock's task, whose log is
    /// discarded.
    fn is_first(&self, log: &SharedLog, message: Message, at: Moment) -> bool {
        tracing::enabled!(tracing::Level::ERROR)
            && log.is_first(&self.election, message, at, self.ttl.max(MIN_LOG_INTERVAL))
    }
}

pub(crate) struct VoterHealth {
    log_source: LogSource,
    voters: Vec<VoterEntry>,
}

impl VoterHealth {
    pub(crate) fn new(info: &CandidateInfo, logs: impl IntoIterator<Item = Arc<SharedLog>>) -> Self {
        let entry = |(index, (name, log))| VoterEntry { index, name, log, ..VoterEntry::default() };
        let voters = info.voters.names().iter().cloned().zip(logs).enumerate().map(entry).collect();
        Self { log_source: LogSource { election: info.election.clone(), ttl: info.ttl }, voters }
    }

    /// Whether to log a message about the voters as a whole. False if another election has recently logged
    /// it.
    pub(crate) fn is_first(&self, message: Message, at: Moment) -> bool {
        self.voters.first().is_none_or(|entry| self.log_source.is_first(&entry.log, message, at))
    }

    /// Whether no lock of this process has logged this message lately.
    pub(crate) fn is_new(&self, message: Message, at: Moment) -> bool {
        self.voters.first().is_none_or(|entry| entry.log.is_new(message, at, MIN_LOG_INTERVAL))
    }

    pub(crate) fn name(&self, voter: VoterIndex) -> &str {
        self.voters.get(voter).map_or("?", |entry| &entry.name)
    }

    pub(crate) fn hidden_sentinels(&self, voter: VoterIndex) -> Option<&VoterError> {
        self.voters.get(voter)?.warnings.hidden_sentinels.as_deref()
    }

    pub(crate) fn has_error(&self, voter: VoterIndex) -> bool {
        self.error(voter).is_some()
    }

    /// The voter's ongoing error, with its remedy.
    pub(crate) fn error(&self, voter: VoterIndex) -> Option<&str> {
        self.voters.get(voter)?.details.error.as_deref()
    }

    pub(crate) fn who(&self, voter: VoterIndex) -> Option<&str> {
        self.voters.get(voter)?.details.who.as_deref()
    }

    pub(crate) fn electorate(&self, voter: VoterIndex) -> Option<&str> {
        self.voters.get(voter)?.electorate.as_deref()
    }

    /// The format of the voter's record, if it differs from the format that this candidate uses.
    pub(crate) fn foreign_format(&self, voter: VoterIndex) -> Option<&str> {
        self.voters.get(voter)?.foreign_format.as_deref()
    }

    pub(crate) fn all_responded_or_failed(&self, voters: VoterSet) -> bool {
        voters.iter().all(|voter| self.voters[voter].has_completed_request)
    }

    /// Whether the request went unanswered by a former voter that may have been retired. A former voter
    /// counts as possibly retired until the current voters have shown otherwise. Reporting such a voter as
    /// down would lead operators to restart it.
    pub(crate) fn may_be_retired(&self, completed: &CompletedRequest, list: VoterList) -> bool {
        let voter = completed.sent.voter;
        let is_denied =
            || list.active_voters().contains(voter) && self.all_responded_or_failed(list.present());
        completed.reply.response == VoterResponse::Silent && !list.present().contains(voter) && !is_denied()
    }

    /// Records how a request ended. Returns whether an observation showed that the holder had changed the
    /// record.
    pub(crate) fn record(
        &mut self,
        now: Now,
        completed: &CompletedRequest,
        metrics_sink: &dyn MetricsSink,
    ) -> bool {
        let CompletedRequest { sent, reply } = completed;
        let texts = reply.details.as_ref().map(|details| {
            let version = self.intern(&details.server_version, |entry| entry.details.version.as_ref());
            let who = self.intern(&details.who, |entry| entry.details.who.as_ref());
            let electorate = details.electorate.as_ref();
            (version, who, electorate.map(|text| self.intern(text, |entry| entry.electorate.as_ref())))
        });

        let Some(entry) = self.voters.get_mut(sent.voter) else { return false };
        entry.has_completed_request = true;
        if let (Some(details), Some((version, who, electorate))) = (&reply.details, texts) {
            (entry.details.version, entry.details.who) = (Some(version), Some(who));
            entry.electorate = electorate;
            entry.foreign_format.clone_from(&details.foreign_format);
            if entry.details.node.as_deref() != details.node.as_deref() {
                entry.details.node = details.node.as_deref().map(Arc::from);
            }
        }

        let (source, voter, operation, at) = (&self.log_source, sent.voter, sent.operation, reply.received);
        if let Some(error) = &reply.error {
            metrics_sink.record(MetricEvent::VoterError { voter, kind: error.kind });
            entry.record_error(source, error, operation, at);
        }
        if reply.response == VoterResponse::Silent {
            return false;
        }

        let took = at.leader_elapsed(sent.at);
        metrics_sink.record(MetricEvent::VoterResponse { voter, operation, took });
        if reply.error.is_none() {
            entry.record_success(source, operation, at);
        }

        if operation == OperationKind::Observe {
            entry.record_reservation(source, reply.is_reserved(), at);
            // Only read-only polls get the response `Amnesia` (the voter has no data). A candidate's poll would
            // have initialized the empty voter.
            if reply.response == VoterResponse::Amnesia {
                entry.record_empty(source, at, metrics_sink);
            }
        }

        let VoterResponse::Observed(observation) = &reply.response else { return false };
        entry.details.clock_offset = Some(clock_offset_seconds(now, at, took, observation));
        entry.record_key_state(&source.election, observation.key);
        entry.record_observation(source, observation, at, metrics_sink)
    }

    /// Interns a string from a voter's response. Most voters send identical strings, which share one
    /// allocation.
    fn intern(&self, text: &str, of: fn(&VoterEntry) -> Option<&Arc<str>>) -> Arc<str> {
        let mut stored = self.voters.iter().filter_map(of);
        stored.find(|stored| ***stored == *text).map_or_else(|| Arc::from(text), Arc::clone)
    }

    /// Records the warnings about a voter, and logs changes.
    pub(crate) fn record_warnings(
        &mut self,
        now: Now,
        voter: VoterIndex,
        warnings: Warnings,
        metrics_sink: &dyn MetricsSink,
    ) {
        let election = &self.log_source.election;
        let Some(entry) = self.voters.get_mut(voter) else { return };
        let before = std::mem::replace(&mut entry.warnings, warnings);

        // Record this even if it is unchanged: the lock that saw the checks fail may have ended.
        let are_failing = entry.warnings.are_address_checks_failing;
        metrics_sink.record(MetricEvent::AddressChecks { voter, are_failing });
        let are_hidden = entry.warnings.hidden_sentinels.is_some();
        if are_hidden != before.hidden_sentinels.is_some() {
            metrics_sink.record(MetricEvent::HiddenSentinels { voter, are_hidden });
        }

        for (topic, before, warning, onset_message, recovery_message) in [
            (
                "subscription",
                before.subscription,
                &entry.warnings.subscription,
                SUBSCRIPTION_FAILED,
                "subscribed to release notifications of this voter again",
            ),
            (
                "password",
                before.password,
                &entry.warnings.password,
                PASSWORD_UNREADABLE,
                "the password can be read again",
            ),
            (
                "sentinels",
                before.hidden_sentinels,
                &entry.warnings.hidden_sentinels,
                HIDDEN_SENTINELS,
                "a majority of this voter's Sentinels is asked now",
            ),
        ] {
            let kind = |warning: &Option<Box<VoterError>>| warning.as_ref().map(|error| error.kind);
            match warning {
                _ if kind(&before) == kind(warning) => {}
                Some(error) => {
                    metrics_sink.record(MetricEvent::VoterError { voter, kind: error.kind });
                    if self.log_source.is_first(&entry.log, (topic, onset_message), now.at) {
                        let kind = error.kind.word();
                        tracing::warn!(%election, voter = %entry.name, kind, "{onset_message}: {error}");
                    }
                }
                None if self.log_source.is_first(&entry.log, (topic, ""), now.at) => {
                    tracing::info!(%election, voter = %entry.name, "{recovery_message}");
                }
                None => {}
            }
        }
    }

    /// Returns the voter's current state. Logs an error if two voters turn out to be the same server.
    pub(crate) fn state(&mut self, now: Now, voter: VoterIndex, view: &VoterView) -> VoterState {
        let duplicate = view.same_server.map(|other| self.name(other).to_owned());
        // Log once per pair of duplicates, because the message names both voters.
        let is_reported =
            view.same_server.and_then(|other| self.voters.get(other)).is_some_and(|other| other.is_duplicate);
        let Some(entry) = self.voters.get_mut(voter) else { return VoterState::default() };

        if let Some(other) = &duplicate
            && !entry.is_duplicate
            && !is_reported
            && self.log_source.is_first(&entry.log, ("server", "shared"), now.at)
        {
            tracing::error!(election = %self.log_source.election, voter = %entry.name, %other,
                "two configured voters are the same server: neither counts");
        }
        entry.is_duplicate = duplicate.is_some();

        let duplicate = duplicate
            .map(|other| Arc::from(format!("is the same server as the voter {other}: neither counts")));
        let mut details = entry.details.clone();
        details.error = details.error.or(duplicate);
        VoterState { view: *view, is_own: false, is_freshly_polled: false, details }
    }
}

impl VoterEntry {
    fn record_error(&mut self, source: &LogSource, error: &VoterError, operation: OperationKind, at: Moment) {
        let before = self.details.error_kind.replace(error.kind);
        if before != Some(error.kind) {
            self.details.error = Some(Arc::from(error.to_string()));
        }

        let errors = self.errors.get_or_insert_default();
        if before.is_none() {
            (errors.since, errors.logged_kind) = (at, None);
        }
        (errors.last, errors.last_operation) = (at, Some(operation));

        let is_rate_limited =
            errors.logged.is_some_and(|logged| at.leader_elapsed(logged) < MIN_LOG_INTERVAL);
        if errors.logged_kind != Some(error.kind) && !is_rate_limited {
            (errors.logged, errors.logged_kind) = (Some(at), Some(error.kind));
            let election = &source.election;
            let kind = error.kind.word();
            // These kinds of error may concern only this election's keys, so each election logs them.
            let is_own = matches!(error.kind, VoterErrorKind::Malformed | VoterErrorKind::Other);
            if is_own || source.is_first(&self.log, ("error", kind), at) {
                let throttling = if error.kind == VoterErrorKind::Timeout { cpu::throttling() } else { None };
                let error = throttling
                    .map_or_else(|| error.to_string(), |cause| format!("no answer in time; {cause}"));
                tracing::warn!(%election, voter = %self.name, kind, "voter error: {error}");
            }
        }
    }

    fn record_success(&mut self, source: &LogSource, operation: OperationKind, at: Moment) {
        let Some(kind) = self.details.error_kind else { return };
        let Some(errors) = self.errors.as_ref().filter(|errors| errors.is_over(kind, operation, at)) else {
            return;
        };
        (self.details.error, self.details.error_kind) = (None, None);
        if errors.logged_kind.is_some() && source.is_first(&self.log, ("error", ""), at) {
            let after_ms = whole_ms(at.leader_elapsed(errors.since));
            tracing::info!(election = %source.election, voter = %self.name, after_ms, "voter answers again");
        }
    }

    fn record_key_state(&mut self, election: &str, key: LeaseKey) {
        let is_blocked = ForeignKey::of(key).is_some_and(ForeignKey::is_endless);
        match (std::mem::replace(&mut self.is_blocked, is_blocked), is_blocked) {
            (false, true) => tracing::warn!(%election, voter = %self.name,
                "the lease key at this voter belongs to another client and has no ttl: the voter cannot vote \
                 until somebody deletes it"),
            (true, false) => {
                tracing::info!(%election, voter = %self.name, "the lease key without ttl is gone from this voter");
            }
            (false, false) | (true, true) => {}
        }
    }

    fn record_reservation(&mut self, source: &LogSource, is_reserved: bool, at: Moment) {
        if std::mem::replace(&mut self.details.is_reserved, is_reserved) == is_reserved {
            return;
        }
        let election = &source.election;
        if is_reserved && source.is_first(&self.log, ("reservation", "seen"), at) {
            tracing::warn!(%election, voter = %self.name, "the name is {HELD_ON_FORMER_SERVER}");
        } else if !is_reserved && source.is_first(&self.log, ("reservation ended", ""), at) {
            tracing::info!(%election, voter = %self.name, "the name is no longer held on the former server");
        }
    }

    /// Reports once that an empty voter has lost its data. A voter that was never seen with data is only new.
    fn record_empty(&mut self, source: &LogSource, at: Moment, metrics_sink: &dyn MetricsSink) {
        if self.last.is_some() && !self.is_empty {
            self.is_empty = true;
            self.report_data_loss(source, at, metrics_sink);
        }
    }

    fn report_data_loss(&self, source: &LogSource, at: Moment, metrics_sink: &dyn MetricsSink) {
        if source.is_first(&self.log, ("data", "lost"), at) {
            tracing::warn!(election = %source.election, voter = %self.name,
                possible_causes = CAUSES_OF_DATA_LOSS,
                "voter lost its data; it cannot vote until it has rejoined");
        }
        metrics_sink.record(MetricEvent::Amnesia { voter: self.index });
    }

    fn record_observation(
        &mut self,
        source: &LogSource,
        observation: &Observation,
        at: Moment,
        metrics_sink: &dyn MetricsSink,
    ) -> bool {
        let shown = (observation.seen.instance, observation.seen.version);
        let last = self.last.replace(shown);
        let has_lost_data = last.is_some_and(|(instance, _)| instance != shown.0);
        let is_reported = std::mem::take(&mut self.is_empty);
        if has_lost_data && !is_reported {
            self.report_data_loss(source, at, metrics_sink);
        }

        let memory = &observation.memory;
        let is_young = !memory.has_floor || !memory.missing_age(source.ttl).is_zero();
        if last.is_none() || has_lost_data {
            // Track rejoining only after a data loss. At the first start all voters join together, which the
            // log lines `waiting` and `elected` already show.
            self.is_joining = is_young && has_lost_data;
        } else if self.is_joining && !is_young {
            self.is_joining = false;
            if source.is_first(&self.log, ("data", ""), at) {
                tracing::info!(election = %source.election, voter = %self.name, "voter has joined and can vote");
            }
        }

        last.is_some_and(|last| last != shown)
    }
}

/// A voter's wall clock minus this host's at the middle of the round trip, in seconds.
fn clock_offset_seconds(now: Now, received: Moment, took: Duration, observation: &Observation) -> f64 {
    let ago = now.at.leader_elapsed(received) + took / 2;
    let ours_us = now.wall_us.saturating_sub(u64::try_from(ago.as_micros()).unwrap_or(u64::MAX));
    let theirs_us = observation.time_us;
    let size = Duration::from_micros(theirs_us.abs_diff(ours_us)).as_secs_f64();
    if theirs_us < ours_us { -size } else { size }
}
