//! Sets, changes and deletes the name and addresses of an order's buyer.

use api_base::problem::Problem;
use api_domain::moves::moved_from;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use rowlock_client::buyers::Correction;
use rowlock_client::types::{Booking, BookingState, Buyer};
use rowlock_client::{Answered, Error, Position, Principal, key};
use rowlock_proto::ErrorCode;
use rowlock_proto::version::ClusterVersion;

use crate::access::find;
use crate::access::order::OrderAccess;
use crate::app::{App, Call};
use crate::auth::person::{check_email, check_name, check_phone, plain_address};
use crate::auth::{emails, orders};
use crate::delivery::email_budget::BookingEmail;
use crate::identity::caller::Caller;
use crate::limits::rate_limit::{self, Policy};
use crate::notify;
use crate::orders::corrections::{self, Choice};
use crate::orders::linked_buyers::{LinkedBuyers, changed_buyer};
use crate::orders::personal_data;
use crate::seasons::holds::is_open_renewal;
use crate::tickets::{friends, new_codes};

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

fn require_email(buyer: &Buyer) -> Result<(), Problem> {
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
        let Booking { id, user, .. } = held.value;
        let is_repeat = held.at.first_index != 0;
        let lacks_buyer = |it: Booking| it.state == BookingState::Held && it.extras.buyer.is_none();
        if !is_repeat || lacks_buyer(app.inventory.booking(id).await?.value) {
            app.inventory.set_buyer(id, Some(buyer), user).await?;
        }
        Ok::<_, Error>(())
    };
    let updated = update.await;
    if matches!(updated, Err(Error::Refused(_))) {
        // The buyer's address is over a limit. If the release fails, the hold expires by itself.
        drop(app.inventory.release(held.value.id, held.value.user, request.step_key()).await);
    }
    updated.map_err(|error| Problem::from(error).after_side_effect())
}

/// Sets the buyer of a guest's hold.
async fn set_guest_buyer(
    app: &App,
    booking: &Booking,
    buyer: Buyer,
) -> Result<Answered<Booking>, Problem> {
    if booking.state != BookingState::Held {
        let detail = "the buyer can only be changed before the payment; contact the organiser";
        return Err(Problem::new(ErrorCode::NotAllowed, detail));
    }
    let event = app.cached_event(booking.event).await?;
    rate_limit::check_account(&app.limiter, Policy::GuestAccount, &buyer.email).await?;
    orders::check_purchase_limit(app, &buyer.email, &event, booking).await?;
    Ok(app.inventory.set_buyer_if_held(booking, Some(buyer)).await?)
}

/// Sets the buyer of an order, and of those that moves link to it. A guest also gets a new token, since it depends on
/// the email address.
pub async fn set(
    call: &Call,
    access: OrderAccess,
    buyer: Buyer,
    choice: Choice,
) -> Result<(Answered<Booking>, Option<String>), Problem> {
    let Call { app, caller, .. } = call;
    let (found, is_staff) = access.resolve(false)?;
    let before = found.value;
    let correction = Box::pin(choice.resolve(call, &before)).await?;
    if caller.order.is_some() {
        require_email(&buyer)?;
        let updated = set_guest_buyer(app, &before, buyer).await?;
        let token = orders::token(app, before.id, buyer_email(&updated.value).unwrap_or(""));
        return Ok((updated, Some(token)));
    }
    let change = Box::new(Change { before, buyer, is_staff, correction, is_named: true });
    Box::pin(change.check(call)).await?;
    let mut linked = LinkedBuyers::new(call, &change.before, Some(&change.buyer));
    let has_begun = Box::pin(change.apply_to_linked(call, &mut linked)).await?;
    let done = Box::pin(change.apply(call)).await.map_err(after_change(has_begun))?;
    Box::pin(change.apply_to_linked(call, &mut linked))
        .await
        .map_err(Problem::after_side_effect)?;
    Ok((done, None))
}

