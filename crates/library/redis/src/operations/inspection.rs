//! Checks a server for everything that an election needs, without disturbing running elections.
//!
//! Nothing is written. Rights are tested by commands that fail or do nothing after the server has checked the
//! rights (probe.lua): the ACL user that the manual recommends may not call `ACL DRYRUN`, and Redis 6.2 does
//! not have it.

pub(crate) mod backends;
mod diagnosis;

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use futures_util::future;
use quorate_host::clock;
use quorate_proto::{Moment, Now, TrustServers};

use crate::connection::commands::{self, members, moved_address};
use crate::connection::{PROBE, VoterConnection, products};
use crate::error::{Cause, VoterError, VoterErrorKind};
use crate::link::Link;
use crate::link::connector::ServerKind;
use crate::scope::Scope;
use crate::settings::{Address, Endpoint, Group};
use crate::transport::tls::CertificateValidity;

pub use self::backends::Backend;

/// How long an inspection runs before the diagnosis of its address starts in parallel. A silent server then
/// costs one timeout, not two.
const DIAGNOSIS_DELAY: Duration = Duration::from_secs(1);

/// What [`Voter::inspect`](crate::Voter::inspect) has found out about a server and the user's permissions.
#[derive(Clone, Debug)]
pub struct Inspection {
    /// The time to connect: dialling, TLS, login, loading the scripts.
    pub connect: Duration,
    /// What the server reports about itself (`INFO`); empty if that is not allowed.
    pub facts: BTreeMap<String, String>,
    /// The server's wall clock minus this host's, in µs, assuming that the server read its clock half-way
    /// through the request.
    pub clock_offset_us: Option<i64>,
    /// The permissions that the user lacks, in ACL syntax.
    pub lacking: Vec<String>,
    /// Whether the user may clean up the records of unused elections (`HSCAN`, `HDEL`). Elections work
    /// without these permissions.
    pub may_clean_up: bool,
    /// Commands that are allowed and fail nevertheless, and why.
    pub failing: Vec<(String, VoterError)>,
    /// `repl-backlog-ttl` in seconds; `None` if the server does not say.
    pub backlog_ttl: Option<u64>,
    /// Why release notifications cannot be received.
    pub subscription_error: Option<VoterError>,
    /// How many connections are subscribed to the election's release notifications; `None` if the user may
    /// not ask.
    pub listeners: Option<u64>,
    /// Why some process has lately been unable to check whether the voter's address has moved.
    pub address_check_failure: Option<VoterErrorKind>,
    /// The certificate that expires next among those that the server has presented.
    pub server_certificate: Option<CertificateValidity>,
    /// The certificate that expires next in `tls.certFile`.
    pub client_certificate: Option<CertificateValidity>,
}

/// The permissions for cleaning up the records of unused elections. A voter also votes without them.
const CLEANUP_PERMISSIONS: [&str; 2] = ["+hdel", "+hscan"];
/// The permission to publish release notifications. The scripts also work without it.
const PUBLISH_PERMISSION: &str = "+publish";

impl Inspection {
    /// The missing rights without which the voter does not vote.
    #[must_use]
    pub fn missing_voting_permissions(&self) -> Vec<&str> {
        self.lacking.iter().map(String::as_str).filter(|right| *right != PUBLISH_PERMISSION).collect()
    }

    /// Whether the user may notify others of a release.
    #[must_use]
    pub fn may_notify(&self) -> bool {
        !self.lacking.iter().any(|right| right == PUBLISH_PERMISSION)
    }
}

pub(crate) struct Inspector<'a> {
    pub(crate) link: &'a Link,
    pub(crate) scope: &'a Scope,
    pub(crate) timeout: Duration,
}

