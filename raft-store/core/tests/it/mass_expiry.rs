//! Tests of an event when thousands of its holds end in the same second.
//!
//! One log entry retires a limited number of holds. Within the entry, the remaining due holds cause neither a refusal
//! nor a grant.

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
const SEATS_A_ROW: u32 = 50;
/// Users 1 to `CROWD` hold a seat each, in the order of the seats.
const CROWD: u32 = RETIRED_PER_ENTRY_MAX + EXPIRE_MAX;
/// The last of them used an access code, and have all the places that it allows.
const GUESTS: u32 = EXPIRE_MAX / 2;
const CODE: &str = "FRIENDS";
/// First seat of a free row behind them.
const FREE: u32 = CROWD;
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
        seats: (0..SEATS_A_ROW).map(|number| seat(row, number)).collect(),
    };
    let rows = (0..=CROWD / SEATS_A_ROW).map(row).collect();
    SeatMap {
        categories: vec![Category { name: "All".to_owned(), colour: 0 }],
        sections: vec![Section { name: "Hall".to_owned(), rows }],
        ..SeatMap::default()
    }
    .encode()
    .unwrap()
}

fn named(seat: u32) -> CommandKind {
    CommandKind::HoldSeats { event: EVENT, seats: vec![seat] }
}

fn with_code(seat: u32) -> CommandKind {
    let cart = Box::new(Cart { seats: vec![seat], ..Cart::default() });
    CommandKind::Terms(TermsCommand::Hold { event: EVENT, cart, code: CODE.to_owned() })
}

fn best() -> CommandKind {
    let best = Some(Wanted { quantity: 2, ..Wanted::default() });
    CommandKind::HoldCart { event: EVENT, cart: Box::new(Cart { best, ..Cart::default() }) }
}

fn code(answer: Answer) -> ErrorCode {
    answer.expect_err("this is refused").code
}

struct Evening(World);

impl Evening {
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
        let mut evening = Self::new(limits);
        let (event, name) = (EVENT, "friends".to_owned());
        let channel =
            Box::new(Channel { name: name.clone(), places_max: GUESTS, ..Channel::default() });
        evening.0.done(CommandKind::Terms(TermsCommand::PutChannel { event, channel }));
        let codes = vec![CODE.to_owned()];
        let add = TermsCommand::AddCodes { event, channel: name, uses_max: 0, codes };
        evening.0.done(CommandKind::Terms(add));
        evening
    }

    /// Asks in the previous command's log entry, unless another has begun.
    fn ask(&mut self, user: u32, kind: CommandKind) -> Answer {
        self.ask_with(1, user, kind)
    }

    fn ask_with(&mut self, key: u128, user: u32, kind: CommandKind) -> Answer {
        let (principal, key) = (UserId(user.into()), RequestKey(key));
        let command = Command { principal, by: None, key, kind };
        self.0.state.apply(self.0.now_ms, self.0.index, &command).answer
    }

    fn next_entry(&mut self) {
        self.0.index += 1;
        self.0.state.take_changes();
    }

    /// Lets all users take their seats.
    fn seated(&mut self, guests: u32) {
        for user in 1..=CROWD {
            self.next_entry();
            let hold = if user > CROWD - guests { with_code } else { named };
            self.ask(user, hold(user - 1)).unwrap();
        }
        self.next_entry();
    }

    /// Lets all users take their seats, and then their time run out.
    fn crowd(&mut self, guests: u32) {
        self.seated(guests);
        self.0.now_ms += 2 * TTL_MS;
    }

    /// Lets a new user come first, for whom the entry retires as many holds as it may.
    fn exhausted(&mut self) {
        let first = self.ask(CROWD + 1, named(FREE + SEATS_A_ROW - 1));
        first.expect("a free seat is to be had at once");
        assert_eq!(self.retired(), RETIRED_PER_ENTRY_MAX as usize);
    }

    /// Returns the number of holds that this entry retired together.
    fn retired(&mut self) -> usize {
        let together = |kind: ChangeKind| match kind {
            ChangeKind::HoldsExpired { holds } => holds.len(),
            _ => 0,
        };
        self.0.state.take_changes().into_iter().map(|change| together(change.kind)).sum()
    }

    fn audit(&self) {
        assert_eq!(self.0.state.audit(), Vec::<String>::new());
        assert_eq!(self.0.reloaded().digest(), self.0.state.digest());
    }
}

#[test]
fn p5_one_entry_retires_a_bounded_number_of_holds_whatever_it_asks_for() {
    for limits in [Limits::default(), Limits { held_places_max: 2, ..Limits::default() }] {
        let mut evening = Evening::new(limits);
        evening.crowd(0);
        let mut entries = 0;
        loop {
            entries += 1;
            for user in 1..=20 {
                let user = CROWD + entries * 100 + 2 * user;
                evening.ask(user, best()).expect("there are free seats for all of them");
                // A seat at the end of the backlog can be held at once, whoever held it before.
                evening.ask(user + 1, named(CROWD - (user - CROWD) / 2)).expect("its time is over");
            }
            let sweep = CommandKind::ExpireDue { max: EXPIRE_MAX };
            let Ok(Reply::Expired { more, .. }) = evening.ask(0, sweep) else {
                panic!("a sweep is never refused")
            };
            assert!(evening.retired() <= RETIRED_PER_ENTRY_MAX as usize);
            if !more {
                break;
            }
            evening.next_entry();
        }
        assert_eq!(entries, 2, "{limits:?}");
        evening.audit();
    }
}

