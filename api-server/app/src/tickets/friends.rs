//! Friends without an account, to whom tickets are sent.
//!
//! Only a user can hold a ticket, so each ticket that is sent gets a user of its own, who can't sign in. The change
//! feed then emails the friend like any holder: the new code, and later a cancellation or a new date, once for all
//! their tickets of the order. Such a friend can neither return the ticket nor send it on, so the sender may take it back
//! until it is used.
//!
//! Sending registers the user, and then transfers the ticket. The code handles these failures:
//! - The server dies between the two steps: the ticket is still the sender's, and a repeat finds the same user.
//! - The answer is lost: the repeat sees that the ticket is with this address, from this sender, and changes nothing.
//! - The ticket is used, returned or sent elsewhere at the same moment: the log decides, and the loser's user is deleted.
//! - The address is mistyped: the sender takes the ticket back, which ends the code that went astray.
//! - The friend enters while the sender takes the ticket back: whichever comes first in the log wins.
//! - The buyer tries to take back a ticket that a later holder sent: only the sender on record may.
//! - The friend later opens an account, and exports or deletes it: an index finds the friends with its address.
//!   Their senders stay on record, since a deleted address leaves the ticket valid.

use api_base::problem::Problem;
use api_domain::purchase::DateCommand;
use api_domain::stored_texts::FRIEND_ADDRESS_BYTES_MAX;
use api_domain::ticket::{Refusal, Ticket};
use rowlock_client::people::UserKind;
use rowlock_client::types::{Booking, EventId, Position, UserId};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::former_friend::SENDER;
use rowlock_facts::attributes::keys::friend_index::FRIENDS;
use rowlock_facts::attributes::names::{FormerFriend, FriendIndex};

use crate::access::find::optional;
use crate::access::friend::Friend;
use crate::app::{App, Call};
use crate::delivery::email_queue::Recipient;
use crate::limits::rate_limit::{self, Policy};
use crate::purchase::apply_to_date;
use crate::request::Request;
use crate::tickets::transfer_rule;

async fn set_indexed(app: &App, id: UserId, address: &str, is_listed: bool) -> Result<(), Error> {
    let patch = Patch::default().set_flag(FRIENDS.of(&id), is_listed);
    let key = Request::of_friend(id, is_listed).key();
    match app.set_attributes(FriendIndex::of(address, id), patch, id, key).await {
        // Tickets are also sent when the index is full.
        Err(Error::Refused(_)) => Ok(()),
        set => set,
    }
}

/// Returns the friends with this address, except those that were stored without an entry in the index.
pub(crate) async fn with_address(app: &App, address: &str) -> Result<Vec<UserId>, Problem> {
    let mut found = Vec::new();
    for part in FriendIndex::all_parts(address) {
        found.extend(app.fresh_attributes(part).await?.ids(FRIENDS)?);
    }
    Ok(found)
}

/// Returns the friend who holds a ticket, if `sender` has sent it there.
pub async fn sent_by(
    app: &App,
    sender: UserId,
    ticket: Ticket<'_>,
) -> Result<Option<Friend>, Problem> {
    let holder = ticket.holder();
    if ticket.is_with_buyer() || holder == sender {
        return Ok(None);
    }
    Ok(Friend::find(app, holder).await?.filter(|friend| friend.sender == sender))
}

/// Returns the friend to whom the buyer has sent a ticket. A failed read leaves them out.
pub async fn sent_by_buyer(app: &App, ticket: Ticket<'_>) -> Option<Friend> {
    Box::pin(sent_by(app, ticket.booking.user, ticket)).await.ok()?
}

