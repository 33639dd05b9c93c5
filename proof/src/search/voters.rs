//! The voters of a search. Each memory that occurs is stored once and has a number, and the product's model applies
//! each request to it once.

use std::collections::HashMap;
use std::time::Duration;

use super::rules::{AttemptIndex, Term};
use super::state::{MOST_ATTEMPTS, VOTER_BITS};
use super::variant::Format;
use crate::core::{
    Ballot, Caller, GrantTerm, Observation, Operation, RecordLocation, RecordVersion, Server, ServerLife,
    Standing, VoterModel, VoterRequest, VoterResponse,
};

const TTL: Duration = Duration::from_secs(10);
/// Long enough for every ttl.
const LONG: Duration = Duration::from_hours(1);
const CALLER: Caller<'static> = Caller { electorate: "1 a,b,c", voter: "a", election: "n" };
const SERVER: Server = Server {
    run: ServerLife { process: [1; 20], history: [1; 20] },
    primary: true,
    time_us: 1_700_000_000_000_000,
};

/// The number of a memory.
pub(super) type VoterId = u16;

/// Terms of a search are below this.
const TERMS: usize = 16;
/// How many different requests there are.
const ASKS: usize = 4 + MOST_ATTEMPTS + 2 * TERMS + 3 * MOST_ATTEMPTS * TERMS;

/// A request to a voter. One that compares a version is sent only if nothing has changed since that was seen: otherwise
/// it is refused, which is no different from a lost message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ask {
    Grant(AttemptIndex, Term),
    Adopt(AttemptIndex, Term),
    Confirm(AttemptIndex, Term),
    Release(AttemptIndex),
    /// For the instance that is there now.
    Join(Term),
    /// Adds a time that is longer than every ttl.
    CountWaiting,
    Observe,
    /// Not a request: `FLUSHALL`.
    Forget,
    /// Not a request: the record of format 1 is deleted, and nothing else.
    ForgetOldRecord,
    /// Stands for the requests of another election, which store this term.
    StoreOtherTerm(Term),
}

impl Ask {
    /// Its index among all requests.
    fn place(self) -> usize {
        let with_term = |kind: usize, attempt: AttemptIndex, term: Term| {
            (kind * MOST_ATTEMPTS + attempt) * TERMS + usize::from(term)
        };
        let after = 3 * MOST_ATTEMPTS * TERMS;
        match self {
            Self::Grant(attempt, term) => with_term(0, attempt, term),
            Self::Adopt(attempt, term) => with_term(1, attempt, term),
            Self::Confirm(attempt, term) => with_term(2, attempt, term),
            Self::Join(term) => after + usize::from(term),
            Self::Release(attempt) => after + TERMS + attempt,
            Self::Observe => after + TERMS + MOST_ATTEMPTS,
            Self::Forget => after + TERMS + MOST_ATTEMPTS + 1,
            Self::ForgetOldRecord => after + TERMS + MOST_ATTEMPTS + 2,
            Self::CountWaiting => after + TERMS + MOST_ATTEMPTS + 3,
            Self::StoreOtherTerm(term) => after + TERMS + MOST_ATTEMPTS + 4 + usize::from(term),
        }
    }
}

/// The effect of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RequestOutcome {
    pub(super) voter: VoterId,
    /// The voter's term, if the response was yes.
    pub(super) yes: Option<Term>,
    /// Whether a program of each format sees a change.
    pub(super) changed: [bool; 2],
}

/// A voter as a program of one format sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct View {
    pub(super) record: RecordState,
    /// The largest term that it has stored for the election, or a floor above it.
    pub(super) term: Term,
    /// The term that a voter without a floor can get from it: at least as large as all that it has stored.
    pub(super) tells: Option<Term>,
    /// The record has format 1.
    pub(super) is_old: bool,
}

/// The election's record at a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordState {
    /// There is no data: the next poll begins a new memory, or a new record of format 1.
    Unseen,
    /// The voter lost its data: only a leader may take it.
    Closed,
    /// The same, but a candidate that has waited for O since then may take it, too.
    Young,
    Free,
    /// `None`: by an unknown holder, as the note of a record of format 1 says.
    HeldRecord(Option<AttemptIndex>),
}

/// All memories met.
#[derive(Default)]
pub(super) struct Voters {
    memories: Vec<VoterModel>,
    views: Vec<[View; 2]>,
    numbers: HashMap<VoterModel, VoterId>,
    /// For each memory, the outcome of each request that was sent before.
    told: Vec<[Option<RequestOutcome>; 2 * ASKS]>,
}

impl Voters {
    /// A voter with an old memory at which the name is free; `is_old`: also for programs of format 1.
    pub(super) fn free(&mut self, is_old: bool) -> VoterId {
        let mut voter = self.number(VoterModel::default());
        let old: &[_] = if is_old { &[Format::One] } else { &[] };
        for format in [Format::Two].iter().chain(old) {
            for ask in [Ask::Observe, Ask::Join(0), Ask::CountWaiting] {
                voter = self.ask(voter, ask, *format).voter;
            }
        }
        voter
    }

    /// What programs of both formats see.
    pub(super) fn views(&self, voter: VoterId) -> [View; 2] {
        self.views[usize::from(voter)]
    }

    pub(super) fn view(&self, voter: VoterId, format: Format) -> View {
        self.views(voter)[format as usize]
    }

