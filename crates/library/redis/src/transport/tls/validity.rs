//! When the certificates of a connection expire.

use std::time::Duration;

use quorate_host::{clock, files};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, RootCertStore};

use crate::settings::TlsSettings;

/// The dates of a certificate, as times since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CertificateValidity {
    /// When the certificate becomes valid.
    pub not_before: Duration,
    /// When the certificate expires.
    pub not_after: Duration,
}

impl CertificateValidity {
    /// Reads a certificate's dates by verifying it at two extreme times, because rustls reveals the dates
    /// only in errors. Returns `None` if rustls cannot parse the certificate.
    fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        let parsed = ParsedCertificate::try_from(certificate).ok()?;
        let violated_at = |time| {
            let time = UnixTime::since_unix_epoch(time);
            match verify_server_cert_signed_by_trust_anchor(&parsed, &RootCertStore::empty(), &[], time, &[])
            {
                Err(Error::InvalidCertificate(
                    CertificateError::NotValidYetContext { not_before: date, .. }
                    | CertificateError::ExpiredContext { not_after: date, .. },
                )) => Some(Duration::from_secs(date.as_secs())),
                _ => None,
            }
        };
        Some(Self {
            not_before: violated_at(Duration::ZERO).unwrap_or_default(),
            not_after: violated_at(Duration::MAX)?,
        })
    }

    /// The certificate that expires next in an accepted chain. Expired certificates are skipped, because the
    /// verification cannot have used them.
    pub(crate) fn of_chain(chain: &[CertificateDer<'_>]) -> Option<Self> {
        let valid = chain.iter().filter_map(Self::of).filter(|one| !one.remaining().is_zero());
        valid.min_by_key(|one| one.not_after)
    }

    /// The certificate that expires next in `tls.certFile`.
    pub(crate) async fn of_client(settings: Option<&TlsSettings>) -> Option<Self> {
        let file = &settings?.identity.as_ref()?.cert_file;
        Self::of_chain(&super::read(file, files::read_certificates).await.ok()?)
    }

    /// The time until the certificate expires, by this host's clock.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.not_after.saturating_sub(Duration::from_micros(clock::now().wall_us))
    }
}
