//! What the commands share that write notes for all candidates to the voters, or read them.

use std::env;
use std::time::Duration;

use nix::unistd::gethostname;
use quorate_config::Config;
use quorate_redis::{Listed, Note, VoterError};
use quorate_runtime::steering::{NoteStore, OperatorRequests};
use quorate_runtime::{Leader, printable};
use rustix::process::geteuid;

use super::status::report::{Report, State};
use super::voters::VoterClients;
use super::{Exit, output};

/// No lease depends on how soon a voter responds to these requests, so it gets at least this long.
const SHORTEST_TIMEOUT: Duration = Duration::from_secs(1);
/// Time between two polls of the voters.
pub(super) const LOOK_INTERVAL: Duration = Duration::from_millis(30);
/// The longest name of a user or a host in a note, in characters.
const LONGEST_NAME: usize = 60;

/// The voters of an election, for a command.
pub(super) struct AdminClient {
    pub(super) election: String,
    pub(super) note_store: NoteStore,
    pub(super) voters: VoterClients,
}

impl AdminClient {
    pub(super) async fn new(config: &Config) -> Self {
        let mut voters = VoterClients::new(config);
        voters.timeout = voters.timeout.max(SHORTEST_TIMEOUT);
        if config.voters.iter().any(|voter| voter.listed != Listed::Present) {
            // Only a poll shows which of the two lists decides.
            voters.poll().await;
        }
        Self { election: config.election.clone(), note_store: voters.note_store(), voters }
    }

    /// Who leads, as the voters see it.
    pub(super) async fn poll(&self) -> Report {
        Report::new(&self.election, &self.voters.poll().await)
    }

    /// The pauses and switchovers that operators have requested.
    ///
    /// # Errors
    ///
    /// The exit code, if fewer than a quorum of voters can be read.
    pub(super) async fn read_from_quorum(&self) -> Result<OperatorRequests, Exit> {
        let mut requests = OperatorRequests::default();
        if self.note_store.read(&mut requests).await {
            return Ok(requests);
        }
        Err(self.report_no_quorum().await)
    }

    /// Reports that fewer than a quorum of voters can be read, and why.
    pub(super) async fn report_no_quorum(&self) -> Exit {
        for (name, error) in self.note_store.unreadable().await {
            output::print_error(&format!("{name}: {error}"));
        }
        output::print_error("fewer than a quorum of voters answer");
        Exit::NoQuorum
    }

    /// Writes a note to at least a quorum of voters; candidates copy it to the others.
    ///
    /// # Errors
    ///
    /// The exit code, if too few voters store the note. Then `undo` is written: candidates spread what one voter has.
    pub(super) async fn write_to_quorum(&self, note: &Note, undo: Option<&Note>) -> Result<(), Exit> {
        let missing = self.note_store.publish(note).await;
        let tell = |(name, error): &(String, VoterError)| output::print_error(&format!("{name}: {error}"));
        missing.iter().for_each(tell);
        if self.note_store.is_written(&missing) {
            return Ok(());
        }
        let rest = if let Some(undo) = undo {
            self.note_store.publish(undo).await;
            "it was taken back"
        } else {
            "some candidates may not hear of it; try again"
        };
        output::print_error(&format!("fewer than a quorum of voters have taken it: {rest}"));
        Err(Exit::NoQuorum)
    }
}

/// Who leads, if that is certain.
pub(super) fn leader(report: &Report) -> Option<Leader> {
    Some(report.leader.as_ref()?.leader.clone())
}

/// Whether somebody may still lead.
pub(super) fn may_be_led(report: &Report) -> bool {
    matches!(report.state, State::Leading | State::Unclear | State::NoQuorum)
}

/// The user who runs this command, and the host, as the environment names them. Others read it in notes.
pub(super) fn myself() -> String {
    let user = ["SUDO_USER", "USER", "LOGNAME"].iter().find_map(|name| env::var(name).ok());
    let user = user.filter(|user| !user.is_empty()).unwrap_or_else(|| format!("uid {}", geteuid().as_raw()));
    let host = gethostname().ok().and_then(|name| name.into_string().ok()).unwrap_or_default();
    let short = |name: &str| printable(name).chars().take(LONGEST_NAME).collect::<String>();
    format!("{}@{}", short(&user), short(&host))
}
