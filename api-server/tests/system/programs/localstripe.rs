//! Payments with a provider that others wrote, since tests against our own fake could share our mistakes: localstripe,
//! in a process of its own. It keeps real state, but ignores idempotency keys, sends few events by itself, and knows
//! no `return_url`.

use std::sync::Arc;

use api_payments::provider::{NewRefund, PriorRefunds, Provider};
use rowlock_client::types::{BookingId, BookingState};
use rowlock_testing::localstripe::Localstripe;
use rowlock_testing::slices;
use serde_json::json;

use crate::harness::{Server, TIMEOUT};
use crate::psp::{Account, WEBHOOK_SECRET, stripe_at};
use crate::support::saga::{Bank, FaultCount, Scenario, over_all};

fn start() -> Localstripe {
    Localstripe::start(crate::http().timeout(TIMEOUT).build().unwrap())
}

impl Bank for Localstripe {
    async fn fresh(&self) {
        let path = format!("{}/_config/data", self.url);
        assert_eq!(self.http.delete(path).send().await.unwrap().status(), 200);
    }

    async fn client(&self, apart: bool) -> Arc<dyn Provider> {
        Arc::new(stripe_at(&self.url, apart))
    }

    async fn method(&self, scenario: Scenario) -> String {
        match scenario {
            Scenario::Pays => "pm_card_visa".to_owned(),
            Scenario::Declines => self.card("4000000000000341").await,
            Scenario::Challenged(_) | Scenario::IgnoresChallenge => {
                self.card("4000002760003184").await
            }
        }
    }

    async fn account(&self, booking: &str) -> Account {
        let [charges, charged, refunded, authorised] = self.ledger(booking).await;
        Account { charges: charges.try_into().unwrap(), charged, refunded, authorised }
    }

    async fn answer(&self, done: bool) {
        for intent in self.intents().await {
            if intent["status"] == "requires_action" {
                let path =
                    format!("/v1/payment_intents/{}/_authenticate", intent["id"].as_str().unwrap());
                let secret = intent["client_secret"].as_str().unwrap();
                let success = if done { "true" } else { "false" };
                self.post(&path, &[("client_secret", secret), ("success", success)]).await;
            }
        }
    }
}

#[tokio::test]
async fn p6_localstripe_ledger_is_correct_after_crash_at_any_point() {
    let local = start();
    let all = [
        Scenario::Pays,
        Scenario::Challenged(true),
        Scenario::Declines,
        Scenario::Challenged(false),
        Scenario::IgnoresChallenge,
    ];
    // Only the first two end in a charge. `saga::` always runs all five, with our own double.
    let scenarios = slices::or_usual(all, all[..2].to_vec());

    let combinations = over_all(&local, &scenarios, FaultCount::OneCrash).await;
    assert!(combinations as usize > 50 * scenarios.len(), "only {combinations} combinations");
}

#[tokio::test]
async fn localstripe_webhook_signature_is_accepted() {
    let local = start();
    let server = Server::with_provider(local.client(false).await);
    let url = server.serve().await;
    local.register(&format!("{url}/api/v1/webhooks/stripe"), WEBHOOK_SECRET).await;
    let event = server.event().await;
    let booking = server.book(&event, "alice").await.text_at("/bookingId").to_owned();
    let method = local.method(Scenario::Challenged(true)).await;
    let body = json!({"paymentMethodId": method, "amount": 160.0});
    let asked = server.post(&format!("/bookings/{booking}/payment"), "alice", body).await;
    assert_eq!(asked.status, 202, "{}", asked.text);
    local.answer(true).await;
    // No client asks: the event alone completes the payment.
    let id: BookingId = booking.parse().unwrap();
    let told = async {
        while server.cluster.booking_now(id).await.state != BookingState::Confirmed {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, told).await.expect("the event");
}

/// localstripe ignores idempotency keys: a refund that is requested twice must be paid only once all the same.
#[tokio::test]
async fn p6_refund_is_paid_once_if_provider_ignores_idempotency_keys() {
    let local = start();
    let server = Server::with_provider(local.client(true).await);
    let event = server.event().await;
    let booked = server.book(&event, "alice").await;
    let paid = server.pay(&booked, "alice").await;
    let booking = booked.text_at("/bookingId");
    let new = NewRefund {
        key: format!("{booking}:refund:0"),
        intent: paid.text_at("/paymentId").to_owned(),
        amount: Some(8_000),
        before: PriorRefunds::default(),
        ..NewRefund::default()
    };
    let first = server.provider().refund(new.clone()).await.unwrap();
    assert_eq!(server.provider().refund(new).await.unwrap(), first);
    assert_eq!(local.account(booking).await.refunded, 8_000);
    let unknown = json!({"paymentMethodId": "pm_unknown", "amount": 160.0});
    let other = server.book(&server.event().await, "alice").await;
    let path = format!("/bookings/{}/payment", other.text_at("/bookingId"));
    server.post(&path, "alice", unknown).await.problem(422, "payment-method-unknown");
}
