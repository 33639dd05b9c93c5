//! The workload policy: while a workload has pods, it keeps its candidate, its election and its key prefix.

use std::process::Command;

use quorate_testkit::candidate::eventually;
use quorate_testkit::process::{outcome, stdout_of};
use serde_json::{Value, json};

use super::installation::{Installation, repository, with_input};
use super::workload;

const REMOVAL: &str = "removes Quorate's candidate";
const ADDITION: &str = "the running pods have no candidate";
const OTHER_ELECTION: &str = "the running pods are in the election";
const OTHER_PREFIX: &str = "the running pods have another key prefix";
const RECORD: &str = "/spec/template/metadata/annotations/quorate.dev~1injected";

/// A namespace in which the policy is in force.
struct Cluster(Installation);

impl Cluster {
    fn new(test: &str) -> Self {
        Self::with_values(test, &[])
    }

    fn with_values(test: &str, values: &[&str]) -> Self {
        let cluster = Self(Installation::new(test, values));
        let first = plain("Deployment", "first");
        cluster.start(&first);
        eventually("the policy is in force", || cluster.update(&injected(&first, &[])).is_err());
        cluster
    }

    /// Creates the workload, and waits until its status shows pods.
    fn start(&self, object: &Value) {
        self.0.create(object).unwrap();
        eventually("it has pods", || {
            let status = &self.0.get(&[&reference(object)])["status"];
            ["replicas", "currentNumberScheduled"].iter().any(|key| status[key].as_u64() > Some(0))
        });
    }

    fn kubectl_with(&self, words: &[&str], object: &Value) -> Result<String, String> {
        outcome(with_input(self.0.command(words).arg("--filename=-"), &object.to_string()))
    }

    fn update(&self, object: &Value) -> Result<String, String> {
        self.kubectl_with(&["replace", "--dry-run=server"], object)
    }

    #[track_caller]
    fn assert_passes(&self, object: &Value) {
        self.update(object).unwrap();
    }

    #[track_caller]
    fn assert_refused(&self, object: &Value, cause: &str) -> String {
        let refusal = self.update(object).unwrap_err();
        assert!(refusal.contains(cause) && !refusal.contains("during this rollout"), "{refusal}");
        refusal
    }
}

