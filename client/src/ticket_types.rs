//! Ticket types of an event: adult, child, carer.

use rowlock_proto::v1::terms_command::Kind as Ask;
use rowlock_proto::{EventId, RequestKey, UserId, v1};

use crate::client::Client;
use crate::error::Error;
use crate::types::Answered;
use crate::wire::{FromWire, IntoWire};

#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = TicketType)]
pub struct TicketType {
    pub name: String,
    /// Condition for buyers to read.
    pub condition: String,
    pub price: TypePrice,
    /// Largest number of places of this type in one booking; 0: any number.
    pub per_booking_max: u32,
    /// True for companions of wheelchair users: a booking can't have more of them than wheelchair places.
    pub companion: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(oneof = ticket_type::Price)]
pub enum TypePrice {
    /// Minor units, for each category of the map.
    #[wire(message = PriceList)]
    Fixed(#[wire(name = prices)] Vec<u64>),
    /// Hundredths of a percent of the category's price, rounded half up to what can be charged.
    Share(u32),
}

impl Client {
    /// Sets the ticket types on sale from now on, in this order; places for which no type is named are of the first.
    /// Places that are held or sold keep their type.
    pub async fn set_ticket_types(
        &self,
        event: EventId,
        types: Vec<TicketType>,
        principal: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let types = types.into_wire();
        let ask = v1::SetTicketTypes { event: event.into_wire(), types };
        self.set_terms(event, Ask::SetTicketTypes(ask), principal, key).await
    }
}
