//! A finding of `quorate check`: what was found, why it matters, and what to do.

use quorate_proto::words;
use serde::Serialize;

words! {
    /// The severity of a finding. The worst finding decides the exit code.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
    #[serde(rename_all = "camelCase")]
    pub enum Severity {
        /// Worth knowing; nothing is wrong.
        #[serde(rename = "note")]
        Remark = "note",
        /// An election works, but worse than it could.
        Warning = "warning",
        /// A voter does not vote, or its vote cannot be trusted.
        Failure = "failure",
    }
}

/// The subject of a finding. The list is fixed, so that scripts can filter by topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Topic {
    /// Reaching the server, TLS and login, within the voter timeout.
    Connection,
    /// The permissions of the Redis user.
    Rights,
    /// Commands that are disabled or renamed.
    Commands,
    /// Whether the server accepts writes.
    Writes,
    /// Whether the server is an independent primary, without replicas.
    Role,
    /// Whether the URL's scheme fits a Sentinel or a cluster, and whether the cluster serves the keys.
    Cluster,
    /// The primary that the Sentinels or cluster nodes report.
    Witnesses,
    /// The server's version.
    Version,
    /// Whether several voters are one server, or one voter is several servers.
    Distinct,
    /// Whether `maxmemory-policy` lets the server evict Quorate's keys.
    Eviction,
    /// Whether the server can save its data.
    Persistence,
    /// Whether memory or connections are nearly used up.
    Memory,
    /// Whether the round-trip time to the server fits the configured timeouts.
    RoundTrip,
    /// The server's wall clock, compared with this host's.
    Clock,
    /// Whether the voter has its data and may vote.
    Standing,
    /// The list of voters that the stored data belongs to.
    Electorate,
    /// `formerVoters`: how far the change has come, and what endangers it.
    VoterChange,
    /// Records of an earlier storage format, and old Quorate versions that write them.
    Format,
    /// Whether another Redis client has put its own lock at Quorate's lease key.
    ForeignKey,
    /// Whether the name is held on the former server of the voter's address.
    Reserved,
    /// Whether release notifications arrive.
    Hints,
    /// Voters that can fail together.
    Domain,
    /// Whether enough voters can be used.
    Quorum,
    /// The leader's TTL and the longest TTL in use, compared with the configured TTL.
    Ttl,
    /// Warnings about the configuration itself.
    Configuration,
}

/// One result of a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// Whether the finding is a remark, a warning or a failure.
    pub severity: Severity,
    /// The name of the affected voter; null for findings about the election as a whole.
    pub voter: Option<String>,
    /// The category by which scripts can filter findings.
    pub topic: Topic,
    /// What was found. It may contain text of servers and records, so escape it before printing.
    pub what: String,
    /// The consequence for elections.
    pub why: String,
    /// How the operator can fix the problem.
    pub remedy: String,
}

/// Collects findings about one voter, or about the election.
pub(crate) struct Findings<'a> {
    found: &'a mut Vec<Finding>,
    voter: Option<&'a str>,
}

impl<'a> Findings<'a> {
    pub(crate) fn new(voter: Option<&'a str>, found: &'a mut Vec<Finding>) -> Self {
        Self { found, voter }
    }

    pub(crate) fn failure(&mut self, topic: Topic, what: impl Into<String>, why: &str, remedy: &str) {
        self.add(Severity::Failure, topic, what.into(), why, remedy);
    }

    pub(crate) fn warning(&mut self, topic: Topic, what: impl Into<String>, why: &str, remedy: &str) {
        self.add(Severity::Warning, topic, what.into(), why, remedy);
    }

    pub(crate) fn remark(&mut self, topic: Topic, what: impl Into<String>, why: &str, remedy: &str) {
        self.add(Severity::Remark, topic, what.into(), why, remedy);
    }

    pub(crate) fn add(&mut self, severity: Severity, topic: Topic, what: String, why: &str, remedy: &str) {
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
