//! Finds out whether a new connection reaches the same server as the open one.

use std::sync::Arc;
use std::time::Duration;

use quorate_host::{clock, random, task};
use quorate_proto::moved_address::{Check, CheckFailure, Finding, is_other_primary};
use quorate_proto::{Operation, TrustServers, VoterResponse};

use super::TaskContext;
use crate::connection::commands::moved_address::{record_failing_checks, suspend_turns, take_turn};
use crate::connection::{VoterConnection, marker};
use crate::error::{VoterError, VoterErrorKind};
use crate::link::connector::Connector;
use crate::transport::ConnectTimeouts;
use crate::wire::{self, ScopedRequest};

/// Dropping this value ends the check, also if its task is dropped with its tokio runtime.
pub(super) struct RunningCheck(pub(super) TaskContext);

impl RunningCheck {
    /// Checks the address, and records the finding.
    pub(super) async fn run(self, check: Check) {
        let TaskContext { voter, old, .. } = &self.0;
        let limit = check.timeout(old.liveness.round_trip());
        let began = clock::now().at;
        let discard = || self.0.update(|state| state.address.discard_check(&check));
        if check.needs_turn {
            match tokio::time::timeout(limit, self.wait_for_turn(&check)).await {
                Ok(true) => {}
                Ok(false) => return,
                Err(_) => return discard(),
            }
        }
        let outcome = tokio::time::timeout(limit, self.find_server(&check)).await;
        let outcome = outcome.unwrap_or_else(|_| Err(VoterError::new(VoterErrorKind::Timeout)));
        let error = outcome.as_ref().err().cloned();
        voter.check_connector.dialer.prefer_last_address(error.is_none());
        // A server that hangs is reported as a failing voter.
        if error.is_some() && old.liveness.was_silent_since(began) {
            return discard();
        }
        let finding = outcome.unwrap_or_else(|error| Finding::Failed(classify(&error)));
        let (keeps_failing, change) = self.0.update(|state| {
            let had_moved = state.address.has_moved();
            let keeps_failing = state.address.on_finding(clock::now().at, finding);
            (keeps_failing, (had_moved, state.address.has_moved()))
        });
        if !voter.is_current(old) {
            return;
        }

        let name = &voter.connector.settings.name;
        match change {
            (false, true) => tracing::warn!(
                voter = name,
                "the voter's address has moved to another server; this process stays on the former server, and \
                 reserves its names on the new one; if the move is intended, stop the former server"
            ),
            (true, false) => {
                tracing::info!(voter = name, "the voter's address leads to the server in use again");
            }
            _ => {}
        }
        match error {
            Some(error) if keeps_failing => self.report_failure(error, check.failure_lifetime()),
            None if voter.checks_fail_until.lock().take().is_some() => {
                tracing::info!(voter = name, "the voter's address can be checked again");
            }
            _ => {}
        }
    }

    /// Shows in the log, in the voter's warnings and at the old server that checks keep failing.
    fn report_failure(&self, error: VoterError, lifetime: Duration) {
        let TaskContext { voter, old, scope, .. } = &self.0;
        let Connector { settings, dialer, .. } = &voter.check_connector;
        let error = dialer.refine_error(error).for_user(settings.username());
        if voter.checks_fail_until.lock().replace(clock::now().at.plus(lifetime)).is_none() {
            tracing::warn!(
                voter = settings.name,
                kind = error.kind.word(),
                "cannot check whether the voter's address has moved, so two may lead after a move; the open \
                 connection works, but a new one fails: {error}"
            );
        }
        // Grants may be waiting for the end of this check.
        let (old, scope) = (Arc::clone(old), scope.clone());
        task::spawn(tokio::time::timeout(old.command_timeout, async move {
            record_failing_checks(&old, &scope, error.kind, lifetime).await;
        }));
    }

    /// Whether this process may check now.
    async fn wait_for_turn(&self, check: &Check) -> bool {
        for tries in 1..=Check::TURN_TRIES {
            if take_turn(&self.0.old, &self.0.scope, Check::TURN).await {
                return true;
            }
            if tries < Check::TURN_TRIES {
                tokio::time::sleep(check.turn_pause(u8::from_le_bytes(random::expect_bytes()))).await;
            }
        }
        false
    }

    async fn find_server(&self, check: &Check) -> Result<Finding<Arc<VoterConnection>>, VoterError> {
        let TaskContext { voter, old, scope, .. } = &self.0;
        let connector = &voter.check_connector;
        let key_prefix = scope.prefix().strip_suffix(':').unwrap_or_default();
        let timeouts = ConnectTimeouts { request: old.command_timeout, command: old.command_timeout };
        let logged_in = connector.log_in_anew(key_prefix, timeouts, &voter.push_handler()).await?;
        let new = &logged_in.connection;
        if new.is_replica {
            return Ok(Finding::NoMove);
        }

        // By default no two servers show one instance, so one poll usually suffices.
        if connector.settings.trust == TrustServers::None
            && let VoterResponse::Observed(there) = self.poll(new).await?
            && Some(there.memory.instance) == check.instance
        {
            return Ok(Finding::NoMove);
        }
        let (VoterResponse::Observed(before), there, VoterResponse::Observed(after)) =
            (self.poll(old).await?, self.poll(new).await?, self.poll(old).await?)
        else {
            return Ok(Finding::NoMove);
        };
        if !is_other_primary(&before, &there, &after) {
            return Ok(Finding::NoMove);
        }

        suspend_turns(old, scope, check.ttl).await;
        // The first lock on that server must wait, so that all holders can reserve in time.
        marker::load(new).await?;
        let connection = connector.make_ready(logged_in).await?;
        Ok(Finding::Moved { connection, ours: after.memory.instance })
    }

    async fn poll(&self, connection: &VoterConnection) -> Result<VoterResponse, VoterError> {
        let TaskContext { voter, scope, list, .. } = &self.0;
        let operation = Operation::observe(None);
        let request =
            ScopedRequest { scope: scope.clone(), request: operation.into(), list: *list, who: None };
        let text = connection.request_unqueued(request).await?;
        wire::parse_response(scope, &voter.connector.settings.endpoint, *list, &operation, &text)
            .map(|parsed| parsed.response)
    }
}

impl Drop for RunningCheck {
    fn drop(&mut self) {
        self.0.update(|state| {
            state.address.end_check();
            state.check_ended.notify_waiters();
        });
    }
}

fn classify(error: &VoterError) -> CheckFailure {
    match error.kind {
        VoterErrorKind::Timeout => CheckFailure::TimedOut,
        VoterErrorKind::WrongPass | VoterErrorKind::NoAuth | VoterErrorKind::Tls => CheckFailure::Refused,
        _ => CheckFailure::Other,
    }
}
