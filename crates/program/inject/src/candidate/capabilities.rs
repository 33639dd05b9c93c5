//! Lets the candidate signal work that changes its user. The container runtime always could, but the
//! candidate needs `KILL`.
//!
//! `KILL` is added only next to an added `SETUID`. That gives no new power, because a process that can become
//! any user can signal any process that it sees. It also keeps the Pod Security level: `baseline` allows
//! both, and `restricted` neither. `charts/quorate/templates/_work.tpl` has the same rules.

use serde_json::Value;

use super::parts::PodParts;
use crate::record::InjectionRecord;
use crate::views::{ContainerMut, SecurityContext};
use crate::{Report, fields};

const KILL_CAPABILITY: &str = "KILL";
/// Setuid programs with which a non-root process changes its user.
const SETUID_PROGRAMS: [&str; 3] = ["sudo", "su", "doas"];

/// The security contexts that together determine a container's privileges.
struct Privileges<'a> {
    container: SecurityContext<'a>,
    pod: SecurityContext<'a>,
}

/// The `add` or `drop` of a container's capabilities.
struct CapabilityList<'a>(&'a [Value]);

impl Privileges<'_> {
    /// Whether the container runs as root, or `None` if that depends on the image.
    fn is_root(&self) -> Option<bool> {
        let user = self.container.run_as_user().or(self.pod.run_as_user());
        let is_non_root = self.container.run_as_non_root().or(self.pod.run_as_non_root());
        user.map(|user| user == 0).or((is_non_root == Some(true)).then_some(false))
    }

    fn added(&self) -> CapabilityList<'_> {
        CapabilityList(self.container.added_capabilities())
    }

    fn dropped(&self) -> CapabilityList<'_> {
        CapabilityList(self.container.dropped_capabilities())
    }

    fn adds_setuid(&self) -> bool {
        self.added().may_have("SETUID") || self.added().has("ALL")
    }

    /// Whether the container may have `SETUID`, which runtimes grant by default, like `KILL`. A name in
    /// `drop` overrides `add`, and `add` overrides `ALL` in `drop`.
    fn may_have_setuid(&self) -> bool {
        self.container.is_privileged()
            || !self.dropped().has("SETUID") && (self.adds_setuid() || !self.dropped().has("ALL"))
    }

    fn has_kill_capability(&self) -> bool {
        self.container.is_privileged()
            || !self.dropped().may_have(KILL_CAPABILITY)
                && (self.added().has(KILL_CAPABILITY) || !self.dropped().has("ALL"))
    }
}

impl CapabilityList<'_> {
    /// Whether the list has a capability, in a spelling that all runtimes accept.
    fn has(&self, name: &str) -> bool {
        fields::strings(self.0).any(|listed| listed.eq_ignore_ascii_case(name))
    }

    /// Like [`Self::has`], but also matches the prefix `CAP_`, which only some runtimes accept.
    fn may_have(&self, name: &str) -> bool {
        self.has(name) || self.has(&format!("CAP_{name}"))
    }
}

/// Adds the capability `KILL` if the candidate needs it. Warns with a remedy if `KILL` cannot be added or
/// would not help.
pub(super) fn allow_signals(
    parts: &PodParts,
    command: &[Value],
    container: &mut ContainerMut,
    record: &mut InjectionRecord,
    report: &mut Report,
) {
    let PodParts { pod, work, .. } = *parts;
    let privileges = Privileges { container: work.security_context(), pod: pod.security_context() };
    if !privileges.may_have_setuid() {
        return;
    }

    let name = work.name();
    let shared = if pod.shares_process_namespace() {
        Some("shareProcessNamespace")
    } else {
        pod.has_host_pid().then_some("hostPID")
    };
    let danger =
        shared.map_or_default(|key| format!(", and with {key} it may keep running while a new leader works"));
    let warning = |how: &str, remedy: &str| {
        format!(
            "if the work changes its user{how}, it gets no stop signal{danger}: in container {name}, {remedy}"
        )
    };

    if privileges.is_root() != Some(false) && !privileges.has_kill_capability() {
        if privileges.dropped().may_have(KILL_CAPABILITY) {
            // `KILL` stays dropped, because a cluster policy may require the drop.
            report.warn(warning("", "move KILL from securityContext.capabilities.drop to add"));
        } else if let Some(added) = container.added_capabilities() {
            added.push(KILL_CAPABILITY.into());
            record.has_added_kill = true;
            report.change(format!(
                "container {name} gets the capability KILL, to stop work that changes its user"
            ));
        } else {
            report.warn(warning("", "add KILL to securityContext.capabilities.add"));
        }
    }

    // Added capabilities take effect only for root. Most non-root containers could run a setuid program but
    // few do, so the warning needs evidence.
    let runs_setuid_program = command.iter().chain(work.args()).any(names_setuid_program);
    let is_likely = match privileges.is_root() {
        Some(true) => false,
        Some(false) => runs_setuid_program || privileges.adds_setuid() || shared.is_some(),
        None => runs_setuid_program,
    };
    if is_likely && privileges.container.allows_privilege_escalation() != Some(false) {
        report.warn(warning(
            " by sudo or another setuid program, and the candidate is not root",
            "set securityContext.runAsUser to the work's final user, and allowPrivilegeEscalation to false",
        ));
    }
}

/// Undoes [`allow_signals`]. Capabilities that were added since then stay.
pub(crate) fn remove_kill_capability(container: &mut ContainerMut) {
    if let Some(added) = container.added_capabilities()
        && let Some(index) = added.iter().rposition(|name| name == KILL_CAPABILITY)
    {
        added.remove(index);
    }
}

/// Whether a command-line argument, which may be a whole shell script, names one of [`SETUID_PROGRAMS`].
fn names_setuid_program(word: &Value) -> bool {
    let mut words =
        word.as_str().unwrap_or_default().split(|one: char| one.is_whitespace() || ";&|(".contains(one));
    words.any(|word| word.rsplit('/').next().is_some_and(|program| SETUID_PROGRAMS.contains(&program)))
}
