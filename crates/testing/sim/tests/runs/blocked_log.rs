//! The program's subscriber may block on any log line, for any time.

use std::fmt::Debug;
use std::sync::Mutex;

use quorate_host::clock;
use quorate_proto::EndReason;
use quorate_runtime::{ElectionHandle, MetricEvent, NoWork};
use tracing::field::Field;
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Event};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::{Layer, Registry};

use super::driver::Candidate;
use super::*;

type Leader = (Arc<Process>, ElectionHandle);

/// Blocks on the next line about a renewal at the voter `b`, until this leadership has ended.
#[derive(Clone, Default)]
struct BlockingLog(Arc<Mutex<Option<Leader>>>);

impl Layer<Registry> for BlockingLog {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, Registry>) {
        let mut fields = Vec::new();
        event.record(&mut |field: &Field, value: &dyn Debug| fields.push(format!("{field}={value:?}")));
        let wanted = [r#"voter="b""#, r#"operation="confirm""#, "message=request ended"];
        if wanted.iter().all(|one| fields.iter().any(|field| field == one))
            && let Some((process, leader)) = self.0.lock().unwrap().take()
        {
            process.block_for(leader.until().unwrap().leader_elapsed(clock::now().at) + 100 * MS);
        }
    }
}

#[test]
fn leadership_expired_during_blocked_log_stays_ended() {
    // While there is only one subscriber, tracing lets the threads of other tests disable a line for all.
    let _second = Dispatch::new(NoSubscriber::new());
    let log = BlockingLog::default();
    let _default = tracing::subscriber::set_default(Registry::default().with(log.clone()));
    run_program(async move |process| {
        // So the response of `b` completes each quorum.
        break_links(&process.world, links(None, 1), LinkFault::Slow(10 * MS), NEVER);
        break_links(&process.world, links(None, 2), LinkFault::Reset, NEVER);
        let candidate = Candidate::start(&process, "x", NoWork);
        let term = candidate.elected().await;
        sleep(3 * SECOND).await;
        *log.0.lock().unwrap() = Some((process, candidate.handle.clone()));
        sleep(3 * SECOND).await;
        assert_ne!(candidate.handle.term(clock::now().at), Some(term));
        assert!(candidate.metrics.has(|event| *event == MetricEvent::Ended(EndReason::Lapsed)));
    });
}
