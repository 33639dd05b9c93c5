//! Many elections at once, spread over the programs that take part in them.
//!
//! The process's `Node` decides when to campaign in each election, and which elections to hand over
//! (`quorate_steering`). In this module, each election has a task that campaigns and passes its leaderships
//! to the program.

mod stops;
mod worker;

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use quorate_host::task;
use quorate_proto::{EndReason, Term, Timing};
use quorate_steering::{Directory, ElectionSet};
use quorate_validation::WEIGHT;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};

use self::stops::StopTimer;
use self::worker::{AssignmentSender, ElectionWorker, Message, NameTurns};
use super::builder::{ElectionBuilder, StartedSet};
use super::election::Election;
use super::error::Error;
use super::events::Events;
use super::leadership::Leadership;
use super::observer::Observer;
use super::voters::Voters;

/// The default value of the metrics label `election` for a set of elections. The key `metrics.setName` has
/// the same default.
const DEFAULT_NAME: &str = "several";
/// The TTL divided by this number is how long a program does not campaign in an election that it has resigned
/// by itself.
const RESIGN_COOLDOWN_TTL_DIVISOR: u32 = 4;

/// What the program has to do about one of its elections.
#[derive(Debug)]
#[non_exhaustive]
pub enum Assignment {
    /// The program leads this election from now on: start the work, and pass the leadership to it.
    Lead(Leadership),
    /// The program must stop leading this election: stop the work, then resign or drop the leadership.
    /// Follows the [`Lead`](Self::Lead) of the same term, and reports the same as [`Leadership::wait`].
    Stop {
        /// The name of the election.
        election: String,
        /// The term of the leadership.
        term: Term,
        /// Why the leadership ends.
        reason: EndReason,
    },
}

/// How elections are spread over the programs that take part in them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Balance {
    /// Each program leads its share by weight, rounded up or down. A program that joins gets its share by
    /// handovers.
    #[default]
    Share,
    /// First come, first served: nothing is handed over.
    None,
}

/// A set of elections, shared with all programs that name the same set.
///
/// Each election has at most one leader, by the same rules as a single [`Election`]. The even spread is not
/// guaranteed: for a while after a program has joined, left or crashed, a program may lead more than its
/// share.
///
/// Dropping the set hands all elections over, as [`end`](Self::end) does, but does not wait for the
/// handovers.
///
/// ```
/// # use quorate_api as quorate;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// use quorate::{Assignment, Elections};
///
/// let mut shards = Elections::builder((0..4).map(|shard| format!("shard-{shard}"))).start(&voters)?;
/// let mut running = std::collections::HashMap::new();
/// loop {
///     match shards.next().await? {
///         Assignment::Lead(leadership) => {
///             let consumer = start_consumer(leadership.election(), leadership.term());
///             running.insert(leadership.election().to_owned(), (consumer, leadership));
///         }
///         Assignment::Stop { election, .. } => {
///             if let Some((consumer, leadership)) = running.remove(&election) {
///                 consumer.stop().await;
///                 tokio::spawn(leadership.resign());
///             }
///         }
///         _ => {}
///     }
/// #   if running.len() == 4 { break }
/// }
/// # Ok(()) });
/// # struct Consumer;
/// # impl Consumer { async fn stop(self) {} }
/// # fn start_consumer(_: &str, _: u64) -> Consumer { Consumer }
/// ```
pub struct Elections {
    names: watch::Sender<BTreeSet<String>>,
    assignments: mpsc::UnboundedReceiver<Message>,
    stops: StopTimer,
    directory: Directory,
    task: JoinHandle<()>,
}

impl Elections {
    /// Creates a builder for the set of elections with the given names. All programs that share the set must
    /// give the same names.
    pub fn builder<N: Into<String>>(names: impl IntoIterator<Item = N>) -> ElectionsBuilder {
        ElectionsBuilder {
            names: names.into_iter().map(Into::into).collect(),
            each: ElectionBuilder::new(String::new()),
            name: DEFAULT_NAME.to_owned(),
            weight: 1,
            balance: Balance::default(),
        }
    }

