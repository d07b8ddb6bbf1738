//! Shared by all routes: reading bodies, callers, idempotency keys, replies, rate limits.

pub mod address;
pub mod body;
pub mod cache;
pub mod caller;
mod cards;
pub mod cors;
pub(crate) mod generations;
pub mod gzip;
pub mod handler;
pub mod idempotency;
mod numbers;
pub mod path;
pub mod rate_limit;
pub mod reply;
mod scan;
pub mod scopes;
pub mod serve;
mod slow_client;
pub mod table;

pub use self::body::Json;
pub use self::body::read as read_body;
pub use self::caller::Caller;
pub use self::caller::CallerOrGuest;
pub use self::caller::MaybeCaller;
pub use self::cards::contains_card_number as card_in_text;
pub use self::cards::has_card_number_in_form as card_in_form;
pub use self::idempotency::IdempotencyKey;
pub use self::path::Path;
