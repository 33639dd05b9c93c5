//! A candidate's host: a process that may be paused, and the clocks of its machine.
//!
//! Several hosts may be on one machine. Each then has a copy of the clocks, and faults of the machine change
//! all copies.

use std::time::Duration;

use quorate_fakes::BallotStoreModel;
use quorate_proto::{Ballot, ClockId, KnownVoter, MAX_VOTERS, Moment, Now, Randomness, Term, Timing, nanos};

use crate::client::Client;
use crate::clock::{Clock, STOPPED_PPM, WallClock};
use crate::rng::Rng;

/// What the simulation sees of a leadership.
#[derive(Clone, Copy, Debug)]
pub struct BelievedLeadership {
    /// Its number among the leaderships of the election, from 1.
    pub leadership: u64,
    /// Its term.
    pub term: Term,
    /// Its ballot.
    pub ballot: Option<Ballot>,
    /// When it ends, on the host's clocks.
    pub until: Moment,
    /// When it ends in true time, as the clocks run now.
    pub until_ns: u64,
}

/// What the simulation sees of an attempt to be elected.
#[derive(Clone, Copy, Debug, Default)]
pub struct ObservedAttempt {
    /// When its first grant was sent.
    pub begun_ns: u64,
    /// How many rounds of confirms there were.
    pub rounds: u32,
    /// When the last of them was sent.
    pub round_ns: u64,
    /// The smallest and the largest term that were granted.
    pub granted: Option<(Term, Term)>,
    /// A majority has lost its data since, and was told a shorter ttl than that of this attempt.
    pub is_ttl_forgotten: bool,
}

/// How long a lock tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockTimeout {
    /// For a few round trips, whatever it is doing then.
    RoundTrips,
    /// Until it knows that it would have to wait, and at most for 0.3 s.
    Once,
    /// For 0.3 s.
    Briefly,
    /// For half its ttl.
    HalfTtl,
}

impl LockTimeout {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::RoundTrips, Self::Once, Self::Briefly, Self::HalfTtl];
}

/// A candidate's host.
#[expect(clippy::struct_excessive_bools, reason = "what it is like: none follows from another")]
pub struct Host {
    /// The process; none while it is down.
    pub client: Option<Client>,
    /// Grows with each restart, so that messages for one process do not reach the next one.
    pub life: u32,
    /// Hosts with the same number share their clocks.
    pub machine: u64,
    /// Names the measuring clocks of its machine, until a reboot.
    pub clock: ClockId,
    /// Its processes cannot read that id, and each takes one of its own.
    pub has_private_clock: bool,
    /// The host's requests carry no clock readings.
    pub sends_no_clocks: bool,
    /// Its machine is suspended, and starts no process before this.
    pub asleep_until_ns: u64,
    /// When its process started.
    pub started_ns: u64,
    /// The longest ttl that its process has read for its election.
    pub longest_ttl_read: Duration,
    /// Its candidates are locks that try for so long.
    pub tries: Option<LockTimeout>,
    /// No process starts here any more.
    pub is_retired: bool,
    /// The only voter that its process reaches, if that is a stray one.
    pub reaches_only: Option<usize>,
    /// `CLOCK_BOOTTIME`: goes on in suspend.
    pub boot: Clock,
    /// `CLOCK_MONOTONIC_RAW`: stops in suspend.
    pub raw: Clock,
    /// The rates of the two clocks without a fault.
    pub usual_ppm: (i64, i64),
    /// Stops and goes on together with the others.
    pub wall: WallClock,
    /// The candidate's ttl.
    pub ttl: Duration,
    /// How long its driver waits for a response.
    pub voter_timeout_ns: u64,
    /// Which set of voters it is configured with; 0 is the right one until the voters are changed.
    pub electorate: usize,
    /// The process does nothing before this.
    pub paused_until_ns: u64,
    /// Whether the receive time of a response that arrives in a pause is read at once.
    pub reads_while_paused: bool,
    /// When the process wants to be woken, on its clocks.
    pub wake: Option<Moment>,
    /// The same in true time, with pauses.
    pub wake_ns: u64,
    /// The leadership that it believes in.
    pub belief: Option<BelievedLeadership>,
    /// Whether the work runs.
    pub work_running: bool,
    /// The ballot of the present attempt or leadership.
    pub ballot: Option<Ballot>,
    /// The stored ballot, which outlives the process.
    pub ballot_store: BallotStoreModel,
    /// The ballot of an earlier process that this one releases.
    pub dead_ballot: Option<Ballot>,
    /// The present attempt.
    pub attempt: ObservedAttempt,
    /// Since when the resource has refused this leadership's term.
    pub refused_since_ns: Option<u64>,
    /// The candidate has reported that it is inert.
    pub is_inert: bool,
    /// The number of the election that it takes part in.
    pub election: usize,
    /// Its processes take part for a while and end, and new ones follow: like jobs.
    pub is_short_lived: bool,
    /// What its processes have seen of each voter, in this life or an earlier one.
    pub known: Vec<Option<KnownVoter>>,
    /// It has done its job or given up, and is about to end.
    pub is_leaving: bool,
}

