//! Daily budgets of the emails that an organisation's staff cause.
//! They keep one organisation from spoiling the sender's reputation, or using up the mail provider's quota, for all.
//!
//! A request that does nothing but send emails is refused. Any other succeeds, and its emails wait in the queue. A message
//! that reaches a limit halfway waits as an operation.
//!
//! The cluster counts, so the budgets hold across API servers and restarts. While a seller's shard does not
//! answer, requests that need its budget fail, and each server counts the queue's emails for itself.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::budgets::{Charge, Counter, DAY_MS};
use rowlock_client::types::{BookingId, Event, OrganisationId, RequestKey};
use rowlock_client::{Client, Error};
use rowlock_proto::ErrorCode;
use serde_json::json;
use sha2::{Digest as _, Sha256};

/// The daily limits. `u32::MAX` stands for none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EmailLimits {
    /// Limits of different texts. The first also limits the reminders to all subscribers of a season.
    pub event_messages: u32,
    pub seller_messages: u32,
    /// Limits of one booking. They are separate, so that an address can be corrected after many emails to the wrong one.
    pub booking_emails: u32,
    pub booking_addresses: u32,
    /// Limit of a seller's emails of all kinds.
    pub seller_emails: u32,
}

impl EmailLimits {
    pub const DEFAULT: Self = Self {
        event_messages: 5,
        seller_messages: 20,
        booking_emails: 5,
        booking_addresses: 10,
        seller_emails: 50_000,
    };
}

/// The ways in which staff have a booking's tickets sent.
#[derive(Clone, Copy, Debug)]
pub enum BookingEmail {
    /// The repeats of the request with this key count once.
    Resent(RequestKey),
    NewAddress,
}

const BOOKING_EMAILS: (&str, &str) = ("booking-emails", "emails for a booking");

/// One of a seller's budgets, and a charge to it.
struct Cost {
    /// Clients see the name in `violatedPolicies`. The cluster stores its hash.
    policy: &'static str,
    /// The unit and scope of the limit, for the refusal.
    unit: &'static str,
    charge: Charge,
}

impl Cost {
    /// Charges for `item`, which counts once, to the counter that `policy` has for `subject`.
    fn new(
        (policy, unit): (&'static str, &'static str),
        (subject, item): (&[u8], &[u8]),
        amount: u32,
        limit: u32,
    ) -> Self {
        let counter = hash(&[policy.as_bytes(), subject].concat());
        Self { policy, unit, charge: Charge { counter, item: hash(item), amount, limit } }
    }
}

/// Returns the owner of the budgets for an event. Events of no organisation share one.
pub fn seller_of(event: &Event) -> OrganisationId {
    event.spec.organisation.unwrap_or(OrganisationId(0))
}

pub(super) fn hash(bytes: &[u8]) -> u64 {
    Sha256::digest(bytes).first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
}

#[derive(Debug)]
pub struct EmailBudget {
    limits: EmailLimits,
    /// Today's count of each seller's emails, by day and seller, while the cluster can't keep it.
    local: Mutex<HashMap<(u64, OrganisationId), Counter>>,
}

impl EmailBudget {
    pub(crate) fn new(limits: EmailLimits) -> Self {
        Self { limits, local: Mutex::default() }
    }

    /// Charges for a message to an event's ticket holders, which `text` identifies, so that a repeat is free. It also
    /// charges for the email with the key `first_email`, which [`Self::admit`] then allows.
    pub(crate) async fn spend_on_message(
        &self,
        inventory: &Client,
        event: &Event,
        text: &[u8],
        first_email: Option<&str>,
    ) -> Result<(), Problem> {
        let of_event = ("event-messages", "messages for an event");
        let of_seller = ("organisation-messages", "different messages for an organisation");
        let mut costs = vec![
            Cost::new(of_event, (&event.id.to_bytes(), text), 1, self.limits.event_messages),
            Cost::new(of_seller, (&[], text), 1, self.limits.seller_messages),
        ];
        costs.extend(first_email.map(|key| self.emails(key.as_bytes(), 1)));
        self.spend(inventory, event, &costs).await
    }

