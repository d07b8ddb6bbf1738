//! Lets a booking's owed refunds deduct the parts of a chargeback that other dates record.
//!
//! The code handles these failures:
//! - The server dies between two commands: the refund stays owed, and everybody who pays or shows it comes here first.
//! - Two servers shift at once, or a booking changes meanwhile: the purchase is read again after each round.
//! - The chargeback is reversed meanwhile: the reversal comes here too, once its givers can give no more.

use api_domain::purchase::Purchase;
use rowlock_client::Error;
use rowlock_client::key::request_key;

use crate::access::purchases;
use crate::app::App;
use crate::purchase;

/// One round gives, and one takes. Only concurrent changes need more.
const ROUNDS_MAX: usize = 8;

/// Returns the purchase once no shift is unfinished, and its named booking has taken all that it can deduct.
pub(crate) async fn shift(app: &App, mut purchase: Purchase) -> Result<Purchase, Error> {
    if purchase.next_shifts().is_empty() {
        return Ok(purchase);
    }

    // A shift belongs to no request, so the journal must neither skip it nor refuse it as too late.
    let app = &app.for_attempt(None);

    for _ in 0..ROUNDS_MAX {
        let changes = purchase.next_shifts();
        if changes.is_empty() {
            return Ok(purchase);
        }

        for change in changes {
            let applied = purchase::apply(app, change, request_key()).await;
            if let Some((_, error)) = applied.failure {
                return Err(error);
            }
        }
        purchase = purchases::read(app, purchase.named().id).await?;
    }
    Err(Error::Unknown)
}
