//! Detects processes of the command that `exec` has no permission to signal, if possible before they have to
//! be stopped.

use std::time::Duration;

use quorate_proto::{Moment, Term};

use crate::guardian::unkillable::KILL_PERMISSION_REMEDY;
use crate::processes;

const CAP_KILL: u64 = 1 << 5;
const CAP_SETUID: u64 = 1 << 7;
/// The bounds of the interval between permission checks. The interval equals the command's age, because most
/// commands change their user at startup, and each check reads a file for every thread of the work.
const MIN_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const MAX_CHECK_INTERVAL: Duration = Duration::from_mins(1);

/// The permission to signal the processes of one run of a command.
pub(super) struct SignalPermissionMonitor {
    term: Option<Term>,
    started_at: Moment,
    /// When to test the permission next; `None` if no further check is needed.
    next_check: Option<Moment>,
    has_logged: bool,
}

impl SignalPermissionMonitor {
    pub(super) fn new(term: Option<Term>, now: Moment) -> Self {
        Self { term, started_at: now, next_check: Some(now.plus(MIN_CHECK_INTERVAL)), has_logged: false }
    }

    /// Tests the permission to signal the work, if a check is due. No timer is needed, because each renewal
    /// triggers a call.
    pub(super) fn check(&mut self, now: Moment) {
        if self.next_check.take_if(|next| !now.is_before(*next)).is_none() || !may_lack_permission() {
            return;
        }
        self.log_refused(processes::signal_descendants(None).refused);
        let interval = now.observer_elapsed(self.started_at).clamp(MIN_CHECK_INTERVAL, MAX_CHECK_INTERVAL);
        self.next_check = (!self.has_logged).then(|| now.plus(interval));
    }

    /// Logs an error the first time that a signal is refused for any process.
    pub(super) fn log_refused(&mut self, processes: usize) {
        if processes > 0 && !std::mem::replace(&mut self.has_logged, true) {
            tracing::error!(
                term = self.term,
                processes,
                remedy = KILL_PERMISSION_REMEDY,
                "no permission to signal processes of the command that run as another user: they miss the stop \
                signal. They may keep working while another candidate leads, except in a container or a system \
                service with KillMode=mixed"
            );
        }
    }
}

/// Whether a descendant can become a user whom this process may not signal.
fn may_lack_permission() -> bool {
    let capabilities = processes::read_own_status_mask("CapEff");
    let can_change_user =
        capabilities & CAP_SETUID != 0 || processes::read_own_status_mask("NoNewPrivs") == 0;
    can_change_user && capabilities & CAP_KILL == 0
}
