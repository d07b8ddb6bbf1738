//! Tests of `src/queue.rs`.

use rowlock_jepsen_checker::queue::{
    Ask, Change, Line, PASS_NEEDED, Place, Rules, Standing, check, hash, places,
};
use rowlock_jepsen_checker::record::{Call, End, Seen};

const SECRET: [u8; 32] = [9; 32];

fn seen(time_ms: u64, change: Change) -> Line {
    Line::Seen(Seen { of: "evt".to_owned(), index: time_ms, time_ms, change })
}

fn call(ask: Ask, end: End<Option<Place>>, start_ns: u64) -> Line {
    Line::Call(Call { start_ns, end_ns: start_ns + 1, ..Call::new("evt", ask, end) })
}

fn user(entry: u32) -> String {
    format!("u{entry}")
}

fn joined(entry: u32) -> Change {
    Change::Joined { user: user(entry), entry }
}

fn admitted(entries: &[u32]) -> Change {
    Change::Admitted { entries: entries.to_vec(), until_ms: 12_000 }
}

fn look(entry: u32, standing: Standing, position: u32, start_ns: u64) -> Line {
    let place = Place { entry, standing, position };
    call(Ask::Look { user: user(entry) }, End::Done(Some(place)), start_ns)
}

/// Five are drawn, one comes later; all are admitted, two a second.
fn good() -> Vec<Line> {
    let rules = Rules {
        commitment: hash(&[&SECRET]),
        rate_per_minute: 120,
        shopping_max: 0,
        pass_ms: 10_000,
    };
    let seed = hash(&[&SECRET, b"beacon"]);
    let places = places(&seed, 5);
    let mut order: Vec<u32> = (0..5).collect();
    order.sort_by_key(|&entry| places[entry as usize]);
    let mut lines = vec![seen(0, Change::Opened(rules))];
    lines.extend((0..5).map(|entry| seen(10, joined(entry))));
    let secret = Some(SECRET.to_vec());
    lines.extend([
        seen(20, Change::EntriesClosed(5)),
        seen(21, joined(5)),
        seen(22, Change::PublicValueFixed(b"beacon".to_vec())),
        seen(23, Change::Drawn { secret, seed }),
        seen(2_500, admitted(&order)),
        seen(3_000, admitted(&[5])),
        look(5, Standing::Waiting, 2, 0),
        look(5, Standing::Waiting, 1, 5),
        look(5, Standing::Admitted, 0, 8),
        seen(4_000, Change::Held { user: user(5) }),
        call(Ask::Hold { user: user(5) }, End::Refused("seat-taken".to_owned()), 9),
        seen(12_500, Change::PassesEnded(order)),
    ]);
    lines
}

#[track_caller]
fn refused(at: usize, line: Line, what: &str) {
    let mut lines = good();
    lines[at] = line;
    let found = check(&lines);
    assert!(found.iter().any(|found| found.what.contains(what)), "{found:?}");
}

#[test]
fn a_right_room_passes() {
    assert_eq!(check(&good()), []);
}

#[test]
fn wrong_rooms_are_refused() {
    refused(5, seen(10, Change::Joined { user: user(1), entry: 4 }), "has the entries 1 and 4");
    refused(7, seen(21, Change::Joined { user: user(5), entry: 6 }), "where 5 is the next");
    refused(9, seen(23, Change::Left { entry: 0 }), "before the draw");
    let wrong = Change::Drawn { secret: Some(vec![1; 32]), seed: vec![2; 32] };
    refused(9, seen(23, wrong), "does not follow");
    refused(
        10,
        seen(2_500, admitted(&[5, 0, 1])),
        "entry 5 was admitted, but the first in line was",
    );
    refused(11, seen(2_600, admitted(&[5])), "faster than 120 a minute");
    refused(13, look(5, Standing::Waiting, 3, 5), "was told");
    refused(15, seen(12_500, Change::Held { user: user(5) }), "holds without a pass");
    let no_pass = End::Refused(PASS_NEEDED.to_owned());
    refused(16, call(Ask::Hold { user: user(5) }, no_pass, 9), "despite a valid pass");
    let never = End::Refused("queue-not-open".to_owned());
    refused(
        12,
        call(Ask::Join { user: user(3) }, never, 0),
        "was refused, but is in the waiting room",
    );
}