    /// Charges for an email that staff have sent to the buyer of a booking.
    pub async fn spend_on_booking(
        &self,
        inventory: &Client,
        event: &Event,
        booking: BookingId,
        kind: BookingEmail,
    ) -> Result<(), Problem> {
        let (policy, limit, item) = match kind {
            BookingEmail::Resent(key) => {
                (BOOKING_EMAILS, self.limits.booking_emails, key.to_bytes())
            }
            BookingEmail::NewAddress => (
                ("booking-addresses", "new addresses for a booking"),
                self.limits.booking_addresses,
                rand::random(),
            ),
        };
        let cost = Cost::new(policy, (&booking.to_bytes(), &item), 1, limit);
        self.spend(inventory, event, &[cost, self.emails(&item, 1)]).await
    }

    /// Charges for a reminder to one subscriber. The queue charges the seller's emails when it sends it.
    pub(crate) async fn spend_on_reminder(
        &self,
        inventory: &Client,
        event: &Event,
        lead: BookingId,
    ) -> Result<(), Problem> {
        let item = rand::random::<[u8; 8]>();
        let limit = self.limits.booking_emails;
        let cost = Cost::new(BOOKING_EMAILS, (&lead.to_bytes(), &item), 1, limit);
        self.spend(inventory, event, &[cost]).await
    }

    /// Like [`Self::spend_on_reminder`], for all subscribers of a season. `event` is any of its dates.
    pub(crate) async fn spend_on_season_reminder(
        &self,
        inventory: &Client,
        event: &Event,
        season: &str,
    ) -> Result<(), Problem> {
        let policy = ("season-reminders", "reminders to all subscribers of a season");
        let item = rand::random::<[u8; 8]>();
        let cost = Cost::new(policy, (season.as_bytes(), &item), 1, self.limits.event_messages);
        self.spend(inventory, event, &[cost]).await
    }

    /// Charges for the email with this key, or returns false if it has to wait.
    pub(crate) async fn admit(
        &self,
        inventory: &Client,
        seller: OrganisationId,
        key: &str,
    ) -> bool {
        if self.limits.seller_emails == u32::MAX {
            return true;
        }
        let charge = self.emails(key.as_bytes(), 1).charge;
        match inventory.spend_budget(seller, &[charge]).await {
            Ok(_) => true,
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::RateLimited => false,
            // The feeds of other shards must go on while the seller's is down or sealed.
            Err(_) => self.admit_locally(seller, &charge),
        }
    }

    /// Counts an email at this server alone, or returns false if it is over the limit.
    fn admit_locally(&self, seller: OrganisationId, charge: &Charge) -> bool {
        let today = time::now_ms() / DAY_MS;
        let mut counters = self.local.lock().unwrap_or_else(PoisonError::into_inner);
        counters.retain(|&(day, _), _| day == today);

        let counter = counters.entry((today, seller)).or_default();
        let is_allowed = counter.allows(charge);
        if is_allowed {
            counter.add(charge);
        }
        is_allowed
    }

    fn emails(&self, item: &[u8], count: u32) -> Cost {
        let policy = ("organisation-emails", "emails for an organisation");
        Cost::new(policy, (&[], item), count, self.limits.seller_emails)
    }

    async fn spend(
        &self,
        inventory: &Client,
        event: &Event,
        costs: &[Cost],
    ) -> Result<(), Problem> {
        let charges: Vec<Charge> = costs.iter().map(|cost| cost.charge).collect();
        let over = match inventory.spend_budget(seller_of(event), &charges).await {
            Ok(_) => None,
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::RateLimited => {
                usize::try_from(refusal.limit).ok()
            }
            Err(error) => return Err(error.into()),
        };
        let Some(Cost { policy, unit, charge }) = over.and_then(|at| costs.get(at)) else {
            return Ok(());
        };
        let detail = format!(
            "the daily limit of {} {unit} has been reached; try again after midnight UTC",
            charge.limit
        );
        Err(Problem::new(ErrorCode::RateLimited, detail)
            .with("violatedPolicies", json!([policy]))
            .retry_after((DAY_MS - time::now_ms() % DAY_MS).div_ceil(1_000)))
    }
}
