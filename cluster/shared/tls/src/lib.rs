//! TLS between the processes of a cluster. Both sides present a certificate with their identity.
//!
//! Owns: how a certificate names a cluster, a role ([`certificate`]) and a [`Scope`], the three files of a process and
//! their reload ([`Tls`]), the file by which a node gets them ([`token`]), the verification of the other side
//! (`verifier`), and the connections that gRPC runs on ([`Connection`], [`channel`]), also through another node
//! ([`Dialer`], [`tunnel`]). Must not: know what a role may call (that is the node's), or make certificates (that is
//! rowctl's).
//!
//! Invariants:
//! - A certificate is refused if the CA has not signed it, if it is out of date or revoked, or if it belongs to
//!   another cluster. Only a node's certificate may answer as a server.
//! - Host names and addresses are not verified: nodes move, and their certificates stay valid.
//! - Changed files apply to all later connections. Files that don't match one another are ignored.
//! - If the CA file changes, connections whose certificates it no longer accepts are closed.

pub mod certificate;
mod channel;
mod connection;
mod diagnose;
mod dialer;
mod explain;
mod material;
mod revoked_name;
mod scope;
mod tls;
pub mod token;
pub mod tunnel;
mod verifier;

pub use certificate::{Certificate, Identity, Role};
pub use channel::{channel, connect};
pub use connection::{Caller, Connection};
pub use diagnose::diagnose;
pub use dialer::Dialer;
pub use material::{Error, Files};
pub use revoked_name::RevokedName;
pub use scope::Scope;
pub use tls::{Expiry, Refused, Tls};
