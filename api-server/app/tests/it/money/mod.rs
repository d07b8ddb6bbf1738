//! Tests of `src/money`.

mod bill;
mod csv;
mod payment;
mod sales;
mod treasury;
