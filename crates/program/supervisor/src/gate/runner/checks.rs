//! Starts what watches and accompanies the command: its health check, its probes and its hooks.

use std::future::pending;
use std::rc::Rc;

use futures_util::future::LocalBoxFuture;
use quorate_proto::Term;

use super::{Report, Runner};
use crate::gate::health::Check;
use crate::gate::helper::Helpers;
use crate::gate::probes::{Failure, Handlers};

impl Runner {
    /// Returns the reason once the work has failed its health check too often; never without a health check.
    pub(super) fn unhealthy(
        &self,
        check: Option<Check>,
        term: Option<Term>,
    ) -> LocalBoxFuture<'static, String> {
        let Some(check) = check else { return Box::pin(pending()) };
        let handlers = self.handlers(term);
        Box::pin(async move { check.until_unhealthy(&handlers).await })
    }

    /// Runs `postStart` and the probes, and reports the state of the work. Returns when the work has failed one.
    pub(super) fn failing(&self, term: Term) -> LocalBoxFuture<'static, Failure> {
        if self.plan.lifecycle.is_empty() {
            return Box::pin(pending());
        }
        let lifecycle = self.plan.lifecycle.clone();
        let handlers = self.handlers(Some(term));
        let election = Rc::clone(&self.election);
        Box::pin(async move {
            lifecycle.until_failure(&handlers, |state| election.report(Report::Work(term, state))).await
        })
    }

    /// The `preStop` hook, if there is one. Its failure is only logged: the work is stopped anyway.
    pub(super) fn pre_stop(&self, term: Term) -> Option<LocalBoxFuture<'static, ()>> {
        let hook = self.plan.lifecycle.pre_stop.clone()?;
        let handlers = self.handlers(Some(term));
        Some(Box::pin(async move {
            let election = &handlers.election;
            tracing::info!(election, term, "running the preStop hook");
            if let Err(why) = handlers.hook(&hook).await {
                tracing::warn!(election, term, why, "the preStop hook failed: stopping the work without it");
            }
        }))
    }

    fn handlers(&self, term: Option<Term>) -> Handlers {
        Handlers {
            election: self.leadership.election().to_owned(),
            host: self.plan.lifecycle.host.clone(),
            helpers: Helpers {
                starter: self.children.starter(),
                task: self.plan.task.clone(),
                environment: self.environment(term),
            },
        }
    }
}
