//! The record of a cluster.

use bincode::{Decode, Encode};

use super::{Error, decode, encode};
use crate::cluster::ClusterRecord;

#[derive(Encode, Decode)]
struct ClusterV1 {
    epoch: u64,
    bytes: Vec<u8>,
}

/// See [`ClusterRecord`].
#[derive(Debug)]
pub struct ClusterRow;

impl ClusterRow {
    pub fn encode(record: &ClusterRecord) -> Vec<u8> {
        let ClusterRecord { epoch, bytes } = record.clone();
        let capacity = bytes.len() + 16;
        encode(ClusterV1 { epoch, bytes }, capacity)
    }

    pub fn decode(bytes: &[u8]) -> Result<ClusterRecord, Error> {
        let ClusterV1 { epoch, bytes } = decode(bytes)?;
        Ok(ClusterRecord { epoch, bytes })
    }
}
