//! Script commands for moves. Both bookings are in the script's one event, which the core allows.
//!
//! ```text
//! cluster moves begin b1 b2 1 8000 5000       attempt 1 for place 0 of b1, worth 8000, of which 5000 are carried
//! cluster moves out | abandon | refund …      the old booking's commands, with the same plan
//! cluster moves sell | resume …               settles the hold, with a share of pi_1 for anna, or without
//! cluster moves owner b2 anna
//! cluster moves begin b1 b2 1 6500 6500 less 1500     also lowers the price of b2
//! cluster moves dispute dp_1 b1 b2 3000 on b1         shifts 3000 of dp_1 from b1 to b2; `won` for `dispute` if reversed
//! ```

use rowlock_types::money::ChargebackShift;
use rowlock_types::moves::{Handover, MovePlan};
use rowlock_types::{CommandKind, MoneyCommand};

use super::{Script, number, small};

impl Script {
    pub(super) fn move_command(&mut self, words: &[&str]) -> CommandKind {
        if let ["owner", booking, owner] = words {
            return CommandKind::Money(MoneyCommand::SetOwner {
                booking: self.booking(booking),
                owner: self.user(owner),
            });
        }
        if let [state @ ("dispute" | "won"), reference, from, to, amount, "on", booking] = words {
            let (from, to, booking) = (self.booking(from), self.booking(to), self.booking(booking));
            let mut shift = Box::new(ChargebackShift::new(reference, from, to, number(amount)));
            shift.is_reversed = *state == "won";
            return CommandKind::Money(MoneyCommand::ShiftChargeback { booking, shift });
        }

        let (words, reduction) = match words {
            [words @ .., "less", reduction] => (words, number(reduction)),
            _ => (words, 0),
        };
        let [step, old, new, attempt, value, carried] = words else {
            panic!("{words:?} is not understood")
        };
        let (old, booking, attempt) = (self.booking(old), self.booking(new), small(attempt));
        let mut plan = Box::new(MovePlan::new(old, booking, attempt, self.user("tina")));
        (plan.places, plan.value, plan.carried) = (vec![0], number(value), number(carried));
        let mut handover = Box::<Handover>::default();
        (handover.funds.provider, handover.intent) = (plan.carried, "pi_1".to_owned());
        (handover.charged_for, handover.owner) = (Some(old), Some(self.user("anna")));
        CommandKind::Money(match *step {
            "begin" if reduction > 0 => MoneyCommand::BeginReducedMove { booking, plan, reduction },
            "begin" => MoneyCommand::BeginMove { booking, plan },
            "out" => MoneyCommand::MoveOut { booking: old, plan },
            "abandon" => MoneyCommand::AbandonMove { booking: old, plan },
            "refund" => MoneyCommand::RefundMove { booking: old, plan },
            "sell" => MoneyCommand::SettleMove { booking, attempt, handover: Some(handover) },
            "resume" => MoneyCommand::SettleMove { booking, attempt, handover: None },
            _ => panic!("{step} is no step of a move"),
        })
    }
}
