//! Tells what has become of a renewal.
//!
//! The cancellation of a date releases its leads, just as a refusal does. So a released lead alone does not say whether
//! its subscriber has declined: the other dates and its subscription do.

use api_base::problem::Problem;
use api_base::words::fold;
use rowlock_client::Error;
use rowlock_client::seasons::SeasonDate;
use rowlock_client::types::{Booking, BookingId, BookingState};
use rowlock_facts::attributes::keys::renewal::NOTIFIED;
use rowlock_facts::attributes::names::RenewalRecord;

use super::records::subscription;
use super::{Season, SeasonStatus};
use crate::access::find::optional;
use crate::app::App;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It is open, in payment or paid.
    Current,
    /// Its first date is cancelled, and it still holds the others. It is about to be offered on the next date.
    Waiting,
    /// Its first date is cancelled, and it has handed the others to a new lead, or has begun to.
    Moved,
    /// Its first date is cancelled, and it has no other that could tell whether it was open. No refusal is recorded.
    Unknown,
    /// The subscriber has declined it, or staff have withdrawn it.
    Declined,
    Lapsed,
    /// It was open when a cancellation left fewer than two dates.
    TooFewDates,
}

/// Returns the earliest time at which an unpaid offer may have ended. The time of a release is not stored.
pub(crate) fn earliest_end_ms(lead: &Booking) -> u64 {
    if lead.state == BookingState::Expired { lead.expires_ms } else { lead.created_ms }
}

/// False if two names belong to different people, such as members of a family who share an address.
pub(crate) fn may_be_same_name(one: &str, other: &str) -> bool {
    one.is_empty() || other.is_empty() || fold(one) == fold(other)
}

/// Returns the state of the first part whose date is not cancelled. A part that the cluster has deleted counts as released.
async fn state_of_parts(
    app: &App,
    season: &Season,
    parts: &[BookingId],
) -> Result<Option<BookingState>, Error> {
    for &part in parts {
        let Some(found) = optional(app.inventory.booking(part).await)? else {
            return Ok(Some(BookingState::Released));
        };
        if !season.is_cancelled(found.value.event) {
            return Ok(Some(found.value.state));
        }
    }
    Ok(None)
}

impl Fate {
    pub(crate) async fn of(
        app: &App,
        season: &Season,
        lead: &Booking,
        record: &SeasonDate,
    ) -> Result<Self, Error> {
        let has_lost_its_date = season.is_cancelled(lead.event);
        if lead.state.was_sold() || lead.state.owns_seats() {
            return Ok(Self::Current);
        }
        let was_released = lead.state == BookingState::Released;
        if lead.state == BookingState::Expired || (!was_released && !has_lost_its_date) {
            return Ok(Self::Lapsed);
        }
        if !has_lost_its_date && season.status() != SeasonStatus::Ended {
            return Ok(Self::Declined);
        }

        // The parts are read first, since the subscription is written before the parts are released.
        let parts = match has_lost_its_date {
            true => Box::pin(state_of_parts(app, season, &record.parts)).await?,
            false => Some(BookingState::Released),
        };
        let is_due = lead.expires_ms <= season.now_ms;
        let unmarked = match parts {
            Some(BookingState::Held) if !is_due => return Ok(Self::Waiting),
            Some(BookingState::Held | BookingState::Expired) => return Ok(Self::Lapsed),
            Some(BookingState::Released) => Self::Declined,
            Some(
                BookingState::Paying
                | BookingState::Capturing
                | BookingState::Confirmed
                | BookingState::RefundDue
                | BookingState::Refunded,
            ) => return Ok(Self::Current),
            None if is_due => Self::Lapsed,
            None => Self::Unknown,
        };

        let subscription = subscription::of_renewal(app, season, lead, record.lead).await?;
        if has_lost_its_date && subscription.next_date.is_some_and(|date| date != lead.event) {
            return Ok(Self::Moved);
        }

        let notified_ms =
            app.fresh_attributes(RenewalRecord::of(lead.user)).await?.get(NOTIFIED)?;
        Ok(if notified_ms.is_some_and(|due_ms| due_ms >= lead.expires_ms) {
            // A released renewal gets this news only if it was open until its season ended, or until its deadline.
            if season.status() == SeasonStatus::Ended { Self::TooFewDates } else { Self::Lapsed }
        } else if subscription.is_declined {
            Self::Declined
        } else {
            unmarked
        })
    }

    /// Returns what the subscriber is told. Returns `None` unless the booking is a renewal of a season that exists.
    pub async fn for_subscriber(
        app: &App,
        lead: &Booking,
        record: Option<&SeasonDate>,
    ) -> Result<Option<Self>, Problem> {
        let Some(record) = record.filter(|it| it.renewal) else { return Ok(None) };
        let Some(season) = Season::read_if_exists(app, &record.season).await? else {
            return Ok(None);
        };

        let fate = Box::pin(Self::of(app, &season, lead, record)).await?;
        let gets_no_link = season.status() == SeasonStatus::Ended
            && lead.expires_ms > season.now_ms
            && fate.expects_new_link();
        Ok(Some(if gets_no_link { Self::TooFewDates } else { fate }))
    }

    /// True if it was, or may have been, open when its first date was cancelled.
    pub const fn expects_new_link(self) -> bool {
        matches!(self, Self::Waiting | Self::Moved | Self::Unknown)
    }
}
