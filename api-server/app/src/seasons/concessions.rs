//! Concessions: a season's prices for ticket types of its dates, such as "Reduced".
//!
//! Each date's booking has the ticket type, so tickets, doors and reports treat it like that of a single ticket. A list of
//! types has a name for each place of a season ticket, by number. An empty name stands for the full price.
//!
//! The lead's types count. The code handles these failures:
//! - A date refuses a type, or the server crashes: the lead changes last, so it still has the old types.
//! - The dates have different types then: each opening of the season ticket, also for a payment, gives them the lead's.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_domain::places::{PlaceKind, places as booked_places};
use rowlock_client::seasons::{SeasonDate, TypedPrice};
use rowlock_client::types::{Event, EventId, RequestKey};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::values::Concession;
use rowlock_proto::ErrorCode;

use super::Season;
use super::holds::places as places_of;
use super::renewal_terms::RenewalTerms;
use crate::app::App;
use crate::events::prices::PriceList;
use crate::layout::Layout;

/// Splits a season's stored concessions into those that it sells and the names of the removed ones, which have no prices.
pub(super) fn from_stored(stored: Vec<Concession>) -> (Vec<Concession>, Vec<String>) {
    let (removed, sold): (Vec<_>, Vec<_>) = stored.into_iter().partition(|it| it.prices.is_empty());
    (sold, removed.into_iter().map(|it| it.name).collect())
}

/// Returns what a season stores once it sells only these concessions. The names of the others stay, since an order
/// doesn't say whether its ticket type was a concession or had the full price.
pub(super) fn to_stored(season: &Season, sold: &[Concession]) -> Vec<Concession> {
    let known = season.concessions.iter().map(|it| &it.name).chain(&season.removed_concessions);
    let removed = known.filter(|&name| sold.iter().all(|it| it.name != *name));
    let removed = removed.map(|name| Concession { name: name.clone(), prices: Vec::new() });
    sold.iter().cloned().chain(removed).collect()
}

/// Refuses a name that is neither empty nor one of the season's concessions.
pub(crate) fn check(season: &Season, types: &[String]) -> Result<(), Problem> {
    match types.iter().find(|name| !name.is_empty() && season.concession(name).is_none()) {
        Some(name) => Err(Problem::new(
            ErrorCode::TicketTypeUnknown,
            format!("the season has no concession {name:.64}"),
        )),
        None => Ok(()),
    }
}

/// Returns the concessions that a remaining date doesn't sell. Programs that call the cluster can remove any ticket type.
pub(crate) async fn unsold(app: &App, season: &Season) -> Result<BTreeSet<String>, Error> {
    let mut unsold = BTreeSet::new();
    if season.concessions.is_empty() {
        return Ok(unsold);
    }

    for date in Vec::from_iter(season.remaining()) {
        let offered = app.inventory.terms_summary(date.id).await?.value.ticket_types;
        for concession in &season.concessions {
            if offered.iter().all(|(it, _)| it.name != concession.name) {
                unsold.insert(concession.name.clone());
            }
        }
    }
    Ok(unsold)
}

/// Refuses a change of renewals with an [`unsold`] concession, which would stop at the date that lacks it.
pub(crate) fn check_sold(
    unsold: &BTreeSet<String>,
    is_used: impl Fn(&String) -> bool,
) -> Result<(), Problem> {
    let Some(name) = unsold.iter().find(|&name| is_used(name)) else { return Ok(()) };
    let detail = format!("a date of the season lacks the ticket type {name:?}; add it there first");
    Err(Problem::new(ErrorCode::TicketTypeUnknown, detail))
}

/// Returns the name of a date's first ticket type, by which requests ask for the full price. It is empty if there is none.
pub(crate) async fn full_price_type(app: &App, date: EventId) -> Result<String, Error> {
    let offered = app.inventory.terms_summary(date).await?.value.ticket_types;
    Ok(offered.first().map(|(it, _)| it.name.clone()).unwrap_or_default())
}

/// Empties the names of a date's first ticket type, by which requests ask for the full price.
pub async fn clear_full_price(app: &App, date: EventId, types: &mut [String]) -> Result<(), Error> {
    clear_type(&full_price_type(app, date).await?, types);
    Ok(())
}

/// Empties the `names` that equal `ticket_type`.
pub(crate) fn clear_type<'a>(ticket_type: &str, names: impl IntoIterator<Item = &'a mut String>) {
    for name in names.into_iter().filter(|name| name.as_str() == ticket_type) {
        name.clear();
    }
}