fn after_change(has_begun: bool) -> impl Fn(Problem) -> Problem {
    move |problem| if has_begun { problem.after_side_effect() } else { problem }
}

/// The new buyer of one order.
struct Change {
    before: StoredOrder,
    buyer: Buyer,
    is_staff: bool,
    correction: Option<Correction>,
    /// False for an order that a move links to the one which the request names.
    is_named: bool,
}

impl Change {
    /// Refuses what the caller may not do, and counts the emails that will follow.
    async fn check(&self, call: &Call) -> Result<(), Problem> {
        let Call { app, caller, .. } = call;
        let &Self { ref before, ref buyer, is_staff, correction, is_named } = self;
        let recalls = correction == Some(Correction::RecallTickets);
        let (is_sold, is_online) =
            (before.state == BookingState::Confirmed, !Owner::of(before).is_organiser());
        if recalls && is_online {
            require_email(buyer)?;
        }
        if !is_staff && (is_sold || (is_named && before.state != BookingState::Held)) {
            Box::pin(check_handover(call, before, buyer)).await?;
        }
        let is_new = !buyer.email.is_empty() && buyer_email(before) != Some(buyer.email.as_str());
        if !is_staff && is_new && is_sold {
            // Every change of address sends an email to the new one, so the rate limit is per booking
            // rather than per address.
            rate_limit::check_account(&app.limiter, Policy::MailAccount, &before.id.to_string())
                .await?;
        }
        let has_no_address = is_online && buyer_email(before).is_none();
        if is_staff
            && before.user != caller.user
            && has_no_address
            && (is_new || before.extras.buyer.is_none())
        {
            require_no_account(app, before).await?;
        }
        if is_staff && (is_new || recalls) && is_sold {
            let event = app.cached_event(before.event).await?;
            app.email_budget.spend_on_booking(&event, before.id, BookingEmail::NewAddress).await?;
        }
        Ok(())
    }

    async fn apply(&self, call: &Call) -> Result<Answered<Booking>, Problem> {
        let set = Box::pin(store(call, self)).await?;
        Box::pin(follow_change(call, self, set)).await.map_err(Problem::after_side_effect)
    }

    /// Returns true if an order was changed.
    async fn apply_to_linked(
        &self,
        call: &Call,
        linked: &mut LinkedBuyers<'_>,
    ) -> Result<bool, Problem> {
        let mut changes = Vec::new();
        for (before, is_staff) in Box::pin(linked.find()).await? {
            let buyer = changed_buyer(&before, &self.before, &self.buyer);
            let fits =
                |it: &Correction| *it != Correction::KeepCodes || Owner::of(&before).is_organiser();
            let correction = self.correction.filter(|it| is_staff && fits(it));
            let change = Self { before, buyer, is_staff, correction, is_named: false };
            Box::pin(change.check(call)).await?;
            changes.push(change);
        }
        for (done, change) in changes.iter().enumerate() {
            // Two of the orders may be of one event, which takes a key once.
            let request = call.request.for_part(change.before.id);
            let call = Call { app: call.app.clone(), caller: call.caller.clone(), request };
            change.apply(&call).await.map_err(after_change(done > 0))?;
        }
        Ok(!changes.is_empty())
    }
}

/// Returns the principal that changes the buyer of an order to which the caller has a right.
fn principal(caller: &Caller, order: &Booking, is_staff: bool) -> Principal {
    if is_staff && order.user != caller.user { caller.principal(true) } else { order.user.into() }
}

/// Refuses a customer's new name or email address while transfers are off: it hands the tickets to somebody else.
async fn check_handover(
    Call { app, caller, .. }: &Call,
    order: &Booking,
    new: &Buyer,
) -> Result<(), Problem> {
    let old = order.extras.buyer.as_deref().cloned().unwrap_or_default();
    let own = of_account(app, Some(caller)).await;
    let differs = |new: &str, old: &str, own: &str| {
        !new.is_empty() && new != if old.is_empty() { own } else { old }
    };
    if differs(&new.name, &old.name, &own.name) || differs(&new.email, &old.email, &own.email) {
        friends::require_transfers(app, order.event).await?;
    }
    Ok(())
}

