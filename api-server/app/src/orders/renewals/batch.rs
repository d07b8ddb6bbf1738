//! Prepares a batch of subscribers: turns each row into a renewal, finds the tickets that it stands for, and claims its seats.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_domain::places::PlaceKind;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::key::normal_email;
use rowlock_client::seasons::{SeasonHold, Substitute};
use rowlock_client::types::{Buyer, EventId, SeatState, Seats, UserId};
use rowlock_client::{Answered, Error};
use rowlock_proto::ErrorCode;

use super::offers::KeptSeats;
use super::other_tickets::{Match, OtherTickets, person_of};
use super::request::{Terms, cart_of, check_substitutes};
use super::verdict::Renewal;
use super::{CONCURRENT_OFFERS_MAX, dates_of_leads};
use crate::app::App;
use crate::auth::person::plain_address;
use crate::layout::{Layout, SeatLabel};
use crate::orders::{buyer_details, season_sales};
use crate::seasons::renewal_terms::Exceptions;
use crate::seasons::stock::{Plans, seats_with_shared};
use crate::seasons::subscribers::{SubscribedPlace, Subscriber};
use crate::seasons::{Season, holds};

/// A list may have any reference, but a query can name only this much of it, so no more is stored.
const REFERENCE_BYTES_MAX: usize = 1_024;

/// The places of the season while one batch is checked.
pub(super) struct Batch<'a> {
    pub(super) season: &'a Season,
    pub(super) plans: Plans,
    pub(super) dates: Vec<Answered<Seats>>,
    until_ms: u64,
    substitutes: Vec<Substitute>,
    claimed: BTreeSet<(EventId, u32)>,
    /// The claimed seats that have no substitute on any date.
    to_keep: BTreeSet<u32>,
}

impl<'a> Batch<'a> {
    /// Also returns the free seats that other seasons keep.
    pub(super) async fn read(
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

    pub(super) fn prepare(&self, subscriber: &Subscriber) -> Result<Renewal, Problem> {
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
    pub(super) async fn adopt_bare_identities(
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
    pub(super) fn compare(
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
    pub(super) fn claim(
        &mut self,
        own_seats: &[u32],
        exceptions: &Exceptions,
    ) -> Result<(), Problem> {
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
    pub(super) fn kept_seats(&self, shared: &BTreeSet<u32>) -> KeptSeats {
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

pub(super) fn taken(layout: &Layout, seat: u32) -> Problem {
    let SeatLabel { section, row, seat_number, .. } = SeatLabel::of(layout, seat);
    Problem::new(
        ErrorCode::SeatTaken,
        format!("{section}, row {row}, seat {seat_number} is not free"),
    )
}

fn stored_reference(reference: &str) -> &str {
    &reference[..reference.floor_char_boundary(REFERENCE_BYTES_MAX)]
}
