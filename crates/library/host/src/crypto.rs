//! The cryptography of all TLS connections.

use rustls::crypto::CryptoProvider;

/// The algorithms of `ring`.
#[must_use]
#[expect(
    deprecated,
    reason = "the post-quantum alternative, aws-lc, is a large C library that users would compile"
)]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}
