//! The words with which tables say whether a line counts.

use crate::names::{is_among, plain};
use crate::words::{NO, YES};

const SOLD: &str = "paid|sold|valid|confirmed|complete|completed|active|issued|booked|attending|ok|free|freeorder|\
    complimentary|placed|registered|notcheckedin|eventbritecompleted|paypalcompleted|paidwithcash|paidwithcheck|bezahlt|\
    verkauft|gültig|bestätigt|abgeschlossen|teilnahme|nimmtteil|teilnehmend|kostenlosebestellung|payé|pagado|renewed|verlängert";
const USED: &str = "checkedin|scanned|redeemed|used|admitted|eingecheckt|entwertet";
const UNPAID: &str = "pending|unpaid|notpaid|reserved|awaitingpayment|pendingpayment|paymentpending|approvalpending|\
    pendingconfirmed|pendingoverdue|waitlist|waitlisted|ausstehend|freigabeausstehend|ausstehendbestätigt|unbezahlt|\
    nichtbezahlt|reserviert|warteliste";
const CANCELLED: &str = "cancelled|canceled|refunded|fullyrefunded|returned|void|voided|expired|invalid|deleted|revoked|\
    declined|failed|abandoned|chargeback|chargedback|notattending|notattendingrefundedcanceled|canceledpaidfee|storniert|\
    storno|storniertbezahltegebühr|erstattet|zurückerstattet|rückerstattet|abgelaufen|ungültig|gelöscht|keineteilnahme|\
    nimmtnichtteil|nichtteilnehmend|annulé|remboursé|cancelado|notrenewed|gekündigt";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    Sold,
    /// Sold, and scanned at the door.
    Used,
    Unpaid,
    Cancelled,
}

impl Status {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let word = plain(text);
        let all = [
            (SOLD, Self::Sold),
            (USED, Self::Used),
            (UNPAID, Self::Unpaid),
            (CANCELLED, Self::Cancelled),
        ];
        all.into_iter().find(|(words, _)| is_among(words, &word)).map(|(_, status)| status)
    }
}

pub(crate) fn is_yes(text: &str) -> bool {
    is_among(YES, &plain(text))
}

/// Returns true for `no`, `0.00` and an empty cell.
pub(crate) fn is_no(text: &str) -> bool {
    is_among(NO, plain(text).trim_start_matches('0'))
}
