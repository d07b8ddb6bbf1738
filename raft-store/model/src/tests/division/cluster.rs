//! A cluster of bare states, and its division.

use rowlock_proto::backup::REVISIONS_SKIPPED;
use rowlock_proto::shard::{ShardId, Slot};
use rowlock_proto::version::ClusterVersion;

use super::super::*;
use super::command;
use rowlock_core::codec::{LosslessRestoresRecord, ShardRecord};
use rowlock_core::division::{Division, Error, Shards, shard_of};

type Rows = BTreeMap<RecordKey, Vec<u8>>;

const CONFIG: Config = Config { clock_bound_ms: BOUND_MS };

/// Every shard has every log index and stamp, so that neither depends on the number of shards.
pub(super) struct Cluster {
    shards: Vec<State>,
    index: u64,
    stamp_ms: u64,
    /// The commands of clients, which they may repeat.
    pub(super) sent: Vec<(Slot, Command)>,
    /// The latest answers to them, each with the index of the first answer if it is a repeat.
    pub(super) answers: Vec<(Answer, u64)>,
    /// Tags of the records that divisions have written.
    pub(super) moved: BTreeSet<u8>,
    /// The maps that each slot was given.
    pub(super) uploads: BTreeSet<(Slot, SeatMapHash)>,
}

impl Cluster {
    pub(super) fn new(shards: u32, is_finalized: bool) -> Self {
        let shards = (0..shards).map(|_| State::new(CONFIG)).collect();
        let (sent, answers, moved, uploads) = Default::default();
        let mut cluster = Self { shards, index: 1, stamp_ms: 0, sent, answers, moved, uploads };
        if is_finalized {
            let version = ClusterVersion::NEWEST.number();
            cluster.apply_everywhere(&CommandKind::RaiseVersion { version });
        }
        cluster
    }

    fn count(&self) -> u32 {
        u32::try_from(self.shards.len()).unwrap()
    }

    pub(super) fn shard_of(&self, slot: Slot) -> ShardId {
        shard_of(slot.number(), self.count())
    }

    pub(super) fn at(&self, slot: Slot) -> &State {
        &self.shards[self.shard_of(slot).0 as usize]
    }

    pub(super) fn states(&self) -> impl Iterator<Item = &State> {
        self.shards.iter()
    }

    pub(super) const fn begin_entry(&mut self, stamp_ms: u64) {
        (self.index, self.stamp_ms) = (self.index + 1, stamp_ms);
    }

    fn apply(&mut self, shard: ShardId, command: &Command) -> rowlock_types::Applied {
        let state = &mut self.shards[shard.0 as usize];
        let applied = state.apply(self.stamp_ms, self.index, command);
        state.take_changes();
        applied
    }

    pub(super) fn send(&mut self, slot: Slot, command: Command) -> Answer {
        let applied = self.apply(self.shard_of(slot), &command);
        self.sent.push((slot, command));
        self.answers.push((applied.answer.clone(), applied.first_index));
        applied.answer
    }

    /// Applies a command that must succeed, and whose content may depend on the number of shards.
    pub(super) fn apply_at(&mut self, slot: Slot, kind: CommandKind) {
        self.apply(self.shard_of(slot), &command(SYSTEM, 0, kind)).answer.unwrap();
    }

    pub(super) fn apply_everywhere(&mut self, kind: &CommandKind) {
        for shard in (0..self.count()).map(ShardId) {
            self.apply(shard, &command(SYSTEM, 0, kind.clone())).answer.unwrap();
        }
    }

    /// Does all work that is due, which would otherwise depend on the commands of a shard's other events.
    pub(super) fn sweep(&mut self) {
        self.apply_everywhere(&CommandKind::ExpireDue { max: u32::MAX });
        self.apply_everywhere(&CommandKind::Life(LifeCommand::Tend { max: u32::MAX }));
    }

    /// Uploads a map as a client does. The number of parts depends on the slot.
    pub(super) fn upload(&mut self, slot: Slot, bytes: &[u8]) -> SeatMapHash {
        let map = SeatMapHash(Sha256::digest(bytes).into());
        self.uploads.insert((slot, map));
        if !self.at(slot).has_seat_map(map) {
            let chunks = bytes.chunks(bytes.len() / usize::from(1 + slot.number() % 5));
            let parts = u32::try_from(chunks.len()).unwrap();
            for (part, data) in (0..).zip(chunks.map(<[u8]>::to_vec)) {
                self.apply_at(slot, CommandKind::PutSeatMapPart { map, part, parts, data });
            }
        }
        map
    }
}

/// A division in progress, with the rows of the new shards.
pub(super) struct Growth {
    division: Division,
    new: Vec<Rows>,
    is_first_round: bool,
}

struct BothClusters<'a> {
    old: &'a [State],
    new: &'a mut [Rows],
}

impl Shards for BothClusters<'_> {
    type Error = Error;

    fn get_old(&mut self, shard: ShardId, key: RecordKey) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.old[shard.0 as usize].encode_record(key))
    }

    fn put_new(&mut self, to: ShardId, key: RecordKey, value: Option<&[u8]>) -> Result<(), Error> {
        let rows = &mut self.new[to.0 as usize];
        match value {
            Some(value) => rows.insert(key, value.to_vec()),
            None => rows.remove(&key),
        };
        Ok(())
    }
}

impl Growth {
    pub(super) fn new(old: &Cluster, shards: u32) -> Self {
        let division = Division::new(old.count(), shards).unwrap();
        Self { division, new: vec![Rows::new(); shards as usize], is_first_round: true }
    }

    /// Moves all records in the first round, and later those that changed.
    pub(super) fn round(&mut self, old: &mut Cluster) {
        for shard in (0..old.count()).map(ShardId) {
            let state = &mut old.shards[shard.0 as usize];
            let changed = state.take_dirty();
            let keys = if self.is_first_round { state.record_keys() } else { changed };
            let mut both = BothClusters { old: &old.shards, new: &mut self.new };
            for key in keys {
                let value = both.get_old(shard, key).unwrap();
                self.division.move_record(&mut both, shard, key, value.as_deref()).unwrap();
            }
        }
        let mut both = BothClusters { old: &old.shards, new: &mut self.new };
        self.division.merge_shard_records(&mut both).unwrap();
        self.is_first_round = false;
    }

    /// Starts the new shards as a restore that lost nothing does.
    pub(super) fn switch(self, mut old: Cluster) -> Cluster {
        let mut shards = Vec::new();
        for mut rows in self.new {
            let mut record = ShardRecord::decode(&rows[&RecordKey::Shard]).unwrap();
            let is_behind =
                |it: &State| record.revision < it.revision() || record.clock_ms < it.clock_ms();
            assert!(!old.states().any(is_behind), "a revision or a clock goes back");
            if rows.contains_key(&RecordKey::Version) {
                let run = rows.get(&RecordKey::LosslessRestores);
                let run = run.map(|it| LosslessRestoresRecord::decode(it).unwrap());
                let run = run.unwrap_or_default().extended(record.revision);
                rows.insert(RecordKey::LosslessRestores, LosslessRestoresRecord::encode(run));
            }
            record.revision += REVISIONS_SKIPPED;
            rows.insert(RecordKey::Shard, record.encode());
            let mut state = State::new(CONFIG);
            for (key, value) in rows {
                old.moved.insert(key.to_bytes()[0]);
                state.load_record(key, &value).unwrap();
            }
            state.finish_load().unwrap();
            assert_eq!(state.audit(), Vec::<String>::new());
            shards.push(state);
        }
        Cluster { shards, ..old }
    }
}
