//! The lists of voters: each an odd number of different servers.

use std::collections::BTreeMap;

use quorate_proto::{MOST_VOTERS, TrustServers};
use quorate_redis::{
    Credentials, Endpoint, InvalidText, Listed, TlsSettings, VoterSettings, check_voter, with_former_voters,
};

use super::credentials::{AuthSection, credentials_or, tls_or};
use super::environment::Environment;
use super::keys::{FORMER_VOTERS, VOTERS};
use super::masking::masked_url;
use super::problem::{Origin, Problem, Problems};
use super::values::{Values, WrittenVoter, WrittenVoters};

const EXAMPLE: &str =
    "`--voter a=redis://host:6379`, QUORATE_VOTERS=\"a=redis://…,b=redis://…,c=redis://…\" or the key voters";

/// The voters of both lists. Every problem is noted.
pub(super) fn judge(
    values: &Values,
    environment: &Environment,
    allow_single: bool,
    problems: &mut Problems,
    warnings: &mut Vec<String>,
) -> Option<Vec<VoterSettings>> {
    let place = AuthSection { label: "", entries: &values.entries, environment };
    let (auth, tls) = (place.auth(problems), place.tls(problems));
    let Some(written) = values.lists.get(VOTERS) else {
        problems.push(Problem::new(
            VOTERS,
            "must be given",
            format!("name 3, 5, 7 or 9 servers by {EXAMPLE}"),
        ));
        return None;
    };
    let counted = problems.note(check_count(written.voters.len(), allow_single, &written.origin));
    let common = Common { auth: auth.clone().unwrap_or_default(), tls: tls.clone().unwrap_or_default() };
    let mut voters = Vec::new();
    for (index, voter) in written.voters.iter().take(MOST_VOTERS).enumerate() {
        let label = format!("{VOTERS}[{index}].");
        voters
            .extend(one(voter, &label, &common, environment, problems).map(|judged| (judged, &voter.origin)));
    }
    check_distinct(&voters, problems);
    let mut voters: Vec<VoterSettings> = voters.into_iter().map(|(voter, _)| voter).collect();
    if let Some(former) = values.lists.get(FORMER_VOTERS)
        && voters.len() == written.voters.len()
        && let Some(all) = with_former(&voters, former, &common, environment, problems)
    {
        voters = all;
    }
    let is_open =
        |voter: &VoterSettings| voter.credentials.username.is_some() && voter.credentials.password.is_none();
    if let Some(username) = values.get("auth.username")
        && voters.iter().any(is_open)
    {
        let rule = "needs a password";
        let remedy = "give auth.passwordFile (--password-file) or auth.passwordEnv (--password-env)";
        problems.push(
            Problem::new("auth.username", rule, remedy).with_value(&username.value).at(&username.origin),
        );
    }
    if place.has("tls.") && !voters.is_empty() && !voters.iter().any(is_tls) {
        warnings.push(
            "tls is configured, but no voter's URL begins with rediss://, so nothing is encrypted".to_owned(),
        );
    }
    counted?;
    (auth.is_some() && tls.is_some()).then_some(voters)
}

/// `voters` together with the former ones. Every problem is noted.
fn with_former(
    voters: &[VoterSettings],
    written: &WrittenVoters,
    common: &Common,
    environment: &Environment,
    problems: &mut Problems,
) -> Option<Vec<VoterSettings>> {
    let judged = written.voters.iter().enumerate().map(|(index, former)| {
        let label = format!("{FORMER_VOTERS}[{index}].");
        let name = former.entries.get("name").map(|entry| &entry.value);
        match voters.iter().find(|voter| Some(&voter.name) == name) {
            // Its credentials need not be repeated.
            Some(same) => {
                Some(VoterSettings { endpoint: problems.note(url(former, &label))?.0, ..same.clone() })
            }
            None => one(former, &label, common, environment, problems),
        }
    });
    let judged: Vec<Option<VoterSettings>> = judged.collect();
    let all = with_former_voters(voters.to_vec(), judged.into_iter().collect::<Option<_>>()?);
    problems.note(all.map_err(|InvalidText { rule, remedy }| {
        Problem::new(FORMER_VOTERS, rule, remedy).at(&written.origin)
    }))
}

fn check_count(count: usize, allow_single: bool, origin: &Origin) -> Result<(), Problem> {
    let (rule, remedy) = match count {
        0 => ("must be 3, 5, 7 or 9 servers, and none is given".to_owned(), format!("name them by {EXAMPLE}")),
        1 if allow_single => return Ok(()),
        1 => (
            "must be 3, 5, 7 or 9 servers, and 1 is given, whose every restart loses the memory of the election".to_owned(),
            "add two, or set allowSingleVoter: true".to_owned(),
        ),
        count if count > MOST_VOTERS => {
            (format!("must be 3, 5, 7 or 9 servers, and {count} are given"), "remove some".to_owned())
        }
        count if count % 2 == 0 => (
            format!(
                "must be an odd number of servers, 3, 5, 7 or 9, and {count} are given, which tolerate no more \
                 failures than {}",
                count - 1
            ),
            "add or remove one".to_owned(),
        ),
        _ => return Ok(()),
    };
    Err(Problem::new(VOTERS, rule, remedy).at(origin))
}

