//! Reads the candidate of an injected workload as it is now, with any edits since the injection.

use crate::candidate::{CONTAINER_AND_PORT_NAME, PROGRAM_PATH};
use crate::record::InjectionRecord;
use crate::views::{Container, View};
use crate::workload::Workload;
use crate::{Mode, fields};

/// A workload with its candidate.
#[derive(Clone, Copy)]
pub(crate) struct InjectedWorkload<'a> {
    pub(crate) workload: &'a Workload,
    pub(crate) record: &'a InjectionRecord,
}

impl<'a> InjectedWorkload<'a> {
    /// The injected container: the sidecar, or the init container that copies the `quorate` binary.
    pub(crate) fn added_container(self) -> Container<'a> {
        self.workload.pod().init_containers().named(CONTAINER_AND_PORT_NAME).unwrap_or(Container::empty())
    }

    pub(crate) fn mode(self) -> Mode {
        if self.record.is_agent() {
            Mode::Agent
        } else if self.added_container().is_sidecar() {
            Mode::Sidecar
        } else {
            Mode::Exec
        }
    }

    /// The container in which the candidate runs.
    pub(crate) fn candidate_container(self) -> Container<'a> {
        if self.mode() == Mode::Exec {
            self.record.work_container(self.workload)
        } else {
            self.added_container()
        }
    }

    pub(crate) fn command(self) -> impl Iterator<Item = &'a str> {
        fields::strings(self.candidate_container().command())
    }

    /// The words of the candidate's options, derived or given. `None` if the command has lost the candidate.
    pub(crate) fn option_words(self) -> Option<Vec<&'a str>> {
        match self.mode() {
            Mode::Exec if self.command().next() != Some(PROGRAM_PATH) => None,
            Mode::Exec => Some(self.command().skip(2).take_while(|word| *word != "--").collect()),
            Mode::Sidecar | Mode::Agent => {
                Some(fields::strings(self.candidate_container().args()).skip(1).collect())
            }
        }
    }

    /// The value of a variable that the injection has added.
    pub(crate) fn env_value(self, name: &str) -> Option<&'a str> {
        let is_added = self.mode() != Mode::Exec || self.record.env.iter().any(|added| added == name);
        self.candidate_container().env().named(name).filter(|_| is_added)?.value()
    }
}
