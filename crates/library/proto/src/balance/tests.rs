//! Groups of random size with random knowledge. A failure names its seed.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{BalanceAction, Balancer, MemberId, Members, ObservedLeader, balance_actions};

/// The same seed, the same numbers.
struct TestRng(u64);

impl TestRng {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap_or_default() % bound.max(1)
    }

    fn member(&mut self, members: &Members) -> Option<MemberId> {
        members.keys().nth(self.below(members.len())).copied()
    }

    fn members(&mut self, max: usize) -> Members {
        let weights = [1, 1, 1, 2, 5];
        (0..=self.below(max)).map(|_| (self.below(1000) as MemberId, weights[self.below(5)])).collect()
    }
}

type Leaders = Vec<Option<MemberId>>;

fn led_by(leaders: &Leaders, member: MemberId) -> usize {
    leaders.iter().filter(|leader| **leader == Some(member)).count()
}

/// Everybody leads its share, rounded down or up.
fn is_balanced(members: &Members, leaders: &Leaders) -> bool {
    let all: usize = members.values().map(|&weight| usize::from(weight)).sum();
    members.iter().all(|(&member, &weight)| {
        let part = leaders.len() * usize::from(weight);
        (part / all..=part.div_ceil(all)).contains(&led_by(leaders, member))
    })
}

/// The fewest leaderships that have to end so that everybody can lead its share: every choice of who has the
/// larger number.
fn fewest_moves(members: &Members, leaders: &Leaders) -> usize {
    let all: usize = members.values().map(|&weight| usize::from(weight)).sum();
    let choice = |larger: usize| {
        let mut sum = 0;
        let mut moves = 0;
        for (place, (&member, &weight)) in members.iter().enumerate() {
            let part = leaders.len() * usize::from(weight);
            let share = if larger >> place & 1 == 1 { part.div_ceil(all) } else { part / all };
            sum += share;
            moves += led_by(leaders, member).saturating_sub(share);
        }
        (sum == leaders.len()).then_some(moves)
    };
    (0..1 << members.len()).filter_map(choice).min().unwrap_or_default()
}

/// What each member does if all know the same; who hands over what, and who is to get each election.
fn plan(members: &Members, leaders: &Leaders) -> (BTreeSet<usize>, Vec<Vec<MemberId>>) {
    let mut moves = BTreeSet::new();
    let mut next = vec![Vec::new(); leaders.len()];
    for &member in members.keys() {
        for (election, order) in balance_actions(member, members, leaders).into_iter().enumerate() {
            let leads = leaders[election] == Some(member);
            match order {
                BalanceAction::HandOver => assert!(leads && moves.insert(election)),
                BalanceAction::Campaign if !leads => next[election].push(member),
                BalanceAction::Campaign => {}
                BalanceAction::Watch => assert!(!leads, "it would neither keep nor release it"),
            }
        }
    }
    (moves, next)
}

fn random(seed: u64) -> (TestRng, Members, Leaders) {
    let mut rng = TestRng(seed);
    let members = rng.members(7);
    let elections = rng.below(50);
    let leader = |_| if rng.below(4) == 0 { Some(5000) } else { rng.member(&members) };
    let leaders: Leaders = (0..elections).map(leader).collect();
    (rng, members, leaders)
}

#[test]
fn members_with_same_view_agree_on_minimal_moves() {
    for seed in 0..2000 {
        let (_, members, mut leaders) = random(seed);
        let fewest = fewest_moves(&members, &leaders);
        let (moves, next) = plan(&members, &leaders);
        assert_eq!(moves.len(), fewest, "seed {seed}");
        for (election, next) in next.iter().enumerate() {
            let is_led = leaders[election].is_some_and(|leader| members.contains_key(&leader));
            let expected = usize::from(!is_led || members.len() > 1);
            assert_eq!(next.len(), expected, "seed {seed}: {election} is wanted by {next:?}");
            if !is_led || moves.contains(&election) {
                leaders[election] = next.first().copied();
            }
        }
        assert!(is_balanced(&members, &leaders), "seed {seed}: {leaders:?}");
        assert!(plan(&members, &leaders).0.is_empty(), "seed {seed}: it does not rest");
    }
}

