//! Finds the renewals and season tickets that the subscribers of a list have already.
//!
//! The key of an offer follows from its row's reference, holder and places, so a corrected row has another key. Its
//! renewal is then found by the stored reference, or by its holder. One person may rightly have several, so each renewal
//! stands for one row only, and the closest match counts first:
//!
//! 1. The renewal was offered for this very row.
//! 2. It has the row's places, and its reference or its holder.
//! 3. It has the row's reference.
//! 4. It has the row's holder, no reference tells them apart, and the row has had no offer of its own.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::key::normal_email;
use rowlock_client::seasons::{SeasonBooking, SeasonDate, SeasonHoldFilter};
use rowlock_client::types::{BookingId, BookingState, Buyer, EventId, UserId};
use rowlock_proto::ErrorCode;

use super::{CONCURRENT_OFFERS_MAX, dates_of_leads};
use crate::access::find::optional;
use crate::app::App;
use crate::seasons::Season;
use crate::seasons::records::subscription;
use crate::seasons::renewal_fate::{Fate, earliest_end_ms, may_be_same_name};
use crate::seasons::subscriptions::holder_of;

/// The facts by which a row of a list and a ticket are compared.
#[derive(Clone, Debug, Default)]
pub(super) struct Claimant {
    pub(super) reference: String,
    /// The email address, or without one the name.
    pub(super) person: String,
    pub(super) name: String,
    pub(super) seats: Vec<u32>,
    pub(super) standing: Vec<u32>,
}

pub(super) fn person_of(email: &str, name: &str) -> String {
    if email.is_empty() { name.to_owned() } else { normal_email(email) }
}

impl Claimant {
    fn has_same_reference(&self, other: &Self) -> bool {
        !self.reference.is_empty() && self.reference == other.reference
    }

    fn has_same_holder(&self, other: &Self) -> bool {
        !self.person.is_empty()
            && self.person == other.person
            && may_be_same_name(&self.name, &other.name)
    }

    fn has_same_places(&self, other: &Self) -> bool {
        if self.seats.is_empty() && other.seats.is_empty() {
            return self.standing == other.standing;
        }
        self.seats.iter().any(|seat| other.seats.contains(seat))
    }

    fn is_same_with_places(&self, other: &Self) -> bool {
        (self.has_same_reference(other) || self.has_same_holder(other))
            && self.has_same_places(other)
    }

    fn is_same_with_other_places(&self, other: &Self) -> bool {
        self.has_same_holder(other) && (self.reference.is_empty() || other.reference.is_empty())
    }
}

/// A row of a list, with the users that the leads of its own offers would have.
#[derive(Debug)]
pub(super) struct Row {
    pub(super) claimant: Claimant,
    pub(super) guests: Vec<UserId>,
}

/// A renewal in any state, or a season ticket that was paid.
#[derive(Debug)]
struct Ticket {
    lead: BookingId,
    user: UserId,
    created_ms: u64,
    is_renewal: bool,
    /// It is open or paid.
    is_current: bool,
    claimant: Claimant,
}

impl Ticket {
    /// True if it has a seat of the `ended` offer, or was bought with as many places since that ended.
    fn replaces(&self, ended: &StoredOrder, holder: &Buyer) -> bool {
        let Some(offered) = ended.ledger.season.as_deref() else { return false };
        let Claimant { person, name, seats, standing, .. } = &self.claimant;
        if !self.is_current || *person != person_of(&holder.email, &holder.name) {
            return false;
        }

        let shares_seat = seats.iter().any(|seat| offered.seats.contains(seat));
        let is_bought_instead = !self.is_renewal
            && self.created_ms >= earliest_end_ms(ended)
            && seats.len() + standing.len() >= offered.seats.len() + offered.standing.len()
            && may_be_same_name(name, &holder.name);
        let may_follow = self.is_renewal || self.created_ms >= ended.created_ms;
        (shares_seat && may_follow) || is_bought_instead
    }
}

/// The result of comparing one row with the tickets.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Match {
    /// The open or paid renewal that the row stands for, although it was offered with other details.
    pub(super) renewal: Option<BookingId>,
    /// A ticket under the row's address, or else its name, that stands for no row.
    pub(super) other: Option<BookingId>,
}

type Rule<'a> = &'a dyn Fn(&Row, &Claimant) -> bool;

/// Returns the refusal of a row whose subscriber has this renewal.
pub(super) fn already_offered(lead: BookingId) -> Problem {
    let detail = format!(
        "this subscriber already has the renewal {}; change the seats or the buyer of that order. For a further \
         subscription, list both",
        lead.reference()
    );
    Problem::new(ErrorCode::AlreadyExists, detail).with("bookingId", lead.to_string().into())
}

