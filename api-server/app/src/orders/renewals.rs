//! Keeps subscribers' places until a deadline. The feed then sends each a link to pay.
//!
//! A renewal is a guest's season ticket that is held on all remaining dates until its deadline (decision 0097).
//!
//! This file checks a batch of subscribers, `offers.rs` holds their places, and `lists.rs` does both for each batch of a
//! whole list. The code handles these failures:
//! - A batch is repeated, or lost in a restore: the key of a hold follows from its subscriber and places.
//! - A row was corrected since its offer: `other_tickets.rs` finds that renewal, and the row is refused.
//! - A label is unknown, or a seat is taken on one date: that subscriber is listed, and gets none of their places.
//! - The next date is cancelled, and its holds end: the season sells nothing until `next_date.rs` has offered the open
//!   renewals again. An offer meanwhile moves those that it names, and leaves the others waiting.

pub(crate) mod adoption;
pub mod changes;
pub mod details;
pub mod extensions;
pub mod lists;
pub(crate) mod next_date;
pub(crate) mod offers;
mod other_tickets;
pub mod reminders;
pub(super) mod replaced_offers;
pub mod season_changes;
pub(crate) mod season_end;
mod standing;
pub mod upkeep;

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_domain::places::PlaceKind;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::key::normal_email;
use rowlock_client::seasons::{RENEWAL_MS_MAX, SeasonFacts, SeasonHold, Substitute};
use rowlock_client::types::{
    BookingId, BookingState, Buyer, Cart, EventId, RequestKey, SeatState, Seats, UserId,
};
use rowlock_client::{Answered, Error, Principal, subject};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use self::offers::{KeptSeats, Offer, OfferRenewals};
use self::other_tickets::{Claimant, Match, OtherTickets, Row, already_offered, person_of};
use self::reminders::EmailSettings;
use super::{buyer_details, season_sales};
use crate::app::{App, Call};
use crate::auth::person::plain_address;
use crate::events::season_rules::season_sale_end_ms;
use crate::fields::parse_time;
use crate::layout::{Layout, SeatLabel};
use crate::operations::{Next, Run};
use crate::places::SEATS_MAX;
use crate::request::Request;
use crate::seasons::holds::{is_incomplete, list_under_address};
use crate::seasons::records::facts;
use crate::seasons::renewal_fate::Fate;
use crate::seasons::renewal_terms::Exceptions;
use crate::seasons::stock::{Plans, seats_with_shared};
use crate::seasons::subscribers::{SubscribedPlace, Subscriber, rename_warnings};
use crate::seasons::{
    CONCURRENT_RENEWALS_MAX, Season, SeasonStatus, concessions, holds, renewal_amendment,
    renewal_moves, setup,
};

const BATCH_MAX: usize = 500;
/// An offer is about ten calls in turn, and only one of those steps holds many dates. So more offers than
/// [`CONCURRENT_RENEWALS_MAX`] are needed to fill the log's entries. Other buyers wait behind their holds.
const CONCURRENT_OFFERS_MAX: usize = 48;
/// Limit of the offers of the same places to one subscriber.
const GENERATIONS_MAX: u32 = 16;
const SUBSTITUTES_MAX: usize = 500;
/// A list may have any reference, but a query can name only this much of it, so no more is stored.
const REFERENCE_BYTES_MAX: usize = 1_024;

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewRenewals {
    /// The deadline: within 90 days, and before the season's next date. A renewal that exists keeps its own.
    renew_until: String,
    /// At most 500 in a batch, and 25,000 in a list that is offered in the background.
    #[schema(min_items = 1, max_items = 25000)]
    subscribers: Vec<Subscriber>,
    /// If true, free places are offered even though the season's seats have gone on sale as single tickets.
    #[serde(default)]
    late: bool,
    /// If true, subscribers whose offer was declined, withdrawn or has expired get a new one, with a new link.
    #[serde(default)]
    again: bool,
    /// If true, the deadline holds only these subscribers' places, and doesn't raise a `keepUntil` that the season has.
    #[serde(default)]
    own_deadline: bool,
    /// Seats that stand in for subscribers' own on one date.
    #[serde(default)]
    #[schema(max_items = 500)]
    substitutes: Vec<SubstituteSeat>,
    /// Your own words in the offer and its reminders. They apply to all renewals of the season; an empty text removes them.
    #[schema(max_length = 2000)]
    message: Option<String>,
    /// Reminds all of the season's subscribers who have not answered, this many days before their deadline. 0 turns that off.
    #[schema(maximum = 89)]
    remind_days_before: Option<u32>,
    /// In a dry run of a list in batches, the `standingCounts` of the previous batch's answer. An offer ignores it.
    #[serde(default)]
    standing_counts: Vec<u32>,
}

