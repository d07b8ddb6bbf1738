//! The checker of restores accepts each prefix within its bounds, and rejects doctored ones.

use rowlock_jepsen_base::history::BookingState::{self, Confirmed, Expired, Held, Released};
use rowlock_jepsen_base::history::Function::{Confirm, Hold, Release};
use rowlock_jepsen_base::history::{Observed, Operation, Outcome, Position, Value};
use rowlock_jepsen_checker::cases::Cases;
use rowlock_jepsen_checker::feed::{self, Evidence};
use rowlock_jepsen_checker::record::End;
use rowlock_jepsen_checker::restore::sales::{
    self, Arranged, Orders, Purchase, Sale, Seats, Share,
};
use rowlock_jepsen_checker::restore::{self, Answer, Bounds, CLOCK_ERROR_NS, Line, Sample};
use rowlock_proto::RequestKey;

fn booking(number: u32, state: BookingState) -> Value {
    Value {
        seats: vec![number],
        owner: Some(format!("user-{number}")),
        booking: Some(format!("booking-{number}")),
        request_id: Some(RequestKey(u128::from(number) << 8).to_string()),
        state: Some(Observed::Booking(state)),
        ..Value::default()
    }
}

struct Case {
    line: Line,
    operations: Vec<Operation>,
    feed: Vec<feed::Line>,
}

impl Case {
    /// Five of seven changes are restored. Change N lasts from 10 N to 10 N + 5, and is stamped 100 N.
    fn new() -> Self {
        let requests =
            [(Hold, 1), (Confirm, 1), (Hold, 2), (Release, 2), (Hold, 3), (Confirm, 3), (Hold, 4)];
        let (mut operations, mut feed) = (Vec::new(), Vec::new());
        for (revision, (f, number)) in (1..).zip(requests) {
            let (shard, index, time_ms) = (0, revision, 100 * revision);
            let operation = Operation {
                process: 0,
                f,
                key: "event".to_owned(),
                invoke_ns: 10 * revision,
                return_ns: Some(10 * revision + 5),
                outcome: Outcome::Done,
                value: booking(number, Held),
                at: Some(Position { shard, term: 1, index, revision, log_time_ms: time_ms }),
            };
            let (watcher, session, after, expired, digest) = Default::default();
            let key = Evidence::key_of(&operation);
            feed.push(feed::Line {
                part: String::new(),
                watcher,
                session,
                shard,
                after,
                revision,
                index,
                time_ms,
                expired,
                key,
                digest,
            });
            operations.push(operation);
        }
        let sample =
            Sample { revision: 2, changes: 2, digest: Some("a".to_owned()), ..Sample::default() };
        let bookings = vec![booking(1, Confirmed), booking(2, Released), booking(3, Held)];
        let line = Line {
            revision: 5,
            bounds: Bounds {
                kept_before_ns: 64,
                absent_after_ns: 51,
                archived_index: 5,
                at_ms: Some(500),
            },
            bookings: [("event".to_owned(), bookings)].into(),
            samples: vec![(sample.clone(), Some(sample))],
            ..Line::default()
        };
        Self { line, operations, feed }
    }

    fn bookings(&mut self) -> &mut Vec<Value> {
        self.line.bookings.get_mut("event").unwrap()
    }
}

/// An empty `fault` expects none.
#[track_caller]
fn check(fault: &str, change: fn(&mut Case)) {
    let mut case = Case::new();
    change(&mut case);
    let found = restore::check(&[case.line], &case.operations, &case.feed, &mut Cases::default());
    assert_eq!(found.is_empty(), fault.is_empty(), "{found:?}");
    assert!(found.iter().all(|it| it.what.contains(fault)), "{found:?}");
}

#[test]
fn prefix_within_its_bounds_is_accepted() {
    check("", |_| {});
    check("", |it| it.line.bounds.at_ms = Some(599));
    check("", |it| it.bookings()[2] = booking(3, Expired));
    check("", |it| it.operations[4].outcome = Outcome::Unknown);
    check("", |it| it.line.samples[0].1 = Some(Sample { changes: 3, ..Sample::default() }));
}

#[test]
fn restore_that_ends_early_is_rejected() {
    check("revision 6 was acknowledged", |it| it.line.bounds.kept_before_ns = 66);
    check("revision 6 was acknowledged", |it| it.line.promised_ns = Some(CLOCK_ERROR_NS + 66));
    check("revision 8 was acknowledged", |it| {
        it.line.markers.push(Answer { begun_ns: None, end_ns: 60, revision: 8 });
    });
    check("entries 6 to 6 were archived", |it| it.line.bounds.archived_index = 6);
    check("within the time", |it| it.line.bounds.at_ms = Some(600));
    check("the middle of entry 5", |it| it.feed[5].index = 5);
}

#[test]
fn restore_that_ends_late_is_rejected() {
    check("revision 5 was requested", |it| it.line.bounds.absent_after_ns = 49);
    check("after the time", |it| it.line.bounds.at_ms = Some(499));
    check("the feed does not reach", |it| it.feed.truncate(4));
}

