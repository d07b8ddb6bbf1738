//! When an event is on sale, and under which terms, for a buyer with an access code or without.

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::terms::{Channel, about};
use rowlock_types::{BookingTerms, EventState, Refusal};

use super::Terms;
use crate::events::event::Event;
use crate::request::reject;

impl Event {
    /// Returns the channel and code of a buyer who enters `code`, and the fees in force.
    pub(crate) fn terms_for(&self, code: &str) -> Result<BookingTerms, Refusal> {
        let fees = self.terms.as_deref().map_or(0, Terms::current_fee_version);
        if code.is_empty() {
            return Ok(BookingTerms { fees, ..BookingTerms::default() });
        }
        let known = self.terms.as_deref().and_then(|terms| {
            let no = terms.code_no(code)?;
            Some((no, terms.code(no).filter(|code| !code.revoked)?))
        });
        match known {
            Some((no, known)) => {
                let (channel, code) = (known.channel, no);
                Ok(BookingTerms { fees, channel, code, ..BookingTerms::default() })
            }
            None => Err(about(ErrorCode::AccessCodeUnknown, code)),
        }
    }

    /// Returns the start and end of sale for this buyer.
    fn window_for(&self, under: BookingTerms) -> (u64, u64) {
        let channel = self.terms.as_deref().and_then(|terms| terms.channel(under.channel));
        match channel {
            Some(channel) => channel_window(channel, self),
            None => (self.spec.sale_start_ms, self.spec.date_ms),
        }
    }

    /// Refuses a channel that the organiser released before its closing time. After the closing time, the check of the
    /// sale period refuses it instead.
    pub(crate) fn check_channel_open(&self, channel: u8, clock_ms: u64) -> Result<(), Refusal> {
        let channel = self.terms.as_deref().and_then(|terms| terms.channel(channel));
        match channel.filter(|it| it.released && !it.has_closed(clock_ms)) {
            Some(channel) => Err(about(ErrorCode::ChannelClosed, &channel.name)),
            None => Ok(()),
        }
    }

    /// Returns the earliest closing time of the channels that have allocated places.
    pub(crate) fn channel_closes_at(&self) -> Option<u64> {
        self.terms.as_deref()?.channels_to_close().map(|(_, channel)| channel.closes_ms).min()
    }
}

impl Terms {
    /// Returns the numbers of the channels that have allocated places and will close.
    pub(crate) fn channels_to_close(&self) -> impl Iterator<Item = (u8, &Channel)> {
        (1_u8..).zip(&self.channels).filter(|(no, channel)| {
            let keeps = !channel.quotas.is_empty() || self.used.allocated.contains_key(no);
            channel.closes_ms != 0 && keeps
        })
    }
}

/// Returns the start and end of sale through the channel; the event's own times if the channel has none.
fn channel_window(channel: &Channel, event: &Event) -> (u64, u64) {
    let or = |own: u64, events: u64| if own == 0 { events } else { own };
    (or(channel.opens_ms, event.spec.sale_start_ms), or(channel.closes_ms, event.spec.date_ms))
}

/// Refuses unless the event is on sale now for a buyer with `code`, which may be empty. Returns that buyer's terms.
pub(crate) fn check_sale(
    event: &Event,
    clock_ms: u64,
    code: &str,
) -> Result<BookingTerms, Refusal> {
    check_state(event, clock_ms, false)?;
    check_sale_period_for_code(event, clock_ms, code)
}

/// Refuses unless the event is on sale. A pause stops online sales only, not those at the desk. A pending
/// cancellation stops both.
pub(crate) fn check_state(event: &Event, clock_ms: u64, desk: bool) -> Result<(), Refusal> {
    match event.state_at(clock_ms) {
        EventState::Published => Ok(()),
        EventState::Paused if desk => event.check_no_grace_period(),
        EventState::Paused => {
            let detail = event.lifecycle.pause_reason.clone();
            reject(Refusal { detail, ..Refusal::of(ErrorCode::SalePaused) })
        }
        EventState::Draft => Err(Refusal::of(ErrorCode::EventStateConflict)),
        EventState::Cancelled | EventState::Ended => Err(Refusal::of(ErrorCode::SaleClosed)),
    }
}

/// Refuses outside the sale period for this access code, whatever state the event is in.
pub(crate) fn check_sale_period_for_code(
    event: &Event,
    clock_ms: u64,
    code: &str,
) -> Result<BookingTerms, Refusal> {
    check_sale_period(event, clock_ms, event.terms_for(code)?)
}

/// Refuses outside the sale period for these terms. The desk may sell before the period begins.
pub(crate) fn check_sale_period(
    event: &Event,
    clock_ms: u64,
    under: BookingTerms,
) -> Result<BookingTerms, Refusal> {
    event.check_channel_open(under.channel, clock_ms)?;
    let (opens_ms, closes_ms) = event.window_for(under);
    if clock_ms < opens_ms && !under.desk {
        return Err(Refusal { limit: opens_ms, ..Refusal::of(ErrorCode::SaleNotOpen) });
    }
    if clock_ms >= closes_ms {
        return Err(Refusal { limit: closes_ms, ..Refusal::of(ErrorCode::SaleClosed) });
    }
    Ok(under)
}
