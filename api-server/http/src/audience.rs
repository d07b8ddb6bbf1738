//! The audiences of the API. Each asks `access` about the resource that the path names, and hands it to the handler.

use std::sync::Arc;

use api_app::access::holding::{Holding, NamedTicket, StaffTicket};
use api_app::access::order::{OrderAccess, VisibleOrder};
use api_app::access::shop::Shop;
use api_app::access::{self, Permission, find, max_age};
use api_app::app::{App, Call, Unchecked};
use api_app::events::managed::ManagedEvent;
use api_app::identity::caller::Caller;
use api_app::organisations::{self, ManagedOrganisation};
use api_app::seasons::Season;
use api_app::shops::payments::{CustomerOrder, foreign_payment};
use api_app::tickets::links::{self, LinkedTickets};
use api_app::waiting::positions::Entrant;
use api_base::problem::Problem;
use api_base::query::Query;
use rowlock_client::buyers::Order;
use rowlock_client::organisations::Organisation;
use rowlock_client::types::{Booking, Event, EventId, OrganisationId, VenueEntry};
use rowlock_client::{Answered, subject};
use rowlock_proto::ErrorCode;

use crate::bearer::act_as_subscriber;
use crate::incoming::Incoming;
use crate::input::Input as _;

/// Defines an audience by its need for a token, the arguments that it grants, and its check. The first line of its
/// comment is its description.
#[macro_export]
macro_rules! audience {
    (#[doc = $doc:literal] $(#[$more:meta])* $visibility:vis $name:ident: $token:ident,
        |$incoming:ident| -> Result<$grant:ty, $refusal:ty> $check:block) => {
        #[doc = $doc]
        $(#[$more])*
        #[derive(Debug)]
        $visibility struct $name;

        impl $crate::route::Audience for $name {
            type Grant = $grant;
            type Refusal = $refusal;
            const TOKEN: $crate::incoming::Token = $crate::incoming::Token::$token;
            const DESCRIPTION: &'static str = $doc.trim_ascii();

            async fn admit($incoming: &mut $crate::incoming::Incoming) -> Result<$grant, $refusal> $check
        }
    };
}

/// Defines audiences of authenticated callers who have a right to the resource that a parameter of the path names.
/// A resource that is a booking says after `is` where its id is, since the path may have its reference instead.
/// One whose routes take files says after `of` where its organisation is. `order` is the one read for the token.
macro_rules! resource_audiences {
    (|$app:ident, $id:ident, $caller:ident, $order:ident| $(
        #[doc = $doc:literal] $name:ident($parameter:ident $(is $($field:tt).+)?) $(of $($owner:ident).+)?
            -> $found:ty = $check:expr;
    )*) => {$(
        audience!(#[doc = $doc] pub $name: Required, |incoming| -> Result<(Call, $found), Problem> {
            // This runs twice at most, since a subscriber is no signed-in user the second time.
            let found = loop {
                let $order = incoming.read_order.take();
                let $app = &incoming.app;
                let $caller = incoming.credentials.require()?;
                let $id = incoming.parameter(stringify!($parameter));
                // Only some resources are orders.
                _ = &$order;
                let denial: Problem = match $check.await {
                    Ok(found) => break found,
                    Err(denial) => denial,
                };
                Box::pin(act_as_subscriber(incoming, denial)).await?;
            };
            $(incoming.resolve_booking(found.$($field).+);)?
            $(incoming.charge_body_to(found.$($owner).+);)?
            Ok((signed_in_call(incoming)?, found))
        });
    )*};
}

