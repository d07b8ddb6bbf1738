//! Finishes the renewals that earlier releases have left unfinished.
//!
//! Such a renewal holds only its first date, has other places on some dates, or lacks a corrected price. Those releases
//! also recorded no refusal, without which a declined renewal looks open once all its dates are cancelled.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use rowlock_client::CLUSTER;
use rowlock_client::operations::OperationFilter;
use rowlock_client::types::{BookingState, EventId, EventState, ShardId};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::renewal::DECLINED;
use rowlock_facts::attributes::names::RenewalRecord;
use rowlock_proto::{ErrorCode, Slot};

use super::upkeep;
use crate::access::booking_pages::read_orders;
use crate::app::App;
use crate::notify::renewals::is_lead_in;
use crate::operations;
use crate::request::Request;
use crate::seasons::subscribers::PAGE_BOOKINGS;
use crate::seasons::{Season, renewal_amendment, subject_of};

/// Reads the leads in this shard of each season that can still be renewed.
pub(crate) async fn adopt(app: App, shard: ShardId) -> Result<(), Problem> {
    for listed in upkeep::seasons_in(&app, shard).await? {
        if listed.renewal_deadline_ms().is_some()
            && let Some(season) = Season::read_if_exists(&app, &listed.id).await?
            && let Some((date, _)) = season.renewals
        {
            Box::pin(adopt_season(&app, &season, date)).await?;
        }
    }
    Ok(())
}

/// Returns the subjects in the shard of this slot that have an open operation, and so need no adoption.
async fn busy_subjects(app: &App, slot: Slot) -> Result<BTreeSet<u128>, Problem> {
    if !operations::is_available(app, slot).await? {
        return Ok(BTreeSet::new());
    }
    let shard = app.inventory.shard_of(slot);
    let open = app.inventory.operations(shard, &OperationFilter::default()).await?;
    Ok(open.iter().map(|operation| operation.subject).collect())
}

async fn adopt_season(app: &App, season: &Season, date: EventId) -> Result<(), Problem> {
    // The leads of an open offer are not complete yet, and one that it takes back looks declined.
    let subject = subject_of(&season.id);
    if busy_subjects(app, subject.slot).await?.contains(&subject.id) {
        return Err(Problem::new(ErrorCode::Unavailable, "the season is being changed"));
    }

    let mut refused = 0;
    let mut next = Some(0);
    while let Some(after) = next {
        let mut leads;
        (leads, next) = read_orders(app, date, after, PAGE_BOOKINGS).await?;
        let busy = busy_subjects(app, date.slot()).await?;
        leads.retain(|lead| is_lead_in(lead, &season.id) && !busy.contains(&lead.id.0));

        refused += Box::pin(renewal_amendment::repair_all(app, season, &leads)).await?;
        Box::pin(mark_declined(app, season, date, &leads)).await?;
    }

    if refused > 0 {
        let season = season.id.as_str();
        tracing::warn!(season, refused, "some renewals can't be held on all dates");
    }
    Ok(())
}

async fn mark_declined(
    app: &App,
    season: &Season,
    date: EventId,
    leads: &[StoredOrder],
) -> Result<(), Problem> {
    let declined = Vec::from_iter(
        leads
            .iter()
            .filter(|lead| lead.state == BookingState::Released && lead.extras.buyer.is_some()),
    );

    // The date is read after the leads, since a cancellation in between would have released the open ones too.
    if declined.is_empty() || app.inventory.event(date).await?.value.state == EventState::Cancelled
    {
        return Ok(());
    }

    let request = Request::of_season(&season.id, "declined".to_owned());
    for lead in declined {
        let record = RenewalRecord::of(lead.user);
        if !app.fresh_attributes(record).await?.has(DECLINED) {
            let patch = Patch::default().set_flag(DECLINED, true);
            app.set_attributes(record, patch, CLUSTER, request.step_key()).await?;
        }
    }
    Ok(())
}
