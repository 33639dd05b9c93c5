//! The chart and real pods on a real Kubernetes, which `KUBECONFIG` names: `make test-cluster`.
//!
//! | topic | what it has |
//! |---|---|
//! | `installation` | first steps, and the commands of the README and the manual |
//! | `workloads` | work under `exec` or next to a sidecar, and sets of elections |
//! | `injection` | `quorate inject`, the injector, and applies that miss them |
//! | `traffic` | how the cluster shows the leader, and whom Services reach |
//! | `releases` | rollouts, drains, upgrades, rollbacks and pipelines |
//! | `voters` | other voters, a moved address, a lost quorum |
//! | `outages` | faults of nodes, of the control plane and of a whole cluster; the churn alert |
//! | `comparisons` | the same workloads with and without Quorate: protections, and `make bench-cluster` |
//! | `test_cluster` | what the other tests rely on in the cluster itself |
//! | `harness` | kubectl, releases, faults and observers, for all topics |
//!
//! Tests that break nodes or the control plane need a cluster of `make cluster-up`, which `CLUSTER` names. On any other
//! cluster they report that they did nothing.
//!
//! The folder `manifests` has the workloads and values that the tests install.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where something is not what it must be")]

mod installation {
    mod commands;
    pub mod documented;
    mod first_steps;
    mod guides;
    mod installed;
    mod readme;
    mod two_releases;
}

mod workloads {
    mod election_sets;
    mod modes;
    pub mod sidecar;
    pub mod work;
}

mod injection {
    mod agent;
    pub mod injected;
    mod injected_guards;
    pub mod injector;
    mod slips;
}

mod traffic {
    mod own_service;
    pub mod publishers;
    mod standbys;
}

mod releases {
    mod example_releases;
    mod example_upgrades;
    mod flux;
    mod liveness;
    mod overrides;
    mod pipeline;
    pub mod rollouts;
    mod upkeep;
}

mod voters {
    mod moved_address;
    mod quorum_loss;
    mod voter_change;
}

mod outages {
    mod churn;
    pub mod faults;
    mod two_clusters;
}

mod comparisons {
    mod compared;
    mod downtime;
}

mod test_cluster {
    mod lifecycle;
    mod nodes;
}

mod harness {
    pub mod billing_chart;
    pub mod example;
    pub mod kubernetes;
    pub mod local_cluster;
    pub mod node_pollers;
    pub mod prometheus;
    pub mod release;
    pub mod server_process;
    pub mod watch;
    pub mod work_log;
}
