//! The payments of one server without HTTP and without a feed, for simulations.
//!
//! Payments and reconciliation run the server's own code. A simulation supplies the cluster client and the provider,
//! and may crash the server at any point in a call to either.

use std::sync::Arc;

use api_app::app::{App, Options};
use api_app::money::payment::pay::{Paid, Payment, charge};
use api_app::money::payment::reconcile::Reconciler;
use api_app::request::Request;
use api_app::tokens::Tokens;
use api_documents::tickets::Signer;
use api_payments::provider::Provider;
use api_search::{Identity, Index};
use ed25519_dalek::SigningKey;
use rowlock_client::types::{Booking, BookingId, EventId};
use rowlock_client::{Answered, Client};
use rowlock_proto::{ErrorCode, UserId};
use tokio::time::Instant;

/// One simulated server. Clones are the same server.
#[derive(Clone, Debug)]
pub struct Payments {
    app: App,
    reconciler: Reconciler,
}

impl Payments {
    pub fn new(client: Client, provider: Arc<dyn Provider>) -> Self {
        let key = SigningKey::from_bytes(&[7; 32]);
        // `App` needs a search index, but simulations never search, so it is empty.
        let index = Index::in_memory(Identity { cluster: [0; 16], shards: 0 })
            .expect("an empty index in memory");
        let app = App::new(
            client,
            provider,
            index,
            Tokens::new(&key),
            Signer::new(key),
            Options::default(),
        );
        Self { app, reconciler: Reconciler::default() }
    }

    /// Carries out one request to pay. `name` serves as its idempotency key.
    pub async fn pay(
        &self,
        booking: BookingId,
        user: UserId,
        method: &str,
        name: u128,
    ) -> Result<Answered<Booking>, ErrorCode> {
        let payment = Payment {
            parts: Vec::new(),
            booking,
            user,
            method: method.to_owned(),
            amount: None,
            shown: None,
            known: None,
            request: Request::from_number(name),
            fingerprint: [0; 32],
        };
        match charge(&self.app, payment).await.map_err(|problem| problem.code())? {
            Paid::Done(booking) => Ok(booking),
            Paid::Action { .. } => Err(ErrorCode::PaymentActionRequired),
        }
    }

    /// Searches the events for payments that were abandoned, and finishes them.
    pub async fn reconcile(&self, events: &[EventId]) {
        for &event in events {
            self.reconciler.schedule_event_scan(event);
        }
        self.reconciler.round(&self.app, Instant::now()).await;
    }
}
