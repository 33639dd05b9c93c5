//! The errors of a refused or incomplete reset.

use std::io;

use quorate_proto::Term;

use crate::client::VoterFailure;
use crate::wording::{describe_reserved, join_names};

/// Why a reset has stopped.
#[derive(Debug, thiserror::Error)]
pub enum ResetError {
    /// The reset is not known to be safe.
    #[error("nothing was removed: {0}")]
    Refused(#[from] ResetRefusal),
    /// The caller's progress callback has failed.
    #[error(transparent)]
    Progress(#[from] io::Error),
}

/// Why nothing may be removed. Text that comes from a voter has been made safe to print.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the message of each variant shows what its fields mean")]
pub enum ResetRefusal {
    /// Too few of the configured voters can be read.
    #[error(
        "{read} of {all} voters can be read, and {quorum} are needed to know that nobody leads{}",
        format_failures(unread)
    )]
    NoQuorum { read: usize, all: usize, quorum: usize, unread: Vec<VoterFailure> },
    /// Too few of the former voters can be read.
    #[error(
        "{read} of {all} former voters can be read, and {quorum} are needed to know that nobody leads{}\n\
         If they are gone for good, remove formerVoters from all configurations, and reset again",
        format_failures(unread)
    )]
    NoFormerQuorum { read: usize, all: usize, quorum: usize, unread: Vec<VoterFailure> },
    /// The configuration still has the former voters of a finished change.
    #[error(
        "the change to {} has finished, and with formerVoters a reset would let the former voters decide again; remove \
         formerVoters from all configurations, and reset again",
        join_names(voters)
    )]
    ChangeFinished { voters: Vec<String> },
    /// Too few voters have said whether a name is reserved.
    #[error("too few voters have said whether a name is held on a former server; reset again")]
    ReservationsUnread,
    /// Two voters are one server.
    #[error("{voter} and {other} are the same server; give each voter a server of its own")]
    SameServer { voter: String, other: String },
    /// A voter stores data in an unknown format.
    #[error(
        "the data at {voter} has format {stored}, and this version of Quorate knows format {known}; reset with the \
         version that wrote it"
    )]
    UnknownFormat { voter: String, stored: String, known: String },
    /// A voter stores a list of voters that cannot be parsed.
    #[error(
        "the data at {voter} belongs to the voters {stored}, written in a way that this version of Quorate does not \
         know; reset with the version that wrote it"
    )]
    UnknownList { voter: String, stored: String },
    /// A voter named by `--gone` still responds.
    #[error("--gone {voter}: this voter still responds; leave the flag out")]
    GoneVoterResponds { voter: String },
    /// A voter named by `--gone` is in no voter list.
    #[error("--gone {voter}: no voter stores such a name")]
    UnknownGoneVoter { voter: String },
    /// The stored data names a list of voters that could have an unseen leader: a quorum of them is neither
    /// readable nor `--gone`.
    #[error(
        "the data at {} belongs to the voters {}, and those that can be read with this configuration are {}; a leader may still \
         hold a lease at {}. Reset with {configuration} first; or, if those servers are gone for good, add --gone {}",
        join_names(stored_at),
        join_names(list),
        join_names(readable),
        join_names(hidden),
        hidden.join(" --gone ")
    )]
    HiddenLeader {
        stored_at: Vec<String>,
        list: Vec<String>,
        readable: Vec<String>,
        hidden: Vec<String>,
        configuration: String,
    },
    /// Terms after the reset would start from the voters' clocks, and so be smaller than a stored term.
    #[error(
        "the largest term, {term} at {}, is ahead of the voters' clocks ({clocks_ms} ms since 1970). After a \
         reset terms start from those clocks, so terms would decrease; correct the clocks. If somebody wrote \
         that term by hand and no resource has seen it, correct it by hand first (the field `:highest` of \
         `{{keyPrefix}}:memory`)",
        join_names(stored_at)
    )]
    TermAheadOfClocks { term: Term, stored_at: Vec<String>, clocks_ms: u64 },
    /// Candidates are subscribed to release notifications.
    #[error(
        "{} at {voter} for releases of an election with this key prefix; stop {} first, because a candidate \
         that remembers the old data would restart the election separately from the new candidates. (The \
         connection of a host that died is closed by the server after its tcp-keepalive, five minutes by \
         default.)",
        if *is_single_candidate { "one candidate listens" } else { "candidates listen" },
        if *is_single_candidate { "it" } else { "them" }
    )]
    CandidatesSubscribed { voter: String, is_single_candidate: bool },
    /// The record of a held election changed during the wait before the removal, so a candidate still runs.
    #[error(
        "the record of {election} at {voter} changes, so {holder} leads or is being elected; stop all candidates of every election with \
         this key prefix and reset again"
    )]
    LeaderActive { voter: String, election: String, holder: String },
    /// A holder works on the former server of a voter's address.
    #[error("{}. Stop all candidates, too, and reset again", describe_reserved(.0))]
    Reserved(Vec<String>),
    /// Other data of the key prefix has changed during the wait before the removal.
    #[error(
        "something changed at {voter} while it was watched: a candidate runs, or the server was restarted; stop all \
         candidates of every election with this key prefix and reset again"
    )]
    Changed { voter: String },
    /// A server whose elections cannot be listed has had a write during the wait before the removal.
    #[error(
        "something was written to {voter} while it was watched. Whether it was a candidate cannot be seen, because rights \
         are missing (+hscan +scan): grant them and reset again, or delete the data by hand \
         (docs/operate/redis.md#delete-quorates-data)"
    )]
    Written { voter: String },
    /// A voter has stopped responding during the wait before the removal.
    #[error("{voter} stopped answering while it was watched; reset again when it answers")]
    Silent { voter: String },
}

/// Why data of the key prefix is left after a reset.
#[derive(Debug, thiserror::Error)]
pub enum IncompleteReset {
    /// The data of these voters has changed between the last check and the removal.
    #[error(
        "something changed at {} at the last moment, so its data was not removed: a candidate still runs; stop \
         all of them and reset again",
        join_names(.0)
    )]
    Changed(Vec<String>),
    /// The removal has failed at a voter.
    #[error("{0}; reset again when it answers")]
    Failed(VoterFailure),
    /// These voters could not be read when the reset was planned.
    #[error(
        "not removed from {}, which could not be read: if its data belongs to other voters, candidates become \
         inert (cannot be elected) as soon as they read it. Reset again when it answers, before you start \
         them",
        join_names(.0)
    )]
    Unread(Vec<String>),
    /// A running candidate has written new data to this voter since the removal.
    #[error(
        "a candidate still runs and has restarted the election at {0}; stop all candidates and reset again before you \
         start any with other voters"
    )]
    Recreated(String),
}

/// Formats each failure on a new line, for appending to a message.
fn format_failures(failures: &[VoterFailure]) -> String {
    failures.iter().flat_map(|failure| ["\n".to_owned(), failure.to_string()]).collect()
}
