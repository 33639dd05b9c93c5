//! Finds the URL to write if an ordinary one leads to a Sentinel.

use std::time::Duration;

use crate::kind::Kind;
use crate::{Address, Endpoint, Group, Voter, VoterError};

impl Voter {
    /// The error with the URL that names all Sentinels, if this voter's address is that of one that says so.
    pub(super) async fn with_url_of_sentinels(&self, error: VoterError, timeout: Duration) -> VoterError {
        let Some(itself) = Group::from_cluster_address(self.address()).filter(|_| !self.is_cluster()) else {
            return error;
        };
        let sentinel = Self::with_kind(self.root.settings.clone(), Kind::Sentinel);
        let asking = sentinel.with_connection(timeout, async |connection| connection.watched().await);
        let Ok(Some(watched)) = asking.await else { return error };
        let mut group = Group { primary_name: Some(watched.name), ..itself };
        group.members.extend(watched.other_sentinels);
        let url =
            Endpoint { address: Address::Group(Box::new(group)), ..self.root.settings.endpoint.clone() }
                .to_string();
        // A server's text goes into a message only if it is a URL.
        if Endpoint::parse(&url).is_err() {
            return error;
        }
        let choice = if watched.has_more {
            " (`SENTINEL MASTERS` lists the other primaries that it watches)"
        } else {
            ""
        };
        error.with_remedy(&format!("name all Sentinels and the primary: {url}{choice}"))
    }
}
