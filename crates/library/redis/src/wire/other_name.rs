//! The errors for a server whose stored voter name or list of voters differs from the configuration.

use quorate_proto::ListVersion;

use crate::error::{Cause, VoterError};
use crate::scope::Scope;
use crate::settings::Endpoint;

/// The problem text for a wrong voter name.
const PROBLEM: &str = "its data belongs to another configuration, or to another voter whose address led here";
const REMEDY: &str = "correct the URLs if they are wrong. If addresses were only crossed for a moment, a running candidate \
                      renames the voter after two TTLs; else see \"Crossed addresses\" in docs/operate/redis.md";

impl VoterError {
    /// Marks a mismatch in which only the voter's name differs, and sets its problem and remedy.
    pub(crate) fn for_wrong_voter_name(self) -> Self {
        self.with_cause(Cause::WrongVoterName).with_problem(PROBLEM).with_remedy(REMEDY)
    }

    /// Adds a remedy for a server whose data names it `name` in `electorate`, a list of voters that differs
    /// from the configured list.
    pub(crate) fn for_wrong_voter_list(
        self,
        electorate: &str,
        name: &str,
        scope: &Scope,
        endpoint: &Endpoint,
    ) -> Self {
        let Some((_, list)) = ListVersion::split(electorate) else { return self };
        let configured = scope.keys.lists.text();
        let is_changing = list.contains('>') || configured.contains('>');
        let is_retired = !list.split(',').any(|member| member == name);
        let is_used_alone = configured == &*scope.voter;
        let was_used_alone = configured.split_once('>').is_some_and(|(former, _)| former == &*scope.voter);

        let remedy = if was_used_alone && list == name && name != &*scope.voter {
            format!(
                "its other clients call this server {name}, so give it that name in formerVoters, and in voters if it stays"
            )
        } else if is_changing || is_retired {
            return self;
        } else if is_used_alone && list == name {
            format!(
                "its other clients call this server {name}, so write the voter as {name}={endpoint} with the same login"
            )
        } else if is_used_alone {
            format!("this server is one of the voters {list}, and must never be used alone: give all of them")
        } else if list == name {
            // Do not advise adopting the stored settings. A misconfigured client may have written them, and
            // following it would split the voters into separate elections.
            format!(
                "a client has used this server alone. If this list is new and replaces that one voter, stop all its clients \
                 for good, and run `quorate reset` with the old list. To keep them running, keep the name {name} for this server, \
                 and give it as formerVoters, too (docs/operate/redis.md#change-the-list-of-voters). If the \
                 client's elections are other ones, give this list its own key prefix. If the client is a mistake, stop it \
                 and delete Quorate's data at this voter (docs/operate/redis.md#delete-quorates-data)"
            )
        } else if name != &*scope.voter {
            format!(
                "if all servers store the voters {list}, use those names: write this one as {name}={endpoint}"
            )
        } else {
            return self;
        };

        self.with_remedy(&remedy)
    }

    /// Whether the address has led to the server of another voter.
    pub(crate) fn is_wrong_voter_name(&self) -> bool {
        self.has_cause(Cause::WrongVoterName)
    }
}
