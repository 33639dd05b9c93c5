//! Finds the primary of a voter that is under Sentinel or in a cluster, and lets witnesses confirm it.
//!
//! Each request waits for a question that is sent after it has begun. Requests of the same moment share one, such as the
//! renewals of all elections of a process. The rule itself is [`quorate_proto::Witnesses`].

mod cluster_nodes;
mod member;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use quorate_host::clock;
use quorate_proto::{Mutation, Primary, Witnesses};
use tokio::sync::watch;

pub use self::member::MemberAnswer;
pub(super) use self::member::own_id;
use super::error::{VoterError, VoterErrorKind};
use super::kind::no_node;
use super::settings::{Address, Credentials, Endpoint, Group, VoterSettings};
use super::{Kind, Voter, lock};

/// How long a question waits for the verdict on the one before. It limits the questions of a process to 200 a second
/// where witnesses are slow.
const LONGEST_QUEUEING: Duration = Duration::from_millis(5);
/// How many nodes of a cluster without witnesses are asked next to the configured ones.
const MOST_OTHER_NODES: usize = 6;
/// How long such nodes may answer after the first. A node that is cut off may be the quickest.
const GRACE: Duration = Duration::from_millis(50);

/// What all members say, for people.
#[derive(Clone, Debug)]
pub struct GroupSurvey {
    /// The members. For an ordinary URL that leads to a cluster, that node.
    pub group: Group,
    /// The answer of each.
    pub answers: Vec<(Address, Result<MemberAnswer, VoterError>)>,
    /// The answer that counts.
    pub verdict: Result<MemberAnswer, VoterError>,
}

type Verdict = Result<Arc<MemberAnswer>, VoterError>;

/// The Sentinels or nodes of one voter, with their connections.
pub(super) struct Members {
    pub(super) group: Group,
    /// In a cluster: the key prefix, whose slot is asked for.
    pub(super) key_prefix: Option<Arc<str>>,
    slot: u16,
    credentials: Credentials,
    configured: Vec<Voter>,
    witnesses: Mutex<Witnesses>,
    /// The question that is not sent yet, and the longest timeout of those who wait for it.
    next: Mutex<Option<(watch::Receiver<Option<Verdict>>, Duration)>>,
    /// Held from the sending of a question to its verdict.
    turn: tokio::sync::Mutex<()>,
    /// What a cluster without witnesses has said last, for its other nodes.
    last: Mutex<Option<Arc<MemberAnswer>>>,
}

impl Members {
    /// `key_prefix` is `None` for Sentinels.
    pub(super) fn new(group: Group, credentials: &Credentials, key_prefix: Option<Arc<str>>) -> Self {
        let credentials = if key_prefix.is_some() { credentials.clone() } else { credentials.of_sentinels() };
        let mut new = Self {
            witnesses: Mutex::new(Witnesses::new(group.members.len(), Mutation::default())),
            slot: key_prefix.as_deref().map_or(0, cluster_nodes::slot_of),
            group,
            key_prefix,
            credentials,
            configured: Vec::new(),
            next: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
            last: Mutex::default(),
        };
        new.configured = new.group.members().map(|address| new.member(address)).collect();
        new
    }

    fn member(&self, address: Address) -> Voter {
        let kind = if self.key_prefix.is_some() { Kind::Node } else { Kind::Sentinel };
        let (name, credentials) = (address.server(), self.credentials.clone());
        // A witness runs no script.
        let trust = quorate_proto::TrustServers::None;
        Voter::of_kind(
            VoterSettings {
                name,
                endpoint: Endpoint { address, database: 0 },
                credentials,
                trust,
                listed: crate::Listed::Present,
            },
            kind,
        )
    }

    /// Returns when the host names of all members are resolved.
    pub(super) async fn look_up(&self) {
        join_all(self.configured.iter().map(|member| member.root.route.look_up(member.address()))).await;
    }

    /// Where the primary is.
    pub(super) async fn find(self: &Arc<Self>, timeout: Duration) -> Verdict {
        if self.group.has_witnesses() { self.question(timeout).await } else { self.ask_any(timeout).await }
    }

