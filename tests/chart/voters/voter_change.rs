//! A change of voters: what both upgrades render, the hooks, and which steps are refused.

use std::fs;

use serde_json::{Value, json};

use crate::harness::{
    HELMS, assert_restricted, chart, containers, object, objects, render_with_bundled_voters, template,
    validate, values,
};
use crate::library::sidecar::ParentChart;
use crate::manifests::configuration::{assert_config_accepted, assert_mounted};
use crate::upgrades::guard::{upgrade_error, write_parent_chart};

fn external_voters(names: &str) -> Value {
    names.chars().map(|name| json!({"name": name, "url": format!("redis://{name}:7000")})).collect()
}

fn render(helm: &str, values: &Value, more: &[&str]) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, values.to_string()).unwrap();
    template(helm, &chart(), &[more, &["--values", file.path().to_str().unwrap()]].concat())
}

fn render_objects(values: &Value) -> Vec<Value> {
    objects(&render("helm-4", values, &[]).unwrap())
}

fn configuration<'a>(all: &'a [Value], ending: &str) -> &'a str {
    object(all, "ConfigMap", ending)["data"]["quorate.yaml"].as_str().unwrap()
}

fn names(list: &Value) -> String {
    let names: Vec<_> = list.as_array().unwrap().iter().map(|it| it["name"].as_str().unwrap()).collect();
    names.join(" ").replace("voter-", "")
}

fn bundled(from: u8, to: u8) -> Value {
    json!({"bundledVoters": {"enabled": true, "formerReplicas": from, "replicas": to}})
}

#[test]
fn all_pods_get_both_voter_lists_and_secrets() {
    let auth = json!({"existingSecret": "mine"});
    let mut secured = external_voters("xbc");
    secured[0]["auth"] = json!({"existingSecret": "of-x"});
    secured[0]["url"] = json!("rediss://x");
    secured[0]["tls"] = json!({"existingSecret": "tls-of-x"});

    for (values, from, to) in [
        (bundled(3, 5), "0 1 2", "0 1 2 3 4"),
        (bundled(5, 3), "0 1 2 3 4", "0 1 2"),
        (
            json!({"bundledVoters": {"formerReplicas": 3}, "voters": external_voters("abc"), "auth": auth}),
            "0 1 2",
            "a b c",
        ),
        (
            json!({"bundledVoters": {"enabled": true}, "formerVoters": external_voters("a"), "auth": auth}),
            "a",
            "0 1 2",
        ),
        (json!({"formerVoters": secured, "voters": external_voters("bcd"), "auth": auth}), "b c x", "b c d"),
    ] {
        let text = render(HELMS[0], &values, &[]).unwrap();
        validate(&text, &[]).unwrap();
        let all = objects(&text);

        for ending in ["release-quorate", "-injected"] {
            let read: Value = serde_yaml::from_str(configuration(&all, ending)).unwrap();
            assert_eq!((&*names(&read["formerVoters"]), &*names(&read["voters"])), (from, to));
        }

        let text = configuration(&all, "release-quorate");
        assert_config_accepted(from, text);
        for kind in ["Deployment", "Job"] {
            let pod = &object(&all, kind, "")["spec"]["template"]["spec"];
            assert_mounted(text, &pod["containers"][0], pod);
            assert_restricted(kind, pod, &[]);
        }
    }
}

#[test]
fn voter_change_neither_removes_nor_restarts_voters() {
    let to_own = json!({"bundledVoters": {"formerReplicas": 3}, "voters": external_voters("abc")});
    for (values, before, pods) in [(bundled(3, 5), 3, 5), (bundled(5, 3), 5, 5), (to_own, 3, 3)] {
        let before = render_objects(&bundled(0, before));
        let during = render_objects(&values);
        let [earlier, now] = [&before, &during].map(|all| &object(all, "StatefulSet", "")["spec"]);
        assert_eq!((&now["replicas"], &now["template"]), (&json!(pods), &earlier["template"]));
        for one in &before {
            let is_it =
                |it: &Value| it["kind"] == one["kind"] && it["metadata"]["name"] == one["metadata"]["name"];
            assert!(during.iter().any(is_it), "{} is gone", one["metadata"]);
        }
    }
}

