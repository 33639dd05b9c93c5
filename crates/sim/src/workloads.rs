//! Programs as people write them, on the public API. They record what they see.

pub mod elections;
pub mod locks;
pub mod operator;

use std::sync::Arc;
use std::time::Duration;

use quorate_library::{Leadership, Voters};
use quorate_proto::EndReason;
use tokio::time::sleep;
use tracing::info;

use crate::history::{Tenure, Wait};
use crate::process::Process;
use crate::time::{self, NEVER, draw_ms};

/// Of the election or the lock, and the first of a set.
pub const NAME: &str = "orders";
/// How often work acts.
const ACT_INTERVAL: Duration = Duration::from_millis(250);

/// Records that a process wants a name, until it is dropped.
struct Waiting {
    process: Arc<Process>,
    index: usize,
}

impl Waiting {
    fn new(process: &Arc<Process>, name: &str) -> Self {
        let waits = &mut process.world.history().waits;
        waits.push(Wait { name: name.to_owned(), process: process.number, span: time::now()..NEVER });
        Self { process: Arc::clone(process), index: waits.len() - 1 }
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.process.world.history().waits[self.index].span.end = time::now();
    }
}

fn connect(process: &Process) -> Voters {
    Voters::new(process.world.urls()).unwrap()
}

/// Works for so long, or until the lease or the process has to end. The caller releases the lease.
async fn work(process: &Process, leadership: &Leadership, lasts: Duration) {
    let world = &process.world;
    let index = world.history().tenures.len();
    info!(
        name = leadership.election(),
        term = leadership.term(),
        "work begins in process {}",
        process.number
    );
    world.history().tenures.push(Tenure {
        name: leadership.election().to_owned(),
        term: leadership.term(),
        host: process.host.number,
        span: time::now()..NEVER,
        loss: None,
        process: process.number,
        promised_until: time::now(),
        last_act: None,
    });
    let act = || {
        let tenure = &mut world.history().tenures[index];
        if let Some(left) = Some(leadership.remaining()).filter(|left| !left.is_zero()) {
            tenure.promised_until = tenure.promised_until.max(time::now() + left);
        }
        if leadership.may_work() {
            tenure.last_act = Some(time::now());
        }
    };
    let acting = async {
        loop {
            act();
            sleep(ACT_INTERVAL).await;
        }
    };
    let reason = tokio::select! {
        biased;
        never = acting => never,
        reason = leadership.wait() => reason,
        () = sleep(lasts) => EndReason::Resigned,
        () = process.shutdown.cancelled() => EndReason::Resigned,
    };
    world.history().tenures[index].loss = (reason != EndReason::Resigned).then_some((time::now(), reason));
    world.turning_points.notify_waiters();
    sleep(draw_ms(&mut world.rng(), 1..200)).await;
    info!(name = leadership.election(), ?reason, "work ends in process {}", process.number);
    world.history().tenures[index].span.end = time::now();
}
