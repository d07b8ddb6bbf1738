//! Refunds or reseats all dates that a buyer still has. `api_domain::purchase` decides the commands.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use api_base::time;
use api_domain::movements;
use api_domain::order::Order;
use api_domain::owner::StoredOrder;
use api_domain::places::PlaceKind;
use api_domain::purchase::{DateRefusal, Purchase, RemainingDate, Reseating, part_key};
use api_domain::status::is_upcoming;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{Booking, BookingId, EventId, ExchangeOrder, SeatState, Tender};
use rowlock_client::{Answered, Error, Principal, Refusal};
use rowlock_proto::ErrorCode;
use rowlock_proto::currency::{cash_step, round_cash};
use serde_json::json;
use tokio::time::Instant;

use super::late_repeats;
use super::pending_changes::current_purchase;
use crate::access::order::OrderAccess;
use crate::access::{Permission, find, load, purchases};
use crate::app::{App, Call};
use crate::layout::Layout;
use crate::money::payment::{after_restore, refunds};
use crate::money::receipts;
use crate::notify::holders::{self, DateChange};
use crate::notify::purchases::{self as notices, RefundedDate};
use crate::purchase::{self, Applied, Outcome};
use crate::seasons::holds::on_date;
use crate::seasons::same_seats::{SameSeats, substituted_seats};
use crate::seasons::{stock, subscriptions};

/// Refunds the unused tickets of the remaining dates, or an amount. Returns the named booking.
pub async fn refund(
    call: &Call,
    access: OrderAccess,
    order: BookingRefund,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    if !order.places.is_empty() {
        let detail = "differ from date to date; send seatIds for seats. Refund a standing place on each date by \
                      itself, and for a season ticket then set the places of its subscription";
        return Err(Problem::field("places", detail));
    }
    let Remaining { purchase, dates, given, same_seats } =
        Box::pin(read(call, access, Permission::Manage, &order.seats)).await?;
    let coins = match order.paid {
        Some((Tender::Cash, _)) => cash_steps(app, &purchase).await?,
        Some(_) | None => BTreeMap::new(),
    };

    let seller = Principal::seller(caller.user);
    let search = purchase.find_earlier_refunds(&order.reason, seller);
    let earlier = purchase::apply(app, search, request.key()).await;

    // The journal has forgotten the request, but a booking knows its key. The emails and the subscription were dealt with
    // then. Such a repeat records no steps, so its own repeats find none.
    let refusal = earlier.failure.as_ref().and_then(|(_, error)| error.code());
    if refusal == Some(ErrorCode::IdempotencyKeyReused)
        || (app.is_replay() && earlier.outcomes.is_empty())
    {
        let seats = (&same_seats, given.as_slice());
        Box::pin(late_repeats::require_same_refund(call, &purchase, &dates, seats, &order)).await?;
        return Ok(app.inventory.booking(purchase.named().id).await?);
    }
    earlier.check()?;

    if order.paid.is_some() {
        for date in &dates {
            refunds::require_undisputed(&purchase, date.order.id)?;
        }
    }

    let amounts: BTreeMap<_, _> = refunded_dates(&earlier.outcomes)
        .into_iter()
        .map(|date| (date.booking.id, date.by_provider + date.at_desk))
        .collect();

    let change = match Purchase::refund_remaining(&dates, &order, seller, &amounts) {
        Ok(change) => change,
        Err(refusal) => return Err(Box::pin(problem_of(app, purchase.named(), refusal)).await),
    };
    for date in &dates {
        if order.amount != 0 && !amounts.contains_key(&date.order.id) {
            // The receipt of the sale lists the price as it was before.
            Box::pin(receipts::store_due(app, date.order.id)).await?;
        }
    }

    let mut applied = purchase::apply(app, change, request.key()).await;
    applied.outcomes.splice(..0, earlier.outcomes);
    Box::pin(pay_out(call, &purchase, &mut applied)).await;

    // Friends are told even after an outage. Their tickets have ended, whether or not the caller repeats the request.
    let keeps_tickets = order.amount != 0;
    let mut to_friends = Ok(());
    if !keeps_tickets {
        to_friends =
            holders::send(app, refunds_of(&applied), caller.user, request.step_key()).await;
        change_subscription(call, &purchase, &applied, &given, &[]).await?;
    }

    if is_final(&applied) {
        // The till rounds each date's refund, and the email names what the buyer was handed.
        let mut refunded = refunded_dates(&applied.outcomes);
        for date in &mut refunded {
            if let Some(&coin) = coins.get(&date.booking.event) {
                date.at_desk = round_cash(date.at_desk, coin);
            }
        }

        let to_buyer = notices::send_refund(app, refunded, keeps_tickets, request.key()).await;
        to_buyer.map_err(Problem::after_side_effect)?;
    }
    to_friends.map_err(Problem::after_side_effect)?;
    Box::pin(finish(app, &purchase, applied)).await
}

