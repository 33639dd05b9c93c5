//! Queries the holder of a lock without taking the lock.
//!
//! The query polls each voter once, as `quorate status` does. No candidate is started, so the query does not
//! lengthen the first lock's wait for new servers, and delays no request for the lock. The result may be
//! outdated as soon as it is returned.

use std::collections::BTreeMap;

use futures_util::future::{join_all, try_join_all};
use futures_util::stream::{FuturesUnordered, StreamExt};
use quorate_proto::{Ballot, LeaseKey, Operation, VoterIndex, VoterList, VoterResponse, VoterSet};
use quorate_redis::Reply;
use quorate_runtime::{HolderInfo, Leader, ScopedVoter, TRY_LOCK_ROUND_TRIPS};

use super::LockBuilder;
use crate::error::Error;

#[derive(Default)]
struct HolderVotes {
    /// For each holder, the voters that have its lease.
    held: Vec<(Ballot, Leader, VoterSet)>,
    /// The voters that have the key of another kind of Redis lock, or a reservation.
    foreign: VoterSet,
    is_reserved: bool,
    free: VoterSet,
    /// The voters whose poll failed, by name, each with its error.
    missing: BTreeMap<String, String>,
}

enum LockState {
    Free,
    Held(Leader),
    Reserved,
    Foreign,
}

impl LockBuilder {
    /// Asks the voters who has the lock, and does not take it. Returns `None` if the lock is free. With a
    /// [`limit`](Self::limit) the result is the holder of the lowest slot that is held.
    ///
    /// The query takes one round trip, or a fifth of the TTL if voters do not respond. A process that has
    /// crashed counts as the holder until its lease has expired. Use the result for display: only taking the
    /// lock excludes others.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// let lock = voters.lock("invoice-42").identity("billing-1").take().await?;
    ///
    /// let holder = voters.lock("invoice-42").holder().await?;
    /// assert_eq!(holder.and_then(|holder| holder.identity).as_deref(), Some("billing-1"));
    /// # Ok(()) });
    /// ```
    ///
    /// # Errors
    ///
    /// [`Error::HolderUnknown`] if the voters cannot tell. [`Error::Locked`] without a holder if another kind
    /// of Redis lock has the name. [`Error::Reserved`], [`Error::Setting`], [`Error::NoRuntime`].
    pub async fn holder(&self) -> Result<Option<Leader>, Error> {
        Ok(self.holders().await?.into_iter().flatten().next())
    }

    /// The [`holder`](Self::holder) of each slot.
    ///
    /// # Errors
    ///
    /// The errors of [`holder`](Self::holder).
    pub async fn holders(&self) -> Result<Vec<Option<Leader>>, Error> {
        self.check_limit()?;
        try_join_all((0..self.limit).map(|slot| self.holder_of(slot))).await
    }

    /// Whether the lock is held. With a [`limit`](Self::limit), whether all slots are held.
    ///
    /// # Errors
    ///
    /// As [`holder`](Self::holder), but another kind of Redis lock, or a reservation, counts as a holder.
    pub async fn is_locked(&self) -> Result<bool, Error> {
        self.check_limit()?;
        let mut result = Ok(true);
        for holder in join_all((0..self.limit).map(|slot| self.holder_of(slot))).await {
            match holder {
                Ok(None) => return Ok(false),
                Ok(Some(_)) | Err(Error::Locked { .. } | Error::Reserved { .. }) => {}
                Err(error) => result = result.and(Err(error)),
            }
        }
        result
    }

    async fn holder_of(&self, slot: usize) -> Result<Option<Leader>, Error> {
        let settings = self.candidate.for_lock(None, slot).lock_settings(&self.voters)?;
        let lock = settings.candidate_info.election;
        let timeout = settings.timing.voter_timeout * TRY_LOCK_ROUND_TRIPS;
        let poll = |(index, ScopedVoter { voter, scope })| async move {
            let reply = voter.send_request(&scope, &Operation::observe(None).into(), "", timeout).await;
            (index, voter, reply)
        };
        let node = self.voters.node(self.candidate.prefix());
        let asked = node.scoped(&lock).enumerate().filter(|(_, one)| !one.is_retired());
        let mut polls: FuturesUnordered<_> = asked.map(poll).collect();
        let mut holder_votes = HolderVotes::default();
        while let Some((index, voter, reply)) = polls.next().await {
            holder_votes.add(index, voter.name(), reply);
            match holder_votes.lock_state(node.lists().list()) {
                Some(LockState::Free) => return Ok(None),
                Some(LockState::Held(holder)) => return Ok(Some(holder)),
                Some(LockState::Reserved) => return Err(Error::Reserved { lock }),
                Some(LockState::Foreign) => return Err(Error::Locked { lock, holder: None }),
                None => {}
            }
        }
        Err(Error::HolderUnknown { lock, missing: holder_votes.missing })
    }
}

impl HolderVotes {
    fn add(&mut self, index: VoterIndex, voter: &str, reply: Reply) {
        if reply.is_reserved() {
            self.is_reserved = true;
            return self.foreign.insert(index);
        }
        let Reply { response, details, error, .. } = reply;
        let observation = match response {
            VoterResponse::Observed(observation) => observation,
            // A server without data, such as a new one, stores no lease and counts as free.
            VoterResponse::Amnesia => return self.free.insert(index),
            _ => {
                let cause = error.map_or_else(|| "no answer".to_owned(), |error| error.to_string());
                self.missing.insert(voter.to_owned(), cause);
                return;
            }
        };

        match (observation.key, observation.seen.holder) {
            (LeaseKey::Foreign { .. }, _) => self.foreign.insert(index),
            (LeaseKey::Holders { .. }, Some(ballot)) if !observation.seen.released => {
                if let Some((_, holder, voters)) = self.held.iter_mut().find(|(known, ..)| *known == ballot) {
                    // The smallest term is the holder's: a re-admitted voter may store a later term, but each
                    // quorum includes a voter that elected the holder.
                    holder.term = holder.term.min(observation.term);
                    voters.insert(index);
                } else {
                    let who = HolderInfo::parse(&details.unwrap_or_default().who);
                    self.held.push((ballot, who.leading(observation.term), [index].into_iter().collect()));
                }
            }
            (LeaseKey::Holders { .. } | LeaseKey::Free, _) => self.free.insert(index),
        }
    }

    /// Decides whether the lock is held. Returns `None` while the voters without a response could still
    /// complete a holder's quorum.
    fn lock_state(&self, list: VoterList) -> Option<LockState> {
        if let Some((_, holder, _)) = self.held.iter().find(|(.., held)| list.is_quorum(*held)) {
            return Some(LockState::Held(holder.clone()));
        }
        if list.can_block_quorum(self.foreign) {
            return Some(if self.is_reserved { LockState::Reserved } else { LockState::Foreign });
        }
        let shares = || self.held.iter().map(|(.., held)| *held).chain([self.foreign]);
        let unknown = shares().fold(list.all().without(self.free), VoterSet::without);
        if self.is_reserved {
            // The reserved voters may complete the quorum of a holder that the other voters show.
            let completes =
                |(.., held): &&(Ballot, Leader, VoterSet)| list.is_quorum(held.with(self.foreign));
            if let Some((_, holder, _)) = self.held.iter().find(completes) {
                return Some(LockState::Held(holder.clone()));
            }
        }
        shares().all(|share| !list.is_quorum(share.with(unknown))).then_some(LockState::Free)
    }
}
