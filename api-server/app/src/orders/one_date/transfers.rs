//! Gives a ticket to another user or an email address, and takes it back.

use api_base::problem::Problem;
use api_domain::owner::Owner;
use api_domain::purchase::{DateCommand, has_links};
use api_domain::ticket::Action;
use rowlock_client::people::UserKind;
use rowlock_client::types::{Position, RequestKey, TicketId, UserId};
use rowlock_client::{Answered, Error, key, subject};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access::friend::Friend;
use crate::access::holding::NamedTicket;
use crate::app::{App, Call};
use crate::auth::{emails, person};
use crate::caches::idempotency::transfer_key;
use crate::orders::pending_changes::current_order;
use crate::purchase::apply_to_date;
use crate::tickets::{friends, transfer_rule};

/// Maximum bytes of a recipient's user id.
const USER_BYTES_MAX: usize = 255;

#[derive(Clone, Copy, Debug)]
pub enum Recipient<'a> {
    UserId(&'a str),
    VerifiedEmail(&'a str),
}

#[derive(Debug)]
pub struct Sent {
    pub address: String,
    /// True if the address has no account.
    pub can_take_back: bool,
}

/// Reads a ticket of a purchase with several bookings again, once it has followed any pending change. Returns `None` for
/// any other ticket.
async fn current_ticket(
    call: &Call,
    named: &NamedTicket,
) -> Result<Option<Box<NamedTicket>>, Problem> {
    let Call { app, caller, .. } = call;
    let order = &named.holding.order;
    if !has_links(order, &order.ledger) {
        return Ok(None);
    }

    let found = app.inventory.order_with_event(order.id).await?;
    let found = Box::pin(current_order(call, found)).await?;
    let id = named.id.to_string();
    let current = NamedTicket::find(app, &id, caller, Some(Box::new(found))).await?;
    Ok(Some(Box::new(current)))
}

pub async fn transfer(
    call: &Call,
    named: &NamedTicket,
    recipient: Recipient<'_>,
) -> Result<Position, Problem> {
    let current = Box::pin(current_ticket(call, named)).await?;
    transfer_to_user(call, current.as_deref().unwrap_or(named), recipient).await
}

async fn transfer_to_user(
    call: &Call,
    named: &NamedTicket,
    recipient: Recipient<'_>,
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    let acts_as = named.sender(caller)?;
    if app.was_applied(request.key()) {
        return Ok(named.holding.at);
    }
    let held = named.ticket()?;
    let booking = held.booking;
    let holder = held.holder();
    let version = held.place.version();
    let holds = holder == acts_as;
    if holds {
        let context = transfer_rule::fresh_context(app, &named.holding.order).await?;
        held.in_context(&context).can(Action::Transfer)?;
    }
    // Only the ticket's holder learns whether the recipient has an account. A holder can't probe
    // freely, because naming an existing account transfers the ticket.
    let to = match find_recipient(app, named.holding.order.owner, recipient).await {
        Err(problem) if !holds && problem.code() == ErrorCode::UserNotFound => {
            return Err(Problem::ticket_not_found());
        }
        to => to?,
    };
    if is_repeat(call, named, transfer_key(request.key(), to)).await {
        return Ok(named.holding.at);
    }
    let version = if holds {
        if to == acts_as {
            return Err(Problem::invalid("you already hold this ticket; name another recipient"));
        }
        friends::count_transfer(app, held).await?;
        version
    } else if holder == to
        && version > 0
        && request.repeatable
        && was_sent_by(call, named.id, named.holding.at)
            .await?
            // If the key is unknown, only the first transfer has a known sender: the buyer.
            .unwrap_or(version == 1 && acts_as == booking.user)
    {
        // This is a retry of a successful transfer. Other callers must not learn who holds the
        // ticket. The cluster takes this version for a retry even if the transfer skipped it.
        version - 1
    } else {
        return Err(Problem::ticket_not_found());
    };
    let command = DateCommand::Transfer { place: held.place.number, version, to };
    Ok(apply_to_date(app, booking.id, command, acts_as.into(), request.key()).await?.booking.at)
}

/// True if the ticket is known to have been transferred under this key. The feed tells that for the shop's forms.
async fn is_repeat(call: &Call, named: &NamedTicket, key: RequestKey) -> bool {
    call.request.repeatable
        && named.ticket().is_ok_and(|ticket| ticket.place.version() > 0)
        && (call.app.was_applied(key)
            || call.app.idempotency_cache.was_applied(key, named.holding.at).await.unwrap_or(false))
}

/// Tells whether this request has changed the ticket before; `None` if that is no longer known.
async fn was_sent_by(
    Call { app, request, .. }: &Call,
    ticket: TicketId,
    at: Position,
) -> Result<Option<bool>, Problem> {
    let subject = (ticket.slot(), ticket.0);
    app.idempotency_cache.is_request_of(&app.inventory, subject, request.key(), at).await
}

/// Returns the user who can hold a ticket of an order of `owner`.
async fn find_recipient(app: &App, owner: Owner, to: Recipient<'_>) -> Result<UserId, Problem> {
    let missing = |field: &str, detail: &str| {
        Problem::new(ErrorCode::UserNotFound, detail).with("field", json!(field))
    };
    let (field, user) = match to {
        Recipient::UserId(name) if name.trim().is_empty() || name.len() > USER_BYTES_MAX => {
            return Err(Problem::field("userId", format!("must have 1 to {USER_BYTES_MAX} bytes")));
        }
        Recipient::UserId(name) => {
            let user = existing_user(app, subject::user_id(name)).await?;
            ("userId", user.ok_or_else(|| missing("userId", "there is no account with this id"))?)
        }
        Recipient::VerifiedEmail(email) => {
            let detail = "no account has this verified email address; ask the recipient to register and verify it";
            let user = user_by_verified_email(app, email).await?;
            ("email", user.ok_or_else(|| missing("email", detail))?)
        }
    };

    // In a desk sale, the clerk's id stands for the buyer, who would get the ticket.
    if owner == (Owner::Desk { clerk: user }) {
        let detail = "the account that sold a ticket at the desk can't hold it; send the ticket to the email address instead";
        return Err(missing(field, detail));
    }
    Ok(user)
}

/// Returns `user` if that user exists; a ticket sent to a mistyped id would be lost. Users of an
/// external identity provider have no account, so they count as existing if they have a booking.
async fn existing_user(app: &App, user: UserId) -> Result<Option<UserId>, Problem> {
    match app.inventory.person(user).await {
        Ok(found) => Ok(Some(user).filter(|_| found.value.kind == UserKind::Account)),
        Err(Error::Refused(_)) => {
            let list = app.inventory.user_list(user, None, 0, 1).await?.value;
            Ok(Some(user).filter(|_| list.total > 0))
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns the user with this email address. If the server sends email, the address must be
/// verified: otherwise anybody could register somebody else's address and receive their tickets.
async fn user_by_verified_email(app: &App, email: &str) -> Result<Option<UserId>, Problem> {
    let user = match app.inventory.user_by_email(email).await {
        Ok(found) => found.value.id,
        Err(Error::Refused(_)) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let is_trusted =
        !app.mailer.is_configured() || app.inventory.account(user).await?.value.verified_ms != 0;
    Ok(Some(user).filter(|_| is_trusted))
}

/// Sends a ticket to the account that has verified an address, or else to the address itself.
pub async fn send(
    call: &Call,
    named: &NamedTicket,
    email: &str,
) -> Result<Answered<Sent>, Problem> {
    let address = key::normal_email(email);
    person::check_email(&address)?;

    let current = Box::pin(current_ticket(call, named)).await?;
    let named = current.as_deref().unwrap_or(named);

    // This comes first, since the address may have an account by now.
    if is_repeat(call, named, call.request.for_part(&address).key()).await {
        return Ok(Answered { value: Sent { address, can_take_back: true }, at: named.holding.at });
    }
    let transferred =
        Box::pin(transfer_to_user(call, named, Recipient::VerifiedEmail(&address))).await;
    // A ticket that is not found may be with the friend already.
    let can_take_back = matches!(
        transferred.as_ref().map_err(Problem::code),
        Err(ErrorCode::UserNotFound | ErrorCode::TicketNotFound)
    );
    let at = if can_take_back {
        Box::pin(send_to_address(call, named, &address)).await?
    } else {
        transferred?
    };
    Ok(Answered { value: Sent { address, can_take_back }, at })
}

async fn send_to_address(
    call: &Call,
    named: &NamedTicket,
    address: &str,
) -> Result<Position, Problem> {
    named.sender(&call.caller)?;
    let sent_to = friend_of(&call.app, named).await?.and_then(|friend| friend.address);
    if sent_to.as_deref() == Some(address) {
        return Ok(named.holding.at);
    }
    let ticket = named.ticket_for(Action::Send)?;
    let context = transfer_rule::fresh_context(&call.app, &named.holding.order).await?;
    ticket.in_context(&context).can(Action::Transfer)?;
    emails::require_mailer(&call.app)?;
    friends::send(call, ticket, address).await
}

/// Takes back a ticket that the caller has sent to an address without an account.
pub async fn take_back(call: &Call, named: &NamedTicket) -> Result<(), Problem> {
    let current = Box::pin(current_ticket(call, named)).await?;
    let named = current.as_deref().unwrap_or(named);

    let ticket = named.ticket()?;
    if ticket.holder() == named.sender(&call.caller)?
        || is_repeat(call, named, call.request.key()).await
    {
        return Ok(());
    }
    let friend = friend_of(&call.app, named).await?.ok_or_else(Problem::ticket_not_found)?;
    let by_staff = named.holding.order.owner.is_organiser();
    Box::pin(friends::take_back(call, ticket, friend, by_staff)).await
}

/// Returns the friend without an account to whom the caller has sent a ticket, if it is still there.
pub async fn friend_of(app: &App, named: &NamedTicket) -> Result<Option<Friend>, Problem> {
    friends::sent_by(app, named.holding.holder, named.ticket()?).await
}