resource_audiences! {
    |app, id, caller, order|

    /// Any authenticated caller who can see the event.
    EventCustomer(eventId) -> Arc<Event> = access::cached_visible_event(app, id, Some(caller));
    /// Managers of the event.
    EventManager(eventId) of value.spec.organisation -> Answered<Event> =
        access::event(app, id, caller, Permission::Manage);
    /// Managers of the event.
    TermsManager(eventId) -> ManagedEvent = ManagedEvent::find(app, id, caller);
    /// Sellers and managers of the season's dates.
    SeasonSeller(seasonId) -> Answered<Season> = Season::find(app, id, caller, Permission::Sell);
    /// Sellers and managers of the event.
    EventSeller(eventId) -> Answered<Event> = access::event(app, id, caller, Permission::Sell);
    /// Door staff and managers of the event.
    EventDoor(eventId) -> Answered<Event> = access::event(app, id, caller, Permission::Admit);
    /// Members and API keys of the organisation.
    OrganisationStaff(organisationId) -> access::EventScope = access::organisation_scope(app, caller, id);
    /// Managers of the venue.
    VenueManager(venueId) of value.venue.organisation -> Answered<VenueEntry> = access::venue(app, id, caller);

    // Orders.
    /// The owner of the booking.
    BookingOwner(bookingId is value.id) -> Answered<Booking> = access::own_booking(app, id, caller);
    /// Managers of the booking's event.
    BookingManager(bookingId is value.id) -> Answered<Booking> = access::booking(app, id, caller, Permission::Manage);
    /// Sellers and managers of the booking's event.
    BookingSeller(bookingId is value.id) -> Answered<Booking> = access::booking(app, id, caller, Permission::Sell);
    /// The owner of the booking, and sellers and managers of its event.
    OwnerOrSeller(bookingId is order.value.id) -> OrderAccess = OrderAccess::find(app, id, caller, Permission::Sell);
    /// The owner of the booking, and managers of its event.
    OwnerOrManager(bookingId is order.value.id) -> OrderAccess = OrderAccess::find(app, id, caller, Permission::Manage);
    /// The owner of the booking, and managers of its event.
    RefundReader(bookingId is value.id) -> Answered<Order> =
        access::require_visible_order(app, Box::pin(find::order_of_request(app, id, order)).await?, caller, Permission::Manage);
    /// The owner of the booking, holders of its tickets, and sellers and managers of its event.
    BookingReader(bookingId is booking.value.id) -> VisibleOrder =
        VisibleOrder::of(app, Box::pin(find::order_of_request(app, id, order)).await?, caller);

    // Shops. The router has replaced the key by its customer, if the route declares that.
    /// API keys of the event's organisation with the role seller or manager.
    EventShop(eventId) -> EventId = Shop::of(caller)?.event(app, id);
    /// API keys of the event's organisation with the role seller or manager, for a customer of theirs.
    ShopCustomer(eventId) -> (Shop, Arc<Event>) = async {
        let Some(customer) = &caller.shop else {
            return Shop::of(caller).and(Err(Problem::field("customer", "is required")));
        };
        Ok((Shop { organisation: customer.organisation }, access::cached_visible_event(app, id, Some(caller)).await?))
    };
    /// API keys of the event's organisation with the role seller or manager, for their customers' bookings.
    ShopPayer(bookingId is order.id) -> Box<CustomerOrder> = async {
        if caller.shop.is_none() {
            return Shop::of(caller).and(Err(foreign_payment()));
        }
        let booking = access::own_booking(app, id, caller).await?.value;
        CustomerOrder::read(app, &booking).await?.map(Box::new).ok_or_else(foreign_payment)
    };
    /// Managers of the booking's event, and the shop whose provider took the payment.
    RefundPayer(bookingId is value.id) -> Answered<Order> = async {
        match caller.shop {
            Some(_) => access::require_own_order(app, find::order(app, id).await?, caller).await,
            None => access::stored_order(app, id, caller, Permission::Manage).await,
        }
    };

    // Tickets.
    /// The buyer of the booking, and holders of its tickets. Sellers stand for the buyer of a desk sale.
    BookingHolder(bookingId is order.id) -> Holding =
        Holding::of(app, Box::pin(find::order_of_request(app, id, order)).await?, caller);
    /// The owner of the booking, and sellers and managers of its event.
    ReceiptReader(bookingId is value.id) -> Answered<Order> =
        access::require_visible_order(app, Box::pin(find::order_of_request(app, id, order)).await?, caller, Permission::Sell);
    /// The holder of the ticket. Sellers stand for the buyer of a desk sale.
    TicketHolder(ticketId) -> NamedTicket = NamedTicket::find_held(app, id, caller, order);
    /// The holder of the ticket, or the user who sent it to its holder.
    TicketSender(ticketId) -> NamedTicket = NamedTicket::find(app, id, caller, order);
    /// Door staff and managers of the ticket's event.
    TicketDoor(ticketId) -> StaffTicket = StaffTicket::find(app, id, caller, Permission::Admit);
    /// Managers of the ticket's event.
    TicketManager(ticketId) -> StaffTicket = StaffTicket::find(app, id, caller, Permission::Manage);

    // Organisations. Administrators have the rights of owners.
    /// Members of the organisation.
    Member(organisationId) -> Answered<Organisation> = organisations::find(app, caller, id);
    /// Owners and managers of the organisation.
    OrganisationManager(organisationId) -> ManagedOrganisation = organisations::find_as_manager(app, caller, id);
    /// Owners of the organisation.
    OrganisationOwner(organisationId) of organisation.id -> ManagedOrganisation =
        organisations::find_as_owner(app, caller, id);
    /// Administrators.
    OrganisationAdministrator(organisationId) -> ManagedOrganisation = organisations::find_as_admin(app, caller, id);
}

