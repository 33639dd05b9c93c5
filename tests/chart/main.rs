//! The chart: what it renders and what it refuses, with Helm 3 and 4.
//!
//! | topic | what it has |
//! |---|---|
//! | `values` | defaults, values that are refused, and what the others do |
//! | `manifests` | what a release renders; its configuration against the real binary |
//! | `exec_mode` | the chart runs the work: its image, probes, hooks, signals and time to stop |
//! | `library` | the library chart, for a sidecar or an agent; the names of helpers |
//! | `injection` | what a release gives to `quorate inject`, the injector and other namespaces |
//! | `voters` | the bundled voters' scripts against real servers, other voters, and a change of voters |
//! | `upgrades` | which upgrades are refused, and what the others keep and remove |
//! | `alerts` | alerts and the dashboard, against promtool, a real Prometheus and the real `/metrics` |
//! | `documents` | the manual, the examples, printed commands and the package |
//! | `harness` | Helm and its output, for all topics |
#![cfg(feature = "cli")]
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test ends where a value is not what it must be")]

mod harness;

mod values {
    mod conventional_values;
    mod defaults;
    mod election_names;
    mod invalid_values;
    mod object_names;
    mod pod_names;
    mod security;
    mod timing;
    mod tuning;
    mod urls;
}

mod manifests {
    mod commands;
    pub mod configuration;
    mod leader_discovery;
    mod leader_service;
    pub mod platforms;
    mod rendered;
    mod siblings;
    mod variables;
}

mod exec_mode {
    mod grace;
    mod network_policy;
    mod signals;
    mod work;
    pub mod work_release;
    mod wrapped;
}

mod library {
    mod agent;
    mod helper_names;
    pub mod sidecar;
    mod sidecar_health;
}

mod injection {
    mod drift;
    pub mod injected;
    mod injected_keys;
    mod injector;
    mod namespaces;
    mod secrets;
    mod workload_policy;
}

mod voters {
    mod bundled;
    mod only_voter;
    mod voter_change;
    mod witnesses;
}

mod upgrades {
    pub mod guard;
    mod leftovers;
    pub mod overrides;
    pub mod reused_values;
    mod slips;
}

mod alerts {
    mod causes;
    mod churn;
    mod dashboard;
    mod end_to_end;
    mod hosts;
    mod monitoring;
    pub mod rules;
    mod situations;
    mod standbys;
}

mod documents {
    pub mod examples;
    mod manual;
    mod package;
    mod printed_commands;
    mod python_worker;
}
