//! The file in `--state-dir` by which a restarted container proves that its last leader is dead (ADR 0021).
//!
//! The guardian holds a record lock on the file, but only as process 1. The elector holds `flock` on it, and
//! only then reads or writes. Linux keeps these two kinds of lock apart. So a process that has both knows
//! that the ballot's writer and that writer's process 1 are dead, which kills the rest of their container.
//!
//! The content names its own file, because the free locks of a copy prove nothing.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::fcntl::OFlag;
use nix::sys::statfs::{TMPFS_MAGIC, statfs};
use quorate_config::Config;
use quorate_proto::whole_ms;
use quorate_redis::object_name;
use quorate_runtime::{BallotStore, StoredBallot, log_crash_costs_ttl};
use quorate_supervisor::guardian;
use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::process::{FlockType, fcntl_getlk};

use super::ExecPlan;

/// The content is padded to this length, so that one write replaces it.
const CONTENT_BYTES: usize = 256;

/// Why the options of `exec` rule out a release after a crash.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the message describes each variant")]
pub enum CrashReleaseObstacle {
    #[error("--crash-release is never")]
    TurnedOff,
    #[error("the command is a job, or has --on-exit exit or --hold-at-least")]
    Job,
    #[error("there are several elections, or --limit")]
    SeveralElections,
    #[error("with --promote, the command must be demoted first")]
    Roles,
    #[error("statusFile is set, and its readers may rely on its deadline")]
    StatusFile,
    #[error("there is no --state-dir")]
    NoDirectory,
}

/// Why a crash of this process costs the TTL.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error(transparent)]
    Options(#[from] CrashReleaseObstacle),
    #[error("--state-dir is not on tmpfs: use an emptyDir with `medium: Memory`")]
    NotTmpfs,
    #[error("Quorate is not process 1: an init starts it, or the pod has shareProcessNamespace or hostPID")]
    NotProcessOne,
    #[error("another process uses --state-dir for this election")]
    InUse,
    #[error("--state-dir cannot be used: {0}")]
    Io(#[from] io::Error),
}

/// The elector's hold on the file.
struct BallotFile {
    file: File,
    path: PathBuf,
    /// The boot id, and the file's device and inode.
    identity: String,
}

/// Creates and locks the file for the guardian, which must keep the result while it lives. The elector reports
/// why this has failed.
pub(super) fn lock_as_guardian(config: &Config, plan: &ExecPlan) -> Option<File> {
    (std::process::id() == 1).then_some(())?;
    let file = open(&path(config, plan).ok()?).ok()?;
    fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive).ok()?;
    Some(file)
}

/// Locks the file for the elector. If that is not possible, says why in the log of a pod.
pub(super) fn lock_as_elector(config: &Config, plan: &ExecPlan) -> Option<Box<dyn BallotStore>> {
    match path(config, plan).and_then(BallotFile::lock) {
        Ok(file) => Some(Box::new(file)),
        Err(obstacle) => {
            if plan.log.logs_crash_release_obstacle {
                log_crash_costs_ttl(&config.election, &obstacle.to_string());
            }
            None
        }
    }
}

/// The file's path, if the plan allows a release and its directory is suitable.
fn path(config: &Config, plan: &ExecPlan) -> Result<PathBuf, Obstacle> {
    let directory = plan.release_after_crash.clone()?;
    // Elsewhere, erasing the ballot could block or fail, and a lock could be lost while its holder lives.
    if statfs(&directory).map_err(io::Error::from)?.filesystem_type() != TMPFS_MAGIC {
        return Err(Obstacle::NotTmpfs);
    }
    Ok(directory.join(format!("ballot-{}", object_name(&config.election))))
}

fn open(path: &Path) -> io::Result<File> {
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    File::options().read(true).write(true).create(true).mode(0o600).custom_flags(flags.bits()).open(path)
}

