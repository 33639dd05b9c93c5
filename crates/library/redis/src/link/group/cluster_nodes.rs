//! Reads what a node says of its cluster (`CLUSTER NODES`), and finds the slot of a key prefix.

const SLOTS: u16 = 16384;

/// A line of `CLUSTER NODES`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Node<'a> {
    pub(super) id: &'a str,
    /// The node's host name if it announces one, and otherwise its IP address.
    pub(super) host: &'a str,
    /// The node's IP address; empty if the node does not know its own address yet.
    pub(super) ip: &'a str,
    pub(super) port: u16,
    flags: &'a str,
    pub(super) epoch: u64,
    slots: Vec<&'a str>,
}

impl<'a> Node<'a> {
    /// Parses a line of the form `ID IP:PORT@BUS[,HOST[,…]] FLAGS PRIMARY PING PONG EPOCH LINK SLOTS…`
    pub(super) fn parse(line: &'a str) -> Option<Self> {
        let fields: Vec<&str> = line.split_ascii_whitespace().collect();
        let [id, address, flags, _, _, _, epoch, _, slots @ ..] = &fields[..] else { return None };
        let mut parts = address.split(',');
        let (ip, port) = parts.next()?.split('@').next()?.rsplit_once(':')?;
        let host = parts.next().filter(|host| !host.is_empty()).unwrap_or(ip);
        Some(Self {
            id,
            host,
            ip,
            port: port.parse().ok()?,
            flags,
            epoch: epoch.parse().ok()?,
            slots: slots.to_vec(),
        })
    }

    pub(super) fn has_flag(&self, flag: &str) -> bool {
        self.flags.split(',').any(|own| own == flag)
    }

    /// Whether the node may respond: it has not failed, has finished its handshake, and has an address.
    pub(super) fn is_up(&self) -> bool {
        !["fail", "handshake", "noaddr"].iter().any(|flag| self.has_flag(flag))
    }

    /// Whether the node serves `slot`. Ignores the extra entries in brackets for slots that are being
    /// migrated.
    pub(super) fn owns(&self, slot: u16) -> bool {
        self.slots.iter().any(|range| {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            matches!((first.parse(), last.parse()), (Ok(first), Ok(last)) if (first..=last).contains(&slot))
        })
    }
}

/// The slot of all keys with this hash tag: its CRC-16/XMODEM, as Redis Cluster specifies.
pub(super) fn slot_of(tag: &str) -> u16 {
    let shifted = |sum: u16, _| if sum & 0x8000 == 0 { sum << 1 } else { (sum << 1) ^ 0x1021 };
    tag.bytes().fold(0, |sum, byte| (0..8).fold(sum ^ (u16::from(byte) << 8), shifted)) % SLOTS
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn node_hostname_is_preferred_over_ip() {
        for (address, host) in [
            ("10.0.0.1:7000@17000", "10.0.0.1"),
            ("::1:7000@17000,,tls-port=0,shard-id=ab", "::1"),
            ("10.0.0.1:7000@17000,n1.example", "n1.example"),
            (":7000@17000", ""),
        ] {
            let line = format!("ab {address} myself,master - 0 0 3 connected 0-9 12 [11-<-cd]");
            let node = Node::parse(&line).unwrap();
            assert_eq!((node.host, node.port, node.epoch), (host, 7000, 3));
            assert_eq!([9, 10, 11, 12].map(|slot| node.owns(slot)), [true, false, false, true]);
        }
    }

    #[test]
    fn hash_slot_matches_crc16_test_vector() {
        assert_eq!(slot_of("123456789"), 0x31C3);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn slot_ranges_parse_despite_trailing_text(first in 0..SLOTS, last in 0..SLOTS, slot in 0..SLOTS, rest in "[^0-9]*") {
            let line = format!("ab h:1@2 master - 0 0 3 connected {first}-{last} {rest}");
            prop_assert_eq!(Node::parse(&line).unwrap().owns(slot), first <= slot && slot <= last);
        }
    }
}
