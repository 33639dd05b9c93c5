//! Asks registries for the commands of images, with the user's logins, and adds the remedy to each failure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::{StreamExt, stream};
use quorate_registry::{Credentials, Error, ImageConfig};

use super::InjectArguments;
use crate::cli::block_on;

/// The timeout per image: enough for a token, ten platforms and a credential helper over a slow link.
const TIMEOUT: Duration = Duration::from_secs(20);
/// How many images are read concurrently. Enough that a large chart waits only once for a registry that is
/// down.
const MAX_PARALLEL_IMAGES: usize = 16;

pub(super) fn read(
    images: BTreeSet<String>,
    arguments: &InjectArguments,
) -> anyhow::Result<BTreeMap<String, Result<ImageConfig, String>>> {
    if images.is_empty() {
        return Ok(BTreeMap::new());
    }
    let Some(registries) = arguments.registries(TIMEOUT)? else { return Ok(BTreeMap::new()) };
    let credentials = Credentials::from_docker_files();
    let read = async |image: String| {
        let config = registries.read(&image, &credentials).await.map_err(|error| error_with_remedy(&error));
        (image, config)
    };
    block_on(stream::iter(images).map(read).buffer_unordered(MAX_PARALLEL_IMAGES).collect())
}

fn error_with_remedy(error: &Error) -> String {
    let remedy = match error {
        Error::NoLogin(_) | Error::Denied => "Check the name and run `docker login`, or give".to_owned(),
        Error::NoTls(host) => format!("Give --insecure-registry {host}, or"),
        Error::Certificate { .. } => {
            "Give the registry's CA certificate as --registry-ca FILE, or".to_owned()
        }
        Error::Name | Error::NotFound => "Correct the name or push the image, or give".to_owned(),
        Error::PlatformsDiffer(..) => "Name the image by the digest of one platform, or give".to_owned(),
        Error::NotAllowed(host) => format!("Give --allowed-registry {host}, or"),
        _ if error.is_outage() => "Try again, name a --registry-mirror, or give".to_owned(),
        _ => "Give".to_owned(),
    };
    format!(
        "{error}. {remedy} the image's command as --command 'PROGRAM ARGUMENT…', without the container's args"
    )
}
