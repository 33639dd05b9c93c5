//! The errors of `quorate resign`.

use std::io;
use std::path::PathBuf;

use quorate_config::ConfigError;
use quorate_host::files::FileError;
use quorate_http::candidate_discovery::UNIX_SOCKET_TABLE_PATH;

const TOKEN_REMEDY: &str =
    "give the path of a file that holds the token of the candidate's http.resignTokenFile";

/// Why the options and the configuration name no candidate. No message contains the token.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// The name of an election is invalid, for this reason.
    #[error("--election {0}")]
    Election(String),
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The configured port is 0, so the candidate's actual port is unknown.
    #[error("http.listen has port 0, so the actual port is only in the candidate's log; give --address")]
    UnknownPort,
    /// The token file cannot be read.
    #[error("the token file {} {source}; {TOKEN_REMEDY}", file.display())]
    TokenFile {
        /// The token file's path.
        file: PathBuf,
        /// Why the token file cannot be read.
        source: FileError,
    },
    /// The token is not a valid HTTP header value.
    #[error("the token file {} has more than a line of text; {TOKEN_REMEDY}", .0.display())]
    InvalidToken(PathBuf),
}

/// Why a candidate has not resigned. Text that comes from a candidate has been made safe to print.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the message of each variant shows what its fields mean")]
pub enum ResignError {
    /// The address gives no HTTP response.
    #[error("no quorate process responds at {address} ({cause}); start one there, or give its --address")]
    Unreachable { address: String, cause: String },
    /// The response to `/status` does not come from a candidate.
    #[error("the server at {address} is not a quorate process")]
    NotACandidate { address: String },
    /// The response to `/resign` does not come from a candidate.
    #[error(
        "the server at {address} is not a quorate process that can resign (HTTP {code}); give the --address of one"
    )]
    CannotResign { address: String, code: u16 },
    /// The candidate's elections or identity differ from the expected ones.
    #[error(
        "the process at {address} has the election {elections} and the identity {identity}, not the \
         {criteria}, so it was not asked to resign. Start the intended process, or give its --address, which \
         it logs in the line \"listening\". --all asks every quorate process on this host"
    )]
    CandidateMismatch { address: String, elections: String, identity: String, criteria: String },
    /// The candidate lacks one of the named elections.
    #[error(
        "the process at {address} takes no part in the election {election}, so it was not asked to resign"
    )]
    UnknownElection { address: String, election: String },
    /// More than one candidate matches the target.
    #[error(
        "several quorate processes run on this host ({}); name one by {}, or give --all",
        candidates.join(", "),
        if *is_one_election { "--address" } else { "--election or --address" }
    )]
    SeveralCandidates { candidates: Vec<String>, is_one_election: bool },
    /// The kernel's list of sockets cannot be read.
    #[error(
        "cannot list the quorate processes on this host: {UNIX_SOCKET_TABLE_PATH}: {0}; mount /proc, or give each --address"
    )]
    CandidateDiscovery(#[source] io::Error),
    /// The candidate does not accept the request.
    #[error("{address} refuses: {explanation}")]
    Refused { address: String, explanation: String },
    /// The candidate still leads after the longest time allowed for stopping work.
    #[error("its work has still not stopped; check its log")]
    WorkNotStopped,
    /// The candidate has stopped responding before it has shown that its work has stopped.
    #[error("the process at {address} does not answer any more, so its work may still run; check its log")]
    StoppedResponding { address: String },
    /// The caller's progress callback has failed.
    #[error(transparent)]
    Progress(#[from] io::Error),
}
