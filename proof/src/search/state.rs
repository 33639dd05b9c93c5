//! A state of the search, which parts of it can still matter, and how they are packed into four words.

use super::Ttl;
use super::rules::Term;
use super::voters::VoterId;

/// The number of voters in the search.
pub(super) const VOTERS: usize = 3;
/// The number of attempts in a state.
pub(super) const MAX_ATTEMPTS: usize = 2;
/// A state as it is stored.
pub(super) type Packed = [u64; 4];
/// How many bits the number of a voter's memory has there.
pub(super) const VOTER_BITS: usize = 12;

/// Some of the voters.
pub(super) type VoterBits = u8;

/// What a voter has shown at any instant of some time: which terms, and whether a short `:told`. A floor may
/// combine any of these terms with that ttl, which is more than the polls of a candidate can.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ObservedTerms(u16);

impl ObservedTerms {
    /// Terms are below this. Each has a bit, and the next one is for the ttl.
    pub(super) const TERMS: Term = 11;
    const BITS: usize = Self::TERMS as usize + 1;

    pub(super) fn add(&mut self, (term, ttl): (Term, Ttl)) {
        assert!(term < Self::TERMS, "terms of a search are small");
        self.0 |= 1 << term | u16::from(ttl == Ttl::Short) << Self::TERMS;
    }

    pub(super) fn has(self, term: Term) -> bool {
        self.0 & (1 << term) != 0
    }

    pub(super) fn has_up_to(self, term: Term) -> bool {
        self.0 & ((2 << term) - 1) != 0
    }

    pub(super) fn shortest_ttl(self) -> Ttl {
        if self.0 >> Self::TERMS == 1 { Ttl::Short } else { Ttl::Long }
    }
}

/// How far an attempt to be elected has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    #[default]
    Idle,
    Granting,
    Raising,
    Verifying,
    Leading,
    /// Failed, or no longer leading: its voters are released sooner or later.
    Over,
}

/// A grant of an attempt to one voter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Grant {
    #[default]
    NotAsked,
    /// Under way, and nothing has changed at the voter since its version was seen.
    UnderWay,
    /// Refused, or sure to be.
    Refused,
    /// With the voter's term.
    Granted(Term),
}

/// An attempt to be elected, and the leadership that follows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, each packed into a bit")]
pub(super) struct AttemptState {
    pub(super) phase: Phase,
    pub(super) proposed_term: Term,
    pub(super) grants: [Grant; VOTERS],
    /// Whether the attempt has begun without a poll.
    pub(super) is_free: bool,
    /// The voters that it has asked as *free* since they last lost their data.
    pub(super) asked_as_free: VoterBits,
    /// W.
    pub(super) electors: VoterBits,
    /// M; kept after the end of a complete leadership.
    pub(super) term: Term,
    pub(super) was_complete: bool,
    /// Which of W have confirmed in the present round.
    pub(super) confirmed: VoterBits,
    /// Another candidate has waited for a voter of this attempt, which is then too late to lead.
    pub(super) expired: bool,
    pub(super) believes: bool,
    /// The voters that the validity relies on.
    pub(super) support: VoterBits,
    /// The ledger: voters that this ballot is known to hold.
    pub(super) ledger: VoterBits,
    /// Of the present renewal: the voters that were in the ledger when it was sent, and that have
    /// acknowledged.
    pub(super) renewal: (VoterBits, VoterBits),
    /// The voter to be adopted, plus 1, while it is unchanged; and the voters that have confirmed since it
    /// was seen.
    pub(super) target: u8,
    pub(super) fresh: VoterBits,
    /// Adopts under way, with their terms plus 1, to voters that have not changed.
    pub(super) adopts: [Term; VOTERS],
    /// Whether a leader that began without a poll has sent an adopt with a floor.
    pub(super) has_forced_adoption: bool,
    /// Which attempts were complete when this began.
    pub(super) after: VoterBits,
}

/// A state of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct State {
    pub(super) voters: [VoterId; VOTERS],
    pub(super) attempts: [AttemptState; MAX_ATTEMPTS],
    /// For each voter without a floor: what each other voter has shown since the data was lost. A candidate
    /// may have read any of it, and may be about to send it as a floor.
    pub(super) told: [[ObservedTerms; VOTERS]; VOTERS],
    pub(super) amnesias: u8,
}

