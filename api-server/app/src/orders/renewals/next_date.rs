//! Offers open renewals again on the season's next date, once the date of their leads is cancelled.
//!
//! The cancellation releases the leads, so only its held parts tell an open renewal from a declined one. The new lead
//! has the old one's user, and so its prices and substitutes. The feed sends the new link, as for any offer.
//!
//! The code handles these failures:
//! - The server crashes after it has released the parts: the renewal's attributes already name the new date.
//! - Two servers do the same, or one does it again: the new lead's key follows from its user.
//! - A seat is taken meanwhile, or an open lead named no parts: the season stays interrupted, and so sells nothing.
//! - The new date is cancelled too before all have moved: the leads of both dates move, each renewal's latest one.
//! - The buyer was erased: the parts are released, and no offer follows.

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::seasons::{SeasonDate, SeasonHold};
use rowlock_client::types::{Event, EventId, EventState, RequestKey, UserId};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::{renewal, season as key};
use rowlock_facts::attributes::names::{RenewalRecord, SeasonRecord};

use super::{CONCURRENT_RENEWALS_MAX, is_incomplete, list_under_address};
use crate::access::booking_pages::read_orders;
use crate::access::find::optional;
use crate::app::App;
use crate::caches::renewal_scans::BookingCursor;
use crate::notify::renewals::is_lead_in;
use crate::request::Request;
use crate::seasons::renewal_fate::Fate;
use crate::seasons::renewal_terms::RenewalTerms;
use crate::seasons::subscribers::PAGE_BOOKINGS;
use crate::seasons::{Season, SeasonStatus, holds};

/// Returns the key of the lead that replaces a cancelled one. It is stored, so it must not change.
pub(super) fn lead_key(season: &Season, guest: UserId) -> RequestKey {
    Request::of_season(&season.id, format!("next date of {guest}")).key()
}

/// Returns the dates that may have the lead of an open renewal: from the recorded one to the first that remains.
pub(super) fn dates_with_leads(season: &Season) -> Vec<&Event> {
    let recorded = season.renewals.map(|(date, _)| date);
    let mut dates = Vec::new();
    for date in season.dates.iter().skip_while(|date| Some(date.id) != recorded) {
        dates.push(&**date);
        if season.includes(date) {
            break;
        }
    }
    dates
}

/// Returns those of [`dates_with_leads`] that are cancelled, the latest first.
fn cancelled_dates(season: &Season) -> Vec<EventId> {
    let dates = dates_with_leads(season).into_iter().rev();
    dates.filter(|date| date.state == EventState::Cancelled).map(|date| date.id).collect()
}

/// True while the season's renewals have yet to leave a cancelled date.
pub(super) fn is_due(season: &Season) -> bool {
    season.status() == SeasonStatus::Interrupted
}

/// Returns the date that the season is to record with a deadline. A cancelled one stays, since only it starts the move.
pub(super) fn date_to_record(season: &Season) -> EventId {
    season.renewals.filter(|_| is_due(season)).map_or_else(|| season.next().id, |(date, _)| date)
}

pub(super) async fn is_waiting(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
) -> Result<bool, Problem> {
    let Some(record) = lead.ledger.season.as_deref() else { return Ok(false) };
    let fate = Box::pin(Fate::of(app, season, lead, record)).await?;

    // The cancellation has yet to end a lead that owns its seats.
    Ok(fate == Fate::Waiting || (lead.state.owns_seats() && !lead.state.was_sold()))
}

