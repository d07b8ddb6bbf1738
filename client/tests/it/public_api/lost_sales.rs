//! Charges whose booking a restore lost.

use rowlock_client::restores::{LostSale, LostSaleState};

use super::*;

public_fields! {
    LostSale {
        number: u32, state: LostSaleState, payment: String, booking: BookingId, amount: u64, currency: String,
        changed_ms: u64, note: String
    }
}

functions! { Client:
    async lost_sales(it: &Client, from: u32) -> Result<Vec<LostSale>, Error>;
    async put_lost_sale(it: &Client, old: Option<&LostSale>, new: &LostSale) -> Result<bool, Error>;
}
