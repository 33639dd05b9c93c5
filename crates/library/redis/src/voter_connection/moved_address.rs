//! The commands with which a holder takes turns to check an address, and reserves its name after a move.

use std::time::Duration;

use futures_util::future::join;
use quorate_proto::{ListVersion, MAX_TTL, whole_ms};
use redis::{Value, cmd};

use super::{OPERATIONS, VoterConnection};
use crate::{Scope, VoterError};

impl VoterConnection {
    /// Whether no other client has set `key` within `turn`. An error counts as yes, so that a full server is
    /// checked, too.
    pub(crate) async fn take_turn(&self, key: &str, turn: Duration) -> bool {
        let reply = self.send(cmd("SET").arg(&[key, "1", "NX", "PX"]).arg(whole_ms(turn))).await;
        !matches!(reply, Ok(Value::Nil))
    }

    /// Notes a reservation under [`Scope::reservations_key`]. Errors are ignored, because no holder relies on the note.
    pub(crate) async fn note_reservation(&self, scope: &Scope, ttl: Duration) {
        let key = scope.reservations_key();
        let _ = join(
            self.send(cmd("HSET").arg(&key).arg(whole_ms(ttl)).arg(scope.election())),
            self.send(cmd("PEXPIRE").arg(&key).arg(whole_ms(MAX_TTL))),
        )
        .await;
    }

    /// Runs `reserve` of `reservations.lua` with its own arguments, and returns its response.
    pub(crate) async fn reserve(
        &self,
        scope: &Scope,
        list: ListVersion,
        arguments: [&str; 6],
    ) -> Result<String, VoterError> {
        let command = |layout| {
            let mut command = self.command_head(scope, list, [scope].into_iter(), layout);
            // A reservation has no high-water mark and no clock reading.
            command.arg(&["reserve", scope.election(), scope.keys.group(), "", "", ""]).arg(&arguments);
            command
        };
        let reply = self.evaluate_in_layout(&OPERATIONS, command).await?;
        Ok(self.responses(reply, 1)?.pop().unwrap_or_default())
    }
}
