//! The chart as a dependency, and which upgrades it refuses. The guard gets what the chart rendered before,
//! because only a cluster could look it up.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::harness::{HELMS, chart, copy_dir, object, objects, render_with_bundled_voters, template};

/// Writes a chart that depends on Quorate's chart, and has one extra template.
pub fn write_parent_chart(folder: &Path, extra_template: &str) {
    let write = |name: &str, text: &str| {
        let path = folder.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    };
    write(
        "Chart.yaml",
        "apiVersion: v2\nname: parent\nversion: 1.0.0\n\
         dependencies: [{name: quorate, version: \">=0.5.0\", condition: quorate.enabled}]\n",
    );
    write("values.yaml", "global: {team: orders}\nquorate:\n  bundledVoters: {enabled: true}\n");
    write("templates/besides.yaml", extra_template);
    copy_dir(&chart(), &folder.join("charts"));
}

#[test]
fn chart_works_as_optional_dependency() {
    for helm in HELMS {
        let folder = tempfile::tempdir().unwrap();
        write_parent_chart(folder.path(), "");
        let all = objects(&template::<&str>(helm, folder.path(), &[]).unwrap());
        assert_eq!(object(&all, "Deployment", "")["metadata"]["name"], "release-quorate");
        let without = template(helm, folder.path(), &["--set", "quorate.enabled=false"]).unwrap();
        assert!(objects(&without).is_empty());
    }
}

/// The error, if any, of an upgrade from the values `installed` to the values `more`.
pub fn upgrade_error(installed: &[&str], more: &[&str]) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    write_parent_chart(folder.path(), "");
    let before = template("helm-4", folder.path(), installed).unwrap();
    upgrade_error_with_annotations(notes(&objects(&before)), more)
}

/// The same where the installed release left these annotations.
pub fn upgrade_error_with_annotations(notes: &Value, more: &[&str]) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    write_parent_chart(
        folder.path(),
        "{{- with .Values.installed }}{{ include \"quorate.validateAgainstInstalled\" (list $.Subcharts.quorate .) }}{{ end }}\n",
    );
    let installed = format!("installed={notes}");
    template("helm-4", folder.path(), &[&["--set-json", &installed], more].concat()).err()
}

/// The annotations that the next upgrade is compared with.
fn notes(all: &[Value]) -> &Value {
    let map = all.iter().find(|one| one["data"]["quorate.yaml"].is_string()).unwrap();
    &map["metadata"]["annotations"]
}

const EXTERNAL_VOTERS: [&str; 4] = [
    "--set",
    "quorate.bundledVoters.enabled=false",
    "--set-json",
    r#"quorate.voters=[{"name":"a","url":"redis://a"},{"name":"b","url":"redis://b"},{"name":"c","url":"redis://c"}]"#,
];

#[test]
fn changing_voters_requires_full_stop() {
    assert_eq!(upgrade_error(&[], &[]), None);
    assert_eq!(upgrade_error(&EXTERNAL_VOTERS, &EXTERNAL_VOTERS), None);
    let reported = upgrade_error(&EXTERNAL_VOTERS, &[]).unwrap();
    for word in ["a=redis://a", "voter-0=", "quorate reset", "votersChanged=iStoppedEverything"] {
        assert!(reported.contains(word), "{reported}");
    }
    assert_eq!(upgrade_error(&EXTERNAL_VOTERS, &["--set", "quorate.votersChanged=iStoppedEverything"]), None);
}

#[test]
fn changing_trust_mode_requires_full_stop() {
    let data = ["--set", "quorate.trustServers=data"];
    assert!(upgrade_error(&[], &data).unwrap().contains("trustServers is none and would become data"));
    assert!(upgrade_error(&data, &[]).unwrap().contains("trustServers is data and would become none"));
    assert_eq!(upgrade_error(&data, &data), None);
    assert_eq!(upgrade_error(&data, &["--set", "quorate.votersChanged=iStoppedEverything"]), None);
}

#[test]
fn changing_election_or_prefix_requires_full_stop() {
    for more in ["quorate.election=other", "quorate.keyPrefix=other"] {
        let reported = upgrade_error(&[], &["--set", more]).unwrap();
        for word in ["quorate/space-release", "other", "side by side", "votersChanged=iStoppedEverything"] {
            assert!(reported.contains(word), "{reported}");
        }
        let stopped = ["--set", more, "--set", "quorate.votersChanged=iStoppedEverything"];
        assert_eq!(upgrade_error(&[], &stopped), None);
    }
}

#[test]
fn ttl_change_is_limited_to_factor_of_two() {
    for (before, is_taken) in [(10_000, true), (5_000, true), (20_000, true), (4_999, false), (20_001, false)]
    {
        let reported = upgrade_error(&["--set", &format!("quorate.timing.ttl={before}ms")], &[]);
        assert_eq!(reported.is_none(), is_taken, "{before}: {reported:?}");
        assert!(reported.is_none_or(
            |reported| reported.contains("factor of two") && reported.contains(&before.to_string())
        ));
    }
}

/// The releases `orders` and `orders-quorate` have the same names for their objects.
#[test]
fn name_collision_with_other_release_is_reported() {
    let notes = |release: &str| {
        json!({"meta.helm.sh/release-name": release, "quorate.dev/election": "quorate/space-orders",
            "quorate.dev/voters": "a=redis://a"})
    };
    let reported = upgrade_error_with_annotations(&notes("orders"), &[]).unwrap();
    for words in ["the objects release-quorate belong to the release orders", "set fullnameOverride"] {
        assert!(reported.contains(words), "{reported}");
    }
    assert!(upgrade_error_with_annotations(&notes("release"), &[]).unwrap().contains("quorate reset"));
}

