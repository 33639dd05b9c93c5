//! The errors of the Rust API.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use quorate_proto::{TRUST_REMEDY, TrustServers};
use quorate_redis::InvalidText;
use quorate_runtime::{ElectionError, HELD_ON_FORMER_SERVER, Leader, seconds};

use crate::hosting::Outage;

/// Why a call could not create or acquire [`Voters`](crate::Voters), [`Election`](crate::Election),
/// [`Leadership`](crate::Leadership) or [`Lock`](crate::Lock).
///
/// The error of a single voter is not returned as an `Error`: it is logged and shown by
/// [`Election::status`](crate::Election::status), and the voter is polled again. No message holds a password.
///
/// ```
/// # use quorate_api as quorate;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// # let _other = voters.lock("invoice-42").take().await?;
/// use quorate::Error;
///
/// let http_status = match voters.lock("invoice-42").try_take().await {
///     Ok(_lock) => 200,
///     Err(Error::Locked { .. }) => 409,
///     Err(Error::VotersMissing { .. } | Error::VotersStarted { .. } | Error::Overloaded { .. }) => 503,
///     Err(_) => 500,
/// };
/// # assert_eq!(http_status, 409);
/// # Ok(()) });
/// ```
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A setting is invalid.
    #[error("{setting}{} {rule}: {remedy}", describe_value(value.as_deref()))]
    Setting {
        /// The setting, named like the method that sets it.
        setting: String,
        /// The setting's value, unless the value may be a secret.
        value: Option<String>,
        /// The rule that the value breaks, worded to follow the setting's name in a message.
        rule: String,
        /// How to fix the setting.
        remedy: String,
    },
    /// The variables or the file that `Voters::from_env` reads are invalid.
    #[error("{message}")]
    Configuration {
        /// One line for each problem, with the key, where it was set, and what to do.
        message: String,
    },
    /// The call was made outside of a tokio runtime.
    #[error("there is no tokio runtime here: start the election inside one that has I/O and time enabled")]
    NoRuntime,
    /// This candidate cannot campaign again before its former leadership is over and the work has stopped.
    #[error("the leadership of term {term} is still held: stop its work, then resign or drop all its clones")]
    StillHeld {
        /// The term of the leadership that is still held.
        term: u64,
    },
    /// The voters serve an election of the same name for another list of voters. This candidate can campaign
    /// again once that is repaired.
    #[error(
        "the servers store a list of voters ({theirs}) that differs from the configured one ({ours}): correct \
         the list or its names, as `quorate check` advises. If a stray client wrote to \
         one voter, which that command names, delete Quorate's data at that voter \
         (docs/operate/redis.md#delete-quorates-data)"
    )]
    OtherVoters {
        /// The list of voters that is stored in the voter's record.
        theirs: String,
        /// The list of voters that this program is configured with.
        ours: String,
    },
    /// The voters' records are written by another version of Quorate. This candidate can campaign again once
    /// that is repaired.
    #[error(
        "the voters' records have the format {theirs} of another version of Quorate: run one version everywhere"
    )]
    OtherFormat {
        /// The format of the record that was read.
        theirs: String,
    },
    /// The voters store data of clients with another
    /// [`VotersBuilder::trust_servers`](crate::VotersBuilder::trust_servers).
    #[error(
        "the voters' data was written with trustServers: {theirs}, and this program has {ours}: {TRUST_REMEDY}"
    )]
    OtherTrustServers {
        /// The trust mode with which the voters' data was written.
        theirs: TrustServers,
        /// This program's trust mode.
        ours: TrustServers,
    },
    /// Somebody else has the lock, or leads the election. A holder that has crashed counts until its lease has
    /// expired at the voters, and then causes [`Error::Undecided`].
    #[error("{lock} is locked{}", holder.as_deref().map_or_else(String::new, describe_holder))]
    Locked {
        /// The name of the lock or the election.
        lock: String,
        /// The holder, with the time of its last renewal and the earliest time for a retry. `None` if the
        /// holder is another kind of Redis lock, if the lock is passing to an earlier waiter, or if too few
        /// voters have shown the holder yet.
        holder: Option<Box<Leader>>,
    },
    /// The address of a voter has moved to another server, and a holder on the former server has reserved the
    /// name on the new one. The reservation may outlast that holder's lease by a TTL.
    #[error("{lock} is {HELD_ON_FORMER_SERVER}")]
    Reserved {
        /// The name of the lock or the election.
        lock: String,
    },
    /// Other holders have all slots of a lock with a [`limit`](crate::LockBuilder::limit) above 1.
    #[error("all {} slots of {lock} are locked, by {}", holders.len(), describe_holders(holders))]
    AllLocked {
        /// The lock's name.
        lock: String,
        /// The holder of each slot, as in [`Error::Locked`].
        holders: Vec<Option<Leader>>,
    },
    /// The voters that respond do not show whether somebody [has the lock](crate::LockBuilder::holder).
    #[error("cannot tell who has {lock}, because too few voters answer: {}", describe_missing(missing))]
    HolderUnknown {
        /// The lock's name.
        lock: String,
        /// Each voter that does not respond, by name, and why.
        missing: BTreeMap<String, String>,
    },
    /// Fewer than a majority of the voters respond, so nobody can lock anything.
    #[error("{lock} cannot be locked, because too few voters answer: {}", describe_missing(missing))]
    VotersMissing {
        /// The lock's name.
        lock: String,
        /// Each voter that does not respond, by name, and why.
        missing: BTreeMap<String, String>,
    },
    /// A majority of the voters have just been started, or have lost their data. [`NotAcquired`] says for how
    /// long that prevents locks.
    #[error(
        "{lock} cannot be locked yet, because the voters have just been started or have lost their data: \
         try again after about one TTL, or wait longer"
    )]
    VotersStarted {
        /// The lock's name.
        lock: String,
    },
    /// The time limit passed before the lock was taken or a live holder was seen. Nobody is known to do the work.
    #[error("{lock} was not locked{}", describe_undecided(*waited, holder.as_deref()))]
    Undecided {
        /// The lock's name.
        lock: String,
        /// The time limit that has passed.
        waited: Duration,
        /// The last holder, if its lease has expired at the voters without a release, as after a crash. A host has
        /// to watch such a lease for one TTL before it can take the lock.
        holder: Option<Box<Leader>>,
    },
    /// This program asks for more locks than it can handle. The error says nothing about the name or the
    /// voters.
    #[error("{lock} was not locked, because {}", describe_overload(*requests, *are_for_name, *waited))]
    Overloaded {
        /// The lock's name.
        lock: String,
        /// How many lock requests this program had open when it refused this one, or still had queued when
        /// the wait ended.
        requests: usize,
        /// Whether `requests` counts only the requests for this lock's name.
        are_for_name: bool,
        /// How long the lock request was queued in this process, or zero if it was refused at once.
        waited: Duration,
    },
    /// An operator has paused the election. Locks are never paused.
    #[error("{election} is paused {details}; wait until then, or run `quorate resume`")]
    Paused {
        /// The name of the paused election.
        election: String,
        /// A human-readable text that says who paused the election, until when, and why.
        details: String,
    },
    /// The election's task has ended: the runtime is shutting down, or the operating system refused
    /// something.
    #[error("the election's task has ended, {cause}: start the election again")]
    Ended {
        /// Why the task has ended.
        cause: String,
    },
}

