//! Why an image cannot be read. The remedy depends on the caller, which adds it.

use std::time::Duration;

/// Why an image cannot be read. No variant has a secret, or text from a response's body.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The client cannot be made.
    #[error("{0}")]
    Setup(String),
    /// The image's name cannot be parsed.
    #[error("the name is not of the form [REGISTRY/]REPOSITORY[:TAG][@DIGEST]")]
    Name,
    /// The registry is not on the list of those that may be asked.
    #[error("the registry {0} is not among the allowed ones, and no mirror has the image")]
    NotAllowed(String),
    /// There is no connection, or it broke.
    #[error("{host} cannot be reached: {cause}")]
    Unreachable {
        /// The registry, or a host that it names.
        host: String,
        /// As the system words it.
        cause: String,
    },
    /// The time for the image is over.
    #[error("the registry did not answer within {0:?}")]
    Timeout(Duration),
    /// The server speaks something else, such as plain HTTP.
    #[error("{0} does not speak TLS")]
    NoTls(String),
    /// The server is not trusted.
    #[error("the certificate of {host} is not accepted: {cause}")]
    Certificate {
        /// The registry, or a host that it names.
        host: String,
        /// What is wrong with it.
        cause: String,
    },
    /// The registry wants a login, and there was none for it. Many answer so for an image that they lack.
    #[error("the registry wants a login or lacks the image, and {0}")]
    NoLogin(String),
    /// The registry refuses each login that there was for it.
    #[error("the registry refuses the login, or lacks the image")]
    Denied,
    /// The registry has no such repository, tag or digest.
    #[error("the registry does not have the image")]
    NotFound,
    /// Any other status than success.
    #[error("{host} answers with the status {status}{}", if *status == 429 { ", too many requests" } else { "" })]
    Status {
        /// The registry, or a host that it names.
        host: String,
        /// Of HTTP.
        status: u16,
    },
    /// A response is too large, malformed, or leads where no request may go.
    #[error("the registry {0}")]
    Response(&'static str),
    /// The image is only for other systems.
    #[error("the image is not for Linux")]
    NotForLinux,
    /// No one command fits every node.
    #[error("the image has another command or stop signal for {0} than for {1}")]
    PlatformsDiffer(String, String),
}

impl Error {
    /// Whether the registry has said nothing about the image or the login.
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
