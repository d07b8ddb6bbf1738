//! Keeps subscribers' places until a deadline. The feed then sends each a link to pay.
//!
//! A renewal is a guest's hold on the next date alone, while the season's channel keeps its seats on the others. No channel
//! can keep a certain standing place, so a renewal with one holds all dates at once.
//!
//! The code handles these failures:
//! - A batch is interrupted, repeated, or lost in a restore: the key of a hold follows from its subscriber and places.
//! - A label is unknown, or a seat is taken on one date: that subscriber is listed, and gets none of their places.
//! - The next date is cancelled, and its holds end: the season sells nothing until the renewals are offered again.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::key::normal_email;
use rowlock_client::seasons::{RENEWAL_MS_MAX, SeasonHold};
use rowlock_client::types::{BookingState, Buyer, Cart, RequestKey, SeatState, Seats};
use rowlock_client::{Answered, CLUSTER, subject};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::season as key;
use rowlock_facts::attributes::names::SeasonRecord;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{buyer_details, season_sales};
use crate::access::booking_pages::read_orders;
use crate::access::find::optional;
use crate::app::{App, Call};
use crate::events::season_attributes::season_sale_end_ms;
use crate::fields::parse_time;
use crate::layout::{Layout, SeatLabel};
use crate::places::SEATS_MAX;
use crate::request::Request;
use crate::seasons::stock::{Plans, seats_by_date};
use crate::seasons::subscribers::{PAGE_BOOKINGS, SubscribedPlace, Subscriber};
use crate::seasons::{Season, SeasonStatus, holds, setup};

const BATCH_MAX: usize = 500;
const CONCURRENT_HOLDS_MAX: usize = 64;

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewRenewals {
    /// The deadline: within 90 days, and before the season's next date. A renewal that exists keeps its own.
    renew_until: String,
    #[schema(min_items = 1, max_items = 500)]
    subscribers: Vec<Subscriber>,
}

#[derive(Debug, Default, Serialize, ToSchema)]
pub struct RenewalResults {
    /// Subscribers whose places are kept from now on; in a dry run, would be.
    kept: usize,
    /// Subscribers who were offered these places before.
    repeated: usize,
    refused: Vec<RefusedRenewal>,
}

#[derive(Debug, Serialize, ToSchema)]
struct RefusedRenewal {
    /// Position in `subscribers`, from 0.
    index: usize,
    code: &'static str,
    detail: String,
}

struct Renewal {
    hold: SeasonHold,
    /// The concession of each place.
    types: Vec<String>,
    key: RequestKey,
    /// Why the places are not free. That may be the same renewal from an earlier batch.
    obstacle: Option<Problem>,
}

fn cart_of(layout: &Layout, places: &[SubscribedPlace]) -> Result<Cart, Problem> {
    let (mut cart, mut seats) = (Cart::default(), BTreeMap::new());
    for SubscribedPlace { section, row, seat_number, ticket_type } in
        places.iter().take(SEATS_MAX + 1)
    {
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
        "the earlier offer was declined or has expired; sell these places at the desk",
    )
}

/// The places of the season while one batch is checked.
struct Batch<'a> {
    season: &'a Season,
    plans: Plans,
    dates: Vec<Answered<Seats>>,
    until_ms: u64,
    claimed: BTreeSet<u32>,
}

impl Batch<'_> {
    fn prepare(&mut self, subscriber: Subscriber) -> Result<Renewal, Problem> {
        let (Subscriber { reference, name, email, phone, address, places }, season) =
            (subscriber, self.season);
        let buyer =
            buyer_details::validate(Buyer { name, email: normal_email(&email), phone, address })?;
        let cart = cart_of(&self.plans.next, &places)?;
        let mut record = season_sales::record_of(season, &cart)?;
        let types = season_sales::types_of(season, &cart)?;
        record.renewal = true;
        self.plans.check(&record)?;
        let person = if buyer.email.is_empty() { &buyer.name } else { &buyer.email };
        let identity = serde_json::json!([reference, person, record.seats, record.standing]);
        let request = Request::of_season(&season.id, identity.to_string());
        let obstacle = self.dates.iter().find_map(|Answered { value: date, .. }| {
            let is_free = |seat: u32| {
                date.states.get(seat as usize) == Some(&SeatState::Available)
                    && !self.claimed.contains(&seat)
            };
            let seat = record.seats.iter().find(|&&it| !is_free(it))?;
            Some(holds::on_date(taken(&self.plans.next, *seat), &date.event))
        });
        if obstacle.is_none() {
            self.claimed.extend(&record.seats);
        }
        let user = subject::user_id(&format!("guest {}", hex::encode(request.bytes(4))));
        let mut hold =
            SeasonHold::new(user, season.name.clone(), season.shares(season.next()), record);
        (hold.until_ms, hold.buyer) = (self.until_ms, Some(buyer));
        Ok(Renewal { hold, types, key: request.key(), obstacle })
    }

    /// Records the deadline, and keeps the claimed seats until then. Returns those that were sold meanwhile.
    async fn keep(&self, call: &Call) -> Result<BTreeSet<u32>, Problem> {
        let (Call { app, caller, request }, season) = (call, self.season);
        let until_ms = self.until_ms.max(season.renewal_deadline_ms().unwrap_or(0));
        let kept_until_ms = until_ms.max(season.kept_until_ms);
        setup::put_channels(call, season, kept_until_ms).await?;
        let mut patch = Patch::default().set(key::RENEWAL_DATE, season.next().id);
        patch = patch.set(key::RENEW_UNTIL, until_ms).set(key::KEPT_UNTIL, kept_until_ms);
        // Later batches have yet to get their seats back, so the organiser resumes the sale.
        if season.status() == SeasonStatus::Interrupted {
            patch = patch.set_flag(key::PAUSED, true);
        }
        app.set_attributes(SeasonRecord::of(&season.id), patch, caller.user, request.step_key())
            .await?;
        setup::keep(call, season, &Vec::from_iter(self.claimed.iter().copied())).await
    }
}

