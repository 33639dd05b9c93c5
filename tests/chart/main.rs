//! The chart: what it renders and what it refuses, with Helm 3 and 4; its alerts and dashboard against
//! promtool and the real `/metrics`; the configuration it makes against the real binary; its voters' scripts
//! against real servers.
#![cfg(feature = "cli")]
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

mod agent;
mod alerts;
mod alerts_causes;
mod alerts_churn;
mod alerts_end_to_end;
mod commands;
mod configuration;
mod conventional_values;
mod dashboard;
mod defaults;
mod documents;
mod drift;
mod election_names;
mod examples;
mod grace;
mod harness;
mod helper_names;
mod hosts;
mod injected;
mod injected_keys;
mod injector;
mod invalid_values;
mod leader_discovery;
mod leader_service;
mod leftovers;
mod manual;
mod monitoring;
mod namespaces;
mod network_policy;
mod object_names;
mod only_voter;
mod overrides;
mod platforms;
mod pod_names;
mod printed_commands;
mod python_worker;
mod rendered;
mod reused_values;
mod secrets;
mod security;
mod siblings;
mod sidecar;
mod sidecar_health;
mod signals;
mod situations;
mod standbys;
mod timing;
mod tuning;
mod upgrade_slips;
mod upgrades;
mod urls;
mod variables;
mod voter_change;
mod voters;
mod witnesses;
mod work;
mod work_release;
mod wrapped;
