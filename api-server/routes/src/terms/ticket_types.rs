//! Ticket types, such as adult, child and carer, and an event's public price list.

use std::collections::BTreeMap;

use api_app::access::find;
use api_app::access::max_age::MaxAge;
use api_app::app::Call;
use api_app::app::sellable::{self, Categories};
use api_app::events::details;
use api_app::events::managed::ManagedEvent;
use api_app::events::prices::PriceList;
use api_app::events::taxes::Taxes;
use api_app::fields::{NAME_BYTES_MAX, check_length, check_name, check_text, parse_list};
use api_app::identity::caller::Caller;
use api_app::layout::Layout;
use api_app::terms::allocation::parse_limit;
use api_app::terms::{pricing, reading};
use api_base::events::PriceRange;
use api_base::money::{Amount, Decimal};
use api_base::problem::Problem;
use api_base::time;
use api_http::{Json, Path, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::terms::{EventTerms, TicketType, TypePrice};
use rowlock_proto::currency::cash_step;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::terms::taxes::TaxView;
use crate::views::terms::{FeeView, optional_limit};

endpoints! {
    prices: Viewer, AnyKey, NoBody, Safe, session: Cached;
    set: TermsManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
}

/// Maximum ticket types per event, and bytes of a name; the core has the same limits.
const TYPES_MAX: usize = 32;
const TYPE_BYTES_MAX: usize = 64;

/// A ticket type. Its price is either a `percent` of the category's price, or is listed in `prices`.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct NewTicketType {
    #[schema(min_length = 1, max_length = 64)]
    name: String,
    /// Text that tells buyers who is eligible for this ticket type.
    #[schema(max_length = 255)]
    condition: Option<String>,
    /// Price as a percentage of the category's price. It is 100 if neither this nor `prices` is given.
    #[schema(value_type = Option<f64>, minimum = 0, maximum = 100)]
    percent: Option<Decimal>,
    /// A price for each category of the seating plan that has places.
    #[schema(value_type = Option<BTreeMap<String, f64>>)]
    prices: Option<BTreeMap<String, Decimal>>,
    /// Maximum number of tickets of this type in one booking. If omitted, there is no limit.
    #[schema(minimum = 1)]
    max_per_booking: Option<u32>,
    /// True if the type is for companions of wheelchair users. A booking can have one such ticket for each of its
    /// wheelchair places.
    #[serde(default)]
    companion: bool,
}

impl NewTicketType {
    fn validate(&self, field: &str, managed: &ManagedEvent) -> Result<TicketType, Problem> {
        let named = |name: &str| format!("{field}.{name}");
        check_text(&named("name"), &self.name, TYPE_BYTES_MAX)?;
        check_name(&named("name"), &self.name)?;
        let condition = self.condition.clone().unwrap_or_default();
        check_length(&named("condition"), &condition, NAME_BYTES_MAX)?;
        let price = match (&self.percent, &self.prices) {
            (None, None) => TypePrice::Share(10_000),
            (Some(part), None) => {
                let part = part.percent();
                TypePrice::Share(part.map_err(|it| Problem::field(&named("percent"), it))?)
            }
            (None, Some(prices)) => {
                let currency = &managed.event.spec.currency;
                TypePrice::Fixed(details::parse_prices(prices, &managed.layout, currency)?)
            }
            (Some(_), Some(_)) => {
                return Err(Problem::field(field, "can have percent or prices, not both"));
            }
        };
        Ok(TicketType {
            name: self.name.clone(),
            condition,
            price,
            per_booking_max: parse_limit(&named("maxPerBooking"), self.max_per_booking)?,
            companion: self.companion,
        })
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewTicketTypes {
    /// The ticket types, in the order in which buyers see them. The first is the default for places that name no type.
    #[schema(min_items = 0, max_items = 32)]
    ticket_types: Vec<NewTicketType>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = TicketType)]
pub(crate) struct TicketTypeView {
    name: String,
    /// Text that tells buyers who is eligible for this ticket type.
    #[serde(skip_serializing_if = "Option::is_none")]
    condition: Option<String>,
    /// Price as a percentage of the category's price. Missing if the type has fixed prices.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    percent: Option<Amount>,
    /// Price of a place in each category.
    #[schema(value_type = BTreeMap<String, f64>)]
    prices: BTreeMap<String, Amount>,
    /// `prices` with all fees and added taxes. Only in `GET /events/{eventId}/prices`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, f64>>)]
    full_prices: Option<BTreeMap<String, Amount>>,
    max_per_booking: Option<u32>,
    /// True if the type is for companions of wheelchair users. A booking can have one such ticket for each of its
    /// wheelchair places.
    companion: bool,
    /// Tickets of this type that are left. Missing if it counts towards no capacity.
    #[serde(skip_serializing_if = "Option::is_none")]
    available: Option<u32>,
    /// The days on which the ticket is valid, for one entry each. Missing if it is valid for one entry on any day.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    dates: Vec<String>,
}

impl TicketTypeView {
    pub(crate) fn list_of_terms(terms: &EventTerms, managed: &ManagedEvent) -> Vec<Self> {
        let zone = &managed.event.spec.time_zone;
        let view = |(it, prices): &(TicketType, Vec<u64>)| {
            let days = terms.days_of(&it.name).into_iter();
            Self {
                available: terms.tickets_left(&it.name),
                dates: days.map(|day| time::day(day.from_ms, zone)).collect(),
                ..Self::of(it, prices, managed)
            }
        };
        terms.ticket_types.iter().map(view).collect()
    }

