//! Finds the primary of a voter that is under Sentinel or in a cluster, and lets witnesses confirm it.
//!
//! Each request waits for a question that is sent after it has begun. Requests of the same moment share one, such as the
//! renewals of all elections of a process. The rule itself is [`quorate_proto::Witnesses`].

mod cluster_nodes;
mod member;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use quorate_proto::{Mutation, Primary, Witnesses};
use tokio::sync::watch;

pub use self::member::MemberAnswer;
use super::error::{VoterError, VoterErrorKind};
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
    members: Vec<Voter>,
    witnesses: Mutex<Witnesses>,
    /// The question that is not sent yet, and the longest timeout of those who wait for it.
    next: Mutex<Option<(watch::Receiver<Option<Verdict>>, Duration)>>,
    /// Held from the sending of a question to its verdict.
    turn: tokio::sync::Mutex<()>,
    other_nodes: Mutex<Vec<Address>>,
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
            members: Vec::new(),
            next: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
            other_nodes: Mutex::default(),
        };
        new.members = new.group.members().map(|address| new.member(address)).collect();
        new
    }

    fn member(&self, address: Address) -> Voter {
        let kind = if self.key_prefix.is_some() { Kind::Node } else { Kind::Sentinel };
        let (name, credentials) = (address.server(), self.credentials.clone());
        // A witness runs no script.
        let trust = quorate_proto::TrustServers::None;
        Voter::of_kind(
            VoterSettings { name, endpoint: Endpoint { address, database: 0 }, credentials, trust },
            kind,
        )
    }

    /// Returns when the host names of all members are resolved.
    pub(super) async fn look_up(&self) {
        join_all(self.members.iter().map(|member| member.root.route.look_up(member.address()))).await;
    }

    /// Where the primary is.
    pub(super) async fn find(self: &Arc<Self>, timeout: Duration) -> Verdict {
        if self.group.has_witnesses() { self.question(timeout).await } else { self.ask_any(timeout).await }
    }

    /// Whether a majority of the witnesses names this primary, asked from now on. Without witnesses it counts as named.
    pub(super) async fn confirms(
        self: &Arc<Self>,
        primary: &Primary<String>,
        timeout: Duration,
    ) -> Result<bool, VoterError> {
        Ok(!self.group.has_witnesses() || self.question(timeout).await?.testimony.primary == *primary)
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
        let mut asking = self.asking(&self.members, timeout * 4 / 5);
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
        let others = lock(&self.other_nodes).clone().into_iter().map(|address| self.member(address));
        let nodes: Vec<Voter> = self.members.iter().cloned().chain(others).collect();
        let (mut asking, mut answers) = (self.asking(&nodes, timeout * 4 / 5), Vec::new());
        while newest(&answers).is_none()
            && let Some(answer) = asking.next().await
        {
            answers.push(answer);
        }
        let rest = asking.for_each(|answer| {
            answers.push(answer);
            std::future::ready(())
        });
        let _ = tokio::time::timeout(GRACE.min(timeout / 5), rest).await;
        let named = newest(&answers).ok_or_else(|| self.failure(&answers))?;
        *lock(&self.other_nodes) = named.nodes.iter().take(MOST_OTHER_NODES).cloned().collect();
        Ok(Arc::new(named.clone()))
    }

    fn asking<'a>(
        &'a self,
        members: &'a [Voter],
        timeout: Duration,
    ) -> FuturesUnordered<impl Future<Output = Answer> + Send + 'a> {
        members.iter().map(|member| self.ask(member, timeout)).collect()
    }

    /// Boxed, because connecting asks members, and asking them connects.
    fn ask<'a>(
        &'a self,
        member: &'a Voter,
        timeout: Duration,
    ) -> futures_util::future::BoxFuture<'a, Answer> {
        Box::pin(async move {
            (member.address().clone(), member::ask(member, &self.group, self.slot, timeout).await)
        })
    }

    fn named<'a>(&self, answers: &'a [Answer]) -> Option<&'a MemberAnswer> {
        let given = || answers.iter().filter_map(|(_, answer)| answer.as_ref().ok());
        let testimonies: Vec<_> = given().map(|answer| answer.testimony.clone()).collect();
        let primary = lock(&self.witnesses).verdict(&testimonies)?;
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
        VoterError::with(VoterErrorKind::Witnesses, said.collect::<Vec<_>>().join("; "))
    }

    /// Waits for the answer of each member.
    pub(super) async fn survey(&self, timeout: Duration) -> GroupSurvey {
        let answers = join_all(self.members.iter().map(|member| self.ask(member, timeout))).await;
        let named = if self.group.has_witnesses() { self.named(&answers) } else { newest(&answers) };
        let verdict = named.cloned().ok_or_else(|| self.failure(&answers));
        GroupSurvey { group: self.group.clone(), answers, verdict }
    }
}

type Answer = (Address, Result<MemberAnswer, VoterError>);

fn newest(answers: &[Answer]) -> Option<&MemberAnswer> {
    answers
        .iter()
        .filter_map(|(_, answer)| answer.as_ref().ok())
        .max_by_key(|answer| answer.testimony.primary.epoch)
}
