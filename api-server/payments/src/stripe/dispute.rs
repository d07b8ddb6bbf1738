//! Computes the money that a dispute at Stripe has taken from the seller. Pure.
//!
//! The status does not tell: a prevented dispute may have returned the money, and a lost one may be partly won.

use serde::Deserialize;

use super::units;
use crate::provider::Dispute;

#[derive(Debug, Deserialize)]
pub(super) struct WireDispute {
    id: String,
    amount: u64,
    #[serde(default)]
    currency: String,
    #[serde(default)]
    reason: String,
    status: String,
    #[serde(default)]
    payment_intent: Option<String>,
    balance_transactions: Vec<BalanceTransaction>,
}

/// Money that was withdrawn or reinstated, without fees, in the currency of the seller's account.
#[derive(Debug, Deserialize)]
struct BalanceTransaction {
    amount: i64,
    #[serde(default)]
    currency: String,
    /// Units of the account's currency for one unit of the dispute's.
    #[serde(default)]
    exchange_rate: Option<f64>,
}

impl WireDispute {
    pub(super) fn into_dispute(self) -> Dispute {
        let taken = units::from_stripe(self.taken(), &self.currency.to_ascii_uppercase());
        let intent = self.payment_intent.unwrap_or_default();
        Dispute { id: self.id, intent, taken, reason: self.reason }
    }

    /// Returns the amount in the currency of the dispute.
    fn taken(&self) -> u64 {
        let transactions = || self.balance_transactions.iter();
        let withdrawals = transactions().filter(|it| it.amount < 0);
        let withdrawn: u64 = withdrawals.map(|it| it.amount.unsigned_abs()).sum();
        let reinstatements = transactions().filter(|it| it.amount > 0);

        if transactions().all(|it| it.currency == self.currency) {
            return withdrawn
                .saturating_sub(reinstatements.map(|it| it.amount.unsigned_abs()).sum());
        }

        // Each transaction is converted at the rate of its day, so those of a won dispute need not cancel out.
        if withdrawn == 0 || self.status == "won" {
            return 0;
        }
        let reinstated = reinstatements.map(|it| self.in_disputed_currency(it, withdrawn)).sum();
        self.amount.saturating_sub(reinstated)
    }

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a rounded, positive amount"
    )]
    fn in_disputed_currency(&self, reinstatement: &BalanceTransaction, withdrawn: u64) -> u64 {
        let rate = reinstatement.exchange_rate.unwrap_or(withdrawn as f64 / self.amount as f64);
        (reinstatement.amount as f64 / rate).round() as u64
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn amount_of_a_converted_dispute_does_not_depend_on_exchange_rates() {
        let dollars = |amount: i64, rate: f64| json!({"amount": amount, "currency": "usd", "exchange_rate": rate});
        for (status, transactions, expected) in [
            ("warning_closed", vec![], 0),
            ("prevented", vec![dollars(-11_000, 1.1)], 10_000),
            ("won", vec![dollars(-11_000, 1.1), dollars(10_500, 1.05)], 0),
            ("lost", vec![dollars(-11_000, 1.1), dollars(3_000, 1.2)], 7_500),
        ] {
            let dispute = json!({"id": "dp_1", "amount": 10_000, "currency": "eur", "status": status,
                "balance_transactions": transactions});
            let dispute: WireDispute = serde_json::from_value(dispute).unwrap();
            assert_eq!(dispute.into_dispute().taken, expected, "{status}");
        }
    }
}
