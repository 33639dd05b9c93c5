//! Validates the lists of voters. Each list must have an odd number of different servers.

use quorate_proto::{MAX_VOTERS, TrustServers};
use quorate_redis::{Credentials, Endpoint, InvalidText, Listed, TlsSettings, VoterSettings, check_voter};
use quorate_validation::{
    CredentialsError, Duplicate, VoterCountError, check_voter_count, duplicates, lacks_password,
    merge_credentials, with_former_voters,
};

use super::credentials::{AuthSection, credentials_with_defaults, tls_with_defaults};
use super::environment::Environment;
use super::keys::{ALLOW_SINGLE_VOTER, FORMER_VOTERS, VOTERS};
use super::masking::masked_url;
use super::problem::{Origin, Problem, Problems};
use super::values::{RawVoter, RawVoters, SourcedValue, Values};
use super::voter_names;

const EXAMPLE: &str = "`--voter redis://host:6379`, QUORATE_VOTERS=\"a=redis://…,b=redis://…,c=redis://…\", or the key voters \
                       of `--config FILE`";

/// Validates `voters` and `formerVoters`, and returns the voters of both lists. Records every problem.
pub(super) fn validate(
    values: &Values,
    environment: &Environment,
    problems: &mut Problems,
    warnings: &mut Vec<String>,
) -> Option<Vec<VoterSettings>> {
    let section = AuthSection { label: "", entries: &values.entries, environment };
    let auth = section.auth(problems);
    let tls = section.tls(problems);

    let Some(raw) = values.lists.get(VOTERS) else {
        problems.push(Problem::new(
            VOTERS,
            "must be given",
            format!("name 1, 3, 5, 7 or 9 servers by {EXAMPLE}"),
        ));
        return None;
    };

    let counted =
        problems.record(check_list_length(raw).and_then(|()| check_single_voter_allowed(raw, values)));
    voter_names::check(raw, values.lists.get(FORMER_VOTERS), problems);

    let common =
        VoterDefaults { auth: auth.clone().unwrap_or_default(), tls: tls.clone().unwrap_or_default() };
    let validated = raw.voters.iter().take(MAX_VOTERS).enumerate().filter_map(|(index, voter)| {
        let label = format!("{VOTERS}[{index}].");
        Some((validate_voter(voter, &label, &common, environment, problems)?, &voter.origin))
    });
    let (mut voters, origins): (Vec<_>, Vec<_>) = validated.unzip();
    check_distinct(&voters, &origins, problems);

    if let Some(former) = values.lists.get(FORMER_VOTERS)
        && voters.len() == raw.voters.len()
        && let Some(all) = validate_and_merge_former_voters(&voters, former, &common, environment, problems)
    {
        voters = all;
    }

    if let Some(username) = values.get("auth.username")
        && voters.iter().any(|voter| lacks_password(&voter.credentials))
    {
        let rule = "needs a password";
        let remedy = "give auth.passwordFile or auth.passwordEnv";
        problems.push(
            Problem::new("auth.username", rule, remedy).with_value(&username.value).at(&username.origin),
        );
    }

    if section.has_keys_under("tls.") && !voters.is_empty() && !voters.iter().any(is_tls) {
        warnings.push(
            "tls is configured, but no voter's URL begins with rediss://, so nothing is encrypted".to_owned(),
        );
    }

    counted?;
    (auth.is_some() && tls.is_some()).then_some(voters)
}

/// Validates the former voters, and merges them with `voters`. Records every problem.
fn validate_and_merge_former_voters(
    voters: &[VoterSettings],
    raw: &RawVoters,
    common: &VoterDefaults,
    environment: &Environment,
    problems: &mut Problems,
) -> Option<Vec<VoterSettings>> {
    let validated = raw.voters.iter().enumerate().map(|(index, former)| {
        let label = format!("{FORMER_VOTERS}[{index}].");
        let name = former.entries.get("name").map(|entry| &entry.value);
        match voters.iter().find(|voter| Some(&voter.name) == name) {
            // A voter that is in both lists need not repeat its credentials.
            Some(same) => {
                Some(VoterSettings { endpoint: problems.record(url(former, &label))?.0, ..same.clone() })
            }
            None => validate_voter(former, &label, common, environment, problems),
        }
    });
    let validated: Vec<Option<VoterSettings>> = validated.collect();
    let all = with_former_voters(voters.to_vec(), validated.into_iter().collect::<Option<_>>()?);
    problems.record(
        all.map_err(|InvalidText { rule, remedy }| Problem::new(FORMER_VOTERS, rule, remedy).at(&raw.origin)),
    )
}

