//! Reconciles what spans shards, once a restore has ended them at different times.
//!
//! Seats, bookings, money, promotions and access codes lie in their event's shard, and are whole at any index. For the
//! rest, the shard that ends earlier lacks something that a later one refers to:
//!
//! | the earlier shard lacks | effect | remedy |
//! |---|---|---|
//! | the finalised cluster version | it refuses commands that the others rely on | raised here |
//! | an event's venue | the event can't be edited or copied | made again from the event |
//! | the organisation of an event or a venue | no member can manage them | made again; its owner is reported as lost |
//! | the account of a new organisation's owner | the same | reported |
//! | the account of a buyer or a ticket's holder | the ticket admits, but they can't open it | reported |
//! | the end of a deleted account's memberships and buyer details | personal data return | removed again |
//! | the claim of a short name, host name or shop's reference | it leads nowhere, and can be taken | claimed again, or reported if taken |
//! | the move of a run's date, whose time another has taken | one seat has two owners | reported |
//! | a till, or sales in a shift's opening sums | sales are not counted; the shift can't close | opened again and reported; `close_shift` allows for it |
//! | one half of a moved order | both tickets admit, or neither | API servers complete or refund it; reported |
//! | a sale in a user's list, or the row or membership itself | the list is wrong | the consumer `user-lists` reads all again |
//! | a receipt, or its number | a number could be issued twice | each restore begins a new series |
//! | payments and refunds | the provider disagrees | API servers compare from the earliest end on |
//! | changes that consumers have seen | positions would name other changes | revisions skip ahead, and consumers are told |
//! | events and bookings whose numbers are used again | old references could name new ones | ids have a part of their request's key |
//! | an identity's link, or its account | the identity can't sign in | the next sign-in completes it, as after a crash |
//! | a request's record, a daily budget, a queued email | as in any restore | `differences.rs` |
//!
//! Invariant: every repair uses ordinary commands, and is safe to repeat, also while the cluster sells.

mod directory;
mod orders;

use std::fmt::Display;
use std::time::Duration;

use anyhow::Context as _;
use rowlock_client::key::request_key;
use rowlock_client::types::{ErrorCode, Slot};
use rowlock_client::{Answered, CLUSTER, Client, Error};
use rowlock_cluster_admin::upgrade::{self, Survey};
use rowlock_cluster_base::reporter::Reporter;
use rowlock_facts::attributes::{self, AttributesOf, Holder, Key, Patch};
use serde::Serialize;

use crate::source::ShardEnd;
use crate::time;

/// Allows for the difference between the clocks of two shards.
const CLOCK_MARGIN_MS: u64 = 1_000;
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
const PAGE: u32 = 1_000;
const CALLS_IN_FLIGHT: usize = 64;

/// Two shards that disagreed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    pub kind: &'static str,
    /// The thing that is affected.
    pub id: String,
    /// Its counterpart in the other shard.
    pub related: String,
    pub repaired: bool,
    /// Empty if there is nothing to do.
    pub action: &'static str,
}

impl Finding {
    fn repaired(kind: &'static str, id: impl Display, related: impl Display) -> Self {
        Self { kind, id: id.to_string(), related: related.to_string(), repaired: true, action: "" }
    }

    fn open(
        kind: &'static str,
        id: impl Display,
        related: impl Display,
        action: &'static str,
    ) -> Self {
        Self { repaired: false, action, ..Self::repaired(kind, id, related) }
    }
}

/// Formats sorted findings for a terminal.
pub fn text(findings: &[Finding]) -> String {
    if findings.is_empty() {
        return "No references between shards needed a repair.".to_owned();
    }
    let mut text = "The shards end at different times, with these effects:\n".to_owned();
    for same in findings.chunk_by(|one, other| (one.kind, one.action) == (other.kind, other.action))
    {
        for Finding { kind, id, related, repaired, .. } in same {
            text += &format!(
                "\n- {kind}: {id} ({related}){}",
                if *repaired { ", repaired" } else { "" }
            );
        }
        if !same[0].action.is_empty() {
            text += &format!("\n  To do: {}", same[0].action);
        }
    }
    text
}

