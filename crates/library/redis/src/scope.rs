//! The keys and names of an election at its voters.

pub(crate) mod change_notification;
mod keys;
pub(crate) mod voter_lists;

use std::sync::Arc;

use quorate_proto::hash_bucket_of;

use self::keys::{KeyNames, Keys};
use self::voter_lists::VoterLists;
use crate::settings::naming;

/// The key prefix unless one is configured.
pub const DEFAULT_KEY_PREFIX: &str = "quorate";
/// The last part of the key of an election's record in the old storage format 1.
pub(crate) const OLD_RECORD_SUFFIX: &str = "record";

/// One election at one voter: names and keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    pub(super) keys: Arc<Keys>,
    pub(super) voter: Arc<str>,
}

impl Scope {
    /// Builds the keys and names of an election at one of its voters.
    ///
    /// `voters` are the names of all voters of the election, in any order; `voter` is the name of this
    /// scope's voter.
    #[must_use]
    pub fn new<'a>(
        key_prefix: &str,
        election: &str,
        voters: impl IntoIterator<Item = &'a str>,
        voter: &str,
    ) -> Self {
        Self::with_lists(key_prefix, election, VoterLists::for_names(voters), voter)
    }

    /// Like [`Self::new`], but with voter lists that are shared with the other scopes of the key prefix.
    #[must_use]
    pub fn with_lists(key_prefix: &str, election: &str, lists: Arc<VoterLists>, voter: &str) -> Self {
        // The braces are a hash tag, which puts all keys of an election into one slot.
        let tag = naming::escape_for_key(election);
        let key = |what| [key_prefix, ":{", &tag, "}:", what].concat();
        let texts = KeyNames {
            election,
            memory: &[key_prefix, ":memory"].concat(),
            group: &format!(":rest:{:03x}", hash_bucket_of(election)),
            record: &key(OLD_RECORD_SUFFIX),
            lease: &key("lease"),
            notification: &key("hint"),
        };
        Self::with_keys(Arc::new(Keys::new(lists, texts)), voter)
    }

    /// Creates a scope. Reuses the voter's name from the list of voters, so that all elections share one
    /// allocation.
    fn with_keys(keys: Arc<Keys>, voter: &str) -> Self {
        let listed = keys.lists.names().iter().find(|name| ***name == *voter);
        Self { voter: listed.map_or_else(|| voter.into(), Arc::clone), keys }
    }

    /// Returns the scope of this election at another voter.
    #[must_use]
    pub fn at(&self, voter: &str) -> Self {
        Self::with_keys(Arc::clone(&self.keys), voter)
    }

    /// Returns the scope of another election at this voter.
    #[must_use]
    pub fn for_election(&self, election: &str) -> Self {
        let key_prefix = self.prefix().strip_suffix(':').unwrap_or_default();
        Self::with_lists(key_prefix, election, Arc::clone(&self.keys.lists), &self.voter)
    }

    /// A scope for all elections of the key prefix, like an election without a name. The scope's
    /// [listeners](crate::Voter::listen) are notified when notes change.
    #[must_use]
    pub fn for_prefix(&self) -> Self {
        let key = |what| self.key("", what);
        let texts = KeyNames {
            election: "",
            memory: self.keys.memory(),
            group: self.keys.group(),
            record: &key(OLD_RECORD_SUFFIX),
            lease: &key("lease"),
            notification: &key("hint"),
        };
        Self { keys: Arc::new(Keys::new(Arc::clone(self.lists()), texts)), voter: Arc::clone(&self.voter) }
    }

    /// Whether requests of both scopes can share a command: their key prefix, list of voters and voter name
    /// must be equal.
    pub(super) fn can_batch_with(&self, other: &Self) -> bool {
        let ours = &self.keys;
        let theirs = &other.keys;
        (ours.memory(), &ours.lists, &self.voter) == (theirs.memory(), &theirs.lists, &other.voter)
    }

    /// The election's name.
    #[must_use]
    pub fn election(&self) -> &str {
        self.keys.election()
    }

    /// The configured voters.
    #[must_use]
    pub fn lists(&self) -> &Arc<VoterLists> {
        &self.keys.lists
    }

    /// The key of the hash with the voter's state, which all elections of the key prefix share.
    #[must_use]
    pub fn memory_key(&self) -> &str {
        self.keys.memory()
    }

    /// The key of the election's record in the old storage format 1.
    #[must_use]
    pub fn record_key(&self) -> &str {
        self.keys.record()
    }

    /// The lease key, which any Redlock client respects.
    #[must_use]
    pub fn lease_key(&self) -> &str {
        self.keys.lease()
    }

    /// The key prefix with the colon after it.
    #[must_use]
    pub fn prefix(&self) -> &str {
        self.keys.memory().strip_suffix("memory").unwrap_or_default()
    }

    /// The key of the hash that has, for each TTL, the name that was reserved last. That reservation ends last, so
    /// operators' commands can tell whether there is any, without a scan.
    pub(super) fn reservations_key(&self) -> String {
        format!("{}reserved", self.prefix())
    }

    /// A key of an election, as [`Self::new`] makes it.
    pub(super) fn key(&self, election: &str, what: &str) -> String {
        format!("{}{{{}}}:{what}", self.prefix(), naming::escape_for_key(election))
    }

    /// The prefix of all keys that belong to this election alone.
    pub(super) fn election_key_prefix(&self) -> &str {
        self.keys.lease().trim_end_matches(":lease")
    }

    /// The channel of the election's release notifications.
    #[must_use]
    pub fn notification_channel(&self) -> &str {
        self.keys.notification()
    }
}
