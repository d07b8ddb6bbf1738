//! Reads the terms that a season's open renewals have, for the changes that must respect them.
//!
//! The season's own record of their deadline is only an upper bound, since renewals are paid, declined and withdrawn.

use std::collections::BTreeSet;

use api_base::time;
use rowlock_client::Error;
use rowlock_client::types::{EventId, EventState};
use rowlock_facts::attributes::keys::season as key;
use rowlock_facts::attributes::names::SeasonRecord;

use crate::access::booking_pages::read_orders;
use crate::app::App;

const PAGE_BOOKINGS: u32 = 500;

/// The renewals of a season that wait for their payment, or are being paid.
#[derive(Debug, Default)]
pub(crate) struct OpenRenewals {
    /// The latest deadline, or 0 if none is open.
    pub(crate) until_ms: u64,
    ticket_types: BTreeSet<String>,
    /// True if the date of their leads is cancelled, so that any renewal may still be offered again.
    are_moving: bool,
}

impl OpenRenewals {
    /// Reads every booking of one date, unless the season's deadline has passed.
    pub(crate) async fn read(app: &App, season: &str) -> Result<Self, Error> {
        let stored = app.fresh_attributes(SeasonRecord::of(season)).await?;
        let Some(date) = stored.get(key::RENEWAL_DATE)? else { return Ok(Self::default()) };
        let bound_ms = stored.get(key::RENEW_UNTIL)?.unwrap_or(0);

        let found = app.inventory.event(date).await?;
        let now_ms = time::now(found.at).ms();
        if bound_ms <= now_ms {
            return Ok(Self::default());
        }
        if found.value.state == EventState::Cancelled {
            return Ok(Self {
                until_ms: bound_ms,
                ticket_types: BTreeSet::new(),
                are_moving: true,
            });
        }
        Self::on_date(app, season, date, now_ms).await
    }

    /// Reads the renewals whose leads this date holds, whatever the season has recorded.
    pub(crate) async fn on_date(
        app: &App,
        season: &str,
        date: EventId,
        now_ms: u64,
    ) -> Result<Self, Error> {
        let mut open = Self::default();
        let mut next = Some(0);
        while let Some(after) = next {
            let orders;
            (orders, next) = read_orders(app, date, after, PAGE_BOOKINGS).await?;
            for order in &orders {
                let Some(record) = order.ledger.season.as_deref() else { continue };
                let is_lead = record.season == season && record.renewal && record.lead.is_none();
                let is_unpaid = order.state.owns_seats() && !order.state.was_sold();
                if !is_lead || !is_unpaid || order.expires_ms <= now_ms {
                    continue;
                }

                open.until_ms = open.until_ms.max(order.expires_ms);
                open.ticket_types.extend(order.extras.types.iter().cloned());
            }
        }
        Ok(open)
    }

    pub(crate) const fn exist(&self) -> bool {
        self.until_ms > 0
    }

    pub(crate) fn may_have_type(&self, name: &str) -> bool {
        self.are_moving || self.ticket_types.contains(name)
    }
}
