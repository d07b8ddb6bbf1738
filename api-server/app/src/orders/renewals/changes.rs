//! Changes open renewals. Their bookings and links stay the same.
//!
//! A change stores the renewal's exceptions, amends the lead, amends the other dates, and links them again. The code
//! handles these failures:
//! - A new seat is not free on one date: the change is refused before it begins.
//! - A seat is taken after that check: the earlier places and prices are restored. A later deadline stays, and a date
//!   that has refused it can be paid until its own.
//! - The server crashes: whoever opens or pays the renewal next finishes what was stored, and so does `upkeep.rs`.
//! - Two changes overlap: the one that ends last gives all dates the places that the lead has then.
//! - A payment begins first: the lead refuses the change. Otherwise the payment is refused until all dates agree
//!   (`seasons/renewal_payment.rs`).

use std::collections::{BTreeMap, BTreeSet};

use api_base::money::Decimal;
use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::{StreamExt as _, stream};
use rowlock_client::Answered;
use rowlock_client::types::{BookingState, Cart, SeatState};
use rowlock_proto::ErrorCode;
use rowlock_proto::shard::hash64;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    CONCURRENT_RENEWALS_MAX, SubstituteSeat, cart_of, check_deadline, check_substitutes, next_date,
    parse_substitutes, record_deadline, taken,
};
use crate::access::booking_pages::read_orders;
use crate::access::order::OrderAccess;
use crate::access::{Permission, sold_by};
use crate::app::{App, Call};
use crate::fields::parse_time;
use crate::layout::Layout;
use crate::notify::renewals::{self, News};
use crate::orders::season_sales;
use crate::places::SEATS_MAX;
use crate::seasons::holds::{self, SeasonTicket};
use crate::seasons::renewal_terms::{Exceptions, OwnPrices, RenewalTerms};
use crate::seasons::stock::{Plans, seats_by_date};
use crate::seasons::subscribers::{PAGE_BOOKINGS, SubscribedPlace};
use crate::seasons::{Season, SeasonStatus, concessions, deadline, setup};

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RenewalChange {
    /// All places that the renewal is to have. Only staff may give it more than it has. Without `ticketType`, a place
    /// that it has already keeps its concession, and a new place gets that of one that is given up. The name of the next
    /// date's first ticket type stands for the full price.
    #[schema(min_items = 1, max_items = 100)]
    places: Option<Vec<SubscribedPlace>>,
    /// All substitutes that it is to have. For staff only.
    #[schema(max_items = 500)]
    substitutes: Option<Vec<SubstituteSeat>>,
    /// Its own price for all dates, for each category that has places. It also keeps the prices that the season's
    /// concessions have at that time. An empty object returns it to the season's prices. For those who manage the season.
    #[schema(value_type = Option<BTreeMap<String, f64>>)]
    prices: Option<BTreeMap<String, Decimal>>,
    /// A later deadline. For staff only.
    renew_until: Option<String>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RenewalExtension {
    /// Within 90 days, and before the season's next date. A renewal with a later deadline keeps that.
    renew_until: String,
    /// `nextCursor` of the answer before.
    cursor: Option<String>,
}

#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExtendedRenewals {
    /// The number of renewals in this page that are open until the deadline, or longer.
    extended: usize,
    /// The ids of the renewals that could not be extended, such as those in payment.
    refused_booking_ids: Vec<String>,
    /// Send it as `cursor` to extend the next page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

fn not_open() -> Problem {
    Problem::new(
        ErrorCode::BookingStateConflict,
        "the booking is not a renewal that waits for its payment",
    )
}

fn check_open(ticket: &SeasonTicket) -> Result<(), Problem> {
    let lead = ticket.lead();
    if ticket.record.renewal && lead.state == BookingState::Expired {
        let detail = "the renewal has expired; the box office can offer it again";
        return Err(Problem::new(ErrorCode::BookingExpired, detail));
    }
    let is_waiting = lead.state == BookingState::Released
        && ticket.parts().iter().any(|(part, _)| part.state == BookingState::Held);
    if ticket.record.renewal && is_waiting {
        let detail = "the renewal's first date is cancelled; change it once it has moved to the next, in a few minutes";
        return Err(Problem::new(ErrorCode::BookingStateConflict, detail));
    }
    if holds::is_open_renewal(lead) { Ok(()) } else { Err(not_open()) }
}

const fn place_count(terms: &RenewalTerms) -> usize {
    terms.seats.len() + terms.standing.len()
}

/// Refuses the repeated seats that an offer merges, since the renewal would lose a place for each.
fn exact_cart_of(layout: &Layout, places: &[SubscribedPlace]) -> Result<Cart, Problem> {
    if places.len() > SEATS_MAX {
        return Err(Problem::field("places", format!("must have at most {SEATS_MAX} items")));
    }
    let cart = cart_of(layout, places)?;
    if cart.seats.len() + cart.areas.len() < places.len() {
        return Err(Problem::field("places", "must name each seat only once"));
    }
    Ok(cart)
}

/// True if `new` has a seat that `old` lacks, or more standing places in an area.
fn gains_place(old: &RenewalTerms, new: &RenewalTerms) -> bool {
    let count = |areas: &[u32], area: u32| areas.iter().filter(|&&it| it == area).count();
    let gains_seat = new.seats.iter().any(|seat| !old.seats.contains(seat));
    let gains_standing =
        new.standing.iter().any(|&area| count(&new.standing, area) > count(&old.standing, area));
    gains_seat || gains_standing
}

impl RenewalChange {
    /// Returns the only change that a subscriber may make.
    pub const fn of_places(places: Vec<SubscribedPlace>) -> Self {
        Self { places: Some(places), substitutes: None, prices: None, renew_until: None }
    }

    const fn needs_staff(&self) -> bool {
        self.substitutes.is_some() || self.prices.is_some() || self.renew_until.is_some()
    }

    /// Returns the terms that result from the change. `full_type` is the ticket type that has the full price.
    fn applied_to(
        &self,
        (lead, old): (&StoredOrder, &RenewalTerms),
        season: &Season,
        plans: &Plans,
        full_type: &str,
    ) -> Result<RenewalTerms, Problem> {
        let mut new = old.clone();
        if let Some(places) = &self.places {
            let cart = exact_cart_of(&plans.next, places)?;
            let record = season_sales::record_of(season, &cart)?;

            let mut named = season_sales::unchecked_types_of(&cart);
            let are_chosen = Vec::from_iter(named.iter().map(|name| !name.is_empty()));
            concessions::clear_type(full_type, &mut named);
            concessions::check(season, &named)?;

            let kinds = Vec::from_iter(holds::places(&record));
            let kept = concessions::of_places(season, lead, &kinds);
            let types = named.into_iter().zip(kept).zip(&are_chosen);
            new.types = types
                .map(|((named, kept), &is_chosen)| if is_chosen { named } else { kept })
                .collect();
            concessions::hand_on_unless_chosen(
                old.typed_places(),
                &kinds,
                &mut new.types,
                &are_chosen,
            );

            new.exceptions.substitutes.retain(|it| {
                record.seats.contains(&it.own_seat) && !record.seats.contains(&it.seat)
            });
            (new.seats, new.standing) = (record.seats, record.standing);
        }

        if let Some(given) = &self.substitutes {
            new.exceptions.substitutes = parse_substitutes(season, plans, given)?;
            if new.exceptions.substitutes.iter().any(|it| !new.seats.contains(&it.own_seat)) {
                return Err(Problem::field("substitutes", "must stand for seats of this renewal"));
            }
            check_substitutes(&new.seats, &new.exceptions)?;
        }
        if self.places.is_some() || self.substitutes.is_some() {
            new.check_plans()?;
        }

        if let Some(given) = &self.prices {
            new.exceptions.prices = if given.is_empty() {
                None
            } else {
                let currency = &season.next().spec.currency;
                let full = setup::stored_prices("prices", given, &plans.next, currency)?;
                Some(OwnPrices::new(full, season, old.exceptions.prices.as_ref()))
            };
        }

        if let Some(text) = &self.renew_until {
            new.until_ms = parse_time("renewUntil", text)?;
            new.is_extension = true;
            check_deadline(season, new.until_ms)?;
            if new.until_ms < old.until_ms {
                return Err(Problem::field(
                    "renewUntil",
                    "must not be before the renewal's deadline",
                ));
            }
        }
        Ok(new)
    }
}

/// Refuses a subscriber's change that only staff may make.
fn check_own_change(
    season: &Season,
    old: &RenewalTerms,
    new: &RenewalTerms,
) -> Result<(), Problem> {
    if place_count(new) > place_count(old) {
        let detail = "only the box office can add places to a renewal";
        return Err(Problem::new(ErrorCode::NotAllowed, detail));
    }

    // While the sale is stopped, a free place may be that of a subscriber who has yet to get an offer.
    let is_stopped = matches!(season.status(), SeasonStatus::Paused | SeasonStatus::Interrupted);
    if is_stopped && gains_place(old, new) {
        let detail =
            "while the season's sale is paused, only the box office can give you other seats";
        return Err(Problem::new(ErrorCode::SalePaused, detail));
    }
    Ok(())
}

/// Refuses places that a subscriber would gain on a date that only an own shop sells.
async fn check_sellers(
    call: &Call,
    season: &Season,
    old: &RenewalTerms,
    new: &RenewalTerms,
) -> Result<(), Problem> {
    if gains_place(old, new) {
        for date in Vec::from_iter(season.remaining()) {
            sold_by::require_open_to(&call.app, &call.caller, date.id).await?;
        }
    }
    Ok(())
}

/// Returns the exceptions to store during a change. A seat that is given up keeps its substitutes, since it stays in the
/// renewal if the server crashes before the lead is amended.
fn exceptions_meanwhile(old: &RenewalTerms, new: &RenewalTerms) -> Exceptions {
    let mut exceptions = new.exceptions.clone();
    let leaving = old.exceptions.substitutes.iter().filter(|substitute| {
        !new.seats.contains(&substitute.own_seat) && !new.seats.contains(&substitute.seat)
    });
    exceptions.substitutes.extend(leaving.copied());
    exceptions
}

/// Refuses unless the seats that the renewal gains are free.
async fn check_free(
    app: &App,
    (season, plans): (&Season, &Plans),
    old: &RenewalTerms,
    new: &RenewalTerms,
) -> Result<(), Problem> {
    for Answered { value: date, .. } in seats_by_date(app, season).await? {
        let own = old.seats_on(date.event.id);
        let is_taken = |seat: &u32| {
            !own.contains(seat) && date.states.get(*seat as usize) != Some(&SeatState::Available)
        };
        if let Some(seat) = new.seats_on(date.event.id).into_iter().find(is_taken) {
            return Err(holds::on_date(taken(plans.of(date.event.id), seat), &date.event));
        }
    }
    Ok(())
}

/// Changes the renewal of which the caller has named any date.
pub async fn change(
    call: &Call,
    access: OrderAccess,
    change: RenewalChange,
) -> Result<SeasonTicket, Problem> {
    let Call { app, caller, .. } = call;
    let (named, is_staff) = access.resolve(change.needs_staff())?;
    let ticket = Box::pin(SeasonTicket::read(app, &named.value)).await?.ok_or_else(not_open)?;
    check_open(&ticket)?;
    if change.needs_staff() && !is_staff {
        let detail = "only the box office can change a renewal's substitutes, prices or deadline";
        return Err(Problem::new(ErrorCode::NotAllowed, detail));
    }

    let (lead, id) = (ticket.lead(), &ticket.record.season);
    let season = match change.prices {
        Some(_) => Box::pin(Season::find(app, id, caller, Permission::Manage)).await?.value,
        None => Season::read(app, id).await?.value,
    };
    let plans = Plans::read(app, &season).await?;
    let old = Box::pin(RenewalTerms::read(app, &season, lead)).await?.ok_or_else(not_open)?;
    let full_type = Box::pin(concessions::full_price_type(app, season.next().id)).await?;
    let new = change.applied_to((lead, &old), &season, &plans, &full_type)?;
    if !is_staff {
        check_own_change(&season, &old, &new)?;
        Box::pin(check_sellers(call, &season, &old, &new)).await?;
        Box::pin(new.check_type_limits(app, &old)).await?;
    }
    check_free(app, (&season, &plans), &old, &new).await?;
    let unsold = Box::pin(concessions::unsold(app, &season)).await?;
    concessions::check_sold(&unsold, |name| new.types.contains(name))?;

    if new.until_ms > old.until_ms {
        Box::pin(record_deadline(call, &season, new.until_ms, 0)).await?;
    }
    let meanwhile = exceptions_meanwhile(&old, &new);
    if meanwhile != old.exceptions {
        meanwhile.write(call, &season, lead.user).await?;
    }
    let changed = match Box::pin(holds::complete_with(app, &season, lead, Some(&new))).await {
        Err(problem) if problem.status().is_client_error() => {
            Box::pin(undo(call, &season, lead, old, &new)).await?;
            return Err(problem);
        }
        outcome => outcome?,
    };
    if new.is_extension {
        Box::pin(deadline::cover(app, &season.id, new.until_ms)).await?;
    }

    // Another change has overtaken this one, which may have put its own places on some dates afterwards.
    if changed.record.seats != new.seats || changed.record.standing != new.standing {
        return Box::pin(holds::complete(app, &season, changed.lead())).await;
    }
    if meanwhile != new.exceptions {
        new.exceptions.write(call, &season, lead.user).await?;
    }

    // Subscribers see their own changes as they make them. An earlier attempt may have made the change, and failed here.
    if is_staff && (differ(&old, &new) || app.is_resumed()) {
        let news = News::Changed { nonce: hash64(&call.request.key().to_bytes()) };
        renewals::tell_of_change(app, lead, news).await?;
    }
    Ok(changed)
}

fn differ(old: &RenewalTerms, new: &RenewalTerms) -> bool {
    (&old.seats, &old.standing, &old.types, &old.exceptions, old.until_ms)
        != (&new.seats, &new.standing, &new.types, &new.exceptions, new.until_ms)
}

/// Restores the earlier terms after a date has refused the new ones.
async fn undo(
    call: &Call,
    season: &Season,
    lead: &StoredOrder,
    mut old: RenewalTerms,
    new: &RenewalTerms,
) -> Result<(), Problem> {
    if new.exceptions != old.exceptions {
        old.exceptions.write(call, season, lead.user).await?;
    }

    // A payment or another change may have come first, and then the lead is not this change's to restore.
    let lead = call.app.inventory.order(lead.id).await?.value;
    let record = lead.ledger.season.as_deref();
    let is_amended = record.is_some_and(|it| it.seats == new.seats && it.standing == new.standing);
    if lead.state != BookingState::Held {
        return Ok(());
    }

    old.until_ms = lead.expires_ms;
    let restored = if is_amended {
        Box::pin(holds::complete_with(&call.app, season, &lead, Some(&old))).await
    } else {
        Box::pin(holds::complete(&call.app, season, &lead)).await
    };
    match restored {
        Err(problem) if problem.status().is_server_error() => Err(problem),
        // If the old places are gone too, opening the renewal names the date, and another change repairs it.
        Ok(_) | Err(_) => Ok(()),
    }
}

async fn extend_one(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
    until_ms: u64,
    unsold: &BTreeSet<String>,
) -> Result<(), Problem> {
    if !holds::is_open_renewal(lead) {
        return Err(not_open());
    }
    let mut terms = Box::pin(RenewalTerms::read(app, season, lead)).await?.ok_or_else(not_open)?;
    concessions::check_sold(unsold, |name| terms.types.contains(name))?;
    (terms.until_ms, terms.is_extension) = (terms.until_ms.max(until_ms), true);
    Box::pin(holds::complete_with(app, season, lead, Some(&terms))).await?;

    if until_ms > lead.expires_ms {
        renewals::tell_of_change(app, lead, News::Changed { nonce: until_ms }).await?;
    }
    Ok(())
}

/// Extends one page of a season's open renewals.
pub async fn extend_all(
    call: &Call,
    season: &Season,
    extension: RenewalExtension,
) -> Result<ExtendedRenewals, Problem> {
    let app = &call.app;
    let until_ms = parse_time("renewUntil", &extension.renew_until)?;
    let after = extension.cursor.as_deref().map_or(Ok(0), str::parse::<u32>);
    let after =
        after.map_err(|_| Problem::field("cursor", "must be a nextCursor of this route"))?;
    check_deadline(season, until_ms)?;
    if next_date::is_due(season) {
        let detail = "the renewals' first date is cancelled; extend them once they have moved to the next, in a few minutes";
        return Err(Problem::new(ErrorCode::BookingExpired, detail));
    }
    if season.renewal_deadline_ms().is_none() {
        let detail = "the season has no open renewals; offer them again";
        return Err(Problem::new(ErrorCode::BookingExpired, detail));
    }
    Box::pin(record_deadline(call, season, until_ms, until_ms)).await?;
    let unsold = &Box::pin(concessions::unsold(app, season)).await?;

    let (mut leads, next) = read_orders(app, season.next().id, after, PAGE_BOOKINGS).await?;
    leads.retain(|order| {
        let record = order.ledger.season.as_deref();
        record.is_some_and(|it| it.season == season.id && it.renewal && it.lead.is_none())
            && order.state.owns_seats()
            && order.state != BookingState::Confirmed
    });
    let work = Vec::from_iter(
        leads.iter().map(|it| Box::pin(extend_one(app, season, it, until_ms, unsold))),
    );
    let outcomes: Vec<_> = stream::iter(work).buffered(CONCURRENT_RENEWALS_MAX).collect().await;
    Box::pin(deadline::cover(app, &season.id, until_ms)).await?;

    let next_cursor = next.map(|it| it.to_string());
    let mut results = ExtendedRenewals { next_cursor, ..ExtendedRenewals::default() };
    for (lead, outcome) in leads.iter().zip(outcomes) {
        match outcome {
            Ok(()) => results.extended += 1,
            Err(problem) if problem.status().is_server_error() => return Err(problem),
            Err(_) => results.refused_booking_ids.push(lead.id.to_string()),
        }
    }
    Ok(results)
}
