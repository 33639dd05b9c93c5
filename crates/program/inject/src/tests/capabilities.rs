//! The capability `KILL`. `tests/chart/exec_mode/signals.rs` has the table of security contexts, for `inject`
//! and the chart.

use serde_json::{Value, json};

use super::{deployment, injected, removed, settings, sidecar, work};

fn hardened(added: &[&str]) -> Value {
    deployment(&json!({"securityContext": {"capabilities": {"drop": ["ALL"], "add": added}}}))
}

#[test]
fn kill_capability_is_added_once_and_reversibly() {
    for before in [hardened(&["SETUID"]), hardened(&["SETUID", "KILL"])] {
        let (object, _) = injected(&before, &settings());
        assert_eq!(work(&object)["securityContext"]["capabilities"]["add"], json!(["SETUID", "KILL"]));
        assert_eq!(injected(&object, &settings()).0, object);
        assert_eq!(removed(&object), before);
    }
    let (mut edited, _) = injected(&hardened(&["SETUID"]), &settings());
    edited["spec"]["template"]["spec"]["containers"][0]["securityContext"]["capabilities"]["add"] =
        json!(["SETUID", "KILL", "CHOWN"]);
    assert_eq!(removed(&edited), hardened(&["SETUID", "CHOWN"]));
}

#[test]
fn kill_capability_is_not_added_for_sidecar() {
    let before = hardened(&["SETUID"]);
    let (object, report) = injected(&before, &sidecar());
    assert_eq!(work(&object)["securityContext"], work(&before)["securityContext"]);
    assert!(!report.contains("KILL"), "{report}");
}

#[test]
fn non_root_candidate_in_shared_pid_namespace_gets_warning() {
    for key in ["shareProcessNamespace", "hostPID"] {
        for escalates in [true, false] {
            let mut before = deployment(&json!({"securityContext": {"allowPrivilegeEscalation": escalates}}));
            before["spec"]["template"]["spec"][key] = true.into();
            before["spec"]["template"]["spec"]["securityContext"] = json!({"runAsNonRoot": true});
            let (_, report) = injected(&before, &settings());
            assert_eq!(report.contains(key), escalates, "{report}");
        }
    }
}