    /// The primary that a majority of the witnesses names, asked from now on, unless it is this one or there are none.
    pub(super) async fn names_other_than(
        self: &Arc<Self>,
        primary: &Primary<String>,
        timeout: Duration,
    ) -> Result<Option<Arc<MemberAnswer>>, VoterError> {
        if !self.group.has_witnesses() {
            return Ok(None);
        }
        Ok(Some(self.question(timeout).await?).filter(|named| named.testimony.primary != *primary))
    }

    /// The verdict on a question that is sent after this call has begun.
    async fn question(self: &Arc<Self>, timeout: Duration) -> Verdict {
        let mut verdict = {
            let mut next = lock(&self.next);
            // A question whose sender is gone has ended with its runtime.
            next.take_if(|(verdict, _)| verdict.has_changed().is_err());
            let (verdict, longest) = next.get_or_insert_with(|| {
                let (sender, verdict) = watch::channel(None);
                tokio::spawn(Arc::clone(self).ask_all(sender));
                (verdict, timeout)
            });
            *longest = timeout.max(*longest);
            verdict.clone()
        };
        let verdict = verdict.wait_for(Option::is_some).await.ok().and_then(|verdict| verdict.clone());
        verdict.unwrap_or_else(|| Err(VoterError::new(VoterErrorKind::Witnesses)))
    }

    /// Sends the verdict as soon as there is one. Later answers may still raise the epoch.
    async fn ask_all(self: Arc<Self>, verdict: watch::Sender<Option<Verdict>>) {
        tokio::task::yield_now().await;
        let mut turn = tokio::time::timeout(LONGEST_QUEUEING, self.turn.lock()).await.ok();
        let Some((_, timeout)) = lock(&self.next).take() else { return };
        // Ends before the requests do, so that their error names the witnesses.
        let mut asking = self.asking(&self.configured, timeout * 4 / 5);
        let mut answers = Vec::new();
        while let Some(answer) = asking.next().await {
            answers.push(answer);
            if let Some(named) = self.named(&answers).filter(|_| verdict.borrow().is_none()) {
                verdict.send_replace(Some(Ok(Arc::new(named.clone()))));
                drop(turn.take());
            }
        }
        if verdict.borrow().is_none() {
            verdict.send_replace(Some(Err(self.failure(&answers))));
        }
    }

    /// The newest that any node of a cluster without witnesses knows. If it is wrong, the named node says `MOVED`.
    async fn ask_any(&self, timeout: Duration) -> Verdict {
        let last = lock(&self.last).clone();
        let others = last.iter().flat_map(|last| &last.nodes).take(MOST_OTHER_NODES);
        let others: Vec<Voter> = others.map(|address| self.member(address.clone())).collect();
        let (limit, mut answers) = (timeout * 4 / 5, Vec::new());
        let mut asking = self.asking(&self.configured, limit);
        asking.extend(others.iter().map(|other| self.ask(other, limit)));
        while self.newest_of_cluster(&answers, last.as_deref()).is_none()
            && let Some(answer) = asking.next().await
        {
            answers.push(answer);
        }
        let rest = asking.for_each(|answer| {
            answers.push(answer);
            std::future::ready(())
        });
        let _ = tokio::time::timeout(GRACE.min(timeout / 5), rest).await;
        let is_standalone = |(address, answer): &Answer| {
            self.is_configured(address) && answer.as_ref().is_err_and(|error| *error == no_node())
        };
        if answers.iter().filter(|answer| is_standalone(answer)).count() >= self.configured.len() {
            return Err(no_node());
        }
        let named =
            self.newest_of_cluster(&answers, last.as_deref()).ok_or_else(|| self.failure(&answers))?;
        Ok(Arc::clone(lock(&self.last).insert(Arc::new(named.clone()))))
    }

