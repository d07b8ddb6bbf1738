//! Validates the name and addresses of a buyer, and sets them on holds. `buyer_changes` corrects and erases them.

use api_base::problem::Problem;
use api_domain::owner::buyer_email;
use api_domain::purchase::PurchaseChange;
use rowlock_client::types::{Booking, BookingState, Buyer};
use rowlock_client::{Answered, Error, key};
use rowlock_proto::ErrorCode;

use super::pending_changes::current_order;
use crate::access::order::OrderAccess;
use crate::access::purchases;
use crate::app::{App, Call};
use crate::auth::emails;
use crate::auth::person::{check_email, check_name, check_phone, plain_address};
use crate::identity::caller::Caller;
use crate::limits::rate_limit::{self, Policy};
use crate::operations::Origin;
use crate::seasons::holds::{is_open_renewal, may_be_of_season};
use crate::tickets::friends;
use crate::{notify, purchase};

const ADDRESS_CHARS_MAX: usize = 500;
const ADDRESS_LINES_MAX: usize = 8;

/// Validates a buyer, and returns them with their plain email address.
pub fn validate(buyer: Buyer) -> Result<Buyer, Problem> {
    if !buyer.email.is_empty() {
        check_email(&buyer.email).map_err(|problem| problem.with("field", "buyer.email".into()))?;
    }
    check_name("buyer.name", &buyer.name)?;
    check_phone(&buyer.phone).map_err(|problem| problem.with("field", "buyer.phone".into()))?;
    let lines = buyer.address.lines().count();
    let is_forbidden = |character: char| character.is_control() && character != '\n';
    if buyer.address.chars().count() > ADDRESS_CHARS_MAX
        || lines > ADDRESS_LINES_MAX
        || buyer.address.chars().any(is_forbidden)
    {
        let detail = format!(
            "must have at most {ADDRESS_LINES_MAX} lines and {ADDRESS_CHARS_MAX} characters"
        );
        return Err(Problem::field("buyer.address", detail));
    }
    if buyer == Buyer::default() {
        return Err(Problem::field(
            "buyer",
            "must have at least one of email, name, phone and address",
        ));
    }
    Ok(Buyer { email: plain_address(&buyer.email), ..buyer })
}

/// Returns the booking's buyer with those details that a form has. All of them may be empty.
pub fn with_details(
    booking: &Booking,
    email: Option<&str>,
    name: Option<&str>,
    address: Option<&str>,
) -> Result<Buyer, Problem> {
    let known = booking.extras.buyer.as_deref().cloned().unwrap_or_default();
    let buyer = Buyer {
        email: email.map_or(known.email, key::normal_email),
        name: name.map_or(known.name, |name| name.trim().to_owned()),
        phone: known.phone,
        // Browsers send line breaks as CRLF.
        address: address.map_or(known.address, |address| address.trim().replace("\r\n", "\n")),
    };
    if buyer == Buyer::default() {
        return Ok(buyer);
    }
    validate(buyer)
}

pub(super) fn require_email(buyer: &Buyer) -> Result<(), Problem> {
    if buyer.email.is_empty() {
        return Err(Problem::field(
            "buyer.email",
            "is required, because the tickets are sent to it",
        ));
    }
    Ok(())
}

/// Sets the buyer of a new hold. A retried request sets it only on a hold that still lacks one, so that
/// it overwrites no correction, and changes no sold order.
pub(super) async fn set_on_new_hold(
    Call { app, request, .. }: &Call,
    held: &Answered<Booking>,
    buyer: Buyer,
) -> Result<(), Problem> {
    let update = async {
        let id = held.value.id;
        let is_repeat = held.at.first_index != 0;
        let lacks_buyer = |it: Booking| it.state == BookingState::Held && it.extras.buyer.is_none();
        if !is_repeat || lacks_buyer(app.inventory.booking(id).await?.value) {
            let change = PurchaseChange::first_buyer(&held.value, buyer);
            if let Some((_, error)) = purchase::apply(app, change, request.step_key()).await.failure
            {
                return Err(error);
            }
        }
        Ok::<_, Error>(())
    };
    let updated = update.await;
    if matches!(updated, Err(Error::Refused(_))) {
        // The buyer's address is over a limit. If the release fails, the hold expires by itself.
        drop(app.inventory.release(held.value.id, held.value.user, request.step_key()).await);
    }
    Ok(updated?)
}

