//! Reads the command and the stop signal of an image from its registry, by the OCI distribution API.
//!
//! Neither the name of an image nor its registry is trusted. Each read has limits of time and size. A login goes only to
//! its own registry and to the token service that this names. No error repeats a response's body.

mod cache;
mod credentials;
mod docker;
mod error;
mod image;
mod reference;
mod repository;
mod tls;
mod transport;

use std::path::PathBuf;
use std::time::Duration;

pub use quorate_inject::ImageConfig;

pub use cache::CachedRegistries;
pub use credentials::Credentials;
pub use error::Error;
use image::Resolved;
use reference::Reference;
use repository::Repository;
use transport::Transport;

/// How registries are reached.
#[derive(Clone, Debug)]
pub struct RegistrySettings {
    /// Those that are asked by plain HTTP, as `HOST:PORT`, or as `HOST` for all its ports. A registry on this host
    /// needs no entry.
    pub insecure: Vec<String>,
    /// Certificate authorities in PEM, in addition to those of the system.
    pub ca_file: Option<PathBuf>,
    /// For all requests about one image together.
    pub timeout: Duration,
}

/// A client of all registries.
#[derive(Debug)]
pub struct Registries {
    transport: Transport,
    timeout: Duration,
}

impl Registries {
    /// Reads the certificate authorities, and connects to nothing.
    ///
    /// # Errors
    ///
    /// The file of authorities is unusable.
    pub fn new(settings: RegistrySettings) -> Result<Self, Error> {
        let RegistrySettings { insecure, ca_file, timeout } = settings;
        Ok(Self { transport: Transport::new(insecure, ca_file.as_deref())?, timeout })
    }

    /// What all Linux platforms of `image` run. The image is named as in a container.
    ///
    /// # Errors
    ///
    /// The registry cannot be asked or refuses, or the platforms differ.
    pub async fn read(&self, image: &str, credentials: &Credentials) -> Result<ImageConfig, Error> {
        Ok(self.resolve(&image.parse()?, credentials, None).await?.config)
    }

    async fn resolve(
        &self,
        image: &Reference,
        credentials: &Credentials,
        known: Option<&Resolved>,
    ) -> Result<Resolved, Error> {
        let read = async {
            if let Some(known) = known
                && Repository::is_unchanged(&self.transport, image, credentials, &known.hash).await?
            {
                return Ok(known.clone());
            }
            let (repository, manifest) =
                Repository::read_manifest(&self.transport, image, credentials).await?;
            image::resolve(&repository, &manifest, known).await
        };
        tokio::time::timeout(self.timeout, read).await.unwrap_or(Err(Error::Timeout(self.timeout)))
    }
}
