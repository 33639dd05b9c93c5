//! `quorate resign`: ask an agent to hand over, and report the next leader.
//!
//! It sends requests to agents over HTTP, never to voters. It asks no agent of another election to resign.

#[path = "../../crates/admin/src/resign/agent.rs"]
mod agent;
#[path = "../../crates/admin/src/resign/find.rs"]
mod find;
#[path = "../../crates/admin/src/resign/hand_over.rs"]
mod hand_over;
#[path = "../../crates/admin/src/resign/several.rs"]
mod several;
#[path = "../../crates/admin/src/resign/status.rs"]
mod status;
#[path = "../../crates/admin/src/resign/waiting.rs"]
mod waiting;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use hyper::header::HeaderValue;
use quorate_config::{
    Environment, Flags, Http, LIST, OwnAgent, duration, election_names, keys, load_own_agent,
};
use quorate_host::files;

use self::agent::Agent;
use self::find::{AgentFilter, ResignTarget};
use super::output::OutputFormat;
use super::{Exit, block_on, output};
use quorate_agent::agent_discovery::reachable;

/// Ask an agent to hand over leadership, and not to campaign for a while
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct ResignArguments {
    /// How long the agent does not campaign afterwards, from 1s to 1h
    #[arg(long = "for", allow_hyphen_values = true, value_name = "DURATION", default_value = "30s", value_parser = stand_back)]
    stand_back: Duration,
    /// The election that the agent takes part in; an agent of another one is left alone [default: that of the
    /// configuration, if there is one]. Of several elections, the ones to hand over; repeat it for each [default: all]
    #[arg(long, value_name = "NAME")]
    election: Vec<String>,
    /// Where the agent answers [default: this host, at the port of http.listen]
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    address: Option<String>,
    /// The file with the agent's token, to ask from another host [default, for the agent of this host: http.resignTokenFile]
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Sentences for people, or JSON for programs
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Text)]
    output: OutputFormat,
    #[arg(
        long,
        help = "The YAML file [default: $QUORATE_CONFIG, else /etc/quorate/quorate.yaml if it is there]",
        value_name = "FILE"
    )]
    config: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  # the candidate of this host, before its maintenance
  quorate resign --for 10m

  # of several candidates on this host, that of this election
  quorate resign --election reports

  # of many elections of an agent, only these
  quorate resign --election shard-7 --election=shard-{10..19}

  # in a pod
  kubectl exec orders-7c9f-x2x4v -- /quorate resign

  # in a pod of the chart's mode: exec
  kubectl exec orders-7c9f-x2x4v -- /opt/quorate/quorate resign

  # another host's agent, whose http.resignTokenFile holds this token
  quorate resign --address 10.1.2.3:9797 --token-file token

  # the same without this program
  curl -X POST http://localhost:9797/resign?forMs=30000

The leader stops its work, releases the lease, notifies the other candidates, and does not campaign for the \
given time. Another candidate takes over; if there is none, nobody leads. A standby does not campaign for that \
time either. An agent accepts this from its own host, or from anyone who has its token.

Ends with 0 when the agent does not lead any more, and with 1 if it refuses, does not answer, or is of another election.";

/// The range that agents accept.
const STAND_BACK_RANGE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_hours(1));

fn stand_back(text: &str) -> Result<Duration, String> {
    let (shortest, longest) = STAND_BACK_RANGE;
    let asked = duration::parse(text).filter(|asked| (shortest..=longest).contains(asked));
    asked.ok_or_else(|| "give a duration from 1s to 1h, with its unit, as 30s or 1m30s".to_owned())
}

fn address(text: &str) -> Result<String, String> {
    let is_port = |port: &str| port.parse::<u16>().is_ok_and(|port| port > 0);
    let is_host = |host: &str| {
        let is_v6 = host.starts_with('[') && host.ends_with(']');
        !host.is_empty() && (is_v6 || !host.contains([':', '/', '@', ' ']))
    };
    match text.rsplit_once(':') {
        Some((host, port)) if is_host(host) && is_port(port) => Ok(text.to_owned()),
        _ => Err("give host and port, as localhost:9797 or [::1]:9797".to_owned()),
    }
}

