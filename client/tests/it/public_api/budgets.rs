//! Daily budgets of sellers.

use rowlock_client::budgets;

use super::*;

structs! {
    budgets::Charge: [Data, Copy] { counter: u64, item: u64, amount: u32, limit: u32 }
}

implements! {
    budgets::Counter: [Data, Default];
}

constants! {
    budgets::DAY_MS: u64;
}

functions! { budgets::Counter:
    fn allows(it: &budgets::Counter, charge: &budgets::Charge) -> bool;
    fn add(it: &mut budgets::Counter, charge: &budgets::Charge);
}