impl Inspector<'_> {
    pub(crate) async fn inspect(&self) -> Result<Inspection, VoterError> {
        let mut inspecting = pin!(self.inspect_connection());
        let probing = diagnosis::peer(self.link.address(), self.timeout.saturating_sub(DIAGNOSIS_DELAY));
        let (inspection, peer) = match tokio::time::timeout(DIAGNOSIS_DELAY, &mut inspecting).await {
            Ok(Err(error)) if diagnosis::needs_diagnosis(&error) => (Err(error), Some(probing.await)),
            Ok(inspection) => (inspection, None),
            Err(_) => future::join(inspecting, async { Some(probing.await) }).await,
        };
        match (inspection, peer) {
            (Err(error), Some(peer)) if diagnosis::needs_diagnosis(&error) => {
                Err(diagnosis::with_diagnosis(error, self.link.address(), peer))
            }
            (Err(error), _) if error.kind == VoterErrorKind::Cluster => {
                Err(self.with_url_of_sentinels(error).await)
            }
            (inspection, _) => inspection,
        }
    }

    async fn inspect_connection(&self) -> Result<Inspection, VoterError> {
        let begun = clock::now().at;
        self.link
            .with_connection(self.timeout, async |connection| {
                let connect = clock::now().at.leader_elapsed(begun);
                let mut lacking = Vec::new();

                let sent = clock::now();
                let facts = fetch_server_facts(connection, &mut lacking).await?;
                let clock_offset_us = server_clock_offset_us(&facts, sent, clock::now().at);

                let mut failing = probe_permissions(connection, self.scope, &mut lacking).await?;
                let may_clean_up = !lacking.iter().any(|right| CLEANUP_PERMISSIONS.contains(&right.as_str()));
                lacking.retain(|right| !CLEANUP_PERMISSIONS.contains(&right.as_str()));

                let channels = [self.scope.notification_channel().to_owned()];
                let listeners = commands::listeners(connection, &channels).await.ok();
                let (backlog_ttl, address_check_failure) = future::join(
                    commands::backlog_ttl(connection),
                    moved_address::failing_checks(connection, self.scope),
                )
                .await;
                let subscribe_error = connection.subscribe(&channels).await.err();
                if subscribe_error.is_none() {
                    match connection.unsubscribe(&channels).await {
                        Err(error) if error.is_disabled_command() => {
                            failing.push(("UNSUBSCRIBE".to_owned(), error));
                        }
                        unsubscribed => unsubscribed?,
                    }
                }

                Ok(Inspection {
                    connect,
                    facts,
                    clock_offset_us,
                    lacking,
                    may_clean_up,
                    failing,
                    backlog_ttl,
                    subscription_error: subscribe_error,
                    listeners,
                    address_check_failure,
                    server_certificate: self.link.shared().connector.dialer.certificate(),
                    client_certificate: CertificateValidity::of_client(self.link.address().tls()).await,
                })
            })
            .await
    }

    /// If the voter's address leads to a Sentinel, adds a remedy with the `redis+sentinel://` URL that names
    /// all Sentinels.
    async fn with_url_of_sentinels(&self, error: VoterError) -> VoterError {
        if self.link.is_cluster() {
            return error;
        }

        let Some(itself) = Group::from_cluster_address(self.link.address()) else {
            return error;
        };

        let sentinel = Link::with_kind(self.link.settings().clone(), ServerKind::Sentinel);
        let queries = sentinel
            .with_connection(self.timeout, async |connection| members::monitored_primary(connection).await);
        let Ok(Some(monitored_primary)) = queries.await else { return error };

        let mut group = Group { primary_name: Some(monitored_primary.name), ..itself };
        group.members.extend(monitored_primary.other_sentinels);
        let url =
            Endpoint { address: Address::Group(Box::new(group)), ..self.link.settings().endpoint.clone() }
                .to_string();
        // The URL contains text from the server, so show it only if it parses.
        if Endpoint::parse(&url).is_err() {
            return error;
        }

        let choice = if monitored_primary.has_more {
            " (`SENTINEL MASTERS` lists the other primaries that it watches)"
        } else {
            ""
        };
        error.with_remedy(&format!("name all Sentinels and the primary: {url}{choice}"))
    }
}

