//! `--traffic leader`: the pod's label and token, the rights, and the Services.

use serde_json::{Value, json};

use super::{
    BILLING_MANIFEST, documents, injected, pod, refusal, removed, settings, sidecar, work, workload,
};
use crate::fields::items;
use crate::{Readiness, Settings, Traffic, inject, remove};

const ROLE: &str = "quorate.dev/role";

fn leader_traffic() -> Settings {
    Settings { traffic: Traffic::Leader, ..settings() }
}

fn server(kind: &str, name: &str) -> Value {
    let mut object = workload(kind, &json!({"ports": [{"containerPort": 80}]}));
    object["metadata"]["name"] = name.into();
    object["spec"]["template"]["metadata"] = json!({"labels": {"app": "a", "part": name}});
    object
}

fn service(selector: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": {"selector": selector}})
}

fn kinds(objects: &[Value]) -> Vec<&str> {
    objects.iter().map(|object| object["kind"].as_str().unwrap()).collect()
}

fn has_token(container: &Value) -> bool {
    items(&container["volumeMounts"]).iter().any(|mount| mount["name"] == "quorate-token")
}

#[test]
fn leader_traffic_restricts_service_to_leader_and_adds_minimal_rbac() {
    let mut deployment = server("Deployment", "a");
    deployment["metadata"]["namespace"] = "shop".into();
    deployment["spec"]["template"]["spec"]["serviceAccountName"] = "own".into();
    let (all, report) = injected(&json!([service(&json!({"app": "a"})), deployment]), &leader_traffic());
    assert_eq!(kinds(items(&all)), ["Service", "Deployment", "Role", "RoleBinding"]);
    assert_eq!(all[0]["spec"]["selector"], json!({"app": "a", ROLE: "leader"}));
    for (name, value) in [("QUORATE_GATES_POD_LABEL_ENABLED", "true"), ("QUORATE_READINESS", "candidate")] {
        assert!(items(&work(&all[1])["env"]).contains(&json!({"name": name, "value": value})), "{name}");
    }
    assert!(all[1]["spec"]["strategy"].is_null());
    assert_eq!(all[2]["rules"], documents(include_str!("../../../../../deploy/rbac/label.yaml"))[1]["rules"]);
    assert_eq!(all[3]["roleRef"]["name"], all[2]["metadata"]["name"]);
    assert_eq!(all[3]["subjects"], json!([{"kind": "ServiceAccount", "name": "own"}]));
    assert!(all[2]["metadata"]["namespace"] == "shop" && all[3]["metadata"]["namespace"] == "shop");
    assert!(report.contains("`kubectl label pods -l app=a -n shop quorate.dev/role=leader`"), "{report}");
    assert!(!report.contains("standbys are Ready") && !report.contains("ServiceAccount default"), "{report}");
}

#[test]
fn leader_traffic_is_idempotent_and_reversible_in_each_format() {
    let service = service(&json!({"app": "a"}));
    let deployment = server("Deployment", "a");
    let yaml = format!(
        "apiVersion: v1\nkind: Service\nmetadata:\n  name: web\nspec:\n  selector:\n    app: billing # ours\n---\n\
         {BILLING_MANIFEST}\n---\n# the end\nkind: ConfigMap\n"
    );
    let list = json!({"apiVersion": "v1", "kind": "List", "items": [deployment, service]});
    for text in
        [yaml.replace('\n', "\r\n"), yaml, format!("{deployment:#}\n{service:#}\n"), format!("{list:#}")]
    {
        let once = inject(&text, &[], &leader_traffic()).unwrap().manifests;
        assert_eq!(once.matches("RoleBinding").count(), 1, "{once}");
        assert_eq!(inject(&once, &[], &leader_traffic()).unwrap().manifests, once);
        assert_eq!(remove(&once, &[], None).unwrap().manifests, text);
        let for_all = |text: &str| documents(&inject(text, &[], &settings()).unwrap().manifests);
        assert_eq!(for_all(&once), for_all(&text));
    }
}

