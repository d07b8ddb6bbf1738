//! Porcupine accepts right histories of the HTTP API, and rejects doctored ones.

use std::time::Duration;

use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::record::{Call, End};
use rowlock_jepsen_checker::tickets::model::{Action, Request, Response};
use rowlock_jepsen_checker::tickets::{self, Line, SEARCH_MAX};

/// A key, a request and its outcome.
type Step = (u64, Action, End<Response>);

const DONE: End<Response> = End::Done(Response::Nothing);
const PAY: Action = Action::Pay { booking: 1 };
const RELEASE: Action = Action::Release { booking: 1 };
const READ: Action = Action::ReadBooking { booking: 1 };
const THERE: Action = Action::Transfer { ticket: (1, 0), from: 0, to: 1 };
const BACK: Action = Action::Transfer { ticket: (1, 0), from: 1, to: 0 };
const SHOW: Action = Action::ReadTicket { ticket: (1, 0), user: 0 };
const CONFLICT: &str = "booking-state-conflict";

fn hold() -> Action {
    Action::Hold { user: 0, seats: vec![0] }
}

fn scan(code: &str) -> Action {
    Action::Scan { ticket: (1, 0), code: code.to_owned() }
}

fn refund(include_used: bool) -> Action {
    Action::Refund { booking: 1, include_used }
}

fn refused(code: &str) -> End<Response> {
    End::Refused(code.to_owned())
}

fn booking(id: &str, status: &str) -> End<Response> {
    End::Done(Response::Booking { id: id.to_owned(), status: status.to_owned() })
}

fn ticket(status: &str, code: &str) -> End<Response> {
    End::Done(Response::Ticket { status: status.to_owned(), code: code.to_owned() })
}

fn seats(first: &str) -> End<Response> {
    End::Done(Response::Seats(
        [first, "AVAILABLE", "AVAILABLE", "AVAILABLE"].map(str::to_owned).into(),
    ))
}

/// Checks steps that start ten nanoseconds apart.
fn check(steps: &[Step], lasts_ns: u64, limit: Duration) -> Vec<Violation> {
    let line = |(start_ns, (key, action, end)): (u64, Step)| {
        let call = Call::new("evt", Request { key, action }, end);
        Line::Call(Call { start_ns, end_ns: start_ns + lasts_ns, ..call })
    };
    let lines: Vec<Line> = (0..).step_by(10).zip(steps.iter().cloned()).map(line).collect();
    let dir = tempfile::tempdir().unwrap();
    let found = tickets::check(&lines, &dir.path().join("history.jsonl"), limit);
    let has_timeline = dir.path().join("history.porcupine-0.html").is_file();
    assert_eq!(has_timeline, found.iter().any(|it| it.check == tickets::CHECK && !it.undecided));
    found
}

fn is_legal(steps: &[Step]) -> bool {
    check(steps, 5, SEARCH_MAX).is_empty()
}

#[test]
fn p4_history_with_one_doctored_answer_is_rejected_at_that_answer() {
    // Each row has a request, its right answer, a wrong one, and the fault that would give it.
    let rows = [
        (1, hold(), booking("a", "PENDING"), refused("seat-taken"), "free seat refused"),
        (1, hold(), booking("a", "PENDING"), booking("b", "PENDING"), "hold ignores its key"),
        (2, hold(), refused("seat-taken"), booking("b", "PENDING"), "seat held twice"),
        (3, PAY, DONE, refused("booking-expired"), "hold ends early"),
        (4, READ, booking("a", "CONFIRMED"), booking("a", "PENDING"), "lost payment"),
        (1, hold(), booking("a", "PENDING"), refused("seat-taken"), "paid hold forgets its key"),
        (5, Action::ReadSeats, seats("SOLD"), seats("RESERVED"), "stale seat list"),
        (6, RELEASE, refused(CONFLICT), DONE, "sold seat released"),
        (7, SHOW, ticket("VALID", "x"), ticket("REDEEMED", "x"), "used without a scan"),
        (8, BACK, refused("ticket-not-found"), DONE, "transfer by a stranger"),
        (9, THERE, DONE, refused("ticket-not-found"), "holder refused"),
        (10, SHOW, refused("ticket-not-found"), ticket("VALID", "x"), "lost transfer"),
        (11, BACK, DONE, refused("ticket-void"), "valid ticket refused"),
        (9, THERE, DONE, refused("ticket-replaced"), "repeat of a success fails"),
        (12, SHOW, ticket("VALID", "y"), refused("ticket-not-found"), "transfer ignores its key"),
        (13, SHOW, ticket("VALID", "y"), ticket("VALID", "x"), "old code returns"),
        (14, scan("x"), refused("ticket-replaced"), DONE, "old code admitted"),
        (15, scan("y"), DONE, refused("ticket-replaced"), "new code refused"),
        (15, scan("y"), DONE, refused("ticket-redeemed"), "scan ignores its key"),
        (16, scan("y"), refused("ticket-redeemed"), DONE, "second admission"),
        (17, THERE, refused("ticket-redeemed"), DONE, "used ticket transferred"),
        (18, refund(false), refused("ticket-redeemed"), DONE, "used ticket refunded"),
        (19, refund(true), DONE, refused("ticket-redeemed"), "includeUsed ignored"),
        (20, refund(true), refused(CONFLICT), DONE, "second refund"),
        (3, PAY, DONE, refused(CONFLICT), "payment ignores its key"),
        (21, SHOW, refused("ticket-not-found"), ticket("REDEEMED", "y"), "refunded ticket shown"),
        (22, Action::ReadSeats, seats("AVAILABLE"), seats("SOLD"), "lost refund"),
        (2, hold(), refused("seat-taken"), booking("b", "PENDING"), "refused hold acts later"),
    ];
    let right = rows.clone().map(|(key, action, end, ..)| (key, action, end));
    assert_eq!(check(&right, 5, SEARCH_MAX), []);
    for (at, (.., wrong, fault)) in rows.into_iter().enumerate() {
        let mut doctored = right.clone();
        doctored[at].2 = wrong;
        let found = check(&doctored, 5, SEARCH_MAX);
        let place = format!(" at {} ns", at * 10);
        assert!(found.len() == 1 && found[0].what.contains(&place), "{fault}: {found:?}");
    }
}

