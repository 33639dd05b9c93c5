//! Sends the requests of `change-voters`, and keeps each voter's latest responses.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_config::Config;
use quorate_host::clock;
use quorate_proto::{
    ChangeObstacle, ChangeSettings, ChangeStep, ListStage, MAX_TTL, Mutation, VersionComparison, VoterChange,
    VoterIndex, VoterList, VoterSet,
};
use quorate_redis::{Reply, Survey, VoterError, VoterErrorKind, VoterLists};
use quorate_runtime::{ScopedVoter, SystemRandomness};
use quorate_steering::{NoteStore, RequestStore, replicate_history};

use super::refusal::{self, ChangeError};
use crate::client::MIN_TIMEOUT;
use crate::format_1::LegacyRecords;
use crate::voters::VoterClients;
use crate::wording::to_strings;

/// The election name used in requests if none is configured. Its lease is never requested, so the voters
/// store nothing for this name.
const PLACEHOLDER_ELECTION: &str = "quorate-change-voters";

pub(super) struct ChangeClient {
    clients: VoterClients,
    pub(super) lists: Arc<VoterLists>,
    pub(super) gone: VoterSet,
    pub(super) timeout: Duration,
    pub(super) ttl: Duration,
    /// The value of `--max-ttl`: the longest TTL in use, according to the operator.
    pub(super) max_ttl: Option<Duration>,
    change: VoterChange,
    randomness: SystemRandomness,
    /// The latest responses, by voter index.
    pub(super) latest_responses: Vec<VoterSnapshot>,
}

/// The latest responses of one voter.
#[derive(Default)]
pub(super) struct VoterSnapshot {
    /// The voter's reply to the last request of the `VoterChange` state machine.
    pub(super) reply: Option<Reply>,
    /// The voter's stored data, as of the last poll.
    pub(super) survey: Option<Result<Survey, VoterError>>,
    /// The election records of format 1, listed once at the first successful poll.
    legacy: Option<LegacyRecords>,
    /// Whether the Redis user lacks the permission to list keys, which is needed to find records in the old
    /// storage format 1.
    pub(super) lacks_scan_permission: bool,
}

impl ChangeClient {
    /// Creates the client without connecting to any voter.
    ///
    /// # Errors
    ///
    /// If no former voters are configured, or `gone` is not a valid choice of former voters.
    pub(super) fn new(
        config: &Config,
        gone: &[String],
        max_ttl: Option<Duration>,
    ) -> Result<Self, ChangeError> {
        let clients =
            VoterClients::new(config).for_election(config.named_election().unwrap_or(PLACEHOLDER_ELECTION));
        let lists = clients.all().first().map(|one| Arc::clone(one.scope.lists()));
        let lists = lists.ok_or(ChangeError::NoFormerVoters)?;

        let voters = lists.list();
        let gone = refusal::resolve_gone_voters(&lists, gone)?;
        let first = voters.former().without(gone).iter().min_by_key(|&voter| &lists.names()[voter]);
        let first = first.ok_or(ChangeError::NoFormerVoters)?;

        let ttl = config.timing.core.ttl;
        Ok(Self {
            timeout: clients.timeout.max(MIN_TIMEOUT),
            change: VoterChange::new(ChangeSettings {
                voters,
                gone,
                first,
                ttl,
                max_ttl,
                planted: Mutation::none(),
            }),
            randomness: SystemRandomness::new().map_err(|error| ChangeError::System(error.into()))?,
            latest_responses: clients.all().iter().map(|_| VoterSnapshot::default()).collect(),
            clients,
            lists,
            gone,
            ttl,
            max_ttl,
        })
    }

    pub(super) async fn connect(&self) {
        self.clients.connect().await;
    }

    /// Reads the voters, and writes nothing. Call this only before [`Self::begin`].
    ///
    /// # Errors
    ///
    /// If the voters' stored data forbids the change.
    pub(super) async fn poll(&mut self) -> Result<(), ChangeError> {
        // Repeat the round whenever a voter reports a newer version of the voter list.
        loop {
            let version = self.list().version();
            self.run_round().await;
            if self.list().version() == version {
                break;
            }
        }
        let voters = self.latest_responses.iter_mut().zip(self.clients.all());
        join_all(voters.map(|(responses, voter)| responses.read(voter, self.timeout))).await;
        refusal::check_stored_data(self)?;
        refusal::check_obstacles(self)
    }

    /// Sends the voters the requests that the `VoterChange` state machine needs next, and passes their
    /// responses back to it.
    pub(super) async fn run_round(&mut self) {
        let requests = self.change.requests(clock::now().at, &mut self.randomness);
        let replies = join_all(requests.iter().map(async |(index, request)| {
            let ScopedVoter { voter, scope } = &self.clients.all()[*index];
            (*index, voter.send_request(scope, request, "", voter.adapted_timeout(self.timeout)).await)
        }))
        .await;
        let responses: Vec<_> = replies.iter().map(|(voter, reply)| (*voter, reply.response)).collect();
        self.change.on_round(clock::now().at, &responses);
        for (voter, reply) in replies {
            self.latest_responses[voter].reply = Some(reply);
        }
    }

    /// Copies pauses, switchovers and the history to the new voters, because no candidate may be running to
    /// copy them.
    pub(super) async fn replicate_notes(&self) {
        let note_store = self.note_store();
        // Copy the pauses last, to shorten the time in which a new pause could miss the copy.
        replicate_history(&note_store).await;
        RequestStore(&note_store).replicate().await;
    }