impl BallotFile {
    fn lock(path: PathBuf) -> Result<Self, Obstacle> {
        if !guardian::is_process_one() {
            return Err(Obstacle::NotProcessOne);
        }

        let file = open(&path)?;
        // The kernel gives no PID for a holder in another container.
        let record_lock = fcntl_getlk(&file, &FlockType::WriteLock.into()).map_err(io::Error::from)?;
        let is_guarded = record_lock.and_then(|lock| lock.pid).is_some_and(rustix::process::Pid::is_init);
        if !is_guarded || file.try_lock().is_err() {
            return Err(Obstacle::InUse);
        }

        let metadata = file.metadata()?;
        if !metadata.is_file() {
            return Err(io::Error::other(format!("{} is not a regular file", path.display())).into());
        }
        let boot_id = fs::read_to_string("/proc/sys/kernel/random/boot_id")?;
        let identity = format!("{}:{}:{}", boot_id.trim(), metadata.dev(), metadata.ino());
        Ok(Self { file, path, identity })
    }
}

impl BallotStore for BallotFile {
    fn take(&mut self) -> Option<StoredBallot> {
        let mut text = String::new();
        let read = (&self.file).take(CONTENT_BYTES as u64 + 1).read_to_string(&mut text);
        self.erase().ok()?;

        let stored = parse(&text, &self.identity);
        if stored.is_none() && !matches!(read, Ok(0)) {
            tracing::warn!(file = %self.path.display(),
                "the note of the previous container is damaged or a copy: its lease has to expire");
        }
        stored
    }

    fn write(&mut self, stored: &StoredBallot) -> io::Result<()> {
        self.file.write_all_at(format(stored, &self.identity).as_bytes(), 0)
    }

    /// Needs no free space, and no permission for the directory.
    fn erase(&mut self) -> io::Result<()> {
        self.file.set_len(0)
    }

    fn close(&mut self) -> io::Result<()> {
        self.erase()?;
        // Otherwise a backup could be restored into this very file, and bring its ballot back.
        let _ = fs::remove_file(&self.path);
        Ok(())
    }
}

fn format(stored: &StoredBallot, identity: &str) -> String {
    let StoredBallot { ballot, term, elected_us, renewed_us, fence_margin } = stored;
    let line = format!("{identity} {ballot} {term} {elected_us} {renewed_us} {}", whole_ms(*fence_margin));
    format!("{line:width$}\n", width = CONTENT_BYTES - 1)
}

/// Returns `None` if the content is damaged, or was written to another file than that with this `identity`.
fn parse(text: &str, identity: &str) -> Option<StoredBallot> {
    let words: Vec<_> = text.split_whitespace().collect();
    let [_, ballot, term, elected_us, renewed_us, margin_ms] = words[..] else { return None };
    let stored = StoredBallot {
        ballot: ballot.parse().ok()?,
        term: term.parse().ok()?,
        elected_us: elected_us.parse().ok()?,
        renewed_us: renewed_us.parse().ok()?,
        fence_margin: Duration::from_millis(margin_ms.parse().ok()?),
    };
    (format(&stored, identity) == text).then_some(stored)
}

#[cfg(test)]
mod tests {
    use quorate_proto::Ballot;

    use super::*;

    #[test]
    fn ballot_parses_only_if_whole_and_in_its_own_file() {
        let identity = format!("00000000-0000-0000-0000-000000000000:{0}:{0}", u64::MAX);
        for seed in (0..200_u64).chain([u64::MAX]) {
            let number = |step: u32| if seed == u64::MAX { seed } else { seed.wrapping_pow(step) };
            let stored = StoredBallot {
                ballot: Ballot(u128::from(number(9)) << 64 | u128::from(seed)),
                term: number(5),
                elected_us: number(7),
                renewed_us: number(8),
                fence_margin: Duration::from_millis(number(2)),
            };
            let text = format(&stored, &identity);
            assert_eq!((text.len(), parse(&text, &identity)), (CONTENT_BYTES, Some(stored)));
            assert_eq!(parse(&text, "another:1:2"), None);
            assert_eq!(parse(&text.repeat(2), &identity), None);
            assert!((0..CONTENT_BYTES).all(|length| parse(&text[..length], &identity).is_none()));
        }
    }
}
