//! The manifests of `deploy/examples`: valid, restricted, and with configurations that the real program
//! accepts. The consumer's script runs with a real candidate and a real queue.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_testkit::Version;
use quorate_testkit::candidate::{Launch, Voters, boot_time, children, eventually, since};
use serde_json::Value;

use crate::harness::{assert_restricted, containers, object, objects, pods, repo_root, tool, validate};
use crate::manifests::configuration::{assert_config_accepted, assert_mounted};

const TTL: Duration = Duration::from_secs(3);

fn manifests() -> Vec<PathBuf> {
    let folder = repo_root().join("deploy/examples");
    let files = ["queue-consumer.yaml", "python-worker.yaml", "prometheus.yaml"];
    files.iter().map(|file| folder.join(file)).collect()
}

pub fn example(name: &str) -> Vec<Value> {
    objects(&fs::read_to_string(repo_root().join("deploy/examples").join(name)).unwrap())
}

#[test]
fn example_manifests_are_valid_and_restricted() {
    for file in manifests() {
        let text = fs::read_to_string(&file).unwrap();
        validate(&text, &[]).unwrap();
        let all = objects(&text);
        let pods = pods(&all);
        assert_eq!(pods.len(), 1, "{}", file.display());
        for (name, pod) in pods {
            let looks_for_pods = file.ends_with("prometheus.yaml");
            assert_eq!(pod["automountServiceAccountToken"], looks_for_pods, "{name}");
            assert_restricted(&name, pod, &[]);
        }
    }
}

#[test]
fn example_configurations_are_accepted_and_files_mounted() {
    for file in manifests() {
        let name = file.display().to_string();
        let all = objects(&fs::read_to_string(&file).unwrap());
        let Some(text) = all.iter().find_map(|one| one["data"]["quorate.yaml"].as_str()) else {
            assert!(name.ends_with("prometheus.yaml"), "{name}");
            continue;
        };
        assert_config_accepted(&name, text);
        let (_, pod) = pods(&all)[0];
        let is_candidate = |one: &&Value| one["args"][0] == "run";
        let candidate = containers(pod).find(is_candidate).unwrap();
        assert_mounted(text, candidate, pod);
    }
}

/// promtool takes its configuration, and the rules as deploy/examples/README.md makes them of what Helm
/// renders.
#[test]
fn example_prometheus_configuration_and_rules_are_valid() {
    let folder = tempfile::tempdir().unwrap();
    let all = example("prometheus.yaml");
    let text = object(&all, "ConfigMap", "")["data"]["prometheus.yaml"].as_str().unwrap();
    let text = text.replace("/etc/quorate-rules", folder.path().to_str().unwrap());

    // Debian's knows no Kubernetes.
    let found = "kubernetes_sd_configs:\n      - {role: pod, namespaces: {own_namespace: true}}";
    assert!(text.contains(found), "{text}");
    let text = text.replace(found, "static_configs: []");
    // What the alerts of injected pods select by.
    assert!(text.contains("regex: quorate}") && text.contains("target_label: quorate_dev_release"), "{text}");
    fs::write(folder.path().join("configuration"), text).unwrap();

    let manual = fs::read_to_string(repo_root().join("deploy/examples/README.md")).unwrap();
    let begin = manual.find("helm template leader").unwrap();
    let line = &manual[begin..begin + manual[begin..].find(" >rules.yaml").unwrap()];
    let path = format!("{}:/usr/bin:/bin", folder.path().display());
    std::os::unix::fs::symlink(repo_root().join(".tools/chart/bin/helm-4"), folder.path().join("helm"))
        .unwrap();

    let rules = Command::new("bash")
        .args(["-euc", line])
        .stdin(fs::File::open(repo_root().join("deploy/examples/worker-values.yaml")).unwrap())
        .env("PATH", path)
        .current_dir(repo_root())
        .output()
        .unwrap();
    assert!(rules.status.success(), "{}", String::from_utf8_lossy(&rules.stderr));
    fs::write(folder.path().join("rules.yaml"), &rules.stdout).unwrap();

    for check in [["check", "rules", "rules.yaml"], ["check", "config", "configuration"]] {
        let output = tool("promtool").args(check).current_dir(folder.path()).output().unwrap();
        let reported = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success() && reported.contains(" rules found"), "{reported}");
    }
}

