//! Whose an order is, who may act on it, and where its emails go.

use rowlock_client::imports::IMPORTED;
use rowlock_client::types::{Booking, Tender, UserId};

use crate::movements::direct_sale;

/// An order as the cluster stores it. That is enough to tell its owner.
pub type StoredOrder = rowlock_client::buyers::Order;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// The user who bought it online, with an account or as a guest. Both have the same rights to an order, and an
    /// address in it says only where its emails go.
    Customer(UserId),
    /// The organiser, for a customer at the desk. The order's user is only the clerk.
    Desk { clerk: UserId },
    /// The organiser, for a customer of another system. There is no clerk.
    Imported,
}

/// A user's right to an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    None,
    Own,
    /// The order is the user's only while they may sell for its event.
    WhileSeller,
}

/// The destination of messages to the holder of a ticket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contact<'a> {
    /// The buyer's address in the order.
    Address(&'a str),
    User(UserId),
    /// The buyer at the desk left no address, and the clerk must not get their messages.
    Nobody,
}

impl Owner {
    pub fn of(order: &StoredOrder) -> Self {
        match order.user {
            IMPORTED if order.desk => Self::Imported,
            clerk if order.desk => Self::Desk { clerk },
            user => Self::Customer(user),
        }
    }

    /// Returns the user who bought the order for themselves.
    pub const fn customer(self) -> Option<UserId> {
        match self {
            Self::Customer(user) => Some(user),
            Self::Desk { .. } | Self::Imported => None,
        }
    }

    pub const fn is_organiser(self) -> bool {
        self.customer().is_none()
    }

    /// Returns the right of a user who comes without the order's secret link.
    pub fn claim_of(self, user: UserId) -> Claim {
        match self {
            Self::Customer(own) if own == user => Claim::Own,
            Self::Desk { clerk } if clerk == user => Claim::WhileSeller,
            Self::Customer(_) | Self::Desk { .. } | Self::Imported => Claim::None,
        }
    }

    /// Returns where messages to `holder` go. The booking's user stands for its buyer.
    pub fn contact(self, booking: &Booking, holder: UserId) -> Contact<'_> {
        match buyer_email(booking) {
            _ if holder != booking.user => Contact::User(holder),
            Some(address) => Contact::Address(address),
            None => self.customer().map_or(Contact::Nobody, Contact::User),
        }
    }

    /// True if the booking was held or paid for at the desk, so that its secret link can't change it.
    pub fn is_changed_at_desk(self, booking: &Booking) -> bool {
        self.is_organiser() || direct_sale(booking).is_some_and(|sale| sale.tender != Tender::Free)
    }
}

/// Returns the buyer's email address, if it is stored in the booking rather than in an account.
pub fn buyer_email(booking: &Booking) -> Option<&str> {
    let buyer = booking.extras.buyer.as_deref();
    buyer.map(|buyer| buyer.email.as_str()).filter(|email| !email.is_empty())
}
