//! Identifiers that voters store as text: of ballots, server processes, and instances of a voter's data.

use std::fmt;
use std::str::FromStr;

/// The random value of one attempt to be elected; written `quorate:` and 32 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Ballot(pub u128);

impl Ballot {
    /// The prefix of a written ballot.
    pub const PREFIX: &'static str = "quorate:";
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{:032x}", Self::PREFIX, self.0)
    }
}

impl fmt::Debug for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A parse error: a voter returned a text that the protocol never writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed {
    what: &'static str,
    text: String,
}

impl Malformed {
    pub(super) fn new(what: &'static str, text: &str) -> Self {
        Self { what, text: text.chars().take(100).collect() }
    }
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {:?}, which Quorate never writes", self.what, self.text)
    }
}

impl std::error::Error for Malformed {}

impl FromStr for Ballot {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Self, Malformed> {
        text.strip_prefix(Self::PREFIX)
            .and_then(hex_u128)
            .map(Self)
            .ok_or_else(|| Malformed::new("the holder", text))
    }
}

/// Identifies one run of a server: which process it is (`run_id`) and which history of writes it serves
/// (`master_replid`, which changes at every start and every promotion). Written as 40 hexadecimal digits
/// each, with a space between.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct ServerRunId {
    /// `run_id` of `INFO server`.
    pub process: [u8; 20],
    /// `master_replid` of `INFO replication`.
    pub history: [u8; 20],
}

impl fmt::Display for ServerRunId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_hex(f, &self.process)?;
        f.write_str(" ")?;
        write_hex(f, &self.history)
    }
}

impl fmt::Debug for ServerRunId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for ServerRunId {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Self, Malformed> {
        text.split_once(' ')
            .and_then(|(process, history)| {
                Some(Self { process: parse_20_hex_bytes(process)?, history: parse_20_hex_bytes(history)? })
            })
            .ok_or_else(|| Malformed::new("the run", text))
    }
}

/// Identifies a voter's data from its initialisation until the voter loses it. Each loss creates a value that was
/// never used before. Written `{proposal} {time in µs} {run}`, the proposal as 32 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Instance {
    /// Random bits of the candidate whose poll detected the loss of data.
    pub proposal: u128,
    /// The server's time when the voter's data was initialised, in microseconds since 1970.
    pub time_us: u64,
    /// The run of the server in which the voter's data was initialised.
    pub run: ServerRunId,
}

impl fmt::Display for Instance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x} {} {}", self.proposal, self.time_us, self.run)
    }
}

impl fmt::Debug for Instance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Instance {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Self, Malformed> {
        let parse = || {
            let (proposal, rest) = text.split_once(' ')?;
            let (time_us, run) = rest.split_once(' ')?;
            Some(Self {
                proposal: hex_u128(proposal)?,
                time_us: time_us.parse().ok()?,
                run: run.parse().ok()?,
            })
        };
        parse().ok_or_else(|| Malformed::new("the instance", text))
    }
}

/// Writes all digits at once: every request contains an instance, and formatting byte by byte took a fifth of a
/// candidate's computing time in an election.
fn write_hex(f: &mut fmt::Formatter<'_>, bytes: &[u8; 20]) -> fmt::Result {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut text = [0; 40];
    for (pair, byte) in text.chunks_exact_mut(2).zip(bytes) {
        pair.copy_from_slice(&[DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 0xf)]]);
    }
    f.write_str(std::str::from_utf8(&text).map_err(|_| fmt::Error)?)
}

fn hex_u128(digits: &str) -> Option<u128> {
    let is_plain = digits.len() == 32 && digits.bytes().all(|b| b.is_ascii_hexdigit());
    is_plain.then(|| u128::from_str_radix(digits, 16).ok()).flatten()
}

fn parse_20_hex_bytes(digits: &str) -> Option<[u8; 20]> {
    let digits: &[u8; 40] = digits.as_bytes().try_into().ok()?;
    let value = |digit: u8| char::from(digit).to_digit(16);
    let mut bytes = [0; 20];
    for (byte, &[high, low]) in bytes.iter_mut().zip(digits.as_chunks().0) {
        *byte = u8::try_from(value(high)? * 16 + value(low)?).ok()?;
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const RUN: ServerRunId = ServerRunId { process: [0xab; 20], history: [0x01; 20] };

    #[test]
    fn ids_round_trip_through_text() {
        let instance = Instance { proposal: 7, time_us: 1_767_323_045_678_901, run: RUN };
        assert_eq!(instance.to_string().parse(), Ok(instance));
        let ballot = Ballot(u128::MAX - 1);
        assert_eq!(ballot.to_string().parse(), Ok(ballot));
        assert_eq!(RUN.to_string().parse(), Ok(RUN));
    }

    #[test]
    fn malformed_ids_are_rejected_without_panic() {
        for text in ["", "quorate:", "quorate:+1", "quorate:é", &format!("quorate:{}", "g".repeat(32))] {
            assert!(text.parse::<Ballot>().is_err(), "{text}");
        }
        for text in ["", " ", "ab cd", &"é".repeat(20), &format!("{} {}", "a".repeat(40), "é".repeat(20))] {
            assert!(text.parse::<ServerRunId>().is_err(), "{text}");
            assert!(text.parse::<Instance>().is_err(), "{text}");
        }
    }
}
