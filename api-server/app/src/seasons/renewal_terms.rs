//! The places, prices and deadline that each date of an unpaid renewal must have.
//!
//! They follow from stored facts alone: the lead has the places, concessions and deadline, the season has the prices, and
//! the lead's subscription has the substitutes and the renewal's own prices.

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_domain::places::{PlaceKind, places};
use rowlock_client::imports::BarcodeHash;
use rowlock_client::seasons::{
    ConcessionPrice, OwnPrices, SeasonAmendment, Subscription, Substitute, TypedPrice,
};
use rowlock_client::types::{BookingState, Event, EventId, RequestKey};
use rowlock_client::{CLUSTER, Error};
use rowlock_proto::ErrorCode;
use rowlock_proto::seat_map::flag;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::records::{subscription, typed_concessions};
use super::stock::Plans;
use super::{Season, concessions};
use crate::app::App;

/// Returns a renewal's own prices, with the season's concessions. A correction of `earlier` own prices leaves their
/// concessions as they are.
pub(crate) fn own_prices(
    full: Vec<u64>,
    season: &Season,
    earlier: Option<&OwnPrices>,
) -> OwnPrices {
    let mut concessions = typed_concessions(&season.concessions);
    for concession in &mut concessions {
        if let Some(kept) = earlier.and_then(|own| own_concession(own, &concession.name)) {
            concession.prices = kept.to_vec();
        }
    }
    OwnPrices { full, concessions }
}

/// Returns `None` for a concession that the season has added since the renewal got its own prices.
pub(crate) fn own_concession<'a>(own: &'a OwnPrices, name: &str) -> Option<&'a [u64]> {
    own.concessions.iter().find(|it| it.name == name).map(|it| it.prices.as_slice())
}

/// The part of a subscription that staff can change while its renewal is open.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(from = "ExceptionsJson", into = "ExceptionsJson")]
pub(crate) struct Exceptions {
    pub(crate) prices: Option<OwnPrices>,
    pub(crate) substitutes: Vec<Substitute>,
}

/// [`Exceptions`] in the goal of an operation. The cluster's types have no JSON form.
#[derive(Deserialize, Serialize)]
struct ExceptionsJson {
    prices: Option<Vec<u64>>,
    concessions: Vec<(String, Vec<u64>)>,
    /// The date, the subscriber's own seat, and its substitute.
    substitutes: Vec<(u128, u32, u32)>,
}

impl From<Exceptions> for ExceptionsJson {
    fn from(Exceptions { prices, substitutes }: Exceptions) -> Self {
        let (prices, concessions) = prices.map(|own| (own.full, own.concessions)).unzip();
        Self {
            prices,
            concessions: concessions.into_iter().flatten().map(|it| (it.name, it.prices)).collect(),
            substitutes: substitutes.iter().map(|it| (it.date.0, it.own_seat, it.seat)).collect(),
        }
    }
}

impl From<ExceptionsJson> for Exceptions {
    fn from(json: ExceptionsJson) -> Self {
        let concession = |(name, prices)| ConcessionPrice { name, prices };
        let concessions = json.concessions.into_iter().map(concession).collect();

        let substitute =
            |(date, own_seat, seat)| Substitute { date: EventId(date), own_seat, seat };
        Self {
            prices: json.prices.map(|full| OwnPrices { full, concessions }),
            substitutes: json.substitutes.into_iter().map(substitute).collect(),
        }
    }
}

impl From<Subscription> for Exceptions {
    fn from(Subscription { own_prices, substitutes, .. }: Subscription) -> Self {
        Self { prices: own_prices, substitutes }
    }
}

impl Exceptions {
    pub(crate) fn store_in(&self, subscription: &mut Subscription) {
        subscription.own_prices.clone_from(&self.prices);
        subscription.substitutes.clone_from(&self.substitutes);
    }

    /// Returns each of a subscriber's seats, or its substitute on this date.
    pub(crate) fn seats_on(&self, date: EventId, own_seats: &[u32]) -> Vec<u32> {
        let seat_for = |&own_seat: &u32| {
            let found =
                self.substitutes.iter().find(|it| (it.date, it.own_seat) == (date, own_seat));
            found.map_or(own_seat, |it| it.seat)
        };
        own_seats.iter().map(seat_for).collect()
    }
}

/// The terms of a renewal that a change can replace, as the goal of an operation stores them.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Contents {
    pub(crate) seats: Vec<u32>,
    pub(crate) standing: Vec<u32>,
    pub(crate) types: Vec<String>,
    pub(crate) exceptions: Exceptions,
}

