//! P6 over all combinations of crashes and provider faults, which `support/saga.rs` describes.

use rowlock_testing::slices;

use crate::psp::Psp;
use crate::support::saga::{FaultCount, PROVIDER_FAULTS, Scenario, over_all};

async fn told(scenario: Scenario) {
    let psp = Psp::start().await.unwrap();
    let combinations = over_all(&psp, &[scenario], FaultCount::More).await;

    // Fewer would mean that servers do not die where they should.
    let share = slices::or_usual(PROVIDER_FAULTS, PROVIDER_FAULTS).len();
    assert!(combinations as usize > 50 * share, "only {combinations} combinations");
}

#[tokio::test]
async fn p6_valid_card_is_charged_at_most_once_after_crash_at_any_point() {
    told(Scenario::Pays).await;
}

#[tokio::test]
async fn p6_declined_card_is_never_charged_after_crash_at_any_point() {
    told(Scenario::Declines).await;
}

#[tokio::test]
async fn p6_authenticated_payment_is_charged_at_most_once_after_crash_at_any_point() {
    told(Scenario::Challenged(true)).await;
}

#[tokio::test]
async fn p6_failed_authentication_is_never_charged_after_crash_at_any_point() {
    told(Scenario::Challenged(false)).await;
}

#[tokio::test]
async fn p6_unanswered_authentication_is_never_charged_after_crash_at_any_point() {
    told(Scenario::IgnoresChallenge).await;
}
