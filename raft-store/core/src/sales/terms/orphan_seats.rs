//! Orphan seats: single free seats that a choice of seats would leave.
//!
//! A free seat becomes an *orphan* when its last free neighbour is taken. A choice from a run of free seats is refused
//! only if another choice would leave no orphan. In a run of five, an orphan is avoidable when taking one seat, but not
//! when taking four.

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::Refusal;

use crate::events::context::Context;
use crate::events::event::Event;
use crate::request::reject;
use crate::seats::booking::Places;
use crate::seats::free_index;

/// Returns the avoidable orphan seats that taking `seats` through `channel` would leave, in order. The buyer's `own`
/// seats count as free.
pub(super) fn orphan_seats(event: &Event, seats: &[u32], channel: u8, own: &[u32]) -> Vec<u32> {
    let is_free = |seat: u32| event.is_free_for(seat, channel) || own.contains(&seat);
    let mut orphans: Vec<u32> = Vec::new();
    let mut visited: Vec<usize> = Vec::new();

    for &seat in seats {
        let Some(index) = event.layout.stretch_of(seat).filter(|index| !visited.contains(index))
        else {
            continue;
        };
        visited.push(index);

        let Some(stretch) = event.layout.stretches.get(index) else { continue };
        for run in free_index::runs(stretch, &is_free) {
            let rest: Vec<u32> = run.clone().filter(|seat| !seats.contains(seat)).collect();
            let taken = (run.end - run.start) as usize - rest.len();
            // If only one seat of the run remains, any choice of as many seats would leave an orphan.
            if taken == 0 || rest.len() < 2 {
                continue;
            }

            let is_left = |seat: u32| rest.binary_search(&seat).is_ok();
            let alone = rest
                .iter()
                .copied()
                .filter(|&seat| !is_left(seat + 1) && !seat.checked_sub(1).is_some_and(is_left));
            orphans.extend(alone);
        }
    }

    orphans.sort_unstable();
    orphans
}

impl Context<'_> {
    /// Refuses to release these places of a hold if that leaves orphan seats. Otherwise a buyer could keep the seats
    /// beside them empty by holding four and releasing the outer two.
    pub(crate) fn check_remaining_seats(&mut self, seq: u32, going: &[u32]) -> Result<(), Refusal> {
        let applies = self.event.terms.as_deref().is_some_and(|terms| terms.limits.no_single_seats);
        let Some(booking) = self.event.booking(seq).filter(|_| applies) else { return Ok(()) };

        let own: Vec<u32> = booking.current_seats().collect();
        let leaving = booking.all_places().filter(|(number, ..)| going.contains(number));
        let leaving = Places::of(leaving.map(|(_, place, _)| (place, 0))).seats;
        let staying: Vec<u32> =
            own.iter().copied().filter(|seat| !leaving.contains(seat)).collect();
        let channel = booking.terms.channel;

        // A due hold owns its seats until it is retired, but they must count as free neighbours.
        let neighbours = self.event.layout.seats_in_same_stretches(&own);
        self.retire_due_owners(&neighbours);

        // Check the remaining seats as if the buyer chose them now. Only a released seat counts as an orphan: the
        // release doesn't cause any other.
        let mut seats = orphan_seats(self.event, &staying, channel, &own);
        seats.retain(|seat| own.contains(seat));
        if seats.is_empty() {
            return Ok(());
        }
        reject(Refusal { seats, ..Refusal::of(ErrorCode::SingleSeatLeft) })
    }
}
