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
mod sources;
mod tls;
mod transport;

use std::path::PathBuf;
use std::time::Duration;

use quorate_host::clock;
pub use quorate_inject::ImageConfig;

pub use cache::CachedRegistries;
pub use credentials::Credentials;
pub use error::Error;
use image::Resolved;
use reference::Reference;
use repository::Repository;
pub use sources::Mirror;
use sources::Sources;
use transport::Transport;

/// How registries are reached.
#[derive(Clone, Debug)]
pub struct RegistrySettings {
    /// Those that are asked by plain HTTP, as `HOST:PORT`, or as `HOST` for all its ports. A registry on this host
    /// needs no entry.
    pub insecure: Vec<String>,
    /// They are asked in this order, before the registry that an image names.
    pub mirrors: Vec<Mirror>,
    /// The only registries that may be asked, as `HOST[:PORT]` with `*` for any part of a name. Empty: all.
    pub allowed: Vec<String>,
    /// Certificate authorities in PEM, in addition to those of the system.
    pub ca_file: Option<PathBuf>,
    /// For all requests about one image together.
    pub timeout: Duration,
}

/// A client of all registries.
#[derive(Debug)]
pub struct Registries {
    transport: Transport,
    sources: Sources,
    timeout: Duration,
}

impl Registries {
    /// Reads the certificate authorities, and connects to nothing.
    ///
    /// # Errors
    ///
    /// The file of authorities is unusable.
    pub fn new(settings: RegistrySettings) -> Result<Self, Error> {
        let RegistrySettings { insecure, mirrors, allowed, ca_file, timeout } = settings;
        Ok(Self {
            transport: Transport::new(insecure, ca_file.as_deref())?,
            sources: Sources { mirrors, allowed },
            timeout,
        })
    }

    /// What all Linux platforms of `image` run. The image is named as in a container.
    ///
    /// # Errors
    ///
    /// The registry cannot be asked or refuses, or the platforms differ.
    pub async fn read(&self, image: &str, credentials: &Credentials) -> Result<ImageConfig, Error> {
        Ok(self.resolve(&image.parse()?, credentials, None).await?.config)
    }

    /// As containerd, it goes on to the next host after any failure, and reports the first one other than "not found".
    async fn resolve(
        &self,
        image: &Reference,
        credentials: &Credentials,
        known: Option<&Resolved>,
    ) -> Result<Resolved, Error> {
        let sources = self.sources.of(image)?;
        let begun = clock::now().at;
        let mut failure = Error::NotFound;
        for (index, source) in sources.iter().enumerate() {
            // One that hangs leaves time for the others.
            let left = u32::try_from(sources.len() - index).unwrap_or(u32::MAX);
            let timeout = self.timeout.saturating_sub(clock::now().at.observer_elapsed(begun)) / left;
            match self.resolve_at(source, credentials, known, timeout).await {
                Ok(resolved) => return Ok(resolved),
                // What is known stays valid if any host has said nothing.
                Err(error) if failure == Error::NotFound || known.is_some() && error.is_outage() => {
                    failure = error;
                }
                Err(_) => {}
            }
        }
        if failure == Error::NotFound && !sources.contains(image) {
            return Err(Error::NotAllowed(image.registry().to_owned()));
        }
        Err(failure)
    }

    async fn resolve_at(
        &self,
        image: &Reference,
        credentials: &Credentials,
        known: Option<&Resolved>,
        timeout: Duration,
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
        tokio::time::timeout(timeout, read).await.unwrap_or(Err(Error::Timeout(self.timeout)))
    }
}
