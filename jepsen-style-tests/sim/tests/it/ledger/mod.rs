//! Tests of `src/ledger/mod.rs`.

mod replica_feeds;

use std::collections::BTreeMap;

use rowlock_jepsen_sim::ledger::{Rules, verify};
use rowlock_proto::{BookingId, BookingState, EventId, RequestKey, ShardId, UserId};
use rowlock_types::waiting_room::{Admission, QueueRules};
use rowlock_types::waitlist::Wish;
use rowlock_types::{
    Change, ChangeKind, CommandCode, QueueChange, SYSTEM, SeatsReturned, TermsChange,
    WaitlistChange,
};

const EVENT: EventId = EventId(7);
/// Later than anything in the tests.
const LATER_MS: u64 = 1_000_000;

fn held(booking: u128, user: u128, seats: &[u32]) -> ChangeKind {
    let (event, booking, user) = (EVENT, BookingId(booking), UserId(user));
    let expires_ms = LATER_MS;
    ChangeKind::SeatsHeld { event, booking, user, seats: seats.to_vec(), expires_ms }
}

fn back(booking: u128, seats: &[u32]) -> ChangeKind {
    let (event, booking, state) = (EVENT, BookingId(booking), BookingState::Released);
    ChangeKind::SeatsReturned(SeatsReturned { event, booking, seats: seats.to_vec(), state })
}

fn joined(entry: u32, user: u128, quantity: u32) -> ChangeKind {
    let wish = Wish { quantity, categories: Vec::new(), adjacent: false, accessible: false };
    let (event, user) = (EVENT, UserId(user));
    ChangeKind::Waitlist(WaitlistChange::Joined { event, user, entry, wish })
}

fn offered(entry: u32, user: u128, booking: u128) -> ChangeKind {
    let (event, user, booking) = (EVENT, UserId(user), BookingId(booking));
    ChangeKind::Waitlist(WaitlistChange::Offered { event, user, entry, booking, until_ms: 9 })
}

fn queue(change: QueueChange) -> ChangeKind {
    ChangeKind::Queue { event: EVENT, change }
}

/// Returns the findings for changes that are a second apart.
fn found(kinds: Vec<ChangeKind>) -> Vec<String> {
    let change = |(revision, kind): (u64, ChangeKind)| Change {
        revision,
        index: revision,
        time_ms: revision * 1_000,
        principal: SYSTEM,
        command: CommandCode::default(),
        key: RequestKey(0),
        kind,
    };
    let changes: Vec<Change> = (1..).zip(kinds).map(change).collect();
    let rules = Rules { seats: 3, per_user_max: 2, uses_max: 1 };
    let found = verify(ShardId(0), &changes, &BTreeMap::from([(EVENT, rules)]), true);
    found.into_iter().map(|it| it.what).collect()
}

#[track_caller]
fn refused(kinds: Vec<ChangeKind>, what: &str) {
    let found = found(kinds);
    assert!(found.len() == 1 && found[0].contains(what), "{found:?}");
}

#[test]
fn seats_users_and_promotions_are_counted() {
    let good = vec![held(1, 1, &[0, 1]), back(1, &[0, 1]), held(2, 2, &[1]), held(3, 1, &[0, 2])];
    assert_eq!(found(good.clone()), Vec::<String>::new());
    let with = |more| good.iter().cloned().chain([more]).collect();
    refused(with(held(4, 4, &[1])), "P1: seat 1");
    refused(vec![held(1, 1, &[0, 1]), back(1, &[0]), held(2, 2, &[1])], "P1: seat 1 of");
    let areas = ChangeKind::PlacesChanged {
        event: EVENT,
        booking: BookingId(5),
        areas: vec![(0, 1)],
        state: BookingState::Held,
    };
    refused(good.iter().cloned().chain([areas, held(5, 1, &[])]).collect(), "has 3 places");
    let promoted = |booking| ChangeKind::Terms {
        event: EVENT,
        change: TermsChange::PromotionApplied { booking: BookingId(booking), code: "A".to_owned() },
    };
    refused(vec![promoted(1), promoted(2)], "2 bookings have a promotion");
    assert_eq!(found(vec![promoted(1), back(1, &[]), promoted(2)]), Vec::<String>::new());
}

#[test]
fn p5_a_hold_has_its_time_and_no_more() {
    let until = |expires_ms| ChangeKind::SeatsHeld {
        event: EVENT,
        booking: BookingId(1),
        user: UserId(1),
        seats: vec![0],
        expires_ms,
    };
    let lapsed = || {
        let (event, booking, state) = (EVENT, BookingId(1), BookingState::Expired);
        ChangeKind::HoldsExpired {
            holds: vec![SeatsReturned { event, booking, seats: vec![0], state }],
        }
    };
    let paid = || ChangeKind::PaymentStarted { booking: BookingId(1), attempt: 1, amount: 9 };
    // The second change comes at 2,000 ms.
    assert_eq!(found(vec![until(1_500), lapsed()]), Vec::<String>::new());
    refused(vec![until(1_501), lapsed()], "expired 1 ms early");
    assert_eq!(found(vec![until(1_501), paid()]), Vec::<String>::new());
    refused(vec![until(1_500), paid()], "is still held 0 ms after its deadline");
    refused(vec![until(1_500), back(1, &[0])], "is still held 0 ms after its deadline");
    let extended = ChangeKind::HoldExtended { booking: BookingId(1), expires_ms: 2_501 };
    assert_eq!(found(vec![until(1_500), extended, back(1, &[0])]), Vec::<String>::new());
}

