//! The checker of the engine's routes accepts a right record, and rejects each doctored copy of it.

use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_checker::cases::Cases;
use rowlock_jepsen_checker::engine::{
    Ask, Call, HELD, PART, PRICE, Response, SOLD, Settled, Shown, Step, check,
};
use rowlock_jepsen_checker::record::End;

struct Record {
    calls: Vec<Call>,
    bookings: Vec<Settled>,
    sold_seats: Vec<u32>,
}

impl Record {
    /// Ann releases seat 1. Bob buys it, and gets a partial refund.
    fn right() -> Self {
        let shown = |id: &str, status: &str| Shown {
            id: id.to_owned(),
            status: status.to_owned(),
            seats: vec![1],
            open_attempt: None,
        };
        let steps = [
            ("ann", Step::Hold(vec![1]), HELD),
            ("ann", Step::Release, "CANCELLED"),
            ("bob", Step::Hold(vec![1]), HELD),
            ("bob", Step::Begin, HELD),
            ("bob", Step::Begin, HELD),
            ("bob", Step::Confirm(1), SOLD),
            ("bob", Step::RefundPart, SOLD),
            ("bob", Step::RefundPart, SOLD),
            ("bob", Step::Hold(vec![1]), SOLD),
            ("ann", Step::Read, "CANCELLED"),
        ];
        let calls = (0..).zip(steps).map(|(at, (order, step, status))| {
            let shown =
                Shown { open_attempt: (step == Step::Begin).then_some(1), ..shown(order, status) };
            let ask = Ask { order: order.to_owned(), key: format!("{step:?}"), step };
            Call {
                start_ns: 2 * at,
                end_ns: 2 * at + 1,
                ..Call::new("e", ask, End::Done(Response::Booking(shown)))
            }
        });
        let bookings = [("ann", "CANCELLED", 0, 0), ("bob", SOLD, PRICE, PART)].map(
            |(id, status, charged, refunded)| Settled {
                booking: shown(id, status),
                user: id.to_owned(),
                charged,
                refunded,
            },
        );
        Self { calls: calls.collect(), bookings: bookings.into(), sold_seats: vec![1] }
    }

    fn shown(&mut self, call: usize) -> &mut Shown {
        let End::Done(Response::Booking(shown)) = &mut self.calls[call].end else { panic!() };
        shown
    }

    fn findings(self) -> String {
        let Self { mut calls, bookings, sold_seats } = self;
        let ask = Ask { order: String::new(), key: String::new(), step: Step::Last };
        calls.push(Call::new("e", ask, End::Done(Response::Last { bookings, sold_seats })));
        check(&calls, &FaultLog::default(), &mut Cases::default())
            .into_iter()
            .map(|it| it.what)
            .collect()
    }
}

#[test]
fn engine_record_with_wrong_seats_keys_or_money_is_rejected() {
    assert_eq!(Record::right().findings(), "");
    let rejects = |words: &str, doctor: fn(&mut Record)| {
        let mut record = Record::right();
        doctor(&mut record);
        let found = record.findings();
        assert!(found.contains(words), "{words}: {found}");
    };
    rejects("at the same time", |it| it.shown(9).status = HELD.to_owned());
    rejects("did not ask", |it| it.shown(2).seats = vec![2]);
    rejects("lost its seats", |it| it.shown(5).status = "REFUNDED".to_owned());
    rejects("was sold, and is", |it| it.shown(8).status = "EXPIRED".to_owned());
    rejects("the map shows", |it| it.sold_seats.clear());
    rejects("lost its booking", |it| drop(it.bookings.remove(0)));
    rejects("against its answers", |it| it.bookings[1].booking.status = "EXPIRED".to_owned());
    rejects("two bookings", |it| it.shown(8).id = "other".to_owned());
    rejects("second booking", |it| it.bookings.push(it.bookings[0].clone()));
    rejects("attempts 1 and 2", |it| it.shown(4).open_attempt = Some(2));
    rejects("attempts 1 and 1", |it| it.calls[4].ask.key.push('2'));
    rejects("two different holds", |it| it.calls[8].ask.step = Step::ReuseKey);
    rejects("after a success", |it| it.calls[8].end = End::Refused("seat-taken".to_owned()));
    rejects("never got an answer", |it| it.calls[1].end = End::Unknown);
    rejects("200 refunded", |it| it.bookings[1].refunded *= 2);
    rejects("16000 was charged", |it| it.bookings[1].charged *= 2);
    rejects("should have cost 0", |it| it.bookings[0].charged = PRICE);
    rejects("without a charge", |it| it.bookings[1].charged = 0);
    rejects("no list shows", |it| it.bookings[0].booking.open_attempt = Some(1));
    rejects("sold nothing", |it| it.calls.clear());
    assert!(
        check(&Record::right().calls, &FaultLog::default(), &mut Cases::default())[0]
            .what
            .contains("not read")
    );
}

#[test]
fn repeat_may_show_its_first_response_after_the_hold_has_ended_or_was_sold() {
    // Ann repeats her hold after Bob has bought the seat.
    let mut ended = Record::right();
    ended.calls[9].ask = ended.calls[0].ask.clone();
    ended.shown(9).status = HELD.to_owned();
    assert_eq!(ended.findings(), "");

    let mut sold = Record::right();
    sold.shown(8).status = HELD.to_owned();
    assert_eq!(sold.findings(), "");
}
