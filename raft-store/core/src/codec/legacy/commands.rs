//! Commands whose layout the table in `rowlock_types` cannot express. Frozen.
//!
//! When a command gained a field, it got a new tag. Commands that don't use the new field keep the old tag, so that
//! their stored fingerprints stay the same. A command in a group has two tags.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::money::{ExchangeOrder, ReturnOrder};
use rowlock_types::organisations::Membership;
use rowlock_types::{
    Cart, CommandKind, EventPatch, EventPlace, EventSpec, MoneyCommand, OrganisationCommand, Raw,
    RefundOrder, TermsCommand, UserListCommand, Venue,
};

use crate::codec::v1::V1;

// The suffix of a tag says which field it adds: `_OF` an organisation, `_AT` a location, `_IN` a time zone, `_SEATS` a
// list of seats, and `_TYPED` ticket types.
const PUT_VENUE: u32 = 8;
const PUT_VENUE_OF: u32 = 36;
const PUT_VENUE_IN: u32 = 41;
const CREATE_EVENT: u32 = 9;
const CREATE_EVENT_OF: u32 = 37;
const CREATE_EVENT_IN: u32 = 42;
const UPDATE_EVENT: u32 = 10;
const UPDATE_EVENT_AT: u32 = 39;
const UPDATE_EVENT_IN: u32 = 43;
const REFUND_PLACES: u32 = 21;
const REFUND_SEATS: u32 = 40;
const HOLD_CART: u32 = 16;
/// Shared by `HoldCart`, `Hold` and `HoldAtDesk` when their cart has ticket types.
const HOLD_TYPED: u32 = 44;
const HOLD_WITH_CODE: (u32, u32) = (32, 12);
const HOLD_AT_DESK: (u32, u32) = (32, 14);
const EXCHANGE: (u32, u32) = (29, 4);
const EXCHANGE_TYPED: (u32, u32) = (29, 8);
const RETURN_PLACES: (u32, u32) = (29, 5);
const RETURN_SEATS: (u32, u32) = (29, 6);
// Each of these commands has only one layout, but it uses `V1` fields or a different field order.
const APPLY_USER_LIST: (u32, u32) = (33, 0);
const NOTE_MEMBERSHIP: (u32, u32) = (35, 8);
const SET_WEBHOOK: (u32, u32) = (35, 9);