#[test]
fn rebalancing_is_minimal_in_any_action_order() {
    for seed in 0..300 {
        let (mut rng, members, mut leaders) = random(seed);
        let fewest = fewest_moves(&members, &leaders);
        let mut moved = 0;
        loop {
            let (surplus, next) = plan(&members, &leaders);
            let is_free =
                |election: &usize| leaders[*election].is_none_or(|leader| !members.contains_key(&leader));
            let mut acts: Vec<_> = (0..leaders.len()).filter(is_free).collect();
            acts.extend(surplus);
            let Some(&election) = acts.get(rng.below(acts.len())) else { break };
            if is_free(&election) {
                leaders[election] = next[election].first().copied();
            } else {
                leaders[election] = None;
                moved += 1;
            }
        }
        assert!(is_balanced(&members, &leaders) && moved == fewest, "seed {seed}: {moved}, not {fewest}");
    }
}

#[test]
fn departed_members_elections_spread_without_extra_moves() {
    for seed in 0..500 {
        let (mut rng, mut members, mut leaders) = random(seed);
        let (_, next) = plan(&members, &leaders);
        for (leader, next) in leaders.iter_mut().zip(next) {
            *leader = next.first().copied();
        }
        // Equal weights: with others the larger shares may change places.
        for weight in members.values_mut() {
            *weight = 1;
        }
        let (moves, next) = plan(&members, &leaders);
        for election in moves {
            leaders[election] = next[election].first().copied();
        }
        let (_, next) = plan(&members, &leaders);
        let Some(gone) = rng.member(&members).filter(|_| members.len() > 1) else { continue };
        for (leader, next) in leaders.iter_mut().zip(next).filter(|(leader, _)| **leader == Some(gone)) {
            *leader = next.first().copied();
        }
        members.remove(&gone);
        assert!(is_balanced(&members, &leaders), "seed {seed}: without {gone}, {leaders:?}");
    }
}

/// One member with what it believes.
struct SimulatedMember {
    id: MemberId,
    balancer: Balancer,
    seen: Vec<ObservedLeader>,
    members: Members,
}

struct BalanceSimulation {
    rng: TestRng,
    now: Duration,
    members: Members,
    leaders: Leaders,
    simulated_members: Vec<SimulatedMember>,
}

const ROUND: Duration = Duration::from_secs(1);
const WAIT_TIMEOUT: Duration = Duration::from_secs(3);

impl BalanceSimulation {
    fn new(seed: u64) -> Self {
        let mut rng = TestRng(seed);
        let members = rng.members(5);
        let elections = 1 + rng.below(30);
        let mut simulation = Self {
            rng,
            now: Duration::ZERO,
            members,
            leaders: vec![None; elections],
            simulated_members: Vec::new(),
        };
        simulation.simulated_members =
            simulation.members.keys().map(|&id| SimulatedMember::new(id, elections)).collect();
        simulation
    }

    /// Everybody learns something, then acts on it; `error_percent` of 100 things that they learn are not so.
    /// How many hand over.
    fn round(&mut self, error_percent: usize) -> usize {
        let mut moved = 0;
        let mut campaigners = vec![Vec::new(); self.leaders.len()];
        self.now += ROUND;

        for simulated in &mut self.simulated_members {
            simulated.refresh_view(&mut self.rng, error_percent, &self.members, &self.leaders);
            let SimulatedMember { id, balancer, seen, members } = simulated;
            for (election, order) in
                balancer.decide(self.now, WAIT_TIMEOUT, *id, members, seen).into_iter().enumerate()
            {
                let leader = &mut self.leaders[election];
                match order {
                    BalanceAction::HandOver if *leader == Some(*id) => {
                        *leader = None;
                        moved += 1;
                    }
                    BalanceAction::Campaign => campaigners[election].push(*id),
                    BalanceAction::HandOver | BalanceAction::Watch => {}
                }
            }
        }

        for (leader, campaigners) in self.leaders.iter_mut().zip(&campaigners) {
            *leader = leader.or_else(|| campaigners.get(self.rng.below(campaigners.len())).copied());
        }

        moved
    }

    fn rounds(&mut self, rounds: usize, error_percent: usize) -> usize {
        (0..rounds).map(|_| self.round(error_percent)).sum()
    }

    fn join(&mut self) -> MemberId {
        let id = 10_000 + self.now.as_secs();
        self.members.insert(id, 1);
        self.simulated_members.push(SimulatedMember::new(id, self.leaders.len()));
        id
    }

