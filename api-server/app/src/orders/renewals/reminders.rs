//! Reminds subscribers of open renewals, and tells them when one has lapsed.
//!
//! The server that reconciles the lead's shard queues the automatic emails. The code handles these failures:
//! - It dies, or the queue is full, in the middle of a season: each renewal records its latest email, so the next round
//!   goes on with the others. An email that was queued but not recorded is repeated with the same Message-ID.
//! - A deadline is extended: its reminder is due again, for the new deadline.
//! - The servers were down for long: an email that is more than two days late is not sent.

use api_base::problem::Problem;
use api_domain::owner::{StoredOrder, buyer_email};
use rowlock_client::CLUSTER;
use rowlock_client::budgets::DAY_MS;
use rowlock_client::key::request_key;
use rowlock_client::types::BookingState;
use rowlock_facts::attributes::names::{RenewalRecord, SeasonRecord};
use rowlock_facts::attributes::{Patch, keys};
use rowlock_proto::ErrorCode;
use rowlock_proto::shard::hash64;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::next_date;
use crate::access::find;
use crate::app::{App, Call};
use crate::auth::emails::require_mailer;
use crate::notify::renewals::{self, News, is_lead_in};
use crate::seasons::holds::is_open_renewal;
use crate::seasons::records::subscription;
use crate::seasons::renewal_fate::Fate;
use crate::seasons::{Season, renewal_moves, renewals_page};

const MESSAGE_CHARS_MAX: usize = 2_000;
const REMIND_DAYS_MAX: u32 = 89;
const LATENESS_MS_MAX: u64 = 2 * DAY_MS;

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewReminders {
    /// The renewal whose subscriber is reminded. Without it, all open renewals of the season are.
    booking_id: Option<String>,
}

/// The settings that an offer gives the emails of its whole season. Each stays as it is unless it is named.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct EmailSettings {
    message: Option<String>,
    remind_days: Option<u32>,
}

impl EmailSettings {
    pub(super) fn parse(message: Option<&str>, remind_days: Option<u32>) -> Result<Self, Problem> {
        let message = message.map(|text| text.trim().replace("\r\n", "\n"));
        let is_forbidden = |character: char| character.is_control() && character != '\n';
        if let Some(text) = &message
            && (text.chars().count() > MESSAGE_CHARS_MAX || text.chars().any(is_forbidden))
        {
            let fault = format!("must be plain text of at most {MESSAGE_CHARS_MAX} characters");
            return Err(Problem::field("message", fault));
        }

        if remind_days.is_some_and(|days| days > REMIND_DAYS_MAX) {
            let fault = format!("must be at most {REMIND_DAYS_MAX}");
            return Err(Problem::field("remindDaysBefore", fault));
        }
        Ok(Self { message, remind_days })
    }

    pub(super) fn patch(&self) -> Patch<SeasonRecord> {
        let mut patch = Patch::default();
        if let Some(message) = &self.message {
            patch = patch.set(keys::season::RENEWAL_MESSAGE, message.clone());
        }
        if let Some(days) = self.remind_days {
            patch = patch.set_or_remove(keys::season::REMIND_DAYS, (days > 0).then_some(days));
        }
        patch
    }
}

/// Queues a reminder to one subscriber, or to all whose renewal is open.
pub async fn send(call: &Call, season: &Season, new: NewReminders) -> Result<(), Problem> {
    let Call { app, request, .. } = call;
    let news = News::Reminder { nonce: hash64(&request.key().to_bytes()) };
    let Some(id) = new.booking_id else {
        if season.renewal_deadline_ms().is_none() {
            return Err(Problem::new(ErrorCode::BookingExpired, "the season has no open renewals"));
        }
        require_mailer(app)?;
        app.email_budget
            .spend_on_season_reminder(&app.inventory, season.next(), &season.id)
            .await?;
        return renewals::queue_for_all(app, season, news).await;
    };

    let lead = find::order(app, &id).await?.value;
    if !is_lead_in(&lead, &season.id) {
        return Err(Problem::booking_not_found());
    }
    let conflict = |detail: &str| Problem::new(ErrorCode::BookingStateConflict, detail);
    if !is_open_renewal(&lead) {
        if Box::pin(next_date::is_waiting(app, season, &lead)).await? && !lead.state.owns_seats() {
            return Err(conflict(
                "the renewal's first date is cancelled; its subscriber gets a new link once it has moved to the next, in a few minutes",
            ));
        }
        return Err(conflict("the renewal is not open any more"));
    }
    if buyer_email(&lead).is_none() {
        return Err(conflict("the subscriber has no email address; add one to remind them"));
    }
    require_mailer(app)?;
    app.email_budget.spend_on_reminder(&app.inventory, season.next(), lead.id).await?;
    renewals::queue(app, &lead, news).await
}

