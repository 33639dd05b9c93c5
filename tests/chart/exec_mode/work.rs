//! Mode `exec` keeps for the work what Kubernetes would have given it: probes, hooks, and a rollout that
//! stalls if it is broken.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_testkit::candidate::{Voters, eventually};
use serde_json::{Value, json};

use super::work_release::{WorkRelease, option, options, variable};
use crate::documents::examples::ChildGuard;
use crate::harness::{HELMS, chart, object, objects, render_with_bundled_voters, validate};

const STATE: &str = "--state-dir=/run/quorate-state";
const REVISION: &str = "--revision=$(POD_REVISION)";
const WORKLOAD: &str = "--workload=$(POD_NAMESPACE)/deployment/release-quorate";

fn options_for(work: &Value) -> Vec<String> {
    WorkRelease::new(&json!({"work": work})).options()
}

#[test]
fn exit_on_failure_and_trials_are_default() {
    let pod = &WorkRelease::new(&json!({})).deployment()["template"]["spec"];
    let container = &pod["containers"][0];
    assert_eq!(options(container), ["--on-failure=exit", STATE, REVISION, WORKLOAD]);
    let label = &variable(container, "POD_REVISION")["valueFrom"]["fieldRef"]["fieldPath"];
    assert_eq!(label, "metadata.labels['pod-template-hash']");
    let mount = json!({"name": "quorate-state", "mountPath": "/run/quorate-state"});
    assert!(container["volumeMounts"].as_array().unwrap().contains(&mount), "{container}");
    let volume = json!({"name": "quorate-state", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}});
    assert!(pod["volumes"].as_array().unwrap().contains(&volume), "{pod}");
}

#[test]
fn probes_and_hooks_become_exec_options() {
    let http = |port: Value| json!({"port": port, "path": "/a?b=1&c=2", "scheme": "HTTPS", "httpHeaders": [{"name": "X", "value": "y z"}]});
    let startup = json!({"grpc": {"port": 9000, "service": "orders"}, "initialDelaySeconds": 3, "failureThreshold": 30});
    let liveness =
        |word: &str| json!({"exec": {"command": ["test", word]}, "terminationGracePeriodSeconds": 4});
    let release = WorkRelease::new(&json!({"work": {
        "ports": [{"name": "web", "containerPort": 8080}],
        "startupProbe": startup,
        "livenessProbe": liveness("$(HOME)"),
        "readinessProbe": {"tcpSocket": {"port": "web"}, "successThreshold": 2},
        "lifecycle": {"postStart": {"sleep": {"seconds": 1}}, "preStop": {"httpGet": http("web".into())}, "stopSignal": "SIGINT"},
    }}));

    for helm in HELMS {
        let text = release.rendered_by(helm, &chart()).unwrap();
        validate(&text, &[]).unwrap();
        let all = objects(&text);
        let container = &object(&all, "Deployment", "")["spec"]["template"]["spec"]["containers"][0];
        let options = options(container);

        for (flag, expected) in [
            ("--startup-probe", startup.clone()),
            // The kubelet turns each `$$` into `$`.
            ("--liveness-probe", liveness("$$(HOME)")),
            ("--readiness-probe", json!({"tcpSocket": {"port": 8080}, "successThreshold": 2})),
            ("--post-start", json!({"sleep": {"seconds": 1}})),
            ("--pre-stop", json!({"httpGet": http(8080.into())})),
        ] {
            let written: Value = serde_json::from_str(option(&options, flag).unwrap()).unwrap();
            assert_eq!(written, expected, "{helm} {flag}");
        }

        assert_eq!(option(&options, "--probe-host"), Some("$(POD_IP)"));
        assert_eq!(option(&options, "--stop-signal"), Some("SIGINT"));
        assert!(container["lifecycle"].is_null(), "the kubelet would run them in standbys");
    }
}

