//! Lists of subscribers, from a season or from a table. They name places by their labels, which outlast a change of plan.

use api_base::problem::Problem;
use api_domain::movements::standing_chargebacks;
use api_domain::owner::{Contact, Owner, StoredOrder};
use api_domain::places::{PlaceKind, places as booked_places};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::Error;
use rowlock_client::plan::orders::{Order, subscribers};
use rowlock_client::plan::table::{Mapping, likely_headers};
use rowlock_client::types::{BookingState, Event, EventState};
use rowlock_types::ledger::RefundKind;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::holds::{SeasonTicket, places};
use super::stock::is_common;
use super::{Season, concessions};
use crate::access::booking_pages::read_orders;
use crate::access::find::optional;
use crate::app::App;
use crate::layout::{Layout, SeatLabel};

pub(crate) const PAGE_BOOKINGS: u32 = 500;
const CONCURRENT_READS_MAX: usize = 16;

#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Subscriber {
    /// Tells apart the season tickets of one person. In a season's list, it is a booking's reference.
    pub reference: String,
    pub name: String,
    /// Without one, a renewal can only be paid at the desk.
    pub email: String,
    pub phone: String,
    pub address: String,
    #[schema(max_items = 100)]
    pub places: Vec<SubscribedPlace>,
}

/// A seat, or one place in the standing area that `section` names.
#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct SubscribedPlace {
    pub section: String,
    pub row: String,
    pub seat_number: String,
    /// One of the season's concessions; omitted for the full price.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub ticket_type: String,
}

impl SubscribedPlace {
    fn of(layout: &Layout, place: PlaceKind) -> Self {
        let SeatLabel { section, row, seat_number, .. } = SeatLabel::of_place(layout, place);
        Self { section, row, seat_number, ticket_type: String::new() }
    }
}

#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct SubscriberList {
    subscribers: Vec<Subscriber>,
    /// Send it as `cursor` for the next page. A page may be empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
    /// Lines of a table that can't be read. Their subscribers are left out.
    problems: Vec<String>,
    /// Remarks on a table that leave no valid subscriber out.
    notes: Vec<String>,
    /// The notes that may mean wrong subscribers or seats. Show them before you offer renewals.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    warnings: Vec<String>,
    /// The columns of a table that were read, as `email=Contact`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    columns: Vec<String>,
    /// Headers of the table's other columns.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    unused_columns: Vec<String>,
}

fn is_refunded(order: &StoredOrder, place: u32) -> bool {
    let is_given_up =
        |kind| matches!(kind, RefundKind::Places | RefundKind::Rejection | RefundKind::Restored);
    order.ledger.refund_details.iter().any(|it| is_given_up(it.kind) && it.places.contains(&place))
}

/// A refund or an exchange counts only if the last two dates have it: on one date it is a courtesy.
async fn subscribed_places(app: &App, last: &StoredOrder) -> Result<Vec<PlaceKind>, Error> {
    let current = |order: &StoredOrder| Vec::from_iter(booked_places(order).map(|it| it.kind));
    let mut bought = Vec::from_iter((0..).zip(last.ledger.season.iter().flat_map(|it| places(it))));
    let is_exchanged = booked_places(last).any(|it| !bought.contains(&(it.number, it.kind)));
    if (is_exchanged || bought.iter().any(|it| is_refunded(last, it.0)))
        && let Some(ticket) = Box::pin(SeasonTicket::read(app, last)).await?
    {
        let before = ticket
            .dates
            .iter()
            .rfind(|it| it.0.id != last.id && it.1.state != EventState::Cancelled);
        let (now, earlier) = (current(last), before.map(|it| current(&it.0)).unwrap_or_default());
        if is_exchanged && now.len() == earlier.len() && now.iter().all(|it| earlier.contains(it)) {
            return Ok(now);
        }
        bought.retain(|it| {
            !is_refunded(last, it.0) || before.is_some_and(|date| !is_refunded(&date.0, it.0))
        });
    }
    Ok(bought.into_iter().map(|it| it.1).collect())
}

async fn subscriber(
    app: &App,
    season: &Season,
    label: &(impl Fn(PlaceKind) -> SubscribedPlace + Sync),
    last: StoredOrder,
) -> Result<Subscriber, Error> {
    let places = subscribed_places(app, &last).await?;
    let types = concessions::of_places(season, &last, &places);
    let places = places.into_iter().zip(types);
    let places = places
        .map(|(place, ticket_type)| SubscribedPlace { ticket_type, ..label(place) })
        .collect();
    let mut buyer = last.extras.buyer.as_deref().cloned().unwrap_or_default();
    if let Contact::User(user) = Owner::of(&last).contact(&last, last.user)
        && let Some(found) = optional(app.inventory.user(user).await)?
    {
        let user = found.value.user;
        buyer.email = user.email;
        if buyer.name.is_empty() {
            format!("{} {}", user.first_name, user.last_name).trim().clone_into(&mut buyer.name);
        }
    }
    Ok(Subscriber {
        reference: last
            .ledger
            .season
            .as_ref()
            .and_then(|it| it.lead)
            .unwrap_or(last.id)
            .reference()
            .to_string(),
        name: buyer.name,
        email: buyer.email,
        phone: buyer.phone,
        address: buyer.address,
        places,
    })
}

