//! Season tickets and their renewals, sent to both the inventory and the model.
//!
//! The holds have neither cards nor a buyer's address, and the seasons' channels have no limit.

use rowlock_types::MoneyCommand;
use rowlock_types::money::seasons as real;

use super::{begin, is_held, order_op};
use crate::data::{DateSeason, EventRecord, EventUpdate, LifecycleAction};
use crate::tests::eviction::check_eviction;
use crate::tests::histories::{Histories, check_accepted_and_refused, compare_histories};
use crate::tests::moves::{Dice, booking_no, bookings, move_history};
use crate::tests::terms::TermsOp;
use crate::tests::*;

/// Each season has a channel of its name.
const SEASONS: [&str; 2] = ["gold", "silver"];
const DAY_MS: u64 = 86_400_000;

fn season_name(dice: &mut Dice) -> String {
    dice.any(SEASONS).unwrap().to_owned()
}

/// Returns no channel, or that of a season.
fn shared_channels(dice: &mut Dice) -> Vec<String> {
    if dice.below(2) == 0 { Vec::new() } else { vec![season_name(dice)] }
}

/// Returns a seat that is not among `chosen`. It is mostly free, and otherwise may not exist.
fn another_seat(event: &Event, chosen: &[u32], dice: &mut Dice) -> u32 {
    let others = || (0..=SEATS).filter(|seat| !chosen.contains(seat));
    let free = dice.any(others().filter(|&seat| seat < SEATS && event.owner(seat).is_none()));
    free.filter(|_| !dice.rarely()).or_else(|| dice.any(others())).unwrap()
}

fn new_places(event: &Event, dice: &mut Dice) -> SeasonPlaces {
    let area = if dice.rarely() { 7 } else { 0 };
    let standing = vec![area; dice.any([0, 0, 0, 1, 2]).unwrap()];

    let mut seats = Vec::new();
    for _ in 0..dice.below(2) + u64::from(standing.is_empty()) {
        seats.push(another_seat(event, &seats, dice));
    }
    SeasonPlaces { seats, standing }
}

fn typed_prices(count: usize, dice: &mut Dice) -> Vec<TypedPrice> {
    let typed_price = |_| {
        let ticket_type = dice.any(["", "", "", "", "adult", "child"]).unwrap();
        (ticket_type.to_owned(), dice.any([0, 6, 9]).unwrap())
    };
    (0..count).map(typed_price).collect()
}

fn prices(places: &SeasonPlaces, dice: &mut Dice) -> SeasonPrices {
    let count = if dice.below(3) == 0 { places.seats.len() + places.standing.len() } else { 0 };
    let by_category = if dice.below(4) == 0 { vec![5, 5] } else { vec![8, 15] };
    SeasonPrices { by_category, by_place: typed_prices(count, dice) }
}

/// Returns 0, or an expiry that is rarely over or too far away.
fn until_ms(model: &Model, dice: &mut Dice) -> u64 {
    match dice.below(24) {
        0 => model.clock_ms,
        1 => model.clock_ms + 100 * DAY_MS,
        2..12 => 0,
        _ => model.clock_ms + 5_000 + dice.below(60_000),
    }
}

fn hold(
    model: &Model,
    event_no: usize,
    (user, key): (u64, u64),
    date: SeasonDate,
    dice: &mut Dice,
) -> Request {
    let hold = SeasonHold {
        user,
        key,
        desk: dice.below(4) == 0,
        channel: if dice.rarely() { "unknown".to_owned() } else { date.season.clone() },
        shared: shared_channels(dice),
        prices: prices(&date.places, dice),
        until_ms: until_ms(model, dice),
        date,
    };
    Request::HoldForSeason { event_no, sender: u64::from(dice.rarely()), hold: Box::new(hold) }
}

/// Holds the first date of a season ticket, or another date of `lead`. Ordinary holds have some of these keys too.
fn new_hold(model: &Model, lead: Option<(BookingNo, &SeasonDate)>, dice: &mut Dice) -> Request {
    let event_no = dice.any(0..model.events.len()).unwrap();
    let places = new_places(&model.events[event_no], dice);

    let date = match lead {
        Some((number, date)) => {
            SeasonDate { lead: Some(number), parts: Vec::new(), places, ..date.clone() }
        }
        None => {
            let is_renewal = dice.below(2) == 0;
            SeasonDate {
                season: season_name(dice),
                lead: None,
                parts: Vec::new(),
                is_renewal,
                places,
            }
        }
    };
    let request = (1 + dice.below(3), dice.below(100));
    hold(model, event_no, request, date, dice)
}

