use std::fmt::Debug;

use v1::waitlist_changed::Kind as Changed;

use super::*;
use crate::BookingState;

fn id(byte: u8) -> Bytes {
    u128::from(byte).into_wire()
}

#[track_caller]
fn assert_both_ways<T, W>(value: T, wire: W)
where
    T: FromWire<W> + IntoWire<W> + Clone + Debug + PartialEq,
    W: Clone + Debug + PartialEq,
{
    assert_eq!(T::from_wire(wire.clone()), Ok(value.clone()));
    assert_eq!(value.into_wire(), wire);
}

#[track_caller]
fn error<T: FromWire<W> + Debug, W>(wire: W) -> (ErrorCode, String) {
    let error = T::from_wire(wire).unwrap_err();
    (error.code(), error.to_string())
}

fn malformed(text: &str) -> (ErrorCode, String) {
    (ErrorCode::Malformed, text.to_owned())
}

#[derive(Clone, Debug, PartialEq, FromWire, IntoWire)]
#[wire(message = HoldCart, except(event))]
struct Cart {
    seats: Vec<u32>,
    #[wire(name = best)]
    wanted: Option<Box<Wanted>>,
    #[wire(invalid)]
    areas: Vec<(u16, u32)>,
    #[wire(output_only)]
    types: Vec<String>,
    #[wire(skip)]
    local: u8,
}

#[derive(Clone, Debug, PartialEq, FromWire, IntoWire)]
#[wire(message = BestAvailable, except(quantity, sections, price_max, accessible))]
struct Wanted {
    categories: Vec<u8>,
    together: Together,
}

#[derive(Clone, Debug, PartialEq, FromWire, IntoWire)]
#[wire(enumeration = Together)]
enum Together {
    #[wire(other)]
    Preferred,
    #[wire(name = SameRow)]
    Row,
    Adjacent,
}

