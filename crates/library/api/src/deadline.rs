//! Waits for an instant at which a validity ends.
//!
//! tokio's timers stop while the host is suspended, and a lease does not. So an alarm on the boot clock wakes the task,
//! too. The host's clocks decide, whichever timer woke it.

use std::future::pending;
use std::time::Duration;

use quorate_host::alarm::Alarm;
use quorate_host::clock;
use quorate_proto::Moment;
use tokio::runtime::Handle;

/// The shortest sleep between two readings of the host's clocks. tokio's clock may be ahead of them.
const MIN_SLEEP: Duration = Duration::from_millis(1);

/// Returns when the first clock has reached this instant. The alarm is on `runtime`, which must have I/O enabled; the
/// timer of the caller's runtime serves if that one is blocked or gone.
pub(super) async fn pass(until: Moment, runtime: &Handle) {
    let mut alarm = {
        let _inside = runtime.enter();
        Alarm::new().ok()
    };
    loop {
        let now = clock::now().at;
        if !now.is_before(until) {
            return;
        }
        let rung = async {
            let Some(alarm) = &mut alarm else { return pending().await };
            if alarm.wait(until, now).await.is_err() {
                pending::<()>().await;
            }
        };
        let _ = tokio::time::timeout(until.observer_elapsed(now).max(MIN_SLEEP), rung).await;
    }
}
