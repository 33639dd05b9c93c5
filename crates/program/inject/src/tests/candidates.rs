//! What a pod gets.

use serde_json::{Value, json};

use super::{deployment, injected, pod, refusal, removed, settings, sidecar, with_roles, work, workload};
use crate::fields::{items, strings};
use crate::{GivenOptions, Mode, Settings, Voters};

pub(super) fn words(list: &Value) -> String {
    items(list).iter().map(|word| word.as_str().unwrap()).collect::<Vec<_>>().join(" ")
}

fn variable<'a>(container: &'a Value, name: &str) -> &'a Value {
    items(&container["env"]).iter().find(|one| one["name"] == name).map_or(&Value::Null, |one| &one["value"])
}

/// What the command of a Deployment without probes and hooks begins with.
const WRAPPER: &str = "/opt/quorate/quorate exec --on-failure=exit --state-dir=/run/quorate-state \
                       --revision=$(POD_REVISION) --workload=$(POD_NAMESPACE)/deployment/a --";

/// The `--health-*` options that these fields of a container give with `--promote`, and the report.
fn health(fields: &Value) -> (String, String) {
    let (object, report) = injected(&deployment(fields), &with_roles());
    let options = strings(items(&work(&object)["command"])).filter(|word| word.starts_with("--health-"));
    (options.collect::<Vec<_>>().join(" "), report)
}

