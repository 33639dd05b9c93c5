//! Short hashes of names, so that several fit into one note.

use serde::{Deserialize, Serialize};

/// 48 bits of a name's FNV-1a hash, which JSON carries exactly. Only a handful of names are ever compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Digest(u64);

impl Digest {
    /// The digest of `name`, which is the same in every version.
    #[must_use]
    pub fn of(name: &str) -> Self {
        Self::from_bytes(name.as_bytes())
    }

    /// The low 16 bits of the digest, for uses in which a collision does no harm.
    pub(crate) fn short(self) -> u16 {
        let [.., high, low] = self.0.to_be_bytes();
        u16::from_be_bytes([high, low])
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        let hash = bytes.iter().copied().fold(0xcbf2_9ce4_8422_2325, mix);
        Self((hash ^ (hash >> 48)) & ((1 << 48) - 1))
    }
}
