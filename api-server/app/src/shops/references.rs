//! A shop's own order numbers. A reference belongs to one order, or to one customer's orders for several dates.
//!
//! The code handles these failures:
//! - Two requests claim one reference: a claim is a compare-and-swap. The loser is refused, unless the two can share it.
//! - A hold ends unpaid: it no longer counts, and the reference is free once that is true of all its orders.
//! - A repeat arrives after that: the reference lists its request as done, so the repeat doesn't claim it again.

use api_base::problem::Problem;
use rowlock_client::Answered;
use rowlock_client::combined::BOOKINGS_MAX;
use rowlock_client::types::{Booking, BookingId, BookingState, EventId};
use rowlock_facts::attributes::keys::shop_reference::{BOOKING, OTHER_DATES, REQUESTS};
use rowlock_facts::attributes::names::ShopReference;
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access::find;
use crate::access::shop::{ID_BYTES_MAX, Shop};
use crate::app::{App, Call};
use crate::fields::check_id;

/// Limit of the requests that a reference remembers.
const REQUESTS_MAX: usize = 100;

/// A request's claim to a reference.
#[derive(Clone, Copy, Debug)]
pub(super) struct Claim {
    holder: ShopReference,
    event: EventId,
    /// If true, the customer's orders for other events may have the reference too.
    is_shared: bool,
}

/// The state of a reference when it was read. Another request may have claimed it since.
pub(super) enum Availability {
    /// An earlier attempt of this request has claimed the reference.
    Claimed,
    Free {
        /// Applies only if the reference has not changed since.
        patch: Patch<ShopReference>,
        /// The orders that would share it.
        earlier: Vec<BookingId>,
    },
    Taken(Problem),
}

impl Claim {
    pub(super) fn new(
        shop: Shop,
        reference: &str,
        event: EventId,
        is_shared: bool,
    ) -> Result<Self, Problem> {
        check_id("reference", reference, ID_BYTES_MAX)?;
        if matches!(reference, "." | "..") {
            return Err(Problem::field("reference", "can't be part of a URL; choose another"));
        }
        Ok(Self { holder: ShopReference::of(shop.organisation, reference), event, is_shared })
    }

    pub(super) async fn check(
        self,
        Call { app, caller, request }: &Call,
    ) -> Result<Availability, Problem> {
        let stored = app.fresh_attributes(self.holder).await?;
        let key = request.key().0;
        let mut requests = stored.get(REQUESTS)?.unwrap_or_default();
        if requests.contains(&key) {
            return Ok(Availability::Claimed);
        }

        let mut orders = orders_of(app, &stored).await?;
        orders.retain(keeps_reference);
        let orders: Vec<Booking> = orders.into_iter().map(|order| order.value).collect();

        let can_share = |order: &Booking| {
            self.is_shared && order.user == caller.user && order.event != self.event
        };
        let conflict = orders.iter().find(|order| !can_share(order));
        if let Some(order) = conflict.or(orders.get(BOOKINGS_MAX - 1)) {
            return Ok(Availability::Taken(taken(Some(order.id))));
        }

        requests.insert(0, key);
        requests.truncate(REQUESTS_MAX);
        let patch = Patch::default()
            .only_if_unchanged(BOOKING, &stored)
            .only_if_unchanged(OTHER_DATES, &stored)
            .set(REQUESTS, requests);
        Ok(Availability::Free { patch, earlier: orders.iter().map(|order| order.id).collect() })
    }

    /// Gives the reference to the new order `id`. Returns the refusal if another request was faster.
    pub(super) async fn store(
        self,
        call: &Call,
        mut availability: Availability,
        id: BookingId,
    ) -> Result<Option<Problem>, Problem> {
        let Call { app, caller, request } = call;

        // All dates of an order may be held at once, and each can make this request lose a race.
        for _ in 0..BOOKINGS_MAX {
            let (patch, mut ids) = match availability {
                Availability::Claimed => return Ok(None),
                Availability::Taken(problem) => return Ok(Some(problem)),
                Availability::Free { patch, earlier } => (patch, earlier),
            };
            ids.push(id);
            let first = ids.remove(0);
            let patch = patch.set(BOOKING, first).set(OTHER_DATES, ids);

            match app.set_attributes(self.holder, patch, caller.user, request.step_key()).await {
                Ok(()) => return Ok(None),
                Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => {}
                Err(error) => return Err(error.into()),
            }
            availability = Box::pin(self.check(call)).await?;
        }
        Ok(Some(taken(None)))
    }
}

const fn keeps_reference(order: &Answered<Booking>) -> bool {
    !matches!(
        order.value.state,
        BookingState::Expired | BookingState::Released | BookingState::RefundDue
    )
}

/// Reads the orders that a reference names, the oldest first. Holds that were deleted are left out.
async fn orders_of(
    app: &App,
    stored: &AttributesOf<ShopReference>,
) -> Result<Vec<Answered<Booking>>, Problem> {
    let mut ids = Vec::from_iter(stored.get(BOOKING)?);
    ids.extend(stored.get(OTHER_DATES)?.unwrap_or_default());

    let mut orders = Vec::new();
    for id in ids {
        orders.extend(find::optional(app.inventory.booking(id).await)?);
    }
    Ok(orders)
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

/// The order that a reference leads to.
#[derive(Debug)]
pub struct ReferencedOrder {
    pub booking: Answered<Booking>,
    /// The shop's id of its customer.
    pub customer: String,
    /// The customer's other orders that still have the reference, the oldest first.
    pub other_dates: Vec<BookingId>,
}

/// Returns the first order that still has this reference, or else the last one that had it.
pub async fn look_up(app: &App, shop: Shop, reference: &str) -> Result<ReferencedOrder, Problem> {
    let missing = || Problem::new(ErrorCode::BookingNotFound, "no order has this reference");
    let stored = app.fresh_attributes(ShopReference::of(shop.organisation, reference)).await?;
    let (current, mut ended): (Vec<_>, Vec<_>) =
        orders_of(app, &stored).await?.into_iter().partition(keeps_reference);

    let mut current = current.into_iter();
    let booking = current.next().or_else(|| ended.pop()).ok_or_else(missing)?;
    // In stored data, the reference may have passed to another customer while its other dates stayed listed.
    let other_dates = current
        .filter(|order| order.value.user == booking.value.user)
        .map(|order| order.value.id)
        .collect();

    let customer = shop.customer_of(app, &booking.value).await?.ok_or_else(missing)?;
    Ok(ReferencedOrder { booking, customer, other_dates })
}
