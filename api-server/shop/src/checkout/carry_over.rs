//! Gives a hold what the buyer has entered before: for the hold that it replaces, or for the checkout's other dates.
//!
//! The seats are held by now, so no failure here fails the form. The buyer is told what was lost instead.

use api_app::access::find;
use api_app::app::Call;
use api_app::orders::{buyer_details, holds};
use api_base::i18n::t;
use api_base::money;
use api_base::problem::Problem;
use api_domain::places::places;
use rowlock_client::types::{Booking, BookingState};
use rowlock_proto::ErrorCode;

use crate::checkout::cart::Cart;
use crate::selection::Selection;
use crate::session::visitor::Visitor;

/// Gives `new` the promotion code and the buyer of `old`, which may be the same hold before an exchange. Returns a sentence
/// for each thing that differs although the buyer has not asked for that.
pub(crate) async fn from_old_hold(call: &Call, old: &Booking, new: &mut Booking) -> Vec<String> {
    let mut changes = Vec::new();
    // The repeat of a form can find its hold paid.
    if new.state != BookingState::Held {
        return changes;
    }

    let code = &old.extras.promotion;
    if let Err(problem) = apply_code(call, new, code).await {
        changes.push(lost_code(code, &problem));
    }

    if has_other_types(old, new) {
        changes.push(t!("The ticket types have changed. Check them before you pay.").to_owned());
    }

    let has_same_places = Selection::of_booking(old) == Selection::of_booking(new);
    if changes.is_empty() && has_same_places && old.total != new.total {
        let [before, now] = [old.total, new.total].map(|sum| money::display(sum, &new.currency));
        changes.push(t!("The price has changed from {0} to {1}.", before, now));
    }

    if copy_buyer(call, old, new).await.is_err() {
        changes.push(t!("Enter your email address and your other details again.").to_owned());
    }
    changes
}

/// Tries the codes of the checkout's other dates on a date that was just added. The checkout says which dates a code is
/// for, so a refusal needs no message.
pub(crate) async fn code_of_other_dates(call: &Call, visitor: &Visitor, new: &mut Booking) {
    if visitor.held.iter().all(|held| held.event == new.event) {
        return;
    }
    let Ok(event) = find::event_of(&call.app, new).await else { return };
    let others = Box::pin(Cart::remembered(&call.app, visitor, (new, &event))).await;

    let mut holds = Vec::from_iter(others.into_iter().flatten().map(|date| date.hold));
    holds.retain(|hold| hold.state == BookingState::Held);
    let mut codes = Vec::from_iter(holds.into_iter().map(|hold| hold.extras.promotion));
    codes.sort_unstable();
    codes.dedup();
    for code in &codes {
        drop(apply_code(call, new, code).await);
    }
}

/// Applies a code, unless it is empty or the hold has one.
async fn apply_code(call: &Call, hold: &mut Booking, code: &str) -> Result<(), Problem> {
    if code.is_empty() || !hold.extras.promotion.is_empty() {
        return Ok(());
    }
    let request = call.request.for_part(format!("{}/promotion/{code}", hold.id));
    let call = Call { request, ..call.clone() };
    let changed = Box::pin(holds::set_promotion(&call, hold, code)).await?;
    *hold = changed.value;
    Ok(())
}

fn lost_code(code: &str, problem: &Problem) -> String {
    match problem.code {
        ErrorCode::PromotionUsedUp => {
            t!("Your code {0} has been used up, so its discount is gone.", code)
        }
        ErrorCode::PromotionDoesNotFit => {
            t!("Your code {0} is for more tickets or other seats, so its discount is gone.", code)
        }
        ErrorCode::PromotionNotNow | ErrorCode::PromotionUnknown => {
            t!("Your code {0} is no longer valid, so its discount is gone.", code)
        }
        _ => t!("Your code {0} could not be applied. Enter it again.", code),
    }
}

/// True if a ticket has turned into one of another type. Tickets that were only added or given up don't count.
fn has_other_types(old: &Booking, new: &Booking) -> bool {
    let count =
        |hold: &Booking, name: &str| places(hold).filter(|place| place.ticket_type == name).count();
    let has_more = |one: &Booking, other: &Booking| {
        places(one).any(|place| count(one, place.ticket_type) > count(other, place.ticket_type))
    };
    has_more(old, new) && has_more(new, old)
}

async fn copy_buyer(call: &Call, old: &Booking, new: &mut Booking) -> Result<(), Problem> {
    let Some(buyer) = old.extras.buyer.as_deref().filter(|_| new.extras.buyer.is_none()) else {
        return Ok(());
    };
    let email = Some(buyer.email.as_str()).filter(|email| !email.is_empty());
    let (name, address) = (Some(buyer.name.as_str()), Some(buyer.address.as_str()));

    let saved = buyer_details::set_at_checkout(&call.app, &call.caller, new, email, name, address);
    if let Some(saved) = Box::pin(saved).await? {
        *new = saved.value;
    }
    Ok(())
}
