//! The stored list of charges whose booking a restore lost. API servers add to it, `rowctl` decides, and nodes count.
//!
//! ```text
//!   Resolved <--rowctl--> Open --rowctl--> Refunding --paid--> Refunded
//!                           ^---refused-------'
//!   Open, Refunding --a booking has the charge after all--> Booked
//! ```
//!
//! The list is in attributes. An entry's key is its number, and its value is
//! `state payment booking amount currency changed_ms note`.
//!
//! Invariants:
//! - Entries are numbered from 0 without gaps, and are never removed.
//! - All pages are in slot 0, so a backup has them as of one moment.

use crate::ids::BookingId;
use crate::shard::Slot;

/// Entries in the attributes of one name.
pub const PER_PAGE: u32 = 32;
/// Keeps a full page within the size that attributes may have.
pub const NOTE_BYTES_MAX: usize = 500;

/// Returns the name whose attributes are a page of the list.
pub fn page_name(page: u32) -> [u8; 16] {
    let prefix = u128::from(u64::from_be_bytes(*b"lostsale")) << 64 | u128::from(page) << 32;
    let mut names = (0..=u32::MAX).map(|nonce| (prefix | u128::from(nonce)).to_be_bytes());
    names.find(|name| Slot::of(name).number() == 0).expect("one of 4,096 names is in each slot")
}

/// The progress of a lost sale.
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
    /// The customer paid the restored hold again, which took this charge.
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

    /// Returns true if the customer is owed nothing more.
    pub const fn is_settled(self) -> bool {
        !matches!(self, Self::Open | Self::Refunding)
    }
}

/// A charge that no booking has.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LostSale {
    /// Position in the list, from 0.
    pub number: u32,
    pub state: LostSaleState,
    /// The provider's id, which has no spaces.
    pub payment: String,
    pub booking: BookingId,
    /// The part of the charge that was not refunded when it was listed, in minor units.
    pub amount: u64,
    pub currency: String,
    /// Time of the last change, in milliseconds since 1970.
    pub changed_ms: u64,
    /// The operator's note, the provider's id of the refund, or the reason why that is not paid.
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
            state: LostSaleState::Open,
            payment: payment.to_owned(),
            booking,
            amount,
            currency: currency.to_ascii_uppercase(),
            changed_ms: now_ms,
            note: String::new(),
        }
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
        let Self { number: _, state, payment, booking, amount, currency, changed_ms, note } = self;
        format!("{} {payment} {booking} {amount} {currency} {changed_ms} {note}", state.as_str())
    }

    #[doc(hidden)]
    pub fn decode(key: &str, value: &str) -> Option<Self> {
        use LostSaleState::{Booked, Open, Refunded, Refunding, Resolved};
        let mut fields = value.splitn(7, ' ');
        let state = fields.next()?;
        Some(Self {
            number: key.parse().ok()?,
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
}
