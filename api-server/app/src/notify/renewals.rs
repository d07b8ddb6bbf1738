//! Emails about a renewal that follow its offer: reminders, changes and its end.
//!
//! An operation, the upkeep of renewals or a cancellation in the feed queues them, and they are written when they are sent.
//! Their JSON is stored: names may be added, but never changed.

use api_base::email::Email;
use api_base::problem::Problem;
use api_domain::owner::{StoredOrder, buyer_email};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Error;
use rowlock_client::seasons::SeasonHoldFilter;
use rowlock_client::types::{BookingId, BookingState, Event, EventId, EventState};
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_proto::shard::hash64;

use super::notice::{Queued, Written, attributes_of, read_order, read_printer, write_offer};
use super::templates::{deleted_season_email, lapse_email, too_few_dates_email, withdrawal_email};
pub(crate) use super::trigger::News;
use super::{Notifier, Transport, none_if_missing, unavailable};
use crate::access::sold_by;
use crate::app::App;
use crate::auth::emails;
use crate::brand::language::order_language;
use crate::delivery::email_budget::seller_of;
use crate::delivery::email_queue::{Job, Priority};
use crate::operations;
use crate::seasons::holds::{Unpaid, is_open_renewal, places, unpaid_page};
use crate::seasons::records::{offer_email, subscription};
use crate::seasons::renewal_terms::own_concession;
use crate::seasons::{Season, concessions};
use crate::tickets::printed::Printer;

/// Renewals that one attempt of a mailing reads. Other entries of the queue wait meanwhile.
const PAGE_BOOKINGS: u32 = 32;

/// True for the lead of a renewal of this season, in any state.
pub(crate) fn is_lead_in(order: &StoredOrder, season: &str) -> bool {
    let record = order.ledger.season.as_deref();
    record.is_some_and(|date| date.season == season && date.renewal && date.lead.is_none())
}

/// Queues an email to the subscriber, if they have an address.
pub(crate) async fn queue(app: &App, lead: &StoredOrder, news: News) -> Result<(), Problem> {
    if !app.mailer.is_configured() || buyer_email(lead).is_none() {
        return Ok(());
    }

    // A change replaces an earlier one that still waits, since the email shows the offer as it is then.
    let key = match news {
        News::Changed { .. } => format!("offer-changed-{}", lead.id),
        _ => news.dedup_key(lead.id),
    };
    let json = Queued::Renewal { booking: lead.id, news, is_admitted: false }.json();
    let job = Job::notice(&key, Priority::Bulk, lead.event, json);
    app.email_queue.enqueue(&app.inventory, job).await
}

/// Queues a mailing to all open renewals of a season.
pub(crate) async fn queue_for_all(app: &App, season: &Season, news: News) -> Result<(), Problem> {
    let Some((event, _)) = season.renewals.filter(|_| app.mailer.is_configured()) else {
        return Ok(());
    };
    queue_mailing(app, (event, &season.id), news).await
}

async fn queue_mailing(
    app: &App,
    (event, season): (EventId, &str),
    news: News,
) -> Result<(), Problem> {
    let json = Queued::Renewals { event, season: season.to_owned(), news, after: 0 }.json();
    let job = Job::notice(&news.dedup_key(season), Priority::Bulk, event, json);
    app.email_queue.enqueue(&app.inventory, job).await
}

async fn queue_for_lost_date(app: &App, date: (EventId, &str), news: News) -> Result<(), Problem> {
    if operations::is_available(app, date.0.slot()).await? {
        return queue_mailing(app, date, news).await;
    }

    // Before version 5, the queue may go to a server that would find nobody for this mailing. It can write the emails.
    let mut next = Some(0);
    while let Some(after) = next {
        next = Box::pin(queue_page(app, date, news, after)).await?;
    }
    Ok(())
}

