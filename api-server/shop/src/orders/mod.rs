//! The pages and forms of an order and its tickets.

pub(crate) mod booking;
pub(crate) mod booking_page;
mod date_bill;
mod dates;
pub(crate) mod extractors;
pub(crate) mod guest;
mod history;
pub(crate) mod hold_again;
pub(crate) mod my_tickets;
pub(crate) mod new_codes;
pub(crate) mod order_page;
pub(crate) mod payment;
pub(crate) mod payment_return;
pub(crate) mod promotion;
pub(crate) mod returns;
pub(crate) mod season_cards;
pub(crate) mod season_passes;
pub(crate) mod ticket_audience;
pub(crate) mod ticket_cards;
pub(crate) mod ticket_files;
pub(crate) mod ticket_link;
pub(crate) mod ticket_pages;