/// Sends a ticket from its holder to an address.
pub(crate) async fn send(
    call: &Call,
    ticket: Ticket<'_>,
    address: &str,
) -> Result<Position, Problem> {
    if address.len() > FRIEND_ADDRESS_BYTES_MAX {
        return Err(Problem::field(
            "email",
            format!("must be at most {FRIEND_ADDRESS_BYTES_MAX} bytes"),
        ));
    }
    let Ticket { booking, place, .. } = ticket;
    let app = &call.app;
    let sender = ticket.holder();
    let version = place.version();
    count_transfer(app, ticket).await?;
    let friend = app.inventory.add_friend(ticket.id(), version, sender, address).await?;
    set_indexed(app, friend, address, true)
        .await
        .map_err(|error| Problem::from(error).after_side_effect())?;
    let id = booking.id;
    let key = call.request.for_part(address).key();
    let command = DateCommand::Transfer { place: place.number, version, to: friend };
    match apply_to_date(app, id, command, sender.into(), key).await {
        Ok(done) => Ok(done.booking.at),
        Err(error) => {
            if matches!(error, Error::Refused(_)) {
                forget_or_log(app, friend).await;
            }
            Err(Problem::from(error).after_side_effect())
        }
    }
}

/// Limits how often a ticket changes hands, since each time sends an email.
pub(crate) async fn count_transfer(app: &App, ticket: Ticket<'_>) -> Result<(), Problem> {
    rate_limit::check_account(&app.limiter, Policy::MailAccount, &ticket.id().to_string()).await
}

/// Gives a ticket back to its sender, with a new code, and deletes the friend's address.
pub(crate) async fn take_back(
    Call { app, request, .. }: &Call,
    ticket: Ticket<'_>,
    friend: &Friend,
) -> Result<(), Problem> {
    let Ticket { booking, place, .. } = ticket;
    let key = request.key();
    let command =
        DateCommand::Transfer { place: place.number, version: place.version(), to: friend.sender };
    let taken = apply_to_date(app, booking.id, command, friend.id.into(), key).await?.booking;
    // A repeat changes nothing, and the ticket may be with another friend by then.
    if Ticket::as_stored(&taken.value).all(|ticket| ticket.holder() != friend.id) {
        forget_or_log(app, friend.id).await;
    }
    Ok(())
}

/// Deletes a user with their address, if it is a friend.
pub(crate) async fn forget_if_friend(app: &App, user: UserId) -> Result<(), Problem> {
    let kind = optional(app.inventory.person(user).await)?.map(|found| found.value.kind);
    if let Some(UserKind::Friend { address, .. }) = kind {
        app.email_queue.erase(&app.inventory, Recipient::User(user)).await?;
        app.inventory.delete_user(user).await?;
        app.inventory.forget_user_list(user).await?;
        set_indexed(app, user, &address, false).await?;
    }
    Ok(())
}

/// Deletes a friend who may still hold their ticket, so that its sender can still take it back.
pub(crate) async fn forget_keeping_sender(app: &App, id: UserId) -> Result<(), Problem> {
    if let Some(friend) = Friend::find(app, id).await? {
        let patch = Patch::default().set(SENDER, friend.sender);
        let key = Request::of_former_friend(id).key();
        // A refusal must not keep the address from being deleted.
        optional(app.set_attributes(FormerFriend::of(id), patch, CLUSTER, key).await)?;
    }
    forget_if_friend(app, id).await
}

/// A failure is only logged, since the ticket is where it belongs.
async fn forget_or_log(app: &App, friend: UserId) {
    if let Err(problem) = Box::pin(forget_if_friend(app, friend)).await {
        tracing::warn!(user = %friend, code = problem.code().as_str(), "deleting the address of a friend failed");
    }
}

/// Deletes the addresses of the friends who hold tickets of a booking.
pub(crate) async fn forget_all(app: &App, booking: &Booking) -> Result<(), Problem> {
    for holder in booking.extras.tickets.iter().filter_map(|ticket| ticket.holder) {
        if holder != booking.user {
            forget_if_friend(app, holder).await?;
        }
    }
    Ok(())
}

/// Refuses to give a whole order to somebody else if its tickets can't be transferred.
pub async fn require_transfers(app: &App, event: EventId) -> Result<(), Problem> {
    if transfer_rule::is_allowed(app, event).await? {
        Ok(())
    } else {
        Err(Refusal::TransfersOff.into())
    }
}
