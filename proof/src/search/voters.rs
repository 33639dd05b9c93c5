//! The voters of a search. Each memory that occurs is stored once and has a number, and the product's model
//! applies each request to it once.

use std::collections::HashMap;
use std::time::Duration;

use quorate_fakes::{Caller, Server, VoterModel};
use quorate_proto::{
    Ballot, GrantTerm, Mutation, Observation, Operation, RecordVersion, ServerRunId, VoterResponse,
    observer_wait,
};

use super::Ttl;
use super::rules::{AttemptIndex, Term};
use super::state::{MAX_ATTEMPTS, VOTER_BITS};

const CALLER: Caller<'static> = Caller { lists: "a,b,c", voter: "a", election: "n" };
pub(super) const SERVER: Server =
    Server::primary(ServerRunId { process: [1; 20], history: [1; 20] }, 1_700_000_000_000_000);

/// A server that cuts every suggestion of a search, because its clock is a second behind.
const SLOW_SERVER: Server = Server::primary(SERVER.run, SERVER.time_us - 1_000_000);
/// The model's term for the search's term 0: the largest suggestion that the slow server does not cut.
const FIRST_TERM: u64 = SLOW_SERVER.time_us / 1000 + 500;

/// The number of a memory.
pub(super) type VoterId = u16;
/// Takes the place of a voter that a search does not have. It ignores all requests.
pub(super) const ABSENT: VoterId = (1 << VOTER_BITS) - 1;

/// Terms of a search are below this.
const TERMS: usize = 16;
/// How many different requests there are: twelve kinds, for each attempt or ttl, and each term.
const REQUEST_COUNT: usize = 12 * MAX_ATTEMPTS * TERMS;

/// A request to a voter. One that compares a version names the present one, unless it is *outdated*.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ModelRequest {
    Grant(AttemptIndex, Term),
    /// Says that the record is released, whether it is or not.
    NotifiedGrant(AttemptIndex, Term),
    /// Names another version of the present instance.
    OutdatedGrant(AttemptIndex),
    FreeGrant(AttemptIndex, Term),
    /// The same while the voter's clock is behind the suggestion.
    EarlyFreeGrant(AttemptIndex, Term),
    Adopt(AttemptIndex, Term),
    OutdatedAdopt(AttemptIndex),
    Confirm(AttemptIndex, Term),
    Release(AttemptIndex),
    /// A floor for the instance that is there now.
    Join(Ttl, Term),
    /// Makes the memory as old as O of this ttl.
    CountWaiting(Ttl),
    /// `FLUSHALL`, and the next poll: to do that later would make no difference.
    Forget,
}

impl ModelRequest {
    /// Its index among all requests.
    fn place(self) -> usize {
        let (kind, whose, term) = match self {
            Self::Grant(attempt, term) => (0, attempt, term),
            Self::NotifiedGrant(attempt, term) => (1, attempt, term),
            Self::OutdatedGrant(attempt) => (2, attempt, 0),
            Self::Adopt(attempt, term) => (3, attempt, term),
            Self::OutdatedAdopt(attempt) => (4, attempt, 0),
            Self::Confirm(attempt, term) => (5, attempt, term),
            Self::Release(attempt) => (6, attempt, 0),
            Self::Join(ttl, term) => (7, ttl as usize, term),
            Self::CountWaiting(ttl) => (8, ttl as usize, 0),
            Self::Forget => (9, 0, 0),
            Self::FreeGrant(attempt, term) => (10, attempt, term),
            Self::EarlyFreeGrant(attempt, term) => (11, attempt, term),
        };
        assert!(usize::from(term) < TERMS, "{self:?}: terms of a search are small");
        (kind * MAX_ATTEMPTS + whose) * TERMS + usize::from(term)
    }
}

/// The effect of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RequestOutcome {
    pub(super) voter: VoterId,
    /// The voter's term, if it has granted or confirmed.
    pub(super) acknowledged_term: Option<Term>,
    /// Whether instance or version have changed.
    pub(super) changed: bool,
}

/// What a voter shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct View {
    /// For each attempt.
    pub(super) records: [RecordState; MAX_ATTEMPTS],
    /// The largest term that it has stored for the election, or a floor above it.
    pub(super) term: Term,
    /// What a voter without a floor can get from it: `:highest` and `:told`. `None`: it has no floor itself.
    pub(super) floor_and_ttl: Option<(Term, Ttl)>,
}

