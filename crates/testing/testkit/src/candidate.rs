//! `quorate run` as a process, and its voters.

mod agent;
mod http;
mod launch;
mod log;
mod log_reader;
mod voters;
mod waiting;

pub use self::agent::{Agent, children};
pub use self::http::{assert_no_repeated_header, body, response, send, send_request};
pub use self::launch::{CONTAINER, Launch, leader_and_standby, voter_timeout};
pub use self::log::{count, log_lines, logged_us};
pub use self::voters::{
    SEEDED_TERM, UNREACHABLE_VOTERS, VOTER_NAMES, Voters, has_lease, is_held, memory_field, record,
};
pub use self::waiting::{boot_time, eventually, since, throughout};
