//! An operator changes the voters while the faults go on: gives hosts both lists one by one, forgets some of
//! them, runs the command on two more hosts, gives hosts the present list alone, turns retired voters off,
//! and may change back.
//!
//! The limits of a change, and its end after the faults, are in `change_limits`.

use std::time::Duration;

use quorate_proto::{ChangeObstacle, ChangeSettings, ChangeStep, Cooldown, Event, ListStage, nanos};

use super::change_plan::{ChangeKind, ChangePlan, Progress};
use super::{Electorate, Fault, Limit, RATE_BOUND_PPM, Scenario, Simulation, SimulationEvent, Trace};
use crate::client::Client;
use crate::command::Command;
use crate::configuration::Configuration;
use crate::coverage::Reached;
use crate::host::Host;
use crate::invariants::Invariant;
use crate::rng::Rng;

/// How many hosts run the command.
const COMMANDS: usize = 2;

/// The operator's work.
pub(super) struct Change {
    pub(super) kind: ChangeKind,
    pub(super) plans: Vec<ChangePlan>,
    /// The plan that is being carried out.
    pub(super) plan: usize,
    /// The hosts from this one on run the command.
    pub(super) candidates: usize,
    /// The electorate with which each host's next process starts.
    pub(super) configured: Vec<usize>,
    /// The hosts that have yet to get another one.
    to_restart: Vec<(usize, usize)>,
    phase: Phase,
    /// Nothing goes wrong, and the operator makes no mistake.
    is_calm: bool,
    /// Until when no leadership may end.
    keeps_terms_until_ns: u64,
    /// The longest wait of a command since the faults ended.
    pub(super) wait_ns: u64,
    /// The same for new voters to come of age. Candidates count a long time in steps of a quarter of it.
    pub(super) aging_ns: u64,
    /// Whether a command has ended since then.
    pub(super) has_ended: bool,
    pub(super) rng: Rng,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    NotBegun,
    GivingBothLists,
    RunningCommands,
    RemovingFormer,
    Over,
}

/// The electorate with both lists of a plan. The next one has its present list alone.
pub(super) fn both_lists(plan: usize) -> usize {
    2 + 2 * plan
}

impl Change {
    /// Adds the hosts for the command, and the electorates of the change.
    pub(super) fn random(
        setting: &Scenario,
        hosts: &mut Vec<Host>,
        electorates: &mut Vec<Electorate>,
    ) -> Option<Self> {
        let kind = setting.change.or(setting.fault.change())?;
        let mut rng = Rng::of_seed(setting.seed.wrapping_mul(0xe703_7ed1_a0b4_28db) ^ kind as u64);
        let mut plans = kind.plans(&mut rng);
        let candidates = hosts.len();
        if matches!(setting.fault, Fault::Beyond(_)) {
            plans.truncate(1);
        }

        electorates[0] = Electorate::of(Configuration::of(plans[0].lists.former));
        let lists = plans.iter().flat_map(|plan| [plan.lists, Configuration::of(plan.lists.present)]);
        electorates.extend(lists.map(Electorate::of));

        for _ in 0..COMMANDS {
            hosts.push(Host { is_retired: true, ..Host::random(&mut rng, hosts[0].ttl, RATE_BOUND_PPM) });
        }

        Some(Self {
            kind,
            plans,
            plan: 0,
            candidates,
            configured: vec![0; hosts.len()],
            to_restart: Vec::new(),
            phase: Phase::NotBegun,
            is_calm: setting.fault != Fault::Mixed,
            keeps_terms_until_ns: 0,
            wait_ns: 0,
            aging_ns: 0,
            has_ended: false,
            rng,
        })
    }

    /// The plan that the operator of this host follows.
    fn plan_of(&self, host: usize) -> usize {
        if self.kind == ChangeKind::Rivals && !self.is_calm { host % 2 } else { self.plan }
    }

    /// Picks the hosts that get another configuration, and their order. The first ones are never forgotten.
    fn restart_all(&mut self, electorate: impl Fn(&Self, usize) -> usize) {
        for host in 0..self.candidates {
            if host < 2 || self.is_calm || self.rng.happens(700) {
                let place = self.rng.index(self.to_restart.len() + 1);
                self.to_restart.insert(place, (host, electorate(self, host)));
            }
        }
    }
}

