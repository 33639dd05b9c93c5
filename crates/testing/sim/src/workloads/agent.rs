//! `quorate agent` and its clients. They call its routes without a socket, and stall and die with it.

mod client;

use std::sync::Arc;

use axum::Router;
use quorate_host::clock;
use quorate_leases::{LeaseContext, LeaseLimits};
use quorate_proto::Mutation;
use quorate_redis::Voter;
use quorate_runtime::admission::Admission;
use quorate_runtime::metrics::Metrics;
use quorate_runtime::{DriverHandle, ElectionSettings};
use quorate_steering::{Directory, Mode, Node, Preference};
use tokio::time::{sleep, timeout};

pub use self::client::{Client, Ending, Granted};
use super::config;
use crate::process::Process;
use crate::time::{NEVER, random_duration_ms};

/// What the program builds from its configuration.
#[must_use]
pub fn node(process: &Process) -> (Node, Arc<[Voter]>, ElectionSettings) {
    let config = config(process);
    let settings = quorate_api::from_config::settings(&config, ([127, 0, 0, 1], 0).into());
    let voters: Arc<[_]> = config.voters.into_iter().map(Voter::new).collect();
    let lists = Arc::clone(&settings.candidate_info.voters);
    (Node::new(&voters, lists, &config.key_prefix, Admission::default()), voters, settings)
}

/// Starts an agent. Returns its routes, and what ends when it has released all leases after the shutdown.
pub fn start(process: &Process, planted: Mutation) -> (Router, impl Future<Output = ()> + use<>) {
    process.world.history().has_agents = true;
    let (node, voters, settings) = node(process);
    let info = settings.candidate_info.clone();
    let mut metrics = Metrics::new(&info, 1).unwrap();
    quorate_leases::start(LeaseContext {
        node,
        voters,
        key_prefix: quorate_redis::DEFAULT_KEY_PREFIX.to_owned(),
        settings,
        preference: Preference::default(),
        directory: Directory::new(info.clone(), Mode::Set { weight: None }, metrics.metrics_sink()),
        metrics: metrics.register_leases(DriverHandle::new(info, clock::now()).for_reading()).unwrap(),
        limits: LeaseLimits { leases: 100, waiting: 100 },
        shutdown: process.shutdown.clone(),
        planted,
    })
}

/// An agent with two clients, which take a lock or campaign.
pub async fn agent(process: Arc<Process>, takes_locks: bool) {
    let (routes, released) = start(&process, Mutation::none());
    let client = Client { process: &process, routes, takes_locks, planted: Mutation::none() };
    tokio::join!(acquire_repeatedly(&client), acquire_repeatedly(&client));
    released.await;
}

async fn acquire_repeatedly(client: &Client<'_>) {
    let mut rng = client.process.world.rng();
    while !client.process.shutdown.is_cancelled() {
        let cancel_after = if rng.u8(..4) == 0 { random_duration_ms(&mut rng, 1..3000) } else { NEVER };
        if let Ok(Some(lease)) = timeout(cancel_after, client.take()).await {
            let is_silent = rng.u8(..8) == 0 && !client.process.world.history().has_brief_holds;
            let ending = if is_silent { Ending::Silence } else { Ending::Delete };
            let hold_ms = client.process.world.history().hold_ms();
            client.hold(&lease, random_duration_ms(&mut rng, hold_ms), ending).await;
        }
        sleep(random_duration_ms(&mut rng, 1..5000)).await;
    }
}
