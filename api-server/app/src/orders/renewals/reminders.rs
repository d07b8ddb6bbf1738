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
use serde::Deserialize;
use utoipa::ToSchema;

use super::next_date;
use crate::access::booking_pages::read_orders;
use crate::access::find;
use crate::app::{App, Call};
use crate::auth::emails::require_mailer;
use crate::notify::renewals::{self, News, is_lead_in};
use crate::seasons::Season;
use crate::seasons::holds::is_open_renewal;
use crate::seasons::subscribers::PAGE_BOOKINGS;

const MESSAGE_CHARS_MAX: usize = 2_000;
const REMIND_DAYS_MAX: u32 = 89;
const LATENESS_MS_MAX: u64 = 2 * DAY_MS;

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewReminders {
    /// The renewal whose subscriber is reminded. Without it, all open renewals of the season are.
    booking_id: Option<String>,
}

/// Checks what an offer says about its emails, and returns the change to the season.
pub(super) fn settings(
    message: Option<&str>,
    remind_days: Option<u32>,
) -> Result<Patch<SeasonRecord>, Problem> {
    let mut patch = Patch::default();
    if let Some(message) = message {
        let message = message.trim().replace("\r\n", "\n");
        let is_forbidden = |character: char| character.is_control() && character != '\n';
        if message.chars().count() > MESSAGE_CHARS_MAX || message.chars().any(is_forbidden) {
            let fault = format!("must be plain text of at most {MESSAGE_CHARS_MAX} characters");
            return Err(Problem::field("message", fault));
        }
        patch = patch.set(keys::season::RENEWAL_MESSAGE, message);
    }

    if let Some(days) = remind_days {
        if days > REMIND_DAYS_MAX {
            let fault = format!("must be at most {REMIND_DAYS_MAX}");
            return Err(Problem::field("remindDaysBefore", fault));
        }
        patch = patch.set_or_remove(keys::season::REMIND_DAYS, (days > 0).then_some(days));
    }
    Ok(patch)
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
        (leads, next) = read_orders(app, date, after, PAGE_BOOKINGS).await?;
        leads.retain(|lead| is_lead_in(lead, &season.id) && buyer_email(lead).is_some());

        for lead in &leads {
            if let Some((news, due_ms)) = latest_due(lead, remind_days, now_ms)
                && due_ms > since_ms
            {
                has_found_any = true;
                Box::pin(queue_once(app, lead, news, due_ms)).await?;
            }
        }
    }

    if has_found_any || now_ms >= until_ms {
        let patch = Patch::default().set(keys::season::RENEWALS_NOTIFIED, now_ms);
        app.set_attributes(SeasonRecord::of(&season.id), patch, CLUSTER, request_key()).await?;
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

/// Tells subscribers of new prices, after a change of the season.
pub async fn announce_prices(call: &Call, old: &Season, new: &Season) -> Result<(), Problem> {
    let categories = changed_categories(&old.prices, &new.prices);
    let concessions: [u64; 8] = std::array::from_fn(|at| {
        let Some(after) = new.concessions.get(at) else { return 0 };
        let before = old.concession(&after.name);
        before.map_or(0, |before| changed_categories(&before.prices, &after.prices))
    });
    if (categories == 0 && concessions == [0; 8]) || new.renewal_deadline_ms().is_none() {
        return Ok(());
    }

    let nonce = hash64(&call.request.key().to_bytes());
    let news = News::Repriced { nonce, categories, concessions };
    renewals::queue_for_all(&call.app, new, news).await.map_err(Problem::after_side_effect)
}

fn changed_categories(old: &[u64], new: &[u64]) -> u64 {
    let mut categories = 0;
    for (category, (before, after)) in (0..).zip(old.iter().zip(new)) {
        if before != after {
            categories |= News::category_bit(category);
        }
    }
    categories
}