audience! {
    /// Managers of the season's dates.
    pub SeasonManager: Required, |incoming| -> Result<(Call, Answered<Season>), Problem> {
        let caller = incoming.credentials.require()?;
        let season = Season::find(&incoming.app, incoming.parameter("seasonId"), caller, Permission::Manage).await?;
        incoming.charge_body_to(season.value.next().spec.organisation);
        Ok((signed_in_call(incoming)?, season))
    }
}

audience! {
    /// Anyone.
    pub Anyone: Optional, |incoming| -> Result<(Call<()>,), Problem> {
        Ok((Call { app: incoming.app.clone(), caller: (), request: incoming.request("")? },))
    }
}

audience! {
    /// Anyone. Only managers of an event see it while it is a draft.
    pub Viewer: Optional, |incoming| -> Result<(Call<Option<Caller>>,), Problem> {
        Ok((optional_call(incoming)?,))
    }
}

audience! {
    /// Anyone who can see the event. Only its managers see a draft.
    pub EventViewer: Optional, |incoming| -> Result<(App, EventId), Problem> {
        // Not from the cache: while the cluster is down, a stream must be refused rather than stay silent.
        let found = max_age::visible_event_id(&incoming.app, incoming.parameter("eventId"), incoming.credentials.valid());
        Ok((incoming.app.clone(), found.await?))
    }
}

audience! {
    /// Owners and managers of the organisation that `organisationId` names, or organisers if it names none.
    ///
    /// The router admits callers who manage anything. The use case checks the organisation.
    pub AnyManager: Required, |incoming| -> Result<(Call,), Problem> {
        let managed = access::require_any_management(&incoming.app, incoming.credentials.require()?).await?;
        incoming.charge_body_to(managed);
        Ok((signed_in_call(incoming)?,))
    }
}

audience! {
    /// Owners and managers of the organisation that `organisationId` names, or organisers if it names none.
    ///
    /// The use case checks this, so that its refusal can name the field.
    pub NamedOwnerManager: Required, |incoming| -> Result<(Call<Unchecked>,), Problem> {
        Ok((signed_in_call(incoming)?.unchecked(),))
    }
}

audience! {
    /// Any authenticated caller, or a guest without a token.
    pub Buyer: ValidIfSent, |incoming| -> Result<(Call<Option<Caller>>,), Problem> {
        Ok((optional_call(incoming)?,))
    }
}

audience! {
    /// An authenticated caller who sends the payment's client secret.
    pub Payer: Required, |incoming| -> Result<(Call<Unchecked>,), Problem> {
        Ok((signed_in_call(incoming)?.unchecked(),))
    }
}

audience! {
    /// Any authenticated caller, for their own data.
    pub SignedIn: Required, |incoming| -> Result<(Call,), Problem> {
        Ok((signed_in_call(incoming)?,))
    }
}

audience! {
    /// Door staff and managers of the event of the ticket that the body names.
    pub Scanner: Required, |incoming| -> Result<(Call<Unchecked>,), Problem> {
        Ok((signed_in_call(incoming)?.unchecked(),))
    }
}

