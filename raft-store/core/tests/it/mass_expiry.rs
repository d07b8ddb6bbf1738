//! An event in which thousands of holds expire in the same second.
//!
//! One log entry retires a limited number of holds. The expired holds that remain must not cause a wrong refusal or a
//! wrong grant.

use rowlock_core::RETIRED_PER_ENTRY_MAX;
use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, RequestKey, UserId};
use rowlock_proto::seat_map::{Category, Row, Seat, SeatMap, Section, Shape};
use rowlock_types::terms::{Channel, Limits};
use rowlock_types::{
    Answer, Cart, ChangeKind, Command, CommandKind, EXPIRE_MAX, EventSpec, LifeCommand, Reply,
    TEND_MAX, TermsCommand, Wanted,
};

use super::fixture::{World, booking, spec};

const EVENT: EventId = EventId(9);
const SEATS_PER_ROW: u32 = 50;
/// Users 1 to `HOLDERS` hold a seat each, in the order of the seats.
const HOLDERS: u32 = RETIRED_PER_ENTRY_MAX + EXPIRE_MAX;
/// The last `GUESTS` users hold their seats with an access code, and fill its channel.
const GUESTS: u32 = EXPIRE_MAX / 2;
const CODE: &str = "FRIENDS";
/// First seat of a free row behind them.
const FREE: u32 = HOLDERS;
const TTL_MS: u64 = 10_000;

fn hall() -> Vec<u8> {
    let seat = |row: u32, number: u32| Seat {
        label: number.to_string(),
        x_mm: i32::try_from(number * 500).unwrap(),
        y_mm: i32::try_from(row * 900).unwrap(),
        category: 0,
        flags: 0,
    };
    let row = |row: u32| Row {
        label: row.to_string(),
        shape: Shape::Line,
        seats: (0..SEATS_PER_ROW).map(|number| seat(row, number)).collect(),
    };
    let rows = (0..=HOLDERS / SEATS_PER_ROW).map(row).collect();
    SeatMap {
        categories: vec![Category { name: "All".to_owned(), colour: 0 }],
        sections: vec![Section { name: "Hall".to_owned(), rows }],
        ..SeatMap::default()
    }
    .encode()
    .unwrap()
}

fn hold_seat(seat: u32) -> CommandKind {
    CommandKind::HoldSeats { event: EVENT, seats: vec![seat] }
}

fn hold_with_code(seat: u32) -> CommandKind {
    let cart = Box::new(Cart { seats: vec![seat], ..Cart::default() });
    CommandKind::Terms(TermsCommand::Hold { event: EVENT, cart, code: CODE.to_owned() })
}

fn hold_best() -> CommandKind {
    let best = Some(Wanted { quantity: 2, ..Wanted::default() });
    CommandKind::HoldCart { event: EVENT, cart: Box::new(Cart { best, ..Cart::default() }) }
}

fn code(answer: Answer) -> ErrorCode {
    answer.expect_err("this is refused").code
}

struct Scenario(World);

impl Scenario {
    fn new(limits: Limits) -> Self {
        let mut world = World::new();
        let map = world.upload_bytes(hall());
        let spec = Box::new(EventSpec { hold_ttl_ms: TTL_MS, prices: vec![8_000], ..spec(map) });
        world.done(CommandKind::CreateEvent { event: EVENT, spec });
        world.done(CommandKind::PublishEvent { event: EVENT });
        world.done(CommandKind::Terms(TermsCommand::SetLimits { event: EVENT, limits }));
        Self(world)
    }

    fn with_guests(limits: Limits) -> Self {
        let mut scenario = Self::new(limits);
        let (event, name) = (EVENT, "friends".to_owned());
        let channel =
            Box::new(Channel { name: name.clone(), places_max: GUESTS, ..Channel::default() });
        scenario.0.done(CommandKind::Terms(TermsCommand::PutChannel { event, channel }));
        let codes = vec![CODE.to_owned()];
        let add = TermsCommand::AddCodes { event, channel: name, uses_max: 0, codes };
        scenario.0.done(CommandKind::Terms(add));
        scenario
    }

