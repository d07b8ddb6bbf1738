//! Computes the money that a dispute at PayPal has taken from the seller. Pure.
//!
//! PayPal's outcome "in the buyer's favour" also covers a dispute that the seller has ended with a refund. That money
//! must not count as a chargeback too, or the buyer's later refunds would deduct it twice.

use api_base::time;
use serde::Deserialize;

use super::wire::Amount;
use crate::provider::{Charge, Dispute, Entry};

#[derive(Debug, Deserialize)]
pub(super) struct WireDispute {
    dispute_id: String,
    #[serde(default)]
    create_time: String,
    #[serde(default)]
    disputed_transactions: Vec<Disputed>,
    #[serde(default)]
    reason: String,
    status: String,
    #[serde(default)]
    dispute_amount: Amount,
    #[serde(default)]
    dispute_outcome: Outcome,
    #[serde(default)]
    dispute_life_cycle_stage: String,
    #[serde(default)]
    fund_movements: Vec<FundMovement>,
}

#[derive(Debug, Deserialize)]
struct Disputed {
    #[serde(default)]
    seller_transaction_id: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Outcome {
    outcome_code: String,
    outcome_reason: String,
    amount_refunded: Option<Amount>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct FundMovement {
    party: String,
    #[serde(rename = "type")]
    direction: String,
    reason: String,
    amount: Amount,
}

impl WireDispute {
    /// Returns the id of the disputed capture.
    pub(super) fn capture(&self) -> &str {
        self.disputed_transactions
            .first()
            .map_or("", |disputed| disputed.seller_transaction_id.as_str())
    }

    /// Converts PayPal's dispute to ours. `intent` and `charge` are those of the disputed capture's order.
    pub(super) fn into_dispute(self, intent: String, charge: &Charge) -> Dispute {
        let lost = self.settlement().unwrap_or_else(|| self.withheld_or_awarded());
        let taken = lost.saturating_sub(self.paid_by_refunds(lost, charge));

        let reason = self.reason.to_ascii_lowercase().chars().take(64).collect();
        Dispute { id: self.dispute_id, intent, taken, reason }
    }

    fn is_resolved(&self) -> bool {
        self.status == "RESOLVED"
    }

    /// Before a claim, buyer and seller talk to each other, and PayPal decides nothing.
    fn is_inquiry(&self) -> bool {
        matches!(self.dispute_life_cycle_stage.as_str(), "" | "INQUIRY")
    }

    /// Returns the seller's loss without fees, if PayPal lists it in the currency of the dispute.
    fn settlement(&self) -> Option<u64> {
        let total = |direction: &str| -> u64 {
            let settlements = self.fund_movements.iter().filter(|movement| {
                movement.party == "SELLER"
                    && movement.reason == "DISPUTE_SETTLEMENT"
                    && movement.direction == direction
                    && movement.amount.currency_code == self.dispute_amount.currency_code
            });
            settlements.map(|movement| movement.amount.minor()).sum()
        };

        let debited = total("DEBIT");
        (debited > 0).then(|| debited.saturating_sub(total("CREDIT")))
    }

    /// Returns what PayPal withholds during a claim, or what the outcome has given to the buyer at the seller's cost.
    fn withheld_or_awarded(&self) -> u64 {
        let Outcome { outcome_code, amount_refunded, .. } = &self.dispute_outcome;
        let has_buyer_won = matches!(outcome_code.as_str(), "RESOLVED_BUYER_FAVOUR" | "ACCEPTED");
        let is_gone = if self.is_resolved() { has_buyer_won } else { !self.is_inquiry() };

        match amount_refunded {
            _ if !is_gone => 0,
            Some(refunded) => refunded.minor(),
            // The buyer may have accepted less than they asked for, and the order's refunds say how much.
            None if self.dispute_life_cycle_stage == "INQUIRY" => 0,
            None => self.dispute_amount.minor(),
        }
    }

    /// Returns the part of the `lost` amount that the seller's own refunds have paid.
    fn paid_by_refunds(&self, lost: u64, charge: &Charge) -> u64 {
        let opened_ms = time::parse(&self.create_time);
        let effective = charge.refunds.iter().filter(|refund| refund.is_effective);

        if self.is_inquiry() {
            let is_older = |refund: &Entry| {
                refund.created_ms.zip(opened_ms).is_some_and(|(made, opened)| made < opened)
            };
            return effective.filter(|refund| !is_older(refund)).map(|refund| refund.amount).sum();
        }

        // PayPal may list a lost claim among the refunds, and that must stay a chargeback. So only those count that
        // Rowlock has asked for, and only if they were enough to end the claim.
        let is_ended_by_refund = self.dispute_outcome.outcome_reason == "SELLER_ISSUED_REFUND";
        let is_newer = |refund: &Entry| {
            refund.created_ms.zip(opened_ms).is_some_and(|(made, opened)| made > opened)
        };
        let own = effective.filter(|refund| {
            refund.is_requested_by_us() && (is_ended_by_refund || is_newer(refund))
        });
        let refunded: u64 = own.map(|refund| refund.amount).sum();

        if self.is_resolved() && refunded >= lost { lost } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const OPENED: &str = "2030-05-01T12:00:00Z";
    const BEFORE: &str = "2030-05-01T11:00:00Z";
    const AFTER: &str = "2030-05-01T13:00:00Z";
    const OWN: &str = "bkg-1:refund:0";
    const MANUAL: &str = "r:f::bkg-1";

    /// Returns what a dispute of 96.00 has taken. A refund has a name, an amount and a time.
    fn taken(stage: &str, outcome: &str, awarded: &str, refunds: &[(&str, u64, &str)]) -> u64 {
        let dollars = |value| json!({"currency_code": "USD", "value": value});
        let dispute = json!({"dispute_id": "PP-D-1", "create_time": OPENED,
            "status": if outcome.is_empty() { "UNDER_REVIEW" } else { "RESOLVED" },
            "dispute_amount": dollars("96.00"), "dispute_life_cycle_stage": stage,
            "dispute_outcome": {"outcome_code": outcome, "amount_refunded": (!awarded.is_empty()).then(|| dollars(awarded))}});

        let entry = |&(name, amount, at): &(&str, u64, &str)| Entry {
            name: name.to_owned(),
            amount,
            created_ms: time::parse(at),
            is_effective: true,
            ..Entry::default()
        };
        let charge = Charge {
            amount: 20_000,
            currency: "USD".to_owned(),
            amount_step: 1,
            refunds: refunds.iter().map(entry).collect(),
            lists_chargebacks: true,
        };

        let dispute: WireDispute = serde_json::from_value(dispute).unwrap();
        dispute.into_dispute("O1".to_owned(), &charge).taken
    }

    #[test]
    fn claim_takes_money_while_it_is_open_or_lost() {
        for (stage, outcome, expected) in [
            ("INQUIRY", "", 0),
            ("INQUIRY", "CANCELED_BY_BUYER", 0),
            ("INQUIRY", "RESOLVED_BUYER_FAVOUR", 0),
            ("CHARGEBACK", "", 9_600),
            ("ARBITRATION", "", 9_600),
            ("CHARGEBACK", "RESOLVED_BUYER_FAVOUR", 9_600),
            ("CHARGEBACK", "RESOLVED_SELLER_FAVOUR", 0),
            ("CHARGEBACK", "RESOLVED_WITH_PAYOUT", 0),
            ("CHARGEBACK", "NONE", 0),
        ] {
            assert_eq!(taken(stage, outcome, "", &[]), expected, "{stage} {outcome}");
        }
    }

    #[test]
    fn only_a_refund_that_has_ended_the_dispute_is_left_out() {
        for (stage, refund, expected) in [
            ("INQUIRY", (MANUAL, 2_000, AFTER), 0),
            ("INQUIRY", (OWN, 2_000, BEFORE), 2_000),
            ("CHARGEBACK", (OWN, 2_000, AFTER), 0),
            ("CHARGEBACK", (OWN, 500, AFTER), 2_000),
            ("CHARGEBACK", (OWN, 2_000, BEFORE), 2_000),
            ("CHARGEBACK", (MANUAL, 2_000, AFTER), 2_000),
        ] {
            let found = taken(stage, "RESOLVED_BUYER_FAVOUR", "20.00", &[refund]);
            assert_eq!(found, expected, "{stage} {refund:?}");
        }
    }
}
