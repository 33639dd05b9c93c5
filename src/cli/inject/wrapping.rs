//! The flags of `quorate inject` for Quorate's image, and for the manifests that its version can run.

use clap::Args;
use quorate_inject::{Mode, Settings, Traffic, Wrapping, field_unknown_to_0_2};

use super::values::{image, name};

/// The options that take a probe or hook. Version 0.1.0 lacks them.
const HANDLER_OPTIONS: [&str; 6] = [
    "--startup-probe",
    "--liveness-probe",
    "--readiness-probe",
    "--other-container-probe",
    "--post-start",
    "--pre-stop",
];
const OTHER_OPTIONS_SINCE_0_2: [&str; 8] = [
    "--probe-host",
    "--on-failure",
    "--state-dir",
    "--revision",
    "--workload",
    "--min-ready",
    "--trial-timeout",
    "--unready-timeout",
];
const OPTIONS_SINCE_0_3: [&str; 5] =
    ["--once", "--trials", "--termination-log", "--children-timeout", "--health-probe"];

const DEFAULT_IMAGE: &str = concat!("quorate:", env!("CARGO_PKG_VERSION"));

#[derive(Clone, Debug, Args)]
pub(super) struct WrappingFlags {
    #[arg(long, help = format!("Quorate's image [default: {DEFAULT_IMAGE}]"), value_parser = image)]
    image: Option<String>,
    /// Add this Secret to the pods, to pull Quorate's image. May be repeated
    #[arg(long, value_name = "NAME", value_parser = name)]
    pub(super) image_pull_secret: Vec<String>,
    /// When Quorate's image is pulled [default: Kubernetes chooses by the tag]
    #[arg(long, value_name = "POLICY", value_parser = ["Always", "IfNotPresent", "Never"])]
    pub(super) image_pull_policy: Option<String>,
    /// 0.1: write the manifests of Quorate 0.1.0, without the work's probes and hooks, and without trials; 0.2: write
    /// only what Quorate 0.2.0 can run; 0.3: write the manifests of 0.3.0 [default: by the image's tag, or else the
    /// manifests of this version]
    #[arg(long, value_name = "VERSION", value_parser = ["0.1", "0.2", "0.3"])]
    wrapping: Option<String>,
    /// Let the pods of a new revision be Ready without a trial of its work
    #[arg(long)]
    pub(super) no_trials: bool,
    #[arg(
        long,
        help = "Run a Job or CronJob in only one of the clusters that start it within 30s, as `quorate exec --once` does"
    )]
    pub(super) once: bool,
}

impl WrappingFlags {
    pub(super) fn image(&self) -> &str {
        self.image.as_deref().unwrap_or(DEFAULT_IMAGE)
    }

    pub(super) fn has_default_image(&self) -> bool {
        self.image() == DEFAULT_IMAGE
    }

    /// Fills unset flags from an earlier injection. The earlier `--wrapping` is reused only together with the
    /// earlier image.
    pub(super) fn reuse(&mut self, earlier: &Settings) {
        if self.image.is_none() && self.wrapping.is_none() {
            self.wrapping = match earlier.wrapping {
                Wrapping::Version01 => Some("0.1".into()),
                Wrapping::Version02 => Some("0.2".into()),
                Wrapping::Version03 => Some("0.3".into()),
                Wrapping::Current => None,
            };
        }
        self.image.get_or_insert_with(|| earlier.image.clone());
        self.image_pull_policy = self.image_pull_policy.take().or_else(|| earlier.pull_policy.clone());
        if self.image_pull_secret.is_empty() {
            self.image_pull_secret.clone_from(&earlier.pull_secrets);
        }
        self.no_trials |= !earlier.allows_trials;
    }

    pub(super) fn wrapping(&self) -> Wrapping {
        if self.cause_of_0_1().is_some() {
            Wrapping::Version01
        } else if self.has_tag("0.2.0") || self.wrapping.as_deref() == Some("0.2") {
            Wrapping::Version02
        } else if self.has_tag("0.3.0") || self.wrapping.as_deref() == Some("0.3") {
            Wrapping::Version03
        } else {
            Wrapping::Current
        }
    }

    /// The warning about missing protections, if the manifests of version 0.1.0 are written.
    pub(super) fn warning(&self) -> Option<String> {
        Some(format!(
            "warning: because of {}, these are the manifests of Quorate 0.1.0. A broken release can replace all good \
             pods, a crash does not restart the container, and probes and hooks do not keep their meaning \
             (docs/upgrading.md)",
            self.cause_of_0_1()?
        ))
    }

    /// Rejects options that the selected earlier version lacks, and that would therefore fail in every pod.
    pub(super) fn refuse_newer(&self, settings: &Settings) -> Result<(), String> {
        if settings.traffic == Traffic::Leader
            && let Some(cause) = self.cause_of_0_1()
        {
            return Err(format!(
                "--traffic leader needs Quorate 0.2.0, and does not go with {cause}: give --readiness leader instead"
            ));
        }
        if let Some(flag) = self.flag_since_0_3(settings) {
            if let Some(tag) = ["0.1.0", "0.2.0"].into_iter().find(|tag| self.has_tag(tag)) {
                return Err(format!(
                    "{flag} needs Quorate 0.3.0, and the image has the tag {tag}: give a newer --image"
                ));
            }
            if settings.wrapping == Wrapping::Version02 {
                return Err(format!(
                    "{flag} needs Quorate 0.3.0, and does not go with --wrapping 0.2: remove one of the two"
                ));
            }
        }
        let option = HANDLER_OPTIONS
            .into_iter()
            .chain(OTHER_OPTIONS_SINCE_0_2)
            .find(|option| settings.has_option(option));
        let wrapping = (self.wrapping.as_deref() == Some("0.2")).then_some("--wrapping 0.2");
        match wrapping.or(option) {
            Some(flag) if self.has_tag("0.1.0") => Err(format!(
                "{flag} needs Quorate 0.2.0, and the image has the tag 0.1.0: give a newer --image"
            )),
            _ => Ok(()),
        }
    }

    /// The first of the given flags that version 0.2.0 lacks.
    fn flag_since_0_3(&self, settings: &Settings) -> Option<String> {
        let wrapping = (self.wrapping.as_deref() == Some("0.3")).then_some("--wrapping 0.3");
        let option = OPTIONS_SINCE_0_3.into_iter().find(|option| settings.has_option(option));
        let has_host = settings.mode == Mode::Sidecar && settings.has_option("--probe-host");
        let option = option.or(has_host.then_some("--probe-host"));
        let restarts = settings.option_values("--on-exit").any(|value| value == "restart");
        let field = HANDLER_OPTIONS.into_iter().find_map(|flag| {
            let unknown = |json| field_unknown_to_0_2(json, flag.ends_with("-probe"));
            Some(format!("{} in {flag}", settings.option_values(flag).find_map(unknown)?))
        });
        wrapping.or(option).or(restarts.then_some("--on-exit restart")).map(str::to_owned).or(field)
    }

    fn cause_of_0_1(&self) -> Option<&'static str> {
        if self.has_tag("0.1.0") {
            Some("the image's tag 0.1.0")
        } else {
            (self.wrapping.as_deref() == Some("0.1")).then_some("--wrapping 0.1")
        }
    }

    fn has_tag(&self, tag: &str) -> bool {
        self.image().split('@').next().is_some_and(|name| name.ends_with(&format!(":{tag}")))
    }
}