/// Applies the rules of a sold order to a renewal's link: it can't change the email address, and it changes the name only
/// while transfers are on. Otherwise, whoever reads the offer could take the subscription.
pub(super) async fn check_subscriber_stays(
    app: &App,
    booking: &Booking,
    new: &Buyer,
) -> Result<(), Problem> {
    let Some(old) = booking.extras.buyer.as_deref() else { return Ok(()) };
    let has_other_email = !old.email.is_empty() && new.email != old.email;
    let has_other_name = !old.name.is_empty() && new.name != old.name;
    if !(has_other_email || has_other_name) || !may_be_of_season(booking) {
        return Ok(());
    }
    if !is_open_renewal(&app.inventory.order(booking.id).await?.value) {
        return Ok(());
    }

    if has_other_email {
        let detail = "only the organiser can change the email address of a renewal";
        return Err(Problem::new(ErrorCode::NotAllowed, detail));
    }
    friends::require_transfers(app, booking.event).await?;
    Ok(())
}

/// Sets the buyer of a guest's hold.
pub(super) async fn set_guest_buyer(
    app: &App,
    booking: &Booking,
    buyer: Buyer,
) -> Result<Answered<Booking>, Problem> {
    if booking.state != BookingState::Held {
        let detail = "the buyer can only be changed before the payment; contact the organiser";
        return Err(Problem::new(ErrorCode::NotAllowed, detail));
    }
    rate_limit::check_account(&app.limiter, Policy::GuestAccount, &buyer.email).await?;
    Ok(app.inventory.set_buyer_if_held(booking, Some(buyer)).await?)
}

pub async fn resend_tickets(call: &Call, access: OrderAccess) -> Result<(), Problem> {
    let app = &call.app;
    let (found, is_staff) = access.resolve(false)?;
    emails::require_mailer(app)?;
    let found = Box::pin(current_order(call, found)).await?;
    if !is_staff {
        let user = found.value.user.to_string();
        let to = buyer_email(&found.value).unwrap_or(&user);
        rate_limit::check_account(&app.limiter, Policy::MailAccount, to).await?;
    }

    // A date that was moved or refunded still stands for the others of its purchase.
    let mut order = found.value;
    if order.state == BookingState::Refunded {
        let purchase = purchases::of(app, order).await?;
        order = purchase.buyers_dates().next().unwrap_or(purchase.named()).clone();
    }
    notify::send_tickets_again(app, Origin::of(call), &order, is_staff).await
}

/// Returns the name and address of an account. Both are empty if there is none.
pub async fn of_account(app: &App, account: Option<&Caller>) -> Buyer {
    let Some(account) = account else { return Buyer::default() };
    let Ok(found) = app.inventory.user(account.user).await else { return Buyer::default() };
    let user = found.value.user;
    let name = format!("{} {}", user.first_name, user.last_name).trim().to_owned();
    Buyer { email: user.email, name, ..Buyer::default() }
}

/// Stores the details that a buyer entered for their hold. Returns `None` if it has them already.
pub async fn set_at_checkout(
    app: &App,
    caller: &Caller,
    booking: &Booking,
    email: Option<&str>,
    name: Option<&str>,
    address: Option<&str>,
) -> Result<Option<Box<Answered<Booking>>>, Problem> {
    if booking.state != BookingState::Held {
        return Err(Problem::invalid("an order can only be changed before the payment"));
    }
    let mut buyer = with_details(booking, email, name, address)?;
    let is_guest = caller.order.is_some();
    if !is_guest {
        // The account has these already, and the booking should not outlive changes to them.
        let account = of_account(app, Some(caller)).await;
        if buyer.email == account.email {
            buyer.email.clear();
        }
        if buyer.email.is_empty() && buyer.address.is_empty() && buyer.name == account.name {
            buyer.name.clear();
        }
    } else if email.is_some() {
        require_email(&buyer)?;
    }
    Box::pin(check_subscriber_stays(app, booking, &buyer)).await?;

    let buyer = Some(buyer).filter(|buyer| *buyer != Buyer::default());
    if buyer.as_ref() == booking.extras.buyer.as_deref() {
        return Ok(None);
    }
    let is_new = |it: &Buyer| !it.email.is_empty() && Some(&*it.email) != buyer_email(booking);
    let saved = match buyer {
        Some(buyer) if is_new(&buyer) => set_guest_buyer(app, booking, buyer).await?,
        buyer => app.inventory.set_buyer_if_held(booking, buyer).await?,
    };
    Ok(Some(Box::new(saved)))
}

/// Emails a guest the links of their bookings, if there are any.
pub async fn send_links(app: &App, email: &str) -> Result<(), Problem> {
    let email = key::normal_email(email);
    check_email(&email)?;
    notify::lookups::request_booking_links(app, &email).await
}
