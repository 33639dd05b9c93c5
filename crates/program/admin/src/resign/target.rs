//! Selects the candidate that should resign, by an explicit address or by this host's configuration.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use hyper::header::HeaderValue;
use quorate_config::{
    Environment, Flags, Http, LIST_SEPARATOR, LocalCandidateConfig, election_names, keys,
    load_local_candidate,
};
use quorate_host::files;
use quorate_http::candidate_discovery::connectable_address;

use super::candidate_client::CandidateClient;
use super::error::TargetError;

/// The conditions that a candidate must match. An empty field matches any candidate.
pub(super) struct CandidateFilter {
    /// The candidate must take part in at least one of these elections.
    pub(super) elections: BTreeSet<String>,
    pub(super) identity: Option<String>,
}

/// The candidate to ask, and the bearer token to send.
pub struct ResignTarget {
    /// The candidate at the expected address.
    pub(super) client: CandidateClient,
    pub(super) criteria: CandidateFilter,
    /// The elections that the command line names.
    pub(super) named_elections: BTreeSet<String>,
    /// No port is configured, so the candidate may have fallen back from the default port to a free port.
    pub(super) may_use_fallback_port: bool,
}

/// All candidates of this host.
pub struct Host {
    /// The candidate at the configured address. Only this candidate gets the bearer token.
    pub(super) configured: Option<CandidateClient>,
}

impl Host {
    /// Reads this host's configuration. `token_file` overrides the configured token file.
    ///
    /// # Errors
    ///
    /// If the configuration or the token is invalid.
    pub fn new(config_file: Option<PathBuf>, token_file: Option<&Path>) -> Result<Self, TargetError> {
        match ResignTarget::local(config_file, &[], token_file) {
            Ok(target) => Ok(target.host()),
            Err(TargetError::UnknownPort) => Ok(Self { configured: None }),
            Err(error) => Err(error),
        }
    }
}

impl ResignTarget {
    /// Widens a [local](Self::local) target to all candidates of this host.
    #[must_use]
    pub fn host(&self) -> Host {
        Host { configured: Some(self.client.clone()) }
    }

    /// Whether the command line or the configuration gives the candidate's port.
    #[must_use]
    pub fn has_port(&self) -> bool {
        !self.may_use_fallback_port
    }

    /// The candidate at `HOST:PORT`, which must take part in these elections. Reads no configuration.
    ///
    /// # Errors
    ///
    /// If a name or the token is invalid.
    pub fn at(address: String, elections: &[String], token_file: Option<&Path>) -> Result<Self, TargetError> {
        let named_elections = named_elections(elections)?;
        let client = CandidateClient::new(address, token_file.map(bearer).transpose()?);
        let criteria = CandidateFilter { elections: named_elections.clone(), identity: None };
        Ok(Self { client, criteria, named_elections, may_use_fallback_port: false })
    }

    /// The candidate of this host, as the configuration file and the environment describe it. `elections` and
    /// `token_file` override the configuration.
    ///
    /// # Errors
    ///
    /// If a name, the configuration or the token is invalid, or the port is not known.
    pub fn local(
        config_file: Option<PathBuf>,
        elections: &[String],
        token_file: Option<&Path>,
    ) -> Result<Self, TargetError> {
        let named_elections = named_elections(elections)?;
        let given = (!elections.is_empty()).then(|| elections.join(LIST_SEPARATOR));
        let values = keys::find("election").zip(given).into_iter().collect();
        let flags = Flags { file: config_file, values, ..Flags::default() };
        let LocalCandidateConfig { http, elections, identity } =
            load_local_candidate(&flags, &Environment::for_this_process())?;
        let address = local_candidate_address(&http).ok_or(TargetError::UnknownPort)?;
        let bearer = token_file.or(http.resign_token_file.as_deref()).map(bearer).transpose()?;
        let criteria = CandidateFilter { elections, identity };
        Ok(Self {
            client: CandidateClient::new(address, bearer),
            criteria,
            named_elections,
            may_use_fallback_port: !http.is_listen_given,
        })
    }
}

/// Expands name patterns to election names.
fn named_elections(patterns: &[String]) -> Result<BTreeSet<String>, TargetError> {
    if patterns.is_empty() {
        return Ok(BTreeSet::new());
    }
    election_names(patterns.iter().map(String::as_str))
        .map_err(|invalid| TargetError::Election(invalid.to_string()))
}

/// Builds the `Authorization` header from the token in `file`.
fn bearer(file: &Path) -> Result<HeaderValue, TargetError> {
    let token =
        files::read_token(file).map_err(|source| TargetError::TokenFile { file: file.to_owned(), source })?;
    let header = HeaderValue::from_str(&format!("Bearer {token}"));
    let mut header = header.map_err(|_| TargetError::InvalidToken(file.to_owned()))?;
    header.set_sensitive(true);
    Ok(header)
}

/// Where the configured candidate of this host can be reached; `None` if the kernel chooses its port.
fn local_candidate_address(http: &Http) -> Option<String> {
    (http.listen.port() != 0).then(|| connectable_address(http.listen).to_string())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn wildcard_listen_address_maps_to_loopback() {
        let own = |listen: &str| {
            let listen = listen.parse().unwrap();
            local_candidate_address(&Http {
                listen,
                is_listen_given: true,
                resign_token_file: None,
                socket: None,
            })
        };
        assert_eq!(own("[::]:9797").as_deref(), Some("127.0.0.1:9797"));
        assert_eq!(own("0.0.0.0:80").as_deref(), Some("127.0.0.1:80"));
        assert_eq!(own("[fe80::1]:80").as_deref(), Some("[fe80::1]:80"));
        assert_eq!(own("10.1.2.3:80").as_deref(), Some("10.1.2.3:80"));
        assert_eq!(own("[::]:0"), None);
    }
}
