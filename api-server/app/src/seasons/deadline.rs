//! Keeps a season's record of its renewals' latest deadline close to the truth.
//!
//! The record is raised before a hold gets a later deadline, and lowered once no open renewal has it. The code handles these
//! failures:
//! - A renewal is extended while the record is lowered: the extension reads the record again after its holds, and the
//!   lowering reads the holds again after its write. So at least one of them raises it.
//! - Two servers write at once: each write requires the value that was read.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::seasons::{SeasonFacts, SeasonHoldFilter};
use rowlock_client::types::{EventId, EventState};
use rowlock_client::{CLUSTER, Error};

use super::Season;
use super::records::facts;
use super::subscribers::PAGE_BOOKINGS;
use crate::app::App;

/// The terms of the renewals that wait for their payment, or are being paid.
#[derive(Debug, Default)]
pub(crate) struct OpenRenewals {
    /// The latest deadline, or 0 if none is open.
    pub(crate) until_ms: u64,
    ticket_types: BTreeSet<String>,
    /// True if the date of their leads is cancelled, so that any renewal may still be offered again.
    are_moving: bool,
}

impl OpenRenewals {
    /// Reads the season and its date afresh, since a cancellation that is missed would look like no open renewals.
    pub(crate) async fn read(app: &App, season: &str) -> Result<Self, Error> {
        let facts = facts::read(app, season).await?.unwrap_or_default();
        let Some(date) = facts.renewal_date else { return Ok(Self::default()) };

        let found = app.inventory.event(date).await?;
        let now_ms = time::now(found.at).ms();
        if facts.renew_until_ms <= now_ms {
            return Ok(Self::default());
        }
        if found.value.state == EventState::Cancelled {
            return Ok(Self {
                until_ms: facts.renew_until_ms,
                are_moving: true,
                ..Self::default()
            });
        }
        Self::on_date(app, season, date, now_ms).await
    }

    /// Reads the renewals whose leads this date holds, whatever the season has recorded.
    async fn on_date(app: &App, season: &str, date: EventId, now_ms: u64) -> Result<Self, Error> {
        let filter = SeasonHoldFilter {
            season: season.to_owned(),
            only_leads: true,
            only_open_renewals: true,
            persons: Vec::new(),
        };

        let mut open = Self::default();
        let mut next = Some(0);
        while let Some(after) = next {
            let leads;
            (leads, next) =
                app.inventory.season_holds(date, &filter, after, PAGE_BOOKINGS).await?.value;

            for order in leads.iter().map(|lead| &lead.order).filter(|it| it.expires_ms > now_ms) {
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

/// Raises the record to a deadline that holds have just been given, if it was lowered meanwhile.
pub(crate) async fn cover(app: &App, season: &str, until_ms: u64) -> Result<(), Error> {
    let is_earlier =
        |facts: &SeasonFacts| facts.renewal_date.is_some() && facts.renew_until_ms < until_ms;
    if !facts::read(app, season).await?.as_ref().is_some_and(is_earlier) {
        return Ok(());
    }

    let raise = |facts: &mut SeasonFacts| facts.renew_until_ms = facts.renew_until_ms.max(until_ms);
    facts::update(app, season, CLUSTER.into(), raise).await
}

/// Lowers the record to the latest deadline of an open renewal. It stays while the seats are kept, since more offers may
/// be to come.
pub(crate) async fn settle(app: &App, season: &Season) -> Result<(), Problem> {
    let Some((date, seen_ms)) = season.renewals else { return Ok(()) };
    let floor_ms = season.kept_until_ms.max(season.now_ms);
    if seen_ms <= floor_ms {
        return Ok(());
    }

    let until_ms = Box::pin(OpenRenewals::read(app, &season.id)).await?.until_ms.max(floor_ms);
    if until_ms >= seen_ms {
        return Ok(());
    }

    let lower = |facts: &mut SeasonFacts| {
        if facts.renew_until_ms == seen_ms {
            facts.renew_until_ms = until_ms;
        }
    };
    facts::update(app, &season.id, CLUSTER.into(), lower).await?;

    let open = Box::pin(OpenRenewals::on_date(app, &season.id, date, season.now_ms)).await?;
    Ok(cover(app, &season.id, open.until_ms).await?)
}
