//! Finds the holders of elections and locks that would lose their leases if the change began now.
//!
//! A holder counts as live while a quorum of the former voters has its lease key, so a crashed holder drops
//! out after its TTL. This check only spares leaders an interruption: no safety rule depends on it.
//! But a holder on the former server of a voter's address would not learn of the change, and go on working.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use futures_util::future::join_all;
use quorate_config::Config;
use quorate_host::clock;
use quorate_proto::{
    Ballot, ChangeObstacle, LeaseKey, Moment, Operation, VoterIndex, VoterRequest, VoterResponse, VoterSet,
};
use quorate_redis::Reply;
use quorate_redis::VoterErrorKind::{Refused, Timeout, Unreachable};
use quorate_runtime::{HolderInfo, ScopedVoter};

use super::client::ChangeClient;
use super::event::Wait;
use super::text;
use crate::voters::POLL_BATCH_SIZE;
use crate::wording::holder_name;

/// How long a holder without both voter lists keeps blocking the change after it was last seen. Its program
/// may be between two locks, or may hand over to another process without both lists.
const OUTDATED_HOLDER_RETENTION: Duration = Duration::from_secs(2);
/// Grace period for a holder that appears after all voters are ready: it blocks the change only after lacking
/// a majority of the new list for this long. Otherwise a stream of short locks could block the change
/// forever.
const NEW_HOLDER_GRACE_PERIOD: Duration = Duration::from_millis(500);

pub(super) struct HolderTracker {
    /// The configured election names, which are polled even if the Redis user may not list names.
    configured_elections: BTreeSet<String>,
    /// Holders without both voter lists, each with an election or lock that it held and the time when it was
    /// last seen.
    outdated_holders: BTreeMap<String, (String, Moment)>,
    /// Holders whose lease is not yet at a majority of the new voters, and the time from which each holder
    /// blocks the change.
    holders_without_new_majority: HashMap<Ballot, Moment>,
    /// How many consecutive polls have found no obstacle at the voters.
    consecutive_ready_polls: usize,
    count: usize,
    /// The names that the last poll found reserved.
    reserved: Vec<String>,
}

struct Holder {
    name: String,
    who: HolderInfo,
    voters: VoterSet,
}

impl HolderTracker {
    pub(super) fn new(config: &Config) -> Self {
        let of_set = config.election_set.iter().flat_map(|set| set.names.iter().cloned());
        let configured_elections = of_set.chain(config.named_election().map(str::to_owned)).collect();
        Self {
            configured_elections,
            outdated_holders: BTreeMap::new(),
            holders_without_new_majority: HashMap::new(),
            consecutive_ready_polls: 0,
            count: 0,
            reserved: Vec::new(),
        }
    }

    /// Reads the holders of the elections and locks found by the client's last poll, and returns the holders
    /// that block the change.
    pub(super) async fn waits(&mut self, client: &ChangeClient) -> Vec<Wait> {
        let (holders, unread) = self.read(client).await;
        let reserved = (!self.reserved.is_empty()).then(|| text::reservation_wait(&self.reserved));
        let now = clock::now().at;
        let list = client.list();

        let blocks_from =
            if self.consecutive_ready_polls == 0 { now } else { now.plus(NEW_HOLDER_GRACE_PERIOD) };
        self.consecutive_ready_polls =
            if client.obstacles().next().is_none() { self.consecutive_ready_polls + 1 } else { 0 };
        self.count = holders.len();

        let before = std::mem::take(&mut self.holders_without_new_majority);
        let mut holders_without_new_majority = BTreeMap::new();
        for (ballot, Holder { name, who, voters }) in holders {
            let holder =
                holder_name(who.identity.as_deref(), [who.cluster.as_deref(), who.address.as_deref()]);
            if who.lists.as_deref() != Some(client.lists.text()) {
                self.outdated_holders.insert(holder, (name, now));
            } else if !list.at(list.version().next()).is_quorum(voters) {
                let from = before.get(&ballot).copied().unwrap_or(blocks_from);
                self.holders_without_new_majority.insert(ballot, from);
                // While the voters are not ready, report the voters as the cause, not the holder.
                if from.is_at_or_before(now) && self.consecutive_ready_polls > 0 {
                    holders_without_new_majority.insert(holder, name);
                }
            }
        }

        self.outdated_holders.retain(|_, (_, seen)| now.observer_elapsed(*seen) < OUTDATED_HOLDER_RETENTION);
        let outdated_holders =
            self.outdated_holders.iter().map(|(holder, (name, _))| text::outdated_holder_wait(holder, name));
        let holders_without_new_majority = holders_without_new_majority
            .iter()
            .map(|(holder, name)| text::missing_majority_wait(client, holder, name));
        let unread = unread.without(client.voters_blocked_by(ChangeObstacle::Silent)).iter();
        outdated_holders
            .chain(holders_without_new_majority)
            .chain(reserved)
            .chain(unread.map(|voter| text::incomplete_poll_wait(client, voter)))
            .collect()
    }

