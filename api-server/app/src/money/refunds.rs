//! Quotes, lists and settles refunds. `orders` decides them, and `payment::refunds` has the provider pay them.
//!
//! An owed refund may have been paid. Before the desk pays one in a provider's place, the code handles these cases:
//! - A server or a shop is still trying: the desk waits for a day, unless our provider refuses for good.
//! - Our provider has paid, and its answer was lost: it is asked again, and must refuse.
//! - A shop's provider has paid, and its answer was lost: no server can ask it, so the manager must state its refusal.
//! - Staff name their own transfer as the provider's refund: that is refused once the provider has reported on it.
//! - The shop and the desk settle at once: the cluster accepts only the first.
//! - The refund is that of a late payment: the same holds, but the cluster takes no tender for it.

use api_base::problem::Problem;
use api_base::time;
use api_domain::movements;
use api_domain::owner::StoredOrder;
use api_domain::places::places;
use api_domain::purchase::{DateCommand, has_links};
use rowlock_client::life::{LATE_REFUND, RefundLine};
use rowlock_client::returns::ReturnQuote;
use rowlock_client::types::{Booking, BookingState, EventId, Tender};
use rowlock_client::{Answered, Principal};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access::shop::is_paid_externally;
use crate::app::{App, Call};
use crate::fields::{REASON_BYTES_MAX, check_text};
use crate::money::payment::refund_refusals;
use crate::money::payment::refunds::{
    AtProvider, possibly_paid_problem, request_again, require_payable,
};
use crate::purchase::apply_to_date;

/// Time allowed for the payment provider to pay a refund. After that, the refund may be settled manually.
const PROVIDER_TIME_MS: u64 = 24 * 60 * 60 * 1000;

/// Returns the money of a return of the places with these numbers, or of all.
pub async fn quote(
    app: &App,
    booking: &Booking,
    numbers: &[u32],
) -> Result<Answered<ReturnQuote>, Problem> {
    if booking.state != BookingState::Confirmed {
        return Err(Problem::new(ErrorCode::BookingStateConflict, "the booking has no tickets"));
    }
    if !numbers.iter().all(|&number| places(booking).any(|place| place.number == number)) {
        return Err(Problem::field("places", "names a place that the booking does not have"));
    }
    Ok(app.inventory.quote_return(booking.id, numbers).await?)
}

/// Returns a page of an event's refunds, and the number to continue after.
pub async fn list(
    app: &App,
    event: EventId,
    after: u32,
    limit: u32,
    only_owed: bool,
) -> Result<Answered<(Vec<RefundLine>, Option<u32>)>, Problem> {
    Ok(app
        .inventory
        .refunds(event, after, limit, only_owed)
        .await?
        .map(|page| (page.lines, page.next_seq)))
}

