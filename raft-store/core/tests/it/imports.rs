//! Imports of orders that another system sold. `World` audits all invariants after every command.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::imports::{IMPORTED, ImportedOrder, ImportedTicket};
use rowlock_types::terms::{Capacity, Channel, Fee, FeeKind, TicketType, TypePrice};
use rowlock_types::{Buyer, CommandKind, LifeCommand, RefundOrder, Reply, SYSTEM, TermsCommand};

use crate::fixture::{NEWEST, World, arena_bytes, spec};

pub(crate) const EVENT: EventId = EventId(0x1390);
const IMPORTS: Result<bool, ErrorCode> = Ok(false);
const REPEATS: Result<bool, ErrorCode> = Ok(true);

/// Adds a draft event in the arena.
pub(crate) fn with_arena(mut world: World) -> World {
    let spec = Box::new(spec(world.upload_bytes(arena_bytes())));
    world.done(CommandKind::CreateEvent { event: EVENT, spec });
    world
}

fn arena() -> World {
    with_arena(World::new())
}

pub(crate) fn seat(index: u32, barcode: u8) -> ImportedTicket {
    let barcode = Some([barcode; 16]);
    ImportedTicket { standing: false, index, price: 2_500, barcode, ticket_type: String::new() }
}

/// Returns a ticket for the lawn, which has five places.
pub(crate) fn standing(price: u64) -> ImportedTicket {
    ImportedTicket { standing: true, price, barcode: None, ..seat(0, 0) }
}

pub(crate) fn order(number: &str, tickets: impl Into<Vec<ImportedTicket>>) -> ImportedOrder {
    ImportedOrder { number: number.to_owned(), buyer: None, tickets: tickets.into() }
}

/// Returns for each order whether it was a repeat, or why it was refused.
fn import(world: &mut World, orders: &[ImportedOrder]) -> Vec<Result<bool, ErrorCode>> {
    let kind = CommandKind::ImportOrders { event: EVENT, orders: orders.to_vec() };
    let key = u128::from(world.index) + 1;
    match world.answer(SYSTEM, key, kind) {
        Ok(Reply::Imported(all)) => {
            all.into_iter().map(|it| it.refusal.map_or(Ok(it.repeat), |it| Err(it.code))).collect()
        }
        Ok(other) => panic!("{other:?}"),
        Err(refusal) => vec![Err(refusal.code)],
    }
}

fn booking_of(world: &World, number: &str) -> BookingId {
    let (all, _) = world.state.imported_orders(EVENT, 0, u32::MAX).unwrap();
    all.into_iter().find(|it| it.number == number).unwrap().booking
}

fn sold(world: &World) -> (u32, u32) {
    let event = world.state.event(EVENT).unwrap();
    (event.counts.sold, event.areas[0].sold)
}

#[test]
fn imported_order_costs_what_was_paid_and_is_in_no_other_sum() {
    let mut world = arena();
    let fees =
        vec![Fee { name: "Fee".to_owned(), kind: FeeKind::PerPlace(200), categories: Vec::new() }];
    world.done(CommandKind::Terms(TermsCommand::SetFees { event: EVENT, fees }));
    let with_barcode = ImportedTicket { barcode: Some([2; 16]), ..standing(700) };
    assert_eq!(
        import(&mut world, &[order("A", [standing(900), seat(5, 1), with_barcode])]),
        [IMPORTS]
    );
    let booking = world.state.booking(booking_of(&world, "A")).unwrap();
    assert_eq!(
        (booking.state, booking.user, booking.total),
        (BookingState::Confirmed, IMPORTED, 4_100)
    );
    // Each barcode is at the number that readers give its place.
    let lines: Vec<u64> = booking.areas.iter().map(|line| line.price).collect();
    assert_eq!((booking.seats, lines), (vec![5], vec![700, 900]));
    let found = world.state.orders_with_barcodes(EVENT, &[[2; 16], [3; 16]]).unwrap();
    let barcodes: Vec<_> = found[0].tickets.iter().map(|it| it.barcode).collect();
    assert_eq!(barcodes, [Some([1; 16]), Some([2; 16]), None]);
    let sums = world.state.revenue(EVENT).unwrap();
    assert_eq!((sums.imported, sums.invoice, sums.provider, sums.sold), (4_100, 0, 0, 1));
}