    pub(super) fn note_store(&self) -> NoteStore {
        NoteStore::new(self.voters().to_vec(), self.timeout)
    }

    pub(super) fn begin(&mut self) {
        self.change.begin();
    }

    pub(super) fn step(&self) -> ChangeStep {
        self.change.step()
    }

    pub(super) fn list(&self) -> VoterList {
        self.change.list()
    }

    pub(super) fn stage(&self) -> ListStage {
        self.list().version().stage
    }

    pub(super) fn obstacles(&self) -> impl Iterator<Item = (VoterIndex, ChangeObstacle)> {
        self.change.obstacles()
    }

    pub(super) fn voters_blocked_by(&self, reason: ChangeObstacle) -> VoterSet {
        self.obstacles().filter(|(_, obstacle)| *obstacle == reason).map(|(voter, _)| voter).collect()
    }

    /// Some reserved names of the surveyed voters, if there are any; `None` if the voters cannot tell.
    pub(super) async fn reserved_names(&self) -> Option<Vec<String>> {
        self.clients.reserved_names(self.surveys().map(|(voter, _)| voter).collect(), &[]).await
    }

    pub(super) fn voters(&self) -> &[ScopedVoter] {
        self.clients.all()
    }

    pub(super) fn name(&self, voter: VoterIndex) -> &str {
        &self.lists.names()[voter]
    }

    /// The names of these voters, in alphabetical order.
    pub(super) fn names(&self, voters: VoterSet) -> Vec<String> {
        to_strings(self.lists.sorted(voters))
    }

    /// The names of the former voters whose responses to the last poll satisfy the predicate.
    pub(super) fn former_voters_where(&self, predicate: fn(&VoterSnapshot) -> bool) -> Vec<String> {
        self.names(
            self.list().former().iter().filter(|&voter| predicate(&self.latest_responses[voter])).collect(),
        )
    }

    /// The voters that could be read at the last poll.
    pub(super) fn surveys(&self) -> impl Iterator<Item = (VoterIndex, &Survey)> + Clone {
        self.latest_responses
            .iter()
            .enumerate()
            .filter_map(|(voter, responses)| Some((voter, responses.survey.as_ref()?.as_ref().ok()?)))
    }

    /// The voters whose stored list of voters satisfied `predicate` at the last poll.
    pub(super) fn voters_with_stored_list(&self, predicate: impl Fn(&str) -> bool) -> VoterSet {
        let passes = |survey: &Survey| survey.owners.keys().any(|owner| predicate(&owner.voters));
        self.surveys().filter(|(_, survey)| passes(survey)).map(|(voter, _)| voter).collect()
    }

    /// Whether the change is complete: the new list of voters decides elections, and no readable voter stores
    /// an outdated list.
    pub(super) fn is_done(&self) -> bool {
        let version = self.list().version();
        let behind = self.voters_with_stored_list(|value| {
            version.compare(value, self.lists.text()) == VersionComparison::Earlier
        });
        version.stage == ListStage::Present && behind.without(self.gone).is_empty()
    }

    /// The TTL that the change must wait out before leases granted by the former voters have expired.
    pub(super) fn longest_ttl(&self) -> Duration {
        self.change.longest_ttl()
    }

    pub(super) fn voters_assuming_max_ttl(&self) -> VoterSet {
        self.change.voters_assuming_max_ttl()
    }

    /// Returns the longest TTL that a client has actually used, the voter that reports it, and the election's
    /// name if known. Each election's record is searched too: after data loss, a voter's own "longest TTL"
    /// may be just an assumed maximum.
    pub(super) fn longest_used_ttl(&self) -> Option<(Duration, VoterIndex, Option<&str>)> {
        let used = self.surveys().flat_map(|(voter, survey)| {
            let reported = survey.longest_ttl.filter(|&ttl| ttl < MAX_TTL).map(|ttl| (ttl, voter, None));
            let records =
                survey.records().filter_map(move |(name, record)| Some((record.ttl?, voter, Some(name))));
            records.chain(reported)
        });
        used.max_by_key(|&(ttl, _, name)| (ttl, name.is_some()))
    }
}

impl VoterSnapshot {
    async fn read(&mut self, ScopedVoter { voter, scope }: &ScopedVoter, timeout: Duration) {
        if self.legacy.is_none() {
            self.legacy = match LegacyRecords::list(voter, scope, timeout).await {
                Ok(legacy) => Some(legacy),
                Err(error) if is_permission_error(&error) => {
                    self.lacks_scan_permission = true;
                    Some(LegacyRecords::default())
                }
                Err(error) => return self.survey = Some(Err(error)),
            };
        }
        self.survey = Some(
            voter.admin(scope, timeout).survey(self.legacy.as_ref().map(LegacyRecords::elections)).await,
        );
    }

    /// The error of the last attempt to read this voter's data, unless only the permission to list election
    /// names was missing.
    pub(super) fn survey_error(&self) -> Option<&VoterError> {
        self.survey.as_ref()?.as_ref().err().filter(|error| !is_permission_error(error))
    }

    /// Whether the Redis user lacks the permission to list the election and lock names that this voter
    /// stores.
    pub(super) fn lacks_hscan_permission(&self) -> bool {
        self.survey
            .as_ref()
            .is_some_and(|read| read.as_ref().map_or_else(is_permission_error, |all| !all.is_complete))
    }
}

fn is_permission_error(error: &VoterError) -> bool {
    error.kind == VoterErrorKind::NoPerm || error.is_disabled_command()
}
