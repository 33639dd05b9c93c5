//! Says why one end of a TLS handshake refused the other, and what to do.
//!
//! `redis-cli` checks no names, and OpenSSL reads more kinds of certificates than webpki. So "it works with
//! redis-cli" is common, and the remedies name the commands that repair such a certificate.

use quorate_host::pinned::is_webpki_error;
use rustls::{AlertDescription, CertificateError, Error};

use super::{VoterError, VoterErrorKind};

/// The advice on how to reissue a certificate for the same key, as X.509 version 3 with a `subjectAltName`.
macro_rules! sign_again {
    () => {
        "sign it again with the name in the voter's url: `echo subjectAltName=DNS:NAME >ext; openssl req -new -key server.key \
         -subj /CN=NAME | openssl x509 -req -CA ca.crt -CAkey ca.key -days 365 -extfile ext -out new.crt` (IP:ADDRESS for an \
         address; if it signs itself, `-signkey server.key` in place of -CA and -CAkey)"
    };
}

/// Converts a TLS error, and adds the cause and the remedy if they are known.
pub(crate) fn refused(error: &Error) -> VoterError {
    let refusal = VoterError::with(VoterErrorKind::Tls, error.to_string());
    match advice(error) {
        Some((cause, remedy)) => refusal.with_problem(cause).with_remedy(remedy),
        None => refusal,
    }
}

/// The cause and the remedy for a TLS error; `None` if there is no advice beyond the error's own text.
fn advice(error: &Error) -> Option<(&'static str, &'static str)> {
    Some(match error {
        _ if is_webpki_error(error, "UnsupportedCertVersion") => {
            ("the server's certificate is X.509 version 1, which has no subjectAltName", sign_again!())
        }
        _ if is_webpki_error(error, "CaUsedAsEndEntity") => (
            "the server shows the certificate of an authority (CA:TRUE) as its own",
            "add the server's certificate itself to tls.caFile, or make one for the server with CA:FALSE: `openssl req -x509 … \
             -addext basicConstraints=CA:FALSE`",
        ),
        _ if is_webpki_error(error, "UnsupportedCriticalExtension") => (
            "the server's certificate has a critical extension that is unknown",
            "issue it without that extension, or without marking it as critical",
        ),
        Error::InvalidCertificate(error) => return advice_for_certificate(error),
        Error::AlertReceived(alert) => return advice_for_alert(*alert),
        Error::InconsistentKeys(_) => (
            "tls.keyFile is not the key of the certificate in tls.certFile",
            "give the two that belong together; your own certificate comes first in its file",
        ),
        _ => return None,
    })
}

fn advice_for_certificate(error: &CertificateError) -> Option<(&'static str, &'static str)> {
    use CertificateError as Is;

    Some(match error {
        Is::UnknownIssuer => (
            "the server's certificate is signed by no trusted authority",
            "set tls.caFile (--ca-file) to the CA's certificate, or to the server's own certificate. Add any \
             intermediate certificate that the server does not send",
        ),
        Is::BadSignature => (
            "the server's certificate is signed by another authority of the same name",
            "the authority was probably recreated: put its current certificate into tls.caFile",
        ),
        Is::NotValidForNameContext { presented, .. } if presented.is_empty() => (
            "the server's certificate has no subjectAltName, and its common name does not count",
            concat!("name the server's certificate itself in tls.caFile; or ", sign_again!()),
        ),
        Is::NotValidForNameContext { .. } => (
            "the server's certificate is for another name",
            "use a name of the certificate in the voter's url, or give it as tls.serverName",
        ),
        Is::Expired | Is::ExpiredContext { .. } | Is::NotValidYet | Is::NotValidYetContext { .. } => (
            "the server's certificate is not valid at this time",
            "renew the server's certificate, or correct the clock of this host",
        ),
        Is::InvalidPurpose | Is::InvalidPurposeContext { .. } => (
            "the server shows a certificate that is not for servers",
            "give the server one with extendedKeyUsage=serverAuth",
        ),
        Is::UnsupportedSignatureAlgorithmContext { .. }
        | Is::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => (
            "the server's certificate is signed in a way that is not supported, such as SHA-1 or P-521",
            "name the server's certificate itself in tls.caFile; or sign it with SHA-256 and a key of RSA, P-256, P-384 or Ed25519",
        ),
        _ => return None,
    })
}

fn advice_for_alert(alert: AlertDescription) -> Option<(&'static str, &'static str)> {
    use AlertDescription as Is;

    Some(match alert {
        Is::CertificateRequired | Is::BadCertificate | Is::UnknownCA | Is::CertificateUnknown => (
            "the server wants a client certificate that it trusts",
            "give tls.certFile and tls.keyFile, signed by an authority in the server's tls-ca-cert-file; or set \
             tls-auth-clients to no on the server",
        ),
        Is::UnsupportedCertificate => (
            "the server refuses the certificate in tls.certFile, which is probably not for clients",
            "give one with extendedKeyUsage=clientAuth",
        ),
        Is::DecryptError => (
            "the server finds a wrong signature on the certificate in tls.certFile, or by tls.keyFile",
            "give a certificate and a key that belong together, signed by the server's current authority",
        ),
        Is::CertificateExpired => ("the certificate in tls.certFile has expired", "renew it"),
        // TLS 1.2 has no alert of its own for a missing client certificate.
        Is::HandshakeFailure | Is::InsufficientSecurity | Is::ProtocolVersion => (
            "the server and Quorate share no kind of key, cipher or version of TLS, or the server wants a client certificate",
            "give the server a key of RSA, P-256, P-384 or Ed25519, and allow TLS 1.3, or 1.2 with ECDHE and GCM; if it has \
             tls-auth-clients, give tls.certFile and tls.keyFile",
        ),
        _ => return None,
    })
}
