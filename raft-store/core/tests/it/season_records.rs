//! The records of seasons and their subscribers, and the query of a season's bookings.

use rowlock_core::codec::record_key::BODY_TAGS;
use rowlock_core::rows::Wanted;
use rowlock_core::testing::MemoryRows;
use rowlock_core::{Config, KEPT_MS, RecordKey, State};
use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, UserId};
use rowlock_types::attributes::Holder;
use rowlock_types::money::season_records::{
    ConcessionPrice, DateSeason, OwnPrices, REFERENCE_BYTES_MAX, SeasonChannel, SeasonCommand,
    SeasonFacts, SeasonHoldFilter, SubscribedPlaces, Subscription, Substitute,
};
use rowlock_types::money::seasons::{SeasonDate, SeasonHold, TypedPrice};
use rowlock_types::terms::Channel;
use rowlock_types::{Buyer, Command, CommandKind, LifeCommand, Reply, SYSTEM, TermsCommand};

use crate::fixture::{BOUND_MS, NEWEST, World, booking};

const EVENT: EventId = EventId(0x5ea5);
const SEASON: &str = "ssn-1";
const CHANNEL: &str = "Sundays";
/// The ID of the holder of the season's attributes.
const SEASON_ROW: u128 = 0xabc;
/// A lead on another date.
const OTHER_LEAD: BookingId = BookingId(0xbeef);
const DEADLINE_MS: u64 = 3_600_000;

fn world_at(version: u32) -> World {
    let mut world = World::at_version(version).with_sale(EVENT, 16, |_| ());
    let channel = Channel { name: CHANNEL.to_owned(), ..Channel::default() }.into();
    world.done(CommandKind::Terms(TermsCommand::PutChannel { event: EVENT, channel }));
    world
}

fn refusal(world: &mut World, kind: CommandKind) -> ErrorCode {
    world.answer(SYSTEM, 0, kind).unwrap_err().code
}

fn facts(name: &str) -> SeasonFacts {
    SeasonFacts { name: name.to_owned(), dates: vec![EVENT], ..SeasonFacts::default() }
}

fn put_season(seen: Option<&str>, new: Option<&str>) -> CommandKind {
    let boxed = |name: &str| Box::new(facts(name));
    let (seen, new) = (seen.map(boxed), new.map(boxed));
    CommandKind::Season(SeasonCommand::Put { season: SEASON_ROW, seen, new })
}

fn season_in(state: &State) -> Option<SeasonFacts> {
    state.season_records(Holder::Name(SEASON_ROW.to_be_bytes())).season
}

fn date_season(is_closed: bool) -> DateSeason {
    let (season, channel) = (SEASON.to_owned(), CHANNEL.to_owned());
    DateSeason { season, channel, concessions: Vec::new(), is_closed }
}

fn put_date(season: DateSeason, channel: SeasonChannel) -> CommandKind {
    CommandKind::Season(SeasonCommand::PutDate { event: EVENT, season: Box::new(season), channel })
}

fn remove_date() -> CommandKind {
    CommandKind::Season(SeasonCommand::RemoveDate { event: EVENT, season: SEASON.to_owned() })
}

fn seasons_in(state: &State) -> Vec<DateSeason> {
    state.season_records(EVENT.into()).date_seasons
}

/// Returns the lead of a renewal of one seat, which is offered to a guest of its own.
fn renewal(seat: u32, name: &str, email: &str) -> SeasonHold {
    let mut date = SeasonDate::default();
    (date.season, date.seats, date.renewal) = (SEASON.to_owned(), vec![seat], true);

    let guest = UserId(u128::from(seat) + 100);
    let mut hold = SeasonHold::new(guest, CHANNEL.to_owned(), vec![500, 500], date);
    hold.until_ms = DEADLINE_MS;
    hold.buyer = Some(Buyer { name: name.to_owned(), email: email.to_owned(), ..Buyer::default() });
    hold
}

/// Returns the lead of a season ticket that an account buys.
fn ticket(seat: u32) -> SeasonHold {
    let mut hold = renewal(seat, "", "");
    (hold.date.renewal, hold.buyer) = (false, None);
    hold
}

