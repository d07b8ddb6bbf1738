//! Divides the records of a cluster among as many or more shards. A slot belongs to shard `slot % shards`, so a new
//! shard may get slots from every old one.
//!
//! A record's new shard and value depend on no record that can change later. So a division can be brought up to date
//! with only the records that changed. The code handles these failures:
//! - Revisions or time would go back for some slot: every new shard gets the greatest revision and clock of all.
//! - A user's list would ignore its bookings' new shards: each row is rewritten to name the new one.
//! - A till would be counted twice, or miss later sales: its sums stay in the shard of the same number, and the
//!   additional shards get it open and empty.
//! - A slot would lack a seat map: each complete one goes to every shard that gets slots from its own, since attributes
//!   and operations name maps too, such as a hall's earlier plans. Shards may have cut one map into different parts, so a
//!   new shard takes all parts from one.
//! - A consumer that begins with the next change would miss the first ones: it is registered in every shard that gets
//!   slots from one of its shards.
//! - Messages that are still owed would get other ids: each old feed stays whole in the shard of the same number, and
//!   its consumers keep their positions there.
//! - The backup's files are mixed up, so that two events could get one number: a record of a foreign slot is refused.
//! - The shards were saved while the cluster version was being raised: all get the greatest.
//!
//! Memberships, list rows and late webhooks keep their old revisions, which are below all new ones. Memory grows with
//! the number of events, venues and maps, and with nothing else.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::ids::{SeatMapHash, TicketId};
use rowlock_proto::shard::{SLOTS, ShardId, Slot};
use rowlock_proto::version::ClusterVersion;
use rowlock_types::shifts::Till;

use crate::codec::{
    self, ConsumersRecord, EventRecord, LosslessRestoresRecord, MapPartRecord, ShardRecord,
    TillRecord, UserRowRecord, VersionRecord,
};
use crate::feed::consumers::{Consumer, Consumers};
use crate::record_key::{Owner, RecordKey};
use crate::replay::{FIRST_VERSION, Rules};
use crate::restores::LosslessRestores;

/// Reason why records can't be divided.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{from} shards can't become {to}: the new number must be from {from} to {SLOTS}")]
    Count { from: u32, to: u32 },
    #[error("cannot decode record {key:?} of shard {shard}")]
    Record { shard: ShardId, key: RecordKey, source: codec::Error },
    #[error(
        "shard {shard} has the record {key:?}, which belongs to shard {owner} of {shards}: a shard is missing, or \
         they are out of order"
    )]
    Misplaced { shard: ShardId, key: RecordKey, owner: ShardId, shards: u32 },
}

/// The records of the old shards, and those of the new ones.
pub trait Shards {
    type Error: From<Error>;

    fn get_old(&mut self, shard: ShardId, key: RecordKey) -> Result<Option<Vec<u8>>, Self::Error>;
    /// Writes a record, or deletes it if `value` is `None`.
    fn put_new(
        &mut self,
        shard: ShardId,
        key: RecordKey,
        value: Option<&[u8]>,
    ) -> Result<(), Self::Error>;
}

/// A division in progress.
#[derive(Debug)]
pub struct Division {
    from: u32,
    to: u32,
    /// IDs of the events and venues so far. The key of a `RequestKey` record does not tell them from tickets.
    events_and_venues: BTreeSet<u128>,
    /// Seat maps that the new shards have.
    maps: BTreeSet<(ShardId, SeatMapHash)>,
}

/// Returns the shard of a slot in a cluster of `shards`.
pub fn shard_of(slot: u16, shards: u32) -> ShardId {
    ShardId(u32::from(slot) % shards)
}

fn read<S: Shards, T>(
    shards: &mut S,
    shard: ShardId,
    key: RecordKey,
    decode: fn(&[u8]) -> Result<T, codec::Error>,
) -> Result<Option<T>, S::Error> {
    let record = shards.get_old(shard, key)?.map(|bytes| decode(&bytes)).transpose();
    Ok(record.map_err(|source| Error::Record { shard, key, source })?)
}

impl Division {
    pub fn new(from: u32, to: u32) -> Result<Self, Error> {
        if from == 0 || to < from || to > u32::from(SLOTS) {
            return Err(Error::Count { from, to });
        }
        Ok(Self { from, to, events_and_venues: BTreeSet::new(), maps: BTreeSet::new() })
    }

