//! The record of an event's audit chain.

use super::{Error, decode, encode};

/// Length of an event's audit chain, and its hash there.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ChainRecord {
    pub head: [u8; 32],
    /// Number of changes in the chain.
    pub changes: u64,
    /// Revision of the last change in the chain.
    pub revision: u64,
}

impl ChainRecord {
    pub fn encode(&self) -> Vec<u8> {
        encode((self.head, self.changes, self.revision), 48)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let (head, changes, revision) = decode(bytes)?;
        Ok(Self { head, changes, revision })
    }
}
