//! The journal of requests.

use rowlock_core::{JOURNAL_REQUESTS_MAX, RecordKey, codec};
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, RequestKey, UserId};
use rowlock_proto::shard::Slot;
use rowlock_types::attributes::{AttributePatch, Holder};
use rowlock_types::budgets::DAY_MS;
use rowlock_types::requests::{RequestId, StepOrigin};
use rowlock_types::{Command, CommandKind, ConsumerCommand, EventPatch, SYSTEM};

use super::fixture::{NEWEST, World, booking};
use super::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

const EVENT: EventId = EventId(7);

fn request() -> RequestId {
    RequestId::new(EVENT.slot(), RequestKey(1))
}

fn step(attempt: u64, is_replay: bool, kind: CommandKind) -> CommandKind {
    let origin = StepOrigin { request: request(), attempt, is_replay };
    CommandKind::RequestStep { origin, kind: Box::new(kind) }
}

fn finish(request: RequestId, outcome: u8) -> CommandKind {
    CommandKind::FinishRequest { request, outcome: vec![outcome] }
}

fn rename(name: &str) -> CommandKind {
    let patch = Box::new(EventPatch { name: Some(name.to_owned()), ..EventPatch::default() });
    CommandKind::UpdateEvent { event: EVENT, patch }
}

fn name(world: &World) -> String {
    world.state.event(EVENT).unwrap().spec.name
}

/// Attempt 1 has named the event "first" under key 1, and somebody else has then named it "undone".
fn undone() -> World {
    rename_and_undo(World::on_sale(EVENT, 4, |_| {}))
}

fn rename_and_undo(mut world: World) -> World {
    world.answer(SYSTEM, 1, step(1, false, rename("first"))).unwrap();
    assert_eq!(name(&world), "first");
    world.done(rename("undone"));
    world
}

fn finished(mut world: World) -> World {
    world.done(finish(request(), 1));
    world
}

#[test]
fn p4_step_with_a_known_key_or_content_is_skipped_and_the_next_is_applied() {
    let mut world = undone();
    world.state = world.reloaded();
    for (attempt, key, to) in [(1, 1, "first"), (2, 2, "first"), (2, 1, "recomputed")] {
        world.answer(SYSTEM, key, step(attempt, false, rename(to))).unwrap();
        assert_eq!(name(&world), "undone");
    }
    world.answer(SYSTEM, 3, step(2, false, rename("second"))).unwrap();
    assert_eq!(name(&world), "second");
}

#[test]
fn p4_finished_request_takes_no_step_and_keeps_its_first_outcome() {
    let mut world = finished(undone());
    world.done(finish(request(), 2));
    world.state = world.reloaded();
    for (is_replay, to) in [(false, "first"), (false, "other"), (true, "other")] {
        let refused = world.answer(SYSTEM, 2, step(2, is_replay, rename(to))).unwrap_err();
        assert_eq!(refused.code, ErrorCode::RequestFinished);
    }
    world.answer(SYSTEM, 2, step(2, true, rename("first"))).unwrap();
    assert_eq!(name(&world), "undone");
    assert_eq!(world.state.request_progress(request()).unwrap().outcome, [1]);
}

#[test]
fn skipped_step_is_answered_with_the_current_booking_also_by_a_former_follower() {
    let mut world = undone();
    let id = world.held(1, EVENT, &[0]);
    let extend = |attempt| step(attempt, false, CommandKind::ExtendHold { booking: id });
    let command = Command { principal: UserId(1), by: None, key: RequestKey(5), kind: extend(1) };
    world.state.apply_unless_cold(world.now_ms, 100, &command, false).unwrap();
    world.answer(UserId(1), 6, CommandKind::ReleaseHold { booking: id }).unwrap();
    let released = world.state.booking(id).unwrap();
    assert_eq!(booking(world.answer(UserId(1), 7, extend(2))), released);
}

#[test]
fn refused_step_is_evaluated_again() {
    let mut world = undone();
    let id = world.held(1, EVENT, &[0]);
    let block = CommandKind::BlockSeats { event: EVENT, seats: vec![0], reason: String::new() };
    world.answer(SYSTEM, 5, step(1, false, block.clone())).unwrap_err();
    world.answer(UserId(1), 6, CommandKind::ReleaseHold { booking: id }).unwrap();
    world.answer(SYSTEM, 7, step(2, false, block)).unwrap();
    assert_eq!(world.state.event(EVENT).unwrap().counts.blocked, 1);
}