    /// Writes a record of the old `shard` to the new shards; `None` stands for a record that was deleted. A shard's
    /// records must come in the order of their keys.
    pub fn move_record<S: Shards>(
        &mut self,
        shards: &mut S,
        shard: ShardId,
        key: RecordKey,
        value: Option<&[u8]>,
    ) -> Result<(), S::Error> {
        if let RecordKey::MapPart(map, _) = key {
            return self.copy_map(shards, shard, map);
        }

        let slot = match key.owner() {
            // `merge_shard_records` writes those that the new shards need.
            Owner::Shard => return Ok(()),
            // These rows describe restores, and belong to the code that keeps the audit chains.
            Owner::Event((SLOTS.., _)) if matches!(key, RecordKey::Chain(_)) => return Ok(()),
            Owner::Event((slot, _)) => slot,
            Owner::Slot(slot) => slot.number(),
            Owner::VenueEventOrTicket(id) if self.events_and_venues.contains(&id) => {
                Slot::of(&id.to_be_bytes()).number()
            }
            Owner::VenueEventOrTicket(ticket) => TicketId(ticket).slot().number(),
            Owner::Till => return self.move_till(shards, shard, key, value),
        };
        let (owner, to) = (shard_of(slot, self.from), shard_of(slot, self.to));
        let value = match (value, owner == shard) {
            (Some(value), true) => value,
            (Some(_), false) => {
                return Err(Error::Misplaced { shard, key, owner, shards: self.from }.into());
            }
            (None, true) => return shards.put_new(to, key, None),
            (None, false) => return Ok(()),
        };
        let damaged = |source| Error::Record { shard, key, source };
        if let RecordKey::UserList(_, Some(booking)) = key {
            let mut row = UserRowRecord::decode(value).map_err(damaged)?;
            row.source = shard_of(booking.slot().number(), self.to).0;
            return shards.put_new(to, key, Some(&UserRowRecord::encode(&row)));
        } else if let RecordKey::Venue(id) = key {
            self.events_and_venues.insert(id.0);
        } else if let RecordKey::Event(_) = key {
            let record = EventRecord::decode(value).map_err(damaged)?;
            self.events_and_venues.insert(record.event.0);
        }
        shards.put_new(to, key, Some(value))
    }

    /// A shift opens its till in every old shard, so each of them can open it in a share of the additional ones.
    fn move_till<S: Shards>(
        &self,
        shards: &mut S,
        shard: ShardId,
        key: RecordKey,
        value: Option<&[u8]>,
    ) -> Result<(), S::Error> {
        shards.put_new(shard, key, value)?;
        let empty = value.map(|_| TillRecord::encode(&Till::default()));
        let mut additional = (shard.0 + self.from..self.to).step_by(self.from as usize);
        additional.try_for_each(|to| shards.put_new(ShardId(to), key, empty.as_deref()))
    }

    /// Gives a map to the new shards that get slots from `shard`. An unfinished upload is left for the round that has its
    /// last part.
    fn copy_map<S: Shards>(
        &mut self,
        shards: &mut S,
        shard: ShardId,
        map: SeatMapHash,
    ) -> Result<(), S::Error> {
        let slots = (0..SLOTS).filter(|&slot| shard_of(slot, self.from) == shard);
        let mut lacking = BTreeSet::from_iter(slots.map(|slot| shard_of(slot, self.to)));
        lacking.retain(|&to| !self.maps.contains(&(to, map)));
        if lacking.is_empty() {
            return Ok(());
        }

        let first = read(shards, shard, RecordKey::MapPart(map, 0), MapPartRecord::decode)?;
        let Some(first) = first else { return Ok(()) };
        let mut parts = Vec::new();
        for key in (0..first.parts).map(|part| RecordKey::MapPart(map, part)) {
            let Some(part) = shards.get_old(shard, key)? else { return Ok(()) };
            parts.push((key, part));
        }

        for to in lacking {
            self.maps.insert((to, map));
            for (key, part) in &parts {
                shards.put_new(to, *key, Some(part))?;
            }
        }
        Ok(())
    }

