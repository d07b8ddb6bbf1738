//! The stored state of season holds. The API server's tests have their rules.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::money::combined::OrderShare;
use rowlock_types::money::seasons::{
    RENEWAL_MS_MAX, SeasonAmendment, SeasonDate, SeasonHold, SeasonOptions, TypedPrice,
};
use rowlock_types::terms::Channel;
use rowlock_types::{Buyer, CommandKind, LifeCommand, MoneyCommand, SYSTEM, TermsCommand};

use crate::fixture::{World, booking};

const EVENT: EventId = EventId(0x5ea5);

fn world() -> World {
    let mut world = World::on_sale(EVENT, 4, |_| ());
    let channel = Channel { name: "Sundays".to_owned(), ..Channel::default() }.into();
    world.done(CommandKind::Terms(TermsCommand::PutChannel { event: EVENT, channel }));
    world
}

fn hold(world: &World, until_ms: u64) -> CommandKind {
    let mut date = SeasonDate::default();
    (date.season, date.seats, date.cards) = ("s".to_owned(), vec![1], vec![[7; 16]]);
    let prices = vec![500; world.state.event(EVENT).unwrap().spec.prices.len()];
    let mut hold = SeasonHold::new(UserId(1), "Sundays".to_owned(), prices, date);
    hold.until_ms = until_ms;
    CommandKind::HoldForSeason { event: EVENT, hold: Box::new(hold) }
}

#[test]
fn season_hold_needs_a_seller_and_a_deadline_within_its_limit() {
    let mut world = world();
    world.now_ms = 1_000;
    let too_late = world.now_ms + RENEWAL_MS_MAX + 60_000;
    for (sender, until_ms, code) in [
        (UserId(1), 0, ErrorCode::NotAllowed),
        (SYSTEM, 1, ErrorCode::BookingExpired),
        (SYSTEM, too_late, ErrorCode::Invalid),
    ] {
        assert_eq!(world.answer(sender, 1, hold(&world, until_ms)).unwrap_err().code, code);
    }
}

#[test]
fn unpaid_season_hold_survives_a_restart_admits_nobody_and_is_collected() {
    let mut world = world();
    let held = booking(world.answer(SYSTEM, 1, hold(&world, 0)));
    assert_eq!((held.total, world.reloaded().booking(held.booking)), (500, Some(held.clone())));
    assert_eq!(world.state.orders_with_barcodes(EVENT, &[[7; 16]]), Some(Vec::new()));
    for _ in 0..2 {
        world.now_ms += 2 * 24 * 3_600_000;
        world
            .answer(SYSTEM, 0, CommandKind::Life(LifeCommand::Collect { event: EVENT, max: 100 }))
            .unwrap();
    }
    assert_eq!(world.reloaded().booking(held.booking), None);
}

#[test]
fn price_of_each_place_is_stored_and_only_a_seller_changes_it() {
    let mut world = world();
    let CommandKind::HoldForSeason { event, hold } = hold(&world, 0) else { unreachable!() };
    let priced = |price| vec![TypedPrice::new(String::new(), price)];
    let mut options = Box::<SeasonOptions>::default();
    options.types = priced(300);

    let with_options = CommandKind::HoldForSeasonWith { event, hold, options };
    let held = booking(world.answer(SYSTEM, 1, with_options));
    assert_eq!(held.total, 300);

    let change = |types| CommandKind::SetSeasonTypes { booking: held.booking, types };
    for (sender, types, code) in [
        (UserId(1), priced(1), ErrorCode::NotAllowed),
        (SYSTEM, Vec::new(), ErrorCode::Invalid),
        (SYSTEM, vec![TypedPrice::new("Child".to_owned(), 1)], ErrorCode::TicketTypeUnknown),
    ] {
        assert_eq!(world.answer(sender, 2, change(types)).unwrap_err().code, code);
    }

    let changed = booking(world.answer(SYSTEM, 3, change(priced(400))));
    assert_eq!(changed.total, 400);
    assert_eq!(world.reloaded().booking(held.booking), Some(changed));
}

const DAY_MS: u64 = 24 * 3_600_000;
const PART: BookingId = BookingId(0xbeef);

fn renewal(world: &World) -> CommandKind {
    let mut command = hold(world, DAY_MS);
    if let CommandKind::HoldForSeason { hold, .. } = &mut command {
        hold.date.renewal = true;
    }
    command
}

