//! A second replica that evicts its events to disk whenever it can, and sometimes crashes.
//!
//! It must behave exactly like the replica that keeps everything in memory. Like a follower, it builds no answers for
//! some entries, and must still answer retries of them.

use rowlock_types::Applied;

use super::*;
use crate::codec::record_key::event_prefixes;

#[derive(Default)]
pub(super) struct EvictingReplica {
    state: State,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    /// Commands applied since the last flush, as the log keeps them.
    log: Vec<(u64, u64, Command)>,
    pub(super) evicted: u64,
    pub(super) reloaded: u64,
}

fn rows_of(disk: &BTreeMap<Vec<u8>, Vec<u8>>, no: (u16, u32)) -> Vec<(RecordKey, Vec<u8>)> {
    let rows = event_prefixes(no).flat_map(|prefix| {
        let from = disk.range(prefix.to_vec()..);
        from.take_while(move |(row, _)| row.starts_with(&prefix))
    });
    rows.map(|(row, bytes)| (RecordKey::from_bytes(row).unwrap(), bytes.clone())).collect()
}

impl EvictingReplica {
    pub(super) fn new() -> Self {
        Self { state: State::new(Config { clock_bound_ms: BOUND_MS }), ..Self::default() }
    }

    fn reload(&mut self, no: (u16, u32)) {
        self.reloaded += 1;
        let rows = rows_of(&self.disk, no);
        let cold = self.state.cold_event_reader(no).unwrap().read(&rows).unwrap();
        assert_eq!(self.state.audit_cold(cold), Vec::<String>::new(), "audit of a cold event");
        self.state.load_cold_event(no, &rows).unwrap();
        assert_eq!(self.state.cold_events().iter().find(|&&cold| cold == no), None);
    }

    fn apply(
        &mut self,
        stamp_ms: u64,
        index: u64,
        command: &Command,
    ) -> (Option<Applied>, Vec<Change>) {
        let wants_answer = rowlock_proto::shard::mix64(index).is_multiple_of(2);
        let applied = self.state.apply_unless_cold(stamp_ms, index, command, wants_answer);
        let applied = applied.unwrap_or_else(|no| {
            self.reload(no);
            self.state.apply_unless_cold(stamp_ms, index, command, wants_answer).unwrap()
        });
        assert_eq!(applied.is_some(), wants_answer);
        (applied, self.state.take_changes())
    }

    /// Applies the same command, and expects the same answer and changes.
    pub(super) fn apply_and_compare(
        &mut self,
        (stamp_ms, index, command): (u64, u64, &Command),
        (applied, changes): (&Applied, &Vec<Change>),
    ) {
        let (own_applied, own_changes) = self.apply(stamp_ms, index, command);
        assert_eq!(
            (own_applied.as_ref().unwrap_or(applied), &own_changes),
            (applied, changes),
            "a cold event answers differently"
        );
        self.log.push((stamp_ms, index, command.clone()));
        // Evicts more often than it flushes, to check that dirty events stay in memory.
        if index.is_multiple_of(3) {
            self.evicted += self.state.evict_over(0).len() as u64;
        }
        if index.is_multiple_of(5) {
            self.flush();
        }
        assert_eq!(self.state.audit(), Vec::<String>::new());
    }

    fn flush(&mut self) {
        for key in self.state.take_dirty() {
            match self.state.encode_record(key) {
                Some(bytes) => self.disk.insert(key.to_bytes(), bytes),
                None => self.disk.remove(&key.to_bytes()),
            };
        }
        self.log.clear();
    }

    /// Loads the state on disk, event by event, and replays the rest of the log.
    pub(super) fn crash_and_recover(&mut self, expected: &State) {
        let mut state = State::new(Config { clock_bound_ms: BOUND_MS });
        let is_of_event = |key: RecordKey| key.event().is_some();
        for (row, bytes) in &self.disk {
            let key = RecordKey::from_bytes(row).unwrap();
            let is_event_header = matches!(
                key,
                RecordKey::Event(_) | RecordKey::Retention(_) | RecordKey::EventAttributes(_)
            );
            if !is_of_event(key) || is_event_header {
                state.load_record(key, bytes).unwrap();
            }
        }
        state.evict_all_archived();
        for no in state.event_numbers() {
            state.load_cold_event(no, &rows_of(&self.disk, no)).unwrap();
            drop(state.evict_over(0));
        }
        state.finish_load().unwrap();
        self.state = state;
        for (stamp_ms, index, command) in std::mem::take(&mut self.log) {
            self.apply(stamp_ms, index, &command);
            self.log.push((stamp_ms, index, command));
        }
        self.compare(expected);
    }

    /// Checks that the reloaded state and the records on disk match `expected`.
    pub(super) fn compare(&mut self, expected: &State) {
        for event in expected.events_after(None, 10).0 {
            assert_eq!(self.state.event(event.event).as_ref(), Some(&event));
        }
        assert_eq!(self.state.stats(), expected.stats());
        self.flush();
        for no in self.state.cold_events() {
            self.reload(no);
        }
        assert_eq!(self.state.digest(), expected.digest());
        let rows = expected.record_keys().into_iter();
        let rows = rows.filter_map(|key| Some((key.to_bytes(), expected.encode_record(key)?)));
        assert!(self.disk.iter().map(|(row, bytes)| (row.clone(), bytes.clone())).eq(rows));
        assert_eq!(self.state.audit(), Vec::<String>::new());
    }
}

#[test]
fn evicted_event_is_unchanged_after_reload() {
    check_eviction(150, &history());
}

#[test]
fn evicted_waitlist_is_unchanged_after_reload() {
    check_eviction(150, &waitlists::waitlist_history());
}

#[test]
fn evicted_archived_event_is_unchanged_after_reload() {
    check_eviction(150, &retention::retention_history());
}

pub(super) fn check_eviction(cases: u32, history: &BoxedStrategy<Vec<(i64, Op)>>) {
    let counted = Cell::new((0, 0));
    let outcome = runner(cases, 0x0051_ee9f).run(history, |history| {
        let (evicting, (evicted, reloaded)) =
            (run(history, Some(EvictingReplica::new())).1, counted.get());
        let evicting = evicting.expect("it was given one");
        counted.set((evicted + evicting.evicted, reloaded + evicting.reloaded));
        Ok(())
    });
    outcome.unwrap();
    let (evicted, reloaded) = counted.get();
    assert!(evicted > 1_000 && reloaded > 1_000, "{evicted} were evicted, {reloaded} reloaded");
}
