//! kubectl, and a namespace for each test.

use std::cell::RefCell;
use std::env;
use std::ffi::{OsStr, OsString};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::Once;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use serde_json::Value;

use quorate_testkit::candidate::{boot_time, since};
use quorate_testkit::node_lock::SharedNodes;
pub use quorate_testkit::process::stdout_of;

use super::local_cluster::LocalCluster;

/// The timeout for slow steps in a cluster, such as a pod's start or DNS propagation.
pub const TEST_TIMEOUT: Duration = Duration::from_mins(3);

pub fn repo_root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The kubectl that came with the cluster, else the system's.
pub fn kubectl() -> Command {
    assert!(env::var_os("KUBECONFIG").is_some(), "KUBECONFIG names no cluster: run make test-cluster");
    let built = repo_root().join(".tools/cluster/bin/kubectl");
    Command::new(if built.exists() { built } else { PathBuf::from("kubectl") })
}

pub fn combined_output(output: &Output) -> String {
    String::from_utf8_lossy(&[output.stdout.clone(), output.stderr.clone()].concat()).into_owned()
}

/// Waits for a condition. One that starts kubectl is tried less often, because the pods need the processors.
pub fn eventually(what: &str, bound: Duration, mut condition: impl FnMut() -> bool) {
    let begun = boot_time();
    loop {
        let tried = boot_time();
        if condition() {
            return;
        }
        assert!(since(begun) < bound, "not within {bound:?}: {what}");
        std::thread::sleep((5 * since(tried)).clamp(Duration::from_millis(100), Duration::from_secs(1)));
    }
}

thread_local! {
    static LAST_PANIC: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Records panic messages, so that they can be repeated at the end of the output, after the pods' logs.
fn remember_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let usual = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            LAST_PANIC.set(panic.to_string());
            usual(panic);
        }));
    });
}

/// A namespace for one test, deleted with its contents when dropped.
pub struct TestNamespace {
    pub name: String,
    kubeconfig: OsString,
    _share: SharedNodes,
}

impl TestNamespace {
    pub fn new(test: &str) -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(1);
        let name = format!("{test}-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        Self::from_parts(env::var_os("KUBECONFIG").unwrap_or_default(), name).created()
    }

    /// A namespace with exactly this name, for commands from the manual.
    pub fn named(name: &str) -> Self {
        Self::expected(env::var_os("KUBECONFIG").unwrap_or_default(), name).created()
    }

    /// A namespace that a command from the manual is going to create, in the cluster that a kubeconfig names.
    pub fn expected(kubeconfig: OsString, name: &str) -> Self {
        eventually("that of an earlier run is gone", TEST_TIMEOUT, || {
            !terminating_namespaces().iter().any(|one| one == name)
        });
        Self::from_parts(kubeconfig, name.to_owned())
    }

    fn from_parts(kubeconfig: OsString, name: String) -> Self {
        remember_panics();
        Self { name, kubeconfig, _share: SharedNodes::new() }
    }

    fn created(self) -> Self {
        stdout_of(self.with_kubeconfig(kubectl()).args(["create", "namespace", &self.name]));
        self
    }

    /// Points the command at this namespace's cluster, through its environment.
    pub fn with_kubeconfig(&self, mut command: Command) -> Command {
        command.env("KUBECONFIG", &self.kubeconfig);
        command
    }

    /// The namespace's cluster, if `make cluster-up` created it.
    pub fn local_cluster(&self) -> Option<LocalCluster> {
        LocalCluster::with_kubeconfig(Path::new(&self.kubeconfig))
    }

    /// kubectl in this namespace.
    pub fn kubectl<S: AsRef<OsStr>>(&self, words: &[S]) -> Command {
        let mut command = self.with_kubeconfig(kubectl());
        command.args(["--namespace", &self.name]).args(words);
        command
    }

    pub fn kubectl_stdout(&self, words: &[&str]) -> String {
        stdout_of(&mut self.kubectl(words))
    }

