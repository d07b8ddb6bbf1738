//! Creating, changing and reading an event.

use std::collections::BTreeMap;
use std::sync::Arc;

use api_base::money::{self, Amount, Decimal};
use api_base::problem::Problem;
use rowlock_client::Answered;
use rowlock_client::types::{Event, EventId, EventSpec, EventState, OrganisationId, Venue};
use rowlock_proto::ErrorCode;
use rowlock_proto::seat_map::Category;
use serde::Deserialize;
use serde_json::json;
use utoipa::ToSchema;

use super::clashes::{Clash, HallTime};
use super::code_dates::MovedEnd;
use super::drafts::Draft;
use super::edit::Edit;
use super::minimum_grace::GRACE_SECONDS_MAX;
use crate::access::max_age::Reads;
use crate::access::sold_by::{self, SoldBy};
use crate::access::{self, Permission, find};
use crate::app::attributes::OPTIONAL_TIME_MAX;
use crate::app::{App, Call, Unchecked};
use crate::delivery::email_queue::Backlog;
use crate::fields::{self, check_length, parse_time};
use crate::identity::caller::Caller;
use crate::layout::Layout;

const DESCRIPTION_BYTES_MAX: usize = 16_384;
const URL_BYTES_MAX: usize = 1_024;
pub const HOLD_SECONDS: u64 = 600;
const HOLD_SECONDS_MAX: u64 = 2 * 60 * 60;
/// Highest price of a seat, in minor units.
const PRICE_MAX: u64 = 100_000_000_000;

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct NewEvent {
    #[schema(min_length = 1, max_length = 255)]
    name: String,
    #[schema(max_length = 16384)]
    description: String,
    #[schema(min_length = 1, max_length = 255)]
    category: String,
    venue_id: String,
    /// When the event begins.
    date: String,
    /// When the sale opens. It must be before `date`.
    sale_start_date: String,
    /// An ISO 4217 code.
    #[schema(min_length = 3, max_length = 3)]
    currency: String,
    /// A price for each category of the seating plan that has places. With `pricesMinor` it can be empty or absent.
    #[schema(value_type = BTreeMap<String, f64>)]
    prices: Option<BTreeMap<String, Decimal>>,
    /// Prices by category of the seating plan, in minor units such as cents.
    #[schema(nullable = false)]
    prices_minor: Option<BTreeMap<String, u64>>,
    #[schema(max_length = 1024)]
    image_url: Option<String>,
    /// Seconds for which places are held. 600 by default.
    #[schema(minimum = 1, maximum = 7200)]
    hold_seconds: Option<u64>,
    /// Maximum number of places that one user can have. If omitted, there is no limit.
    max_seats_per_user: Option<u32>,
    /// The organisation that owns the event. It can't be changed later. The caller must be an owner or manager of that
    /// organisation.
    pub organisation_id: Option<String>,
    sold_by: Option<SoldBy>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EventChange {
    #[schema(min_length = 1, max_length = 255)]
    name: Option<String>,
    #[schema(max_length = 16384)]
    description: Option<String>,
    #[schema(min_length = 1, max_length = 255)]
    category: Option<String>,
    date: Option<String>,
    sale_start_date: Option<String>,
    #[schema(value_type = Option<BTreeMap<String, f64>>)]
    prices: Option<BTreeMap<String, Decimal>>,
    /// An empty string removes the image.
    #[schema(max_length = 1024)]
    image_url: Option<String>,
    #[schema(minimum = 1, maximum = 7200)]
    hold_seconds: Option<u64>,
    /// 0 removes the limit.
    max_seats_per_user: Option<u32>,
    sold_by: Option<SoldBy>,
}

fn parse_hold_seconds(seconds: u64) -> Result<u64, Problem> {
    if (1..=HOLD_SECONDS_MAX).contains(&seconds) {
        Ok(seconds * 1_000)
    } else {
        Err(Problem::field("holdSeconds", format!("must be 1 to {HOLD_SECONDS_MAX}")))
    }
}

fn check_url(url: &str) -> Result<(), Problem> {
    let web = url.starts_with("https://") || url.starts_with("http://");
    if url.is_empty() || (web && url.len() <= URL_BYTES_MAX) {
        Ok(())
    } else {
        Err(Problem::field("imageUrl", "must be an http or https URL of at most 1024 bytes"))
    }
}

pub fn check_currency(currency: &str) -> Result<(), Problem> {
    if money::decimal_places(currency).is_none() {
        return Err(Problem::field("currency", "must be an ISO 4217 currency code such as EUR"));
    }
    Ok(())
}

/// Refuses an event of `organisation` at a venue that belongs to another.
pub fn check_venue_owner(
    venue: &Venue,
    organisation: Option<OrganisationId>,
) -> Result<(), Problem> {
    if venue.organisation.is_some() && venue.organisation != organisation {
        let detail = "this venue belongs to an organisation; set organisationId to it, or choose another venue";
        return Err(Problem::new(ErrorCode::NotAllowed, detail).with("field", json!("venueId")));
    }
    Ok(())
}

/// Returns one price for each category of the seat map, in the map's order. A category without
/// places needs no price in the request: it gets the lowest of the other prices, so that it doesn't
/// change the event's price range.
pub fn parse_prices(
    given: &BTreeMap<String, Decimal>,
    layout: &Layout,
    currency: &str,
) -> Result<Vec<u64>, Problem> {
    parse_prices_in("prices", given, layout, currency)
}

pub(crate) fn parse_prices_in(
    field: &str,
    given: &BTreeMap<String, Decimal>,
    layout: &Layout,
    currency: &str,
) -> Result<Vec<u64>, Problem> {
    let categories = &layout.map.categories;
    if let Some(name) = given.keys().find(|name| categories.iter().all(|c| c.name != **name)) {
        let known: Vec<_> = categories.iter().map(|category| category.name.as_str()).collect();
        let detail = format!("{field}: the seating plan has no category {name:?}");
        return Err(Problem::invalid(detail)
            .with("field", json!(field))
            .with("categories", json!(known)));
    }
    let price = |category: &Category, has_places: bool| {
        let field = format!("{field}.{}", category.name);
        let minor = match given.get(&category.name) {
            Some(price) => price.minor(currency).map_err(|error| Problem::field(&field, error))?,
            None if has_places => return Err(Problem::field(&field, "is missing")),
            None => 0,
        };
        if minor > PRICE_MAX {
            return Err(Problem::field(&field, "exceeds the maximum price"));
        }
        Ok(has_places.then_some(minor))
    };
    let used = layout.categories_with_places();
    let prices = (0_u8..).zip(categories).map(|(no, it)| price(it, used.contains(&no)));
    let prices = prices.collect::<Result<Vec<_>, _>>()?;
    let lowest = prices.iter().flatten().min().copied().unwrap_or(0);
    Ok(prices.into_iter().map(|price| price.unwrap_or(lowest)).collect())
}

/// Returns the prices of a new event as decimals, in whichever field they came.
pub(super) fn given_prices(new: &NewEvent) -> Result<BTreeMap<String, Decimal>, Problem> {
    let decimal = |minor| Decimal::from_text(&money::decimal(minor, &new.currency));
    match (&new.prices, &new.prices_minor) {
        (Some(prices), Some(_)) if !prices.is_empty() => {
            Err(Problem::field("pricesMinor", "can't be combined with prices; send one of them"))
        }
        (_, Some(minor)) => {
            Ok(minor.iter().map(|(name, &it)| (name.clone(), decimal(it))).collect())
        }
        (Some(prices), None) => Ok(prices.clone()),
        (None, None) => Err(Problem::malformed("missing field `prices` or `pricesMinor`")),
    }
}

/// Returns the price of each category by its name.
pub fn named_prices(spec: &EventSpec, layout: &Layout) -> BTreeMap<String, Amount> {
    let prices = layout.map.categories.iter().zip(&spec.prices);
    prices.map(|(it, &minor)| (it.name.clone(), Amount::new(minor, &spec.currency))).collect()
}

/// Checks a new event and the caller's right to create it. Returns the event with its venue's seat map.
pub async fn check_draft(
    app: &App,
    caller: &Caller,
    new: NewEvent,
) -> Result<(EventSpec, Arc<Layout>), Problem> {
    let prices = given_prices(&new)?;
    let organisation = access::authorise_owner(app, caller, new.organisation_id.as_deref()).await?;
    fields::check_name("name", &new.name)?;
    fields::check_name("category", &new.category)?;
    check_length("description", &new.description, DESCRIPTION_BYTES_MAX)?;
    check_url(new.image_url.as_deref().unwrap_or(""))?;
    check_currency(&new.currency)?;
    let date_ms = parse_time("date", &new.date)?;
    let sale_start_ms = parse_time("saleStartDate", &new.sale_start_date)?;
    if sale_start_ms >= date_ms {
        return Err(Problem::field("saleStartDate", "must be before the event's date"));
    }
    let hold_ttl_ms = parse_hold_seconds(new.hold_seconds.unwrap_or(HOLD_SECONDS))?;
    let venue = find::venue(app, &new.venue_id).await?.value;
    check_venue_owner(&venue.venue, organisation)?;
    let layout = app.layout(venue.id.slot(), venue.venue.map).await?;
    let field = if new.prices_minor.is_some() { "pricesMinor" } else { "prices" };
    let prices = parse_prices_in(field, &prices, &layout, &new.currency)?;
    let spec = EventSpec {
        name: new.name,
        description: new.description,
        category: new.category,
        venue: venue.id,
        venue_name: venue.venue.name,
        city: venue.venue.city,
        country: venue.venue.country,
        date_ms,
        sale_start_ms,
        currency: new.currency,
        prices,
        image_url: new.image_url.unwrap_or_default(),
        hold_ttl_ms,
        max_seats_per_user: new.max_seats_per_user.unwrap_or(0),
        map: venue.venue.map,
        position_e6: venue.venue.position_e6,
        time_zone: venue.venue.time_zone,
        organisation,
    };
    Ok((spec, layout))
}

/// Creates a draft, if the caller manages the organisation that it names.
pub async fn create(
    call: &Call<Unchecked>,
    fingerprint: &[u8; 32],
    new: NewEvent,
) -> Result<EventId, Problem> {
    let call = &call.to_check();
    let draft = draft_of(call, fingerprint, new).await?;
    let id = draft.id();
    Box::pin(draft.create(call)).await?;
    Ok(id)
}

/// Checks a new event. Its id is derived from the request, so a retry creates the same event. `body` is the fingerprint
/// of the request's body.
pub(crate) async fn draft_of(
    call: &Call,
    body: &[u8; 32],
    new: NewEvent,
) -> Result<Draft, Problem> {
    let Call { app, caller, request } = call;
    let seller = new.sold_by;
    let (spec, _) = check_draft(app, caller, new).await?;
    Ok(Draft::new(EventId(request.id()), request.with_body(body).key(), spec, seller))
}

pub async fn update(
    call: &Call,
    event: &Event,
    change: EventChange,
) -> Result<Vec<MovedEnd>, Problem> {
    let app = &call.app;
    if let Some(name) = &change.name {
        fields::check_name("name", name)?;
    }
    if let Some(category) = &change.category {
        fields::check_name("category", category)?;
    }
    let description = change.description.as_deref().unwrap_or("");
    check_length("description", description, DESCRIPTION_BYTES_MAX)?;
    check_url(change.image_url.as_deref().unwrap_or(""))?;
    let date_ms = change.date.as_deref().map(|text| parse_time("date", text)).transpose()?;
    let sale_start_ms = change
        .sale_start_date
        .as_deref()
        .map(|text| parse_time("saleStartDate", text))
        .transpose()?;
    if sale_start_ms.unwrap_or(event.spec.sale_start_ms) >= date_ms.unwrap_or(event.spec.date_ms) {
        return Err(Problem::field("saleStartDate", "must be before the event's date"));
    }
    let prices = match &change.prices {
        None => Vec::new(),
        Some(given) => {
            let layout = app.layout_of(event).await?;
            parse_prices(given, &layout, &event.spec.currency)?
        }
    };

    let edit = Edit {
        event: event.id.0,
        organisation: event.spec.organisation.map(|id| id.0),
        name: change.name,
        description: change.description,
        category: change.category,
        date_ms,
        sale_start_ms,
        prices,
        image_url: change.image_url,
        hold_ttl_ms: change.hold_seconds.map(parse_hold_seconds).transpose()?,
        max_seats_per_user: change.max_seats_per_user,
        sold_by: change.sold_by,
    };
    Box::pin(edit.make(call, event)).await
}

/// An event with what only its managers see.
#[derive(Debug)]
pub struct ManagerDetails {
    pub event: Event,
    pub prices: BTreeMap<String, Amount>,
    pub sold_by: SoldBy,
    /// `None` in a stale answer.
    pub grace_seconds_max: Option<u64>,
    /// This and `emails` are empty in a stale answer.
    pub clashes: Vec<Clash>,
    pub emails: Backlog,
}

async fn for_manager(
    app: &App,
    found: Answered<Event>,
    is_current: bool,
) -> Result<Answered<ManagerDetails>, Problem> {
    let event = &found.value;
    let prices = named_prices(&event.spec, &*app.layout_of(event).await?);
    let grace_seconds_max = is_current.then_some(GRACE_SECONDS_MAX);
    let sold_by = sold_by::shown(app, event.id).await;
    let clashes = match HallTime::of(event).filter(|_| is_current) {
        Some(time) => Box::pin(time.clashes(app, &[])).await,
        None => Vec::new(),
    };
    let mut emails = Backlog::default();
    if is_current {
        let read = Box::pin(Backlog::read(&app.inventory, event));
        emails = tokio::time::timeout(OPTIONAL_TIME_MAX, read).await.unwrap_or_default();
    }
    Ok(found.map(|event| ManagerDetails {
        event,
        prices,
        sold_by,
        grace_seconds_max,
        clashes,
        emails,
    }))
}

/// Reads the details of an event that the caller can see, if the caller also manages it.
pub async fn read_if_managed(
    reads: &Reads<'_>,
    caller: Option<&Caller>,
    event: &Event,
) -> Result<Option<Answered<ManagerDetails>>, Problem> {
    let Some(caller) = caller else { return Ok(None) };
    let id = event.id;
    // Only managers can see a draft, so the caller who found one is a manager.
    if event.state != EventState::Draft
        && !access::is_allowed_best_effort(reads.app, caller, Permission::Manage, id).await
    {
        return Ok(None);
    }
    let found = reads.find(|client| async move { client.event(id).await }).await?;
    for_manager(reads.app, found, reads.are_current()).await.map(Some)
}

/// Reads an event after a change, and shows the change in this server's cache and search at once.
pub async fn reload(app: &App, id: EventId) -> Result<Answered<ManagerDetails>, Problem> {
    let found = app.inventory.event(id).await?;
    let event = &found.value;
    app.events.refresh(event);
    app.put_into_index(event.clone(), found.at.revision).await?;
    for_manager(app, found, true).await
}