    fn of(it: &TicketType, prices: &[u64], managed: &ManagedEvent) -> Self {
        let percent = match &it.price {
            TypePrice::Share(part) => Some(Amount::percent(*part)),
            TypePrice::Fixed(_) => None,
        };
        Self {
            name: it.name.clone(),
            condition: Some(it.condition.clone()).filter(|it| !it.is_empty()),
            percent,
            prices: prices_by_category(
                prices,
                &managed.layout.categories_with_places(),
                &managed.layout,
                &managed.event.spec.currency,
            ),
            full_prices: None,
            max_per_booking: optional_limit(it.per_booking_max),
            companion: it.companion,
            available: None,
            dates: Vec::new(),
        }
    }
}

/// Returns the prices of the `used` categories by their names.
fn prices_by_category(
    prices: &[u64],
    used: &Categories,
    layout: &Layout,
    currency: &str,
) -> BTreeMap<String, Amount> {
    let all = (0_u8..).zip(layout.map.categories.iter().zip(prices));
    let used = all.filter(|(number, _)| used.contains(number));
    used.map(|(_, (it, &price))| (it.name.clone(), Amount::new(price, currency))).collect()
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = TicketTypes)]
pub(crate) struct TicketTypesView {
    ticket_types: Vec<TicketTypeView>,
}

/// Set the ticket types of an event.
///
/// Typical types are adult, child and carer. The request replaces all types for new bookings. Existing bookings keep
/// their types and prices. An empty list removes all types. A date of a season must keep the season's concessions.
#[utoipa::path(put, path = "/events/{eventId}/ticket-types", tag = "terms", request_body = NewTicketTypes,
    responses((status = 200, description = "The ticket types", body = TicketTypesView),
        (status = 409, description = "event-state-conflict, season-indivisible, terms-full; for a season's date upgrade-not-finalized")))]
pub(crate) async fn set(
    call: Call,
    managed: ManagedEvent,
    body: Json<NewTicketTypes>,
) -> Result<Response, Problem> {
    let read = |field: &str, new: &NewTicketType| new.validate(field, &managed);
    let types = parse_list("ticketTypes", &body.value.ticket_types, TYPES_MAX, read)?;
    let found = pricing::set_ticket_types(&call, managed.event.id, types).await?;
    let ticket_types = TicketTypeView::list_of_terms(&found.value, &managed);
    Ok(reply::json_at(StatusCode::OK, found.at, &TicketTypesView { ticket_types }))
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = EventPrices)]
struct PricesView {
    event_id: String,
    currency: String,
    /// Price of a place in each category.
    #[schema(value_type = BTreeMap<String, f64>)]
    prices: BTreeMap<String, Amount>,
    /// The price to show to buyers, for each category with a place that can be sold: the total of an order of one ticket
    /// of the first type that is left, with all fees and added taxes. `GET /events/{eventId}/quote` has the total of
    /// several tickets.
    #[schema(value_type = BTreeMap<String, f64>)]
    full_prices: BTreeMap<String, Amount>,
    /// The lowest and the highest of `fullPrices`.
    full_price_range: PriceRange,
    /// Ticket types of the event, or an empty list if it has none. The first is the default for places that name no
    /// type. Types whose last day is over are left out.
    ticket_types: Vec<TicketTypeView>,
    /// Fees that are charged on top of the prices.
    fees: Vec<FeeView>,
    /// The tax rates. If several match a place or a fee, the first one applies, and so do those that are `additional`.
    taxes: Vec<TaxView>,
    /// A total that is paid in cash may be rounded half up to a multiple of this. Missing if coins can pay any amount.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    cash_step: Option<Amount>,
}

/// Get the prices of an event.
///
/// Lists the prices by category and ticket type, with the fees and taxes. Show buyers `fullPrices`, which include both.
#[utoipa::path(get, path = "/events/{eventId}/prices", tag = "events",
    responses((status = 200, description = "What a new booking pays", body = PricesView)))]
pub(crate) async fn prices(
    Call { app, caller, .. }: Call<Option<Caller>>,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let id = find::event_id(&id)?;
    let reads = MaxAge::default_for(caller.is_some()).reads(&app, id);
    let (managed, found) = reading::on_sale(&reads, caller.as_ref()).await?;
    let taxes = TaxView::list(Taxes::of(&found.value), &managed);
    let terms = found.value;
    let spec = &managed.event.spec;
    let cash_step = cash_step(spec.currency.as_bytes(), &spec.time_zone);
    let list = PriceList::of(&managed.event, &terms);
    let sellable = sellable::categories(&app, &managed.event).await;
    let full_prices = |name: &str| {
        let all: Vec<u64> = (0..spec.prices.len()).map(|at| list.full_of(at, name)).collect();
        prices_by_category(&all, &sellable, &managed.layout, &spec.currency)
    };
    let mut ticket_types = TicketTypeView::list_of_terms(&terms, &managed);
    for it in &mut ticket_types {
        it.full_prices = Some(full_prices(&it.name));
    }
    let range = list.range(&sellable).unwrap_or_default();
    let view = PricesView {
        event_id: managed.event.id.to_string(),
        currency: spec.currency.clone(),
        prices: prices_by_category(
            &spec.prices,
            &managed.layout.categories_with_places(),
            &managed.layout,
            &spec.currency,
        ),
        full_prices: full_prices(""),
        full_price_range: PriceRange::between(range, &spec.currency),
        ticket_types,
        fees: FeeView::list(&terms.fees, &terms.price_rules.waived_fees, &managed),
        taxes,
        cash_step: (cash_step > 1).then(|| Amount::new(cash_step, &spec.currency)),
    };
    Ok(reads.with_age_header(reply::json_at(StatusCode::OK, found.at, &view)))
}