    /// Applies YAML manifests.
    pub fn apply(&self, objects: &str) {
        let mut command = self.kubectl(&["apply", "--filename", "-"]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(objects.as_bytes()).unwrap();
        assert!(child.wait().unwrap().success(), "{objects}");
    }

    pub fn get(&self, what: &[&str]) -> Value {
        let words = [&["get", "--output", "json"], what].concat();
        serde_json::from_str(&self.kubectl_stdout(&words)).unwrap()
    }

    /// The pods that match the selector and are not terminating.
    pub fn pods(&self, selector: &str) -> Vec<Value> {
        let listed = self.get(&["pods", "--selector", selector]);
        let stays = |pod: &&Value| pod["metadata"]["deletionTimestamp"].is_null();
        listed["items"].as_array().unwrap().iter().filter(stays).cloned().collect()
    }

    /// The ids of the containers in the pods that match the selector. A restart gives a container a new id.
    pub fn container_ids(&self, selector: &str) -> String {
        // With `..containerID`, the order would change from call to call.
        let output = "--output=jsonpath={.items[*].status.containerStatuses[*].containerID}";
        let ids = self.kubectl_stdout(&["get", "pods", "--selector", selector, output]);
        assert!(!ids.is_empty(), "no container matches {selector}");
        ids
    }

    /// Saves objects, events and full logs. A local cluster also has the logs of deleted pods, and of its components.
    fn keep_logs(&self) {
        let folder = quorate_testkit::logs::folder();
        let dump =
            ["cluster-info", "dump", "--output=yaml", "--namespaces", &self.name, "--output-directory"];
        // The cluster may be what has failed.
        let _ = self.kubectl(&dump).arg(&folder).output();
        if let Some(local_cluster) = self.local_cluster() {
            let _ = local_cluster.script(&["logs"]).arg(&folder).arg(&self.name).status();
        }
    }

    fn print_diagnostics(&self) {
        let logs =
            ["logs", "--selector", "app.kubernetes.io/name", "--all-containers", "--prefix", "--tail=8"];
        for words in [&["get", "pods", "--output=wide"][..], &["get", "events"], &logs] {
            eprintln!(
                "{}",
                self.kubectl(words)
                    .output()
                    .map_or_else(|error| error.to_string(), |it| self::combined_output(&it))
            );
        }
    }
}

impl Drop for TestNamespace {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.print_diagnostics();
            self.keep_logs();
            LAST_PANIC.with_borrow(|cause| eprintln!("the test {cause}"));
        }
        // The guides' release has a policy outside its namespace.
        let policy = format!("workloads.leader-quorate.{}.quorate.dev", self.name);
        let kinds = "validatingadmissionpolicybinding,validatingadmissionpolicy";
        let _ = self.kubectl(&["delete", kinds, &policy, "--ignore-not-found"]).output();
        // The cluster finishes this while the next test runs. Voters would use their whole grace period to wait for each other.
        for what in [&["namespace", &self.name][..], &["pods", "--all", "--grace-period=1"]] {
            if let Ok(output) = self.kubectl(&["delete", "--wait=false"]).args(what).output()
                && !output.status.success()
            {
                eprintln!("{} is left: {}", self.name, combined_output(&output));
            }
        }
    }
}

pub fn terminating_namespaces() -> Vec<String> {
    let list = [
        "get",
        "namespaces",
        "--field-selector=status.phase=Terminating",
        "--output=jsonpath={.items[*].metadata.name}",
    ];
    stdout_of(kubectl().args(list)).split_whitespace().map(str::to_owned).collect()
}

pub fn name(object: &Value) -> String {
    object["metadata"]["name"].as_str().unwrap().to_owned()
}

pub fn is_ready(pod: &Value) -> bool {
    let conditions = pod["status"]["conditions"].as_array();
    conditions.is_some_and(|all| all.iter().any(|one| one["type"] == "Ready" && one["status"] == "True"))
}
