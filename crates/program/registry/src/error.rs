//! The errors of reading an image. The messages have no remedy, because each caller adds its own.

use std::time::Duration;

/// Why an image cannot be read. No variant has a secret, or text from a response's body.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The HTTP client or its TLS configuration cannot be built.
    #[error("{0}")]
    Setup(String),
    /// The image's name cannot be parsed.
    #[error("the name is not of the form [REGISTRY/]REPOSITORY[:TAG][@DIGEST]")]
    Name,
    /// The registry is not on the allowlist, and no mirror has the image.
    #[error("the registry {0} is not among the allowed ones, and no mirror has the image")]
    NotAllowed(String),
    /// The connection could not be established, or it broke.
    #[error("{host} cannot be reached: {cause}")]
    Unreachable {
        /// The unreachable host: the registry, its token service, or the target of a redirect.
        host: String,
        /// The message of the underlying I/O error.
        cause: String,
    },
    /// The timeout for reading the image has expired.
    #[error("the registry did not answer within {0:?}")]
    Timeout(Duration),
    /// The server responded with another protocol than TLS, such as plain HTTP.
    #[error("{0} does not speak TLS")]
    NoTls(String),
    /// The server's certificate failed verification.
    #[error("the certificate of {host} is not accepted: {cause}")]
    Certificate {
        /// The untrusted host: the registry, its token service, or the target of a redirect.
        host: String,
        /// Why the certificate was rejected.
        cause: String,
    },
    /// The registry requires a login, and no login is available. Many registries also respond this way for a
    /// missing image.
    #[error("the registry requires a login or does not have the image, and {0}")]
    NoLogin(String),
    /// The registry has refused every available login.
    #[error("the registry refuses the login, or lacks the image")]
    Denied,
    /// The registry has no such repository, tag or digest.
    #[error("the registry does not have the image")]
    NotFound,
    /// A server responded with an HTTP error status that no other variant covers.
    #[error("{host} answers with the status {status}{}", if *status == 429 { ", too many requests" } else { "" })]
    Status {
        /// The responding host: the registry, its token service, or the target of a redirect.
        host: String,
        /// The HTTP status code.
        status: u16,
    },
    /// A response is too large, is malformed, or points to a forbidden address.
    #[error("the registry {0}")]
    Response(&'static str),
    /// The image has no Linux platform.
    #[error("the image is not for Linux")]
    NotForLinux,
    /// The two named platforms of the image differ in command or stop signal, so no single command fits every
    /// node.
    #[error("the image has a different command or stop signal for {0} than for {1}")]
    PlatformsDiffer(String, String),
}

impl Error {
    /// Whether the registry was unavailable, as opposed to rejecting the image or the login.
    #[must_use]
    pub fn is_outage(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Timeout(_) | Self::NoTls(_) | Self::Certificate { .. } => true,
            Self::Status { status, .. } => matches!(status, 408 | 429 | 500..),
            Self::Setup(_)
            | Self::Name
            | Self::NotAllowed(_)
            | Self::NoLogin(_)
            | Self::Denied
            | Self::NotFound
            | Self::Response(_)
            | Self::NotForLinux
            | Self::PlatformsDiffer(..) => false,
        }
    }
}
