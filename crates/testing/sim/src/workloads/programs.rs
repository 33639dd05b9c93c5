//! `quorate run` and `quorate exec` in one election, and a monitor that records what their HTTP routes show.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::Request;
use axum::response::Response;
use futures_util::FutureExt;
use quorate_agent::Endpoints;
use quorate_config::Readiness;
use quorate_host::clock;
use quorate_proto::{default_fence_margin, whole_ms};
use quorate_runtime::metrics::Metrics;
use quorate_runtime::{Resigner, WorkHandle};
use quorate_steering::{Directory, Mode, Preference};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::ballot_store::MemoryBallotStore;
use super::gate::{self, Run};
use super::rollouts::Behavior;
use super::scraper::{render, run_with_scraping};
use super::{NAME, TenureRecorder, WORK_INTERVAL, WaitRecorder, agent};
use crate::history::{Sample, Tenure};
use crate::oracles::STOP_GRACE;
use crate::process::Process;
use crate::time::{self, NEVER, random_duration_ms};

/// The routes whose 200 is a promise; under `exec`, readiness needs `forMs` for that. Each query is open for
/// `forMs`.
const PROMISING_ROUTES: [&str; 3] = ["/leaderz?", "/readyz?", "/readyz?role=leader&"];
/// What the manual promises without `forMs`, unless the stop grace is shorter.
const DEFAULT_PROMISE: Duration = Duration::from_secs(3);

/// What a client outside the work asks before its acts, which outlast a kill.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Client {
    /// There is no such client.
    None,
    /// The client asks `/verify`.
    Verify,
    /// The client asks `/leaderz` or readiness, as a worker in another container does.
    Gate,
}

/// How a program runs.
struct Setup {
    priority: u16,
    has_command: bool,
    client: Client,
    ballot_store: Option<MemoryBallotStore>,
}

/// `quorate exec` on a host. Its command needs a moment to get ready.
pub async fn exec(process: Arc<Process>, priority: u16, client: Client) {
    run_exec(process, Setup { priority, has_command: true, client, ballot_store: None }).await;
}

/// The same as process 1 of a container, in the only pod of its host.
pub async fn container(process: Arc<Process>, priority: u16, client: Client) {
    let ballot_store = Some(MemoryBallotStore::new(&process, process.identity()));
    run_exec(process, Setup { priority, has_command: true, client, ballot_store }).await;
}

async fn run_exec(process: Arc<Process>, setup: Setup) {
    let behavior = Behavior::ReadyAfter(random_duration_ms(&mut process.world.rng(), 1..2000));
    campaign(&process, setup, async |handle, resigner, run| {
        gate::run_command(&process, behavior, None, handle, resigner, run).await;
    })
    .await;
}

/// `quorate run`. Its worker asks before each act, so the lease may outlast a jeopardy, and nothing has to
/// stop. Each act lasts for the promised time. If it `verifies`, it also asks `/verify`.
pub async fn sidecar(process: Arc<Process>, priority: u16, verifies: bool) {
    let client = if verifies { Client::Verify } else { Client::Gate };
    let setup = Setup { priority, has_command: false, client, ballot_store: None };
    campaign(&process, setup, async |handle, _, mut run| {
        let holding = TenureRecorder::begin(&process, NAME, run.term);
        holding.record(|tenure| tenure.ready_at = Some(Duration::ZERO));
        let reason = loop {
            if let Some(claim) = handle.claim().filter(|claim| claim.term == run.term) {
                let now = clock::now().at;
                holding.record_work(claim.remaining(now), claim.is_before_soft_deadline(now));
            }
            if let Ok(reason) = timeout(WORK_INTERVAL, &mut run.stop).await {
                break reason.unwrap();
            }
        };
        holding.stop_after(reason, Duration::ZERO).await;
    })
    .await;
}

async fn campaign(process: &Arc<Process>, setup: Setup, work: impl AsyncFn(&WorkHandle, &Resigner, Run)) {
    let Setup { priority, has_command, client, ballot_store } = setup;
    process.world.history().priorities.insert(process.number, priority);
    let (node, _, settings) = agent::node(process);
    let metrics = Metrics::new(&settings.candidate_info, 1).unwrap();
    let directory = Directory::new(settings.candidate_info.clone(), Mode::One, metrics.metrics_sink());
    let preference = Preference { priority, failback: None };
    let set = node.join_set([NAME.to_owned()].into(), settings, preference, directory.clone()).unwrap();

    let waiting = WaitRecorder::new(process, NAME);
    let shutdown = process.shutdown.cancelled().map(|()| drop(waiting));

    let elections = directory.clone();
    let metrics = Arc::new(move || Ok(render(&metrics, &elections)));
    let routes =
        Endpoints::new(directory, metrics.clone(), Some(Readiness::Leader), None, CancellationToken::new())
            .with_sidecar(!has_command)
            .into_router();

    let campaigning = gate::campaign(set, has_command, ballot_store, work, shutdown);
    tokio::select! {
        biased;
        () = verify(process, routes.clone()), if client == Client::Verify => {}
        () = act_after_each_yes(process, routes.clone(), has_command), if !has_command || client == Client::Gate => {}
        () = run_with_scraping(process, || metrics().unwrap(), campaigning) => {}
        () = monitor(process, routes) => {}
    }
}

