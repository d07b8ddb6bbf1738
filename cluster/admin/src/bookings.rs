//! Looks bookings up in the cluster, also while no API server runs. It leaves out the buyers' contact details.

use std::str::FromStr;

use anyhow::{Context as _, bail};
use jiff::Timestamp;
use rowlock_client::types::{self, BookingState, ErrorCode, EventId};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::hall_clock::HallClock;
use rowlock_proto::ids::{BookingId, BookingReference, TicketId};
use rowlock_proto::seat_map::SeatMap;
use serde::Serialize;

/// Any name of a booking that a customer, a log or a ticket may have.
#[derive(Clone, Copy, Debug)]
pub enum Name {
    Id(BookingId),
    Reference(BookingReference),
    Ticket(TicketId),
}

impl FromStr for Name {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        text.parse()
            .map(Self::Reference)
            .or_else(|_| text.parse().map(Self::Id))
            .or_else(|_| text.parse().map(Self::Ticket))
            .map_err(|_| "expected a booking's id, its reference (BKG- and twelve characters) or a ticket's id")
    }
}

/// Amounts are in minor units of `currency`.
#[derive(Debug, Serialize)]
pub struct Summary {
    pub id: String,
    pub reference: String,
    pub state: &'static str,
    pub user: String,
    pub total_minor: u64,
    pub currency: String,
    pub created: Timestamp,
    /// The end of a hold, or the deadline of its payment.
    pub expires: Option<Timestamp>,
}

#[derive(Debug, Serialize)]
pub struct Booking {
    #[serde(flatten)]
    pub summary: Summary,
    pub event: String,
    pub event_name: String,
    #[serde(skip)]
    pub clock: HallClock,
    pub shard: u32,
    pub confirmed: Option<Timestamp>,
    /// The last payment at the provider.
    pub payment: Option<String>,
    pub payment_attempts: u32,
    pub decline_reason: Option<String>,
    pub places: Vec<Place>,
    pub refunds: Vec<Refund>,
}

#[derive(Debug, Serialize)]
pub struct Place {
    pub label: String,
    pub price_minor: u64,
    /// Set if the ticket was passed on.
    pub holder: Option<String>,
    pub admitted: Option<Timestamp>,
    pub void: bool,
}

#[derive(Debug, Serialize)]
pub struct Refund {
    pub amount_minor: u64,
    pub decided: Timestamp,
    pub paid: bool,
    pub reason: String,
}

pub async fn show(context: &Context, name: Name) -> anyhow::Result<Booking> {
    const NOT_FOUND: &str =
        "this cluster has no such booking. An unpaid hold is deleted a day after its end";
    let client = context.connect().await?;
    let found = match name {
        Name::Id(id) => client.booking(id).await,
        Name::Reference(reference) => client.booking_by_locator(reference.0).await,
        Name::Ticket(ticket) => client.booking_by_locator(ticket.locator()).await,
    };
    let booking = match found {
        Err(error) if error.code() == Some(ErrorCode::BookingNotFound) => bail!(NOT_FOUND),
        found => found.context("read the booking")?.value,
    };
    if matches!(name, Name::Ticket(ticket) if booking.id.ticket(ticket.item()) != ticket) {
        bail!(NOT_FOUND);
    }
    let event = client.event(booking.event).await.context("read the event")?.value;
    let map = client.seat_map_of(&event).await?;
    let refund = |it: &types::Refund| Refund {
        amount_minor: it.amount,
        decided: time(it.decided_ms),
        paid: !it.reference.is_empty(),
        reason: it.reason.clone(),
    };
    Ok(Booking {
        summary: summary(&booking),
        event: event.id.to_string(),
        clock: HallClock::of(&event.spec),
        event_name: event.spec.name,
        shard: client.shard_of(booking.id.slot()).0,
        confirmed: (booking.confirmed_ms > 0).then(|| time(booking.confirmed_ms)),
        places: places(&booking, &map),
        refunds: booking.extras.refunds.iter().map(refund).collect(),
        payment: Some(booking.intent).filter(|it| !it.is_empty()),
        payment_attempts: booking.attempt,
        decline_reason: Some(booking.decline_reason).filter(|it| !it.is_empty()),
    })
}

/// Returns an event's bookings, oldest first, and the clock of its venue.
pub async fn list(
    context: &Context,
    event: EventId,
    only_held: bool,
) -> anyhow::Result<(Vec<Summary>, HallClock)> {
    let client = context.connect().await?;
    let all = client.all_bookings(event).await;
    let all = all.with_context(|| format!("read the bookings of {event}"))?;
    let spec = client.event(event).await.context("read the event")?.value.spec;

    let listed = all.iter().map(summary).filter(|it| !only_held || it.expires.is_some());
    Ok((listed.collect(), HallClock::of(&spec)))
}

pub(crate) fn time(ms: u64) -> Timestamp {
    Timestamp::from_millisecond(ms.cast_signed()).unwrap_or(Timestamp::MAX)
}

fn summary(booking: &types::Booking) -> Summary {
    let (state, expires_ms) = match booking.state {
        BookingState::Held => ("held", Some(booking.expires_ms)),
        BookingState::Paying => ("paying", Some(booking.payment_deadline_ms)),
        BookingState::Capturing => ("capturing", Some(booking.payment_deadline_ms)),
        BookingState::Confirmed => ("confirmed", None),
        BookingState::Released => ("released", None),
        BookingState::Expired => ("expired", None),
        BookingState::RefundDue => ("refund-due", None),
        BookingState::Refunded => ("refunded", None),
    };
    Summary {
        id: booking.id.to_string(),
        reference: booking.id.reference().to_string(),
        state,
        user: booking.user.to_string(),
        total_minor: booking.total,
        currency: booking.currency.clone(),
        created: time(booking.created_ms),
        expires: expires_ms.map(time),
    }
}

pub(crate) fn places(booking: &types::Booking, map: &SeatMap) -> Vec<Place> {
    let extras = &booking.extras;
    let seats = booking.seats.iter().zip(&booking.prices).map(|(&index, &price)| {
        let label = map.seats().nth(index as usize).map(|(_, section, row, seat)| {
            format!("{}, row {}, seat {}", section.name, row.label, seat.label)
        });
        (label, price)
    });
    let areas = extras.areas.iter().flat_map(|line| {
        let label = map.areas.get(line.area as usize).map(|area| area.name.clone());
        std::iter::repeat_n((label, line.price), line.count as usize)
    });
    // Either all places have their numbers listed, or they are counted.
    let numbers =
        extras.numbers.iter().copied().chain((0..).filter(|it| !extras.gone.contains(it)));
    let place = |((label, price_minor), number): ((Option<String>, u64), u32)| {
        let ticket = extras.tickets.iter().find(|it| it.place == number);
        Place {
            label: label.unwrap_or_default(),
            price_minor,
            holder: ticket.and_then(|it| it.holder).map(|it| it.to_string()),
            admitted: ticket.and_then(|it| it.redeemed.as_ref()).map(|(ms, _)| time(*ms)),
            void: extras.voids.iter().any(|it| it.place == number),
        }
    };
    seats.chain(areas).zip(numbers).map(place).collect()
}