fn link(lead: BookingId) -> CommandKind {
    CommandKind::LinkSeason { booking: lead, parts: vec![PART], cards: Vec::new() }
}

/// Returns a world, and the linked lead of a renewal of seat 1.
fn world_with_renewal() -> (World, BookingId) {
    let mut world = world();
    let lead = booking(world.answer(SYSTEM, 1, renewal(&world))).booking;
    world.answer(SYSTEM, 2, link(lead)).unwrap();
    (world, lead)
}

fn amend(world: &World, lead: BookingId, seen: u32, seat: u32) -> CommandKind {
    let mut amendment = SeasonAmendment::default();
    (amendment.seen_seats, amendment.seats, amendment.held_seats) =
        (vec![seen], vec![seat], vec![seat]);
    amendment.prices = vec![400; world.state.event(EVENT).unwrap().spec.prices.len()];
    amendment.until_ms = 2 * DAY_MS;
    CommandKind::AmendSeasonHold { booking: lead, amendment: Box::new(amendment) }
}

fn begin_payment(lead: BookingId, amount: u64) -> CommandKind {
    let shares = vec![OrderShare::new(lead, amount), OrderShare::new(PART, amount)];
    CommandKind::Money(MoneyCommand::BeginOrder { booking: lead, shares })
}

#[test]
fn amended_renewal_keeps_its_id_and_its_key_and_survives_a_restart() {
    let (mut world, lead) = world_with_renewal();
    let amended = booking(world.answer(SYSTEM, 3, amend(&world, lead, 1, 2)));
    assert_eq!(
        (&amended.seats[..], amended.total, amended.expires_ms),
        (&[2][..], 400, 2 * DAY_MS)
    );
    assert_eq!(world.reloaded().booking(lead), Some(amended.clone()));
    assert_eq!(booking(world.answer(SYSTEM, 1, renewal(&world))), amended);
    world.held(9, EVENT, &[1]);
}

#[test]
fn amendment_with_a_price_for_each_place_ignores_those_by_category() {
    let (mut world, lead) = world_with_renewal();
    let mut command = amend(&world, lead, 1, 2);
    if let CommandKind::AmendSeasonHold { amendment, .. } = &mut command {
        amendment.types = vec![TypedPrice::new(String::new(), 250)];
    }

    let amended = booking(world.answer(SYSTEM, 3, command));
    assert_eq!((&amended.seats[..], amended.total), (&[2][..], 250));
    assert_eq!(world.reloaded().booking(lead), Some(amended));
}

#[test]
fn refused_amendment_changes_nothing() {
    let (mut world, lead) = world_with_renewal();
    world.held(9, EVENT, &[3]);
    let before = world.state.booking(lead);
    for (sender, seen, seat, code) in [
        (UserId(1), 1, 2, ErrorCode::NotAllowed),
        (SYSTEM, 1, 3, ErrorCode::SeatTaken),
        (SYSTEM, 1, 4, ErrorCode::SeatUnknown),
        (SYSTEM, 0, 2, ErrorCode::BookingStateConflict),
    ] {
        assert_eq!(
            world.answer(sender, 3, amend(&world, lead, seen, seat)).unwrap_err().code,
            code
        );
        assert_eq!(world.reloaded().booking(lead), before);
    }
}

#[test]
fn payment_waits_for_the_link_after_an_amendment_and_prevents_the_next_one() {
    let (mut world, lead) = world_with_renewal();
    world.answer(SYSTEM, 3, amend(&world, lead, 1, 2)).unwrap();
    let refusal = world.answer(SYSTEM, 4, begin_payment(lead, 400)).unwrap_err();
    assert_eq!(refusal.code, ErrorCode::SeasonIndivisible);

    // A late copy of the amendment leaves the link.
    world.answer(SYSTEM, 5, link(lead)).unwrap();
    world.answer(SYSTEM, 3, amend(&world, lead, 1, 2)).unwrap();
    world.answer(SYSTEM, 6, begin_payment(lead, 400)).unwrap();
    let refusal = world.answer(SYSTEM, 7, amend(&world, lead, 2, 0)).unwrap_err();
    assert_eq!(refusal.code, ErrorCode::PaymentInProgress);
}

