//! The stored list of money that no booking takes: lost sales and other charges, refunds, failed refunds and disputes.
//! API servers and the client's engine add to it, `rowctl` decides, and nodes count.
//!
//! ```text
//!   Resolved <--rowctl--> Open --rowctl--> Refunding --paid--> Refunded
//!                           ^---refused-------'
//!   Open, Refunding --a booking takes the money after all--> Booked
//!   Refunded --the refund fails--> Open
//!   Resolved, Booked --a dispute takes more--> Open
//! ```
//!
//! The list is in attributes. An entry's key is its number, and its value is
//! `state payment booking amount currency changed_ms note`. Unless it is a charge, `kind reference` comes first.
//!
//! Invariants:
//! - Entries are numbered from 0 without gaps, and are never removed.
//! - All pages are in slot 0, so a backup has them as of one moment.
//! - Only charges are listed before cluster version 5. Programs of 0.3.0 can't read another entry, and would try for ever
//!   to append under its number.

use crate::ids::BookingId;
use crate::shard::Slot;

/// Entries in the attributes of one name.
pub const PER_PAGE: u32 = 32;
/// Keeps a full page within the size that attributes may have.
pub const NOTE_BYTES_MAX: usize = 500;
/// The providers' ids are shorter. A bank's reference that staff have typed may be longer.
const REFERENCE_BYTES_MAX: usize = 100;

/// Returns the name whose attributes are a page of the list.
pub fn page_name(page: u32) -> [u8; 16] {
    let prefix = u128::from(u64::from_be_bytes(*b"lostsale")) << 64 | u128::from(page) << 32;
    let mut names = (0..=u32::MAX).map(|nonce| (prefix | u128::from(nonce)).to_be_bytes());
    names.find(|name| Slot::of(name).number() == 0).expect("one of 4,096 names is in each slot")
}

/// The kind of money that no booking takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum MoneyKind {
    /// A charge that has bought nothing. Only this kind can be refunded from the list.
    Charge,
    /// A refund that no booking has decided, such as one from the provider's dashboard.
    Refund,
    /// A refund that has not reached the buyer, and that no booking owes again.
    FailedRefund,
    /// Money that a bank has taken back, and that no booking records as a chargeback.
    Dispute,
    /// A charge of an own shop that has bought nothing. The shop refunds it, since only it can reach its provider.
    LateCharge,
}

/// The kinds whose entries begin with their name.
const NAMED_KINDS: [MoneyKind; 4] =
    [MoneyKind::Refund, MoneyKind::FailedRefund, MoneyKind::Dispute, MoneyKind::LateCharge];

impl MoneyKind {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Charge => "charge",
            Self::Refund => "refund",
            Self::FailedRefund => "failed-refund",
            Self::Dispute => "dispute",
            Self::LateCharge => "late-charge",
        }
    }
}

/// The progress of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LostSaleState {
    /// An operator has to decide.
    Open,
    /// An operator has asked for a refund, which is not paid yet.
    Refunding,
    Refunded,
    /// An operator has settled it in another way.
    Resolved,
    /// A booking has taken the money after all, or it has come back. A charge is taken when its hold is paid again.
    Booked,
}

impl LostSaleState {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Refunding => "refunding",
            Self::Refunded => "refunded",
            Self::Resolved => "resolved",
            Self::Booked => "booked",
        }
    }

    /// Returns true if nothing is left to do.
    pub const fn is_settled(self) -> bool {
        !matches!(self, Self::Open | Self::Refunding)
    }
}

/// Money that no booking takes.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LostSale {
    /// Position in the list, from 0.
    pub number: u32,
    pub kind: MoneyKind,
    /// The id of the refund or dispute, or the key of a late charge, without spaces. It is empty for a charge.
    pub reference: String,
    pub state: LostSaleState,
    /// The provider's id, which has no spaces.
    pub payment: String,
    pub booking: BookingId,
    /// The unmatched money in minor units. For a charge, that is the part that was not refunded when it was listed.
    pub amount: u64,
    pub currency: String,
    /// Time of the last change, in milliseconds since 1970.
    pub changed_ms: u64,
    /// The operator's note, the provider's id of the refund, the reason why that is not paid, or advice.
    pub note: String,
}

impl LostSale {
    pub fn open(
        payment: &str,
        booking: BookingId,
        amount: u64,
        currency: &str,
        now_ms: u64,
    ) -> Self {
        Self {
            number: 0,
            kind: MoneyKind::Charge,
            reference: String::new(),
            state: LostSaleState::Open,
            payment: payment.to_owned(),
            booking,
            amount,
            currency: currency.to_ascii_uppercase(),
            changed_ms: now_ms,
            note: String::new(),
        }
    }