fn numbered(reference: &str) -> Subscription {
    Subscription { reference: reference.to_owned(), ..Subscription::default() }
}

fn hold_with(hold: SeasonHold, subscription: Subscription) -> CommandKind {
    let (hold, subscription) = (Box::new(hold), Box::new(subscription));
    let options = Box::default();
    CommandKind::Season(SeasonCommand::Hold { event: EVENT, hold, options, subscription })
}

fn hold_without(hold: SeasonHold) -> CommandKind {
    CommandKind::HoldForSeason { event: EVENT, hold: Box::new(hold) }
}

/// Each seat has its own user, so all holds can have one key.
fn held(world: &mut World, kind: CommandKind) -> BookingId {
    booking(world.answer(SYSTEM, 1, kind)).booking
}

fn offer_to_ann(world: &mut World) -> BookingId {
    held(world, hold_with(renewal(1, "Ann", "ann@example.org"), numbered("A-1")))
}

fn put_subscription(lead: BookingId, seen: Option<Subscription>, new: Subscription) -> CommandKind {
    let (seen, new) = (seen.map(Box::new), Box::new(new));
    CommandKind::Season(SeasonCommand::PutSubscription { booking: lead, seen, new })
}

fn subscription_in(state: &State, lead: BookingId) -> Option<Subscription> {
    state.season_records(lead.into()).subscription
}

/// Returns the state after a restart. Only records that were marked as changed reach the disk.
fn restarted(world: &mut World, disk: &mut MemoryRows) -> State {
    disk.flush(&mut world.state);

    let mut state = State::new(Config { clock_bound_ms: BOUND_MS });
    for (key, bytes) in &disk.records {
        state.load_record(RecordKey::from_bytes(key).unwrap(), bytes).unwrap();
    }
    state.finish_load().unwrap();
    state
}

#[test]
fn season_commands_need_a_seller_and_version_5() {
    let mut world = world_at(NEWEST);
    let lead = offer_to_ann(&mut world);
    let mut old = world_at(4);

    for kind in [
        put_season(None, Some("Sundays")),
        put_date(date_season(false), SeasonChannel::Unchanged),
        remove_date(),
        hold_with(ticket(2), Subscription::default()),
        put_subscription(lead, Some(numbered("A-1")), numbered("A-2")),
    ] {
        let by_user = world.answer(UserId(101), 2, kind.clone());
        assert_eq!(by_user.unwrap_err().code, ErrorCode::NotAllowed);
        assert_eq!(refusal(&mut old, kind), ErrorCode::UpgradeNotFinalized);
    }
}

#[test]
fn season_changes_only_from_the_record_that_was_seen() {
    let (mut world, mut disk) = (World::new(), MemoryRows::default());
    for (seen, new, is_accepted, expected) in [
        (Some("a"), Some("b"), false, None),
        (None, Some("a"), true, Some("a")),
        (None, Some("a"), true, Some("a")),
        (None, Some("b"), false, Some("a")),
        (Some("a"), Some("b"), true, Some("b")),
        (Some("a"), None, false, Some("b")),
        (Some("b"), None, true, None),
        (Some("b"), None, true, None),
    ] {
        let answer = world.answer(SYSTEM, 1, put_season(seen, new)).map_err(|it| it.code);
        let owed = if is_accepted { Ok(Reply::Done) } else { Err(ErrorCode::AlreadyExists) };
        assert_eq!(answer, owed, "{seen:?} to {new:?}");
        assert_eq!(season_in(&restarted(&mut world, &mut disk)), expected.map(facts));
    }
}

#[test]
fn season_is_read_from_disk_on_demand() {
    let (mut world, mut disk) = (World::new(), MemoryRows::default());
    world.done(put_season(None, Some("a")));
    disk.flush(&mut world.state);

    let mut state = State::with_rows_on_disk(Config::default(), &mut disk).unwrap();
    assert!(state.missing(Wanted::Season(SEASON_ROW)).is_some());
    assert!(!state.missing_for(&put_season(None, Some("b"))).is_empty());
    disk.load(&mut state, Wanted::Season(SEASON_ROW));
    assert_eq!(season_in(&state), Some(facts("a")));

    drop(state.evict_rows(0));
    assert!(state.missing(Wanted::Season(SEASON_ROW)).is_some());
}

