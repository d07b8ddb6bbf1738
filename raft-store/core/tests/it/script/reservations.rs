//! Script commands for reservations. Each names a booking, and a change by its id and the time at which it began.
//!
//! ```text
//! cluster reservation make b1 7 0 3,4      seats 3 and 4 for all places of b1; `area=0` is one standing place
//! cluster reservation end b1 7 0
//! ```

use rowlock_types::CommandKind;
use rowlock_types::reservations::{Reservation, WantedPlaces};

use super::{Script, number, seconds, small};

impl Script {
    pub(super) fn reservation_command(&self, words: &[&str]) -> CommandKind {
        let [verb, booking, id, begun, rest @ ..] = words else {
            panic!("{words:?} names no reservation")
        };
        let booking = self.booking(booking);
        let reservation = Reservation { id: number(id).into(), begun_ms: seconds(begun) };

        match (*verb, rest) {
            ("make", [places]) => {
                let mut wanted = Box::<WantedPlaces>::default();
                for place in places.split(',') {
                    match place.strip_prefix("area=") {
                        Some(area) => wanted.standing.push(small(area)),
                        None => wanted.seats.push(small(place)),
                    }
                }
                CommandKind::ReservePlaces { booking, reservation, wanted }
            }
            ("end", []) => CommandKind::EndReservation { booking, reservation },
            _ => panic!("{words:?} is no command for a reservation"),
        }
    }
}
