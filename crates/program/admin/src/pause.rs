//! Pauses and resumes elections. During a pause no candidate leads, and the status shows the reason.

mod pending_elections;
mod vacancy;
mod waiting;

use std::io;
use std::pin::pin;
use std::time::Duration;

use quorate_config::Config;
use quorate_host::clock;
use quorate_proto::whole_ms;
use quorate_redis::{Audience, Note};
use quorate_runtime::{Leader, Pause};
use quorate_steering::{
    MAX_PAUSES, OperatorRequests, PauseRequest, ReplaceOutcome, RequestStore, RosterStore,
};
use serde::Serialize;

use crate::client::{
    AdminClient, QuorumError, REPORT_WAIT_AFTER, VoterFailure, leader, may_have_leader, operator_identity,
};
use crate::status::all::namespaces;
use crate::status::report::{Report, State};
use crate::status::voter::VoterCondition;
use crate::unknown_name;
pub use crate::unknown_name::UnknownName;
use crate::wording::describe_reserved;

/// Extra wait for candidates that miss the notification of a pause. They read the pause within 15 s, and
/// their work stops up to 15 s later. A TTL of 10 s plus this constant covers those 30 s.
const MISSED_NOTIFICATION_TIMEOUT: Duration = Duration::from_secs(20);

/// The options shared by [`pause`] and [`resume`].
#[derive(Clone, Copy, Debug)]
pub struct PauseOptions {
    /// Apply to all elections of the key prefix, not only the configured election.
    pub all: bool,
    /// Only find out what would happen.
    pub is_dry_run: bool,
}