#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SubstituteSeat {
    /// A remaining date of the season.
    event_id: String,
    /// The subscriber's own seat, which decides the price.
    seat: SubscribedPlace,
    /// A seat in the plan of that date.
    substitute: SubscribedPlace,
}

#[derive(Debug, Default, Serialize, ToSchema)]
pub struct RenewalResults {
    /// Subscribers whose places are kept from now on; in a dry run, would be.
    kept: usize,
    /// Subscribers who were offered these places before, and have an open renewal or a season ticket.
    repeated: usize,
    refused: Vec<RefusedRenewal>,
    /// Renames that may have given the list's labels to other seats. Show them after a dry run. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    warnings: Vec<String>,
    /// Lists the kept subscribers who already have another renewal or season ticket. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    duplicates: Vec<DuplicateRenewal>,
    /// The standing places that a dry run has given out so far, for each area of the plan. Send them with the list's next
    /// batch. Missing if there are none.
    #[serde(rename = "standingCounts", skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    standing_counts: Vec<u32>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct DuplicateRenewal {
    /// Position in `subscribers`, from 0.
    index: usize,
    /// The renewal or season ticket that has the same email address, or without one the same name.
    booking_id: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct RefusedRenewal {
    /// Position in `subscribers`, from 0.
    index: usize,
    code: &'static str,
    detail: String,
    /// The first date on which a seat is not free. Offer it again with a substitute for that date.
    #[serde(skip_serializing_if = "Option::is_none")]
    event_id: Option<String>,
    /// The subscriber's own seat that needs the substitute.
    #[serde(skip_serializing_if = "Option::is_none")]
    seat: Option<SubscribedPlace>,
    /// With `already-exists`, the open or paid renewal that the subscriber got under another reference, address or seats.
    #[serde(skip_serializing_if = "Option::is_none")]
    booking_id: Option<String>,
}

/// The terms that all subscribers of a list share.
#[derive(Debug, Deserialize, Serialize)]
struct Terms {
    until_ms: u64,
    again: bool,
    own_deadline: bool,
    /// The substitutes of all subscribers.
    exceptions: Exceptions,
    emails: EmailSettings,
}

/// The request that offers a batch, or the step of a list that does.
#[derive(Clone, Copy)]
struct Sender<'a> {
    app: &'a App,
    request: &'a Request,
    by: UserId,
}

struct Renewal {
    /// The lead, without its user. It names the seats that are held on the next date.
    hold: SeasonHold,
    /// The subscriber's own seats.
    seats: Vec<u32>,
    /// The concession of each place.
    types: Vec<String>,
    /// Tells this renewal from all others of the season.
    identity: String,
    /// The identity that the row would have without its reference, if it has one.
    bare_identity: Option<String>,
    reference: String,
    exceptions: Exceptions,
    /// The reason why it can't get a new offer. Its own renewal from an earlier batch may have the places.
    obstacle: Option<Problem>,
}

/// Merges repeated seats, and has one area for each standing place.
fn cart_of(layout: &Layout, places: &[SubscribedPlace]) -> Result<Cart, Problem> {
    let (mut cart, mut seats) = (Cart::default(), BTreeMap::new());
    for SubscribedPlace { section, row, seat_number, ticket_type } in places {
        // One place too many is enough for the refusal.
        if seats.len() + cart.areas.len() > SEATS_MAX {
            break;
        }

        let unknown = || {
            Problem::new(
                ErrorCode::SeatUnknown,
                format!("the seating plan has no {section:.64} {row:.64} {seat_number:.64}"),
            )
        };
        if seat_number.is_empty() {
            let area = (0..).zip(&layout.map.areas).find(|it| it.1.name == *section);
            cart.areas.push((area.ok_or_else(unknown)?.0, 1));
            cart.types.push(ticket_type.clone());
        } else {
            seats.insert(
                layout.find(section, row, seat_number).ok_or_else(unknown)?,
                ticket_type.clone(),
            );
        }
    }
    cart.seats = seats.keys().copied().collect();
    cart.types = seats.into_values().chain(cart.types).collect();
    Ok(cart)
}

fn taken(layout: &Layout, seat: u32) -> Problem {
    let SeatLabel { section, row, seat_number, .. } = SeatLabel::of(layout, seat);
    Problem::new(
        ErrorCode::SeatTaken,
        format!("{section}, row {row}, seat {seat_number} is not free"),
    )
}