/// Returns a hold again: with the places that it has by now, or with others.
fn repeated_hold(model: &Model, dice: &mut Dice) -> Option<Request> {
    let ((event_no, _), booking) = dice.booking(model, Booking::is_season)?;
    let mut date = SeasonDate { parts: Vec::new(), ..booking.ledger.season.clone()? };
    if dice.below(3) == 0 {
        date.places = new_places(&model.events[event_no], dice);
    }
    Some(hold(model, event_no, (booking.user, booking.key), date, dice))
}

fn seller_request(booking: BookingNo, step: SeasonStep, dice: &mut Dice) -> Request {
    let user = if dice.rarely() { 1 + dice.below(3) } else { 0 };
    Request::Seller { booking, user, action: SellerAction::Season(step) }
}

/// Returns the next step towards the order of an unpaid season ticket, or else begins a new one.
fn next_step(model: &Model, dice: &mut Dice) -> Request {
    let unpaid = bookings(model).filter(|(_, booking)| is_held(booking));
    let dates = Vec::from_iter(
        unpaid.filter_map(|(number, booking)| Some((number, booking.ledger.season.as_ref()?))),
    );
    let Some(&(lead, date)) = dice.any(dates.iter().filter(|(_, date)| date.lead.is_none())) else {
        return new_hold(model, None, dice);
    };

    let own = dates.iter().filter(|(_, date)| date.lead == Some(lead));
    let mut parts: Vec<BookingNo> = own.map(|(number, _)| *number).collect();
    if parts.is_empty() || dice.rarely() {
        return new_hold(model, Some((lead, date)), dice);
    }
    if date.parts != parts && !dice.rarely() {
        return seller_request(lead, SeasonStep::Link(parts), dice);
    }

    // Rarely a part takes the place of the lead.
    if dice.rarely() {
        let part = std::mem::replace(&mut parts[0], lead);
        return begin(model, part, &parts, dice);
    }
    begin(model, lead, &parts, dice)
}

/// Links any date again, or to any other booking.
fn any_link(model: &Model, dice: &mut Dice) -> Option<Request> {
    let (number, booking) = dice.booking(model, Booking::is_season)?;
    let (other, _) = dice.any(bookings(model).filter(|(other, _)| *other != number))?;

    let linked = booking.ledger.season.as_ref().map(|date| date.parts.clone());
    let parts = linked.filter(|parts| !parts.is_empty() && dice.below(2) == 0);
    Some(seller_request(number, SeasonStep::Link(parts.unwrap_or_else(|| vec![other])), dice))
}

fn set_types(model: &Model, dice: &mut Dice) -> Option<Request> {
    let (number, booking) =
        dice.booking(model, |booking| booking.is_season() && is_held(booking))?;
    let count = booking.places().len() + usize::from(dice.rarely());
    let step = SeasonStep::SetTypes(typed_prices(count, dice));
    Some(seller_request(number, step, dice))
}

fn amend(model: &Model, dice: &mut Dice) -> Option<Request> {
    let is_renewal =
        |booking: &Booking| booking.ledger.season.as_ref().is_some_and(|date| date.is_renewal);
    let (number, booking) =
        dice.booking(model, |booking| is_renewal(booking) && is_held(booking))?;
    let event = &model.events[number.0];

    let other = new_places(event, dice);
    let current = booking.ledger.season.as_ref().map_or(&other, |date| &date.places).clone();
    let seen = if dice.rarely() { new_places(event, dice) } else { current.clone() };
    let places = if dice.below(2) == 0 { current } else { other };

    let mut held_seats = places.seats.clone();
    if !held_seats.is_empty() && dice.below(3) == 0 {
        held_seats[0] = another_seat(event, &places.seats, dice);
    }

    let prices = prices(&places, dice);
    let amendment = Amendment { seen, places, held_seats, prices, until_ms: until_ms(model, dice) };
    Some(seller_request(number, SeasonStep::Amend(Box::new(amendment)), dice))
}

/// Exchanges one place of a sold date for a seat. If that costs more, the difference is paid in cash.
fn exchange(model: &Model, dice: &mut Dice) -> Option<Request> {
    let is_sold =
        |booking: &Booking| booking.is_season() && booking.state == BookingState::Confirmed;
    let (number, booking) = dice.booking(model, is_sold)?;
    let (place, ..) = dice.any(booking.places())?;
    let seat = another_seat(&model.events[number.0], &[], dice);

    let key = 1 + dice.below(12);
    let shared = vec![season_name(dice)];
    let cart = Cart { seats_only: false, ..seats_only_cart(vec![seat]) };
    let mut exchange =
        Box::new(Exchange { give: vec![place], give_seats: Vec::new(), cart, paid: None });

    let dry_run = model.clone().exchange(number, 0, key, &exchange, &shared);
    if let Response::Refused(ErrorCode::ExchangeDearer, _, shortfall) = dry_run {
        exchange.paid = Some((Tender::Cash, shortfall, "till".to_owned()));
    }
    Some(seller_request(number, SeasonStep::Exchange { key, exchange, shared }, dice))
}

