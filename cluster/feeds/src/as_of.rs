//! An event's seats and bookings as of a revision or a time.

use std::path::PathBuf;

use rowlock_client::audit::{AsOfError, BookingAsOf, EventAsOf, SeatAsOf, Until};
use rowlock_client::types::{BookingId, EventId};
use rowlock_cluster_base::context::Context;
use rowlock_proto::backup::restores;
use serde::Serialize;

use crate::archive::Archive;

#[derive(Debug, Serialize)]
pub struct PastState {
    pub event: String,
    /// Revision of the shard's last change that is included.
    pub revision: u64,
    pub time_ms: u64,
    /// Missing if the event did not exist yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Seats that were not free.
    pub seats: Vec<Seat>,
    /// Area, how many places of it were not for sale, and why.
    pub blocked_places: Vec<(u32, u32, String)>,
    pub bookings: Vec<Booking>,
}

#[derive(Debug, Serialize)]
pub struct Seat {
    pub seat: u32,
    pub state: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub booking: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

#[derive(Debug, Serialize)]
pub struct Booking {
    pub booking: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    pub state: String,
    pub seats: Vec<u32>,
    /// Area and places.
    pub areas: Vec<(u32, u32)>,
    /// Tickets that were passed on, let in, or void.
    pub tickets: Vec<Ticket>,
    pub refunds: Vec<Refund>,
}

#[derive(Debug, Serialize)]
pub struct Ticket {
    pub(crate) place: u32,
    /// Its holder, if not the buyer any more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub holder: Option<String>,
    /// Door at which it had been let in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub door: Option<String>,
    pub(crate) void: bool,
}

#[derive(Debug, Serialize)]
pub struct Refund {
    pub(crate) refund: u32,
    /// In minor units.
    pub amount: u64,
    pub paid: bool,
}

impl Booking {
    fn of(id: BookingId, booking: &BookingAsOf) -> Self {
        let tickets = booking.tickets.iter().map(|(&place, ticket)| Ticket {
            place,
            holder: ticket.holder.map(|holder| holder.to_string()),
            door: ticket.door.clone(),
            void: ticket.void,
        });
        let refunds = booking.refunds.iter().map(|(&refund, its)| Refund {
            refund,
            amount: its.amount,
            paid: its.paid,
        });
        Self {
            booking: id.to_string(),
            user: booking.user.map(|user| user.to_string()),
            state: format!("{:?}", booking.state),
            seats: booking.seats.iter().copied().collect(),
            areas: booking.areas.iter().map(|(&area, &count)| (area, count)).collect(),
            tickets: tickets.collect(),
            refunds: refunds.collect(),
        }
    }
}

impl PastState {
    fn of(event: EventId, was: &EventAsOf) -> Self {
        let user = |id: &BookingId| Some(was.bookings.get(id)?.user?.to_string());
        let seat = |(seat, state): (u32, SeatAsOf)| {
            let (state, booking) = match state {
                SeatAsOf::Held(booking) => ("held", Some(booking)),
                SeatAsOf::Sold(booking) => ("sold", Some(booking)),
                SeatAsOf::Blocked => ("blocked", None),
                SeatAsOf::Kept => ("kept", None),
            };
            let user = booking.as_ref().and_then(user);
            Seat { seat, state, booking: booking.map(|id| id.to_string()), user }
        };
        let blocked = was.blocked_places.iter();
        let blocked = blocked.map(|((area, why), &count)| (*area, count, why.clone()));
        let bookings = was.bookings.iter().map(|(&id, booking)| Booking::of(id, booking));
        Self {
            event: event.to_string(),
            revision: was.revision,
            time_ms: was.time_ms,
            state: was.state.map(|state| format!("{state:?}")),
            seats: was.seats().into_iter().map(seat).collect(),
            blocked_places: blocked.collect(),
            bookings: bookings.collect(),
        }
    }
}

pub async fn read(
    event: EventId,
    until: Until,
    archives: &[PathBuf],
    context: &Context,
) -> anyhow::Result<PastState> {
    let client = context.connect().await?;
    let (cluster, shard) = (client.map().cluster, client.shard_of(event.slot()));
    let open = |dir: &PathBuf| {
        let archive = Archive::open(dir)?;
        anyhow::Ok(archive.changes(archive.shard_of(event.slot(), cluster, shard)?, 0)?)
    };
    let archived = archives.iter().map(open).collect::<anyhow::Result<Vec<_>>>()?;
    let was = client.event_as_of_with(event, until, archived.into_iter().flatten()).await;
    let was = was.map_err(|error| {
        let what = match error {
            AsOfError::Compacted { oldest } if restores(oldest) > 0 => {
                "replay the event's changes; those from before a restore are only in the old cluster's feed \
                 archive (--from)"
            }
            _ => "replay the event's changes",
        };
        anyhow::Error::new(error).context(what)
    })?;
    Ok(PastState::of(event, &was))
}
