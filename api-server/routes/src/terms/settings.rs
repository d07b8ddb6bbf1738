//! Terms of sale of an event: sets limits and fees, and shows all terms at once.

use api_app::app::Call;
use api_app::events::managed::ManagedEvent;
use api_app::events::taxes::Taxes;
use api_app::terms::allocation::{self, parse_limit};
use api_app::terms::pricing::{self, NewFee};
use api_app::terms::reading;
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::buyers::BuyerRules;
use rowlock_client::terms::{AccessCode, Limits};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::terms::capacities::CapacityView;
use crate::terms::channels::ChannelView;
use crate::terms::promotions::PromotionView;
use crate::terms::taxes::TaxView;
use crate::terms::ticket_types::TicketTypeView;
use crate::views::terms::{FeeView, RefundPolicyView, optional_limit};

endpoints! {
    get: TermsManager, Scope(EventsRead), NoBody, Safe;
    set_limits: TermsManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
    set_fees: TermsManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
}

/// Default and largest number of access codes on a page.
const CODES_DEFAULT: u32 = 100;
const CODES_MAX: u32 = 1_000;

/// Limits per user and per order. Guests count by their email address. If a field is omitted, that limit does not apply.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schema(as = EventLimits)]
pub(crate) struct LimitsView {
    #[schema(minimum = 1)]
    max_places_per_order: Option<u32>,
    /// Places that one user can hold at the same time, including those being paid.
    #[schema(minimum = 1)]
    max_held_places: Option<u32>,
    /// Number of unpaid holds after which a user can't hold any more places.
    #[schema(minimum = 1)]
    max_lapsed_holds: Option<u32>,
    /// Refuses holds that leave a single seat between others, where that can be avoided.
    #[serde(default)]
    no_single_seats: bool,
    /// Refuses guests. The desk still sells to anybody.
    #[serde(default)]
    accounts_only: bool,
    /// Refuses guests, and users who have not confirmed their email address. It also applies to the waiting room and the
    /// waitlist.
    #[serde(default)]
    verified_only: bool,
}

impl LimitsView {
    const fn of(limits: Limits, rules: BuyerRules) -> Self {
        Self {
            max_places_per_order: optional_limit(limits.places_per_order_max),
            max_held_places: optional_limit(limits.held_places_max),
            max_lapsed_holds: optional_limit(limits.lapsed_holds_max),
            no_single_seats: limits.no_single_seats,
            accounts_only: rules.accounts_only,
            verified_only: rules.verified_only,
        }
    }
}

/// Set the limits of an event.
///
/// Replaces all limits, so an omitted limit is removed. Existing holds are not affected.
#[utoipa::path(put, path = "/events/{eventId}/limits", tag = "terms", request_body = LimitsView,
    responses((status = 200, description = "The limits", body = LimitsView),
        (status = 409, description = "event-state-conflict")))]
pub(crate) async fn set_limits(
    call: Call,
    managed: ManagedEvent,
    body: Json<LimitsView>,
) -> Result<Response, Problem> {
    let new = body.value;
    let limits = Limits {
        places_per_order_max: parse_limit("maxPlacesPerOrder", new.max_places_per_order)?,
        held_places_max: parse_limit("maxHeldPlaces", new.max_held_places)?,
        lapsed_holds_max: parse_limit("maxLapsedHolds", new.max_lapsed_holds)?,
        no_single_seats: new.no_single_seats,
    };
    let rules = BuyerRules { accounts_only: new.accounts_only, verified_only: new.verified_only };
    let at = allocation::set_limits(&call, &managed.event, limits, rules).await?;
    Ok(reply::json_at(StatusCode::OK, at, &LimitsView::of(limits, rules)))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewFees {
    #[schema(min_items = 0, max_items = 32)]
    fees: Vec<NewFee>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = EventFees)]
pub(crate) struct FeesView {
    fees: Vec<FeeView>,
}

/// Set the fees of an event.
///
/// Replaces all fees for new bookings. Existing bookings keep their fees. A fee that a tax refers to can't be removed.
#[utoipa::path(put, path = "/events/{eventId}/fees", tag = "terms", request_body = NewFees,
    responses((status = 200, description = "The fees", body = FeesView),
        (status = 409, description = "event-state-conflict, terms-full")))]