impl Notifier {
    /// Queues a mailing to the open renewals that have lost a cancelled event. The mailing reads their other dates
    /// later, or the emails to the event's buyers would wait for those shards too.
    pub(super) async fn notify_lost_date(&self, event: EventId) -> Result<(), Error> {
        let news = News::Changed { nonce: hash64(&event.0.to_be_bytes()), has_lost_date: true };
        let name = news.dedup_key(event);
        if !matches!(self.transport, Transport::Email) || self.was_sent(&name) {
            return Ok(());
        }

        let seasons = match self.app.fresh_attributes(event).await {
            Err(Error::Refused(_)) => Vec::new(),
            stored => stored?.ids(SEASONS)?,
        };
        for season in &seasons {
            let queued = Box::pin(queue_for_lost_date(&self.app, (event, season), news)).await;
            queued.map_err(|problem| unavailable(problem.code().as_str()))?;
        }
        self.lock_sent_keys().insert(name);
        Ok(())
    }
}

impl App {
    /// Tells a subscriber that staff have ended their renewal, or its whole season, unless they never got the offer. It is
    /// a method because `seasons` can't import this module.
    pub(crate) fn announce_withdrawal(
        &self,
        lead: BookingId,
        with_season: bool,
    ) -> BoxFuture<'_, Result<(), Problem>> {
        let announcing = async move {
            let lead = self.inventory.order(lead).await?.value;
            let can_write = self.mailer.is_configured() && buyer_email(&lead).is_some();
            if !can_write || !offer_email::withdraw(self, &lead).await? {
                return Ok(());
            }

            let news = News::Withdrawn { with_season };
            if operations::is_available(self, lead.id.slot()).await? {
                return queue(self, &lead, news).await;
            }

            // Before version 5, a server that can't read this news may take over the queue.
            let (id, date) = (lead.id, lead.event);
            emails::deliver(self, move |app| send_at_once(app, id, date, news)).await
        };
        announcing.boxed()
    }
}

async fn send_at_once(app: App, lead: BookingId, date: EventId, news: News) -> Result<(), Problem> {
    // The queue charges the budget for a complete email.
    let mut is_admitted = true;
    let written = Box::pin(write(&app, (lead, news), &mut is_admitted)).await?;
    let Written::Email(email) = written else { return Ok(()) };

    let seller = seller_of(&*app.cached_event(date).await?);
    app.email_queue.submit_for(&app.inventory, Some(seller), *email).await
}

/// Returns a page of the renewals that had a cancelled date as one of their further dates, and the start of the next page.
async fn leads_that_held(
    app: &App,
    (date, season): (EventId, &str),
    after: u32,
) -> Result<(Vec<StoredOrder>, Option<u32>), Error> {
    let filter = SeasonHoldFilter { season: season.to_owned(), ..SeasonHoldFilter::default() };
    let (parts, next) =
        app.inventory.season_holds(date, &filter, after, PAGE_BOOKINGS).await?.value;

    let mut leads = Vec::new();
    for found in &parts {
        let part = &found.order;
        let record = part.ledger.season.as_deref().filter(|record| record.renewal);
        if let Some(lead) = record.and_then(|record| record.lead)
            && !part.state.was_sold()
        {
            leads.extend(none_if_missing(app.inventory.order(lead).await)?);
        }
    }
    Ok((leads, next))
}

/// Queues the emails of one page of a mailing. Returns the start of the next page.
pub(super) async fn queue_page(
    app: &App,
    (event, season): (EventId, &str),
    news: News,
    after: u32,
) -> Result<Option<u32>, Problem> {
    let (mut leads, next) = if matches!(news, News::Changed { has_lost_date: true, .. }) {
        Box::pin(leads_that_held(app, (event, season), after)).await?
    } else {
        unpaid_page(app, (season, event), Unpaid::Leads, (after, PAGE_BOOKINGS)).await?
    };
    leads.retain(is_open_renewal);

    for lead in &leads {
        queue(app, lead, news).await?;
    }
    Ok(next)
}

