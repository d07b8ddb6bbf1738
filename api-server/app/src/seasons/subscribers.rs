//! Lists of subscribers, from a season or from a table. They name places by their labels, which outlast a change of plan.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::{Problem, is_outage};
use api_domain::owner::StoredOrder;
use api_domain::places::PlaceKind;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::Error;
use rowlock_client::plan::orders::{Order, subscribers};
use rowlock_client::plan::table::{Mapping, likely_headers};
use rowlock_client::seasons::SeasonHoldFilter;
use rowlock_client::types::{BookingId, BookingReference, Buyer};
use rowlock_facts::hall_renames::Label;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::hall_history::HallHistory;
use super::holds::places;
use super::labels::Labels;
use super::subscriptions::{SubscriptionDoubt, SubscriptionStatus, holder_of, listed_places};
use super::table::{self, lead_of};
use super::{Season, concessions};
use crate::access::find;
use crate::app::App;
use crate::layout::{Layout, SeatLabel};

pub(crate) const PAGE_BOOKINGS: u32 = 500;
/// The column of a downloaded table that has the reference of each season ticket.
pub const REFERENCE_HEADER: &str = "subscriberId";
const CONCURRENT_READS_MAX: usize = 16;
/// Limit of the unknown ticket types that a warning names.
const NAMED_TYPES_MAX: usize = 10;
/// Signs that begin a formula in spreadsheets, and their full-width forms.
const FORMULA_SIGNS: [char; 8] =
    ['=', '+', '-', '@', '\u{ff1d}', '\u{ff0b}', '\u{ff0d}', '\u{ff20}'];

#[derive(Clone, Debug, Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Subscriber {
    /// Tells apart the season tickets of one person. In a season's list and its downloaded table, it is a booking's
    /// reference. From another table, it is the customer number.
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
    pub fn of(layout: &Layout, place: PlaceKind, ticket_type: String) -> Self {
        let SeatLabel { section, row, seat_number, .. } = SeatLabel::of_place(layout, place);
        Self { section, row, seat_number, ticket_type }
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
    /// The subscribers of this page whom staff should check before they offer renewals. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    doubts: Vec<DoubtfulSubscriber>,
}

#[derive(Debug, Serialize, ToSchema)]
struct DoubtfulSubscriber {
    reference: String,
    reasons: Vec<SubscriptionDoubt>,
}

fn subscriber(
    root: BookingId,
    holder: Buyer,
    places: &[SeatLabel],
    types: &[String],
) -> Subscriber {
    let Buyer { name, email, phone, address } = holder;
    let places = places.iter().zip(types).map(|(place, ticket_type)| SubscribedPlace {
        section: place.section.clone(),
        row: place.row.clone(),
        seat_number: place.seat_number.clone(),
        ticket_type: ticket_type.clone(),
    });
    let reference = root.reference().to_string();
    Subscriber { reference, name, email, phone, address, places: places.collect() }
}

/// Returns a page of next year's list. It reads the whole season, since any other row may claim the same seat.
pub async fn paid(
    app: &App,
    season: &Season,
    after: u64,
    limit: usize,
) -> Result<SubscriberList, Problem> {
    let mut rows = Box::pin(table::read(app, season)).await?;
    rows.retain(|row| row.status == SubscriptionStatus::Paid && row.cursor > after);
    rows.sort_by_key(|row| row.cursor);
    let mut rest = rows.iter();

    let mut list = SubscriberList::default();
    let mut last = after;
    for row in rest.by_ref().take(limit) {
        list.subscribers.push(subscriber(
            row.root,
            row.holder.clone(),
            &row.places,
            &row.ticket_types,
        ));
        if !row.doubts.is_empty() {
            let reference = row.root.reference().to_string();
            list.doubts.push(DoubtfulSubscriber { reference, reasons: row.doubts.clone() });
        }
        last = row.cursor;
    }
    list.next_cursor = rest.next().map(|_| last.to_string());
    Ok(list)
}

