//! Refunds of sold places: creates, lists and settles them.

use api_app::access::order::OrderAccess;
use api_app::app::Call;
use api_app::fields::{REASON_BYTES_MAX, check_text};
use api_app::money::payment::refund_refusals::{self, RefundRefusal};
use api_app::money::refunds;
use api_app::orders::{one_date, remaining_dates};
use api_app::places::{parse_seat_ids, validate_places};
use api_base::money::{Amount, Decimal};
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::owner::StoredOrder;
use api_domain::purchase::Dates;
use api_domain::status::{RefundPayer, RefundStatus};
use api_http::path::Item;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::life::RefundLine;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{Booking, Event, Tender};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::cursor_or_after;
use crate::places::dates::PurchaseDates;
use crate::schema::values;
use crate::views::booking::{BookingView, booking_response, dates_response, quote_response};
use crate::views::refusal::ProviderRefusalView;

endpoints! {
    list: EventManager, Scope(EventsRead), NoBody, Safe;
    settle: RefundPayer, Scope(RefundsWrite), KiB(64), Keyed, shops: AsPayer;
    refund: OwnerOrManager, Scope(RefundsWrite), KiB(64), Keyed, shops: AsNamedCustomer;
}

/// Default and largest number of refunds on a page.
const LIMIT: u32 = 100;
const LIMIT_MAX: u32 = 500;

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewRefund {
    /// Ids of the seats to refund. If none of `seatIds`, `places` and `amount` is present, the whole booking is refunded.
    seat_ids: Option<Vec<String>>,
    /// Places to refund, by their number in the booking.
    places: Option<Vec<u32>>,
    #[schema(min_length = 1, max_length = 255)]
    reason: String,
    /// If true, the refunded places are blocked instead of going back on sale. Only organisers can set this.
    #[serde(default)]
    block: bool,
    /// Refunds this amount instead of places, so the tickets stay valid. It is at most `remainingAmount`, and later
    /// refunds are lower by it. Only organisers can set this.
    #[schema(value_type = Option<f64>, exclusive_minimum = 0)]
    amount: Option<Decimal>,
    /// An amount to refund instead of places, in minor units.
    #[schema(minimum = 1)]
    amount_minor: Option<u64>,
    /// If true, tickets that were used at a door are refunded too. Only organisers can set this.
    #[serde(default)]
    include_used: bool,
    /// The tender in which you pay the refund now, however the booking was paid. No payment provider is asked, and the
    /// refund counts in your shift. Only organisers can set this.
    tender: Option<RefundTender>,
    /// The seller's own reference of the payment in `tender`.
    #[schema(min_length = 1, max_length = 255)]
    reference: Option<String>,
    /// With `remaining`, refunds the unused tickets of all remaining dates, or those with the labels of `seatIds`. An
    /// `amount` is divided among the dates. Only organisers can set this.
    dates: Option<PurchaseDates>,
    /// If true, nothing changes, and the answer has a `quote` with the sums. It does not check the tickets or the deadline
    /// for returns. Not with `amount`, or for the `remaining` dates.
    #[serde(default)]
    dry_run: bool,
}

/// The way in which a seller pays a refund. `invoice` is a bank transfer, or a credit on an invoice.
#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum RefundTender {
    Cash,
    Card,
    Invoice,
}

impl RefundTender {
    pub(crate) const fn tender(self) -> Tender {
        match self {
            Self::Cash => Tender::Cash,
            Self::Card => Tender::Card,
            Self::Invoice => Tender::Invoice,
        }
    }
}

/// Reference of a refund that was paid at the desk, if the seller gives none.
const DESK_REFERENCE: &str = "paid at the desk";

