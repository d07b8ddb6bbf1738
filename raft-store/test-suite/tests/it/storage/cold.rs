//! Replicas that leave events on disk, compared with one that keeps all in memory: there is no difference.

use std::sync::{Arc, Mutex};

use openraft::EntryPayload as Payload;
use openraft::RaftSnapshotBuilder;
use openraft::storage::RaftStateMachine;
use rowlock_core::{ARCHIVE_AFTER_MS, MoneyFilter, State};
use rowlock_proto::ids::EventId;
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::failpoint::{self, Point};
use rowlock_raft_store::pressure::Floors;
use rowlock_raft_store::residency::Residency;
use rowlock_raft_store::store::{Store, Tuning};
use rowlock_raft_store::types::Entry;
use rowlock_types::{
    Batch, COLLECT_MAX, Command, CommandKind, EventPatch, EventState, LifeCommand, Subject,
};

use super::replica::{
    EVENT, Replica, STORY, entry, hold, identity, log_id, manual_flush, payload, run, sale, system,
    term,
};

/// A replica that keeps as little in memory as it may.
fn forgetful(engine: &MemEngine) -> Replica {
    let tuning = Tuning { event_cache_bytes: 0, ..manual_flush() };
    let store = Store::open_on(Arc::new(engine.clone()), identity(1), tuning).unwrap();
    Replica::of(store, 1).unwrap()
}

fn later(index: u64, stamp_ms: u64, commands: Vec<Command>) -> Entry {
    let payload = Payload::Normal(payload(&Batch { stamp_ms, commands }));
    Entry { log_id: log_id(term(STORY), index), payload }
}

/// The story, then the end of its holds, then some new ones: each entry, and whether its event is quiet after it.
fn entries() -> Vec<(Entry, bool)> {
    let mut entries: Vec<_> = (0..STORY).map(|index| (entry(index), false)).collect();
    let sweep = || vec![system(CommandKind::ExpireDue { max: 1_000 })];
    entries.push((later(STORY, 50_000, sweep()), true));
    entries.push((later(STORY + 1, 51_000, vec![hold(900), hold(901)]), false));
    entries.push((later(STORY + 2, 51_100, vec![hold(900)]), false));
    entries.push((later(STORY + 3, 60_000, sweep()), true));
    entries
}

async fn live(replica: &mut Replica, entry: &Entry) {
    replica.append(vec![entry.clone()]).await.unwrap();
    replica.apply(vec![entry.clone()]).await.unwrap();
}

#[test]
fn p4_what_was_left_on_disk_answers_as_if_it_never_had_been() {
    run(async {
        let engine = MemEngine::new();
        let mut plain = Replica::open(Arc::new(MemEngine::new())).unwrap();
        let mut cold = forgetful(&engine);
        for (entry, quiet) in entries() {
            live(&mut plain, &entry).await;
            live(&mut cold, &entry).await;
            let digest = cold.state.digest().unwrap();
            assert_eq!(digest, plain.state.digest().unwrap());
            // Before the first command there is no row yet.
            if digest.revision > 0 {
                assert_eq!(digest.digest, plain.digest(), "rows hash as the state in memory does");
            }
            let residency = cold.state.residency();
            assert_eq!(residency.cold_events, u64::from(quiet), "after {:?}", entry.log_id);
            assert!(!quiet || residency.bytes == 0);
            assert_eq!(cold.state.audit().unwrap(), Vec::<String>::new());
            assert_eq!(cold.state.residency().cold_events, u64::from(quiet), "left again");
            // Showing an event without its seats needs no disk.
            let look = |replica: &Replica| replica.state.read(|state| state.event(EVENT)).unwrap();
            assert_eq!(look(&cold), look(&plain));
            assert_eq!(cold.state.residency().loads, residency.loads);
        }
        let seats = |state: &State| (state.seats(EVENT), state.bookings_of(EVENT, 0, 1_000));
        let subject = Some(Subject::Event(EVENT));
        let expected = plain.state.read(seats).unwrap();
        assert_eq!(cold.state.read_of(subject, seats).unwrap(), expected);
        let Residency { loads, evictions, .. } = cold.state.residency();
        assert!(loads >= 2 && evictions >= 2, "{loads} loads, {evictions} evictions");

        // A restart also leaves on disk what it may.
        let digest = cold.state.digest().unwrap();
        drop(cold);
        let mut again = forgetful(&engine);
        assert_eq!(again.state.residency().cold_events, 1);
        assert_eq!(again.state.digest().unwrap(), digest);
        assert_eq!(again.state.read_of(subject, seats).unwrap(), expected);

        // So does a replica that takes a snapshot from it.
        let mut builder = again.machine.get_snapshot_builder().await;
        let built = builder.build_snapshot().await.unwrap();
        let mut taker = forgetful(&MemEngine::new());
        let mut receiver = taker.state.receive_snapshot();
        let mut reader = built.snapshot.into_reader().unwrap();
        while let Some(chunk) = reader.next_chunk().unwrap() {
            receiver.push(&chunk).unwrap();
        }
        let (meta, data) = receiver.finish().unwrap();
        taker.machine.install_snapshot(&meta, data).await.unwrap();
        assert_eq!(taker.state.residency().cold_events, 1);
        assert_eq!(taker.state.digest().unwrap().digest, digest.digest);
        assert_eq!(taker.state.read_of(subject, seats).unwrap(), expected);
    });
}