#[derive(Clone, Debug)]
pub(crate) struct RenewalTerms {
    season: Season,
    plans: Plans,
    pub(crate) exceptions: Exceptions,
    pub(crate) seats: Vec<u32>,
    pub(crate) standing: Vec<u32>,
    /// The concession of each place, seats first.
    pub(crate) types: Vec<String>,
    pub(crate) until_ms: u64,
    /// True if staff are extending the deadline. Otherwise a date that refuses it can still be paid until its own.
    pub(crate) is_extension: bool,
}

impl RenewalTerms {
    /// Returns `None` unless `lead` is a renewal.
    pub(crate) async fn read(
        app: &App,
        season: &Season,
        lead: &StoredOrder,
    ) -> Result<Option<Self>, Error> {
        if lead.ledger.season.as_ref().is_none_or(|it| !it.renewal) {
            return Ok(None);
        }

        let exceptions = subscription::read(app, season, lead).await?.into();
        let plans = Box::pin(Plans::read(app, season)).await?;
        Ok(Self::of(season, plans, exceptions, lead))
    }

    /// Returns the terms that one date of a renewal records, with these exceptions.
    pub(crate) fn of(
        season: &Season,
        plans: Plans,
        exceptions: Exceptions,
        order: &StoredOrder,
    ) -> Option<Self> {
        let record = order.ledger.season.as_deref()?;

        // A hold that begins with a substitute names that as its own seat, until it is amended.
        let own_seat = |&seat: &u32| {
            let found =
                exceptions.substitutes.iter().find(|it| (it.date, it.seat) == (order.event, seat));
            found.map_or(seat, |it| it.own_seat)
        };
        let seats = record.seats.iter().map(own_seat).collect();

        Some(Self {
            season: season.clone(),
            plans,
            exceptions,
            seats,
            standing: record.standing.clone(),
            types: concessions::of_order(season, order),
            until_ms: order.expires_ms,
            is_extension: false,
        })
    }

    pub(crate) fn contents(&self) -> Contents {
        Contents {
            seats: self.seats.clone(),
            standing: self.standing.clone(),
            types: self.types.clone(),
            exceptions: self.exceptions.clone(),
        }
    }

    pub(super) fn set_contents(&mut self, contents: Contents) {
        let Contents { seats, standing, types, exceptions } = contents;
        (self.seats, self.standing, self.types) = (seats, standing, types);
        self.exceptions = exceptions;
    }

    pub(crate) fn season_id(&self) -> &str {
        &self.season.id
    }

    /// Returns the season with the prices of this renewal. No concession costs more than its own price.
    pub(crate) fn priced_season(&self) -> Season {
        let mut season = self.season.clone();
        if let Some(own) = &self.exceptions.prices {
            season.prices.clone_from(&own.full);
            for concession in &mut season.concessions {
                if let Some(kept) = own_concession(own, &concession.name) {
                    concession.prices = kept.to_vec();
                }
                for (price, &full) in concession.prices.iter_mut().zip(&own.full) {
                    *price = full.min(*price);
                }
            }
        }
        season
    }

    /// Returns each place with its concession.
    pub(crate) fn typed_places(&self) -> Vec<(PlaceKind, String)> {
        let seats = self.seats.iter().copied().map(PlaceKind::Seat);
        let places = seats.chain(self.standing.iter().copied().map(PlaceKind::Area));
        places.zip(self.types.iter().cloned()).collect()
    }

    /// Counts the places that have this concession, and the wheelchair spaces among the others.
    fn count_type(&self, name: &str) -> (usize, usize) {
        let (mut count, mut wheelchairs) = (0, 0);
        for (place, ticket_type) in self.typed_places() {
            if ticket_type == name {
                count += 1;
            } else if let PlaceKind::Seat(seat) = place
                && self.plans.next.place(seat).is_some_and(|it| it.has_flag(flag::WHEELCHAIR))
            {
                wheelchairs += 1;
            }
        }
        (count, wheelchairs)
    }

    /// Refuses a subscriber's change that exceeds a ticket type's limit by more than `old` did. The cluster applies no such
    /// limit to a renewal, so that staff can offer what a subscriber had.
    pub(crate) async fn check_type_limits(&self, app: &App, old: &Self) -> Result<(), Problem> {
        if self.types.iter().all(String::is_empty) {
            return Ok(());
        }
        let refusal = |name: &str, limit: usize| {
            let detail = format!("the renewal can have up to {limit} tickets of the type {name:?}");
            Problem::new(ErrorCode::TicketTypeLimit, detail)
                .with("name", json!(name))
                .with("maxPerBooking", json!(limit))
        };

        for date in Vec::from_iter(self.season.remaining()) {
            let offered = app.inventory.terms_summary(date.id).await?.value.ticket_types;
            for (ticket_type, _) in offered {
                let name = ticket_type.name.as_str();
                let (has, wheelchairs) = self.count_type(name);
                let (had, old_wheelchairs) = old.count_type(name);

                let most = ticket_type.per_booking_max as usize;
                if most != 0 && has > most.max(had) {
                    return Err(refusal(name, most));
                }
                let unaccompanied = has.saturating_sub(wheelchairs);
                if ticket_type.companion && unaccompanied > had.saturating_sub(old_wheelchairs) {
                    return Err(refusal(name, wheelchairs));
                }
            }
        }
        Ok(())
    }

