//! Creates, changes and reads events.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{EventId, ShardId, UserId, v1};

use crate::model::error::Error;
use crate::model::types::{Answered, Event, EventPatch, EventSpec, Page, Seats};
use crate::transport::calls::{PAGE_ITEMS, commands};
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case, done};

impl Client {
    commands! {
        principal: UserId;

        /// Creates a draft. The map must be in the event's slot ([`Client::put_seat_map`]).
        ///
        /// The cluster does not check that the venue exists, that the time zone is an IANA name,
        /// or that the date is in milliseconds and after the start of the sale. The `engine` module does.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn create_event(event: EventId, spec: EventSpec) -> () {
            let spec = spec.into_wire();
            Kind::CreateEvent(v1::CreateEvent { event: event.into_wire(), spec })
        } => done;

        /// Changes what `patch` sets. New prices are refused while seats are held or sold. Dates are no more
        /// checked than by [`Client::create_event`].
        ///
        /// Rights: the cluster checks none; the caller must.
        #[doc(hidden)]
        pub async fn update_event(event: EventId, patch: EventPatch) -> () {
            Kind::UpdateEvent(v1::UpdateEvent { event: event.into_wire(), ..patch.into_wire() })
        } => done;

        /// Makes a draft public. It is sold from `sale_start_ms` on.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn publish_event(event: EventId) -> () {
            Kind::PublishEvent(v1::PublishEvent { event: event.into_wire() })
        } => done;

        /// Cancels an event for good. Everybody who paid is owed a refund.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn cancel_event(event: EventId) -> () {
            Kind::CancelEvent(v1::CancelEvent { event: event.into_wire() })
        } => done;
    }

    /// Returns an event with its counts of free, held and sold seats.
    pub async fn event(&self, event: EventId) -> Result<Answered<Event>, Error> {
        let kind = Query::GetEvent(v1::GetEvent { event: event.into_wire() });
        self.read(event.slot(), kind, case!(Found::Event)).await
    }

    /// Events of one shard by id, after `after`.
    #[doc(hidden)]
    pub async fn events_of(
        &self,
        shard: ShardId,
        after: Option<EventId>,
        limit: u32,
    ) -> Result<Answered<Page<Event>>, Error> {
        let after = after.into_wire();
        let kind = Query::ListEvents(v1::ListEvents { after, limit, unfinished_money: None });
        let page = case!(Found::Events(list) => (list.events, list.more));
        self.read(self.slot_of(shard)?, kind, page).await
    }

    /// Ids of the events of one shard, those in the archive too, after `after`.
    #[doc(hidden)]
    pub async fn event_ids_of(
        &self,
        shard: ShardId,
        after: Option<EventId>,
        limit: u32,
    ) -> Result<Answered<Page<EventId>>, Error> {
        let after = after.into_wire();
        let kind = Query::ListEventIds(v1::ListEventIds { after, limit });
        let page = case!(Found::EventIds(list) => (list.events, list.more));
        self.read(self.slot_of(shard)?, kind, page).await
    }

    /// Every event of every shard. Each shard's part is of one moment, the whole is not.
    pub async fn events(&self) -> Result<Vec<Event>, Error> {
        let mut events = Vec::new();
        for shard in (0..self.shard_count()).map(ShardId) {
            let mut after = None;
            loop {
                let page = self.events_of(shard, after, PAGE_ITEMS).await?.value;
                after = page.items.last().map(|event| event.id);
                events.extend(page.items);
                if !page.more || after.is_none() {
                    break;
                }
            }
        }
        Ok(events)
    }

    /// Returns the state of every seat of an event.
    pub async fn seats(&self, event: EventId) -> Result<Answered<Seats>, Error> {
        self.seats_with(event, false).await
    }

    /// Returns the state of every seat from any replica. It may be stale: `at` says how old it is.
    #[doc(hidden)]
    pub async fn seats_stale(&self, event: EventId) -> Result<Answered<Seats>, Error> {
        self.seats_with(event, true).await
    }

    async fn seats_with(&self, event: EventId, stale: bool) -> Result<Answered<Seats>, Error> {
        let kind = Query::GetSeats(v1::GetSeats { event: event.into_wire() });
        self.query(event.slot(), stale, kind, case!(Found::Seats)).await
    }
}
