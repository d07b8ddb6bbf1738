//! Tills and shifts at the desk: what a clerk has taken, and how much cash the drawer must hold.

use rowlock_core::directory::organisations::shifts::Shift;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, OrganisationId, RequestKey, UserId};
use rowlock_types::money::DirectSale;
use rowlock_types::shifts::{Opening, Till};
use rowlock_types::{
    Answer, Change, Command, CommandKind, MoneyCommand, OrganisationCommand, RefundOrder, Reply,
    SYSTEM, Tender,
};

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

const GALA: EventId = EventId(0x600d);
const ORGANISATION: OrganisationId = OrganisationId(0);
const CLERK: UserId = UserId(0xc1);
const OTHER: UserId = UserId(0xc2);
const EUR: [u8; 3] = *b"EUR";

/// Applies a command on behalf of a user who was already authorised as a seller.
fn send(world: &mut World, by: UserId, key: u128, kind: CommandKind) -> Answer {
    world.index += 1;
    let command = Command { principal: SYSTEM, by: Some(by), key: RequestKey(key), kind };
    let answer = world.state.apply(world.now_ms, world.index, &command).answer;
    assert_eq!(world.state.audit(), Vec::<String>::new());
    answer
}

fn sell(world: &mut World, by: UserId, seat: u32, tender: Tender) -> BookingId {
    let booking = world.held(1, GALA, &[seat]);
    let amount = world.state.booking(booking).expect("held just now").total;
    let (reference, reason) = ("till 1".to_owned(), String::new());
    let sale = Box::new(DirectSale { tender, amount, reference, reason });
    let sale = CommandKind::Money(MoneyCommand::ConfirmDirect { booking, sale });
    send(world, by, world.index.into(), sale).expect("it is a live hold");
    booking
}

fn open_till() -> CommandKind {
    let open =
        OrganisationCommand::OpenTill { organisation: ORGANISATION, clerk: CLERK, currency: EUR };
    CommandKind::Organisation(open)
}

fn open(float: u64, before: Till) -> CommandKind {
    let opening = Box::new(Opening { clerk: CLERK, currency: EUR, float, before });
    CommandKind::Organisation(OrganisationCommand::OpenShift {
        organisation: ORGANISATION,
        opening,
    })
}

fn close(shift: u128, after: Till, counted: u64) -> CommandKind {
    let (shift, after) = (RequestKey(shift), Box::new(after));
    let close =
        OrganisationCommand::CloseShift { organisation: ORGANISATION, shift, after, counted };
    CommandKind::Organisation(close)
}

fn till(world: &World) -> Till {
    let [(CLERK, EUR, till)] = world.state.tills(ORGANISATION)[..] else {
        panic!("one till is open")
    };
    till
}

/// Even seats cost 80.00, odd ones 50.00.
///
/// | | cash | card | back in cash |
/// |---|---:|---:|---:|
/// | seats 0 and 1 | 130.00 | | |
/// | seat 2 | | 80.00 | |
/// | seat 1 comes back | | | 50.00 |
#[test]
fn till_counts_only_its_clerks_sales_since_it_was_opened() {
    let mut world = World::on_sale(GALA, 12, |_| ());
    // Sales don't count before the till is opened, nor for other clerks.
    sell(&mut world, CLERK, 4, Tender::Cash);
    let stranger = world.answer(CLERK, 1, open_till());
    assert_eq!(stranger.unwrap_err().code, ErrorCode::NotAllowed);
    world.done(open_till());
    world.done(open_till());
    sell(&mut world, OTHER, 6, Tender::Cash);
    sell(&mut world, CLERK, 0, Tender::Cash);
    let refunded = sell(&mut world, CLERK, 1, Tender::Cash);
    sell(&mut world, CLERK, 2, Tender::Card);
    let refund =
        CommandKind::RefundPlaces { booking: refunded, refund: Box::<RefundOrder>::default() };
    send(&mut world, OTHER, 90, refund).expect("it is paid");
    assert_eq!(till(&world).cash_refunds, 0);
    let reference = "till 1".to_owned();
    let settle = CommandKind::SettleRefund { booking: refunded, refund: 0, reference };
    for _ in 0..2 {
        send(&mut world, CLERK, 91, settle.clone()).expect("it is owed");
    }
    let sums = Till { sales: 3, cash: 13_000, card: 8_000, cash_refunds: 5_000, ..Till::default() };
    assert_eq!(till(&world), sums);
    world.state = world.reloaded();
    assert_eq!(till(&world), sums);
}

#[test]
fn p4_a_shift_is_opened_and_closed_once() {
    let mut world = World::on_sale(GALA, 6, |_| ());
    let (none, some) = (Till::default(), Till { cash: 500, ..Till::default() });
    let mut send_and_restart = |key: u128, kind: CommandKind| {
        let answer = send(&mut world, CLERK, key, kind);
        world.state = world.reloaded();
        answer.map_err(|refusal| refusal.code)
    };
    assert_eq!(send_and_restart(1, open(100, none)), Ok(Reply::Done));
    // The clerk sold something before the request was repeated.
    assert_eq!(send_and_restart(1, open(100, some)), Ok(Reply::Done));
    assert_eq!(send_and_restart(1, open(200, none)), Err(ErrorCode::IdempotencyKeyReused));
    assert_eq!(send_and_restart(2, open(100, none)), Err(ErrorCode::ShiftOpen));
    assert_eq!(send_and_restart(3, close(2, some, 600)), Err(ErrorCode::ShiftNotOpen));
    for _ in 0..2 {
        assert_eq!(send_and_restart(3, close(1, some, 600)), Ok(Reply::Done));
    }
    assert_eq!(send_and_restart(3, close(1, some, 700)), Err(ErrorCode::IdempotencyKeyReused));
    assert_eq!(send_and_restart(4, close(1, some, 600)), Err(ErrorCode::ShiftNotOpen));
    assert_eq!(send_and_restart(5, open(600, some)), Ok(Reply::Done));
    assert_eq!(send_and_restart(6, close(5, none, 0)), Err(ErrorCode::Invalid));
    let all = world.state.shifts(ORGANISATION, Some(CLERK), (0, u64::MAX));
    let ended = |(key, it): &(RequestKey, Shift)| (key.0, it.end.map(|end| end.counted));
    assert_eq!(all.iter().map(ended).collect::<Vec<_>>(), [(5, None), (1, Some(600))]);
    assert_eq!(world.state.shifts(ORGANISATION, Some(OTHER), (0, u64::MAX)), []);
}

fn commands() -> Vec<Command> {
    let sums = Till::of_sums([1, 200, 3_000, 40_000, 500_000, 6]);
    numbered_commands([open_till(), open(100, sums), close(7, sums, 9)])
}

fn changes() -> Vec<Change> {
    numbered_changes([])
}

/// A state with a closed shift and an open one.
fn world() -> World {
    let mut world = World::at_version(1).with_sale(GALA, 6, |_| ());
    world.now_ms = 1_000;
    world.done(open_till());
    send(&mut world, CLERK, 7, open(100, Till::default())).expect("there is none");
    sell(&mut world, CLERK, 0, Tender::Cash);
    let sums = till(&world);
    send(&mut world, CLERK, 8, close(7, sums, 8_100)).expect("it is open");
    send(&mut world, CLERK, 9, open(100, sums)).expect("the other one is closed");
    world
}

#[test]
fn shifts_match_their_golden_bytes() {
    let kinds = &[0, 1, 4, 5, 6, 15, 32, 33];
    let golden = Golden { file: "v1-shifts.txt", commands, changes, world, kinds };
    check_written(&golden);
    check_read(&golden);
}
