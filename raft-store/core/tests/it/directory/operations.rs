//! The table of operations.

use rowlock_proto::{ErrorCode, OperationId, OrganisationId, RequestKey, Slot, UserId};
use rowlock_types::operations::{
    GOAL_BYTES_MAX, Operation, OperationCommand, OperationFilter, STATE_BYTES_MAX, Standing,
};
use rowlock_types::{CommandKind, SYSTEM};

use crate::fixture::World;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
const FENCED: Result<(), ErrorCode> = Err(ErrorCode::ConsumerFenced);

/// Returns an exclusive operation with the token 1.
pub(crate) fn operation(subject: u128, key: u128) -> Operation {
    Operation {
        id: OperationId::new(Slot::of(&[]), subject, RequestKey(key)),
        subject,
        key: RequestKey(key),
        nonce: 1,
        kind: "refund-dates".to_owned(),
        is_exclusive: true,
        by: UserId(2),
        organisation: Some(OrganisationId(3)),
        language: "de".to_owned(),
        fingerprint: 4,
        begun_ms: 5,
        finished_ms: 0,
        goal: b"goal".to_vec(),
        standing: open(1),
    }
}

fn open(token: u64) -> Standing {
    Standing { token, ..Standing::default() }
}

fn finished(token: u64) -> Standing {
    Standing { is_finished: true, state: b"outcome".to_vec(), ..open(token) }
}

fn send(world: &mut World, command: OperationCommand) -> Result<(), ErrorCode> {
    let answer = world.answer(SYSTEM, 0, CommandKind::Operation(command));
    answer.map(drop).map_err(|refusal| refusal.code)
}

fn begin(world: &mut World, operation: &Operation) -> Result<(), ErrorCode> {
    send(world, OperationCommand::Begin { operation: Box::new(operation.clone()) })
}

fn save(world: &mut World, of: &Operation, expected: u64, new: Standing) -> Result<(), ErrorCode> {
    send(world, OperationCommand::Save { id: of.id, expected, standing: Box::new(new) })
}

fn stored(world: &World, operation: &Operation) -> Option<Operation> {
    world.state.operation(operation.id).operations.pop()
}

#[test]
fn operation_needs_version_5_and_the_clusters_own_principal() {
    let mut world = World::at_version(4);
    assert_eq!(begin(&mut world, &operation(1, 1)), Err(ErrorCode::UpgradeNotFinalized));

    let mut world = world.upgraded(5);
    let command = OperationCommand::Begin { operation: Box::new(operation(1, 1)) };
    let answer = world.answer(UserId(9), 1, CommandKind::Operation(command));
    assert_eq!(answer.unwrap_err().code, ErrorCode::NotAllowed);
}

#[test]
fn operation_that_has_freed_its_subject_stays_open_and_never_gets_it_back() {
    let (mut world, first, second) = (World::new(), operation(1, 1), operation(1, 2));
    begin(&mut world, &first).unwrap();

    save(&mut world, &first, 1, Standing { frees_subject: true, ..open(2) }).unwrap();
    save(&mut world, &first, 2, open(3)).unwrap();
    assert!(stored(&world, &first).unwrap().is_open());
    assert_eq!(begin(&mut world, &second), Ok(()));

    save(&mut world, &first, 3, finished(4)).unwrap();
    assert_eq!(begin(&mut world, &operation(1, 3)), FENCED);
}

#[test]
fn operations_without_an_outcome_displace_only_each_other() {
    let (mut world, answered) = (World::new(), operation(0, 1));
    begin(&mut world, &answered).unwrap();
    save(&mut world, &answered, 1, finished(2)).unwrap();

    for subject in 1..=20_000 {
        let one_of_many = operation(subject, 1);
        begin(&mut world, &one_of_many).unwrap();
        save(&mut world, &one_of_many, 1, Standing { is_finished: true, ..open(2) }).unwrap();
        assert!(stored(&world, &one_of_many).is_some(), "a server may wait for its end");
    }

    assert_eq!(stored(&world, &answered).unwrap().standing.state, b"outcome");
    let kept = (1..=20_000).filter(|&subject| stored(&world, &operation(subject, 1)).is_some());
    assert_eq!(kept.count(), 2_048, "1 MiB, at 512 bytes each");

    for subject in 1..=100 {
        let retried = Operation { by: SYSTEM, ..operation(subject, 2) };
        let refused = Standing { is_refused: true, state: vec![0; STATE_BYTES_MAX], ..finished(2) };
        begin(&mut world, &retried).unwrap();
        save(&mut world, &retried, 1, refused).unwrap();
    }
    assert!(stored(&world, &answered).is_some());
}