#[test]
fn stale_read_is_legal_only_if_it_overlaps_the_change() {
    let steps = [(1, hold(), booking("a", "PENDING")), (2, Action::ReadSeats, seats("AVAILABLE"))];
    assert!(!is_legal(&steps));
    assert_eq!(check(&steps, 15, SEARCH_MAX), []);
}

#[test]
fn unanswered_change_acts_late_or_never_and_is_not_undone() {
    let reads = |end, first, second| {
        is_legal(&[
            (1, hold(), end),
            (2, Action::ReadSeats, seats(first)),
            (3, Action::ReadSeats, seats(second)),
        ])
    };
    assert!(reads(End::Unknown, "AVAILABLE", "AVAILABLE"));
    assert!(reads(End::Unknown, "AVAILABLE", "RESERVED"));
    assert!(!reads(End::Unknown, "RESERVED", "AVAILABLE"));
    assert!(!reads(End::Undecided, "AVAILABLE", "RESERVED"));
}

#[test]
fn p4_unanswered_copy_of_a_transfer_that_acts_after_the_undo_is_rejected() {
    let ends_with = |end| {
        let held = (1, hold(), booking("a", "PENDING"));
        is_legal(&[
            held,
            (2, PAY, DONE),
            (3, THERE, End::Unknown),
            (3, THERE, DONE),
            (4, BACK, DONE),
            (5, SHOW, end),
        ])
    };
    assert!(ends_with(ticket("VALID", "x")));
    assert!(!ends_with(refused("ticket-not-found")));
}

#[test]
fn release_of_a_hold_is_refused_only_after_a_payment_was_sent() {
    let mut steps = [
        (1, hold(), booking("a", "PENDING")),
        (2, PAY, End::Unknown),
        (3, RELEASE, refused(CONFLICT)),
        (4, READ, booking("a", "PENDING")),
    ];
    assert!(is_legal(&steps));
    steps.swap(1, 2);
    assert!(!is_legal(&steps));
}

#[test]
fn search_that_gives_up_is_a_violation() {
    // The search must try every subset of the holds before it can reject the read.
    let mut steps: Vec<Step> = (0..45).map(|key| (key, hold(), End::Unknown)).collect();
    steps.push((45, Action::ReadSeats, seats("SOLD")));
    let found = check(&steps, 5, Duration::from_millis(10));
    assert!(found.len() == 1 && found[0].undecided, "{found:?}");
}

#[test]
fn long_history_without_transfers_scans_and_refunds_fails() {
    let mut steps = vec![(1, hold(), booking("a", "PENDING")), (2, PAY, DONE)];
    assert!(is_legal(&steps));
    steps.extend((3..=1_000).map(|key| (key, READ, booking("a", "CONFIRMED"))));
    let found = check(&steps, 5, SEARCH_MAX);
    assert!(found.len() == 1 && found[0].what.ends_with("transfer, scan, refund"), "{found:?}");
}

#[test]
fn model_uses_no_other_code_of_the_repository() {
    let source = include_str!("../../checker/src/tickets/model.rs");
    for path in ["crate::", "super::", "rowlock_", "api_"] {
        assert!(!source.contains(path), "the model names {path}");
    }
}
