//! The ways in which people scrape a service, and the rules that they load for it.

use std::sync::LazyLock;

use serde_json::Value;

use super::service::RunMode;
use super::timeline::{ScrapeJob, Target};
use crate::alerts::hosts;
use crate::alerts::rules::rule_spec;
use crate::harness::{object, objects};
use crate::library::sidecar::ParentChart;

/// The name of the namespace or cluster with a healthy service of the same name.
pub const TWIN: &str = "twin";

/// Where the candidates run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Platform {
    Hosts,
    /// The pods of a chart.
    Release,
    /// Pods from `quorate inject`.
    Injected,
}

/// One difference from a Prometheus that scrapes each candidate once, every 15 s.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variation {
    None,
    TwoJobs,
    ExtraLabels,
    TwinNamespace,
    TwinCluster,
    SlowScrapes,
}

#[derive(Clone, Copy, Debug)]
pub struct Monitoring {
    pub platform: Platform,
    pub variation: Variation,
}

impl Platform {
    pub const ALL: [Self; 3] = [Self::Hosts, Self::Release, Self::Injected];

    /// The rules that watch a run mode. The charts do not offer `exec --limit` for their own pods.
    pub fn rules(self, mode: RunMode) -> Option<&'static Value> {
        const OWN: &str = "--set=election=orders,prometheusRule.injected=true";
        static HOSTS: LazyLock<Value> = LazyLock::new(hosts::rules);
        static INJECTED: LazyLock<Value> = LazyLock::new(|| {
            rule_spec(&[&format!("--set=replicas=0,prometheusRule.injected=auto,namespaces[0]={TWIN}")])
        });
        static SINGLE: LazyLock<Value> = LazyLock::new(|| rule_spec(&[OWN]));
        static SET: LazyLock<Value> =
            LazyLock::new(|| rule_spec(&[OWN, r#"--set-json=elections=["work-{0..1}"]"#]));
        static AGENT: LazyLock<Value> = LazyLock::new(|| {
            let agent = ["--set=quorate.mode=agent,quorate.health.command=,monitoring=true"];
            let sidecar = objects(&ParentChart::new("helm-4").rendered("helm-4", &agent));
            object(&sidecar, "PrometheusRule", "")["spec"].clone()
        });

        match (self, mode) {
            (Self::Hosts, _) => Some(&HOSTS),
            (Self::Injected, _) => Some(&INJECTED),
            (Self::Release, RunMode::Run | RunMode::Exec) => Some(&SINGLE),
            (Self::Release, RunMode::Set) => Some(&SET),
            (Self::Release, RunMode::Agent) => Some(&AGENT),
            (Self::Release, RunMode::Slots) => None,
        }
    }

    /// The rules for hosts do not group by `cluster`.
    pub fn variations(self) -> Vec<Variation> {
        use Variation::{ExtraLabels, SlowScrapes, TwinCluster, TwinNamespace, TwoJobs};
        let mut all = vec![TwoJobs, ExtraLabels, TwinNamespace, SlowScrapes];
        if self != Self::Hosts {
            all.push(TwinCluster);
        }
        all
    }

    /// The labels that identify a target, in each job that scrapes it.
    pub fn target_labels(self, target: &Target) -> String {
        let Target { service, machine, revision, .. } = target;
        let pod = match target.cron_run {
            _ if self == Self::Hosts => format!("{service}-{machine}:9797"),
            Some(run) => format!("{service}-{}-x2k9q", 29_980_000 + run),
            None => format!("{service}-5d4f6b7c{revision:02}-x2k9{machine}"),
        };
        let identity = format!(r#"pod="{pod}",instance="{service}-{machine}:9797""#);

        match self {
            Self::Hosts => format!(r#"{identity},service="{service}""#),
            Self::Release if *service == "orders" => identity,
            Self::Release | Self::Injected => format!(r#"{identity},quorate_dev_release="release""#),
        }
    }
}

impl Monitoring {
    pub fn plain(platform: Platform) -> Self {
        Self { platform, variation: Variation::None }
    }

    pub fn jobs(self) -> Vec<ScrapeJob> {
        let job = |namespace: &str, more: &str| ScrapeJob {
            name: None,
            labels: format!(r#"namespace="{namespace}",{more}"#),
            interval_seconds: 15,
            stays_healthy: false,
        };
        let twin = |job| ScrapeJob { stays_healthy: true, ..job };

        match self.variation {
            Variation::None => vec![job("space", "")],
            Variation::TwoJobs => {
                let second = job("space", r#"app="orders","#);
                vec![
                    job("space", ""),
                    ScrapeJob { name: Some("annotations"), interval_seconds: 45, ..second },
                ]
            }
            Variation::ExtraLabels => {
                vec![job("space", r#"cluster="east",container="work",endpoint="http",team="payments","#)]
            }
            Variation::TwinNamespace => vec![job("space", ""), twin(job(TWIN, ""))],
            Variation::TwinCluster => {
                vec![job("space", r#"cluster="east","#), twin(job("space", &format!(r#"cluster="{TWIN}","#)))]
            }
            Variation::SlowScrapes => vec![ScrapeJob { interval_seconds: 60, ..job("space", "") }],
        }
    }
}