/// Reading an event back does not hold up the shard: commands go on meanwhile, also on that event.
#[test]
fn p4_commands_are_applied_while_an_event_is_read_back() {
    let mut plain = Replica::open(Arc::new(MemEngine::new())).unwrap();
    let mut cold = forgetful(&MemEngine::new());
    let mut entries = entries().into_iter().map(|(entry, _)| entry);
    run(async {
        for entry in entries.by_ref().take(usize::try_from(STORY).unwrap() + 1) {
            live(&mut plain, &entry).await;
            live(&mut cold, &entry).await;
        }
        cold.state.flush().unwrap();
    });
    let next = entries.next().unwrap();
    run(live(&mut plain, &next));

    let state = cold.state.clone();
    assert_eq!(state.residency().cold_events, 1);
    let (cold, meanwhile) = (Arc::new(Mutex::new(cold)), Arc::new(Mutex::new(Some(next))));
    let replica = Arc::clone(&cold);
    failpoint::arm(Point::EventRead, move || {
        let entry = meanwhile.lock().unwrap().take().unwrap();
        // On another thread, like apply: it would wait for ever for a lock that the reader has.
        std::thread::scope(|scope| {
            scope.spawn(|| run(live(&mut replica.lock().unwrap(), &entry)));
        });
    });
    let seats = |state: &State| (state.seats(EVENT), state.bookings_of(EVENT, 0, 1_000));
    let seen = state.read_of(Some(Subject::Event(EVENT)), seats).unwrap();
    failpoint::disarm();
    assert_eq!(seen, plain.state.read(seats).unwrap(), "the new hold is there");
    let cold = cold.lock().unwrap();
    assert_eq!(cold.state.digest().unwrap(), plain.state.digest().unwrap());
    assert_eq!(cold.state.audit().unwrap(), Vec::<String>::new());
}

/// Otherwise all sales of a shard would stop for as long as an audit takes.
#[test]
fn commands_go_on_while_a_state_is_audited() {
    let engine = MemEngine::new();
    let mut cold = forgetful(&engine);
    let mut entries = entries().into_iter().map(|(entry, _)| entry);
    run(async {
        for entry in entries.by_ref().take(usize::try_from(STORY).unwrap() + 1) {
            live(&mut cold, &entry).await;
        }
        cold.state.flush().unwrap();
    });
    let state = cold.state.clone();
    assert_eq!(state.residency().cold_events, 1);
    let cold = Arc::new(Mutex::new(cold));
    for point in [Point::EventRead, Point::EventAudited] {
        let (replica, next) = (Arc::clone(&cold), entries.next().unwrap());
        let (mut next, before) = (Some(next), state.applied_index());
        failpoint::arm(point, move || {
            let Some(entry) = next.take() else { return };
            // On another thread, like apply: it would wait for ever for a lock that the audit has.
            std::thread::scope(|scope| {
                scope.spawn(|| run(live(&mut replica.lock().unwrap(), &entry)));
            });
        });
        assert_eq!(state.audit().unwrap(), Vec::<String>::new());
        failpoint::disarm();
        assert!(state.applied_index() > before, "{point:?}");
    }
}