/// The election's record at a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordState {
    /// The voter lost its data: only a leader may take it.
    Closed,
    /// The same, but it grants once its memory is as old as O of this ttl.
    Young(Ttl),
    Free,
    /// With the ttl in the record.
    Held(AttemptIndex, Ttl),
}

/// All memories met.
pub(super) struct Voters {
    ttls: [Ttl; MAX_ATTEMPTS],
    planted: Mutation,
    memories: Vec<VoterModel>,
    views: Vec<View>,
    numbers: HashMap<VoterModel, VoterId>,
    /// For each memory, the outcome of each request that was sent before.
    outcomes: Vec<[Option<RequestOutcome>; REQUEST_COUNT]>,
}

impl Voters {
    /// For attempts with these ttls.
    pub(super) fn new(ttls: [Ttl; MAX_ATTEMPTS], planted: Mutation) -> Self {
        let memories = Vec::new();
        let views = Vec::new();
        let outcomes = Vec::new();
        Self { ttls, planted, memories, views, numbers: HashMap::new(), outcomes }
    }

    /// A voter with an old memory at which the name is free, and that has heard of no long ttl.
    pub(super) fn free(&mut self) -> VoterId {
        let mut memory = VoterModel::new(self.planted);
        for ask in
            [ModelRequest::Forget, ModelRequest::Join(Ttl::Short, 0), ModelRequest::CountWaiting(Ttl::Long)]
        {
            self.apply(&mut memory, ask);
        }
        self.number(memory)
    }

    pub(super) fn view(&self, voter: VoterId) -> View {
        let absent = View {
            records: [RecordState::Closed; MAX_ATTEMPTS],
            term: 0,
            floor_and_ttl: Some((0, Ttl::Short)),
        };
        if voter == ABSENT { absent } else { self.views[usize::from(voter)] }
    }

    /// Applies a request with the product's model.
    pub(super) fn send_request(&mut self, voter: VoterId, ask: ModelRequest) -> RequestOutcome {
        if voter == ABSENT {
            return RequestOutcome { voter, acknowledged_term: None, changed: false };
        }
        let index = usize::from(voter);
        let place = ask.place();
        if let Some(outcome) = self.outcomes[index][place] {
            return outcome;
        }

        let mut memory = self.memories[index].clone();
        let before = observed(&memory).seen;
        let acknowledged_term = self.apply(&mut memory, ask);
        let after = observed(&memory).seen;
        let changed = ask == ModelRequest::Forget || after.version != before.version;

        assert!(
            ask == ModelRequest::Forget || after.version >= before.version,
            "a version must not fall: {ask:?}"
        );
        assert!(
            changed || acknowledged_term.is_none(),
            "a candidate that watches a voter must see a renewal: {ask:?}"
        );

        if acknowledged_term.is_some() {
            // If the name is released and keeps its record, nobody has to wait for it. So the memory may
            // count as old.
            self.apply(&mut memory, ModelRequest::CountWaiting(Ttl::Long));
        }

        let outcome = RequestOutcome { voter: self.number(memory), acknowledged_term, changed };
        self.outcomes[index][place] = Some(outcome);
        outcome
    }

    fn number(&mut self, mut memory: VoterModel) -> VoterId {
        memory.canonicalize(self.longest_ttl().duration());
        memory.drop_keys();
        if let Some(&number) = self.numbers.get(&memory) {
            return number;
        }
        assert!(self.memories.len() < usize::from(ABSENT), "a search has some hundreds of memories");
        let number = VoterId::try_from(self.memories.len()).unwrap_or(VoterId::MAX);
        let shown = observed(&memory);
        let told = (search_term(shown.memory.highest), Ttl::of(shown.memory.longest_ttl));
        self.views.push(View {
            records: [0, 1].map(|attempt| self.record(&memory, attempt)),
            term: search_term(shown.term),
            floor_and_ttl: shown.memory.has_floor.then_some(told),
        });
        self.outcomes.push([None; REQUEST_COUNT]);
        self.memories.push(memory.clone());
        self.numbers.insert(memory, number);
        number
    }

    fn longest_ttl(&self) -> Ttl {
        self.ttls[0].max(self.ttls[1])
    }

