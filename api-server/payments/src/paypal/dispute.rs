//! Computes the money that a dispute at PayPal has taken from the seller. Pure.
//!
//! PayPal's outcome "in the buyer's favour" also covers a dispute that the seller has ended with a refund. That money
//! must not count as a chargeback too, or the buyer's later refunds would deduct it twice. Any other refund must leave the
//! chargeback as it is, or the buyer would get the disputed money a second time.

use api_base::time;
use serde::Deserialize;

use super::wire::Amount;
use crate::provider::{Charge, Dispute};

#[derive(Debug, Deserialize)]
pub(super) struct WireDispute {
    dispute_id: String,
    #[serde(default)]
    create_time: String,
    #[serde(default)]
    update_time: String,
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
        let resolved_ms = time::parse(&self.update_time).filter(|_| self.is_resolved());

        let (mut own_earlier, mut own, mut others) = (0, 0, 0);
        for refund in charge.refunds.iter().filter(|refund| refund.is_effective) {
            let is_earlier = is_before(refund.created_ms, opened_ms);
            match (refund.is_requested_by_us(), is_earlier) {
                _ if is_before(resolved_ms, refund.created_ms) => {}
                (true, true) => own_earlier += refund.amount,
                (true, false) => own += refund.amount,
                (false, true) => {}
                (false, false) => others += refund.amount,
            }
        }

        let reason = self.dispute_outcome.outcome_reason.as_str();
        let is_ended_by_refund = reason == "SELLER_ISSUED_REFUND";
        if self.is_inquiry() {
            // PayPal pays out an accepted offer or a settlement itself, on top of what Rowlock has refunded.
            let is_paid_by_paypal = self.is_resolved()
                && !is_ended_by_refund
                && (reason.contains("OFFER") || self.settlement().is_some());
            return if is_paid_by_paypal { others } else { others + own };
        }

        // PayPal may list a lost claim among the refunds, and gives the same reason for one that the seller has accepted.
        // Both must stay chargebacks, so Rowlock's refunds count only if no other one can have paid the claim.
        let is_paid_by_us = is_ended_by_refund && own_earlier + own >= lost && others < lost;
        if self.is_resolved() && is_paid_by_us { lost } else { 0 }
    }
}

/// False if either time is unknown.
fn is_before(one_ms: Option<u64>, other_ms: Option<u64>) -> bool {
    one_ms.zip(other_ms).is_some_and(|(one, other)| one < other)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::provider::Entry;

    const OPENED: &str = "2030-05-01T12:00:00Z";
    const BEFORE: &str = "2030-05-01T11:00:00Z";
    const DURING: &str = "2030-05-01T13:00:00Z";
    const RESOLVED: &str = "2030-05-01T14:00:00Z";
    const AFTER: &str = "2030-05-01T15:00:00Z";
    const OWN: &str = "bkg-1:refund:0";
    const MANUAL: &str = "r:f::bkg-1";

    const REFUNDED: &str = "SELLER_ISSUED_REFUND";
    const OFFER: &str = "INQUIRY_OFFER_PARTIAL_REFUND";
    const UNANSWERED: &str = "NO_SELLER_RESPONSE";

    fn dollars(value: &str) -> Value {
        json!({"currency_code": "USD", "value": value})
    }

    /// Returns a dispute of 96.00, which is open if it has no outcome.
    fn dispute(stage: &str, outcome: &str) -> Value {
        json!({"dispute_id": "PP-D-1", "create_time": OPENED, "update_time": RESOLVED,
            "status": if outcome.is_empty() { "UNDER_REVIEW" } else { "RESOLVED" },
            "dispute_amount": dollars("96.00"), "dispute_life_cycle_stage": stage,
            "dispute_outcome": {"outcome_code": outcome}})
    }

    /// Returns a dispute that has given 20.00 to the buyer.
    fn awarded(stage: &str, reason: &str) -> Value {
        let mut lost = dispute(stage, "RESOLVED_BUYER_FAVOUR");
        lost["dispute_outcome"]["outcome_reason"] = json!(reason);
        lost["dispute_outcome"]["amount_refunded"] = dollars("20.00");
        lost
    }

    /// A refund has a name, an amount and a time.
    fn taken(dispute: Value, refunds: &[(&str, u64, &str)]) -> u64 {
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
            assert_eq!(taken(dispute(stage, outcome), &[]), expected, "{stage} {outcome}");
        }
    }

    #[test]
    fn only_a_refund_that_has_ended_the_dispute_is_left_out() {
        for (stage, reason, refund, expected) in [
            ("INQUIRY", OFFER, (MANUAL, 2_000, DURING), 0),
            ("INQUIRY", OFFER, (MANUAL, 2_000, AFTER), 2_000),
            ("INQUIRY", OFFER, (OWN, 2_000, DURING), 2_000),
            ("INQUIRY", REFUNDED, (OWN, 2_000, DURING), 0),
            ("INQUIRY", REFUNDED, (OWN, 2_000, RESOLVED), 0),
            ("INQUIRY", "", (OWN, 2_000, BEFORE), 2_000),
            ("INQUIRY", "", (OWN, 2_000, DURING), 0),
            ("INQUIRY", "", (OWN, 2_000, AFTER), 2_000),
            ("CHARGEBACK", REFUNDED, (OWN, 2_000, BEFORE), 0),
            ("CHARGEBACK", REFUNDED, (OWN, 2_000, DURING), 0),
            ("CHARGEBACK", REFUNDED, (OWN, 2_000, AFTER), 2_000),
            ("CHARGEBACK", REFUNDED, (OWN, 500, DURING), 2_000),
            ("CHARGEBACK", REFUNDED, (MANUAL, 2_000, DURING), 2_000),
            ("CHARGEBACK", UNANSWERED, (OWN, 7_600, BEFORE), 2_000),
            ("CHARGEBACK", UNANSWERED, (OWN, 7_600, DURING), 2_000),
            ("CHARGEBACK", UNANSWERED, (OWN, 7_600, AFTER), 2_000),
            ("CHARGEBACK", "PARTIAL_REFUND_OFFER_ACCEPTED", (OWN, 7_600, DURING), 2_000),
        ] {
            let found = taken(awarded(stage, reason), &[refund]);
            assert_eq!(found, expected, "{stage} {reason} {refund:?}");
        }
    }

    #[test]
    fn claim_that_paypal_lists_as_a_refund_stands_beside_our_refund_of_the_rest() {
        for reason in [UNANSWERED, REFUNDED] {
            let refunds = [(OWN, 7_600, DURING), (MANUAL, 2_000, DURING)];
            assert_eq!(taken(awarded("CHARGEBACK", reason), &refunds), 2_000, "{reason}");
        }
    }

    #[test]
    fn settlement_of_an_inquiry_stands_even_if_its_time_is_unknown() {
        let mut inquiry = awarded("INQUIRY", "");
        inquiry["update_time"] = json!("");
        inquiry["fund_movements"] = json!([{"party": "SELLER", "type": "DEBIT",
            "reason": "DISPUTE_SETTLEMENT", "amount": dollars("20.00")}]);

        assert_eq!(taken(inquiry, &[(OWN, 7_600, AFTER)]), 2_000);
    }
}