/// An [`Error`], and when to try again.
///
/// Methods such as [`take_explained`](crate::LockBuilder::take_explained) return this type. In a function
/// that returns an [`Error`], `?` passes on its [`error`](Self::error).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NotAcquired {
    /// Why the lock or the leadership was not acquired.
    pub error: Error,
    /// The time until a try on this host can succeed, unless a holder renews or releases its lease first.
    /// `None` if the voters' responses allow no estimate.
    pub retry_in: Option<Duration>,
    /// Whether one of the missing voters has neither responded nor failed.
    pub(crate) has_pending_voter: bool,
    /// Why the voters are missing, if their errors tell.
    pub(crate) outage: Option<Outage>,
}

impl fmt::Display for NotAcquired {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.error, self.retry_in.map(seconds)) {
            (Error::VotersStarted { lock }, Some(wait)) => write!(
                f,
                "{lock} cannot be locked yet, because the voters have just been started or have lost their data: \
                 a try can succeed in {wait}"
            ),
            (
                error @ (Error::Locked { holder: None, .. } | Error::Undecided { holder: None, .. }),
                Some(wait),
            ) => {
                write!(f, "{error}; a try can succeed in {wait}")
            }
            (error, _) => error.fmt(f),
        }
    }
}

impl std::error::Error for NotAcquired {}

