//! Refunds the unused tickets of the remaining dates, or an amount.
//!
//! ```text
//! divide the refund ──> refund and pay each date ──> change the subscription ──> email each person
//! ```
//!
//! The code handles these failures:
//! - One date can't take its share: all are checked before the first is refunded.
//! - A ticket is used, moved or refunded after that: it is left as it is, and its date is named in the outcome.
//! - A step is repeated, or a former runner sends it late: a booking takes only one refund under the request's key.
//! - The request is repeated after its operation was forgotten: the keys in the bookings show its refunds.
//! - An earlier release has served the first attempt, and was interrupted: the repeat refunds only the other dates.
//! - The provider is slow or down: the refunds stay owed, and the reconciler pays them.

use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use api_domain::movements::{self, Decision};
use api_domain::moves::RefundKind;
use api_domain::purchase::{
    DateCommand, Purchase, RefundShare, RemainingDate, part_key, refund_part,
};
use futures_util::future::BoxFuture;
use rowlock_client::budgets::DAY_MS;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{Booking, BookingId, OrganisationId, RequestKey, Tender};
use rowlock_client::{Answered, Error, Principal};
use rowlock_facts::dates_change::{Kind, Mark};
use rowlock_proto::ErrorCode;
use rowlock_proto::currency::round_cash;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::restored::{mark_of, set_mark};
use super::{
    Changed, Found, Outcome, Scope, ScopedDate, answer, cash_step_of, earlier_outcome, find_dates,
    named_order, no_tickets, problem_of, progress, reason_for_skipping,
};
use crate::access::order::OrderAccess;
use crate::access::{Permission, purchases};
use crate::app::{App, Call};
use crate::money::payment::refunds;
use crate::money::receipts;
use crate::money::tender::TenderKind;
use crate::notify::holders::{self, DateChange};
use crate::notify::purchases::{self as notices, RefundedDate};
use crate::operations::{self, Goal, Next, Origin, Run, Subject};
use crate::purchase::apply_to_date;

/// Limit of the readings of a date whose tickets keep changing before their refund.
const READINGS_MAX: usize = 3;

pub async fn refund(
    call: &Call,
    access: OrderAccess,
    order: BookingRefund,
) -> Result<Changed, Problem> {
    let (app, key) = (&call.app, call.request.key());
    if !order.places.is_empty() {
        let detail = "differ from date to date; send seatIds for seats. Refund a standing place on each date by \
                      itself, and for a season ticket then set the places of its subscription";
        return Err(Problem::field("places", detail));
    }
    let named = named_order(access, Permission::Manage)?;
    let (id, now_ms) = (named.value.id, time::now(named.at).ms());

    let request = RefundRequest::of(&order);
    let earlier =
        earlier_outcome::<RefundDates>(call, &named.value, operations::fingerprint(&request));
    if let Some(outcome) = Box::pin(earlier).await? {
        return answer(app, id, outcome).await;
    }

    let found = Box::pin(find_dates(call, named.value, Permission::Manage, &order.seats)).await?;
    if Box::pin(was_finished(app, &found, &order, key, now_ms)).await? {
        return answer(app, id, Outcome::default()).await;
    }

    // The operation checks this again. Most refusals then leave no record.
    Box::pin(divide(app, &found.purchase, &found.dates, &order, key)).await?;

    let goal = RefundDates { scope: found.scope, request, amounts: Vec::new() };
    let outcome = operations::perform(app, Origin::of(call), goal).await?;
    answer(app, id, outcome).await
}

/// True if a request that has no operation has made all its refunds before. Refuses if its key has made others.
async fn was_finished(
    app: &App,
    found: &Found,
    order: &BookingRefund,
    key: RequestKey,
    now_ms: u64,
) -> Result<bool, Problem> {
    let parts = found.purchase.refund_parts(key);
    if parts.is_empty() {
        return Ok(false);
    }

    let kind = if order.amount == 0 { RefundKind::Places } else { RefundKind::Amount };
    for (booking, part) in &parts {
        let freed = Box::pin(found.same_seats.own_seats(app, booking, &freed_seats(part))).await?;
        let asked = Box::pin(found.same_seats.on(app, booking.event, &found.scope.given)).await?;
        let has_only_asked = asked.is_empty()
            || (freed.len() == part.first.places(&booking.ledger).len()
                && freed.iter().all(|&seat| asked.contains(&Some(seat))));
        if part.kind != kind || part.first.reason != order.reason || !has_only_asked {
            return Err(Problem::key_reused());
        }
    }

    let refunded: u64 = parts.iter().map(|(_, part)| part.amount()).sum();
    let has_more = |date: &RemainingDate| {
        let part = refund_part(&date.order, &date.order.ledger, key);
        date.has_more_to_refund(order, &part.as_ref().map(freed_seats).unwrap_or_default())
    };
    let is_complete = match order.amount {
        0 => !found.dates.iter().any(has_more),
        amount => refunded == amount,
    };

    // An earlier release may have left dates or emails open. After a day, its repeat can't be told from a request that
    // asks for more.
    let is_recent = parts.iter().any(|(_, part)| now_ms <= part.first.decided_ms + DAY_MS);
    let is_open =
        |date: &RemainingDate| refund_part(&date.order, &date.order.ledger, key).is_none();
    let can_be_completed = match order.amount {
        0 => found.dates.iter().all(|date| is_open(date) || !has_more(date)),
        amount => refunded == amount || (refunded < amount && found.dates.iter().any(is_open)),
    };
    match (is_recent && can_be_completed, is_complete) {
        (true, _) => Ok(false),
        (false, true) => Ok(true),
        (false, false) => Err(Problem::key_reused()),
    }
}

