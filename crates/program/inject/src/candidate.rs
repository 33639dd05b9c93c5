//! Adds a candidate to the pods of a workload: around the command of the work, as a sidecar, or as an agent.

pub(crate) mod agent;
pub(crate) mod capabilities;
pub(crate) mod command;
mod exec;
pub(crate) mod leader_label;
pub(crate) mod once;
mod parts;
pub(crate) mod pod;
mod schedule;

use serde_json::Value;

use crate::effective_election::{KEY_PREFIX_VARIABLE, variable};
use crate::fields;
use crate::handlers::{self, Options};
use crate::record::{Choices, InjectionRecord};
use crate::views::{Container, EnvVar, HandlerKind, PodSpec, PodTemplate};
use crate::workload::Workload;
use crate::{Mode, Refusal, Report, Settings, Traffic, Voters, guard, health, rollout};
use parts::PodParts;
pub(crate) use parts::{
    CONFIGURATION_DIRECTORY, CONFIGURATION_VOLUME, SHARED_ELECTION_VARIABLE, STATE_DIRECTORY, STATE_VOLUME,
};

/// The name of the candidate's port, which monitors scrape, and of the container that is added.
pub(crate) const CONTAINER_AND_PORT_NAME: &str = "quorate";
pub(crate) const PROGRAM_PATH: &str = "/opt/quorate/quorate";
/// The pod label by which a release's network policy and monitors select injected pods.
pub(crate) const RELEASE_LABEL: &str = "quorate.dev/release";

const DEFAULT_PORT: u16 = 9797;
/// The pod annotation that names the default container for `kubectl logs` and `kubectl exec`.
const DEFAULT_CONTAINER_ANNOTATION: &str = "kubectl.kubernetes.io/default-container";

/// The image that [`add`] would look up in [`Settings::images`] for a pod of this workload.
pub(crate) fn needed_image(workload: &Workload, settings: &Settings) -> Option<String> {
    command::needed_image(choose_container(workload.template(), settings).ok()?, settings).map(str::to_owned)
}

/// Adds a candidate to the workload's pod template, which must not have one yet. Changes nothing outside the
/// template.
pub(crate) fn add(
    workload: &mut Workload,
    settings: &Settings,
    report: &mut Report,
) -> Result<InjectionRecord, Refusal> {
    let original = workload.clone();
    let pod = original.pod();
    if original.name.is_empty() {
        return Err(Refusal::Unnamed);
    }
    if pod.os() == "windows" || pod.node_os() == "windows" {
        return Err(Refusal::Windows);
    }

    let work = choose_container(original.template(), settings)?;
    let parts = PodParts::new(&original, settings, work, choose_port(pod, settings.port)?);
    let volumes = parts.volumes();
    let mut record = InjectionRecord {
        voters: describe_voters(settings),
        volumes: fields::names(&volumes),
        choices: Some(Choices {
            derived: Vec::new(),
            no_health: !settings.converts_probes,
            no_trials: !settings.allows_trials,
            has_pull_policy: settings.pull_policy.is_some(),
        }),
        ..InjectionRecord::default()
    };
    match settings.mode {
        Mode::Agent => agent::add(&parts, workload, &mut record, report)?,
        Mode::Exec | Mode::Sidecar => add_candidate(&parts, workload, &mut record, report)?,
    }

    refuse_taken_names(pod, &record.volumes)?;
    workload.pod_mut()?.volumes().append(volumes)?;
    pod::add_pull_secrets(workload, settings, &mut record, report)?;
    if settings.mode == Mode::Exec {
        pod::allow_eviction(workload, &mut record)?;
    }
    if let Voters::Release { name, .. } = &settings.voters {
        workload.set_pod_label(RELEASE_LABEL, name)?;
        report.change(format!(
            "the label {RELEASE_LABEL}={name} admits the pods to the voters and the monitors"
        ));
    }

    warn_of_network(pod, settings, report);
    if pod.has_host_network() && settings.port.is_none() {
        report.warn(format!(
            "with hostNetwork, Quorate takes port {} of the node, and a second pod with that port cannot run there: give \
             each such workload its own --port",
            parts.port
        ));
    }
    rollout::warn_of_canaries(workload, settings, report);

    if settings.traffic == Traffic::Leader {
        leader_label::record_label_key(&parts, &mut record, report)?;
    }
    Ok(record)
}

