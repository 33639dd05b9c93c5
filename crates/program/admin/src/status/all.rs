//! Lists all elections and locks of a key prefix.
//!
//! Voters keep no list of names, so `inventory` collects them from the stored leases, candidates, pauses and
//! history. Each name is then polled as `quorate status` polls a single election: what one voter stores only
//! suggests a name, and a quorum decides what is shown.

mod inventory;
mod listing;

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_config::Config;

use self::inventory::{Inventory, SCAN_TIMEOUT};
pub use self::listing::{ElectionSummary, Listing, SetSummary};
use super::Report;
use crate::client::AdminClient;
use crate::wording::to_strings;

impl Listing {
    /// Reads the voters of this configuration.
    pub async fn read(config: &Config) -> Self {
        let client = AdminClient::new(config).await;
        let first = client.poll().await;
        let mut inventory = Inventory::read(&client, &first, SCAN_TIMEOUT).await;
        inventory.add_names(client.voters.reserved_names(first.answering, &[]).await.unwrap_or_default());
        let elections: Vec<ElectionSummary> = client.voters.reports(&inventory.elections()).await;
        let locks = client.voters.reports(&inventory.locks()).await;
        // Describe the voters by polling an election that has a leader, if there is one. A new voter can vote
        // in such an election sooner than in a leaderless one, so the first poll may understate how many
        // voters work.
        let mut voters = match elections.iter().find(|election| election.leader.is_some()) {
            Some(led) => Report::new(&led.election, &client.voters.for_election(&led.election).poll().await),
            None => first,
        };
        let groups = client.voters.group_reports().await;
        voters.unwitnessed_primaries = client.voters.unwitnessed_primaries(&voters, &groups).await;
        Self::new(voters, &inventory, elections, locks)
    }
}

/// The Kubernetes namespaces that have a leader or a candidate of any election, in alphabetical order. Locks
/// do not count.
pub(crate) async fn namespaces(client: &AdminClient, voters: &Report) -> Vec<String> {
    // Skip the key scan, which could delay a pause by seconds. Records and the history already name every
    // election that has a leader.
    let inventory = Inventory::read(client, voters, Duration::ZERO).await;
    let elections: Vec<ElectionSummary> = client.voters.reports(&inventory.elections()).await;
    let of_leaders = elections.iter().filter_map(|one| one.leader.as_ref()?.leader.namespace.as_deref());
    let of_sets = inventory.sets.iter().flat_map(|set| &set.candidates);
    let candidates = inventory.candidates.values().flatten().chain(of_sets);
    let of_candidates = candidates.filter_map(|one| one.owner.as_deref()?.split('/').next());
    to_strings(of_leaders.chain(of_candidates).collect::<BTreeSet<_>>())
}
