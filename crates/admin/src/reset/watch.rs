//! Watches that nothing changes, for as long as an unseen leader may believe that it leads.

use std::io::{IsTerminal, Write};
use std::time::Duration;

use super::plan::{Plan, ResetRefusal};
use super::survey::{ResetClient, Surveyed};
use super::text;

/// How long a voter that was read before may be silent at the end of the watch, in request timeouts.
const TIMEOUTS_OF_PATIENCE: u32 = 4;

/// Returns when every voter that was read for the plan has shown the same data for the plan's wait, beginning with
/// `first`.
///
/// # Errors
///
/// If a voter shows other data, or does not respond any more.
pub(super) async fn stays_unchanged(
    client: &ResetClient,
    plan: &Plan,
    first: &[Surveyed],
) -> Result<(), ResetRefusal> {
    let mut progress = Progress::new();
    let begun: Vec<_> = first.iter().filter(|surveyed| surveyed.result.is_ok()).collect();
    let mut waiting = begun.clone();
    let mut took = Duration::ZERO;
    loop {
        let now = quorate_host::clock::now().at;
        let still: Vec<Duration> =
            waiting.iter().map(|surveyed| now.observer_elapsed(surveyed.received)).collect();
        let shortest = still.iter().min().copied().unwrap_or_default();
        progress.show(plan.wait.saturating_sub(shortest));
        // At the end the pause is shorter, so that the last poll is not late.
        let pause = client.interval().max(took).min(plan.wait.saturating_sub(shortest)).max(MOMENT);
        tokio::time::sleep(pause).await;
        let asked = quorate_host::clock::now().at;
        let surveys = client.survey().await;
        // The next pause is at least as long, so that large memories are not read all the time.
        took = quorate_host::clock::now().at.observer_elapsed(asked);
        for before in &begun {
            let Some(now) = surveys.iter().find(|surveyed| surveyed.name == before.name) else { continue };
            if let (Ok(before), Ok(survey)) = (&before.result, &now.result)
                && before.stamp() != survey.stamp()
            {
                progress.end();
                return Err(ResetRefusal::Unsafe(text::changed(&now.name, before, survey)));
            }
        }
        waiting.retain(|before| {
            let stood = surveys.iter().find(|surveyed| surveyed.name == before.name).is_some_and(|now| {
                now.result.is_ok() && now.sent.observer_elapsed(before.received) >= plan.wait
            });
            !stood
        });
        if waiting.is_empty() {
            progress.end();
            return Ok(());
        }
        let longest = plan.wait + client.timeout() * TIMEOUTS_OF_PATIENCE;
        if let Some(silent) = waiting
            .iter()
            .find(|before| quorate_host::clock::now().at.observer_elapsed(before.received) >= longest)
        {
            progress.end();
            return Err(ResetRefusal::Unsafe(text::fell_silent(&silent.name)));
        }
    }
}

/// The shortest pause, so that the end of the wait is no busy loop.
const MOMENT: Duration = Duration::from_millis(2);

/// A line that counts down on a terminal, and one line elsewhere.
struct Progress {
    is_terminal: bool,
    is_printed: bool,
}

impl Progress {
    fn new() -> Self {
        Self { is_terminal: std::io::stderr().is_terminal(), is_printed: false }
    }

    fn show(&mut self, left: Duration) {
        let mut err = std::io::stderr().lock();
        let seconds = left.as_millis().div_ceil(100);
        // If it fails, there is no other place to report it.
        let _ = if self.is_terminal {
            write!(err, "\rwatching that nothing changes: {}.{} s left \x1b[K", seconds / 10, seconds % 10)
        } else if self.is_printed {
            Ok(())
        } else {
            writeln!(err, "watching that nothing changes for {}.{} s", seconds / 10, seconds % 10)
        };
        self.is_printed = true;
    }

    fn end(&self) {
        if self.is_terminal {
            // As above.
            let _ = write!(std::io::stderr().lock(), "\r\x1b[K");
        }
    }
}
