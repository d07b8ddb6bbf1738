//! Checks the invariants of an event's terms.

use std::collections::BTreeMap;

use rowlock_types::BookingTerms;

use crate::events::event::Event;

/// Reports errors in an event's terms.
pub(crate) fn audit_terms(event: &Event, found: &mut Vec<String>) {
    let Some(terms) = event.terms.as_deref() else {
        let plain = |desk| BookingTerms { desk, ..BookingTerms::default() };
        if event.bookings().iter().any(|booking| booking.terms != plain(booking.terms.desk)) {
            found.push(format!("{}: a booking refers to missing terms of sale", event.id));
        }
        return;
    };
    let used = event.recount_terms_usage();
    if used != terms.used {
        found.push(format!("{}: terms count {:?}, bookings say {used:?}", event.id, terms.used));
    }
    let over = |max: u32, count: u32| max != 0 && count > max;
    for (&no, &count) in &used.promotions {
        if terms.promotion(no).is_none_or(|promotion| over(promotion.uses_max, count)) {
            found.push(format!("{}: promotion {no} is used {count} times", event.id));
        }
    }
    for (&(no, user), &count) in &used.promotions_of {
        // The desk may exceed the limit, also with a booking that it then gives to the customer.
        let given = event.bookings().of_user(user).filter(|it| {
            it.held_by().is_some() && it.terms.promotion == no && it.state().owns_seats()
        });
        let count = given.fold(count, |count, _| count.saturating_sub(1));
        if terms.promotion(no).is_none_or(|it| over(it.uses_per_user_max, count)) {
            found.push(format!("{}: promotion {no} is used {count} times by {user}", event.id));
        }
    }
    for (&no, &count) in &used.codes {
        if terms.code(no).is_none_or(|code| over(code.uses_max, count)) {
            found.push(format!("{}: access code {no} is used {count} times", event.id));
        }
    }
    for (no, count) in without_season_tickets(event, &used.places) {
        if terms.channel(no).is_none_or(|channel| over(channel.places_max, count)) {
            found.push(format!("{}: channel {no} exceeds its limit with {count} places", event.id));
        }
    }
    if let Err(over) = event.check_capacities_fit(&terms.capacities) {
        found.push(format!(
            "{}: {} tickets exceed the capacity {:?}",
            event.id, over.limit, over.detail
        ));
    }
    for (&seat, &channel) in &terms.allocated {
        let owner = event.owner(seat).filter(|&owner| owner != 0);
        // A subscriber may have a seat that is kept for another season.
        let booking = owner.and_then(|seq| event.booking(seq)).filter(|it| it.season().is_none());
        if booking.is_some_and(|booking| booking.terms.channel != channel) {
            found.push(format!(
                "seat {seat} of {}: booked although allocated to another channel",
                event.id
            ));
        }
    }
}

/// Takes season tickets out of the channels' counts of places, since a renewal may exceed its channel's limit.
fn without_season_tickets(event: &Event, places: &BTreeMap<u8, u32>) -> BTreeMap<u8, u32> {
    let mut limited = places.clone();
    for booking in
        event.bookings().iter().filter(|it| it.season().is_some() && it.state().owns_seats())
    {
        if let Some(count) = limited.get_mut(&booking.terms.channel) {
            *count = count.saturating_sub(booking.places().count());
        }
    }
    limited
}
