//! The chart: what it renders and what it refuses, with Helm 3 and 4; its alerts and dashboard against promtool and the
//! real `/metrics`; the configuration it makes against the real binary; its voters' scripts against real servers.
#![cfg(feature = "cli")]
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

mod agent;
mod alerts;
mod alerts_churn;
mod asking;
mod configuration;
mod dashboard;
mod documents;
mod examples;
mod familiar;
mod harness;
mod injected;
mod leftovers;
mod manual;
mod monitored;
mod monitoring;
mod named;
mod placed;
mod platforms;
mod python_worker;
mod refused;
mod rendered;
mod security;
mod siblings;
mod sidecar;
mod sidecar_health;
mod timing;
mod tuning;
mod upgrades;
mod urls;
mod voter_change;
mod voters;
mod witnesses;
mod wrapped;
