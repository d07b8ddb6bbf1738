//! The order of a draw, computed from what the waiting room publishes, as docs/sell/on-sales.md describes. It shares
//! no code with the cluster, so that comparing both results is a check.

use sha2::{Digest as _, Sha256};

const TURNS: u8 = 20;

/// A draw that is over.
#[derive(Clone, Debug)]
pub struct Draw {
    pub seed: [u8; 32],
    pub entries: u32,
}

/// The seed that belongs to a secret and a public value.
pub fn seed(secret: &[u8], public_value: &[u8]) -> [u8; 32] {
    Sha256::new().chain_update(secret).chain_update(public_value).finalize().into()
}

impl Draw {
    fn add(&self, turn: u8, value: u64, size: u64) -> u64 {
        let value = u32::try_from(value).unwrap_or(u32::MAX).to_be_bytes();
        let digest = Sha256::new().chain_update(self.seed).chain_update([turn]).chain_update(value);
        let digest: [u8; 32] = digest.finalize().into();
        digest[..8].iter().fold(0, |number: u64, byte| number << 8 | u64::from(*byte)) % size
    }

    /// Returns the place that the draw gives to an entry, both counted from 0. Later entries follow it, first come,
    /// first served.
    pub fn place(&self, entry: u32) -> u32 {
        if entry >= self.entries {
            return entry;
        }
        let entries = u64::from(self.entries);
        let wide = (2..).step_by(2).find(|wide| wide * wide >= entries).unwrap_or(2);
        let high = entries.div_ceil(wide);
        let mut at = u64::from(entry);
        loop {
            let (mut line, mut column) = (at / wide, at % wide);
            for turn in 0..TURNS {
                if turn % 2 == 0 {
                    column = (column + self.add(turn, line, wide)) % wide;
                } else {
                    line = (line + self.add(turn, column, high)) % high;
                }
            }
            at = line * wide + column;
            if at < entries {
                return u32::try_from(at).unwrap_or(u32::MAX);
            }
        }
    }
}
