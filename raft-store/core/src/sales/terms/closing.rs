//! Closing of channels, which frees the places that were kept for them.
//!
//! No sweeper is needed: commands about the event after the channel's closing time, and the waitlist, find the places
//! free. For readers, leaders propose `Collect`, since `State::collecting` lists every event with such a channel.
//!
//! The code handles these failures:
//! - A hundred channels close at once: they are gone through together.
//! - The organiser wants to keep the places: without a time to close, a channel keeps them until it is released.
//! - The request that made the channel comes again after its time: it was done (`put_channel`).

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::EventId;
use rowlock_types::terms::{Channel, about};
use rowlock_types::{BookingTerms, ChangeKind, CommandKind, Refusal, Subject, TermsChange};

use crate::State;
use crate::events::event::Event;
use crate::events::terms::Terms;
use crate::fault_injection::{RuleBug, injected};
use crate::record_key::RecordKey;
use crate::sales::hold::event_no;

impl Terms {
    /// Returns the numbers of the channels that keep places and will close.
    fn closing(&self) -> impl Iterator<Item = (u8, &Channel)> {
        (1_u8..).zip(&self.channels).filter(|(no, channel)| {
            let keeps = !channel.quotas.is_empty() || self.used.kept.contains_key(no);
            channel.closes_ms != 0 && keeps
        })
    }
}

impl Event {
    /// Returns the terms under which a booking can be changed. If its channel has closed, it is treated as one without
    /// a channel.
    pub(crate) fn terms_to_change(&self, under: BookingTerms, clock_ms: u64) -> BookingTerms {
        let channel = self.terms.as_deref().and_then(|terms| terms.channel(under.channel));
        let is_closed = channel.is_some_and(|it| it.released || it.has_closed(clock_ms));
        BookingTerms { channel: if is_closed { 0 } else { under.channel }, ..under }
    }

    /// Refuses a channel that the organiser closed before its time. After that time, the sale window refuses it.
    pub(crate) fn judge_channel_open(&self, channel: u8, clock_ms: u64) -> Result<(), Refusal> {
        let channel = self.terms.as_deref().and_then(|terms| terms.channel(channel));
        match channel.filter(|it| it.released && !it.has_closed(clock_ms)) {
            Some(channel) => Err(about(ErrorCode::ChannelClosed, &channel.name)),
            None => Ok(()),
        }
    }

    /// Closes these channels for good, and opens the places kept for them to all buyers.
    pub(super) fn release(&mut self, channels: &[u8]) {
        let terms = self.terms_mut();
        for &no in channels {
            let place = usize::from(no).saturating_sub(1);
            if let Some(channel) = terms.channels.get_mut(place) {
                channel.released = true;
                channel.quotas.clear();
            }
        }
        let kept = terms.kept.iter().filter(|(_, by)| channels.contains(by));
        for seat in kept.map(|(&seat, _)| seat).collect::<Vec<u32>>() {
            self.keep(seat, None);
        }
        // Nothing is searched through these channels any more.
        self.free.retain(|no, _| !channels.contains(no));
    }

    /// Returns the earliest closing time of the channels that keep places.
    pub(crate) fn channel_closes_at(&self) -> Option<u64> {
        self.terms.as_deref()?.closing().map(|(_, channel)| channel.closes_ms).min()
    }
}

impl State {
    /// Before a command: frees the places kept for those channels of its event that have closed by now.
    pub(crate) fn close_channels_for(&mut self, kind: &CommandKind) {
        // Usually nothing is due in any event.
        if self.next_collect().is_none_or(|(at_ms, _)| at_ms > self.log.clock_ms) {
            return;
        }
        let event = match kind.subject() {
            Some(Subject::Event(event)) => Some(event),
            Some(Subject::Booking(locator)) => {
                self.by_no.get(&(locator.slot().number(), locator.event_no())).copied()
            }
            Some(Subject::EventAlone(_)) | None => None,
        };
        if let Some(event) = event {
            self.close_channels(event);
        }
    }

    /// The event must be whole, unless none of its channels is due.
    pub(crate) fn close_channels(&mut self, id: EventId) {
        let clock_ms = self.log.clock_ms;
        let Some(event) = self.events.get_mut(&id) else { return };
        let of = &event.retention;
        let is_due = of.closes_ms.is_some_and(|at_ms| at_ms <= clock_ms);
        if !is_due || of.is_archived() || injected(RuleBug::ClosedKeeps) {
            return;
        }
        event.assert_whole();
        let due = event.terms_mut().closing().filter(|(_, channel)| channel.has_closed(clock_ms));
        let (numbers, names): (Vec<u8>, Vec<String>) =
            due.map(|(no, channel)| (no, channel.name.clone())).unzip();
        event.release(&numbers);
        self.by_itself(|state| {
            state.shares_changed(id);
            for channel in names {
                let change = TermsChange::ChannelReleased { channel };
                state.log.note(ChangeKind::Terms { event: id, change });
            }
        });
        self.stir(id);
    }

    /// Notes a change of the places that each channel may have.
    pub(super) fn shares_changed(&mut self, id: EventId) {
        let Some(event) = self.events.get_mut(&id) else { return };
        event.retention.closes_ms = event.channel_closes_at();
        self.log.touch(RecordKey::Terms(event_no(event)));
        self.recollect(id);
    }
}
