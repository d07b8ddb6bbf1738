//! The words with which tables say whether a line counts.

use std::collections::BTreeSet;
use std::sync::LazyLock;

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
/// Words which say, in whatever cell they stand, that an event does not take place or a ticket is void.
const CALLED_OFF: &str = "cancelled|canceled|cancellation|postponed|calledoff|abandoned|refunded|voided|abgesagt|absage|\
    abgesetzt|absetzung|ausgefallen|ausfall|fälltaus|entfällt|verschoben|verlegt|annulliert|storniert|storno|annulé|\
    annulée|reporté|reportée|cancelado|cancelada|aplazado|aplazada|suspendido|suspendida|adiado|annullato|annullata|\
    rinviato|rinviata|afgelast|geannuleerd|uitgesteld|odwołany|odwołane|zrušeno|inställd|aflyst|avlyst|peruttu|отменён|\
    отменен|отмена|中止|延期|取消|취소";
/// Words in place of the opponent of a team that has no game.
const BYE: &str =
    "bye|byeweek|nogame|spielfrei|freilos|exempt|descansa|descanso|riposo|riposa|folga|vrij|pauza";
/// Words of [`BYE`] that titles have too, as `Bye Bye Birdie` and `Vrij Nederland` do. They count only at the end.
const EVERYDAY_WORDS: &str = "bye|vrij";
/// Further words that set a line apart. Names and titles may have them too, so they count only in unread columns.
const EXCEPTIONS: &str = "refund|void|unpaid|declined|rejected|blocked|killed|removed|transferred|notforsale|unavailable|\
    donation|merchandise|addon|parking|fee|shipping|giftcard|gesperrt|spende|gebühr|versand";

/// Every cell of a table may be looked up in these.
static CALLED_OFF_WORDS: LazyLock<BTreeSet<&str>> =
    LazyLock::new(|| CALLED_OFF.split('|').collect());
static NO_EVENT_WORDS: LazyLock<BTreeSet<&str>> = LazyLock::new(|| {
    let byes = BYE.split('|').filter(|it| !is_among(EVERYDAY_WORDS, it));
    CALLED_OFF.split('|').chain(byes).collect()
});
static EXCEPTION_WORDS: LazyLock<BTreeSet<&str>> =
    LazyLock::new(|| [CALLED_OFF, EXCEPTIONS].iter().flat_map(|it| it.split('|')).collect());

fn has_word(text: &str, words: &BTreeSet<&str>) -> bool {
    let parts = text.split(|it: char| !it.is_alphanumeric()).chain([text]);
    text.contains(char::is_alphabetic) && parts.map(plain).any(|it| words.contains(it.as_str()))
}

/// True if all of `text` says that there is no event.
pub(crate) fn is_no_event(text: &str) -> bool {
    let word = plain(text);
    CALLED_OFF_WORDS.contains(word.as_str()) || is_among(BYE, &word)
}

/// True if a word of `text` says that an event is called off or that a team has a bye.
pub(crate) fn mentions_calling_off(text: &str) -> bool {
    let ends_in_bye = || {
        let mut words = text.split_whitespace().rev().map(plain);
        let (last, before) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
        before != last && (is_among(BYE, &last) || is_among(BYE, &format!("{before}{last}")))
    };
    has_word(text, &NO_EVENT_WORDS) || ends_in_bye()
}

/// True if `text` has a word that sets its line apart from the others.
pub(crate) fn has_exception(text: &str) -> bool {
    has_word(text, &EXCEPTION_WORDS)
}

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