#[test]
fn unsuitable_service_stays_unchanged_with_reason() {
    let web = service(&json!({"app": "a"}));
    let mut headless = web.clone();
    headless["spec"]["clusterIP"] = "None".into();
    let mut set = server("StatefulSet", "a");
    set["spec"]["serviceName"] = "web".into();
    let mut rollout = server("Rollout", "a");
    rollout["spec"]["strategy"] = json!({"blueGreen": {"activeService": "web"}});
    let mut elsewhere = [web.clone(), server("Deployment", "a")];
    elsewhere[0]["metadata"]["namespace"] = "one".into();
    elsewhere[1]["metadata"]["namespace"] = "other".into();

    for (input, message) in [
        (
            json!([web, server("Deployment", "a"), server("Deployment", "b")]),
            "also selects the pods of deployment/b",
        ),
        (json!([headless, set]), "for their DNS names"),
        (json!([web, rollout]), "Argo Rollouts refuses"),
        (
            json!([service(&json!({"app": "a", ROLE: "leader"})), server("Deployment", "a")]),
            "the leader already",
        ),
        (json!([service(&json!({"app": "b"})), server("Deployment", "a")]), "kubectl patch service NAME"),
        (json!([service(&Value::Null), server("Deployment", "a")]), "kubectl patch service NAME"),
        (json!(elsewhere), "kubectl patch service NAME -n other"),
    ] {
        let output = inject(&input.to_string(), &["a".into()], &leader_traffic()).unwrap();
        assert_eq!(output.manifests.parse::<Value>().unwrap()[0], input[0], "{message}");
        assert!(output.reports[0].to_string().contains(message), "{}", output.reports[0]);
    }
}

/// The Service of `input` after an injection, and the report.
fn injected_service(input: &Value, settings: &Settings) -> (Value, String) {
    let (all, report) = injected(input, settings);
    (all[0].clone(), report)
}

fn publishing_unready_pods(mut service: Value) -> Value {
    service["spec"]["publishNotReadyAddresses"] = true.into();
    service
}

/// The output of an injection, to whose Service somebody has added `publishNotReadyAddresses`.
fn narrowed_and_then_published() -> Value {
    let input = json!([service(&json!({"app": "a"})), server("Deployment", "a")]);
    let (mut all, _) = injected(&input, &leader_traffic());
    assert_eq!(
        all[0]["spec"],
        json!({"selector": {"app": "a", ROLE: "leader"}}),
        "inject never adds the field"
    );
    all[0] = publishing_unready_pods(all[0].take());
    all
}

#[test]
fn narrowed_service_keeps_leader_selector_when_it_publishes_unready_pods() {
    let mut input = narrowed_and_then_published();
    let (service, report) = injected_service(&input, &leader_traffic());
    assert_eq!(service, input[0]);
    assert!(!report.contains("stays as it is"), "{report}");

    // Without the label in its selector, this is a Service for peers.
    input[0]["spec"]["selector"] = json!({"app": "a"});
    assert_eq!(injected_service(&input, &leader_traffic()).0["spec"], input[0]["spec"]);
}

#[test]
fn service_that_publishes_unready_pods_stays_unchanged() {
    for (selector, message) in [
        (json!({"app": "a", ROLE: "leader"}), "selects the leader already"),
        (json!({"app": "a"}), "because it has publishNotReadyAddresses"),
    ] {
        let input = json!([publishing_unready_pods(service(&selector)), server("Deployment", "a")]);
        let (service, report) = injected_service(&input, &leader_traffic());
        assert_eq!(service, input[0]);
        assert!(report.contains(message), "{report}");
    }
}

#[test]
fn removing_leader_label_warns_of_published_unready_pods() {
    let narrowed = narrowed_and_then_published();
    let mut own = narrowed.clone();
    own[0] = publishing_unready_pods(service(&json!({"app": "a", ROLE: "leader"})));
    for input in [narrowed, own] {
        let removal = remove(&input.to_string(), &[], None).unwrap().reports[0].to_string();
        for report in [removal, injected_service(&input, &settings()).1] {
            assert!(report.contains("remove publishNotReadyAddresses from service/web"), "{report}");
        }
    }
}

#[test]
fn narrowed_service_that_selects_second_workload_reports_loss_of_label() {
    let mut input = narrowed_and_then_published();
    input.as_array_mut().unwrap().push(server("Deployment", "b"));
    let output = inject(&input.to_string(), &["a".into()], &leader_traffic()).unwrap();
    assert_eq!(output.manifests.parse::<Value>().unwrap()[0]["spec"]["selector"], json!({"app": "a"}));

    let report = output.reports[0].to_string();
    assert!(report.contains("service/web cannot keep the leader's label"), "{report}");
    assert!(report.contains("remove publishNotReadyAddresses from service/web"), "{report}");
    assert!(!report.contains("stays as it is"), "{report}");
}

/// A Service with the label and the field would send traffic to every standby that is labelled by hand.
#[test]
fn labelling_by_hand_is_not_advised_for_service_that_routes_by_label_alone() {
    for (selector, is_by_label_alone) in
        [(json!({"app": "a", ROLE: "leader"}), true), (json!({"app": "a"}), false)]
    {
        let input = json!([publishing_unready_pods(service(&selector)), server("Deployment", "a")]);
        let (_, report) = injected_service(&input, &leader_traffic());
        assert_eq!(report.contains("add that field after the rollout"), is_by_label_alone, "{report}");
        assert_eq!(report.contains("kubectl label pods"), !is_by_label_alone, "{report}");
    }
}

