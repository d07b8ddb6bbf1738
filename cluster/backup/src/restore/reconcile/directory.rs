//! Reconciles events with their venues and runs, and organisations with their members, names and tills.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use rowlock_client::key::request_key;
use rowlock_client::organisations::{MemberRole, Organisation, OrganisationOrder};
use rowlock_client::types::{
    ErrorCode, Event, EventId, EventState, OrganisationId, ShardId, UserId, Venue,
};
use rowlock_client::{CLUSTER, Error};
use rowlock_cluster_base::reporter::Reporter;
use rowlock_facts::attributes;
use rowlock_facts::attributes::keys::brand_name::CLAIM;
use rowlock_facts::attributes::keys::event::RUN;
use rowlock_facts::attributes::keys::organisation::{FORMER_SLUGS, HOST, SLUG};
use rowlock_facts::attributes::names::BrandName;
use rowlock_facts::attributes::values::NameClaim;

use super::{CALLS_IN_FLIGHT, Finding, PAGE, Reconciler, optional};
use crate::time;

const INVITE_OWNER: &str = "If no owner can sign in, have an administrator invite one.";

impl Reconciler<'_> {
    pub(super) async fn directory(
        &self,
        events: &[Event],
        reporter: Reporter,
    ) -> Result<Vec<Finding>, Error> {
        let (venues, organisations) = (self.client.venues().await?, self.organisations().await?);
        let mut found = self.colliding_dates(events).await?;
        // Programs on the client may name venues and organisations that never existed, so only new events count.
        let mut known: BTreeSet<_> = venues.iter().map(|it| it.id).collect();
        for event in events.iter().filter(|it| self.may_lack(it.spec.venue.slot(), it.created_ms)) {
            if known.insert(event.spec.venue) {
                found.push(self.make_venue(event).await?);
            }
        }
        let of_events = events.iter().filter_map(|it| {
            let id = it.spec.organisation.filter(|id| self.may_lack(id.slot(), it.created_ms))?;
            Some((id, it.id.to_string()))
        });
        let of_venues = venues.iter().filter_map(|it| {
            let id =
                it.venue.organisation.filter(|id| self.ends_before(id.slot(), it.id.slot()))?;
            Some((id, it.id.to_string()))
        });
        let mut sellers: BTreeSet<_> = organisations.iter().map(|it| it.id).collect();
        for (id, related) in Vec::from_iter(of_events.chain(of_venues)) {
            if sellers.insert(id) {
                found.push(self.make_organisation(id, related).await?);
            }
        }
        // Events without an organisation have shifts too.
        found.extend(self.shifts(OrganisationId(0)).await?);
        let progress = reporter.progress("reconciling organisations");
        progress.set_length(organisations.len() as u64);
        let checks = organisations.iter().map(async |it| {
            let found =
                [self.members(it).await?, self.names(it.id).await?, self.shifts(it.id).await?];
            progress.inc(1);
            Ok::<_, Error>(found.concat())
        });
        found.extend(stream::iter(checks).buffer_unordered(CALLS_IN_FLIGHT).try_concat().await?);
        progress.finish_and_clear();
        Ok(found)
    }

    async fn organisations(&self) -> Result<Vec<Organisation>, Error> {
        let mut all = Vec::new();
        for shard in (0..self.client.shard_count()).map(ShardId) {
            let mut after = None;
            loop {
                let page = self.client.organisations_of(shard, after, PAGE).await?.value;
                after = page.items.last().filter(|_| page.more).map(|it| it.id);
                all.extend(page.items);
                if after.is_none() {
                    break;
                }
            }
        }
        Ok(all)
    }

    async fn colliding_dates(&self, events: &[Event]) -> Result<Vec<Finding>, Error> {
        let mut by_time = BTreeMap::<_, BTreeSet<EventId>>::new();
        for event in events.iter().filter(|it| it.state != EventState::Cancelled) {
            by_time.entry((event.spec.venue, event.spec.date_ms)).or_default().insert(event.id);
        }
        let mut found = Vec::new();
        for same_time in by_time.into_values().filter(|it| it.len() > 1) {
            let mut runs = BTreeMap::new();
            for event in same_time {
                let run =
                    attributes::read(&self.client, event).await?.get_or_log(RUN).unwrap_or(event);
                if let Some(other) = runs.insert(run, event) {
                    let action = "Two dates of a run have the same time: move or cancel one before sales go on.";
                    found.push(Finding::open("dates-collide", event, other, action));
                }
            }
        }
        Ok(found)
    }

    /// An event has a copy of all but its venue's address and attributes.
    async fn make_venue(&self, event: &Event) -> Result<Finding, Error> {
        let (client, spec) = (&self.client, event.spec.clone());
        let map = client.seat_map(event.id.slot(), spec.map).await?;
        let venue = Venue {
            name: spec.venue_name,
            city: spec.city,
            country: spec.country,
            address: String::new(),
            position_e6: spec.position_e6,
            map: client.put_seat_map(spec.venue.slot(), &map, CLUSTER).await?,
            capacity: event.counts.total,
            time_zone: spec.time_zone,
            organisation: spec.organisation,
        };
        Ok(match client.put_venue(spec.venue, venue, CLUSTER, request_key()).await {
            Ok(_) => Finding {
                action: "Enter its address again.",
                ..Finding::repaired("venue-lost", spec.venue, event.id)
            },
            Err(Error::Refused(_)) => Finding::open(
                "venue-lost",
                spec.venue,
                event.id,
                "Create a new venue for further events.",
            ),
            Err(error) => return Err(error),
        })
    }

    /// Makes an organisation without members.
    async fn make_organisation(
        &self,
        id: OrganisationId,
        related: String,
    ) -> Result<Finding, Error> {
        // It can't be created without an owner. Nobody can sign in as this one.
        let owner = UserId(rand::random());
        self.client.create_organisation(id, &id.to_string(), owner, CLUSTER, request_key()).await?;
        self.remove_member(id, owner).await?;
        let action = "Have an administrator invite its owner, who enters its name, members, keys and webhooks again.";
        Ok(Finding { action, ..Finding::repaired("organisation-lost", id, related) })
    }

    async fn remove_member(&self, id: OrganisationId, user: UserId) -> Result<(), Error> {
        let order = OrganisationOrder::Remove(user);
        self.client.change_organisation(id, order, CLUSTER, request_key()).await.map(drop)
    }

    async fn members(&self, organisation: &Organisation) -> Result<Vec<Finding>, Error> {
        let (id, mut found) = (organisation.id, Vec::new());
        for &(user, role) in &organisation.members {
            if self.client.account(user).await?.value.deleted {
                found.push(match self.remove_member(id, user).await {
                    Ok(()) => Finding::repaired("member-deleted", id, user),
                    Err(error) if error.code() == Some(ErrorCode::LastOwner) => {
                        Finding::open("owner-lost", id, user, INVITE_OWNER)
                    }
                    Err(error) => return Err(error),
                });
            } else if role == MemberRole::Owner
                && self.ends_before(user.slot(), id.slot())
                && self.may_lack(user.slot(), organisation.created_ms)
                && optional(self.client.user(user).await)?.is_none()
            {
                found.push(Finding::open("owner-lost", id, user, INVITE_OWNER));
            }
        }
        Ok(found)
    }

    /// Returns an organisation's unique names, each with the holder of its claim.
    async fn names_of(&self, id: OrganisationId) -> Result<Vec<(BrandName, String)>, Error> {
        let stored = attributes::read(&self.client, id).await?;
        let slugs =
            stored.get(SLUG)?.into_iter().chain(stored.get(FORMER_SLUGS)?.unwrap_or_default());
        let host = stored.get(HOST)?.map(|host| (BrandName::host(&host), host));

        Ok(slugs.map(|slug| (BrandName::slug(&slug), slug)).chain(host).collect())
    }

    async fn names(&self, id: OrganisationId) -> Result<Vec<Finding>, Error> {
        let mut found = Vec::new();
        for name in self.names_of(id).await? {
            let holder = name.0;
            let stored = attributes::read(&self.client, holder).await?;
            // An unreadable claim is repaired like a missing one.
            let claimant = stored.get_or_log(CLAIM).map(|claim| claim.organisation);
            let is_taken = match claimant {
                Some(claimant) if claimant == id => continue,
                Some(other) => self.names_of(other).await?.contains(&name),
                None => false,
            };
            let claim = NameClaim { organisation: id, since_ms: time::to_ms(Timestamp::now()) };
            found.push(if !is_taken && self.claim(holder, CLAIM, &stored, claim).await? {
                Finding::repaired("name-unclaimed", id, name.1)
            } else {
                Finding::open("name-taken", id, name.1, "The name leads to another organisation: remove it from the wrong one, and set it again.")
            });
        }
        Ok(found)
    }

    /// Opens the tills of the shifts that began after some shard's end.
    async fn shifts(&self, seller: OrganisationId) -> Result<Vec<Finding>, Error> {
        let earliest = self.ends.iter().map(|it| time::to_ms(it.until)).min().unwrap_or(0);
        let shifts = self.client.shifts(seller, None, earliest..u64::MAX).await?.value;
        let mut found = Vec::new();
        for shift in shifts.into_iter().filter(|it| it.end.is_none()) {
            // Under the shift's own key, this changes nothing else.
            self.client
                .open_shift(seller, shift.clerk, &shift.currency, shift.float, shift.id)
                .await?;
            let action =
                "The totals of this clerk's shift may be too low: close it, and open a new one.";
            found.push(Finding::open("shift-incomplete", seller, shift.clerk, action));
        }
        Ok(found)
    }
}
