//! Best-available search when many parties book at once.

use std::collections::BTreeSet;

use rowlock_core::seat_state;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_proto::seat_map::{Category, Row, Seat, SeatMap, Section, Shape};
use rowlock_types::{Cart, CommandKind, Reply, Together, Wanted};

use super::fixture::{World, booking, map_hash, spec};

const EVENT: EventId = EventId(9);
const ROWS: u32 = 25;
/// Rows with an odd number of seats: the last of each can't be sold to a pair.
const SEATS_PER_ROW: u32 = 41;
const BEST: u8 = 0;

/// The nearer rows are the best category, the rest another.
fn hall() -> Vec<u8> {
    let seat = |row: u32, number: u32| Seat {
        label: number.to_string(),
        x_mm: i32::try_from(number * 500).unwrap(),
        y_mm: i32::try_from(row * 900).unwrap(),
        category: u8::from(row >= ROWS),
        flags: 0,
    };
    let row = |row: u32| Row {
        label: row.to_string(),
        shape: Shape::Line,
        seats: (1..=SEATS_PER_ROW).map(|number| seat(row, number)).collect(),
    };
    SeatMap {
        categories: ["Best", "Rest"]
            .map(|name| Category { name: name.to_owned(), colour: 0 })
            .into(),
        sections: vec![Section { name: "Hall".to_owned(), rows: (0..2 * ROWS).map(row).collect() }],
        ..SeatMap::default()
    }
    .encode()
    .unwrap()
}

fn on_sale() -> World {
    let mut world = World::new();
    let bytes = hall();
    let map = map_hash(&bytes);
    world.done(CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data: bytes });
    world.done(CommandKind::CreateEvent { event: EVENT, spec: Box::new(spec(map)) });
    world.done(CommandKind::PublishEvent { event: EVENT });
    world
}

fn party(quantity: u32, together: Together) -> CommandKind {
    let best = Wanted { quantity, categories: vec![BEST], together, ..Wanted::default() };
    let cart = Cart { best: Some(best), ..Cart::default() };
    CommandKind::HoldCart { event: EVENT, cart: Box::new(cart) }
}

/// Counts the orphan seats of the best category: free seats without a free neighbour.
fn orphans(states: &[u8]) -> usize {
    let best = &states[..(ROWS * SEATS_PER_ROW) as usize];
    let free = |state: Option<&u8>| state == Some(&seat_state::AVAILABLE);
    let rows = best.chunks(SEATS_PER_ROW as usize);
    rows.map(|row| {
        let is_orphan = |place: &usize| {
            free(row.get(*place))
                && !free(row.get(place.wrapping_sub(1)))
                && !free(row.get(place + 1))
        };
        (0..row.len()).filter(is_orphan).count()
    })
    .sum()
}

/// A strategy for assigning seats to parties.
trait Allocator {
    /// Returns false if there are not enough adjacent seats.
    fn hold(&mut self, size: u32) -> bool;
    /// Releases the seats of the nth party that got seats.
    fn release(&mut self, nth: usize);
    fn states(&self) -> Vec<u8>;
}

/// Takes the first free neighbours, row by row.
struct FirstFit {
    states: Vec<u8>,
    parties: Vec<std::ops::Range<usize>>,
}

impl Allocator for FirstFit {
    fn hold(&mut self, size: u32) -> bool {
        let row = SEATS_PER_ROW as usize;
        let fits = |start: &usize| {
            let seats = *start..start + size as usize;
            seats.end <= self.states.len()
                && seats.start / row == (seats.end - 1) / row
                && self.states[seats].iter().all(|&state| state == seat_state::AVAILABLE)
        };
        let Some(start) = (0..self.states.len()).find(fits) else { return false };
        let seats = start..start + size as usize;
        self.states[seats.clone()].fill(seat_state::HELD);
        self.parties.push(seats);
        true
    }
    fn release(&mut self, nth: usize) {
        self.states[self.parties[nth].clone()].fill(seat_state::AVAILABLE);
    }
    fn states(&self) -> Vec<u8> {
        self.states.clone()
    }
}

struct BestAvailable {
    world: World,
    parties: Vec<BookingId>,
}

impl Allocator for BestAvailable {
    fn hold(&mut self, size: u32) -> bool {
        let number = self.world.index.into();
        match self.world.answer(UserId(number), number, party(size, Together::Adjacent)) {
            Ok(Reply::Booking(view)) => {
                self.parties.push(view.booking);
                true
            }
            _ => false,
        }
    }
    fn release(&mut self, nth: usize) {
        let kind = CommandKind::ReleaseHold { booking: self.parties[nth] };
        self.world.done(kind);
    }
    fn states(&self) -> Vec<u8> {
        self.world.state.seats(EVENT).unwrap()
    }
}

/// Seats parties of one to five, releases every third, and seats more until no pair is left. Returns the numbers of
/// held seats and orphan seats.
fn simulate_sale(allocator: &mut impl Allocator) -> (usize, usize) {
    let size = |n: u32| [2, 3, 2, 4, 1, 2, 5, 2, 3, 2][(n * 7 % 10) as usize];
    for n in 0..330 {
        assert!(allocator.hold(size(n)), "the hall is large enough");
    }
    for nth in (0..330).step_by(3) {
        allocator.release(nth);
    }
    for n in 0..60 {
        allocator.hold(size(n * 3 + 1));
    }
    while allocator.hold(2) {}
    let states = allocator.states();
    let best = &states[..(ROWS * SEATS_PER_ROW) as usize];
    let sold = best.iter().filter(|&&state| state == seat_state::HELD).count();
    (sold, orphans(&states))
}

#[test]
fn p1_five_hundred_parties_each_get_a_different_adjacent_pair() {
    let mut world = on_sale();
    let pairs = ROWS * (SEATS_PER_ROW / 2);
    let mut given = BTreeSet::new();
    for user in 0..u128::from(pairs) {
        let view = booking(world.answer(UserId(user + 1), user, party(2, Together::Preferred)));
        assert_eq!(view.seats.len(), 2);
        assert_eq!(view.seats[0] + 1, view.seats[1], "side by side");
        assert!(view.seats.iter().all(|&seat| given.insert(seat)), "to nobody else");
    }
    assert!(pairs >= 500);
    // Each row has one orphan seat, which is the minimum.
    let states = world.state.seats(EVENT).unwrap();
    assert_eq!(orphans(&states), ROWS as usize);
}

#[test]
fn best_available_leaves_fewer_orphan_seats_than_first_fit() {
    let ours = simulate_sale(&mut BestAvailable { world: on_sale(), parties: Vec::new() });
    let states = vec![seat_state::AVAILABLE; (ROWS * SEATS_PER_ROW) as usize];
    let theirs = simulate_sale(&mut FirstFit { states, parties: Vec::new() });
    println!("seats sold and single seats left over: {ours:?}, by a first fit: {theirs:?}");
    assert!(ours.1 < theirs.1, "{ours:?} {theirs:?}");
}

#[test]
fn refusal_for_sold_out_category_reports_zero_seats_left() {
    let mut world = on_sale();
    let seats = ROWS * SEATS_PER_ROW;
    for user in 0..u128::from(seats / 25) {
        booking(world.answer(UserId(user + 1), user, party(25, Together::Preferred)));
    }
    let refused = world.answer(UserId(999), 999, party(2, Together::Preferred)).unwrap_err();
    assert_eq!((refused.code, refused.limit), (ErrorCode::NotEnoughSeats, 0));
}
