//! Reads the history of leaderships: who led, from when to when, and why each leadership ended.

use futures_util::stream::{self, StreamExt};
use quorate_config::Config;
use quorate_proto::Term;
use quorate_runtime::Tenure;
use quorate_steering::read_settled_history;

use crate::client::{AdminClient, QuorumError, leader};
use crate::status::Report;
use crate::voters::AT_ONCE;

/// The leaderships that the voters have recorded.
pub struct History {
    /// The leaderships, oldest first.
    pub tenures: Vec<Tenure>,
    client: AdminClient,
}

impl History {
    /// Reads the history of the configured election and its `--limit` slots, or of `all` elections of its key prefix.
    ///
    /// # Errors
    ///
    /// If fewer than a quorum of voters can be read, or they belong to another list of voters.
    pub async fn read(config: &Config, all: bool) -> Result<Self, QuorumError> {
        let client = AdminClient::new(config).await;
        client.verify_voters().await?;
        let election = (!all).then_some(client.election.as_str());
        let Some(tenures) = read_settled_history(&client.note_store, election).await else {
            return Err(client.explain_no_quorum().await);
        };
        Ok(Self { tenures, client })
    }

    /// Polls the elections with a history entry that is still open (has no end), and returns the terms of their
    /// current leaders. An open entry may also belong to a leader that crashed without a successor.
    pub async fn leading_terms(&self) -> Vec<Term> {
        let is_open = |tenure: &&Tenure| tenure.to.is_none() && tenure.ended_before.is_none();
        let polling = self.tenures.iter().filter(is_open).map(async |tenure| {
            let voters = self.client.voters.of(&tenure.election);
            leader(&Report::new(&tenure.election, &voters.poll().await)).map(|leader| leader.term)
        });
        stream::iter(polling).buffered(AT_ONCE).filter_map(std::future::ready).collect().await
    }
}