#[test]
fn date_gets_its_season_and_its_channel_together_or_neither() {
    let mut world = World::on_sale(EVENT, 16, |_| ());
    let mut disk = MemoryRows::default();
    let keep = SeasonChannel::KeepUntil { closes_ms: DEADLINE_MS };

    let without_channel = put_date(date_season(false), SeasonChannel::Release);
    assert_eq!(refusal(&mut world, without_channel), ErrorCode::ChannelNotFound);
    assert!(seasons_in(&world.state).is_empty());

    world.done(put_date(date_season(false), keep));
    let seats = vec![3];
    let channel = CHANNEL.to_owned();
    world.done(CommandKind::Terms(TermsCommand::KeepSeats { event: EVENT, channel, seats }));
    assert_eq!(world.hold(7, 1, EVENT, &[3]).unwrap_err().code, ErrorCode::SeatKept);

    world.done(put_date(date_season(false), SeasonChannel::Release));
    world.held(7, EVENT, &[3]);

    // A released channel keeps no seats again, so the season is not closed either.
    assert_eq!(refusal(&mut world, put_date(date_season(true), keep)), ErrorCode::ChannelExists);
    assert_eq!(seasons_in(&restarted(&mut world, &mut disk)), [date_season(false)]);

    world.done(remove_date());
    world.done(remove_date());
    assert!(seasons_in(&restarted(&mut world, &mut disk)).is_empty());
}

#[test]
fn p4_late_copy_does_not_bring_a_removed_season_back() {
    let mut world = world_at(NEWEST);
    let put = put_date(date_season(false), SeasonChannel::Unchanged);
    world.answer(SYSTEM, 1, put.clone()).unwrap();
    world.answer(SYSTEM, 2, remove_date()).unwrap();

    assert_eq!(world.answer(SYSTEM, 1, put), Ok(Reply::Done));
    assert!(seasons_in(&world.state).is_empty());
}

#[test]
fn records_of_a_cancelled_date_are_written_without_a_change_in_the_feed() {
    let mut world = world_at(4);
    let lead = held(&mut world, hold_without(renewal(1, "Ann", "")));
    let mut world = world.upgraded(NEWEST);
    world.answer(SYSTEM, 0, CommandKind::CancelEvent { event: EVENT }).unwrap();
    let revision = world.state.revision();

    world.done(put_date(date_season(false), SeasonChannel::Unchanged));
    world.done(put_subscription(lead, None, numbered("A-1")));
    assert_eq!(seasons_in(&world.state), [date_season(false)]);
    assert_eq!(subscription_in(&world.state, lead), Some(numbered("A-1")));

    world.done(remove_date());
    assert_eq!(world.state.revision(), revision);
}

#[test]
fn closed_season_grants_no_hold_but_answers_a_repeat() {
    let mut world = world_at(NEWEST);
    let lead = offer_to_ann(&mut world);
    world.done(put_date(date_season(true), SeasonChannel::Unchanged));

    assert_eq!(offer_to_ann(&mut world), lead);
    for kind in [hold_without(ticket(2)), hold_with(ticket(2), Subscription::default())] {
        assert_eq!(world.answer(SYSTEM, 1, kind).unwrap_err().code, ErrorCode::SalePaused);
    }

    let mut of_another_season = ticket(4);
    of_another_season.date.season = "ssn-2".to_owned();
    held(&mut world, hold_without(of_another_season));

    world.done(put_date(date_season(false), SeasonChannel::Unchanged));
    held(&mut world, hold_without(ticket(2)));
}

#[test]
fn lead_with_a_subscription_has_the_prices_and_the_deadline_of_its_hold() {
    let mut world = world_at(NEWEST);
    let mut command = hold_with(renewal(1, "Ann", ""), numbered("A-1"));
    if let CommandKind::Season(SeasonCommand::Hold { options, .. }) = &mut command {
        options.types = vec![TypedPrice::new(String::new(), 300)];
    }
    let lead = booking(world.answer(SYSTEM, 1, command));
    assert_eq!((lead.total, lead.expires_ms), (300, DEADLINE_MS));

    // A repeat by either command leaves the first subscription.
    let again = hold_with(renewal(1, "Ann", ""), numbered("other"));
    assert_eq!(held(&mut world, again), lead.booking);
    assert_eq!(held(&mut world, hold_without(renewal(1, "Ann", ""))), lead.booking);

    let state = restarted(&mut world, &mut MemoryRows::default());
    assert_eq!(subscription_in(&state, lead.booking), Some(numbered("A-1")));
}