impl Grant {
    fn packed(self) -> u8 {
        match self {
            Self::NotAsked => 0,
            Self::UnderWay => 1,
            Self::Refused => 2,
            Self::Granted(term) => 3 + term,
        }
    }
}

impl State {
    pub(super) fn initial(voters: [VoterId; VOTERS]) -> Self {
        Self {
            voters,
            attempts: [AttemptState::default(); MAX_ATTEMPTS],
            told: [[ObservedTerms::default(); VOTERS]; VOTERS],
            amnesias: 0,
        }
    }

    /// Whether a promise can still break: when a leadership is completed, or when a superseded leader's grant
    /// arrives that compares no version.
    pub(super) fn may_break(&self) -> bool {
        !self.attempts.iter().all(AttemptState::is_decided)
            || (0..MAX_ATTEMPTS)
                .any(|attempt| self.is_superseded(attempt) && self.attempts[attempt].asked_as_free != 0)
    }

    /// Whether this attempt goes on leading, although the other one was elected with a larger term. After an
    /// adopt with a floor, that may be a stated limit: the other one's clock has stopped.
    pub(super) fn is_superseded(&self, attempt: usize) -> bool {
        let (now, other) = (&self.attempts[attempt], &self.attempts[1 - attempt]);
        now.phase == Phase::Leading && !now.has_forced_adoption && other.was_complete && other.term > now.term
    }

    /// The state that is stored for all equivalent ones: those that differ only in the names of voters, or in
    /// parts that nothing depends on any more.
    pub(super) fn canonical(&self) -> Packed {
        let mut settled = *self;
        settled.attempts.iter_mut().for_each(AttemptState::settle);
        settled.settle_pairs();
        settled.with_ordered_voters().packed()
    }

    /// Whether a request is under way or prepared that compares this voter's version.
    pub(super) fn is_being_compared(&self, voter: usize) -> bool {
        self.attempts.iter().any(|attempt| {
            attempt.grants[voter] == Grant::UnderWay
                || attempt.adopts[voter] > 0
                || attempt.target == name(voter)
        })
    }

    /// Clears what one attempt keeps only because of the other one, once that makes no difference.
    fn settle_pairs(&mut self) {
        if self.attempts.iter().all(AttemptState::is_decided) {
            for now in &mut self.attempts {
                (now.believes, now.support, now.ledger, now.renewal) = (false, 0, 0, (0, 0));
            }
            return;
        }
        for one in 0..MAX_ATTEMPTS {
            let other = self.attempts[1 - one];
            let now = &mut self.attempts[one];
            if now.phase == Phase::Leading && other.expired {
                // The other attempt is too late to lead, so it does not matter which voters this leader
                // relies on.
                (now.support, now.ledger, now.renewal) = (0, 0, (0, 0));
            }
            if other.is_decided() && !other.believes {
                // The other attempt does not believe that it leads, and never will again.
                now.expired = false;
            }
        }
    }

    /// Sorts the voters by everything that the state has about each.
    fn with_ordered_voters(&self) -> Self {
        let info = [0, 1, 2].map(|voter| self.info(voter));
        let mut order = [0, 1, 2];
        order.sort_unstable_by_key(|&voter| info[voter]);
        if order == [0, 1, 2] { *self } else { self.renamed(order) }
    }

    /// Everything that the state has about one voter.
    fn info(&self, voter: usize) -> u128 {
        let mut all = u128::from(self.voters[voter]);
        let mut put = |value: u8, bits: u32| all = (all << bits) | u128::from(value);

        for now in &self.attempts {
            put(now.grants[voter].packed(), 4);
            put(now.adopts[voter], 4);
            for set in [
                now.electors,
                now.confirmed,
                now.support,
                now.ledger,
                now.renewal.0,
                now.renewal.1,
                now.fresh,
                now.asked_as_free,
            ] {
                put((set >> voter) & 1, 1);
            }
            put(u8::from(now.target == name(voter)), 1);
        }

        // Sorted, because the names of the other voters must not matter.
        let [one, other] = others(voter);
        let told = &self.told;
        for [one, other] in [[told[voter][one], told[voter][other]], [told[one][voter], told[other][voter]]] {
            for shown in [one.min(other), one.max(other)] {
                all = (all << ObservedTerms::BITS) | u128::from(shown.0);
            }
        }

        all
    }