async fn fetch_server_facts(
    connection: &VoterConnection,
    lacking: &mut Vec<String>,
) -> Result<BTreeMap<String, String>, VoterError> {
    let text = match commands::info(connection, &[]).await {
        Ok(text) => text,
        // Ignore the error: with `trustServers`, the scripts do not need `INFO`. If the connection has
        // failed, the next command reports that.
        Err(_) if connection.trust != TrustServers::None => String::new(),
        Err(error) if error.kind == VoterErrorKind::NoPerm => {
            lacking.push("+info".to_owned());
            String::new()
        }
        // `probe_permissions` reports a disabled `INFO` later.
        Err(error) if error.is_disabled_command() => String::new(),
        Err(error) => return Err(error),
    };
    Ok(fields(&text))
}

/// The fields of a reply to `INFO`.
fn fields(info: &str) -> BTreeMap<String, String> {
    let pairs = info.lines().filter_map(|line| line.trim_end().split_once(':'));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

fn server_clock_offset_us(facts: &BTreeMap<String, String>, sent: Now, responded: Moment) -> Option<i64> {
    let theirs_us: i64 = facts.get("server_time_usec")?.parse().ok()?;
    let half_us = i64::try_from(responded.leader_elapsed(sent.at).as_micros() / 2).ok()?;
    theirs_us.checked_sub(i64::try_from(sent.wall_us).ok()?.checked_add(half_us)?)
}

/// Adds missing rights to `lacking`, and returns commands that fail for other reasons.
async fn probe_permissions(
    connection: &VoterConnection,
    scope: &Scope,
    lacking: &mut Vec<String>,
) -> Result<Vec<(String, VoterError)>, VoterError> {
    let keys = [scope.memory_key(), scope.record_key(), scope.lease_key()];
    let all_keys = format!("~{}*", connection.primary_info.key(scope.prefix()));

    let refused = match commands::run_admin(connection, &PROBE, &keys, &[scope.notification_channel()]).await
    {
        Ok(refused) => refused,
        Err(failure) if failure.has_cause(Cause::KeyDenied) => {
            lacking.push(all_keys);
            return Ok(Vec::new());
        }
        Err(failure) => return Ok(vec![("EVALSHA".to_owned(), failure)]),
    };

    let mut failing = Vec::new();
    for [command, place, error] in refused.as_chunks().0 {
        match Denial::of(error) {
            Some(Denial::Command) => lacking.push(format!("+{}", command.to_ascii_lowercase())),
            // Ignore a denial for the probe's scratch key or channel: elections do not use them.
            Some(Denial::KeyOrChannel) if place == "beside" => {}
            Some(Denial::KeyOrChannel) => lacking.push(all_keys.clone()),
            None => {
                let (code, message) = error.split_once(' ').unwrap_or((error, ""));
                let error = products::classify_script_error(code, message);
                let error = if error.is_disabled_command() { VoterError::disabled(command) } else { error };
                if failing.iter().all(|(known, _)| known != command) {
                    failing.push((command.clone(), error));
                }
            }
        }
    }

    lacking.sort();
    lacking.dedup();
    Ok(failing)
}

/// What an ACL denies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Denial {
    Command,
    KeyOrChannel,
}

impl Denial {
    /// Classifies a denial by the error texts of Redis 6.2, Redis 7.0 and Valkey 8.1. Inside a script, only
    /// the text shows what was denied.
    fn of(error: &str) -> Option<Self> {
        let has = |words: &str| error.contains(words);
        if has("can't run this command") || has("no permissions to run") {
            Some(Self::Command)
        } else if has("can't access at least one of the keys")
            || has("No permissions to access a key")
            || has("can't publish to the channel")
            || has("No permissions to access a channel")
        {
            Some(Self::KeyOrChannel)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::operations_script;

    /// The commands that a script names after one of the texts in `before`.
    fn commands(script: &'static str, before: &[&str]) -> BTreeSet<&'static str> {
        let after = |call: &&str| -> Vec<&'static str> {
            let parts = script.split(call as &str).skip(1);
            parts.filter_map(|rest| rest.split('\'').next()).collect()
        };
        before.iter().flat_map(after).collect()
    }

    #[test]
    fn permission_probe_covers_exactly_script_commands() {
        let called = commands(operations_script(), &["call('"]);
        let tried = commands(include_str!("../../lua/probe.lua"), &["'ours', '", "'beside', '"]);
        assert_eq!(called, tried);
    }
}
