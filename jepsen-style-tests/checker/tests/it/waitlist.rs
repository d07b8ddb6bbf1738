//! Tests of `src/waitlist.rs`.

use rowlock_jepsen_base::history::Position;
use rowlock_jepsen_checker::record::{Call, End, Seen};
use rowlock_jepsen_checker::waitlist::{Ask, Change, Entry, Line, Standing, check};

fn seen(index: u64, change: Change) -> Line {
    Line::Seen(Seen { of: "evt".to_owned(), index, time_ms: index, change })
}

fn call(ask: Ask, end: End<Vec<Entry>>) -> Line {
    Line::Call(Call { end_ns: 1, ..Call::new("evt", ask, end) })
}

fn joined(entry: u32, quantity: u32) -> Change {
    Change::Joined { entry, user: format!("u{entry}"), quantity }
}

fn taken(booking: &str, seats: &[u32]) -> Change {
    Change::Taken { booking: booking.to_owned(), seats: seats.to_vec() }
}

fn offered(entry: u32, booking: &str) -> Change {
    Change::Offered { entry, user: format!("u{entry}"), booking: booking.to_owned() }
}

fn response(entry: u32, quantity: u32, standing: Standing, booking: Option<&str>) -> Entry {
    let position = u32::from(standing == Standing::Waiting);
    let (user, booking) = (format!("u{entry}"), booking.map(str::to_owned));
    Entry { entry, user, quantity, standing, position, booking }
}

fn join(entry: u32) -> Ask {
    Ask::Join { user: format!("u{entry}"), quantity: 2 }
}

/// Two seats of two come back: the first who waits wants two, then one is left for the second.
fn good() -> Vec<Line> {
    let back = |booking: &str| Change::Back { booking: booking.to_owned() };
    let last = vec![
        response(0, 2, Standing::Declined, Some("b")),
        response(1, 1, Standing::Bought, Some("c")),
    ];
    vec![
        call(Ask::Open { seats: 2 }, End::Done(Vec::new())),
        seen(1, taken("a", &[0, 1])),
        seen(2, joined(0, 2)),
        call(join(0), End::Done(vec![response(0, 2, Standing::Waiting, None)])),
        seen(3, joined(1, 1)),
        call(join(7), End::Refused("waitlist-closed".to_owned())),
        seen(4, back("a")),
        seen(4, taken("b", &[0, 1])),
        seen(4, offered(0, "b")),
        call(Ask::Leave { entry: 0 }, End::Done(Vec::new())),
        seen(5, back("b")),
        seen(5, taken("c", &[0])),
        seen(5, offered(1, "c")),
        call(Ask::Pay { entry: 1 }, End::Done(Vec::new())),
        seen(6, taken("c", &[0])),
        seen(7, taken("d", &[1])),
        call(Ask::Last, End::Done(last)),
    ]
}

#[track_caller]
fn refused(lines: &[Line], what: &str) {
    let found = check(lines);
    assert!(found.iter().any(|found| found.what.contains(what)), "{found:?}");
}

#[test]
fn a_right_list_passes() {
    assert_eq!(check(&good()), []);
}

#[test]
fn waiter_who_joins_after_the_final_read_is_not_reported() {
    let looked_at = |index: u64| {
        let mut lines = good();
        let Some(Line::Call(last)) = lines.last_mut() else { panic!("a last look") };
        last.at = Some(Position { shard: 0, term: 0, index, revision: 0, log_time_ms: 0 });
        lines.push(seen(8, joined(2, 2)));
        lines
    };
    assert_eq!(check(&looked_at(7)), []);
    refused(&looked_at(8), "entry 2 of u2 is None");
}

#[test]
fn wrong_lists_are_refused() {
    let with = |at: usize, line: Line| {
        let mut lines = good();
        lines[at] = line;
        lines
    };
    refused(&with(8, seen(4, offered(1, "b"))), "the first was Some(0)");
    refused(&with(7, seen(4, taken("x", &[0, 1]))), "x came before entry 0");
    refused(&with(7, seen(5, taken("b", &[0, 1]))), "entry 0 waits at index 4");
    refused(&with(11, seen(5, taken("c", &[1, 0]))), "entry 1 of u1 was offered c");
    refused(&with(15, seen(7, taken("d", &[0]))), "seat 0 of c was given to d");
    refused(&with(3, call(join(0), End::Refused(String::new()))), "u0 was refused");
    let other = vec![response(5, 2, Standing::Waiting, None)];
    refused(&with(3, call(join(0), End::Done(other))), "the feed has another entry");
    let again = vec![response(0, 2, Standing::Waiting, None)];
    let look = Ask::Look { user: "u0".to_owned() };
    let mut back = good();
    back.push(call(look.clone(), End::Done(vec![response(0, 2, Standing::Offered, Some("b"))])));
    back.push(call(look, End::Done(again)));
    refused(&back, "became");
    let lost = vec![
        response(0, 2, Standing::Declined, Some("b")),
        response(1, 1, Standing::RanOut, Some("c")),
    ];
    refused(&with(16, call(Ask::Last, End::Done(lost))), "but the state is Some(RanOut)");
    let missing = vec![response(0, 2, Standing::Declined, Some("b"))];
    refused(&with(16, call(Ask::Last, End::Done(missing))), "entry 1 of u1 is None");
}
