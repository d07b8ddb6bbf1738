//! The tickets that a caller may use.

use api_base::problem::Problem;
use api_domain::moves::selling_clerk;
use api_domain::order::Order;
use api_domain::owner::{Claim, Owner, StoredOrder, buyer_email};
use api_domain::ticket::{Action, Ticket, last_holder};
use rowlock_client::types::{Booking, Event, TicketId, UserId};
use rowlock_client::{Answered, CLUSTER, Position};
use rowlock_proto::ErrorCode;

use crate::access::friend::Friend;
use crate::access::{Permission, booking_of_ticket, find, is_allowed_for_event, load, purchases};
use crate::app::App;
use crate::app::attributes::Attributes;
use crate::identity::caller::Caller;

/// Returns the user for whom the caller acts on a booking. That is the caller, except for a desk sale: all who
/// may sell for its event stand for its clerk, and a clerk who may not stands for nobody. They also stand for a
/// subscriber who paid them and has no email address, and for a buyer whose account is deleted.
async fn acts_for(app: &App, caller: &Caller, order: &StoredOrder) -> Result<UserId, Problem> {
    if caller.order.is_some() {
        return Ok(caller.user);
    }

    let owner = Owner::of(order);
    let is_clerk = owner.claim_of(caller.user) == Claim::WhileSeller;
    let is_desk_sale =
        owner.is_organiser() || selling_clerk(order, &order.ledger) == Some(caller.user);
    let may_lack_link = order.user != caller.user && buyer_email(order).is_none();
    if !is_desk_sale && !may_lack_link {
        return Ok(caller.user);
    }
    if !is_allowed_for_event(app, caller, Permission::Sell, order.event).await? {
        return Ok(if is_clerk { CLUSTER } else { caller.user });
    }

    let is_served = is_desk_sale || Box::pin(purchases::is_served_by_desk(app, order)).await?;
    Ok(if is_served { order.user } else { caller.user })
}

/// Returns the user whose tickets of a booking the caller uses. A seller who holds some gets their own.
async fn user_of_order(app: &App, caller: &Caller, order: &StoredOrder) -> Result<UserId, Problem> {
    let is_clerk = Owner::of(order).claim_of(caller.user) == Claim::WhileSeller;
    let has_own_ticket = !is_clerk && Ticket::as_stored(order).any(|it| it.holder() == caller.user);
    if has_own_ticket { Ok(caller.user) } else { acts_for(app, caller, order).await }
}

/// Returns the user for whom the caller acts on one ticket. A seller may also hold tickets of the order, or have sent them on.
async fn user_of_ticket(
    app: &App,
    caller: &Caller,
    order: &StoredOrder,
    id: TicketId,
) -> Result<UserId, Problem> {
    let holder = last_holder(order, id.item().into());
    let is_with_buyer = holder == order.user;
    if holder == caller.user && !is_with_buyer {
        return Ok(caller.user);
    }

    let user = acts_for(app, caller, order).await?;
    let stands_for_buyer = user == order.user && user != caller.user;
    if is_with_buyer || !stands_for_buyer {
        return Ok(user);
    }

    // The sender of a ticket in an account is unknown. Sellers transfer only imported tickets in the buyer's name.
    let was_sent_by_buyer = match Box::pin(Friend::find(app, holder)).await? {
        Some(friend) => friend.sender == order.user,
        None => Owner::of(order) == Owner::Imported,
    };
    Ok(if was_sent_by_buyer { order.user } else { caller.user })
}

/// An order, and the user whose tickets of it the caller may use.
#[derive(Debug)]
pub struct Holding {
    pub order: Order,
    pub holder: UserId,
    pub at: Position,
    /// The order's event, if it was read with it.
    pub event: Option<Box<Event>>,
    /// The order's attributes, if they were read with it.
    pub attributes: Option<Attributes>,
}

impl Holding {
    async fn load(
        app: &App,
        found: Answered<StoredOrder>,
        holder: UserId,
    ) -> Result<Self, Problem> {
        let attributes = found.value.related.as_ref().map(|it| it.attributes.clone());
        let (Answered { value: order, at }, event) = load::order_with_event(app, found).await?;
        Ok(Self { order, holder, at, event, attributes })
    }

