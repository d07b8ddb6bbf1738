//! Protects the terms that a season needs on its dates: its channel and its ticket types. From cluster version 5 on.
//!
//! The code handles these failures:
//! - An organiser releases or changes the season's channel on one date, or gives out its codes: refused. Single buyers
//!   would get the kept seats there, which could then not be sold for the whole season.
//! - A concession leaves the ticket types of a coming date, or becomes their first: refused. No season ticket with it
//!   could be held, or every place at the full price would turn into it.
//! - The season is older than its record on this date: an open renewal still protects the types that it has.

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::Refusal;
use rowlock_types::terms::TicketType;

use crate::events::context::Context;
use crate::request::reject;
use crate::seats::booking::Booking;

impl Context<'_> {
    /// Refuses the channel of a season, which only the season's own commands change.
    pub(crate) fn check_ordinary_channel(&self, name: &str) -> Result<(), Refusal> {
        let is_of_season = self.event.seasons.iter().any(|season| season.channel == name);
        if !is_of_season || !self.outbox.rules().seasons_keep_their_terms() {
            return Ok(());
        }

        let detail = format!("the channel {name:?} belongs to a season; change the season instead");
        reject(Refusal { detail, ..Refusal::of(ErrorCode::SeasonIndivisible) })
    }

    /// Refuses ticket types for a coming date that lack one which its seasons or their open renewals need.
    pub(super) fn check_types_of_seasons(&self, types: &[TicketType]) -> Result<(), Refusal> {
        let now_ms = self.outbox.clock.now_ms;
        let is_over = self.event.spec.date_ms <= now_ms || self.is_closed_for_good();
        if is_over || !self.outbox.rules().seasons_keep_their_terms() {
            return Ok(());
        }

        for season in &self.event.seasons {
            season.check_ticket_types(types).or_else(reject)?;
        }
        self.check_types_of_renewals(types)
    }

    /// Refuses to remove a type that an open renewal has, if no record lists the concessions of its season.
    fn check_types_of_renewals(&self, types: &[TicketType]) -> Result<(), Refusal> {
        let Some(terms) = self.event.terms.as_deref() else { return Ok(()) };
        let has_record = |hold: &Booking| {
            let season = hold.season().map(|date| &date.season);
            self.event.seasons.iter().any(|record| Some(&record.season) == season)
        };

        // The first type stands for the full price whatever its name, so a renewal can do without it.
        for &no in terms.types_on_sale.iter().skip(1) {
            let Some(old) = terms.ticket_type(no) else { continue };
            if types.iter().any(|new| new.name == old.name) {
                continue;
            }

            let renewals = self.event.open_renewals(self.outbox.clock.now_ms);
            let with_type = renewals.filter(|hold| {
                !has_record(hold) && (0..hold.place_count()).any(|place| hold.type_of(place) == no)
            });
            if let Some(hold) = with_type.max_by_key(|hold| hold.expires_ms) {
                let detail = format!(
                    "an open renewal of {} has {:?}, so it must stay a ticket type until their deadline",
                    self.event.season_name(hold),
                    old.name
                );
                let limit = hold.expires_ms;
                reject(Refusal { limit, detail, ..Refusal::of(ErrorCode::SeasonIndivisible) })?;
            }
        }
        Ok(())
    }
}
