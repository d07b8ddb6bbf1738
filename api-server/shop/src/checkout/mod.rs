//! The checkout: a hold with its bill, its buyer and the payment form.

pub(crate) mod bill;
pub(crate) mod buyer;
pub(crate) mod card_form;
pub(crate) mod carry_over;
pub(crate) mod cart;
pub(crate) mod date_notes;
pub(crate) mod lapsed;
mod other_dates;
pub(crate) mod page;
pub(crate) mod promotion;
mod season;
pub(crate) mod shown;
pub(crate) mod three_d_secure;
pub(crate) mod ticket_types;
