//! A leadership, as the history shows it.

use quorate_proto::Term;
use serde::{Deserialize, Serialize};

use crate::report::history::cause::{Cause, deserialize_if_known};

/// One leadership in an election's history.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Tenure {
    /// The name of the election.
    pub election: String,
    /// The leader's name.
    pub identity: String,
    /// The name of the leader's cluster.
    pub cluster: Option<String>,
    /// The leadership's term, which serves as a fencing token.
    pub term: Term,
    /// When the leadership began. All times in this struct are in RFC 3339.
    pub from: String,
    /// When the leadership ended, or when a crashed leader was last seen alive. `None` if the leadership
    /// continues, no successor has been elected yet, or only `ended_before` is known.
    pub to: Option<String>,
    /// When the next leadership began. Set only if the leader crashed and no other candidate saw its last
    /// renewal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_before: Option<String>,
    /// How the leadership ended: `shutdown`, `resigned`, `pause`, `switchover`, `failback`, `balance`,
    /// `trial` (of a new revision), or the work was `failed` or `unready`. `lapsed`, `lost`, `clock_diverged`
    /// and `clock_stood` mean the same as in the metrics. `expired` means that no reason was recorded, as
    /// after a crash. A job of `quorate exec` can also end as `completed` or `interrupted`.
    pub ended: Option<String>,
    /// The operator who requested the end of the leadership, if any.
    pub by: Option<String>,
    /// How long the election had no leader before this leadership, if known.
    pub nobody_led_ms: Option<f64>,
    /// The exit code of the command of `quorate exec`, if the command exited by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<u8>,
    /// How `quorate exec` cut the work short: `stopped` (a job was stopped before it finished), `killed` (the
    /// command did not stop in time), or `children` (the command left processes behind). `container killed`
    /// means that the leader's container was killed, or Quorate in it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_off: Option<String>,
    /// The revision of the leader's pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    /// The name of the leader's Job, if a `CronJob` has scheduled that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job: Option<String>,
    /// Whether a rollout stopped the leader's pod. A later leader records this, once it has seen which pods
    /// started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout: Option<bool>,
    /// Whether the previous leader is known to have released its lease.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub after_release: bool,
    /// The previous leader's term, if its lease expired. A leader that crashed at once has no entry of its
    /// own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expired_term: Option<Term>,
    /// The leader's address, which tells leaders with the same name apart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// When Quorate started in the leader's process, which tells the processes of one host or pod apart. For the client
    /// of an agent, when it asked for the lease.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started: Option<String>,
    /// Which health check, probe or hook of the leader's work failed, as a message for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// What caused the end of the leadership. `None` while it lasts.
    #[serde(default, deserialize_with = "deserialize_if_known", skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
    /// The cause as a sentence for people, whose wording may change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub explanation: Option<String>,
}
