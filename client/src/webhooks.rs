//! Webhooks of organisations: URLs that are called when something happens, and the progress of their deliveries. Set
//! and reported by [`OrganisationOrder`](crate::organisations::OrganisationOrder).

use rowlock_proto::v1;
use rowlock_proto::v1::report_webhook::Progress as Kind;

use crate::wire::{FromWire, IntoWire};

/// Deliveries that one report may have; as many are remembered.
pub const DELIVERIES_MAX: usize = 32;
/// Secrets that an endpoint may have at a time.
pub const SECRETS_MAX: usize = 4;

/// URL that is called, and its settings.
#[derive(Clone, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = WebhookEndpoint)]
pub struct Endpoint {
    /// Version of these settings, which increases with each change. A change based on an older version is refused with
    /// `idempotency-key-reused`.
    pub edition: u32,
    pub url: String,
    /// Kinds of events that are sent; empty: all.
    pub kinds: Vec<String>,
    pub enabled: bool,
    /// Numbers that the secrets are made from, the newest last, each with the time until which it signs (0: without
    /// end).
    pub secrets: Vec<(u128, u64)>,
}

// The URL may contain a secret, so it is not shown.
impl std::fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Endpoint").field("edition", &self.edition).finish_non_exhaustive()
    }
}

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

/// Changes that were not delivered: after `after`, up to `until`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromWire)]
#[wire(message = WebhookLate, except(shard))]
pub struct Late {
    pub after: u64,
    pub until: u64,
    /// Time since which deliveries fail.
    pub since_ms: u64,
    pub tried_ms: u64,
    /// Number of tries since it last took something.
    pub tries: u32,
}

/// One message, identified by the change that it reports.
#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = WebhookDelivery)]
pub struct Delivery {
    pub shard: u32,
    pub revision: u64,
    pub kind: String,
    pub at_ms: u64,
    /// HTTP status of the answer; 0: there was none.
    pub status: u32,
}

impl Delivery {
    /// True if the answer had a status from 200 to 299.
    pub const fn was_taken(&self) -> bool {
        self.status >= 200 && self.status < 300
    }
}

/// Outcome of the messages about a shard's changes.
#[derive(Clone, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = ReportWebhook, except(webhook))]
pub struct Report {
    pub shard: u32,
    pub progress: Progress,
    pub deliveries: Vec<Delivery>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// Everything was delivered.
    Taken,
    /// The changes after `after`, up to `until`, are still to be delivered.
    Missed { after: u64, until: u64 },
    /// Nothing that was missed is left up to here.
    CaughtUp { to: u64 },
}

/// Written by hand, because one variant is the absence of the oneof.
#[doc(hidden)]
impl IntoWire<Option<Kind>> for Progress {
    fn into_wire(self) -> Option<Kind> {
        match self {
            Self::Taken => None,
            Self::Missed { after, until } => Some(Kind::Missed(v1::WebhookMissed { after, until })),
            Self::CaughtUp { to } => Some(Kind::CaughtUp(to)),
        }
    }
}