#[test]
fn rollout_trial_probes_other_containers_or_helm_notes_warn() {
    let tcp = |port: Value| json!({"tcpSocket": {"port": port}});
    let release = WorkRelease::new(&json!({
        "initContainers": [
            {"name": "migration", "image": "a", "startupProbe": tcp(1.into())},
            {"name": "tunnel", "image": "a", "restartPolicy": "Always", "startupProbe": tcp(2.into())},
        ],
        "extraContainers": [
            {"name": "proxy", "image": "a", "ports": [{"name": "web", "containerPort": 3}],
             "readinessProbe": tcp("web".into()), "livenessProbe": tcp(4.into())},
            {"name": "cache", "image": "a", "readinessProbe": {"exec": {"command": ["true"]}}, "livenessProbe": tcp(5.into())},
            {"name": "follower", "image": "a", "readinessProbe": tcp(9797.into())},
            {"name": "logs", "image": "a"},
        ],
    }));

    let probes = [2, 3, 5].map(|port| format!("--other-container-probe={}", tcp(port.into())));
    for helm in HELMS {
        let all = objects(&release.rendered_by(helm, &chart()).unwrap());
        let options = options(&object(&all, "Deployment", "")["spec"]["template"]["spec"]["containers"][0]);
        assert!(
            options.starts_with(&probes) && options[3] == "--probe-host=$(POD_IP)",
            "{helm}: {options:?}"
        );
    }

    let notes = release.notes();
    let unseen = notes.lines().filter_map(|line| line.strip_prefix("A trial cannot see whether container "));
    assert_eq!(unseen.filter_map(|rest| rest.split(' ').next()).collect::<Vec<_>>(), ["follower", "logs"]);
}

#[test]
fn user_variable_does_not_override_revision() {
    let own = json!({"name": "POD_REVISION", "value": "v1"});
    let container = WorkRelease::new(&json!({"work": {"env": [own]}})).container();
    assert_eq!(option(&options(&container), "--revision"), Some("$(POD_REVISION_FOR_QUORATE)"));
    assert!(variable(&container, "POD_REVISION_FOR_QUORATE")["valueFrom"].is_object());
    assert_eq!(*variable(&container, "POD_REVISION"), own);
}

#[test]
fn trial_timeouts_come_from_values() {
    let work = json!({"trialTimeout": "10m", "unreadyTimeout": "1m30s"});
    let options = WorkRelease::new(&json!({"work": work, "minReadySeconds": 6})).options();
    let times = ["--trial-timeout", "--unready-timeout", "--min-ready"].map(|flag| option(&options, flag));
    assert_eq!(times, ["10m", "1m30s", "6s"].map(Some));
    let short = WorkRelease::new(&json!({"minReadySeconds": 5})).options();
    assert_eq!(option(&short, "--min-ready"), None, "it never shortens the default");
}

#[test]
fn trials_are_omitted_when_disabled_or_with_promote() {
    let without = WorkRelease::new(&json!({"work": {"trials": false}, "minReadySeconds": 9})).container();
    assert_eq!(options(&without), ["--on-failure=exit", STATE]);
    assert!(variable(&without, "POD_REVISION").is_object(), "the count of churn needs it");
    let server = options_for(&json!({"options": ["--promote", "promote.sh"]}));
    assert_eq!(server, ["--on-failure=exit", STATE, "--promote", "promote.sh"]);
}

/// The program refuses a flag that is given twice.
#[test]
fn explicit_option_overrides_derived_option() {
    let own = ["--on-exit=hold", "--stop-signal", "QUIT", "--revision=v7"];
    let options = options_for(&json!({"options": own, "lifecycle": {"stopSignal": "SIGINT"}}));
    assert_eq!(options, [&[STATE, WORKLOAD][..], &own].concat());
    let restarting = options_for(&json!({"options": ["--on-exit", "restart"]}));
    assert_eq!(option(&restarting, "--on-failure"), Some("exit"), "a crash still ends the container");
}

#[test]
fn unsupported_work_values_are_rejected() {
    let tcp = json!({"tcpSocket": {"port": 80}});
    let promote = json!(["--promote=promote.sh"]);

    for (work, words) in [
        (
            json!({"livenessProbe": {"httpGet": {"port": "web"}}}),
            "work.livenessProbe.httpGet.port is \"web\"",
        ),
        (json!({"readinessProbe": tcp, "options": promote}), "use --health-http or --health-cmd"),
        (json!({"lifecycle": {"preStop": {"sleep": {"seconds": 1}}}, "options": promote}), "--demote"),
        (json!({"lifecycle": {"preStop": {"sleep": {"seconds": 30}}}}), "sleeps for 30s"),
        // By the schema.
        (json!({"livenessProbe": {"periodSeconds": 3}}), "livenessProbe"),
        (json!({"livenessProbe": {"tcpSocket": {"port": 80}, "grpc": {"port": 80}}}), "livenessProbe"),
        (json!({"lifecycle": {"preStop": tcp}}), "tcpSocket"),
        (json!({"lifecycle": {"stopSignal": "SIGRTMIN+3"}}), "stopSignal"),
        (json!({"lifecycle": {"stopSignal": "SIGKILL"}}), "stopSignal"),
        (json!({"trialTimeout": "10"}), "trialTimeout"),
        (json!({"trials": 4}), "trials"),
        (json!({"livenessProbe": {"httpGet": {"port": 80, "protocl": "HTTP2"}}}), "protocl"),
        (json!({"wrapping": "0.2"}), "wrapping"),
    ] {
        let release = WorkRelease::new(&json!({"work": work}));
        for helm in HELMS {
            let Err(refusal) = release.rendered_by(helm, &chart()) else { panic!("{helm} took {work}") };
            assert!(refusal.contains(words), "{helm} {work}: {refusal}");
        }
    }
}