fn reference(object: &Value) -> String {
    format!("{}/{}", object["kind"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap())
}

/// A workload without the injector's label.
fn plain(kind: &str, name: &str) -> Value {
    let mut object = workload(kind, name);
    object["spec"]["template"]["metadata"]["labels"] = json!({"app": name});
    object
}

fn labelled(name: &str, annotations: Value) -> Value {
    let mut object = workload("Deployment", name);
    object["spec"]["template"]["metadata"]["annotations"] = annotations;
    object
}

fn inject(object: &Value, flags: &[&str]) -> Value {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = with_input(command.arg("inject").args(flags), &object.to_string());
    // A Role may follow.
    serde_json::Deserializer::from_str(&outcome(output).unwrap()).into_iter().next().unwrap().unwrap()
}

fn injected(object: &Value, flags: &[&str]) -> Value {
    inject(object, &[&["--release=leader"], flags].concat())
}

fn with_spec(object: &Value, key: &str, value: Value) -> Value {
    let mut object = object.clone();
    object["spec"][key] = value;
    object
}

fn recreated(object: &Value) -> Value {
    with_spec(object, "strategy", json!({"type": "Recreate"}))
}

#[test]
fn injected_workload_keeps_candidate_election_and_key_prefix() {
    let cluster = Cluster::new("keeps");
    for (kind, mode) in [("Deployment", "exec"), ("Deployment", "sidecar"), ("StatefulSet", "exec")] {
        let original = plain(kind, mode);
        let with = |flags: &[&str]| injected(&original, &[&["--mode", mode], flags].concat());
        cluster.start(&with(&[]));

        let refusal = cluster.assert_refused(&original, REMOVAL);
        for advice in
            ["Repeat the whole apply through `quorate inject`", "Service", "scale the workload to 0"]
        {
            assert!(refusal.contains(advice), "{refusal}");
        }
        let mut with_record = original.clone();
        with_record["spec"]["template"]["metadata"]["annotations"] =
            json!({"quorate.dev/injected": with(&[]).pointer(RECORD).unwrap()});
        let changes = [
            (original.clone(), REMOVAL),
            (with_record, REMOVAL),
            (injected(&original, &["--agent"]), REMOVAL),
            (with(&["--election=other"]), OTHER_ELECTION),
            (with(&["--options=--key-prefix=other"]), OTHER_PREFIX),
        ];
        for (object, cause) in changes {
            cluster.assert_refused(&object, cause);
            cluster.assert_passes(&with_spec(&object, "replicas", 0.into()));
        }

        cluster.assert_passes(&with(&["--replicas=5", "--image=quorate:next", "--options=--ttl=20s"]));
        for other_mode in ["exec", "sidecar"] {
            cluster.assert_passes(&injected(&original, &["--mode", other_mode]));
        }
        cluster.assert_passes(&workload(kind, mode));
    }
}

#[test]
fn recreate_excuses_other_election_but_no_removal_or_scaling_up() {
    let cluster = Cluster::new("recreate");
    let first = recreated(&plain("Deployment", "first"));
    cluster.assert_refused(&injected(&plain("Deployment", "first"), &[]), ADDITION);
    cluster.assert_passes(&injected(&first, &[]));
    cluster.assert_refused(&injected(&first, &["--replicas=3"]), ADDITION);

    let original = recreated(&plain("Deployment", "a"));
    cluster.start(&injected(&original, &[]));
    cluster.assert_passes(&injected(&original, &["--election=other"]));
    cluster.assert_refused(&with_spec(&original, "replicas", 1.into()), REMOVAL);
}

#[test]
fn label_counts_as_candidate() {
    let cluster = Cluster::new("label");
    let _replica = cluster.0.start(&[]);
    cluster.assert_refused(&workload("Deployment", "first"), ADDITION);

    let prefix = json!({"quorate.dev/options": "--key-prefix one"});
    cluster.start(&labelled("a", prefix.clone()));
    let refusal = cluster.assert_refused(&plain("Deployment", "a"), REMOVAL);
    assert!(refusal.contains("with the label quorate.dev/inject"), "{refusal}");
    cluster.assert_refused(&labelled("a", json!({})), OTHER_PREFIX);
    let mut renamed = prefix;
    renamed["quorate.dev/election"] = "other".into();
    cluster.assert_refused(&labelled("a", renamed), OTHER_ELECTION);
    cluster.assert_passes(&labelled("a", json!({"quorate.dev/options": "--ttl 9s --key-prefix=one"})));
    cluster.assert_passes(&injected(&plain("Deployment", "a"), &["--options=--key-prefix one"]));
}

#[test]
fn label_is_no_candidate_without_an_injector() {
    let cluster =
        Cluster::with_values("alone", &["--set=injector.enabled=false,workloadPolicy.enabled=true"]);
    let original = workload("Deployment", "a");
    cluster.start(&injected(&original, &[]));
    cluster.assert_refused(&original, REMOVAL);

    // The pod policy of a concurrent test would refuse labelled pods, so the former revision keeps its pods.
    let unguarded = workload("Deployment", "first");
    cluster.kubectl_with(&["replace"], &unguarded).unwrap();
    cluster.assert_refused(&injected(&unguarded, &["--replicas=3"]), ADDITION);
}

#[test]
fn key_prefix_counts_only_in_container_of_candidate() {
    let cluster = Cluster::new("containers");
    let _replica = cluster.0.start(&[]);
    let with_variable = |mut object: Value, index: usize| {
        let containers = object["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap();
        containers.push(json!({"name": "other", "image": "quorate.test/other:1"}));
        if let Some(container) = containers.get_mut(index) {
            container["env"] = json!([{"name": "QUORATE_KEY_PREFIX", "value": "own"}]);
        }
        object
    };
    let by_label = |index| with_variable(labelled("a", json!({"quorate.dev/container": "work"})), index);
    let by_inject = |index| injected(&with_variable(plain("Deployment", "b"), index), &["--container=work"]);
    for [of_work, of_other, without] in [[0, 1, 2].map(by_label), [0, 1, 2].map(by_inject)] {
        cluster.start(&without);
        cluster.assert_refused(&of_work, OTHER_PREFIX);
        cluster.assert_passes(&of_other);
    }
}

#[test]
fn rollback_and_forced_apply_are_refused_until_pods_are_gone() {
    let cluster = Cluster::new("rollback");
    let original = plain("Deployment", "first");
    let apply = |object: &Value| cluster.kubectl_with(&["apply", "--force"], object);
    let await_pods = |count| {
        eventually("the status shows the pods", || {
            cluster.0.get(&["deployment/first"])["status"]["replicas"].as_u64().unwrap_or(0) == count
        });
    };
    apply(&injected(&original, &["--replicas=0"])).unwrap();
    await_pods(0);
    apply(&injected(&original, &["--replicas=3"])).unwrap();
    await_pods(3);

    let undo = || cluster.0.kubectl(&["rollout", "undo", "deployment/first", "--to-revision=1"]);
    for refusal in [undo().unwrap_err(), apply(&original).unwrap_err()] {
        assert!(refusal.contains(REMOVAL), "{refusal}");
    }
    cluster.0.kubectl(&["rollout", "restart", "deployment/first"]).unwrap();

    cluster.0.kubectl(&["scale", "deployment/first", "--replicas=0"]).unwrap();
    await_pods(0);
    cluster.assert_passes(&original);
    undo().unwrap();
}

#[test]
fn daemon_set_has_to_be_deleted() {
    /// A node without a kubelet. Its taint keeps the pods of other tests away.
    struct Node<'a>(&'a Installation);
    impl Drop for Node<'_> {
        fn drop(&mut self) {
            let _ = self.0.kubectl(&["delete", "node", &self.0.namespace.name]);
        }
    }

    let cluster = Cluster::new("daemons");
    let _node = Node(&cluster.0);
    let taints = json!({"taints": [{"key": "quorate.test/reserved", "effect": "NoSchedule"}]});
    let name = &cluster.0.namespace.name;
    cluster
        .0
        .create(&json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": taints}))
        .unwrap();
    let mut original = plain("DaemonSet", "a");
    original["spec"]["template"]["spec"]["tolerations"] = json!([{"operator": "Exists"}]);
    cluster.start(&injected(&original, &[]));
    assert!(cluster.assert_refused(&original, REMOVAL).contains("first delete the DaemonSet"));
}

#[test]
fn agents_cron_jobs_and_other_workloads_are_not_refused() {
    let cluster = Cluster::new("others");
    let first = plain("Deployment", "first");
    cluster.assert_passes(&injected(&first, &["--agent"]));
    let mut with_variable = first;
    with_variable["spec"]["template"]["spec"]["containers"][0]["env"] =
        json!([{"name": "QUORATE_KEY_PREFIX", "value": "own"}]);
    cluster.assert_passes(&with_variable);

    let original = plain("Deployment", "agent");
    cluster.start(&injected(&original, &["--agent"]));
    cluster.assert_passes(&original);
    cluster.assert_passes(&injected(&original, &["--agent", "--options=--key-prefix=other"]));

    // The injector leaves this pod alone, so its label changes nothing.
    let _replica = cluster.0.start(&[]);
    let [mut with_label, mut without] = [workload, plain].map(|make| make("Deployment", "own"));
    for object in [&mut with_label, &mut without] {
        object["spec"]["template"]["spec"]["containers"][0]["command"] =
            json!(["quorate", "exec", "--", "work"]);
    }
    cluster.start(&with_label);
    cluster.assert_passes(&without);
    cluster.assert_refused(&plain("Deployment", "own"), REMOVAL);

    let mut cron_job = workload("CronJob", "report");
    cluster.0.create(&cron_job).unwrap();
    cluster.0.kubectl(&["create", "job", "run", "--from=cronjob/report"]).unwrap();
    let job = cluster.0.get(&["job/run"])["metadata"].take();
    let active = json!({"name": job["name"], "namespace": job["namespace"], "uid": job["uid"]});
    let patch = format!("--patch={}", json!({"status": {"active": [active]}}));
    cluster.0.kubectl(&["patch", "cronjob/report", "--subresource=status", "--type=merge", &patch]).unwrap();
    cron_job["spec"]["jobTemplate"]["spec"]["template"]["metadata"]["annotations"] =
        json!({"quorate.dev/election": "$(POD_NAMESPACE)/other"});
    let mut replace = cluster.0.command(&["replace", "--filename=-", "--dry-run=server"]);
    let output = with_input(&mut replace, &cron_job.to_string());
    let is_warned = String::from_utf8_lossy(&output.stderr).contains("during this rollout");
    assert!(output.status.success() && is_warned, "{output:?}");
}

#[test]
fn pods_of_chart_may_change_mode_and_label() {
    let cluster = Cluster::new("chart");
    let _replica = cluster.0.start(&[]);
    let deployment = |values: &str| -> Value {
        let mut helm = Command::new(repository().join(".tools/chart/bin/helm-4"));
        helm.args(["template", "own"]).arg(repository().join("charts/quorate"));
        helm.args(["--namespace", &cluster.0.namespace.name, "--show-only=templates/deployment.yaml"]);
        helm.arg("--set=bundledVoters.enabled=true,serviceAccount.create=false,serviceAccount.name=default");
        serde_yaml::from_str(&stdout_of(helm.args(["--set", values]))).unwrap()
    };
    cluster.start(&deployment(r"podLabels.quorate\.dev/inject=enabled"));
    cluster.assert_passes(&deployment("replicas=3"));
    cluster.assert_passes(&deployment(
        "mode=exec,work.image.repository=work,work.image.tag=v1,work.command={work}",
    ));
}

/// An upgrade of Quorate passes each running workload through the new `inject`.
#[test]
fn workloads_of_earlier_versions_can_be_upgraded_but_keep_candidate() {
    let cluster = Cluster::new("earlier");
    let folder = repository().join("tests/cli/fixtures/injected");
    let mut count = 0;
    for file in std::fs::read_dir(folder).unwrap() {
        let path = file.unwrap().path();
        // The settings of these versions cannot be read.
        if ["0.1.0", "0.2.0", "original"].contains(&path.file_stem().unwrap().to_str().unwrap()) {
            continue;
        }
        let all: Vec<Value> = serde_yaml::from_slice_multiple(&std::fs::read(&path).unwrap()).unwrap();
        let mut billing = all.into_iter().find(|one| one["kind"] == "Deployment").unwrap();
        billing["metadata"]["namespace"].take();
        billing["spec"]["template"]["spec"]["serviceAccountName"].take();
        cluster.start(&billing);
        cluster.assert_passes(&inject(&billing, &["--reuse-values", "--image=quorate:next"]));
        cluster.assert_refused(&inject(&billing, &["--remove"]), REMOVAL);
        cluster.0.kubectl(&["delete", &reference(&billing)]).unwrap();
        count += 1;
    }
    assert!(count >= 4);
}
