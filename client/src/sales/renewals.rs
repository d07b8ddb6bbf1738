//! Protects the seats of renewals. A renewal is a hold on one date of its season, so its seats look free on the others.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use rowlock_proto::{BookingId, BookingState, ErrorCode, EventId};

use crate::inventory::attributes::Holder;
use crate::model::error::Error;
use crate::transport::client::Client;

// The attributes in which API servers store a season. They never change.
const SEASON_ID_PREFIX: &str = "ssn-";
const SEASON_HOLDER: &str = "season";
const RENEWAL_DATE: &str = "renewal-date";
const RENEW_UNTIL: &str = "renew-until";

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
        let seasons = Vec::from_iter(
            attributes.iter().map(|(key, _)| key).filter(|key| key.starts_with(SEASON_ID_PREFIX)),
        );

        for season in seasons {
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
        let stored = self.attributes(Holder::name(SEASON_HOLDER, season)).await?;
        let deadline = Duration::from_millis(stored.parse(RENEW_UNTIL).unwrap_or(0));
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        Ok(stored.parse(RENEWAL_DATE).filter(|_| now < deadline))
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