    fn crash(&mut self) {
        let Some(gone) = self.rng.member(&self.members) else { return };
        self.members.remove(&gone);
        self.simulated_members.retain(|simulated| simulated.id != gone);
        self.leaders.iter_mut().filter(|leader| **leader == Some(gone)).for_each(|leader| *leader = None);
    }
}

impl SimulatedMember {
    fn new(id: MemberId, elections: usize) -> Self {
        let seen = vec![ObservedLeader::Unclear; elections];
        Self { id, balancer: Balancer::new(elections), seen, members: Members::new() }
    }

    fn refresh_view(
        &mut self,
        rng: &mut TestRng,
        error_percent: usize,
        members: &Members,
        leaders: &Leaders,
    ) {
        if rng.below(100) >= error_percent {
            self.members.clone_from(members);
        } else if rng.below(2) == 0 {
            self.members = rng.members(5);
        }
        self.members.insert(self.id, members[&self.id]);
        for (seen, leader) in self.seen.iter_mut().zip(leaders) {
            let is_mine = *leader == Some(self.id);
            if is_mine || *seen == ObservedLeader::Led(self.id) || rng.below(100) >= error_percent {
                *seen = leader.map_or(ObservedLeader::Free, ObservedLeader::Led);
            } else if rng.below(2) == 0 {
                let another = rng.member(members).filter(|&another| another != self.id);
                *seen = another.map_or(ObservedLeader::Unclear, ObservedLeader::Led);
            }
        }
    }
}

#[test]
fn balance_converges_after_stale_views() {
    for seed in 0..60 {
        let mut simulation = BalanceSimulation::new(seed);
        simulation.rounds(20, 40);
        if simulation.members.len() > 1 {
            simulation.crash();
        }
        simulation.rounds(10, 40);
        simulation.join();
        simulation.rounds(10, 40);
        // What was taken from a member that seemed not to want it is kept for a while.
        simulation.rounds(200, 0);
        assert!(
            is_balanced(&simulation.members, &simulation.leaders),
            "seed {seed}: {:?}",
            simulation.leaders
        );
        assert_eq!(simulation.rounds(20, 0), 0, "seed {seed}: it does not rest");
    }
}

#[test]
fn member_join_causes_minimal_handovers_and_member_crash_causes_none() {
    for seed in 0..150 {
        let mut simulation = BalanceSimulation::new(seed);
        assert_eq!(simulation.rounds(10, 0), 0, "seed {seed}: nobody leads yet");
        simulation.members.values_mut().for_each(|weight| *weight = 1);
        simulation.rounds(10, 0);
        simulation.join();
        let fewest = fewest_moves(&simulation.members, &simulation.leaders);
        assert_eq!(simulation.rounds(10, 0), fewest, "seed {seed}");
        assert!(is_balanced(&simulation.members, &simulation.leaders), "seed {seed}");
        simulation.crash();
        assert_eq!(simulation.rounds(10, 0), 0, "seed {seed}");
        assert!(is_balanced(&simulation.members, &simulation.leaders), "seed {seed}");
    }
}

#[test]
fn handovers_to_member_that_never_campaigns_back_off() {
    let mut simulation = BalanceSimulation::new(0);
    simulation.leaders = vec![None; 10];
    simulation.members = Members::from([(1, 1)]);
    simulation.simulated_members = vec![SimulatedMember::new(1, simulation.leaders.len())];
    simulation.rounds(5, 0);
    // It says that it takes part, and never asks for anything.
    simulation.members.insert(2, 1);
    let moved = simulation.rounds(1000, 0);
    assert!(
        simulation.leaders.iter().filter(|leader| leader.is_none()).count() <= simulation.leaders.len() / 2
    );
    assert!(
        (1..=8 * simulation.leaders.len()).contains(&moved),
        "{moved} for {} elections",
        simulation.leaders.len()
    );
}

#[test]
fn free_election_is_adopted_although_members_keep_changing() {
    let grace_period = Duration::from_secs(10);
    let mut balancer = Balancer::new(1);
    let actions = [(0, 1), (6, 2), (10, 3)].map(|(second, newcomer)| {
        let members = Members::from([(newcomer, 1), (9, 1)]);
        balancer.decide(Duration::from_secs(second), grace_period, 9, &members, &[ObservedLeader::Free])[0]
    });
    assert_eq!(actions, [BalanceAction::Watch, BalanceAction::Watch, BalanceAction::Campaign]);
}
