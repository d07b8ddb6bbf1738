//! Exchanges, sent to both the inventory and the model.

use rowlock_types::money::{DirectSale, ExchangeOrder};

use super::ops::cart;
use super::payments::real_tender;
use super::*;

/// An exchange whose places are chosen once the booking is known.
#[derive(Clone, Debug)]
pub(super) struct ExchangeOp {
    key: u64,
    /// Indexes into the booking's current places; 99 stands for a place that does not exist.
    give: Vec<usize>,
    /// A seat to give up by seat number: usually the booking's first, sometimes one that it does not own.
    give_seat: Option<u32>,
    cart: Cart,
    /// True if the exchange takes one of the booking's own seats again.
    retake: bool,
    paid: Option<(Tender, u64)>,
}

pub(super) fn random_exchange() -> impl Strategy<Value = ExchangeOp> {
    let give = prop_oneof![
        2 => Just(Vec::new()),
        4 => prop::collection::vec(0_usize..4, 1..3),
        1 => Just(vec![99]),
    ];
    let tender = prop_oneof![
        4 => Just(Tender::Cash),
        2 => Just(Tender::Invoice),
        1 => Just(Tender::Complimentary),
    ];
    let off_by = prop_oneof![6 => Just(0_u64), 1 => Just(1)];
    let paid = prop_oneof![2 => Just(None), 1 => (tender, off_by).prop_map(Some)];
    let give_seat = prop_oneof![4 => Just(None), 1 => (0..SEATS).prop_map(Some)];
    (0_u64..6, give, give_seat, cart(), prop::bool::weighted(0.2), paid).prop_map(
        |(key, give, give_seat, cart, retake, paid)| ExchangeOp {
            key,
            give,
            give_seat,
            cart,
            retake,
            paid,
        },
    )
}

pub(super) fn resolve(
    model: &Model,
    (event_no, number, user): (usize, u32, u64),
    booking: Option<&Booking>,
    ExchangeOp { key, give, give_seat, mut cart, retake, paid }: ExchangeOp,
) -> PaymentRequest {
    let current = booking.map(Booking::places).unwrap_or_default();
    let known = |at: &usize| current.get(*at % current.len().max(1)).map(|(number, ..)| *number);
    let number_of = |at: &usize| if *at == 99 { Some(99) } else { known(at) };
    let give = give.iter().filter_map(number_of).collect();
    if let Some(&(_, Place::Seat(seat), _)) = current.first()
        && retake
    {
        cart.seats.push(seat);
    }
    cart = Cart { seats_only: false, access_code: String::new(), desk: false, ..cart };
    let own = current.iter().find_map(|(_, place, _)| match place {
        Place::Seat(seat) => Some(*seat),
        Place::Area(_) => None,
    });
    // Usually a seat that the booking has.
    let seat = give_seat.map(|seat| own.filter(|_| seat % 4 != 0).unwrap_or(seat));
    let give_seats = seat.into_iter().collect();
    let mut exchange = Exchange { give, give_seats, cart, paid: None };
    let request = |exchange| PaymentRequest::Exchange {
        event_no,
        number,
        user,
        key,
        exchange: Box::new(exchange),
    };
    if let Some((tender, off_by)) = paid {
        // A dry run finds the price difference to pay.
        let response = model.clone().dispatch(&Request::Payment(request(exchange.clone())));
        let shortfall = match response {
            Response::Refused(ErrorCode::ExchangeDearer, _, shortfall) => shortfall,
            _ => 0,
        };
        exchange.paid = Some((tender, shortfall + off_by, "till".to_owned()));
    }
    request(exchange)
}

pub(super) fn real_order(Exchange { give, give_seats, cart, paid }: Exchange) -> ExchangeOrder {
    let sale = |(tender, amount, reference): (Tender, u64, String)| {
        Box::new(DirectSale {
            tender: real_tender(tender),
            amount,
            reference,
            reason: String::new(),
        })
    };
    ExchangeOrder { give, give_seats, take: real_cart(cart), paid: paid.map(sale) }
}
