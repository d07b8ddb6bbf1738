//! Tests of `src/delivery/email_queue/outcome.rs`.

use rowlock_api_server_app::delivery::email_queue::Outcome;
use rowlock_client::budgets::DAY_MS;

#[test]
fn outage_is_retried_for_ever_and_so_is_a_budget_at_midnight() {
    assert!(Outcome::Deferred.next_ms(1, 5 * DAY_MS).is_some());
    assert_eq!(Outcome::Deferred.next_ms(0, 5 * DAY_MS), None);
    assert_eq!(Outcome::Outage.next_ms(0, 99 * DAY_MS), Some(99 * DAY_MS + 25_000));
    assert_eq!(Outcome::OverBudget.next_ms(0, DAY_MS - 7), Some(DAY_MS + 1_000));
    assert_eq!(Outcome::OverBudget.next_ms(0, 99 * DAY_MS), Some(100 * DAY_MS + 1_000));
}
