//! The chart and real pods on a real Kubernetes, which `KUBECONFIG` names: `make test-cluster`.
//!
//! Tests that break nodes or the control plane need a cluster of `make cluster-up`, which `CLUSTER` names. On any other
//! cluster they report that they did nothing.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where something is not what it must be")]

mod agent;
mod churn;
mod commands;
mod compared;
mod documented;
mod downtime;
mod election_sets;
mod example;
mod example_releases;
mod example_upgrades;
mod faults;
mod first_steps;
mod flux;
mod injected;
mod injected_guards;
mod injector;
mod installed;
mod kubernetes;
mod lifecycle;
mod local_cluster;
mod modes;
mod moved_address;
mod node_pollers;
mod nodes;
mod overrides;
mod own_service;
mod pipeline;
mod prometheus;
mod publishers;
mod quorum_loss;
mod readme;
mod release;
mod rollouts;
mod server_process;
mod sidecar;
mod standbys;
mod two_clusters;
mod two_releases;
mod upkeep;
mod voter_change;
mod watch;
mod work;
mod work_log;
