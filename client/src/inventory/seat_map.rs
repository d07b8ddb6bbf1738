//! The seat map of an event, and the look-up of a seat by the section, row and number on a ticket.
//!
//! Calls name a seat by its index: its place in the map. People name it by section, row and number.

pub use rowlock_proto::seat_map::{
    Area, Category, Error as MapError, Row, Seat, SeatMap, Section, Shape, flag,
};
use rowlock_proto::v1::command::Kind;
use rowlock_proto::{EventId, UserId, v1};

use crate::model::error::Error;
use crate::model::types::{Event, SeatMapHash};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, done};

impl Client {
    commands! {
        principal: UserId;

        /// Gives an event the uploaded map `to`, and blocks the `removed` seats, 10,000 at most. `plan::change` computes
        /// both. Refused with `seat-map-changed` unless the event has the map `from`, with `seat-taken` if a removed seat
        /// is, and with `prices-in-use` if a booked place changes its category.
        ///
        /// Prefer `change_plan`, after which the holders of renamed seats get an email.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn replace_map(event: EventId, from: SeatMapHash, to: SeatMapHash, removed: &[u32]) -> () {
            let (event, from, to) = (event.into_wire(), from.into_wire(), to.into_wire());
            Kind::ReplaceMap(v1::ReplaceMap { event, from, to, removed: removed.to_vec() })
        } => done;
    }

    /// Fetches and decodes the seat map of an event. Events with the same `spec.map` share it, so keep it.
    pub async fn seat_map_of(&self, event: &Event) -> Result<SeatMap, Error> {
        let bytes = self.seat_map(event.id.slot(), event.spec.map).await?;
        let unreadable =
            |error: MapError| Error::unavailable(format!("read the seat map: {error}"));
        SeatMap::decode(&bytes).map_err(unreadable)
    }
}

/// Returns the index of a seat; `None` if the map has no such seat.
pub fn index_of(map: &SeatMap, section: &str, row: &str, number: &str) -> Option<u32> {
    let mut seats = map.seats();
    let named = seats.find(|(_, in_section, in_row, seat)| {
        (in_section.name.as_str(), in_row.label.as_str(), seat.label.as_str())
            == (section, row, number)
    });
    named.map(|(index, ..)| index)
}

#[cfg(test)]
#[cfg(feature = "plan")]
mod tests {
    use super::*;
    use rowlock_plan::csv;

    #[test]
    fn seats_are_found_by_section_row_and_number() {
        let list = "section,row,seat\nStalls,A,11\nStalls,A,12\nStalls,B,12\nCircle,A,12\n";
        let map = csv::parse(list.as_bytes(), &csv::ColumnMapping::default()).expect("a good list");
        let index = |section, row, number| index_of(&map, section, row, number);
        assert_eq!(index("Stalls", "A", "12"), Some(1));
        assert_eq!(index("Stalls", "B", "12"), Some(2));
        assert_eq!(index("Circle", "A", "12"), Some(3));
        assert_eq!(index("Circle", "B", "12"), None);
        assert_eq!(index("stalls", "A", "12"), None);
    }
}
