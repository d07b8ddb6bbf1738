//! Access control: authenticates connections, and authorises calls by role.
//!
//! Owns: the handshake of each new connection ([`incoming`]), the table of calls by role ([`calls`]), the narrower
//! rights of a backup service ([`scopes`]), and the audit log of operators (`authorize`, `command_audit`). Must not: know
//! what a call does.
//!
//! ```text
//!  TCP ──> incoming.rs ──> authorize.rs ──> the services of grpc/
//!          certificate?    may the role call this? (calls.rs, scopes.rs)
//! ```
//!
//! Invariants:
//! - With TLS, a caller without a certificate of this cluster gets no response, and is logged.
//! - A call that is not in the table is refused.
//! - A scope only takes rights away, and allows nothing that it does not list.
//! - The certificate of a removed node is good for no call ([`removed`]).
//! - Changes by operators and by other nodes are logged whatever the log level: who, what, when, and the outcome.

mod authorize;
pub mod calls;
mod command_audit;
pub mod incoming;
pub mod removed;
pub mod scopes;

use std::sync::Arc;

use anyhow::Context as _;
use rowlock_tls::{Expiry, Role, Tls};

use crate::base::config::Config;

pub(crate) use authorize::{AuthorizeLayer, address};
pub(crate) use command_audit::{CommandAudit, Counts};
pub(crate) use incoming::incoming;
pub(crate) use removed::{disconnect_removed, is_removal_of};
pub(crate) use rowlock_proto::log::AUDIT;

/// This node's TLS settings, and a count of its plaintext connections.
#[derive(Debug)]
pub(crate) struct Access {
    pub(crate) tls: Option<Tls>,
    /// Each open connection without TLS holds a clone, so that they can be counted.
    plain: Arc<()>,
}

impl Access {
    /// Reads the certificates that the configuration names.
    pub(crate) fn open(config: &Config) -> anyhow::Result<Self> {
        let tls = match &config.tls {
            None => None,
            Some(wanted) => {
                let tls = Tls::open(wanted.files.clone()).context("read the certificates")?;
                tls.check(&config.cluster.to_string(), Role::Node)?;
                if wanted.is_optional {
                    tracing::warn!(
                        "accepting callers without a certificate, because --tls is optional"
                    );
                    Some(tls.optional())
                } else {
                    Some(tls)
                }
            }
        };
        if tls.is_none() && !config.listen.ip().to_canonical().is_loopback() {
            tracing::warn!(
                listen = %config.listen,
                "TLS is off: anyone who can reach this address can read and change all data"
            );
        }
        Ok(Self { tls, plain: Arc::new(()) })
    }

    pub(crate) fn expiry(&self) -> Option<Expiry> {
        self.tls.as_ref().map(Tls::expiry)
    }

    /// Returns the number of connections to this node without TLS.
    pub(crate) fn plain_connections(&self) -> usize {
        Arc::strong_count(&self.plain) - 1
    }
}
