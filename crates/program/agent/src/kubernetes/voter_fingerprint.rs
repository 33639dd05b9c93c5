//! Tells apart elections of one name that use other voters or another key prefix, so that their leaders leave
//! each other's labels alone.
//!
//! Promise: only hosts, ports, socket paths, names of primaries and database numbers enter a digest, and no
//! login or option of a URL. Assumes that candidates of one election spell at least one address alike.

use std::collections::BTreeSet;

use quorate_redis::{Address, Endpoint};
use quorate_steering::Digest;
use serde::{Deserialize, Serialize};

/// Where an election is stored. A leader writes this value as JSON into an annotation next to its label.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct VoterFingerprint {
    key_prefix: String,
    /// The digests of the voters' addresses.
    voters: BTreeSet<Digest>,
}

impl VoterFingerprint {
    /// `voters` must include the former voters, which are all that a pod from before a change knows.
    pub(super) fn new<'a>(
        key_prefix: &str,
        namespace: &str,
        voters: impl IntoIterator<Item = &'a Endpoint>,
    ) -> Self {
        let voters = voters.into_iter().flat_map(|voter| digests(voter, namespace)).collect();
        Self { key_prefix: key_prefix.to_owned(), voters }
    }

    pub(super) fn annotation(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Whether `annotation` proves that a label belongs to a separate election. A missing or unreadable
    /// annotation proves nothing, so that a stale label is still removed.
    pub(super) fn is_foreign(&self, annotation: Option<&str>) -> bool {
        let other = annotation.and_then(|text| serde_json::from_str::<Self>(text).ok());
        other.is_some_and(|other| {
            other.key_prefix != self.key_prefix || other.voters.is_disjoint(&self.voters)
        })
    }
}

/// One digest for each host of the voter's URL, so that a voter is still recognised after one of its
/// Sentinels or cluster nodes was replaced. A Service of the pod's `namespace` counts by its short name, because the
/// chart's spelling depends on `dnsPolicy`.
fn digests(Endpoint { address, database }: &Endpoint, namespace: &str) -> Vec<Digest> {
    let digest = |host: &Address, primary: &str| {
        let server =
            host.server().replace(".svc.cluster.local:", ".svc:").replace(&format!(".{namespace}.svc:"), ":");
        Digest::of(&format!("{server}/{primary}/{database}"))
    };
    match address {
        Address::Group(group) => {
            let primary = group.primary_name.as_deref().unwrap_or_default();
            group.members().map(|member| digest(&member, primary)).collect()
        }
        Address::Tcp { .. } | Address::Tls { .. } | Address::Unix { .. } => vec![digest(address, "")],
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;

    fn fingerprint(url: &str) -> VoterFingerprint {
        VoterFingerprint::new("quorate", "shop", [&Endpoint::parse(url).unwrap().0])
    }

    #[test]
    fn login_and_options_do_not_enter_annotation() {
        for (plain, with_secrets) in [
            ("redis://a", "rediss://user:sesame@A:6379?ssl_ca_certs=/ca.pem"),
            ("redis://a/2", "redis://a?db=2&password=sesame"),
            ("unix:///nowhere/a.sock", "unix://user:sesame@/nowhere/a.sock"),
            ("redis+sentinel://a,b/main", "redis+sentinel://:sesame@b,a/main?sentinel_password=open"),
            ("redis+cluster://a,b", "redis+cluster://user:sesame@a,b"),
        ] {
            assert_eq!(fingerprint(plain).annotation(), fingerprint(with_secrets).annotation(), "{plain}");
        }
    }

    #[test]
    fn voter_is_known_by_any_of_its_hosts_with_primary_and_database() {
        for (ours, theirs, is_foreign) in [
            ("redis://a", "redis://a:6380", true),
            ("redis://a", "redis://a/1", true),
            ("redis://a.voters", "redis://a.voters.shop.svc", false),
            ("redis://a.voters", "redis://a.voters.shop.svc.cluster.local", false),
            ("redis://a.voters", "redis://a.voters.other.svc", true),
            ("redis+sentinel://a,b,c/main", "redis+sentinel://a,b,c/other", true),
            ("redis+sentinel://a,b,c/main", "redis+sentinel://a,b,d/main", false),
            ("redis+cluster://a,b,c", "redis://b", false),
        ] {
            let annotation = fingerprint(theirs).annotation();
            assert_eq!(fingerprint(ours).is_foreign(Some(&annotation)), is_foreign, "{ours} and {theirs}");
        }
    }

    #[test]
    fn unreadable_annotation_is_not_foreign() {
        for annotation in [None, Some(""), Some("{}"), Some(r#"{"keyPrefix": "other", "voters": "later"}"#)] {
            assert!(!fingerprint("redis://a").is_foreign(annotation), "{annotation:?}");
        }
    }

    /// The next version reads the annotations of this one.
    #[test]
    fn annotation_keeps_its_format() {
        assert_eq!(
            fingerprint("redis://a").annotation(),
            r#"{"keyPrefix":"quorate","voters":[51997786131241]}"#
        );
    }
}
