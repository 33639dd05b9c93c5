//! Publishers on a real API server, which `KUBECONFIG` names: `make test-gates`. No kubelet is needed: pods are
//! objects, and candidates run here with their names.
#![expect(clippy::float_cmp, reason = "what is counted is whole")]
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

mod controller;
mod fenced;
mod injector;
mod namesakes;
mod namespace;
mod outage;
mod publishers;
mod rbac;
mod repair;
mod speed;
mod unready;