#[test]
fn lead_gets_an_empty_subscription_unless_attributes_may_have_its_terms() {
    let mut part = ticket(1);
    part.date.lead = Some(OTHER_LEAD);

    for (version, hold, has_subscription) in [
        (NEWEST, ticket(1), true),
        (NEWEST, part, false),
        (NEWEST, renewal(1, "Ann", ""), false),
        (4, ticket(1), false),
    ] {
        let mut world = world_at(version);
        let id = held(&mut world, hold_without(hold));
        assert_eq!(subscription_in(&world.state, id), has_subscription.then(Subscription::default));
    }
}

#[test]
fn subscription_changes_only_from_the_record_that_was_seen() {
    let (mut world, mut disk) = (world_at(NEWEST), MemoryRows::default());
    let lead = offer_to_ann(&mut world);
    disk.flush(&mut world.state);

    let declined = Subscription { is_declined: true, ..numbered("A-1") };
    let decline = put_subscription(lead, Some(numbered("A-1")), declined.clone());
    world.done(decline.clone());
    world.done(decline);

    for seen in [None, Some(numbered("A-1"))] {
        let stale = put_subscription(lead, seen, numbered("A-2"));
        assert_eq!(refusal(&mut world, stale), ErrorCode::AlreadyExists);
    }
    assert_eq!(subscription_in(&restarted(&mut world, &mut disk), lead), Some(declined));
}

#[test]
fn only_a_lead_can_have_a_subscription() {
    let mut world = world_at(NEWEST);
    let mut part = ticket(1);
    part.date.lead = Some(OTHER_LEAD);
    assert!(hold_with(part.clone(), Subscription::default()).check().is_err());

    // A command that is in the log must be handled, even if it is invalid.
    let part = held(&mut world, hold_with(part, Subscription::default()));
    let single = world.held(7, EVENT, &[2]);
    for id in [part, single] {
        let put = put_subscription(id, None, Subscription::default());
        assert_eq!(refusal(&mut world, put), ErrorCode::Invalid);
        assert_eq!(subscription_in(&world.state, id), None);
    }
}

#[test]
fn reference_is_erased_with_the_buyer_and_never_comes_back() {
    let (mut world, mut disk) = (world_at(NEWEST), MemoryRows::default());
    let lead = offer_to_ann(&mut world);
    disk.flush(&mut world.state);

    world.answer(SYSTEM, 2, CommandKind::SetBuyer { booking: lead, buyer: None }).unwrap();
    assert_eq!(subscription_in(&restarted(&mut world, &mut disk), lead), Some(numbered("")));

    // This writer has read the reference before the erasure.
    let declined = |reference| Subscription { is_declined: true, ..numbered(reference) };
    let late = put_subscription(lead, Some(numbered("")), declined("A-1"));
    world.done(late.clone());
    world.done(late);
    assert_eq!(subscription_in(&restarted(&mut world, &mut disk), lead), Some(declined("")));
}

#[test]
fn subscription_is_collected_with_its_lead() {
    let (mut world, mut disk) = (world_at(NEWEST), MemoryRows::default());
    held(&mut world, hold_without(ticket(1)));
    let is_stored = |disk: &MemoryRows| {
        let mut keys = disk.records.keys().filter_map(|key| RecordKey::from_bytes(key));
        keys.any(|key| matches!(key, RecordKey::Subscriptions(..)))
    };
    disk.flush(&mut world.state);
    assert!(is_stored(&disk));

    world.now_ms += 2 * KEPT_MS;
    let collect = CommandKind::Life(LifeCommand::Collect { event: EVENT, max: 100 });
    world.answer(SYSTEM, 0, collect).unwrap();
    disk.flush(&mut world.state);
    assert!(!is_stored(&disk));
}

