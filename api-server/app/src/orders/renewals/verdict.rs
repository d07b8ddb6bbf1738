//! Decides whether one row of a list gets a new offer. Its earlier offers are found by the keys that follow from the row.

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use rowlock_client::seasons::SeasonHold;
use rowlock_client::types::{Buyer, EventId, RequestKey, UserId};
use rowlock_client::{Error, subject};
use rowlock_proto::ErrorCode;

use super::offers::Offer;
use super::other_tickets::{Claimant, OtherTickets, Row, person_of};
use super::{dates_of_leads, has_ended, next_date};
use crate::app::App;
use crate::request::Request;
use crate::seasons::holds::{self, is_incomplete, list_under_address};
use crate::seasons::renewal_fate::Fate;
use crate::seasons::renewal_terms::Exceptions;
use crate::seasons::{Season, renewal_amendment, renewal_moves};

/// Limit of the offers of the same places to one subscriber.
const GENERATIONS_MAX: u32 = 16;

/// The renewal that a row of a list asks for.
pub(super) struct Renewal {
    /// The lead, without its user. It names the seats that are held on the next date.
    pub(super) hold: SeasonHold,
    /// The subscriber's own seats.
    pub(super) seats: Vec<u32>,
    /// The concession of each place.
    pub(super) types: Vec<String>,
    /// Tells this renewal from all others of the season.
    pub(super) identity: String,
    /// The identity that the row would have without its reference, if it has one.
    pub(super) bare_identity: Option<String>,
    pub(super) reference: String,
    pub(super) exceptions: Exceptions,
    /// The reason why it can't get a new offer. Its own renewal from an earlier batch may have the places.
    pub(super) obstacle: Option<Problem>,
}

/// The answer for one subscriber, as far as their earlier offers decide it.
pub(super) enum Verdict {
    /// True if their renewal has got a new link, or in a dry run if they would get an offer.
    Known(bool),
    New(Box<Offer>),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct OfferOptions {
    pub(super) is_dry_run: bool,
    /// If true, an offer that has ended unpaid is followed by a new one.
    pub(super) again: bool,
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

    pub(super) fn lead_hold(&self, generation: u32) -> (SeasonHold, RequestKey) {
        let (guest, key) = self.lead_of(&self.identity, generation);
        let mut hold = self.hold.clone();
        hold.user = guest;
        (hold, key)
    }

    pub(super) fn claimant(&self) -> Claimant {
        let Buyer { name, email, .. } = self.hold.buyer.clone().unwrap_or_default();
        Claimant {
            reference: self.reference.clone(),
            person: person_of(&email, &name),
            name,
            seats: self.seats.clone(),
            standing: self.hold.date.standing.clone(),
        }
    }

    pub(super) fn row(&self) -> Row {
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

    pub(super) async fn was_offered_only_bare(
        &self,
        app: &App,
        dates: &[EventId],
    ) -> Result<bool, Error> {
        let Some(bare) = &self.bare_identity else { return Ok(false) };
        Ok(self.was_offered(app, dates, bare).await?
            && !self.was_offered(app, dates, &self.identity).await?)
    }

    /// Returns the latest lead of each earlier offer, by generation. An offer may have been made on a date that is gone,
    /// and may have moved from there.
    pub(super) async fn earlier_leads(
        &self,
        app: &App,
        season: &Season,
    ) -> Result<Vec<StoredOrder>, Error> {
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
    pub(super) async fn follow_ended(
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

    pub(super) async fn decide(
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

pub(super) fn lapsed() -> Problem {
    Problem::new(
        ErrorCode::BookingExpired,
        "the earlier offer was declined or has expired; offer it again, or sell these places at the desk",
    )
}