impl NewRefund {
    fn validate(self, booking: &Booking) -> Result<BookingRefund, Problem> {
        check_text("reason", &self.reason, REASON_BYTES_MAX)?;
        let mut order = BookingRefund::default();
        if self.amount.is_some() && self.amount_minor.is_some() {
            return Err(Problem::field(
                "amountMinor",
                "means the same as amount; send only one of them",
            ));
        }
        if let Some(amount) =
            self.amount.as_ref().map(|it| it.minor(&booking.currency)).or(self.amount_minor.map(Ok))
        {
            if self.seat_ids.is_some() || self.places.is_some() || self.block || self.include_used {
                let detail = "can't be combined with seatIds, places, block or includeUsed";
                return Err(Problem::field("amount", detail));
            }
            order.amount = amount.map_err(|error| Problem::field("amount", error))?;
            if order.amount == 0 {
                return Err(Problem::field("amount", "must be more than 0"));
            }
        }
        // Pass seat ids rather than place numbers: by the time of a retry the seats have left the
        // booking, and the cluster recognises the request by their ids.
        if let Some(ids) = &self.seat_ids {
            order.seats = parse_seat_ids(booking.event, ids)?;
            order.seats.sort_unstable();
        }
        if let Some(places) = self.places.filter(|it| !it.is_empty() || order.seats.is_empty()) {
            order.places = validate_places(places)?;
        }
        order.paid = match (self.tender, self.reference) {
            (None, None) => None,
            (None, Some(_)) => return Err(Problem::field("reference", "requires tender")),
            (Some(tender), reference) => {
                let reference = reference.unwrap_or_else(|| DESK_REFERENCE.to_owned());
                check_text("reference", &reference, REASON_BYTES_MAX)?;
                Some((tender.tender(), reference))
            }
        };
        (order.reason, order.block, order.include_used) =
            (self.reason, self.block, self.include_used);
        Ok(order)
    }
}

/// Refund a booking, some of its places, or an amount.
///
/// Organisers can refund any booking. Customers can return their own places, as far as the booking's `refundPolicy`
/// allows. The refund is recorded before the payment provider is asked, so it is paid even if the provider is down. A
/// retry with the same Idempotency-Key does not refund again.
#[utoipa::path(post, path = "/bookings/{bookingId}/refund", tag = "bookings", request_body = NewRefund,
    responses((status = 200, description = "The booking as it is now", body = BookingView),
        (status = 403, description = "not-allowed: `block`, `amount`, `includeUsed` and `tender` are for organisers"),
        (status = 404, description = "booking-not-found: also if it is another customer's"),
        (status = 409, description = "booking-state-conflict, ticket-redeemed; for an amount \
            booking-disputed, refund-limit-reached; to customers also not-returnable, \
            return-too-late, ticket-passed-on, ticket-void, booking-disputed, sale-paused, \
            event-state-conflict: the event is cancelled, and everything is refunded anyway; \
            for the remaining dates upgrade-not-finalized"),
        (status = 422, description = "seat-unknown, place-unknown, refund-too-much, invalid, idempotency-key-reused")))]
pub(crate) async fn refund(
    call: Call,
    access: OrderAccess,
    body: Json<NewRefund>,
) -> Result<Response, Problem> {
    let dates = PurchaseDates::resolve(body.value.dates);
    let is_dry_run = body.value.dry_run;
    let order = body.value.validate(&access.order.value)?;

    let booking = match dates {
        Dates::Remaining if is_dry_run => {
            return Err(Problem::field("dryRun", "is only for one date"));
        }
        Dates::One if is_dry_run => {
            let quoted = Box::pin(one_date::quotes::refund(&call, access, order)).await?;
            return Box::pin(quote_response(&call.app, &call.caller, quoted)).await;
        }
        Dates::One => one_date::refunds::refund(&call, access, order).await?,
        Dates::Remaining => {
            let changed = Box::pin(remaining_dates::refund(&call, access, order)).await?;
            return Box::pin(dates_response(&call.app, &call.caller, changed)).await;
        }
    };
    booking_response(&call.app, &call.caller, booking).await
}

/// One entry in an event's list of refunds.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = EventRefund)]
struct RefundLineView {
    booking_id: String,
    booking_reference: String,
    /// The number of the refund in its booking. Missing if the payment came too late and is
    /// refunded as a whole.
    #[serde(skip_serializing_if = "Option::is_none")]
    number: Option<u32>,
    #[schema(value_type = f64)]
    amount: Amount,
    currency: String,
    #[schema(value_type = values::RefundStatus)]
    status: RefundStatus,
    #[schema(value_type = values::RefundPayer)]
    paid_by: RefundPayer,
    reason: String,
    decided_at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    refund_id: Option<String>,
    /// Present if the refund is owed, and the payment provider has refused it.
    #[serde(skip_serializing_if = "Option::is_none")]
    provider_refusal: Option<ProviderRefusalView>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = EventRefunds)]