/// True if the season sells this concession, or has removed it.
fn is_known(season: &Season, name: &str) -> bool {
    season.concession(name).is_some() || season.removed_concessions.iter().any(|it| it == name)
}

/// Returns the name if it is that of a concession, or else the empty one.
fn name_of(season: &Season, ticket_type: Option<&str>) -> String {
    ticket_type.filter(|name| season.concession(name).is_some()).unwrap_or_default().to_owned()
}

/// Returns the types with which a date of a season ticket was held.
pub(crate) fn of_order(season: &Season, order: &StoredOrder) -> Vec<String> {
    let count = order.ledger.season.as_ref().map_or(0, |record| record.place_count());
    let type_of = |number: usize| order.extras.types.get(number).map(String::as_str);
    (0..count).map(|number| name_of(season, type_of(number))).collect()
}

/// Like [`of_order`], but also names the concessions that the season has removed.
pub(crate) fn as_offered(season: &Season, order: &StoredOrder) -> Vec<String> {
    let count = order.ledger.season.as_ref().map_or(0, |record| record.place_count());
    let concession_of = |number: usize| {
        order.extras.types.get(number).filter(|name| is_known(season, name)).cloned()
    };
    (0..count).map(|number| concession_of(number).unwrap_or_default()).collect()
}

/// Returns the concession of each of these places, if the season still sells it.
pub(crate) fn of_places(season: &Season, order: &StoredOrder, places: &[PlaceKind]) -> Vec<String> {
    let bought = as_bought(season, order, places);
    bought.iter().map(|name| name_of(season, Some(name.as_str()))).collect()
}

/// A place of an order, with its number and its ticket type.
type TypedPlace<'a> = (PlaceKind, (u32, &'a str));

/// Returns the concession of each of these places, which the order has or was sold with. The season may have removed it.
pub(super) fn as_bought(season: &Season, order: &StoredOrder, places: &[PlaceKind]) -> Vec<String> {
    let current = booked_places(order).map(|place| (place.kind, (place.number, place.ticket_type)));
    look_up(season, current.chain(sold_places(order)).collect(), places)
}

/// Like [`as_bought`], but ignores the types that the order has got in exchanges.
pub(super) fn as_sold(season: &Season, order: &StoredOrder, places: &[PlaceKind]) -> Vec<String> {
    look_up(season, sold_places(order), places)
}

/// Returns the places with which a date of a season ticket was sold. Each has the type of its substitute, if it had one.
fn sold_places(order: &StoredOrder) -> Vec<TypedPlace<'_>> {
    let sold = Vec::from_iter(order.ledger.season.as_deref().into_iter().flat_map(places_of));
    let current =
        Vec::from_iter(booked_places(order).map(|place| (place.number, place.ticket_type)));
    let former = order.ledger.former_places.iter();
    let former = Vec::from_iter(former.map(|place| (place.number, place.ticket_type.as_str())));

    let mut typed = Vec::new();
    for (number, &kind) in (0_u32..).zip(&sold) {
        let same_number = current.iter().chain(&former).find(|(other, _)| *other == number);
        typed.extend(same_number.map(|&found| (kind, found)));
    }
    typed
}

/// Returns the concession of each place, from the first of the `known` places that no other has matched.
fn look_up(season: &Season, mut known: Vec<TypedPlace<'_>>, places: &[PlaceKind]) -> Vec<String> {
    let mut type_of = |place: &PlaceKind| {
        let (_, (number, ticket_type)) = *known.iter().find(|(kind, _)| kind == place)?;
        known.retain(|(_, (other, _))| *other != number);
        Some(ticket_type)
    };
    let is_concession = |name: &&str| is_known(season, name);
    let concession_of =
        |place: &PlaceKind| type_of(place).filter(is_concession).unwrap_or_default().to_owned();
    places.iter().map(concession_of).collect()
}

/// Gives the concessions of the `old` places that are given up to new `places` without a type. If fewer are added than
/// given up, those with the full price are the first to be replaced.
pub(crate) fn hand_on(old: Vec<(PlaceKind, String)>, places: &[PlaceKind], types: &mut [String]) {
    let are_chosen = Vec::from_iter(types.iter().map(|name| !name.is_empty()));
    hand_on_unless_chosen(old, places, types, &are_chosen);
}