impl Simulation {
    /// Lets the faults fit a change: strangers and voters that die have their place in its plan.
    pub(super) fn adapt_faults_to_change(&mut self) {
        let Some(change) = &mut self.change else { return };
        self.fault_rates.faults.retain(|fault| !fault.has_another_list());
        (self.fault_rates.dying, self.ends_with_tries, self.faults_end_ns) = (0, false, super::FAULTS_NS);
        for command in &mut self.hosts[change.candidates..] {
            (command.tries, command.is_short_lived) = (None, false);
        }
        // The first server may be an old primary, which cannot be kept from losing the mark.
        self.pair.take_if(|_| change.plans.iter().any(|plan| plan.keeper == 0));
        let begins_ns = change.rng.below(4 * self.base_ttl_ns);
        for server in change.plans[0].gone.iter().filter(|_| change.rng.happens(500)) {
            self.event_queue.add(begins_ns, SimulationEvent::Dies { server });
        }
        if self.scenario.fault == Fault::Beyond(Limit::PresentListEarly) {
            return self.give_present_list_early();
        }
        self.event_queue.add(begins_ns, SimulationEvent::Operates);
    }

    /// The operator's next step.
    pub(super) fn operate(&mut self) {
        let (Some(change), None) = (&mut self.change, self.healed_ns) else { return };
        let next_ns = self.now_ns + change.rng.log_uniform(self.base_ttl_ns / 100, self.base_ttl_ns);
        self.event_queue.add(next_ns, SimulationEvent::Operates);

        let is_led = self.hosts.iter().any(|host| host.believes(self.now_ns).is_some());
        let ignores_obstacles = !change.is_calm && change.rng.happens(100);
        let done = change.plans.iter().rposition(|plan| plan.progress == Progress::Done);

        match change.phase {
            Phase::NotBegun => {
                change.restart_all(|change, host| both_lists(change.plan_of(host)));
                change.phase = Phase::GivingBothLists;
            }
            Phase::GivingBothLists
                if ignores_obstacles || change.to_restart.is_empty() && (is_led || !change.is_calm) =>
            {
                self.start_commands();
            }
            Phase::RunningCommands
                if done >= Some(change.plan) && self.now_ns > change.keeps_terms_until_ns =>
            {
                (change.plan, change.phase) = (done.unwrap_or_default(), Phase::RemovingFormer);
                change.to_restart.clear();
                change.restart_all(|change, _| both_lists(change.plan) + 1);
                if !change.is_calm && change.rng.happens(300) {
                    self.use_retired_again();
                } else {
                    self.turn_retired_off();
                }
            }
            Phase::RemovingFormer if change.to_restart.is_empty() => self.change_back(),
            _ => self.restart_next(),
        }
    }

    fn restart_next(&mut self) {
        let Some(change) = &mut self.change else { return };
        let Some((host, electorate)) = change.to_restart.pop() else { return };
        if self.scenario.fault.forgets_host(host) {
            return;
        }
        change.configured[host] = electorate;
        let ends_ns = self.now_ns + change.rng.below(self.base_ttl_ns / 4);
        self.notify_if_awake(host, Event::Resign { cooldown: Cooldown::Indefinite });
        if self.change.as_ref().is_some_and(|change| change.is_calm) {
            // At once, so that the command does not begin next to a leader with one list.
            self.hosts[host].work_running = false;
            self.send_event(host, Event::WorkStopped);
            self.crash(host, 0);
        } else {
            self.event_queue.add(ends_ns, SimulationEvent::Ends { host, life: self.hosts[host].life });
        }
    }

    fn start_commands(&mut self) {
        let Some(change) = &mut self.change else { return };
        change.phase = Phase::RunningCommands;
        if change.is_calm && !matches!(self.scenario.fault, Fault::Beyond(_)) {
            change.keeps_terms_until_ns = u64::MAX;
        }
        for host in change.candidates..self.hosts.len() {
            change.configured[host] = both_lists(change.plan_of(host));
            self.hosts[host].is_retired = false;
            let start_ns = self.now_ns + change.rng.log_uniform(1000, self.base_ttl_ns);
            self.event_queue.add(start_ns, SimulationEvent::Starts { host });
        }
    }

    fn turn_retired_off(&mut self) {
        let Some(change) = &mut self.change else { return };
        let lists = change.plans[change.plan].lists;
        if !matches!(self.scenario.fault, Fault::Beyond(_)) && change.rng.happens(500) {
            lists
                .former
                .without(lists.present)
                .iter()
                .for_each(|server| self.servers[server].down_until_ns = u64::MAX);
        }
    }

    /// The retired voters restart empty. One host is back with only their list, and another one starts with
    /// both lists and reaches no other voter.
    fn use_retired_again(&mut self) {
        let Some(change) = &mut self.change else { return };
        if change.plan > 0 || change.candidates < 3 {
            return;
        }
        let lists = change.plans[0].lists;
        let late = 1;
        let forgotten = 2;
        change.to_restart.retain(|(host, _)| ![late, forgotten].contains(host));
        (change.configured[late], change.configured[forgotten]) = (both_lists(0), 0);
        for server in lists.former.without(lists.present).iter() {
            self.servers[server].memory.flush();
            self.servers[server].restart(&mut change.rng, self.now_ns);
        }
        self.isolate(late, lists.present.iter());
        self.crash(late, 0);
        self.crash(forgotten, 0);
    }