    /// Whether the last two polls have found the voters ready.
    pub(super) fn were_voters_ready_in_two_polls(&self) -> bool {
        self.consecutive_ready_polls >= 2
    }

    /// How many elections and locks were held at the last poll.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Returns the holders of unexpired leases, and the voters that did not respond for every election and
    /// lock. Remembers the reserved names.
    async fn read(&mut self, client: &ChangeClient) -> (HashMap<Ballot, Holder>, VoterSet) {
        // A reserved name may have no record.
        let Some(unrecorded) = client.reserved_names().await else {
            return (HashMap::new(), client.list().all());
        };
        let records = client.surveys().flat_map(|(_, survey)| survey.records());
        let held = records.filter(|(_, record)| !record.is_released).map(|(name, _)| name);
        let names: BTreeSet<&str> =
            held.chain(self.configured_elections.iter().chain(&unrecorded).map(String::as_str)).collect();
        let names: Vec<&str> = names.into_iter().collect();

        let polled_voters = client.list().all().without(client.gone).iter();
        let replies =
            join_all(polled_voters.map(async |voter| (voter, poll(client, voter, &names).await))).await;

        let unread = replies.iter().filter(|(_, replies)| replies.len() < names.len());
        let is_reserved = |index: usize| {
            replies.iter().any(|(_, replies)| replies.get(index).is_some_and(Reply::is_reserved))
        };
        let reserved = names.iter().enumerate().filter(|(index, _)| is_reserved(*index));
        self.reserved = reserved.map(|(_, &name)| name.to_owned()).collect();
        let mut holders = HashMap::new();
        let unread = unread.map(|(voter, _)| *voter).collect();
        for (voter, replies) in replies {
            for (name, Reply { response, details, .. }) in names.iter().zip(replies) {
                if let VoterResponse::Observed(observation) = response
                    && let (Some(ballot), LeaseKey::Holders { .. }) =
                        (observation.seen.holder, observation.key)
                {
                    let holder = holders.entry(ballot).or_insert_with(|| Holder {
                        name: (*name).to_owned(),
                        who: HolderInfo::parse(&details.unwrap_or_default().who),
                        voters: VoterSet::EMPTY,
                    });
                    holder.voters.insert(voter);
                }
            }
        }

        holders.retain(|_, holder| client.list().is_quorum(holder.voters));
        (holders, unread)
    }
}

/// Polls `names` at one voter, and returns the replies in order. Stops before the first batch with a timeout
/// or a connection error.
async fn poll(client: &ChangeClient, voter: VoterIndex, names: &[&str]) -> Vec<Reply> {
    let request = VoterRequest { list: Some(client.list().version()), ..Operation::observe(None).into() };
    let send_request = async |name: &&str| {
        let ScopedVoter { voter, scope } = client.voters()[voter].for_election(name);
        voter.send_request(&scope, &request, "", voter.adapted_timeout(client.timeout)).await
    };
    let mut replies = Vec::with_capacity(names.len());
    for batch in names.chunks(POLL_BATCH_SIZE) {
        let batch = join_all(batch.iter().map(send_request)).await;
        // Stop only for transport errors. Waiting would not fix an error about one name, such as a damaged
        // record.
        let mut errors = batch.iter().filter_map(|reply| reply.error.as_ref());
        if errors.any(|error| matches!(error.kind, Timeout | Refused | Unreachable)) {
            break;
        }
        replies.extend(batch);
    }
    replies
}
