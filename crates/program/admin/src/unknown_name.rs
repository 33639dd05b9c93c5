//! Detects an election name that is not in use, and suggests similar names.

use std::collections::BTreeSet;

use quorate_redis::{ReleaseSubscribers, without_slot};
use quorate_runtime::ask_all;
use quorate_steering::{RosterStore, read_settled_history};

use crate::client::AdminClient;

/// The minimum similarity, from 0 to 1, for a name to be suggested.
const MIN_SIMILARITY: f64 = 0.6;
/// How many names are suggested. Several namespaces may have a workload of the same name.
const MAX_SUGGESTIONS: usize = 3;

/// What may have been meant by a name for which the voters show neither candidates nor history.
#[derive(Debug, Default)]
pub struct UnknownName {
    /// Similar names that have had a leader, the most similar first.
    pub suggestions: Vec<String>,
}

/// `None` only if the voters show that the name is or was in use.
pub(crate) async fn detect_unknown_name(client: &AdminClient) -> Option<UnknownName> {
    let subscribers = subscribers_of_unlisted_name(client).await?;
    if subscribers.iter().any(|subscribers| subscribers.own > 0) {
        return None;
    }
    let history = read_settled_history(&client.note_store, None).await.unwrap_or_default();
    let names: BTreeSet<_> = history.iter().map(|tenure| without_slot(&tenure.election)).collect();
    let is_unknown = !names.contains(client.election.as_str());
    is_unknown.then(|| UnknownName { suggestions: most_similar(&client.election, names) })
}

/// Whether the voters cannot rule out that the election has candidates.
pub(crate) async fn may_have_candidates(client: &AdminClient) -> bool {
    let Some(subscribers) = subscribers_of_unlisted_name(client).await else { return true };
    subscribers.iter().any(|subscribers| *subscribers != ReleaseSubscribers::default())
        || subscribers.is_empty() && !RosterStore::set_ids(&client.note_store).await.is_empty()
}

/// Who subscribes to the election's release notifications, for each voter that says so. That finds the
/// candidates for a set of elections, which are not listed per election. `None` if candidates are listed.
async fn subscribers_of_unlisted_name(client: &AdminClient) -> Option<Vec<ReleaseSubscribers>> {
    if !RosterStore::new(&client.note_store).candidates().await.is_empty() {
        return None;
    }
    let voters = client.voters.all().iter();
    let counting = voters.map(|one| {
        (one, one.voter.admin(&one.scope, client.voters.timeout).listeners([client.election.as_str()]))
    });
    Some(ask_all(counting.collect(), Result::is_ok).await.into_iter().flatten().flatten().collect())
}

/// Picks the names most similar to `given`, mainly by their last segment. `inject` names an election by
/// namespace, kind and workload, and people tend to type only the workload.
fn most_similar<'a>(given: &str, names: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let last_part = |name: &str| name.rsplit('/').next().unwrap_or(name).to_lowercase();
    let rate = |name: &'a str| {
        let whole = strsim::normalized_damerau_levenshtein(given, name);
        let last = strsim::normalized_damerau_levenshtein(&last_part(given), &last_part(name));
        (last >= MIN_SIMILARITY).then_some((last + whole / 10.0, name))
    };
    let mut rated: Vec<_> = names.into_iter().filter_map(rate).collect();
    rated.sort_by(|one, other| other.0.total_cmp(&one.0));
    rated.into_iter().take(MAX_SUGGESTIONS).map(|(_, name)| name.to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workload_name_or_typo_suggests_election() {
        let names = ["shop/deployment/billing", "orders", "shop/deployment/orders", "Orders"];
        let found = |given| most_similar(given, names);
        assert_eq!(found("billing"), ["shop/deployment/billing"]);
        assert_eq!(found("ordres"), ["orders", "Orders", "shop/deployment/orders"]);
        assert!(found("mail").is_empty());
    }
}
