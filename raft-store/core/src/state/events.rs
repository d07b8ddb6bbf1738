//! The events of a shard that are in memory, whole or cold.
//!
//! A command finds its event by one hash lookup, of the event's ID or of its number, and keeps the [`Handle`].
//!
//! Invariants: the three indexes have one entry for each event, and `layouts` counts each once. Handles and the order of the tables differ between
//! replicas, so every iteration goes through `ordered`.

use std::collections::BTreeMap;
use std::sync::Arc;

use rowlock_proto::ids::{EventId, SeatMapHash};
use rowlock_types::Subject;

use super::event_no_of;
use crate::events::event::Event;
use crate::record_key::EventNo;
use crate::request::after;
use crate::seats::layout::Layout;
use crate::table::Table;

/// The layouts that events in memory use, each with the number of those events. Readers of cold events share it.
pub(super) type Layouts = Arc<BTreeMap<SeatMapHash, (Arc<Layout>, usize)>>;

/// The position of an event in [`Events`]. It is valid until an event is removed, which no command does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Handle(usize);

/// The events that may be looked up: see `rows/declared.rs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Declared {
    /// No command is being checked.
    #[default]
    All,
    None,
    Id(EventId),
    Number(EventNo),
}

impl Declared {
    pub(super) const fn of(subject: Option<Subject>) -> Self {
        match subject {
            None => Self::None,
            Some(Subject::Event(id) | Subject::EventAlone(id)) => Self::Id(id),
            Some(Subject::Booking(locator)) => Self::Number(event_no_of(locator)),
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Events {
    /// Events are large, so they are boxed: the slab then grows without moving them.
    slab: Vec<Option<Box<Event>>>,
    vacant: Vec<Handle>,
    by_id: Table<EventId, Handle>,
    by_no: Table<EventNo, Handle>,
    ordered: BTreeMap<EventId, Handle>,
    layouts: Layouts,
    pub(super) declared: Declared,
}

impl Events {
    pub(super) fn len(&self) -> usize {
        self.ordered.len()
    }

    pub(super) fn find(&self, id: EventId) -> Option<Handle> {
        self.checked(Declared::Id(id), self.by_id.get(id))
    }

    pub(super) fn find_no(&self, no: EventNo) -> Option<Handle> {
        self.checked(Declared::Number(no), self.by_no.get(no))
    }

    /// Finds an event that has timed work. Every replica has it in memory, so no command has to declare it.
    pub(super) fn find_scheduled(&self, id: EventId) -> Option<Handle> {
        self.by_id.get(id)
    }

    #[inline]
    fn checked(&self, used: Declared, found: Option<Handle>) -> Option<Handle> {
        if !matches!(self.declared, Declared::All) {
            self.assert_declared(used, found);
        }
        found
    }

    #[cold]
    fn assert_declared(&self, used: Declared, found: Option<Handle>) {
        let event = found.and_then(|found| self.at(found));
        let names = event.map_or([used; 2], |it| [Declared::Id(it.id), Declared::Number(it.no())]);
        assert!(
            names.contains(&self.declared),
            "event {used:?} is used, but the command did not declare it"
        );
    }

    pub(super) fn at(&self, handle: Handle) -> Option<&Event> {
        self.slab.get(handle.0)?.as_deref()
    }

    pub(super) fn at_mut(&mut self, handle: Handle) -> Option<&mut Event> {
        self.slab.get_mut(handle.0)?.as_deref_mut()
    }

    pub(super) fn get(&self, id: &EventId) -> Option<&Event> {
        self.at(self.find(*id)?)
    }

    pub(super) fn get_mut(&mut self, id: &EventId) -> Option<&mut Event> {
        self.at_mut(self.find(*id)?)
    }

    pub(super) fn numbered(&self, no: EventNo) -> Option<&Event> {
        self.at(self.find_no(no)?)
    }

    pub(super) fn numbered_mut(&mut self, no: EventNo) -> Option<&mut Event> {
        self.at_mut(self.find_no(no)?)
    }

    pub(super) const fn layouts(&self) -> &Layouts {
        &self.layouts
    }

    /// Adds an event, in place of any with the same ID.
    pub(super) fn insert(&mut self, event: Event) {
        self.remove(event.id);
        let handle = self.vacant.pop().unwrap_or(Handle(self.slab.len()));
        self.by_id.insert(event.id, handle);
        self.by_no.insert(event.no(), handle);
        self.ordered.insert(event.id, handle);
        self.share_layout(event.spec.map, Arc::clone(&event.layout));
        let event = Some(Box::new(event));
        match self.slab.get_mut(handle.0) {
            Some(vacant) => *vacant = event,
            None => self.slab.push(event),
        }
    }

    pub(super) fn remove(&mut self, id: EventId) -> Option<Event> {
        let handle = self.ordered.remove(&id)?;
        let event = self.slab.get_mut(handle.0)?.take()?;
        self.by_id.remove(id);
        self.by_no.remove(event.no());
        self.vacant.push(handle);
        self.release_layout(event.spec.map);
        Some(*event)
    }

    /// Counts one more event that uses a map.
    pub(super) fn share_layout(&mut self, map: SeatMapHash, layout: Arc<Layout>) {
        Arc::make_mut(&mut self.layouts).entry(map).or_insert((layout, 0)).1 += 1;
    }

    /// Counts one event less that uses a map.
    pub(super) fn release_layout(&mut self, map: SeatMapHash) {
        let layouts = Arc::make_mut(&mut self.layouts);
        match layouts.get_mut(&map) {
            Some((_, events)) if *events > 1 => *events -= 1,
            Some(_) | None => drop(layouts.remove(&map)),
        }
    }

    /// Returns the IDs of all events, in order.
    pub(super) fn ids(&self) -> Vec<EventId> {
        self.checked(Declared::All, None);
        self.ordered.keys().copied().collect()
    }

    /// Returns all events, in the order of their IDs.
    pub(super) fn values(&self) -> impl Iterator<Item = &Event> {
        self.after(None)
    }

    /// Returns the events after `from`, or all events, in the order of their IDs.
    pub(super) fn after(&self, from: Option<EventId>) -> impl Iterator<Item = &Event> {
        self.checked(Declared::All, None);
        self.ordered.range(after(from)).filter_map(|(_, &handle)| self.at(handle))
    }
}