fn freed_seats(refund: &Decision<'_>) -> Vec<u32> {
    refund.places.iter().flatten().filter(|place| place.is_seat).map(|place| place.index).collect()
}

/// Returns each open date's share, or the reason why one can't take it.
async fn divide(
    app: &App,
    purchase: &Purchase,
    dates: &[RemainingDate],
    order: &BookingRefund,
    key: RequestKey,
) -> Result<Vec<(BookingId, RefundShare)>, Problem> {
    if order.paid.is_some() {
        for date in dates {
            refunds::require_undisputed(purchase, date.order.id)?;
        }
    }

    match purchase.divide_refund(dates, order, key) {
        Ok(shares) => Ok(shares),
        Err(refusal) => Err(Box::pin(problem_of(app, purchase.named(), refusal)).await),
    }
}

/// The stored form of a [`BookingRefund`] without places.
#[derive(Debug, Deserialize, Serialize)]
struct RefundRequest {
    seats: Vec<u32>,
    reason: String,
    block: bool,
    include_used: bool,
    amount: u64,
    paid: Option<(TenderKind, String)>,
}

impl RefundRequest {
    fn of(order: &BookingRefund) -> Self {
        let BookingRefund { seats, reason, block, include_used, amount, paid, .. } = order.clone();
        let paid = paid.map(|(tender, reference)| (TenderKind::of(tender), reference));
        Self { seats, reason, block, include_used, amount, paid }
    }

    fn order(&self) -> BookingRefund {
        let mut order = BookingRefund::default();
        order.reason.clone_from(&self.reason);
        (order.block, order.include_used) = (self.block, self.include_used);
        order.amount = self.amount;
        order.paid = self.paid.clone().map(|(kind, reference)| (kind.tender(), reference));
        order
    }
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct RefundDates {
    scope: Scope,
    request: RefundRequest,
    /// The share of each date of the scope, if an operation that a restore has lost had divided the amount already.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    amounts: Vec<u64>,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct State {
    phase: Phase,
    /// The decision: each share, with the position of its date in the scope.
    shares: Vec<(usize, RefundShare)>,
    mark: Option<Mark>,
    /// The time that the operation has waited for the provider.
    paying: Duration,
    outcome: Outcome,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
enum Phase {
    #[default]
    Dividing,
    /// So many shares are done. The subscription follows the last.
    Refunding(usize),
    Announcing,
}

impl Goal for RefundDates {
    const KIND: &'static str = "refund-dates";
    type State = State;
    type Outcome = Outcome;

    fn skipped(outcome: &Outcome) -> Option<String> {
        outcome.first_reason()
    }

    fn subject(&self) -> Subject {
        BookingId(self.scope.root).into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.scope.organisation()
    }

    fn fingerprint(&self) -> u64 {
        operations::fingerprint(&self.request)
    }

    fn early_outcome(&self, state: &State) -> Option<Outcome> {
        matches!(state.phase, Phase::Announcing).then(|| state.outcome.clone())
    }

    fn advance<'a>(
        &'a self,
        state: &'a mut State,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<Outcome>, Problem>> {
        Box::pin(self.step(state, run))
    }
}

impl RefundDates {
    async fn step(&self, state: &mut State, run: &Run) -> Result<Next<Outcome>, Problem> {
        match state.phase {
            Phase::Dividing => {
                state.shares = match Box::pin(self.decide(run)).await {
                    Ok(shares) => shares,
                    Err(problem) => return Next::refused_unless_outage(problem),
                };
                state.mark = Box::pin(self.mark(&state.shares, run)).await?;
                state.phase = Phase::Refunding(0);
                Ok(progress(0, state.shares.len()))
            }
            Phase::Refunding(done) => {
                let Some(&(position, share)) = state.shares.get(done) else {
                    return Box::pin(self.after_dates(state, run)).await;
                };
                let date = self.scope.dates.get(position).ok_or_else(Problem::internal)?;
                Box::pin(set_mark(run, date.id(), state.mark.as_ref(), false)).await?;
                if let Some(code) = Box::pin(self.refund_date(run, date, share, state)).await? {
                    Box::pin(set_mark(run, date.id(), state.mark.as_ref(), true)).await?;
                    state.outcome.skip(date.id(), code);
                }

                state.phase = Phase::Refunding(done + 1);
                Ok(progress(done + 1, state.shares.len()))
            }
            Phase::Announcing => {
                let keeps_tickets = self.request.amount != 0;
                Box::pin(announce_refund(run, self.scope.named(), keeps_tickets)).await?;
                Ok(Next::Finished(state.outcome.clone()))
            }
        }
    }