#[expect(clippy::wildcard_enum_match_arm, reason = "the table of commands encodes all others")]
pub(in crate::codec) fn encode<E: Encoder>(
    kind: &CommandKind,
    out: &mut E,
) -> Result<(), EncodeError> {
    match kind {
        CommandKind::PutVenue { venue, doc } => {
            let rest = (venue, V1(&**doc));
            match (doc.time_zone.as_str(), doc.organisation) {
                ("", None) => (PUT_VENUE, rest).encode(out),
                ("", Some(organisation)) => (PUT_VENUE_OF, organisation, rest).encode(out),
                (zone, organisation) => (PUT_VENUE_IN, zone, organisation, rest).encode(out),
            }
        }
        CommandKind::CreateEvent { event, spec } => {
            let rest = (event, V1(&**spec));
            match (spec.time_zone.as_str(), spec.organisation) {
                ("", None) => (CREATE_EVENT, rest).encode(out),
                ("", Some(organisation)) => (CREATE_EVENT_OF, organisation, rest).encode(out),
                (zone, organisation) => (CREATE_EVENT_IN, zone, organisation, rest).encode(out),
            }
        }
        CommandKind::UpdateEvent { event, patch } => {
            let rest = (event, V1(&**patch));
            match &patch.place {
                None => (UPDATE_EVENT, rest).encode(out),
                Some(place) if place.time_zone.is_empty() => {
                    (UPDATE_EVENT_AT, V1(place), rest).encode(out)
                }
                Some(place) => (UPDATE_EVENT_IN, &place.time_zone, V1(place), rest).encode(out),
            }
        }
        CommandKind::RefundPlaces { booking, refund } => {
            let RefundOrder { places, seats, reason, block } = &**refund;
            if seats.is_empty() {
                (REFUND_PLACES, booking, places, reason, block).encode(out)
            } else {
                (REFUND_SEATS, booking, places, seats, reason, block).encode(out)
            }
        }
        CommandKind::HoldCart { event, cart } if cart.types.is_empty() => {
            (HOLD_CART, event, V1(&**cart)).encode(out)
        }
        CommandKind::HoldCart { event, cart } => typed_hold(*event, None, "", cart).encode(out),
        CommandKind::Terms(TermsCommand::Hold { event, cart, code }) => {
            if cart.types.is_empty() {
                (HOLD_WITH_CODE, event, V1(&**cart), code).encode(out)
            } else {
                typed_hold(*event, None, code, cart).encode(out)
            }
        }
        CommandKind::Terms(TermsCommand::HoldAtDesk { event, seller, cart, code }) => {
            if cart.types.is_empty() {
                (HOLD_AT_DESK, event, seller, V1(&**cart), code).encode(out)
            } else {
                typed_hold(*event, Some(*seller), code, cart).encode(out)
            }
        }
        CommandKind::Money(MoneyCommand::Exchange { booking, order }) => {
            let ExchangeOrder { give, give_seats, take, paid } = &**order;
            let rest = (booking, give, give_seats, V1(take), paid);
            if take.types.is_empty() {
                (EXCHANGE, rest).encode(out)
            } else {
                (EXCHANGE_TYPED, &take.types, rest).encode(out)
            }
        }
        CommandKind::Money(MoneyCommand::ReturnPlaces { booking, order }) => {
            let ReturnOrder { places, seats, reason } = &**order;
            if seats.is_empty() {
                (RETURN_PLACES, booking, places, reason).encode(out)
            } else {
                (RETURN_SEATS, booking, places, seats, reason).encode(out)
            }
        }
        CommandKind::UserList(UserListCommand::Apply { source, listings }) => {
            (APPLY_USER_LIST, source, V1(listings)).encode(out)
        }
        CommandKind::Organisation(OrganisationCommand::Note(membership)) => {
            let Membership { user, organisation, revision, member } = membership;
            (NOTE_MEMBERSHIP, organisation, user, revision, member).encode(out)
        }
        CommandKind::Organisation(OrganisationCommand::SetWebhook {
            organisation,
            webhook,
            endpoint,
        }) => (SET_WEBHOOK, organisation, Raw(webhook), endpoint.as_deref().map(V1)).encode(out),
        _ => Err(EncodeError::Other("the command has no legacy layout")),
    }
}

fn typed_hold(event: EventId, seller: Option<UserId>, code: &str, cart: &Cart) -> impl Encode {
    (HOLD_TYPED, &cart.types, event, seller, code, V1(cart))
}

