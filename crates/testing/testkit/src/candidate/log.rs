//! The lines of a candidate's log.

use serde_json::Value;

/// When a line was logged, in microseconds.
pub fn logged_us(line: &Value) -> i64 {
    line["timestamp"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap().as_microsecond()
}

/// The lines whose message starts with `message`.
pub fn log_lines(log: &str, message: &str) -> Vec<Value> {
    let lines = log.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.filter(|line| line["message"].as_str().is_some_and(|said| said.starts_with(message))).collect()
}

/// Counts the lines whose message starts with `message`.
pub fn count(log: &str, message: &str) -> usize {
    log_lines(log, message).len()
}
