//! Fraud review: the score thresholds for reviewing and refusing orders, and the review itself.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use api_domain::purchase::DateCommand;
use api_domain::status::RiskStatus;
use api_domain::stored_texts;
use rowlock_client::risk::{RiskLimits, RiskPage};
use rowlock_client::types::{Booking, BookingState, EventId};
use rowlock_client::{Answered, Principal};
use rowlock_proto::ErrorCode;

use super::pending_changes::current_order;
use crate::access::{self, Permission, purchases};
use crate::app::{App, Call};
use crate::money::payment::refunds::pay_owed;
use crate::notify;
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
    if booking.extras.risk.is_none() || !booking.state.was_paid() {
        let detail = "only paid orders that a fraud rule has flagged can be reviewed";
        return Err(Problem::new(ErrorCode::BookingStateConflict, detail));
    }
    let named = app.inventory.order(booking.id).await?;
    let named = Box::pin(current_order(call, named)).await?;
    let purchase = Box::pin(purchases::sold(app, named.value)).await?;
    let others: Vec<_> = purchase
        .holding_payment()
        .filter(|order| order.id != booking.id && order.state.was_paid())
        .collect();
    // The named order goes last, so that it still awaits review after a crash.
    for other in others {
        let is_waiting =
            other.extras.risk.as_ref().is_some_and(|it| RiskStatus::of(it) == RiskStatus::Waiting);
        if !access::is_allowed_for_event(app, caller, Permission::Manage, other.event).await? {
            continue;
        }
        let decided = async {
            if !fine {
                refund(call, other).await?;
            }
            // The verdict also marks the refund as a rejection.
            if is_waiting || (!fine && other.extras.risk.is_some()) {
                // A season ticket has one email.
                judge(call, other, fine, other.ledger.season.is_none()).await?;
            }
            Ok::<_, Problem>(())
        };
        // A date that refuses, such as one whose tickets are used, must not stop the rest.
        if let Err(problem) = Box::pin(decided).await
            && problem.status().is_server_error()
        {
            return Err(problem.after_side_effect());
        }
    }
    // P6: refund first, then record the verdict. If the server crashes in between, the order still
    // awaits review and is reviewed again.
    if !fine {
        refund(call, &booking).await?;
    }
    judge(call, &booking, fine, true).await
}

async fn refund(Call { app, caller, request }: &Call, booking: &Booking) -> Result<(), Problem> {
    if booking.state == BookingState::Confirmed {
        let reason = stored_texts::REJECTED_REASON.to_owned();
        let command = DateCommand::RefundPlaces {
            places: Vec::new(),
            seats: Vec::new(),
            reason,
            block: false,
        };
        let refund =
            apply_to_date(app, booking.id, command, Principal::seller(caller.user), request.key());
        let decided = refund.await.map_err(|error| Problem::of_booking(error, booking))?;
        let _work = app.running_payments.enter(booking.id);
        // A refund that can't be paid now stays owed. The reconciler pays it later.
        pay_owed(app, &decided.booking.value).await;
    }
    Ok(())
}

async fn judge(
    Call { app, caller, request }: &Call,
    booking: &Booking,
    fine: bool,
    sends_tickets: bool,
) -> Result<Answered<Booking>, Problem> {
    let command = DateCommand::Judge { is_fine: fine };
    let reviewed =
        apply_to_date(app, booking.id, command, Principal::seller(caller.user), request.key())
            .await;
    let reviewed = reviewed.map_err(|error| Problem::of_booking(error, booking))?;
    if fine && sends_tickets && booking.state == BookingState::Confirmed {
        notify::send_approved_tickets(app, booking.id).await?;
    }
    Ok(reviewed.booking)
}