    pub(crate) fn seats_on(&self, date: EventId) -> Vec<u32> {
        self.exceptions.seats_on(date, &self.seats)
    }

    /// Returns each place's type with its share of one date. A substitute costs as much as the seat that it stands for.
    pub(crate) fn priced(&self, date: &Event) -> Vec<TypedPrice> {
        let season = self.priced_season();
        let priced = |(place, name): (PlaceKind, String)| {
            let shares = season.shares_of(date, &name);
            let category = self.plans.category_of(place, &self.exceptions.substitutes);
            let share = category.and_then(|category| shares.get(category as usize));
            TypedPrice::new(name, share.copied().unwrap_or(0))
        };
        self.typed_places().into_iter().map(priced).collect()
    }

    /// True if a seat has another category on this date than the one that decides its price.
    fn has_other_category_on(&self, date: EventId) -> bool {
        self.seats.iter().copied().map(PlaceKind::Seat).any(|seat| {
            let usual = self.plans.category_of(seat, &self.exceptions.substitutes);
            self.plans.of(date).category_of(seat) != usual
        })
    }

    /// Refuses places that the plans of the remaining dates don't agree on.
    pub(crate) fn check_plans(&self) -> Result<(), Problem> {
        let places = self.typed_places().into_iter().map(|(place, _)| place);
        self.plans.check_places(places, &self.exceptions.substitutes)
    }

    pub(crate) fn are_met_by(&self, order: &StoredOrder, date: &Event) -> bool {
        order.expires_ms >= self.until_ms && self.match_places_of(order, date)
    }

    /// True if the booking holds the places that its date is to have, whatever their concessions and prices.
    pub(crate) fn are_held_by(&self, order: &StoredOrder) -> bool {
        let seats = self.seats_on(order.event).into_iter().map(PlaceKind::Seat);
        let wanted = seats.chain(self.standing.iter().copied().map(PlaceKind::Area));
        places(order).map(|it| it.kind).eq(wanted)
    }

    /// True if the date has these places, concessions and prices, whatever its deadline.
    pub(super) fn match_places_of(&self, order: &StoredOrder, date: &Event) -> bool {
        let prices = self.priced(date).into_iter().map(|it| it.price);

        order.ledger.season.as_ref().is_some_and(|it| it.seats == self.seats)
            && self.are_held_by(order)
            && places(order).map(|it| it.price).eq(prices)
            && concessions::of_order(&self.season, order) == self.types
    }

    /// Amends the hold of one date, unless it meets the terms. Returns it as it is then.
    pub(crate) async fn apply(
        &self,
        app: &App,
        (order, date): (StoredOrder, &Event),
        cards: Vec<BarcodeHash>,
        request_key: RequestKey,
    ) -> Result<StoredOrder, Error> {
        if self.are_met_by(&order, date) {
            return Ok(order);
        }

        let seen = order.ledger.season.as_deref().cloned().unwrap_or_default();
        let mut amendment = SeasonAmendment::default();
        (amendment.seen_seats, amendment.seen_standing) = (seen.seats, seen.standing);
        (amendment.seats, amendment.standing) = (self.seats.clone(), self.standing.clone());
        amendment.held_seats = self.seats_on(date.id);
        amendment.prices = self.priced_season().shares(date);
        (amendment.until_ms, amendment.cards) = (self.until_ms, cards);
        // Without types, the cluster would price the places by the categories of this date.
        if self.types.iter().any(|name| !name.is_empty()) || self.has_other_category_on(date.id) {
            amendment.types = self.priced(date);
        }

        let amend = app.inventory.amend_season_hold(order.id, amendment, CLUSTER, request_key);
        match Box::pin(amend).await {
            Ok(amended) => Ok(amended.value),
            Err(Error::Refused(_))
                if !self.is_extension
                    && order.state == BookingState::Held
                    && self.match_places_of(&order, date) =>
            {
                Ok(order)
            }
            Err(error) => Err(error),
        }
    }
}
