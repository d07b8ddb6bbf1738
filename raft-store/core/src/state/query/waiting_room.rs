//! Queries of waiting rooms.

use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::waiting_room::{Phase, QueuePlace, QueueView};

use crate::state::State;

impl State {
    /// Returns a user's position in the waiting room of an event.
    pub fn queue_place(&self, id: EventId, user: UserId) -> Option<QueuePlace> {
        let room = self.events.get(&id)?.waiting_room.as_deref()?;
        room.position_view(id, user, self.outbox.clock.now_ms, self.outbox.clock.grace_ms())
    }

    pub fn queue(&self, id: EventId) -> Option<QueueView> {
        let room = self.events.get(&id)?.waiting_room.as_deref()?;
        let now_ms = self.outbox.clock.now_ms;
        let phase = room.phase_at(now_ms);
        let mut drawn = room.drawn.clone();
        if room.phase == Phase::Entering && phase != Phase::Entering {
            drawn.entries = room.total();
        }
        Some(QueueView {
            event: id,
            rules: room.rules.clone(),
            phase,
            drawn,
            entries: room.total(),
            waiting: room.waiting,
            shopping: room.count_shoppers(now_ms, self.outbox.clock.grace_ms()),
            admitted: room.counters.admitted,
        })
    }

    /// Returns at most `max` events whose waiting room has a step due at `now_ms`. The least recently served come
    /// first, so that no waiting room is starved.
    pub fn queue_steps_due(&self, now_ms: u64, max: usize) -> Vec<EventId> {
        let now_ms = now_ms.max(self.outbox.clock.now_ms);
        let grace_ms = self.outbox.clock.grace_ms();
        let due = self.indexes.waiting_rooms.iter().filter(|&id| {
            let Some(event) = self.events.get(id) else { return false };
            let (over, may_admit) = (event.is_over(now_ms), event.grace_period.is_none());
            over || event
                .waiting_room
                .as_ref()
                .is_some_and(|room| room.is_step_due(now_ms, grace_ms, may_admit))
        });
        let mut due: Vec<EventId> = due.copied().collect();
        due.sort_by_key(|id| {
            Some(self.events.get(id)?.waiting_room.as_ref()?.counters.credited_ms)
        });
        due.truncate(max);
        due
    }
}
