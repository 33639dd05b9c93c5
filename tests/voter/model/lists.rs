//! The same steps from callers with other versions of the lists of voters, and with floors that are raised.

use quorate_proto::{
    Ballot, GrantTerm, ListStage, ListVersion, Operation, RecordLocation, Term, TrustServers, VoterResponse,
};
use quorate_redis::{Listed, Scope, VoterLists};
use quorate_testkit::Version;

use super::{ServerAndModel, Step, TTLS, maybe_corrupt, run_random_sequences};

const CASES: u32 = 48;
/// The lists and versions of a change, of a rival, of the way back, and of processes with one list.
const CALLERS: [(&str, u32, ListStage); 12] = [
    ("a,b,c>a,d,e", 1, ListStage::Former),
    ("a,b,c>a,d,e", 2, ListStage::Both),
    ("a,b,c>a,d,e", 3, ListStage::Present),
    ("a,b,c>a,d,e", 5, ListStage::Former),
    ("a,b,c>a", 2, ListStage::Both),
    ("a,d,e>a,b,c", 3, ListStage::Former),
    ("a,d,e>a,b,c", 4, ListStage::Both),
    ("a,d,e>a,b,c", 5, ListStage::Present),
    ("a,b,c", 1, ListStage::Present),
    ("a,d,e", 1, ListStage::Present),
    ("a,d,e", 3, ListStage::Present),
    ("a,b,c", 11, ListStage::Present),
];
const EXPECTED_RESPONSES: [&str; 8] = [
    "Confirmed",
    "LaterList",
    "Mismatch",
    "a refused raise",
    "a voter that moves on",
    "an adoption below the floor",
    "a grant above the floor, without a record",
    "a grant above the floor, over a record",
];

impl ServerAndModel {
    /// Makes this caller the sender of the next requests. Returns its value of `:voters`.
    fn set_caller(&mut self, (lists, number, stage): (&str, u32, ListStage)) -> String {
        let (former, present) = lists.split_once('>').unwrap_or(("", lists));
        let listed = |name| match (former.contains(name), present.contains(name)) {
            (true, true) => Some((name, Listed::Both)),
            (true, false) => Some((name, Listed::Former)),
            (false, is_present) => is_present.then_some((name, Listed::Present)),
        };
        let voters = VoterLists::new(["a", "b", "c", "d", "e"].into_iter().filter_map(listed));
        for scope in &mut self.scopes {
            *scope = Scope::with_lists("quorate", scope.election(), voters.clone(), "a");
        }
        let version = ListVersion { number, stage };
        self.list = Some(version);
        version.text(lists)
    }

    /// Most steps come from the caller whose value the voter has.
    async fn run_with_list_changes(&mut self, steps: Vec<Step>) {
        let mut usual = CALLERS[0];
        for step in steps {
            let other = CALLERS[usize::from(step.term / 4) % CALLERS.len()];
            let caller = if step.term.is_multiple_of(4) { other } else { usual };
            let value = self.set_caller(caller);
            let before = self.model.electorate().map(str::to_owned);
            match step.kind {
                // Events at the server are compared elsewhere, and are slow.
                5..=13 | 93.. => self.raise_and_grant(step).await,
                _ => self.run_step(step).await,
            }
            let stored = self.fixture.redis(&["HGET", self.scopes[0].memory_key(), ":voters"]);
            assert_eq!(stored, self.model.electorate().unwrap_or_default(), "after {step:?} of {caller:?}");
            if stored == value {
                usual = caller;
                if before.is_some_and(|before| before != value) {
                    self.covered_responses.insert("a voter that moves on".into());
                }
            }
        }
    }

    /// Raises the floor above the terms of all other steps, and then asks for a grant with such a term.
    async fn raise_and_grant(&mut self, step: Step) {
        let scope = self.scopes[0].clone();
        let poll = Operation::observe(Some(step.term.into()));
        let VoterResponse::Observed(shown) = self.send_request(&scope, poll.into(), false).await else {
            return;
        };

        let instance = shown.memory.instance;
        let ttl = TTLS[2];
        if step.selector < 7 {
            let floor = Some(1);
            let waited = shown.memory.waited;
            let unused_for = std::time::Duration::ZERO;
            let join = Operation::Join { instance, floor, add: 2 * ttl, waited, ttl, unused_for };
            self.send_request(&scope, join.into(), false).await;
        }

        let floor = 1000 * (1 + Term::from(step.term));
        let raise = Operation::Raise { instance: maybe_corrupt(shown.seen, step.choice).instance, floor };
        if self.send_request(&scope, raise.into(), false).await != VoterResponse::Joined {
            self.covered_responses.insert("a refused raise".into());
            return;
        }

        let VoterResponse::Observed(shown) = self.send_request(&scope, poll.into(), false).await else {
            return;
        };
        let is_adopted = step.choice & 16 == 0;
        let term = step.term.into();
        let term = if is_adopted { GrantTerm::Adopt(term) } else { GrantTerm::Proposed(term) };
        let ballot = Ballot(u128::from(step.choice) + 100);
        let key_did_not_expire = shown.seen.holder.is_some();
        let grant = Operation::Grant { ballot, ttl, seen: shown.seen, key_did_not_expire, term };
        let VoterResponse::Granted { term, .. } = self.send_request(&scope, grant.into(), false).await else {
            return;
        };

        assert!(is_adopted || term > floor);
        let what = match shown.location {
            _ if term < floor => "an adoption below the floor",
            _ if is_adopted => return,
            RecordLocation::Nowhere => "a grant above the floor, without a record",
            RecordLocation::Memory => "a grant above the floor, over a record",
        };
        self.covered_responses.insert(what.into());
    }
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn model_matches_script_during_voter_change() {
    for (version, trust) in [(Version::Redis62, TrustServers::None), (Version::Valkey81, TrustServers::All)] {
        let covered_responses = run_random_sequences(
            ServerAndModel::new(version, trust),
            CASES,
            &ServerAndModel::run_with_list_changes,
        );
        let missing: Vec<_> =
            EXPECTED_RESPONSES.iter().filter(|kind| !covered_responses.contains(**kind)).collect();
        assert!(missing.is_empty(), "{trust:?}: {missing:?} of {covered_responses:?}");
    }
}
