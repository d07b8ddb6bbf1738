//! The note that a provider stores with a refund. After a restore, it tells which tickets the refund was for.

use std::fmt;

use api_domain::places::places;
use rowlock_client::types::{Booking, BookingState};

/// The places that a booking no longer has after a refund. As text: `all`, or `0,2/4` for two of four places.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    All,
    Some {
        gone: Vec<u32>,
        /// Number of places that the booking ever had. An exchange raises it.
        ever: usize,
    },
}

impl Note {
    pub(super) fn of(booking: &Booking) -> Self {
        if booking.state == BookingState::Refunded {
            return Self::All;
        }
        Self::Some { gone: booking.extras.gone.clone(), ever: places_ever(booking) }
    }

    pub fn parse(text: &str) -> Option<Self> {
        if text == "all" {
            return Some(Self::All);
        }
        let (gone, ever) = text.split_once('/')?;
        let gone = gone.split_terminator(',').map(|number| number.parse().ok());
        Some(Self::Some { gone: gone.collect::<Option<_>>()?, ever: ever.parse().ok()? })
    }

    /// Returns the places that are gone by this note, and that the booking still has. Returns `None` if the note
    /// follows an exchange that the booking lacks: the customer then gave places up for others.
    pub(super) fn places_to_void(&self, booking: &Booking) -> Option<Vec<u32>> {
        let present = places(booking).map(|place| place.number);
        match self {
            Self::All => Some(present.collect()),
            Self::Some { ever, .. } if *ever > places_ever(booking) => None,
            Self::Some { gone, .. } => Some(present.filter(|it| gone.contains(it)).collect()),
        }
    }
}

fn places_ever(booking: &Booking) -> usize {
    places(booking).count() + booking.extras.gone.len()
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all"),
            Self::Some { gone, ever } => {
                let gone: Vec<String> = gone.iter().map(u32::to_string).collect();
                write!(f, "{}/{ever}", gone.join(","))
            }
        }
    }
}