#[test]
fn a_cancelled_event_lets_go_of_its_holds_in_steps() {
    let mut evening = Evening::new(Limits::default());
    evening.seated(0);
    evening.ask(0, CommandKind::CancelEvent { event: EVENT }).unwrap();
    assert_eq!(evening.retired(), EXPIRE_MAX as usize);
    // The user's own hold is not among the retired ones. It can't be paid or extended.
    let left = booking(evening.ask(CROWD, named(CROWD - 1)));
    let (booking, amount) = (left.booking, left.total);
    let pay = CommandKind::BeginPayment { booking, amount };
    for kind in [pay, CommandKind::ExtendHold { booking }] {
        assert_eq!(code(evening.ask(CROWD, kind)), ErrorCode::SaleClosed);
    }
    let mut more = true;
    while more {
        evening.next_entry();
        let step = CommandKind::Life(LifeCommand::Tend { max: TEND_MAX });
        let Ok(Reply::Tended { more: left, .. }) = evening.ask(0, step) else {
            panic!("a step is never refused")
        };
        more = left;
    }
    let state = evening.0.state.booking(booking).map(|view| view.state);
    assert_eq!(state, Some(BookingState::Released));
    let counts = evening.0.state.event(EVENT).unwrap().counts;
    assert_eq!((counts.held, counts.available), (0, counts.total));
    evening.audit();
}

#[test]
fn who_comes_back_is_judged_by_what_they_let_go_of() {
    for (lapsed_holds_max, may) in [(1, false), (2, true)] {
        let limits = Limits { held_places_max: 1, lapsed_holds_max, ..Limits::default() };
        let mut evening = Evening::new(limits);
        evening.crowd(0);
        evening.exhausted();
        // The user's own hold is the last one due. It counts as one that ended, not as one that they have.
        let again = evening.ask_with(2, CROWD, named(FREE));
        if may {
            again.expect("one hold at a time is allowed");
        } else {
            assert_eq!(code(again), ErrorCode::TooManyLapsedHolds);
        }
        evening.audit();
    }
}

#[test]
fn what_only_due_holds_use_up_is_not_refused_for_good() {
    let mut evening = Evening::with_guests(Limits::default());
    evening.crowd(GUESTS);
    evening.exhausted();
    let guest = CROWD + 2;
    // Nothing was decided, so nothing is remembered: the same request succeeds with the next entry.
    for _ in 0..2 {
        assert_eq!(code(evening.ask(guest, with_code(FREE))), ErrorCode::Overloaded);
    }
    evening.next_entry();
    let held = booking(evening.ask(guest, with_code(FREE)));
    assert_eq!(booking(evening.ask(guest, with_code(FREE))).booking, held.booking);
    evening.audit();
}

#[test]
fn seats_beside_due_holds_count_as_free_neighbours() {
    let mut evening = Evening::new(Limits { no_single_seats: true, ..Limits::default() });
    evening.crowd(0);
    evening.exhausted();
    let first = CROWD - SEATS_A_ROW;
    let refusal = evening.ask(CROWD + 2, named(first + 1)).expect_err("one would be left over");
    assert_eq!((refusal.code, refusal.seats), (ErrorCode::SingleSeatLeft, vec![first]));
    evening.ask(CROWD + 3, named(first)).expect("none is left over");
    evening.audit();
}

#[test]
fn a_late_payment_does_not_go_back_for_want_of_what_due_holds_use() {
    let mut evening = Evening::with_guests(Limits::default());
    let late = CROWD + 2;
    let (intent, attempt) = ("pi".to_owned(), 1);
    let view = booking(evening.ask(late, with_code(FREE)));
    let booking = view.booking;
    let ask = |evening: &mut Evening, user: u32, kind| {
        evening.next_entry();
        evening.ask(user, kind).unwrap()
    };
    ask(&mut evening, late, CommandKind::BeginPayment { booking, amount: view.total });
    let attach = CommandKind::AttachIntent { booking, attempt, intent: intent.clone() };
    ask(&mut evening, late, attach);
    evening.0.now_ms += 2 * TTL_MS;
    let reason = "no word from the provider".to_owned();
    ask(&mut evening, 0, CommandKind::FailPayment { booking, attempt, reason });
    evening.crowd(GUESTS);
    evening.exhausted();
    let paid = evening.ask(0, CommandKind::ConfirmPayment { booking, attempt, intent });
    let Ok(Reply::Booking(paid)) = paid else { panic!("{paid:?}") };
    assert_eq!(paid.state, BookingState::Confirmed);
    evening.audit();
}
