//! The operation that gives one event its new seat map, and then puts the seats that the plan has again back on sale. API
//! servers and `rowctl` both begin it, and either can finish it.
//!
//! The goal has the old and the new map, and not the renames, so no runner swaps a label twice.

use rowlock_client::key::request_key;
use rowlock_client::plan_changes::{PlanPreview, SEATS_MAX};
use rowlock_client::types::{Event, EventId};
use rowlock_client::{Client, Error};
use rowlock_proto::{ErrorCode, OrganisationId, RequestKey, SeatMapHash, UserId};
use serde::{Deserialize, Serialize};

use crate::attributes::keys::event::ANNOUNCED_MAP;
use crate::attributes::{self, Patch};
use crate::hall_operation::encode;

pub const KIND: &str = "change-event-plan";

#[derive(Debug, Deserialize, Serialize)]
pub struct Goal {
    event: u128,
    organisation: Option<u128>,
    from: [u8; 32],
    to: [u8; 32],
    removed: Vec<u32>,
    restored: Vec<u32>,
}

impl Goal {
    /// Stores the new map, which nobody sees before the event has it.
    pub async fn prepare(
        client: &Client,
        event: &Event,
        plan: PlanPreview,
        user: UserId,
    ) -> Result<Self, Error> {
        let to = client.put_seat_map(event.id.slot(), &encode(&plan.change.map)?, user).await?;

        Ok(Self {
            event: event.id.0,
            organisation: event.spec.organisation.map(|id| id.0),
            from: plan.from.0,
            to: to.0,
            removed: plan.change.removed,
            restored: plan.restored,
        })
    }

    pub const fn event(&self) -> EventId {
        EventId(self.event)
    }

    pub fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    pub const fn new_map(&self) -> SeatMapHash {
        SeatMapHash(self.to)
    }

    /// Makes the change, or the rest of it. `key` is that of its request. After a refusal, the event is as it was.
    pub async fn carry_out(
        &self,
        client: &Client,
        user: UserId,
        key: RequestKey,
    ) -> Result<(), Error> {
        Box::pin(self.replace(client, user, key)).await?;

        // A refusal means that a seat has changed since the reading, so the next try leaves it out.
        let restored = Box::pin(self.restore(client, user)).await;
        restored.map_err(|error| Error::Unavailable { reason: error.to_string() })
    }

    async fn replace(&self, client: &Client, user: UserId, key: RequestKey) -> Result<(), Error> {
        let (id, from, to) = (self.event(), SeatMapHash(self.from), self.new_map());
        if from != to && client.event(id).await?.value.spec.map == to {
            return Ok(());
        }

        // Holders are told of the labels that differ from this map.
        if !attributes::read(client, id).await?.has(ANNOUNCED_MAP) {
            let patch = Patch::default().only_if(ANNOUNCED_MAP, None).set(ANNOUNCED_MAP, from);
            match attributes::write(client, id, patch, user, request_key()).await {
                Err(error) if error.code() != Some(ErrorCode::AlreadyExists) => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }

        client.replace_map(id, from, to, &self.removed, user, key).await.map(drop)
    }

    async fn restore(&self, client: &Client, user: UserId) -> Result<(), Error> {
        if self.restored.is_empty() {
            return Ok(());
        }

        // After an earlier try, some may be sold.
        let removed = client.removed_seats(self.event()).await?;
        let seats = Vec::from_iter(self.restored.iter().copied().filter(|it| removed.contains(it)));
        for seats in seats.chunks(SEATS_MAX) {
            client.unblock_seats(self.event(), seats, user, request_key()).await?;
        }
        Ok(())
    }
}
