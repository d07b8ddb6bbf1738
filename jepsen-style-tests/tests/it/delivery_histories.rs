//! The checker of emails and webhooks accepts a right record, and rejects each doctored copy of it.

use rowlock_jepsen_base::history::faults::{Fault, FaultLog, Kind};
use rowlock_jepsen_checker::cases::Cases;
use rowlock_jepsen_checker::delivery::owed::{Op, TwoSeatOrder};
use rowlock_jepsen_checker::delivery::{Call, Email, Entry, Webhook, check};
use rowlock_jepsen_checker::record::End;

const SECRET: &str = "whsec_AAAA";
const PUBLISHED: &str = r#"{"type":"event.published"}"#;
const CONFIRMED: &str = r#"{"type":"booking.confirmed","data":{"bookingId":"b"}}"#;
/// Ids, bodies and signatures, made with the manual's Python code.
const MESSAGES: [(&str, &str, &str); 3] = [
    ("1", PUBLISHED, "v1,1iA/i955GVxswbhTVWMnrEiA3lCduLE3+5FNfapy1l0="),
    ("2", CONFIRMED, "v1,4R7cWas/gI6KYQ0/E5QvGKb2lp6kCMRbaupRBb/baJw="),
    ("3", CONFIRMED, "v1,P/uz7IcSX8w/d8LC5J1meHwVrxVlUFnOJmH51o3ObvM="),
];

fn done(entry: Entry) -> Call {
    Call::new("e", entry, End::Done(SECRET.to_owned()))
}

fn op(op: Op) -> Call {
    done(Entry::Op { op, copies: 1 })
}

fn subscribe(types: &[&str], is_concurrent: bool) -> Call {
    let types = types.iter().map(|&it| it.to_owned()).collect();
    op(Op::Subscribe { endpoint: 0, types, is_concurrent })
}

fn order() -> TwoSeatOrder {
    TwoSeatOrder { booking: "b".to_owned(), buyer: "ann".to_owned(), by_shop: false }
}

fn tickets(id: &str, to: &str, has_tickets: bool) -> Call {
    let [id, to, subject] = [id, to, "Your tickets: Tosca"].map(str::to_owned);
    done(Entry::Email(Email { id, to, subject, has_tickets }))
}

fn webhook(number: usize, change: fn(&mut Webhook)) -> Call {
    let (id, body, signature) = MESSAGES[number];
    let [id, body, signature, timestamp] = [id, body, signature, "9"].map(str::to_owned);
    let mut message = Webhook { endpoint: 0, id, timestamp, signature, body, received_s: 9 };
    change(&mut message);
    done(Entry::Webhook(message))
}

/// Each fault begins at the given second, and lasts one.
pub(crate) fn fault_log(faults: &[(Kind, u64)]) -> FaultLog {
    let fault = |&(kind, second): &(Kind, u64)| {
        let [start_ns, end_ns] = [second, second + 1].map(|it| it * 1_000_000_000);
        Fault { kind, target: String::new(), start_ns, end_ns }
    };
    FaultLog { faults: faults.iter().map(fault).collect(), recorded: true, ..FaultLog::default() }
}

fn findings(faults: &[(Kind, u64)], doctor: fn(&mut Vec<Call>)) -> String {
    let mut calls = vec![
        subscribe(&[], false),
        op(Op::Publish),
        op(Op::Pay(order())),
        webhook(0, |_| ()),
        webhook(1, |_| ()),
        tickets("m", "ann", true),
    ];
    doctor(&mut calls);
    for (at, call) in (0..).zip(&mut calls) {
        (call.start_ns, call.end_ns) = (at, at);
    }
    let mut cases = Cases::default();
    check(&calls, &fault_log(faults), &mut cases)
        .into_iter()
        .chain(cases.over_limit())
        .map(|it| it.what)
        .collect()
}

#[track_caller]
fn rejects(words: &str, doctor: fn(&mut Vec<Call>)) {
    let found = findings(&[], doctor);
    assert!(found.contains(words), "{found}");
}

#[test]
fn deliveries_with_repeats_are_accepted() {
    assert_eq!(findings(&[], |it| it.extend_from_within(3..)), "");
}

#[test]
fn lost_unowed_or_incomplete_email_is_rejected() {
    rejects("never arrived", |it| it.truncate(5));
    rejects("not owed", |it| it.push(tickets("n", "eve", true)));
    rejects("not owed", |it| it[2..].rotate_right(1));
    rejects("another id", |it| it.push(tickets("n", "ann", true)));
    rejects("the id for both", |it| it.push(tickets("m", "eve", true)));
    rejects("lacks its tickets", |it| it[5] = tickets("m", "ann", false));
    rejects("Cancelled: Tosca", |it| it.push(op(Op::Cancel)));
    rejects("is on its way", |it| it.push(op(Op::Refund(order()))));
    rejects("Tickets are available", |it| it.push(op(Op::Offer("bob".to_owned()))));
    rejects("An invitation", |it| it.push(op(Op::Invite("bob".to_owned()))));
    rejects("no emails were owed", Vec::clear);
}

#[test]
fn lost_unowed_reordered_or_badly_signed_webhook_is_rejected() {
    rejects("never arrived", |it| drop(it.remove(4)));
    rejects("never arrived", |it| it[4].end = End::Refused("500".to_owned()));
    rejects("not owed", |it| drop(it.remove(1)));
    rejects("not owed", |it| it[0] = subscribe(&["event.published"], false));
    rejects("overtaken", |it| it.swap(3, 4));
    rejects("another id", |it| it.push(webhook(2, |_| ())));
    rejects("the id for both", |it| it.push(webhook(1, |it| it.body.push(' '))));
    rejects("signature", |it| it[4] = webhook(1, |it| it.body.push(' ')));
    rejects("signature", |it| it[4] = webhook(1, |it| it.received_s += 300));
    rejects("signature", |it| it.push(webhook(1, |it| it.endpoint = 1)));
    rejects("signature", |it| {
        it.insert(
            2,
            Call { end: End::Done("whsec_BBBB".to_owned()), ..op(Op::Rotate { endpoint: 0 }) },
        )
    });
    rejects("Publish ended as", |it| it[1].end = End::Unknown);
}

#[test]
fn concurrent_endpoint_is_owed_the_order_only_within_a_booking_or_the_event() {
    let booking_first = findings(&[], |it| {
        it[0] = subscribe(&[], true);
        it.swap(3, 4);
    });
    assert_eq!(booking_first, "");
    rejects("overtaken", |it| {
        it[0] = subscribe(&[], true);
        it.insert(1, op(Op::Pause));
    });
}

#[test]
fn lost_email_of_a_request_is_rejected_whatever_was_killed() {
    for faults in [&[][..], &[(Kind::KillApi, 1)], &[(Kind::KillAll, 0), (Kind::KillApi, 20)]] {
        let found = findings(faults, |it| it.push(op(Op::Reset("ann".to_owned()))));
        assert!(found.contains("never arrived"), "{found}");
    }
}