    /// A remembered address may now be of another cluster. So such a node counts only if it has another node in common
    /// with a configured one, or, if none of those answers, with the last answer.
    fn newest_of_cluster<'a>(
        &self,
        answers: &'a [Answer],
        last: Option<&MemberAnswer>,
    ) -> Option<&'a MemberAnswer> {
        let ours = newest(answers.iter().filter(|(address, _)| self.is_configured(address))).or(last)?;
        let is_ours = |id: &String| *id == ours.testimony.witness || ours.ids.contains(id);
        newest(answers.iter().filter(|(address, answer)| {
            self.is_configured(address) || answer.as_ref().is_ok_and(|answer| answer.ids.iter().any(is_ours))
        }))
    }

    fn is_configured(&self, address: &Address) -> bool {
        self.configured.iter().any(|member| member.address() == address)
    }

    fn asking<'a>(
        &'a self,
        members: &'a [Voter],
        timeout: Duration,
    ) -> FuturesUnordered<BoxFuture<'a, Answer>> {
        members.iter().map(|member| self.ask(member, timeout)).collect()
    }

    /// Boxed, because connecting asks members, and asking them connects.
    fn ask<'a>(&'a self, member: &'a Voter, timeout: Duration) -> BoxFuture<'a, Answer> {
        Box::pin(async move {
            (member.address().clone(), member::ask(member, &self.group, self.slot, timeout).await)
        })
    }

    fn named<'a>(&self, answers: &'a [Answer]) -> Option<&'a MemberAnswer> {
        let given = || answers.iter().filter_map(|(_, answer)| answer.as_ref().ok());
        // A node that no other witness knows may be of another cluster, whose epochs say nothing.
        let counts = |answer: &&MemberAnswer| {
            self.key_prefix.is_none() || given().any(|other| other.ids.contains(&answer.testimony.witness))
        };
        let testimonies: Vec<_> = given().filter(counts).map(|answer| answer.testimony.clone()).collect();
        let primary = lock(&self.witnesses).verdict(clock::now().at, &testimonies)?;
        given().find(|answer| answer.testimony.primary == *primary)
    }

    /// Why these answers name no primary.
    fn failure(&self, answers: &[Answer]) -> VoterError {
        let mut answers: Vec<(String, _)> =
            answers.iter().map(|(address, answer)| (address.server(), answer)).collect();
        answers.sort_by(|(one, _), (other, _)| one.cmp(other));
        let errors: Vec<&VoterError> =
            answers.iter().filter_map(|(_, answer)| answer.as_ref().err()).collect();
        if let Some(first) = errors.first()
            && errors.len() == answers.len()
            && errors.iter().all(|error| error.kind == first.kind)
        {
            let members = if self.key_prefix.is_some() { "nodes" } else { "Sentinels" };
            return (*first).clone().and(&format!("at all {members}"));
        }
        let highest = lock(&self.witnesses).highest_epoch();
        let said = answers.iter().map(|(member, answer)| match answer {
            Ok(MemberAnswer { testimony, address, .. }) if testimony.primary.epoch < highest => {
                format!(
                    "{member} names {} of epoch {}, but epoch {highest} was seen",
                    address.server(),
                    testimony.primary.epoch
                )
            }
            Ok(answer) => format!("{member} names {}", answer.address.server()),
            Err(error) => format!("{member}: {}", error.advice().0),
        });
        let failure = VoterError::with(VoterErrorKind::Witnesses, said.collect::<Vec<_>>().join("; "));
        if errors.len() * 2 < answers.len() {
            return failure;
        }
        let problem = format!("{} of its {} Sentinels or nodes give no answer", errors.len(), answers.len());
        failure.with_problem(&problem).with_remedy("start them, or check the network between")
    }

    /// Waits for the answer of each member.
    pub(super) async fn survey(&self, timeout: Duration) -> GroupSurvey {
        let answers = join_all(self.configured.iter().map(|member| self.ask(member, timeout))).await;
        let named = if self.group.has_witnesses() { self.named(&answers) } else { newest(&answers) };
        let verdict = named.cloned().ok_or_else(|| self.failure(&answers));
        GroupSurvey { group: self.group.clone(), answers, verdict }
    }
}

type Answer = (Address, Result<MemberAnswer, VoterError>);

fn newest<'a>(answers: impl IntoIterator<Item = &'a Answer>) -> Option<&'a MemberAnswer> {
    answers
        .into_iter()
        .filter_map(|(_, answer)| answer.as_ref().ok())
        .max_by_key(|answer| answer.testimony.primary.epoch)
}