fn lapsed() -> Problem {
    Problem::new(
        ErrorCode::BookingExpired,
        "the earlier offer was declined or has expired; offer it again, or sell these places at the desk",
    )
}

fn parse_substitutes(
    season: &Season,
    plans: &Plans,
    given: &[SubstituteSeat],
) -> Result<Vec<Substitute>, Problem> {
    let invalid = |fault: &str| Problem::field("substitutes", fault);
    if given.len() > SUBSTITUTES_MAX {
        return Err(invalid(&format!("must have at most {SUBSTITUTES_MAX} items")));
    }
    let index_of = |layout: &Layout, place: &SubscribedPlace| -> Result<u32, Problem> {
        let cart = cart_of(layout, std::slice::from_ref(place))?;
        cart.seats.first().copied().ok_or_else(|| invalid("must name seats, not standing places"))
    };

    let mut named = BTreeSet::new();
    let mut substitutes = Vec::new();
    for SubstituteSeat { event_id, seat, substitute } in given {
        let date = event_id.parse::<EventId>().ok();
        let date = date.filter(|&id| season.remaining().any(|it| it.id == id));
        let date = date.ok_or_else(|| invalid("must name remaining dates of the season"))?;
        let (own_seat, seat) =
            (index_of(&plans.next, seat)?, index_of(plans.of(date), substitute)?);
        if !named.insert((date, own_seat)) || !named.insert((date, seat)) {
            return Err(invalid("must name each seat only once for a date"));
        }
        substitutes.push(Substitute { date, own_seat, seat });
    }
    Ok(substitutes)
}

/// Refuses substitutes that are a subscriber's own seats.
fn check_substitutes(own: &[u32], substitutes: &[Substitute]) -> Result<(), Problem> {
    if substitutes.iter().any(|it| own.contains(&it.seat)) {
        return Err(Problem::field("substitutes", "must not be the subscriber's own seats"));
    }
    Ok(())
}

/// Refuses a deadline until which a subscriber could not pay.
fn check_deadline(season: &Season, until_ms: u64) -> Result<(), Problem> {
    if until_ms <= season.now_ms
        || until_ms > (season.now_ms + RENEWAL_MS_MAX).min(season.next().spec.date_ms)
    {
        return Err(Problem::field(
            "renewUntil",
            "must be within the next 90 days, and before the season's next date",
        ));
    }
    if let Some(date) = season.remaining().find(|it| season_sale_end_ms(it) < until_ms) {
        let late = Problem::field("renewUntil", "must not be after the end of this date's sale");
        return Err(holds::on_date(late, date));
    }
    Ok(())
}

/// True once the season's channels have closed, which is final.
fn are_seats_on_sale(season: &Season) -> bool {
    (1..=season.now_ms).contains(&season.kept_until_ms)
}

/// Raises the season's deadline, which must precede the holds that have it. Unless `keep_until_ms` is 0, the season keeps
/// its seats at least that long, which concerns the whole house.
async fn record_deadline(
    run: &Run,
    season: &Season,
    until_ms: u64,
    keep_until_ms: u64,
) -> Result<(), Problem> {
    let mut kept_until_ms = 0;
    if keep_until_ms > 0 && !are_seats_on_sale(season) {
        kept_until_ms = keep_until_ms.max(season.kept_until_ms);
        Box::pin(setup::keep_until(run, season, kept_until_ms)).await?;
    }

    let date = next_date::date_to_record(season);
    let raise = |facts: &mut SeasonFacts| {
        facts.renewal_date = Some(date);
        facts.renew_until_ms = facts.renew_until_ms.max(until_ms);
        facts.kept_until_ms = facts.kept_until_ms.max(kept_until_ms);
    };
    Ok(Box::pin(facts::update(&run.app, &season.id, Principal::seller(run.by), raise)).await?)
}

/// Returns the dates that may have the lead of an earlier offer or sale: those that are gone, and last the next one.
fn dates_of_leads(season: &Season) -> Vec<EventId> {
    let gone = season.dates.iter().take_while(|it| !season.includes(it)).map(|it| it.id);
    gone.chain([season.next().id]).collect()
}

fn progress_at<T>(done: usize, total: usize) -> Next<T> {
    let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    Next::Continue { done: number(done), total: number(total) }
}

/// The places of the season while one batch is checked.
struct Batch<'a> {
    season: &'a Season,
    plans: Plans,
    dates: Vec<Answered<Seats>>,
    until_ms: u64,
    substitutes: Vec<Substitute>,
    claimed: BTreeSet<(EventId, u32)>,
    /// The claimed seats that have no substitute on any date.
    to_keep: BTreeSet<u32>,
}

