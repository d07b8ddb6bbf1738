//! Protects the seats of renewals. A renewal is a hold on one date of its season, so its seats look free on the others.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use rowlock_proto::{BookingId, BookingState, ErrorCode, EventId};

use crate::inventory::shared_attributes::{renewals, season_holder, season_ids};
use crate::model::error::Error;
use crate::transport::client::Client;

const PAGE_BOOKINGS: u32 = 500;

impl Client {
    /// Refuses with `seat-taken` if one of these seats is kept for a renewal that another date holds. Call it before you
    /// block seats or change their channel. While a season can be renewed, it reads all bookings of that date.
    pub async fn require_no_renewal(&self, event: EventId, seats: &[u32]) -> Result<(), Error> {
        if seats.is_empty() {
            return Ok(());
        }

        let seats = BTreeSet::from_iter(seats.iter().copied());
        let attributes = self.attributes(event.into()).await?;

        for season in season_ids(&attributes) {
            if let Some(date) = self.date_of_renewals(season).await?
                && date != event
                && let Some((renewal, seat)) =
                    Box::pin(self.find_renewal(date, season, &seats)).await?
            {
                let label = Box::pin(self.seat_label(event, seat)).await?;
                let detail = format!(
                    "{label} is kept for renewal {}; cancel that first",
                    renewal.reference()
                );
                return Err(Error::refused(ErrorCode::SeatTaken, detail));
            }
        }
        Ok(())
    }

    /// Returns the date that holds a season's renewals, until their deadline.
    async fn date_of_renewals(&self, season: &str) -> Result<Option<EventId>, Error> {
        let stored = self.attributes(season_holder(season)).await?;
        let Some((date, deadline_ms)) = renewals(&stored)? else { return Ok(None) };

        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        Ok((now < Duration::from_millis(deadline_ms)).then_some(date))
    }

    /// Returns an unpaid renewal that has one of `seats`, and that seat. One in payment has a hold on every date.
    async fn find_renewal(
        &self,
        date: EventId,
        season: &str,
        seats: &BTreeSet<u32>,
    ) -> Result<Option<(BookingId, u32)>, Error> {
        let mut after = 0;
        loop {
            let page = self.orders(date, after, PAGE_BOOKINGS).await?;
            for order in &page.value.items {
                if let Some(ticket) = &order.ledger.season
                    && ticket.renewal
                    && ticket.lead.is_none()
                    && ticket.season == season
                    && order.state == BookingState::Held
                    && order.expires_ms > page.at.log_time_ms
                    && let Some(&seat) = ticket.seats.iter().find(|seat| seats.contains(seat))
                {
                    return Ok(Some((order.id, seat)));
                }
            }

            match page.value.items.last() {
                Some(last) if page.value.more => after = last.id.locator().seq(),
                Some(_) | None => return Ok(None),
            }
        }
    }

    async fn seat_label(&self, event: EventId, index: u32) -> Result<String, Error> {
        let event = self.event(event).await?.value;
        let map = self.seat_map_of(&event).await?;
        Ok(match map.seats().nth(index as usize) {
            Some((_, section, row, seat)) => {
                format!("{}, row {}, seat {}", section.name, row.label, seat.label)
            }
            None => "a seat".to_owned(),
        })
    }
}
