//! Tests of `src/money/payment/reconcile.rs`.

use std::time::Duration;

use rowlock_api_server_app::money::payment::reconcile::{
    ROUND_INTERVAL, Reconciler, SETTLED_MAX, STALE_AFTER,
};
use rowlock_client::types::BookingId;
use tokio::time::Instant;

#[test]
fn longest_waiting_booking_is_checked_first() {
    let (reconciler, start) = (Reconciler::default(), Instant::now());
    let late = start + ROUND_INTERVAL;
    let last = BookingId(u128::MAX);
    reconciler.lock_backlog().payments.insert(last, start);
    for id in (0..).take(2 * SETTLED_MAX) {
        reconciler.lock_backlog().payments.insert(BookingId(id), late);
    }
    let due = reconciler.due_bookings(late, |_| false);
    assert_eq!((due.len(), due.first()), (SETTLED_MAX, Some(&last)));
    assert_eq!(reconciler.due_bookings(start, |_| false), [last]);
}

#[test]
fn check_that_was_put_off_during_a_round_is_not_taken() {
    let (reconciler, booking) = (Reconciler::default(), BookingId(1));
    reconciler.schedule_check(booking, Duration::ZERO);
    let now = Instant::now();
    assert_eq!(reconciler.due_bookings(now, |_| false), [booking]);
    reconciler.schedule_check(booking, STALE_AFTER);
    assert!(!reconciler.take_if_due(booking, now));
    assert!(reconciler.take_if_due(booking, Instant::now() + STALE_AFTER));
}

#[test]
fn open_payment_is_checked_before_a_backlog_of_older_refunds() {
    let reconciler = Reconciler::default();
    (0..1_000).for_each(|id| reconciler.mark_owing(BookingId(id)));
    let (open, busy) = (BookingId(5_000), BookingId(5_001));
    reconciler.schedule_check(busy, STALE_AFTER);
    reconciler.schedule_check(open, STALE_AFTER);
    let due = reconciler.due_bookings(Instant::now() + STALE_AFTER, |it| it == busy);
    assert_eq!((due.len(), due[0], due.contains(&busy)), (SETTLED_MAX, open, false));
}

#[test]
fn stuck_payments_leave_refunds_a_share_however_few_checks_a_round_has_quota_for() {
    for checks_per_round in [1, 2, 3, 4, 40] {
        let reconciler = Reconciler::default();
        let is_refund = |booking: BookingId| booking.0 >= 50;
        (0..50).for_each(|id| reconciler.schedule_check(BookingId(id), Duration::ZERO));
        (50..200).for_each(|id| reconciler.mark_owing(BookingId(id)));

        let mut checked = Vec::new();
        while checked.len() < 100 {
            let now = Instant::now() + STALE_AFTER;
            for booking in
                reconciler.due_bookings(now, |_| false).into_iter().take(checks_per_round)
            {
                assert!(reconciler.take_if_due(booking, now));
                checked.push(booking);
                if !is_refund(booking) {
                    reconciler.schedule_check(booking, Duration::ZERO);
                }
            }
        }

        let refunds = checked.into_iter().take(100).filter(|&booking| is_refund(booking)).count();
        assert!((20..=25).contains(&refunds), "{refunds} refunds at {checks_per_round} a round");
    }
}