#[test]
fn shortage_of_memory_evicts_idle_events_above_the_floor_and_changes_no_answer() {
    run(async {
        for (event_bytes, is_spared) in [(0, false), (1 << 20, true)] {
            let cache_floors = Floors { event_bytes, user_bytes: 0 };
            let tuning = Tuning { cache_floors, ..manual_flush() };
            let store = Store::open_on(Arc::new(MemEngine::new()), identity(1), tuning).unwrap();
            store.pressure().set_spare_bytes(-(1 << 30));
            let mut short = Replica::of(store, 1).unwrap();
            let mut plain = Replica::open(Arc::new(MemEngine::new())).unwrap();

            for (entry, is_idle) in entries() {
                live(&mut plain, &entry).await;
                live(&mut short, &entry).await;
                assert_eq!(short.state.digest().unwrap(), plain.state.digest().unwrap());

                let Residency { bytes, cold_events, .. } = short.state.residency();
                assert_eq!(cold_events, u64::from(is_idle && !is_spared), "{:?}", entry.log_id);
                let cached_bytes = bytes + short.state.user_cache().bytes;
                assert_eq!(short.store.pressure().cached_bytes(), cached_bytes);
            }
        }
    });
}

#[test]
fn group_that_opens_during_a_shortage_leaves_idle_events_on_disk() {
    run(async {
        let engine = MemEngine::new();
        let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
        for (entry, _) in entries() {
            live(&mut replica, &entry).await;
        }
        replica.state.flush().unwrap();
        drop(replica);

        for (spare_bytes, cold_events) in [(0, 0), (-(1 << 30), 1)] {
            let engine = Arc::new(engine.clone());
            let store = Store::open_on(engine, identity(1), manual_flush()).unwrap();
            store.pressure().set_spare_bytes(spare_bytes);
            assert_eq!(Replica::of(store, 1).unwrap().state.residency().cold_events, cold_events);
        }
    });
}