#[test]
fn p1_import_takes_no_seat_that_is_held_sold_blocked_or_kept() {
    let mut world = arena();
    world.done(CommandKind::PublishEvent { event: EVENT });
    world.held(7, EVENT, &[0]);
    world.done(CommandKind::BlockSeats { event: EVENT, seats: vec![1], reason: String::new() });
    let channel = Box::new(Channel { name: "club".to_owned(), ..Channel::default() });
    world.done(CommandKind::Terms(TermsCommand::PutChannel { event: EVENT, channel }));
    let channel = "club".to_owned();
    world.done(CommandKind::Terms(TermsCommand::KeepSeats {
        event: EVENT,
        channel,
        seats: vec![2],
    }));
    let orders = [
        order("held", [seat(9, 1), seat(0, 2)]),
        order("blocked", [seat(1, 3)]),
        order("kept", [seat(2, 4)]),
        order("good", [seat(3, 5)]),
        order("same seat", [seat(3, 6)]),
        order("same barcode", [seat(4, 5)]),
        order("no such seat", [seat(30, 7)]),
        order("no such area", [ImportedTicket { index: 1 << 16, ..standing(1) }]),
    ];
    let expected = [
        Err(ErrorCode::SeatTaken),
        Err(ErrorCode::SeatTaken),
        Err(ErrorCode::SeatKept),
        IMPORTS,
        Err(ErrorCode::SeatTaken),
        Err(ErrorCode::BarcodeTaken),
        Err(ErrorCode::SeatUnknown),
        Err(ErrorCode::AreaUnknown),
    ];
    assert_eq!(import(&mut world, &orders), expected);
    // P2: the free seat of the first order was not taken.
    assert_eq!(sold(&world), (1, 0));
    assert_eq!(world.hold(8, 1, EVENT, &[3]).unwrap_err().code, ErrorCode::SeatTaken);
}

#[test]
fn import_exceeds_no_area_and_no_capacity() {
    let mut world = arena();
    let kind = |name: &str| TicketType {
        name: name.to_owned(),
        condition: String::new(),
        price: TypePrice::Share(10_000),
        per_booking_max: 0,
        companion: false,
    };
    let types = vec![kind("Adult"), kind("Child")];
    world.done(CommandKind::Terms(TermsCommand::SetTicketTypes { event: EVENT, types }));
    let capacities = vec![Capacity {
        name: "Children".to_owned(),
        places: 1,
        types: vec!["Child".to_owned()],
        day: None,
    }];
    world.done(CommandKind::Terms(TermsCommand::SetCapacities { event: EVENT, capacities }));
    let typed = |index, name: &str| ImportedTicket {
        ticket_type: name.to_owned(),
        barcode: None,
        ..seat(index, 0)
    };
    let orders = [
        order("1", vec![standing(1); 4]),
        order("2", vec![standing(1); 2]),
        order("3", [typed(0, "Child")]),
        order("4", [typed(1, "Child")]),
        order("5", [typed(2, "Senior")]),
    ];
    let (full, unknown) = (Err(ErrorCode::CapacityReached), Err(ErrorCode::TicketTypeUnknown));
    assert_eq!(
        import(&mut world, &orders),
        [IMPORTS, Err(ErrorCode::NotEnoughSeats), IMPORTS, full, unknown]
    );
    assert_eq!(sold(&world), (1, 4));
    assert_eq!(import(&mut world, &orders[..1]), [REPEATS]);
}

#[test]
fn import_retires_a_due_hold_whose_late_payment_is_then_refunded() {
    let mut world = arena();
    world.done(CommandKind::PublishEvent { event: EVENT });
    let (booking, user, intent) = (world.held(7, EVENT, &[0]), UserId(7), "pi_1".to_owned());
    world.answer(user, 1, CommandKind::BeginPayment { booking, amount: 8_000 }).unwrap();
    let attach = CommandKind::AttachIntent { booking, attempt: 1, intent: intent.clone() };
    world.answer(user, 2, attach).unwrap();
    world
        .answer(user, 3, CommandKind::FailPayment { booking, attempt: 1, reason: String::new() })
        .unwrap();
    world.now_ms += 3_600_000;
    assert_eq!(import(&mut world, &[order("A", [seat(0, 1)])]), [IMPORTS]);
    let late = world.answer(user, 4, CommandKind::ConfirmPayment { booking, attempt: 1, intent });
    assert!(matches!(late, Ok(Reply::RefundDue(_))), "{late:?}");
}