fn check_list_length(raw: &RawVoters) -> Result<(), Problem> {
    let count = raw.voters.len();
    let Err(error) = check_voter_count(count) else { return Ok(()) };
    let (rule, remedy) = match error {
        VoterCountError::Empty => (
            "must be 1, 3, 5, 7 or 9 servers, and none is given".to_owned(),
            format!("name them by {EXAMPLE}"),
        ),
        VoterCountError::TooMany => {
            (format!("must be 1, 3, 5, 7 or 9 servers, and {count} are given"), "remove some".to_owned())
        }
        VoterCountError::Even => (
            format!(
                "must be an odd number of servers, 1, 3, 5, 7 or 9, and {count} are given, which tolerate no more \
                 failures than {}",
                count - 1
            ),
            "add or remove one".to_owned(),
        ),
    };
    Err(Problem::new(VOTERS, rule, remedy).at(&raw.origin))
}

/// Checks whether a single voter is allowed. A single voter in place of a longer list is usually a mistake,
/// such as a `--voter` that was meant to change one address.
fn check_single_voter_allowed(raw: &RawVoters, values: &Values) -> Result<(), Problem> {
    let (rule, remedy) = match (values.get(ALLOW_SINGLE_VOTER), &raw.overridden_list_origin) {
        _ if raw.voters.len() != 1 => return Ok(()),
        (Some(allowed), _) if allowed.value == "false" => (
            "has one server, and allowSingleVoter is false".to_owned(),
            "add two servers, or set allowSingleVoter to true",
        ),
        (None, Some(longer)) => (
            format!(
                "has one server, and replaces the longer list of {longer}, so it could elect a second leader"
            ),
            "give the whole list. If this server is in no such list and is meant to vote alone, set allowSingleVoter to true",
        ),
        _ => return Ok(()),
    };
    Err(Problem::new(VOTERS, rule, remedy).at(&raw.origin))
}

/// Whether the key `voters` lists exactly one voter.
pub(super) fn has_single_voter(values: &Values) -> bool {
    values.lists.get(VOTERS).is_some_and(|raw| raw.voters.len() == 1)
}

struct VoterDefaults {
    auth: Credentials,
    tls: TlsSettings,
}

fn validate_voter(
    raw: &RawVoter,
    label: &str,
    common: &VoterDefaults,
    environment: &Environment,
    problems: &mut Problems,
) -> Option<VoterSettings> {
    let section = AuthSection { label, entries: &raw.entries, environment };
    // A missing name is not reported here: `voter_names` reports all missing names of a list together.
    let name = raw.entries.get("name").and_then(|entry| problems.record(name(entry, label)));
    let parsed = problems.record(url(raw, label));
    let auth = section.auth(problems);
    let tls = section.tls(problems);

    let name = name?;
    let (mut endpoint, from_url) = parsed?;
    let own_auth = auth?;
    let own_tls = tls?;

    let merged_credentials = merged_credentials(from_url, own_auth, &common.auth, label, &raw.origin);
    let credentials = problems.record(merged_credentials)?;

    if section.has_keys_under("tls.") && endpoint.address.tls().is_none() {
        let rule = "is given for a voter whose URL is not rediss://";
        let remedy = "write rediss:// in its URL, or remove its tls";
        problems.push(Problem::new(format!("{label}tls"), rule, remedy).at(&raw.origin));
        return None;
    }
    problems.record(endpoint.add_tls(&tls_with_defaults(own_tls, &common.tls)).map_err(
        |InvalidText { rule, remedy }| Problem::new(format!("{label}url"), rule, remedy).at(&raw.origin),
    ))?;

    Some(VoterSettings { name, endpoint, credentials, trust: TrustServers::None, listed: Listed::Present })
}