/// Warns of renames after which a list's labels may mean other seats in this season.
pub(crate) async fn rename_warnings(
    app: &App,
    season: &Season,
    subscribers: &[Subscriber],
) -> Result<Vec<String>, Problem> {
    let next = season.next();
    let hall = Box::pin(HallHistory::read(app, next.spec.venue)).await?;
    let listed = BTreeSet::from_iter(subscribers.iter().flat_map(labels_of));

    // Only a list that has a renamed label is worth comparing row by row.
    let general = Box::pin(hall.warnings(app, next, &listed, &listed)).await?;
    if general.is_empty() || !hall.has_changed() {
        return Ok(general);
    }

    let subscribed = Box::pin(subscribed_places(app, season, subscribers)).await?;
    let (mut unchecked, mut outdated) = (BTreeSet::new(), Vec::new());
    for (subscriber, places) in subscribers.iter().zip(subscribed) {
        let Some(places) = places else {
            unchecked.extend(labels_of(subscriber));
            continue;
        };

        let today = BTreeSet::from_iter(
            places.iter().map(|it| [it.section.as_str(), it.row.as_str(), it.seat_number.as_str()]),
        );
        let in_list = BTreeSet::from_iter(labels_of(subscriber));
        if let Some(old) = in_list.difference(&today).next() {
            let new = today.difference(&in_list).next().map(|label| label.join(" "));
            outdated.push((&subscriber.name, old.join(" "), new));
        }
    }

    let mut warnings = Box::pin(hall.warnings(app, next, &listed, &unchecked)).await?;
    if let Some((name, old, new)) = outdated.first() {
        warnings.push(format!(
            "{name} is listed with {}, but their subscription has {}. Rows that differ: {}. \
             Unless you changed them on purpose, get the list again.",
            old.trim(),
            new.as_deref().map_or("no such seat", str::trim),
            outdated.len()
        ));
    }
    Ok(warnings)
}

fn labels_of(subscriber: &Subscriber) -> Vec<Label<'_>> {
    let places = subscriber.places.iter();
    places.map(|it| [it.section.as_str(), it.row.as_str(), it.seat_number.as_str()]).collect()
}

/// Returns the first booking of the paid season ticket that has this reference.
async fn paid_root(app: &App, reference: &str) -> Result<Option<StoredOrder>, Problem> {
    let root = match Box::pin(find::order(app, reference)).await {
        Ok(found) => found.value,
        Err(problem) if is_outage(problem.code()) => return Err(problem),
        Err(_) => return Ok(None),
    };
    Ok((root.ledger.season.is_some() && root.state.was_sold()).then_some(root))
}

/// True if a row's reference is that of a season ticket of this organisation whose holder was erased on request.
async fn is_erased(app: &App, season: &Season, subscriber: &Subscriber) -> Result<bool, Problem> {
    let Some(root) = Box::pin(paid_root(app, &subscriber.reference)).await? else {
        return Ok(false);
    };

    // Only an erasure on request has an epoch. After the automatic one, the organiser's own copy of the list still counts.
    if root.purchase.erased_in == 0 {
        return Ok(false);
    }
    let organisation = app.cached_event(root.event).await?.spec.organisation;
    Ok(organisation == season.next().spec.organisation)
}

/// Returns the positions among `rows` whose subscriber has asked for an erasure. The list may be older than that request.
pub(crate) async fn erased_rows(
    app: &App,
    season: &Season,
    (list, rows): (&[Subscriber], &[usize]),
) -> Result<BTreeSet<usize>, Problem> {
    let reads =
        Vec::from_iter(rows.iter().map(|&row| Box::pin(is_erased(app, season, &list[row]))));
    let verdicts: Vec<bool> =
        stream::iter(reads).buffered(CONCURRENT_READS_MAX).try_collect().await?;

    let erased = rows.iter().zip(verdicts).filter(|(_, is_erased)| *is_erased);
    Ok(erased.map(|(&row, _)| row).collect())
}

/// Returns a season if it has the hall and the organisation of `offered`, and its labels are known.
async fn comparable_season(
    app: &App,
    offered: &Season,
    id: &str,
) -> Result<Option<(Season, Labels)>, Problem> {
    let owner = |season: &Season| (season.next().spec.venue, season.next().spec.organisation);
    match Box::pin(Season::read(app, id)).await {
        Ok(found) if owner(&found.value) == owner(offered) => {
            let labels = Box::pin(Labels::read(app, &found.value)).await?;
            Ok(labels.are_known().then_some((found.value, labels)))
        }
        Err(problem) if is_outage(problem.code()) => Err(problem),
        Ok(_) | Err(_) => Ok(None),
    }
}

