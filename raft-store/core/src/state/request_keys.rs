//! Idempotency keys of the requests that created a venue or an event, and that last transferred a ticket (P4).
//!
//! The state alone can't tell whether such a request is a repeat: the venue or event may have been edited since, and a
//! ticket doesn't name its former holder. The feed has the keys, but a backup has no feed. No rule reads a key, so only
//! queries load it from disk.
//!
//! Invariants: there is at most one key for each venue, event and ticket, and none under version 1.

use rowlock_proto::ids::RequestKey;
use rowlock_types::{Answer, Command, CommandKind};

use super::State;
use super::events::Handle;
use crate::cached::Weigh;
use crate::record_key::RecordKey;

impl Weigh for RequestKey {
    fn heap_bytes(&self) -> usize {
        0
    }
}

impl State {
    /// Returns the stored key for the ID of a venue, an event or a ticket.
    pub fn request_key(&self, subject: u128) -> Option<RequestKey> {
        self.request_keys.get(&subject).copied()
    }

    pub(super) fn dispatch_and_store_key(
        &mut self,
        found: Option<Handle>,
        command: &Command,
    ) -> Answer {
        let subject = self.subject_of_key(&command.kind);
        let revision = self.revision();
        let answer = self.dispatch(found, command);

        // A refusal or a repeat makes no change, and must not replace the key.
        if let Some(subject) = subject
            && self.revision() > revision
            && self.outbox.rules().stores_request_keys()
        {
            self.request_keys.insert(subject, command.key);
            self.outbox.touch(RecordKey::RequestKey(subject));
        }

        answer
    }

    fn subject_of_key(&self, kind: &CommandKind) -> Option<u128> {
        if let CommandKind::PutVenue { venue, .. } = kind {
            (!self.venues.by_id.contains_key(venue)).then_some(venue.0)
        } else if let CommandKind::CreateEvent { event, .. } = kind {
            Some(event.0)
        } else if let CommandKind::TransferTicket { booking, place, .. } = kind {
            Some(booking.ticket(u8::try_from(*place).ok()?).0)
        } else {
            None
        }
    }
}