async fn store(
    Call { app, caller, request }: &Call,
    change: &Change,
) -> Result<Answered<Booking>, Problem> {
    let &Change { before: ref order, is_staff, correction, .. } = change;
    let (id, buyer) = (order.id, change.buyer.clone());
    if let Some(correction) = correction {
        // A move does not copy the note of a deleted address, without which the cluster refuses a seller's correction.
        let lacks_note =
            !order.desk && order.extras.buyer.is_none() && !order.access.address_deleted;
        if lacks_note
            && correction == Correction::RecallTickets
            && was_address_deleted(app, order, &buyer.email).await?
        {
            app.inventory.set_buyer(id, Some(buyer.clone()), order.user).await?;
        }
        app.inventory
            .correct_buyer(id, buyer, correction, caller.principal(true), request.key())
            .await?;
        return app
            .inventory
            .booking(id)
            .await
            .map_err(|error| Problem::from(error).after_side_effect());
    }
    match app.inventory.set_buyer(id, Some(buyer.clone()), principal(caller, order, is_staff)).await
    {
        // Before version 3, and after a move, the cluster lets only the order's user replace a deleted buyer.
        Err(error)
            if error.code() == Some(ErrorCode::NotAllowed)
                && was_address_deleted(app, order, &buyer.email).await? =>
        {
            Ok(app.inventory.set_buyer(id, Some(buyer), order.user).await?)
        }
        set => Ok(set?),
    }
}

/// True if the buyer's email address was deleted from this order, or from one that it was moved from. That one
/// may have got the `new` address already.
async fn was_address_deleted(app: &App, order: &StoredOrder, new: &str) -> Result<bool, Problem> {
    const MOVES_FOLLOWED_MAX: usize = 16;
    let was_deleted = |it: &StoredOrder| it.access.address_deleted || buyer_email(it) == Some(new);
    let mut order = Box::new(order.clone());
    for _ in 0..MOVES_FOLLOWED_MAX {
        let earlier = moved_from(&order, &order.ledger).and_then(|link| link.id);
        let Some(id) = earlier.filter(|_| !was_deleted(&order)) else { break };
        *order = app.inventory.order(id).await?.value;
    }
    Ok(was_deleted(&order))
}

/// Refuses to send the tickets of an account elsewhere. Its booking may name a buyer just for the receipt.
async fn require_no_account(app: &App, booking: &Booking) -> Result<(), Problem> {
    if find::optional(app.inventory.user(booking.user).await)?.is_none()
        && !app.inventory.account(booking.user).await?.value.deleted
    {
        return Ok(());
    }
    let detail = "the tickets go to the customer's account; only they can name another address";
    Err(Problem::new(ErrorCode::NotAllowed, detail))
}

/// Writes to the old and the new address of a buyer, updates their lists, and returns the booking as it is then.
async fn follow_change(
    call: &Call,
    &Change { ref before, correction, is_named, .. }: &Change,
    set: Answered<Booking>,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let recalls = correction == Some(Correction::RecallTickets);
    let after = &set.value;
    let (old, new) = (buyer_email(before), buyer_email(after));
    let is_sold = after.state == BookingState::Confirmed;
    if old != new && (is_named || is_sold) {
        report_change(app, caller, before, after, correction == Some(Correction::KeepCodes));
    }
    let shard = app.inventory.shard_of(after.id.slot());
    // From version 2 on, the cluster replaces the codes together with the address.
    let needs_codes = is_sold
        && old.zip(new).is_some_and(|(old, new)| old != new)
        && app.inventory.cluster_version(shard).await? == ClusterVersion::V1;
    let tickets = if needs_codes { new_codes::tickets_of(after, after.user) } else { Vec::new() };
    let raised =
        new_codes::raise_versions(app, after, after.user, &tickets, request.step_key()).await;
    let needs_link = is_open_renewal(before) && caller.user != before.user;
    if (is_sold || needs_link) && new.is_some() && (old != new || recalls) {
        // The email comes after the new codes, which it carries. If it fails, the seller can send the tickets again.
        drop(notify::send_tickets(app, after.id));
    }
    raised?;
    if recalls {
        corrections::follow_recall(call, before, after).await?;
    }
    if is_sold && new.is_some() {
        // List the booking under its buyer's address even if the address is unchanged: this may be
        // a retry of a request that failed at this step.
        app.inventory.list_again(after.id).await?;
    }
    if let Some(old) = old.filter(|_| old != new && after.state.was_paid()) {
        personal_data::forget_unused_address(app, old).await;
    }
    if needs_codes { Ok(app.inventory.booking(after.id).await?) } else { Ok(set) }
}

