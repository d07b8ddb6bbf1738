//! The shop's pages, without a browser.

mod checkout;
mod embed;
mod forms;
pub(crate) mod pages;
mod seat_selection;
mod select;
mod sums;
mod web;