/// Returns a page of those who have paid without a chargeback, or else of the renewals that are still open.
pub async fn page(
    app: &App,
    season: &Season,
    is_renewing: bool,
    after: u32,
) -> Result<SubscriberList, Problem> {
    // Late buyers have the last date too.
    let last = season.dates.iter().rfind(|it| it.state != EventState::Cancelled);
    let date = last.filter(|_| !is_renewing).map_or_else(|| season.next(), AsRef::as_ref);
    // Next season will have the labels of most dates, and not those of one that was rearranged.
    let sharing =
        |date: &Event| season.dates.iter().filter(|it| it.spec.map == date.spec.map).count();
    let usual = season.dates.iter().max_by_key(|it| sharing(it)).map_or(date, AsRef::as_ref);
    let (own, usual) = (app.layout_of(date).await?, app.layout_of(usual).await?);
    let label = |place| {
        SubscribedPlace::of(if is_common(season.common, place) { &usual } else { &own }, place)
    };
    let (mut orders, next) = read_orders(app, date.id, after, PAGE_BOOKINGS).await?;
    let next_cursor = next.map(|it| it.to_string());
    orders.retain(|order| {
        match order.ledger.season.as_deref().filter(|it| it.season == season.id) {
            Some(it) if is_renewing => {
                it.renewal && order.state.owns_seats() && order.state != BookingState::Confirmed
            }
            Some(_) => order.state.was_sold() && standing_chargebacks(order).next().is_none(),
            None => false,
        }
    });
    let reads = Vec::from_iter(orders.into_iter().map(|it| subscriber(app, season, &label, it)));
    let mut subscribers: Vec<Subscriber> =
        stream::iter(reads).buffered(CONCURRENT_READS_MAX).try_collect().await?;
    subscribers.retain(|it| !it.places.is_empty());
    Ok(SubscriberList { subscribers, next_cursor, ..SubscriberList::default() })
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SubscriberTable {
    /// CSV with a line for each seat or block of seats, 100,000 seats at most. Headers are recognised as in an import of orders.
    table: String,
    /// Columns by hand, as `email=Contact,seat=#7,paidstatus=Current`.
    columns: Option<String>,
}

pub async fn read_table(
    app: &App,
    season: &Season,
    given: SubscriberTable,
) -> Result<SubscriberList, Problem> {
    let mapping = given.columns.map(|it| Mapping::parse(&it, subscribers::FIELDS)).transpose();
    let mapping = mapping
        .map_err(|reason| Problem::field("columns", format!("is invalid: {reason}")))?
        .unwrap_or_default();
    let layout = app.layout_of(season.next()).await?;
    app.parse_import(move || {
        let read = subscribers::read(&given.table, &mapping, &layout.map);
        let list = read.map_err(|errors| {
            let headers = likely_headers(&given.table);
            let problem = Problem::invalid(errors.to_string()).with("field", "table".into());
            problem.with("headers", headers.iter().collect())
        })?;
        let subscriber =
            |Order { buyer: [name, email, phone, address], reference, tickets, .. }| {
                let kinds = tickets.iter().map(|it| {
                    if it.place.standing {
                        PlaceKind::Area(it.place.index)
                    } else {
                        PlaceKind::Seat(it.place.index)
                    }
                });
                let places = kinds.map(|it| SubscribedPlace::of(&layout, it)).collect();
                Subscriber { reference, name, email, phone, address, places }
            };
        let mut notes = list.notes;
        notes.extend(
            (list.cancelled > 0)
                .then(|| format!("Cancelled lines that are left out: {}.", list.cancelled)),
        );
        notes.extend(
            (!list.unused.is_empty())
                .then(|| format!("Columns that are not read: {}.", list.unused.join(", "))),
        );
        Ok(SubscriberList {
            subscribers: list
                .orders
                .into_iter()
                .filter(|it| !it.has_problem && !it.tickets.is_empty())
                .map(subscriber)
                .collect(),
            problems: list.problems.iter().map(ToString::to_string).collect(),
            notes,
            warnings: list.warnings,
            columns: list.columns.iter().map(|it| format!("{}={}", it.field, it.header)).collect(),
            unused_columns: list.unused,
            next_cursor: None,
        })
    })
    .await
}
