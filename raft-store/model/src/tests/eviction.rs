//! A second replica that evicts its events and the rows of users to disk whenever it can, and sometimes crashes.
//!
//! It must behave exactly like the replica that keeps everything in memory. Like a follower, it builds no answers for
//! some entries, and must still answer retries of them.

use rowlock_core::codec::record_key::{BODY_TAGS, Tag, event_prefixes};
use rowlock_core::codec::{EventRecord, RetentionRecord};
use rowlock_core::rows::{self, CACHED_TAGS, Fetched, audit_rows};
use rowlock_core::testing::MemoryRows;
use rowlock_proto::shard::mix64;
use rowlock_types::Applied;

use super::*;

#[derive(Default)]
pub(super) struct EvictingReplica {
    state: State,
    disk: MemoryRows,
    /// Rows that were read some commands ago, as by a slow query, and are not installed yet.
    in_flight: Vec<Fetched>,
    /// Commands applied since the last flush, as the log keeps them.
    log: Vec<(u64, u64, Command)>,
    pub(super) evicted: u64,
    pub(super) reloaded: u64,
    rows_evicted: u64,
}

/// Returns all that queries can want of the few users and addresses in the histories.
fn all_wanted() -> Vec<rows::Wanted> {
    use rows::Wanted::{Account, Memberships, User, UserList};
    let of_user = |user| [User(user), Account(user), Memberships(user), UserList(user)];
    let emails = (0..3).map(|number| rows::Wanted::email(&accounts::address(number)));
    (0..USERS).map(UserId).flat_map(of_user).chain(emails).collect()
}

const USERS: u128 = 5;

fn is_cached(row: &[u8]) -> bool {
    CACHED_TAGS.contains(&row[0])
}

