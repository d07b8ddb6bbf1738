//! Webhooks: endpoints that receive the changes of an organisation's events, and the delivery progress of each.
//!
//! ```text
//!   current --Missed--> lagging --CaughtUp to all that was missed--> current
//!                        '--no delivery succeeds for days--> disabled, until somebody enables it
//! ```
//!
//! The servers that call an endpoint report the results. Missed changes are not stored here, but read from the feeds
//! again: there is one `Late` for each shard. The code handles these failures:
//! - One server reports that an endpoint caught up, while another still skips it as lagging: skipped changes are
//!   reported as missed too, and the endpoint has caught up only once it has received all of them.
//! - Two owners change an endpoint at once: each change must name the next edition, so no update is lost.
//! - The request that created an endpoint is repeated after its removal: the tombstone refuses it.
//!
//! Invariant: all changes up to `after` were delivered or abandoned, and `after < until`.

use std::collections::BTreeMap;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{OrganisationId, UserId};
use rowlock_types::webhooks::{Endpoint, Report, Webhook};
use rowlock_types::{Answer, OrganisationChange, Refusal, Reply, SYSTEM};

use super::limit_reached;
use crate::directory::Directory;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;

/// Limit of endpoints of one organisation.
pub const WEBHOOKS_MAX: usize = 8;
/// Limit of tombstones of removed endpoints. Beyond it, the oldest is dropped.
const TOMBSTONES_MAX: usize = 32;

/// An organisation's webhooks and tombstones, by number.
pub type Webhooks = BTreeMap<u128, Webhook>;

/// Returns the webhooks that were not removed.
pub(super) fn active(webhooks: &Webhooks) -> Vec<(u128, Webhook)> {
    let here = webhooks.iter().filter(|(_, webhook)| !webhook.is_tombstone());
    here.map(|(&number, webhook)| (number, webhook.clone())).collect()
}

fn count_active(webhooks: &Webhooks) -> usize {
    webhooks.values().filter(|webhook| !webhook.is_tombstone()).count()
}

/// Returns true if there are more endpoints or tombstones than allowed.
pub(super) fn exceeds_limits(webhooks: &Webhooks) -> bool {
    let here = count_active(webhooks);
    here > WEBHOOKS_MAX || webhooks.len() - here > TOMBSTONES_MAX
}

/// Removes all endpoints, because the organisation has no members left.
pub(super) fn remove_all(webhooks: &mut Webhooks, now_ms: u64) {
    for (number, _) in active(webhooks) {
        remove(webhooks, now_ms, number);
    }
}

fn remove(webhooks: &mut Webhooks, now_ms: u64, number: u128) {
    webhooks.insert(number, Webhook::tombstone(now_ms));
    let gone = webhooks.iter().filter(|(_, webhook)| webhook.is_tombstone());
    let first = gone.clone().map(|(&number, webhook)| (webhook.taken_ms, number)).min();
    if let Some((_, first)) = first.filter(|_| gone.count() > TOMBSTONES_MAX) {
        webhooks.remove(&first);
    }
}

/// Sets or removes an endpoint. Returns true if the endpoints changed.
pub(super) fn change(
    webhooks: &mut Webhooks,
    now_ms: u64,
    number: u128,
    endpoint: Option<&Endpoint>,
) -> Result<bool, Refusal> {
    let Some(endpoint) = endpoint else {
        let is_here = webhooks.get(&number).is_some_and(|known| !known.is_tombstone());
        if is_here {
            remove(webhooks, now_ms, number);
        }
        return Ok(is_here);
    };
    if let Some(known) = webhooks.get_mut(&number) {
        if known.endpoint == *endpoint {
            return Ok(false);
        }
        let is_next = known.endpoint.edition.checked_add(1) == Some(endpoint.edition);
        if known.is_tombstone() || !is_next {
            return Err(Refusal::of(ErrorCode::IdempotencyKeyReused));
        }
        known.set(now_ms, endpoint);
        return Ok(true);
    }
    if count_active(webhooks) >= WEBHOOKS_MAX {
        return Err(limit_reached(WEBHOOKS_MAX));
    }
    let (late, deliveries) = (BTreeMap::new(), Vec::new());
    let made = Webhook { endpoint: endpoint.clone(), late, taken_ms: 0, deliveries };
    webhooks.insert(number, made);
    Ok(true)
}

impl Directory {
    /// Records a delivery report. Adds no change to the feed unless the endpoint is disabled, since the webhook
    /// dispatcher would then read its own output.
    pub(super) fn report_webhook(
        &mut self,
        outbox: &mut Outbox,
        principal: UserId,
        organisation: OrganisationId,
        number: u128,
        report: &Report,
    ) -> Answer {
        let now_ms = outbox.clock.now_ms;
        let Some(known) = self.organisations.get_mut(&organisation) else {
            return refuse(ErrorCode::OrganisationNotFound);
        };
        if principal != SYSTEM {
            return refuse(ErrorCode::NotAllowed);
        }
        let webhook = known.webhooks.get_mut(&number).filter(|it| it.endpoint.enabled);
        let Some(webhook) = webhook else { return Ok(Reply::Done) };
        if webhook.apply_report(now_ms, report) {
            let change = OrganisationChange::Changed { organisation };
            self.organisation_changed(outbox, organisation, change);
        } else {
            outbox.touch(RecordKey::Organisation(organisation));
        }
        Ok(Reply::Done)
    }
}