#[test]
fn subject_has_one_exclusive_operation_at_a_time() {
    let (mut world, first) = (World::new(), operation(1, 1));
    begin(&mut world, &first).unwrap();

    assert_eq!(begin(&mut world, &operation(1, 2)), FENCED);
    assert_eq!(begin(&mut world, &operation(2, 2)), Ok(()));
    assert_eq!(begin(&mut world, &Operation { is_exclusive: false, ..operation(1, 3) }), Ok(()));

    save(&mut world, &first, 1, finished(2)).unwrap();
    assert_eq!(begin(&mut world, &operation(1, 2)), Ok(()));
}

#[test]
fn p4_delayed_commands_of_an_operation_change_nothing() {
    let (mut world, first) = (World::new(), operation(1, 1));
    begin(&mut world, &first).unwrap();
    save(&mut world, &first, 1, open(2)).unwrap();

    assert_eq!(begin(&mut world, &first), Ok(()));
    assert_eq!(save(&mut world, &first, 1, open(2)), Ok(()));
    assert_eq!(save(&mut world, &first, 1, finished(3)), FENCED, "a former runner");
    assert_eq!(stored(&world, &first).unwrap().standing, open(2));

    save(&mut world, &first, 2, finished(4)).unwrap();
    assert_eq!(save(&mut world, &first, 4, open(5)), FENCED, "the end is final");
    assert_eq!(begin(&mut world, &first), Ok(()));

    let ended = stored(&world, &first).unwrap();
    assert_eq!((ended.standing, ended.goal), (finished(4), Vec::new()));
}

#[test]
fn request_begins_again_only_after_a_refusal() {
    for (is_refused, expected) in [(false, FENCED), (true, Ok(()))] {
        let (mut world, first) = (World::new(), operation(1, 1));
        let repeat = Operation { nonce: 2, ..first.clone() };
        begin(&mut world, &first).unwrap();
        assert_eq!(begin(&mut world, &repeat), FENCED);

        save(&mut world, &first, 1, Standing { is_refused, ..finished(2) }).unwrap();
        assert_eq!(begin(&mut world, &repeat), expected);
    }
}

#[test]
fn finished_operation_goes_after_30_days_and_an_open_one_never() {
    let mut world = World::new();
    let (ended, abandoned) = (operation(1, 1), operation(2, 1));
    begin(&mut world, &ended).unwrap();
    begin(&mut world, &abandoned).unwrap();
    save(&mut world, &ended, 1, finished(2)).unwrap();

    for (day, is_kept) in [(29, true), (31, false)] {
        world.now_ms = day * DAY_MS;
        let later = operation(3, day.into());
        begin(&mut world, &later).unwrap();
        save(&mut world, &later, 1, finished(2)).unwrap();
        assert_eq!(stored(&world, &ended).is_some(), is_kept, "day {day}");
    }
    assert_eq!(stored(&world, &abandoned), Some(abandoned));
}

#[test]
fn full_table_refuses_new_operations_and_lets_the_open_ones_finish() {
    let mut world = World::new();
    let large = |subject| Operation { goal: vec![0; GOAL_BYTES_MAX], ..operation(subject, 1) };
    for subject in 0..27 {
        begin(&mut world, &large(subject)).unwrap();
    }
    assert_eq!(begin(&mut world, &large(31)), Err(ErrorCode::Overloaded));
    assert_eq!(begin(&mut world, &operation(27, 1)), Ok(()), "large goals leave room for others");

    let state = vec![0; STATE_BYTES_MAX];
    for subject in 0..28 {
        let grown = Standing { state: state.clone(), ..open(2) };
        save(&mut world, &operation(subject, 1), 1, grown).unwrap();
    }
    assert_eq!(begin(&mut world, &operation(28, 1)), Err(ErrorCode::Overloaded));

    for subject in 0..28 {
        save(&mut world, &operation(subject, 1), 2, finished(3)).unwrap();
    }
    assert_eq!(begin(&mut world, &large(31)), Ok(()));
}

#[test]
fn pages_list_each_selected_operation_once() {
    let mut world = World::new();
    for subject in 0..7 {
        begin(&mut world, &operation(subject, 1)).unwrap();
    }
    for subject in [1, 4] {
        save(&mut world, &operation(subject, 1), 1, finished(2)).unwrap();
    }

    let subjects = |filter: OperationFilter| {
        let mut listed: Vec<Operation> = Vec::new();
        loop {
            let page = world.state.operations(&filter, listed.last().map(|last| last.id), 2);
            listed.extend(page.operations);
            if !page.more {
                break;
            }
        }
        let mut subjects = Vec::from_iter(listed.iter().map(|operation| operation.subject));
        subjects.sort_unstable();
        subjects
    };

    let open = OperationFilter::default;
    assert_eq!(subjects(open()), [0, 2, 3, 5, 6]);
    assert_eq!(subjects(OperationFilter { with_finished: true, ..open() }), [0, 1, 2, 3, 4, 5, 6]);
    assert_eq!(subjects(OperationFilter { subject: Some(3), ..open() }), [3]);
    assert!(
        subjects(OperationFilter { organisation: Some(OrganisationId(4)), ..open() }).is_empty()
    );
}