struct Reconciler<'a> {
    client: Client,
    /// By old shard.
    ends: &'a [ShardEnd],
}

/// Repairs the restored cluster at `endpoints`, and returns the findings in order.
pub(super) async fn run(
    endpoints: &[String],
    ends: &[ShardEnd],
    reporter: Reporter,
) -> Vec<Finding> {
    let mut found = Vec::new();
    // The cluster serves by now, so a failure must not look like that of the restore.
    if let Err(error) = Box::pin(repair(endpoints, ends, reporter, &mut found)).await {
        let action = "Run the same restore again, which only reconciles.";
        found.push(Finding::open("not-reconciled", "cluster", format!("{error:#}"), action));
    }
    found.sort();
    found.dedup();
    found
}

async fn repair(
    endpoints: &[String],
    ends: &[ShardEnd],
    reporter: Reporter,
    found: &mut Vec<Finding>,
) -> anyhow::Result<()> {
    if ends.len() == 1 {
        return Ok(());
    }
    let reconciler = Reconciler {
        client: rowlock_cluster_admin::client(endpoints.to_vec(), CALL_TIMEOUT).await?,
        ends,
    };
    let events = reconciler.client.events().await.context("list the events")?;
    found.extend(raise_versions(endpoints, reporter).await?);
    found.extend(Box::pin(reconciler.directory(&events, reporter)).await?);
    // Reading all orders takes long, and shards with one end were cut milliseconds apart.
    if ends.iter().any(|it| it.until != ends[0].until) {
        found.extend(Box::pin(reconciler.orders(&events, reporter)).await?);
    }
    Ok(())
}

async fn raise_versions(endpoints: &[String], reporter: Reporter) -> anyhow::Result<Vec<Finding>> {
    let survey = Survey::take(endpoints).await?;
    let version = survey.shards.iter().filter_map(|it| it.cluster_version).max().unwrap_or(0);
    let behind =
        survey.shards.iter().filter(|it| it.cluster_version.is_some_and(|own| own < version));
    let found: Vec<_> =
        behind.map(|it| Finding::repaired("version-behind", it.id, version)).collect();
    if !found.is_empty() {
        upgrade::raise_all(endpoints, survey, version, reporter).await?;
    }
    Ok(found)
}

impl Reconciler<'_> {
    /// Returns the end of the old shard that had a slot.
    fn end_of(&self, slot: Slot) -> &ShardEnd {
        &self.ends[usize::from(slot.number()) % self.ends.len()]
    }

    /// Returns true if a slot may lack what was written at this time.
    fn may_lack(&self, slot: Slot, at_ms: u64) -> bool {
        time::to_ms(self.end_of(slot).until) <= at_ms.saturating_add(CLOCK_MARGIN_MS)
    }

    fn ends_before(&self, slot: Slot, other: Slot) -> bool {
        self.end_of(slot).until < self.end_of(other).until
    }

    /// Replaces a name's claim. Returns false if it has changed since it was read.
    async fn claim<H: Holder, V: Clone>(
        &self,
        name: H,
        key: Key<H, V>,
        read: &AttributesOf<H>,
        new: V,
    ) -> Result<bool, Error> {
        let patch = Patch::default().only_if_unchanged(key.clone(), read).set(key, new);
        match attributes::write(&self.client, name, patch, CLUSTER, request_key()).await {
            Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => Ok(false),
            claimed => claimed.map(|_| true),
        }
    }
}

/// Returns `None` if the thing does not exist.
fn optional<T>(answer: Result<Answered<T>, Error>) -> Result<Option<T>, Error> {
    use ErrorCode::{BookingNotFound, EventNotFound, UserNotFound};
    match answer {
        Err(error)
            if matches!(error.code(), Some(BookingNotFound | EventNotFound | UserNotFound)) =>
        {
            Ok(None)
        }
        answer => answer.map(|it| Some(it.value)),
    }
}
