//! Fraud review: the score thresholds for reviewing and refusing orders, and the review itself.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use api_domain::purchase::{DateCommand, part_key};
use api_domain::status::RiskStatus;
use api_domain::stored_texts;
use rowlock_client::risk::{RiskLimits, RiskPage};
use rowlock_client::types::{
    Booking, BookingId, BookingState, EventId, OrganisationId, RequestKey,
};
use rowlock_client::{Answered, Principal};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::pending_changes::current_order;
use super::remaining_dates;
use crate::access::{self, Permission, purchases};
use crate::app::{App, Call};
use crate::money::payment::refunds::pay_owed;
use crate::notify;
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::purchase::apply_to_date;

/// Risk records per read.
pub const PAGE_RECORDS: u32 = 500;
const POINTS_MAX: u32 = 10_000;

/// An event's thresholds, and the results of its fraud rules.
#[derive(Debug)]
pub struct Summary {
    pub limits: RiskLimits,
    /// Number of orders that await a review.
    pub waiting: u32,
    /// For each rule, the orders that it flagged, and how many of them were found legitimate and fraudulent.
    pub counts: BTreeMap<String, [u32; 3]>,
}

pub async fn summary(app: &App, event: EventId) -> Result<Answered<Summary>, Problem> {
    let mut counts: BTreeMap<String, [u32; 3]> = BTreeMap::new();
    let (mut waiting, mut after) = (0, 0);
    let found = loop {
        let found = app.inventory.risk(event, after, PAGE_RECORDS).await?;
        for (_, note) in &found.value.orders {
            waiting += u32::from(RiskStatus::of(note) == RiskStatus::Waiting);
            for reason in &note.reasons {
                let [orders, fine, fraud] = counts.entry(reason.rule.clone()).or_default();
                *orders += 1;
                match note.judged {
                    Some((true, _)) => *fine += 1,
                    Some((false, _)) => *fraud += 1,
                    None => {}
                }
            }
        }
        after = found.value.next_seq;
        if after == 0 {
            break found;
        }
    };
    app.risk.cache_limits(event, found.value.limits);
    Ok(found.map(|page| Summary { limits: page.limits, waiting, counts }))
}

fn parse_threshold(field: &str, given: Option<u32>) -> Result<u32, Problem> {
    match given {
        None => Ok(0),
        Some(points) if (1..=POINTS_MAX).contains(&points) => Ok(points),
        Some(_) => Err(Problem::field(field, format!("must be 1 to {POINTS_MAX}"))),
    }
}

/// Sets the scores from which orders are reviewed and refused. `None` switches a threshold off.
pub async fn set_limits(
    call: &Call,
    event: EventId,
    look_from: Option<u32>,
    refuse_from: Option<u32>,
) -> Result<Answered<Summary>, Problem> {
    let Call { app, caller, request } = call;
    let look_from = parse_threshold("lookFrom", look_from)?;
    let refuse_from = parse_threshold("refuseFrom", refuse_from)?;
    if refuse_from != 0 && look_from > refuse_from {
        return Err(Problem::field("lookFrom", "must not be more than refuseFrom"));
    }
    let (limits, seller) = (RiskLimits { look_from, refuse_from }, Principal::seller(caller.user));
    let set = app.inventory.set_risk_limits(event, limits, seller, request.key()).await;
    set.map_err(|error| Problem::of_event(error, event))?;
    summary(app, event).await
}

/// Returns a page of the orders that a rule has flagged.
pub async fn flagged(
    app: &App,
    event: EventId,
    after: u32,
    limit: u32,
    only_waiting: bool,
) -> Result<Answered<RiskPage>, Problem> {
    let mut found = app.inventory.risk(event, after, limit).await?;
    found
        .value
        .orders
        .retain(|(_, note)| !only_waiting || RiskStatus::of(note) == RiskStatus::Waiting);
    Ok(found)
}

/// Records a verdict. A legitimate order gets its tickets, and any other is refunded. The verdict is about the payment,
/// so it also applies to the other dates that it paid for, if the caller manages them.
pub async fn review(
    call: &Call,
    booking: Booking,
    fine: bool,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, .. } = call;

    // A payment that came too late has bought nothing, and is refunded anyway.
    if booking.extras.risk.is_none() || !booking.state.was_sold() {
        let detail = "only sold orders that a fraud rule has flagged can be reviewed";
        return Err(Problem::new(ErrorCode::BookingStateConflict, detail));
    }
    let named = app.inventory.order(booking.id).await?;
    let named = Box::pin(current_order(call, named)).await?;
    let purchase = Box::pin(purchases::sold(app, named.value)).await?;
    let event = app.cached_event(booking.event).await?;

    let mut others = Vec::new();
    for other in Vec::from_iter(purchase.holding_payment()) {
        let is_waiting =
            other.extras.risk.as_ref().is_some_and(|it| RiskStatus::of(it) == RiskStatus::Waiting);
        let is_concerned =
            other.id != booking.id && other.state.was_sold() && (is_waiting || !fine);
        if is_concerned
            && access::is_allowed_for_event(app, caller, Permission::Manage, other.event).await?
        {
            others.push(other.id.0);
        }
    }

    let goal = ReviewOrder {
        root: purchase.root().id.0,
        organisation: event.spec.organisation.map(|id| id.0),
        named: booking.id.0,
        others,
        is_fine: fine,
    };
    operations::perform(app, Origin::of(call), goal).await?;
    app.inventory
        .booking(booking.id)
        .await
        .map_err(|error| Problem::from(error).after_side_effect())
}

