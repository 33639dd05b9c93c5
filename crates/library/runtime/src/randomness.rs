//! Random bits of the operating system.

use quorate_host::random;
use quorate_proto::{Operation, Randomness, VoterRequest};

/// Random bits of the operating system, and a seed in case it refuses later.
pub struct SystemRandomness {
    seed: u64,
    refused: u64,
}

/// The bits of an election's core, except for proposals: most polls of a leader are never sent, and each proposal costs
/// a system call. [`SystemRandomness::complete`] draws it for a poll that is sent.
pub(super) struct CoreRandomness(pub(super) SystemRandomness);

impl SystemRandomness {
    /// # Errors
    ///
    /// The operating system gives none.
    pub fn new() -> Result<Self, random::Error> {
        Ok(Self { seed: random::u64()?, refused: 0 })
    }

    /// Draws the proposal that [`CoreRandomness`] has left out.
    pub(super) fn complete(&mut self, request: &mut VoterRequest) {
        if let Operation::Observe { proposal: Some(proposal), .. } = &mut request.operation {
            *proposal = self.bits_128();
        }
    }
}

impl Randomness for SystemRandomness {
    fn bits(&mut self) -> u64 {
        random::u64().unwrap_or_else(|_| {
            // SplitMix64: every value of the counter gives another one, and the seed is this process's alone.
            self.refused = self.refused.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let mut z = self.seed.wrapping_add(self.refused);
            z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
            z ^ (z >> 31)
        })
    }

    /// With one system call, because each poll needs so many bits.
    fn bits_128(&mut self) -> u128 {
        let mut bytes = [0; 16];
        match random::fill(&mut bytes) {
            Ok(()) => u128::from_ne_bytes(bytes),
            Err(_) => (u128::from(self.bits()) << 64) | u128::from(self.bits()),
        }
    }
}

impl Randomness for CoreRandomness {
    fn bits(&mut self) -> u64 {
        self.0.bits()
    }

    fn bits_128(&mut self) -> u128 {
        self.0.bits_128()
    }

    fn proposal(&mut self) -> u128 {
        0
    }
}