#[derive(Clone, Debug, PartialEq, FromWire, IntoWire)]
#[wire(oneof = command::Kind, partial)]
enum Command {
    HoldCart {
        event: EventId,
        #[wire(flatten)]
        cart: Cart,
    },
    ReleaseHold(#[wire(name = booking)] BookingId),
    #[wire(cases(PauseSales, EndSales))]
    Sales(Sales),
}

#[derive(Clone, Debug, PartialEq, FromWire, IntoWire)]
#[wire(oneof = command::Kind, partial)]
enum Sales {
    #[wire(name = PauseSales, except(reason))]
    Pause { event: EventId },
    #[wire(name = EndSales)]
    End { event: EventId },
}

#[derive(Clone, Debug, PartialEq, FromWire, IntoWire)]
#[wire(message = WaitlistChanged, shared(user, entry), except(event), partial)]
enum Change {
    RulesSet(Rules),
    Left {
        user: UserId,
        entry: u32,
    },
    #[wire(message = WaitlistOffer)]
    Offered {
        user: UserId,
        booking: BookingId,
        until_ms: u64,
    },
}

#[derive(Clone, Debug, PartialEq, FromWire, IntoWire)]
#[wire(message = WaitlistRules)]
struct Rules {
    #[wire(fields(offer_ms, closed), from = open_for, into = rules)]
    offer_ms: Option<u64>,
}

fn open_for((offer_ms, closed): (u64, bool)) -> Result<Option<u64>, Error> {
    Ok((!closed).then_some(offer_ms))
}

fn rules(offer_ms: Option<u64>) -> (u64, bool) {
    (offer_ms.unwrap_or(0), offer_ms.is_none())
}

fn cart() -> (Cart, v1::HoldCart) {
    let wanted = Some(Box::new(Wanted { categories: vec![3], together: Together::Row }));
    let best = Some(v1::BestAvailable { categories: vec![3], together: 1, ..Default::default() });
    let areas = vec![v1::AreaPlaces { area: 4, count: 5 }];
    (
        Cart { seats: vec![1, 2], wanted, areas: vec![(4, 5)], types: Vec::new(), local: 0 },
        v1::HoldCart { seats: vec![1, 2], best, areas, ..Default::default() },
    )
}

#[test]
fn struct_converts_by_field_name() {
    let (cart, message) = cart();
    assert_both_ways(cart, message);
}

#[test]
fn list_of_unchanged_items_keeps_its_allocation() {
    let (cart, _) = cart();
    let seats = cart.seats.as_ptr();
    let message: v1::HoldCart = cart.into_wire();
    assert_eq!(message.seats.as_ptr(), seats);
    assert_eq!(Cart::from_wire(message).unwrap().seats.as_ptr(), seats);
}

#[test]
fn output_only_and_skipped_fields_decode_to_their_defaults() {
    let (cart, _) = cart();
    let message: v1::HoldCart =
        Cart { types: vec!["child".into()], local: 1, ..cart.clone() }.into_wire();
    assert_eq!(message.types, ["child"]);
    assert_eq!(Cart::from_wire(message), Ok(cart));
}

#[test]
fn number_out_of_range_is_refused_with_the_code_and_name_of_its_field() {
    let areas = vec![v1::AreaPlaces { area: 65_536, count: 1 }];
    let refused = error::<Cart, _>(v1::HoldCart { areas, ..cart().1 });
    assert_eq!(refused, (ErrorCode::Invalid, "area: out of range".to_owned()));
    let best = Some(v1::BestAvailable { categories: vec![256], ..Default::default() });
    let refused = error::<Cart, _>(v1::HoldCart { best, ..cart().1 });
    assert_eq!(refused, malformed("categories: out of range"));
}

#[test]
fn missing_message_is_an_error_unless_it_has_a_default() {
    #[derive(Debug, FromWire)]
    #[wire(message = WaitlistRules, except(closed), or_default)]
    struct Lenient {
        offer_ms: u64,
    }
    assert_eq!(error::<Rules, _>(None::<v1::WaitlistRules>), malformed("missing"));
    assert_eq!(Lenient::from_wire(None::<v1::WaitlistRules>).unwrap().offer_ms, 0);
}

#[test]
fn id_needs_its_exact_length_and_is_optional_if_empty() {
    assert_both_ways(Some(UserId(7)), id(7));
    assert_both_ways(None::<UserId>, Bytes::new());
    assert_eq!(error::<UserId, _>(Bytes::new()), malformed("wrong length"));
    assert_eq!(error::<Option<UserId>, _>(Bytes::from(vec![1; 17])), malformed("wrong length"));
    assert_eq!(error::<SeatMapHash, _>(id(7)), malformed("wrong length"));
}

#[test]
fn unknown_enum_number_is_an_error_unless_a_variant_takes_it() {
    assert_both_ways(BookingState::Paying, i32::from(v1::BookingState::Paying));
    assert_eq!(error::<BookingState, _>(0), malformed("missing or unknown"));
    assert_eq!(error::<BookingState, _>(99), malformed("missing or unknown"));
    assert_both_ways(None::<BookingState>, 0);
    assert_eq!(Together::from_wire(99), Ok(Together::Preferred));
}

#[test]
fn variants_convert_to_the_cases_of_a_oneof() {
    use v1::command::Kind;
    let ((cart, message), event) = (cart(), EventId(1));
    let hold = Kind::HoldCart(v1::HoldCart { event: id(1), ..message });
    assert_both_ways(Command::HoldCart { event, cart }, hold);
    let release = Kind::ReleaseHold(v1::ReleaseHold { booking: id(2) });
    assert_both_ways(Command::ReleaseHold(BookingId(2)), release);
    let end = Kind::EndSales(v1::EndSales { event: id(1) });
    assert_both_ways(Command::Sales(Sales::End { event }), end);
    let other = Kind::Checksum(v1::Checksum::default());
    assert_eq!(error::<Command, _>(other), malformed("unexpected kind"));
}

#[test]
fn variants_take_shared_fields_from_the_message_around_the_oneof() {
    let message =
        |user, entry, kind| v1::WaitlistChanged { event: Bytes::new(), user, entry, kind };
    let (user, booking) = (UserId(1), BookingId(3));
    let left = Some(Changed::Left(v1::Done {}));
    assert_both_ways(Change::Left { user, entry: 2 }, message(id(1), 2, left));
    let offer = Some(Changed::Offered(v1::WaitlistOffer { booking: id(3), until_ms: 4 }));
    assert_both_ways(Change::Offered { user, booking, until_ms: 4 }, message(id(1), 0, offer));
    let closed = Some(Changed::RulesSet(v1::WaitlistRules { offer_ms: 0, closed: true }));
    assert_both_ways(Change::RulesSet(Rules { offer_ms: None }), message(Bytes::new(), 0, closed));
    assert_eq!(error::<Change, _>(message(id(1), 2, None)), malformed("kind: missing or unknown"));
}
