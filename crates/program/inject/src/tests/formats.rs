//! YAML and JSON: what did not change keeps its bytes, and all keeps its meaning.

use std::assert_matches;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::{BILLING_MANIFEST, deployment, documents, injected, leader_readiness, settings, sidecar, work};
use crate::{Error, inject, manifests, remove};

fn inject_text(text: &str) -> String {
    inject(text, &[], &leader_readiness()).unwrap().manifests
}

#[test]
fn unchanged_lines_are_preserved_exactly() {
    let odd = "---\n\n--- # none\nkind:   Secret\ndata: {a: &a 0644, a: *a}\n...\n";
    for text in [
        BILLING_MANIFEST.to_owned(),
        BILLING_MANIFEST.replace('\n', "\r\n"),
        BILLING_MANIFEST.trim_end().into(),
        format!("{BILLING_MANIFEST}{odd}"),
    ] {
        let changed = inject_text(&text);
        let mut lines = changed.split_inclusive('\n');
        let lost = text.split_inclusive('\n').filter(|line| {
            let mut rest = lines.clone();
            let is_kept = rest.any(|kept| kept == *line || !line.ends_with('\n') && kept.starts_with(line));
            if is_kept {
                lines = rest;
            }
            !is_kept
        });

        let lost: Vec<&str> = lost.map(str::trim).collect();
        assert_eq!(lost, ["labels: {app: billing}", "path: /healthz", "port: web", "periodSeconds: 2"]);
        assert_eq!(changed.contains("\r\n"), !changed.replace("\r\n", "").contains('\n'));
        assert_eq!(inject_text(&changed), changed);
        assert_eq!(remove(&changed, &[], None).unwrap().manifests, text);
    }
}

