//! Holds for a shop's customers, with the shop's reference and metadata.
//!
//! ```text
//!   check the reference --> hold --> store the shop's data with the booking --> claim the reference --> answer
//! ```
//!
//! The code handles these failures:
//! - The server stops between two steps: a repeat finds the hold and completes it. Without one, the hold expires.
//! - Two requests have one reference: the claim is a compare-and-swap, and the loser's hold is released.
//! - A hold ends unpaid: its reference passes to the next hold that names it.
//! - A repeat arrives after that: it gets its own ended hold, and the reference stays where it is.
//! - A key comes again with other data, at another server: the stored data stay, and the request is refused.

use api_base::problem::Problem;
use rowlock_client::Answered;
use rowlock_client::types::{Booking, BookingId, BookingState, Buyer, Cart, Event};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::shop_reference::{BOOKING, REQUESTS};
use rowlock_facts::attributes::names::ShopReference;
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access::find;
use crate::access::shop::{ID_BYTES_MAX, METADATA_BYTES_MAX, Shop, ShopOrder};
use crate::app::{App, Call};
use crate::fields::{check_id, check_length};
use crate::orders::holds::{self, Customer};

/// Limit of the requests that a reference remembers.
const REQUESTS_MAX: usize = 100;

/// A valid cart, and all that comes with it.
#[derive(Debug)]
pub struct CheckedCart {
    pub cart: Cart,
    pub access_code: Option<String>,
    pub buyer: Option<Buyer>,
    pub facts: ShopOrder,
}

/// Holds places for the customer whom the caller acts for, and returns the booking as it is now.
pub async fn hold(
    call: &Call,
    shop: Shop,
    event: &Event,
    order: CheckedCart,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let CheckedCart { cart, access_code, buyer, facts } = order;
    check_length("metadata", &json!(facts.metadata).to_string(), METADATA_BYTES_MAX)?;
    let claim = match &facts.reference {
        Some(reference) => Claim::prepare(call, shop, reference).await?,
        None => None,
    };
    let customer =
        Call { app: app.clone(), caller: Some(caller.clone()), request: request.clone() };
    let customer = Customer::identify(customer, buyer)?;
    let held = Box::pin(customer.hold(event, cart, access_code.as_deref())).await?.held;
    Box::pin(complete(call, held, &facts, claim)).await
}

async fn complete(
    call: &Call,
    held: Answered<Booking>,
    facts: &ShopOrder,
    claim: Option<Claim>,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let id = held.value.id;
    let refusal = match app.set_attributes(id, facts.patch(), caller.user, request.step_key()).await
    {
        Ok(()) => match claim {
            Some(claim) => claim.store(call, id).await?,
            None => None,
        },
        Err(error) => match error.code() {
            Some(ErrorCode::AlreadyExists) => return Err(Problem::key_reused()),
            Some(_) => Some(error.into()),
            None => return Err(error.into()),
        },
    };
    if let Some(problem) = refusal {
        // If the release fails, the hold expires by itself.
        drop(holds::release(call, &held.value).await);
        return Err(problem);
    }
    Ok(app.inventory.booking(id).await?)
}

/// A reference that was free when the request began.
struct Claim {
    holder: ShopReference,
    patch: Patch<ShopReference>,
}

impl Claim {
    /// Returns `None` if an earlier attempt of this request has claimed the reference.
    async fn prepare(
        Call { app, request, .. }: &Call,
        shop: Shop,
        reference: &str,
    ) -> Result<Option<Self>, Problem> {
        check_id("reference", reference, ID_BYTES_MAX)?;
        if matches!(reference, "." | "..") {
            return Err(Problem::field("reference", "can't be part of a URL; choose another"));
        }
        let holder = ShopReference::of(shop.organisation, reference);
        let stored = app.fresh_attributes(holder).await?;
        let key = request.key().0;
        let mut requests = stored.get(REQUESTS)?.unwrap_or_default();
        if requests.contains(&key) {
            return Ok(None);
        }
        if let Some(id) = stored.get(BOOKING)?
            && let Some(other) = find::optional(app.inventory.booking(id).await)?
            && !matches!(
                other.value.state,
                BookingState::Expired | BookingState::Released | BookingState::RefundDue
            )
        {
            return Err(taken(Some(id)));
        }
        requests.insert(0, key);
        requests.truncate(REQUESTS_MAX);
        let patch = Patch::default().only_if_unchanged(BOOKING, &stored).set(REQUESTS, requests);
        Ok(Some(Self { holder, patch }))
    }

    /// Returns the refusal if another request was faster.
    async fn store(
        self,
        Call { app, caller, request }: &Call,
        id: BookingId,
    ) -> Result<Option<Problem>, Problem> {
        match app
            .set_attributes(
                self.holder,
                self.patch.set(BOOKING, id),
                caller.user,
                request.step_key(),
            )
            .await
        {
            Ok(()) => Ok(None),
            Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => {
                Ok(Some(taken(app.fresh_attributes(self.holder).await?.get(BOOKING)?)))
            }
            Err(error) => Err(error.into()),
        }
    }
}

fn taken(by: Option<BookingId>) -> Problem {
    let detail =
        "another order has this reference; release that order, or choose another reference";
    let problem = Problem::new(ErrorCode::AlreadyExists, detail).with("field", json!("reference"));
    match by {
        Some(id) => problem.with("bookingId", json!(id.to_string())),
        None => problem,
    }
}

/// Returns the latest order with this reference, and the shop's id of its customer.
pub async fn by_reference(
    app: &App,
    shop: Shop,
    reference: &str,
) -> Result<(Answered<Booking>, String), Problem> {
    let missing = || Problem::new(ErrorCode::BookingNotFound, "no order has this reference");
    let stored = app.fresh_attributes(ShopReference::of(shop.organisation, reference)).await?;
    let id = stored.get(BOOKING)?.ok_or_else(missing)?;
    let found = find::booking(app, &id.to_string()).await?;
    let customer = shop.customer_of(app, &found.value).await?.ok_or_else(missing)?;
    Ok((found, customer))
}
