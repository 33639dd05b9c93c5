//! Faults that aim at the holder of a single election, and at the instants of releasing and winning.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use quorate_proto::TrustServers;
use tokio::time::{sleep, timeout};

use super::{fault_period_remaining, random_fault_duration, wait_for_next_event};
use crate::faults::{Fault, RestartData};
use crate::network::{LinkFault, Links};
use crate::time::{NEVER, random_duration_ms};
use crate::world::World;

const CUTS: [LinkFault; 4] =
    [LinkFault::Partition, LinkFault::Reset, LinkFault::RequestsHeld, LinkFault::ResponsesHeld];
/// At the default TTL: from a little less than a holder tolerates, until well into its successor's term.
const OUTAGE_MS: Range<u64> = 5000..18_000;

struct FaultInjector {
    world: Arc<World>,
    rng: Rng,
    hosts: usize,
}

/// Hits one holder after the other, until the unrest is over.
pub(super) async fn inject_faults(world: Arc<World>, hosts: usize, has_commands: bool) {
    // Commands need healthy periods to be checked in.
    let rest_ms = if has_commands { 10_000..80_000 } else { 3000..14_000 };
    let mut injector = FaultInjector { rng: world.rng(), world: Arc::clone(&world), hosts };
    while wait_for_next_event(&world, &mut injector.rng, rest_ms.clone()).await {
        if let Some(holder) = injector.holder() {
            // The awaited instant may never come.
            let _ = timeout(fault_period_remaining(&world), injector.hit(holder)).await;
        }
    }
}

fn links_from(host: usize) -> Links {
    Links { host: Some(host), voter: None }
}

impl FaultInjector {
    fn holder(&self) -> Option<usize> {
        let history = self.world.history();
        let last = history.tenures.last()?;
        (history.while_alive(last.process, &last.span).end == NEVER).then_some(last.host)
    }

    async fn hit(&mut self, holder: usize) {
        // A majority that loses its data after a change is beyond the limits.
        let is_changing = !self.world.history().former_voters.is_empty();
        // So is a trusted server that goes back to older data.
        let is_trusted = self.world.history().trust != TrustServers::None;

        match self.rng.u8(..16) {
            0..4 => self.disable_host(holder).await,
            4 | 5 => {
                let delay = self.world.scaled(random_duration_ms(&mut self.rng, 128..1000));
                sleep(self.inject(Fault::Link(links_from(holder), LinkFault::Slow(delay)), 2000..6000)).await;
                self.disable_host(holder).await;
            }
            6 | 7 => {
                self.shut_down(holder);
                self.world.network.next_request(links_from(holder), "release").await;
                let cut = if self.rng.bool() { LinkFault::Reset } else { self.rng.choice(CUTS).unwrap() };
                self.inject(Fault::Link(links_from(holder), cut), 50..3000);
            }
            8 | 9 => {
                self.shut_down(holder);
                let winner = self.next_winner().await;
                self.disable_host(winner).await;
            }
            10 if !is_changing && !is_trusted => self.restore_backups(holder).await,
            _ => self.shut_down(holder),
        }
    }

    /// Returns for how long the fault lasts.
    fn inject(&mut self, fault: Fault, range_ms: Range<u64>) -> Duration {
        let duration = random_fault_duration(&self.world, &mut self.rng, range_ms);
        fault.inject(&self.world, duration);
        duration
    }

    fn shut_down(&self, host: usize) {
        Fault::Shutdown(host).inject(&self.world, Duration::ZERO);
    }

    /// Kills the host, stalls it, or cuts it off from all voters or from all but one.
    async fn disable_host(&mut self, host: usize) {
        let cut = self.rng.choice(CUTS).unwrap();
        let faults = match self.rng.u8(..6) {
            0 => vec![Fault::Kill(host)],
            1 => vec![Fault::Stall(host)],
            2 => {
                let all = 0..self.world.voters.len();
                let spared = self.rng.usize(all.clone());
                let fault = |voter| Fault::Link(Links { host: Some(host), voter: Some(voter) }, cut);
                all.filter(|&voter| voter != spared).map(fault).collect()
            }
            _ => vec![Fault::Link(links_from(host), cut)],
        };
        for fault in faults {
            self.inject(fault, OUTAGE_MS);
        }
        sleep(self.world.ttl() / 2).await;
    }

    /// Returns a host while its grant or its confirmation is on the way, or when its work begins.
    async fn next_winner(&mut self) -> usize {
        let asker = self.world.network.next_request(Links::ALL, "grant").await.host;
        match self.rng.u8(..3) {
            0 => asker,
            1 => self.world.network.next_request(Links::ALL, "confirm").await.host,
            _ => {
                self.world.work_begun.notified().await;
                self.holder().unwrap_or(asker)
            }
        }
    }

    /// All but the next holder lose power, and the voters come back with what they had before its term.
    async fn restore_backups(&mut self, former: usize) {
        self.shut_down(former);
        self.world.network.next_request(Links::ALL, "grant").await;
        self.world.voters.iter().for_each(|voter| voter.lock().unwrap().save());
        self.world.work_begun.notified().await;
        let Some(holder) = self.holder() else { return };
        self.inject(Fault::Link(links_from(holder), LinkFault::Partition), 500..OUTAGE_MS.end);
        for voter in 0..self.world.voters.len() {
            self.inject(Fault::VoterRestart(voter, RestartData::Older), 50..500);
        }
        for host in (0..self.hosts).filter(|&host| host != holder) {
            Fault::Kill(host).inject(&self.world, Duration::ZERO);
        }
        sleep(2 * self.world.ttl()).await;
    }
}