#[test]
fn anchored_label_change_leaves_selector_and_scalars_intact() {
    let shared = BILLING_MANIFEST.replace("matchLabels: {app: billing}", "matchLabels: *labels");
    let selector = "  selector:\n    matchLabels: *labels\n";
    let rest = "labels: &labels {app: billing}";
    let text = shared.replace(selector, "").replace("labels: {app: billing}", rest) + selector;
    let changed = inject_text(&text);
    assert!(changed.starts_with(BILLING_MANIFEST.split("apiVersion: apps").next().unwrap()), "{changed}");
    assert_eq!(documents(&changed), documents(&inject_text(BILLING_MANIFEST)));
    for line in
        ["enableServiceLinks: false", "defaultMode: 288", "value: \"123\"", r#"value: "echo a\necho b\n""#]
    {
        assert!(changed.contains(line), "{line}: {changed}");
    }
}

#[test]
fn scalars_parse_like_kubernetes() {
    let read = documents(
        "[on, N, 'on', 0644, 0o17, 0x1F, 1_000, -5, 0, 089, 1e3, 1.4.2, 2001-01-01, 1:30, ~, !!str 5, +, 0x, -inf]",
    );

    let expected = json!([
        true,
        false,
        "on",
        420,
        15,
        31,
        1000,
        -5,
        0,
        89.0,
        1000.0,
        "1.4.2",
        "2001-01-01",
        "1:30",
        null,
        "5",
        "+",
        "0x",
        "-inf"
    ]);
    assert_eq!(read, [expected]);
}

#[test]
fn lone_dash_in_flow_sequence_is_string() {
    let text = "é: [-, x, '[-]', a -, --, {k: -}, &d -, *d, [-]] # -]\nblock: |\n  [a, -]\nplain: -,x\n";
    let list = json!(["-", "x", "[-]", "a -", "--", {"k": "-"}, "-", "-", ["-"]]);
    assert_eq!(documents(text), [json!({"é": list, "block": "[a, -]\n", "plain": "-,x"})]);

    let text = BILLING_MANIFEST.replace("[--queue, $(QUEUE)]", "[--access-logfile, -]");
    assert_eq!(remove(&inject_text(&text), &[], None).unwrap().manifests, text);
    let broken = inject("a: [-]\nb: c: d\n", &[], &settings());
    assert_matches!(broken, Err(Error::Syntax { line: 2, .. }));
}

#[test]
fn fields_from_merge_key_can_be_edited() {
    let text = "x: &base {name: work, command: [work], livenessProbe: {exec: {command: ['true']}}}\napiVersion: apps/v1\n\
                kind: Deployment\nmetadata: {name: a}\nspec:\n  template:\n    spec:\n      containers:\n      - <<: *base\n        env:\n";
    let changed = &documents(&inject(text, &[], &settings()).unwrap().manifests)[0];
    assert_eq!(*changed, injected(&documents(text)[0], &settings()).0);
    assert_eq!(work(changed)["command"][1], "exec");
}

#[test]
fn json_keeps_key_order_and_indentation() {
    let pretty = serde_json::to_string_pretty(&deployment(&json!({"args": ["😀"]}))).unwrap();
    let pretty = pretty.replace("  \"kind\": \"Deployment\",\n", "").replacen(
        "{\n",
        "{\n  \"kind\": \"Deployment\",\n",
        1,
    );
    let text = format!("{{\"kind\" : \"Service\"}}\n{}\n", pretty.replace("  ", "\t"));
    let changed = inject(&text, &[], &sidecar()).unwrap().manifests;
    assert!(changed.contains("\n\t\t\t\t\"initContainers\": [\n"), "{changed}");
    assert_eq!(remove(&changed, &[], None).unwrap().manifests, text);
}

#[test]
fn invalid_manifest_error_has_line_but_no_content() {
    let refusal = |text: &str| inject(text, &[], &settings()).unwrap_err();
    assert_eq!(refusal("# nothing\n---\n"), Error::Empty);
    assert_eq!(refusal("NAME      READY\nbilling   3/3\n"), Error::NoManifest);
    let broken = refusal("a: b\n---\nkind: Secret\npassword: hunter2: x\n").to_string();
    assert!(broken.contains("in line 4") && !broken.contains("hunter2"), "{broken}");
    assert!(
        refusal(&BILLING_MANIFEST.replace("kind: ", "kind:\u{a0}")).to_string().contains("no-break spaces")
    );
    assert!(refusal(&BILLING_MANIFEST.replace('\n', "\r")).to_string().contains("CR alone"));
    let doubling = (1..40).map(|level| format!("a{level}: &a{level} [*a{0}, *a{0}]", level - 1));
    let bomb = format!("a0: &a0 x\n{}", doubling.collect::<Vec<_>>().join("\n"));
    for hostile in [bomb, "[".repeat(100_000), "- ".repeat(100_000), "a: &a [*a]".into()] {
        assert_matches!(refusal(&hostile), Error::Syntax { .. });
    }
}

fn any_value() -> impl Strategy<Value = Value> {
    let text = prop_oneof!["[-a-c0-9:#'\" \n.]{0,5}", "(on|null|0644|1e3|--a|---|y)", "(?s).{0,4}"];
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        text.prop_map(Value::from)
    ];
    leaf.prop_recursive(4, 24, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::btree_map("[a-cy1]", inner, 0..4).prop_map(|map| map.into_iter().collect()),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(36), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn arbitrary_yaml_edit_round_trips(values in prop::collection::vec(any_value(), 3)) {
        let mut text = "root: 0\n".to_owned();
        for value in values {
            let expected = json!({"root": value});
            text = manifests::map_documents(&text, |document| { document.clone_from(&expected); Ok(Vec::new()) }).unwrap();
            prop_assert_eq!(&serde_yaml::from_str::<Value>(&text).unwrap(), &expected, "{}", text);
            prop_assert_eq!(documents(&text), [expected]);
        }
    }

    #[test]
    fn damaged_manifest_is_refused_or_injected_idempotently(at in 0..BILLING_MANIFEST.len(), cut in 0..30_usize, put in "[-:\\[\\]{}&*|é\n a]{0,3}") {
        let text = [&BILLING_MANIFEST[..at], &put, BILLING_MANIFEST.get(at + cut..).unwrap_or_default()].concat();
        if let Ok(output) = inject(&text, &[], &leader_readiness()) {
            prop_assert_eq!(inject_text(&output.manifests), output.manifests);
        }
    }
}
