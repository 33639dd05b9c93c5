//! Maintains the TLS certificate that the injector serves to API servers.
//!
//! Every replica polls the certificate's Secret. Either another program, such as cert-manager, fills that
//! Secret, or the replicas do ([`rotation`]). In the latter case they also write the webhook's `caBundle`,
//! and serve only a certificate that is in the bundle. Each write is conditional on the `resourceVersion`
//! that was read, so replicas need no leader.

mod rotation;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use arc_swap::ArcSwapOption;
use k8s_openapi::ByteString;
use k8s_openapi::api::admissionregistration::v1::MutatingWebhookConfiguration;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, Patch, PatchParams, ResourceExt};
use quorate_host::clock;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use serde_json::json;

use crate::api::{self, ApiError, ApiServer};
use rotation::Certificates;

/// The time between refreshes of the certificate. Bounds how long the webhook fails after the Secret or the
/// `caBundle` was emptied.
const REFRESH_INTERVAL: Duration = Duration::from_secs(10);
/// The time between refreshes after a failure, and until the webhook's configuration exists.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The key in the Secret under which the self-signed certificates are stored.
const SELF_SIGNED_KEY: &str = "certificates.json";
/// The name under which the API server records who wrote a field.
const FIELD_MANAGER: &str = "quorate-injector";

/// Where the injector's certificate is stored, and whether it is self-signed.
#[derive(Debug)]
pub struct CertificateSettings {
    /// The name of the certificate's Secret, in the injector's namespace.
    pub secret: String,
    /// The settings for self-signed certificates. `None` if another program writes `tls.crt` and `tls.key` to
    /// the Secret.
    pub self_signing: Option<SelfSigning>,
}

/// How the injector makes its own certificates.
#[derive(Debug)]
pub struct SelfSigning {
    /// The name of the `MutatingWebhookConfiguration` whose `caBundle` gets the certificates.
    pub webhook_configuration: String,
    /// The name or address by which API servers call the injector.
    pub host: String,
    /// How long each certificate is valid.
    pub lifetime: Duration,
}

/// The certificate for new connections. Without one, handshakes fail.
#[derive(Debug, Default)]
struct ServedCertificate(ArcSwapOption<CertifiedKey>);

impl ResolvesServerCert for ServedCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.0.load_full()
    }
}

pub(crate) struct CertificateManager {
    secrets: Api<Secret>,
    webhooks: Api<MutatingWebhookConfiguration>,
    settings: CertificateSettings,
    served_certificate: Arc<ServedCertificate>,
}

impl CertificateManager {
    pub(crate) fn new(api: ApiServer, settings: CertificateSettings) -> Self {
        Self {
            secrets: Api::default_namespaced(api.client.clone()),
            webhooks: Api::all(api.client),
            settings,
            served_certificate: Arc::default(),
        }
    }

    pub(crate) fn server_config(&self) -> Result<ServerConfig, rustls::Error> {
        let provider = Arc::new(quorate_host::crypto::provider());
        let builder = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
        Ok(builder.with_no_client_auth().with_cert_resolver(self.served_certificate.clone()))
    }

    /// Refreshes the certificate periodically, and never returns. After a failure the previous certificate
    /// stays in use.
    pub(crate) async fn run(&self) {
        let lifetime = self.settings.self_signing.as_ref().map(|signing| signing.lifetime);
        let interval =
            lifetime.map_or(REFRESH_INTERVAL, rotation::max_refresh_interval).min(REFRESH_INTERVAL);
        let mut last_problem = None;
        loop {
            let problem = self.refresh().await.err().map(|error| format!("{error:#}"));
            if problem.is_some() && problem != last_problem {
                tracing::warn!(problem, "the certificate cannot be refreshed; trying again");
            }
            let is_settled = problem.is_none() && self.served_certificate.0.load().is_some();
            tokio::time::sleep(if is_settled { interval } else { interval.min(RETRY_INTERVAL) }).await;
            last_problem = problem;
        }
    }

    async fn refresh(&self) -> anyhow::Result<()> {
        if let Some(signing) = &self.settings.self_signing {
            return self.refresh_self_signed(signing).await;
        }
        let data = self.read_secret().await?.data.unwrap_or_default();
        let (Some(chain), Some(key)) = (data.get("tls.crt"), data.get("tls.key")) else {
            bail!("the Secret {} lacks tls.crt or tls.key", self.settings.secret);
        };
        self.serve(&chain.0, &key.0)
    }

