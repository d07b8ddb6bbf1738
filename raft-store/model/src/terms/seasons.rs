//! The terms that a date keeps for its seasons and their open renewals.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{Booking, BookingState, Event, EventRecord, Response, TermsRequest, refuse};

impl Event {
    pub(super) fn store_record(&mut self, record: EventRecord) {
        match record {
            EventRecord::Season(season) => {
                self.terms.seasons.retain(|known| known.name != season.name);
                self.terms.seasons.push(season);
            }
            EventRecord::TransfersOff(is_off) => self.terms.are_transfers_off = is_off,
            EventRecord::RunTime(time_ms) => self.terms.run_time_ms = time_ms,
        }
    }

    pub(crate) fn is_season_closed(&self, name: &str) -> bool {
        self.terms.seasons.iter().any(|season| season.name == name && season.is_closed)
    }

    fn has_season(&self, name: &str) -> bool {
        self.terms.seasons.iter().any(|season| season.name == name)
    }

    /// Returns the latest deadline of the open renewals that are `chosen`, unless the event can't be sold any more.
    fn last_deadline_ms(&self, now_ms: u64, chosen: impl Fn(&Booking) -> bool) -> Option<u64> {
        let is_open = |booking: &&Booking| {
            let is_renewal = booking.ledger.season.as_ref().is_some_and(|date| date.is_renewal);
            let is_unpaid = [BookingState::Held, BookingState::Paying, BookingState::Capturing]
                .contains(&booking.state);
            is_renewal && is_unpaid && booking.expires_ms > now_ms && chosen(booking)
        };
        let last_ms = self.bookings.iter().filter(is_open).map(|it| it.expires_ms).max();
        last_ms.filter(|_| self.date_ms > now_ms && !self.is_closed_for_good())
    }

    /// Returns the time until which a renewal can be paid: the start, or an earlier end of the sale.
    fn renewable_until_ms(&self) -> u64 {
        if self.ends_ms == 0 { self.date_ms } else { self.ends_ms.min(self.date_ms) }
    }

    /// Refuses to stop selling at `ends_ms` while a renewal has a later deadline.
    pub(crate) fn check_renewals_end_by(&self, ends_ms: u64, now_ms: u64) -> Option<Response> {
        let deadline_ms = self.last_deadline_ms(now_ms, |booking| booking.expires_ms > ends_ms)?;
        Some(Response::Refused(ErrorCode::EventStateConflict, Vec::new(), deadline_ms))
    }

    /// Refuses the times of `changed` if they shorten a running sale to less than its renewals need.
    pub(crate) fn check_new_times(&self, changed: &Self, now_ms: u64) -> Option<Response> {
        let (old_ms, new_ms) = (self.renewable_until_ms(), changed.renewable_until_ms());
        self.check_renewals_end_by(new_ms, now_ms).filter(|_| now_ms < old_ms && new_ms < old_ms)
    }

    /// Refuses a request that would change a season's channel, or remove a ticket type that it needs.
    pub(super) fn check_seasons(&self, request: &TermsRequest, now_ms: u64) -> Option<Response> {
        let channel = match request {
            TermsRequest::TicketTypes(types) => {
                let names = Vec::from_iter(types.iter().map(|it| it.name.clone()));
                return self.check_needed_types(&names, now_ms);
            }
            TermsRequest::Channel(channel) => &channel.name,
            TermsRequest::ReleaseChannel { channel } | TermsRequest::AddCodes { channel, .. } => {
                channel
            }
            _ => return None,
        };
        self.has_season(channel).then(|| refuse(ErrorCode::SeasonIndivisible))
    }

    fn check_needed_types(&self, names: &[String], now_ms: u64) -> Option<Response> {
        let mut concessions = self.terms.seasons.iter().flat_map(|season| &season.concessions);
        let lacks_one = concessions.any(|it| !names.contains(it) || names.first() == Some(it));
        if lacks_one && self.date_ms > now_ms && !self.is_closed_for_good() {
            return Some(refuse(ErrorCode::SeasonIndivisible));
        }

        let mut removed = self.terms.types_on_sale.iter().skip(1).filter(|it| !names.contains(it));
        let deadline_ms = removed.find_map(|name| {
            self.last_deadline_ms(now_ms, |booking| {
                let season = booking.ledger.season.as_ref();
                let is_recorded = season.is_some_and(|date| self.has_season(&date.season));
                !is_recorded && booking.terms.ticket_types.contains(name)
            })
        })?;
        Some(Response::Refused(ErrorCode::SeasonIndivisible, Vec::new(), deadline_ms))
    }
}
