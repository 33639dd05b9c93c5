//! The flags of `quorate inject` for Quorate's image, and for the manifests that its version can run.

use clap::Args;
use quorate_inject::{Settings, Traffic, Wrapping};

use super::values::{image, name};

/// The tag whose program knows none of [`NEWER_OPTIONS`].
const FORMER_TAG: &str = ":0.1.0";
const NEWER_OPTIONS: [&str; 14] = [
    "--startup-probe",
    "--liveness-probe",
    "--readiness-probe",
    "--other-container-probe",
    "--post-start",
    "--pre-stop",
    "--probe-host",
    "--on-failure",
    "--state-dir",
    "--revision",
    "--workload",
    "--min-ready",
    "--trial-timeout",
    "--unready-timeout",
];

#[derive(Debug, Args)]
pub(super) struct WrappingFlags {
    /// Quorate's image
    #[arg(long, default_value = concat!("quorate:", env!("CARGO_PKG_VERSION")), value_parser = image)]
    pub(super) image: String,
    /// Add this Secret to the pods, to pull Quorate's image. May be repeated
    #[arg(long, value_name = "NAME", value_parser = name)]
    pub(super) image_pull_secret: Vec<String>,
    /// When Quorate's image is pulled [default: Kubernetes chooses by the tag]
    #[arg(long, value_name = "POLICY", value_parser = ["Always", "IfNotPresent", "Never"])]
    pub(super) image_pull_policy: Option<String>,
    /// 0.1: write the manifests of Quorate 0.1.0, without the work's probes and hooks, and without trials [default: 0.2;
    /// 0.1 if the image has the tag 0.1.0]
    #[arg(long, value_name = "VERSION", value_parser = ["0.1", "0.2"])]
    wrapping: Option<String>,
    /// Let the pods of a new revision be Ready without a trial of its work
    #[arg(long)]
    pub(super) no_trials: bool,
}

impl WrappingFlags {
    pub(super) fn wrapping(&self) -> Wrapping {
        if self.former_cause().is_some() { Wrapping::Former } else { Wrapping::Current }
    }

    /// What the user has to know if the manifests are those of version 0.1.0.
    pub(super) fn warning(&self) -> Option<String> {
        Some(format!(
            "warning: because of {}, these are the manifests of Quorate 0.1.0. A broken release can replace all good \
             pods, a crash does not restart the container, and probes and hooks do not keep their meaning \
             (docs/upgrading.md)",
            self.former_cause()?
        ))
    }

    /// Refuses what the program of version 0.1.0 would refuse in every pod.
    pub(super) fn refuse_newer(&self, settings: &Settings) -> Result<(), String> {
        if let Some(cause) = self.former_cause().filter(|_| settings.traffic == Traffic::Leader) {
            return Err(format!(
                "--traffic leader needs Quorate 0.2.0, and does not go with {cause}: give --readiness leader instead"
            ));
        }
        let option = NEWER_OPTIONS.into_iter().find(|option| settings.has_option(option));
        let wrapping = (self.wrapping.as_deref() == Some("0.2")).then_some("--wrapping 0.2");
        match wrapping.or(option).filter(|_| self.has_former_image()) {
            Some(flag) => Err(format!(
                "{flag} needs Quorate 0.2.0, and the image has the tag 0.1.0: give a newer --image"
            )),
            None => Ok(()),
        }
    }

    fn former_cause(&self) -> Option<&'static str> {
        if self.has_former_image() {
            Some("the image's tag 0.1.0")
        } else {
            (self.wrapping.as_deref() == Some("0.1")).then_some("--wrapping 0.1")
        }
    }

    fn has_former_image(&self) -> bool {
        self.image.split('@').next().is_some_and(|name| name.ends_with(FORMER_TAG))
    }
}
