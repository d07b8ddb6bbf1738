//! Records of a box office that must be refused, each for what is wrong with it.

use std::collections::BTreeMap;

use rowlock_jepsen_base::history::{BookingState, Position, SeatState};
use rowlock_jepsen_checker::deadline::Way;
use rowlock_jepsen_checker::office::{
    Ask, Booking, Change, Claim, Counts, Held, Last, Lifecycle, Line, Money, Request, Response,
    What, check,
};
use rowlock_jepsen_checker::record::{self, Call, End, Seen};

const HALL: &str = "evt";

fn at(revision: u64) -> Option<Position> {
    Some(Position { shard: 0, term: 1, index: revision, revision, log_time_ms: revision })
}

fn call(of: &str, ask: Ask, end: End<Response>, revision: u64) -> Line {
    let (start_ns, end_ns) = (revision * 10, revision * 10 + 5);
    let (of, at, way) = (of.to_owned(), at(revision), Way::Cluster);
    record::Line::Call(Call { of, ask, end, start_ns, end_ns, at, way })
}

fn request(key: &str, known: bool, claim: Claim) -> Ask {
    Ask::Do(Request { what: "something".to_owned(), key: key.to_owned(), known, claim })
}

fn order(key: &str, claim: Claim, revision: u64) -> Line {
    call(HALL, request(key, false, claim), End::Done(Response::Nothing), revision)
}

fn held(key: &str, id: &str, seats: &[u32], revision: u64) -> Line {
    let told = Held { id: id.to_owned(), refund: None, seats: Some(seats.to_vec()) };
    let ask = request(key, true, Claim::Nothing);
    call(HALL, ask, End::Done(Response::Booking(told)), revision)
}

fn seen(key: &str, what: What, revision: u64) -> Line {
    let key = (!key.is_empty()).then(|| key.to_owned());
    let change = Change { revision, key, what };
    record::Line::Seen(Seen { of: HALL.to_owned(), index: revision, time_ms: revision, change })
}

fn reason() -> String {
    "camera".to_owned()
}

/// Seat 2 is blocked, and seat 0 was exchanged for seat 1. The price was 10, of which 7 were refunded and 3 kept.
fn last() -> Last {
    let booking = Booking {
        id: "a".to_owned(),
        state: BookingState::Confirmed,
        seats: vec![1],
        places: 0,
        total: 10,
        refunded: 7,
        owed: 7,
        fees: 3,
        void: vec![0],
        inside: Vec::new(),
    };
    Last {
        life: Lifecycle::Published,
        prices: vec![12],
        seats: vec![SeatState::Available, SeatState::Sold, SeatState::Blocked],
        counts: Counts { available: 1, held: 0, sold: 1, blocked: 1 },
        area: Counts::default(),
        blocked: vec![(2, reason())],
        places: Vec::new(),
        kept: Vec::new(),
        closed: vec!["HALF".to_owned()],
        bookings: vec![booking],
        money: Money { charged: 20, refunded: 7, owed: 7, charged_back: 0 },
    }
}

fn good() -> Vec<Line> {
    let (booking, seats) = ("a".to_owned(), vec![0]);
    let exchanged = What::Sold { booking: booking.clone(), seats: vec![1] };
    let blocked = || (vec![2], reason());
    vec![
        seen("", What::Is(Lifecycle::Published), 1),
        call(HALL, Ask::Open { prices: vec![10] }, End::Done(Response::Nothing), 1),
        seen("k1", What::Held { booking: booking.clone(), seats: seats.clone() }, 2),
        held("k1", "a", &[0], 2),
        seen("k2", What::Blocked { seats: blocked().0, reason: blocked().1 }, 3),
        order("k2", Claim::Blocked { seats: blocked().0, reason: blocked().1 }, 3),
        seen("k3", What::Sold { booking: booking.clone(), seats: seats.clone() }, 4),
        held("k3", "a", &[0], 4),
        seen("k4", What::Back { booking: booking.clone(), seats }, 5),
        seen("k4", exchanged, 5),
        held("k4", "a", &[1], 5),
        seen("k5", What::Void { booking: booking.clone(), place: 0 }, 6),
        order("k5", Claim::Void { booking, place: 0 }, 6),
        seen("k6", What::Is(Lifecycle::Published), 7),
        order("k6", Claim::Prices(vec![12]), 7),
        seen("k7", What::Other, 8),
        order("k7", Claim::Closed("HALF".to_owned()), 8),
        call(HALL, Ask::Last, End::Done(Response::Last(Box::new(last()))), 9),
    ]
}

/// Checks that `lines`, a changed copy of the good record, are refused because of `what`.
#[track_caller]
fn refused(lines: Vec<Line>, what: &str) {
    let found = check(&lines);
    assert!(found.iter().any(|found| found.what.contains(what)), "{found:?}");
}

#[track_caller]
fn with(place: usize, line: Line, what: &str) {
    let mut lines = good();
    lines.insert(place, line);
    refused(lines, what);
}

#[track_caller]
fn ends(change: impl FnOnce(&mut Last), what: &str) {
    let (mut lines, mut last) = (good(), last());
    change(&mut last);
    lines.pop();
    lines.push(call(HALL, Ask::Last, End::Done(Response::Last(Box::new(last))), 9));
    refused(lines, what);
}

#[test]
fn a_right_office_passes() {
    assert_eq!(check(&good()), []);
}

