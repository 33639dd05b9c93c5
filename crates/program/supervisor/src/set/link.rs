//! The connection between the process that takes part in a set of elections and the child that runs one
//! command: a socket pair with a line of JSON for each message.
//!
//! Both sides are the same build of the program, so the format is free to change. Instants are readings of
//! the host's clocks, which both processes share.

use std::io;
use std::marker::PhantomData;
use std::os::unix::net::UnixStream;

use quorate_proto::{EndReason, Moment, Term};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};

use crate::command::LeaseName;
use crate::command::runner::{CommandPlan, Report};

/// The number of unsent bytes above which the connection counts as congested. The socket's buffer is then
/// full, with hundreds of unread messages.
const MAX_BACKLOG_BYTES: usize = 4096;

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ToChild {
    /// The first message, with all settings of the child. The child reads no configuration itself.
    Begin(Box<ChildSettings>),
    /// The command may act in this term, until this instant.
    Lead(Term, #[serde(with = "moment")] Moment),
    Renewed {
        #[serde(with = "moment")]
        until: Moment,
        /// The present value of [`ChildSettings::has_exclusive_quota`].
        has_exclusive_quota: bool,
    },
    /// The command must stop acting for the term.
    Stop(#[serde(with = "end_reason")] EndReason),
    /// The response to [`FromChild::WantsCheckTurn`]: one early health check may start now.
    CheckTurn,
    /// The election or the parent ends: the child has to stop its command, and exit.
    End,
}

/// The settings of a child: the command of one election, the name of its lease, and the time between killing
/// the command and the end of the lease.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ChildSettings {
    pub(super) plan: CommandPlan,
    pub(super) lease_name: LeaseName,
    pub(super) fence_margin: std::time::Duration,
    /// The soft limit of open files to restore for the command. Otherwise the command would inherit the
    /// parent's raised limit.
    pub(super) open_files_limit: Option<u64>,
    /// Whether `exec` and its commands have a CPU quota to themselves, so that the command gets a low
    /// priority.
    pub(super) has_exclusive_quota: bool,
    /// Whether the child's work has to prove the revision. Such a child serves one leadership.
    pub(super) is_on_trial: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum FromChild {
    /// A report from the child's runner.
    Report(Report),
    /// The work has stopped: no process acts for this term any more.
    Closed(Term),
    /// An early health check waits for its turn.
    WantsCheckTurn,
    /// The last message: why the child exits.
    Exiting(ChildOutcome),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum ChildOutcome {
    /// The child was asked to exit, or the single term that it served is over.
    Done,
    /// The command has exited with this code: under `--on-exit exit`, or after a signal.
    Command(u8),
    /// Leadership was lost, and `--on-lost` or the watchdog requires the child to exit.
    Lost,
}

/// One end of the connection between parent and child. Sending never waits, so a suspended process cannot
/// block its peer.
pub(super) struct Link<In, Out> {
    lines: Lines<BufReader<OwnedReadHalf>>,
    /// The socket's writing half; `None` once this side has closed or the peer is gone.
    writer: Option<OwnedWriteHalf>,
    /// Encoded messages that wait to be sent. They are written while [`Link::next`] is awaited.
    backlog: Vec<u8>,
    messages: PhantomData<fn(Out) -> In>,
}

impl<In: DeserializeOwned, Out: Serialize> Link<In, Out> {
    /// Wraps one end of the socket pair. Must be called within a tokio runtime.
    pub(super) fn new(socket: UnixStream) -> io::Result<Self> {
        socket.set_nonblocking(true)?;
        let (reader, writer) = tokio::net::UnixStream::from_std(socket)?.into_split();
        let lines = BufReader::new(reader).lines();
        Ok(Self { lines, writer: Some(writer), backlog: Vec::new(), messages: PhantomData })
    }

    pub(super) fn send(&mut self, message: &Out) {
        // Serializing fails only for maps whose keys are not strings, which no message has.
        if let (Some(_), Ok(line)) = (&self.writer, serde_json::to_vec(message)) {
            self.backlog.extend(line.into_iter().chain(*b"\n"));
        }
    }

    /// Whether the peer has stopped reading. Callers should then skip optional messages.
    pub(super) fn is_congested(&self) -> bool {
        self.backlog.len() > MAX_BACKLOG_BYTES
    }

    /// Closes the writing half. The peer reads end-of-file, and can still write.
    pub(super) fn close(&mut self) {
        self.writer = None;
        self.backlog.clear();
    }

    /// The next message; `None` once the other side has closed. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<In> {
        loop {
            let writing = async {
                match &mut self.writer {
                    Some(writer) if !self.backlog.is_empty() => writer.write(&self.backlog).await,
                    _ => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                written = writing => match written {
                    Ok(length) => drop(self.backlog.drain(..length)),
                    Err(_) => self.close(),
                },
                line = self.lines.next_line() => return serde_json::from_str(&line.ok()??).ok(),
            }
        }
    }

    /// Waits until the kernel has taken all messages, and closes.
    pub(super) async fn finish(mut self) {
        if let Some(writer) = &mut self.writer {
            // Ignore errors, because the peer may have exited.
            let _ = writer.write_all(&self.backlog).await;
        }
    }
}

mod moment {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use quorate_proto::Moment;

    pub(super) fn serialize<S: Serializer>(moment: &Moment, to: S) -> Result<S::Ok, S::Error> {
        (moment.boot_ns(), moment.raw_ns()).serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Moment, D::Error> {
        Deserialize::deserialize(from).map(|(boot_ns, raw_ns)| Moment::from_nanos(boot_ns, raw_ns))
    }
}

mod end_reason {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    use quorate_proto::{END_REASONS, EndReason, end_reason_str};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it with a reference")]
    pub(super) fn serialize<S: Serializer>(reason: &EndReason, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(end_reason_str(*reason))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<EndReason, D::Error> {
        let word = String::deserialize(from)?;
        END_REASONS
            .iter()
            .copied()
            .find(|reason| end_reason_str(*reason) == word)
            .ok_or_else(|| Error::custom(word))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;
    use quorate_proto::END_REASONS;

    #[tokio::test]
    async fn link_delivers_large_message_then_eof() {
        let (one, other) = UnixStream::pair().unwrap();
        let mut sender = Link::<String, String>::new(one).unwrap();
        let mut receiver = Link::<String, String>::new(other).unwrap();
        let message = "two\nlines".repeat(100_000);
        sender.send(&message);
        assert!(sender.is_congested());
        tokio::select! {
            _ = sender.next() => unreachable!("nothing is sent back"),
            line = receiver.next() => assert_eq!(line, Some(message)),
        }
        sender.close();
        assert_eq!(receiver.next().await, None);
    }

    #[test]
    fn deadlines_and_end_reasons_survive_serialization() {
        let until = Moment::from_nanos(u64::MAX, 7);
        for sent in END_REASONS.iter().copied().map(ToChild::Stop).chain([ToChild::Lead(3, until)]) {
            let received: ToChild = serde_json::from_str(&serde_json::to_string(&sent).unwrap()).unwrap();
            assert_eq!(format!("{received:?}"), format!("{sent:?}"));
        }
    }
}