#[test]
fn lead_of_a_lapsed_renewal_is_not_collected_before_its_event_is_over() {
    let (mut world, lead) = world_with_renewal();
    for _ in 0..3 {
        world.now_ms += 2 * DAY_MS;
        let collect = CommandKind::Life(LifeCommand::Collect { event: EVENT, max: 100 });
        world.answer(SYSTEM, 0, collect).unwrap();
    }
    assert!(world.reloaded().booking(lead).is_some());
}

#[test]
fn lapsed_renewal_whose_link_was_ended_is_collected_without_a_trace() {
    let (mut world, lead) = world_with_renewal();
    for (key, email) in [(3, "wrong@example.org"), (4, "anna@example.org")] {
        let buyer = Some(Box::new(Buyer { email: email.to_owned(), ..Buyer::default() }));
        world.answer(UserId(1), key, CommandKind::SetBuyer { booking: lead, buyer }).unwrap();
    }

    // The world audits its state after each command.
    world.now_ms = world.state.event(EVENT).unwrap().spec.date_ms + 31 * DAY_MS;
    for _ in 0..2 {
        world.now_ms += 2 * DAY_MS;
        let collect = CommandKind::Life(LifeCommand::Collect { event: EVENT, max: 100 });
        world.answer(SYSTEM, 0, collect).unwrap();
    }

    let reloaded = world.reloaded();
    assert_eq!(reloaded.booking(lead), None);
    assert_eq!(reloaded.audit(), Vec::<String>::new());
}

/// Returns a hold of seat 1 for a renewal of `user`, as a further date of `lead` or as a lead itself.
fn renewal_date(world: &World, user: u128, lead: Option<BookingId>) -> CommandKind {
    let mut command = renewal(world);
    if let CommandKind::HoldForSeason { hold, .. } = &mut command {
        (hold.user, hold.date.lead) = (UserId(user), lead);
    }
    command
}

#[test]
fn new_lead_takes_over_the_seat_of_its_own_subscribers_further_date() {
    let mut world = world();
    let old = booking(world.answer(SYSTEM, 1, renewal_date(&world, 1, Some(PART)))).booking;

    // Neither another subscriber nor a second hold for the same lead gets the seat.
    for (key, user, lead) in [(2, 2, None), (3, 1, Some(PART))] {
        let refusal = world.answer(SYSTEM, key, renewal_date(&world, user, lead)).unwrap_err();
        assert_eq!(refusal.code, ErrorCode::SeatTaken);
    }

    let new = booking(world.answer(SYSTEM, 4, renewal_date(&world, 1, None)));
    assert_eq!(new.seats, [1]);
    assert_eq!(world.reloaded().booking(old).unwrap().state, BookingState::Released);

    // A lead is never taken over.
    let refusal = world.answer(SYSTEM, 5, renewal_date(&world, 1, Some(PART))).unwrap_err();
    assert_eq!(refusal.code, ErrorCode::SeatTaken);
}

#[test]
fn refused_successor_leaves_the_earlier_hold_its_seat() {
    let mut world = world();
    let old = booking(world.answer(SYSTEM, 1, renewal_date(&world, 1, Some(PART))));

    let CommandKind::HoldForSeason { event, hold } = renewal_date(&world, 1, None) else {
        unreachable!()
    };
    let mut options = Box::<SeasonOptions>::default();
    options.types = vec![TypedPrice::new("Child".to_owned(), 1)];
    let refusal = world.answer(SYSTEM, 2, CommandKind::HoldForSeasonWith { event, hold, options });

    assert_eq!(refusal.unwrap_err().code, ErrorCode::TicketTypeUnknown);
    assert_eq!(world.reloaded().booking(old.booking), Some(old));
}

#[test]
fn version_4_refuses_the_seat_of_an_earlier_hold() {
    let mut world = World::at_version(4).with_sale(EVENT, 4, |_| ());
    let channel = Channel { name: "Sundays".to_owned(), ..Channel::default() }.into();
    world.done(CommandKind::Terms(TermsCommand::PutChannel { event: EVENT, channel }));
    world.answer(SYSTEM, 1, renewal_date(&world, 1, Some(PART))).unwrap();

    let refusal = world.answer(SYSTEM, 2, renewal_date(&world, 1, None)).unwrap_err();
    assert_eq!(refusal.code, ErrorCode::SeatTaken);
}
