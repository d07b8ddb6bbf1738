//! Waitlists: users wait for sold-out places, and are offered freed ones before anybody else can
//! buy them.
//!
//! An offer is a booking of the waiting user, which is shown, paid and released like any other.

use std::sync::Arc;

use api_app::access::find;
use api_app::app::Call;
use api_app::layout::Layout;
use api_app::waiting::waitlist;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_domain::places::waitlist_id;
use api_domain::status::WaitlistStatus;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::{BookingId, Event};
use rowlock_client::waitlist::{WaitStanding, Waiter, Waitlist, Wish};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;
use crate::views::booking::{self, BookingView};

endpoints! {
    join: EventCustomer, Scope(BookingsWrite), KiB(64), Keyed, compares_bodies: false, shops: AsCustomer;
    mine: EventCustomer, Scope(BookingsRead), NoBody, Safe, shops: AsCustomer;
    leave: EventCustomer, Scope(BookingsWrite), NoBody, KeyedWithBody, shops: AsCustomer;
    set: EventManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
    accept: EventCustomer, Scope(BookingsWrite), NoBody, Keyed, shops: AsCustomer;
    entries: EventManager, Scope(EventsRead), NoBody, Safe;
}

/// The `estimatedNotification` of a waiting entry. It gives no estimate, since nobody knows if or
/// when places will be freed.
pub(crate) const NOTIFICATION: &str =
    "You hear from us as soon as places come back and are held for you.";
const LIMIT: u32 = 20;
const LIMIT_MAX: u32 = 100;

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NewWaitlistEntry {
    /// Number of places wanted. They are offered only all at once. Either this or `seatsRequested` is required.
    #[schema(minimum = 1, maximum = 32)]
    quantity: Option<u32>,
    /// Means the same as `quantity`.
    #[schema(minimum = 1, maximum = 32)]
    seats_requested: Option<u32>,
    /// Optional. If given, it must be the caller's user id.
    user_id: Option<String>,
    /// Names of the acceptable price categories. If omitted, all are acceptable.
    #[serde(default)]
    categories: Vec<String>,
    #[serde(default)]
    together: PlaceProximity,
    /// If true, at least one place is a wheelchair place, and the others are companion seats.
    #[serde(default)]
    accessible: bool,
}

/// The required closeness of the places. `preferred` means as close as possible. `adjacent` requires seats side by
/// side, or places in one standing area.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
enum PlaceProximity {
    #[default]
    Preferred,
    Adjacent,
}

impl NewWaitlistEntry {
    fn validate(self, layout: &Layout) -> Result<Wish, Problem> {
        let (field, quantity) = match (self.quantity, self.seats_requested) {
            (Some(quantity), None) => ("quantity", quantity),
            (None, Some(quantity)) => ("seatsRequested", quantity),
            (None, None) => {
                return Err(Problem::field("quantity", "or seatsRequested is required"));
            }
            (Some(_), Some(_)) => {
                return Err(Problem::field(
                    "seatsRequested",
                    "means the same as quantity; send only one of them",
                ));
            }
        };
        Ok(Wish {
            adjacent: match self.together {
                PlaceProximity::Preferred => false,
                PlaceProximity::Adjacent => true,
            },
            accessible: self.accessible,
            ..waitlist::wish(layout, field, quantity, &self.categories)?
        })
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = WaitlistEntry)]
pub(crate) struct WaitlistEntryView {
    waitlist_id: String,
    event_id: String,
    /// The number of the entry on the list.
    entry: u32,
    #[schema(value_type = values::WaitlistStatus)]
    status: WaitlistStatus,
    /// Position among the waiting users, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    position: Option<u32>,
    /// A sentence that tells the customer when they will be notified. Present while the entry is waiting.
    #[serde(skip_serializing_if = "Option::is_none")]
    estimated_notification: Option<&'static str>,
    quantity: u32,
    /// The acceptable price categories. An empty list means all.
    categories: Vec<String>,
    together: PlaceProximity,
    accessible: bool,
    joined_at: String,
    /// The places offered to the user. Present once an offer has been made.
    #[serde(skip_serializing_if = "Option::is_none")]
    offer: Option<OfferView>,
    /// The waiting user. Only shown to organisers.
    #[serde(skip_serializing_if = "Option::is_none")]
    user_id: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = WaitlistOffer)]
