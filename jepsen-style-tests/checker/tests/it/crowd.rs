//! Tests of `src/crowd.rs`.

use rowlock_jepsen_base::history::Outcome;
use rowlock_jepsen_checker::crowd::{
    Function, Line, NANOS_PER_MILLI, TICKET_REDEEMED, check, forget_times,
};
use rowlock_jepsen_checker::refusals::BOOKING_EXPIRED;

const TTL_MS: u64 = 6_000;

fn line(f: Function, booking: &str, start_ns: u64, end_ns: u64) -> Line {
    let booking = (!booking.is_empty()).then(|| booking.to_owned());
    let sold = f == Function::Last;
    Line { booking, ttl_ms: TTL_MS, sold, start_ns, end_ns, ..Line::new(f, "evt") }
}

fn seats(seats: &[u32], line: Line) -> Line {
    Line { seats: seats.to_vec(), ..line }
}

fn places(places: u32, line: Line) -> Line {
    Line { places, ..line }
}

fn door(door: &str, outcome: Outcome, line: Line) -> Line {
    let refused = (outcome == Outcome::Refused).then(|| TICKET_REDEEMED.to_owned());
    Line { door: Some(door.to_owned()), outcome, refused, ..line }
}

/// A seat that is given back and sold to another, an area that is full, a ticket at two doors.
fn good() -> Vec<Line> {
    use Function::{Confirm, Hold, Last, Open, Redeem, Release};
    vec![
        places(4, line(Open, "", 0, 0)),
        seats(&[1, 2], line(Hold, "a", 10, 20)),
        line(Release, "a", 30, 40),
        seats(&[2, 3], line(Hold, "b", 35, 45)),
        line(Confirm, "b", 50, 60),
        places(3, line(Hold, "c", 10, 20)),
        places(1, line(Hold, "d", 10, 20)),
        line(Confirm, "d", 30, 40),
        door("north", Outcome::Done, line(Redeem, "b", 70, 90)),
        door("south", Outcome::Refused, line(Redeem, "b", 70, 80)),
        door("north", Outcome::Done, seats(&[2, 3], line(Last, "b", 100, 110))),
        places(1, line(Last, "d", 100, 110)),
        Line { sold: false, ..seats(&[1, 2], line(Last, "a", 100, 110)) },
        Line { sold: false, ..places(3, line(Last, "c", 100, 110)) },
    ]
}

#[track_caller]
fn refused(change: impl FnOnce(&mut Vec<Line>), what: &str) {
    let mut lines = good();
    change(&mut lines);
    let found = check(&lines);
    assert!(found.iter().any(|found| found.what.contains(what)), "{found:?}");
    assert!(found.iter().all(|it| !it.state.is_empty()), "no state: {found:?}");
}

#[test]
fn a_right_crowd_passes() {
    assert_eq!(check(&good()), []);
}

#[test]
fn p1_a_seat_of_two_callers() {
    refused(|lines| lines[2].start_ns = 46, "seat 2 is held by two callers");
    refused(|lines| drop(lines.remove(2)), "seat 2 is held by two callers");
}

#[test]
fn p1_a_seat_given_on_after_a_release_that_was_not_made() {
    refused(|lines| lines[2].outcome = Outcome::Undecided, "seat 2 is held by two callers");
    refused(|lines| lines[2].outcome = Outcome::Refused, "seat 2 is held by two callers");
}

#[test]
fn p1_an_area_that_is_too_full() {
    let more = places(1, line(Function::Hold, "e", 25, 30));
    refused(|lines| lines.push(more), "5 places of 4");
}

#[test]
fn p7_a_ticket_admitted_at_two_doors() {
    refused(|lines| lines[9].outcome = Outcome::Done, "admitted 2 times");
}

#[test]
fn p7_a_ticket_refused_as_used_that_nobody_used() {
    refused(|lines| drop(lines.remove(8)), "an unused ticket was refused");
    refused(|lines| lines[8].start_ns = 85, "an unused ticket was refused");
}

