//! The commands with which a holder takes turns to check an address, and reserves its name after a move.

use std::time::Duration;

use futures_util::future::join;
use quorate_proto::{ListVersion, MAX_TTL, whole_ms};
use redis::{Value, cmd};

use crate::connection::{OPERATIONS, VoterConnection, text};
use crate::error::{VoterError, VoterErrorKind};
use crate::scope::Scope;

/// The name, after the key prefix, of the key that a check sets to take its turn.
const TURN_KEY: &str = "checked";
/// The name of the key that has the kind of error while the checks of some process keep failing.
const FAILURE_KEY: &str = "unchecked";
/// The value of the turn's key after a check has found a move.
const MOVED: &str = "moved";

/// Whether no other client has taken a turn within `turn`, or one has found a move. An error counts as yes, so
/// that a full server is checked, too.
pub(crate) async fn take_turn(connection: &VoterConnection, scope: &Scope, turn: Duration) -> bool {
    let key = prefix_key(connection, scope, TURN_KEY);
    let (taken, value) = join(
        connection.send(cmd("SET").arg(&[&key, "1", "NX", "PX"]).arg(whole_ms(turn))),
        connection.send(cmd("GET").arg(&key)),
    )
    .await;
    !matches!(taken, Ok(Value::Nil)) || value.ok().and_then(text).is_some_and(|value| value == MOVED)
}

/// Lets all holders on this server check without a turn for `ttl`, because each must reserve its own names.
pub(crate) async fn suspend_turns(connection: &VoterConnection, scope: &Scope, ttl: Duration) {
    let _ = connection
        .send(cmd("SET").arg(&[&prefix_key(connection, scope, TURN_KEY), MOVED, "PX"]).arg(whole_ms(ttl)))
        .await;
}

/// Records for `quorate check` why this process's checks fail. Errors are ignored.
pub(crate) async fn record_failing_checks(
    connection: &VoterConnection,
    scope: &Scope,
    kind: VoterErrorKind,
    lifetime: Duration,
) {
    let key = prefix_key(connection, scope, FAILURE_KEY);
    let _ = connection.send(cmd("SET").arg(&[&key, kind.word(), "PX"]).arg(whole_ms(lifetime))).await;
}

/// Why the checks of some process have lately failed, if they have.
pub(crate) async fn failing_checks(connection: &VoterConnection, scope: &Scope) -> Option<VoterErrorKind> {
    let word = text(connection.send(cmd("GET").arg(prefix_key(connection, scope, FAILURE_KEY))).await.ok()?)?;
    VoterErrorKind::ALL.iter().copied().find(|kind| kind.word() == word)
}

/// Records a reservation under [`Scope::reservations_key`]. Errors are ignored, because no holder relies on the entry.
pub(crate) async fn record_reservation(connection: &VoterConnection, scope: &Scope, ttl: Duration) {
    let key = connection.primary_info.key(&scope.reservations_key()).into_owned();
    let _ = join(
        connection.send(cmd("HSET").arg(&key).arg(whole_ms(ttl)).arg(scope.election())),
        connection.send(cmd("PEXPIRE").arg(&key).arg(whole_ms(MAX_TTL))),
    )
    .await;
}

/// Runs `reserve` of `reservations.lua` with its own arguments, and returns its response.
pub(crate) async fn reserve(
    connection: &VoterConnection,
    scope: &Scope,
    list: ListVersion,
    arguments: [&str; 6],
) -> Result<String, VoterError> {
    let command = |layout| {
        let mut command = connection.command_head(scope, list, [scope].into_iter(), layout);
        // A reservation has no high-water mark and no clock reading.
        command.arg(&["reserve", scope.election(), scope.keys.group(), "", "", ""]).arg(&arguments);
        command
    };
    let reply = connection.evaluate_in_layout(&OPERATIONS, command).await?;
    Ok(connection.responses(reply, 1)?.pop().unwrap_or_default())
}

fn prefix_key(connection: &VoterConnection, scope: &Scope, name: &str) -> String {
    connection.primary_info.key(&format!("{}{name}", scope.prefix())).into_owned()
}