/// A progress event of [`pause`] or [`resume`].
#[derive(Clone, Copy, Debug)]
pub enum PauseEvent<'a> {
    /// Nobody leads the election that is to be paused, so its name may be wrong.
    NobodyLeads,
    /// No candidate has used these voters, so they may be the wrong ones.
    EmptyVoters,
    /// A voter has not stored the request. A quorum has, and candidates copy it from there.
    VoterWriteFailed(&'a VoterFailure),
    /// All elections are paused already. The pause of a single election is independent of that pause.
    AllPaused(&'a Pause),
    /// An earlier pause is already in force.
    AlreadyPaused {
        /// The earlier pause.
        pause: &'a Pause,
        /// Whether the earlier pause is kept because it ends later. A new pause cannot shorten it.
        is_kept: bool,
    },
    /// The pause is in force, or would be if this were not a dry run.
    Paused {
        /// Who has asked for the pause, why, and until when.
        pause: &'a Pause,
        /// The leaders of the election's slots, which have to stop. Empty for a pause of all elections.
        leaders: &'a [Leader],
    },
    /// The pause of all elections stops the work in these Kubernetes namespaces (in a dry run: would stop
    /// it).
    Namespaces(&'a [String]),
    /// The election is held on the former server of a voter's address, where its holder does not see the pause.
    Reserved,
    /// `resume` has seen no sign of the candidates. They may use the former server of a voter's address, where
    /// they lead unseen, or still have the pause.
    MayRemainOnFormerServer,
    /// A leader is still running after a few seconds.
    Waiting,
    /// These elections stay paused after the pause of all elections has ended, because each has a pause of
    /// its own.
    StillPaused(&'a [String]),
}

/// The result of [`pause`] or [`resume`].
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PauseReport {
    /// The election's name; null if the command applied to all elections of the key prefix.
    pub election: Option<String>,
    /// Whether this was a dry run, which changes nothing.
    pub is_dry_run: bool,
    /// The pause that the command began or ended; null if `resume` found no pause.
    pub pause: Option<Pause>,
    /// The leader before `pause`, or after `resume`. With several slots, the leader of the lowest held slot.
    pub leader: Option<Leader>,
    /// The Kubernetes namespaces whose work a pause of all elections stops.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub namespaces: Vec<String>,
    /// The time from the request until the last leader had stopped (`pause`) or a new leader was seen
    /// (`resume`).
    pub took_ms: Option<u64>,
    /// Whether the new pause suspends the trials in which new revisions must get ready. No work runs during a
    /// pause, so a broken revision goes undetected.
    #[serde(skip)]
    pub suspends_trials: bool,
    /// Set if the new pause stops no work, because nobody uses the name, or with `all` the key prefix.
    #[serde(rename = "isUnused", serialize_with = "serialize_true", skip_serializing_if = "Option::is_none")]
    pub unused: Option<UnknownName>,
}

/// Why [`pause`] or [`resume`] has failed.
#[derive(Debug, thiserror::Error)]
pub enum PauseError {
    /// Too few voters can be read or written.
    #[error(transparent)]
    NoQuorum(#[from] QuorumError),
    /// The voters have no room for another pause.
    #[error(
        "too many elections are paused individually, and the limit is {MAX_PAUSES}: give --all, or resume some of them"
    )]
    TooManyPauses,
    /// One election cannot be resumed while all are paused.
    #[error("all elections of this key prefix are {}; give --all", .0.sentence())]
    AllPaused(Box<Pause>),
    /// The pause expired before all leaders had stopped.
    #[error(
        "the pause expired before the work had stopped: {remaining_leaders}. Give a `--for` that is longer \
         than the work takes to stop"
    )]
    Expired {
        /// The elections that still have a leader, and those leaders, as text.
        remaining_leaders: String,
    },
    /// Another operator ended the pause before all leaders had stopped.
    #[error("somebody has ended the pause before the work had stopped: {remaining_leaders}")]
    Resumed {
        /// The elections that still have a leader, and those leaders, as text.
        remaining_leaders: String,
    },
    /// The work has stopped, but the pause is no longer in force.
    #[error(
        "the pause has already ended, so the work may run again. Unless somebody has resumed it, give a longer `--for`"
    )]
    AlreadyEnded,
    /// The pause is in force, but a leader has not stopped within the time allowed for stopping work.
    #[error(
        "still led: {remaining_leaders}. The work does not stop, or it is a lock: stop it there. \
         For all others the pause has begun"
    )]
    LeaderNotStopped {
        /// The elections that still have a leader, and those leaders, as text.
        remaining_leaders: String,
    },
    /// A holder on the former server of a voter's address does not see the pause.
    #[error("the work may still run: {}. Repeat the command afterwards", describe_reserved(.0))]
    Reserved(Vec<String>),
    /// The pause is stored, but the voters do not show who leads.
    #[error(
        "the pause has begun, but fewer than a quorum of voters show who leads, so work may still run: `quorate status` says why"
    )]
    LeaderUnknown,
    /// The pause expired before new or emptied voters were old enough to prove that there is no leader.
    #[error(
        "the pause expired before it was certain that no work runs. Voters that are new or have lost their \
         data can confirm that only after a TTL. Give a longer `--for`"
    )]
    VacancyUnproven,
    /// The pause is stored, but the Redis user may not list the elections.
    #[error(
        "the pause has begun, but work may still be stopping: the voters do not list the elections. Give the user +hscan, \
         and repeat the command"
    )]
    ListingForbidden,
    /// The caller's progress callback has failed.
    #[error(transparent)]
    Progress(#[from] io::Error),
}