#[test]
fn command_is_wrapped_and_args_are_kept() {
    let fields = json!({"command": ["sh", "-c", "--"], "args": ["$(QUEUE)", "$$(kept)"], "env": [{"name": "POD_IP", "value": "own"}]});
    let mut before = deployment(&fields);
    before["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 300.into();
    let (object, _) = injected(&before, &settings());
    let container = work(&object);
    assert_eq!(words(&container["command"]), format!("{WRAPPER} sh -c --"));
    assert_eq!(container["args"], fields["args"]);
    assert_eq!(variable(container, "QUORATE_ELECTION"), "$(POD_NAMESPACE)/deployment/a");
    assert_eq!(variable(container, "QUORATE_TIMING_DRAIN_TIMEOUT"), "298s");
    assert_eq!(items(&container["env"]).iter().filter(|one| one["name"] == "POD_IP").count(), 1);
    assert_eq!(removed(&object), before);
}

#[test]
fn candidate_probes_replace_all_work_probes() {
    let handlers = [
        (json!({"httpGet": {"port": 80}}), Some("--health-http")),
        (json!({"exec": {"command": ["check"]}}), Some("--health-cmd")),
        (json!({"tcpSocket": {"port": 80}}), Some("--health-tcp")),
        (json!({"grpc": {"port": 80}}), Some("--health-probe")),
        (json!({"httpGet": {"port": 80, "scheme": "HTTPS"}}), Some("--health-probe")),
        (json!({"httpGet": {"port": 80, "protocol": "HTTP2"}}), Some("--health-probe")),
        (
            json!({"httpGet": {"port": 80, "httpHeaders": [{"name": "Host", "value": "a"}]}}),
            Some("--health-probe"),
        ),
        (json!({"httpGet": {"port": "gone"}}), None),
    ];

    for (probe, check) in handlers {
        let before =
            deployment(&json!({"livenessProbe": probe, "readinessProbe": probe, "startupProbe": probe}));
        let (object, report) = injected(&before, &with_roles());
        for (key, path) in
            [("livenessProbe", "/livez"), ("readinessProbe", "/readyz"), ("startupProbe", "/livez")]
        {
            let now = work(&object)[key].as_object().unwrap();
            assert_eq!(now["httpGet"], json!({"path": path, "port": 9797, "scheme": "HTTP"}));
            assert_eq!(now.values().filter(|field| field.is_object()).count(), 1);
        }

        let mut flags = strings(items(&work(&object)["command"])).filter_map(|word| word.split('=').next());
        assert_eq!(flags.find(|flag| flag.starts_with("--health-")), check, "{probe}");
        let is_reported = report.contains("because the livenessProbe names a port that the container lacks");
        assert_eq!(is_reported, check.is_none(), "{report}");
        assert_eq!(removed(&object), before);
    }
}

#[test]
fn probe_becomes_health_check_with_same_timing() {
    let (options, _) = health(&json!({
        "ports": [{"name": "web", "containerPort": 8080}],
        "livenessProbe": {"httpGet": {"path": "up?q=a b&$(X)", "port": "web"}, "initialDelaySeconds": 7, "timeoutSeconds": 4},
        "readinessProbe": {"httpGet": {"port": 1}},
        "startupProbe": {"tcpSocket": {"port": 1}, "periodSeconds": 5, "failureThreshold": 20},
    }));
    let expected = "--health-http=http://localhost:8080/up?q=a%20b&$$(X) --health-interval=10s --health-timeout=4s \
                  --health-failures=3 --health-start-period=107s";
    assert_eq!(options, expected);

    let command = json!({"exec": {"command": ["test", "-e", "it's $(FILE)", ""]}});
    let (options, report) =
        health(&json!({"livenessProbe": {"tcpSocket": {"port": "gone"}}, "readinessProbe": command}));
    assert!(options.starts_with(r"--health-cmd=test -e 'it'\''s $(FILE)' '' "), "{options}");
    assert!(options.ends_with("--health-start-period=600s"), "{options}");
    assert!(!report.contains("FILE"), "a command line may have a secret: {report}");
    assert_eq!(health(&json!({"startupProbe": command})).0, "");
}

#[test]
fn explicit_options_override_derived_options() {
    let before = workload("Job", &json!({"livenessProbe": {"httpGet": {"port": 80}}}));
    let line = |settings: &Settings| words(&work(&injected(&before, settings).0)["command"]);
    let options = GivenOptions::parse(["--on-lost", "restandby", "--health-cmd=true"]);
    let own = line(&Settings { options, ..settings() });
    assert_eq!(
        own,
        "/opt/quorate/quorate exec --state-dir=/run/quorate-state --on-exit=exit --on-lost restandby \
         --health-cmd=true -- work"
    );
    let without = line(&Settings { converts_probes: false, ..settings() });
    assert_eq!(
        without,
        "/opt/quorate/quorate exec --state-dir=/run/quorate-state --on-exit=exit --on-lost=exit -- work"
    );
}

#[test]
fn native_sidecar_checks_worker_without_sharing_secrets() {
    let fields = json!({"command": null, "livenessProbe": {"httpGet": {"port": 80}}});
    let mut before = workload("Job", &fields);
    before["spec"]["template"]["spec"]["initContainers"] = json!([{"name": "migrate"}]);
    let (object, report) = injected(&before, &sidecar());
    let added = &pod(&object)["initContainers"][1];
    assert_eq!(added["restartPolicy"], "Always");
    assert!(words(&added["args"]).starts_with("run --health-http=http://[$(POD_IP)]:80/ "), "{added}");
    let mut worker = work(&before).clone();
    worker["env"] = json!([{"name": "QUORATE_ADDRESS", "value": "127.0.0.1:9797"}]);
    assert_eq!(*work(&object), worker);
    assert!(report.contains("neither a sidecar nor a failed readiness probe stops the work"), "{report}");
    assert!(injected(&deployment(&json!({})), &sidecar()).1.contains("even if its worker has crashed"));
}

#[test]
fn candidate_port_avoids_used_ports() {
    let before = deployment(
        &json!({"ports": [{"containerPort": 9797}], "livenessProbe": {"tcpSocket": {"port": 9798}}}),
    );
    let (object, _) = injected(&before, &settings());
    assert_eq!(variable(work(&object), "QUORATE_HTTP_LISTEN"), "[::]:9799");
    assert_eq!(work(&object)["ports"][1]["containerPort"], 9799);
    assert_eq!(work(&object)["readinessProbe"]["httpGet"]["port"], 9799);
    assert!(refusal(&before, &Settings { port: Some(9797), ..settings() }).contains("another --port"));
}

#[test]
fn init_container_keeps_qos_class_and_runs_as_non_root() {
    let amounts = json!({"cpu": "1", "memory": "1Gi"});
    let mut before = deployment(
        &json!({"resources": {"requests": amounts, "limits": {"cpu": "1", "memory": "1Gi", "a.io/gpu": 1}}}),
    );
    let added = |before: &Value| pod(&injected(before, &settings()).0)["initContainers"][0].clone();
    assert_eq!(added(&before)["resources"], json!({"requests": amounts, "limits": amounts}));
    assert_eq!(added(&before)["securityContext"].get("runAsUser"), None);
    before["spec"]["template"]["spec"]["securityContext"] = json!({"runAsUser": 0});
    assert_eq!(added(&before)["securityContext"]["runAsUser"], 65532);
}

#[test]
fn unsuitable_dns_policy_gets_warning() {
    let mut before = workload("DaemonSet", &json!({}));
    assert!(!injected(&before, &settings()).1.contains("dnsPolicy"));
    before["spec"]["template"]["spec"]["hostNetwork"] = true.into();
    assert!(injected(&before, &settings()).1.contains("set it to ClusterFirstWithHostNet"));
}

#[test]
fn user_supplied_voters_are_injected_without_helm_release() {
    let voters = Voters::Own(vec!["a=redis://a".into(), "b=redis://b".into()]);
    let own = Settings { voters, secrets: [("auth".into(), "mine".into())].into(), ..settings() };
    let (object, _) = injected(&deployment(&json!({})), &own);
    assert_eq!(variable(work(&object), "QUORATE_VOTERS"), "a=redis://a,b=redis://b");
    assert_eq!(variable(work(&object), "QUORATE_AUTH_PASSWORD_FILE"), "/etc/quorate-secrets/auth/password");
    assert_eq!(
        items(&pod(&object)["volumes"])[1..],
        [
            json!({"name": "quorate-auth", "secret": {"secretName": "mine"}}),
            json!({"name": "quorate-state", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}})
        ]
    );
    assert_eq!(work(&object)["volumeMounts"][1]["mountPath"], "/etc/quorate-secrets/auth");
}

