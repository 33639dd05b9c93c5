//! Operators' commands for one voter: list everything that is stored for a key prefix, and remove it.
//!
//! Candidates never use these commands. To candidates, a removal looks like a voter that lost its data. The
//! memory hash, which holds the voter's state, may have records of 100,000 elections, so it is read in pages,
//! which keeps each command short.

mod format_1;
mod names;
mod survey;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::connection::{REMOVE, SURVEY, Script, VoterConnection, commands};
use crate::error::{VoterError, VoterErrorKind};
use crate::link::Link;
use crate::scope::{OLD_RECORD_SUFFIX, Scope};

pub use self::names::ScannedElections;
use self::names::election_of;
pub(crate) use self::survey::Owner;
use self::survey::parse_survey_header;
pub use self::survey::{Fingerprint, Survey, SurveyedKey, SurveyedRecord};

/// The maximum number of elections that one script call reads or removes.
const ELECTIONS_PER_SCRIPT: usize = 100;

/// How many fields of a survey's response describe the voter, and how many follow for each election.
const SURVEY_HEADER_FIELDS: usize = 11;
const SURVEY_ELECTION_FIELDS: usize = 10;

/// The number of Redis keys over which the history entries of election sets are spread.
const HISTORY_BUCKETS: u8 = 64;

/// How many of the server's other databases are searched for the key prefix. Any database beyond this number
/// is assumed to use the prefix. A server has 16 databases by default.
const MAX_DATABASES_SEARCHED: usize = 16;

/// An operator's access to the data of one key prefix at one voter. [`Voter::admin`](crate::Voter::admin) creates it.
#[derive(Clone, Copy)]
pub struct Admin<'a> {
    pub(crate) link: &'a Link,
    pub(crate) scope: &'a Scope,
    pub(crate) timeout: Duration,
}

/// The connections that are subscribed to the release notifications of some elections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReleaseSubscribers {
    /// How many subscribers certainly use the voter's database. With several elections, the largest count.
    pub own: u64,
    /// The server's other databases that may use the same key prefix, and so may account for further
    /// subscribers.
    pub other_databases: Vec<u32>,
}

/// The outcome of removing a key prefix's data from a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// All data that the preceding survey found has been removed.
    Removed,
    /// The data changed after the survey, so the hash with the voter's state was not removed.
    Changed,
}