    /// Waits for the next assignment. Dropping the future loses nothing.
    ///
    /// Call this method in a loop. An election that has been won but not yet returned here has a leader that
    /// does no work.
    ///
    /// # Errors
    ///
    /// [`Error::OtherVoters`] or [`Error::OtherFormat`] for one of the elections, in which this program then
    /// takes no part until that is repaired; [`Error::Ended`].
    pub async fn next(&mut self) -> Result<Assignment, Error> {
        let message = tokio::select! {
            biased;
            message = self.assignments.recv() => message,
            never = self.stops.run() => match never {},
        };
        match message {
            Some(Message::Lead(leadership, stop)) => {
                self.stops.watch(stop);
                Ok(Assignment::Lead(leadership))
            }
            Some(Message::Other(result)) => result,
            None => Err(Error::Ended { cause: "because its runtime is shutting down".to_owned() }),
        }
    }

    /// Replaces the names of the set's elections. Elections in both the old and the new set go on
    /// undisturbed. If the program leads an election that is removed, [`next`](Self::next) tells it to stop.
    /// Programs with different names do not spread the elections evenly.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// use quorate::{Assignment, Elections};
    ///
    /// let mut tenants = Elections::builder(["acme"]).start(&voters)?;
    /// let Assignment::Lead(acme) = tenants.next().await? else { unreachable!() };
    ///
    /// tenants.set_names(["acme", "globex"])?;
    /// let Assignment::Lead(globex) = tenants.next().await? else { unreachable!() };
    /// assert_eq!([acme.election(), globex.election()], ["acme", "globex"]);
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`Error::Setting`] for the first invalid name; then nothing changes.
    pub fn set_names<N: Into<String>>(&self, names: impl IntoIterator<Item = N>) -> Result<(), Error> {
        let names = validate_names(names.into_iter().map(Into::into))?;
        self.names.send_if_modified(|before| std::mem::replace(before, names) != *before);
        Ok(())
    }

    /// Returns a handle that reads this program's view of one election: the leader, whether it is paused, the
    /// history. Returns `None` if the program does not take part in that election, or has not joined it yet.
    #[must_use]
    pub fn observer(&self, election: &str) -> Option<Observer> {
        self.directory.find(election).map(|entry| Observer::new(entry.handle.clone(), entry.progress.clone()))
    }

    /// Subscribes to the events of all elections of the set, including elections that are added later, until
    /// the set has ended. Each election's first event is its current state, read when the stream is first
    /// polled after that election has started.
    pub fn events(&self) -> Events {
        Events::for_set(&self.directory)
    }

    /// Hands all elections over to the other programs, which take a share each. [`Leadership::wait`] returns
    /// everywhere, and each election is released once its leadership is resigned or dropped. Returns when all
    /// are released, so stop the work at the same time.
    pub async fn end(mut self) {
        self.leave();
        // An error means that the runtime is shutting down.
        let _ = (&mut self.task).await;
    }

    fn leave(&mut self) {
        self.assignments.close();
        while let Ok(message) = self.assignments.try_recv() {
            if let Message::Lead(leadership, _) = message {
                // The program has not received this leadership, so no work has begun.
                leadership.mark_work_stopped();
            }
        }
    }
}

impl Drop for Elections {
    fn drop(&mut self) {
        self.leave();
    }
}

impl fmt::Debug for Elections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Elections").field("names", &*self.names.borrow()).finish_non_exhaustive()
    }
}

/// Describes how a program takes part in a set of elections.
///
/// ```
/// # use quorate_api as quorate;
/// # use std::time::Duration;
/// # quorate_testkit::doctest::run(async |urls| {
/// # let voters = quorate::Voters::new(urls)?;
/// let mut shards = quorate::Elections::builder(["shard-0", "shard-1", "shard-2"])
///     .name("shards")
///     .weight(2)
///     .each(|election| election.identity("big-host").ttl(Duration::from_secs(15)))
///     .start(&voters)?;
/// # shards.next().await?;
/// # Ok(()) });
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct ElectionsBuilder {
    names: Vec<String>,
    each: ElectionBuilder,
    name: String,
    weight: u16,
    balance: Balance,
}