#[test]
fn p1_a_blocked_seat_that_is_sold() {
    let (booking, seats) = ("b".to_owned(), vec![2]);
    with(6, seen("k", What::Held { booking, seats }, 3), "seat 2 is blocked");
}

#[test]
fn p1_a_seat_of_two_bookings() {
    let (booking, seats) = ("b".to_owned(), vec![0]);
    with(4, seen("k", What::Held { booking, seats }, 2), "seat 0 of a is taken");
}

#[test]
fn p3_a_seat_that_was_told_to_be_blocked_and_is_free() {
    let mut lines = good();
    lines.remove(4);
    refused(lines, "an acknowledged change had no effect");
}

#[test]
fn p3_an_exchange_that_left_the_old_seat() {
    let mut lines = good();
    lines[10] = held("k4", "a", &[0], 5);
    refused(lines, "the booking has other seats");
}

#[test]
fn p3_an_acknowledged_hold_that_is_not_in_the_feed() {
    with(4, held("k", "b", &[], 2), "not in the feed");
}

#[test]
fn p4_a_request_with_two_effects_or_two_answers() {
    with(15, seen("k4", What::Other, 7), "took effect in log entries {5, 7}");
    with(4, held("k1", "b", &[], 2), "one request has two answers");
    let gone = End::Refused("booking-not-found".to_owned());
    with(11, call(HALL, request("k1", true, Claim::Nothing), gone, 6), "refused after it was done");
}

/// Seat 0 is blocked by one order and freed by another. Then a copy of the first arrives.
fn after_a_late_copy(told: Response, more: Option<What>) -> Vec<Line> {
    let seats = vec![0];
    let claim = Claim::Blocked { seats: seats.clone(), reason: reason() };
    let order =
        |told, revision| call(HALL, request("o1", true, claim.clone()), End::Done(told), revision);
    let blocked = What::Blocked { seats: seats.clone(), reason: reason() };
    let mut lines = vec![
        seen("", What::Is(Lifecycle::Published), 1),
        call(HALL, Ask::Open { prices: vec![10] }, End::Done(Response::Nothing), 1),
        seen("o1", blocked, 2),
        order(Response::Nothing, 2),
        seen("o2", What::Unblocked { seats }, 3),
    ];
    lines.extend(more.map(|what| seen("o1", what, 4)));
    lines.push(order(told, 4));
    lines
}

#[test]
fn p4_an_order_that_is_answered_again_and_not_done_again() {
    assert_eq!(check(&after_a_late_copy(Response::Again, None)), []);
    refused(after_a_late_copy(Response::Nothing, None), "an acknowledged change had no effect");
    let again = What::Blocked { seats: vec![0], reason: reason() };
    let lines = after_a_late_copy(Response::Nothing, Some(again));
    refused(lines, "took effect in log entries {2, 4}");
}

#[test]
fn p4_an_order_that_was_so_already_and_takes_effect_later() {
    let claim = Claim::Unblocked { seats: vec![1] };
    let mut lines = good();
    lines.insert(2, call(HALL, request("o", true, claim), End::Done(Response::Nothing), 1));
    assert_eq!(check(&lines), []);
    lines.insert(17, seen("o", What::Unblocked { seats: vec![1] }, 8));
    refused(lines, "not in the feed");
}

#[test]
fn p7_a_void_ticket_that_is_let_in() {
    with(
        13,
        seen("k", What::In { booking: "a".to_owned(), place: 0 }, 6),
        "void ticket is admitted",
    );
}

#[test]
fn a_hold_while_the_sale_rests() {
    let paused = seen("k", What::Is(Lifecycle::Paused), 1);
    with(2, paused, "held while the event is Paused");
}

#[test]
fn p3_last_reads_that_forget_what_was_done() {
    ends(|last| last.blocked.clear(), "blocked seats: {}; by the change feed");
    ends(|last| last.closed.clear(), "a closed code or channel is open at the end");
    ends(|last| last.bookings[0].void.clear(), "void tickets");
    ends(|last| last.prices = vec![10], "prices: [10]; by the change feed: [12]");
    ends(|last| last.bookings[0].seats = vec![0], "the final seat owners are");
}

#[test]
fn p6_money_that_is_not_conserved() {
    ends(|last| last.money.charged = 19, "10 sold, 7 refunded and 3 in fees");
    ends(|last| last.money.refunded = 8, "the event says");
}

#[test]
fn counts_that_are_not_those_of_the_seats() {
    ends(|last| last.counts.sold = 2, "the event counts");
    ends(|last| last.seats[0] = SeatState::Held, "their bookings say");
}

#[test]
fn p3_a_member_who_is_not_what_was_told() {
    let step = |what: &str, end, revision| {
        let claim = Claim::Became { who: "bert".to_owned(), what: what.to_owned() };
        call("org", request(what, false, claim), end, revision)
    };
    let found = |is: &str, after: End<Response>| {
        let lives = BTreeMap::from([("bert".to_owned(), is.to_owned())]);
        let (seller, manager) =
            (step("Seller", End::Done(Response::Nothing), 1), step("Manager", after, 2));
        check(&[seller, manager, call("org", Ask::Last, End::Done(Response::Lives(lives)), 3)])
            .len()
    };
    assert_eq!(found("Manager", End::Done(Response::Nothing)), 0);
    assert_eq!(found("Seller", End::Done(Response::Nothing)), 1);
    assert_eq!([found("Seller", End::Unknown), found("Manager", End::Unknown)], [0, 0]);
    assert_eq!(found("Manager", End::Undecided), 1);
}
