//! The injector's pods are the filter's.

use std::assert_matches;

use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::{deployment, injected, settings, workload};
use crate::record::RECORD_ANNOTATION;
use crate::workload::Workload;
use crate::{
    GivenOptions, ImageConfig, InjectedPod, Mode, Neighbours, Owner, Pod, PodGroup, Readiness, Settings,
    Traffic, has_candidate, inject,
};

fn owner(object: &Value) -> Value {
    let [api_version, kind, name] = [&object["apiVersion"], &object["kind"], &object["metadata"]["name"]];
    json!([{"apiVersion": api_version, "kind": kind, "name": name, "uid": "1", "controller": true}])
}

/// A pod and its owners, as Kubernetes makes them. `tests/kubernetes/injector.rs` has the real controllers.
pub(super) fn pod_of(workload: &Value) -> (Value, Vec<Value>) {
    let between = |api_version, kind, spec: &Value| {
        let metadata = json!({"name": "a-5f7c", "ownerReferences": owner(workload)});
        json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec})
    };
    let controller = match workload["kind"].as_str().unwrap() {
        "Deployment" | "Rollout" => between("apps/v1", "ReplicaSet", &workload["spec"]),
        "CronJob" => between("batch/v1", "Job", &workload["spec"]["jobTemplate"]["spec"]),
        _ => workload.clone(),
    };
    let mut pod = controller["spec"]["template"].clone();
    pod["metadata"]["generateName"] = "a-5f7c-".into();
    pod["metadata"]["ownerReferences"] = owner(&controller);
    (pod, vec![controller, workload.clone()])
}

pub(super) fn admit(pod: &Value, all_owners: &[Value], settings: &Settings) -> Result<InjectedPod, String> {
    admit_among(&Neighbours::default(), None, pod, all_owners, settings)
}

/// What the injector says of a pod of this workload, in a namespace that has these other objects.
pub(super) fn warnings_of_injector(workload: &Value, others: &[Value], settings: &Settings) -> String {
    let neighbours = Neighbours {
        trimmed_objects: others.iter().filter_map(Neighbours::trim_object).collect(),
        has_all_services: true,
        workloads: Vec::new(),
        release_namespace: Some("quorate".into()),
    };
    let (pod, owners) = pod_of(workload);
    // The workload's own pods from before have no candidate.
    let running = others.iter().chain([workload]).filter(|other| Workload::of(other).is_some());
    let running: Vec<PodGroup> = running.map(|other| PodGroup::of_pod(&pod_of(other).0)).collect();
    admit_among(&neighbours, Some(&running), &pod, &owners, settings).unwrap().warnings.join("\n")
}

fn admit_among(
    neighbours: &Neighbours,
    other_pods: Option<&[PodGroup]>,
    pod: &Value,
    all_owners: &[Value],
    settings: &Settings,
) -> Result<InjectedPod, String> {
    let without_images = Settings { images: [].into(), ..settings.clone() };
    let mut owners = Vec::new();
    while Owner::next(pod, &owners).is_some() {
        owners.push(all_owners[owners.len()].clone());
    }
    let pod = Pod::new(pod, &owners, without_images).map_err(|refusal| refusal.to_string())?;
    let image = pod.needed_image().map(|image| settings.images[&image].clone());
    pod.inject(image, neighbours, other_pods).map_err(|refusal| refusal.to_string())
}

/// Only the filter changes a workload's strategy, and so only its record has the former one.
fn without_former_strategy(mut pod: Value) -> Value {
    let record = &mut pod["metadata"]["annotations"][RECORD_ANNOTATION];
    *record = serde_json::from_str(record.as_str().unwrap()).unwrap();
    record["formerSpec"].take();
    pod
}

fn merged(fragments: Vec<Value>) -> Value {
    fragments.into_iter().flat_map(|fragment| fragment.as_object().unwrap().clone()).collect()
}

fn any_workload() -> impl Strategy<Value = Value> {
    let kinds = select(vec!["Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob", "Rollout"]);
    let of_container = vec![
        json!({"command": null}),
        json!({"args": ["--queue", "$(QUEUE)"]}),
        json!({"env": [{"name": "POD_IP", "value": "own"}]}),
        json!({"ports": [{"name": "web", "containerPort": 9797}]}),
        json!({"livenessProbe": {"httpGet": {"port": "web"}}}),
        json!({"readinessProbe": {"exec": {"command": ["check"]}}}),
        json!({"lifecycle": {"preStop": {"sleep": {"seconds": 3}}, "stopSignal": "SIGQUIT"}}),
        json!({"resources": {"limits": {"cpu": "1"}}}),
    ];
    let of_pod = vec![
        json!({"terminationGracePeriodSeconds": 300}),
        json!({"automountServiceAccountToken": false}),
        json!({"imagePullSecrets": [{"name": "own"}]}),
        json!({"securityContext": {"runAsUser": 0}}),
        json!({"initContainers": [{"name": "log", "restartPolicy": "Always", "startupProbe": {"tcpSocket": {"port": 1}}}]}),
    ];

    let parts =
        (kinds, subsequence(of_container, 0..=8), subsequence(of_pod, 0..=5), any::<bool>(), 0..20_u32);
    parts.prop_map(|(kind, of_container, of_pod, has_two_containers, min_ready)| {
        let mut object = workload(kind, &merged(of_container));
        if kind == "Rollout" {
            object["apiVersion"] = "argoproj.io/v1alpha1".into();
        }
        if !kind.ends_with("Job") {
            object["spec"]["minReadySeconds"] = min_ready.into();
        }

        let mut workload = Workload::of(&object).unwrap();
        let pod = workload.pod_mut().unwrap().0.as_object_mut().unwrap();
        pod.extend(merged(of_pod).as_object().unwrap().clone());
        if has_two_containers {
            pod["containers"]
                .as_array_mut()
                .unwrap()
                .insert(0, json!({"name": "other", "command": ["other"]}));
        }
        workload.object
    })
}