    /// Returns the goal that refunds all unused tickets of the scope.
    pub(super) fn of_tickets(scope: Scope, reason: String, block: bool) -> Self {
        let (seats, include_used) = (Vec::new(), false);
        let request = RefundRequest { seats, reason, block, include_used, amount: 0, paid: None };
        Self { scope, request, amounts: Vec::new() }
    }

    /// Returns the goal that refunds one of `amounts` on each date of the scope.
    pub(super) fn of_amounts(scope: Scope, reason: String, amounts: Vec<u64>) -> Self {
        let mut goal = Self::of_tickets(scope, reason, false);
        goal.request.amount = amounts.iter().sum();
        Self { amounts, ..goal }
    }

    async fn mark(
        &self,
        shares: &[(usize, RefundShare)],
        run: &Run,
    ) -> Result<Option<Mark>, Error> {
        let dates = shares.iter().filter_map(|(position, _)| self.scope.dates.get(*position));
        let bookings = Vec::from_iter(dates.map(ScopedDate::id));

        let RefundRequest { block, amount, .. } = self.request;
        let kind = if amount == 0 { Kind::Tickets { block } } else { Kind::Amount };

        // Only the till knows what the desk has handed over, so no server may repeat such a refund.
        let amounts = shares.iter().filter_map(|(_, share)| match share {
            RefundShare::Amount(amount) if self.request.paid.is_none() => Some(*amount),
            RefundShare::Amount(_) | RefundShare::Tickets(_) => None,
        });
        let amounts = Vec::from_iter(amounts);
        mark_of(run, &self.scope, &bookings, &amounts, (kind, time::now_ms())).await
    }

    async fn decide(&self, run: &Run) -> Result<Vec<(usize, RefundShare)>, Problem> {
        if !self.amounts.is_empty() {
            return Ok(self.amounts.iter().copied().map(RefundShare::Amount).enumerate().collect());
        }

        let app = &run.app;
        let purchase = purchases::read(app, self.scope.named()).await?;
        let mut dates = Vec::new();
        for date in &self.scope.dates {
            let found = app.inventory.order_with_event(date.id()).await?;
            dates.push(Box::pin(date.load(app, found)).await?);
        }

        let order = self.request.order();
        let shares = Box::pin(divide(app, &purchase, &dates, &order, run.key)).await?;
        let with_position = |(id, share): (BookingId, RefundShare)| {
            Some((self.scope.dates.iter().position(|date| date.id() == id)?, share))
        };
        Ok(shares.into_iter().filter_map(with_position).collect())
    }