#[test]
fn bundled_and_external_voters_use_separate_passwords() {
    let all =
        render_objects(&json!({"bundledVoters": {"formerReplicas": 3}, "voters": external_voters("abc"),
        "auth": {"existingSecret": "mine"}}));
    let read: Value = serde_yaml::from_str(configuration(&all, "release-quorate")).unwrap();
    assert_eq!(read["auth"], json!({"passwordFile": "/etc/quorate-secrets/auth/password"}));
    assert_eq!(read["formerVoters"][0]["auth"]["passwordFile"], "/etc/quorate-secrets/auth-3/password");
    let command = object(&all, "ConfigMap", "-injected")["data"]["command"].as_str().unwrap();
    assert!(command.contains("--secret auth=mine --secret auth-3=release-quorate-voters"), "{command}");

    let hook = &object(&all, "Job", "")["spec"]["template"]["metadata"]["labels"];
    let selects = |selector: &Value| {
        let components = selector["matchExpressions"][0]["values"].as_array().unwrap();
        selector["matchLabels"].as_object().unwrap().iter().all(|(key, value)| hook[key] == *value)
            && components.contains(&hook["app.kubernetes.io/component"])
    };
    let outward = &object(&all, "NetworkPolicy", "release-quorate")["spec"];
    assert!(selects(&outward["podSelector"]));
    assert_eq!(outward["egress"][1], json!({"ports": [{"port": 7000, "protocol": "TCP"}]}));
    assert_eq!(outward["egress"][2]["ports"][0]["port"], 6379);
    assert!(selects(
        &object(&all, "NetworkPolicy", "-voters")["spec"]["ingress"][0]["from"][0]["podSelector"]
    ));
}

#[test]
fn hooks_are_rendered_only_on_request() {
    let arguments = |values: &Value| {
        let all = render_objects(values);
        let job = all.iter().find(|one| one["kind"] == "Job")?;
        assert_eq!(job["metadata"]["annotations"]["helm.sh/hook"], "post-install,post-upgrade");
        Some(job["spec"]["template"]["spec"]["containers"][0]["args"].clone())
    };
    assert_eq!(arguments(&bundled(0, 3)), None);
    let mut change = json!({"formerVoters": external_voters("abc"), "voters": external_voters("abd")});
    assert_eq!(arguments(&change), Some(json!(["change-voters", "--yes", "--timeout=4m"])));
    change["voterChange"] = json!({"gone": ["c"], "timeout": "20m"});
    assert_eq!(arguments(&change), Some(json!(["change-voters", "--yes", "--timeout=20m", "--gone=c"])));
    change["voterChange"] = json!({"maxTtl": "30s"});
    assert_eq!(arguments(&change), Some(json!(["change-voters", "--yes", "--timeout=4m", "--max-ttl=30s"])));
    change["voterChange"] = json!({"hook": false});
    assert_eq!(arguments(&change), None);
    let reset = json!({"voters": external_voters("abd"), "replicas": 0, "resetVoters": true, "voterChange": {"gone": ["c"]}});
    assert_eq!(arguments(&reset), Some(json!(["reset", "--yes", "--gone=c"])));
}