    /// Opens an order that was just read, for its buyer and for those who were given tickets of it.
    pub async fn of(
        app: &App,
        found: Answered<StoredOrder>,
        caller: &Caller,
    ) -> Result<Self, Problem> {
        let user = user_of_order(app, caller, &found.value).await?;
        let found = Self::load(app, found, user).await?;
        let Self { order, holder, .. } = &found;
        let has_part = order.user == *holder
            || order.extras.tickets.iter().any(|it| it.holder == Some(*holder));
        if has_part { Ok(found) } else { Err(Problem::booking_not_found()) }
    }

    /// Turns to the buyer's tickets, for a seller who may also hold some of the order.
    pub async fn serve_buyer(&mut self, app: &App, caller: &Caller) -> Result<(), Problem> {
        if self.holder == self.order.user {
            return Ok(());
        }

        let stored = app.inventory.order(self.order.id).await?.value;
        if acts_for(app, caller, &stored).await? != stored.user {
            return Err(Problem::booking_not_found());
        }
        self.holder = stored.user;
        Ok(())
    }

    /// Returns the holder's tickets that may be shown. Without any, only the buyer learns that the order exists.
    pub(crate) fn valid_tickets(&self) -> Result<Vec<Ticket<'_>>, Problem> {
        let valid: Vec<_> =
            self.order.tickets_of(self.holder).filter(|it| it.allows(Action::Show)).collect();
        if valid.is_empty() && self.order.user != self.holder {
            return Err(Problem::booking_not_found());
        }
        Ok(valid)
    }
}

/// A ticket that a request names.
#[derive(Debug)]
pub struct NamedTicket {
    pub id: TicketId,
    pub holding: Holding,
}

impl NamedTicket {
    /// Finds a ticket that the caller may have sent to somebody else. Only its use case can tell that.
    pub async fn find(
        app: &App,
        id: &str,
        caller: &Caller,
        read: find::ReadOrder,
    ) -> Result<Self, Problem> {
        let id: TicketId = id.parse().map_err(|_| Problem::ticket_not_found())?;
        let found = match read.filter(|it| it.value.id.ticket(id.item()) == id) {
            Some(read) => *read,
            None => find::order_of_ticket(app, id).await?,
        };
        let user = user_of_ticket(app, caller, &found.value, id).await?;
        Ok(Self { id, holding: Holding::load(app, found, user).await? })
    }

    /// Finds a ticket that the caller holds, or held until it was refunded.
    pub async fn find_held(
        app: &App,
        id: &str,
        caller: &Caller,
        read: find::ReadOrder,
    ) -> Result<Self, Problem> {
        let found = Self::find(app, id, caller, read).await?;
        let holder = last_holder(&found.holding.order, found.id.item().into());
        if holder == found.holding.holder { Ok(found) } else { Err(Problem::ticket_not_found()) }
    }

    /// Returns the ticket, whoever holds it.
    pub fn ticket(&self) -> Result<Ticket<'_>, Problem> {
        self.holding.order.ticket(self.id).ok_or_else(Problem::ticket_not_found)
    }

    /// Returns the ticket if the caller holds it, and it allows the action.
    pub fn ticket_for(&self, action: Action) -> Result<Ticket<'_>, Problem> {
        Ok(self.holding.order.ticket_for(action, self.id, self.holding.holder)?)
    }

    /// Returns the user in whose name the caller gives the ticket away.
    pub(crate) fn sender(&self, caller: &Caller) -> Result<UserId, Problem> {
        let Holding { order, holder, .. } = &self.holding;
        // Of the sellers, only the clerk who made a desk sale passes its tickets on. An imported order has no clerk.
        if *holder != caller.user && order.owner != Owner::Imported {
            return Err(Problem::ticket_not_found());
        }
        Ok(*holder)
    }
}

/// A ticket for whose event the caller has a permission.
#[derive(Debug)]
pub struct StaffTicket {
    pub id: TicketId,
    pub booking: Answered<Booking>,
}

impl StaffTicket {
    pub async fn find(
        app: &App,
        id: &str,
        caller: &Caller,
        permission: Permission,
    ) -> Result<Self, Problem> {
        let unknown =
            |_| Problem::new(ErrorCode::TicketNotFound, "there is no ticket with this id");
        let id = id.parse().map_err(unknown)?;
        Ok(Self { id, booking: booking_of_ticket(app, id, caller, permission).await? })
    }
}
