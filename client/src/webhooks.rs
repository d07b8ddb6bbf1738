//! Webhooks of organisations: URLs that are called when something happens, and the progress of their deliveries. Set
//! and reported by [`OrganisationOrder`](crate::organisations::OrganisationOrder).

pub use rowlock_types::webhooks::{Delivery, Endpoint, Late, Progress, Report};

use crate::wire::FromWire;

/// Deliveries that one report may have; as many are remembered.
pub const DELIVERIES_MAX: usize = 32;
/// Secrets that an endpoint may have at a time.
pub const SECRETS_MAX: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Webhook, except(webhook))]
pub struct Webhook {
    pub endpoint: Endpoint,
    /// Changes that it has not taken yet, by shard.
    pub late: Vec<(u32, Late)>,
    /// Time of the last successful delivery.
    pub taken_ms: u64,
    /// The newest last.
    pub deliveries: Vec<Delivery>,
}