pub(crate) async fn set_fees(
    call: Call,
    managed: ManagedEvent,
    body: Json<NewFees>,
) -> Result<Response, Problem> {
    let Answered { value: (fees, waived), at } =
        pricing::set_fees(&call, &managed, &body.value.fees).await?;
    let view = FeesView { fees: FeeView::list(&fees, &waived, &managed) };
    Ok(reply::json_at(StatusCode::OK, at, &view))
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = AccessCode)]
struct CodeView {
    code: String,
    channel: String,
    /// Maximum number of bookings that can use the code. Without a value, there is no limit.
    max_uses: Option<u32>,
    /// Number of bookings that use the code.
    uses: u32,
    revoked: bool,
}

impl CodeView {
    fn of(it: AccessCode) -> Self {
        let AccessCode { code, channel, uses_max, uses, revoked } = it;
        Self { code, channel, max_uses: optional_limit(uses_max), uses, revoked }
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = EventTerms)]
pub(crate) struct TermsView {
    event_id: String,
    limits: LimitsView,
    fees: Vec<FeeView>,
    taxes: Vec<TaxView>,
    ticket_types: Vec<TicketTypeView>,
    capacities: Vec<CapacityView>,
    /// Refund policy of new bookings. Missing if nothing can be returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    refund_policy: Option<RefundPolicyView>,
    promotions: Vec<PromotionView>,
    channels: Vec<ChannelView>,
    /// One page of access codes.
    codes: Vec<CodeView>,
    /// Send this value as `cursor` to get the next page of codes. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// Get the terms of sale of an event.
///
/// Limits, fees, taxes, ticket types, capacities, refund policy, promotions and channels. Access codes come in pages.
/// The other lists are whole on the first page, and empty on later ones.
#[utoipa::path(get, path = "/events/{eventId}/terms", tag = "terms",
    params(("limit" = Option<u32>, Query, minimum = 1, maximum = 1000, description = "How many access codes a page has; 100 by default"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page")),
    responses((status = 200, description = "The terms", body = TermsView)))]
pub(crate) async fn get(
    Call { app, .. }: Call,
    managed: ManagedEvent,
    query: Query,
) -> Result<Response, Problem> {
    let limit = query.limit(CODES_DEFAULT, CODES_MAX)?;
    let after: u32 = query.cursor()?.unwrap_or(0);
    let (found, buyer_rules) = reading::all(&app, managed.event.id, after, limit).await?;
    let taxes = TaxView::list(Taxes::of(&found.value), &managed);
    let terms = found.value;
    let currency = &managed.event.spec.currency;
    let promotions = terms.promotions.iter();
    let channels = terms.channels.iter();
    let next = u32::try_from(terms.codes.len()).unwrap_or(u32::MAX).saturating_add(after);
    let mut view = TermsView {
        event_id: managed.event.id.to_string(),
        limits: LimitsView::of(terms.limits, buyer_rules),
        fees: FeeView::list(&terms.fees, &terms.price_rules.waived_fees, &managed),
        taxes,
        ticket_types: TicketTypeView::list_of_terms(&terms, &managed),
        capacities: CapacityView::list_of_terms(&terms, &managed.event.spec.time_zone),
        refund_policy: terms.refund_policy.map(|policy| RefundPolicyView::of(policy, currency)),
        promotions: promotions
            .map(|(promotion, uses)| PromotionView::of(promotion, Some(*uses), &managed))
            .collect(),
        channels: channels
            .map(|(channel, places, allocated)| {
                ChannelView::of(channel, &managed).with_usage(*places, allocated, &managed)
            })
            .collect(),
        codes: terms.codes.into_iter().map(CodeView::of).collect(),
        next_cursor: terms.more_codes.then(|| next.to_string()),
    };

    // A caller that joins the pages of any of these lists must get each item once.
    if after > 0 {
        view.fees.clear();
        view.taxes.clear();
        view.ticket_types.clear();
        view.capacities.clear();
        view.promotions.clear();
        view.channels.clear();
    }
    Ok(reply::json_at(StatusCode::OK, found.at, &view))
}
