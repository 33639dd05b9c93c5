//! Values that are refused, each with a sentence that names the value and what to do.

use super::harness::{HELMS, IN_THE_BOX, chart, template};

/// Values besides [`IN_THE_BOX`], and words that the sentence must have.
const WITH_BUNDLED_VOTERS: &[(&[&str], &[&str])] = &[
    (&["extraArgs={--election,other}"], &["extraArgs has --election", "set election"]),
    (&["extraArgs[0]=--ttl=100ms"], &["extraArgs has --ttl", "set timing.ttl"]),
    (&["replicaCont=3"], &["replicaCont"]),
    (&["replicaCount=5", "replicas=0"], &["replicas=0 and replicaCount=5", "remove one"]),
    (
        &["watchdog=kill", "hardFence=exit"],
        &["watchdog=kill contradicts hardFence=exit", "keep one of the two"],
    ),
    (&["renderedOnly=true"], &["new passwords each time", "bundledVoters.existingSecret"]),
    (&["service.type=NodePort"], &["service.type=NodePort", "gates.podLabel.enabled=true"]),
    (&["service.nodePort=30080"], &["service.nodePort=30080", "set service.type=NodePort or LoadBalancer"]),
    (
        &["gates.podLabel.enabled=true", "service.type=NodePort", "service.loadBalancerIP=192.0.2.10"],
        &["service.loadBalancerIP=192.0.2.10", "set service.type=LoadBalancer"],
    ),
    (
        &["service.loadBalancerSourceRanges[0]=203.0.113.0/24"],
        &["service.loadBalancerSourceRanges=[203.0.113.0/24]", "set service.type=LoadBalancer"],
    ),
    (
        &["service.externalTrafficPolicy=Local"],
        &["service.externalTrafficPolicy=Local", "set service.type=NodePort or LoadBalancer"],
    ),
    (
        &["gates.events.enabled=true", "serviceAccount.automount=false"],
        &["gates speak with the API server", "set serviceAccount.automount=auto"],
    ),
    (&["minReadySeconds=600"], &["minReadySeconds=600 must be less than the 600 of progressDeadlineSeconds"]),
    (
        &["readiness=leader", "progressDeadlineSeconds=900"],
        &["progressDeadlineSeconds with readiness=leader", "leave it empty"],
    ),
    (
        &["podSecurityContext.runAsUser=0", "podSecurityContext.runAsNonRoot=true"],
        &["runAsUser=0, which is root", "remove one of them"],
    ),
    (&[r"podLabels.app\.kubernetes\.io/name=orders"], &["podLabels has app.kubernetes.io/name", "remove it"]),
    (&[r"commonLabels.helm\.sh/chart=orders"], &["commonLabels has helm.sh/chart", "remove it"]),
    (&["timing.tll=5s"], &["tll"]),
    (&["timing.ttl=5 seconds"], &["ttl"]),
    (&["timing.ttl=15"], &["timing.ttl=15 has no unit", "write 15s"]),
    (&["timing.stopGrace=0"], &["timing.stopGrace=0 has no unit", "write 0s"]),
    (&["failback=after 200h"], &["failback=after 200h must wait for 1s to 168h", "after 10m"]),
    (&["readiness=always"], &["readiness"]),
    (&["bundledVoters.replicas=4"], &["replicas"]),
    (&["image.digest=latest"], &["digest"]),
    (
        &["image.repository=registry:5000/quorate:0.1.0"],
        &["registry:5000/quorate:0.1.0", "put that into tag or digest"],
    ),
    (
        &[WORK, "work.image.repository=orders:v1"],
        &["the repository orders:v1", "put that into tag or digest"],
    ),
    (
        &["global.imageRegistry=https://mirror:5000"],
        &["global.imageRegistry=https://mirror:5000 is a URL", "write mirror:5000"],
    ),
    (
        &["elections={a,b}", "gates.podLabel.enabled=true"],
        &["gates.podLabel is for the one Pod", "disable it"],
    ),
    (&["elections={a,b}", "gates.endpointSlice.enabled=true"], &["gates.endpointSlice is for the one Pod"]),
    (
        &["elections={a,b}", "gates.podDeletionCost.enabled=true"],
        &["gates.podDeletionCost is for the one Pod"],
    ),
    (&["elections={a,b}", "gates.leaseMirror.enabled=true"], &["would flood the API server", "disable it"]),
    (&["elections={a,b}", "readiness=leader"], &["readiness=leader is for one", "set readiness=candidate"]),
    (&["elections={a,b}", "watchdog=kill"], &["watchdog=kill would end", "leave it empty"]),
    (
        &["elections={a,b}", WORK, "work.options[0]=--acquire-timeout=0"],
        &["work.options has --acquire-timeout=0", "remove it"],
    ),
    (&["mode=sidecar"], &["mode"]),
    (&["mode=exec"], &["mode=exec", "work.image.repository"]),
    (&["mode=exec", "work.image.repository=orders"], &["neither a tag nor a digest"]),
    (
        &["mode=exec", "work.image.repository=orders", "work.image.tag=v1"],
        &["work.command", "whole command line"],
    ),
    (&[WORK, "work.options[0]=--"], &["work.options has --", "work.command"]),
    (
        &[WORK, "work.ports[0].name=http", "work.ports[0].containerPort=8080"],
        &["a port called http", "call it web"],
    ),
    (
        &[WORK, "work.ports[0].name=web", "work.ports[0].containerPort=9797"],
        &["both have port 9797", "set service.port"],
    ),
    (&[WORK, "extraArgs[0]=--on-exit=exit"], &["extraArgs", "work.options"]),
    (&["work.command[0]=orders"], &["mode=standalone", "set mode=exec"]),
    (&["work.statusFile=true"], &["mode=standalone", "set mode=exec"]),
    (&["podMonitor.enabled=true", "serviceMonitor.enabled=true"], &["scraped twice", "enable one"]),
    (&["gates.podLabl.enabled=true"], &["podLabl"]),
    (&["gates.podLabel.key=a b"], &["key"]),
    (
        &["prometheusRule.enabled=true", "prometheusRule.alerts.NoLeadr.enabled=false"],
        &["NoLeadr", "NoLeader"],
    ),
    (
        &["readiness=leader", "podDisruptionBudget.enabled=true"],
        &["podDisruptionBudget.enabled", "drain", "auto"],
    ),
    (&["terminationGracePeriodSeconds=10"], &["terminationGracePeriodSeconds=10", "35", "drainTimeout"]),
    (&["auth.existingSecret=x"], &["auth.existingSecret", "bundledVoters.existingSecret"]),
    (&["voters[0].name=a", "voters[0].url=redis://a"], &["voters and bundledVoters.enabled", "your own"]),
];

/// The same for voters of one's own.
const WITH_OWN_VOTERS: &[(&[&str], &[&str])] = &[
    (&[], &["no voters", "bundledVoters.enabled=true"]),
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
    (&["voters[0].name=a", "voters[0].url=http://a", "allowSingleVoter=true"], &["url"]),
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
fn bad_values_get_a_sentence() {
    let with_bundled = WITH_BUNDLED_VOTERS.iter().map(|case| (&IN_THE_BOX[..], case));
    for (first, (values, words)) in with_bundled.chain(WITH_OWN_VOTERS.iter().map(|case| (&[][..], case))) {
        let more = values.iter().flat_map(|value| ["--set", value]);
        let arguments: Vec<_> = first.iter().copied().chain(more).collect();
        for helm in HELMS {
            let Err(told) = template(helm, &chart(), &arguments) else { panic!("{helm} took {values:?}") };
            for word in *words {
                assert!(told.contains(word), "{helm} {values:?} lacks {word:?}: {told}");
            }
            assert!(!told.contains("sesame"), "{told}");
        }
    }
}