impl ElectionsBuilder {
    /// Sets what all elections have in common: the TTL, the identity of this candidate, and so on.
    pub fn each(mut self, describe: impl FnOnce(ElectionBuilder) -> ElectionBuilder) -> Self {
        self.each = describe(self.each);
        self
    }

    /// Sets the label `election` of the metrics that the elections of this set share: `several` by default.
    /// The name does not affect who leads.
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// Sets this program's relative share of the elections: 1 to 1000, 1 by default. A program of weight 2
    /// leads twice as many elections as one of weight 1.
    pub fn weight(mut self, weight: u16) -> Self {
        self.weight = weight;
        self
    }

    /// Sets how the elections are spread: [`Balance::Share`] by default. All programs must use the same
    /// value.
    pub fn balance(mut self, balance: Balance) -> Self {
        self.balance = balance;
        self
    }

    /// Starts to take part, in tasks on the current tokio runtime.
    ///
    /// # Errors
    ///
    /// [`Error::Setting`] for the first invalid setting, [`Error::NoRuntime`], [`Error::Ended`] if the
    /// operating system gives no random number.
    pub fn start(self, voters: &Voters) -> Result<Elections, Error> {
        let Self { names, each, name, weight, balance } = self;
        if !WEIGHT.contains(&weight) {
            return Err(
                Error::out_of_range("weight", &WEIGHT, "leave it out for 1").with_value(&weight.to_string())
            );
        }
        let names = validate_names(names.into_iter())?;
        let heartbeat_timeout = each.heartbeat_timeout;
        let StartedSet { set, directory, timing, metrics_guard } =
            each.start_set(voters, &name, names.clone(), (balance == Balance::Share).then_some(weight))?;
        let (sender, assignments) = mpsc::unbounded_channel();
        let (names, changes) = watch::channel(names);
        let task = task::spawn(async move {
            run_election_set(set, timing, heartbeat_timeout, changes, sender).await;
            drop(metrics_guard);
        });
        Ok(Elections { names, assignments, stops: StopTimer::new(), directory, task })
    }
}

/// Runs until [`Elections`] is dropped or ended, and everything is released.
async fn run_election_set(
    mut set: ElectionSet,
    timing: Timing,
    heartbeat_timeout: Option<Duration>,
    mut names: watch::Receiver<BTreeSet<String>>,
    assignments: AssignmentSender,
) {
    let mut workers = JoinSet::new();
    let mut turns = NameTurns::default();
    loop {
        tokio::select! {
            biased;
            () = assignments.closed() => break,
            Ok(()) = names.changed() => {
                turns.forget_unused();
                set.set_names(names.borrow_and_update().clone());
            }
            Some(ended) = workers.join_next() => if let Err(error) = ended {
                let ended = Error::Ended { cause: format!("because {error}") };
                let _ = assignments.send(Message::Other(Err(ended)));
            },
            (joined, removed) = set.next() => {
                let (election, run) = Election::new(joined, timing.voter_timeout);
                let election = election.with_heartbeat_timeout(heartbeat_timeout);
                workers.spawn(task::bind_to_process(run));
                let assignments = assignments.clone();
                let cooldown = timing.ttl / RESIGN_COOLDOWN_TTL_DIVISOR;
                let turn = heartbeat_timeout.map(|_| turns.of(&election.handle().candidate_info().election));
                let worker = ElectionWorker { election, removed, assignments, cooldown, turn };
                workers.spawn(task::bind_to_process(worker.run()));
            }
        }
    }

    tokio::join!(set.end(), async { while workers.join_next().await.is_some() {} });
}

/// The normalized names without duplicates.
fn validate_names(names: impl Iterator<Item = String>) -> Result<BTreeSet<String>, Error> {
    let check = |name: String| {
        quorate_redis::check_election(&name).map_err(|invalid| Error::invalid("election", &name, invalid))
    };
    names.map(check).collect()
}