/// True if the renewal has a place whose price has changed: see [`News::Repriced`].
async fn pays_price_of(
    app: &App,
    (lead, event): (&StoredOrder, &Event),
    categories: u64,
    of_concessions: &[u64],
) -> Result<bool, Error> {
    let Some(record) = lead.ledger.season.as_deref() else { return Ok(false) };
    let Some(season) = Box::pin(Season::cached(app, &record.season)).await? else {
        return Ok(false);
    };
    let layout = app.layout_of(event).await?;
    let own_prices = subscription::read(app, &season, lead).await?.own_prices;
    let of_full_price = if own_prices.is_some() { 0 } else { categories };

    let changed_for = |name: &str| {
        if own_prices.as_ref().is_some_and(|own| own_concession(own, name).is_some()) {
            return 0;
        }
        let position = season.concessions.iter().position(|it| it.name == name);
        position.map_or(of_full_price, |at| of_concessions.get(at).copied().unwrap_or(0))
    };
    Ok(places(record).zip(concessions::of_order(&season, lead)).any(|(place, name)| {
        let bit = layout.category_of(place).map_or(0, News::category_bit);
        changed_for(&name) & bit != 0
    }))
}

async fn still_applies(
    app: &App,
    (lead, event): (&StoredOrder, &Event),
    news: News,
) -> Result<bool, Error> {
    Ok(match news {
        // An offer that has yet to be written will lack the date anyway.
        News::Changed { has_lost_date: true, .. } => {
            is_open_renewal(lead) && offer_email::was_sent(app, lead).await?
        }
        News::Reminder { .. } | News::Changed { .. } => is_open_renewal(lead),
        News::Repriced { categories, concessions, .. } => {
            is_open_renewal(lead)
                && pays_price_of(app, (lead, event), categories, &concessions).await?
        }
        News::Lapsed { deadline_ms } => {
            // A cancellation releases the leads of open renewals.
            let was_unanswered = matches!(lead.state, BookingState::Held | BookingState::Expired)
                || (lead.state == BookingState::Released && event.state == EventState::Cancelled);
            lead.expires_ms == deadline_ms && was_unanswered
        }
        News::TooFewDates | News::Withdrawn { .. } => !lead.state.was_sold(),
    })
}

type Template = fn(&App, String, (&StoredOrder, &Printer)) -> Email;

/// Returns `None` if the renewal goes on, so that the email is its offer.
fn template_of_end(news: News) -> Option<Template> {
    match news {
        News::Reminder { .. } | News::Changed { .. } | News::Repriced { .. } => None,
        News::Lapsed { .. } => Some(lapse_email),
        News::TooFewDates => Some(too_few_dates_email),
        News::Withdrawn { with_season: false } => Some(withdrawal_email),
        News::Withdrawn { with_season: true } => Some(deleted_season_email),
    }
}

/// Charges the seller's budget unless `is_admitted`, and writes the email if it still applies.
pub(super) async fn write(
    app: &App,
    (booking, news): (BookingId, News),
    is_admitted: &mut bool,
) -> Result<Written, Error> {
    let Some((lead, event)) = read_order(app, booking).await? else { return Ok(Written::Nothing) };
    let Some(to) = buyer_email(&lead).map(str::to_owned) else { return Ok(Written::Nothing) };
    if !still_applies(app, (&lead, &event), news).await? || !sold_by::notifies(app, &lead).await? {
        return Ok(Written::Nothing);
    }

    let name = news.dedup_key(booking);
    *is_admitted =
        *is_admitted || app.email_budget.admit(&app.inventory, seller_of(&event), &name).await;
    if !*is_admitted {
        return Ok(Written::OverBudget);
    }

    let email = if let Some(write) = template_of_end(news) {
        let printer = read_printer(app, &lead, event.clone()).await?;
        let language = order_language(app, &event, &lead, attributes_of(&lead)).await;
        Some(language.sync_scope(|| write(app, to, (&lead, &printer))))
    } else {
        Box::pin(write_offer(app, (&lead, &event), to, Some(news))).await?
    };
    let dedup_key = Some(name);
    Ok(email.map_or(Written::Nothing, |it| Written::Email(Box::new(Email { dedup_key, ..it }))))
}
