//! The money of one date, as the bill of all dates lists it.

use api_base::i18n::t;
use api_domain::movements::{self, Movement, Refund};
use api_domain::moves::RefundKind;
use api_domain::owner::StoredOrder;

pub(super) struct DateBill {
    /// The amount for which the date was sold.
    pub(super) price: u64,
    /// The name and amount of each movement after the sale. Money that went back is negative.
    pub(super) later: Vec<(&'static str, i128)>,
}

impl DateBill {
    pub(super) fn of(order: &StoredOrder) -> Self {
        let sale = movements::sale_amounts(order, &order.ledger);
        // A date has no payment of its own until it has followed the one that was paid for all.
        let is_unsettled = sale.is_empty() && order.state.owns_seats();
        let mut price: u64 = if is_unsettled { order.total } else { sale.iter().sum() };

        let mut later = Vec::new();
        for movement in movements::movements(order).skip(sale.len()) {
            let (name, amount) = match movement {
                Movement::Payment(payment) => {
                    (t!("Paid for other seats"), i128::from(payment.amount))
                }
                Movement::Refund(refund) => (name_of(&refund, order), -i128::from(refund.amount)),
                Movement::Chargeback(taken) => {
                    let name = t!("Already paid back by the bank (chargeback)");
                    (name, -i128::from(taken.order.amount))
                }
                Movement::Reversal { amount, .. } => {
                    (t!("A chargeback was reversed"), i128::from(amount))
                }
                Movement::LatePayment { amount, .. } => {
                    price += amount;
                    (t!("Refunded"), -i128::from(amount))
                }
            };
            later.push((name, amount));
        }
        Self { price, later }
    }

    pub(super) fn total(&self) -> i128 {
        i128::from(self.price) + self.later.iter().map(|(_, amount)| amount).sum::<i128>()
    }
}

fn name_of(refund: &Refund<'_>, order: &StoredOrder) -> &'static str {
    if refund.kind(&order.ledger) == RefundKind::Move {
        t!("Moved")
    } else if !refund.is_owed() {
        t!("Refunded")
    } else if refund.is_at_desk() {
        t!("To be refunded at the desk")
    } else {
        t!("To be refunded the way it was paid")
    }
}