struct RefundsView {
    /// Ordered by booking. A page may be empty although more pages follow.
    refunds: Vec<RefundLineView>,
    /// `nextCursor` as a number, for `after`.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<u32>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// List the refunds of an event.
///
/// Owed and paid.
#[utoipa::path(get, path = "/events/{eventId}/refunds", tag = "events",
    params(("owed" = Option<bool>, Query, description = "true: only refunds that are still owed"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page"),
        ("after" = Option<u32>, Query, description = "`next` of the previous page. Can't be combined with `cursor`"),
        ("limit" = Option<u32>, Query, minimum = 1, maximum = 500, description = "How many a page has; 100 by default")),
    responses((status = 200, description = "A page of refunds", body = RefundsView),
        (status = 400, description = "malformed")))]
pub(crate) async fn list(
    Call { app, .. }: Call,
    event: Answered<Event>,
    query: Query,
) -> Result<Response, Problem> {
    let event = event.value;
    let limit = query.limit(LIMIT, LIMIT_MAX)?;
    let after = cursor_or_after(&query)?;
    let found = refunds::list(&app, event.id, after, limit, query.flag("owed")?).await?;
    let currency = &event.spec.currency;
    let line = |(line, refusal): (RefundLine, Option<RefundRefusal>)| RefundLineView {
        booking_id: line.booking.to_string(),
        booking_reference: line.booking.reference().to_string(),
        number: line.refund,
        amount: Amount::new(line.amount, currency),
        currency: currency.clone(),
        status: RefundStatus::of(&line.reference),
        paid_by: if line.intent.is_empty() { RefundPayer::Desk } else { RefundPayer::Provider },
        reason: line.reason,
        decided_at: time::rfc3339(line.decided_ms),
        refund_id: Some(line.reference).filter(|reference| !reference.is_empty()),
        provider_refusal: refusal.map(ProviderRefusalView::of),
    };
    let (lines, next) = found.value;
    let refusals = refund_refusals::of_lines(&app, &lines).await?;
    let refunds = lines.into_iter().zip(refusals).map(line).collect();
    let view = RefundsView { refunds, next, next_cursor: next.map(|it| it.to_string()) };
    Ok(reply::json_at(StatusCode::OK, found.at, &view))
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct RefundSettlement {
    /// The seller's own reference of the payment.
    #[schema(min_length = 1, max_length = 255)]
    reference: String,
    /// The tender in which the refund was paid, for the caller's shift. By default, that of the sale. Cash counts
    /// rounded to the currency's coins.
    tender: Option<RefundTender>,
    /// States that a shop's own provider has not paid this refund, and never will. Look its `key` up there first.
    /// Such a refund takes a `tender` only with this, and only after a day.
    #[serde(default)]
    provider_refused: bool,
}

/// Record that a refund was paid at the desk, or by your own provider.
///
/// A shop with its own provider settles each of a booking's `owedRefunds` at once, with the provider's id as `reference`.
///
/// Refunds of card and PayPal payments are normally paid by the payment provider, but some providers don't refund
/// payments older than half a year. If a refund's `providerRefusal` is `forGood`, or the provider has failed to pay it
/// for a day, record here that you pay it in another way. The server first tries the provider once more, so that the
/// customer is not refunded twice. Hand over the money only after this request has succeeded.
#[utoipa::path(post, path = "/bookings/{bookingId}/refunds/{number}/settle", tag = "bookings",
    request_body = RefundSettlement,
    params(("number" = u32, Path, description = "The `number` from the list of refunds")),
    responses((status = 200, description = "The booking as it is now", body = BookingView),
        (status = 404, description = "booking-not-found, refund-not-found"),
        (status = 409, description = "booking-state-conflict: the payment provider pays it, or it was paid already; \
            booking-disputed: a chargeback stands against other dates of the payment"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn settle(
    call: Call,
    found: Answered<StoredOrder>,
    Item(number): Item,
    body: Json<RefundSettlement>,
) -> Result<Response, Problem> {
    let RefundSettlement { reference, tender, provider_refused } = body.value;
    let tender = tender.map(RefundTender::tender);
    let settled =
        refunds::settle(&call, found, &number, reference, tender, provider_refused).await?;
    booking_response(&call.app, &call.caller, settled).await
}