fn rows_of(disk: &MemoryRows, no: (u16, u32)) -> Vec<(RecordKey, Vec<u8>)> {
    let rows = event_prefixes(no).flat_map(|prefix| {
        let from = disk.records.range(prefix.to_vec()..);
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
        let mut reader = self.state.cold_event_reader(no);
        reader.read_seat_map(&rows, &mut self.disk).unwrap();
        let cold = reader.read(&rows).unwrap();
        assert_eq!(
            self.state.audit_cold(cold.clone()),
            Vec::<String>::new(),
            "audit of a cold event"
        );
        self.state.install_cold_event(no, cold).unwrap();
        assert_eq!(self.state.cold_events().iter().find(|&&cold| cold == no), None);
    }

    fn apply(
        &mut self,
        stamp_ms: u64,
        index: u64,
        command: &Command,
    ) -> (Option<Applied>, Vec<Change>) {
        let wants_answer = mix64(index).is_multiple_of(2);
        self.disk.load_for(&mut self.state, &command.kind);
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
            "what was evicted answers differently"
        );
        self.log.push((stamp_ms, index, command.clone()));
        // Evicts more often than it flushes, to check that dirty events stay in memory.
        if index.is_multiple_of(3) {
            self.evicted += self.state.evict_over(0).len() as u64;
        }
        if index.is_multiple_of(5) {
            self.flush();
        }
        // The clock differs between histories, and so does the schedule.
        self.disturb_rows(mix64(mix64(stamp_ms) ^ index));
        assert_eq!(self.state.audit(), Vec::<String>::new());
    }

    /// Evicts all or some rows, and begins and ends reads, at random.
    fn disturb_rows(&mut self, dice: u64) {
        if dice & 1 == 0 {
            let bytes_max = if dice & 6 == 0 { self.state.cached_rows().bytes / 2 } else { 0 };
            let evicted = self.state.evict_rows(bytes_max);
            assert!(!evicted.more);
            self.rows_evicted += evicted.entries;
        }
        if (dice >> 4) & 7 == 0 {
            for fetched in self.in_flight.drain(..) {
                self.state.install(fetched);
            }
        }
        if (dice >> 8) & 7 == 0 {
            let missing = all_wanted().into_iter().filter_map(|wanted| self.state.missing(wanted));
            self.in_flight.extend(missing.map(|it| it.read(&mut self.disk).unwrap()));
        }
    }

    /// Checks that a query of users answers as in `expected`, after only its own rows were read.
    pub(super) fn compare_query(&mut self, expected: &State, dice: u64) {
        let user = UserId(u128::from(dice >> 8) % USERS);
        let email = accounts::address(u8::try_from((dice >> 8) % 3).unwrap());
        let (state, disk) = (&mut self.state, &mut self.disk);
        match dice % 8 {
            0 => {
                disk.load(state, rows::Wanted::User(user));
                assert_eq!(state.user(user), expected.user(user));
            }
            1 => {
                disk.load(state, rows::Wanted::email(&email));
                assert_eq!(state.user_by_email(&email), expected.user_by_email(&email));
            }
            2 => {
                disk.load(state, rows::Wanted::Account(user));
                assert_eq!(state.account(user), expected.account(user));
            }
            3 => {
                disk.load(state, rows::Wanted::Memberships(user));
                assert_eq!(state.memberships(user), expected.memberships(user));
            }
            4 => {
                disk.load(state, rows::Wanted::UserList(user));
                assert_eq!(
                    state.user_list(user, None, 0, 99),
                    expected.user_list(user, None, 0, 99)
                );
            }
            _ => assert_eq!(state.user_count(), expected.user_count()),
        }
    }

    fn flush(&mut self) {
        self.disk.flush(&mut self.state);
        self.log.clear();
    }

    /// Loads the state on disk, event by event, and replays the rest of the log.
    pub(super) fn crash_and_recover(&mut self, expected: &State) {
        self.in_flight.clear();
        // As after a snapshot, or after a program without the index has run.
        if self.log.len().is_multiple_of(2) {
            self.disk.rebuild_index();
        }
        let config = Config { clock_bound_ms: BOUND_MS };
        let mut state = State::with_rows_on_disk(config, &mut self.disk).unwrap();
        let records = self.disk.records.clone();
        let is_archived = |no| {
            let row = records.get(&RecordKey::Retention(no).to_bytes());
            row.is_some_and(|bytes| RetentionRecord::decode(bytes).unwrap().is_archived())
        };
        for (row, bytes) in records.iter().filter(|(row, _)| !is_cached(row)) {
            let key = RecordKey::from_bytes(row).unwrap();
            if key.event().is_some_and(is_archived) || BODY_TAGS.contains(&row[0]) {
                continue;
            }
            if matches!(key, RecordKey::Event(_)) {
                let map = EventRecord::decode(bytes).unwrap().spec.map;
                self.disk.load(&mut state, rows::Wanted::SeatMap(map));
            }
            state.load_record(key, bytes).unwrap();
        }
        for no in state.event_numbers() {
            state.load_cold_event(no, &rows_of(&self.disk, no)).unwrap();
            drop(state.evict_over(0));
        }
        let events = records.keys().filter(|row| row[0] == Tag::Event as u8).count();
        state.finish_load_without((events - state.event_numbers().len()) as u64).unwrap();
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
        let keys = expected.record_keys();
        for &key in keys.iter().filter(|&&key| !is_cached(&key.to_bytes())) {
            assert_eq!(self.state.encode_record(key), expected.encode_record(key), "{key:?}");
        }
        let rows = keys.into_iter();
        let rows = rows.filter_map(|key| Some((key.to_bytes(), expected.encode_record(key)?)));
        assert!(self.disk.records.clone().into_iter().eq(rows));
        assert_eq!(audit_rows(&mut self.disk).unwrap(), Vec::<String>::new());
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

#[test]
fn evicted_accounts_are_unchanged_after_reload() {
    check_row_eviction(&accounts::account_history());
    check_row_eviction(&accounts::guest_history());
}

#[test]
fn evicted_moves_are_unchanged_after_reload() {
    check_eviction(350, &moves::move_history());
}

#[test]
fn evicted_cards_and_pending_changes_are_unchanged_after_reload() {
    check_eviction(200, &purchases::purchase_history());
}

#[test]
fn evicted_user_lists_are_unchanged_after_reload() {
    check_row_eviction(&user_lists::user_list_history());
}

#[test]
fn evicted_memberships_are_unchanged_after_reload() {
    check_row_eviction(&organisations::organisation_history());
}

#[test]
fn evicted_journal_is_unchanged_after_reload() {
    check_row_eviction(&idempotency::journal_history());
}

fn check_row_eviction(history: &BoxedStrategy<Vec<(i64, Op)>>) {
    let evicted = Cell::new(0);
    let outcome = runner(100, 0x0051_ee9f).run(history, |history| {
        let evicting = run(history, Some(EvictingReplica::new())).1.expect("it was given one");
        evicted.set(evicted.get() + evicting.rows_evicted);
        Ok(())
    });
    outcome.unwrap();
    assert!(evicted.get() > 1_000, "{} were evicted", evicted.get());
}

/// Runs the parts of `cases` that are in the `SLICE`.
pub(super) fn check_eviction(cases: u32, history: &BoxedStrategy<Vec<(i64, Op)>>) {
    for seed in histories::seeds_of_parts(0x0051_ee9f) {
        check_part(seed, cases / histories::PARTS, history);
    }
}

/// Repeats with further seeds until enough events were evicted and reloaded.
fn check_part(seed: u64, cases: u32, history: &BoxedStrategy<Vec<(i64, Op)>>) {
    const ROUNDS_MAX: u64 = 20;

    let counted = Cell::new((0, 0));
    for round in 0..ROUNDS_MAX {
        let outcome = runner(cases, seed + round).run(history, |history| {
            let (evicting, (evicted, reloaded)) =
                (run(history, Some(EvictingReplica::new())).1, counted.get());
            let evicting = evicting.expect("it was given one");
            counted.set((evicted + evicting.evicted, reloaded + evicting.reloaded));
            Ok(())
        });
        outcome.unwrap();

        let (evicted, reloaded) = counted.get();
        if evicted > 1_000 && reloaded > 1_000 {
            return;
        }
    }

    let (evicted, reloaded) = counted.get();
    panic!("only {evicted} were evicted, and {reloaded} reloaded");
}