fn name(entry: &SourcedValue, label: &str) -> Result<String, Problem> {
    let key = format!("{label}name");
    let name = &entry.value;
    check_voter(name).map_err(|InvalidText { rule, remedy }| {
        Problem::new(key, rule, remedy).with_value(&masked_url(name)).at(&entry.origin)
    })?;
    Ok(name.clone())
}

fn url(raw: &RawVoter, label: &str) -> Result<(Endpoint, Credentials), Problem> {
    const LIST_RULE: &str = "lists several voters";

    let key = format!("{label}url");
    let Some(entry) = raw.entries.get("url") else {
        return Err(Problem::new(key, "is missing", "write redis://host:port").at(&raw.origin));
    };
    let is_list = entry.value.split(',').filter(|piece| piece.contains("://")).count() > 1;
    Endpoint::parse(&entry.value).map_err(|InvalidText { rule, remedy }| {
        let problem = match &entry.origin {
            Origin::Flag { name } if is_list => Problem::new(
                key,
                LIST_RULE,
                format!("repeat the flag, as in `{name} a=URL {name} b=URL {name} c=URL`"),
            ),
            Origin::File { .. } if is_list => {
                Problem::new(key, LIST_RULE, "give each voter its own entry, with name and url")
            }
            _ => Problem::new(key, rule, remedy),
        };
        // An invalid address is not shown, because any part of it may be a password.
        problem.at(&entry.origin)
    })
}

/// A voter's credentials from its URL, its own keys and the common keys.
fn merged_credentials(
    from_url: Credentials,
    own: Credentials,
    common: &Credentials,
    label: &str,
    origin: &Origin,
) -> Result<Credentials, Problem> {
    let problem = |rule: &str, remedy: &str| Problem::new(format!("{label}url"), rule, remedy).at(origin);
    let auth =
        merge_credentials(credentials_with_defaults(own, common), from_url).map_err(|error| match error {
            CredentialsError::TwoUsernames => {
                problem("has a username, and auth has one too", "remove one of the two")
            }
            CredentialsError::TwoPasswords => problem(
                "has a password, and auth has one too",
                "remove one of the two, preferably the one in the URL",
            ),
            CredentialsError::Sentinels(InvalidText { rule, remedy }) => problem(&rule, remedy),
        })?;

    // If the username comes from the top-level `auth`, the missing password is reported once for all voters.
    if lacks_password(&auth) && common.username.is_none() {
        let rule = "must have a password, because the voter has a username";
        let remedy = "give auth.passwordFile or auth.passwordEnv; in a URL a password follows a colon: redis://:PASSWORD@HOST";
        return Err(Problem::new(format!("{label}auth"), rule, remedy).at(origin));
    }

    Ok(auth)
}

fn check_distinct(voters: &[VoterSettings], origins: &[&Origin], problems: &mut Problems) {
    for (index, (voter, origin)) in voters.iter().zip(origins).enumerate() {
        for duplicate in duplicates(voter, &voters[..index]) {
            let problem = match duplicate {
                Duplicate::Name => {
                    Problem::new(VOTERS, "must have different names", "give each voter a name of its own")
                        .with_value(&voter.name)
                }
                Duplicate::Server(first) => {
                    let server = voter.endpoint.address.server();
                    let rule = format!(
                        "must be different servers, and {} and {} ({} and {}) are both {server}, which would vote twice; \
                         another database or scheme does not make another server",
                        first.name, voter.name, first.endpoint, voter.endpoint
                    );
                    Problem::new(VOTERS, rule, "give each voter a server of its own")
                }
            };
            problems.push(problem.at(origin));
        }
    }
}

fn is_tls(voter: &VoterSettings) -> bool {
    voter.endpoint.address.tls().is_some()
}