#[test]
fn only_leader_is_to_be_labelled_by_hand_if_standbys_are_ready() {
    let input = json!([service(&json!({"app": "a"})), server("Deployment", "a")]);
    for (readiness, is_only_leader) in [(Readiness::Candidate, true), (Readiness::Leader, false)] {
        let (running, _) = injected(&input, &Settings { readiness, ..settings() });
        let (_, report) = injected(&running, &leader_traffic());
        let names_leader = report.contains("`kubectl label pod LEADER quorate.dev/role=leader`");
        assert_eq!(names_leader, is_only_leader, "{report}");
        assert_eq!(report.contains("kubectl label pods"), !is_only_leader, "{report}");
    }
}

#[test]
fn injecting_other_workload_keeps_service_and_rbac() {
    let input = json!([service(&json!({"part": "a"})), server("Deployment", "a"), server("Deployment", "b")]);
    let first = inject(&input.to_string(), &["a".into()], &leader_traffic()).unwrap().manifests;
    let second = inject(&first, &["b".into()], &settings()).unwrap().manifests;
    assert_eq!(items(&documents(&second)[0])[..4], items(&documents(&first)[0])[..4]);
    assert_eq!(remove(&second, &["b".into()], None).unwrap().manifests, first);
}

#[test]
fn live_objects_can_be_restored_separately() {
    let mut live = service(&json!({"app": "a"}));
    live["metadata"]["resourceVersion"] = "7".into();
    let (all, _) = injected(&json!([live, server("Deployment", "a")]), &leader_traffic());
    assert_eq!(removed(&json!([all[0], all[2], all[3]])), json!([service(&json!({"app": "a"}))]));
    let mut of_helm = all[0].clone();
    of_helm["metadata"]["uid"] = "7".into();
    assert!(
        remove(&of_helm.to_string(), &[], None).unwrap().reports[0].to_string().contains("kubectl replace")
    );
    let report = remove(&all[1].to_string(), &[], None).unwrap().reports[0].to_string();
    assert!(report.contains(r#"'{"spec":{"selector":{"quorate.dev/role":null}}}'"#), "{report}");
    assert!(report.contains("kubectl delete role,rolebinding quorate-deployment-a"), "{report}");
}

#[test]
fn only_candidate_container_gets_token() {
    let mut object = server("Deployment", "a");
    let with = |object: &Value, settings: &Settings| {
        let (all, report) = injected(&json!([object]), settings);
        (all[0].clone(), report.contains("despite automountServiceAccountToken"))
    };
    assert!(!has_token(work(&with(&object, &settings()).0)));
    assert!(has_token(work(&with(&object, &leader_traffic()).0)), "its ServiceAccount may turn tokens off");

    object["spec"]["template"]["spec"]["automountServiceAccountToken"] = false.into();
    let (wrapped, is_warned) = with(&object, &leader_traffic());
    assert!(has_token(work(&wrapped)) && is_warned && pod(&wrapped)["automountServiceAccountToken"] == false);
    let (next_to, is_warned) = with(&object, &Settings { traffic: Traffic::Leader, ..sidecar() });
    assert!(has_token(&pod(&next_to)["initContainers"][0]) && !has_token(work(&next_to)) && !is_warned);

    // As a webhook sees a pod.
    let spec = &mut object["spec"]["template"]["spec"];
    spec["volumes"] = json!([{"name": "access", "projected": {}}]);
    spec["containers"][0]["volumeMounts"] =
        json!([{"name": "access", "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount"}]);
    assert!(!has_token(work(&with(&object, &leader_traffic()).0)));
    object["spec"]["template"]["spec"]["volumes"] = json!([{"name": "access", "emptyDir": {}}]);
    assert!(refusal(&object, &leader_traffic()).contains("hides its token"));
}

#[test]
fn leader_label_must_not_be_in_pod_template() {
    let mut object = server("Deployment", "a");
    object["spec"]["template"]["metadata"]["labels"][ROLE] = "leader".into();
    assert!(refusal(&object, &leader_traffic()).contains("for the leader alone"));
    object["spec"]["template"]["spec"]["containers"][0]["env"] =
        json!([{"name": "QUORATE_GATES_POD_LABEL_KEY", "value": "own"}]);
    let (all, _) = injected(&json!([service(&json!({"app": "a"})), object]), &leader_traffic());
    assert_eq!(all[0]["spec"]["selector"], json!({"app": "a", "own": "leader"}));
}