#[test]
fn only_pod_that_runs_nothing_but_work_requires_quorum() {
    let path = |deployment: &Value| {
        deployment["template"]["spec"]["containers"][0]["readinessProbe"]["httpGet"]["path"].clone()
    };
    let other = json!({"name": "other", "image": "other"});
    let native_sidecar = json!({"name": "other", "image": "other", "restartPolicy": "Always"});
    for (values, expected) in [
        (json!({}), "/readyz?quorum=required"),
        (json!({"initContainers": [other]}), "/readyz?quorum=required"),
        (json!({"initContainers": [native_sidecar]}), "/readyz"),
        (json!({"extraContainers": [other]}), "/readyz"),
        (json!({"readiness": "leader"}), "/readyz"),
        (json!({"work": {"options": ["--promote", "up", "--demote", "down"]}}), "/readyz"),
    ] {
        assert_eq!(path(&WorkRelease::new(&values).deployment()), expected, "{values}");
    }
    let without_work = render_with_bundled_voters("helm-4", &[]);
    assert_eq!(path(&object(&without_work, "Deployment", "")["spec"]), "/readyz");
}

#[test]
fn rollout_strategy_keeps_last_good_pod_if_possible() {
    let scaled = json!({"enabled": true, "maxReplicas": 101});
    for (values, expected) in [
        (json!({}), json!(1)),
        (json!({"replicas": 1}), json!(0)),
        (json!({"replicas": 1, "strategy": {"rollingUpdate": {"maxSurge": 0}}}), json!(1)),
        (json!({"replicas": 1, "strategy": {"rollingUpdate": {"maxUnavailable": 1}}}), json!(1)),
        (json!({"strategy": {"rollingUpdate": {"maxUnavailable": 0}}}), json!(0)),
        (json!({"readiness": "leader"}), json!("99%")),
        (
            json!({"readiness": "leader", "strategy": {"rollingUpdate": {"maxUnavailable": "100%"}}}),
            json!("100%"),
        ),
        (json!({"readiness": "leader", "work": {"trials": false}}), json!("100%")),
        (json!({"readiness": "leader", "work": {"options": ["--acquire-timeout=1h"]}}), json!("100%")),
        (json!({"readiness": "leader", "work": {"options": ["--once"]}}), json!("100%")),
        (json!({"readiness": "leader", "autoscaling": scaled}), json!("100%")),
    ] {
        let strategy = &WorkRelease::new(&values).deployment()["strategy"];
        assert_eq!(strategy["rollingUpdate"]["maxUnavailable"], expected, "{values}");
    }

    let strategy = json!({"rollingUpdate": {"maxUnavailable": "99%"}});
    let stuck = json!({"readiness": "leader", "work": {"trials": false}, "strategy": strategy});
    assert!(
        WorkRelease::new(&stuck).rendered_by("helm-4", &chart()).unwrap_err().contains("would never end")
    );
}

#[test]
fn program_volume_is_safe_to_evict() {
    const KEY: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";
    for (own, expected) in [(json!({}), "program"), (json!({KEY: "cache"}), "cache,program")] {
        let template = &WorkRelease::new(&json!({"podAnnotations": own})).deployment()["template"];
        assert_eq!(template["metadata"]["annotations"][KEY], expected);
        let volumes = template["spec"]["volumes"].as_array().unwrap().iter();
        let on_disk =
            volumes.filter(|one| one["emptyDir"].is_object() && one["emptyDir"]["medium"] != "Memory");
        assert_eq!(on_disk.map(|one| &one["name"]).collect::<Vec<_>>(), ["program"]);
    }
}

