//! Lists all elections and locks of a key prefix.
//!
//! Voters keep no list of names, so `inventory` collects them from records and notes. Each name is then polled as
//! `quorate status` polls a single one: what one voter stores only suggests a name, and a quorum decides what is shown.

mod inventory;
mod listing;

use quorate_config::Config;

use self::inventory::Inventory;
pub use self::listing::{ElectionSummary, Listing, SetSummary};
use super::Report;
use crate::client::AdminClient;

impl Listing {
    /// Reads the voters of this configuration.
    pub async fn read(config: &Config) -> Self {
        let client = AdminClient::new(config).await;
        let first = client.poll().await;
        let inventory = Inventory::read(&client, &first).await;
        let elections: Vec<ElectionSummary> = client.voters.reports(&inventory.elections()).await;
        let locks = client.voters.reports(&inventory.locks()).await;
        // New voters vote for a name that they hold before they vote for free ones, such as that of the first poll.
        let voters = match elections.iter().find(|election| election.leader.is_some()) {
            Some(led) => Report::new(&led.election, &client.voters.of(&led.election).poll().await),
            None => first,
        };
        Self::new(voters, &inventory, elections, locks)
    }
}
