//! The result of working on a queued email, and the time of its next attempt.

use api_base::email::Fault;
use rowlock_client::budgets::DAY_MS;

use super::sender::Unsent;

/// The pause before a retry is a quarter of the email's age, within these limits.
pub(super) const PAUSE_MS_MIN: u64 = 1_000;
const OUTAGE_PAUSE_MS_MAX: u64 = 25_000;
const DEFERRED_PAUSE_MS_MAX: u64 = 10 * 60_000;
/// RFC 5321 recommends four to five days.
pub(super) const DEFERRED_MS_MAX: u64 = 5 * DAY_MS;
/// An email that is over its budget is tried at midnight, and a few times before, in case the limit was raised.
const DELAYED_PAUSE_MS_MIN: u64 = 60_000;
/// The pause after each unconfirmed copy. There are few repeats, since every copy may have arrived. The last one is
/// late, in case none has and the mail server is being repaired.
const UNCONFIRMED_PAUSES_MS: [u64; 4] = [1_000, 30_000, 2 * 60_000, 2 * 60 * 60_000];

/// The result of working on an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The email was accepted or rejected, or no longer applies.
    Done,
    /// It is due again at once: only a part of its work is done, or no attempt was made.
    Continued,
    Deferred,
    Outage,
    /// The mail server got the whole email and did not confirm it, and had done so `earlier` times before.
    Unconfirmed {
        earlier: u8,
    },
    OverBudget,
    /// This server lacks its key, or is too old to understand it.
    Unreadable,
}

impl Outcome {
    /// `copies` is the number of earlier attempts that were unconfirmed.
    pub(super) fn of(attempt: &Result<(), Unsent>, copies: u8) -> Self {
        let Err(unsent) = attempt else { return Self::Done };
        match unsent.failure.fault {
            Fault::Rejected => Self::Done,
            Fault::Deferred => Self::Deferred,
            Fault::Unconfirmed => Self::Unconfirmed { earlier: copies },
            Fault::Unclear | Fault::ConnectionRefused | Fault::Unavailable => Self::Outage,
        }
    }

    /// Returns the new number of unconfirmed copies, if the attempt has added one.
    pub(super) const fn copies(self) -> Option<u8> {
        let Self::Unconfirmed { earlier } = self else { return None };
        Some(earlier.saturating_add(1))
    }

    /// Returns the time of the next attempt; `None` if there is to be none.
    pub fn next_ms(self, queued_ms: u64, now_ms: u64) -> Option<u64> {
        let age_ms = now_ms.saturating_sub(queued_ms);
        let pause_ms = match self {
            Self::Continued => 0,
            Self::Outage => (age_ms / 4).clamp(PAUSE_MS_MIN, OUTAGE_PAUSE_MS_MAX),
            Self::Unconfirmed { earlier } => *UNCONFIRMED_PAUSES_MS.get(usize::from(earlier))?,
            Self::Deferred | Self::Unreadable if age_ms < DEFERRED_MS_MAX => {
                (age_ms / 4).clamp(PAUSE_MS_MIN, DEFERRED_PAUSE_MS_MAX)
            }
            // The second allows for the difference to the cluster's clock.
            Self::OverBudget => {
                age_ms.max(DELAYED_PAUSE_MS_MIN).min(DAY_MS - now_ms % DAY_MS + 1_000)
            }
            Self::Done | Self::Deferred | Self::Unreadable => return None,
        };
        Some(now_ms + pause_ms)
    }
}
