//! Tests of `src/conservation.rs`.

use rowlock_jepsen_base::history::BookingState;
use rowlock_jepsen_checker::conservation::{
    Ask, Booking, Counts, Line, NANOS_PER_MILLI, Response, Terms, check,
};
use rowlock_jepsen_checker::record::{self, Call, End};
use rowlock_jepsen_checker::refusals::BOOKING_EXPIRED;

const TERMS: Terms = Terms {
    seats: 10,
    capacity: 3,
    order_max: 3,
    held_max: 3,
    user_max: 4,
    uses_max: 1,
    uses_per_user_max: 1,
    channel_max: 2,
    code_uses_max: 1,
    price: 100,
    fee: 5,
    ttl_ms: 1,
};

fn call(ask: Ask, response: Response, start_ns: u64) -> Line {
    let call = Call::new("evt", ask, End::Done(response));
    record::Line::Call(Call { start_ns, end_ns: start_ns + 1, ..call })
}

fn booking(id: &str, user: &str, seats: u32, places: u32) -> Booking {
    let total = u64::from(seats + places) * 105;
    let (id, user, state) = (id.to_owned(), user.to_owned(), BookingState::Held);
    Booking { id, user, state, seats, places, total, promoted: false, by_code: false }
}

fn hold(id: &str, user: &str, seats: u32, places: u32, start_ns: u64) -> Line {
    let ask = Ask::Hold { user: user.to_owned(), code: None };
    call(ask, Response::Booking(booking(id, user, seats, places)), start_ns)
}

fn by_code(code: &str, id: &str, seats: u32) -> Line {
    let ask = Ask::Hold { user: id.to_owned(), code: Some(code.to_owned()) };
    call(ask, Response::Booking(booking(id, id, seats, 0)), 10)
}

fn of(ask: fn(String) -> Ask, booking: &str, start_ns: u64) -> Line {
    call(ask(booking.to_owned()), Response::Nothing, start_ns)
}

fn pay(booking: String) -> Ask {
    Ask::Pay { booking }
}

fn promote(booking: String) -> Ask {
    Ask::Promote { booking }
}

/// One user buys with the promotion; another releases a booking, and holds again.
fn good() -> Vec<Line> {
    let sold = Booking {
        state: BookingState::Confirmed,
        total: 2 * 55,
        promoted: true,
        ..booking("a", "anna", 0, 2)
    };
    let back = Booking { state: BookingState::Released, ..booking("b", "bert", 2, 1) };
    let over = Booking { state: BookingState::Expired, ..booking("c", "bert", 3, 0) };
    let counts = Counts { available: 10, places_sold: 2, uses: 1, ..Counts::default() };
    vec![
        call(Ask::Open(TERMS), Response::Nothing, 0),
        hold("a", "anna", 0, 2, 10),
        of(promote, "a", 20),
        of(pay, "a", 30),
        hold("b", "bert", 2, 1, 10),
        of(|booking| Ask::Release { booking }, "b", 40),
        hold("c", "bert", 3, 0, 50),
        call(Ask::Last, Response::Last { counts, bookings: vec![sold, back, over] }, 90),
    ]
}

#[track_caller]
fn refused(line: Line, what: &str) {
    let mut lines = good();
    lines.push(line);
    let found = check(&lines);
    assert!(found.iter().any(|found| found.what.contains(what)), "{found:?}");
    assert!(found.iter().all(|it| !it.state.is_empty()), "no state: {found:?}");
}

#[test]
fn right_sums_pass() {
    assert_eq!(check(&good()), []);
}

#[test]
fn overused_access_code_is_found() {
    let found = |lines: [Line; 2]| {
        let opened = call(Ask::Open(TERMS), Response::Nothing, 0);
        check(&[[opened].as_slice(), &lines].concat())
    };
    assert_eq!(found([by_code("x", "d", 1), by_code("y", "e", 1)]), []);
    let twice = found([by_code("x", "d", 1), by_code("x", "e", 1)]);
    assert!(twice[0].what.contains("2 bookings by code x"), "{twice:?}");
    let full = found([by_code("x", "d", 2), by_code("y", "e", 1)]);
    assert!(full[0].what.contains("3 places by access codes"), "{full:?}");
}

#[test]
fn unrequested_booking_is_found() {
    let changed = |change: fn(&mut Vec<Line>)| {
        let mut lines = good();
        change(&mut lines);
        check(&lines).into_iter().map(|found| found.what).collect::<Vec<_>>()
    };
    let unpaid = changed(|lines| drop(lines.remove(3)));
    assert!(unpaid[0].contains("sold without a payment"), "{unpaid:?}");
    let back = changed(|lines| {
        let record::Line::Call(Call { end: End::Done(Response::Last { bookings, .. }), .. }) =
            &mut lines[7]
        else {
            panic!("the last read");
        };
        bookings[0].state = BookingState::Refunded;
    });
    assert!(back.iter().any(|what| what.contains("the state is Some(Refunded)")), "{back:?}");
}

#[test]
fn p5_a_hold_that_ends_early_is_found() {
    let early = |start_ns| {
        let record::Line::Call(call) = of(pay, "c", start_ns) else { unreachable!() };
        record::Line::Call(Call { end: End::Refused(BOOKING_EXPIRED.to_owned()), ..call })
    };
    refused(early(60), "a hold expired early");
    let mut lines = good();
    lines.push(early(50 + TERMS.ttl_ms * NANOS_PER_MILLI));
    assert_eq!(check(&lines), []);
}

#[test]
fn exceeded_limit_is_found() {
    refused(hold("d", "dora", 0, 2, 60), "4 places of the area at one time");
    refused(hold("d", "dora", 4, 0, 60), "an order may have 3 places");
    refused(hold("d", "bert", 1, 0, 60), "4 places on hold of bert");
    refused(hold("d", "anna", 3, 0, 60), "5 places of anna");
    refused(of(promote, "c", 60), "2 uses of the promotion");
    refused(of(pay, "c", 60), "but the state is Some(Expired)");
    refused(hold("d", "dora", 1, 0, 60), "not on record at the end");
    let counts = Counts { available: 9, held: 1, places_sold: 2, uses: 1, ..Counts::default() };
    let bookings = vec![];
    refused(call(Ask::Last, Response::Last { counts, bookings }, 95), "its bookings");
}