/// A worker that asks `/verify` before acts of different lengths.
async fn verify(process: &Process, routes: Router) {
    let world = &process.world;
    let mut rng = world.rng();
    loop {
        sleep(world.scaled(random_duration_ms(&mut rng, 200..2000))).await;
        let is_held = |tenure: &Tenure| tenure.process == process.number && tenure.span.end == NEVER;
        let Some(index) = world.history().tenures.iter().rposition(is_held) else { continue };
        let term = world.history().tenures[index].term;
        let for_ms = world.scaled(random_duration_ms(&mut rng, 100..3000)).as_millis();
        let asked = time::now();
        let request =
            Request::get(format!("/verify?term={term}&forMs={for_ms}")).body(Body::empty()).unwrap();
        let response = routes.clone().oneshot(request).await.unwrap();
        if let Some(validity) = response.headers().get("quorate-validity-ms") {
            let validity = Duration::from_millis(validity.to_str().unwrap().parse().unwrap());
            let kept_until = time::now() + validity + default_fence_margin(world.ttl());
            world.history().tenures[index].record_promised_act(asked + validity, kept_until);
        }
    }
}

/// A worker that the program cannot stop. It also asks while the leadership ends.
async fn act_after_each_yes(process: &Process, routes: Router, has_command: bool) {
    let world = &process.world;
    let mut rng = world.rng();
    let stop_grace = world.scaled(STOP_GRACE);
    loop {
        tokio::select! {
            () = sleep(world.scaled(random_duration_ms(&mut rng, 200..2000))) => {}
            () = world.critical_moments.notified() => {}
        }
        let route = rng.choice(PROMISING_ROUTES).unwrap();
        let (path, time) = if rng.bool() && (!has_command || route == "/leaderz?") {
            (route.to_owned(), stop_grace.min(DEFAULT_PROMISE))
        } else {
            let time = random_duration_ms(&mut rng, 1..whole_ms(stop_grace));
            (format!("{route}forMs={}", time.as_millis()), time)
        };

        let is_own = |tenure: &Tenure| tenure.process == process.number;
        let Some(index) = world.history().tenures.iter().rposition(is_own) else { continue };
        let response = get(&routes, &path);
        // The routes show a new term a moment before its tenure is recorded.
        let is_recorded = term_shown(&routes) == Some(world.history().tenures[index].term);
        if response.status().is_success() && is_recorded {
            assert_eq!(numeric_header(&response, "quorate-promise-ms"), Some(whole_ms(time)), "{path}");
            // The host's clock measures the time, and may be a little fast or slow.
            let [until, kept_until] = [0.995, 1.005].map(|rate| time::now() + time.mul_f64(rate));
            world.history().tenures[index].record_promised_act(until, kept_until);
        }
    }
}

/// Responds within this turn of the process.
fn get(routes: &Router, path: &str) -> Response {
    let request = Request::get(path).body(Body::empty()).unwrap();
    routes.clone().oneshot(request).now_or_never().unwrap().unwrap()
}

fn numeric_header(response: &Response, name: &str) -> Option<u64> {
    Some(response.headers().get(name)?.to_str().unwrap().parse().unwrap())
}

fn term_shown(routes: &Router) -> Option<u64> {
    numeric_header(&get(routes, "/leaderz?forMs=0"), "quorate-term")
}

/// Asks at random instants, and soon after any work has begun or has had to stop.
async fn monitor(process: &Process, routes: Router) {
    let world = &process.world;
    let mut rng = world.rng();
    loop {
        tokio::select! {
            () = sleep(world.scaled(random_duration_ms(&mut rng, 500..8000))) => {}
            () = world.work_begun.notified() => {}
            () = world.critical_moments.notified() => {}
        }
        sleep(random_duration_ms(&mut rng, 1..100)).await;
        if let Some(sample) = sample(process, &routes) {
            world.history().samples.push(sample);
        }
    }
}

/// All responses are from one turn of the process. `None` once it has left the election.
fn sample(process: &Process, routes: &Router) -> Option<Sample> {
    let get = |path| get(routes, path);
    let leaderz = get("/leaderz?forMs=0");
    let number = |name| numeric_header(&leaderz, name);
    let validity = Duration::from_millis(number("quorate-validity-ms")?);

    let metrics = to_bytes(get("/metrics").into_body(), usize::MAX).now_or_never().unwrap().unwrap();
    let gauge = |name| -> usize {
        let line = str::from_utf8(&metrics).unwrap().lines().find(|line| line.starts_with(name));
        line.unwrap().rsplit(' ').next().unwrap().parse().unwrap()
    };

    Some(Sample {
        at: time::now(),
        process: process.number,
        host: process.host.number,
        term: number("quorate-term"),
        validity,
        is_leaderz_ok: leaderz.status().is_success(),
        is_ready: ["/readyz?forMs=0", "/readyz?role=leader&forMs=0"]
            .map(|path| get(path).status().is_success()),
        is_leader_metric: gauge("quorate_is_leader{") == 1,
        voters_held: gauge("quorate_voters_held{"),
    })
}
