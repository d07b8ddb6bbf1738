//! Carts: the places that a hold asks for.

use bincode::{Decode, Encode};
use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::{Cart, CommandKind, TermsCommand, Together, Wanted};

#[derive(Encode, Decode)]
pub(super) struct CartV1 {
    seats: Vec<u32>,
    best: Option<WantedV1>,
    areas: Vec<(u16, u32)>,
}

#[derive(Encode, Decode)]
struct WantedV1 {
    quantity: u32,
    categories: Vec<u8>,
    sections: Vec<u16>,
    price_max: Option<u64>,
    together: TogetherV1,
    accessible: bool,
}

/// The order of the variants is the format.
#[derive(Encode, Decode)]
enum TogetherV1 {
    Preferred,
    SameRow,
    Adjacent,
}

impl From<&Cart> for CartV1 {
    fn from(cart: &Cart) -> Self {
        let wanted = |wanted: &Wanted| WantedV1 {
            quantity: wanted.quantity,
            categories: wanted.categories.clone(),
            sections: wanted.sections.clone(),
            price_max: wanted.price_max,
            together: match wanted.together {
                Together::Preferred => TogetherV1::Preferred,
                Together::SameRow => TogetherV1::SameRow,
                Together::Adjacent => TogetherV1::Adjacent,
            },
            accessible: wanted.accessible,
        };
        Self {
            seats: cart.seats.clone(),
            best: cart.best.as_ref().map(wanted),
            areas: cart.areas.clone(),
        }
    }
}

impl From<CartV1> for Cart {
    fn from(stored: CartV1) -> Self {
        let wanted = |wanted: WantedV1| Wanted {
            quantity: wanted.quantity,
            categories: wanted.categories,
            sections: wanted.sections,
            price_max: wanted.price_max,
            together: match wanted.together {
                TogetherV1::Preferred => Together::Preferred,
                TogetherV1::SameRow => Together::SameRow,
                TogetherV1::Adjacent => Together::Adjacent,
            },
            accessible: wanted.accessible,
        };
        let (best, areas) = (stored.best.map(wanted), stored.areas);
        // Commands with ticket types store them beside the cart.
        Self { seats: stored.seats, best, areas, types: Vec::new() }
    }
}

/// A hold of any kind that names ticket types. All others are written as before there were types.
#[derive(Encode, Decode)]
pub(super) struct TypedHoldV1 {
    types: Vec<String>,
    event: [u8; 16],
    /// The clerk at the desk.
    seller: Option<[u8; 16]>,
    /// An access code; empty: none.
    code: String,
    cart: CartV1,
}

impl TypedHoldV1 {
    pub(super) fn of(kind: &CommandKind) -> Option<Self> {
        let (event, seller, code, cart) = match kind {
            CommandKind::HoldCart { event, cart } => (event, None, "", cart),
            CommandKind::Terms(TermsCommand::Hold { event, cart, code }) => {
                (event, None, code.as_str(), cart)
            }
            CommandKind::Terms(TermsCommand::HoldAtDesk { event, seller, cart, code }) => {
                (event, Some(seller.to_bytes()), code.as_str(), cart)
            }
            _ => return None,
        };
        (!cart.types.is_empty()).then(|| Self {
            types: cart.types.clone(),
            event: event.to_bytes(),
            seller,
            code: code.to_owned(),
            cart: cart.as_ref().into(),
        })
    }
}

impl From<TypedHoldV1> for CommandKind {
    fn from(stored: TypedHoldV1) -> Self {
        let TypedHoldV1 { types, event, seller, code, cart } = stored;
        let (event, cart) = (EventId::from_bytes(event), Box::new(Cart { types, ..cart.into() }));
        match seller.map(UserId::from_bytes) {
            Some(seller) => Self::Terms(TermsCommand::HoldAtDesk { event, seller, cart, code }),
            None if code.is_empty() => Self::HoldCart { event, cart },
            None => Self::Terms(TermsCommand::Hold { event, cart, code }),
        }
    }
}