    /// Starts the retired voters again, empty, if there is a way back.
    fn change_back(&mut self) {
        let Some(change) = &mut self.change else { return };
        if change.kind == ChangeKind::Rivals || change.plan + 1 == change.plans.len() {
            change.phase = Phase::Over;
            return;
        }
        (change.plan, change.phase) = (change.plan + 1, Phase::NotBegun);
        for command in &mut self.hosts[change.candidates..] {
            command.die();
            command.is_retired = true;
        }
        let lists = change.plans[change.plan].lists;
        for server in lists.present.without(lists.former).iter() {
            let server = &mut self.servers[server];
            server.memory.flush();
            server.restart(&mut change.rng, self.now_ns);
            server.down_until_ns = 0;
        }
    }

    /// Gives a starting process its configuration. Returns the command, if the host is one for it.
    pub(super) fn configure(&mut self, host: usize) -> Option<Client> {
        let change = self.change.as_mut()?;
        let starting = &mut self.hosts[host];
        let electorate = change.configured[host];
        starting.electorate = electorate;
        if host < change.candidates {
            return None;
        }

        let ChangePlan { lists, gone, .. } = change.plans[(electorate - both_lists(0)) / 2];
        let settings = ChangeSettings {
            voters: lists.list(),
            gone: lists.voters(gone),
            first: lists.former.without(gone).iter().find_map(|server| lists.voter(server))?,
            // Its own ttl need not be that of any election.
            ttl: Duration::from_secs(1),
            max_ttl: None,
            planted: self.scenario.planted,
        };

        if self.healed_ns.is_none() && change.rng.happens(600) {
            let ends_ns =
                self.now_ns + change.rng.log_uniform(self.fault_rates.usual_ns, 2 * self.base_ttl_ns);
            self.event_queue.add(ends_ns, SimulationEvent::Ends { host, life: starting.life });
        }

        let ignores_obstacles = !change.is_calm && change.rng.happens(300);
        Some(Client::of_command(Command::new(settings, ignores_obstacles, change.rng.fork()), lists))
    }

    /// Records how far a command has come, or that a leader has met another list. `before` is the stage of
    /// its lists before the event.
    pub(super) fn watch_change(&mut self, host: usize, client: &Client, before: Option<ListStage>) {
        let Some(change) = &mut self.change else { return };
        let Some(command) = client.command() else {
            if client.stage() != before && self.hosts[host].believes(self.now_ns).is_some() {
                self.coverage.note(Reached::LeaderFollowed);
            }
            return;
        };

        let number = (self.hosts[host].electorate - both_lists(0)) / 2;
        let plan = &mut change.plans[number];
        let step = command.change().step();
        let progress = match step {
            ChangeStep::Looking | ChangeStep::MarkingFirst | ChangeStep::Marking => Progress::NotMarked,
            ChangeStep::Raising => Progress::Marked,
            ChangeStep::Waiting { .. } | ChangeStep::Finishing => Progress::Raised,
            ChangeStep::Done => Progress::Done,
        };

        match step {
            _ if self.healed_ns.is_none() => {}
            ChangeStep::Waiting { wait, .. } => change.wait_ns = change.wait_ns.max(nanos(wait)),
            ChangeStep::Done => change.has_ended = true,
            ChangeStep::Looking => {
                for (_, obstacle) in command.change().obstacles() {
                    if let ChangeObstacle::DataTooRecent(wait) = obstacle {
                        change.aging_ns = change.aging_ns.max(nanos(wait));
                    }
                }
            }
            _ => {}
        }

        if progress <= plan.progress {
            return;
        }
        plan.progress = progress;
        if progress == Progress::Done {
            change.keeps_terms_until_ns = change.keeps_terms_until_ns.min(self.now_ns + 3 * self.base_ttl_ns);
            if self.healed_ns.is_none() {
                self.coverage.note(if plan.number > 2 { Reached::ChangedBack } else { Reached::Changed });
            }
        }
        self.note(Trace::Changes, || format!("c{host} CHANGE {number}: {progress:?}, {step:?}"));
    }

    /// Counts which lists a new leader has.
    pub(super) fn count_lists(&mut self, host: usize, stage: Option<ListStage>) {
        let Some(change) = &self.change else { return };
        if stage == Some(ListStage::Both) {
            self.coverage.note(Reached::ElectedByBothLists);
        } else if self.hosts[host].electorate == 0 && change.phase == Phase::RunningCommands {
            self.coverage.note(Reached::ElectedWithFormerList);
        }
    }

    /// Called when a leadership ends.
    pub(super) fn check_term_is_kept(&mut self, host: usize) {
        if self.change.as_ref().is_some_and(|change| self.now_ns < change.keeps_terms_until_ns)
            && self.healed_ns.is_none()
        {
            self.report_violation(Invariant::TermKept, || format!("c{host} lost its term in a change"));
        }
    }
}