impl Batch<'_> {
    fn prepare(&self, subscriber: &Subscriber) -> Result<Renewal, Problem> {
        let (Subscriber { reference, name, email, phone, address, places }, season) =
            (subscriber.clone(), self.season);
        let buyer =
            buyer_details::validate(Buyer { name, email: normal_email(&email), phone, address })?;
        let cart = cart_of(&self.plans.next, &places)?;
        let mut record = season_sales::record_of(season, &cart)?;
        let types = season_sales::types_of(season, &cart)?;
        record.renewal = true;

        let person = if buyer.email.is_empty() { &buyer.name } else { &buyer.email };
        let identity_with = |reference: &str| {
            serde_json::json!([reference, person, record.seats, record.standing]).to_string()
        };
        let identity = identity_with(&reference);
        let bare_identity =
            (!reference.is_empty() && !person.is_empty()).then(|| identity_with(""));

        let substitutes = self.substitutes.iter().filter(|it| record.seats.contains(&it.own_seat));
        let exceptions = Exceptions { prices: None, substitutes: substitutes.copied().collect() };
        self.plans.check_places(holds::places(&record), &exceptions.substitutes)?;
        check_substitutes(&record.seats, &exceptions.substitutes)?;

        let seats = std::mem::take(&mut record.seats);
        record.seats = exceptions.seats_on(season.next().id, &seats);
        let mut hold =
            SeasonHold::new(UserId(0), season.name.clone(), season.shares(season.next()), record);
        (hold.until_ms, hold.buyer) = (self.until_ms, Some(buyer));

        let reference = stored_reference(&reference).to_owned();
        let obstacle = None;
        Ok(Renewal { hold, seats, types, identity, bare_identity, reference, exceptions, obstacle })
    }

    /// Gives a row the identity that it has without its reference, if only that has had an offer. Releases up to 0.3.0
    /// left out the customer numbers of most tables, and those tables must still count as offered.
    async fn adopt_bare_identities(
        &self,
        app: &App,
        list: &[Subscriber],
        renewals: &mut [Result<Renewal, Problem>],
    ) -> Result<(), Error> {
        let dates = &dates_of_leads(self.season);
        let mut reads = Vec::new();
        for renewal in renewals.iter().flatten() {
            reads.push(Box::pin(renewal.was_offered_only_bare(app, dates)));
        }
        let answers: Vec<bool> =
            stream::iter(reads).buffered(CONCURRENT_OFFERS_MAX).try_collect().await?;
        if !answers.contains(&true) {
            return Ok(());
        }

        // Rows with standing places alone can differ by their references only, and then just one of them had that offer.
        let only_stands = |it: &Subscriber| it.places.iter().all(|it| it.seat_number.is_empty());
        let bare_rows = list.iter().filter(|it| it.reference.is_empty() && only_stands(it));
        let mut in_use: BTreeSet<String> =
            bare_rows.filter_map(|it| self.prepare(it).ok()).map(|it| it.identity).collect();

        for (renewal, was_offered) in renewals.iter_mut().flatten().zip(answers) {
            if let Some(bare) = renewal.bare_identity.clone().filter(|_| was_offered)
                && in_use.insert(bare.clone())
            {
                renewal.identity = bare;
            }
        }
        Ok(())
    }

    /// Compares `rows` with the tickets that their subscribers have. Returns a match for each of `renewals`.
    fn compare(
        &self,
        others: &OtherTickets,
        (list, rows): (&[Subscriber], &[usize]),
        renewals: &[Result<Renewal, Problem>],
    ) -> Vec<Match> {
        if others.is_empty() {
            return vec![Match::default(); rows.len()];
        }

        let mut compared = BTreeMap::new();
        for (&index, renewal) in rows.iter().zip(renewals) {
            compared.extend(renewal.as_ref().ok().map(|renewal| (index, renewal.row())));
        }
        let mut matches = others.compare(&compared);

        // A renewal that seems to stand for a row of this batch may stem from another row of the list.
        if rows.len() < list.len() && matches.values().any(|it| it.renewal.is_some()) {
            let may_match = others.concern();
            for (index, subscriber) in list.iter().enumerate() {
                let email = plain_address(&normal_email(&subscriber.email));
                let person = person_of(&email, &subscriber.name);
                if may_match(&person, stored_reference(&subscriber.reference))
                    && let Ok(renewal) = self.prepare(subscriber)
                {
                    compared.entry(index).or_insert_with(|| renewal.row());
                }
            }
            matches = others.compare(&compared);
        }
        rows.iter().map(|index| matches.get(index).copied().unwrap_or_default()).collect()
    }

    /// Sets a subscriber's seats aside on all dates, or on none.
    fn claim(&mut self, own_seats: &[u32], exceptions: &Exceptions) -> Result<(), Problem> {
        let mut wanted = Vec::new();
        for Answered { value: date, .. } in &self.dates {
            for (seat, &own) in
                exceptions.seats_on(date.event.id, own_seats).into_iter().zip(own_seats)
            {
                let is_free = date.states.get(seat as usize) == Some(&SeatState::Available)
                    && !self.claimed.contains(&(date.event.id, seat));
                if !is_free {
                    let own =
                        SubscribedPlace::of(&self.plans.next, PlaceKind::Seat(own), String::new());
                    return Err(holds::on_date(
                        taken(self.plans.of(date.event.id), seat),
                        &date.event,
                    )
                    .with("conflictingEventId", date.event.id.to_string().into())
                    .with("seat", serde_json::json!(own)));
                }
                wanted.push((date.event.id, seat));
            }
        }

        self.claimed.extend(wanted);
        let has_substitute =
            |seat: u32| exceptions.substitutes.iter().any(|it| it.own_seat == seat);
        self.to_keep.extend(own_seats.iter().copied().filter(|&seat| !has_substitute(seat)));
        Ok(())
    }

    /// Returns the claimed seats, which the season is to keep, so that those which are declined go to other subscribers
    /// first. `shared` has the seats that other seasons keep.
    fn kept_seats(&self, shared: &BTreeSet<u32>) -> KeptSeats {
        let mut own_seats = BTreeSet::new();
        for substitute in &self.substitutes {
            if self.claimed.contains(&(substitute.date, substitute.seat)) {
                own_seats.insert(substitute.own_seat);
            }
        }

        let mut substituted = Vec::new();
        for Answered { value: date, .. } in &self.dates {
            let mut free = Vec::from_iter(own_seats.iter().copied());
            free.retain(|&seat| date.states.get(seat as usize) == Some(&SeatState::Available));
            if !free.is_empty() {
                substituted.push((date.event.id.0, free));
            }
        }

        KeptSeats {
            on_all_dates: self.to_keep.iter().copied().collect(),
            shared: self.to_keep.intersection(shared).copied().collect(),
            substituted,
        }
    }
}

