//! The flags that say how registries are reached.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use quorate_registry::{Mirror, RegistrySettings};

#[derive(Clone, Debug, Args)]
pub(super) struct RegistryFlags {
    /// Ask this registry by plain HTTP, which shows its login to the network. May be repeated
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',', value_parser = parse_host)]
    insecure_registry: Vec<String>,
    /// Ask this mirror before the registry, as containerd does; * stands for any registry. May be repeated
    #[arg(long, value_name = "REGISTRY=HOST[/PATH]", value_parser = str::parse::<Mirror>)]
    registry_mirror: Vec<Mirror>,
    /// Contact only this registry and the mirrors; * stands for a part of the host's name. May be repeated
    /// [default: all]
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',', value_parser = parse_host_pattern)]
    allowed_registry: Vec<String>,
    /// Certificate authorities of registries in PEM, in addition to those of the system
    #[arg(long, value_name = "FILE")]
    registry_ca: Option<PathBuf>,
}

impl RegistryFlags {
    /// Converts the flags to registry settings. `timeout` covers all requests for one image.
    pub(super) fn settings(&self, timeout: Duration) -> RegistrySettings {
        RegistrySettings {
            insecure: self.insecure_registry.clone(),
            mirrors: self.registry_mirror.clone(),
            allowed: self.allowed_registry.clone(),
            ca_file: self.registry_ca.clone(),
            timeout,
        }
    }
}

fn parse_host_pattern(text: &str) -> Result<String, String> {
    let pattern = text.trim().to_lowercase();
    let pattern = pattern.trim_start_matches("https://").trim_start_matches("http://").trim_end_matches('/');
    parse_host(&pattern.replace('*', "a")).map(|_| pattern.to_owned())
}

fn parse_host(text: &str) -> Result<String, String> {
    let text = text.trim().to_lowercase();
    let address = text.trim_prefix("http://").trim_end_matches('/');
    let (host, port) = address.split_once(':').unwrap_or((address, "80"));
    let is_host =
        !host.is_empty() && host.chars().all(|one| one.is_ascii_alphanumeric() || "-_.".contains(one));
    (is_host && port.parse::<u16>().is_ok()).then(|| address.to_owned()).ok_or_else(|| {
        "write it as in the name of an image, without a path: registry.example.internal:5000".into()
    })
}
