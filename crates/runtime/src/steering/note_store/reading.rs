//! One read of the notes at all voters, and when enough of them have responded.

use std::sync::Arc;

use futures_util::stream::{Stream, StreamExt};
use quorate_proto::{ListStage, VoterSet};
use quorate_redis::{Note, VoterError, VoterErrorKind, VoterLists};

use super::Kinds;

/// Requests to all voters for their notes about candidates and operator requests.
pub(in crate::steering) struct Reading<A> {
    responses: A,
    read: NotesRead,
    lists: Arc<VoterLists>,
}

/// The notes of each voter that responded.
#[derive(Debug, Default)]
pub(in crate::steering) struct NotesRead {
    pub(in crate::steering) candidates: Vec<Vec<Note>>,
    /// By the number of the voter.
    pub(in crate::steering) requests: Vec<(usize, Vec<Note>)>,
    /// The errors of the other voters.
    errors: Vec<(usize, VoterError)>,
    /// A quorum of voters has responded, if only to refuse.
    pub(in crate::steering) is_informed: bool,
}

impl<A: Stream<Item = (usize, Kinds)> + Unpin> Reading<A> {
    pub(super) fn new(responses: A, lists: Arc<VoterLists>) -> Self {
        Self { responses, read: NotesRead::default(), lists }
    }

    /// Waits until a quorum of voters has responded, or all others have timed out. Returns all notes so far.
    pub(in crate::steering) async fn quorum(&mut self) -> &NotesRead {
        self.until(|read| read.is_informed).await
    }

    /// Waits until all voters have responded or timed out.
    pub(in crate::steering) async fn all(&mut self) -> &NotesRead {
        self.until(|_| false).await
    }

    async fn until(&mut self, is_enough: fn(&NotesRead) -> bool) -> &NotesRead {
        while !is_enough(&self.read) {
            let Some((place, response)) = self.responses.next().await else {
                self.read.is_informed = self.lists.list().is_quorum(self.read.responded());
                break;
            };
            match response.map(<[Vec<Note>; 2]>::try_from) {
                Ok(Ok([candidates, requests])) => {
                    self.read.candidates.push(candidates);
                    self.read.requests.push((place, requests));
                }
                Ok(Err(_)) => {}
                Err(error) => self.read.errors.push((place, error)),
            }
            // A new process may yet learn that its former voters are retired, and those hear of no pause.
            let list = self.lists.list();
            let is_former = list.version().stage == ListStage::Former;
            let strictest = if is_former { list.at(list.version().next()) } else { list };
            self.read.is_informed = strictest.is_quorum(self.read.responded());
        }
        &self.read
    }
}

impl NotesRead {
    /// The voters that have responded, if only to refuse.
    fn responded(&self) -> VoterSet {
        let refused = self.errors.iter().filter(|(_, error)| is_refusal(error)).map(|(place, _)| *place);
        self.requests.iter().map(|(place, _)| *place).chain(refused).collect()
    }

    /// The errors of voters that responded, but refused the request.
    pub(in crate::steering) fn refusals(&self) -> impl Iterator<Item = &VoterError> {
        self.errors.iter().map(|(_, error)| error).filter(|error| is_refusal(error))
    }
}

/// Whether the voter has responded, but refused the request.
fn is_refusal(error: &VoterError) -> bool {
    !matches!(
        error.kind,
        VoterErrorKind::Timeout
            | VoterErrorKind::Refused
            | VoterErrorKind::Unreachable
            | VoterErrorKind::Dns
            | VoterErrorKind::Loading
    )
}
