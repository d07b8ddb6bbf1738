//! The request that offers renewals, the checks of all that is not one of its rows, and its answer.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use rowlock_client::seasons::{RENEWAL_MS_MAX, Substitute};
use rowlock_client::types::{BookingId, Cart, EventId};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::are_seats_on_sale;
use super::reminders::EmailSettings;
use crate::app::App;
use crate::events::season_rules::season_sale_end_ms;
use crate::fields::parse_time;
use crate::layout::Layout;
use crate::places::SEATS_MAX;
use crate::seasons::renewal_terms::Exceptions;
use crate::seasons::stock::Plans;
use crate::seasons::subscribers::{SubscribedPlace, Subscriber};
use crate::seasons::{Season, SeasonStatus, concessions, holds, setup};

const SUBSTITUTES_MAX: usize = 500;

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewRenewals {
    /// The deadline: within 90 days, and before the season's next date. A renewal that exists keeps its own.
    renew_until: String,
    /// At most 500 in a batch, and 25,000 in a list that is offered in the background.
    #[schema(min_items = 1, max_items = 25000)]
    pub(super) subscribers: Vec<Subscriber>,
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
    pub(super) standing_counts: Vec<u32>,
}

#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SubstituteSeat {
    /// A remaining date of the season.
    pub(super) event_id: String,
    /// The subscriber's own seat, which decides the price.
    pub(super) seat: SubscribedPlace,
    /// A seat in the plan of that date.
    pub(super) substitute: SubscribedPlace,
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

impl RenewalResults {
    pub(super) fn new(warnings: Vec<String>, standing_counts: Vec<u32>) -> Self {
        Self { warnings, standing_counts, ..Self::default() }
    }

    pub(super) fn add(
        &mut self,
        index: usize,
        outcome: Result<bool, Problem>,
        duplicate: Option<BookingId>,
    ) {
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

/// The terms that all subscribers of a list share.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Terms {
    pub(super) until_ms: u64,
    pub(super) again: bool,
    pub(super) own_deadline: bool,
    /// The substitutes of all subscribers.
    pub(super) exceptions: Exceptions,
    pub(super) emails: EmailSettings,
}

impl Terms {
    /// Checks everything but the subscribers' rows. In those, it clears the ticket type that is the full price.
    pub(super) async fn parse(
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

/// Refuses an offer as a whole.
pub(super) fn check_season(
    season: &Season,
    until_ms: u64,
    may_be_late: bool,
) -> Result<(), Problem> {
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

pub(super) fn parse_substitutes(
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
pub(super) fn check_substitutes(own: &[u32], substitutes: &[Substitute]) -> Result<(), Problem> {
    if substitutes.iter().any(|it| own.contains(&it.seat)) {
        return Err(Problem::field("substitutes", "must not be the subscriber's own seats"));
    }
    Ok(())
}

/// Refuses a deadline until which a subscriber could not pay.
pub(super) fn check_deadline(season: &Season, until_ms: u64) -> Result<(), Problem> {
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

/// Merges repeated seats, and has one area for each standing place.
pub(super) fn cart_of(layout: &Layout, places: &[SubscribedPlace]) -> Result<Cart, Problem> {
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
