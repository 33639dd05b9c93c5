//! Values that are refused: by a guard, with what to do, or by the schema, which names the value.

use quorate_testkit::addresses::{PASSWORD_MARK, with_passwords};
use serde_json::json;

use crate::harness::{BUNDLED_VOTERS, HELMS, chart, template};
use crate::library::sidecar::ParentChart;

/// Values besides [`BUNDLED_VOTERS`], and words that the message must have.
const WITH_BUNDLED_VOTERS: &[(&[&str], &[&str])] = &[
    (&["extraArgs={--election,other}"], &["extraArgs has --election", "set election"]),
    (&["extraArgs[0]=--ttl=100ms"], &["extraArgs has --ttl", "set timing.ttl"]),
    (&["hardFence=kill"], &["hardFence"]),
    (&["renderedOnly=true"], &["new passwords each time", "bundledVoters.existingSecret"]),
    (&["timing.ttl=999ms"], &["timing.ttl=999ms must be from 1s to 10m"]),
    (&["timing.ttl=10m1s"], &["timing.ttl=10m1s must be from 1s to 10m"]),
    (&["failback=after 200h"], &["failback=after 200h must wait for 1s to 168h"]),
    (&["elections={a,b}", "watchdog=kill"], &["watchdog=kill would end", "leave it empty"]),
    (&["elections={a,b}", WORK, "work.options[0]=--acquire-timeout=0"], &["--acquire-timeout", "remove it"]),
    (&["elections={a,b}", WORK, "work.options[0]=--once"], &["has --once", "remove it"]),
    (&[WORK, "work.ports[0].name=web,work.ports[0].containerPort=9797"], &["port 9797", "set service.port"]),
    (&["podSecurityContext.runAsUser=0,podSecurityContext.runAsNonRoot=true"], &["no container starts"]),
    (&["elections={a, b}"], &["elections is \" b\"", "remove the space"]),
    (
        &["prometheusRule.enabled=true", "prometheusRule.alerts.NoLeadr.enabled=false"],
        &["NoLeadr", "NoLeader"],
    ),
    (
        &["readiness=leader", "podDisruptionBudget.enabled=true"],
        &["podDisruptionBudget.enabled", "drain", "auto"],
    ),
    (&["readiness=leader", "strategy.rollingUpdate.maxUnavailable=1"], &["would never end", "set 100%"]),
    (&["voters[0].name=a", "voters[0].url=redis://a"], &["voters and bundledVoters.enabled", "your own"]),
    // By the schema.
    (&["replicaCont=3", "timing.tll=5s", "gates.podLabl.enabled=true"], &["replicaCont", "tll", "podLabl"]),
    (&["auth.password=sesame", "livenessProbe.httpGet.path=/"], &["password", "httpGet"]),
    (&["timing.ttl=15", "timing.stopGrace=5 seconds"], &["ttl", "string", "stopGrace"]),
    (&["readiness=always", "mode=sidecar", "bundledVoters.replicas=4"], &["readiness", "mode", "replicas"]),
    (&["image.digest=latest", "image.repository=registry:5000/quorate:0.11.0"], &["digest", "repository"]),
    (&["gates.podLabel.key=a b"], &["key"]),
    (&["prometheusRule.enabled=true", "prometheusRule.alerts.NoLeader.for=1.5m"], &["NoLeader", "1m30s"]),
    (&["gates.events.enabled=true", "serviceAccount.automount=false"], &["events", "false"]),
    (
        &[r"podLabels.app\.kubernetes\.io/name=orders", r"commonLabels.helm\.sh/chart=orders"],
        &["podLabels", "commonLabels"],
    ),
    (
        &[
            "elections={a,b},readiness=leader,gates.podLabel.enabled=true,gates.endpointSlice.enabled=true",
            "gates.podDeletionCost.enabled=true,gates.leaseMirror.enabled=true",
        ],
        &["candidate", "podLabel", "endpointSlice", "podDeletionCost", "leaseMirror"],
    ),
    (&["mode=exec"], &["repository", "tag", "command"]),
    (&[WORK, "work.options[0]=--", "extraArgs[0]=--on-exit=exit"], &["options", "extraArgs"]),
    (&[WORK, "work.ports[0].name=http", "work.ports[0].containerPort=8080"], &["work.ports", "http"]),
    (&["work.command[0]=orders"], &["mode", "exec"]),
    (&["work.statusFile=true"], &["mode", "exec"]),
    (&["podMonitor.enabled=true", "serviceMonitor.enabled=true"], &["serviceMonitor", "false"]),
    (&["auth.existingSecret=x"], &["existingSecret"]),
];