/// Begins a pause of the duration `duration`, and waits until nobody leads.
///
/// # Errors
///
/// If the pause cannot be stored, if a leader may still be running when the wait ends, or if the pause has
/// ended by then.
pub async fn pause(
    config: &Config,
    PauseOptions { all, is_dry_run }: PauseOptions,
    duration: Duration,
    reason: Option<String>,
    mut progress: impl FnMut(PauseEvent<'_>) -> io::Result<()>,
) -> Result<PauseReport, PauseError> {
    let client = AdminClient::new(config).await;
    let voters = client.verify_voters().await?;
    let are_voters_empty = is_empty(&voters);
    if all && are_voters_empty {
        progress(PauseEvent::EmptyVoters)?;
    }
    let namespaces = if all { namespaces(&client, &voters).await } else { Vec::new() };
    let before = if all { Vec::new() } else { client.poll_slots().await };

    let requests = client.read_from_quorum().await?;
    let now = clock::now();
    let election = (!all).then_some(client.election.as_str());
    if !all && !requests.has_room_for_pause(&client.election, now.at) {
        return Err(PauseError::TooManyPauses);
    }
    if !all && !before.iter().any(may_have_leader) && requests.pause(&client.election, now.at).is_none() {
        // Empty voters do not know who leads, as just after their address has moved.
        progress(if are_voters_empty { PauseEvent::EmptyVoters } else { PauseEvent::NobodyLeads })?;
    }
    if !all && let Some((global_pause, _)) = requests.global_pause(now.at) {
        progress(PauseEvent::AllPaused(&global_pause))?;
    }

    let requested = PauseRequest::new(
        Pause::new(operator_identity(), reason, now.wall_us, duration),
        now.at.plus(duration),
    );
    let leaders: Vec<Leader> = before.iter().filter_map(leader).collect();
    let (PauseRequest { pause, ends, .. }, note) =
        merge_and_store(&client, requests, requested, PauseOptions { all, is_dry_run }, &mut progress)
            .await?;
    let duration = ends.observer_elapsed(now.at);

    progress(PauseEvent::Paused { pause: &pause, leaders: &leaders })?;
    if before.iter().any(|report| report.state == State::Reserved) {
        progress(PauseEvent::Reserved)?;
    }
    if !namespaces.is_empty() {
        progress(PauseEvent::Namespaces(&namespaces))?;
    }

    let mut took = None;
    if !is_dry_run {
        let ttl = config.timing.core.ttl;
        let timeout = config.timing.drain_timeout.max(ttl) + ttl + MISSED_NOTIFICATION_TIMEOUT;
        let mut waiting =
            pin!(waiting::wait_until_leaderless(&client, all, &note, now.at, duration, timeout));
        took = Some(if let Ok(took) = tokio::time::timeout(REPORT_WAIT_AFTER, &mut waiting).await {
            took?
        } else {
            progress(PauseEvent::Waiting)?;
            waiting.await?
        });
    }

    // Checked after the wait, in which candidates return to voters that have just lost their data.
    let unused = if all {
        (are_voters_empty && is_empty(&client.poll().await)).then(UnknownName::default)
    } else if before.iter().any(|report| report.state != State::NoQuorum && may_have_leader(report)) {
        None
    } else {
        unknown_name::detect_unknown_name(&client).await
    };
    let leader = leaders.into_iter().next();
    let candidates = RosterStore::for_leader(&client.note_store, leader.as_ref()).await.candidates().await;
    // The last poll and that read can each take a voter timeout.
    if !is_dry_run && !clock::now().at.is_before(ends) {
        return Err(PauseError::AlreadyEnded);
    }
    Ok(PauseReport {
        election: election.map(str::to_owned),
        is_dry_run,
        pause: Some(pause),
        leader,
        namespaces,
        took_ms: took.map(whole_ms),
        suspends_trials: candidates.iter().any(|candidate| candidate.revision_status().is_some()),
        unused,
    })
}

/// Whether no candidate has used the key prefix at any voter that responds.
fn is_empty(report: &Report) -> bool {
    report.answering.iter().all(|voter| report.voter[voter].state == VoterCondition::Amnesia)
}

fn serialize_true<T, S: serde::Serializer>(_: &T, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bool(true)
}

/// Merges the `requested` pause with the pause in force, and stores the result unless this is a dry run.
/// Repeats that if another pause has arrived since `requests` were read. Returns the merged pause, and the
/// form in which voters store it.
async fn merge_and_store(
    client: &AdminClient,
    mut requests: OperatorRequests,
    mut requested: PauseRequest,
    PauseOptions { all, is_dry_run }: PauseOptions,
    progress: &mut impl FnMut(PauseEvent<'_>) -> io::Result<()>,
) -> Result<(PauseRequest, Note), PauseError> {
    let election = (!all).then_some(client.election.as_str());
    let mut found = Vec::from_iter(requests.pause_request(election, clock::now().at));
    let mut merged = vec![requested.clone()];
    let first_read = requests.clone();

    loop {
        for other in found.drain(..) {
            requested = requested.merge(other.clone());
            if merged.iter().all(|known| known.pause != other.pause) {
                progress(PauseEvent::AlreadyPaused {
                    pause: &other.pause,
                    is_kept: requested.pause == other.pause,
                })?;
            }
            merged.extend([other, requested.clone()]);
        }

        let note = requests.pause_note(clock::now(), election, &requested);
        if is_dry_run {
            return Ok((requested, note));
        }

        let ReplaceOutcome { before, failed } =
            RequestStore(&client.note_store).replace(&note, Audience::Prefix).await;
        let now = clock::now().at;
        for replaced in before.chunks(1) {
            // Compare with the first read, so that an ended pause is not revived by a voter that missed the
            // `resume`.
            let mut since_read = first_read.clone();
            since_read.learn(now, replaced);
            found.extend(
                since_read
                    .pause_request(election, now)
                    .filter(|other| !merged.iter().any(|known| known.is_same_as(other))),
            );
        }

        if found.is_empty() {
            for missed in client.require_quorum(failed)? {
                progress(PauseEvent::VoterWriteFailed(&missed))?;
            }
            return Ok((requested, note));
        }
        // Remember the stored requests seen so far, because the next write needs a higher sequence number
        // than all of them.
        requests.learn(now, &[before, vec![note]].concat());
    }
}

/// Ends a pause, if there is one. For a single election with candidates, then waits a limited time for a
/// leader.
///
/// # Errors
///
/// If the end of the pause cannot be stored, or the election would stay paused.
pub async fn resume(
    config: &Config,
    PauseOptions { all, is_dry_run }: PauseOptions,
    mut progress: impl FnMut(PauseEvent<'_>) -> io::Result<()>,
) -> Result<PauseReport, PauseError> {
    let client = AdminClient::new(config).await;
    let are_voters_empty = is_empty(&client.verify_voters().await?);
    let requests = client.read_from_quorum().await?;

    let now = clock::now().at;
    let election = (!all).then_some(client.election.as_str());
    let pause = match requests.global_pause(now).map(|(pause, _)| pause) {
        global_pause if all => global_pause,
        Some(global_pause) => return Err(PauseError::AllPaused(Box::new(global_pause))),
        None => requests.election_pause(&client.election, now),
    };
    if pause.is_none() && are_voters_empty {
        progress(PauseEvent::EmptyVoters)?;
    }

    let ends = pause.is_some() && !is_dry_run;
    if ends {
        let failed =
            RequestStore(&client.note_store).publish(&requests.resume_note(clock::now(), election)).await;
        for missed in client.require_quorum(failed)? {
            progress(PauseEvent::VoterWriteFailed(&missed))?;
        }
    }

    if all {
        let still_paused = requests.paused_elections(now);
        if !still_paused.is_empty() {
            progress(PauseEvent::StillPaused(&still_paused))?;
        }
    }

    let expects_leader = ends && !all && unknown_name::may_have_candidates(&client).await;
    let next = if expects_leader { waiting::wait_for_next_leader(&client, now).await } else { None };
    let (leader, took_ms) = next.map(|(leader, took)| (leader, whole_ms(took))).unzip();
    // A promoted replica has the pause, but counts as empty until a candidate polls it.
    if leader.is_none() && (are_voters_empty || expects_leader) {
        progress(PauseEvent::MayRemainOnFormerServer)?;
    }

    let election = election.map(str::to_owned);
    Ok(PauseReport {
        election,
        is_dry_run,
        pause,
        leader,
        namespaces: Vec::new(),
        took_ms,
        suspends_trials: false,
        unused: None,
    })
}