    /// Writes the records that each shard has one of, and returns the cluster version of the new shards.
    ///
    /// A consumer's position is the new shard's revision only if it has acknowledged every change of the shard's
    /// sources. It has no lease.
    ///
    /// `ConsumerRequests` is left behind. It stops copies that are still in transit, and those go to the old cluster.
    pub fn merge_shard_records<S: Shards>(
        &self,
        shards: &mut S,
    ) -> Result<ClusterVersion, S::Error> {
        let (mut clock_ms, mut revision, mut leases) = (0, 0, 0);
        let (mut version, mut lossless) = (FIRST_VERSION, LosslessRestores::default());
        let (mut events_created, mut old) = (BTreeMap::new(), BTreeMap::new());
        for shard in (0..self.from).map(ShardId) {
            let Some(record) = read(shards, shard, RecordKey::Shard, ShardRecord::decode)? else {
                continue;
            };
            clock_ms = record.clock_ms.max(clock_ms);
            revision = record.revision.max(revision);
            events_created.extend(record.events_created);
            let consumers = read(shards, shard, RecordKey::Consumers, ConsumersRecord::decode)?;
            let consumers = consumers.unwrap_or_default();
            leases = consumers.leases.max(leases);
            old.insert(shard, (record.revision, consumers.by_name));
        }
        // A shard to which no command was applied may have a version all the same.
        for shard in (0..self.from).map(ShardId) {
            let found = read(shards, shard, RecordKey::Version, VersionRecord::decode)?;
            version = found.map_or(version, |found| found.max(version));
            let key = RecordKey::LosslessRestores;
            let found = read(shards, shard, key, LosslessRestoresRecord::decode)?;
            lossless = found.unwrap_or_default().max(lossless);
        }
        for to in (0..self.to).map(ShardId) {
            let slots = (0..SLOTS).skip(to.0 as usize).step_by(self.to as usize);
            let counted = slots.clone().filter_map(|it| Some((it, *events_created.get(&it)?)));
            let record = ShardRecord { clock_ms, revision, events_created: counted.collect() };
            shards.put_new(to, RecordKey::Shard, Some(&record.encode()))?;
            let sources: BTreeSet<ShardId> = slots.map(|slot| shard_of(slot, self.from)).collect();
            let sources: Vec<_> = sources.iter().filter_map(|shard| old.get(shard)).collect();
            let mut by_name = merge_consumers(&sources, &record);
            if Rules::of(version).backup_has_feed() {
                resume_in_own_feed(&mut by_name, old.get(&to), revision);
            }

            let consumers = Consumers { by_name, leases };
            let is_stored = consumers != Consumers::default();
            let consumers = is_stored.then(|| ConsumersRecord::encode(&consumers));
            shards.put_new(to, RecordKey::Consumers, consumers.as_deref())?;
            shards.put_new(to, RecordKey::Version, VersionRecord::encode(version).as_deref())?;
            if lossless != LosslessRestores::default() {
                let record = LosslessRestoresRecord::encode(lossless);
                shards.put_new(to, RecordKey::LosslessRestores, Some(&record))?;
            }
        }
        Ok(version)
    }
}

/// The revision of an old shard, and its consumers.
type OldConsumers = (u64, BTreeMap<String, Consumer>);

/// Merges the consumers of old shards for the new shard `merged`.
fn merge_consumers(sources: &[&OldConsumers], merged: &ShardRecord) -> BTreeMap<String, Consumer> {
    let names: BTreeSet<&String> = sources.iter().flat_map(|(_, all)| all.keys()).collect();
    let merge = |name: &String| {
        let mut consumer =
            Consumer { position: merged.revision, moved_ms: merged.clock_ms, lease: None };
        for (revision, all) in sources {
            let position = all.get(name).map_or(0, |it| it.position);
            if position < *revision {
                consumer.position = consumer.position.min(position);
            }
        }
        (name.clone(), consumer)
    };
    names.into_iter().map(merge).collect()
}

/// Adapts merged consumers to a new shard at `revision` that has the feed of `own`, the old shard of the same number.
fn resume_in_own_feed(
    merged: &mut BTreeMap<String, Consumer>,
    own: Option<&OldConsumers>,
    revision: u64,
) {
    for (name, consumer) in merged {
        // A position of another shard means nothing in this feed. The first skipped revision is after all its changes,
        // and yet tells a lossless restore that the consumer is behind somewhere, so it still learns of the restore.
        if consumer.position < revision {
            consumer.position = revision.saturating_add(1);
        }

        let Some((ended, all)) = own else { continue };
        let Some(before) = all.get(name) else { continue };
        consumer.moved_ms = before.moved_ms;
        if before.position < *ended {
            consumer.position = before.position;
        }
    }
}
