//! The price range of an event, as the API shows it everywhere.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::money::Amount;

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct PriceRange {
    #[schema(value_type = f64)]
    pub min: Amount,
    #[schema(value_type = f64)]
    pub max: Amount,
}

impl PriceRange {
    pub fn between((min, max): (u64, u64), currency: &str) -> Self {
        Self { min: Amount::new(min, currency), max: Amount::new(max, currency) }
    }
}

pub fn price_range(prices: &[u64]) -> (u64, u64) {
    let min = prices.iter().min().copied().unwrap_or(0);
    (min, prices.iter().max().copied().unwrap_or(0))
}