struct OfferView {
    /// The booking that holds the offered places. It is paid like any other booking.
    booking_id: String,
    /// When the offer expires.
    expires_at: String,
}

impl WaitlistEntryView {
    fn of(waiter: &Waiter, layout: &Layout) -> Self {
        let Wish { quantity, categories, adjacent, accessible } = &waiter.wish;
        let name = |number: &u32| layout.category_name(*number).to_owned();
        let offer = |booking: BookingId| OfferView {
            booking_id: booking.to_string(),
            expires_at: time::rfc3339(waiter.until_ms),
        };
        let waits = waiter.standing == WaitStanding::Waiting;
        Self {
            waitlist_id: waitlist_id(waiter.event, waiter.entry),
            event_id: waiter.event.to_string(),
            entry: waiter.entry,
            status: WaitlistStatus::of(waiter.standing),
            position: Some(waiter.position).filter(|position| *position != 0),
            estimated_notification: waits.then_some(NOTIFICATION),
            quantity: *quantity,
            categories: categories.iter().map(name).collect(),
            together: if *adjacent { PlaceProximity::Adjacent } else { PlaceProximity::Preferred },
            accessible: *accessible,
            joined_at: time::rfc3339(waiter.joined_ms),
            offer: waiter.booking.map(offer),
            user_id: None,
        }
    }
}

/// Join the waitlist.
///
/// Use this when too few places are available. When places become free, they are held for the first waiting user whose
/// request they match, and that user gets an email. Repeating the same request returns the existing entry. To ask for
/// different places, leave the waitlist first.
#[utoipa::path(post, path = "/events/{eventId}/waitlist", tag = "waitlist", request_body = NewWaitlistEntry,
    responses((status = 201, description = "The caller's entry", body = WaitlistEntryView),
        (status = 403, description = "not-allowed: userId is not the caller; queue-pass-needed"),
        (status = 409, description = "waitlist-not-needed, waitlist-joined, waitlist-closed, \
            waitlist-full, limit-exceeded, sale-closed"),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn join(
    call: Call,
    event: Arc<Event>,
    body: Json<NewWaitlistEntry>,
) -> Result<Response, Problem> {
    call.caller.require_user_id(body.value.user_id.as_deref())?;
    call.app.recent_requests.check(&call.request, body.fingerprint)?;
    let layout = call.app.layout_of(&event).await?;
    let joined = waitlist::enter(&call, &event, body.value.validate(&layout)?).await?;
    let view = WaitlistEntryView::of(&joined.value, &layout);
    Ok(reply::created(joined.at, &view, &format!("/events/{}/waitlist", event.id)))
}

/// Get my waitlist entry.
///
/// Returns the caller's latest entry, with its offer if there is one.
#[utoipa::path(get, path = "/events/{eventId}/waitlist", tag = "waitlist",
    responses((status = 200, description = "The entry", body = WaitlistEntryView),
        (status = 404, description = "event-not-found, waitlist-not-joined")))]
pub(crate) async fn mine(call: Call, event: Arc<Event>) -> Result<Response, Problem> {
    let found = waitlist::entry(&call.app, event.id, call.caller.user).await?;
    let layout = call.app.layout_of(&event).await?;
    Ok(reply::json_at(StatusCode::OK, found.at, &WaitlistEntryView::of(&found.value, &layout)))
}

/// Leave the waitlist, or decline an offer.
///
/// A declined offer goes to the next user. Repeating the request changes nothing.
#[utoipa::path(delete, path = "/events/{eventId}/waitlist", tag = "waitlist",
    responses((status = 204, description = "The caller has left"),
        (status = 404, description = "event-not-found, waitlist-not-joined"),
        (status = 409, description = "booking-state-conflict: the offer is being paid, or was paid")))]
pub(crate) async fn leave(call: Call, event: Arc<Event>) -> Result<Response, Problem> {
    Ok(reply::no_content(waitlist::withdraw(&call, event.id).await?))
}

