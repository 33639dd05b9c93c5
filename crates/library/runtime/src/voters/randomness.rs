//! Random bits of the operating system.

use quorate_host::random;
use quorate_proto::{Operation, Randomness, VoterRequest};

/// Random bits from the operating system, which has shown that it gives them.
pub struct SystemRandomness(());

/// The core's source of randomness, which returns zero for a poll's proposal (a random id for an empty
/// voter). Each proposal costs a system call, and most polls of a leader are never sent.
/// [`SystemRandomness::fill_proposal`] fills in the proposal when a poll is sent.
pub(crate) struct CoreRandomness(pub(crate) SystemRandomness);

impl SystemRandomness {
    /// Asks the operating system once, so that a lack of random bits is an error at the start, and not a
    /// panic later.
    ///
    /// # Errors
    ///
    /// If the operating system provides no random bits.
    pub fn new() -> Result<Self, random::Error> {
        random::u64().map(|_| Self(()))
    }

    /// Fills in a poll's proposal (a random id for an empty voter), which [`CoreRandomness`] has left at
    /// zero.
    pub(crate) fn fill_proposal(&mut self, request: &mut VoterRequest) {
        if let Operation::Observe { proposal: Some(proposal), .. } = &mut request.operation {
            *proposal = self.bits_128();
        }
    }
}

impl Randomness for SystemRandomness {
    fn bits(&mut self) -> u64 {
        random::expect_u64()
    }

    /// Gets all 128 bits with one system call, because every poll needs that many.
    fn bits_128(&mut self) -> u128 {
        u128::from_ne_bytes(random::expect_bytes())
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