    /// Applies a request with the product's model.
    pub(super) fn ask(&mut self, voter: VoterId, ask: Ask, format: Format) -> RequestOutcome {
        let (index, place) = (usize::from(voter), 2 * ask.place() + format as usize);
        if let Some(told) = self.told[index][place] {
            return told;
        }
        let mut memory = self.memories[index].clone();
        let before = Format::BOTH.map(|format| observed(&memory, format).map(|shown| shown.seen));
        let response = apply(&mut memory, ask, before[format as usize], format);
        let after = Format::BOTH.map(|format| observed(&memory, format).map(|shown| shown.seen));
        memory.forget_history();
        memory.drop_keys();
        let yes = match response {
            VoterResponse::Granted { term, .. } | VoterResponse::Confirmed { term } => Some(small(term)),
            VoterResponse::Joined | VoterResponse::Released | VoterResponse::Observed(_) => Some(0),
            _ => None,
        };
        let is_new = ask == Ask::Forget;
        let changed = [0, 1].map(|format| is_new || after[format] != before[format]);
        let renews = matches!(ask, Ask::Grant(..) | Ask::Adopt(..) | Ask::Confirm(..)) && yes.is_some();
        let is_seen = [0, 1].into_iter().all(|format| changed[format] || before[format].is_none());
        assert!(!renews || is_seen, "whoever watches a voter must see that it was renewed: {ask:?}");
        let told = RequestOutcome { voter: self.number(memory), yes, changed };
        self.told[index][place] = Some(told);
        told
    }

    fn number(&mut self, memory: VoterModel) -> VoterId {
        if let Some(&number) = self.numbers.get(&memory) {
            return number;
        }
        assert!(self.memories.len() < 1 << VOTER_BITS, "a search has some hundreds of memories");
        let number = VoterId::try_from(self.memories.len()).unwrap_or(VoterId::MAX);
        self.views.push(Format::BOTH.map(|format| view(&memory, format)));
        self.told.push([None; 2 * ASKS]);
        self.memories.push(memory.clone());
        self.numbers.insert(memory, number);
        number
    }
}

fn asked(memory: &mut VoterModel, operation: Operation, format: Format) -> VoterResponse {
    let request = VoterRequest::from(operation);
    match format {
        Format::One => memory.apply_format_1(&SERVER, &CALLER, &request),
        Format::Two => memory.apply(&SERVER, &CALLER, &request),
    }
    .response
}

fn observed(memory: &VoterModel, format: Format) -> Option<Observation> {
    match asked(&mut memory.clone(), Operation::observe(None), format) {
        VoterResponse::Observed(observation) => Some(observation),
        _ => None,
    }
}

fn view(memory: &VoterModel, format: Format) -> View {
    let Some(shown) = observed(memory, format) else {
        return View { record: RecordState::Unseen, term: 0, tells: None, is_old: false };
    };
    let RecordVersion { holder, released, .. } = shown.seen;
    let name = match (shown.location, shown.standing) {
        (RecordLocation::Nowhere, Standing::Joining) if shown.memory.has_floor => RecordState::Young,
        (RecordLocation::Nowhere, Standing::Joining) => RecordState::Closed,
        _ if released => RecordState::Free,
        _ => RecordState::HeldRecord(holder.map(|ballot| usize::try_from(ballot.0).unwrap_or_default())),
    };
    View {
        record: name,
        term: small(shown.term),
        tells: shown.memory.has_floor.then(|| small(shown.memory.highest)),
        is_old: shown.location == RecordLocation::Format1,
    }
}

fn apply(memory: &mut VoterModel, ask: Ask, seen: Option<RecordVersion>, format: Format) -> VoterResponse {
    let ballot = |attempt: AttemptIndex| Ballot(attempt as u128);
    let join = |seen: RecordVersion, floor: Option<Term>, add: Duration| {
        let floor = floor.map(u64::from);
        Operation::Join { instance: seen.instance, floor, add, waited: Duration::ZERO, ttl: TTL }
    };
    let operation = match (ask, seen) {
        (Ask::Forget, _) => {
            memory.flush();
            return VoterResponse::Silent;
        }
        (Ask::ForgetOldRecord, _) => {
            memory.drop_old_record(CALLER.election);
            return VoterResponse::Silent;
        }
        (Ask::StoreOtherTerm(term), _) => {
            memory.store_other_term(term.into());
            return VoterResponse::Silent;
        }
        (Ask::Observe, _) => Operation::observe(Some(0)),
        (Ask::Confirm(attempt, term), _) => {
            Operation::Confirm { ballot: ballot(attempt), term: term.into(), ttl: TTL }
        }
        (Ask::Release(attempt), _) => Operation::Release { ballot: ballot(attempt) },
        (Ask::Join(term), Some(seen)) => join(seen, Some(term), Duration::ZERO),
        (Ask::CountWaiting, Some(seen)) => join(seen, None, LONG),
        (Ask::Grant(attempt, term), Some(seen)) => {
            grant(ballot(attempt), seen, GrantTerm::Proposed(term.into()))
        }
        (Ask::Adopt(attempt, term), Some(seen)) => {
            grant(ballot(attempt), seen, GrantTerm::Adopt(term.into()))
        }
        (Ask::Join(_) | Ask::CountWaiting | Ask::Grant(..) | Ask::Adopt(..), None) => {
            return VoterResponse::Amnesia;
        }
    };
    let response = asked(memory, operation, format);
    if let (Ask::Adopt(..), VoterResponse::Granted { .. }, Some(seen)) = (ask, response, seen) {
        // Nobody has to wait for a name that is released after this, so the memory may count as old.
        asked(memory, join(seen, None, LONG), Format::Two);
    }
    response
}

fn grant(ballot: Ballot, seen: RecordVersion, term: GrantTerm) -> Operation {
    Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: false, term }
}

/// Terms of a search are small: each attempt adds one, and so does each floor.
fn small(term: u64) -> Term {
    Term::try_from(term).unwrap_or(Term::MAX)
}
