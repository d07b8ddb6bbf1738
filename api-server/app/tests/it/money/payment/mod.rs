//! Tests of `src/money/payment`.

mod after_restore;
mod quota;
mod reconcile;
mod refund_note;