impl Admin<'_> {
    /// Reads everything that the voter stores for the key prefix, including data of other configurations.
    /// `old` is the result of [`Self::elections_of_format_1`], if the caller has it.
    ///
    /// # Errors
    ///
    /// Fails if a request fails. For a replica, the error is [`VoterErrorKind::Replica`].
    pub async fn survey(self, old: Option<&BTreeSet<String>>) -> Result<Survey, VoterError> {
        let fields = self.read_record_fields().await?;
        let is_complete = old.is_some() && fields.is_some();
        let fields = fields.unwrap_or_default();
        let in_hash = format_1::candidate_elections_in_hash(&fields);
        let elections: BTreeSet<&str> = in_hash
            .chain(old.into_iter().flatten().map(String::as_str))
            .chain([self.scope.election()])
            .collect();
        let elections: Vec<&str> = elections.into_iter().collect();

        let mut survey: Option<Survey> = None;
        for page in elections.chunks(ELECTIONS_PER_SCRIPT) {
            let changes_on_any_write = if is_complete { "0" } else { "1" };
            let response = self.run_admin(&SURVEY, page, &[changes_on_any_write]).await?;
            let malformed = || VoterError::new(VoterErrorKind::Malformed);
            let (head, rest) = response.split_at_checked(SURVEY_HEADER_FIELDS).ok_or_else(malformed)?;
            let survey = match &mut survey {
                Some(survey) => survey,
                None => survey.insert(parse_survey_header(head, is_complete).ok_or_else(malformed)?),
            };
            for (election, fields) in page.iter().zip(rest.as_chunks::<SURVEY_ELECTION_FIELDS>().0) {
                survey.add(election, fields, *election == self.scope.election());
            }
        }

        let mut survey = survey.ok_or_else(|| VoterError::new(VoterErrorKind::Malformed))?;
        survey.fingerprint.fields = fields;
        Ok(survey)
    }

    /// Like [`Self::survey`], but first scans for election records in the old storage format 1. The timeout
    /// applies to the whole operation.
    ///
    /// # Errors
    ///
    /// Fails like [`Self::survey`], and if the user has no permission to list all elections.
    pub async fn survey_all(self) -> Result<Survey, VoterError> {
        let surveying = async {
            let old = self.elections_of_format_1().await?;
            self.survey(Some(&old)).await
        };
        let surveyed = tokio::time::timeout(self.timeout, surveying).await;
        surveyed.unwrap_or_else(|_| Err(VoterError::new(VoterErrorKind::Timeout)))
    }

    /// The elections that have a record in the old storage format 1 at this voter.
    ///
    /// # Errors
    ///
    /// Fails if a request fails, usually with [`VoterErrorKind::NoPerm`], because elections do not need
    /// permission for `SCAN`.
    pub async fn elections_of_format_1(self) -> Result<BTreeSet<String>, VoterError> {
        // The braces need no escaping, because they are ordinary characters in a `SCAN` pattern.
        let before = format!("{}{{", self.scope.prefix());
        let after = format!("}}:{OLD_RECORD_SUFFIX}");
        let pattern = format!("{before}*{after}");
        let keys = self
            .collect_scan_pages(async |connection, cursor| {
                commands::scan_keys(connection, &pattern, cursor).await
            })
            .await?;
        let names = keys.iter().filter_map(|key| key.strip_prefix(&before)?.strip_suffix(&after));
        Ok(names.map(str::to_owned).collect())
    }

    /// Reads the stored state of every election and lock at this voter, each with its name.
    ///
    /// # Errors
    ///
    /// Fails if a request fails. Without permission for `HSCAN`, the error is [`VoterErrorKind::NoPerm`].
    pub async fn records(self) -> Result<Vec<(String, SurveyedRecord)>, VoterError> {
        let fields = self.read_hash(self.scope.memory_key()).await?;
        let record = |[field, text]: &[String; 2]| {
            Some((field.strip_prefix('=')?.to_owned(), SurveyedRecord::from_field(text)))
        };
        Ok(fields.as_chunks().0.iter().filter_map(record).collect())
    }

    /// Scans the server's keys for the names of elections. Stops early after `limit`, or if a page fails, as
    /// it does without permission for `SCAN`.
    pub async fn scan_election_names(self, limit: Duration) -> ScannedElections {
        let mut elections = BTreeSet::new();
        let scanning = async {
            let mut cursor = "0".to_owned();
            loop {
                // `[nr]` matches `notes` and `record`, and skips the lease keys, which may be far more
                // numerous.
                let page = self.link.with_connection(self.timeout, async |connection| {
                    commands::scan_keys_with_prefix(connection, self.scope.prefix(), "{*}:[nr]*", &cursor)
                        .await
                });
                let Ok((next, keys)) = page.await else { return false };
                elections.extend(keys.iter().filter_map(|key| election_of(key)));
                if next == "0" {
                    return true;
                }
                cursor = next;
            }
        };
        let is_complete = tokio::time::timeout(limit, scanning).await.unwrap_or(false);
        ScannedElections { elections, is_complete }
    }

    /// Names that are held on the former server of this voter's address: at least one if there is any, and all
    /// that are `known` or the scope's election. Writes nothing.
    ///
    /// # Errors
    ///
    /// Fails if the voter does not respond. A user without the right to `HSCAN` finds only the given names.
    pub async fn reserved_names(self, known: &[&str]) -> Result<Vec<String>, VoterError> {
        let latest = match self.read_hash(&self.scope.reservations_key()).await {
            Err(error) if error.kind == VoterErrorKind::NoPerm => Vec::new(),
            other => other?,
        };
        let listed = latest.iter().skip(1).step_by(2).map(String::as_str);
        let names: BTreeSet<&str> =
            listed.chain(known.iter().copied()).chain([self.scope.election()]).collect();
        let mut reserved = Vec::new();
        for page in Vec::from_iter(names).chunks(ELECTIONS_PER_SCRIPT) {
            let response = self.run_admin(&SURVEY, page, &["0"]).await?;
            let elections = response
                .get(SURVEY_HEADER_FIELDS..)
                .unwrap_or_default()
                .as_chunks::<SURVEY_ELECTION_FIELDS>()
                .0;
            let found = page.iter().zip(elections).filter(|(_, fields)| fields[1] == "reserved");
            reserved.extend(found.map(|(&name, _)| name.to_owned()));
        }
        Ok(reserved)
    }

    /// Counts the connections that are subscribed to the releases of these elections. Each candidate
    /// subscribes for each of its elections. Channels span the whole server, so subscribers that use the same
    /// key prefix in another database are subtracted.
    ///
    /// # Errors
    ///
    /// Fails if the request fails, usually with [`VoterErrorKind::NoPerm`], because elections do not need
    /// permission for `PUBSUB NUMSUB`.
    pub async fn listeners<'a>(
        self,
        elections: impl IntoIterator<Item = &'a str>,
    ) -> Result<ReleaseSubscribers, VoterError> {
        let channels: Vec<String> =
            elections.into_iter().map(|election| self.scope.key(election, "hint")).collect();
        let all = self
            .link
            .with_connection(self.timeout, async |connection| {
                commands::listeners(connection, &channels).await
            })
            .await?;

        let others = if all == 0 { Vec::new() } else { self.other_databases().await };
        if others.is_empty() {
            return Ok(ReleaseSubscribers { own: all, other_databases: others });
        }

        let Ok(clients) = self
            .link
            .with_connection(self.timeout, async |connection| commands::subscribers(connection).await)
            .await
        else {
            return Ok(ReleaseSubscribers { own: 0, other_databases: others });
        };

        // Count subscribers by database, because `CLIENT LIST` does not show which channels a client has
        // subscribed to.
        let count = |databases: &[u32]| {
            let fields =
                clients.split_whitespace().filter_map(|field| field.strip_prefix("db=")?.parse().ok());
            fields.filter(|database| databases.contains(database)).count() as u64
        };
        Ok(match count(&[self.link.settings().endpoint.database]) {
            0 => ReleaseSubscribers::default(),
            _ => ReleaseSubscribers { own: all.saturating_sub(count(&others)), other_databases: others },
        })
    }

    /// Whether replicas are attached to the server.
    ///
    /// # Errors
    ///
    /// If the server does not respond, or refuses `INFO`.
    pub async fn has_replicas(self) -> Result<bool, VoterError> {
        let info = self.info("replication").await?;
        Ok(info.lines().any(|line| line.strip_prefix("connected_slaves:").is_some_and(|count| count != "0")))
    }

    /// The server's other databases that may use the key prefix. A non-empty database that cannot be read is
    /// included.
    async fn other_databases(self) -> Vec<u32> {
        let info = self.info("keyspace").await;
        let info = info.unwrap_or_default();
        let used = info.lines().filter_map(|line| line.strip_prefix("db")?.split_once(':')?.0.parse().ok());

        let mut others = Vec::new();
        for (read, database) in
            used.filter(|used| *used != self.link.settings().endpoint.database).enumerate()
        {
            let mut settings = self.link.settings().clone();
            settings.endpoint.database = database;
            let is_clean = read < MAX_DATABASES_SEARCHED
                && Admin { link: &Link::new(settings).for_prefix(&self.link.key_prefix), ..self }
                    .survey(None)
                    .await
                    .is_ok_and(|survey| survey.is_clean());
            if !is_clean {
                others.push(database);
            }
        }

        others
    }

    /// Removes the hash with the voter's state, records in the old storage format 1 and Quorate's lease keys,
    /// unless they changed after the survey. Then removes history and pauses. Lease keys of other clients
    /// stay.
    ///
    /// # Errors
    ///
    /// Fails if a request fails. Unless the server is a replica, part of the data may have been removed.
    pub async fn remove(self, fingerprint: &Fingerprint) -> Result<Removal, VoterError> {
        let flag = if fingerprint.changes_on_any_write { "1" } else { "0" };
        let close = ["close", &fingerprint.memory, &fingerprint.memory];
        let closed = self.run_admin(&REMOVE, &[], &[&[flag][..], &close].concat()).await?;
        let [_, run] = closed.as_slice() else { return parse_removal(&closed) };
        let is_changed = !fingerprint.changes_on_any_write
            && self.read_record_fields().await?.unwrap_or_default() != fingerprint.fields
            || self.remove_elections(fingerprint).await? == Removal::Changed;
        let step = if is_changed { "open" } else { "finish" };
        let arguments = ["0", step, &fingerprint.memory, run];
        let outcome = parse_removal(&self.run_admin(&REMOVE, &[], &arguments).await?)?;
        if outcome == Removal::Removed && !run.is_empty() {
            self.remove_notes().await?;
        }
        Ok(outcome)
    }

    /// Deletes the keys that store the election history and the operators' requests. The keys of other notes
    /// (auxiliary texts) expire by themselves. The removal script cannot delete these keys, because a sharded
    /// server keeps them in other slots than the hash with the voter's state.
    async fn remove_notes(self) -> Result<(), VoterError> {
        let of_sets = (0..HISTORY_BUCKETS).map(|bucket| format!("history:{bucket}"));
        let kinds = of_sets.chain(["history", "history:singles", "wishes"].map(str::to_owned));
        let keys: Vec<_> = kinds.map(|kind| format!("{}:notes:{kind}", self.scope.memory_key())).collect();
        self.link
            .with_connection(self.timeout, async |connection| commands::delete(connection, &keys).await)
            .await
    }

    /// Removes each election's lease key, and its record in the old storage format 1.
    async fn remove_elections(self, fingerprint: &Fingerprint) -> Result<Removal, VoterError> {
        let in_memory = fingerprint.fields.keys().filter_map(|field| field.strip_prefix('='));
        let old =
            fingerprint.old.iter().map(|(election, fingerprint)| (election.as_str(), fingerprint.as_str()));
        let elections: BTreeMap<&str, &str> = in_memory.map(|election| (election, "")).chain(old).collect();
        let elections: Vec<_> = elections.into_iter().collect();
        let mut outcome = Removal::Removed;
        for page in elections.chunks(ELECTIONS_PER_SCRIPT) {
            let (names, stamps): (Vec<&str>, Vec<&str>) = page.iter().copied().unzip();
            let arguments = [&["0", "elections", &fingerprint.memory][..], &stamps].concat();
            let response = self.run_admin(&REMOVE, &names, &arguments).await?;
            if parse_removal(&response)? == Removal::Changed {
                outcome = Removal::Changed;
            }
        }
        Ok(outcome)
    }

    /// Reads the election records from the hash with the voter's state, by field name; `None` if the user may
    /// not run `HSCAN`.
    async fn read_record_fields(self) -> Result<Option<BTreeMap<String, String>>, VoterError> {
        let fields = match self.read_hash(self.scope.memory_key()).await {
            Err(error) if error.kind == VoterErrorKind::NoPerm => return Ok(None),
            fields => fields?,
        };
        let pairs = fields.as_chunks().0.iter();
        let is_record = |[field, _]: &&[String; 2]| field.starts_with('=') || field.starts_with(":rest:");
        Ok(Some(pairs.filter(is_record).cloned().map(<(String, String)>::from).collect()))
    }

    async fn info(self, section: &str) -> Result<String, VoterError> {
        let ask = async |connection: &VoterConnection| commands::info(connection, &[section]).await;
        self.link.with_connection(self.timeout, ask).await
    }

    /// Reads a whole hash, as alternating fields and values.
    async fn read_hash(self, key: &str) -> Result<Vec<String>, VoterError> {
        self.collect_scan_pages(async |connection, cursor| commands::scan_hash(connection, key, cursor).await)
            .await
    }

    /// Collects all pages of a cursor-based scan. The timeout applies to each page.
    async fn collect_scan_pages(
        self,
        page: impl AsyncFn(&VoterConnection, &str) -> Result<(String, Vec<String>), VoterError>,
    ) -> Result<Vec<String>, VoterError> {
        let mut all = Vec::new();
        let mut cursor = "0".to_owned();
        loop {
            let (next, entries) = self
                .link
                .with_connection(self.timeout, async |connection| page(connection, &cursor).await)
                .await?;
            all.extend(entries);
            if next == "0" {
                return Ok(all);
            }
            cursor = next;
        }
    }

    async fn run_admin(
        self,
        script: &Script,
        elections: &[&str],
        arguments: &[&str],
    ) -> Result<Vec<String>, VoterError> {
        let of_each = elections
            .iter()
            .flat_map(|name| [self.scope.key(name, OLD_RECORD_SUFFIX), self.scope.key(name, "lease")]);
        let keys: Vec<String> = [self.scope.memory_key().to_owned()].into_iter().chain(of_each).collect();
        let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
        self.link
            .with_connection(self.timeout, async |connection| {
                let fields = commands::run_admin(connection, script, &keys, arguments).await?;
                match fields.first().map(String::as_str) {
                    Some("replica") => Err(VoterError::new(VoterErrorKind::Replica)),
                    _ => Ok(fields),
                }
            })
            .await
    }
}

fn parse_removal(response: &[String]) -> Result<Removal, VoterError> {
    match response.first().map(String::as_str) {
        Some("removed") => Ok(Removal::Removed),
        Some("changed") => Ok(Removal::Changed),
        _ => Err(VoterError::new(VoterErrorKind::Malformed)),
    }
}
