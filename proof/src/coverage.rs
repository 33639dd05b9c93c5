//! What a run exercised: a proof shows nothing about a situation that it has never met.

use std::fmt;

macro_rules! counters {
    ($($(#[doc = $doc:literal])* $name:ident => $words:literal,)*) => {
        /// Something that happened.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Reached {
            $($(#[doc = $doc])* $name,)*
        }

        impl Reached {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// In words.
            #[must_use]
            pub fn words(self) -> &'static str {
                match self {
                    $(Self::$name => $words,)*
                }
            }
        }
    };
}

counters! {
    /// A leadership began.
    Elected => "elections",
    /// An attempt succeeded only because the voter timeout had backed off.
    ElectedBySlowVoters => "elections by slow voters",
    /// A leadership began in another election that shares the voters.
    ElectedElsewhere => "elections of other names",
    /// A lock was taken.
    LockTaken => "locks taken",
    /// A lock gave up, or was killed at the end of its try.
    GaveUp => "tries given up",
    /// A name was taken although only short tries had come since the faults ended.
    TrySucceeded => "names taken by short tries alone",
    /// A process took a voter from a holder that it had not watched for a ttl itself.
    RecordMarkUsed => "held records taken by a mark",
    /// A free name was granted in a memory that was old enough only by marks.
    MemoryMarkUsed => "free names taken by a mark",
    /// A free name was granted in a memory that was old enough only with the server's uptime.
    UptimeCounted => "free names taken by the uptime",
    /// A candidate that knew the voters polled them before its first attempt, as a repeated try does.
    PolledFirst => "known voters polled first",
    /// A refused grant gave a free name a record.
    Pinned => "names pinned",
    /// An attempt paused because its term was ahead of the clock.
    PausedAhead => "pauses of terms that were ahead",
    /// `:told` fell from the ttl that a reset assumes.
    ToldFell => "assumed ttls forgotten",
    /// A candidate was elected after all faults had ended, while a voter stored another list.
    ElectedNextToOdd => "elections next to an odd voter",
    /// The simulation ended at a stated limit: a majority lost its data, and nobody knew the leader's longer
    /// ttl.
    LongerTtlForgotten => "simulations ended because a longer ttl was forgotten",
    /// An attempt to be elected failed.
    AttemptFailed => "failed attempts",
    /// The q grants differed in their terms.
    Raise => "raises",
    /// The verifying round or the raising round failed.
    VerifyFailed => "verifications that failed",
    /// A validity ended before it was extended.
    Lapsed => "lapses",
    /// A quorum of voters denied the leader.
    Lost => "losses",
    /// A leader handed over.
    Resigned => "resignations",
    /// A candidate was told to leave a free election to others.
    Deferred => "candidates told to wait",
    /// A candidate was told that others are ahead of it in a queue.
    Queued => "candidates told to queue",
    /// A candidate queued after a rival had made its attempt fail, which ends its backoff.
    QueuedAfterRefusal => "candidates that queued instead of backing off",
    /// A candidate was given a turn, even if another had one.
    TurnGiven => "turns given",
    /// A leader was told to hand over to others.
    HandOverWished => "leaders told to hand over to others",
    /// A trip-wire ended a leadership: wall and boot clock had diverged.
    TripWire => "trip-wires: wall and boot clock apart",
    /// A trip-wire ended a leadership: its own clocks had stopped for a while.
    ClockStoodTripWire => "trip-wires: own clocks stood",
    /// A grant of a name that the voter had no record of.
    FreeNameTaken => "free names taken",
    /// A released record was removed.
    RecordRemoved => "released records removed",
    /// The record of a holder that has not renewed was removed.
    ClearedUp => "records of crashed holders cleared up",
    /// A leader did not poll a voter, because another election of its process did.
    PollShared => "polls shared",
    /// A voter that lost its data got a floor while a quorum of others had one.
    Reseed => "reseeds",
    /// A join came too late.
    JoinRefused => "joins refused",
    /// The first epoch.
    ResetFirst => "resets, first",
    /// A new epoch because a quorum lost its data.
    ResetForgotten => "resets, forgotten",
    /// A new epoch because voters with a floor could not be read.
    ResetUnreadable => "resets, unreadable",
    /// A leader adopted a voter with a floor.
    AdoptedMember => "members adopted",
    /// A leader adopted a voter without a floor.
    AdoptedJoining => "joining voters adopted",
    /// A leader kept its lease although its only voter had lost its data.
    Recovered => "leases recovered",
    /// A response beyond the voter timeout made or extended a leadership.
    LateAnswerUsed => "late answers used",
    /// A response beyond the voter timeout was about a ballot that was dead by then.
    LateAnswerRefused => "late answers refused",
    /// A grant reached a voter after its attempt was over.
    OrphanGrant => "orphan grants",
    /// A candidate found its own dead ballot and released it again.
    DeadBallotReleased => "own dead ballots released again",
    /// A restarted process sent a voter the release of its dead predecessor's ballot.
    PredecessorReleased => "ballots of dead predecessors released",
    /// The holder repeated a grant.
    RepeatedGrant => "grants repeated by the holder",
    /// A grant of a released ballot was refused.
    ReleasedGrantRefused => "grants of a released ballot refused",
    /// A grant was refused because the record had changed.
    GrantChanged => "grants refused because the record had changed",
    /// A voter was taken although its lease key had not expired.
    KeyUnchanged => "voters taken whose key stayed unchanged",
    /// A grant was refused because of a foreign key.
    ForeignRefused => "grants refused because of a foreign key",
    /// A candidate became inert.
    Inert => "inert candidates",
    /// A change of voters was done while the faults went on.
    Changed => "changes of voters",
    /// So was the way back.
    ChangedBack => "changes back to the first voters",
    /// A leader met a later list of voters, and went on.
    LeaderFollowed => "leaders that followed a change",
    /// A leadership began while both lists decided.
    ElectedByBothLists => "elections by both lists",
    /// A candidate with the former list alone was elected while the command ran.
    ElectedWithFormerList => "elections of candidates that were forgotten",
    /// A request was refused to stay within the limits of a change.
    FormerListLockedOut => "requests of old configurations refused",
    /// A voter belonged to another change when the faults ended.
    OtherChangeEmptied => "voters of another change emptied",
    /// A leader verified its leadership.
    Verified => "verified leaderships",
    /// Work had stopped, and a promise delayed the release.
    ReleaseDelayed => "releases that waited for a promise",
    /// An act reached the resource and was accepted.
    ActAccepted => "acts accepted by the resource",
    /// An act was accepted after one of a later leadership, which a resource that compares terms does not
    /// allow.
    LateActAccepted => "acts of a deposed leader accepted",
    /// The resource refused an act of a deposed leader.
    ActRefused => "acts refused by the resource",
}

impl Reached {
    /// What happens only if the voters are changed.
    pub const IN_CHANGES: [Self; 7] = [
        Self::Changed,
        Self::ChangedBack,
        Self::LeaderFollowed,
        Self::ElectedByBothLists,
        Self::ElectedWithFormerList,
        Self::FormerListLockedOut,
        Self::OtherChangeEmptied,
    ];
}

/// How often each of them happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coverage {
    reached: [u64; Reached::ALL.len()],
    /// Messages delivered, timers fired and faults caused.
    pub events: u64,
    /// Simulated true time.
    pub simulated_ns: u64,
    /// Differs for different simulations.
    pub fingerprint: u64,
}

impl Coverage {
    /// Nothing has happened.
    #[must_use]
    pub fn new() -> Self {
        Self { reached: [0; Reached::ALL.len()], events: 0, simulated_ns: 0, fingerprint: 0 }
    }

    /// Counts it once.
    pub fn note(&mut self, what: Reached) {
        self.reached[what as usize] += 1;
    }

    /// Counts a message, a timer or a fault; `what` distinguishes it from others at the same time.
    pub fn event(&mut self, now_ns: u64, what: u64) {
        self.events += 1;
        self.fingerprint =
            (self.fingerprint ^ now_ns ^ (what << 56)).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29);
    }

    /// How often it happened.
    #[must_use]
    pub fn count(&self, what: Reached) -> u64 {
        self.reached[what as usize]
    }

    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Self) {
        self.reached.iter_mut().zip(other.reached).for_each(|(sum, count)| *sum += count);
        self.events += other.events;
        self.simulated_ns += other.simulated_ns;
        self.fingerprint = self.fingerprint.wrapping_add(other.fingerprint);
    }
}

impl Default for Coverage {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for &what in Reached::ALL.iter().filter(|what| !Reached::IN_CHANGES.contains(what)) {
            writeln!(f, "{:>14}  {}", self.count(what), what.words())?;
        }
        Ok(())
    }
}
