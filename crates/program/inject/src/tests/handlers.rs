//! Each field of the work's probes, hooks and termination is kept, or reported by name.

use serde_json::{Value, json};

use super::candidates::words;
use super::{deployment, injected, pod, removed, settings, sidecar, work};
use crate::fields::items;
use crate::{GivenOptions, Settings};

fn option(object: &Value, flag: &str) -> Value {
    let mut words = items(&work(object)["command"]).iter().filter_map(Value::as_str);
    words.find_map(|word| word.strip_prefix(flag)?.strip_prefix('=')).unwrap().parse().unwrap()
}

fn warnings(fields: &Value) -> String {
    let (_, report) = injected(&deployment(fields), &settings());
    report.lines().filter(|line| line.contains("warning: ") && !line.contains("old pods")).collect()
}

fn shell(line: &str) -> Value {
    json!({"exec": {"command": ["sh", "-c", line]}})
}

#[test]
fn probes_hooks_and_stop_signal_move_to_candidate_reversibly() {
    let request = |port: Value| json!({"httpGet": {"port": port, "scheme": "HTTPS"}, "periodSeconds": 2});
    let fields = json!({
        "ports": [{"name": "web", "containerPort": 8443}],
        "startupProbe": {"grpc": {"port": 81, "service": "db"}},
        "livenessProbe": request("web".into()),
        "readinessProbe": {"tcpSocket": {"port": 82}, "successThreshold": 2},
        "lifecycle": {"postStart": {"sleep": {"seconds": 1}}, "preStop": shell("drain $(X)"), "stopSignal": "SIGQUIT"},
    });
    let before = deployment(&fields);
    let (object, _) = injected(&before, &settings());
    assert_eq!(option(&object, "--startup-probe"), fields["startupProbe"]);
    assert_eq!(option(&object, "--liveness-probe"), request(8443.into()));
    assert_eq!(option(&object, "--readiness-probe"), fields["readinessProbe"]);
    assert_eq!(option(&object, "--post-start"), fields["lifecycle"]["postStart"]);
    assert_eq!(option(&object, "--pre-stop"), shell("drain $$(X)"));
    assert!(words(&work(&object)["command"]).contains(" --probe-host=$(POD_IP) --stop-signal=SIGQUIT "));
    assert_eq!(work(&object)["lifecycle"], json!({"stopSignal": "SIGTERM"}));
    for key in ["startupProbe", "livenessProbe", "readinessProbe"] {
        assert_eq!(work(&object)[key]["httpGet"]["port"], 9797);
    }
    assert_eq!(removed(&object), before);
}

