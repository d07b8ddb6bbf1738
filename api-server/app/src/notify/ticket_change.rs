//! Changes to sold tickets that their holder may not have made, and the texts about them.

use api_base::i18n::t;
use api_domain::owner::Owner;
use api_domain::ticket::last_holder;
use rowlock_client::exchange;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, BookingId, BookingState, Change, ChangeKind, UserId};
use rowlock_proto::shard::hash64;
use serde::{Deserialize, Serialize};

/// Names of the commands that change a buyer.
const SET_BUYER: [&str; 3] = [
    "set-buyer",
    rowlock_client::buyers::CORRECT_COMMAND,
    rowlock_client::purchases::FOLLOW_COMMAND,
];
/// Names of the commands with which organisers refund places. Buyers can't return a ticket that they have passed on.
const REFUNDS: [&str; 2] = ["refund-places", "refund-booking"];

#[derive(Deserialize, Serialize)]
#[serde(remote = "UserId")]
pub(super) struct StoredUser(u128);

/// A change to the tickets of a sold booking. The queue of emails stores its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub enum TicketChange {
    /// Places were exchanged, with the command at log index `index`.
    Exchanged {
        index: u64,
        /// The number and the amount of the refund, if the new places cost less.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        refund: Option<(u32, u64)>,
    },
    /// The same, for the `holder` of a transferred ticket.
    ExchangedForHolder {
        index: u64,
        #[serde(with = "StoredUser")]
        holder: UserId,
    },
    /// The tickets of `holder` got new codes.
    Renewed {
        #[serde(with = "StoredUser")]
        holder: UserId,
        /// The version that a transfer gave to one of them; 0 if the request sends the email itself.
        version: u32,
        /// Hash of the request's key. Each request has its link, and so its email.
        request: u64,
    },
    /// A change of the plan, at `revision`, has renamed seats of `holder`.
    Renamed {
        revision: u64,
        #[serde(with = "StoredUser")]
        holder: UserId,
    },
    /// The user `by` passed a ticket on.
    PassedOn {
        place: u32,
        version: u32,
        #[serde(with = "StoredUser")]
        by: UserId,
    },
    Voided {
        place: u32,
    },
    /// The organiser refunded a place, whose ticket may have been transferred. The buyer gets the refund's email.
    Refunded {
        place: u32,
    },
}

impl TicketChange {
    pub(super) fn of(change: &Change) -> Option<(BookingId, Self)> {
        let (index, is_exchange) = (change.index, change.command == exchange::COMMAND);
        Some(match change.kind {
            ChangeKind::SeatsSold { booking, .. }
            | ChangeKind::PlacesChanged { booking, state: BookingState::Confirmed, .. }
                if is_exchange =>
            {
                (booking, Self::Exchanged { index, refund: None })
            }
            ChangeKind::TicketTransferred { booking, place, to: holder, version } => {
                let changed = match change.principal {
                    _ if is_exchange => Self::ExchangedForHolder { index, holder },
                    // The request that changes an address writes to the old one and the new one.
                    _ if SET_BUYER.contains(&&*change.command) => return None,
                    Some(by) if by == holder => {
                        let request = change.key.map_or(0, |key| hash64(&key.to_bytes()));
                        Self::Renewed { holder, version, request }
                    }
                    by => Self::PassedOn { place, version, by: by? },
                };
                (booking, changed)
            }
            ChangeKind::TicketVoided { booking, place, .. } => (booking, Self::Voided { place }),
            _ => return None,
        })
    }

    /// Returns a change for each place that an organiser refunded.
    pub(super) fn of_refund(change: &Change) -> Vec<(BookingId, Self)> {
        match &change.kind {
            ChangeKind::PlacesRefunded { booking, places, .. }
                if REFUNDS.contains(&change.command.as_str()) =>
            {
                places.iter().map(|&place| (*booking, Self::Refunded { place })).collect()
            }
            _ => Vec::new(),
        }
    }

    /// True if the change is a transfer that gives a ticket to nobody new.
    pub(super) fn is_renewal(change: &Change) -> bool {
        matches!(change.kind, ChangeKind::TicketTransferred { to, .. }
            if SET_BUYER.contains(&&*change.command) || change.principal == Some(to))
    }

