//! A cluster's knowledge of its API servers. `rowlock-api` writes it, and `rowctl` reads it for backups and `doctor`.
//!
//! Owns: the durable [`Record`] of keys and picture stores, the [`presence`] of running servers, and the forms of
//! keys ([`Secrets`], [`recipients`]).
//!
//! Invariants:
//! - The cluster gets a secret only encrypted, and only for recipients in the server's own settings.
//! - The record is written only when it changes, and presence never enters the log.

mod keys;
pub mod presence;
pub mod recipients;
mod record;
mod stored;

pub use self::keys::{KeyFiles, Kind, PublicKey, PublicKeys, Secrets};
pub use self::record::{Record, Setup};
pub use self::stored::Stored;