#[test]
fn name_that_a_failed_attempt_released_is_claimed_again() {
    let mut world = undone();
    let holder = Holder::name("host", "example.org");
    for (key, attempt, owner) in [(5, 1, Some("a")), (6, 1, None), (7, 2, Some("a"))] {
        let patch = Box::new(AttributePatch::default().set_or_remove("owner", owner));
        let claim = CommandKind::SetAttributes { holder, patch };
        world.answer(SYSTEM, key, step(attempt, false, claim)).unwrap();
        assert_eq!(world.state.attributes(holder).get("owner"), owner);
    }
}

#[test]
fn request_older_than_a_day_is_forgotten_and_deleted_by_the_next() {
    let mut world = finished(undone());
    world.now_ms += DAY_MS + 1;
    let next = RequestId([9; 16]);
    world.done(finish(next, 1));
    let mut keys = Vec::from_iter(world.reloaded().record_keys());
    keys.retain(|key| matches!(key, RecordKey::Journal(_) | RecordKey::JournalAge(..)));
    assert_eq!(keys, [RecordKey::Journal(next), RecordKey::JournalAge(world.now_ms, next)]);
}

#[test]
fn full_journal_forgets_the_oldest_request_of_the_fullest_slot() {
    let mut world = finished(undone());
    let crowd = |number: usize| RequestId::new(Slot::of(b"crowd"), RequestKey(number as u128));
    for number in 0..JOURNAL_REQUESTS_MAX {
        let kind = finish(crowd(number), 1);
        let command = Command { principal: SYSTEM, by: None, key: RequestKey(0), kind };
        world.state.apply(world.now_ms + 1, 100, &command);
    }
    let is_known = |id| !world.state.request_progress(id).unwrap().outcome.is_empty();
    assert_eq!([request(), crowd(0), crowd(1)].map(is_known), [true, false, true]);
}

#[test]
fn step_before_version_3_or_within_a_step_is_refused() {
    let mut world = World::at_version(2).with_sale(EVENT, 4, |_| {});
    let early = world.answer(SYSTEM, 1, step(1, false, rename("first"))).unwrap_err();
    assert_eq!(early.code, ErrorCode::UpgradeNotFinalized);
    let kind = step(1, false, step(1, false, rename("first")));
    assert_eq!(kind.check().unwrap_err().code, ErrorCode::Invalid);
    let command = Command { principal: SYSTEM, by: None, key: RequestKey(0), kind };
    codec::decode_batch(&codec::encode_batch(0, [&command].into_iter())).unwrap_err();
}

#[test]
fn journal_matches_its_golden_bytes() {
    let commands = || numbered_commands([step(2, true, rename("first")), finish(request(), 1)]);
    let (changes, kinds) = (|| numbered_changes([]), &[0, 1, 4, 28, 35, 71, 72]);
    let world =
        || finished(rename_and_undo(World::at_version(1).with_sale(EVENT, 4, |_| {}).upgraded(3)));
    let golden = Golden { file: "v3-requests.txt", commands, changes, world, kinds };
    check_written(&golden);
    check_read(&golden);
}

#[test]
fn p4_late_copy_neither_registers_nor_removes_a_consumer_from_version_3() {
    let register = ConsumerCommand::Register { name: "mail".to_owned(), after: None };
    let remove = ConsumerCommand::Unregister { name: "mail".to_owned() };
    for (version, expected) in
        [(2, [0, 1, 0, 0, 1]), (3, [0, 1, 1, 0, 0]), (NEWEST, [0, 1, 1, 0, 0])]
    {
        let mut world = World::at_version(version).with_sale(EVENT, 4, |_| {});
        let sent = [(1, &remove), (2, &register), (1, &remove), (3, &remove), (2, &register)];
        let counts = sent.map(|(key, command)| {
            drop(world.answer(SYSTEM, key, CommandKind::Consumer(command.clone())));
            world.state = world.reloaded();
            world.state.consumers().len()
        });
        assert_eq!(counts, expected, "version {version}");
    }
}

#[test]
fn consumer_requests_match_their_golden_bytes() {
    fn commands() -> Vec<Command> {
        let register = ConsumerCommand::Register { name: "mail".to_owned(), after: None };
        let remove = ConsumerCommand::Unregister { name: "mail".to_owned() };
        numbered_commands([remove, register].map(CommandKind::Consumer))
    }
    let world = || {
        let mut world = World::at_version(1).with_sale(EVENT, 4, |_| {}).upgraded(3);
        for command in commands() {
            world.answer(SYSTEM, command.key.0, command.kind).unwrap();
        }
        world
    };
    let (changes, kinds) = (|| numbered_changes([]), &[0, 1, 4, 22, 35, 73]);
    let golden = Golden { file: "v3-consumers.txt", commands, changes, world, kinds };
    check_written(&golden);
    check_read(&golden);
}
