//! Converts a waitlist to records, and back.

use crate::codec::{BlockOfWaiters, Error, WaitlistRecord};
use crate::events::event::Event;
use crate::events::waitlist::{WAITERS_PER_BLOCK, WaiterStatus};
use crate::record_key::RecordKey;
use crate::state::State;

/// Keys of all records of an event's waitlist.
pub(crate) fn waitlist_keys(event: &Event) -> impl Iterator<Item = RecordKey> {
    let no = event.no();
    let list = event.waitlist.as_deref();
    let blocks = list.map_or(0, |list| list.total().div_ceil(WAITERS_PER_BLOCK));
    let own = list.map(|_| RecordKey::Waitlist(no));
    own.into_iter().chain((0..blocks).map(move |block| RecordKey::Waiters(no, block)))
}

use crate::events::waitlist::is_open_offer;
impl State {
    pub(crate) fn encode_waitlist(&self, key: RecordKey) -> Option<Vec<u8>> {
        #[expect(clippy::wildcard_enum_match_arm, reason = "the keys of a list, and no others")]
        match key {
            RecordKey::Waitlist(no) => {
                Some(WaitlistRecord::encode(self.whole_event_at(no)?.waitlist.as_deref()?))
            }
            RecordKey::Waiters(no, block) => {
                let list = self.whole_event_at(no)?.waitlist.as_deref()?;
                let start = (block as usize).saturating_mul(WAITERS_PER_BLOCK as usize);
                let end = start.saturating_add(WAITERS_PER_BLOCK as usize).min(list.entries.len());
                let entries = list.entries.get(start..end).filter(|it| !it.is_empty())?;
                Some(BlockOfWaiters::encode(entries))
            }
            _ => None,
        }
    }

    pub(crate) fn load_waitlist(&mut self, key: RecordKey, bytes: &[u8]) -> Result<(), Error> {
        #[expect(clippy::wildcard_enum_match_arm, reason = "the keys of a list, and no others")]
        match key {
            RecordKey::Waitlist(no) => {
                let list = WaitlistRecord::decode(bytes)?;
                self.event_being_loaded(no)?.waitlist = Some(Box::new(list));
            }
            RecordKey::Waiters(no, block) => {
                let list =
                    self.event_being_loaded(no)?.waitlist.as_deref_mut().ok_or(Error::Orphan)?;
                if list.entries.len() != block as usize * WAITERS_PER_BLOCK as usize {
                    return Err(Error::Orphan);
                }
                list.entries.extend(BlockOfWaiters::decode(bytes)?);
            }
            _ => return Err(Error::Meaning),
        }
        Ok(())
    }
}

impl Event {
    /// Rebuilds the derived fields of the waitlist, once the bookings are loaded.
    pub(crate) fn rebuild_waitlist(&mut self) -> Result<(), Error> {
        let Some(mut list) = self.waitlist.take() else { return Ok(()) };
        for waiter in &list.entries {
            if let WaiterStatus::Offered(seq) = waiter.status {
                let booking = self.booking(seq).ok_or(Error::Orphan)?;
                if booking.user != waiter.user {
                    return Err(Error::Meaning);
                }
            }
        }
        list.rebuild(|seq| self.booking(seq).is_some_and(is_open_offer));
        self.waitlist = Some(list);
        self.rebuild_blocked_users();
        Ok(())
    }
}