/// Runs the rendered command line, expanded as by the kubelet, with real voters.
#[test]
fn binary_runs_rendered_probes_and_hooks() {
    let voters = Voters::warmed_up(3, Duration::from_mins(1));
    let folder = tempfile::tempdir().unwrap();

    let urls: Vec<_> =
        voters.urls().into_iter().map(|(name, url)| json!({"name": name, "url": url})).collect();
    let touch = |name: &str| json!({"exec": {"command": ["sh", "-c", format!("touch \"$MARKS/{name}\"")]}});
    let work = json!({
        "command": ["sleep", "1000"], "trialTimeout": "5m", "unreadyTimeout": "5m",
        "startupProbe": touch("startup"), "livenessProbe": touch("liveness"), "readinessProbe": touch("readiness"),
        "lifecycle": {"postStart": touch("postStart"), "preStop": touch("preStop"), "stopSignal": "SIGINT"},
    });
    let values = json!({"bundledVoters": {"enabled": false}, "voters": urls, "election": "orders",
        "timing": {"ttl": "1m"}, "minReadySeconds": 6, "work": work});
    let all = WorkRelease::new(&values).objects();

    let configuration = folder.path().join("quorate.yaml");
    fs::write(&configuration, all.iter().find_map(|one| one["data"]["quorate.yaml"].as_str()).unwrap())
        .unwrap();
    let command = &object(&all, "Deployment", "")["spec"]["template"]["spec"]["containers"][0]["command"];
    let expanded = command.as_array().unwrap().iter().skip(1).map(|word| {
        let text = word.as_str().unwrap().replace("/run/quorate-state", folder.path().to_str().unwrap());
        let known = [
            ("$(POD_IP)", "127.0.0.1"),
            ("$(POD_NAMESPACE)", "space"),
            ("$(POD_REVISION)", "7c9d"),
            ("$$", "$"),
        ];
        known.iter().fold(text, |text, (name, value)| text.replace(name, value))
    });

    let mut program = Command::new(env!("CARGO_BIN_EXE_quorate"));
    program
        .args(expanded)
        .env("MARKS", folder.path())
        .env("QUORATE_CONFIG", configuration)
        .stderr(Stdio::null());
    program.envs([("POD_NAME", "release-quorate-0"), ("QUORATE_HTTP_LISTEN", "127.0.0.1:0")]);
    let mut running = ChildGuard(program.spawn().unwrap());

    let has_run = |name: &str| folder.path().join(name).exists();
    eventually("probes and postStart have run", || {
        ["postStart", "startup", "liveness", "readiness"].into_iter().all(has_run)
    });
    assert!(!has_run("preStop"));

    running.terminate();
    eventually("it has ended", || running.0.try_wait().unwrap().is_some());
    assert!(has_run("preStop"));
}

#[test]
fn newer_probe_fields_are_forwarded_unless_default_or_unknown() {
    let http = |protocol: &str| json!({"httpGet": {"port": 80, "protocol": protocol}});
    let tls = json!({"grpc": {"port": 80, "mode": "TLS"}});
    let plain = json!({"httpGet": {"port": 80}});
    let later = json!({"httpGet": {"port": 80, "later": 1}, "jitter": 1});
    let release = WorkRelease::new(&json!({
        "work": {"startupProbe": http("HTTP1"), "livenessProbe": http("HTTP2"), "readinessProbe": tls,
                 "lifecycle": {"preStop": http("HTTP2")}, "trials": 3},
        "extraContainers": [{"name": "proxy", "image": "a", "readinessProbe": {"grpc": {"port": 1, "mode": "Later"}}, "livenessProbe": later}],
    }));

    for helm in HELMS {
        let all = objects(&release.rendered_by(helm, &chart()).unwrap());
        let options = options(&object(&all, "Deployment", "")["spec"]["template"]["spec"]["containers"][0]);
        for (flag, expected) in [
            ("--startup-probe", &plain),
            ("--liveness-probe", &http("HTTP2")),
            ("--readiness-probe", &tls),
            ("--pre-stop", &plain),
            ("--other-container-probe", &plain),
            ("--trials", &json!(3)),
        ] {
            assert_eq!(option(&options, flag), Some(expected.to_string().as_str()), "{helm} {flag}");
        }
    }

    assert!(release.notes().contains("of container proxy: httpGet.later, jitter."));
}

#[test]
fn once_option_keeps_probe_port_and_disables_trials() {
    let options = WorkRelease::new(&json!({"work": {"options": ["--once", "--log-level=debug"]}})).options();
    assert_eq!(option(&options, "--listen"), Some("[::]:9797"));
    assert_eq!(option(&options, "--log-level"), Some("debug"));
    assert_eq!(option(&options, "--revision"), None);
}
