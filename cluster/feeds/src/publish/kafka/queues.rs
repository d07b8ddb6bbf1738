//! Divides the records of a topic into partitions and batches.

use std::collections::{BTreeMap, VecDeque};

use anyhow::Context as _;

use super::super::Event;
use super::super::event::MEDIA_TYPE;

/// Most bytes of keys, values and headers in one request, unless a single record has more. By default, a partition
/// takes 1 MiB at once. A broker answers a request beyond its own limit only by closing the connection.
pub(super) const REQUEST_BYTES_MAX: usize = 512 << 10;

/// An event as a record.
pub(super) struct Message<'a> {
    pub(super) event: &'a Event,
    pub(super) headers: Vec<(&'static str, &'a str)>,
    pub(super) body: Vec<u8>,
}

impl<'a> Message<'a> {
    pub(super) fn new(event: &'a Event, flat: bool) -> anyhow::Result<Self> {
        if flat {
            let (headers, body) = event.to_flat();
            return Ok(Self { event, headers: headers.into(), body });
        }
        Ok(Self { event, headers: vec![("content-type", MEDIA_TYPE)], body: event.to_json()? })
    }

    pub(super) fn bytes(&self) -> usize {
        let headers = self.headers.iter().map(|(name, value)| name.len() + value.len());
        self.event.subject.len() + self.body.len() + headers.sum::<usize>()
    }
}

/// Records that go to one partition together.
pub(super) type Batch<'a> = Vec<Message<'a>>;

/// The batches that each partition has not stored yet, in order.
pub(super) struct Queues<'a> {
    by_partition: BTreeMap<i32, VecDeque<Batch<'a>>>,
}

impl<'a> Queues<'a> {
    pub(super) fn new(messages: Vec<Message<'a>>, partitions: u32) -> anyhow::Result<Self> {
        let mut by_partition: BTreeMap<i32, VecDeque<Batch<'a>>> = BTreeMap::new();
        let mut last_batch_bytes: BTreeMap<i32, usize> = BTreeMap::new();
        for message in messages {
            let partition = hash(message.event.subject.as_bytes()).checked_rem(partitions);
            let partition = partition.context("the topic has no partitions")?.cast_signed();
            let queue = by_partition.entry(partition).or_default();
            let filled = last_batch_bytes.entry(partition).or_default();

            let bytes = message.bytes();
            match queue.back_mut() {
                Some(batch) if *filled + bytes <= REQUEST_BYTES_MAX => {
                    batch.push(message);
                    *filled += bytes;
                }
                Some(_) | None => {
                    queue.push_back(vec![message]);
                    *filled = bytes;
                }
            }
        }
        Ok(Self { by_partition })
    }

    /// Returns the number of records that wait.
    pub(super) fn records(&self) -> usize {
        self.by_partition.values().flatten().map(Vec::len).sum()
    }

    /// Returns the only batch of each partition that may be sent.
    pub(super) fn first_batches(&self) -> Vec<(i32, &[Message<'a>])> {
        let queues = self.by_partition.iter();
        queues.filter_map(|(&number, queue)| Some((number, queue.front()?.as_slice()))).collect()
    }

    /// Removes a partition's first batch.
    pub(super) fn pop(&mut self, partition: i32) -> Batch<'a> {
        self.by_partition.get_mut(&partition).and_then(VecDeque::pop_front).unwrap_or_default()
    }

    /// Puts a batch of several records back in front of its partition's queue, as two batches.
    pub(super) fn put_back_halves(&mut self, partition: i32, mut batch: Batch<'a>) {
        let second_half = batch.split_off(batch.len() / 2);
        let queue = self.by_partition.entry(partition).or_default();
        queue.push_front(second_half);
        queue.push_front(batch);
    }
}

/// Returns the hash of a key as Kafka's Java client computes it: murmur2 without the sign.
pub fn hash(key: &[u8]) -> u32 {
    const M: u32 = 0x5bd1_e995;
    let len = u32::try_from(key.len()).unwrap_or(u32::MAX);
    let mut hash = 0x9747_b28c ^ len;
    let (words, rest) = key.as_chunks::<4>();
    for word in words {
        let mixed = u32::from_le_bytes(*word).wrapping_mul(M);
        hash = hash.wrapping_mul(M) ^ (mixed ^ (mixed >> 24)).wrapping_mul(M);
    }
    if !rest.is_empty() {
        let last = rest.iter().rev().fold(0, |last, &byte| (last << 8) | u32::from(byte));
        hash = (hash ^ last).wrapping_mul(M);
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(M);
    (hash ^ (hash >> 15)) & 0x7fff_ffff
}
