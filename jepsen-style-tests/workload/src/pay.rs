//! Payments and refunds, for callers that don't test the provider.

use rowlock_client::types::{Booking, Confirmed, Named, RefundDecided};
use rowlock_client::{Answered, Client, Error};
use rowlock_proto::{BookingId, BookingState, ErrorCode, RequestKey, UserId};

/// Pays a hold, from begin to confirm, under keys derived from the hold's key.
pub async fn pay(
    client: &Client,
    held: &Booking,
    owner: UserId,
    key: RequestKey,
) -> Result<Answered<Confirmed>, Error> {
    let step = |step: u128| RequestKey(key.0 ^ step);
    let intent = format!("intent-{key}");
    let begun = client.begin_payment(held.id, held.total, owner, step(2)).await?;
    let attempt = begun.value.attempt;
    client.attach_intent(held.id, attempt, &intent, owner, step(4)).await?;
    client.confirm_payment(held.id, attempt, &intent, owner, step(8)).await
}

/// Like [`pay`], for callers that only need to know whether they have the places.
pub async fn buy(
    client: &Client,
    held: &Booking,
    owner: UserId,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    let paid = pay(client, held, owner, key).await?;
    match paid.value {
        Confirmed::Sold(booking) => Ok(Answered { value: booking, at: paid.at }),
        // The places were gone before the payment: the buyer has none, and is owed a refund.
        Confirmed::RefundDue(_) => Err(Error::Unknown),
    }
}

/// Like [`buy`], for callers that repeat it. The fence refuses the intent once an earlier call has sold the booking.
pub async fn buy_or_find(
    client: &Client,
    held: &Booking,
    owner: UserId,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    match buy(client, held, owner, key).await {
        Err(error) if error.code() == Some(ErrorCode::PaymentFenced) => {
            let found = client.booking(held.id).await?;
            if found.value.state == BookingState::Confirmed { Ok(found) } else { Err(error) }
        }
        bought => bought,
    }
}

/// Refunds all of a sold booking, and marks the refund as paid: there is no provider that an API server of the run
/// could ask for it.
pub async fn refund(
    client: &Client,
    id: BookingId,
    owner: UserId,
    key: RequestKey,
) -> Result<Answered<RefundDecided>, Error> {
    let decided = client.refund_places(id, Named::default(), "ill", false, owner, key).await?;
    let (number, settle) = (decided.value.refund, RequestKey(key.0 ^ 1));
    client.settle_refund(id, number, "paid by hand", owner, settle).await?;
    Ok(decided)
}
