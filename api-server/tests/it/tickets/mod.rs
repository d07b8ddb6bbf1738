//! Tickets: delivery, transfers and admission.

mod attendance;
mod door_links;
mod door_page;
mod doors;
mod downloads;
mod emails;
mod new_codes;
mod pages;
mod rules;
mod stored_texts;
mod transfers;
mod validity;
mod wallet;
