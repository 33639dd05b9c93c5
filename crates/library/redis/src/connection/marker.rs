//! The *marker*: a cached script that proves that Quorate has used a server, even after the server's data was
//! deleted (protocol.md §3). A server loses its scripts only when it exits, or through a command that shows
//! in its statistics.

use std::sync::LazyLock;

use quorate_proto::{GrantTerm, Instance, Operation, RecordVersion};
use redis::{ServerErrorKind, Value, cmd};

use super::{Script, ScriptTexts, VoterConnection};
use crate::error::VoterError;

/// The script whose presence in the script cache marks a server as used by Quorate. Never change its text,
/// because later versions of Quorate look for its hash.
const MARKER_TEXT: &str = "return 'Quorate has used this server'";
static MARKER: LazyLock<Script> = LazyLock::new(|| Script {
    with_flags: ScriptTexts::new(MARKER_TEXT),
    plain: ScriptTexts::new(MARKER_TEXT),
});

/// The state of the marker script on one connection.
#[derive(Default)]
pub(crate) struct Marker {
    /// The ID of the voter's data when the marker script was last loaded. A flag would not suffice: behind a
    /// proxy, the server may be replaced while the connection stays open.
    loaded_for: tokio::sync::Mutex<Option<Instance>>,
}

/// What must happen before an operation is sent, with regard to the cached script that marks a server as
/// used.
enum MarkerScriptStep {
    None,
    /// Check whether the marker script is cached, before a poll that asks whether Quorate has never used the
    /// server.
    CheckMarker,
    /// Load the marker script before an operation that enables the server to grant leases. The field
    /// identifies the voter's current data.
    LoadMarker(Instance),
    /// Wait for a running load of the marker script, so that a release cannot overtake a grant that waits for
    /// that load. Otherwise the voter would keep the released lease for a TTL.
    AwaitMarker,
}

impl MarkerScriptStep {
    fn of(operation: &Operation) -> Self {
        match *operation {
            Operation::Observe { options, .. } if options.checks_server_unused => Self::CheckMarker,
            Operation::Join { instance, floor: Some(_), .. }
            | Operation::Grant { seen: RecordVersion { instance, .. }, term: GrantTerm::Adopt(_), .. } => {
                Self::LoadMarker(instance)
            }
            Operation::Release { .. } => Self::AwaitMarker,
            _ => Self::None,
        }
    }
}

impl Marker {
    /// Whether [`Self::prepare`] has nothing to do for this operation.
    pub(crate) fn is_prepared_for(&self, operation: &Operation) -> bool {
        match MarkerScriptStep::of(operation) {
            MarkerScriptStep::None => true,
            MarkerScriptStep::CheckMarker => false,
            MarkerScriptStep::LoadMarker(instance) => {
                self.loaded_for.try_lock().is_ok_and(|loaded_for| *loaded_for == Some(instance))
            }
            MarkerScriptStep::AwaitMarker => self.loaded_for.try_lock().is_ok(),
        }
    }

    /// Checks for, loads or awaits the marker script, as the operation requires. Returns `true` for a poll
    /// that need not ask whether the server is unused, because the marker is there or `may_be_unused` is
    /// false.
    pub(crate) async fn prepare(
        &self,
        connection: &VoterConnection,
        operation: &Operation,
        may_be_unused: bool,
    ) -> Result<bool, VoterError> {
        match MarkerScriptStep::of(operation) {
            MarkerScriptStep::None => {}
            MarkerScriptStep::CheckMarker => {
                return Ok(!may_be_unused
                    || connection.primary_info.may_have_moved()
                    || is_cached(connection).await?);
            }
            MarkerScriptStep::LoadMarker(instance) => {
                let mut loaded_for = self.loaded_for.lock().await;
                if *loaded_for != Some(instance) {
                    load(connection).await?;
                    *loaded_for = Some(instance);
                }
            }
            MarkerScriptStep::AwaitMarker => drop(self.loaded_for.lock().await),
        }
        Ok(false)
    }
}

/// Marks the server as used.
pub(crate) async fn load(connection: &VoterConnection) -> Result<(), VoterError> {
    connection.load(&MARKER).await
}

/// Whether the server has cached the marker script, which proves earlier use. Tests with `EVALSHA`, because
/// the user may lack permission for `SCRIPT EXISTS`.
async fn is_cached(connection: &VoterConnection) -> Result<bool, VoterError> {
    let reply = connection.send(cmd("EVALSHA").arg(&MARKER.plain.of(connection.trust).hash).arg(0)).await?;
    Ok(!matches!(reply, Value::ServerError(error) if error.kind() == Some(ServerErrorKind::NoScript)))
}