/// Records that the organiser has paid a refund without the payment provider, or that a shop's provider has.
/// With `provider_refused`, the caller states that a shop's provider has not paid it, and never will.
pub async fn settle(
    call: &Call,
    found: Answered<StoredOrder>,
    number: &str,
    reference: String,
    tender: Option<Tender>,
    provider_refused: bool,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let is_linked = has_links(&found.value, &found.value.ledger);
    let (booking, now_ms) = (&found.value.booking, time::now(found.at).ms());
    let missing = || Problem::new(ErrorCode::RefundNotFound, "the booking has no such refund");
    let number: u32 = number.parse().map_err(|_| missing())?;
    check_text("reference", &reference, REASON_BYTES_MAX)?;
    if provider_refused && tender.is_none() {
        return Err(Problem::field("tender", "is required with providerRefused"));
    }

    let refund = movements::refund(booking, number);
    let is_external = is_paid_externally(booking) && refund.is_none_or(|it| !it.is_at_desk());
    if caller.shop.is_some() && (!is_external || tender.is_some()) {
        let detail = "a shop settles only what its own provider pays; this requires a manager, and the scope refunds:write";
        return Err(Problem::new(ErrorCode::NotAllowed, detail));
    }
    // This reports the provider's own payment, and replaces nothing.
    if is_external && tender.is_none() {
        if refund.is_some_and(|refund| refund.is_owed()) {
            require_providers_id(&found.value, number, &reference, caller.shop.is_some())?;
        }

        let by = caller.principal(caller.shop.is_none());
        let command = DateCommand::Settle { refund: number, reference, tender };
        return Ok(apply_to_date(app, booking.id, command, by, request.key()).await?.booking);
    }

    if let Some(refund) = refund {
        if refund.is_owed() && is_linked {
            require_payable(app, booking).await?;
        }

        if refund.is_owed() && !refund.is_at_desk() {
            let answer = require_refusal(app, booking, number, refund.decided_ms, now_ms).await?;
            if answer == AtProvider::Foreign && tender.is_some() && !provider_refused {
                return Err(possibly_paid_problem(&found.value, number));
            }
        } else if !refund.is_at_desk() && !is_external {
            return Err(too_early_problem(refund.decided_ms));
        } else if !refund.is_owed() && refund.reference != reference {
            let detail = "the refund was paid already";
            let problem = Problem::new(ErrorCode::BookingStateConflict, detail);
            return Err(problem.with("refundId", json!(refund.reference)));
        }
    } else if booking.owes_late() && number == LATE_REFUND {
        if tender.is_some() {
            return Err(Problem::field(
                "tender",
                "must be absent for the refund of a late payment",
            ));
        }
        // The cluster does not record when the payment came.
        require_refusal(app, booking, number, booking.created_ms, now_ms).await?;
    } else {
        return Err(missing());
    }

    let seller = Principal::seller(caller.user);
    let command = DateCommand::Settle { refund: number, reference, tender };
    Ok(apply_to_date(app, booking.id, command, seller, request.key()).await?.booking)
}

/// Asks the provider for an owed refund once more, and fails unless staff may pay it instead. Returns the answer.
async fn require_refusal(
    app: &App,
    booking: &Booking,
    number: u32,
    decided_ms: u64,
    now_ms: u64,
) -> Result<AtProvider, Problem> {
    let is_early = now_ms < manual_from_ms(decided_ms);
    if is_early && !was_refused(app, booking, number).await? {
        return Err(too_early_problem(decided_ms));
    }

    let answer = Box::pin(request_again(app, booking, number)).await;
    let detail = match answer {
        AtProvider::Refused { is_final: false } | AtProvider::Foreign if is_early => {
            return Err(too_early_problem(decided_ms));
        }
        AtProvider::Refused { .. } | AtProvider::Foreign => return Ok(answer),
        AtProvider::Paid => {
            "the payment provider has paid this refund after all; don't pay it yourself"
        }
        AtProvider::MayBePaid => {
            "this refund can't be settled manually, because the payment provider may still pay it"
        }
    };
    Err(Problem::new(ErrorCode::BookingStateConflict, detail))
}

const fn manual_from_ms(decided_ms: u64) -> u64 {
    decided_ms.saturating_add(PROVIDER_TIME_MS)
}

async fn was_refused(app: &App, booking: &Booking, number: u32) -> Result<bool, Problem> {
    Ok(Box::pin(refund_refusals::read(app, booking.id)).await?.contains_key(&number))
}

fn too_early_problem(decided_ms: u64) -> Problem {
    let detail = format!(
        "the payment provider pays this refund; if it can't, you can settle it manually after {}",
        time::rfc3339(manual_from_ms(decided_ms))
    );
    Problem::new(ErrorCode::BookingStateConflict, detail)
}

/// Refuses a reference that can't be the provider's payment of a refund which it has reported as pending or failed.
/// Otherwise a later failure would go unnoticed, and a later refund from its dashboard would not be deducted.
fn require_providers_id(
    order: &StoredOrder,
    number: u32,
    reference: &str,
    is_shop: bool,
) -> Result<(), Problem> {
    let detail = match order.ledger.pending_refund(number) {
        Some(pending) if pending != reference => format!("the provider is still paying this refund as {pending}"),
        None if !is_shop && order.ledger.refund_failures(number) > 0 => {
            "the provider has failed to pay this refund; refund it in the provider's dashboard, which the shop then \
             records, or settle it with a tender and providerRefused"
                .to_owned()
        }
        Some(_) | None => return Ok(()),
    };
    Err(Problem::new(ErrorCode::BookingStateConflict, detail))
}