/// A verdict on all dates of a payment, with its refunds and emails.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ReviewOrder {
    root: u128,
    organisation: Option<u128>,
    named: u128,
    /// The other bookings that the verdict applies to.
    others: Vec<u128>,
    is_fine: bool,
}

impl ShortChange for ReviewOrder {
    const NAME: &'static str = "review-order";
    const IS_EXCLUSIVE: bool = true;

    fn record(&self) -> Subject {
        BookingId(self.root).into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    fn input(&self) -> u64 {
        self.is_fine.into()
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let named = BookingId(self.named);

        // This is the decision: a named order whose tickets are used refuses the whole rejection.
        Box::pin(self.refund(run, named)).await?;

        // Another date that refuses must not stop the rest. One that no rule has flagged refuses the verdict itself.
        for &other in &self.others {
            let id = BookingId(other);
            let mut applied = Box::pin(self.refund(run, id)).await;
            if applied.is_ok() {
                applied = Box::pin(self.judge(run, id)).await;
            }
            if applied.as_ref().is_err_and(|problem| problem.status().is_server_error()) {
                return applied;
            }
        }

        // Before the upgrade is finalised, nothing finishes an interrupted review. The order then still awaits one.
        match Box::pin(self.judge(run, named)).await {
            // The refunds of a rejection are made, so a refusal must not keep their email back.
            Err(problem) if !self.is_fine && problem.status().is_client_error() => Ok(()),
            judged => judged,
        }
    }

    async fn announce(&self, run: &Run) -> Result<(), Problem> {
        Box::pin(self.send_emails(run)).await
    }
}

impl ReviewOrder {
    /// The feed announces the refund of one date. Those of several are parts of the request, which sends one email for all.
    fn key(&self, run: &Run, booking: BookingId) -> RequestKey {
        if self.others.is_empty() { run.key } else { part_key(run.key, booking) }
    }

    async fn refund(&self, run: &Run, id: BookingId) -> Result<(), Problem> {
        if self.is_fine {
            return Ok(());
        }
        let app = &run.app;
        let booking = app.inventory.booking(id).await?.value;
        if booking.state != BookingState::Confirmed {
            return Ok(());
        }

        let command = DateCommand::RefundPlaces {
            places: Vec::new(),
            seats: Vec::new(),
            reason: stored_texts::REJECTED_REASON.to_owned(),
            block: false,
        };
        let refund = apply_to_date(app, id, command, Principal::seller(run.by), self.key(run, id));
        let decided = refund.await.map_err(|error| Problem::of_booking(error, &booking))?;

        // A refund that can't be paid now stays owed. The reconciler pays it later.
        let _work = app.running_payments.enter(id);
        Box::pin(pay_owed(app, &decided.booking.value)).await;
        Ok(())
    }

    /// The verdict also marks the refund under its key as a rejection.
    async fn judge(&self, run: &Run, id: BookingId) -> Result<(), Problem> {
        let command = DateCommand::Judge { is_fine: self.is_fine };
        let seller = Principal::seller(run.by);
        apply_to_date(&run.app, id, command, seller, self.key(run, id)).await?;
        Ok(())
    }

    async fn send_emails(&self, run: &Run) -> Result<(), Problem> {
        let (app, named) = (&run.app, BookingId(self.named));
        if !self.is_fine {
            return match self.others.is_empty() {
                true => Ok(()),
                false => Box::pin(remaining_dates::announce_refund(run, named, false)).await,
            };
        }

        let purchase = purchases::read(app, named).await?;
        let approved = self.others.iter().filter_map(|&id| purchase.booking(BookingId(id)));

        // The email of a season ticket's date covers all others.
        let approved: Vec<_> = approved.filter(|order| order.ledger.season.is_none()).collect();
        if approved.is_empty() {
            return Ok(notify::send_approved_tickets(app, named).await?);
        }

        // The desk may have moved a date to another person, who gets an email of their own.
        for order in approved {
            if !purchase.buyers_bookings().any(|own| own.id == order.id) {
                notify::send_approved_tickets(app, order.id).await?;
            }
        }
        let first = purchase.buyers_dates().next().map(|order| order.id);
        match first {
            Some(date) => notify::purchases::send_tickets(app, date, run.key, false).await,
            None => Ok(()),
        }
    }
}