#[cfg(test)]
mod tests {
    use rowlock_types::webhooks::{DELIVERIES_MAX, Delivery, FAILING_MS_MAX, Late, Progress};

    use super::*;

    const DAY_MS: u64 = FAILING_MS_MAX / 5;

    fn endpoint(edition: u32, enabled: bool) -> Endpoint {
        let url = "https://example.org/hook".to_owned();
        Endpoint { edition, url, kinds: Vec::new(), enabled, secrets: vec![(1, 0)] }
    }

    fn webhook() -> Webhook {
        let mut webhooks = Webhooks::new();
        assert_eq!(change(&mut webhooks, 0, 1, Some(&endpoint(1, true))), Ok(true));
        webhooks.remove(&1).unwrap()
    }

    fn report(shard: u32, progress: Progress, statuses: &[u32]) -> Report {
        let delivery = |&status: &u32| {
            let kind = "booking.confirmed".to_owned();
            Delivery { shard, revision: 7, kind, at_ms: 5, status }
        };
        Report { shard, progress, deliveries: statuses.iter().map(delivery).collect() }
    }

    #[test]
    fn endpoint_skipped_during_catch_up_is_still_lagging() {
        let mut webhook = webhook();
        let missed = |after, until| report(3, Progress::Missed { after, until }, &[]);
        webhook.apply_report(1_000, &missed(6, 7));
        webhook.apply_report(2_000, &missed(9, 12));
        webhook.apply_report(3_000, &report(3, Progress::CaughtUp { to: 10 }, &[204]));
        let expected = Late { after: 10, until: 12, since_ms: 3_000, tried_ms: 3_000, tries: 0 };
        assert_eq!(webhook.late, BTreeMap::from([(3, expected)]));
        webhook.apply_report(4_000, &report(3, Progress::CaughtUp { to: 12 }, &[204]));
        assert_eq!(webhook.late, BTreeMap::new());
        // The endpoint had caught up, but a server that did not know that has skipped it.
        webhook.apply_report(5_000, &missed(12, 13));
        assert_eq!(webhook.late.get(&3).map(|late| late.after), Some(12));
    }

    #[test]
    fn endpoint_is_disabled_only_if_all_deliveries_fail_for_days() {
        let mut silent = webhook();
        silent.apply_report(0, &report(3, Progress::Missed { after: 6, until: 7 }, &[500]));
        let again = report(3, Progress::CaughtUp { to: 6 }, &[500]);
        assert!(!silent.apply_report(4 * DAY_MS, &again));
        assert_eq!(silent.late.get(&3).map(|late| late.tries), Some(1));
        let mut works = silent.clone();
        works.apply_report(4 * DAY_MS, &report(4, Progress::Taken, &[200]));
        assert!(!works.apply_report(5 * DAY_MS, &again));
        assert!(works.late.is_empty() && works.endpoint.enabled);
        assert!(silent.apply_report(5 * DAY_MS, &again));
        assert!(silent.late.is_empty() && !silent.endpoint.enabled);
        assert_eq!(silent.endpoint.edition, 2);
    }

    #[test]
    fn update_with_wrong_edition_is_refused() {
        let mut webhooks = Webhooks::new();
        let mut set =
            |edition, enabled| change(&mut webhooks, 9, 1, Some(&endpoint(edition, enabled)));
        assert_eq!((set(1, true), set(1, true)), (Ok(true), Ok(false)));
        assert_eq!(set(2, false), Ok(true));
        let refused = Err(Refusal::of(ErrorCode::IdempotencyKeyReused));
        assert_eq!((set(2, true), set(4, true)), (refused.clone(), refused));
        assert_eq!(set(3, true), Ok(true));
        for number in 2..=8 {
            assert_eq!(change(&mut webhooks, 9, number, Some(&endpoint(1, true))), Ok(true));
        }
        assert_eq!(change(&mut webhooks, 9, 9, Some(&endpoint(1, true))), Err(limit_reached(8)));
        assert_eq!(change(&mut webhooks, 9, 8, None), Ok(true));
        assert_eq!(change(&mut webhooks, 9, 8, None), Ok(false));
    }

    #[test]
    fn removed_endpoint_is_not_recreated_by_a_retry() {
        let (mut webhooks, made) = (Webhooks::new(), endpoint(1, true));
        for number in 1..=40 {
            assert_eq!(change(&mut webhooks, 9, number, Some(&made)), Ok(true));
            assert_eq!(change(&mut webhooks, 9, number, None), Ok(true));
            let refused = Err(Refusal::of(ErrorCode::IdempotencyKeyReused));
            assert_eq!(change(&mut webhooks, 9, number, Some(&made)), refused);
        }
        assert_eq!((webhooks.len(), active(&webhooks).len()), (TOMBSTONES_MAX, 0));
        assert!(!exceeds_limits(&webhooks));
    }

    #[test]
    fn the_newest_deliveries_are_remembered() {
        let mut webhook = webhook();
        for status in 200..250 {
            webhook.apply_report(1, &report(3, Progress::Taken, &[status]));
        }
        assert_eq!(webhook.deliveries.len(), DELIVERIES_MAX);
        assert_eq!(webhook.deliveries.last().unwrap().status, 249);
    }
}