/// True if an open renewal of a cancelled date still holds its other dates.
pub(super) async fn is_any_waiting(app: &App, season: &Season) -> Result<bool, Problem> {
    // Each batch of a list asks, and has moved more renewals. So the search begins where the last one succeeded.
    let dates = cancelled_dates(season);
    let latest = app.renewal_scans.waiting_page(&season.id).filter(|it| dates.contains(&it.date));
    let mut starts = Vec::from_iter(latest);
    starts.extend(dates.into_iter().map(|date| BookingCursor { date, after: 0 }));

    for start in starts {
        if let Some(page) = Box::pin(find_waiting(app, season, start)).await? {
            app.renewal_scans.set_waiting_page(&season.id, page);
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the first page from `start` on that has a renewal which waits for its move.
async fn find_waiting(
    app: &App,
    season: &Season,
    start: BookingCursor,
) -> Result<Option<BookingCursor>, Problem> {
    let mut next = Some(start.after);
    while let Some(after) = next {
        let mut leads;
        (leads, next) = read_orders(app, start.date, after, PAGE_BOOKINGS).await?;
        leads.retain(|lead| is_lead_in(lead, &season.id));

        let reads = Vec::from_iter(leads.iter().map(|lead| is_waiting(app, season, lead)));
        let answers: Vec<bool> =
            stream::iter(reads).buffered(CONCURRENT_RENEWALS_MAX).try_collect().await?;
        if answers.contains(&true) {
            return Ok(Some(BookingCursor { date: start.date, after }));
        }
    }
    Ok(None)
}

/// Offers the renewals of the cancelled dates again. The season sells again once none is left.
pub(super) async fn offer_all(app: &App, season: &Season) -> Result<(), Problem> {
    let mut left = 0_usize;
    for date in cancelled_dates(season) {
        let mut next = Some(0);
        while let Some(after) = next {
            let leads;
            (leads, next) = read_orders(app, date, after, PAGE_BOOKINGS).await?;

            let work =
                Vec::from_iter(leads.iter().map(|lead| Box::pin(offer_one(app, season, lead))));
            let outcomes: Vec<_> =
                stream::iter(work).buffered(CONCURRENT_RENEWALS_MAX).collect().await;
            left += outcomes.iter().filter(|outcome| !matches!(outcome, Ok(true))).count();
        }
    }

    if left > 0 {
        let season = season.id.as_str();
        tracing::warn!(season, left, "some renewals of a cancelled date were not offered again");
        return Ok(());
    }
    let patch = Patch::default().set(key::RENEWAL_DATE, season.next().id);
    Ok(app.set_attributes(SeasonRecord::of(&season.id), patch, CLUSTER, request_key()).await?)
}

/// Returns true if nothing is left to do for this booking.
pub(super) async fn offer_one(
    app: &App,
    season: &Season,
    old: &StoredOrder,
) -> Result<bool, Problem> {
    let Some(record) = old.ledger.season.as_deref() else { return Ok(true) };
    let is_lead = record.season == season.id && record.renewal && record.lead.is_none();
    let is_over = old.state.was_sold() || old.expires_ms <= season.now_ms;
    if !is_lead || is_over || holds::was_taken_back(old) {
        return Ok(true);
    }
    // The cancellation has yet to end this lead.
    if old.state.owns_seats() {
        return Ok(false);
    }

    match Box::pin(Fate::of(app, season, old, record)).await? {
        Fate::Waiting | Fate::Moved => {}
        Fate::Unknown => return Ok(false),
        Fate::Current | Fate::Declined | Fate::Lapsed | Fate::TooFewDates => return Ok(true),
    }

    // If it has moved to a date that is gone too, its lead there has the terms.
    let (date, moved_key) = (season.next().id, lead_key(season, old.user));
    let later = season.dates.iter().map(|it| it.id).skip_while(|&id| id != old.event).skip(1);
    let between = Vec::from_iter(later.take_while(|&id| id != date));
    for gone in between {
        if app.inventory.has_hold(gone, old.user, moved_key).await?.value {
            return Ok(true);
        }
    }

    if !app.inventory.has_hold(date, old.user, moved_key).await?.value {
        let patch = Patch::default().set(renewal::NEXT_DATE, date);
        app.set_attributes(RenewalRecord::of(old.user), patch, CLUSTER, request_key()).await?;

        let releases = Vec::from_iter(
            record.parts.iter().map(|&part| app.inventory.release(part, CLUSTER, request_key())),
        );
        for released in join_all(releases).await {
            optional(released)?;
        }
    }
    if old.extras.buyer.is_none() {
        return Ok(true);
    }

    let lead = Box::pin(hold_lead(app, season, old)).await?;
    Box::pin(list_under_address(app, &lead)).await?;
    if is_incomplete(&lead) {
        Box::pin(holds::complete(app, season, &lead)).await?;
    }
    Ok(true)
}

async fn hold_lead(app: &App, season: &Season, old: &StoredOrder) -> Result<StoredOrder, Problem> {
    let terms = Box::pin(RenewalTerms::read(app, season, old)).await?;
    let terms = terms.ok_or_else(Problem::internal)?;
    let (priced, date) = (terms.priced_season(), season.next());

    let mut record = SeasonDate::default();
    (record.season, record.renewal) = (season.id.clone(), true);
    (record.seats, record.standing) = (terms.seats_on(date.id), terms.standing.clone());
    let mut hold = SeasonHold::new(old.user, season.name.clone(), priced.shares(date), record);
    (hold.until_ms, hold.buyer) = (terms.until_ms, old.extras.buyer.as_deref().cloned());

    let (hold, key) = ((hold, &terms.types[..]), lead_key(season, old.user));
    Ok(Box::pin(holds::hold_date(app, (&priced, date), hold, CLUSTER.into(), key)).await?.value)
}