/// Like [`hand_on`], but a place whose type was chosen keeps it, even if that is the full price.
pub(crate) fn hand_on_unless_chosen(
    mut old: Vec<(PlaceKind, String)>,
    places: &[PlaceKind],
    types: &mut [String],
    are_chosen: &[bool],
) {
    let (mut chosen, mut untyped) = (Vec::new(), Vec::new());
    for ((place, name), &is_chosen) in places.iter().zip(types).zip(are_chosen) {
        if let Some(index) = old.iter().position(|(kind, _)| kind == place) {
            // A place that stays may have taken over the concession of one that is given up.
            let (_, old_name) = old.remove(index);
            if !name.is_empty() && *name != old_name {
                chosen.push(name);
            }
        } else if is_chosen {
            chosen.push(name);
        } else {
            untyped.push(name);
        }
    }

    let mut freed = Vec::from_iter(old.into_iter().map(|(_, name)| name));
    freed.sort_unstable();
    for name in chosen.iter().map(|name| name.as_str()) {
        if let Some(index) = freed.iter().position(|other| other == name) {
            freed.remove(index);
        }
    }

    for (name, handed) in untyped.into_iter().zip(freed) {
        *name = handed;
    }
}

/// Divides the concessions of a subscription's `old` places among its new `places`. A place that stays keeps its own.
/// Another gets the one of its ticket, if a place that is given up had that, and otherwise one that is left.
pub(super) fn redistribute(
    mut old: Vec<(PlaceKind, String)>,
    places: &[PlaceKind],
    on_tickets: &[String],
) -> Vec<String> {
    let mut types = Vec::new();
    for place in places {
        let same_place = old.iter().position(|(kind, _)| kind == place);
        types.push(same_place.map(|index| old.remove(index).1));
    }

    for (name, on_ticket) in types.iter_mut().zip(on_tickets).filter(|(name, _)| name.is_none()) {
        let same_type = old.iter().position(|(_, freed)| freed == on_ticket);
        *name = same_type.map(|index| old.remove(index).1);
    }

    let mut left = old.into_iter().map(|(_, name)| name);
    types.into_iter().map(|name| name.or_else(|| left.next()).unwrap_or_default()).collect()
}

/// Returns each place's type with its share of one date.
pub(crate) fn priced(
    season: &Season,
    (date, layout): (&Event, &Layout),
    record: &SeasonDate,
    types: &[String],
) -> Vec<TypedPrice> {
    let priced = |(place, name): (PlaceKind, &String)| {
        let shares = season.shares_of(date, name);
        let share = layout.category_of(place).and_then(|category| shares.get(category as usize));
        TypedPrice::new(name.clone(), share.copied().unwrap_or(0))
    };
    places_of(record).zip(types).map(priced).collect()
}

/// Gives one unpaid date these types, unless it has them.
pub(super) async fn set_on_date(
    app: &App,
    season: &Season,
    (order, date): (&mut StoredOrder, &Event),
    types: &[String],
    key: RequestKey,
) -> Result<(), Problem> {
    if as_offered(season, order) == types {
        return Ok(());
    }

    let record = order.ledger.season.as_deref().ok_or_else(Problem::internal)?;
    let layout = app.layout_of(date).await?;
    let priced = priced(season, (date, &layout), record, types);
    let changed = app.inventory.set_season_types(order.id, priced, CLUSTER, key).await;
    *order = changed.map_err(|error| Problem::of_booking(error, order))?.value;
    Ok(())
}

/// Returns the ticket types that the buyer of a hold can choose from. Their prices are those of all `dates` together,
/// before added taxes. The first type has the full price.
pub async fn choices(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
    dates: &[&Event],
) -> Result<Option<PriceList>, Error> {
    let Some(first) = dates.first().filter(|_| !season.concessions.is_empty()) else {
        return Ok(None);
    };
    let renewal = Box::pin(RenewalTerms::read(app, season, lead)).await?;
    let season = &renewal.map_or_else(|| season.clone(), |terms| terms.priced_season());

    let mut terms = app.replicas.terms_summary(first.id).await?.value;
    let full = terms.ticket_types.first().map(|(it, _)| it.name.clone());
    terms
        .ticket_types
        .retain(|(it, _)| full.as_ref() == Some(&it.name) || season.concession(&it.name).is_some());

    for (ticket_type, prices) in &mut terms.ticket_types {
        *prices = vec![0; season.prices.len()];
        for date in dates {
            for (price, share) in prices.iter_mut().zip(season.shares_of(date, &ticket_type.name)) {
                *price += share;
            }
        }
    }
    Ok(Some(PriceList::of(first, &terms)))
}
