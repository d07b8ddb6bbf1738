//! Tests of `src/money/payment/quota.rs`.

use std::time::Duration;

use rowlock_api_server_app::money::payment::quota::Quota;
use tokio::time::Instant;

/// Returns the refunds a second of servers with a backlog, beside this many payments a second.
fn refunds_per_second(servers: u32, payments: u32) -> u32 {
    let start = Instant::now();
    let mut quotas: Vec<_> = (0..servers).map(|_| Quota::new(25)).collect();
    let mut counted = 0;
    for ms in 0..30_000_u32 {
        let now = start + Duration::from_millis(ms.into());
        if payments > 0 && ms % (1_000 / payments) == 0 {
            quotas.iter_mut().for_each(|it| it.note_payment(now));
        }
        for quota in &mut quotas {
            if quota.take(now, servers).is_ok() {
                counted += u32::from(ms >= 10_000);
            }
        }
    }
    (counted + 10) / 20
}

#[test]
fn refunds_take_what_payments_leave_and_at_least_a_fifth() {
    assert_eq!([0, 10, 100].map(|payments| refunds_per_second(1, payments)), [25, 15, 5]);
}

#[test]
fn servers_share_one_quota_even_if_no_refund_succeeds() {
    assert_eq!([4, 50].map(|servers| refunds_per_second(servers, 0)), [25, 25]);
}