/// The answer for one subscriber, as far as their earlier offers decide it.
enum Verdict {
    /// True if their renewal has got a new link, or in a dry run if they would get an offer.
    Known(bool),
    New(Box<Offer>),
}

#[derive(Clone, Copy, Debug)]
struct OfferOptions {
    is_dry_run: bool,
    /// If true, an offer that has ended unpaid is followed by a new one.
    again: bool,
}

fn has_ended(lead: &StoredOrder) -> bool {
    matches!(lead.state, BookingState::Released | BookingState::Expired)
}

fn stored_reference(reference: &str) -> &str {
    &reference[..reference.floor_char_boundary(REFERENCE_BYTES_MAX)]
}

impl Renewal {
    /// Returns the user and the key of the lead of an identity's first offer (generation 0) or a later one. They are
    /// stored, so they must not change.
    fn lead_of(&self, identity: &str, generation: u32) -> (UserId, RequestKey) {
        let identity = match generation {
            0 => identity.to_owned(),
            _ => format!("{identity} {generation}"),
        };
        let request = Request::of_season(&self.hold.date.season, identity);
        (subject::user_id(&format!("guest {}", hex::encode(request.bytes(4)))), request.key())
    }

    fn lead_hold(&self, generation: u32) -> (SeasonHold, RequestKey) {
        let (guest, key) = self.lead_of(&self.identity, generation);
        let mut hold = self.hold.clone();
        hold.user = guest;
        (hold, key)
    }

    fn claimant(&self) -> Claimant {
        let Buyer { name, email, .. } = self.hold.buyer.clone().unwrap_or_default();
        Claimant {
            reference: self.reference.clone(),
            person: person_of(&email, &name),
            name,
            seats: self.seats.clone(),
            standing: self.hold.date.standing.clone(),
        }
    }

    fn row(&self) -> Row {
        let mut guests = Vec::new();
        for identity in [&self.identity].into_iter().chain(&self.bare_identity) {
            guests.extend((0..GENERATIONS_MAX).map(|it| self.lead_of(identity, it).0));
        }
        Row { claimant: self.claimant(), guests }
    }

