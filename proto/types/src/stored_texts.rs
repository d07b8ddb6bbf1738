//! Facts that format 2 has no field for, and stores inside texts: in a user's email address, a refund's reason, or the
//! reference of a payment.
//!
//! These texts are written and decoded here and nowhere else. They are in logs, backups and request keys, and released
//! programs parse them, so they never change.

use rowlock_proto::{BookingReference, TicketId, UserId};

use crate::access::UserKind;

const GUEST: &str = "guest ";
const FRIEND: &str = "friend ";

/// Decodes the `email` of a user without a stored kind.
pub fn user_kind(email: &str) -> UserKind {
    let friend = || {
        let mut parts = email.strip_prefix(FRIEND)?.splitn(4, ' ').skip(2);
        Some(UserKind::Friend {
            sender: parts.next()?.parse().ok()?,
            address: parts.next()?.to_owned(),
        })
    };
    if email.starts_with(GUEST) { UserKind::Guest } else { friend().unwrap_or(UserKind::Account) }
}

/// The cluster allows names of 255 bytes, of which a friend's other parts take up to 80.
pub const FRIEND_ADDRESS_BYTES_MAX: usize = 175;

/// Returns the `email` of a [`UserKind::Friend`] before version 3. The ticket and its version make it unique.
pub fn friend_name(ticket: TicketId, version: u32, sender: UserId, address: &str) -> String {
    format!("{FRIEND}{ticket} {version} {sender} {address}")
}

/// The reason for which reserved places are blocked. It is only shown: the event's reservations say which they are.
pub const RESERVED_REASON: &str = "reserved for a change of seats";

pub const CANCELLED_REASON: &str = "event cancelled";
pub const RETURNED_REASON: &str = "given back by the customer";
pub const EXCHANGED_REASON: &str = "exchanged";
pub const CHARGEBACK_WON_REASON: &str = "chargeback won";
pub const REJECTED_REASON: &str = "The order was not accepted";
pub const RESTORED_REASON: &str = "paid before a restore";
const MOVED_ENGLISH: &str = "Moved to ";
const MOVED_GERMAN: &str = "Umgebucht auf ";
const REASON_BYTES_MAX: usize = 255;

/// The cause of a refund. People write reasons too, and can imitate any of these.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RefundCause<'a> {
    EventCancelled,
    /// The customer returned places, and gave no reason.
    Returned,
    /// The difference to cheaper places.
    Exchanged,
    /// A refund is owed again, because the chargeback that had replaced it was reversed.
    ChargebackWon,
    /// A fraud review rejected the order.
    Rejected,
    /// The places were replaced by those of an order for another date.
    Moved {
        to: BookingReference,
    },
    /// A restore lost the refund after the provider had paid it. The provider's ids keep servers from paying it again
    /// between its recording and its settlement.
    Restored {
        provider_ids: Vec<&'a str>,
    },
    Other,
}

impl<'a> RefundCause<'a> {
    /// Decodes a refund's `reason`.
    pub fn of(reason: &'a str) -> Self {
        if let Some(rest) = reason.strip_prefix(RESTORED_REASON) {
            let ids = rest.strip_prefix(": ").unwrap_or_default();
            return Self::Restored { provider_ids: provider_ids(ids).collect() };
        }
        let moved = || {
            let rest = reason.strip_prefix(MOVED_ENGLISH).or(reason.strip_prefix(MOVED_GERMAN))?;
            Some(Self::Moved { to: rest.rsplit_once(", ")?.1.parse().ok()? })
        };
        match reason {
            CANCELLED_REASON => Self::EventCancelled,
            RETURNED_REASON => Self::Returned,
            EXCHANGED_REASON => Self::Exchanged,
            CHARGEBACK_WON_REASON => Self::ChargebackWon,
            REJECTED_REASON => Self::Rejected,
            _ => moved().unwrap_or(Self::Other),
        }
    }
}

/// Returns the reason of a [`RefundCause::Moved`], in the language with this tag.
pub fn moved_reason(language: &str, date: &str, to: BookingReference) -> String {
    let words = if language == "de" { MOVED_GERMAN } else { MOVED_ENGLISH };
    format!("{words}{date}, {to}")
}

/// Returns the reason of a [`RefundCause::Restored`], with as many of the ids as fit.
pub fn restored_reason<'a>(provider_ids: impl IntoIterator<Item = &'a str>) -> String {
    let mut reason = RESTORED_REASON.to_owned();
    for (at, id) in provider_ids.into_iter().enumerate() {
        if reason.len() + 2 + id.len() <= REASON_BYTES_MAX {
            reason.push_str(if at == 0 { ": " } else { ", " });
            reason.push_str(id);
        }
    }
    reason
}

/// Decodes the `reference` of a refund that a provider paid, perhaps in several parts.
pub fn provider_ids(reference: &str) -> impl Iterator<Item = &str> {
    reference.split(", ").filter(|id| !id.is_empty())
}

const SET_AGAINST: &str = "set against ";

/// The `reference` of a refund that takes back the sale of a failed move.
pub const MOVE_UNDONE_REFERENCE: &str = "move undone";

/// Returns the `reference` of a refund that paid for the new order of a move.
pub fn credit_reference(order: BookingReference) -> String {
    format!("{SET_AGAINST}{order}")
}

/// Decodes a [`credit_reference`].
pub fn credited_order(reference: &str) -> Option<BookingReference> {
    reference.strip_prefix(SET_AGAINST)?.parse().ok()
}

/// Returns the text by which the sale of a move names the old order, after the seller's `own` reference.
pub fn move_origin(own: Option<&str>, from: BookingReference) -> String {
    match own {
        Some(own) => format!("{own}, moved from {from}"),
        None => format!("moved from {from}"),
    }
}

/// Decodes a [`move_origin`].
pub fn origin_of_move(text: &str) -> Option<BookingReference> {
    text.rsplit_once("moved from ")?.1.parse().ok()
}