/// Adds a candidate for the workload's election, as a wrapper of the command or as a sidecar.
fn add_candidate(
    parts: &PodParts,
    workload: &mut Workload,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<(), Refusal> {
    let work = parts.work;
    record.container = work.name().into();
    record.election.clone_from(&parts.election);
    let election =
        record.election.replace("$(POD_NAMESPACE)", workload.namespace.as_deref().unwrap_or("NAMESPACE"));
    let shared = if parts.settings.is_election_shared { ", which others may share" } else { "" };
    report.change(match parts.settings.options.value("--election-file") {
        Some(file) => format!("the elections that {file} names, on {}", record.voters),
        None => format!("election {election}{shared}, on {}", record.voters),
    });
    guard::warn_of_own_candidate(parts.original.pod(), report);
    warn_of_shared_election(parts, record, report);

    let mut container = workload.container_mut(work.name())?;
    let (env, added) = if parts.settings.mode == Mode::Exec {
        refuse_taken_mounts(parts)?;
        warn_of_shadowed_options(parts, report);
        warn_of_own_voters(parts, report);
        (parts.env(), exec::wrap_work_container(parts, &mut container, record, report)?)
    } else {
        (vec![parts.sidecar_address_variable()], sidecar(parts, record, report))
    };
    let env = without_existing_env(env, work)?;
    record.env = fields::names(&env);
    container.env().append(env)?;

    // The new init container goes last: a sidecar must not lead while other init containers still delay the
    // work.
    Ok(workload.pod_mut()?.init_containers().append(vec![added])?)
}

/// Warns if the election's name lacks the namespace, because a copy of the manifest in another namespace
/// would compete for the lease. `charts/quorate/templates/injector/policy-warnings.yaml` has the same rule.
fn warn_of_shared_election(parts: &PodParts, record: &InjectionRecord, report: &mut Report) {
    let name = &record.election;
    let namespace = parts.original.namespace.as_deref();
    let has_namespace = [name, &record.voters].iter().any(|text| text.contains("$(POD_NAMESPACE)"))
        || namespace.is_some_and(|own| name.split('/').next() == Some(own));
    if !has_namespace && !parts.settings.is_election_shared {
        report.warn(format!(
            "all workloads that name the election {name} on these voters have one leader, also across namespaces. If \
             that is intended, give --shared-election. Otherwise name it '$(POD_NAMESPACE)/{}', after you have stopped \
             any pods that run",
            name.trim_start_matches('/')
        ));
    }
}

fn warn_of_network(pod: PodSpec, settings: &Settings, report: &mut Report) {
    if matches!(settings.voters, Voters::Own(_)) {
        return;
    }
    let is_on_host = pod.has_host_network();
    let (has_names, policy) = match pod.dns_policy().unwrap_or("ClusterFirst") {
        "ClusterFirstWithHostNet" => (true, ""),
        _ if is_on_host => (false, "ClusterFirstWithHostNet"),
        policy => (policy == "ClusterFirst", "ClusterFirst"),
    };
    if !has_names {
        report.warn(format!("with their dnsPolicy the pods may not find bundled voters: set it to {policy}"));
    }
    if is_on_host {
        report.warn("network policies cannot select pods with hostNetwork: admit their nodes in bundledVoters.extraIngress");
    }
}

/// Describes the voters and any key prefix, for the report and for [`InjectionRecord::voters`].
fn describe_voters(settings: &Settings) -> String {
    let voters = match &settings.voters {
        Voters::Release { name, .. } => format!("the voters of the release {name}"),
        Voters::Own(voters) => format!("the voters {}", voters.join(",")),
    };
    voters + &settings.options.key_prefix().map_or_default(|prefix| format!(", with the key prefix {prefix}"))
}

/// Warns if a variable of the container differs from a flag in `--options`. The candidate follows the flag,
/// but `quorate status` follows the variable.
fn warn_of_shadowed_options(parts: &PodParts, report: &mut Report) {
    for (name, value) in parts.option_variables() {
        if parts.work.env().any(|own| own.name() == name && own.value() != Some(value)) {
            report.warn(format!(
                "the container sets {name}, and --options sets a different value: `quorate status` in the pod \
                 sees only the variable, so remove the variable"
            ));
        }
    }
}

/// Warns if a variable of the work takes the candidate away from the voters or the key prefix of its release.
fn warn_of_own_voters(PodParts { work, settings, .. }: &PodParts, report: &mut Report) {
    let Voters::Release { name: release, .. } = &settings.voters else { return };
    let is_mirrored = |name: &str| settings.variables.iter().any(|(mirrored, _)| mirrored == name);
    for name in ["QUORATE_VOTERS", KEY_PREFIX_VARIABLE, "QUORATE_CONFIG"] {
        if variable(*work, name).is_some() && !is_mirrored(name) {
            report.warn(format!(
                "the container sets {name}, which the candidate follows instead of the release {release}. Stop all pods \
                 before you change or remove that variable, or old and new pods each have a leader"
            ));
        }
    }
}

fn sidecar(parts: &PodParts, record: &mut InjectionRecord, report: &mut Report) -> Value {
    report.change(format!(
        "the sidecar {CONTAINER_AND_PORT_NAME} campaigns for container {}, on port {}",
        parts.work.name(),
        parts.port
    ));

    // The kubelet probes the pod's IP address. An IPv6 address needs brackets, and `quorate run` also accepts
    // them for IPv4.
    let host = format!("[{}]", parts.pod_ip());
    let mut derived = health::options(parts.work, parts.settings, &host, report);
    if handlers::has_probe_or_hook(&derived, parts.settings) {
        derived.push(("--probe-host", parts.pod_ip()));
    }

    report.warn(
        "neither a sidecar nor a failed readiness probe stops the work: the worker must ask \
         http://$QUORATE_ADDRESS/leaderz before each operation",
    );
    parts.sidecar(options(derived, parts.settings, record))
}

/// The candidate's options: the derived ones that the user has not replaced, and then the user's. Marks in
/// `record` which are derived.
fn options(mut derived: Options, settings: &Settings, record: &mut InjectionRecord) -> Vec<Value> {
    derived.retain(|(flag, _)| !settings.options.has(flag));
    let flags = &mut record.choices.get_or_insert_default().derived;
    flags.extend(derived.iter().map(|(flag, _)| (*flag).to_owned()));
    flags.dedup();

    let derived = derived.into_iter().map(|(flag, value)| format!("{flag}={value}").into());
    derived.chain(settings.options.words().map(Value::from)).collect()
}

fn choose_container<'a>(template: PodTemplate<'a>, settings: &Settings) -> Result<Container<'a>, Refusal> {
    let containers = template.spec().containers();
    let all: Vec<Container> = containers.clone().collect();
    if all.is_empty() || all.iter().any(|container| container.name().is_empty()) {
        return Err(Refusal::InvalidContainers);
    }

    let is_named = |container: &Container| settings.containers.iter().any(|name| name == container.name());
    let named: Vec<Container> = containers.clone().filter(is_named).collect();
    let default_name = template.metadata().annotation(DEFAULT_CONTAINER_ANNOTATION);
    let default = default_name.and_then(|name| containers.clone().named(name));
    match (all.as_slice(), named.as_slice(), default) {
        (&[only], ..) | (_, &[only], _) => Ok(only),
        // An agent serves several containers, so any will do here. The choice only decides whether the agent
        // gets a CPU limit.
        (&[first, ..], ..) if settings.mode == Mode::Agent => Ok(first),
        (_, [], Some(default)) => Ok(default),
        _ => Err(Refusal::SeveralContainers { names: containers.names() }),
    }
}

