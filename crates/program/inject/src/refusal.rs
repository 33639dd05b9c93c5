//! The reasons for which a workload or pod is refused. Steps with several reasons have an enum of their own.

use crate::candidate::agent::SocketConflict;
use crate::candidate::command::CommandError;
use crate::candidate::leader_label::LabelError;
use crate::candidate::once::OnceError;
use crate::fields::ShapeError;
use crate::pod::owner::OwnerError;
use crate::record::RECORD_ANNOTATION;
use crate::skip_reason::SkipReason;
use crate::workload::INJECT_KEY;

/// Why a workload or pod cannot be changed as asked. Each message gives cause and remedy, and is worded to
/// follow the workload's name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum Refusal {
    // The workload cannot have a candidate.
    #[error("it needs metadata.name, as a string")]
    Unnamed,
    #[error("its pods are for Windows, and Quorate runs on Linux: leave it out with --only")]
    Windows,
    #[error("its pod template needs a list of containers, each with a name")]
    InvalidContainers,
    #[error(transparent)]
    Shape(#[from] ShapeError),
    #[error(transparent)]
    Skipped(SkipReason),
    #[error(
        "it is a voter, and all voters have to run at once: remove the label {INJECT_KEY}, or leave it out of --only"
    )]
    Voter,
    #[error(
        "the container {container} has a `quorate exec` that may be a service, so it is unclear whether the work is \
         guarded. To get a candidate, remove that `exec` from the command, or give the worker's own command as \
         --command if the image has it, and give its flags as --options. If it runs a job, write `quorate exec \
         --election NAME --acquire-timeout DURATION` or `quorate exec --election NAME --once`. If it guards the work \
         already, give its pods the label {INJECT_KEY}: disabled, and leave the workload out of --only"
    )]
    OwnExec { container: String },
    #[error(
        "the container quorate may be a candidate, but Quorate has not written it, so it is unclear whether the work \
         is guarded. To get a candidate, remove that container, or rename it. If it guards the work already, give its \
         pods the label {INJECT_KEY}: disabled, and leave the workload out of --only"
    )]
    OwnCandidate,
    #[error("{0}, so the pod's election cannot be derived: name the election with --election")]
    UnknownElection(OwnerError),

    // The pods conflict with the candidate.
    #[error("its pods use the candidate's port already: give another --port")]
    PortInUse,
    #[error("its pods have a {what} named {name} already: rename it")]
    NameTaken { what: &'static str, name: String },
    #[error(
        "the container {container} has a volume at {path}, where the candidate needs its own: mount it elsewhere. A \
         job in that container finds a configuration file by `quorate exec --config FILE`"
    )]
    MountTaken { container: String, path: String },
    #[error("the container {container} sets {variable}: remove that, and give {flag}")]
    VariableSet { container: String, variable: String, flag: &'static str },
    #[error(
        "its command is `quorate exec` already, and the worker would never run: give the worker's own command in the \
         container or as --command, and the flags of exec as --options"
    )]
    NestedExec,
    #[error("the candidate would refuse the {handler}, so correct it or give {flag} in --options: {problem}")]
    InvalidHandler { handler: &'static str, flag: &'static str, problem: String },
    #[error(
        "the annotation {key} makes the injector put its pods into a different election, and both elections would \
         have a leader: give --election '{election}'"
    )]
    OtherElection { key: String, election: String },
    #[error(transparent)]
    Socket(#[from] SocketConflict),
    #[error(transparent)]
    LeaderLabel(#[from] LabelError),

    // A flag is missing or does not fit.
    /// The [`SettingsSource`](crate::SettingsSource) has failed, with this message.
    #[error("{0}")]
    Settings(String),
    #[error(
        "its pods have several containers ({}): name the one that does the work with --container NAME",
        names.join(", ")
    )]
    SeveralContainers { names: Vec<String> },
    #[error("--container names {name}, and the pod has no such container")]
    UnknownContainer { name: String },
    #[error(
        "it names no command either, but has a different image than {first_workload}, and --command fits only one: \
         choose it with --only KIND/NAME, and run inject again for the other"
    )]
    CommandForOtherImage { first_workload: String },
    #[error(
        "{flag} adjusts a health check, and no probe of the container {container} can become one: leave it out, or \
         give --health-http URL"
    )]
    NoHealthCheck { flag: String, container: String },
    #[error(
        "the existing pods have no candidate, and with --replicas more pods would work at once than do now: {remedy}"
    )]
    MoreOldPods { remedy: String },
    #[error(
        "the existing pods have {old}, and the new pods would have {new}. Each prefix elects its own leader, so two \
         pods would work at once. To keep the prefix, {keep}. To change it, {remedy}"
    )]
    KeyPrefixChanged { old: String, new: String, keep: String, remedy: String },
    #[error(
        "{} would send requests to standbys, in which the work does not run. Give one of these flags:\n  \
         --traffic all leaves the Service as it is: requests that reach a standby fail.\n  \
         --traffic leader sends requests only to the leader, and adds a Role that a namespace's admin cannot create. \
         A leader that runs already needs its label first: \
         `{label_command}`.{}\n  \
         --readiness leader makes only the leader Ready, so `kubectl rollout status` and `helm --wait` may time out.\n\
         More: docs/kubernetes/readiness-and-traffic.md",
        services.join(" and "),
        obstacles.iter().flat_map(|obstacle| ["\n    With that flag, ", obstacle, "."]).collect::<String>()
    )]
    IdleEndpoints { services: Vec<String>, label_command: String, obstacles: Vec<String> },
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Once(#[from] OnceError),

    // The record of an injection cannot be used.
    #[error(
        "the annotation {RECORD_ANNOTATION} was changed, so the injection cannot be undone: start from the original \
         manifest"
    )]
    RecordChanged,
    #[error(
        "the container {name}, which was injected, is gone: give it this name again, or start from the original \
         manifest"
    )]
    ContainerGone { name: String },
    /// The JSON serialiser has failed, with this message.
    #[error("{0}")]
    RecordUnwritable(String),
}
