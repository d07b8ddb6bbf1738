//! Reasons for refusing a hold, in the order in which they are checked.

use rowlock_proto::error_code::ErrorCode;

use super::{Cart, Event, EventState, Place, Response};

pub(super) fn refuse(code: ErrorCode) -> Response {
    Response::Refused(code, Vec::new(), 0)
}

pub(super) fn check_hold(
    event: &Event,
    now: u64,
    user: u64,
    cart: &Cart,
    quantity: usize,
) -> Option<Response> {
    match event.state {
        EventState::OnSale => {}
        EventState::Paused if cart.desk => {}
        EventState::Draft => return Some(refuse(ErrorCode::EventStateConflict)),
        EventState::Cancelled | EventState::Ended => return Some(refuse(ErrorCode::SaleClosed)),
        EventState::Paused => return Some(refuse(ErrorCode::SalePaused)),
    }
    let Some(channel) = event.channel_for_code(&cart.access_code) else {
        return Some(refuse(ErrorCode::AccessCodeUnknown));
    };
    if event
        .terms
        .channels
        .iter()
        .any(|it| it.name == channel && it.released && !it.has_closed(now))
    {
        return Some(refuse(ErrorCode::ChannelClosed));
    }
    let opens_ms = event.opens_ms_for(&channel);
    if now < opens_ms && !cart.desk {
        return Some(Response::Refused(ErrorCode::SaleNotOpen, Vec::new(), opens_ms));
    }
    let closes_ms = event.closes_ms_for(&channel);
    if now >= closes_ms {
        return Some(Response::Refused(ErrorCode::SaleClosed, Vec::new(), closes_ms));
    }
    check_availability(event, cart)
        .or_else(|| check_user_limit(event, user, cart, quantity))
        .or_else(|| {
            let quantity = u32::try_from(quantity).unwrap_or(u32::MAX);
            event.check_terms(user, cart, quantity, None)
        })
}

/// Refuses places that don't exist or are not free.
pub(super) fn check_availability(event: &Event, cart: &Cart) -> Option<Response> {
    if let Some(response) = check_seats_free(event, &cart.seats) {
        return Some(response);
    }
    for &(area, count) in &cart.areas {
        let Some(&(_, capacity)) = event.areas.get(usize::from(area)) else {
            return Some(Response::Refused(ErrorCode::AreaUnknown, Vec::new(), area.into()));
        };
        let room = capacity - event.taken(area);
        if room < count {
            return Some(Response::Refused(ErrorCode::NotEnoughSeats, Vec::new(), room.into()));
        }
    }
    None
}

/// Refuses a hold that exceeds the event's limit per user.
pub(super) fn check_user_limit(
    event: &Event,
    user: u64,
    cart: &Cart,
    quantity: usize,
) -> Option<Response> {
    let limit = if cart.desk { 0 } else { event.limit };
    let owned = event.places_owned_by(user) + quantity;
    if limit != 0 && u32::try_from(owned).unwrap_or(u32::MAX) > limit {
        return Some(Response::Refused(ErrorCode::LimitExceeded, Vec::new(), limit.into()));
    }
    None
}

/// Refuses seats that don't exist or are not free.
pub(super) fn check_seats_free(event: &Event, seats: &[u32]) -> Option<Response> {
    let exists = |seat: u32| usize::try_from(seat).is_ok_and(|seat| seat < event.seats.len());
    let unknown: Vec<u32> = seats.iter().copied().filter(|&seat| !exists(seat)).collect();
    if !unknown.is_empty() {
        return Some(Response::Refused(ErrorCode::SeatUnknown, unknown, 0));
    }
    let taken: Vec<u32> =
        seats.iter().copied().filter(|&seat| !event.is_free(Place::Seat(seat), 1)).collect();
    if !taken.is_empty() {
        return Some(Response::Refused(ErrorCode::SeatTaken, taken, 0));
    }
    None
}