    /// Returns the user to notify. The booking's user stands for its buyer.
    pub(super) fn recipient(self, booking: &Booking) -> UserId {
        match self {
            Self::Exchanged { .. } | Self::PassedOn { .. } => booking.user,
            Self::ExchangedForHolder { holder, .. }
            | Self::Renewed { holder, .. }
            | Self::Renamed { holder, .. } => holder,
            Self::Voided { place } | Self::Refunded { place } => last_holder(booking, place),
        }
    }

    /// True if the recipient sent the ticket on, or hears of the change otherwise. The user of a desk sale is not its buyer.
    pub(super) fn needs_no_notice(self, booking: &Booking, owner: Owner) -> bool {
        match self {
            Self::PassedOn { by, .. } => !owner.is_organiser() || by != booking.user,
            Self::Refunded { .. } => self.recipient(booking) == booking.user,
            Self::Exchanged { .. }
            | Self::ExchangedForHolder { .. }
            | Self::Renewed { .. }
            | Self::Renamed { .. }
            | Self::Voided { .. } => false,
        }
    }

    /// Returns [`Self::place`], and those that were refunded with it, if the stored refund names them.
    pub(super) fn places(self, ledger: &Ledger) -> Vec<u32> {
        if let Self::Refunded { place } = self
            && let Some(refund) = ledger.refund_details.iter().find(|it| it.places.contains(&place))
        {
            return refund.places.clone();
        }
        Vec::from_iter(self.place())
    }

    /// Returns the one place that the change is about; `None` if the email lists all of the recipient's places.
    pub(super) const fn place(self) -> Option<u32> {
        match self {
            Self::PassedOn { place, .. } | Self::Voided { place } | Self::Refunded { place } => {
                Some(place)
            }
            Self::Exchanged { .. }
            | Self::ExchangedForHolder { .. }
            | Self::Renewed { .. }
            | Self::Renamed { .. } => None,
        }
    }

    pub(super) fn dedup_key(self, order: &Booking) -> String {
        let booking = order.id;
        match self {
            Self::Exchanged { index, .. } | Self::ExchangedForHolder { index, .. } => {
                format!("exchange-{booking}-{index}")
            }
            Self::Renewed { request, .. } => {
                // All changes of one request share an email, unless a code has been replaced since it was written.
                let tickets = order.extras.tickets.iter();
                let version_sum: u64 = tickets.map(|ticket| u64::from(ticket.version)).sum();
                format!("codes-{booking}-{request:x}-{version_sum}")
            }
            Self::PassedOn { place, version, .. } => format!("passed-{booking}-{place}-{version}"),
            Self::Renamed { revision, .. } => format!("renamed-{booking}-{revision}"),
            Self::Voided { place } => format!("void-{booking}-{place}"),
            Self::Refunded { place } => format!("taken-back-{booking}-{place}"),
        }
    }

    /// Returns the email's heading and its first paragraph.
    pub(super) fn words(self) -> (&'static str, String) {
        let (heading, intro) = match self {
            Self::Exchanged { .. } | Self::ExchangedForHolder { .. } => (
                t!("Your seats have changed"),
                t!("Here are your new tickets. Those for your old seats no longer work."),
            ),
            Self::Renewed { .. } => (
                t!("New ticket codes"),
                t!("Your unused tickets have new codes. The old codes no longer work."),
            ),
            Self::Renamed { .. } => (
                t!("Your seats have new names"),
                t!(
                    "The organiser has renamed your seats. Here are your tickets with the new names. Their codes are the same."
                ),
            ),
            Self::PassedOn { .. } => (
                t!("A ticket was sent on"),
                t!(
                    "This ticket was sent to somebody else, and your code for it no longer works. If that is a mistake, contact the organiser."
                ),
            ),
            Self::Voided { .. } => (
                t!("A ticket is no longer valid"),
                t!(
                    "The organiser has cancelled this ticket. If that is a mistake, please contact them."
                ),
            ),
            Self::Refunded { .. } => (
                t!("A ticket is no longer valid"),
                t!(
                    "A ticket that was sent to you has been refunded to its buyer. It no longer works."
                ),
            ),
        };
        (heading, intro.to_owned())
    }
}
