//! Attributes: descriptive data, of which rules read only a few keys. Those of events and bookings are part of their event
//! (`events/attributes.rs`), and leave memory with it. The others are read from disk on demand.
//!
//! The code handles these failures:
//! - A patch arrives twice: the second changes nothing, and succeeds even if its condition is false by then. An event
//!   also recognises a duplicate that arrives after a later patch (P4).
//! - Two callers claim one name: the log orders them, and the second one's condition is false.
//! - A patch would exceed a bound: none of it is applied.

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::attributes::{AttributePatch, Attributes, BYTES_MAX, Holder};
use rowlock_types::{Answer, ChangeKind, Command, OrganisationChange, Reply};

use super::events::Handle;
use super::{State, event_no_of};
use crate::cached::{Weigh, allocation};
use crate::record_key::RecordKey;
use crate::request::require;

impl Weigh for Attributes {
    fn heap_bytes(&self) -> usize {
        let pair = |(key, value): (&str, &str)| {
            size_of::<(String, String)>() + allocation(key.len()) + allocation(value.len())
        };
        self.iter().map(pair).sum()
    }
}

impl State {
    /// Returns a holder's attributes; an unknown holder has none. A booking's event must not be cold.
    pub fn attributes(&self, holder: Holder) -> Attributes {
        let found = match holder {
            Holder::Event(id) => self.events.get(&id).map(|event| &event.attributes),
            Holder::Booking(id) => self
                .whole_event_at(event_no_of(id.locator()))
                .and_then(|event| event.booking_attributes.get(event.find_booking(id).ok()?.seq())),
            Holder::Venue(_) | Holder::Organisation(_) | Holder::Name(_) => {
                holder.row().and_then(|row| self.attributes.get(&row))
            }
        };
        found.cloned().unwrap_or_default()
    }

    pub(super) fn set_attributes(
        &mut self,
        found: Option<Handle>,
        command: &Command,
        holder: Holder,
        patch: &AttributePatch,
    ) -> Answer {
        let change = match holder {
            Holder::Event(_) => {
                let mut context = self.event_context(found)?;
                return context.apply_once(command, |it| it.set_event_attributes(patch));
            }
            Holder::Booking(id) => {
                return self.booking_context(found)?.set_booking_attributes(id, patch);
            }
            Holder::Venue(venue) => {
                require(self.venues.by_id.contains_key(&venue), ErrorCode::VenueNotFound)?;
                Some(ChangeKind::VenuePut { venue })
            }
            Holder::Organisation(organisation) => {
                let exists = self.directory.organisations.contains_key(&organisation);
                require(exists, ErrorCode::OrganisationNotFound)?;
                let change = OrganisationChange::Changed { organisation };
                Some(ChangeKind::Organisation(change))
            }
            Holder::Name(_) => None,
        };
        let (kind, id) = holder.row().expect("holders in events were handled above");
        let mut attributes = self.attributes(holder);
        if attributes.apply(patch, BYTES_MAX)? {
            if attributes.is_empty() {
                self.attributes.remove(&(kind, id));
            } else {
                self.attributes.insert((kind, id), attributes);
            }
            self.outbox.touch(RecordKey::Attributes(kind, id));
            if let Some(change) = change {
                self.outbox.note(change);
            }
        }
        Ok(Reply::Done)
    }
}
