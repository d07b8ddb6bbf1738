//! Friends without an account, to whom tickets are sent.
//!
//! Only a user can hold a ticket, so each ticket that is sent gets a user of its own, who can't sign in. The change
//! feed then emails the friend like any holder: the new code, and later a cancellation or a new date, once for all
//! their tickets of the order. Such a friend can neither return the ticket nor send it on, so the sender may take it back
//! until it is used.
//!
//! Sending is an operation that registers the user, and then transfers the ticket. The code handles these failures:
//! - The server dies between the two steps: another one goes on, so no address stays stored without a ticket.
//! - The answer is lost: the repeat sees that the ticket is with this address, from this sender, and changes nothing.
//! - The ticket is used, returned or sent elsewhere at the same moment: the log decides, and the loser's user is deleted.
//! - The address is mistyped: the sender takes the ticket back, which ends the code that went astray.
//! - The server dies while a ticket is taken back: that is an operation too, so the friend is still told, and then forgotten.
//! - The friend enters while the sender takes the ticket back: whichever comes first in the log wins.
//! - The buyer tries to take back a ticket that a later holder sent: only the sender on record may.
//! - The friend later opens an account, and exports or deletes it: an index finds the friends with its address.
//!   Their senders stay on record, since a deleted address leaves the ticket valid.

use api_base::problem::Problem;
use api_domain::places::ticket_item;
use api_domain::purchase::DateCommand;
use api_domain::stored_texts::FRIEND_ADDRESS_BYTES_MAX;
use api_domain::ticket::{Refusal, Ticket};
use rowlock_client::people::UserKind;
use rowlock_client::types::{Booking, BookingId, EventId, OrganisationId, Position, UserId};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::former_friend::SENDER;
use rowlock_facts::attributes::keys::friend_index::FRIENDS;
use rowlock_facts::attributes::names::{FormerFriend, FriendIndex};
use serde::{Deserialize, Serialize};

use crate::access::find::optional;
use crate::access::friend::Friend;
use crate::app::{App, Call};
use crate::auth::emails;
use crate::delivery::email_queue::Recipient;
use crate::limits::rate_limit::{self, Policy};
use crate::operations::{self, Origin, Run, ShortChange, Subject};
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
    count_transfer(app, ticket).await?;

    let change = SendTicket {
        booking: booking.id.0,
        organisation: app.cached_event(booking.event).await?.spec.organisation.map(|id| id.0),
        place: place.number,
        version: place.version(),
        sender: ticket.holder().0,
        address: address.to_owned(),
    };
    let origin = Origin { key: call.request.for_part(address).key(), by: call.caller.user };
    operations::perform(app, origin, change).await?;

    let sent = app.inventory.booking(booking.id).await;
    Ok(sent.map_err(|error| Problem::from(error).after_side_effect())?.at)
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SendTicket {
    booking: u128,
    organisation: Option<u128>,
    place: u32,
    version: u32,
    sender: u128,
    address: String,
}

impl ShortChange for SendTicket {
    const NAME: &'static str = "send-ticket";
    /// The feed has the transfer, and so the email.
    const ANNOUNCES: bool = false;

    fn record(&self) -> Subject {
        BookingId(self.booking).into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let Self { place, version, ref address, .. } = *self;
        let (app, id, sender) = (&run.app, BookingId(self.booking), UserId(self.sender));

        let friend = app
            .inventory
            .add_friend(id.ticket(ticket_item(place)), version, sender, address)
            .await?;
        set_indexed(app, friend, address, true).await?;

        let command = DateCommand::Transfer { place, version, to: friend };
        let sent = apply_to_date(app, id, command, sender.into(), run.key).await;
        if matches!(sent, Err(Error::Refused(_))) {
            Box::pin(forget_if_friend(app, friend)).await?;
        }
        Ok(sent.map(drop)?)
    }
}

/// Limits how often a ticket changes hands, since each time sends an email.
pub(crate) async fn count_transfer(app: &App, ticket: Ticket<'_>) -> Result<(), Problem> {
    rate_limit::check_account(&app.limiter, Policy::MailAccount, &ticket.id().to_string()).await
}

/// Gives a ticket back to its sender with a new code, tells the friend, and deletes their address.
pub(crate) async fn take_back(
    call: &Call,
    ticket: Ticket<'_>,
    friend: Friend,
    by_staff: bool,
) -> Result<(), Problem> {
    let Ticket { booking, place, .. } = ticket;
    let event = call.app.cached_event(booking.event).await?;
    let change = TakeBack {
        booking: booking.id.0,
        event: booking.event.0,
        organisation: event.spec.organisation.map(|id| id.0),
        place: place.number,
        version: place.version(),
        friend: friend.id.0,
        sender: friend.sender.0,
        address: friend.address,
        by_staff,
    };
    operations::perform(&call.app, Origin::of(call), change).await
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct TakeBack {
    booking: u128,
    event: u128,
    organisation: Option<u128>,
    place: u32,
    version: u32,
    friend: u128,
    sender: u128,
    address: Option<String>,
    by_staff: bool,
}

impl ShortChange for TakeBack {
    const NAME: &'static str = "take-ticket-back";

    fn record(&self) -> Subject {
        BookingId(self.booking).into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let (place, version, to) = (self.place, self.version, UserId(self.sender));
        let command = DateCommand::Transfer { place, version, to };

        // The friend's own transfer would be refused while transfers are off. The version makes sure that they still
        // hold the ticket.
        apply_to_date(&run.app, BookingId(self.booking), command, CLUSTER.into(), run.key).await?;
        Ok(())
    }

    async fn announce(&self, run: &Run) -> Result<(), Problem> {
        let (app, friend) = (&run.app.without_record(), UserId(self.friend));

        // The journal skips the transfer of a repeated request, and the ticket may be with another friend by then.
        let booking = app.inventory.booking(BookingId(self.booking)).await?.value;
        if Ticket::as_stored(&booking).any(|ticket| ticket.holder() == friend) {
            return Ok(());
        }

        if let Some(address) = self.address.clone() {
            let event = app.cached_event(EventId(self.event)).await?;
            let sending = emails::send_taken_back(app, address, &event, self.by_staff);
            emails::with_stable_ids(run.key, sending).await?;
        }
        Box::pin(forget_if_friend(app, friend)).await
    }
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