/// Gives the buyer the same seats on each remaining date. Returns the named booking.
pub async fn reseat(
    call: &Call,
    access: OrderAccess,
    order: ExchangeOrder,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let Remaining { purchase, dates, given, same_seats } =
        Box::pin(read(call, access, Permission::Sell, &order.give_seats)).await?;
    let layout = find::layout_for(app, purchase.named()).await?;
    require_known(&layout, &order.take.seats)?;

    let mut reseatings = Vec::new();
    for date in dates {
        let found = Box::pin(same_seats.on(app, date.order.event, &order.take.seats)).await?;
        let substituted =
            purchase.booking(date.order.id).map(substituted_seats).unwrap_or_default();
        let new_seats = found.into_iter().collect();
        reseatings.push(Box::pin(reseating(app, date, new_seats, &substituted)).await?);
    }
    let change = match Purchase::reseat_remaining(&reseatings, Principal::seller(caller.user)) {
        Ok(change) => change,
        Err(refusal) => {
            // The dates that an earlier attempt has changed may all have passed.
            let seats = &order.take.seats;
            if refusal == DateRefusal::NoTickets
                && Box::pin(late_repeats::was_reseated(call, &purchase, &same_seats, seats)).await?
            {
                return Ok(app.inventory.booking(purchase.named().id).await?);
            }
            return Err(Box::pin(problem_of(app, purchase.named(), refusal)).await);
        }
    };

    let mut applied = purchase::apply(app, change, request.key()).await;
    Box::pin(pay_out(call, &purchase, &mut applied)).await;

    let reseated = reseated_dates(&reseatings, &applied, app.is_resumed());
    let to_friends = holders::send(app, reseated, caller.user, request.step_key()).await;
    change_subscription(call, &purchase, &applied, &given, &order.take.seats).await?;

    // A repeat may have found all dates changed, by an attempt that died before its email.
    if is_final(&applied)
        && let Some(first) = reseatings.first()
    {
        let date = first.date.order.id;
        let to_buyer = notices::send_new_seats(app, date, caller.user, request.step_key()).await;
        to_buyer.map_err(Problem::after_side_effect)?;
    }
    to_friends.map_err(Problem::after_side_effect)?;
    Box::pin(finish(app, &purchase, applied)).await
}

/// Changes a subscription once all dates have changed. After an outage, the caller's repeat does so.
async fn change_subscription(
    call: &Call,
    purchase: &Purchase,
    applied: &Applied,
    given: &[u32],
    taken: &[u32],
) -> Result<(), Problem> {
    if applied.failure.is_some() {
        return Ok(());
    }
    let changed = Box::pin(subscriptions::follow_remaining_dates(call, purchase, given, taken));
    changed.await.map_err(Problem::after_side_effect)
}

struct Remaining {
    purchase: Purchase,
    dates: Vec<RemainingDate>,
    /// The seats that are given up, in the plan of the named booking. A substitute counts as the seat that it stands for.
    given: Vec<u32>,
    same_seats: SameSeats,
}

/// Reads the purchase and its remaining dates. `seats` are of the named booking's event; none stand for all places.
async fn read(
    Call { app, caller, .. }: &Call,
    access: OrderAccess,
    permission: Permission,
    seats: &[u32],
) -> Result<Remaining, Problem> {
    let (found, is_staff) = access.resolve(true)?;
    if !is_staff {
        return Err(permission.not_allowed());
    }

    let layout = find::layout_for(app, &found.value).await?;
    require_known(&layout, seats)?;
    let purchase = Box::pin(current_purchase(app, found.value)).await?;
    let actor = purchases::actor(app, caller, &purchase, (permission, true)).await?;

    let same_seats = Box::pin(SameSeats::read(app, &purchase)).await?;
    let given = Box::pin(same_seats.own_seats(app, purchase.named(), seats)).await?;

    let mut dates = Vec::new();
    for member in purchase.buyers_dates().collect::<Vec<_>>() {
        let Some(order) = Box::pin(read_if_upcoming(app, member)).await? else { continue };
        if !actor.is_staff_of(&order) {
            return Err(permission.not_allowed());
        }

        let cash_step = cash_step_of(app, order.event).await?;

        let found = Box::pin(same_seats.on(app, order.event, &given)).await?;
        let mut own_seats = Vec::from_iter(found.into_iter().flatten());
        for (own, substitute) in substituted_seats(member) {
            if own_seats.contains(&own) {
                own_seats.push(substitute);
            }
        }

        dates.push(RemainingDate {
            order,
            cash_step,
            seats: (!seats.is_empty()).then_some(own_seats),
        });
    }
    Ok(Remaining { purchase, dates, given, same_seats })
}

