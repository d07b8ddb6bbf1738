//! Closing of channels, which frees the places that were allocated to them.
//!
//! Channels close lazily. The places are freed by the first command about the event after the closing time, or when its
//! waitlist is served. So that readers need not wait for such a command, `Indexes::collecting` lists the event, and the
//! leader proposes `Collect` for it.
//!
//! The code handles these failures:
//! - A hundred channels close at once: they are processed in one pass.
//! - The organiser wants to keep the places: a channel without a closing time keeps them until it is released.
//! - The request that created the channel is retried after the channel has closed: it succeeds and changes nothing
//!   (`put_channel`).

use rowlock_types::{BookingTerms, ChangeKind, TermsChange};

use crate::events::context::Context;
use crate::events::event::Event;
use crate::record_key::RecordKey;

impl Event {
    /// Returns the terms under which a booking can be changed. If its channel has closed, it is treated as one without
    /// a channel.
    pub(crate) fn terms_for_change(&self, under: BookingTerms, clock_ms: u64) -> BookingTerms {
        let channel = self.terms.as_deref().and_then(|terms| terms.channel(under.channel));
        let is_closed = channel.is_some_and(|it| it.released || it.has_closed(clock_ms));
        BookingTerms { channel: if is_closed { 0 } else { under.channel }, ..under }
    }

    /// Closes these channels permanently, and opens the places allocated to them to all buyers.
    pub(super) fn release_channels(&mut self, channels: &[u8]) {
        let terms = self.terms_mut();
        for &no in channels {
            let place = usize::from(no).saturating_sub(1);
            if let Some(channel) = terms.channels.get_mut(place) {
                channel.released = true;
                channel.quotas.clear();
            }
        }
        let allocated = terms.allocated.iter().filter(|(_, by)| channels.contains(by));
        for seat in allocated.map(|(&seat, _)| seat).collect::<Vec<u32>>() {
            self.allocate(seat, None);
        }
        // Drop the search indexes of these channels, which are no longer used.
        self.free_indexes_mut().retain(|no, _| !channels.contains(no));
    }
}

impl Context<'_> {
    /// Closes the channels that are due. If any are due, the event must be fully in memory.
    pub(crate) fn close_channels(&mut self) {
        let clock_ms = self.outbox.clock.now_ms;
        let of = &self.event.retention;
        let is_due = of.closes_ms.is_some_and(|at_ms| at_ms <= clock_ms);
        if !is_due || of.is_archived() {
            return;
        }
        self.event.assert_whole();
        let due = self
            .event
            .terms_mut()
            .channels_to_close()
            .filter(|(_, channel)| channel.has_closed(clock_ms));
        let (numbers, names): (Vec<u8>, Vec<String>) =
            due.map(|(no, channel)| (no, channel.name.clone())).unzip();
        self.event.release_channels(&numbers);
        self.as_system(|context| {
            context.allocations_changed();
            for channel in names {
                let change = TermsChange::ChannelReleased { channel };
                context.outbox.note(ChangeKind::Terms { event: context.event.id, change });
            }
        });
        self.mark_waitlist_dirty();
    }

    /// Marks the terms dirty and reschedules the next channel closing, after a change of channels or allocations.
    pub(crate) fn allocations_changed(&mut self) {
        self.event.retention.closes_ms = self.event.channel_closes_at();
        self.outbox.touch(RecordKey::Terms(self.event.no()));
        self.schedule_collection();
    }
}