/// Invalid values with external voters, each with the words that its error must contain.
const WITH_OWN_VOTERS: &[(&[&str], &[&str])] = &[
    (&[], &["no voters", "bundledVoters.enabled=true"]),
    (&["voters[10].name=a"], &["voters", "maxItems: got 11, want 9"]),
    (&["voters[0].name=a", "voters[0].url=redis://a"], &["one server", "allowSingleVoter=true"]),
    (
        &["voters[0].name=a", "voters[0].url=redis://a", "voters[1].name=b", "voters[1].url=redis://b"],
        &["2 servers", "even", "3, 5, 7 or 9"],
    ),
    (
        &["voters[0].name=a,voters[0].url=redis://x,\
           voters[1].name=b,voters[1].url=redis://y,\
           voters[2].name=a,voters[2].url=redis://z"],
        &["two voters", "name a"],
    ),
    (
        &["voters[0].name=a,voters[0].url=redis://redis-a,\
           voters[1].name=b,voters[1].url=redis://redis-b,\
           voters[2].name=c,voters[2].url=rediss://redis-a:6379/2"],
        &["voters a and c", "redis-a:6379", "vote twice"],
    ),
    (
        &["voters[0].name=a,voters[0].url=redis://localhost,\
           voters[1].name=b,voters[1].url=redis://redis-b,\
           voters[2].name=c,voters[2].url=redis://127.0.0.1"],
        &["voters a and c", "vote twice"],
    ),
    (
        &["voters[0].name=a,voters[0].url=redis://x?db=1,\
           voters[1].name=b,voters[1].url=redis://y,\
           voters[2].name=c,voters[2].url=valkey://x/2"],
        &["voters a and c", "vote twice"],
    ),
    (
        &["voters[0].name=a", "voters[0].url=valkey://a?db=1&password=sesame", "allowSingleVoter=true"],
        &["voter a", "Secret", "auth.existingSecret"],
    ),
    (
        &["voters[0].name=a", "voters[0].url=redis://a?socket_timeout=5", "allowSingleVoter=true"],
        &["the chart does not accept", "all options but db"],
    ),
    (&["voters[0].name=a", "voters[0].url=http://a", "allowSingleVoter=true"], &["URL of voter a"]),
    (
        &["voters[0].name=a", "voters[0].url=redis://a", "voters[0].password=x", "allowSingleVoter=true"],
        &["password"],
    ),
    (
        &["voters[0].name=a", "voters[0].url=redis://user:sesame@a", "allowSingleVoter=true"],
        &["voter a", "Secret", "auth.existingSecret"],
    ),
];

/// A command under the program, which is accepted.
const WORK: &str = "mode=exec,work.image.repository=orders,work.image.tag=v1,work.command[0]=orders";

#[test]
fn invalid_values_are_rejected_with_explanation() {
    let with_bundled = WITH_BUNDLED_VOTERS.iter().map(|case| (&BUNDLED_VOTERS[..], case));
    for (first, (values, words)) in with_bundled.chain(WITH_OWN_VOTERS.iter().map(|case| (&[][..], case))) {
        let more = values.iter().flat_map(|value| ["--set", value]);
        let arguments: Vec<_> = first.iter().copied().chain(more).collect();
        for helm in HELMS {
            let Err(reported) = template(helm, &chart(), &arguments) else {
                panic!("{helm} took {values:?}")
            };
            for word in *words {
                assert!(reported.contains(word), "{helm} {values:?} lacks {word:?}: {reported}");
            }
            assert!(!reported.contains("sesame"), "{reported}");
        }
    }
}

#[test]
fn refusal_of_address_does_not_show_its_password() {
    let parents = HELMS.map(ParentChart::new);
    // Each Helm gets each spelling.
    for (index, address) in with_passwords(2).iter().enumerate() {
        let turn = (index + index / with_passwords(1).len()) % HELMS.len();
        let voters = json!([{"name": "a", "url": address}]);
        let of_chart = ["--set=allowSingleVoter=true", &format!("--set-json=voters={voters}")];
        let of_library =
            ["--set=quorate.allowSingleVoter=true", &format!("--set-json=quorate.voters={voters}")];
        for refusal in [
            template(HELMS[turn], &chart(), &of_chart).unwrap_err(),
            parents[turn].render_error(HELMS[turn], &of_library),
        ] {
            assert!(
                refusal.contains("URL of voter a") && !refusal.contains(PASSWORD_MARK),
                "{address}: {refusal}"
            );
        }
    }
}