/// Chooses the candidate's port, which no container may declare and no probe may use.
pub(crate) fn choose_port(pod: PodSpec, given: Option<u16>) -> Result<u16, Refusal> {
    let uses = |container: Container, port: u16| {
        let mut probes = HandlerKind::PROBES.into_iter().filter_map(|kind| container.handler(kind));
        container.ports().any(|declared| declared.number() == Some(port.into()))
            || probes.any(|probe| probe.uses_port(port))
    };
    let is_free = |port: &u16| !pod.all_containers().any(|container| uses(container, *port));
    let mut possible_ports = given.map_or(DEFAULT_PORT..=u16::MAX, |port| port..=port);
    possible_ports.find(is_free).ok_or(Refusal::PortInUse)
}

fn refuse_taken_names(pod: PodSpec, volumes: &[String]) -> Result<(), Refusal> {
    let taken = |what, name: &str| Err(Refusal::NameTaken { what, name: name.into() });
    for container in pod.all_containers() {
        if container.name() == CONTAINER_AND_PORT_NAME {
            return taken("container", CONTAINER_AND_PORT_NAME);
        }
        if container.ports().has(CONTAINER_AND_PORT_NAME) {
            return taken("port", CONTAINER_AND_PORT_NAME);
        }
    }
    let volume = pod.volumes().names().into_iter().find(|name| volumes.contains(name));
    volume.map_or(Ok(()), |name| taken("volume", &name))
}

/// Kubernetes refuses a container with two volumes at one path.
fn refuse_taken_mounts(parts: &PodParts) -> Result<(), Refusal> {
    let is_taken = |path: &String| parts.work.volume_mounts().any(|own| own.is_at(path));
    let taken = parts.volumes_with_mount_paths().into_iter().map(|(_, path)| path).find(is_taken);
    taken.map_or(Ok(()), |path| Err(Refusal::MountTaken { container: parts.work.name().into(), path }))
}

/// Removes from `env` the variables that the work's container already sets. Fails if such a variable would
/// override a setting on which the rest of the manifest depends.
fn without_existing_env(mut env: Vec<Value>, work: Container) -> Result<Vec<Value>, Refusal> {
    for own in work.env().map(EnvVar::name) {
        let flag = match own {
            "QUORATE_ELECTION" => Some("--election"),
            "QUORATE_VOTERS" => Some("--voter"),
            "QUORATE_TRUST_SERVERS" => Some("--trust-servers"),
            "QUORATE_READINESS" => Some("--readiness"),
            leader_label::ENABLE_VARIABLE => Some("--traffic"),
            "QUORATE_HTTP_LISTEN" | "QUORATE_ADDRESS" => Some("--port"),
            _ => None,
        };
        if let Some(flag) = flag
            && env.iter().any(|added| fields::name(added) == own)
        {
            return Err(Refusal::VariableSet { container: work.name().into(), variable: own.into(), flag });
        }
        env.retain(|added| fields::name(added) != own);
    }
    Ok(env)
}
