//! TLS to a voter. The configured files are read at every connection, the operating system's authorities at
//! most once a minute.
//!
//! If a `caFile` is configured, only its certificates are trusted, and the operating system's store is not
//! read. The provider of cryptography is named here, so nothing depends on a default provider that another
//! crate installed.

mod validity;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use quorate_host::clock;
use quorate_host::files::{self, FileError};
use quorate_host::pinned::PinnedCertVerifier;
use quorate_proto::Moment;
use rustls::client::WebPkiServerVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, Error, InconsistentKeys, RootCertStore};

use crate::error::tls::refused;
use crate::error::{VoterError, VoterErrorKind};
use crate::settings::{TlsIdentity, TlsSettings};

pub use self::validity::CertificateValidity;

/// How long the system's certificate authorities are cached. Reading the system's store takes longer than a
/// request may, and an unreachable voter is dialled repeatedly.
const SYSTEM_ROOTS_TTL: Duration = Duration::from_mins(1);

/// The operating system's authorities, and when they were read.
struct CachedRoots {
    roots: Arc<RootCertStore>,
    since: Moment,
}

/// Reads the files and builds the configuration of a handshake. An error names the file that cannot be read
/// or used.
pub(crate) async fn client_config(settings: &TlsSettings) -> Result<Arc<ClientConfig>, VoterError> {
    let (roots, trusted) = match &settings.ca_file {
        Some(file) => roots_of(file).await?,
        None => (system_roots().await?, Vec::new()),
    };
    let provider = Arc::new(quorate_host::crypto::provider());
    let webpki = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider)).build();
    let webpki = webpki.map_err(|error| tls_error(error.to_string()))?;
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| tls_error(error.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(PinnedCertVerifier { webpki, trusted }));
    let config = match &settings.identity {
        None => builder.with_no_client_auth(),
        Some(identity) => {
            let key = certified_key(identity, &provider).await?;
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key)))
        }
    };
    Ok(Arc::new(config))
}

/// The name that the server's certificate must have. An error if it is neither a DNS name nor an IP address.
pub(crate) fn server_name(settings: &TlsSettings, host: &str) -> Result<ServerName<'static>, VoterError> {
    let name = settings.server_name.as_deref().unwrap_or(host);
    ServerName::try_from(name.to_owned())
        .map_err(|_| tls_error(format!("{name:?} is not a name for a certificate")))
}

/// Converts the I/O error of a failed TLS handshake into an error with a remedy.
pub(crate) fn handshake_error(error: &std::io::Error) -> VoterError {
    let cause = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    cause.map_or_else(|| tls_error(error.to_string()), refused)
}

/// The client's certificate and key.
async fn certified_key(
    identity: &TlsIdentity,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, VoterError> {
    let TlsIdentity { cert_file, key_file } = identity;
    let chain = read(cert_file, files::read_certificates).await?;
    let key = read(key_file, files::read_private_key).await?;
    let key = provider.key_provider.load_private_key(key).map_err(|error| {
        unusable_file_error(key_file, error).with_problem("tls.keyFile has a kind of key that is not supported").with_remedy(
            "use a key of RSA (2048 to 4096 bits), P-256, P-384 or Ed25519. If it spells out its curve, convert it: \
             `openssl ec -in KEY -param_enc named_curve -out NEW`",
        )
    })?;
    let certified = CertifiedKey::new(chain, key);
    match certified.keys_match() {
        Err(error @ Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) => {
            Err(refused(&error).and(&format!("{} and {}", cert_file.display(), key_file.display())))
        }
        // Ignore other errors. The server checks this certificate, and may accept one that webpki cannot
        // read, such as X.509 version 1.
        _ => Ok(certified),
    }
}

/// Reads a `caFile`. Its certificates are trusted both as authorities and as pinned server certificates.
async fn roots_of(file: &Path) -> Result<(Arc<RootCertStore>, Vec<CertificateDer<'static>>), VoterError> {
    let mut roots = RootCertStore::empty();
    let certificates = read(file, files::read_certificates).await?;
    for certificate in &certificates {
        roots.add(certificate.clone()).map_err(|error| unusable_file_error(file, error))?;
    }
    Ok((Arc::new(roots), certificates))
}

async fn system_roots() -> Result<Arc<RootCertStore>, VoterError> {
    // The cache has no mutex: if the program forked while a thread reads, the child would wait for that
    // thread forever.
    static CACHE: ArcSwapOption<CachedRoots> = ArcSwapOption::const_empty();
    let read = tokio::task::spawn_blocking(|| cached_or_read_system_roots(&CACHE, SYSTEM_ROOTS_TTL)).await;
    read.map_err(|error| tls_error(error.to_string()))?
}

/// Returns the system's authorities from the cache, or reads them, which blocks. If the caller times out, the
/// result is still cached for the next caller.
fn cached_or_read_system_roots(
    cache: &ArcSwapOption<CachedRoots>,
    max_age: Duration,
) -> Result<Arc<RootCertStore>, VoterError> {
    let now = clock::now().at;
    if let Some(known) = cache.load().as_ref().filter(|known| now.leader_elapsed(known.since) < max_age) {
        return Ok(Arc::clone(&known.roots));
    }
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        return Err(tls_error(
            "this machine has no certificate authorities; configure tls.caFile".to_owned(),
        ));
    }
    let roots = Arc::new(roots);
    cache.store(Some(Arc::new(CachedRoots { roots: Arc::clone(&roots), since: now })));
    Ok(roots)
}

async fn read<T: Send + 'static>(
    file: &Path,
    reader: fn(&Path) -> Result<T, FileError>,
) -> Result<T, VoterError> {
    crate::settings::file_reader::read(file, reader).await.map_err(tls_error)
}

fn unusable_file_error(file: &Path, why: impl std::fmt::Display) -> VoterError {
    tls_error(format!("{}: {why}", file.display()))
}

fn tls_error(detail: String) -> VoterError {
    VoterError::with(VoterErrorKind::Tls, detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn system_root_certificates_are_cached() {
        let cache = ArcSwapOption::const_empty();
        let read = |max_age| cached_or_read_system_roots(&cache, max_age);
        let (Ok(first), Ok(second)) = (read(SYSTEM_ROOTS_TTL), read(SYSTEM_ROOTS_TTL)) else {
            // Only a machine that has none cannot show it.
            assert!(rustls_native_certs::load_native_certs().certs.is_empty());
            return;
        };
        assert!(Arc::ptr_eq(&first, &second));
        assert!(read(Duration::ZERO).is_ok_and(|later| !Arc::ptr_eq(&first, &later)), "but again in time");
    }
}
