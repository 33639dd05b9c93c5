//! The workload as a whole: its replicas, its volumes, and what sends requests to its standbys.

use serde_json::{Value, json};

use super::pods::warnings_of_injector;
use super::{injected, leader_readiness, pod, refusal, removed, settings, sidecar, workload};
use crate::fields::items;
use crate::{GivenOptions, Mode, Readiness, Settings, Traffic};

/// Two pods that serve on one port.
pub(super) fn server(kind: &str) -> Value {
    let probe = json!({"tcpSocket": {"port": "web"}});
    let mut object =
        workload(kind, &json!({"ports": [{"name": "web", "containerPort": 80}], "readinessProbe": probe}));
    object["spec"]["template"]["metadata"] = json!({"labels": {"app": "a"}});
    object["spec"]["template"]["spec"]["serviceAccountName"] = "a".into();
    object
}

fn with_exporter(mut object: Value) -> Value {
    let exporter = json!({
        "name": "exporter", "ports": [{"name": "exported", "containerPort": 81}], "readinessProbe": {"tcpSocket": {"port": 81}},
    });
    object["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap().insert(0, exporter);
    object["spec"]["template"]["metadata"]["annotations"] =
        json!({"kubectl.kubernetes.io/default-container": "work"});
    object
}

pub(super) fn neighbour(kind: &str, spec: Value) -> Value {
    let version = match kind {
        "HorizontalPodAutoscaler" => "autoscaling/v2",
        "PodMonitor" | "ServiceMonitor" => "monitoring.coreos.com/v1",
        "NetworkPolicy" => "networking.k8s.io/v1",
        _ => "v1",
    };
    let mut object =
        json!({"apiVersion": version, "kind": kind, "metadata": {"name": "n", "labels": {"app": "a"}}});
    object["spec"] = spec;
    object
}

fn service() -> Value {
    neighbour(
        "Service",
        json!({"selector": {"app": "a"}, "ports": [{"name": "http", "port": 8080, "targetPort": "web"}]}),
    )
}

fn pod_monitor(ports: &[&str]) -> Value {
    let selector = json!({"matchExpressions": [{"key": "app", "operator": "In", "values": ["a", "b"]}]});
    let endpoints: Value = ports.iter().map(|port| json!({"port": port})).collect();
    neighbour("PodMonitor", json!({"selector": selector, "podMetricsEndpoints": endpoints}))
}

fn service_monitor() -> Value {
    let endpoint = json!({"port": "http", "relabelings": [{"action": "labeldrop", "regex": "own"}]});
    neighbour("ServiceMonitor", json!({"selector": {"matchLabels": {"app": "a"}}, "endpoints": [endpoint]}))
}

pub(super) fn leader_traffic() -> Settings {
    Settings { traffic: Traffic::Leader, ..settings() }
}

/// Those of the filter, and those of the injector. The neighbours follow the workload.
pub(super) fn warnings(object: &Value, neighbours: &[Value], settings: &Settings) -> [String; 2] {
    let (_, report) = injected(&[std::slice::from_ref(object), neighbours].concat().into(), settings);
    let of_filter: Vec<&str> = report.lines().filter(|line| line.contains("warning: ")).collect();
    [of_filter.join("\n"), warnings_of_injector(object, neighbours, settings)]
}

#[track_caller]
pub(super) fn assert_both_warn(
    object: &Value,
    neighbours: &[Value],
    settings: &Settings,
    text: &str,
    is_expected: bool,
) {
    for message in warnings(object, neighbours, settings) {
        assert_eq!(message.contains(text), is_expected, "{text}: {message}");
    }
}

#[test]
fn plain_two_replica_deployment_gets_no_warning() {
    assert_eq!(warnings(&server("Deployment"), &[], &settings()), ["", ""]);
    let mut without_command = server("Deployment");
    without_command["spec"]["template"]["spec"]["containers"][0]["command"].take();
    let image = crate::ImageConfig { cmd: vec!["work".into()], ..Default::default() };
    let settings = Settings { images: [("work:1".to_owned(), Ok(image))].into(), ..settings() };
    assert_eq!(warnings(&without_command, &[], &settings), ["", ""]);
}

#[test]
fn single_replica_gets_warning_with_remedy() {
    for kind in ["Deployment", "StatefulSet"] {
        let mut object = server(kind);
        object["spec"]["replicas"].take();
        assert_both_warn(&object, &[], &settings(), "no standby takes over", true);
        assert_both_warn(
            &object,
            &[],
            &Settings { is_election_shared: true, ..settings() },
            "no standby",
            false,
        );
        assert_eq!(warnings(&object, &[], &Settings { replicas: Some(2), ..settings() })[0], "");
    }
    assert_both_warn(&workload("CronJob", &json!({})), &[], &settings(), "no standby", false);
    let autoscaler =
        neighbour("HorizontalPodAutoscaler", json!({"scaleTargetRef": {"kind": "Deployment", "name": "a"}}));
    assert!(
        warnings(&server("Deployment"), &[autoscaler], &settings())[0]
            .contains("let horizontalpodautoscaler/n keep at least 2")
    );
}

#[test]
fn replica_count_survives_reinjection_and_is_restored_safely() {
    let with = |count: Value, mut object: Value| {
        object["spec"]["replicas"] = count;
        crate::fields::without_nulls(&object)
    };
    let two = Settings { replicas: Some(2), ..settings() };
    for former in [json!(1), Value::Null] {
        let original = with(former, server("Deployment"));
        let (once, _) = injected(&original, &two);
        assert_eq!((&once["spec"]["replicas"], &injected(&once, &settings()).0), (&json!(2), &once));
        let (three, _) = injected(&once, &Settings { replicas: Some(3), ..settings() });
        assert_eq!(three, with(3.into(), once.clone()), "no rollout");
        assert_eq!(removed(&three), original);
        assert_eq!(removed(&with(0.into(), once))["spec"]["replicas"], 0);
    }
    let (from_none, report) = injected(&with(0.into(), server("Deployment")), &two);
    assert!(removed(&from_none)["spec"]["replicas"] == 1 && !report.contains("warning"), "{report}");
    let (daemons, report) = injected(&workload("DaemonSet", &json!({})), &two);
    assert!(
        daemons["spec"]["replicas"].is_null() && report.contains("does not apply to a daemonset"),
        "{report}"
    );
}

#[test]
fn unshared_volumes_get_warning() {
    let mut object = server("StatefulSet");
    object["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "data"}]);
    let mut with_claim = object.clone();
    object["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}}]);
    assert_both_warn(&object, &[], &settings(), "each pod has a disk data", true);
    assert_both_warn(&object, &[], &sidecar(), "each pod has a disk", false);

    with_claim["spec"]["template"]["spec"]["volumes"] =
        json!([{"name": "data", "persistentVolumeClaim": {"claimName": "n"}}]);
    assert_both_warn(&with_claim, &[], &settings(), "if the claim n is ReadWriteOnce", true);
    for (mode, is_named) in [("ReadWriteOnce", true), ("ReadWriteOncePod", true), ("ReadWriteMany", false)] {
        let claim = neighbour("PersistentVolumeClaim", json!({"accessModes": [mode]}));
        assert_both_warn(&with_claim, &[claim], &settings(), &format!("the claim n is {mode}, so"), is_named);
    }
}

#[test]
fn mutable_config_map_gets_warning_with_trials() {
    let mounting = |mut volume: Value, mount: &Value| {
        let mut object = server("Deployment");
        volume["name"] = "files".into();
        object["spec"]["template"]["spec"]["volumes"] = json!([volume]);
        object["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = json!([mount]);
        object
    };
    let source = |name: &str| json!({"configMap": {"name": name}});
    let whole = json!({"name": "files"});

    let sources = ["n", "kube-root-ca.crt", "a-8mbdf7882g", "a-0123abcd", "a-production"].map(source);
    let projected = mounting(json!({"projected": {"sources": sources}}), &whole);
    assert_both_warn(&projected, &[], &settings(), "in configmap/a-production or configmap/n also", true);
    for mount in [json!({"name": "files", "subPath": "a"}), json!({"name": "other"})] {
        assert_both_warn(&mounting(source("n"), &mount), &[], &settings(), "configmap/", false);
    }

    let object = mounting(source("n"), &whole);
    for allows_trials in [true, false] {
        assert_both_warn(
            &object,
            &[],
            &Settings { allows_trials, ..settings() },
            "configmap/n",
            allows_trials,
        );
    }

    let mut immutable = neighbour("ConfigMap", Value::Null);
    immutable["immutable"] = true.into();
    assert_eq!(warnings(&object, &[immutable], &settings())[0], "");
}

#[test]
fn default_container_is_wrapped_unless_overridden() {
    let mut object = with_exporter(server("Deployment"));
    let wrapped = |object: &Value, settings: &Settings| {
        let (object, _) = injected(object, settings);
        items(&pod(&object)["containers"]).iter().position(|container| container["command"][1] == "exec")
    };
    assert_eq!(wrapped(&object, &settings()), Some(1));
    assert_eq!(
        wrapped(
            &object,
            &Settings { containers: vec!["exporter".into()], command: vec!["a".into()], ..settings() }
        ),
        Some(0)
    );
    object["spec"]["template"]["metadata"]["annotations"]["kubectl.kubernetes.io/default-container"] =
        "gone".into();
    assert!(refusal(&object, &settings()).contains("--container NAME"));
}

#[test]
fn service_routing_to_standbys_gets_warning_even_without_container_port() {
    let mut object = server("Deployment");
    object["spec"]["template"]["spec"]["containers"][0] = json!({"name": "work", "command": ["work"]});
    let text = "service/n sends them traffic";
    assert_both_warn(&object, &[service()], &settings(), text, true);
    assert_both_warn(
        &object,
        &[service()],
        &Settings { readiness: Readiness::Leader, ..settings() },
        text,
        false,
    );
    let for_candidates = neighbour(
        "Service",
        json!({"selector": {"app": "a"}, "ports": [{"port": 1, "targetPort": "quorate"}]}),
    );
    assert_both_warn(&object, &[for_candidates], &settings(), text, false);

    let [of_filter, of_injector] = warnings(&object, &[service()], &leader_traffic());
    assert!(
        !of_filter.contains(text) && of_injector.contains("add quorate.dev/role: leader to its selector"),
        "{of_injector}"
    );
    let mut narrowed = service();
    narrowed["spec"]["selector"]["quorate.dev/role"] = "leader".into();
    assert_both_warn(&object, &[narrowed], &leader_traffic(), text, false);
}

#[test]
fn inject_and_injector_warn_alike_against_narrowing_service() {
    let mut headless = service();
    headless["spec"]["clusterIP"] = "None".into();
    let mut named = server("StatefulSet");
    named["spec"]["serviceName"] = "n".into();
    let mut rollout = server("Rollout");
    rollout["metadata"]["labels"] = json!({"quorate.dev/inject": "enabled"});
    rollout["spec"]["strategy"] = json!({"canary": {"stableService": "n"}});
    let mut other = server("DaemonSet");
    other["metadata"]["labels"] = json!({"quorate.dev/inject": "disabled"});
    for (object, neighbours, why) in [
        (server("Deployment"), vec![service(), other], "it also selects the pods of daemonset/a"),
        (named, vec![headless], "for their DNS names"),
        (rollout, vec![service()], "Argo Rollouts refuses"),
    ] {
        for settings in [settings(), leader_traffic()] {
            let [of_filter, of_injector] = warnings(&object, &neighbours, &settings);
            let line = of_injector.lines().find(|line| line.contains("service/n")).unwrap();
            assert!(line.contains(why) && of_filter.contains(line), "{of_filter}\n{of_injector}");
        }
    }
}

#[test]
fn service_selecting_two_injected_workloads_gets_traffic_warning_for_each() {
    let (_, report) = injected(&json!([server("Deployment"), server("DaemonSet"), service()]), &settings());
    assert_eq!(report.matches("service/n sends them traffic").count(), 2, "{report}");
}

#[test]
fn injector_suggests_strategy_that_inject_sets() {
    for replicas in [100, 101] {
        let mut object = server("Deployment");
        object["spec"]["replicas"] = replicas.into();
        let (filtered, _) = injected(&object, &leader_readiness());
        let set = filtered["spec"]["strategy"]["rollingUpdate"]["maxUnavailable"].as_str().unwrap();
        assert!(warnings_of_injector(&object, &[], &leader_readiness()).contains(set), "{set}");
    }
}

#[test]
fn prometheus_scrape_gets_warning_only_if_port_is_closed_on_standbys() {
    let mut object = with_exporter(server("Deployment"));
    let text = "fail on standbys";
    assert_both_warn(
        &object,
        &[pod_monitor(&["web"])],
        &settings(),
        "the scrapes of podmonitor/n fail",
        true,
    );
    assert_both_warn(
        &object,
        &[service_monitor(), service()],
        &settings(),
        "the scrapes of servicemonitor/n fail",
        true,
    );
    assert_both_warn(
        &object,
        &[pod_monitor(&["exported", "quorate", "of-others"])],
        &settings(),
        text,
        false,
    );
    assert_both_warn(&object, &[pod_monitor(&["web"])], &sidecar(), text, false);

    for (port, is_named) in [("80", true), ("81", false), ("9797", false)] {
        let annotations = &mut object["spec"]["template"]["metadata"]["annotations"];
        annotations["prometheus.io/scrape"] = "true".into();
        annotations["prometheus.io/port"] = port.into();
        assert_both_warn(&object, &[], &leader_traffic(), text, is_named);
    }
}

#[test]
fn leader_traffic_makes_monitors_skip_standbys_reversibly() {
    let input = json!([
        pod_monitor(&["web", "exported"]),
        service_monitor(),
        service(),
        with_exporter(server("Deployment"))
    ]);
    let (once, report) = injected(&input, &leader_traffic());
    let endpoints = &once[0]["spec"]["podMetricsEndpoints"];
    let rule = &endpoints[0]["relabelings"][0];
    assert!(rule["action"] == "drop" && endpoints[1]["relabelings"].is_null(), "{endpoints}");
    assert_eq!(once[1]["spec"]["endpoints"][0]["relabelings"][1], *rule);
    assert!(
        report.contains("servicemonitor/n scrapes the work of the leader alone")
            && !report.contains("fail on standbys"),
        "{report}"
    );

    assert_eq!(injected(&once, &leader_traffic()).0, once);
    assert_eq!(removed(&once), input);
    assert_eq!(removed(&once[0]), input[0]);
    assert_eq!(injected(&once, &settings()).0, injected(&input, &settings()).0);
    let of_injector = warnings_of_injector(&input[3], &items(&once)[..3], &leader_traffic());
    assert!(
        !of_injector.contains("fail on standbys") && !of_injector.contains("sends them traffic"),
        "{of_injector}"
    );
}

#[test]
fn election_without_namespace_gets_warning_unless_shared() {
    let mut object = server("Deployment");
    object["metadata"]["namespace"] = "shop".into();
    object["spec"]["template"]["metadata"]["namespace"] = "shop".into();
    let text = "also across namespaces";
    for (name, is_named) in
        [("a", true), ("staging/a", true), ("shop/a", false), ("$(POD_NAMESPACE)/a", false)]
    {
        let named = Settings { election: Some(name.into()), ..settings() };
        assert_both_warn(&object, &[], &named, text, is_named);
        assert_both_warn(&object, &[], &Settings { is_election_shared: true, ..named }, text, false);
    }
    let shared = Settings { election: Some("a".into()), is_election_shared: true, ..settings() };
    let (both, _) = injected(&json!([object, server("StatefulSet")]), &shared);
    assert_eq!(both.to_string().matches(r#"{"name":"QUORATE_SHARED_ELECTION","value":"true"}"#).count(), 2);
}

#[test]
fn sidecar_omits_resources_set_at_pod_level() {
    let mut object = server("Deployment");
    object["spec"]["template"]["spec"]["resources"] = json!({"limits": {"memory": "32Mi"}});
    let resources = pod(&injected(&object, &sidecar()).0)["initContainers"][0]["resources"].clone();
    assert_eq!(resources, json!({"requests": {"cpu": "20m"}, "limits": {}}));
}

#[test]
fn replicas_flag_refuses_to_scale_up_uninjected_pods() {
    let mut object = server("Deployment");
    object["spec"]["strategy"] = json!({"type": "Recreate"});
    let three = Settings { replicas: Some(3), ..settings() };
    assert!(injected(&object, &three).1.contains("note: if it is deployed already"));
    object["metadata"]["uid"] = "1".into();
    assert!(
        refusal(&object, &three).contains("--replicas 0`, wait until they are gone, and give --replicas 3")
    );
    assert!(
        !injected(&object, &Settings { replicas: Some(2), ..settings() }).1.contains("the existing pods")
    );
    object["spec"]["replicas"] = 0.into();
    object["status"] = json!({"replicas": 1});
    assert!(refusal(&object, &three).ends_with("wait until they are gone"));
}

#[test]
fn pod_monitor_keeps_rule_added_for_workload_absent_from_input() {
    let (once, _) = injected(&json!([pod_monitor(&["web"]), server("StatefulSet")]), &leader_traffic());
    assert_eq!(injected(&json!([once[0], server("Deployment")]), &settings()).0[0], once[0]);
}

#[test]
fn earlier_settings_are_recovered_after_image_and_probe_changes() {
    let mut object = with_exporter(server("Deployment"));
    object["spec"]["template"]["spec"]["containers"][1]["command"].take();
    let image = crate::ImageConfig {
        cmd: vec!["work".into()],
        stop_signal: Some("QUIT".into()),
        ..Default::default()
    };
    let images = [("work:1".to_owned(), Ok(image))].into();
    let options = GivenOptions::parse(["--ttl=5s"]);

    for (mode, allows_trials) in [(Mode::Exec, true), (Mode::Exec, false), (Mode::Sidecar, true)] {
        let given = Settings {
            mode,
            allows_trials,
            images: Clone::clone(&images),
            options: options.clone(),
            ..settings()
        };
        let (mut changed, _) = injected(&object, &given);
        let containers = &mut changed["spec"]["template"]["spec"]["containers"];
        containers[1]["image"] = "work:2".into();
        containers[1]["ports"][0]["containerPort"] = 82.into();
        containers[0]["readinessProbe"]["timeoutSeconds"] = 1.into();

        let read = crate::earlier_settings::recover(&crate::Workload::of(&changed).unwrap()).unwrap();
        assert_eq!(
            (&read.options, read.allows_trials, read.converts_probes),
            (&options, allows_trials, true),
            "{mode:?}"
        );
    }
}
