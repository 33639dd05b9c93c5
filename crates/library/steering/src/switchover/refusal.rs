//! Why a switchover does not begin, and what to do then.

use quorate_runtime::HELD_ON_FORMER_SERVER;

/// Why a switchover does not begin.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SwitchoverError {
    /// Fewer than a quorum of voters respond.
    #[error("fewer than a quorum of voters answer: `quorate status` says which do not")]
    NoQuorum,
    /// Too many requests are waiting.
    #[error("too many switchovers are requested at once; try again in a moment")]
    Busy,
    /// The process that got the request is ending.
    #[error("this candidate is being stopped; ask another one")]
    Ending,
    /// Fewer than a quorum of voters stored the request, so it was withdrawn. Holds one voter's name and
    /// error.
    #[error(
        "fewer than a quorum of voters have stored the request, so it was withdrawn; the leader may have begun to hand over already; {0}"
    )]
    Withdrawn(String),
    /// The voters store so many pauses and switchovers that another one could evict a pause.
    #[error("too many switchovers and pauses of this key prefix are under way; try again in a minute")]
    TooMany,
    /// The election is paused.
    #[error("the election is {0}; end the pause with `quorate resume`")]
    Paused(String),
    /// Nobody leads.
    #[error("nobody leads, so there is nothing to hand over; `quorate status` says why")]
    NoLeader,
    /// The leader is on the former server of a voter's address, where it cannot see the request.
    #[error("the name is {HELD_ON_FORMER_SERVER}")]
    Reserved,
    /// The chosen candidate leads already.
    #[error("{0} leads already")]
    LeadsAlready(String),
    /// The leader does not read switchovers.
    #[error(
        "the leader {0} does not support a switchover: it names another set of elections, or is a lock; ask it to resign, by `quorate resign` on its host"
    )]
    UnsupportedByLeader(String),
    /// No candidate has this name.
    #[error("no candidate is called {wanted}; {known}")]
    Unknown {
        /// The name that was given.
        wanted: String,
        /// The names of the candidates, as a message.
        known: String,
    },
    /// Several candidates have this name.
    #[error("{0} candidates are called {1}; give each its own identity")]
    Several(usize, String),
    /// The chosen candidate is not able to lead.
    #[error("{identity} cannot lead now: {why}")]
    Unable {
        /// The chosen candidate's name.
        identity: String,
        /// The reason that the candidate cannot lead.
        why: String,
    },
}