impl Host {
    /// A host whose clocks are off by at most `bound_ppm` and whose candidate does not run yet.
    pub fn random(rng: &mut Rng, ttl: Duration, bound_ppm: i64) -> Self {
        let boot = Clock::random(rng, bound_ppm);
        let raw = Clock::random(rng, bound_ppm);
        let machine = rng.bits();

        Self {
            client: None,
            life: 0,
            machine,
            clock: ClockId(machine),
            has_private_clock: false,
            sends_no_clocks: false,
            asleep_until_ns: 0,
            started_ns: 0,
            longest_ttl_read: Duration::ZERO,
            tries: None,
            is_retired: false,
            reaches_only: None,
            boot,
            raw,
            usual_ppm: (boot.rate_ppm(), raw.rate_ppm()),
            wall: WallClock::random(rng),
            ttl,
            voter_timeout_ns: timeout_ns(ttl),
            electorate: 0,
            paused_until_ns: 0,
            reads_while_paused: false,
            wake: None,
            wake_ns: u64::MAX,
            belief: None,
            work_running: false,
            ballot: None,
            ballot_store: BallotStoreModel::default(),
            dead_ballot: None,
            attempt: ObservedAttempt::default(),
            refused_since_ns: None,
            is_inert: false,
            election: 0,
            is_short_lived: false,
            known: vec![None; MAX_VOTERS],
            is_leaving: false,
        }
    }

    /// Puts it on the machine of another host.
    pub fn move_to(&mut self, other: &Self) {
        (self.machine, self.clock, self.usual_ppm) = (other.machine, other.clock, other.usual_ppm);
        (self.boot, self.raw, self.wall) = (other.boot, other.raw, other.wall);
    }

    /// Its electorate, unless that is a stranger's.
    #[must_use]
    pub fn usual_electorate(&self) -> usize {
        if self.has_foreign_voter_list() { 0 } else { self.electorate }
    }

    /// Whether it has a list of voters that belongs to no change.
    #[must_use]
    pub fn has_foreign_voter_list(&self) -> bool {
        self.electorate == 1
    }

    /// Sets the ttl of the next candidate that runs here.
    pub fn set_ttl(&mut self, ttl: Duration) {
        (self.ttl, self.voter_timeout_ns) = (ttl, timeout_ns(ttl));
    }

    /// What its two measuring clocks show.
    #[must_use]
    pub fn moment(&self, true_ns: u64) -> Moment {
        Moment::from_nanos(self.boot.read(true_ns), self.raw.read(true_ns))
    }

    /// What all its clocks show.
    #[must_use]
    pub fn now(&self, true_ns: u64) -> Now {
        let private = ClockId(self.machine ^ ((u64::from(self.life) + 1) << 8) ^ (self.started_ns << 24));
        let clock = if self.has_private_clock { private } else { self.clock };
        Now { at: self.moment(true_ns), wall_us: self.wall.read_us(true_ns), clock }
    }

    /// Sets when the process wakes up by itself. As with the product's alarm, that is when the first of the
    /// two clocks reaches the requested instant; if that is past, when the other one does.
    pub fn set_wake(&mut self, true_ns: u64, wake: Option<Moment>) {
        self.wake = wake;
        self.wake_ns = wake.map_or(u64::MAX, |due| {
            let boot_ns = self.boot.when(due.boot_ns());
            let raw_ns = self.raw.when(due.raw_ns());
            let first_ns = boot_ns.min(raw_ns);
            let reached_ns = if first_ns > true_ns { first_ns } else { boot_ns.max(raw_ns) };
            reached_ns.max(true_ns + 1).max(self.paused_until_ns)
        });
    }

    /// When a validity is over: when either clock has reached its end.
    #[must_use]
    pub fn expiry_true_ns(&self, until: Moment) -> u64 {
        self.boot.when(until.boot_ns()).min(self.raw.when(until.raw_ns()))
    }

    /// Updates true times after a clock or a pause has changed.
    pub fn recompute_deadlines(&mut self, true_ns: u64) {
        self.set_wake(true_ns, self.wake);
        if let Some(mut belief) = self.belief {
            belief.until_ns = self.expiry_true_ns(belief.until);
            self.belief = Some(belief);
        }
    }

    /// The leadership that it believes in at that instant.
    #[must_use]
    pub fn believes(&self, true_ns: u64) -> Option<BelievedLeadership> {
        self.belief.filter(|belief| true_ns < belief.until_ns)
    }

    /// Pauses the process for a while.
    pub fn pause(&mut self, true_ns: u64, duration_ns: u64) {
        self.paused_until_ns = self.paused_until_ns.max(true_ns + duration_ns);
        self.recompute_deadlines(true_ns);
    }

    /// Stops the raw clock, as in a suspend; with `boot_too` all clocks, as when a hypervisor stops the
    /// machine.
    pub fn stop_clocks(&mut self, true_ns: u64, boot_too: bool) {
        self.raw.run_at(true_ns, STOPPED_PPM);
        if boot_too {
            self.boot.run_at(true_ns, STOPPED_PPM);
            self.wall.stop(true_ns);
        }
        self.recompute_deadlines(true_ns);
    }

    /// Lets all clocks go on from where they stopped.
    pub fn start_clocks(&mut self, true_ns: u64) {
        if self.raw.rate_ppm() == STOPPED_PPM {
            self.boot.run_at(true_ns, self.usual_ppm.0);
            self.raw.run_at(true_ns, self.usual_ppm.1);
            self.wall.resume(true_ns);
        }
        self.recompute_deadlines(true_ns);
    }

    /// Ends the process.
    pub fn die(&mut self) {
        self.client = None;
        self.life += 1;
        self.belief = None;
        self.work_running = false;
        self.ballot = None;
        self.dead_ballot = None;
        self.refused_since_ns = None;
        self.is_inert = false;
        self.is_leaving = false;
        self.reaches_only = None;
        self.longest_ttl_read = Duration::ZERO;
        self.paused_until_ns = 0;
        self.wake = None;
        self.wake_ns = u64::MAX;
    }
}

pub(crate) fn timeout_ns(ttl: Duration) -> u64 {
    nanos(Timing::from_ttl(ttl).voter_timeout)
}