    /// Turns the entry of a charge into that of one of its refunds or disputes.
    #[must_use]
    pub fn about(self, kind: MoneyKind, reference: &str) -> Self {
        let fitting = &reference[..reference.floor_char_boundary(REFERENCE_BYTES_MAX)];
        let reference = fitting.replace(|it: char| it.is_whitespace() || it.is_control(), "_");
        Self { kind, reference, ..self }
    }

    /// Returns true if both entries are about the same money, whatever their amounts.
    pub fn is_same(&self, other: &Self) -> bool {
        (self.kind, &self.payment, &self.reference)
            == (other.kind, &other.payment, &other.reference)
    }

    /// Returns the entry in another state. The note becomes one line of at most 500 bytes.
    #[must_use]
    pub fn changed(&self, state: LostSaleState, note: &str, now_ms: u64) -> Self {
        let fitting =
            note.char_indices().take_while(|(at, it)| at + it.len_utf8() <= NOTE_BYTES_MAX);
        let note = fitting.map(|(_, it)| if it.is_control() { ' ' } else { it }).collect();
        // The time always rises, so that a delayed write never finds the value that it expects.
        Self {
            state,
            note,
            changed_ms: now_ms.max(self.changed_ms.saturating_add(1)),
            ..self.clone()
        }
    }

    #[doc(hidden)]
    pub fn encode(&self) -> String {
        let Self { kind, reference, payment, booking, amount, currency, changed_ms, note, .. } =
            self;
        let state = self.state.as_str();
        let text = format!("{state} {payment} {booking} {amount} {currency} {changed_ms} {note}");
        match kind {
            MoneyKind::Charge => text,
            MoneyKind::Refund
            | MoneyKind::FailedRefund
            | MoneyKind::Dispute
            | MoneyKind::LateCharge => format!("{} {reference} {text}", kind.as_str()),
        }
    }

    #[doc(hidden)]
    pub fn decode(key: &str, value: &str) -> Option<Self> {
        use LostSaleState::{Booked, Open, Refunded, Refunding, Resolved};

        let (first, rest) = value.split_once(' ')?;
        let named = NAMED_KINDS.into_iter().find(|it| it.as_str() == first);
        let (kind, (reference, value)) = match named {
            Some(kind) => (kind, rest.split_once(' ')?),
            None => (MoneyKind::Charge, ("", value)),
        };

        let mut fields = value.splitn(7, ' ');
        let state = fields.next()?;
        Some(Self {
            number: key.parse().ok()?,
            kind,
            reference: reference.to_owned(),
            state: [Open, Refunding, Refunded, Resolved, Booked]
                .into_iter()
                .find(|it| it.as_str() == state)?,
            payment: fields.next()?.to_owned(),
            booking: fields.next()?.parse().ok()?,
            amount: fields.next()?.parse().ok()?,
            currency: fields.next()?.to_owned(),
            changed_ms: fields.next()?.parse().ok()?,
            note: fields.next()?.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_has_its_golden_text_and_a_bounded_note() {
        let open = LostSale::open("pi_1", BookingId(7), 8_000, "eur", 5);
        let resolved = open.changed(LostSaleState::Resolved, "new\nseats", 5);
        assert_eq!(
            resolved.encode(),
            "resolved pi_1 bkg-00000000000000000000000007 8000 EUR 6 new seats"
        );
        assert_eq!(open.changed(LostSaleState::Open, &"€".repeat(200), 9).note.len(), 498);
        for sale in [open, resolved] {
            assert_eq!(LostSale::decode("0", &sale.encode()), Some(sale));
        }
    }

    #[test]
    fn entry_of_another_kind_begins_with_that_kind_and_a_reference_without_spaces() {
        let charge = LostSale::open("pi_1", BookingId(7), 8_000, "eur", 5);
        let dispute = charge.clone().about(MoneyKind::Dispute, "case 7");
        assert_eq!(
            dispute.encode(),
            "dispute case_7 open pi_1 bkg-00000000000000000000000007 8000 EUR 5 "
        );

        for kind in NAMED_KINDS {
            let entry = charge.clone().about(kind, &"€ ".repeat(60));
            assert!(entry.reference.len() <= REFERENCE_BYTES_MAX && !entry.is_same(&charge));
            assert_eq!(LostSale::decode("0", &entry.encode()), Some(entry));
        }
    }
}
