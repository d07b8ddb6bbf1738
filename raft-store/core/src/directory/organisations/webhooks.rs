//! Webhooks: endpoints that are told what happened to an organisation's events, and how far each was told.
//!
//! ```text
//!   in step --Missed--> late --CaughtUp to all that was missed--> in step
//!                        '--nothing was taken for days--> disabled, until somebody enables it
//! ```
//!
//! The servers that call an endpoint report the results. Missed changes are not stored here, but read from the feeds
//! again: there is one [`Late`] for each shard. The code handles these failures:
//! - One server reports that an endpoint caught up, while another passes it over since it was late a moment ago: what
//!   is passed over is reported as missed too, and it has caught up only once it is behind all of that.
//! - Two owners change an endpoint at once: each change needs the edition before it, so that none is lost unseen.
//! - The request that made an endpoint comes again after it was taken away: what is left of it refuses that.
//!
//! Invariant: what came up to `after` was taken or given up, and `after < until`.

use std::collections::BTreeMap;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{OrganisationId, UserId};
use rowlock_types::webhooks::{Endpoint, Report, Webhook};
use rowlock_types::{Answer, OrganisationChange, Refusal, Reply, SYSTEM};

use super::full;
use crate::directory::Directory;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::refuse;

/// Endpoints of one organisation.
pub const WEBHOOKS_MAX: usize = 8;
/// Limit of tombstones of removed endpoints. Past it the first is dropped.
const GONE_MAX: usize = 32;

/// By their numbers.
pub type Webhooks = BTreeMap<u128, Webhook>;

/// Returns the webhooks that were not removed.
pub(super) fn shown(webhooks: &Webhooks) -> Vec<(u128, Webhook)> {
    let here = webhooks.iter().filter(|(_, webhook)| !webhook.is_gone());
    here.map(|(&number, webhook)| (number, webhook.clone())).collect()
}

fn count_shown(webhooks: &Webhooks) -> usize {
    webhooks.values().filter(|webhook| !webhook.is_gone()).count()
}

/// Returns true if there are more than allowed.
pub(super) fn too_many(webhooks: &Webhooks) -> bool {
    let here = count_shown(webhooks);
    here > WEBHOOKS_MAX || webhooks.len() - here > GONE_MAX
}

/// Removes all endpoints, since nobody is left who could be told anything.
pub(super) fn remove_all(webhooks: &mut Webhooks, now_ms: u64) {
    for (number, _) in shown(webhooks) {
        remove(webhooks, now_ms, number);
    }
}

fn remove(webhooks: &mut Webhooks, now_ms: u64, number: u128) {
    webhooks.insert(number, Webhook::gone(now_ms));
    let gone = webhooks.iter().filter(|(_, webhook)| webhook.is_gone());
    let first = gone.clone().map(|(&number, webhook)| (webhook.taken_ms, number)).min();
    if let Some((_, first)) = first.filter(|_| gone.count() > GONE_MAX) {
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
        let is_here = webhooks.get(&number).is_some_and(|known| !known.is_gone());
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
        if known.is_gone() || !is_next {
            return Err(Refusal::of(ErrorCode::IdempotencyKeyReused));
        }
        known.set(now_ms, endpoint);
        return Ok(true);
    }
    if count_shown(webhooks) >= WEBHOOKS_MAX {
        return Err(full(WEBHOOKS_MAX));
    }
    let (late, deliveries) = (BTreeMap::new(), Vec::new());
    let made = Webhook { endpoint: endpoint.clone(), late, taken_ms: 0, deliveries };
    webhooks.insert(number, made);
    Ok(true)
}

impl Directory {
    /// Takes in a report on deliveries. Adds no change to the feed unless the endpoint is disabled: the process that
    /// follows the feed to call endpoints would otherwise make work for itself.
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
        if webhook.hear(now_ms, report) {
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
    fn who_is_passed_over_meanwhile_has_not_caught_up() {
        let mut webhook = webhook();
        let missed = |after, until| report(3, Progress::Missed { after, until }, &[]);
        webhook.hear(1_000, &missed(6, 7));
        webhook.hear(2_000, &missed(9, 12));
        webhook.hear(3_000, &report(3, Progress::CaughtUp { to: 10 }, &[204]));
        let expected = Late { after: 10, until: 12, since_ms: 3_000, tried_ms: 3_000, tries: 0 };
        assert_eq!(webhook.late, BTreeMap::from([(3, expected)]));
        webhook.hear(4_000, &report(3, Progress::CaughtUp { to: 12 }, &[204]));
        assert_eq!(webhook.late, BTreeMap::new());
        // The endpoint had caught up, but a server that did not know that has skipped it.
        webhook.hear(5_000, &missed(12, 13));
        assert_eq!(webhook.late.get(&3).map(|late| late.after), Some(12));
    }

    #[test]
    fn who_takes_nothing_for_days_is_disabled_and_one_message_alone_does_not_do_that() {
        let mut silent = webhook();
        silent.hear(0, &report(3, Progress::Missed { after: 6, until: 7 }, &[500]));
        let again = report(3, Progress::CaughtUp { to: 6 }, &[500]);
        assert!(!silent.hear(4 * DAY_MS, &again));
        assert_eq!(silent.late.get(&3).map(|late| late.tries), Some(1));
        let mut works = silent.clone();
        works.hear(4 * DAY_MS, &report(4, Progress::Taken, &[200]));
        assert!(!works.hear(5 * DAY_MS, &again));
        assert!(works.late.is_empty() && works.endpoint.enabled);
        assert!(silent.hear(5 * DAY_MS, &again));
        assert!(silent.late.is_empty() && !silent.endpoint.enabled);
        assert_eq!(silent.endpoint.edition, 2);
    }

    #[test]
    fn a_change_of_what_was_not_seen_is_refused() {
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
        assert_eq!(change(&mut webhooks, 9, 9, Some(&endpoint(1, true))), Err(full(8)));
        assert_eq!(change(&mut webhooks, 9, 8, None), Ok(true));
        assert_eq!(change(&mut webhooks, 9, 8, None), Ok(false));
    }

    #[test]
    fn what_was_taken_away_does_not_come_back_with_the_request_that_made_it() {
        let (mut webhooks, made) = (Webhooks::new(), endpoint(1, true));
        for number in 1..=40 {
            assert_eq!(change(&mut webhooks, 9, number, Some(&made)), Ok(true));
            assert_eq!(change(&mut webhooks, 9, number, None), Ok(true));
            let refused = Err(Refusal::of(ErrorCode::IdempotencyKeyReused));
            assert_eq!(change(&mut webhooks, 9, number, Some(&made)), refused);
        }
        assert_eq!((webhooks.len(), shown(&webhooks).len()), (GONE_MAX, 0));
        assert!(!too_many(&webhooks));
    }

    #[test]
    fn the_newest_deliveries_are_remembered() {
        let mut webhook = webhook();
        for status in 200..250 {
            webhook.hear(1, &report(3, Progress::Taken, &[status]));
        }
        assert_eq!(webhook.deliveries.len(), DELIVERIES_MAX);
        assert_eq!(webhook.deliveries.last().unwrap().status, 249);
    }
}
