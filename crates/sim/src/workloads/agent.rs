//! `quorate agent` and its clients. They call its routes without a socket, and stall and die with it.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::Request;
use quorate_host::clock;
use quorate_leases::{LeaseContext, LeaseLimits};
use quorate_proto::{EndReason, Moment};
use quorate_redis::Voter;
use quorate_runtime::admission::Admission;
use quorate_runtime::metrics::Metrics;
use quorate_runtime::{Directory, ElectionHandle, ElectionSettings, Mode, Node, Preference};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};
use tower::ServiceExt;

use super::{Holding, NAME, Waiting, config};
use crate::process::Process;
use crate::time::{self, NEVER, draw_ms};

/// What the program builds from its configuration.
#[must_use]
pub fn node(process: &Process) -> (Node, Arc<[Voter]>, ElectionSettings) {
    let config = config(process);
    let settings = quorate_agent::settings(&config, ([127, 0, 0, 1], 0).into());
    let voters: Arc<[_]> = config.voters.into_iter().map(Voter::new).collect();
    let lists = Arc::clone(&settings.candidate_info.voters);
    (Node::new(&voters, lists, &config.key_prefix, Admission::default()), voters, settings)
}

/// An agent with two clients, which take a lock or campaign.
pub async fn agent(process: Arc<Process>, takes_locks: bool) {
    let (node, voters, settings) = node(&process);
    let info = settings.candidate_info.clone();
    let mut metrics = Metrics::new(&info, 1).unwrap();
    let (routes, released) = quorate_leases::start(LeaseContext {
        node,
        voters,
        key_prefix: quorate_redis::DEFAULT_KEY_PREFIX.to_owned(),
        settings,
        preference: Preference::default(),
        directory: Directory::new(info.clone(), Mode::Set { weight: None }, metrics.metrics_sink()),
        metrics: metrics.register_leases(ElectionHandle::new(info, clock::now())).unwrap(),
        limits: LeaseLimits { leases: 100, waiting: 100 },
        shutdown: process.shutdown.clone(),
    });
    let wanted = json!({ "name": NAME, "waitMs": takes_locks.then_some(600_000) });
    tokio::join!(client(&process, &routes, &wanted), client(&process, &routes, &wanted));
    released.await;
}

async fn client(process: &Arc<Process>, routes: &Router, wanted: &Value) {
    let mut rng = process.world.rng();
    while !process.shutdown.is_cancelled() {
        let cancel_after = if rng.u8(..4) == 0 { draw_ms(&mut rng, 1..3000) } else { NEVER };
        let waiting = Waiting::new(process, NAME);
        let taken = timeout(cancel_after, call(routes, "POST", "/leases", wanted)).await;
        drop(waiting);
        if let Ok(Some(lease)) = taken {
            hold(process, routes, &lease).await;
        }
        sleep(draw_ms(&mut rng, 1..5000)).await;
    }
}

/// In the end a client deletes its lease. Or it loses touch with the agent, and works for all the time that was promised.
async fn hold(process: &Process, routes: &Router, lease: &Value) {
    let mut rng = process.world.rng();
    let path = format!("/leases/{}", lease["id"].as_str().unwrap());
    let holding = Holding::begin(process, NAME, lease["term"].as_u64().unwrap());
    let done = time::now() + draw_ms(&mut rng, 10..15_000);
    let mut wait_ms = 0;
    let reason = loop {
        let sent = clock::now().at;
        let Some(times) = call(routes, "POST", &format!("{path}/keep"), &json!({ "waitMs": wait_ms })).await
        else {
            break EndReason::Lost;
        };
        let may_work = !left(sent, &times["stopInMs"]).is_zero();
        holding.act(left(sent, &times["endsInMs"]), may_work);
        match times["reason"].as_str() {
            Some("shutdown" | "resigned") => break EndReason::Resigned,
            _ if !may_work => break EndReason::Lapsed,
            _ if time::now() < done => wait_ms = 1000,
            _ if rng.u8(..8) > 0 => break EndReason::Resigned,
            _ => {
                sleep(left(sent, &times["endsInMs"])).await;
                return holding.stop(EndReason::Resigned).await;
            }
        }
    };
    holding.stop(reason).await;
    call(routes, "DELETE", &path, &json!({})).await;
}

/// The times of a response count from when its request was sent.
fn left(sent: Moment, ms: &Value) -> Duration {
    sent.plus(Duration::from_millis(ms.as_u64().unwrap())).observer_elapsed(clock::now().at)
}

/// The body of a success.
async fn call(routes: &Router, method: &str, path: &str, body: &Value) -> Option<Value> {
    let request = Request::builder().method(method).uri(path).header("content-type", "application/json");
    let response = routes.clone().oneshot(request.body(Body::from(body.to_string())).unwrap()).await.unwrap();
    let is_success = response.status().is_success();
    let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    serde_json::from_slice(&body).ok().filter(|_| is_success)
}
