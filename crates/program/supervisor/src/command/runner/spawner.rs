//! Starts the command, its health check, its probes and its hooks, each with the environment of its term.

use std::ffi::OsString;
use std::future::pending;
use std::io::{self, IsTerminal};
use std::process::{Command, Stdio};
use std::rc::Rc;

use futures_util::future::LocalBoxFuture;
use quorate_proto::Term;

use super::health_wait::HealthEvidence;
use super::priority::{CpuQuotaSource, WorkPriority};
use super::{CommandPlan, ElectionLink, Environment, Report, outer_leases, set_environment};
use crate::command::LeaseName;
use crate::command::children::{Child, Children};
use crate::command::health::HealthCheck;
use crate::command::helper::HelperRunner;
use crate::command::probes::{ProbeFailure, ProbeRunner};
use crate::guardian::{CommandSpec, Isolation, namespace_command, work_command};

/// Owns the child processes of a runner, and their CPU priority.
pub(super) struct Spawner {
    plan: Rc<CommandPlan>,
    link: Rc<ElectionLink>,
    pub(super) children: Children,
    priority: WorkPriority,
}

impl Spawner {
    pub(super) fn new(
        plan: Rc<CommandPlan>,
        link: Rc<ElectionLink>,
        quota: CpuQuotaSource,
    ) -> io::Result<Self> {
        Ok(Self { plan, link, children: Children::new()?, priority: WorkPriority::new(quota) })
    }

    /// Starts the command. `term` is `None` for a command that runs on every candidate.
    pub(super) fn start_command(&mut self, term: Option<Term>) -> io::Result<Child> {
        let task =
            &CommandSpec { nice: self.priority.initial_nice(self.plan.task.nice), ..self.plan.task.clone() };
        if let Some(check) = &self.plan.health {
            self.link.await_health(check, term);
        }
        match self.plan.isolation {
            Isolation::Group => self.children.starter().start(self.prepare(work_command(task), term)),
            Isolation::Namespace => {
                let (exit_code, inherited) = io::pipe()?;
                let command = self.prepare(namespace_command(task, &inherited)?, term);
                self.children.start_namespace_keeper(command, exit_code)
            }
        }
    }

    fn prepare(&self, mut command: Command, term: Option<Term>) -> Command {
        set_environment(&mut command, &self.environment(term));
        if io::stdin().is_terminal() {
            // The command runs in a background process group, so reading from the terminal would suspend it.
            command.stdin(Stdio::null());
        }
        command
    }

    /// The variables to set or remove in the environment of the command and its hooks.
    fn environment(&self, term: Option<Term>) -> Environment {
        let mut environment = self.plan.environment.clone();
        let LeaseName { election, slot, label } = self.link.leadership().lease_name();
        environment.push(("QUORATE_ELECTION".to_owned(), Some(election.into())));
        environment.push(("QUORATE_SLOT".to_owned(), Some(slot.to_string().into())));
        environment.extend(term.map(|term| outer_leases::held_leases_env_var(&label, term)));
        environment.push(("QUORATE_TERM".to_owned(), term.map(|term| term.to_string().into())));
        environment
    }

    /// Lowers the priority of the running command if a CPU quota has been set since its start.
    pub(super) fn apply_cpu_quota(&mut self) {
        self.priority.apply_cpu_quota(self.plan.isolation);
    }

    /// Starts a promote or demote hook. The hook runs outside the command's PID namespace, and dies with this
    /// process.
    pub(super) fn start_role_hook(&self, line: &str, term: Term) -> io::Result<Child> {
        let command = ["sh", "-c", line].map(OsString::from).to_vec();
        let mut command = work_command(&CommandSpec { command, ..self.plan.task.clone() });
        command.stdin(Stdio::null());
        set_environment(&mut command, &self.environment(Some(term)));
        self.children.starter().start(command)
    }

    /// Runs the health check, and completes with the reason after too many failures. Never completes if
    /// `check` is `None`.
    pub(super) fn health_failure(
        &self,
        check: Option<HealthCheck>,
        term: Option<Term>,
    ) -> LocalBoxFuture<'static, ProbeFailure> {
        let Some(check) = check else { return Box::pin(pending()) };
        let handlers = self.probe_runner(term);
        let link = Rc::clone(&self.link);
        Box::pin(async move {
            let on_pass = || link.record_healthy(HealthEvidence::PassedCheck);
            check.until_unhealthy(&handlers, on_pass, || link.election.wait_for_check_turn()).await
        })
    }

    /// Runs `postStart` and the probes, and reports the state of the work. Completes when the hook or a probe
    /// has failed fatally.
    pub(super) fn probe_failure(&self, term: Term) -> LocalBoxFuture<'static, ProbeFailure> {
        if self.plan.lifecycle.is_empty() {
            return Box::pin(pending());
        }
        let lifecycle = self.plan.lifecycle.clone();
        let handlers = self.probe_runner(Some(term));
        let link = Rc::clone(&self.link);
        Box::pin(async move {
            let report = |state| link.report(Report::Work(term, state));
            let report_live = || link.report(Report::LivenessPassed(term));
            lifecycle.until_failure(&handlers, link.election.is_on_trial(), report, report_live).await
        })
    }

    /// The `preStop` hook, if there is one. Its failure is only logged: the work is stopped anyway.
    pub(super) fn pre_stop(&self, term: Term) -> Option<LocalBoxFuture<'static, ()>> {
        let hook = self.plan.lifecycle.pre_stop.clone()?;
        let handlers = self.probe_runner(Some(term));
        Some(Box::pin(async move {
            let election = &handlers.election;
            tracing::info!(election, term, "running the preStop hook");
            if let Err(why) = handlers.hook(&hook).await {
                tracing::warn!(election, term, why, "the preStop hook failed: stopping the work without it");
            }
        }))
    }

    fn probe_runner(&self, term: Option<Term>) -> ProbeRunner {
        ProbeRunner {
            election: self.link.name(),
            host: self.plan.lifecycle.host.clone(),
            helpers: HelperRunner {
                starter: self.children.starter(),
                task: self.plan.task.clone(),
                environment: self.environment(term),
            },
        }
    }
}