async fn cash_step_of(app: &App, event: EventId) -> Result<u64, Problem> {
    let event = app.cached_event(event).await?;
    Ok(cash_step(event.spec.currency.as_bytes(), &event.spec.time_zone))
}

/// Returns the smallest coin of each event. A repeat also reports on dates that are no longer remaining.
async fn cash_steps(app: &App, purchase: &Purchase) -> Result<BTreeMap<EventId, u64>, Problem> {
    let events: Vec<_> = purchase.bookings().map(|order| order.event).collect();
    let mut steps = BTreeMap::new();
    for event in events {
        steps.insert(event, cash_step_of(app, event).await?);
    }
    Ok(steps)
}

async fn read_if_upcoming(app: &App, member: &StoredOrder) -> Result<Option<Order>, Error> {
    let found = app.inventory.order_with_event(member.id).await?;
    if !is_upcoming(&find::event_with(app, &found.value).await?, time::now(found.at)) {
        return Ok(None);
    }

    let booking = Answered { value: found.value.booking.clone(), at: found.at };
    Box::pin(after_restore::check_booking(app, &booking)).await;
    Ok(Some(load::order(app, found).await?.value))
}

fn require_known(layout: &Layout, seats: &[u32]) -> Result<(), Problem> {
    if seats.iter().all(|&seat| layout.place(seat).is_some()) {
        return Ok(());
    }
    Err(Problem::new(ErrorCode::SeatUnknown, "a seat is not in the plan of this booking's event"))
}

async fn reseating(
    app: &App,
    date: RemainingDate,
    new_seats: Option<Vec<u32>>,
    substituted: &[(u32, u32)],
) -> Result<Reseating, Problem> {
    let layout = find::layout_for(app, &date.order).await?;

    let seats = match date.channel_for_exchange() {
        Some(channel) => app.inventory.channel_seats(date.order.event, channel).await?,
        None => app.inventory.seats(date.order.event).await?,
    };
    let mut states_by_channel = vec![seats.value.states];
    let shared_channels = Box::pin(stock::shared_with(app, &date.order.booking)).await?;
    for channel in &shared_channels {
        let shared = app.inventory.channel_seats(date.order.event, channel).await?;
        states_by_channel.push(shared.value.states);
    }

    let new = || new_seats.iter().flatten().copied();

    let is_free = |&seat: &u32| {
        states_by_channel
            .iter()
            .any(|states| states.get(seat as usize) == Some(&SeatState::Available))
    };
    let free = new().filter(is_free).collect();
    let mut categories: BTreeMap<u32, u32> = new()
        .chain(date.order.seats.iter().copied())
        .filter_map(|seat| Some((seat, layout.category_of(PlaceKind::Seat(seat))?)))
        .collect();

    // A substitute has the price of the seat that it stands for, which the cluster keeps for a seat of that category.
    for &(own, substitute) in substituted {
        if let Some(category) = layout.category_of(PlaceKind::Seat(own))
            && new().all(|seat| seat != substitute)
            && new().any(|seat| categories.get(&seat) == Some(&category))
        {
            categories.insert(substitute, category);
        }
    }
    Ok(Reseating { date, new_seats, free, shared_channels, categories })
}

/// Pays the refunds as parts of the change, so that they cause no emails of their own. One that stays owed gets its email
/// when the reconciler has paid it.
async fn pay_out(Call { app, request, .. }: &Call, purchase: &Purchase, applied: &mut Applied) {
    let is_disputed =
        purchase.bookings().any(|order| movements::standing_chargebacks(order).next().is_some());

    let deadline = Instant::now() + refunds::PAY_OUT_TIME_MAX;
    for Outcome { booking: after, refund } in &mut applied.outcomes {
        if let Some(before) = purchase.booking(after.value.id).filter(|_| refund.is_some()) {
            let key = part_key(request.step_key(), before.id);
            *after =
                Box::pin(refunds::pay_out_under(app, before, after.clone(), Some(key), deadline))
                    .await;
            if is_disputed {
                refunds::cut_desk_refunds(app, &mut after.value).await;
            }
        }
    }
}