#[test]
fn cold_date_keeps_its_seasons_and_reads_subscriptions_back() {
    let mut world = world_at(NEWEST);
    world.done(put_date(date_season(false), SeasonChannel::Unchanged));
    let lead = offer_to_ann(&mut world);
    world.done(CommandKind::ReleaseHold { booking: lead });

    let World { mut state, .. } = world;
    let no = state.event_number(EVENT).unwrap();
    let written = state.take_dirty().into_iter().filter(|key| key.event() == Some(no));
    let rows: Vec<_> = written.filter_map(|key| Some((key, state.encode_record(key)?))).collect();
    drop(state.evict_over(0));

    assert!(state.is_cold(no));
    assert_eq!(seasons_in(&state), [date_season(false)]);
    assert!(!BODY_TAGS.contains(&RecordKey::DateSeasons(no).to_bytes()[0]));

    state.load_cold_event(no, &rows).unwrap();
    assert_eq!(seasons_in(&state), [date_season(false)]);
    assert_eq!(subscription_in(&state, lead), Some(numbered("A-1")));
}

/// Returns the subscription of 100 places with a substitute for each on each of 32 dates.
fn largest_subscription() -> Subscription {
    let on_date = |date| (0..100).map(move |seat| Substitute { date, own_seat: seat, seat });
    let concession = ConcessionPrice { name: "c".repeat(64), prices: vec![1; 100] };
    Subscription {
        reference: "r".repeat(REFERENCE_BYTES_MAX),
        own_prices: Some(OwnPrices { full: vec![1; 100], concessions: vec![concession; 64] }),
        substitutes: (0..32).map(EventId).flat_map(on_date).collect(),
        places: Some(SubscribedPlaces {
            date: EVENT,
            seats: (0..100).collect(),
            areas: Vec::new(),
            types: vec!["c".repeat(64); 100],
        }),
        ..Subscription::default()
    }
}

#[test]
fn largest_renewal_is_valid_and_nothing_larger() {
    let check = |change: fn(&mut Subscription)| {
        let mut subscription = largest_subscription();
        change(&mut subscription);
        put_subscription(OTHER_LEAD, Some(largest_subscription()), subscription).check()
    };

    check(|_| ()).unwrap();
    check(|it| it.reference.push('r')).unwrap_err();
    check(|it| it.substitutes.push(Substitute::default())).unwrap_err();
    check(|it| it.places.as_mut().unwrap().areas.push(0)).unwrap_err();
    check(|it| it.own_prices.as_mut().unwrap().full.push(1)).unwrap_err();
}

fn of_season() -> SeasonHoldFilter {
    SeasonHoldFilter { season: SEASON.to_owned(), ..SeasonHoldFilter::default() }
}

/// Returns the seat of each booking that matches, page by page.
fn pages(state: &State, filter: &SeasonHoldFilter, limit: usize) -> Vec<Vec<u32>> {
    let (mut pages, mut next) = (Vec::new(), Some(0));
    while let Some(after_seq) = next {
        let page = state.season_holds(EVENT, filter, after_seq, limit).unwrap();
        pages.push(page.bookings.iter().map(|(booking, _)| booking.seats[0]).collect());
        next = page.next;
    }
    pages
}

#[test]
fn filter_selects_a_seasons_leads_and_its_open_renewals() {
    let mut world = world_at(NEWEST);
    world.held(7, EVENT, &[0]);
    let lead = offer_to_ann(&mut world);
    held(&mut world, hold_without(ticket(2)));

    let (mut part, mut foreign) = (renewal(3, "Bea", ""), ticket(4));
    (part.date.lead, foreign.date.season) = (Some(OTHER_LEAD), "ssn-2".to_owned());
    held(&mut world, hold_without(part));
    held(&mut world, hold_without(foreign));
    let declined = held(&mut world, hold_with(renewal(5, "Cem", ""), numbered("C-1")));
    world.done(CommandKind::ReleaseHold { booking: declined });

    let leads = SeasonHoldFilter { only_leads: true, ..of_season() };
    let open = SeasonHoldFilter { only_open_renewals: true, ..of_season() };
    assert_eq!(pages(&world.state, &of_season(), 2), [[1, 2], [3, 5]]);
    assert_eq!(pages(&world.state, &leads, 10), [[1, 2, 5]]);
    assert_eq!(pages(&world.state, &open, 10), [[1, 3]]);

    let (first, subscription) =
        world.state.season_holds(EVENT, &leads, 0, 1).unwrap().bookings.remove(0);
    assert_eq!((first.booking, subscription), (lead, Some(numbered("A-1"))));

    // P5: a renewal whose deadline has passed is not open, although no sweep has ended it.
    world.now_ms = 2 * DEADLINE_MS;
    world.done(CommandKind::Checksum { nonce: 1 });
    assert!(pages(&world.state, &open, 10).concat().is_empty());
}