#[test]
fn p6_only_the_last_attempt_to_pay_is_obeyed() {
    let booking = BookingId(1);
    let begun = |attempt| ChangeKind::PaymentStarted { booking, attempt, amount: 9 };
    let failed = |attempt| ChangeKind::PaymentFailed { booking, attempt, reason: String::new() };
    let attached = |attempt, intent: &str| {
        let intent = intent.to_owned();
        ChangeKind::IntentAttached { booking, attempt, intent }
    };
    let sold = |intent: &str| ChangeKind::SeatsSold {
        event: EVENT,
        booking,
        user: UserId(1),
        seats: vec![1],
        amount: 9,
        intent: intent.to_owned(),
    };
    let good = vec![begun(1), attached(1, "a"), failed(1), begun(2), attached(2, "b"), sold("b")];
    assert_eq!(found(good), Vec::<String>::new());
    refused(vec![begun(1), failed(1), begun(2), failed(1)], "attempt 1 of");
    refused(vec![begun(1), begun(2), attached(1, "a")], "attempt 1 of");
    refused(vec![begun(1), attached(1, "a"), failed(1), begun(2), sold("a")], "is sold for");
}

#[test]
fn p7_a_ticket_is_admitted_once() {
    let (booking, place) = (BookingId(1), 0);
    let scan = || ChangeKind::TicketRedeemed { booking, place, door: "north".to_owned() };
    refused(vec![scan(), scan()], "P7: ticket 0");
    let undone = ChangeKind::TicketUnredeemed { booking, place };
    assert_eq!(found(vec![scan(), undone, scan()]), Vec::<String>::new());
}

#[test]
fn waitlist_is_served_in_order() {
    let full = || vec![held(1, 1, &[0, 1]), held(2, 2, &[2]), joined(0, 3, 2), joined(1, 4, 1)];
    let with = |more: Vec<ChangeKind>| full().into_iter().chain(more).collect::<Vec<_>>();
    let served = || vec![back(2, &[2]), held(3, 4, &[2]), offered(1, 4, 3)];
    assert_eq!(found(with(served())), Vec::<String>::new());
    refused(with(vec![back(2, &[2]), held(3, 5, &[2])]), "a buyer is served before entry 1");
    let overtaken = vec![back(1, &[0, 1]), held(3, 4, &[0]), offered(1, 4, 3)];
    refused(with(overtaken), "entry 1 is served before entry 0");
    refused(with(vec![back(2, &[2])]), "still waits for 1 seats");
    refused(with(vec![joined(2, 4, 3)]), "waits as entry 1 and as entry 2");
    let stolen = vec![back(2, &[2]), held(3, 5, &[2]), offered(1, 5, 3)];
    refused(with(stolen), "entry 1 of");
}

#[test]
fn p8_admission_is_in_order_and_within_the_rate() {
    let admission =
        Admission { rate_per_minute: 12, shopping_max: 2, pass_ms: 10_000, paused: false };
    let rules = QueueRules {
        draw_opens_ms: 0,
        opens_ms: 0,
        reveal_by_ms: 0,
        commitment: [0; 32],
        public_source: String::new(),
        token_ms: 10_000,
        admission,
    };
    let user = |entry: u32| (UserId(u128::from(entry) + 1), entry);
    let begun = || {
        let entered = (0..4).map(|entry| {
            let (user, entry) = user(entry);
            queue(QueueChange::Joined { user, entry })
        });
        let opened = queue(QueueChange::Opened { rules: Box::new(rules.clone()) });
        std::iter::once(opened).chain(entered)
    };
    let admit = |entries: &[u32]| {
        let users = entries.iter().map(|&entry| user(entry)).collect();
        queue(QueueChange::Admitted { users, until_ms: 9 })
    };
    let over = |entries: &[u32]| {
        let users = entries.iter().map(|&entry| user(entry)).collect();
        let why = rowlock_types::waiting_room::PassEnd::Over;
        queue(QueueChange::PassesEnded { users, why })
    };
    let with = |more: Vec<ChangeKind>| begun().chain(more).collect::<Vec<_>>();
    assert_eq!(found(with(vec![admit(&[0]), held(1, 1, &[0])])), Vec::<String>::new());
    refused(with(vec![held(1, 1, &[0])]), "without being admitted");
    refused(with(vec![admit(&[1])]), "entry 1 is admitted before entry 0");
    refused(with(vec![admit(&[0]), admit(&[0])]), "did not wait");
    refused(with(vec![admit(&[0]), over(&[0]), admit(&[1, 2])]), "at 12 a minute");
    let again = queue(QueueChange::Joined { user: user(0).0, entry: 4 });
    refused(with(vec![again]), "and gets entry 4");
}