/// The persons and references to look for.
#[derive(Debug, Default)]
struct Wanted {
    persons: BTreeSet<String>,
    references: BTreeSet<String>,
}

impl Wanted {
    fn of<'a>(claimants: impl Iterator<Item = &'a Claimant>) -> Self {
        let mut wanted = Self::default();
        for claimant in claimants {
            wanted.persons.insert(claimant.person.clone());
            wanted.references.insert(claimant.reference.clone());
        }
        wanted.persons.remove("");
        wanted.references.remove("");
        wanted
    }

    fn includes(&self, person: &str, reference: &str) -> bool {
        self.persons.contains(person) || self.references.contains(reference)
    }
}

/// True if a ticket is open or paid. Its lead may have lost its date, or have been refunded alone.
async fn is_current(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
    record: &SeasonDate,
) -> Result<bool, Problem> {
    match lead.state {
        BookingState::Held
        | BookingState::Paying
        | BookingState::Capturing
        | BookingState::Confirmed => Ok(true),
        BookingState::Expired => Ok(false),
        BookingState::Released => Ok(season.is_cancelled(lead.event)
            && Box::pin(Fate::of(app, season, lead, record)).await? == Fate::Waiting),
        BookingState::RefundDue | BookingState::Refunded => {
            for &part in record.parts.iter().rev() {
                let part = optional(app.inventory.booking(part).await)?;
                if part.is_some_and(|part| part.value.state == BookingState::Confirmed) {
                    return Ok(true);
                }
            }
            Ok(false)
        }
    }
}

/// Returns the ticket of a lead, if it is wanted. The cluster returns too many of those that it can't compare.
async fn read_ticket(
    app: &App,
    season: &Season,
    wanted: &Wanted,
    found: &SeasonBooking,
) -> Result<Option<Ticket>, Problem> {
    let lead = &found.order;
    let Some(record) = lead.ledger.season.as_deref() else { return Ok(None) };

    // Anybody can enter another's address for a hold, so only the payment makes it theirs.
    let was_paid = lead.state.was_sold() || lead.state == BookingState::RefundDue;
    if !record.renewal && !was_paid {
        return Ok(None);
    }

    let holder = Box::pin(holder_of(app, lead)).await?;
    let person = person_of(&holder.email, &holder.name);

    // The reference of a lead without a record costs a query.
    let mut reference = String::new();
    if record.renewal && (wanted.persons.contains(&person) || !wanted.references.is_empty()) {
        reference = Box::pin(subscription::of(app, season, found)).await?.reference;
    }
    if !wanted.includes(&person, &reference) {
        return Ok(None);
    }

    let (seats, standing) = (record.seats.clone(), record.standing.clone());
    Ok(Some(Ticket {
        lead: lead.id,
        user: lead.user,
        created_ms: lead.created_ms,
        is_renewal: record.renewal,
        is_current: Box::pin(is_current(app, season, lead, record)).await?,
        claimant: Claimant { reference, person, name: holder.name, seats, standing },
    }))
}

/// Returns the leads of a date after the booking `after_seq` that may belong to these persons or references.
pub(super) async fn leads_of(
    app: &App,
    season: &Season,
    (date, after_seq): (EventId, u32),
    persons: Vec<String>,
) -> Result<Vec<SeasonBooking>, Problem> {
    // Without persons, the filter would select everybody.
    let mut next = (!persons.is_empty()).then_some(after_seq);
    let filter = SeasonHoldFilter {
        season: season.id.clone(),
        only_leads: true,
        persons,
        ..SeasonHoldFilter::default()
    };

    let mut leads = Vec::new();
    while let Some(after) = next {
        let mut page;
        (page, next) = Box::pin(app.inventory.season_holds(date, &filter, after, 0)).await?.value;
        leads.append(&mut page);
    }
    Ok(leads)
}

/// The tickets that have the person or the reference of some rows.
#[derive(Debug, Default)]
pub(super) struct OtherTickets {
    wanted: Wanted,
    tickets: Vec<Ticket>,
    /// Any ticket of these rows that is held on the season's next date later has a higher sequence number.
    pub(super) last_seq: u32,
}

impl OtherTickets {
    pub(super) async fn read(
        app: &App,
        season: &Season,
        claimants: &[Claimant],
    ) -> Result<Self, Problem> {
        let starts = Vec::from_iter(dates_of_leads(season).into_iter().map(|date| (date, 0)));
        Box::pin(Self::read_from(app, season, claimants, &starts)).await
    }