/// Returns `None` if no booking suits the request that was drawn.
pub(in crate::tests) fn resolve(model: &Model, mut dice: Dice) -> Option<Request> {
    match dice.below(16) {
        0 => repeated_hold(model, &mut dice),
        1 => any_link(model, &mut dice),
        2 | 3 => set_types(model, &mut dice),
        4 | 5 => amend(model, &mut dice),
        6 | 7 => exchange(model, &mut dice),
        _ => Some(next_step(model, &mut dice)),
    }
}

fn real_standing(places: &SeasonPlaces) -> Vec<u32> {
    places.standing.iter().copied().map(u32::from).collect()
}

fn real_types(types: Vec<TypedPrice>) -> Vec<real::TypedPrice> {
    types.into_iter().map(|(name, price)| real::TypedPrice::new(name, price)).collect()
}

pub(in crate::tests) fn hold_command(
    harness: &Harness,
    event_no: usize,
    hold: SeasonHold,
) -> CommandKind {
    let SeasonHold { user, desk, channel, shared, prices, until_ms, date, .. } = hold;
    let event = event_id(event_no);

    let mut real_date = real::SeasonDate::default();
    real_date.season = date.season;
    real_date.lead = date.lead.map(|(event_no, number)| harness.booking_id(event_no, number));
    real_date.renewal = date.is_renewal;
    real_date.standing = real_standing(&date.places);
    real_date.seats = date.places.seats;

    let mut hold = Box::new(real::SeasonHold::new(
        UserId(user.into()),
        channel,
        prices.by_category,
        real_date,
    ));
    hold.desk = desk;
    hold.until_ms = until_ms;
    if prices.by_place.is_empty() && shared.is_empty() {
        return CommandKind::HoldForSeason { event, hold };
    }

    let mut options = Box::<real::SeasonOptions>::default();
    options.types = real_types(prices.by_place);
    options.shared_channels = shared;
    CommandKind::HoldForSeasonWith { event, hold, options }
}

fn real_amendment(amendment: Amendment) -> Box<real::SeasonAmendment> {
    let Amendment { seen, places, held_seats, prices, until_ms } = amendment;

    let mut amendment = Box::<real::SeasonAmendment>::default();
    amendment.seen_standing = real_standing(&seen);
    amendment.seen_seats = seen.seats;
    amendment.standing = real_standing(&places);
    amendment.seats = places.seats;
    amendment.held_seats = held_seats;
    amendment.prices = prices.by_category;
    amendment.types = real_types(prices.by_place);
    amendment.until_ms = until_ms;
    amendment
}

pub(in crate::tests) fn command(
    harness: &Harness,
    booking: BookingId,
    step: SeasonStep,
) -> (u64, CommandKind) {
    match step {
        SeasonStep::Link(parts) => {
            let id = |(event_no, number): BookingNo| harness.booking_id(event_no, number);
            let parts = parts.into_iter().map(id).collect();
            (0, CommandKind::LinkSeason { booking, parts, cards: Vec::new() })
        }
        SeasonStep::SetTypes(types) => {
            (0, CommandKind::SetSeasonTypes { booking, types: real_types(types) })
        }
        SeasonStep::Amend(amendment) => {
            (0, CommandKind::AmendSeasonHold { booking, amendment: real_amendment(*amendment) })
        }
        SeasonStep::Exchange { key, exchange, shared } => {
            let order = Box::new(exchanges::real_order(*exchange));
            let kind = Box::new(CommandKind::Money(MoneyCommand::Exchange { booking, order }));
            (key, CommandKind::WithSharedSeats { channels: shared, kind })
        }
    }
}

pub(in crate::tests) fn from_date(date: real::SeasonDate) -> SeasonDate {
    let number = |booking: BookingId| booking_no(booking.locator());
    let standing = date.standing.into_iter().map(|area| u16::try_from(area).unwrap()).collect();

    SeasonDate {
        season: date.season,
        lead: date.lead.map(number),
        parts: date.parts.into_iter().map(number).collect(),
        is_renewal: date.renewal,
        places: SeasonPlaces { seats: date.seats, standing },
    }
}