impl From<Error> for NotAcquired {
    fn from(error: Error) -> Self {
        Self { error, retry_in: None, has_pending_voter: false, outage: None }
    }
}

impl From<NotAcquired> for Error {
    fn from(refused: NotAcquired) -> Self {
        refused.error
    }
}

impl Error {
    /// Converts an error of the runtime. A `From` implementation would make `ElectionError` part of the
    /// public API.
    pub(super) fn for_election(error: &ElectionError) -> Self {
        Self::Ended { cause: format!("because {error}") }
    }

    pub(super) fn setting(
        setting: impl Into<String>,
        rule: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self::Setting { setting: setting.into(), value: None, rule: rule.into(), remedy: remedy.into() }
    }

    pub(super) fn out_of_range(
        setting: &str,
        range: &RangeInclusive<impl fmt::Display>,
        remedy: &str,
    ) -> Self {
        Self::setting(setting, format!("must be {} to {}", range.start(), range.end()), remedy)
    }

    /// Adds the value to the message. The value must not be a secret.
    pub(super) fn with_value(self, shown: &str) -> Self {
        match self {
            Self::Setting { setting, value: _, rule, remedy } => {
                let value = Some(shown.chars().flat_map(char::escape_debug).collect());
                Self::Setting { setting, value, rule, remedy }
            }
            other => other,
        }
    }

    pub(super) fn invalid(setting: &str, value: &str, InvalidText { rule, remedy }: InvalidText) -> Self {
        Self::setting(setting, rule, remedy).with_value(value)
    }

    /// Creates the error for a voter's invalid URL. The message omits the URL, which may contain a password.
    pub(super) fn url(voter: &str, InvalidText { rule, remedy }: InvalidText) -> Self {
        Self::setting(format!("the URL of voter {}", voter.escape_debug()), rule, remedy)
    }
}

fn describe_holder(holder: &Leader) -> String {
    let identity = holder.identity.as_deref().unwrap_or("somebody unknown");
    let renewed = holder.renewed_ago.map(|ago| format!(", last renewed {} ago", seconds(ago)));
    let retry =
        holder.retry_in.map(|wait| format!("; unless it is renewed, a try can succeed in {}", seconds(wait)));
    format!(
        " by {identity} (term {}){}{}",
        holder.term,
        renewed.unwrap_or_default(),
        retry.unwrap_or_default()
    )
}

fn describe_undecided(waited: Duration, holder: Option<&Leader>) -> String {
    let Some(Leader { identity, term, renewed_ago, retry_in, .. }) = holder else {
        return format!(" within {waited:?}, and no holder was seen: wait longer");
    };
    let identity = identity.as_deref().unwrap_or("somebody unknown");
    let renewed = renewed_ago.map_or_default(|ago| format!(", last renewed {} ago", seconds(ago)));
    let retry = retry_in.map_or_default(|wait| format!(", or try again on this host in {}", seconds(wait)));
    format!(
        ", because its last holder {identity} (term {term}{renewed}) has let the lease expire, and may have \
         crashed: wait for longer than the TTL{retry}"
    )
}

fn describe_overload(requests: usize, are_for_name: bool, waited: Duration) -> String {
    let process = format!("this process (pid {})", std::process::id());
    if !waited.is_zero() {
        let waited = seconds(waited);
        return format!(
            "{process} is overloaded: the request waited in its queue for {waited} (queued now: {requests}); wait \
             longer, or ask for fewer locks at a time"
        );
    }
    let what = if are_for_name { "this name" } else { "locks" };
    format!("{process} has {requests} open requests for {what}, which is its limit: ask for fewer at a time")
}

fn describe_holders(holders: &[Option<Leader>]) -> String {
    let name = |holder: &Option<Leader>| match holder {
        Some(Leader { identity: Some(identity), term, .. }) => format!("{identity} (term {term})"),
        _ => "somebody unknown".to_owned(),
    };
    holders.iter().map(name).collect::<Vec<_>>().join(", ")
}

fn describe_missing(missing: &BTreeMap<String, String>) -> String {
    let voters: Vec<_> = missing.iter().map(|(voter, cause)| format!("{voter} ({cause})")).collect();
    voters.join(", ")
}

fn describe_value(value: Option<&str>) -> String {
    value.map_or_else(String::new, |value| format!(" = \"{value}\""))
}