fn any_settings() -> impl Strategy<Value = Settings> {
    let changes: Vec<fn(&mut Settings)> = vec![
        |settings| settings.readiness = Readiness::Leader,
        |settings| settings.traffic = Traffic::Leader,
        |settings| settings.election = Some("own".into()),
        |settings| settings.containers = vec!["work".into()],
        |settings| settings.command = vec!["given".into()],
        |settings| settings.port = Some(9000),
        |settings| settings.converts_probes = false,
        |settings| settings.allows_trials = false,
        |settings| settings.pull_secrets = vec!["ours".into()],
        |settings| settings.options = GivenOptions::parse(["--stop-signal=INT"]),
    ];

    let modes = select(vec![Mode::Exec, Mode::Exec, Mode::Sidecar, Mode::Agent]);
    (modes, subsequence(changes, 0..=5)).prop_map(|(mode, changes)| {
        let entrypoint = vec!["/entry".into(), "$(TEXT)".into()];
        let image = ImageConfig { entrypoint, cmd: vec!["serve".into()], stop_signal: Some("SIGINT".into()) };
        let mut settings = Settings { mode, images: [("work:1".into(), Ok(image))].into(), ..settings() };
        for change in changes {
            change(&mut settings);
        }
        settings
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, rng_seed: RngSeed::Fixed(53), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "tier 2"]
    fn inject_and_injector_give_same_pod_or_refusal(object in any_workload(), settings in any_settings()) {
        let (pod, owners) = pod_of(&object);
        prop_assert!(!has_candidate(&pod));
        match (inject(&object.to_string(), &["a".into()], &settings), admit(&pod, &owners, &settings)) {
            (Ok(filtered), Ok(admitted)) => {
                let filtered = serde_json::Deserializer::from_str(&filtered.manifests).into_iter::<Value>();
                let filtered = filtered.map(Result::unwrap).next().unwrap();
                let filtered = if filtered["kind"] == "List" { &filtered["items"][0] } else { &filtered };
                prop_assert!(has_candidate(&admitted.pod));
                prop_assert_eq!(without_former_strategy(admitted.pod), without_former_strategy(pod_of(filtered).0));
            }
            (Err(filtered), Err(admitted)) => prop_assert!(filtered.to_string().ends_with(&admitted), "{filtered}"),
            (filtered, admitted) => prop_assert!(false, "{filtered:?} and {admitted:?}"),
        }
    }
}

#[test]
fn container_added_by_other_webhook_is_untouched() {
    let (mut pod, owners) = pod_of(&deployment(&json!({})));
    let proxy = json!({"name": "proxy", "command": ["proxy"]});
    pod["spec"]["containers"].as_array_mut().unwrap().insert(0, proxy.clone());
    for mode in [Mode::Exec, Mode::Sidecar, Mode::Agent] {
        let admitted = admit(&pod, &owners, &Settings { mode, ..settings() }).unwrap().pod;
        assert_eq!(admitted["spec"]["containers"][0], proxy);
        assert_ne!(admitted["spec"]["containers"][1], pod["spec"]["containers"][1]);
    }
    let misspelt = Settings { mode: Mode::Agent, containers: vec!["wrok".into()], ..settings() };
    assert!(admit(&pod, &owners, &misspelt).unwrap_err().contains("names wrok"));
}

#[test]
fn unknown_owner_requires_explicit_election() {
    let (pod, owners) = pod_of(&deployment(&json!({})));
    let foreign =
        owner(&json!({"apiVersion": "apps.kruise.io/v1", "kind": "Deployment", "metadata": {"name": "a"}}));
    let owned_by = |object: &Value, owners: &Value| {
        let mut object = object.clone();
        object["metadata"]["ownerReferences"] = owners.clone();
        object
    };

    let cases = [
        (owned_by(&pod, &Value::Null), owners.clone(), "it has no owner"),
        (owned_by(&pod, &foreign), owners.clone(), "its owner is of the unknown kind"),
        (pod.clone(), vec![owned_by(&owners[0], &Value::Null)], "its ReplicaSet has no owner"),
        (
            pod.clone(),
            vec![owned_by(&owners[0], &foreign)],
            "the owner of its ReplicaSet is of the unknown kind",
        ),
    ];

    for (pod, owners, cause) in cases {
        let refusal = admit(&pod, &owners, &settings()).unwrap_err();
        assert!(refusal.starts_with(cause) && refusal.ends_with("--election"), "{refusal}");
        let named = admit(&pod, &owners, &Settings { election: Some("own".into()), ..settings() }).unwrap();
        assert_eq!(named.election.as_deref(), Some("own"));
        assert!(
            !named.pod.to_string().contains("--revision") && !named.pod.to_string().contains("--on-exit")
        );
    }
}

#[test]
fn rollout_with_workload_ref_shares_deployment_election() {
    let mut rollout = workload("Rollout", &json!({}));
    rollout["apiVersion"] = "argoproj.io/v1alpha1".into();
    rollout["spec"]["workloadRef"] = json!({"kind": "Deployment", "name": "lender"});
    let (pod, owners) = pod_of(&rollout);
    assert_eq!(
        admit(&pod, &owners, &settings()).unwrap().election.unwrap(),
        "$(POD_NAMESPACE)/deployment/lender"
    );
}

#[test]
fn job_orphaned_from_cron_job_is_refused() {
    let mut restored = workload("Job", &json!({}));
    restored["metadata"]["annotations"] =
        json!({"batch.kubernetes.io/cronjob-scheduled-timestamp": "2026-01-01T00:00:00Z"});
    let (pod, owners) = pod_of(&restored);
    assert!(admit(&pod, &owners, &settings()).unwrap_err().starts_with("its Job has lost its CronJob"));
}

#[test]
fn inject_refuses_conflicting_election_annotation() {
    let mut labelled = deployment(&json!({}));
    labelled["spec"]["template"]["metadata"] = json!({"labels": {"quorate.dev/inject": "enabled"}, "annotations": {"quorate.dev/election": "own\n"}});
    assert!(super::refusal(&labelled, &settings()).ends_with("give --election 'own'"));
    labelled["spec"]["template"]["metadata"]["annotations"]["quorate.dev/mode"] = "sidecar".into();
    let (_, report) = injected(&labelled, &Settings { election: Some("own".into()), ..settings() });
    assert!(report.contains("warning: only the injector reads quorate.dev/mode, and"), "{report}");
}

#[test]
fn generated_jobs_share_election_and_ownerless_pod_runs_as_job() {
    let mut job = workload("Job", &json!({}));
    job["metadata"] = json!({"name": "import-x7k2p", "generateName": "import-"});
    let (mut pod, owners) = pod_of(&job);
    assert_eq!(admit(&pod, &owners, &settings()).unwrap().election.unwrap(), "$(POD_NAMESPACE)/job/import");

    pod["metadata"]["ownerReferences"].take();
    pod["spec"]["restartPolicy"] = "Never".into();
    let bare = admit(&pod, &owners, &Settings { election: Some("own".into()), ..settings() }).unwrap();
    assert!(bare.pod.to_string().contains("--on-exit=exit"));
}

#[test]
fn leftover_injection_record_does_not_count_as_candidate() {
    let original = deployment(&json!({"command": null}));
    let mut half_undone = injected(&original, &Settings { command: vec!["old".into()], ..settings() }).0;
    half_undone["spec"]["template"]["spec"]["containers"][0]["command"] = json!(["work"]);
    let admitted = |object: &Value| {
        let (pod, owners) = pod_of(object);
        assert!(!has_candidate(&pod));
        admit(&pod, &owners, &settings()).unwrap().pod
    };
    assert_eq!(admitted(&half_undone), admitted(&deployment(&json!({}))));
}

#[test]
fn leader_readiness_warns_of_required_strategy() {
    let (pod, owners) = pod_of(&deployment(&json!({})));
    let warnings =
        admit(&pod, &owners, &Settings { readiness: Readiness::Leader, ..settings() }).unwrap().warnings;
    assert_matches!(&warnings[..], [only] if only.contains("maxUnavailable: 99%"), "{warnings:?}");
}

#[test]
fn once_option_derives_minimum_hold_time_from_job_deadline() {
    let settings = Settings { options: GivenOptions::parse(["--once"]), ..settings() };
    let mut cron_job = workload("CronJob", &json!({}));
    cron_job["spec"]["jobTemplate"]["spec"]["activeDeadlineSeconds"] = 40.into();
    let (pod, owners) = pod_of(&cron_job);
    let admitted = admit(&pod, &owners[..1], &settings).unwrap().pod;
    assert_eq!(admitted["spec"], *super::pod(&injected(&cron_job, &settings).0));
    assert!(admitted["spec"].to_string().contains("--hold-at-least=20s"), "{admitted}");
}