#[test]
fn state_that_is_no_prefix_is_rejected() {
    check("lacks the effect of revision 1", |it| it.bookings()[0].owner = None);
    check("lacks the effect of revision 1", |it| it.bookings()[0].seats = vec![9]);
    check("lacks the effect of revision 2", |it| it.bookings()[0] = booking(1, Held));
    check("lacks the effect of revision 3", |it| drop(it.bookings().remove(1)));
    check("lacks the effect of revision 4", |it| it.bookings()[1] = booking(2, Expired));
    check("has the effect of revision 6", |it| it.bookings()[2] = booking(3, Confirmed));
    check("has the effect of revision 7", |it| it.bookings().push(booking(4, Held)));
    check("has 4 bookings, and had 3", |it| it.bookings().push(booking(9, Held)));
    check("nobody had paid", |it| drop(it.operations.remove(1)));
    check("is restored as None", |it| it.line.samples[0].1 = None);
    check("is restored as Some", |it| it.line.samples[0].0.changes = 3);
    check("is restored as Some", |it| it.line.samples[0].0.digest = Some("b".to_owned()));
}

fn sale(seat: u32, booking: &str) -> Sale {
    Sale { event: "evt".to_owned(), seat, booking: booking.to_owned() }
}

fn share(from: &str, to: &str) -> Share {
    Share { from: from.to_owned(), to: to.to_owned() }
}

/// Seat 0 stays Ann's, and Bob is the first of two buyers of seat 1. One of two divided orders is repaired, and the other
/// is left to an operator.
fn restored_sales() -> sales::Line {
    let purchase = |seat, end| Purchase { event: "evt".to_owned(), seat, end };
    let taken = || End::Refused("seat-taken".to_owned());
    let seats = Seats {
        sold_before: [sale(0, "ann")].into(),
        purchases: vec![
            purchase(0, taken()),
            purchase(1, End::Done("bob".to_owned())),
            purchase(1, taken()),
        ],
        sold_after: [sale(0, "ann"), sale(1, "bob")].into(),
    };

    let orders = Orders {
        unmatched_before: vec![share("bkg-1", "bkg-2"), share("bkg-3", "bkg-4")],
        unmatched_after: vec![share("bkg-3", "bkg-4")],
        given_up: vec!["can't repair an order lead=bkg-3 part=bkg-4".to_owned()],
        arranged: Some(Arranged { share: share("bkg-1", "bkg-2"), lost_amount: 25, refunded: 25 }),
    };
    sales::Line { seats, orders, ..sales::Line::default() }
}

#[track_caller]
fn check_sales(fault: &str, change: fn(&mut sales::Line)) {
    let mut line = restored_sales();
    change(&mut line);

    let found = sales::check(&[line], &mut Cases::default());
    assert!(found.iter().any(|it| it.what.contains(fault)), "{found:?}");
}

#[test]
fn sales_and_repairs_of_a_restored_cluster_are_accepted_and_counted() {
    let mut cases = Cases::default();
    assert_eq!(sales::check(&[restored_sales()], &mut cases), []);
    assert_eq!(cases.counts()[sales::SEATS].checked, 3);
    assert_eq!(cases.counts()[sales::ORDERS].checked, 2);
}

#[test]
fn restore_that_divided_no_order_counts_no_repair() {
    let mut cases = Cases::default();
    let line = sales::Line { orders: Orders::default(), ..restored_sales() };

    assert_eq!(sales::check(&[line], &mut cases), []);
    assert!(!cases.counts().contains_key(sales::ORDERS));
}

#[test]
fn p1_restored_cluster_that_sells_a_seat_again_is_rejected() {
    check_sales("the sold seat 0", |it| it.seats.purchases[0].end = End::Done("eve".to_owned()));
    check_sales("the sold seat 1", |it| it.seats.purchases[2].end = End::Done("eve".to_owned()));
    check_sales("sold to ann and to eve", |it| it.seats.sold_after.extend([sale(0, "eve")]));
}

#[test]
fn restored_cluster_that_loses_a_sale_or_does_not_sell_is_rejected() {
    check_sales("ann has lost seat 0", |it| it.seats.sold_after.retain(|sale| sale.seat != 0));
    check_sales("bob has lost seat 1", |it| it.seats.sold_after.retain(|sale| sale.seat != 1));
    check_sales("the free seat 1", |it| it.seats.purchases[1].end = End::Unknown);
}

#[test]
fn p11_divided_order_that_is_not_repaired_is_rejected() {
    check_sales("from bkg-3 to bkg-4 is neither", |it| it.orders.given_up.clear());
    check_sales("from bkg-1 to bkg-2 is neither", |it| {
        it.orders.unmatched_after.push(share("bkg-1", "bkg-2"));
    });
    check_sales("refunds 0", |it| it.orders.arranged.as_mut().unwrap().refunded = 0);
    check_sales("refunds 50", |it| it.orders.arranged.as_mut().unwrap().refunded = 50);
    check_sales("did not report", |it| it.orders.unmatched_before.clear());
}

#[test]
fn unmatched_share_is_read_from_the_report_of_verify() {
    let problem =
        "the share from booking bkg-1 to bkg-2 was given up but not received: 25 minor units";
    assert_eq!(Share::of_problem(problem), Some(share("bkg-1", "bkg-2")));
    assert_eq!(Share::of_problem("A restore can divide a move"), None);
}
