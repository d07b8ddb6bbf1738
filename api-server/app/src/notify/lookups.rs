//! Emails that anybody can request for any address: a password reset, and the links to a guest's orders.
//!
//! The response must not reveal whether the address is known, by its status or by its timing. So the request only stores
//! the address in the email queue, whose sender looks it up.

use std::time::Duration;

use api_base::i18n::Language;
use api_base::problem::Problem;
use futures_util::FutureExt as _;
use futures_util::future::join;
use rowlock_client::key;
use rowlock_proto::version::ClusterVersion;

use super::notice::{Lookup, LookupKind, Queued};
use crate::app::App;
use crate::auth::{emails, person};
use crate::delivery::email_queue::{Job, Outcome, Prepared, Recipient};
use crate::limits::rate_limit::{self, Policy};

/// Limit of each text that a request stores, so that anonymous callers can't fill the queue with a few large ones.
const TEXT_BYTES_MAX: usize = 1_024;
/// The time of every response that waits for its lookup. It is longer than the wait for a slow mail server.
const UNIFORM_RESPONSE_TIME: Duration = Duration::from_secs(3);

/// Sends an email for resetting a forgotten password, if there is such an account. After the reset, the user is
/// redirected to the shop path `next`.
pub async fn request_reset(app: &App, email: &str, next: &str) -> Result<(), Problem> {
    let next = if next.len() <= TEXT_BYTES_MAX { next } else { "/" };
    let kind = LookupKind::Reset { next: next.to_owned() };
    Box::pin(request(app, key::normal_email(email), kind)).await
}

/// Sends the links of all guest bookings with this address, if there are any.
pub(crate) async fn request_booking_links(app: &App, email: &str) -> Result<(), Problem> {
    Box::pin(request(app, person::plain_address(email), LookupKind::BookingLinks)).await
}

async fn request(app: &App, address: String, kind: LookupKind) -> Result<(), Problem> {
    emails::require_mailer(app)?;
    rate_limit::check_account(&app.limiter, Policy::MailAccount, &address).await?;

    // No account or order has so long an address.
    if app.is_replay() || address.len() > TEXT_BYTES_MAX {
        return Ok(());
    }

    // The email may be written after the request has finished, when the cluster refuses its steps.
    let app = app.for_attempt(None);
    let shard = app.inventory.shard_of(key::email_slot(&address));
    let recipient = match kind {
        LookupKind::Reset { .. } => Recipient::Address(address.clone()),
        LookupKind::BookingLinks => Recipient::Guest(address.clone()),
    };
    let lookup = Lookup { address, kind, language: Language::current().tag().to_owned() };

    // Before version 5, a server that can't read a stored lookup may take over, so the request makes it itself.
    if app.inventory.cluster_version(shard).await? < ClusterVersion::V5 {
        return join(send(&app, lookup), tokio::time::sleep(UNIFORM_RESPONSE_TIME)).await.0;
    }

    let job = Job::lookup(&recipient, Queued::Lookup(lookup).json());
    let sender = app.clone();
    let write = move |json: String| super::queued::prepare(sender.clone(), json).boxed();
    app.email_queue.enqueue_and_begin(&app.inventory, job, write).await
}

/// Works on a lookup from the queue. Its email becomes an entry of its own, so that retries issue no further links.
pub(super) async fn prepare(app: &App, lookup: Lookup) -> Prepared {
    match send(app, lookup).await {
        Ok(()) => Prepared::Ended(Outcome::Done),
        Err(_) => Prepared::Ended(Outcome::Outage),
    }
}

async fn send(app: &App, Lookup { address, kind, language }: Lookup) -> Result<(), Problem> {
    let sending = emails::deliver(app, move |app| async move {
        match kind {
            LookupKind::Reset { next } => emails::send_reset(&app, &address, &next).await,
            LookupKind::BookingLinks => emails::send_booking_links(&app, address).await,
        }
    });
    Language::parse(&language).unwrap_or_default().scope(sending).await
}