#[test]
fn refusals_name_flag_or_conflict() {
    let mut before = deployment(&json!({"command": null, "args": ["serve"]}));
    assert!(refusal(&before, &settings()).contains("without the container's args, as --command"));
    let given = Settings { command: vec!["/entry".into()], ..settings() };
    let (object, _) = injected(&before, &given);
    assert_eq!(words(&work(&object)["command"]), format!("{WRAPPER} /entry"));
    assert_eq!(removed(&object), before);

    before["spec"]["template"]["spec"]["containers"]
        .as_array_mut()
        .unwrap()
        .insert(0, json!({"name": "proxy"}));
    assert!(
        refusal(&before, &given).contains("(proxy, work): name the one that does the work with --container")
    );
    let (object, _) = injected(&before, &Settings { containers: vec!["work".into()], ..given });
    assert_eq!(pod(&object)["containers"][0], json!({"name": "proxy"}));

    let misspelt = Settings { containers: vec!["wrok".into()], ..settings() };
    assert!(refusal(&deployment(&json!({})), &misspelt).starts_with("--container wrok: no workload"));
    for (fields, message) in [
        (json!({"env": [{"name": "QUORATE_ELECTION", "value": "x"}]}), "give --election"),
        (json!({"name": "quorate"}), "a container named quorate"),
        (json!({"ports": [{"name": "quorate"}]}), "a port named quorate"),
        (json!({"command": "work --hard"}), "must be a list"),
        (json!({"env": {"A": "b"}}), "env must be a list"),
    ] {
        assert!(refusal(&deployment(&fields), &settings()).contains(message), "{fields}");
    }
}

#[test]
fn pod_without_trials_gets_revision_variable() {
    for mode in [Mode::Exec, Mode::Sidecar, Mode::Agent] {
        let settings = Settings { mode, allows_trials: false, ..settings() };
        let (object, _) = injected(&workload("StatefulSet", &json!({})), &settings);
        let text = pod(&object).to_string();
        assert!(text.contains("['controller-revision-hash']") && !text.contains("--revision"), "{text}");
    }
}