/// Accept an offer from the waitlist.
///
/// Restarts the timer of the offer's hold, which is possible only once. An offer can also be paid without accepting it
/// first.
#[utoipa::path(post, path = "/events/{eventId}/waitlist/accept", tag = "waitlist",
    responses((status = 200, description = "The booking that was offered", body = BookingView),
        (status = 404, description = "event-not-found, waitlist-not-joined"),
        (status = 409, description = "no-offer: there is none yet, or it has expired")))]
pub(crate) async fn accept(call: Call, event: Arc<Event>) -> Result<Response, Problem> {
    let accepted = waitlist::accept_offer(&call, event.id).await?;
    booking::booking_response(&call.app, &call.caller, accepted).await
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schema(as = WaitlistRules)]
pub(crate) struct NewRules {
    /// True if users can join the waitlist. Closing it does not remove existing entries.
    open: bool,
    /// Duration of new offers.
    #[schema(minimum = 10, maximum = 604800)]
    offer_seconds: u64,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WaitlistView {
    event_id: String,
    open: bool,
    offer_seconds: u64,
    /// Number of waiting entries.
    waiting: u32,
    /// Offers that are still open.
    offered: u32,
    /// Total number of entries so far.
    entries: u32,
}

impl WaitlistView {
    fn of(list: &Waitlist) -> Self {
        Self {
            event_id: list.event.to_string(),
            open: !list.rules.closed,
            offer_seconds: list.rules.offer_ms / 1_000,
            waiting: list.waiting,
            offered: list.offered,
            entries: list.entries,
        }
    }
}

/// Open or close the waitlist.
///
/// Also sets how long offers last. Every event has a waitlist. By default it is open, and offers last half an hour.
#[utoipa::path(put, path = "/events/{eventId}/waitlist", tag = "waitlist", request_body = NewRules,
    responses((status = 200, description = "The waitlist as it is now", body = WaitlistView)))]
pub(crate) async fn set(
    call: Call,
    event: Answered<Event>,
    body: Json<NewRules>,
) -> Result<Response, Problem> {
    let NewRules { open, offer_seconds } = body.value;
    let now = waitlist::set_rules(&call, event.value.id, open, offer_seconds).await?;
    Ok(reply::json_at(StatusCode::OK, now.at, &WaitlistView::of(&now.value)))
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = WaitlistEntries)]
pub(crate) struct EntriesView {
    waitlist: WaitlistView,
    /// In the order of joining.
    entries: Vec<WaitlistEntryView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// List the waitlist of an event.
///
/// Entries are listed in the order of joining. A page may have fewer entries than `limit` even if more follow, so
/// continue until `nextCursor` is missing.
#[utoipa::path(get, path = "/events/{eventId}/waitlist/entries", tag = "waitlist",
    params(("limit" = Option<u32>, Query, minimum = 1, maximum = 100, description = "How many a page has; 20 by default"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page"),
        ("all" = Option<bool>, Query, description = "true: include entries that are over")),
    responses((status = 200, description = "One page", body = EntriesView)))]
pub(crate) async fn entries(
    Call { app, .. }: Call,
    event: Answered<Event>,
    query: Query,
) -> Result<Response, Problem> {
    let event = event.value.id;
    let limit = query.limit(LIMIT, LIMIT_MAX)?;
    let unknown = |_| Problem::field("cursor", "must be the nextCursor of an earlier response");
    let from = query.get("cursor").map(str::parse::<u32>).transpose().map_err(unknown)?;
    let all = query.flag("all")?;
    let (list, page) = waitlist::list(&app, event, from.unwrap_or(0), limit, all).await?;
    let layout = find::layout_of(&app, event).await?;
    let entry = |waiter: &Waiter| WaitlistEntryView {
        user_id: Some(waiter.user.to_string()),
        ..WaitlistEntryView::of(waiter, &layout)
    };
    let view = EntriesView {
        waitlist: WaitlistView::of(&list),
        entries: page.value.items.iter().map(entry).collect(),
        next_cursor: page.value.next.map(|next| next.to_string()),
    };
    Ok(reply::json_at(StatusCode::OK, page.at, &view))
}