/// This also works if memory is full: events that are not about to be sold make room.
#[test]
fn an_event_is_in_memory_again_when_its_sale_begins() {
    const OTHER: EventId = EventId(78);
    const MINUTE_MS: u64 = 60_000;
    let index = STORY + 4;
    let patch = EventPatch { sale_start_ms: Some(31 * MINUTE_MS), ..EventPatch::default() };
    let postpone = system(CommandKind::UpdateEvent { event: EVENT, patch: Box::new(patch) });
    let mut others: Vec<Command> = sale().split_off(1);
    for command in &mut others {
        match &mut command.kind {
            CommandKind::CreateEvent { event, .. } | CommandKind::PublishEvent { event } => {
                *event = OTHER;
            }
            other => panic!("{other:?}"),
        }
    }
    others.extend((0..250).map(|pair| {
        let kind = CommandKind::HoldSeats { event: OTHER, seats: vec![pair * 2, pair * 2 + 1] };
        Command { kind, ..hold(2_000 + u64::from(pair)) }
    }));
    let expire = || vec![system(CommandKind::ExpireDue { max: 1_000 })];
    let after = [
        later(index, MINUTE_MS, vec![postpone]),
        later(index + 1, MINUTE_MS, others),
        later(index + 2, 3 * MINUTE_MS, expire()),
    ];
    run(async {
        let mut plain = Replica::open(Arc::new(MemEngine::new())).unwrap();
        // Memory is counted when the state is written.
        let bytes = |replica: &Replica| {
            replica.state.flush().unwrap();
            replica.state.residency().bytes
        };
        let mut before = 0;
        for entry in entries().into_iter().map(|(entry, _)| entry).chain(after.clone()) {
            if entry.log_id.index == index + 1 {
                before = bytes(&plain);
            }
            live(&mut plain, &entry).await;
        }
        // The other event takes nine tenths of the cache, the level down to which events are evicted.
        let event_cache_bytes = ((bytes(&plain) - before) * 10).div_ceil(9);
        let tuning = Tuning { event_cache_bytes, ..manual_flush() };
        let store = Store::open_on(Arc::new(MemEngine::new()), identity(1), tuning).unwrap();
        let mut full = Replica::of(store, 1).unwrap();
        for entry in entries().into_iter().map(|(entry, _)| entry).chain(after) {
            live(&mut full, &entry).await;
            full.state.flush().unwrap();
        }
        let cold = |replica: &Replica| {
            let cold = replica.state.read(State::cold_events).unwrap();
            let number = |event| replica.state.read(|state| state.event_number(event)).unwrap();
            [EVENT, OTHER].map(|event| cold.contains(&number(event).unwrap()))
        };
        assert_eq!(cold(&full), [true, false], "it was not used for longest");
        full.state.read_ahead().unwrap();
        assert_eq!(cold(&full), [true, false], "its sale is half an hour away");
        live(&mut full, &later(index + 3, 25 * MINUTE_MS, expire())).await;
        full.state.read_ahead().unwrap();
        assert_eq!(cold(&full), [false, true]);
        assert_eq!(full.state.audit().unwrap(), Vec::<String>::new());
    });
}

/// Power is cut between any two steps: cold events were on disk before they were evicted.
#[test]
fn p3_a_crash_after_an_eviction_loses_nothing() {
    run(async {
        let entries = entries();
        for cut in 1..entries.len() {
            let engine = MemEngine::new();
            let mut plain = Replica::open(Arc::new(MemEngine::new())).unwrap();
            let mut cold = forgetful(&engine);
            for (index, (entry, _)) in entries[..cut].iter().enumerate() {
                live(&mut plain, entry).await;
                live(&mut cold, entry).await;
                if index % 3 == 0 {
                    cold.state.flush().unwrap();
                }
            }
            let persisted = cold.state.persisted_index();
            drop(cold);
            let mut again = forgetful(&engine);
            assert_eq!(again.state.persisted_index(), persisted);
            for (entry, _) in &entries[..cut] {
                if persisted.is_none_or(|persisted| entry.log_id.index > persisted) {
                    again.apply(vec![entry.clone()]).await.unwrap();
                }
            }
            assert_eq!(again.state.digest().unwrap(), plain.state.digest().unwrap(), "cut {cut}");
            assert_eq!(again.state.audit().unwrap(), Vec::<String>::new());
        }
    });
}