fn refunds_of(applied: &Applied) -> Vec<(BookingId, DateChange)> {
    let refund_of =
        |outcome: &Outcome| Some((outcome.booking.value.id, DateChange::Refund(outcome.refund?)));
    applied.outcomes.iter().filter_map(refund_of).collect()
}

/// Returns the dates that have got their new seats. A resumed request also counts those that had them already, since its
/// earlier attempt may have told nobody.
fn reseated_dates(
    reseatings: &[Reseating],
    applied: &Applied,
    is_resumed: bool,
) -> Vec<(BookingId, DateChange)> {
    let mut dates = Vec::new();
    for reseating in reseatings {
        let id = reseating.date.order.id;
        if let Some(seats) = &reseating.new_seats
            && (applied.booking(id).is_some() || (is_resumed && reseating.is_finished()))
        {
            dates.push((id, DateChange::NewSeats(seats.clone())));
        }
    }
    dates
}

fn refunded_dates(outcomes: &[Outcome]) -> Vec<RefundedDate> {
    let refunded = |outcome: &Outcome| {
        let booking = &outcome.booking.value;
        let first = movements::refund(booking, outcome.refund?)?;

        // The desk pays what the provider can't, as the next refund.
        let rest = movements::refund(booking, first.number + 1).filter(|next| {
            next.was_decided_with(&first) && next.is_at_desk() && !first.is_at_desk()
        });
        let (by_provider, at_desk) = match first.is_at_desk() {
            true => (0, first.amount),
            false => (first.amount, rest.map_or(0, |rest| rest.amount)),
        };
        Some(RefundedDate { booking: booking.clone(), by_provider, at_desk })
    };
    outcomes.iter().filter_map(refunded).collect()
}

/// True if the buyer must be told now. After an outage, the caller's repeat finishes the change and tells them.
fn is_final(applied: &Applied) -> bool {
    match &applied.failure {
        None => true,
        Some((_, error)) => matches!(error, Error::Refused(_)) && !applied.outcomes.is_empty(),
    }
}

/// Returns the named booking, or says at which date the change stopped.
async fn finish(
    app: &App,
    purchase: &Purchase,
    applied: Applied,
) -> Result<Answered<Booking>, Problem> {
    let unknown = |error| Problem::from(error).after_side_effect();

    if let Some((id, error @ Error::Refused(_))) = &applied.failure
        && let Some(refusing) = purchase.booking(*id)
    {
        let event = app.cached_event(refusing.event).await.map_err(unknown)?;
        let changed: Vec<_> =
            applied.outcomes.iter().map(|outcome| outcome.booking.value.id.to_string()).collect();
        let problem = on_date(Problem::of_booking(error.clone(), refusing), &event);
        return Err(problem.with("changedBookingIds", json!(changed)));
    }

    applied.check()?;
    app.inventory.booking(purchase.named().id).await.map_err(unknown)
}

async fn problem_of(app: &App, named: &Booking, refusal: DateRefusal) -> Problem {
    let (event, code, detail) = match refusal {
        DateRefusal::NoTickets => {
            let detail = "no remaining date of this purchase has such a ticket that is unused";
            return Problem::new(ErrorCode::BookingStateConflict, detail);
        }
        DateRefusal::TooMuch { limit } => {
            let code = ErrorCode::RefundTooMuch;
            let refusal =
                Refusal { code, limit, seats: Vec::new(), detail: String::new(), at: None };
            return Problem::of_booking(Error::Refused(refusal), named);
        }
        DateRefusal::Disputed(event) => {
            (event, ErrorCode::BookingDisputed, "a chargeback stands against the payment")
        }
        DateRefusal::Void(event) => {
            (event, ErrorCode::TicketVoid, "a ticket is void; change the dates one by one")
        }
        DateRefusal::SeatTaken(event) => (
            event,
            ErrorCode::SeatTaken,
            "a seat is not free; choose others, or change the dates one by one",
        ),
        DateRefusal::Unequal(event) => (
            event,
            ErrorCode::BookingStateConflict,
            "the new seats differ from the old ones in number or category; change the dates one by one",
        ),
    };

    let problem = Problem::new(code, detail);
    match app.cached_event(event).await {
        Ok(event) => on_date(problem, &event).with("eventId", json!(event.id.to_string())),
        Err(error) => error.into(),
    }
}