audience! {
    /// Managers of the events or the organisation that the query names.
    pub ReportReader: Required, |incoming| -> Result<(Call<Unchecked>,), Problem> {
        Ok((signed_in_call(incoming)?.unchecked(),))
    }
}

audience! {
    /// Sellers and managers of the organisation that the request names.
    pub Clerk: Required, |incoming| -> Result<(Call<Unchecked>,), Problem> {
        Ok((signed_in_call(incoming)?.unchecked(),))
    }
}

audience! {
    /// Anyone who has the link of a ticket email.
    pub LinkReader: Optional, |incoming| -> Result<(App, Answered<LinkedTickets>), Problem> {
        Ok((incoming.app.clone(), links::open(&incoming.app, incoming.parameter("token")).await?))
    }
}

audience! {
    /// A user in the event's waiting room, by a bearer token or the token of their position.
    pub WaitingUser: OrOtherProof, |incoming| -> Result<(App, Entrant), Problem> {
        let query = Query::read(incoming).await?;
        let event = find::event_id(incoming.parameter("eventId"))?;
        let user = match query.get("token") {
            None => incoming.credentials.require()?.user,
            Some(token) => {
                let found = incoming.app.tokens.queue_user(event, token);
                found.map_err(|error| Problem::new(ErrorCode::NotSignedIn, error.message()))?
            }
        };
        Ok((incoming.app.clone(), Entrant { event, user }))
    }
}

audience! {
    /// Anyone who can see the event.
    pub WaitingRoomViewer: Optional, |incoming| -> Result<(Call<Option<Caller>>, Arc<Event>), Problem> {
        let call = optional_call(incoming)?;
        let event = access::cached_visible_event(&call.app, incoming.parameter("eventId"), call.caller.as_ref()).await?;
        Ok((call, event))
    }
}

audience! {
    /// Administrators.
    pub Administrator: Required, |incoming| -> Result<(Call,), Problem> {
        access::require_admin(incoming.credentials.require()?)?;
        Ok((signed_in_call(incoming)?,))
    }
}

audience! {
    /// Founders, organisers and administrators.
    pub Founder: Required, |incoming| -> Result<(Call,), Problem> {
        access::require_founder(incoming.credentials.require()?)?;
        Ok((signed_in_call(incoming)?,))
    }
}

audience! {
    /// The member whom the path names, and owners of the organisation.
    pub MemberOrOwner: Required, |incoming| -> Result<(Call, ManagedOrganisation), Problem> {
        let call = signed_in_call(incoming)?;
        let member = subject::user_id(incoming.parameter("userId"));
        let found = organisations::find_for_removal(&call, incoming.parameter("organisationId"), member).await?;
        Ok((call, found))
    }
}

audience! {
    /// Owners and managers of the organisation that the query names, or organisers if it names none.
    pub PosterUploader: Required, |incoming| -> Result<(Call, Option<OrganisationId>), Problem> {
        let query = Query::read(incoming).await?;
        let call = signed_in_call(incoming)?;
        let owner = access::authorise_owner(&call.app, &call.caller, query.get("organisationId")).await?;
        incoming.charge_body_to(owner);
        Ok((call, owner))
    }
}

audience! {
    /// API keys of the organisation with the role seller or manager.
    pub OrganisationShop: Required, |incoming| -> Result<(Call, Shop), Problem> {
        let shop = Shop::named(incoming.credentials.require()?, incoming.parameter("organisationId"))?;
        Ok((signed_in_call(incoming)?, shop))
    }
}

fn signed_in_call(incoming: &Incoming) -> Result<Call, Problem> {
    let caller = incoming.credentials.require()?.clone();
    Ok(Call { app: incoming.app.clone(), request: incoming.request(&caller.subject)?, caller })
}

fn optional_call(incoming: &Incoming) -> Result<Call<Option<Caller>>, Problem> {
    let caller = incoming.credentials.valid().cloned();
    let request = incoming.request(caller.as_ref().map_or("", |caller| &caller.subject))?;
    Ok(Call { app: incoming.app.clone(), caller, request })
}
