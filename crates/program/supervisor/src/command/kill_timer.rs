//! The *kill timer*: a kernel timer on `CLOCK_BOOTTIME` that kills this process if it is suspended while its
//! lease runs out.
//!
//! Promise: unless the timer is moved or stopped before, the kernel kills this process halfway between the
//! hard deadline and the end of the lease, even while it is stopped or frozen by cgroup v2. PID 1 of a PID
//! namespace is not killed, and with a cgroup v1 freezer the kill waits for the thaw: there the guardian,
//! which knows the same instant, kills the work. A process that is not suspended disarms the timer itself,
//! between the hard deadline and the timer's expiry.

use std::cell::RefCell;
use std::io;
use std::time::Duration;

use nix::sys::signal::{SigEvent, SigevNotify, Signal};
use nix::sys::time::TimeSpec;
use nix::sys::timer::{Expiration, Timer, TimerSetTimeFlags};
use nix::time::ClockId;
use quorate_host::clock;
use quorate_host::deadline_timer::DeadlineTimer;
use quorate_proto::{Moment, nanos};
use quorate_work_contract::{Claim, Watchdog};

use super::Leadership;
use crate::guardian::DeadlineSender;

thread_local! {
    /// The timer of a candidate without a command. Its election and its watchdog run on one thread, and both
    /// arm the timer. They cannot share it otherwise, because an election must be `Send`, and a timer is not.
    static WATCHDOG_TIMER: RefCell<Option<KillTimer>> = const { RefCell::new(None) };
}

/// The timer that kills this process before its lease ends. The timer does not survive an `execve`.
pub(super) struct KillTimer {
    timer: Option<Timer>,
    deadline_sender: DeadlineSender,
    armed_for: Option<Moment>,
}

impl KillTimer {
    /// Creates the kill timer, without arming it.
    ///
    /// # Errors
    ///
    /// The kernel has no timer left.
    pub(super) fn new(kind: Watchdog, deadline_sender: DeadlineSender) -> io::Result<Self> {
        let sigkill = SigevNotify::SigevSignal { signal: Signal::SIGKILL, si_value: 0 };
        let timer = match kind {
            Watchdog::Kill if is_timer_disabled_by_test() => None,
            Watchdog::Kill => Some(Timer::new(ClockId::CLOCK_BOOTTIME, SigEvent::new(sigkill))?),
            Watchdog::None | Watchdog::Exit => None,
        };
        let deadline_sender =
            if kind == Watchdog::Kill { deadline_sender } else { DeadlineSender::default() };
        Ok(Self { timer, deadline_sender, armed_for: None })
    }

    /// Sets the kill timer to halfway between the hard deadline and the end of the lease, and sends that time
    /// to the guardian (the parent process).
    ///
    /// # Errors
    ///
    /// The kernel refuses the timer, or the pipe to the supervising parent process is full.
    pub(super) fn arm(&mut self, claim: &Claim, now: Moment) -> io::Result<()> {
        let kill_time = kill_time(claim);
        if self.armed_for == Some(kill_time) {
            return Ok(());
        }
        self.set_deadline(now.boot_ns() + nanos(kill_time.observer_elapsed(now)).max(1))?;
        self.armed_for = Some(kill_time);
        Ok(())
    }

    /// Stops the kill timer, once no work is left to kill.
    ///
    /// # Errors
    ///
    /// Fails for the same reasons as [`KillTimer::arm`].
    pub(super) fn disarm(&mut self) -> io::Result<()> {
        self.armed_for = None;
        self.set_deadline(0)
    }

    pub(super) fn disarm_or_log(&mut self) {
        if let Err(error) = self.disarm() {
            tracing::error!(%error,
                "cannot stop the timer that kills the command in time");
        }
    }

    /// Sets the kill timer and the supervising parent's kill deadline to `boot_ns`. The value 0 disarms both.
    fn set_deadline(&mut self, boot_ns: u64) -> io::Result<()> {
        if let Some(timer) = &mut self.timer {
            let at = TimeSpec::from_duration(Duration::from_nanos(boot_ns));
            timer.set(Expiration::OneShot(at), TimerSetTimeFlags::TFD_TIMER_ABSTIME)?;
        }
        self.deadline_sender.send(boot_ns)
    }
}

/// Whether a test has disabled the timer, to imitate a cgroup v1 freezer, which delays the timer's SIGKILL.
fn is_timer_disabled_by_test() -> bool {
    cfg!(feature = "planted-bugs") && std::env::var_os("PLANTED_FENCE_WITHOUT_TIMER").is_some()
}

/// When the kill timer fires: halfway between the hard deadline and the end of the lease. The first half is
/// for this process to kill the work itself. The second half is for the guardian (the parent process) to kill
/// what is left.
fn kill_time(claim: &Claim) -> Moment {
    claim.hard.plus(claim.until.leader_elapsed(claim.hard) / 2)
}

/// Creates the timer of a candidate without a command. Call this on the thread of its election, before that
/// starts.
///
/// # Errors
///
/// The kernel has no timer left.
pub fn create_watchdog(kind: Watchdog, deadline_sender: DeadlineSender) -> io::Result<()> {
    WATCHDOG_TIMER.set(Some(KillTimer::new(kind, deadline_sender)?));
    Ok(())
}

/// Arms the timer that [`create_watchdog`] has created on this thread, if any.
///
/// # Errors
///
/// The kernel refuses the timer, or the pipe to the guardian is full.
pub fn arm_watchdog(claim: &Claim) -> io::Result<()> {
    WATCHDOG_TIMER
        .with_borrow_mut(|timer| timer.as_mut().map_or(Ok(()), |timer| timer.arm(claim, clock::now().at)))
}

/// Moves the timer of [`create_watchdog`] with each renewal, and disarms it after each leadership. Returns
/// when [`Watchdog::Exit`] requires the process to end, or with an error.
///
/// # Errors
///
/// The kernel refuses a timer.
pub async fn run_watchdog(leadership: &dyn Leadership, kind: Watchdog) -> io::Result<()> {
    if kind == Watchdog::None {
        std::future::pending::<()>().await;
    }

    let mut alarm = DeadlineTimer::new()?;
    let mut deadline_changes = leadership.deadline_changes();

    loop {
        let now = clock::now().at;
        match leadership.claim() {
            Some(claim) if !claim.is_past_hard_deadline(now) => {
                arm_watchdog(&claim)?;
                tokio::select! {
                    fired = alarm.wait(claim.hard, now) => fired?,
                    _ = deadline_changes.changed() => {}
                }
            }
            Some(_) if kind == Watchdog::Exit => return Ok(()),
            // No kill is needed: this process is running, and stopped reporting itself as leader at the soft
            // deadline.
            Some(_) | None => {
                WATCHDOG_TIMER.with_borrow_mut(|timer| timer.as_mut().map_or(Ok(()), KillTimer::disarm))?;
                drop(deadline_changes.changed().await);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_work_contract::Margins;

    #[test]
    fn kill_timer_fires_halfway_through_fence_margin() {
        let at = |ms| Moment::default().plus(Duration::from_millis(ms));
        let margins =
            Margins { stop_grace: Duration::from_millis(300), fence_margin: Duration::from_millis(50) };
        assert_eq!(kill_time(&Claim::new(1, at(0), 0, at(1000), margins)), at(975));
    }
}
