//! Attributes: descriptive data, which no rule reads. Those of events and bookings are part of their event
//! (`events/attributes.rs`), and leave memory with it.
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
use crate::record_key::RecordKey;
use crate::request::require;

// Kinds of holders in the key of the record `Attributes`.
const VENUE: u8 = 0;
const ORGANISATION: u8 = 1;
const NAME: u8 = 2;

impl State {
    /// Returns a holder's attributes; an unknown holder has none. A booking's event must not be cold.
    pub fn attributes(&self, holder: Holder) -> Attributes {
        let found = match holder {
            Holder::Event(id) => self.events.get(&id).map(|event| &event.attributes),
            Holder::Booking(id) => self
                .whole_event_at(event_no_of(id.locator()))
                .and_then(|event| event.booking_attributes.get(event.find_booking(id).ok()?.seq())),
            Holder::Venue(id) => self.attributes.get(&(VENUE, id.0)),
            Holder::Organisation(id) => self.attributes.get(&(ORGANISATION, id.0)),
            Holder::Name(hash) => self.attributes.get(&(NAME, u128::from_be_bytes(hash))),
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
        let ((kind, id), change) = match holder {
            Holder::Event(_) => {
                let mut context = self.event_context(found)?;
                return context.apply_once(command, |it| it.set_event_attributes(patch));
            }
            Holder::Booking(id) => {
                return self.booking_context(found)?.set_booking_attributes(id, patch);
            }
            Holder::Venue(venue) => {
                require(self.venues.by_id.contains_key(&venue), ErrorCode::VenueNotFound)?;
                ((VENUE, venue.0), Some(ChangeKind::VenuePut { venue }))
            }
            Holder::Organisation(organisation) => {
                let exists = self.directory.organisations.contains_key(&organisation);
                require(exists, ErrorCode::OrganisationNotFound)?;
                let change = OrganisationChange::Changed { organisation };
                ((ORGANISATION, organisation.0), Some(ChangeKind::Organisation(change)))
            }
            Holder::Name(hash) => ((NAME, u128::from_be_bytes(hash)), None),
        };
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