    /// The model decides how old a memory must be: the wait is the shortest after which it grants.
    fn record(&self, memory: &VoterModel, attempt: AttemptIndex) -> RecordState {
        let Observation { seen, ttl, .. } = observed(memory);
        if let Some((holder, ttl)) = seen.holder.zip(ttl).filter(|_| !seen.released) {
            return RecordState::Held(usize::try_from(holder.0).unwrap_or_default(), Ttl::of(ttl));
        }
        let grants_after = |wait: Option<Ttl>| {
            let mut memory = memory.clone();
            if let Some(ttl) = wait {
                self.apply(&mut memory, ModelRequest::CountWaiting(ttl));
            }
            self.apply(&mut memory, ModelRequest::Grant(attempt, 1)).is_some()
        };
        if grants_after(None) {
            return RecordState::Free;
        }
        let wait = [Ttl::Short, Ttl::Long].into_iter().find(|&ttl| grants_after(Some(ttl)));
        wait.map_or(RecordState::Closed, RecordState::Young)
    }

    /// Returns the voter's term, if it has granted or confirmed.
    fn apply(&self, memory: &mut VoterModel, ask: ModelRequest) -> Option<Term> {
        if ask == ModelRequest::Forget {
            memory.flush();
        }
        let operation = self.operation(ask, &observed(memory));
        let server = if matches!(ask, ModelRequest::EarlyFreeGrant(..)) { &SLOW_SERVER } else { &SERVER };
        match memory.apply(server, &CALLER, &operation.into()).response {
            VoterResponse::Granted { term, .. } | VoterResponse::Confirmed { term } => {
                Some(search_term(term))
            }
            _ => None,
        }
    }

    fn operation(&self, ask: ModelRequest, shown: &Observation) -> Operation {
        let seen = shown.seen;
        let waited = shown.memory.waited;
        let outdated = RecordVersion { version: seen.version + 1, ..seen };

        let ballot = |attempt: AttemptIndex| Ballot(attempt as u128);
        let grant = |attempt: AttemptIndex, seen: RecordVersion, term: GrantTerm| {
            let ttl = self.ttls[attempt].duration();
            Operation::Grant { ballot: ballot(attempt), ttl, seen, key_did_not_expire: false, term }
        };
        let join = |floor: Option<u64>, ttl: Ttl, add: Duration| {
            let instance = seen.instance;
            let ttl = ttl.duration();
            Operation::Join { instance, floor, add, waited, ttl, unused_for: Duration::ZERO }
        };

        match ask {
            ModelRequest::Grant(attempt, term) => grant(attempt, seen, GrantTerm::Proposed(model_term(term))),
            ModelRequest::NotifiedGrant(attempt, term) => grant(
                attempt,
                RecordVersion { released: true, ..seen },
                GrantTerm::Proposed(model_term(term)),
            ),
            ModelRequest::OutdatedGrant(attempt) => grant(attempt, outdated, GrantTerm::Proposed(0)),
            ModelRequest::FreeGrant(attempt, term) | ModelRequest::EarlyFreeGrant(attempt, term) => {
                grant(attempt, outdated, GrantTerm::Free(model_term(term)))
            }
            ModelRequest::Adopt(attempt, term) => grant(attempt, seen, GrantTerm::Adopt(model_term(term))),
            ModelRequest::OutdatedAdopt(attempt) => grant(attempt, outdated, GrantTerm::Adopt(0)),
            ModelRequest::Confirm(attempt, term) => {
                let ttl = self.ttls[attempt].duration();
                Operation::Confirm { ballot: ballot(attempt), term: model_term(term), ttl }
            }
            ModelRequest::Release(attempt) => Operation::Release { ballot: ballot(attempt) },
            ModelRequest::Join(ttl, floor) => join(Some(model_term(floor)), ttl, Duration::ZERO),
            ModelRequest::CountWaiting(ttl) => {
                let age = observer_wait(ttl.min(self.longest_ttl()).duration());
                join(None, ttl, age.saturating_sub(waited))
            }
            ModelRequest::Forget => Operation::observe(Some(0)),
        }
    }
}

/// What a poll would show.
fn observed(memory: &VoterModel) -> Observation {
    match memory.clone().apply(&SERVER, &CALLER, &Operation::observe(Some(0)).into()).response {
        VoterResponse::Observed(observation) => observation,
        other => unreachable!("a primary with the caller's list of voters responds to a poll: {other:?}"),
    }
}

fn model_term(term: Term) -> u64 {
    FIRST_TERM + u64::from(term)
}

fn search_term(term: u64) -> Term {
    small(term.saturating_sub(FIRST_TERM))
}

/// Terms of a search are small: each attempt adds one, and so does each floor.
pub(super) fn small(term: u64) -> Term {
    Term::try_from(term).unwrap_or(Term::MAX)
}