/// Earlier charts accepted a ttl that no candidate accepts.
#[test]
fn ttl_may_change_freely_if_invalid_or_stopped() {
    for never in ["500", "1200000"] {
        assert_eq!(upgrade_error_with_annotations(&json!({"quorate.dev/ttl-ms": never}), &[]), None);
    }
    let far = ["--set", "quorate.timing.ttl=5m"];
    assert!(upgrade_error(&[], &far).unwrap().contains("votersChanged=iStoppedEverything"));
    let stopped = [&far[..], &["--set", "quorate.votersChanged=iStoppedEverything"]].concat();
    assert_eq!(upgrade_error(&[], &stopped), None);
}

#[test]
fn other_url_or_name_of_one_voter_is_refused() {
    for voters in ["a=redis://elsewhere:6380 b=redis://b c=redis://c", "a=redis://a b=redis://b x=redis://c"]
    {
        let refusal =
            upgrade_error_with_annotations(&json!({"quorate.dev/voters": voters}), &EXTERNAL_VOTERS).unwrap();
        assert!(refusal.contains("could both elect a leader"), "{refusal}");
    }
}

/// Kubernetes refuses a change of these fields, and then the whole upgrade.
#[test]
fn immutable_fields_match_released_chart() {
    let all = render_with_bundled_voters("helm-4", &[]);
    let selector = |component: &str| {
        json!({"matchLabels": {"app.kubernetes.io/name": "quorate", "app.kubernetes.io/instance": "release",
            "app.kubernetes.io/component": component}})
    };
    assert_eq!(object(&all, "Deployment", "release-quorate")["spec"]["selector"], selector("candidate"));
    let mut voters = object(&all, "StatefulSet", "release-quorate-voter")["spec"].clone();
    let changeable = ["replicas", "template", "updateStrategy", "minReadySeconds", "revisionHistoryLimit"];
    voters.as_object_mut().unwrap().retain(|key, _| !changeable.contains(&key.as_str()));
    let first = json!({"serviceName": "release-quorate-voters", "podManagementPolicy": "Parallel", "selector": selector("voter")});
    assert_eq!(voters, first);
    for name in ["release-quorate", "release-quorate-voters"] {
        assert_eq!(object(&all, "Service", name)["spec"]["clusterIP"], "None");
    }
}

/// What a Secret becomes where `there` was before and this number is wanted: the number and both passwords.
fn rotated(helm: &str, there: &str, wanted: &str) -> [String; 3] {
    let folder = tempfile::tempdir().unwrap();
    let arguments = format!("(list {wanted} ({there}))");
    let call = format!(
        "kind: Secret\nrotation: {{{{ include \"quorate.effectivePasswordRotation\" {arguments} | quote }}}}\n\
         {{{{ include \"quorate.voterPasswords\" {arguments} }}}}\n"
    );
    write_parent_chart(folder.path(), &call);
    let all = objects(&template::<&str>(helm, folder.path(), &[]).unwrap());
    let secret = all.iter().find(|one| one["rotation"].is_string()).unwrap();
    ["rotation", "password", "previousPassword"].map(|key| secret[key].as_str().unwrap().to_owned())
}

#[test]
fn only_higher_rotation_number_rotates_password() {
    let there = |rotation: &str| {
        format!(
            "dict \"metadata\" (dict \"annotations\" (dict \"quorate.dev/password-rotation\" \"{rotation}\")) \
             \"data\" (dict \"password\" \"present\" \"previousPassword\" \"former\")"
        )
    };
    for helm in HELMS {
        for (before, wanted) in [("0", "0"), ("2", "2"), ("2", "1"), ("2", "0"), ("2", "nil"), ("2", "2.0")] {
            assert_eq!(
                rotated(helm, &there(before), wanted),
                [before, "present", "former"],
                "{before}, {wanted}"
            );
        }
        for (before, wanted) in [("0", "1"), ("1", "3"), ("1", "3.0")] {
            let [rotation, password, previous] = rotated(helm, &there(before), wanted);
            assert_eq!((&*rotation, &*previous), (&wanted[..1], "present"));
            assert!(!["present", "former"].contains(&&*password), "{password}");
        }
        let [rotation, password, previous] = rotated(helm, "dict", "1");
        assert!(rotation == "1" && password != previous, "a first installation");
    }
}

/// Releases that were installed before have these names and this form.
#[test]
fn annotations_record_election_voters_and_ttl() {
    let all = render_with_bundled_voters("helm-4", &[]);
    let voter = |number: u8| {
        let host = format!("release-quorate-voter-{number}.release-quorate-voters.space.svc");
        format!("voter-{number}=redis://{host}:6379")
    };
    let voters = [0, 1, 2].map(voter).join(" ");
    let expected = json!({
        "quorate.dev/election": "quorate/space-release",
        "quorate.dev/voters": voters,
        "quorate.dev/ttl-ms": "10000",
        "quorate.dev/voters-changed": "",
        "quorate.dev/checked-by": concat!("quorate-", env!("CARGO_PKG_VERSION")),
    });
    assert_eq!(notes(&all), &expected);
}