    /// The voter at each place is the one that `order` names.
    fn renamed(&self, order: [usize; VOTERS]) -> Self {
        let bits =
            |bits: VoterBits| (0..VOTERS).fold(0, |sum, place| sum | ((bits >> order[place]) & 1) << place);
        let name = |voter: u8| {
            let place = order.iter().position(|&old| old + 1 == usize::from(voter));
            place.map_or(0, |place| u8::try_from(place + 1).unwrap_or_default())
        };
        let mut renamed = *self;
        renamed.voters = order.map(|old| self.voters[old]);
        for (attempt, old) in renamed.attempts.iter_mut().zip(&self.attempts) {
            attempt.grants = order.map(|voter| old.grants[voter]);
            attempt.adopts = order.map(|voter| old.adopts[voter]);
            attempt.electors = bits(old.electors);
            attempt.confirmed = bits(old.confirmed);
            attempt.support = bits(old.support);
            attempt.ledger = bits(old.ledger);
            attempt.renewal = (bits(old.renewal.0), bits(old.renewal.1));
            attempt.fresh = bits(old.fresh);
            attempt.asked_as_free = bits(old.asked_as_free);
            attempt.target = name(old.target);
        }
        renamed.told = order.map(|voter| order.map(|other| self.told[voter][other]));
        renamed
    }

    pub(super) fn packed(&self) -> Packed {
        let mut packer = Packer::default();
        self.voters.iter().for_each(|&voter| packer.put(voter.into(), VOTER_BITS));
        packer.put(self.amnesias.into(), 2);
        for (voter, told) in self.told.iter().enumerate() {
            for other in others(voter) {
                packer.put(told[other].0.into(), ObservedTerms::BITS);
            }
        }
        for attempt in &self.attempts {
            attempt.pack(&mut packer);
        }
        packer.words
    }

    pub(super) fn unpacked(packed: Packed) -> Self {
        let mut reader = Packer { words: packed, at: 0 };
        let voters = [(); VOTERS].map(|()| VoterId::try_from(reader.take(VOTER_BITS)).unwrap_or_default());
        let amnesias = reader.small(2);
        let mut told = [[ObservedTerms::default(); VOTERS]; VOTERS];
        for (voter, told) in told.iter_mut().enumerate() {
            for other in others(voter) {
                told[other] =
                    ObservedTerms(u16::try_from(reader.take(ObservedTerms::BITS)).unwrap_or_default());
            }
        }
        let attempts = [(); MAX_ATTEMPTS].map(|()| AttemptState::unpack(&mut reader));
        Self { voters, attempts, told, amnesias }
    }
}

impl AttemptState {
    /// It will not be elected any more.
    fn is_decided(&self) -> bool {
        matches!(self.phase, Phase::Leading | Phase::Over)
    }

    pub(super) fn has_grants_under_way(&self) -> bool {
        self.grants.contains(&Grant::UnderWay) || self.asked_as_free != 0
    }

    /// Clears what no further step reads.
    fn settle(&mut self) {
        let may_ask = self.phase != Phase::Over && (self.is_free || self.grants.contains(&Grant::NotAsked));
        if !self.has_grants_under_way() && !may_ask {
            self.proposed_term = 0;
        }
        if matches!(self.phase, Phase::Raising | Phase::Verifying) {
            // M is known.
            let granted = self.grants.iter_mut().filter(|grant| matches!(grant, Grant::Granted(_)));
            granted.for_each(|grant| *grant = Grant::Granted(0));
        }
        if self.was_complete {
            self.after = 0;
            self.expired = false;
        }
        if self.phase == Phase::Leading && self.renewal.1 == 0 && self.renewal.0 & !self.ledger == 0 {
            // A renewal may begin at any time, and the more voters it counts, the more steps can follow.
            self.renewal = (self.ledger, 0);
        }
        if self.phase == Phase::Leading && !self.believes {
            (self.support, self.ledger, self.renewal) = (0, 0, (0, 0));
        }
    }

