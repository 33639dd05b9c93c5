//! A finding of `quorate check`: what is so, why it matters, and what to do.

use serde::Serialize;

/// How bad it is; the worst one decides the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Severity {
    Note,
    /// An election works, but worse than it could.
    Warning,
    /// A voter does not vote, or its vote cannot be trusted.
    Failure,
}

impl Severity {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Note => "note",
            Self::Warning => "warning",
            Self::Failure => "failure",
        }
    }
}

/// What a finding is about. A closed list, so that scripts can select.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Topic {
    /// Reaching the server, TLS and login, within the voter timeout.
    Connection,
    /// The permissions of the user.
    Rights,
    /// Commands that are disabled or renamed.
    Commands,
    /// Whether the server accepts writes.
    Writes,
    /// Whether the server is a primary of its own, without replicas.
    Role,
    /// Whether the URL's scheme fits a Sentinel or a cluster, and whether the cluster serves the keys.
    Cluster,
    /// What the Sentinels, or the nodes of a cluster, say.
    Witnesses,
    Version,
    /// Whether several voters are one server, or one voter is several servers.
    Distinct,
    /// `maxmemory-policy`.
    Eviction,
    /// Whether the server can save its data.
    Persistence,
    /// Whether memory or connections are nearly used up.
    Memory,
    /// Round trips, compared with the timing.
    RoundTrip,
    /// The server's wall clock, compared with this host's.
    Clock,
    /// Whether the voter has its data and may vote.
    Standing,
    /// The list of voters that the stored data belongs to.
    Electorate,
    /// `formerVoters`: how far the change has come, and what endangers it.
    VoterChange,
    /// Records of format 1, and programs that write them.
    Format,
    /// Another client's lock in the place of the lease key.
    ForeignKey,
    /// Whether release notifications arrive.
    Hints,
    /// Voters that can fail together.
    Domain,
    /// Whether enough voters can be used.
    Quorum,
    /// The leader's ttl, compared with the configured one.
    Ttl,
    /// Warnings about the configuration itself.
    Configuration,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Finding {
    pub(super) severity: Severity,
    /// Null for findings about the election as a whole.
    pub(super) voter: Option<String>,
    pub(super) topic: Topic,
    pub(super) what: String,
    pub(super) why: String,
    pub(super) remedy: String,
}

/// Collects findings about one voter, or about the election.
pub(super) struct Findings<'a> {
    found: &'a mut Vec<Finding>,
    voter: Option<&'a str>,
}

impl<'a> Findings<'a> {
    pub(super) fn info(voter: Option<&'a str>, found: &'a mut Vec<Finding>) -> Self {
        Self { found, voter }
    }

    pub(super) fn failure(&mut self, topic: Topic, what: impl Into<String>, why: &str, remedy: &str) {
        self.add(Severity::Failure, topic, what.into(), why, remedy);
    }

    pub(super) fn warning(&mut self, topic: Topic, what: impl Into<String>, why: &str, remedy: &str) {
        self.add(Severity::Warning, topic, what.into(), why, remedy);
    }

    pub(super) fn note(&mut self, topic: Topic, what: impl Into<String>, why: &str, remedy: &str) {
        self.add(Severity::Note, topic, what.into(), why, remedy);
    }

    pub(super) fn add(&mut self, severity: Severity, topic: Topic, what: String, why: &str, remedy: &str) {
        self.found.push(Finding {
            severity,
            voter: self.voter.map(str::to_owned),
            topic,
            what,
            why: why.to_owned(),
            remedy: remedy.to_owned(),
        });
    }
}