#[test]
fn hook_mounts_extra_credentials_but_no_persistent_volumes() {
    let change = json!({"formerVoters": external_voters("xyz"),
        "extraVolumes": [{"name": "vault", "csi": {"driver": "vault"}}, {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
        "extraVolumeMounts": [{"name": "vault", "mountPath": "/vault"}, {"name": "data", "mountPath": "/data"}]});
    let text = render("helm-4", &change, &["--values", values("own-voters").to_str().unwrap()]).unwrap();
    let all = objects(&text);
    let pod = &object(&all, "Job", "")["spec"]["template"]["spec"];
    assert_eq!(names(&pod["volumes"]), "configuration auth auth-4 tls vault");
    assert_eq!(names(&pod["containers"][0]["volumeMounts"]), names(&pod["volumes"]));
    assert!(names(&pod["containers"][0]["env"]).ends_with(" RUST_BACKTRACE"));
    assert_eq!(pod["tolerations"][0]["key"], "dedicated");
}

#[test]
fn invalid_voter_lists_and_hooks_are_rejected() {
    let moved = json!([{"name": "a", "url": "redis://elsewhere"}]);
    let renamed = json!([{"name": "x", "url": "redis://a:7000"}]);
    let copied = json!([{"name": "x", "url": "redis://release-quorate-voter-0.release-quorate-voters:6379"}]);

    for (mut values, words) in [
        (json!({"formerVoters": external_voters("cab")}), "nothing to change"),
        (json!({"formerVoters": external_voters("ab")}), "dead servers too"),
        (json!({"formerVoters": moved}), "give the new server a new name"),
        (json!({"formerVoters": renamed}), "would vote twice"),
        (json!({"formerVoters": copied}), "set bundledVoters.formerReplicas"),
        (
            json!({"formerVoters": external_voters("a"), "bundledVoters": {"formerReplicas": 3}}),
            "are both given",
        ),
        (
            json!({"formerVoters": external_voters("abd"), "voterChange": {"gone": ["a"]}}),
            "voterChange.gone has a",
        ),
        (json!({"formerVoters": external_voters("a"), "voterChange": {"stage": "finished"}}), "clear it"),
        (json!({"resetVoters": true}), "set replicas=0"),
        (
            json!({"resetVoters": true, "replicas": 0, "formerVoters": external_voters("a")}),
            "nothing to change from",
        ),
        (json!({"renderedOnly": true, "bundledVoters": {"formerReplicas": 3}}), "would get new passwords"),
    ] {
        values["voters"] = external_voters("abc");
        let refusal = render("helm-4", &values, &[]).unwrap_err();
        assert!(refusal.contains(words), "{values}: {refusal}");
    }
}

#[test]
fn upgrade_cannot_skip_voter_change_steps() {
    let set = |from: u8, to: u8, stage: &str| {
        let bundled = "quorate.bundledVoters";
        format!(
            "--set={bundled}.formerReplicas={from},{bundled}.replicas={to},quorate.voterChange.stage={stage}"
        )
    };
    let three = set(0, 3, "");
    let changing = set(3, 5, "");

    for (installed, wanted, words) in [
        (&three, set(3, 5, ""), None),
        (&three, set(0, 5, ""), Some("set bundledVoters.formerReplicas=3")),
        (&three, set(0, 5, "finished"), Some("could both elect a leader")),
        (&three, set(5, 3, ""), Some("the former voters would be")),
        (&three, set(3, 5, "prepared"), Some("left from an earlier change")),
        (&changing, set(3, 5, ""), None),
        (&changing, set(0, 5, ""), Some("has not finished the change")),
        (&changing, set(0, 5, "finished"), None),
        (&changing, set(0, 3, ""), Some("cannot be undone")),
        (&changing, set(0, 3, "prepared"), None),
        (&changing, set(5, 3, "prepared"), Some("before you begin another")),
    ] {
        let refusal = upgrade_error(&[installed], &[&wanted]);
        assert_eq!(refusal.is_some(), words.is_some(), "{wanted}: {refusal:?}");
        assert!(refusal.as_ref().zip(words).is_none_or(|(it, words)| it.contains(words)), "{refusal:?}");
    }
}

/// The guard gets what only a cluster could look up.
#[test]
fn removing_former_voters_requires_finished_hook_and_rollout() {
    let folder = tempfile::tempdir().unwrap();
    write_parent_chart(
        folder.path(),
        "{{ include \"quorate.validateFormerVotersUnused\" (list .Subcharts.quorate .Values.seen) }}\n",
    );

    let before = "2026-01-01T09:00:00Z";
    let at = "2026-01-01T10:00:00Z";
    let after = "2026-01-01T11:00:00Z";
    let refusal = |job: &Value, pod: Value| {
        let written = json!([{"time": at, "fieldsV1": {"f:data": {}}}, {"time": after, "fieldsV1": {"f:metadata": {}}}]);
        let seen =
            json!({"map": {"metadata": {"managedFields": written}}, "job": job, "pods": [{"metadata": pod}]});
        template("helm-4", folder.path(), &["--set-json", &format!("seen={seen}")]).err()
    };
    let job = |time: &str, status: Value| json!({"metadata": {"creationTimestamp": time}, "status": status});
    let pod = |time: &str, labels: &Value| json!({"name": "billing-1", "creationTimestamp": time, "labels": labels});
    let done = job(at, json!({"succeeded": 1}));

    for unfinished in [json!({}), job(at, json!({"failed": 1})), job(before, json!({"succeeded": 1}))] {
        assert!(refusal(&unfinished, pod(at, &json!({}))).unwrap().contains("has not finished"));
    }

    assert_eq!(refusal(&done, pod(before, &json!({"quorate.dev/release": "another"}))), None);
    let all = render_with_bundled_voters("helm-4", &[]);
    let candidate = &object(&all, "Deployment", "")["spec"]["template"]["metadata"]["labels"];
    for labels in [&json!({"quorate.dev/release": "release"}), candidate] {
        assert!(refusal(&done, pod(before, labels)).unwrap().contains("only the former voters: billing-1"));
        assert_eq!(refusal(&done, pod(at, labels)), None);
    }
}

/// The API server refuses another content under the same name.
#[test]
fn immutable_config_map_allows_only_staged_voter_change() {
    let fixed = |mut values: Value| {
        values["renderedOnly"] = json!(true);
        let map = render_objects(&values).into_iter().find(|one| one["immutable"] == true).unwrap();
        (map["metadata"]["name"].clone(), map["data"].clone())
    };
    let installed = fixed(json!({"voters": external_voters("abc")}));
    assert_eq!(
        fixed(json!({"formerVoters": external_voters("abc"), "voters": external_voters("def")})),
        installed
    );
    let untold = fixed(json!({"voters": external_voters("def")}));
    assert!(untold.0 == installed.0 && untold.1 != installed.1);
    let reported = fixed(json!({"voters": external_voters("def"), "voterChange": {"stage": "finished"}}));
    assert!(reported.0 != installed.0 && reported.1 == untold.1);
}

#[test]
fn library_chart_accepts_former_voters() {
    let mut former = external_voters("x");
    former[0]["auth"] = json!({"existingSecret": "of-x"});
    let former = format!("--set-json=quorate.formerVoters={former}");
    let all = objects(&ParentChart::new("helm-4").rendered("helm-4", &[&former]));
    let text = configuration(&all, "");
    assert_eq!(names(&serde_yaml::from_str::<Value>(text).unwrap()["formerVoters"]), "x");
    assert_config_accepted("the library", text);
    let pod = &object(&all, "Deployment", "")["spec"]["template"]["spec"];
    assert_mounted(text, containers(pod).find(|it| it["name"] == "quorate").unwrap(), pod);
}

/// The cluster's tests show what the hook refuses.
#[test]
fn rollback_hook_is_omitted_when_rendering_offline() {
    const ON_A_CLUSTER: &str = "--api-versions=v1/ConfigMap";
    let hooks = |text: &str| {
        let is_hook = |one: &Value| one["metadata"]["annotations"]["helm.sh/hook"] == "pre-rollback";
        objects(text).into_iter().filter(is_hook).count()
    };
    for helm in HELMS {
        let of_chart =
            |more: &[&str]| render(helm, &json!({"voters": external_voters("abc")}), more).unwrap();
        validate(&of_chart(&[ON_A_CLUSTER]), &[]).unwrap();
        assert_eq!(hooks(&of_chart(&[ON_A_CLUSTER])), 1);
        assert_eq!(hooks(&of_chart(&[ON_A_CLUSTER, "--set=renderedOnly=true"])), 0);
        assert_eq!(hooks(&of_chart(&[])), 0);
        assert_eq!(hooks(&ParentChart::new(helm).rendered(helm, &[ON_A_CLUSTER])), 1);
    }
}