#[test]
fn two_cluster_workloads_are_valid() {
    for name in ["two-clusters/ledger.yaml", "two-clusters/report.yaml"] {
        validate(&example(name)[0].to_string(), &[]).unwrap();
    }
}

/// A container's command as a local process, stopped when dropped.
pub struct ChildGuard(pub Child);

impl ChildGuard {
    /// Sends SIGTERM, unless the process has exited: its PID may have been reused.
    pub fn terminate(&mut self) {
        if matches!(self.0.try_wait(), Ok(None)) {
            let _ = kill(Pid::from_raw(self.0.id().cast_signed()), Signal::SIGTERM);
        }
    }
}

impl Drop for ChildGuard {
    fn drop(&mut self) {
        // It ends at TERM, as a container's does; the second is for one that does not.
        self.terminate();
        let begun = boot_time();
        while matches!(self.0.try_wait(), Ok(None)) && since(begun) < TTL {
            std::thread::sleep(Duration::from_millis(10));
        }
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The consumer's script, as its container runs it.
struct Consumer {
    script: ChildGuard,
    reported: PathBuf,
}

impl Consumer {
    fn start(folder: &std::path::Path, queue: &str) -> Self {
        let all = example("queue-consumer.yaml");
        let text = object(&all, "ConfigMap", "")["data"]["consume.sh"].as_str().unwrap().to_owned();
        let file = folder.join("consume.sh");
        let reported = folder.join("told");
        fs::write(&file, text).unwrap();
        let script = Command::new("bash")
            .arg(file)
            .env("QUORATE_STATUS_FILE", folder.join("status"))
            .env("QUEUE", queue)
            .stdout(fs::File::create(&reported).unwrap())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        Self { script: ChildGuard(script), reported }
    }

    /// Whether it is between two attempts.
    fn is_sleeping(&self) -> bool {
        let is_sleep =
            |pid: &Pid| fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name == "sleep\n");
        children(Pid::from_raw(self.script.0.id().cast_signed())).iter().any(is_sleep)
    }

    fn reported(&self) -> String {
        fs::read_to_string(&self.reported).unwrap()
    }
}

#[test]
fn queue_consumer_works_only_as_latest_leader() {
    let voters = Voters::warmed_up(3, TTL);
    let queue = Version::Redis70.start();
    let folder = tempfile::tempdir().unwrap();
    let status = folder.path().join("status");
    let agent =
        Launch::new("candidate", voters.urls(), TTL).flag("--status-file", status.to_str().unwrap()).start();
    eventually("it leads", || agent.leads());

    let order = |name: &str| queue.command(&["RPUSH", "{orders}:waiting", name]).unwrap();
    let consumer = Consumer::start(folder.path(), &queue.url());
    order("first");
    eventually("the first is taken", || consumer.reported().contains(": first\n"));

    agent.signal(Signal::SIGSTOP);
    let deadline = || {
        let document: Value = serde_json::from_str(&fs::read_to_string(&status).unwrap()).unwrap();
        assert_eq!(document["role"], "leader", "a stopped process cannot take its word back");
        Duration::from_nanos(document["bootDeadlineNs"].as_u64().unwrap())
    };
    eventually("its word is over", || boot_time() > deadline());
    // A request that it began in time may arrive late; only a newer term refuses that.
    eventually("no request is under way", || consumer.is_sleeping());
    order("second");
    let begun = boot_time();
    while since(begun) < TTL {
        assert!(!consumer.reported().contains("second"), "taken after the deadline");
        std::thread::sleep(Duration::from_millis(50));
    }
    agent.signal(Signal::SIGCONT);
    eventually("the second is taken by the next term", || consumer.reported().contains(": second\n"));

    queue.command(&["SET", "{orders}:term", "9007199254740991"]).unwrap();
    order("third");
    let begun = boot_time();
    while since(begun) < TTL {
        assert!(!consumer.reported().contains("third"), "taken after a newer leader");
        std::thread::sleep(Duration::from_millis(50));
    }
    assert_eq!(queue.command(&["LLEN", "{orders}:waiting"]).unwrap(), "1");
}
