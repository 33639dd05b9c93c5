//! Shapes of pods, crossed with `quorate inject`, the injector and the admission policy. All three must agree on
//! whether a pod is guarded.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use quorate_testkit::candidate::eventually;
use quorate_testkit::manual::blocks;
use quorate_testkit::process::{outcome, stdout_of};
use serde_json::{Value, json};

use super::installation::{Installation, bare_pod, with_input};
use super::workload;
use crate::namespace::TestNamespace;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Verdict {
    Guarded,
    /// With a message that has these words.
    Refused(&'static str),
    GetsCandidate,
}
use Verdict::{GetsCandidate, Guarded, Refused};

const UNCLEAR: Verdict = Refused("may be a service");
const OWN_CANDIDATE: Verdict = Refused("Quorate has not written it");
const LOCK: &str = "quorate exec --once --election migrate -- ./migrate";

/// The name of a shape, its pod template, and the verdict.
type Shape = (&'static str, Value, Verdict);

fn container(name: &str, line: &str) -> Value {
    json!({"name": name, "image": "quorate.test/work:1", "command": line.split(' ').collect::<Vec<_>>()})
}

fn script(name: &str, text: &str) -> Value {
    with(container(name, "sh -c"), &json!({"args": [text]}))
}

fn with(mut object: Value, fields: &Value) -> Value {
    object.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    object
}

fn sidecar(container: Value) -> Value {
    with(container, &json!({"restartPolicy": "Always"}))
}

fn mounting(container: Value, path: &str) -> Value {
    with(container, &json!({"volumeMounts": [{"name": "own", "mountPath": path}]}))
}

/// A container that leaves the program to its image.
fn only_args(name: &str, line: &str) -> Value {
    with(container(name, line), &json!({"command": null, "args": line.split(' ').collect::<Vec<_>>()}))
}

fn template(init_containers: &[Value], containers: &[Value]) -> Value {
    let volumes = json!([{"name": "own", "emptyDir": {}}]);
    json!({
        "metadata": {"annotations": {"kubectl.kubernetes.io/default-container": "work"}},
        "spec": {"initContainers": init_containers, "containers": containers, "volumes": volumes},
    })
}

fn hand_written_shapes() -> Vec<Shape> {
    let work = || container("work", "work");
    let sole = |container: Value| template(&[], &[container]);
    let next_to_work = |container: Value| template(&[], &[work(), container]);
    let before_work = |container: Value| template(&[container], &[work()]);
    let service = |name| container(name, "/opt/quorate/quorate exec --election own -- serve");
    vec![
        ("plain", sole(work()), GetsCandidate),
        ("sole exec", sole(service("work")), Guarded),
        (
            "exec continued in args",
            sole(with(container("work", "quorate"), &json!({"args": ["exec", "--", "a"]}))),
            Guarded,
        ),
        ("other program", sole(container("work", "not-quorate exec")), GetsCandidate),
        ("other command", sole(script("work", "quorate wait && work")), GetsCandidate),
        ("migration in script", sole(script("work", &format!("{LOCK} && work"))), GetsCandidate),
        (
            "lock in script",
            sole(script("work", "quorate exec --election=a --acquire-timeout=1m -- a; work")),
            GetsCandidate,
        ),
        (
            "job in script",
            sole(script("work", "quorate exec --election a --on-exit exit -- a; work")),
            GetsCandidate,
        ),
        ("job in second container", next_to_work(container("backup", LOCK)), GetsCandidate),
        (
            "job in loop",
            next_to_work(script("backup", &format!("while sleep 9; do {LOCK}; done"))),
            GetsCandidate,
        ),
        ("exec in init container", before_work(service("migrate")), GetsCandidate),
        (
            "mount in second container",
            next_to_work(mounting(container("other", "other"), "/etc/quorate")),
            GetsCandidate,
        ),
        ("mount in work", sole(mounting(work(), "/etc/quorate")), Refused("mount it elsewhere")),
        ("service in script", sole(script("work", "prepare && exec quorate exec -- work")), UNCLEAR),
        (
            "service after job",
            sole(script("work", &format!("{LOCK};'/bin/quorate' \\\n exec -- work --once"))),
            UNCLEAR,
        ),
        ("service after init", sole(container("work", "tini -- quorate exec -- work")), UNCLEAR),
        ("service in args", sole(only_args("work", "quorate exec -- work")), UNCLEAR),
        ("service in second container", next_to_work(service("other")), UNCLEAR),
        ("service next to proxy", template(&[], &[service("work"), container("proxy", "proxy")]), UNCLEAR),
        ("service in sidecar", before_work(sidecar(service("other"))), UNCLEAR),
        ("namesake", next_to_work(container("quorate", "other")), Refused("rename it")),
    ]
}

/// Containers that only look like what Quorate writes.
fn lookalike_shapes() -> Vec<Shape> {
    let work = || container("work", "work");
    let next_to_work = |container: Value| template(&[], &[work(), container]);
    let before_work = |container: Value| template(&[container], &[work()]);
    let configured = |container: Value| mounting(container, "/etc/quorate");
    let sole_configured = |container: Value| template(&[], &[configured(container)]);
    let like_chart = [container("work", "/opt/quorate/quorate exec -- a"), container("proxy", "proxy")];
    vec![
        ("candidate next to work", next_to_work(only_args("quorate", "run")), OWN_CANDIDATE),
        ("sidecar of that name", before_work(sidecar(container("quorate", "/quorate run"))), OWN_CANDIDATE),
        (
            "sidecar",
            before_work(sidecar(container("elector", "/quorate run --election other"))),
            GetsCandidate,
        ),
        ("configured sidecar", before_work(sidecar(configured(only_args("elector", "run")))), GetsCandidate),
        ("configured container", next_to_work(configured(only_args("elector", "run"))), GetsCandidate),
        ("configured agent", before_work(sidecar(configured(only_args("locks", "agent")))), GetsCandidate),
        ("configured script", sole_configured(script("work", "exec quorate exec -- work")), UNCLEAR),
        ("configured init", sole_configured(container("work", "tini -- quorate exec -- work")), UNCLEAR),
        ("names of the chart", template(&[container("install", "install")], &like_chart), UNCLEAR),
        (
            "job with file",
            template(&[], &[script("work", "quorate exec -c /m.yaml --on-exit exit -- a && work")]),
            GetsCandidate,
        ),
        ("foreign sidecar", before_work(sidecar(only_args("logs", "run"))), GetsCandidate),
        ("agent for locks", before_work(sidecar(container("locks", "/quorate agent"))), GetsCandidate),
        ("agent of that name", before_work(sidecar(only_args("quorate", "agent"))), Refused("rename it")),
    ]
}

/// The pod template of a chart that has the library chart under this alias.
fn of_library_chart(alias: &str) -> Value {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let parent = tempfile::tempdir().unwrap();
    let path = |name: &str| parent.path().join(name);
    fs::create_dir(path("charts")).unwrap();
    fs::create_dir(path("templates")).unwrap();
    stdout_of(Command::new("cp").arg("-RL").arg(root.join("charts/quorate-sidecar")).arg(path("charts")));
    let dependency = json!({"name": "quorate-sidecar", "alias": alias, "version": ">=0.0.0-0"});
    let chart =
        json!({"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [dependency]});
    fs::write(path("Chart.yaml"), chart.to_string()).unwrap();
    let voters = ["a", "b", "c"].map(|name| json!({"name": name, "url": format!("redis://{name}.test")}));
    fs::write(path("values.yaml"), json!({alias: {"voters": voters}}).to_string()).unwrap();
    let part = |name| format!("{{{{- include \"quorate-sidecar.{name}\" .Subcharts.{alias} | nindent 4 }}}}");
    let pod = format!(
        "metadata:\n  annotations: {}\nspec:\n  initContainers: {}\n  volumes: {}\n  containers: [{}]\n",
        part("annotations"),
        part("container"),
        part("volumes"),
        container("work", "work")
    );
    fs::write(path("templates/pod.yaml"), pod).unwrap();
    let mut helm = Command::new(root.join(".tools/chart/bin/helm-4"));
    helm.args(["template", "--show-only=templates/pod.yaml", "shop"]).arg(parent.path());
    serde_yaml::from_str(&stdout_of(&mut helm)).unwrap()
}

/// 0.9.0 wrote the same annotations, but named no command for Quorate's image.
fn library_shapes() -> Vec<Shape> {
    let aliased = of_library_chart("elector");
    let mut released = aliased.clone();
    released["spec"]["initContainers"][0]["command"].take();
    vec![
        ("library", of_library_chart("quorate"), Guarded),
        ("library without annotations", with(aliased.clone(), &json!({"metadata": {}})), GetsCandidate),
        ("library with alias", aliased, Guarded),
        ("library of 0.9.0", released, Guarded),
    ]
}

fn shapes() -> Vec<Shape> {
    [hand_written_shapes(), lookalike_shapes(), written_shapes(), library_shapes()].concat()
}

/// The templates that the chart writes, and that this version and 0.9.0 have injected.
fn written_shapes() -> Vec<Shape> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let of_chart = |file: &str, values: &str| {
        let mut helm = Command::new(root.join(".tools/chart/bin/helm-4"));
        helm.args(["template", "leader"]).arg(root.join("charts/quorate"));
        helm.args(["--set=bundledVoters.enabled=true", "--set", values, "--show-only", file]);
        let objects: Vec<Value> = serde_yaml::from_multiple(&stdout_of(&mut helm)).unwrap();
        let mut template = objects[0]["spec"]["template"].clone();
        template["spec"]["serviceAccountName"].take();
        template
    };
    let with_proxy = |mut template: Value| {
        template["spec"]["containers"].as_array_mut().unwrap().push(container("proxy", "proxy"));
        template
    };
    let injected = |mode: &str| {
        let (object, _) = filter(&deployment(&template(&[], &[container("work", "work")])), &[mode]).unwrap();
        with_proxy(object["spec"]["template"].clone())
    };
    let stored: Vec<Value> =
        serde_yaml::from_multiple(include_str!("../../cli/fixtures/injected/0.9.0.yaml")).unwrap();
    let stored = |name: &str| {
        let is_meant =
            |object: &&Value| object["metadata"]["name"] == name && object["spec"]["template"].is_object();
        with_proxy(stored.iter().find(is_meant).unwrap()["spec"]["template"].clone())
    };
    let mut unwrapped = injected("--mode=exec");
    unwrapped["spec"]["containers"][0]["command"] = json!(["work"]);

    let worker = "mode=exec,work.image.repository=work,work.image.tag=v1,work.command={work}";
    vec![
        ("chart's worker", with_proxy(of_chart("templates/deployment.yaml", worker)), Guarded),
        ("chart's candidate", with_proxy(of_chart("templates/deployment.yaml", "replicas=2")), Guarded),
        (
            "chart's voter",
            of_chart("templates/voters/statefulset.yaml", "replicas=0"),
            Refused("it is a voter"),
        ),
        ("injected exec", injected("--mode=exec"), Guarded),
        ("injected sidecar", injected("--mode=sidecar"), Guarded),
        ("injected agent", injected("--mode=agent"), Guarded),
        ("stored exec", stored("billing"), Guarded),
        ("stored sidecar", stored("ledger"), Guarded),
        ("stored agent", stored("operator"), Guarded),
        ("record without candidate", unwrapped, GetsCandidate),
    ]
}

fn deployment(template: &Value) -> Value {
    let mut object = workload("Deployment", "a");
    object["spec"]["template"] = template.clone();
    object
}

fn has_record(template: &Value) -> bool {
    template["metadata"]["annotations"]["quorate.dev/injected"].is_string()
}

fn labelled_pod(template: &Value) -> Value {
    let mut pod = bare_pod("own");
    pod["spec"] = with(template["spec"].clone(), &json!({"schedulerName": "nobody"}));
    let annotations = template["metadata"].get("annotations").cloned().unwrap_or_else(|| json!({}));
    pod["metadata"]["annotations"] = with(annotations, &pod["metadata"]["annotations"]);
    pod
}

/// The result and the report of `quorate inject`, or its refusal.
fn filter(object: &Value, flags: &[&str]) -> Result<(Value, String), String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = with_input(
        command.args(["inject", "--no-registry", "--release=leader"]).args(flags),
        &object.to_string(),
    );
    let report = String::from_utf8_lossy(&output.stderr).into_owned();
    outcome(output).map(|text| (text.parse().unwrap(), report))
}

/// Whether the `spec` that a tool has made of the template, or its refusal, fits the verdict.
fn fits(verdict: Verdict, template: &Value, result: &Result<Value, String>) -> bool {
    let commands = |spec: &Value| -> Vec<Value> {
        let lists =
            ["initContainers", "containers"].map(|list| spec[list].as_array().cloned().unwrap_or_default());
        lists.concat().iter().map(|container| container["command"].clone()).collect()
    };
    match (verdict, result) {
        (Guarded, Ok(spec)) => commands(spec) == commands(&template["spec"]),
        (GetsCandidate, Ok(spec)) => {
            let command = &spec["containers"][0]["command"];
            command[0] == "/opt/quorate/quorate"
                && command[1] == "exec"
                && *command != template["spec"]["containers"][0]["command"]
        }
        (Refused(words), Err(refusal)) => refusal.contains(words),
        _ => false,
    }
}

#[test]
fn inject_webhook_and_policy_agree_on_each_shape_of_pod() {
    let served = Installation::new("shapes", &[]);
    let _replica = served.start(&[]);
    let policy_alone = Installation::new("shapes-policy", &[]);
    policy_alone.kubectl(&["delete", &policy_alone.webhook()]).unwrap();
    let is_refused_by_policy = |pod: &Value| {
        policy_alone.dry_run_pod(pod).is_err_and(|why| why.contains("no injector has given it a candidate"))
    };
    let mentions_exec = labelled_pod(&template(&[], &[script("work", LOCK)]));
    eventually("only the policy is in force", || {
        is_refused_by_policy(&bare_pod("own")) && is_refused_by_policy(&mentions_exec)
    });

    let mut faults = Vec::new();
    for (name, template, verdict) in shapes() {
        // A second injection replaces the first, which tests/cli covers.
        if !(verdict == Guarded && has_record(&template)) {
            let filtered = filter(&deployment(&template), &["--only=a"])
                .map(|(object, _)| object["spec"]["template"].clone());
            if !fits(verdict, &template, &filtered.clone().map(|template| template["spec"].clone())) {
                faults.push(format!("{name}: inject gives {filtered:?}"));
            }
            if let Ok(Err(why)) = filtered.map(|template| policy_alone.dry_run_pod(&labelled_pod(&template)))
            {
                faults.push(format!("{name}: the result of inject is refused: {why}"));
            }
        }

        let pod = labelled_pod(&template);
        let admitted = served.dry_run_pod(&pod).map(|pod| pod["spec"].clone());
        if !fits(verdict, &template, &admitted) {
            faults.push(format!("{name}: the webhook gives {admitted:?}"));
        }
        if is_refused_by_policy(&pod) == (verdict == Guarded) {
            faults.push(format!("{name}: the policy gives {:?}", policy_alone.dry_run_pod(&pod).map(drop)));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[test]
fn inject_skips_only_candidates_and_voters_that_nobody_named() {
    let skipped = [
        "service in second container",
        "service next to proxy",
        "service in sidecar",
        "names of the chart",
        "configured sidecar",
        "configured container",
        "configured agent",
        "configured script",
        "configured init",
        "library without annotations",
        "chart's voter",
    ];
    for (name, template, verdict) in shapes() {
        if !has_record(&template) {
            let is_skipped =
                filter(&deployment(&template), &[]).is_ok_and(|(_, report)| report.contains("left alone"));
            assert_eq!(is_skipped, verdict == Guarded || skipped.contains(&name), "{name}");
        }
    }
}

#[test]
fn inject_warns_of_candidate_that_does_not_count_as_guard() {
    for (line, is_candidate) in [("/quorate run", true), ("/quorate agent", false), ("logs run", false)] {
        let pod = template(&[sidecar(container("own", line))], &[container("work", "work")]);
        let (_, report) = filter(&deployment(&pod), &["--only=a"]).unwrap();
        assert_eq!(report.contains("the container own may be a candidate"), is_candidate, "{report}");
    }
}

/// Another team's injector of 0.9.0 may serve the namespace, and leaves such a pod alone.
#[test]
fn policy_admits_mention_of_exec_in_other_namespaces_and_manual_lists_those_pods() {
    let installation = Installation::new("listed", &[]);
    let _replica = installation.start(&[]);
    let other = TestNamespace::new("other-team");
    let create_from = |namespace: &str, name: &str, template: &Value| {
        let mut pod = labelled_pod(template);
        pod["metadata"]["name"] = name.into();
        pod["metadata"]["labels"]["quorate.dev/release"] = "leader".into();
        let mut command = installation.command(&["create", "--filename=-", "--namespace", namespace]);
        outcome(with_input(&mut command, &pod.to_string()))
    };
    let create = |namespace: &str, name: &str, text: &str| {
        create_from(namespace, name, &template(&[], &[script("work", text)]))
    };
    let own = &installation.namespace.name;
    let migrates = format!("set -e\n{LOCK}\nwork");
    create(own, "plain", "work").unwrap();
    create(own, "nested", &migrates).unwrap();
    eventually("the namespace takes pods", || {
        create(&other.name, "skipped", &format!("set -e; {LOCK}\nwork")).is_ok()
    });

    // 0.9.0 has injected these, and this version refuses them.
    let refused = [
        ("quoted", "--mode=exec", script("other", "'/bin/quorate' \\\n\texec -- a")),
        ("sidecar", "--mode=sidecar", script("other", "true;quorate exec -- a")),
        ("voter", "--mode=exec", mounting(container("other", "other"), "/etc/quorate-voter")),
    ];
    for (name, mode, other) in &refused {
        let (mut object, _) =
            filter(&deployment(&template(&[], &[container("work", "work")])), &[mode]).unwrap();
        let injected = &mut object["spec"]["template"];
        injected["spec"]["containers"].as_array_mut().unwrap().push(other.clone());
        create_from(own, name, injected).unwrap();
    }

    let block =
        blocks("appendix/kubernetes.md", "sh").into_iter().find(|block| block.contains("awk")).unwrap();
    let path = format!("{}/.tools/cluster/bin:{}", env!("CARGO_MANIFEST_DIR"), env::var("PATH").unwrap());
    let listed = stdout_of(Command::new("bash").args(["-o", "pipefail", "-c", &block]).env("PATH", path));
    let is_listed =
        |namespace: &str, name: &str| listed.lines().any(|line| line == format!("{namespace}/{name}"));
    assert!(
        is_listed(&other.name, "skipped") && is_listed(own, "nested") && !is_listed(own, "plain"),
        "{listed}"
    );
    assert!(refused.iter().all(|(name, ..)| is_listed(own, name)), "{listed}");
}
