//! Reads the history of leaderships: who led, from when to when, and why each leadership ended.

use std::collections::BTreeMap;

use futures_util::stream::{self, StreamExt};
use quorate_config::Config;
use quorate_proto::Term;
use quorate_runtime::{HistoryEntry, WallTime};
use quorate_steering::churn::{ChangeKind, classify};
use quorate_steering::read_settled_history;
use serde::Serialize;

use crate::client::{AdminClient, QuorumError, leader};
use crate::status::Report;
use crate::voters::POLL_BATCH_SIZE;

/// The leaderships that the voters have recorded.
pub struct History {
    /// The leaderships, oldest first.
    pub tenures: Vec<HistoryEntry>,
    client: AdminClient,
}

/// A leadership, and what it adds to the count of churn.
#[derive(Serialize)]
pub struct Entry<'a> {
    /// The leadership.
    #[serde(flatten, serialize_with = "HistoryEntry::serialize_as_tenure")]
    pub tenure: &'a HistoryEntry,
    /// How many changes count: the end of this leadership, and the crash of a predecessor that has no entry.
    pub churn: u8,
    /// The kind of change that the end of the leadership was, if it has ended.
    #[serde(skip)]
    pub kind: Option<ChangeKind>,
    /// Whether the previous leader crashed, and has no entry.
    #[serde(skip)]
    pub follows_unlisted_crash: bool,
    /// When the election's previous leadership ended, if that is known.
    #[serde(skip)]
    pub previous_end: Option<WallTime>,
}

/// Classifies the leaderships of any number of elections, and keeps their order.
#[must_use]
pub fn entries(tenures: &[HistoryEntry]) -> Vec<Entry<'_>> {
    let mut sorted = tenures.to_vec();
    sorted.sort_by(|one, other| (&one.election, one.term).cmp(&(&other.election, other.term)));
    let mut found = BTreeMap::new();
    for history in sorted.chunk_by(|one, other| one.election == other.election) {
        let mut changes = classify(history).into_iter().peekable();
        let mut last_end = None;
        for tenure in history {
            let follows_crash = changes.next_if(|change| change.term < tenure.term).is_some();
            let kind = changes.next_if(|change| change.term == tenure.term).map(|change| change.kind);
            let previous_end = std::mem::replace(&mut last_end, tenure.to).filter(|_| !follows_crash);
            found.insert((&tenure.election, tenure.term), (kind, follows_crash, previous_end));
        }
    }
    let entries = tenures.iter().map(|tenure| {
        let (kind, follows_unlisted_crash, previous_end) =
            found.remove(&(&tenure.election, tenure.term)).unwrap_or_default();
        let churn = u8::from(kind.is_some_and(ChangeKind::is_churn)) + u8::from(follows_unlisted_crash);
        Entry { tenure, churn, kind, follows_unlisted_crash, previous_end }
    });
    entries.collect()
}

impl History {
    /// Reads the history of the configured election and its `--limit` slots, of the configured set, or of
    /// `all` elections of its key prefix.
    ///
    /// # Errors
    ///
    /// If fewer than a quorum of voters can be read, or they belong to another list of voters.
    pub async fn read(config: &Config, all: bool) -> Result<Self, QuorumError> {
        let client = AdminClient::new(config).await;
        client.verify_voters().await?;
        let election = (!all && config.election_set.is_none()).then_some(client.election.as_str());
        let Some(mut tenures) = read_settled_history(&client.note_store, election).await else {
            return Err(client.explain_no_quorum().await);
        };
        if !all && let Some(set) = &config.election_set {
            tenures.retain(|tenure| set.names.contains(&tenure.election));
        }
        Ok(Self { tenures, client })
    }

    /// Polls the elections with a history entry that is still open (has no end), and returns the terms of
    /// their current leaders. An open entry may also belong to a leader that crashed without a successor.
    pub async fn leading_terms(&self) -> Vec<Term> {
        let is_open = |tenure: &&HistoryEntry| tenure.end().is_none();
        let polling = self.tenures.iter().filter(is_open).map(async |tenure| {
            let voters = self.client.voters.for_election(&tenure.election);
            leader(&Report::new(&tenure.election, &voters.poll().await)).map(|leader| leader.term)
        });
        stream::iter(polling).buffered(POLL_BATCH_SIZE).filter_map(std::future::ready).collect().await
    }
}
