//! Converts the `Money` of bookings to records, and back.

use crate::codec::{BlockOfMoney, Error};
use crate::record_key::{BOOKINGS_PER_BLOCK, EventNo};
use crate::seats::booking::Booking;
use crate::state::State;

/// Encodes the money of a block of bookings; `None` if none of them has any.
pub(crate) fn encode(bookings: &[&Booking]) -> Option<Vec<u8>> {
    let money = bookings.iter().map(|booking| booking.money.as_deref());
    money.clone().any(|money| money.is_some()).then(|| BlockOfMoney::encode(money))
}

impl State {
    pub(crate) fn load_money(
        &mut self,
        no: EventNo,
        block: u32,
        bytes: &[u8],
    ) -> Result<(), Error> {
        let stored = self.seats_being_loaded(no)?;
        let first = block as usize * BOOKINGS_PER_BLOCK as usize;
        for (place, money) in BlockOfMoney::decode(bytes)? {
            let at = first.checked_add(usize::from(place)).ok_or(Error::Meaning)?;
            let booking = stored.bookings.get_mut(at).ok_or(Error::Orphan)?;
            booking.money = Some(Box::new(money));
        }
        Ok(())
    }
}