pub(in crate::codec) fn decode<D: Decoder<Context = ()>>(
    tags: (u32, u32),
    input: &mut D,
) -> Result<CommandKind, DecodeError> {
    let tag = tags.0;
    Ok(match tags {
        (PUT_VENUE | PUT_VENUE_OF | PUT_VENUE_IN, _) => {
            let (time_zone, organisation) = match tag {
                PUT_VENUE_IN => Decode::decode(input)?,
                PUT_VENUE_OF => (String::new(), Some(Decode::decode(input)?)),
                _ => (String::new(), None),
            };
            let (venue, V1(doc)) = Decode::decode(input)?;
            CommandKind::PutVenue { venue, doc: Box::new(Venue { time_zone, organisation, ..doc }) }
        }
        (CREATE_EVENT | CREATE_EVENT_OF | CREATE_EVENT_IN, _) => {
            let (time_zone, organisation) = match tag {
                CREATE_EVENT_IN => Decode::decode(input)?,
                CREATE_EVENT_OF => (String::new(), Some(Decode::decode(input)?)),
                _ => (String::new(), None),
            };
            let (event, V1(spec)) = Decode::decode(input)?;
            let spec = Box::new(EventSpec { time_zone, organisation, ..spec });
            CommandKind::CreateEvent { event, spec }
        }
        (UPDATE_EVENT | UPDATE_EVENT_AT | UPDATE_EVENT_IN, _) => {
            let time_zone = decode_if(tag == UPDATE_EVENT_IN, input)?;
            let place = (tag != UPDATE_EVENT).then(|| V1::decode(input)).transpose()?;
            let place = place.map(|V1(place)| EventPlace { time_zone, ..place });
            let (event, V1(patch)) = Decode::decode(input)?;
            CommandKind::UpdateEvent { event, patch: Box::new(EventPatch { place, ..patch }) }
        }
        (REFUND_PLACES | REFUND_SEATS, _) => {
            let (booking, places) = Decode::decode(input)?;
            let seats = decode_if(tag == REFUND_SEATS, input)?;
            let (reason, block) = Decode::decode(input)?;
            let refund = Box::new(RefundOrder { places, seats, reason, block });
            CommandKind::RefundPlaces { booking, refund }
        }
        (HOLD_CART, _) => {
            let (event, V1(cart)) = Decode::decode(input)?;
            CommandKind::HoldCart { event, cart: Box::new(cart) }
        }
        HOLD_WITH_CODE => {
            let (event, V1(cart), code) = Decode::decode(input)?;
            CommandKind::Terms(TermsCommand::Hold { event, cart: Box::new(cart), code })
        }
        HOLD_AT_DESK => {
            let (event, seller, V1(cart), code) = Decode::decode(input)?;
            let cart = Box::new(cart);
            CommandKind::Terms(TermsCommand::HoldAtDesk { event, seller, cart, code })
        }
        (HOLD_TYPED, _) => {
            let (types, event, seller, code, V1(cart)): (_, _, _, String, _) =
                Decode::decode(input)?;
            let cart = Box::new(Cart { types, ..cart });
            match seller {
                Some(seller) => {
                    CommandKind::Terms(TermsCommand::HoldAtDesk { event, seller, cart, code })
                }
                None if code.is_empty() => CommandKind::HoldCart { event, cart },
                None => CommandKind::Terms(TermsCommand::Hold { event, cart, code }),
            }
        }
        EXCHANGE | EXCHANGE_TYPED => {
            let types = decode_if(tags == EXCHANGE_TYPED, input)?;
            let (booking, give, give_seats, V1(take), paid) = Decode::decode(input)?;
            let order = ExchangeOrder { give, give_seats, take: Cart { types, ..take }, paid };
            CommandKind::Money(MoneyCommand::Exchange { booking, order: Box::new(order) })
        }
        RETURN_PLACES | RETURN_SEATS => {
            let (booking, places) = Decode::decode(input)?;
            let seats = decode_if(tags == RETURN_SEATS, input)?;
            let order = Box::new(ReturnOrder { places, seats, reason: Decode::decode(input)? });
            CommandKind::Money(MoneyCommand::ReturnPlaces { booking, order })
        }
        APPLY_USER_LIST => {
            let (source, V1(listings)) = Decode::decode(input)?;
            CommandKind::UserList(UserListCommand::Apply { source, listings })
        }
        NOTE_MEMBERSHIP => {
            let (organisation, user, revision, member) = Decode::decode(input)?;
            let membership = Membership { user, organisation, revision, member };
            CommandKind::Organisation(OrganisationCommand::Note(membership))
        }
        SET_WEBHOOK => {
            let (organisation, Raw(webhook)) = Decode::decode(input)?;
            let endpoint = Option::decode(input)?.map(|V1(endpoint)| Box::new(endpoint));
            let command = OrganisationCommand::SetWebhook { organisation, webhook, endpoint };
            CommandKind::Organisation(command)
        }
        _ => return Err(DecodeError::OtherString(format!("unknown command type {tags:?}"))),
    })
}

/// Decodes a field that only the newer layout has. For the older layout, returns the field's default.
fn decode_if<T: Decode<()> + Default, D: Decoder<Context = ()>>(
    is_stored: bool,
    input: &mut D,
) -> Result<T, DecodeError> {
    if is_stored { T::decode(input) } else { Ok(T::default()) }
}