#[test]
fn p4_repeated_order_changes_nothing_even_after_a_refund_and_a_restart() {
    let mut world = arena();
    let buyer = Some(Buyer { name: "Anna".to_owned(), ..Buyer::default() });
    let first = ImportedOrder { buyer, ..order("A", [seat(0, 1), seat(1, 2)]) };
    assert_eq!(import(&mut world, &[first.clone(), first.clone()]), [IMPORTS, REPEATS]);
    let booking = booking_of(&world, "A");
    let refund = Box::new(RefundOrder { seats: vec![1], ..RefundOrder::default() });
    world.answer(SYSTEM, 77, CommandKind::RefundPlaces { booking, refund }).unwrap();
    world.now_ms += 3 * 24 * 3_600_000;
    world.state = world.reloaded();
    let revision = world.state.revision();
    let changed =
        |tickets: &[ImportedTicket]| ImportedOrder { tickets: tickets.to_vec(), ..first.clone() };
    let orders = [
        changed(&[seat(1, 2), seat(0, 1)]),
        changed(&[seat(0, 1)]),
        changed(&[seat(0, 1), seat(2, 2)]),
        changed(&[seat(0, 1), seat(1, 3)]),
        changed(&[seat(0, 1), ImportedTicket { price: 1, ..seat(1, 2) }]),
        ImportedOrder { buyer: None, ..first.clone() },
        order("B", [seat(1, 2)]),
    ];
    let differs = Err(ErrorCode::OrderDiffers);
    let expected =
        [REPEATS, differs, differs, differs, differs, differs, Err(ErrorCode::BarcodeTaken)];
    assert_eq!(import(&mut world, &orders), expected);
    assert_eq!((world.state.revision(), sold(&world)), (revision, (1, 0)));
    assert_eq!(world.state.imported_orders(EVENT, 0, 1).unwrap().0[0].ended, [1]);
}

#[test]
fn cancellation_leaves_the_money_owed_by_the_organiser_and_ends_imports() {
    let mut world = arena();
    let (first, second) = ([order("A", [seat(0, 1)])], [order("B", [seat(1, 2)])]);
    assert_eq!(import(&mut world, &first), [IMPORTS]);
    world.done(CommandKind::PublishEvent { event: EVENT });
    world.done(CommandKind::Life(LifeCommand::ScheduleCancellation {
        event: EVENT,
        grace_ms: 60_000,
    }));
    assert_eq!(import(&mut world, &second), [Err(ErrorCode::SalePaused)]);
    world.now_ms += 60_000;
    assert_eq!(import(&mut world, &second), [Err(ErrorCode::EventStateConflict)]);
    world.answer(SYSTEM, 0, CommandKind::Life(LifeCommand::Tend { max: 10 })).unwrap();
    let (owed, _) = world.state.refunds_of(EVENT, 0, 10, true).unwrap();
    let owed: Vec<_> = owed.iter().map(|line| (line.amount, line.intent.as_str())).collect();
    assert_eq!(owed, [(2_500, "")]);
    assert_eq!(
        world.state.booking(booking_of(&world, "A")).unwrap().money.unwrap().desk_refunds,
        [0]
    );
}

#[test]
fn import_needs_a_seller_a_valid_batch_and_version_2() {
    let mut world = with_arena(World::at_version(1));
    world.done(CommandKind::PublishEvent { event: EVENT });
    world.held(7, EVENT, &[0]);
    let orders = [order("A", [seat(1, 1)])];
    assert_eq!(import(&mut world, &orders), [Err(ErrorCode::UpgradeNotFinalized)]);
    world.done(CommandKind::RaiseVersion { version: NEWEST });
    let kind = CommandKind::ImportOrders { event: EVENT, orders: orders.to_vec() };
    assert_eq!(world.answer(UserId(7), 1, kind).unwrap_err().code, ErrorCode::NotAllowed);
    for batch in [
        Vec::new(),
        vec![order(" ", [seat(1, 1)])],
        vec![order("A", Vec::new())],
        vec![order("A", [seat(1, 1), seat(1, 2)])],
        vec![order("A", [seat(1, 1), seat(2, 1)])],
        vec![order("A", [standing(u64::MAX)])],
        vec![order("A", vec![standing(1); 101])],
        vec![order("A", vec![standing(1); 100]); 11],
        vec![order("A", [standing(1)]); 201],
    ] {
        assert_eq!(import(&mut world, &batch), [Err(ErrorCode::Invalid)]);
    }
    // The event, which was stored under version 1, takes the order.
    assert_eq!(import(&mut world, &orders), [IMPORTS]);
}

#[test]
fn barcodes_of_many_orders_are_stored_with_their_bookings() {
    let mut world = World::on_sale(EVENT, 200, |_| ());
    let mut stored = std::collections::BTreeMap::new();
    for half in [0..100_u8, 100..200] {
        let orders: Vec<_> = half.map(|it| order(&it.to_string(), [seat(it.into(), it)])).collect();
        assert_eq!(import(&mut world, &orders), [IMPORTS; 100]);
        for key in world.state.take_dirty() {
            stored.insert(key, world.state.encode_record(key));
        }
    }
    // Every record that the commands changed was marked, so a restart reads all of them.
    for key in world.state.record_keys() {
        assert_eq!(stored.remove(&key).flatten(), world.state.encode_record(key), "{key:?}");
    }
    let reloaded = world.reloaded();
    assert_eq!(reloaded.orders_with_barcodes(EVENT, &[[199; 16]]).unwrap()[0].number, "199");
    assert_eq!(reloaded.imported_orders(EVENT, 63, 130).unwrap().0.len(), 67);
}