/// Returns the places of a subscription, if it belongs to one of these seasons.
async fn places_in_seasons(
    app: &App,
    seasons: &BTreeMap<String, (Season, Labels)>,
    root: Option<&StoredOrder>,
) -> Result<Option<Vec<SeatLabel>>, Error> {
    let Some(root) = root else { return Ok(None) };
    let known = root.ledger.season.as_deref().and_then(|record| seasons.get(&record.season));
    let Some((season, labels)) = known else { return Ok(None) };
    Ok(Some(Box::pin(listed_places(app, (season, labels), root)).await?))
}

/// Returns for each subscriber the places of the subscription that their reference names, if its season is comparable.
async fn subscribed_places(
    app: &App,
    offered: &Season,
    subscribers: &[Subscriber],
) -> Result<Vec<Option<Vec<SeatLabel>>>, Problem> {
    let reads =
        Vec::from_iter(subscribers.iter().map(|it| Box::pin(paid_root(app, &it.reference))));
    let roots: Vec<Option<StoredOrder>> =
        stream::iter(reads).buffered(CONCURRENT_READS_MAX).try_collect().await?;

    let season_ids: BTreeSet<String> = roots
        .iter()
        .filter_map(|root| Some(root.as_ref()?.ledger.season.as_deref()?.season.clone()))
        .collect();
    let mut seasons = BTreeMap::new();
    for id in season_ids {
        let known = Box::pin(comparable_season(app, offered, &id)).await?;
        if let Some(known) = known {
            seasons.insert(id, known);
        }
    }

    let reads = Vec::from_iter(
        roots.iter().map(|root| Box::pin(places_in_seasons(app, &seasons, root.as_ref()))),
    );
    let places: Vec<Option<Vec<SeatLabel>>> =
        stream::iter(reads).buffered(CONCURRENT_READS_MAX).try_collect().await?;
    Ok(places)
}

/// Returns a page of the renewals that are still open.
pub async fn renewing(app: &App, season: &Season, after: u32) -> Result<SubscriberList, Problem> {
    let labels = Box::pin(Labels::read(app, season)).await?;
    let filter = SeasonHoldFilter {
        season: season.id.clone(),
        only_open_renewals: true,
        ..SeasonHoldFilter::default()
    };
    let (holds, next) =
        app.inventory.season_holds(season.next().id, &filter, after, PAGE_BOOKINGS).await?.value;

    // Only the lead has the buyer, and a renewal that waits for its move has its lead on a cancelled date.
    let elsewhere = holds.iter().filter_map(|hold| hold.order.ledger.season.as_deref()?.lead);
    let elsewhere = BTreeSet::from_iter(elsewhere);
    let leads = Box::pin(table::orders_by_id(app, elsewhere)).await?;

    let mut subscribers = Vec::new();
    for hold in &holds {
        let (order, lead) = (&hold.order, lead_of(&hold.order));
        let holder = Box::pin(holder_of(app, leads.get(&lead).unwrap_or(order))).await?;

        let offered = Vec::from_iter(order.ledger.season.as_deref().into_iter().flat_map(places));
        let types = concessions::as_bought(season, order, &offered);
        let named = Vec::from_iter(offered.iter().map(|&it| labels.of_offer(order.event, it)));
        subscribers.push(subscriber(lead, holder, &named, &types));
    }

    let next_cursor = next.map(|next| next.to_string());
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

/// True if the reference stems from a season's downloaded table. Such a subscriber is read as next year's list has them,
/// so that both lead to the same offer. Another table may have the header or the form, so it takes both.
fn is_downloaded(reference_header: &str, reference: &str) -> bool {
    reference_header.eq_ignore_ascii_case(REFERENCE_HEADER)
        && reference.parse::<BookingReference>().is_ok()
}

/// The ticket types that a table can name in a season.
struct TicketTypes {
    /// The first ticket type of the next date.
    full_price: Option<String>,
    concessions: Vec<String>,
}

impl TicketTypes {
    async fn read(app: &App, season: &Season) -> Result<Self, Error> {
        let offered = app.inventory.terms_summary(season.next().id).await?.value.ticket_types;
        Ok(Self {
            full_price: offered.first().map(|(it, _)| it.name.clone()),
            concessions: season.concessions.iter().map(|it| it.name.clone()).collect(),
        })
    }

    /// Returns the concession that a cell names, or the empty name if it names the full price.
    fn find(&self, cell: &str) -> Option<&str> {
        let cell = cell.to_lowercase();
        if let Some(name) = self.concessions.iter().find(|name| name.to_lowercase() == cell) {
            return Some(name.as_str());
        }

        let is_full_price = self.full_price.as_ref().is_some_and(|it| it.to_lowercase() == cell);
        (cell.is_empty() || is_full_price).then_some("")
    }

    /// Warns of the ticket types that get the full price because the season lacks them.
    fn warning<'a>(&self, orders: impl Iterator<Item = &'a Order>) -> Option<String> {
        let mut seen = BTreeSet::new();
        let unknown = orders
            .flat_map(|order| &order.tickets)
            .filter(|ticket| self.find(&ticket.ticket_type).is_none())
            .filter(|ticket| seen.insert(ticket.ticket_type.to_lowercase()))
            .take(NAMED_TYPES_MAX)
            .map(|ticket| format!("'{}' in line {}", ticket.ticket_type, ticket.line));
        let unknown = Vec::from_iter(unknown).join(", ");

        (!unknown.is_empty()).then(|| {
            format!(
                "Ticket types that are no concession of the season get the full price, such as {unknown}."
            )
        })
    }
}

