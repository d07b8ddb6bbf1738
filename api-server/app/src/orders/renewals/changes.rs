//! Changes open renewals. Their bookings and links stay the same.
//!
//! This file checks a request, and emails the subscriber. `seasons/renewal_amendment.rs` changes the dates. The code handles
//! these failures:
//! - Two changes overlap: the later one is checked again, against the result of the first.
//! - A request is repeated after a later change: it finds its own operation, and changes nothing.

use std::collections::BTreeMap;

use api_base::money::Decimal;
use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Answered;
use rowlock_client::types::{BookingId, BookingState, Cart, OrganisationId, SeatState};
use rowlock_proto::ErrorCode;
use rowlock_proto::shard::hash64;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::batch::taken;
use super::request::{
    SubstituteSeat, cart_of, check_deadline, check_substitutes, parse_substitutes,
};
use crate::access::find::optional;
use crate::access::order::OrderAccess;
use crate::access::{Permission, sold_by};
use crate::app::{App, Call};
use crate::fields::parse_time;
use crate::layout::Layout;
use crate::notify::renewals::{self, News};
use crate::operations::{self, Goal, Next, Origin, Run, Subject};
use crate::orders::season_sales;
use crate::places::SEATS_MAX;
use crate::seasons::holds::{self, SeasonTicket};
use crate::seasons::renewal_amendment::{Amendment, Phase, not_open};
use crate::seasons::renewal_terms::{RenewalTerms, own_prices};
use crate::seasons::stock::{Plans, seats_by_date};
use crate::seasons::subscribers::SubscribedPlace;
use crate::seasons::{Season, SeasonStatus, concessions, setup, unless_refused};

/// Limit of the times that one request is checked, while other changes of its renewal keep coming first.
const CHECKS_MAX: u32 = 4;

#[derive(Debug, Deserialize, Serialize, ToSchema)]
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
            check_substitutes(&new.seats, &new.exceptions.substitutes)?;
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
                Some(own_prices(full, season, old.exceptions.prices.as_ref()))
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

/// Refuses unless the seats that the renewal gains are free. The reservation would refuse too, but without their labels.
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
    let Call { app, caller, request } = call;
    let (named, is_staff) = access.resolve(change.needs_staff())?;
    let ticket = Box::pin(SeasonTicket::read(app, &named.value)).await?.ok_or_else(not_open)?;
    let lead = ticket.lead().id;

    // The shop's form can be sent again with other places, which is another change.
    let key = request.for_part(operations::fingerprint(&change)).key();
    let origin = Origin { key, by: caller.user };
    let is_repeat = request.repeatable
        && operations::earlier::<ChangeRenewal>(app, lead.into(), key, 0).await?.is_some();

    for checks in (1..=CHECKS_MAX).filter(|_| !is_repeat) {
        operations::settle(app, lead.into()).await?;
        let goal = Box::pin(plan(call, lead, &change, is_staff)).await?;
        match operations::perform(app, origin, goal).await {
            Ok(()) => break,
            Err(problem)
                if problem.code() == ErrorCode::BookingStateConflict && checks < CHECKS_MAX => {}
            Err(problem) => return Err(problem),
        }
    }
    Box::pin(SeasonTicket::read_by_id(app, lead)).await
}

/// Checks a change against the renewal as it is now, and returns the goal that makes it.
async fn plan(
    call: &Call,
    lead: BookingId,
    change: &RenewalChange,
    is_staff: bool,
) -> Result<ChangeRenewal, Problem> {
    let Call { app, caller, request } = call;
    let ticket = Box::pin(SeasonTicket::read_by_id(app, lead)).await?;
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

    let amendment = Amendment::of(&season, lead.id)
        .with_contents(&old, &new)
        .with_deadline(new.is_extension.then_some(new.until_ms));

    // Subscribers see their own changes as they make them.
    let differs = amendment.changes_contents() || new.until_ms != old.until_ms;
    let news = News::of_change(hash64(&request.key().to_bytes()));
    let news = (is_staff && differs).then_some(news);
    Ok(ChangeRenewal { amendment, news, is_one_of_many: false })
}

/// An amendment, and the email that follows it.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ChangeRenewal {
    pub(super) amendment: Amendment,
    pub(super) news: Option<News>,
    /// True if another operation makes this change to all renewals of a season, and answers the request.
    pub(super) is_one_of_many: bool,
}

impl ChangeRenewal {
    async fn step(&self, phase: &mut Phase, run: &Run) -> Result<Next<()>, Problem> {
        let is_applied = matches!(phase, Phase::Applied);
        let next = self.amendment.advance(phase, run).await?;
        let Some(news) = self.news.filter(|_| matches!(next, Next::Finished(()))) else {
            return Ok(next);
        };

        if !is_applied {
            *phase = Phase::Applied;
            return Ok(Next::Continue { done: 3, total: 3 });
        }
        let app = &run.app.without_record();
        if let Some(lead) = optional(app.inventory.order(self.amendment.lead()).await)? {
            unless_refused(Box::pin(renewals::queue(app, &lead.value, news)).await)?;
        }
        Ok(next)
    }
}

impl Goal for ChangeRenewal {
    const KIND: &'static str = "change-renewal";
    type State = Phase;
    type Outcome = ();

    fn subject(&self) -> Subject {
        self.amendment.subject()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.amendment.organisation()
    }

    /// A deadline can't wait for the upgrade, and needs no reservation.
    fn waits_for_upgrade(&self) -> bool {
        self.amendment.changes_contents()
    }

    fn answers_repeats(&self) -> bool {
        !self.is_one_of_many
    }

    fn early_outcome(&self, phase: &Phase) -> Option<()> {
        matches!(phase, Phase::Applied).then_some(())
    }

    fn advance<'a>(
        &'a self,
        phase: &'a mut Phase,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        self.step(phase, run).boxed()
    }
}
