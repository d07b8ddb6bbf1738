//! Changes the seasons of a date, and the subscriptions of its leads. `payments/seasons.rs` gives a new lead its first.
//!
//! The code handles these failures:
//! - The change of a season's channel is refused: it is made first, so the date's record stays as it was.
//! - A change of a date's season arrives again after a later one: the event remembers its key (P4).
//! - The date is over, cancelled or archived: its records can still be written, since a migration and a deletion must
//!   reach every date. Only its channels are frozen.
//! - Two servers change one subscription: the second has seen another record, and is refused.
//! - That change arrives twice: it finds its own result, and succeeds.
//! - A subscription is written from a reading that precedes the buyer's erasure: it is stored without the reference.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::BookingId;
use rowlock_types::money::season_records::{
    DateSeason, SEASONS_PER_DATE_MAX, SeasonChannel, Subscription,
};
use rowlock_types::terms::Channel;
use rowlock_types::{Answer, Reply, invalid};

use crate::events::context::Context;
use crate::record_key::RecordKey;
use crate::request::require;

impl Context<'_> {
    /// Only a change of the channel appears in the feed, so a migration leaves the date's audit chain as it is.
    pub(crate) fn put_date_season(&mut self, season: &DateSeason, change: SeasonChannel) -> Answer {
        let seasons = &self.event.seasons;
        let position = seasons.iter().position(|known| known.season == season.season);
        require(position.is_some() || seasons.len() < SEASONS_PER_DATE_MAX, ErrorCode::TermsFull)?;

        match change {
            SeasonChannel::Unchanged => {}
            SeasonChannel::KeepUntil { closes_ms } => {
                let name = season.channel.clone();
                self.put_channel(&Channel { name, closes_ms, ..Channel::default() })?;
            }
            SeasonChannel::Release => {
                self.release_channel(&season.channel)?;
            }
        }

        match position.and_then(|position| self.event.seasons.get_mut(position)) {
            Some(known) if known == season => return Ok(Reply::Done),
            Some(known) => known.clone_from(season),
            None => self.event.seasons.push(season.clone()),
        }
        self.outbox.touch(RecordKey::DateSeasons(self.event.no()));
        Ok(Reply::Done)
    }

    /// Leaves the season's channel as it is. A released one could never keep seats for a new season of the same name.
    pub(crate) fn remove_date_season(&mut self, season: &str) -> Reply {
        if let Some(position) = self.event.seasons.iter().position(|known| known.season == season) {
            self.event.seasons.remove(position);
            self.outbox.touch(RecordKey::DateSeasons(self.event.no()));
        }
        Reply::Done
    }

    /// Adds no change to the feed, since the reference is personal data and no reader of the feed needs the rest.
    pub(crate) fn put_subscription(
        &mut self,
        id: BookingId,
        seen: Option<&Subscription>,
        new: &Subscription,
    ) -> Answer {
        let lead = self.event.find_booking(id)?;

        // A sold date stands in for a lead that a restore has lost.
        if lead.season().is_none_or(|date| date.lead.is_some() && !lead.state().was_sold()) {
            return Err(invalid("the booking is not the lead of a season ticket"));
        }
        let seq = lead.seq();

        let new = self.event.storable_subscription(seq, new.clone());
        let stored = self.event.subscriptions.get(seq);
        if stored != Some(&new) {
            require(stored == seen, ErrorCode::AlreadyExists)?;
            self.store_subscription(seq, new);
        }
        Ok(Reply::Done)
    }
}