/// Removes the apostrophes that a download has put before cells which a spreadsheet would take for formulas.
fn without_formula_escapes(table: &str) -> String {
    let mut text = String::with_capacity(table.len());
    let mut characters = table.chars().peekable();
    while let Some(character) = characters.next() {
        let begins_cell = text.is_empty() || text.ends_with([',', ';', '\t', '\n', '\r', '"']);
        let precedes_formula = characters.peek().is_some_and(|next| FORMULA_SIGNS.contains(next));
        if !(character == '\'' && begins_cell && precedes_formula) {
            text.push(character);
        }
    }
    text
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
    let types = Box::pin(TicketTypes::read(app, season)).await?;
    app.parse_import(move || {
        let read = subscribers::read(&without_formula_escapes(&given.table), &mapping, &layout.map);
        let list = read.map_err(|errors| {
            let headers = likely_headers(&given.table);
            let problem = Problem::invalid(errors.to_string()).with("field", "table".into());
            problem.with("headers", headers.iter().collect())
        })?;
        let reference_column = list.columns.iter().find(|it| it.field == "reference");
        let reference_header = reference_column.map_or("", |it| it.header.as_str());

        let subscriber =
            |Order { buyer: [name, email, phone, address], reference, tickets, .. }| {
                // A download names only concessions, so the offer must refuse one that the season lacks. The types of another
                // table may mean anything.
                let keeps_unknown = is_downloaded(reference_header, &reference);
                let places = tickets.iter().map(|it| {
                    let kind = if it.place.standing {
                        PlaceKind::Area(it.place.index)
                    } else {
                        PlaceKind::Seat(it.place.index)
                    };
                    let unknown = if keeps_unknown { it.ticket_type.as_str() } else { "" };
                    let ticket_type = types.find(&it.ticket_type).unwrap_or(unknown);
                    SubscribedPlace::of(&layout, kind, ticket_type.to_owned())
                });
                Subscriber { reference, name, email, phone, address, places: places.collect() }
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
        let mut warnings = list.warnings;
        let others =
            list.orders.iter().filter(|it| !is_downloaded(reference_header, &it.reference));
        warnings.extend(types.warning(others));

        let valid = list.orders.into_iter().filter(|it| !it.has_problem && !it.tickets.is_empty());
        let subscribers = Vec::from_iter(valid.map(subscriber));
        Ok(SubscriberList {
            subscribers,
            problems: list.problems.iter().map(ToString::to_string).collect(),
            notes,
            warnings,
            columns: list.columns.iter().map(|it| format!("{}={}", it.field, it.header)).collect(),
            unused_columns: list.unused,
            next_cursor: None,
            doubts: Vec::new(),
        })
    })
    .await
}
