//! What a process reports about a lease to the process that runs the command: lines in a pipe, each written at once.
//!
//! Instants are those of this host's clocks, which all of its processes share.

use std::io::{self, Write};

use rustix::io::ioctl_fionbio;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::net::unix::pipe;

use crate::core::{EndReason, Moment, Term};
use crate::election::{ENDS, end_word};

/// One line of the pipe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LeaseUpdate {
    /// The command may run in this term, until this instant.
    Lead(Term, Moment),
    /// The lease has been renewed until this instant.
    Until(Moment),
    /// The command must stop.
    Stop(EndReason),
}

impl LeaseUpdate {
    fn line(self) -> String {
        match self {
            Self::Lead(term, until) => format!("lead {} {} {term}\n", until.boot_ns(), until.raw_ns()),
            Self::Until(until) => format!("until {} {}\n", until.boot_ns(), until.raw_ns()),
            Self::Stop(reason) => format!("stop {}\n", end_word(reason)),
        }
    }

    fn parse(line: &str) -> Option<Self> {
        let words: Vec<_> = line.split(' ').collect();
        let until = |boot: &str, raw: &str| Some(Moment::from_nanos(boot.parse().ok()?, raw.parse().ok()?));
        match words[..] {
            ["lead", boot, raw, term] => Some(Self::Lead(term.parse().ok()?, until(boot, raw)?)),
            ["until", boot, raw] => Some(Self::Until(until(boot, raw)?)),
            ["stop", word] => ENDS.into_iter().find(|reason| end_word(*reason) == word).map(Self::Stop),
            _ => None,
        }
    }
}

/// The pipe's end in the process that takes part in the election.
///
/// Not tokio's: it writes nothing before its runtime has seen room in the pipe, so the first line would be lost.
pub(super) struct LeaseSender(io::PipeWriter);

impl LeaseSender {
    pub(super) fn new(pipe: io::PipeWriter) -> io::Result<Self> {
        ioctl_fionbio(&pipe, true)?;
        Ok(Self(pipe))
    }

    /// Never waits. If the pipe is full, a suspended reader misses a renewal, and stops the command too early.
    /// Returns whether the other end is still open.
    pub(super) fn tell(&self, word: LeaseUpdate) -> bool {
        !(&self.0).write(word.line().as_bytes()).is_err_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
    }
}

/// The pipe's end in the process that runs the command.
pub(super) struct LeaseReceiver(Lines<BufReader<pipe::Receiver>>);

impl LeaseReceiver {
    pub(super) fn new(pipe: std::fs::File) -> io::Result<Self> {
        Ok(Self(BufReader::new(pipe::Receiver::from_file(pipe)?).lines()))
    }

    /// `None` once the other end is closed. Dropping the future loses nothing.
    pub(super) async fn next(&mut self) -> Option<LeaseUpdate> {
        LeaseUpdate::parse(&self.0.next_line().await.ok()??)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[tokio::test]
    async fn what_is_said_before_anybody_listens_is_heard() {
        let (heard, said) = io::pipe().unwrap();
        let teller = LeaseSender::new(said).unwrap();
        teller.tell(LeaseUpdate::Stop(EndReason::Lost));
        let heard = std::os::fd::OwnedFd::from(heard);
        ioctl_fionbio(&heard, true).unwrap();
        let mut listener = LeaseReceiver::new(heard.into()).unwrap();
        assert_eq!(listener.next().await, Some(LeaseUpdate::Stop(EndReason::Lost)));
        drop(teller);
        assert_eq!(listener.next().await, None);
    }

    #[test]
    fn what_is_said_about_a_lease_is_understood() {
        let until = Moment::from_nanos(u64::MAX, 7);
        for word in ENDS
            .map(LeaseUpdate::Stop)
            .into_iter()
            .chain([LeaseUpdate::Lead(3, until), LeaseUpdate::Until(until)])
        {
            assert_eq!(LeaseUpdate::parse(word.line().trim_end()), Some(word));
        }
        assert_eq!(LeaseUpdate::parse("stop it"), None);
    }
}