    fn pack(&self, packer: &mut Packer) {
        packer.put(self.phase as u64, 3);
        packer.put(self.proposed_term.into(), 4);
        for grant in self.grants {
            packer.put(grant.packed().into(), 4);
        }
        self.adopts.iter().for_each(|&adopt| packer.put(adopt.into(), 4));
        packer.put(self.term.into(), 4);

        for bits in [
            self.electors,
            self.confirmed,
            self.support,
            self.ledger,
            self.renewal.0,
            self.renewal.1,
            self.fresh,
            self.after,
            self.asked_as_free,
        ] {
            packer.put(bits.into(), 3);
        }
        packer.put(self.target.into(), 2);
        for flag in [self.was_complete, self.expired, self.believes, self.is_free, self.has_forced_adoption] {
            packer.put(flag.into(), 1);
        }
    }

    fn unpack(packer: &mut Packer) -> Self {
        let phase = match packer.take(3) {
            1 => Phase::Granting,
            2 => Phase::Raising,
            3 => Phase::Verifying,
            4 => Phase::Leading,
            5 => Phase::Over,
            _ => Phase::Idle,
        };

        let proposed_term = packer.small(4);
        let mut grants = [Grant::NotAsked; VOTERS];
        for grant in &mut grants {
            *grant = match packer.small(4) {
                0 => Grant::NotAsked,
                1 => Grant::UnderWay,
                2 => Grant::Refused,
                term => Grant::Granted(term - 3),
            };
        }
        let adopts = [(); VOTERS].map(|()| packer.small(4));
        let term = packer.small(4);
        let [electors, confirmed, support, ledger, taken, acknowledged, fresh, after, asked_as_free] =
            [(); 9].map(|()| packer.small(3));
        let target = packer.small(2);
        let was_complete = packer.flag();
        let expired = packer.flag();
        let believes = packer.flag();
        let is_free = packer.flag();
        let has_forced_adoption = packer.flag();

        Self {
            phase,
            proposed_term,
            grants,
            is_free,
            asked_as_free,
            electors,
            term,
            was_complete,
            confirmed,
            expired,
            believes,
            support,
            ledger,
            renewal: (taken, acknowledged),
            target,
            fresh,
            adopts,
            has_forced_adoption,
            after,
        }
    }
}

/// Writes and reads small numbers, one after the other.
#[derive(Default)]
struct Packer {
    words: Packed,
    at: usize,
}

impl Packer {
    fn put(&mut self, value: u64, bits: usize) {
        assert!(value < 1 << bits, "{value} does not fit into {bits} bits");
        let (word, shift) = self.place(bits);
        self.words[word] |= value << shift;
    }

    fn take(&mut self, bits: usize) -> u64 {
        let (word, shift) = self.place(bits);
        (self.words[word] >> shift) & ((1 << bits) - 1)
    }

    fn small(&mut self, bits: usize) -> u8 {
        u8::try_from(self.take(bits)).unwrap_or_default()
    }

    fn flag(&mut self) -> bool {
        self.take(1) == 1
    }

    /// No number lies across two words.
    fn place(&mut self, bits: usize) -> (usize, usize) {
        if self.at % 64 + bits > 64 {
            self.at += 64 - self.at % 64;
        }
        let place = (self.at / 64, self.at % 64);
        self.at += bits;
        place
    }
}

/// The voters of a set.
pub(super) fn members(bits: VoterBits) -> impl Iterator<Item = usize> {
    (0..VOTERS).filter(move |&voter| bits & (1 << voter) != 0)
}

/// The two other voters.
pub(super) fn others(voter: usize) -> [usize; 2] {
    [(voter + 1) % VOTERS, (voter + 2) % VOTERS]
}

/// The set of the voters for which `is_in` is true.
pub(super) fn set(is_in: impl Fn(usize) -> bool) -> VoterBits {
    (0..VOTERS).filter(|&voter| is_in(voter)).fold(0, |bits, voter| bits | 1 << voter)
}

/// How a state names a voter: 0 stands for none.
pub(super) fn name(voter: usize) -> u8 {
    u8::try_from(voter + 1).unwrap_or_default()
}