    /// Applies a command in the current log entry. Only `next_entry` starts a new one.
    fn send(&mut self, user: u32, kind: CommandKind) -> Answer {
        self.send_with_key(1, user, kind)
    }

    fn send_with_key(&mut self, key: u128, user: u32, kind: CommandKind) -> Answer {
        let (principal, key) = (UserId(user.into()), RequestKey(key));
        let command = Command { principal, by: None, key, kind };
        self.0.state.apply(self.0.now_ms, self.0.index, &command).answer
    }

    fn next_entry(&mut self) {
        self.0.index += 1;
        self.0.state.take_changes();
    }

    /// Lets every user hold a seat.
    fn hold_all(&mut self, guests: u32) {
        for user in 1..=HOLDERS {
            self.next_entry();
            let hold = if user > HOLDERS - guests { hold_with_code } else { hold_seat };
            self.send(user, hold(user - 1)).unwrap();
        }
        self.next_entry();
    }

    /// Lets every user hold a seat, then advances the clock until all holds have expired.
    fn hold_all_and_expire(&mut self, guests: u32) {
        self.hold_all(guests);
        self.0.now_ms += 2 * TTL_MS;
    }

    /// Holds a seat for a new user, which uses up the entry's budget for retiring holds.
    fn use_up_expiry_budget(&mut self) {
        let first = self.send(HOLDERS + 1, hold_seat(FREE + SEATS_PER_ROW - 1));
        first.expect("a free seat is to be had at once");
        assert_eq!(self.retired(), RETIRED_PER_ENTRY_MAX as usize);
    }

    /// Returns the number of holds that this entry retired in batches.
    fn retired(&mut self) -> usize {
        let batch_size = |kind: ChangeKind| match kind {
            ChangeKind::HoldsExpired { holds } => holds.len(),
            _ => 0,
        };
        self.0.state.take_changes().into_iter().map(|change| batch_size(change.kind)).sum()
    }

    fn audit(&self) {
        assert_eq!(self.0.state.audit(), Vec::<String>::new());
        assert_eq!(self.0.reloaded().digest(), self.0.state.digest());
    }
}

#[test]
fn p5_log_entry_with_many_commands_retires_a_bounded_number_of_holds() {
    for limits in [Limits::default(), Limits { held_places_max: 2, ..Limits::default() }] {
        let mut scenario = Scenario::new(limits);
        scenario.hold_all_and_expire(0);
        let mut entries = 0;
        loop {
            entries += 1;
            for user in 1..=20 {
                let user = HOLDERS + entries * 100 + 2 * user;
                scenario.send(user, hold_best()).expect("there are free seats for all of them");
                // A seat at the end of the backlog can be held at once, whoever held it before.
                scenario
                    .send(user + 1, hold_seat(HOLDERS - (user - HOLDERS) / 2))
                    .expect("its time is over");
            }
            let sweep = CommandKind::ExpireDue { max: EXPIRE_MAX };
            let Ok(Reply::Expired { more, .. }) = scenario.send(0, sweep) else {
                panic!("a sweep is never refused")
            };
            assert!(scenario.retired() <= RETIRED_PER_ENTRY_MAX as usize);
            if !more {
                break;
            }
            scenario.next_entry();
        }
        assert_eq!(entries, 2, "{limits:?}");
        scenario.audit();
    }
}

#[test]
fn cancelled_event_releases_its_holds_in_bounded_steps() {
    let mut scenario = Scenario::new(Limits::default());
    scenario.hold_all(0);
    scenario.send(0, CommandKind::CancelEvent { event: EVENT }).unwrap();
    assert_eq!(scenario.retired(), EXPIRE_MAX as usize);
    // The user's own hold is not among the retired ones. It can't be paid or extended.
    let left = booking(scenario.send(HOLDERS, hold_seat(HOLDERS - 1)));
    let (booking, amount) = (left.booking, left.total);
    let pay = CommandKind::BeginPayment { booking, amount };
    for kind in [pay, CommandKind::ExtendHold { booking }] {
        assert_eq!(code(scenario.send(HOLDERS, kind)), ErrorCode::SaleClosed);
    }
    let mut more = true;
    while more {
        scenario.next_entry();
        let step = CommandKind::Life(LifeCommand::Tend { max: TEND_MAX });
        let Ok(Reply::Tended { more: left, .. }) = scenario.send(0, step) else {
            panic!("a step is never refused")
        };
        more = left;
    }
    let state = scenario.0.state.booking(booking).map(|view| view.state);
    assert_eq!(state, Some(BookingState::Released));
    let counts = scenario.0.state.event(EVENT).unwrap().counts;
    assert_eq!((counts.held, counts.available), (0, counts.total));
    scenario.audit();
}