    async fn was_offered(
        &self,
        app: &App,
        dates: &[EventId],
        identity: &str,
    ) -> Result<bool, Error> {
        let (guest, key) = self.lead_of(identity, 0);
        for &date in dates {
            if app.inventory.has_hold(date, guest, key).await?.value {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn was_offered_only_bare(&self, app: &App, dates: &[EventId]) -> Result<bool, Error> {
        let Some(bare) = &self.bare_identity else { return Ok(false) };
        Ok(self.was_offered(app, dates, bare).await?
            && !self.was_offered(app, dates, &self.identity).await?)
    }

    /// Returns the latest lead of each earlier offer, by generation. An offer may have been made on a date that is gone,
    /// and may have moved from there.
    async fn earlier_leads(&self, app: &App, season: &Season) -> Result<Vec<StoredOrder>, Error> {
        let dates = dates_of_leads(season);

        let mut leads = Vec::new();
        while leads.last().is_none_or(has_ended) {
            let generation = u32::try_from(leads.len()).unwrap_or(GENERATIONS_MAX);
            if generation == GENERATIONS_MAX {
                break;
            }
            let Some(lead) = Box::pin(self.latest_lead(app, season, &dates, generation)).await?
            else {
                break;
            };
            leads.push(lead);
        }
        Ok(leads)
    }

    async fn latest_lead(
        &self,
        app: &App,
        season: &Season,
        dates: &[EventId],
        generation: u32,
    ) -> Result<Option<StoredOrder>, Error> {
        let (hold, key) = self.lead_hold(generation);
        let mut latest = None;
        for &date in dates {
            let mut found = holds::earlier_booking(app, date, (hold.clone(), key)).await?;
            if found.is_none() && latest.is_some() {
                let moved = (hold.clone(), renewal_moves::lead_key(season, hold.user));
                found = holds::earlier_booking(app, date, moved).await?;
            }

            latest = found.or(latest);
            if latest.as_ref().is_some_and(|lead| !has_ended(lead)) {
                break;
            }
        }
        Ok(latest)
    }

    /// Answers for a subscriber whose latest offer has `ended`, as in [`Verdict::Known`]. Returns `None` if they are to
    /// get a new offer.
    async fn follow_ended(
        &self,
        app: &App,
        (season, others): (&Season, &OtherTickets),
        ended: &StoredOrder,
        options: OfferOptions,
    ) -> Result<Option<bool>, Problem> {
        let record = ended.ledger.season.as_deref().ok_or_else(Problem::internal)?;
        let fate = Box::pin(Fate::of(app, season, ended, record)).await?;
        let was_open = fate.expects_new_link()
            && ended.expires_ms > season.now_ms
            && ended.extras.buyer.is_some();

        // It keeps its own seats, prices and deadline, whatever the list says.
        if was_open && fate == Fate::Waiting {
            if !options.is_dry_run {
                Box::pin(next_date::offer_one(app, season, ended)).await?;
            }
            return Ok(Some(true));
        }
        let listed = self.hold.buyer.as_ref();
        if fate == Fate::Current || Box::pin(others.replace(app, season, listed, ended)).await? {
            return Ok(Some(false));
        }
        // The move may be under way, or its obstacle may have gone. Only if it is refused does the list decide the places.
        if was_open && fate == Fate::Moved && !options.is_dry_run {
            match Box::pin(next_date::offer_one(app, season, ended)).await {
                Ok(true) => return Ok(Some(true)),
                Err(problem) if problem.status().is_server_error() => return Err(problem),
                Ok(false) | Err(_) => {}
            }
        }
        if was_open || options.again { Ok(None) } else { Err(lapsed()) }
    }

    async fn decide(
        mut self,
        app: &App,
        (season, others): (&Season, &OtherTickets),
        row: usize,
        options: OfferOptions,
    ) -> Result<Verdict, Problem> {
        let earlier = Box::pin(self.earlier_leads(app, season)).await?;
        if let Some(lead) = earlier.last().filter(|it| !has_ended(it)) {
            // A restore can keep a lead, and lose its other dates or its entry under its address.
            let may_repair = !options.is_dry_run && lead.event == season.next().id;
            if may_repair && is_incomplete(lead) {
                Box::pin(renewal_amendment::repair(app, season, lead.id)).await?;
            }
            if may_repair && holds::is_open_renewal(lead) {
                Box::pin(list_under_address(app, lead)).await?;
            }
            return Ok(Verdict::Known(false));
        }
        if let Some(ended) = earlier.iter().rfind(|it| !holds::was_taken_back(it)) {
            let followed = self.follow_ended(app, (season, others), ended, options);
            if let Some(is_new) = Box::pin(followed).await? {
                return Ok(Verdict::Known(is_new));
            }
        }

        let generation = u32::try_from(earlier.len()).unwrap_or(GENERATIONS_MAX);
        if generation == GENERATIONS_MAX {
            return Err(Problem::new(
                ErrorCode::BookingExpired,
                format!("these places were offered {GENERATIONS_MAX} times; sell them at the desk"),
            ));
        }
        if let Some(obstacle) = self.obstacle.take() {
            return Err(obstacle);
        }
        if options.is_dry_run {
            return Ok(Verdict::Known(true));
        }
        Ok(Verdict::New(Box::new(Offer::of(self, row, generation))))
    }
}

/// Refuses an offer as a whole.
fn check_season(season: &Season, until_ms: u64, may_be_late: bool) -> Result<(), Problem> {
    if season.status() == SeasonStatus::Ended {
        return Err(holds::ended());
    }
    if season.status() == SeasonStatus::Draft {
        return Err(Problem::new(
            ErrorCode::EventStateConflict,
            "publish all dates of the season first",
        ));
    }
    if are_seats_on_sale(season) && !may_be_late {
        return Err(setup::no_longer_kept());
    }
    check_deadline(season, until_ms)
}

impl Terms {
    /// Checks everything but the subscribers' rows. In those, it clears the ticket type that is the full price.
    async fn parse(
        app: &App,
        season: &Season,
        new: &mut NewRenewals,
        subscribers_max: usize,
    ) -> Result<Self, Problem> {
        let until_ms = parse_time("renewUntil", &new.renew_until)?;
        if !(1..=subscribers_max).contains(&new.subscribers.len()) {
            let fault = format!("must have 1 to {subscribers_max} items");
            return Err(Problem::field("subscribers", fault));
        }
        check_season(season, until_ms, new.late)?;
        let emails = EmailSettings::parse(new.message.as_deref(), new.remind_days_before)?;

        let full_type = Box::pin(concessions::full_price_type(app, season.next().id)).await?;
        for subscriber in &mut new.subscribers {
            let names = subscriber.places.iter_mut().map(|place| &mut place.ticket_type);
            concessions::clear_type(&full_type, names);
        }

        let plans = Plans::read(app, season).await?;
        let substitutes = parse_substitutes(season, &plans, &new.substitutes)?;
        let exceptions = Exceptions { prices: None, substitutes };
        Ok(Self { until_ms, again: new.again, own_deadline: new.own_deadline, exceptions, emails })
    }
}

/// The answers for the rows of a batch, in their order.
struct Answers {
    /// True for a new offer, and false for a repeated one.
    outcomes: Vec<Result<bool, Problem>>,
    matches: Vec<Match>,
    standing_counts: Vec<u32>,
}

impl<'a> Batch<'a> {
    /// Also returns the free seats that other seasons keep.
    async fn read(
        app: &App,
        season: &'a Season,
        terms: &Terms,
    ) -> Result<(Self, BTreeSet<u32>), Problem> {
        let plans = Plans::read(app, season).await?;
        let (dates, shared) = Box::pin(seats_with_shared(app, season)).await?;

        // A date may have left the season since its list was accepted.
        let mut substitutes = terms.exceptions.substitutes.clone();
        substitutes.retain(|substitute| season.remaining().any(|date| date.id == substitute.date));

        let (until_ms, claimed, to_keep) = (terms.until_ms, BTreeSet::new(), BTreeSet::new());
        Ok((Self { season, plans, dates, until_ms, substitutes, claimed, to_keep }, shared))
    }
}

/// Checks and offers some `rows` of a list. A dry run has the standing places that its earlier batches have given out.
async fn offer_batch(
    sender: Sender<'_>,
    season: &Season,
    terms: &Terms,
    (list, rows): (&[Subscriber], &[usize]),
    dry_run: Option<Vec<u32>>,
) -> Result<Answers, Problem> {
    let app = sender.app;
    let options = OfferOptions { is_dry_run: dry_run.is_some(), again: terms.again };
    if !options.is_dry_run
        && next_date::is_due(season)
        && !Box::pin(next_date::is_any_waiting(app, season)).await?
    {
        Box::pin(next_date::release_orphans(app, sender.request, season)).await?;
    }

    let (mut batch, shared) = Box::pin(Batch::read(app, season, terms)).await?;
    let mut renewals = Vec::from_iter(rows.iter().map(|&row| batch.prepare(&list[row])));
    Box::pin(batch.adopt_bare_identities(app, list, &mut renewals)).await?;

    let claimants = Vec::from_iter(renewals.iter().flatten().map(Renewal::claimant));
    let others = &Box::pin(OtherTickets::read(app, season, &claimants)).await?;
    let matches = batch.compare(others, (list, rows), &renewals);
    for (renewal, found) in renewals.iter_mut().zip(&matches) {
        let Ok(renewal) = renewal else { continue };
        renewal.obstacle = match found.renewal {
            Some(lead) => Some(already_offered(lead)),
            None => batch.claim(&renewal.seats, &renewal.exceptions).err(),
        };
    }

    let counted = dry_run.unwrap_or_default();
    let claims = standing::claim_all(app, (&batch, others), &mut renewals, counted, options);
    let standing_counts = Box::pin(claims).await?;
    let offers_any = !options.is_dry_run && renewals.iter().any(Result::is_ok);

    let mut decisions = Vec::new();
    for (renewal, &row) in renewals.into_iter().zip(rows) {
        decisions.push(async move {
            let deciding =
                async { Box::pin(renewal?.decide(app, (season, others), row, options)).await };
            match deciding.await {
                Err(problem) if problem.status().is_server_error() => Err(problem),
                verdict => Ok(verdict),
            }
        });
    }
    let verdicts: Vec<_> =
        stream::iter(decisions).buffered(CONCURRENT_OFFERS_MAX).try_collect().await?;

    let (mut outcomes, mut positions, mut offers) = (Vec::new(), Vec::new(), Vec::new());
    for (position, verdict) in verdicts.into_iter().enumerate() {
        outcomes.push(verdict.map(|verdict| match verdict {
            Verdict::Known(is_new) => is_new,
            Verdict::New(offer) => {
                positions.push(position);
                offers.push(*offer);
                true
            }
        }));
    }

    if offers_any {
        let goal = OfferRenewals {
            season: season.id.clone(),
            organisation: season.stored_organisation(),
            date: season.next().id.0,
            checked_seq: (!next_date::is_due(season)).then_some(others.last_seq),
            until_ms: terms.until_ms,
            own_deadline: terms.own_deadline,
            emails: terms.emails.clone(),
            kept: batch.kept_seats(&shared),
            offers,
        };
        for (position, outcome) in positions.into_iter().zip(Box::pin(goal.perform(sender)).await?)
        {
            outcomes[position] = outcome;
        }
    }
    Ok(Answers { outcomes, matches, standing_counts })
}

/// Offers one batch, and waits for its outcome.
pub async fn offer(
    call: &Call,
    season: &Season,
    mut new: NewRenewals,
    is_dry_run: bool,
) -> Result<RenewalResults, Problem> {
    let terms = Box::pin(Terms::parse(&call.app, season, &mut new, BATCH_MAX)).await?;
    let warnings = Box::pin(rename_warnings(&call.app, season, &new.subscribers)).await?;

    let sender = Sender { app: &call.app, request: &call.request, by: call.caller.user };
    let rows = Vec::from_iter(0..new.subscribers.len());
    let dry_run = is_dry_run.then_some(new.standing_counts);
    let Answers { outcomes, matches, standing_counts } =
        Box::pin(offer_batch(sender, season, &terms, (&new.subscribers, &rows), dry_run)).await?;

    let mut results = RenewalResults { warnings, ..RenewalResults::default() };
    if is_dry_run && standing_counts.iter().any(|&count| count > 0) {
        results.standing_counts = standing_counts;
    }
    for (index, (outcome, found)) in outcomes.into_iter().zip(matches).enumerate() {
        results.add(index, outcome, found.other);
    }
    Ok(results)
}

impl RenewalResults {
    fn add(&mut self, index: usize, outcome: Result<bool, Problem>, duplicate: Option<BookingId>) {
        match outcome {
            Ok(true) => {
                self.kept += 1;
                let named = |id: BookingId| DuplicateRenewal { index, booking_id: id.to_string() };
                self.duplicates.extend(duplicate.map(named));
            }
            Ok(false) => self.repeated += 1,
            Err(problem) => self.refused.push(RefusedRenewal {
                index,
                code: problem.code().as_str(),
                event_id: serde_json::from_str(&problem.extra("conflictingEventId")).ok(),
                seat: serde_json::from_str(&problem.extra("seat")).ok(),
                booking_id: serde_json::from_str(&problem.extra("bookingId")).ok(),
                detail: problem.detail,
            }),
        }
    }
}