pub(super) fn execute(arguments: &ResignArguments) -> anyhow::Result<Exit> {
    let target = match target(arguments) {
        Ok(target) => target,
        Err(sentence) => {
            output::print_error(&sentence);
            return Ok(Exit::Configuration);
        }
    };
    block_on(hand_over::resign(target, arguments.stand_back, arguments.output))?
}

/// The agent to ask, and its token. The configuration is read only without `--address`, for this host's own agent.
///
/// # Errors
///
/// What is wrong with the configuration or the token.
fn target(arguments: &ResignArguments) -> Result<ResignTarget, String> {
    let ResignArguments { election, address, token_file, config, stand_back: _, output: _ } = arguments;
    let named = if election.is_empty() {
        BTreeSet::new()
    } else {
        election_names(election.iter().map(String::as_str)).map_err(|unfit| format!("--election {unfit}"))?
    };
    if let Some(address) = address {
        let bearer = token_file.as_deref().map(bearer).transpose()?;
        let wanted = AgentFilter { elections: named.clone(), identity: None };
        let agent = Agent::new(address.clone(), bearer);
        return Ok(ResignTarget { agent, wanted, named, may_have_moved: false });
    }
    let given = (!election.is_empty()).then(|| election.join(LIST));
    let values = keys::find("election").zip(given).into_iter().collect();
    let flags = Flags { file: config.clone(), values, ..Flags::default() };
    let own = load_own_agent(&flags, &Environment::of_this_process());
    let OwnAgent { http, elections, identity } = own.map_err(|refused| refused.to_string())?;
    let port_0 =
        "http.listen has port 0, so that only the agent's log tells where it answers; give --address";
    let address = own_address(&http).ok_or(port_0)?;
    let bearer = token_file.as_deref().or(http.resign_token_file.as_deref()).map(bearer).transpose()?;
    let wanted = AgentFilter { elections, identity };
    let agent = Agent::new(address, bearer);
    Ok(ResignTarget { agent, wanted, named, may_have_moved: !http.is_listen_given })
}

/// # Errors
///
/// A sentence, which never has the token in it.
fn bearer(file: &Path) -> Result<HeaderValue, String> {
    let remedy = "give the path of a file that holds the agent's token";
    let name = file.display();
    let token =
        files::read_password(file).map_err(|error| format!("the token file {name} {error}; {remedy}"))?;
    let header = HeaderValue::from_str(&format!("Bearer {token}"));
    let mut header =
        header.map_err(|_| format!("the token file {name} has more than a line of text; {remedy}"))?;
    header.set_sensitive(true);
    Ok(header)
}

/// Where the configured agent of this host can be reached; `None` if the kernel chooses its port.
fn own_address(http: &Http) -> Option<String> {
    (http.listen.port() != 0).then(|| reachable(http.listen).to_string())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn addresses_are_host_and_port() {
        for good in ["localhost:9797", "10.1.2.3:1", "[::1]:9797", "orders-0.orders:65535"] {
            assert_eq!(address(good).unwrap(), good);
        }
        for bad in ["", "localhost", ":9797", "host:0", "host:65536", "http://host:9797", "::1:9797", "a@b:1"]
        {
            assert!(address(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn the_own_agent_is_asked_over_loopback_where_it_listens_there() {
        let own = |listen: &str| {
            let listen = listen.parse().unwrap();
            own_address(&Http { listen, is_listen_given: true, resign_token_file: None, socket: None })
        };
        assert_eq!(own("[::]:9797").as_deref(), Some("127.0.0.1:9797"));
        assert_eq!(own("0.0.0.0:80").as_deref(), Some("127.0.0.1:80"));
        assert_eq!(own("[fe80::1]:80").as_deref(), Some("[fe80::1]:80"));
        assert_eq!(own("10.1.2.3:80").as_deref(), Some("10.1.2.3:80"));
        assert_eq!(own("[::]:0"), None);
    }
}