    /// Reads the leads of each date in `starts` that follow the booking with the given sequence number.
    pub(super) async fn read_from(
        app: &App,
        season: &Season,
        claimants: &[Claimant],
        starts: &[(EventId, u32)],
    ) -> Result<Self, Problem> {
        let wanted = Wanted::of(claimants.iter());
        let persons = Vec::from_iter(wanted.persons.union(&wanted.references).cloned());

        let (mut tickets, mut last_seq) = (Vec::new(), 0);
        for &start in starts {
            let leads = Box::pin(leads_of(app, season, start, persons.clone())).await?;
            last_seq = leads.last().map_or(0, |lead| lead.order.id.locator().seq());

            let reads =
                Vec::from_iter(leads.iter().map(|it| read_ticket(app, season, &wanted, it)));
            let found: Vec<_> =
                stream::iter(reads).buffered(CONCURRENT_OFFERS_MAX).try_collect().await?;
            tickets.extend(found.into_iter().flatten());
        }
        Ok(Self { wanted, tickets, last_seq })
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.tickets.is_empty()
    }

    /// Returns a test of whether a row with a person and a reference may stand for one of the tickets.
    pub(super) fn concern(&self) -> impl Fn(&str, &str) -> bool + use<> {
        let held = Wanted::of(self.tickets.iter().map(|ticket| &ticket.claimant));
        move |person, reference| held.includes(person, reference)
    }

    /// True if the `listed` subscriber has a seat of the `ended` offer again, or has bought as many places since it ended.
    pub(super) async fn replace(
        &self,
        app: &App,
        season: &Season,
        listed: Option<&Buyer>,
        ended: &StoredOrder,
    ) -> Result<bool, Problem> {
        let is_replaced = |found: &Self, holder: &Buyer| {
            found.tickets.iter().any(|ticket| ticket.replaces(ended, holder))
        };
        if listed.is_some_and(|listed| is_replaced(self, listed)) {
            return Ok(true);
        }

        // The offer's address may have been corrected to one that the batch does not name.
        let Some(corrected) = ended.extras.buyer.as_deref() else { return Ok(false) };
        let person = person_of(&corrected.email, &corrected.name);
        if self.wanted.persons.contains(&person) {
            return Ok(is_replaced(self, corrected));
        }

        let claimants = [Claimant { person, ..Claimant::default() }];
        let found = Box::pin(Self::read(app, season, &claimants)).await?;
        Ok(is_replaced(&found, corrected))
    }

    /// Compares rows with the tickets. Both the rows and their matches go by their positions in the list.
    pub(super) fn compare(&self, rows: &BTreeMap<usize, Row>) -> BTreeMap<usize, Match> {
        let (current, ended): (Vec<&Ticket>, Vec<&Ticket>) =
            self.tickets.iter().partition(|ticket| ticket.is_current);
        let users: BTreeSet<UserId> = current.iter().map(|ticket| ticket.user).collect();
        let is_explained = |row: &Row| row.guests.iter().any(|guest| users.contains(guest));

        let own_guests: BTreeSet<&UserId> = rows.values().flat_map(|row| &row.guests).collect();
        let mut unexplained = current;
        unexplained.retain(|ticket| !own_guests.contains(&ticket.user));

        let had_own_offer = |row: &Row| {
            ended.iter().any(|ticket| {
                row.guests.contains(&ticket.user)
                    || row.claimant.is_same_with_places(&ticket.claimant)
            })
        };
        let rules: [Rule<'_>; 3] = [
            &|row, held| row.claimant.is_same_with_places(held),
            &|row, held| row.claimant.has_same_reference(held),
            &|row, held| row.claimant.is_same_with_other_places(held) && !had_own_offer(row),
        ];

        let mut matches = vec![Match::default(); rows.len()];
        for rule in rules {
            for (row, found) in rows.values().zip(&mut matches) {
                if found.renewal.is_some() || is_explained(row) {
                    continue;
                }
                let fits = |ticket: &&Ticket| ticket.is_renewal && rule(row, &ticket.claimant);
                found.renewal =
                    unexplained.iter().position(fits).map(|at| unexplained.remove(at).lead);
            }
        }

        for (row, found) in rows.values().zip(&mut matches) {
            let person = &row.claimant.person;
            let other = unexplained.iter().find(|ticket| ticket.claimant.person == *person);
            found.other = other.filter(|_| !person.is_empty()).map(|ticket| ticket.lead);
        }
        rows.keys().copied().zip(matches).collect()
    }
}
