//! The HTTP layer that the API and the shop share: declared routes with their audiences, request bodies, replies and
//! connections.
//!
//! Must not: hold a rule of the business. Audiences ask `api_app::access`, and handlers call its use cases.

pub mod audience;
pub mod bearer;
pub mod body;
pub mod cache;
mod cards;
mod claim;
pub mod cors;
mod customers;
mod drain;
pub mod edits;
pub mod exchange;
pub mod gzip;
pub mod incoming;
pub mod input;
mod numbers;
pub mod path;
pub mod repeats;
pub mod reply;
pub mod route;
pub mod rules;
mod run_to_end;
mod scan;
pub mod serve;
mod slow_client;

pub use self::body::Json;
pub use self::cards::contains_card_number as card_in_text;
pub use self::cards::refuse_cards_in_form;
pub use self::path::Path;
