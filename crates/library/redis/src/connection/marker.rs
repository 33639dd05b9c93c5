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

impl VoterConnection {
    /// Whether [`Self::prepare`] has nothing to do for this operation.
    pub(crate) fn is_prepared_for(&self, operation: &Operation) -> bool {
        match MarkerScriptStep::of(operation) {
            MarkerScriptStep::None => true,
            MarkerScriptStep::CheckMarker => false,
            MarkerScriptStep::LoadMarker(instance) => self
                .marker_loaded_for
                .try_lock()
                .is_ok_and(|marker_loaded_for| *marker_loaded_for == Some(instance)),
            MarkerScriptStep::AwaitMarker => self.marker_loaded_for.try_lock().is_ok(),
        }
    }

    /// Checks for, loads or awaits the marker script, as the operation requires. Returns `true` for a poll
    /// that need not ask whether the server is unused, because the marker is there or `may_be_unused` is
    /// false.
    pub(crate) async fn prepare(
        &self,
        operation: &Operation,
        may_be_unused: bool,
    ) -> Result<bool, VoterError> {
        match MarkerScriptStep::of(operation) {
            MarkerScriptStep::None => {}
            MarkerScriptStep::CheckMarker => {
                return Ok(!may_be_unused || self.primary_info.may_have_moved() || self.has_marker().await?);
            }
            MarkerScriptStep::LoadMarker(instance) => {
                let mut marker_loaded_for = self.marker_loaded_for.lock().await;
                if *marker_loaded_for != Some(instance) {
                    self.load(&MARKER).await?;
                    *marker_loaded_for = Some(instance);
                }
            }
            MarkerScriptStep::AwaitMarker => drop(self.marker_loaded_for.lock().await),
        }
        Ok(false)
    }

    /// Marks the server as used.
    pub(crate) async fn load_marker(&self) -> Result<(), VoterError> {
        self.load(&MARKER).await
    }

    /// Whether the server has cached the marker script, which proves earlier use. Tests with `EVALSHA`, because
    /// the user may lack permission for `SCRIPT EXISTS`.
    async fn has_marker(&self) -> Result<bool, VoterError> {
        let reply = self.send(cmd("EVALSHA").arg(&MARKER.plain.of(self.trust).hash).arg(0)).await?;
        Ok(!matches!(reply, Value::ServerError(error) if error.kind() == Some(ServerErrorKind::NoScript)))
    }
}
