//! `quorate injector`: a mutating webhook that adds a candidate to each pod with the label
//! `quorate.dev/inject: enabled`.
//!
//! Promise: every admitted pod has a candidate, in the election that `quorate inject` would give its
//! workload. In doubt the injector refuses the pod, because a pod without a candidate would be a second
//! worker.
//!
//! [`quorate_inject::Pod`] changes the pod. This crate fetches the inputs for that change, and talks to the
//! API server. Replicas share nothing but their certificate.

mod annotations;
mod api;
mod certificate;
mod images;
mod load;
mod metrics;
mod namespace;
mod recent;
mod review;
mod routes;
mod survey;
mod trust;

use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use quorate_inject::Settings;
use quorate_registry::CachedRegistries;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

pub use annotations::flag_names;
pub use certificate::{CertificateSettings, SelfSigning};
pub use images::{PullSecrets, REGISTRY_TIMEOUT};

use api::ApiServer;
use certificate::CertificateManager;
use images::ImageReader;
use metrics::Metrics;
use namespace::Namespace;
use review::Reviewer;

/// Parses the flags from a pod's annotations into settings, as `quorate inject` does. The error gives cause
/// and remedy.
pub type SettingsParser = Box<dyn Fn(Vec<String>) -> Result<Settings, String> + Send + Sync>;

/// The configuration of the webhook server, which [`Self::serve`] runs.
pub struct Injector {
    /// The namespaces to serve. Pods of all other namespaces are refused.
    pub namespaces: Vec<String>,
    /// The service accounts that may label pods, each as `NAMESPACE/NAME`.
    pub traffic_accounts: Vec<String>,
    /// The Helm release's `trustServers`, if it is known.
    pub trust_servers: Option<String>,
    /// Combines the Helm release's flags with a pod's flags, and parses them.
    pub parse_settings: SettingsParser,
    /// The registry client. `None` if registry lookups are disabled.
    pub registries: Option<CachedRegistries>,
    /// The Secrets that the injector may read to log in to a registry.
    pub pull_secrets: PullSecrets,
    /// Where the injector's TLS certificate is stored.
    pub certificate: CertificateSettings,
    /// How long the injector keeps serving after `stop`, because API servers learn of a terminating pod with
    /// a delay.
    pub shutdown_delay: Duration,
}

impl Injector {
    /// Serves admission reviews until `shutdown_delay` after `stop` has completed.
    ///
    /// # Errors
    ///
    /// There are no credentials for an API server, or the listener cannot be used.
    pub async fn serve(self, listener: TcpListener, stop: impl Future<Output = ()>) -> anyhow::Result<()> {
        let api = ApiServer::connect().await?;
        let certificates = CertificateManager::new(api.clone(), self.certificate);
        let tls = TlsAcceptor::from(Arc::new(certificates.server_config()?));

        let metrics = Metrics::new()?;
        let namespaces: Arc<[Namespace]> =
            self.namespaces.into_iter().map(|name| Namespace::new(name, api.clone())).collect();
        let router = routes::router(Reviewer {
            namespaces: Arc::clone(&namespaces),
            traffic_accounts: self.traffic_accounts,
            trust_servers: self.trust_servers,
            parse_settings: self.parse_settings,
            images: ImageReader { api, registries: self.registries, pull_secrets: self.pull_secrets },
            metrics: metrics.clone(),
        });

        let closing = CancellationToken::new();
        let close_after_stop = async {
            tokio::select! {
                () = stop => {}
                _ = async { tokio::join!(certificates.run(), survey::run(&namespaces, &metrics)) } => {}
            }
            tracing::info!(delay = ?self.shutdown_delay, "stopping");
            tokio::time::sleep(self.shutdown_delay).await;
            closing.cancel();
            Ok(())
        };

        let serving = quorate_http::server::serve_with_handshake(listener, router, closing.clone(), |tcp| {
            tls.accept(tcp)
        });
        tokio::try_join!(serving, close_after_stop).context("cannot accept connections")?;
        Ok(())
    }
}