/// Returns the operations that give each season a channel with a few seats in both events.
fn channel_ops() -> Vec<Op> {
    let mut ops = vec![Op::Request(Request::Publish { event_no: 1 })];
    for event_no in 0..2 {
        for (name, seats) in SEASONS.into_iter().zip([vec![0, 1, 10], vec![4, 11]]) {
            let channel = Channel {
                name: name.to_owned(),
                opens_ms: 0,
                closes_ms: 0,
                max: 0,
                quotas: Vec::new(),
                released: false,
            };
            let allocate = TermsRequest::AllocateSeats { channel: name.to_owned(), seats };
            for request in [TermsRequest::Channel(channel), allocate] {
                ops.push(Op::Terms { event_no, op: TermsOp::Request(request) });
            }
        }
    }
    ops
}

/// Histories of several kinds of sale, with season tickets and their orders between them.
///
/// None is long enough to collect a booking, whose ID a later command could then not name.
pub(in crate::tests) fn season_history() -> Histories {
    let sales = prop_oneof![
        2 => move_history(),
        2 => payments::payment_history(),
        2 => terms::terms_history(),
        1 => terms::multi_day_history(),
        1 => history(),
    ];
    let season_op = any::<u64>().prop_map(|dice| Op::Season(Dice(dice)));

    ops::with_interleaved(sales, prop_oneof![season_op, order_op()], 4)
        .prop_map(|steps| channel_ops().into_iter().map(|op| (0, op)).chain(steps).collect())
        .boxed()
}

/// Generates a fact that protects a date, or a change that such a fact or an open renewal may refuse.
fn protection_op() -> impl Strategy<Value = Op> {
    let name = || prop::sample::select(SEASONS.to_vec()).prop_map(str::to_owned);
    let time = || prop::sample::select(vec![20_000, DAY_MS, 200 * DAY_MS]);
    let concessions =
        prop::sample::subsequence(vec!["adult".to_owned(), "child".to_owned()], 0..=1);

    let record = prop_oneof![
        (name(), concessions, any::<bool>()).prop_map(|(name, concessions, is_closed)| {
            EventRecord::Season(DateSeason { name, concessions, is_closed })
        }),
        any::<bool>().prop_map(EventRecord::TransfersOff),
        prop::option::of(time()).prop_map(EventRecord::RunTime),
    ];
    let terms = prop_oneof![
        3 => record.prop_map(TermsRequest::Record),
        1 => name().prop_map(|channel| TermsRequest::ReleaseChannel { channel }),
        2 => terms::ticket_types().prop_map(TermsRequest::TicketTypes),
    ];
    let ending = prop_oneof![
        1 => Just(LifecycleAction::End),
        3 => time().prop_map(|ends_ms| LifecycleAction::SetEnd { ends_ms }),
    ];

    prop_oneof![
        6 => (0_usize..2, terms).prop_map(|(event_no, request)| Request::Terms { event_no, request }),
        1 => (0_usize..2, ending).prop_map(|(event_no, action)| Request::Lifecycle { event_no, action }),
        1 => (0_usize..2, time()).prop_map(|(event_no, date_ms)| {
            let to = EventUpdate { date_ms: Some(date_ms), ..EventUpdate::default() };
            Request::UpdateEvent { event_no, to }
        }),
    ]
    .prop_map(Op::Request)
}

/// Histories of season tickets whose dates are changed meanwhile.
pub(in crate::tests) fn protection_history() -> Histories {
    ops::with_interleaved(season_history(), protection_op(), 1)
}

#[test]
fn changes_of_protected_dates_match_the_model() {
    compare_histories(0x9a4d, 100_000, protection_history);
}

#[test]
fn p1_p4_p11_random_season_tickets_match_the_model() {
    compare_histories(0x5ea5, 200_000, season_history);
}

#[test]
fn season_tickets_alike_on_a_replica_that_evicts_and_crashes() {
    check_eviction(400, &season_history());
}

#[test]
fn histories_have_each_command_of_seasons_accepted_and_refused() {
    let commands = [
        "hold-for-season",
        "hold-for-season-with",
        "link-season",
        "set-season-types",
        "amend-season-hold",
    ];
    check_accepted_and_refused(&season_history(), &commands);
}

#[test]
fn histories_sell_renewals_substitutes_and_exchanged_dates() {
    let (mut random, histories) = (runner(1, 0x5ea5), season_history());
    let mut missing = BTreeSet::from(["exchanged", "renewal", "substitute"]);
    for _ in 0..500 {
        let model = play(histories.new_tree(&mut random).unwrap().current(), None).model;
        for (_, booking) in bookings(&model).filter(|(_, booking)| booking.was_sold()) {
            let Some(date) = &booking.ledger.season else { continue };
            let cases = [
                ("exchanged", booking.exchanges.any()),
                ("renewal", date.is_renewal),
                ("substitute", booking.substituted_seat(0).is_some()),
            ];
            missing.retain(|name| !cases.contains(&(*name, true)));
        }
        if missing.is_empty() {
            return;
        }
    }
    panic!("no history sells these season tickets: {missing:?}");
}