#[test]
fn container_field_that_behaves_differently_after_injection_gets_warning() {
    let secret = json!([{"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}]);
    let slow_probe = json!({"tcpSocket": {"port": 80}, "terminationGracePeriodSeconds": 60});
    for (fields, named) in [
        (json!({"livenessProbe": {"httpGet": {"port": "gone"}}}), "the livenessProbe is left out"),
        (json!({"livenessProbe": slow_probe}), "terminationGracePeriodSeconds of the livenessProbe"),
        (json!({"livenessProbe": shell("check $(KEY)"), "env": secret}), "the value of $(KEY)"),
        (json!({"lifecycle": {"stopSignal": "SIGRTMIN+3"}}), "stopSignal SIGRTMIN+3"),
        (json!({"lifecycle": {"preStop": {"sleep": {"seconds": 29}}}}), "sleeps for 29 s"),
        (json!({"terminationMessagePolicy": "FallbackToLogsOnError"}), "terminationMessagePolicy"),
        (json!({"restartPolicyRules": [{}]}), "restartPolicyRules"),
    ] {
        assert!(warnings(&fields).contains(named), "{fields}: {}", warnings(&fields));
    }
}

#[test]
fn hook_that_may_match_candidate_process_gets_warning() {
    let of_hook = |line| warnings(&json!({"lifecycle": {"preStop": shell(line)}}));
    for line in
        ["pkill -f worker", "kill $(/usr/bin/pgrep -of worker)", "ps ax|grep worker", "kill -INT 1; wait"]
    {
        assert!(of_hook(line).contains("the preStop may mistake the candidate for the work"), "{line}");
    }
    for line in ["pkill -x worker; rm -f ready", "kill $(cat pid) && sleep 1", "drain --steps 1"] {
        assert_eq!(of_hook(line), "", "{line}");
    }
}

#[test]
fn eviction_annotation_and_pull_secrets_merge_reversibly() {
    const KEY: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";
    let mut before = deployment(&json!({}));
    before["spec"]["template"]["metadata"] = json!({"annotations": {KEY: "cache"}});
    before["spec"]["template"]["spec"]["imagePullSecrets"] = json!([{"name": "own"}]);
    let (object, _) =
        injected(&before, &Settings { pull_secrets: vec!["own".into(), "new".into()], ..settings() });
    let is_on_disk =
        |volume: &&Value| volume["emptyDir"].is_object() && volume["emptyDir"]["medium"] != "Memory";
    let on_disk: Vec<_> =
        items(&pod(&object)["volumes"]).iter().filter(is_on_disk).map(crate::fields::name).collect();
    assert_eq!(
        object["spec"]["template"]["metadata"]["annotations"][KEY],
        format!("cache,{}", on_disk.join(","))
    );
    assert_eq!(pod(&object)["imagePullSecrets"], json!([{"name": "own"}, {"name": "new"}]));
    assert_eq!(removed(&object), before);
}

#[test]
fn other_containers_are_probed_during_trial_or_get_warning() {
    let tcp = |port: Value| json!({"tcpSocket": {"port": port}});
    let mut before = deployment(&json!({}));
    let spec = &mut before["spec"]["template"]["spec"];
    spec["initContainers"] = json!([
        {"name": "migration", "startupProbe": tcp(1.into())},
        {"name": "tunnel", "restartPolicy": "Always", "startupProbe": tcp(2.into())},
    ]);
    spec["containers"].as_array_mut().unwrap().extend([
        json!({"name": "proxy", "ports": [{"name": "web", "containerPort": 3}],
               "readinessProbe": tcp("web".into()), "livenessProbe": tcp(4.into())}),
        json!({"name": "cache", "readinessProbe": shell("true"), "livenessProbe": tcp(5.into())}),
        json!({"name": "files", "readinessProbe": shell("true")}),
        json!({"name": "logs"}),
    ]);
    let settings = Settings { containers: vec!["work".into()], ..settings() };
    let (object, report) = injected(&before, &settings);
    let options = [2, 3, 5].map(|port| format!("--other-container-probe={} ", tcp(port.into()))).concat();
    let command = words(&work(&object)["command"]);
    assert!(command.contains(&format!(" exec {options}--probe-host=$(POD_IP) ")), "{command}");
    let unseen = report.lines().filter_map(|line| line.split_once("a trial cannot see whether container "));
    let unseen: Vec<_> = unseen.filter_map(|(_, rest)| rest.split(' ').next()).collect();
    assert_eq!(unseen, ["files", "logs"]);
    assert_eq!(removed(&object), before);

    let (object, _) = injected(&before, &Settings { allows_trials: false, ..settings });
    assert!(!words(&work(&object)["command"]).contains("--other-container-probe"));
}

#[test]
fn unknown_fields_and_newer_defaults_are_dropped() {
    let http = |protocol: &str| json!({"httpGet": {"port": 80, "protocol": protocol}});
    let grpc = |mode: &str| json!({"grpc": {"port": 80, "mode": mode}});
    let plain = json!({"httpGet": {"port": 80}});
    let later = json!({"httpGet": {"port": 80, "later": "sesame"}, "jitter": 1});
    for (given, passed, named) in [
        (http("HTTP1"), plain.clone(), ""),
        (http("HTTP2"), http("HTTP2"), ""),
        (grpc("Plaintext"), json!({"grpc": {"port": 80}}), ""),
        (grpc("TLS"), grpc("TLS"), ""),
        (later, plain.clone(), "without its field httpGet.later"),
    ] {
        let fields = json!({"livenessProbe": given, "lifecycle": {"preStop": http("HTTP2")}});
        let (object, _) = injected(&deployment(&fields), &settings());
        assert_eq!(option(&object, "--liveness-probe"), passed);
        assert_eq!(option(&object, "--pre-stop"), plain);
        assert_eq!(removed(&object), deployment(&fields));
        let message = warnings(&fields);
        assert!(
            message.contains(named) && message.is_empty() == named.is_empty() && !message.contains("sesame"),
            "{message}"
        );
    }
}

#[test]
fn unsupported_handlers_are_reported_and_hooks_left_to_kubelet() {
    let fields = json!({
        "livenessProbe": {"grpc": {"port": 80, "mode": "Later"}},
        "readinessProbe": {"udpSocket": {"port": 80}},
        "lifecycle": {"preStop": {"grpc": {"port": 80}}, "preStart": shell("true")},
    });
    let (object, report) = injected(&deployment(&fields), &settings());
    assert!(!words(&work(&object)["command"]).contains('{'), "{object}");
    assert_eq!(work(&object)["lifecycle"], fields["lifecycle"]);
    for named in
        ["unknown grpc.mode", "readinessProbe is left out", "lifecycle.preStop", "lifecycle.preStart"]
    {
        assert!(report.contains(named), "{report}");
    }
}

#[test]
fn health_check_never_uses_wrong_protocol() {
    for (protocol, check) in [("HTTP1", "--health-http"), ("HTTP2", "--health-probe"), ("HTTP9", "")] {
        let fields = json!({"livenessProbe": {"httpGet": {"port": 80, "protocol": protocol}}});
        let (object, _) = injected(&deployment(&fields), &sidecar());
        let first = pod(&object)["initContainers"][0]["args"][1].as_str().unwrap_or_default();
        assert_eq!(first.split('=').next(), Some(check));
    }
}

#[test]
fn on_exit_restart_option_adds_on_failure_exit_flag() {
    for (value, ends) in [("restart", true), ("hold", false)] {
        let settings = Settings { options: GivenOptions::parse(["--on-exit", value]), ..settings() };
        let (object, _) = injected(&deployment(&json!({})), &settings);
        assert_eq!(words(&work(&object)["command"]).contains("--on-failure=exit"), ends);
    }
}