#[test]
fn expired_hold_in_the_backlog_counts_as_lapsed_not_held() {
    for (lapsed_holds_max, allowed) in [(1, false), (2, true)] {
        let limits = Limits { held_places_max: 1, lapsed_holds_max, ..Limits::default() };
        let mut scenario = Scenario::new(limits);
        scenario.hold_all_and_expire(0);
        scenario.use_up_expiry_budget();
        // The user's own expired hold is not retired yet. It counts as lapsed, not as held.
        let again = scenario.send_with_key(2, HOLDERS, hold_seat(FREE));
        if allowed {
            again.expect("one hold at a time is allowed");
        } else {
            assert_eq!(code(again), ErrorCode::TooManyLapsedHolds);
        }
        scenario.audit();
    }
}

#[test]
fn hold_on_channel_full_of_expired_holds_succeeds_on_retry() {
    let mut scenario = Scenario::with_guests(Limits::default());
    scenario.hold_all_and_expire(GUESTS);
    scenario.use_up_expiry_budget();
    let guest = HOLDERS + 2;
    // `Overloaded` is not cached, so the same request succeeds in the next entry.
    for _ in 0..2 {
        assert_eq!(code(scenario.send(guest, hold_with_code(FREE))), ErrorCode::Overloaded);
    }
    scenario.next_entry();
    let held = booking(scenario.send(guest, hold_with_code(FREE)));
    assert_eq!(booking(scenario.send(guest, hold_with_code(FREE))).booking, held.booking);
    scenario.audit();
}

#[test]
fn orphan_seat_rule_counts_expired_holds_as_free() {
    let mut scenario = Scenario::new(Limits { no_single_seats: true, ..Limits::default() });
    scenario.hold_all_and_expire(0);
    scenario.use_up_expiry_budget();
    let first = HOLDERS - SEATS_PER_ROW;
    let refusal =
        scenario.send(HOLDERS + 2, hold_seat(first + 1)).expect_err("one would be left over");
    assert_eq!((refusal.code, refusal.seats), (ErrorCode::SingleSeatLeft, vec![first]));
    scenario.send(HOLDERS + 3, hold_seat(first)).expect("none is left over");
    scenario.audit();
}

#[test]
fn late_payment_is_confirmed_when_only_expired_holds_fill_its_channel() {
    let mut scenario = Scenario::with_guests(Limits::default());
    let late = HOLDERS + 2;
    let (intent, attempt) = ("pi".to_owned(), 1);
    let view = booking(scenario.send(late, hold_with_code(FREE)));
    let booking = view.booking;
    let send = |scenario: &mut Scenario, user: u32, kind| {
        scenario.next_entry();
        scenario.send(user, kind).unwrap()
    };
    send(&mut scenario, late, CommandKind::BeginPayment { booking, amount: view.total });
    let attach = CommandKind::AttachIntent { booking, attempt, intent: intent.clone() };
    send(&mut scenario, late, attach);
    scenario.0.now_ms += 2 * TTL_MS;
    let reason = "no word from the provider".to_owned();
    send(&mut scenario, 0, CommandKind::FailPayment { booking, attempt, reason });
    scenario.hold_all_and_expire(GUESTS);
    scenario.use_up_expiry_budget();
    let paid = scenario.send(0, CommandKind::ConfirmPayment { booking, attempt, intent });
    let Ok(Reply::Booking(paid)) = paid else { panic!("{paid:?}") };
    assert_eq!(paid.state, BookingState::Confirmed);
    scenario.audit();
}