/// Logs who changed or deleted a buyer's address, and tells the old one, unless the buyer did it with their link.
fn report_change(
    app: &App,
    caller: &Caller,
    before: &StoredOrder,
    after: &Booking,
    keeps_codes: bool,
) {
    let by_link = caller.order.is_some();
    tracing::info!(booking = %after.id, by = %caller.user, by_link, "a buyer's email address was changed");
    // A clerk who corrects a typo before the sale has sent nothing to the wrong address.
    let is_draft = Owner::of(before).is_organiser() && !after.state.was_paid();
    if let Some(old) = buyer_email(before).filter(|_| !by_link && !is_draft) {
        let by_staff = Owner::of(before).customer() != Some(caller.user);
        emails::send_address_change(app, after, old, by_staff, keeps_codes);
    }
}

pub async fn resend_tickets(call: &Call, access: OrderAccess) -> Result<(), Problem> {
    let app = &call.app;
    let (found, is_staff) = access.resolve(false)?;
    emails::require_mailer(app)?;
    if !is_staff {
        let user = found.value.user.to_string();
        let to = buyer_email(&found.value).unwrap_or(&user);
        rate_limit::check_account(&app.limiter, Policy::MailAccount, to).await?;
    }
    notify::send_tickets_again(app, &found.value, is_staff).await?;
    Ok(())
}

/// Deletes the buyer of a booking that the caller owns or sells, and of those that moves link to it.
pub async fn delete(call: &Call, access: OrderAccess) -> Result<Position, Problem> {
    let (found, is_staff) = access.resolve(false)?;
    let before = &found.value;
    if before.extras.buyer.is_none() {
        return Ok(found.at);
    }
    let mut linked = LinkedBuyers::new(call, before, None);
    let has_begun = Box::pin(delete_linked(call, &mut linked)).await?;
    let at = delete_one(call, before, is_staff, true).await.map_err(after_change(has_begun))?;
    Box::pin(delete_linked(call, &mut linked)).await.map_err(Problem::after_side_effect)?;
    Ok(at)
}

/// Returns true if an order was changed.
async fn delete_linked(call: &Call, linked: &mut LinkedBuyers<'_>) -> Result<bool, Problem> {
    let orders = Box::pin(linked.find()).await?;
    for (done, (order, is_staff)) in orders.iter().enumerate() {
        let has_tickets = order.state == BookingState::Confirmed;
        delete_one(call, order, *is_staff, has_tickets).await.map_err(after_change(done > 0))?;
    }
    Ok(!orders.is_empty())
}

async fn delete_one(
    Call { app, caller, .. }: &Call,
    before: &StoredOrder,
    is_staff: bool,
    reports: bool,
) -> Result<Position, Problem> {
    let deleted =
        personal_data::delete_buyer(app, before, principal(caller, before, is_staff)).await?;
    if reports && buyer_email(before).is_some() {
        report_change(app, caller, before, &deleted.value, false);
    }
    Ok(deleted.at)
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
    emails::send_booking_links(app, &email).await
}