    /// Refunds one date's share. Returns the reason if it has left out some of it.
    async fn refund_date(
        &self,
        run: &Run,
        scoped: &ScopedDate,
        share: RefundShare,
        state: &mut State,
    ) -> Result<Option<ErrorCode>, Problem> {
        // The booking recognises a repeat by its key, for longer than the journal would.
        let (app, id) = (&run.app.without_record(), scoped.id());
        let mut refused = None;

        for _ in 0..READINGS_MAX {
            let found = match app.inventory.order_with_event(id).await {
                Err(Error::Refused(refusal)) => return Ok(Some(refusal.code)),
                found => found?,
            };
            let date = Box::pin(scoped.load(app, found)).await?;
            let (refund, shortfall) = match next_step(&date, &self.request.order(), share, run.key)
            {
                DateStep::Done(shortfall) => return Ok(shortfall),
                DateStep::Refund(refund, shortfall) => (refund, shortfall),
            };

            if refund.amount != 0 {
                // The receipt of the sale lists the price as it was before.
                match Box::pin(receipts::store_due(app, id)).await {
                    Err(problem) if problem.status().is_client_error() => {
                        return Ok(Some(problem.code()));
                    }
                    stored => stored?,
                }
            }

            let (seller, key) = (Principal::seller(run.by), part_key(run.key, id));
            match apply_to_date(app, id, DateCommand::Refund(refund), seller, key).await {
                Ok(decided) => {
                    Box::pin(pay_out(run, &date.order, decided.booking, state)).await;
                    return Ok(shortfall);
                }
                Err(Error::Refused(refusal)) => refused = Some(refusal.code),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(refused)
    }

    async fn after_dates(&self, state: &mut State, run: &Run) -> Result<Next<Outcome>, Problem> {
        let purchase = purchases::read(&run.app, self.scope.named()).await?;
        if purchase.refund_parts(run.key).is_empty() {
            return Ok(Next::Refused(no_tickets()));
        }

        if self.request.amount == 0 {
            let mark = state.mark.as_ref();
            Box::pin(self.scope.change_subscription(run, &[], mark, &mut state.outcome)).await?;
        }
        state.phase = Phase::Announcing;
        Ok(progress(state.shares.len(), state.shares.len()))
    }
}

/// The work that is left on one date. Each has the reason if the date gives less than its share.
enum DateStep {
    Refund(BookingRefund, Option<ErrorCode>),
    Done(Option<ErrorCode>),
}

/// Chooses the refund of one date's share, for the request with `key`.
fn next_step(
    date: &RemainingDate,
    request: &BookingRefund,
    share: RefundShare,
    key: RequestKey,
) -> DateStep {
    let shortfall = |places: usize| {
        matches!(share, RefundShare::Tickets(all) if places < all)
            .then(|| reason_for_skipping(date))
    };

    // An earlier runner has made it, and the reconciler pays it if that one did not.
    let ledger = &date.order.ledger;
    if let Some(made) = refund_part(&date.order, ledger, key) {
        return DateStep::Done(shortfall(made.first.places(ledger).len()));
    }

    let Some(refund) = date.refund(request, share) else {
        return DateStep::Done(Some(reason_for_skipping(date)));
    };
    let missing = shortfall(refund.places.len());
    DateStep::Refund(refund, missing)
}

/// Pays a refund as a part of the change, so that it causes no email of its own.
async fn pay_out(run: &Run, before: &Booking, after: Answered<Booking>, state: &mut State) {
    let began = Instant::now();
    let deadline = began + refunds::PAY_OUT_TIME_MAX.saturating_sub(state.paying);

    let (app, key) = (run.app.without_record(), part_key(run.request.step_key(), before.id));
    Box::pin(refunds::pay_out_under(&app, before, after, Some(key), deadline)).await;
    state.paying += began.elapsed();
}

/// Sends the buyer and each friend one email about all refunds that an operation has made in the purchase of `named`.
pub(in crate::orders) async fn announce_refund(
    run: &Run,
    named: BookingId,
    keeps_tickets: bool,
) -> Result<(), Problem> {
    let app = &run.app;
    let mut purchase = purchases::read(app, named).await?;

    // The email must not promise money that a bank has returned, so the chargebacks of other dates are deducted first.
    if purchase.bookings().any(|order| movements::standing_chargebacks(order).next().is_some()) {
        for (order, _) in purchase.refund_parts(run.key) {
            Box::pin(refunds::payable(app, order)).await?;
        }
        purchase = purchases::read(app, named).await?;
    }

    let (mut refunded, mut changes) = (Vec::new(), Vec::new());
    for (order, part) in purchase.refund_parts(run.key) {
        let by_provider = if part.first.is_at_desk() { 0 } else { part.first.amount };
        let mut at_desk = part.amount() - by_provider;

        // The till rounds each date's refund, and the email names what the buyer was handed.
        if order.ledger.payout(part.first.number).is_some_and(|it| it.tender == Tender::Cash) {
            at_desk = round_cash(at_desk, cash_step_of(app, order.event).await?);
        }

        let own = movements::refunds(order).filter(|refund| part.has_refund(refund.number));
        let is_amount_open = notices::is_amount_open(&purchase, order, own);
        let booking = order.booking.clone();
        refunded.push(RefundedDate { booking, by_provider, at_desk, is_amount_open });
        changes.push((order.id, DateChange::Refund(part.first.number)));
    }

    if !keeps_tickets {
        holders::send(app, changes, run.by, run.key).await?;
    }
    notices::send_refund(app, refunded, keeps_tickets, run.key).await
}
