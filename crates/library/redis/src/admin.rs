//! What operators do with a voter apart from an election: list all that is stored for a key prefix, and remove it.
//!
//! No candidate does this. To candidates, a removal looks like a voter that lost its data. A memory may have 100,000
//! names, so it is read in pages, which keeps each command short.

mod listeners;
mod names;
mod removal;
mod survey;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::error::{VoterError, VoterErrorKind};
use super::redis::{SURVEY, Script, VoterConnection};
use super::{Scope, Voter, format_1};

pub use self::listeners::Listeners;
pub use self::names::KeyedNames;
pub use self::removal::Removal;
pub(crate) use self::survey::Owner;
use self::survey::surveyed;
pub use self::survey::{Fingerprint, Survey, SurveyedKey, SurveyedRecord};

/// Elections that one script reads or removes at most.
const ELECTIONS_PER_SCRIPT: usize = 100;

impl Voter {
    /// What this voter stores for the scope's key prefix, also for other configurations; changes nothing. `old` is the
    /// result of [`Self::elections_of_format_1`], if it is known. `timeout` is for one page.
    ///
    /// # Errors
    ///
    /// Why there is no survey; for a replica, [`VoterErrorKind::Replica`].
    pub async fn survey(
        &self,
        scope: &Scope,
        old: Option<&BTreeSet<String>>,
        timeout: Duration,
    ) -> Result<Survey, VoterError> {
        let fields = self.records_in_memory(scope, timeout).await?;
        let is_complete = old.is_some() && fields.is_some();
        let fields = fields.unwrap_or_default();
        let noted = format_1::noted_in_memory(&fields);
        let elections: BTreeSet<&str> =
            noted.chain(old.into_iter().flatten().map(String::as_str)).chain([scope.election()]).collect();
        let elections: Vec<&str> = elections.into_iter().collect();
        let mut survey: Option<Survey> = None;
        for page in elections.chunks(ELECTIONS_PER_SCRIPT) {
            let counts_writes = if is_complete { "0" } else { "1" };
            let response = self.run_admin(&SURVEY, scope, page, &[counts_writes], timeout).await?;
            let malformed = || VoterError::new(VoterErrorKind::Malformed);
            let (head, rest) = response.split_at_checked(11).ok_or_else(malformed)?;
            let survey = match &mut survey {
                Some(survey) => survey,
                None => survey.insert(surveyed(head, is_complete).ok_or_else(malformed)?),
            };
            for (election, fields) in page.iter().zip(rest.chunks_exact(10)) {
                survey.add(election, fields, *election == scope.election());
            }
        }
        let mut survey = survey.ok_or_else(|| VoterError::new(VoterErrorKind::Malformed))?;
        survey.fingerprint.fields = fields;
        Ok(survey)
    }

    /// Like [`Self::survey`], with all elections, for at most about `timeout`.
    ///
    /// # Errors
    ///
    /// As [`Self::survey`], and if the user may not list all elections.
    pub async fn survey_all(&self, scope: &Scope, timeout: Duration) -> Result<Survey, VoterError> {
        let surveying = async {
            let old = self.elections_of_format_1(scope, timeout).await?;
            self.survey(scope, Some(&old), timeout).await
        };
        let surveyed = tokio::time::timeout(timeout, surveying).await;
        surveyed.unwrap_or_else(|_| Err(VoterError::new(VoterErrorKind::Timeout)))
    }

    /// The records in the memory, by field; `None` if the user may not list them.
    async fn records_in_memory(
        &self,
        scope: &Scope,
        timeout: Duration,
    ) -> Result<Option<BTreeMap<String, String>>, VoterError> {
        let memory = scope.memory_key();
        let fields = match self
            .pages(timeout, async |connection, cursor| connection.fields(memory, cursor).await)
            .await
        {
            Err(error) if error.kind == VoterErrorKind::NoPerm => return Ok(None),
            fields => fields?,
        };
        let pairs = fields.chunks_exact(2).filter_map(|pair| <&[String; 2]>::try_from(pair).ok());
        let is_record = |[field, _]: &&[String; 2]| field.starts_with('=') || field.starts_with(":rest:");
        Ok(Some(pairs.filter(is_record).cloned().map(<(String, String)>::from).collect()))
    }

    /// All pages of a server's response; `timeout` is the limit for each.
    pub(crate) async fn pages(
        &self,
        timeout: Duration,
        page: impl AsyncFn(&VoterConnection, &str) -> Result<(String, Vec<String>), VoterError>,
    ) -> Result<Vec<String>, VoterError> {
        let mut all = Vec::new();
        let mut cursor = "0".to_owned();
        loop {
            let (next, entries) =
                self.with_connection(timeout, async |connection| page(connection, &cursor).await).await?;
            all.extend(entries);
            if next == "0" {
                return Ok(all);
            }
            cursor = next;
        }
    }

    async fn run_admin(
        &self,
        script: &Script,
        scope: &Scope,
        elections: &[&str],
        arguments: &[&str],
        timeout: Duration,
    ) -> Result<Vec<String>, VoterError> {
        let of_each = elections
            .iter()
            .flat_map(|name| [scope.key(name, format_1::KEY_SUFFIX), scope.key(name, "lease")]);
        let keys: Vec<String> = [scope.memory_key().to_owned()].into_iter().chain(of_each).collect();
        let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
        self.with_connection(timeout, async |connection| {
            let fields = connection.run_admin(script, &keys, arguments).await?;
            match fields.first().map(String::as_str) {
                Some("replica") => Err(VoterError::new(VoterErrorKind::Replica)),
                _ => Ok(fields),
            }
        })
        .await
    }
}
