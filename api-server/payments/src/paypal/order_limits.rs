//! Decides which orders PayPal may take. It refunds a payment only so often and for so long, and each cancelled date of
//! an order needs a refund of its own.

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// PayPal refuses to refund an older payment.
const REFUND_DAYS_MAX: u16 = 180;

/// The operator's limits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OrderLimits {
    pub dates_max: Option<u16>,
    /// Limit of the days until an order's last date. Without it, only season tickets have one.
    pub days_max: Option<u16>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExceededLimit {
    Dates(u16),
    Days(u16),
}

impl OrderLimits {
    /// Checks an order whose dates begin at `starts_ms`.
    pub fn check(
        self,
        starts_ms: &[u64],
        is_season: bool,
        now_ms: u64,
    ) -> Result<(), ExceededLimit> {
        if let Some(dates_max) = self.dates_max
            && starts_ms.len() > usize::from(dates_max)
        {
            return Err(ExceededLimit::Dates(dates_max));
        }

        let last_ms = starts_ms.iter().copied().max().unwrap_or(now_ms);
        if let Some(days_max) = self.days_max.or(is_season.then_some(REFUND_DAYS_MAX))
            && last_ms.saturating_sub(now_ms) > u64::from(days_max) * DAY_MS
        {
            return Err(ExceededLimit::Days(days_max));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(limits: OrderLimits, days: &[u64], is_season: bool) -> Result<(), ExceededLimit> {
        limits.check(&Vec::from_iter(days.iter().map(|day| day * DAY_MS)), is_season, 0)
    }

    #[test]
    fn defaults_limit_only_the_end_of_a_season() {
        let limits = OrderLimits::default();
        assert_eq!(check(limits, &[300; 32], false), Ok(()));
        assert_eq!(check(limits, &[1, 180], true), Ok(()));
        assert_eq!(check(limits, &[181, 1], true), Err(ExceededLimit::Days(180)));
    }

    #[test]
    fn limits_of_the_operator_apply_to_all_orders_alike() {
        let limits = OrderLimits { dates_max: Some(2), days_max: Some(200) };
        for is_season in [false, true] {
            assert_eq!(check(limits, &[1, 200], is_season), Ok(()));
            assert_eq!(check(limits, &[201], is_season), Err(ExceededLimit::Days(200)));
            assert_eq!(check(limits, &[1, 2, 3], is_season), Err(ExceededLimit::Dates(2)));
        }
    }
}