/// Returns a renewal's latest automatic email that is due, and the time at which it became due.
fn latest_due(lead: &StoredOrder, remind_days: u32, now_ms: u64) -> Option<(News, u64)> {
    let deadline_ms = lead.expires_ms;
    if deadline_ms <= now_ms {
        let has_lapsed = matches!(lead.state, BookingState::Held | BookingState::Expired);
        return has_lapsed.then_some((News::Lapsed { deadline_ms }, deadline_ms));
    }

    // An offer that is made later than its reminder gets none.
    let due_ms = deadline_ms.saturating_sub(u64::from(remind_days) * DAY_MS);
    let is_due = lead.state == BookingState::Held && lead.created_ms < due_ms && due_ms <= now_ms;
    is_due.then_some((News::Reminder { nonce: due_ms }, due_ms))
}

/// Queues the automatic emails of a season that have become due since the last round.
pub(super) async fn queue_due(app: &App, listed: &Season) -> Result<(), Problem> {
    let is_recent = |(_, until_ms): (_, u64)| until_ms + LATENESS_MS_MAX > listed.now_ms;
    if !app.mailer.is_configured() || !listed.renewals.is_some_and(is_recent) {
        return Ok(());
    }

    // The listed season may have an older deadline and time.
    let season = Season::read(app, &listed.id).await?.value;
    let Some((date, until_ms)) = season.renewals else { return Ok(()) };
    let stored = app.fresh_attributes(SeasonRecord::of(&season.id)).await?;
    let remind_days = stored.get(keys::season::REMIND_DAYS)?.unwrap_or(0);
    let notified_ms = stored.get(keys::season::RENEWALS_NOTIFIED)?.unwrap_or(0);
    if notified_ms >= until_ms {
        return Ok(());
    }

    let now_ms = season.now_ms;
    let since_ms = notified_ms.max(now_ms.saturating_sub(LATENESS_MS_MAX));
    let mut has_found_any = false;
    let mut next = Some(0);
    while let Some(after) = next {
        let mut leads;
        (leads, next) = renewals_page(app, &season.id, date, after).await?;
        leads.retain(|lead| buyer_email(lead).is_some());

        for lead in &leads {
            if let Some((news, due_ms)) = latest_due(lead, remind_days, now_ms)
                && due_ms > since_ms
            {
                has_found_any = true;
                Box::pin(queue_once(app, lead, news, due_ms)).await?;
            } else if lead.expires_ms > since_ms {
                Box::pin(announce_lapse_before_move(app, &season, lead)).await?;
            }
        }
    }

    if has_found_any || now_ms >= until_ms {
        let patch = Patch::default().set(keys::season::RENEWALS_NOTIFIED, now_ms);
        app.set_attributes(SeasonRecord::of(&season.id), patch, CLUSTER, request_key()).await?;
    }
    Ok(())
}

/// Tells a subscriber that their deadline has passed before their renewal could leave its cancelled date.
pub(super) async fn announce_lapse_before_move(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
) -> Result<(), Problem> {
    let deadline_ms = lead.expires_ms;
    let is_due = (deadline_ms..deadline_ms + LATENESS_MS_MAX).contains(&season.now_ms);
    let has_lost_its_date = lead.state == BookingState::Released && season.is_cancelled(lead.event);
    let Some(record) = lead.ledger.season.as_deref().filter(|_| is_due && has_lost_its_date) else {
        return Ok(());
    };

    let fate = Box::pin(Fate::of(app, season, lead, record)).await?;
    let was_open = matches!(fate, Fate::Lapsed | Fate::Moved)
        && !Box::pin(subscription::read(app, season, lead)).await?.is_declined;
    if was_open && Box::pin(renewal_moves::successor(app, lead)).await?.is_none() {
        Box::pin(queue_once(app, lead, News::Lapsed { deadline_ms }, deadline_ms)).await?;
    }
    Ok(())
}

async fn queue_once(app: &App, lead: &StoredOrder, news: News, due_ms: u64) -> Result<(), Problem> {
    let stored = app.fresh_attributes(RenewalRecord::of(lead.user)).await?;
    if stored.get(keys::renewal::NOTIFIED)?.unwrap_or(0) >= due_ms {
        return Ok(());
    }

    renewals::queue(app, lead, news).await?;
    let patch = Patch::default().set(keys::renewal::NOTIFIED, due_ms);
    Ok(app.set_attributes(RenewalRecord::of(lead.user), patch, CLUSTER, request_key()).await?)
}
