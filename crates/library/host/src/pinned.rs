//! Trusts the certificates in a file of authorities also if a server presents one of them as its own.
//!
//! Then it does not matter who signed it, or that it is an authority's, as `openssl req -x509` makes them. The dates and
//! the proof that the server has the key are checked as for other certificates, and so is the name if it has any. One
//! without names gains nothing by that: as a trusted authority, its key could sign a certificate for any name.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};

/// A verifier of servers.
#[derive(Debug)]
pub struct Pinned {
    /// Has the trusted certificates among its roots.
    pub webpki: Arc<WebPkiServerVerifier>,
    /// The certificates of the file.
    pub trusted: Vec<CertificateDer<'static>>,
}

/// Whether this is the error of webpki with that name, for which rustls has no variant.
#[must_use]
pub fn is_webpki(error: &Error, name: &str) -> bool {
    matches!(error, Error::InvalidCertificate(CertificateError::Other(cause)) if cause.to_string() == name)
}

/// Whether a certificate was refused for its issuer, or for being one. webpki checks the dates before both.
fn is_about_issuer(error: &Error) -> bool {
    use CertificateError::{
        BadSignature, UnknownIssuer, UnsupportedSignatureAlgorithmContext,
        UnsupportedSignatureAlgorithmForPublicKeyContext,
    };
    is_webpki(error, "CaUsedAsEndEntity")
        || matches!(
            error,
            Error::InvalidCertificate(
                UnknownIssuer
                    | BadSignature
                    | UnsupportedSignatureAlgorithmContext { .. }
                    | UnsupportedSignatureAlgorithmForPublicKeyContext { .. }
            )
        )
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified =
            self.webpki.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now);
        if !self.trusted.contains(end_entity) {
            return verified;
        }
        let named = match verified {
            Err(error) if is_about_issuer(&error) => {
                verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)
            }
            verified => verified.map(drop),
        };
        match named {
            Err(Error::InvalidCertificate(CertificateError::NotValidForNameContext {
                presented, ..
            })) if presented.is_empty() => Ok(ServerCertVerified::assertion()),
            named => named.map(|()| ServerCertVerified::assertion()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.webpki.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.webpki.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.webpki.supported_verify_schemes()
    }
}
