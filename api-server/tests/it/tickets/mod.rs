//! Tickets: delivery, transfers and admission.

mod attendance;
mod door_links;
mod door_page;
mod doors;
mod downloads;
mod emails;
mod legacy_texts;
mod new_codes;
mod pages;
mod rules;
mod transfers;
mod validity;
mod wallet;
