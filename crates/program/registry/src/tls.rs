//! The TLS configuration for registries. The crypto provider and the roots are explicit, so no process-wide
//! default applies.

use std::path::Path;
use std::sync::Arc;

use quorate_host::files;
use quorate_host::pinned::PinnedCertVerifier;
use rustls::client::WebPkiServerVerifier;
use rustls::{ClientConfig, RootCertStore};

use crate::Error;

/// Trusts the authorities in `ca_file` and in the system's store. Quorate's image includes such a store.
pub(crate) fn config(ca_file: Option<&Path>) -> Result<ClientConfig, Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let provider = Arc::new(quorate_host::crypto::provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::Setup(error.to_string()))?;
    let Some(file) = ca_file else { return Ok(builder.with_root_certificates(roots).with_no_client_auth()) };

    let unusable = |why: String| Error::Setup(format!("{} {why}", file.display()));
    let trusted = files::read_certificates(file).map_err(|error| unusable(error.to_string()))?;
    for certificate in &trusted {
        roots
            .add(certificate.clone())
            .map_err(|error| unusable(format!("has an unusable certificate: {error}")))?;
    }
    let webpki = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build();
    let webpki = webpki.map_err(|error| unusable(format!("cannot be used: {error}")))?;
    let verifier = Arc::new(PinnedCertVerifier { webpki, trusted });
    Ok(builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth())
}