struct Common {
    auth: Credentials,
    tls: TlsSettings,
}

fn one(
    written: &WrittenVoter,
    label: &str,
    common: &Common,
    environment: &Environment,
    problems: &mut Problems,
) -> Option<VoterSettings> {
    let place = AuthSection { label, entries: &written.entries, environment };
    let name = problems.note(name(written, label));
    let parsed = problems.note(url(written, label));
    let (auth, tls) = (place.auth(problems), place.tls(problems));
    let (name, (mut endpoint, from_url), own_auth, own_tls) = (name?, parsed?, auth?, tls?);
    let joined = joined(from_url, own_auth, &common.auth, label, &written.origin);
    let credentials = problems.note(joined)?;
    if place.has("tls.") && endpoint.address.tls().is_none() {
        let rule = "is given for a voter whose URL is not rediss://";
        let remedy = "write rediss:// in its URL, or remove its tls";
        problems.push(Problem::new(format!("{label}tls"), rule, remedy).at(&written.origin));
        return None;
    }
    problems.note(endpoint.add_tls(&tls_or(own_tls, &common.tls)).map_err(
        |InvalidText { rule, remedy }| Problem::new(format!("{label}url"), rule, remedy).at(&written.origin),
    ))?;
    Some(VoterSettings { name, endpoint, credentials, trust: TrustServers::None, listed: Listed::Present })
}

fn name(written: &WrittenVoter, label: &str) -> Result<String, Problem> {
    let key = format!("{label}name");
    let Some(entry) = written.entries.get("name") else {
        let remedy = "write name=url, or name and url in the file";
        return Err(Problem::new(key, "is missing", remedy).at(&written.origin));
    };
    let name = &entry.value;
    check_voter(name).map_err(|InvalidText { rule, remedy }| {
        Problem::new(key, rule, remedy).with_value(&masked_url(name)).at(&entry.origin)
    })?;
    Ok(name.clone())
}

fn url(written: &WrittenVoter, label: &str) -> Result<(Endpoint, Credentials), Problem> {
    let key = format!("{label}url");
    let Some(entry) = written.entries.get("url") else {
        return Err(Problem::new(key, "is missing", "write redis://host:port").at(&written.origin));
    };
    Endpoint::parse(&entry.value).map_err(|InvalidText { rule, remedy }| {
        Problem::new(key, rule, remedy).with_value(&masked_url(&entry.value)).at(&entry.origin)
    })
}

/// A voter's credentials from its URL, its own keys and the common keys. Two that contradict each other are refused,
/// because one would be ignored.
fn joined(
    from_url: Credentials,
    own: Credentials,
    common: &Credentials,
    label: &str,
    origin: &Origin,
) -> Result<Credentials, Problem> {
    let mut auth = credentials_or(own, common);
    let refuse = |rule: &str, remedy: &str| Err(Problem::new(format!("{label}url"), rule, remedy).at(origin));
    if let Err(InvalidText { rule, remedy }) = auth.add_for_sentinels(&from_url) {
        return refuse(&rule, remedy);
    }
    match (from_url.username, &auth.username) {
        (Some(_), Some(_)) => {
            return refuse("has a username, and auth has one too", "remove one of the two");
        }
        (Some(username), None) => auth.username = Some(username),
        (None, _) => {}
    }
    match (from_url.password, &auth.password) {
        (Some(_), Some(_)) => {
            let remedy = "remove one of the two, best that in the URL";
            return refuse("has a password, and auth has one too", remedy);
        }
        (Some(password), None) => auth.password = Some(password),
        (None, _) => {}
    }
    // If the username is the common one, this is reported once for all voters.
    if auth.username.is_some() && auth.password.is_none() && common.username.is_none() {
        let rule = "must have a password, because the voter has a username";
        let remedy = "give auth.passwordFile or auth.passwordEnv; in a URL a password follows a colon: redis://:PASSWORD@HOST";
        return Err(Problem::new(format!("{label}auth"), rule, remedy).at(origin));
    }
    Ok(auth)
}

fn check_distinct(voters: &[(VoterSettings, &Origin)], problems: &mut Problems) {
    let mut names: BTreeMap<&str, &Origin> = BTreeMap::new();
    let mut addresses: BTreeMap<String, &VoterSettings> = BTreeMap::new();
    for (voter, origin) in voters {
        if names.insert(&voter.name, origin).is_some() {
            let problem =
                Problem::new(VOTERS, "must have different names", "give each voter a name of its own");
            problems.push(problem.with_value(&voter.name).at(origin));
        }
        let address = voter.endpoint.address.server();
        if let Some(first) = addresses.get(&address) {
            let rule = format!(
                "must be different servers, and {} and {} ({} and {}) are both {address}, which would vote twice; \
                 another database or scheme does not make another server",
                first.name, voter.name, first.endpoint, voter.endpoint
            );
            problems.push(Problem::new(VOTERS, rule, "give each voter a server of its own").at(origin));
        } else {
            addresses.insert(address, voter);
        }
    }
}

fn is_tls(voter: &VoterSettings) -> bool {
    voter.endpoint.address.tls().is_some()
}