/// This also applies to a replica with room for everything: an archived event leaves memory.
#[test]
fn p4_an_event_in_the_archive_is_read_back_when_it_is_asked_for() {
    run(async {
        let engine = MemEngine::new();
        let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
        for (entry, _) in entries() {
            live(&mut replica, &entry).await;
        }
        let date_ms = replica.state.read(|state| state.event(EVENT)).unwrap().unwrap().spec.date_ms;
        let stamp_ms = date_ms + ARCHIVE_AFTER_MS;
        let collect = LifeCommand::Collect { event: EVENT, max: COLLECT_MAX };
        let collect = later(STORY + 4, stamp_ms, vec![system(CommandKind::Life(collect))]);
        live(&mut replica, &collect).await;

        let alone = Some(Subject::EventAlone(EVENT));
        let look = |replica: &Replica| {
            let seen = replica.state.read_of(alone, |state| state.event(EVENT));
            let listed = replica.state.read(|state| state.events_after(None, 10)).unwrap();
            assert_eq!(listed, (Vec::new(), false), "it is in no list");
            let ids = replica.state.event_ids_after(None, 10).unwrap();
            assert_eq!(ids, (vec![EVENT], false), "its number is known");
            let stats = replica.state.read(State::stats).unwrap();
            assert_eq!((stats.events, stats.archived, stats.bookings), (0, 1, 0));
            seen.unwrap().unwrap()
        };
        let is_here =
            |replica: &Replica| replica.state.read(|state| state.event(EVENT)).unwrap().is_some();
        assert!(is_here(&replica), "until it is written");
        let seen = look(&replica);
        assert_eq!((seen.state, seen.life.archived_ms), (EventState::Ended, stamp_ms));
        let digest = replica.state.digest().unwrap();
        assert!(!is_here(&replica));
        let loads = replica.state.residency().loads;
        assert_eq!(look(&replica), seen);
        assert!(is_here(&replica) && replica.state.residency().loads == loads + 1);
        assert_eq!(replica.state.digest().unwrap(), digest);
        assert!(!is_here(&replica), "and leaves again");
        assert_eq!(replica.state.audit().unwrap(), Vec::<String>::new());

        // A restart reads only the records that say what the event is.
        drop(replica);
        let mut again = Replica::open(Arc::new(engine)).unwrap();
        assert!(!is_here(&again));
        assert_eq!(again.state.digest().unwrap(), digest);
        assert_eq!(look(&again), seen);
        // It still takes commands: cancelling it brings it out of the archive.
        let cancel =
            later(STORY + 5, stamp_ms, vec![system(CommandKind::CancelEvent { event: EVENT })]);
        live(&mut again, &cancel).await;
        let seen = again.state.read(|state| state.event(EVENT)).unwrap().unwrap();
        assert_eq!((seen.state, seen.life.archived_ms), (EventState::Cancelled, 0));
    });
}

#[test]
fn p6_unfinished_money_is_found_after_a_restart_and_without_loading_a_cold_event() {
    /// Restarts the replica, and returns whether the event has open attempts, and whether it owes refunds.
    fn after_restart(replica: Replica, engine: &MemEngine) -> (Replica, [bool; 2]) {
        replica.state.flush().unwrap();
        drop(replica);

        let replica = forgetful(engine);
        let loads = replica.state.residency().loads;
        let is_listed = |open_attempts: bool| {
            let owed_refunds = !open_attempts;
            let filter = MoneyFilter { open_attempts, owed_refunds, organisation: None };
            let page = replica.state.read(|it| it.events_with_unfinished_money(filter, None, 10));
            !page.unwrap().0.is_empty()
        };

        let found = [true, false].map(is_listed);
        assert_eq!(replica.state.residency().loads, loads);
        (replica, found)
    }

    run(async {
        let engine = MemEngine::new();
        let mut replica = forgetful(&engine);
        for (entry, _) in entries() {
            live(&mut replica, &entry).await;
        }
        live(&mut replica, &later(STORY + 4, 61_000, vec![hold(902)])).await;
        let bookings = replica.state.read(|state| state.bookings_of(EVENT, 0, 1_000));
        let held = bookings.unwrap().unwrap().0.pop().unwrap();
        let (booking, amount) = (held.booking, held.total);

        let begin = system(CommandKind::BeginPayment { booking, amount });
        live(&mut replica, &later(STORY + 5, 61_100, vec![begin])).await;
        let (mut replica, found) = after_restart(replica, &engine);
        assert_eq!(found, [true, false]);

        let (attempt, intent) = (1, "pi_1".to_owned());
        let sell_and_cancel = vec![
            system(CommandKind::AttachIntent { booking, attempt, intent: intent.clone() }),
            system(CommandKind::ConfirmPayment { booking, attempt, intent }),
            system(CommandKind::CancelEvent { event: EVENT }),
            system(CommandKind::Life(LifeCommand::Tend { max: 1_000 })),
        ];
        live(&mut replica, &later(STORY + 6, 61_200, sell_and_cancel)).await;
        let (replica, found) = after_restart(replica, &engine);
        assert_eq!((found, replica.state.residency().cold_events), ([false, true], 1));
    });
}