#[test]
fn p7_a_use_that_the_ticket_does_not_show() {
    refused(|lines| lines[10].door = None, "the ticket shows None");
}

#[test]
fn p3_a_sale_that_is_gone_at_the_end() {
    refused(|lines| lines[10].sold = false, "an acknowledged sale is missing");
    refused(|lines| drop(lines.remove(11)), "an acknowledged sale is missing");
}

#[test]
fn p3_a_hold_that_nobody_knows_at_the_end() {
    refused(|lines| drop(lines.remove(13)), "an acknowledged hold is missing");
}

#[test]
fn p1_a_seat_sold_to_two_while_clocks_are_wrong() {
    let mut lines = good();
    forget_times(&mut lines);
    assert_eq!(check(&lines), []);
    lines[11].seats = vec![3];
    assert!(!check(&lines).is_empty());
}

#[test]
fn p3_a_sale_of_other_seats_than_at_the_end() {
    refused(|lines| lines[10].seats = vec![3, 4], "an acknowledged sale is missing");
}

#[test]
fn p3_a_sale_of_what_was_given_back() {
    let sold = seats(&[1, 2], line(Function::Last, "a", 100, 110));
    refused(|lines| lines.push(sold.clone()), "a released booking is sold");
}

#[test]
fn p6_a_sale_that_nobody_paid() {
    refused(|lines| drop(lines.remove(7)), "sold without a payment");
    refused(|lines| lines[7].outcome = Outcome::Undecided, "sold without a payment");
    let declined = |lines: &mut Vec<Line>| {
        lines[7].outcome = Outcome::Refused;
        lines[7].refused = Some("card-declined".to_owned());
    };
    refused(declined, "sold without a payment");
}

#[test]
fn p5_a_hold_that_ends_early() {
    for (place, f) in [(4, Function::Confirm), (2, Function::Release)] {
        let early = |lines: &mut Vec<Line>| {
            assert_eq!(lines[place].f, f);
            lines[place].outcome = Outcome::Refused;
            lines[place].refused = Some(BOOKING_EXPIRED.to_owned());
        };
        refused(early, "a hold expired early");
    }
}

#[test]
fn p7_a_ticket_of_what_is_not_sold() {
    refused(|lines| lines[10].sold = false, "an unsold ticket was admitted");
}

#[test]
fn p7_a_good_ticket_that_is_refused() {
    let void = |lines: &mut Vec<Line>| lines[9].refused = Some("ticket-void".to_owned());
    refused(void, "a valid ticket was refused");
}

#[test]
fn p1_a_seat_sold_to_two() {
    refused(|lines| lines[11].seats = vec![3], "was sold to b and to d");
}

#[test]
fn p1_more_places_sold_than_there_are() {
    refused(|lines| lines[11].places = 5, "5 places of 4 were sold");
}

#[test]
fn unanswered_scan_may_have_admitted() {
    let mut lines = good();
    lines[8].outcome = Outcome::Refused;
    lines[8].refused = Some(TICKET_REDEEMED.to_owned());
    lines[10].door = Some("west".to_owned());
    lines.push(door("west", Outcome::Unknown, line(Function::Redeem, "b", 60, 65)));
    assert_eq!(check(&lines), []);
}

#[test]
fn holds_that_may_be_over_count_no_more() {
    use Function::{Hold, Open};
    let late = TTL_MS * NANOS_PER_MILLI + 10;
    let lines = [
        places(4, line(Open, "", 0, 0)),
        seats(&[1], line(Hold, "a", 10, 20)),
        seats(&[1], line(Hold, "b", late, late + 5)),
        places(4, line(Hold, "c", 10, 20)),
        places(4, line(Hold, "d", late, late + 5)),
    ];
    assert_eq!(check(&lines), []);
}