impl Renewal {
    /// True if it was paid while an earlier date held the renewals.
    async fn was_paid_earlier(&self, app: &App, season: &Season) -> Result<bool, Problem> {
        for date in Vec::from_iter(season.dates.iter().take_while(|it| !season.includes(it))) {
            let found = holds::earlier_booking(app, date.id, (self.hold.clone(), self.key)).await?;
            if found.is_some_and(|it| it.state.was_sold()) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns true if it is new.
    async fn offer(self, call: &Call, season: &Season, is_dry_run: bool) -> Result<bool, Problem> {
        let (Call { app, caller, .. }, next) = (call, season.next().id);
        if Box::pin(self.was_paid_earlier(app, season)).await? {
            return Ok(false);
        }
        if self.obstacle.is_some() || is_dry_run {
            let is_new = !app.inventory.has_hold(next, self.hold.user, self.key).await?.value;
            if !is_new && self.obstacle.is_none() && !self.hold.date.seats.is_empty() {
                return Err(lapsed());
            }
            if is_new || is_dry_run {
                return self.obstacle.filter(|_| is_new).map_or(Ok(is_new), Err);
            }
        }
        let has_standing = !self.hold.date.standing.is_empty();
        let (date, hold) = ((season, season.next()), (self.hold, &self.types[..]));
        let held =
            Box::pin(holds::hold_date(app, date, hold, caller.principal(true), self.key)).await?;
        if matches!(held.value.state, BookingState::Released | BookingState::Expired) {
            return Err(lapsed());
        }
        if has_standing && held.value.state == BookingState::Held {
            Box::pin(holds::complete(app, season, &held.value)).await?;
        }
        Ok(held.at.first_index == 0)
    }
}

pub async fn offer(
    call: &Call,
    season: &Season,
    new: NewRenewals,
    is_dry_run: bool,
) -> Result<RenewalResults, Problem> {
    let until_ms = parse_time("renewUntil", &new.renew_until)?;
    if !(1..=BATCH_MAX).contains(&new.subscribers.len()) {
        return Err(Problem::field("subscribers", format!("must have 1 to {BATCH_MAX} items")));
    }
    if season.status() == SeasonStatus::Ended {
        return Err(holds::ended());
    }
    if season.status() == SeasonStatus::Draft {
        return Err(Problem::new(
            ErrorCode::EventStateConflict,
            "publish all dates of the season first",
        ));
    }
    if (1..=season.now_ms).contains(&season.kept_until_ms) {
        return Err(setup::no_longer_kept());
    }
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
    if !is_dry_run && season.status() == SeasonStatus::Interrupted {
        Box::pin(release_orphans(call, season)).await?;
    }
    let (plans, dates) =
        (Plans::read(&call.app, season).await?, seats_by_date(&call.app, season).await?);
    let mut batch = Batch { season, plans, dates, until_ms, claimed: BTreeSet::new() };
    let mut renewals = Vec::from_iter(new.subscribers.into_iter().map(|it| batch.prepare(it)));
    if !is_dry_run && renewals.iter().any(Result::is_ok) {
        let lost = Box::pin(batch.keep(call)).await?;
        for renewal in renewals.iter_mut().flatten().filter(|it| it.obstacle.is_none()) {
            renewal.obstacle = renewal
                .hold
                .date
                .seats
                .iter()
                .find(|it| lost.contains(it))
                .map(|&it| taken(&batch.plans.next, it));
        }
    }
    let offers = Vec::from_iter(renewals.into_iter().map(|renewal| async move {
        match async { Box::pin(renewal?.offer(call, season, is_dry_run)).await }.await {
            Err(problem) if problem.status().is_server_error() => Err(problem),
            outcome => Ok(outcome),
        }
    }));
    let outcomes: Vec<_> =
        stream::iter(offers).buffered(CONCURRENT_HOLDS_MAX).try_collect().await?;
    let mut results = RenewalResults::default();
    for (index, outcome) in outcomes.into_iter().enumerate() {
        match outcome {
            Ok(true) => results.kept += 1,
            Ok(false) => results.repeated += 1,
            Err(problem) => results.refused.push(RefusedRenewal {
                index,
                code: problem.code().as_str(),
                detail: problem.detail,
            }),
        }
    }
    Ok(results)
}

/// Releases the further dates of unpaid renewals whose first date is gone, so that they can be offered again.
async fn release_orphans(Call { app, request, .. }: &Call, season: &Season) -> Result<(), Problem> {
    for date in Vec::from_iter(season.remaining()) {
        let mut next = Some(0);
        while let Some(after) = next {
            let orders;
            (orders, next) = read_orders(app, date.id, after, PAGE_BOOKINGS).await?;
            let orphans = orders.iter().filter(|order| {
                let record =
                    order.ledger.season.as_deref().filter(|_| order.state == BookingState::Held);
                record.is_some_and(|it| it.season == season.id && it.renewal && it.lead.is_some())
            });
            let releases = Vec::from_iter(
                orphans.map(|it| app.inventory.release(it.id, CLUSTER, request.step_key())),
            );
            for released in join_all(releases).await {
                optional(released)?;
            }
        }
    }
    Ok(())
}
