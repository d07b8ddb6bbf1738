//! Buyers of bookings.

use bincode::{Decode, Encode};
use rowlock_types::Buyer;

use super::{Error, decode, encode};

#[derive(Encode, Decode)]
pub(super) struct BuyerV1 {
    name: String,
    email: String,
    phone: String,
    address: String,
}

impl From<&Buyer> for BuyerV1 {
    fn from(buyer: &Buyer) -> Self {
        let Buyer { name, email, phone, address } = buyer.clone();
        Self { name, email, phone, address }
    }
}

impl From<BuyerV1> for Buyer {
    fn from(stored: BuyerV1) -> Self {
        let BuyerV1 { name, email, phone, address } = stored;
        Self { name, email, phone, address }
    }
}

/// Buyers of bookings with neighbouring numbers, by these numbers.
#[derive(Debug)]
pub struct BlockOfBuyers;

impl BlockOfBuyers {
    pub fn encode<'a>(buyers: impl Iterator<Item = (u32, &'a Buyer)>) -> Vec<u8> {
        let stored: Vec<(u32, BuyerV1)> = buyers.map(|(seq, buyer)| (seq, buyer.into())).collect();
        let size = stored.len() * 96 + 8;
        encode(stored, size)
    }
    pub fn decode(bytes: &[u8]) -> Result<Vec<(u32, Buyer)>, Error> {
        let stored: Vec<(u32, BuyerV1)> = decode(bytes)?;
        Ok(stored.into_iter().map(|(seq, buyer)| (seq, buyer.into())).collect())
    }
}