    async fn refresh_self_signed(&self, signing: &SelfSigning) -> anyhow::Result<()> {
        // Read the webhook before the Secret. A replica with an outdated Secret then also has an outdated
        // `resourceVersion` of the webhook, and cannot overwrite a newer `caBundle`.
        let name = &signing.webhook_configuration;
        let webhook = api::send(self.webhooks.get(name)).await.map_err(|error| anyhow!(error.message))?;

        let secret = self.read_secret().await?;
        let stored = secret.data.as_ref().and_then(|data| data.get(SELF_SIGNED_KEY));
        let mut certificates = Certificates::parse(stored.map_or(&[], |json| &json.0));
        let now = Duration::from_micros(clock::now().wall_us);
        if certificates.renew(&signing.host, signing.lifetime, now)? {
            let data = json!({SELF_SIGNED_KEY: ByteString(serde_json::to_vec(&certificates)?)});
            let patch = json!({"metadata": {"resourceVersion": secret.resource_version()}, "data": data});
            if !was_written_without_conflict(
                api::send(self.secrets.patch(&self.settings.secret, &patch_params(), &Patch::Merge(patch)))
                    .await,
            )? {
                return Ok(());
            }
        }

        if !self.publish_ca_bundle(&webhook, certificates.bundle()).await? {
            return Ok(());
        }
        let current = certificates.current(signing.lifetime, now).context("there is no certificate")?;
        self.serve(current.chain.as_bytes(), current.key.as_bytes())
    }

    /// Writes the bundle to the webhook's `caBundle` if it differs. Returns whether the webhook now trusts
    /// the bundle.
    async fn publish_ca_bundle(
        &self,
        configuration: &MutatingWebhookConfiguration,
        bundle: String,
    ) -> anyhow::Result<bool> {
        let bundle = Some(ByteString(bundle.into_bytes()));
        let webhooks = configuration.webhooks.iter().flatten();
        let outdated = webhooks.filter(|webhook| webhook.client_config.ca_bundle != bundle);
        let changes: Vec<_> = outdated
            .map(|webhook| json!({"name": webhook.name, "clientConfig": {"caBundle": bundle}}))
            .collect();
        if changes.is_empty() {
            return Ok(true);
        }
        let patch =
            json!({"metadata": {"resourceVersion": configuration.resource_version()}, "webhooks": changes});
        let name = configuration.name_any();
        was_written_without_conflict(
            api::send(self.webhooks.patch(&name, &patch_params(), &Patch::Strategic(patch))).await,
        )
    }

    async fn read_secret(&self) -> anyhow::Result<Secret> {
        api::send(self.secrets.get(&self.settings.secret)).await.map_err(|error| anyhow!(error.message))
    }

    /// Uses this certificate chain and key, both in PEM, for new connections.
    fn serve(&self, chain: &[u8], key: &[u8]) -> anyhow::Result<()> {
        // Omit the parser's message, which could quote the private key.
        let unreadable =
            || format!("the Secret {} needs a certificate and its key, in PEM", self.settings.secret);
        let chain: Option<Vec<_>> = CertificateDer::pem_slice_iter(chain).map(Result::ok).collect();
        let chain = chain.with_context(unreadable)?;
        if self
            .served_certificate
            .0
            .load()
            .as_ref()
            .is_some_and(|served_certificate| served_certificate.cert == chain)
        {
            return Ok(());
        }
        let key = PrivateKeyDer::from_pem_slice(key).ok().with_context(unreadable)?;
        let provider = quorate_host::crypto::provider();
        let certified = CertifiedKey::from_der(chain, key, &provider).with_context(unreadable)?;
        self.served_certificate.0.store(Some(Arc::new(certified)));
        tracing::info!(secret = self.settings.secret, "serving a new certificate");
        Ok(())
    }
}

fn patch_params() -> PatchParams {
    PatchParams { field_manager: Some(FIELD_MANAGER.into()), ..PatchParams::default() }
}

/// Whether a conditional write succeeded. `false` means that another replica wrote first; the next refresh
/// reads its result.
fn was_written_without_conflict<T>(response: Result<T, ApiError>) -> anyhow::Result<bool> {
    match response {
        Ok(_) => Ok(true),
        Err(ApiError { code: Some(409), .. }) => Ok(false),
        Err(error) => Err(anyhow!(error.message)),
    }
}
