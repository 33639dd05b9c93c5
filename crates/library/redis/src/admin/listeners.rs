//! Counts the candidates that listen for releases in a voter's database.
//!
//! Channels belong to the whole server. So candidates that use the same key prefix in another database listen on the
//! same channels, and the server counts them, too.

use std::time::Duration;

use crate::{Scope, Voter, VoterError};

/// So many other databases are looked into; further ones count as having the key prefix. A server has 16 by default.
const DATABASES_READ: usize = 16;

/// The connections that are subscribed to the release notifications of some elections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listeners {
    /// How many of them are certain to use the voter's database; of several elections the largest number.
    pub own: u64,
    /// If there are more, and it is unknown where they belong: the other databases that may have the key prefix.
    pub maybe_of: Vec<u32>,
}

impl Voter {
    /// Who listens for releases of one of these elections. Each candidate subscribes for each of its elections.
    ///
    /// # Errors
    ///
    /// Why the voter does not say; usually [`crate::VoterErrorKind::NoPerm`], because nothing else needs this right.
    pub async fn listeners<'a>(
        &self,
        scope: &Scope,
        elections: impl IntoIterator<Item = &'a str>,
        timeout: Duration,
    ) -> Result<Listeners, VoterError> {
        let channels: Vec<String> =
            elections.into_iter().map(|election| scope.key(election, "hint")).collect();
        let all =
            self.with_connection(timeout, async |connection| connection.listeners(&channels).await).await?;
        let others = if all == 0 { Vec::new() } else { self.other_databases(scope, timeout).await };
        if others.is_empty() {
            return Ok(Listeners { own: all, maybe_of: others });
        }
        let Ok(clients) =
            self.with_connection(timeout, async |connection| connection.subscribers().await).await
        else {
            return Ok(Listeners { own: 0, maybe_of: others });
        };
        // The list shows each client's database, but not its channels.
        let count = |databases: &[u32]| {
            let fields =
                clients.split_whitespace().filter_map(|field| field.strip_prefix("db=")?.parse().ok());
            fields.filter(|database| databases.contains(database)).count() as u64
        };
        Ok(match count(&[self.root.settings.endpoint.database]) {
            0 => Listeners::default(),
            _ => Listeners { own: all.saturating_sub(count(&others)), maybe_of: others },
        })
    }

    /// The server's other databases that have data of the key prefix, or have keys and cannot be read.
    async fn other_databases(&self, scope: &Scope, timeout: Duration) -> Vec<u32> {
        let info =
            self.with_connection(timeout, async |connection| connection.info(&["keyspace"]).await).await;
        let info = info.unwrap_or_default();
        let used = info.lines().filter_map(|line| line.strip_prefix("db")?.split_once(':')?.0.parse().ok());
        let mut others = Vec::new();
        for (read, database) in used.filter(|used| *used != self.root.settings.endpoint.database).enumerate()
        {
            let mut settings = self.root.settings.clone();
            settings.endpoint.database = database;
            let is_clean = read < DATABASES_READ
                && Self::new(settings)
                    .for_prefix(&self.key_prefix)
                    .survey(scope, None, timeout)
                    .await
                    .is_ok_and(|survey| survey.is_clean());
            if !is_clean {
                others.push(database);
            }
        }
        others
    }
}