#[test]
fn persons_select_by_reference_address_or_name_and_never_too_few() {
    let mut world = world_at(NEWEST);
    held(&mut world, hold_with(renewal(1, "Ann", "Änn@Example.org"), numbered("A-1")));
    held(&mut world, hold_with(renewal(2, "Bea", ""), numbered("")));

    let with_account = held(&mut world, hold_without(ticket(3)));
    let email = "cem@example.org".to_owned();
    world.done(CommandKind::NoteAccountAddress { booking: with_account, email });

    // The shard knows neither the address of this account, nor the reference of this renewal.
    held(&mut world, hold_without(ticket(8)));
    held(&mut world, hold_without(renewal(9, "Eva", "eva@example.org")));

    for (person, expected) in [
        ("A-1", vec![1, 8, 9]),
        ("änn@example.org", vec![1, 8, 9]),
        ("Ann", vec![8, 9]),
        ("Bea", vec![2, 8, 9]),
        ("cem@example.org", vec![3, 8, 9]),
        ("", vec![8, 9]),
    ] {
        let filter = SeasonHoldFilter { persons: vec![person.to_owned()], ..of_season() };
        assert_eq!(pages(&world.state, &filter, 10).concat(), expected, "{person}");
    }
}

#[test]
fn page_examines_a_bounded_number_of_bookings() {
    let mut world = world_at(NEWEST);

    // The world would audit all bookings after each command.
    let mut apply = |user: u128, kind| {
        let command = Command { principal: UserId(user), by: None, key: RequestKey(1), kind };
        world.state.apply(0, world.index, &command).answer
    };
    for user in 1_000..11_000 {
        let hold = booking(apply(user, CommandKind::HoldSeats { event: EVENT, seats: vec![0] }));
        apply(user, CommandKind::ReleaseHold { booking: hold.booking }).unwrap();
    }

    offer_to_ann(&mut world);
    assert_eq!(pages(&world.state, &of_season(), 10), [Vec::new(), vec![1]]);
}

#[test]
fn page_of_the_largest_subscriptions_ends_early() {
    let mut world = world_at(NEWEST);
    for seat in 0..16 {
        held(&mut world, hold_with(renewal(seat, "Ann", ""), largest_subscription()));
    }

    let pages = pages(&world.state, &of_season(), 1_000);
    assert!(pages.len() > 1);
    assert_eq!(pages.concat(), Vec::from_iter(0..16));
}

#[test]
fn successor_without_a_booking_number_leaves_the_earlier_hold_its_seat() {
    let (mut world, mut disk) = (world_at(NEWEST), MemoryRows::default());
    let mut part = renewal(1, "Ann", "");
    part.date.lead = Some(OTHER_LEAD);
    let earlier = held(&mut world, hold_without(part));

    // This record has one gap, after which the second booking would have the number 2^28.
    let numbering = RecordKey::Numbering(world.state.event_number(EVENT).unwrap());
    disk.records.insert(numbering.to_bytes(), vec![1, 1, 1, 1, 0xfc, 0, 0, 0, 0x10]);
    world.state = restarted(&mut world, &mut disk);

    let refused = world.answer(SYSTEM, 2, hold_with(renewal(1, "Ann", ""), numbered("A-1")));
    assert_eq!(refused.unwrap_err().code, ErrorCode::BookingLimitReached);
    assert_eq!(world.state.booking(earlier).unwrap().state, BookingState::Held);
}
