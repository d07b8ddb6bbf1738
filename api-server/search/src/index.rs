//! The search index: takes events from the feed, and answers searches.
//!
//! ```text
//!  feed, routes ──put──> queue ──committer──> storage (tantivy) ──> view <── searches
//!       └───────count──> live (places left) ─────────────────────────────────────┘
//! ```
//!
//! If the files are deleted or damaged, a commit begins a new index, and each feed loads its shard again. Searches keep
//! the old view until the new index is complete.
//!
//! Locks are taken in this order, and held briefly: storage (only the committer), queue, live, view.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use anyhow::Context as _;
use api_base::place_counts::{PlaceCounts, count_places};
use api_base::time;
use api_domain::now::Now;
use api_domain::status::EventStatus;
use rowlock_client::types::{Event, EventId, EventState, ShardId, VenueId};
use rowlock_facts::attributes::AttributesOf;
use rowlock_facts::attributes::keys::event::{RUN, SOLD_BY_API};
use tantivy::TantivyError;
use tokio::sync::Notify;

use crate::availability::{Availability, LiveCounts};
use crate::columns::is_public;
use crate::find::{self, Facets, Filter};
use crate::lag::{Lag, LagSnapshot};
use crate::matcher::Word;
use crate::order::{Cursor, Sort};
use crate::query::SearchQuery;
use crate::runs::{Member, RunHit};
use crate::schema::{CardText, Fields};
use crate::staff::StaffDetails;
use crate::storage::{Identity, Storage};
use crate::view::View;

/// Limit of documents that wait for a commit; beyond it, reads of whole shards pause.
const QUEUE_MAX: usize = 20_000;

/// An event on a page of search results.
#[derive(Clone, Debug)]
pub struct Hit {
    pub id: EventId,
    pub card: CardText,
    pub availability: Availability,
    pub metres: Option<u64>,
    /// Only present in a staff search.
    pub staff_details: Option<StaffDetails>,
    /// Only present in a search by run, for an event that is in one.
    pub run: Option<RunHit>,
}

/// One date of a run.
#[derive(Clone, Copy, Debug)]
pub struct RunDate {
    pub id: EventId,
    pub date_ms: u64,
    pub state: EventState,
    /// The API's status, such as `ON_SALE`.
    pub status: EventStatus,
    pub availability: Availability,
    pub places: PlaceCounts,
    /// Places that are left.
    pub available: u32,
}

impl RunDate {
    /// Returns true if the shop lists the date: it is published, and its sale has not ended.
    pub fn is_offered(&self) -> bool {
        !matches!(self.status, EventStatus::Draft | EventStatus::Ended | EventStatus::Cancelled)
    }
}

/// One page of search results.
#[derive(Debug, Default)]
pub struct Found {
    pub hits: Vec<Hit>,
    pub total: usize,
    /// Cursor of the next page; `None` on the last page.
    pub next: Option<String>,
    pub facets: Option<Facets>,
    /// True if no event had the words as they were written, so typos were allowed.
    pub typos: bool,
}

/// Latest version of each event, with its run, whether only the API sells it, and its revision.
type QueuedEvents = BTreeMap<EventId, (Event, Option<EventId>, bool, u64)>;

/// Changes that wait to be committed.
#[derive(Debug, Default)]
struct Queue {
    events: QueuedEvents,
    /// Times at which the queued changes were made, for the lag metrics.
    changed_ms: Vec<u64>,
    positions: Vec<Option<u64>>,
    /// Shards that were loaded completely, and become searchable with the next commit.
    read: BTreeSet<u32>,
    /// The dates of the last commit, or of all commits of a rebuild. They are neither in `events` nor searchable.
    last_batch: BTreeSet<(VenueId, EventId, u64)>,
    /// Shards whose feeds have not begun to load them since the files were lost. These feeds' progress is ignored,
    /// since it includes documents that are gone.
    awaiting_reload: BTreeSet<u32>,
    /// Shards that a rebuild has not committed yet. Searches keep the old view until this is empty.
    rebuilding: BTreeSet<u32>,
}

impl Queue {
    fn dates(&self) -> impl Iterator<Item = (VenueId, EventId, u64)> {
        self.events.values().map(|(event, ..)| (event.spec.venue, event.id, event.spec.date_ms))
    }
}

#[derive(Debug)]
pub struct Index {
    fields: Fields,
    /// `None` for an index in memory.
    dir: Option<PathBuf>,
    storage: Mutex<Storage>,
    queue: Mutex<Queue>,
    live: RwLock<LiveCounts>,
    view: RwLock<Arc<View>>,
    lag: Lag,
    /// Time of the latest change in any shard's feed.
    log_time_ms: AtomicU64,
    /// Shards that were read and can be searched, and the number of all shards.
    ready: Mutex<(BTreeSet<u32>, u32)>,
    /// Notified when something waits to be committed.
    pub commit_needed: Notify,
    /// Notified when something waits to be committed that no search would show.
    pub commit_wanted: Notify,
    /// Notified when a commit is urgent.
    pub commit_urgent: Notify,
    /// Notified when there is room in the queue.
    room: Notify,
    /// True if the index can't catch up without a restart.
    has_failed: AtomicBool,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns true if the event belongs in the index, that is, if it is neither archived nor part of a load test.
fn is_listed(event: &Event) -> bool {
    event.life.archived_ms == 0 && !rowlock_client::load_test::is_load_test(&event.spec)
}

impl Index {
    /// Returns an index that only exists in memory.
    pub fn in_memory(identity: Identity) -> anyhow::Result<Self> {
        let (schema, fields) = Fields::new();
        Self::of(fields, Storage::in_memory(schema, identity)?, None)
    }

    /// Returns an index that is stored in `dir`. An existing index is reused if it belongs to this cluster.
    pub fn in_directory(dir: &Path, identity: Identity) -> anyhow::Result<Self> {
        let (schema, fields) = Fields::new();
        Self::of(fields, Storage::in_directory(dir, &schema, identity)?, Some(dir.to_owned()))
    }

    fn of(fields: Fields, storage: Storage, dir: Option<PathBuf>) -> anyhow::Result<Self> {
        let live = RwLock::default();
        let view =
            View::of(&storage.reader, None, &live).context("read the columns of the index")?;
        let positions = storage.positions.clone();
        let shards = u32::try_from(positions.len()).unwrap_or(u32::MAX);
        Ok(Self {
            fields,
            dir,
            storage: Mutex::new(storage),
            queue: Mutex::new(Queue { positions, ..Queue::default() }),
            live,
            view: RwLock::new(Arc::new(view)),
            lag: Lag::default(),
            log_time_ms: AtomicU64::new(0),
            ready: Mutex::new((BTreeSet::new(), shards)),
            commit_needed: Notify::new(),
            commit_wanted: Notify::new(),
            commit_urgent: Notify::new(),
            has_failed: AtomicBool::new(false),
            room: Notify::new(),
        })
    }

    fn live(&self) -> RwLockReadGuard<'_, LiveCounts> {
        self.live.read().unwrap_or_else(PoisonError::into_inner)
    }
    fn live_mut(&self) -> RwLockWriteGuard<'_, LiveCounts> {
        self.live.write().unwrap_or_else(PoisonError::into_inner)
    }
    fn view(&self) -> Arc<View> {
        Arc::clone(&self.view.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns true if the index is kept on disk.
    pub const fn is_persistent(&self) -> bool {
        self.dir.is_some()
    }

    /// Queues the event as it was at `revision` of its shard for the next commit, unless a newer version is known.
    pub fn put(&self, event: Event, attributes: &AttributesOf<EventId>, revision: u64) {
        if self.enqueue(event, attributes, revision) {
            self.commit_needed.notify_one();
        }
    }

    /// Returns false if a newer version of the event is known.
    fn enqueue(&self, event: Event, attributes: &AttributesOf<EventId>, revision: u64) -> bool {
        let mut queue = lock(&self.queue);
        let is_sold_by_api = attributes.has(SOLD_BY_API);
        let listed = (is_listed(&event) && is_public(event.state) && !is_sold_by_api)
            .then_some((event.spec.city.as_str(), event.spec.category.as_str()));
        // `live` is updated under the queue's lock, so that both have the same latest version.
        let mut live = self.live_mut();
        let is_newest = live.put(event.id, revision, count_places(&event), listed);
        if is_newest {
            // No date leaves its run, and the attributes may have been read before the event.
            let run = attributes.get_or_log(RUN).or_else(|| live.runs.run_of(event.id));
            let member = run.filter(|_| is_listed(&event)).map(|run| Member {
                run,
                date_ms: event.spec.date_ms,
                state: event.state,
                sale_start_ms: event.spec.sale_start_ms,
                ends_ms: event.spec.date_ms.max(event.life.sale_ends_ms),
            });
            live.runs.put(event.id, member);
            match is_sold_by_api {
                true => live.sold_by_api.insert(event.id),
                false => live.sold_by_api.remove(&event.id),
            };
            queue.events.insert(event.id, (event, run, is_sold_by_api, revision));
        }
        is_newest
    }

    /// Does the same as [`put`](Self::put) for an event of which only the seats have changed. Searches show the counts
    /// at once. A persistent index also rewrites the document, or its stored feed position could not advance, but that
    /// commit can wait.
    pub fn update_counts(&self, event: Event, attributes: &AttributesOf<EventId>, revision: u64) {
        if !self.live_mut().update_counts(event.id, revision, count_places(&event)) {
            self.put(event, attributes, revision);
        } else if self.is_persistent() && self.enqueue(event, attributes, revision) {
            self.commit_wanted.notify_one();
        }
    }

    /// Records, for the lag metrics, that the last queued event was changed at `changed_ms`.
    pub fn record_change_time(&self, changed_ms: u64) {
        self.lag.record_pending(changed_ms);
        lock(&self.queue).changed_ms.push(changed_ms);
        self.commit_needed.notify_one();
    }

    /// Waits until there is room in the queue.
    pub async fn wait_for_room(&self) {
        loop {
            let room = self.room.notified();
            if lock(&self.queue).events.len() < QUEUE_MAX {
                return;
            }
            self.commit_urgent.notify_one();
            room.await;
        }
    }

    /// Changes the counts of an event whose places were held, sold or released at `revision`. Returns false if the
    /// caller has to read the event from the cluster to get correct counts.
    pub fn adjust(
        &self,
        event: EventId,
        revision: u64,
        change: impl FnOnce(&mut PlaceCounts),
    ) -> bool {
        self.live_mut().adjust(event, revision, change)
    }

    /// Returns the revision at which the shard's feed resumes; `None` if the whole shard has to be loaded first.
    pub fn position(&self, shard: ShardId) -> Option<u64> {
        let index = usize::try_from(shard.0).ok()?;
        lock(&self.queue).positions.get(index).copied().flatten()
    }

    /// Records that the index has received all changes of the shard up to `revision`.
    pub fn advance_to(&self, shard: ShardId, revision: u64) {
        let mut queue = lock(&self.queue);
        if queue.awaiting_reload.contains(&shard.0) {
            return;
        }

        let index = usize::try_from(shard.0).ok();
        if let Some(position) = index.and_then(|index| queue.positions.get_mut(index)) {
            *position = Some(revision);
        }
    }

    pub fn record_log_time(&self, ms: u64) {
        self.log_time_ms.fetch_max(ms, Ordering::Relaxed);
    }

    /// Returns the time by which to judge the events of the index.
    pub fn now(&self) -> Now {
        Now::new(time::now_ms(), self.log_time_ms.load(Ordering::Relaxed))
    }

    pub fn record_heartbeat(&self, shard: ShardId) {
        self.lag.record_heartbeat(shard.0);
    }

    /// Returns true if the index has lost the shard's documents, so that its feed has to load them again.
    pub fn needs_reload(&self, shard: ShardId) -> bool {
        lock(&self.queue).awaiting_reload.contains(&shard.0)
    }

    /// Records that all events of the shard are about to be read.
    pub fn begin_load(&self, shard: ShardId) {
        lock(&self.queue).awaiting_reload.remove(&shard.0);
    }

    pub fn mark_shard_loaded(&self, shard: ShardId) {
        {
            let mut queue = lock(&self.queue);
            if queue.awaiting_reload.contains(&shard.0) {
                return;
            }
            queue.read.insert(shard.0);
        }
        self.commit_if_all_loaded();
        self.commit_needed.notify_one();
    }

    /// Requests an urgent commit once all shards are loaded, since that commit completes the index.
    fn commit_if_all_loaded(&self) {
        let read = lock(&self.queue).read.len();
        let ready = lock(&self.ready);
        let all = usize::try_from(ready.1).unwrap_or(usize::MAX);
        if read > 0 && read + ready.0.len() >= all {
            self.commit_urgent.notify_one();
        }
    }

    /// Returns true if every shard was read once, and can be searched.
    pub fn is_ready(&self) -> bool {
        let ready = lock(&self.ready);
        !self.has_failed() && ready.0.len() >= usize::try_from(ready.1).unwrap_or(usize::MAX)
    }

    /// Returns true if the index can't catch up without a restart. A full disk and lost files are no such failures.
    pub fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    /// Marks the index as failed. Searches continue on its existing data, but this server is no longer ready.
    pub fn mark_failed(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
    }

    /// Releases the directory's lock for the next process. Searches keep working.
    pub fn close(&self) {
        lock(&self.storage).close();
    }

    /// Returns the events at a venue that begin within `period_ms`, with their beginnings, including those not yet
    /// committed. An event that was just moved may still be found at its old time.
    pub fn events_at_venue(
        &self,
        venue: VenueId,
        period_ms: Range<u64>,
    ) -> tantivy::Result<BTreeMap<EventId, u64>> {
        let mut found: BTreeMap<EventId, u64> = {
            let queue = lock(&self.queue);
            let all = queue.last_batch.iter().copied().chain(queue.dates());
            all.filter(|it| it.0 == venue && period_ms.contains(&it.2))
                .map(|it| (it.1, it.2))
                .collect()
        };
        for (_, segment, part) in self.view().parts() {
            for doc in self.fields.documents_at_venue(segment, venue)? {
                if let Ok(at) = usize::try_from(doc)
                    && let Some((date_ms, _)) = part.columns.utc_and_local_date(at)
                    && let Some(&id) = part.columns.ids.get(at)
                    && !segment.is_deleted(doc)
                    && period_ms.contains(&date_ms)
                {
                    found.entry(id).or_insert(date_ms);
                }
            }
        }
        Ok(found)
    }

    /// Counts the places of an event that was just read. The total leaves out the seats that were removed from its plan,
    /// as far as the index knows them.
    pub fn places_of(&self, event: &Event) -> PlaceCounts {
        let places = count_places(event);
        let live = self.live();
        let entry = live.number(event.id).and_then(|number| live.get(number));
        let indexed = entry.map_or(places.total, |it| it.counts.total);

        // The index may be behind, and only blocked seats can be removed ones.
        let lowest = places.total.saturating_sub(event.counts.blocked);
        PlaceCounts { total: indexed.clamp(lowest, places.total), ..places }
    }

    /// Returns whether only an organiser's own shop sells the event; `None` if the index does not know it.
    pub fn is_sold_by_api(&self, event: EventId) -> Option<bool> {
        let live = self.live();
        live.number(event).map(|_| live.sold_by_api.contains(&event))
    }

    /// Like [`Self::dates_of_run`], without the dates that have no page in the shop.
    pub fn shop_dates_of_run(&self, event: EventId) -> Vec<RunDate> {
        let mut dates = self.dates_of_run(event);
        dates.retain(|date| self.is_sold_by_api(date.id) != Some(true));
        dates
    }

    /// Returns the id of an event's run.
    pub fn run_of(&self, event: EventId) -> Option<EventId> {
        self.live().runs.run_of(event)
    }

    /// Returns all dates of an event's run in order, in any state, until they are archived. It is empty if the event is
    /// in no run.
    pub fn dates_of_run(&self, event: EventId) -> Vec<RunDate> {
        let (live, now_ms) = (self.live(), self.now().ms());
        let date = |(id, member): (EventId, &Member)| {
            let Member { date_ms, state, sale_start_ms, ends_ms, .. } = *member;
            let places = live.get(live.number(id)?)?.counts;
            let available = places.left(sale_start_ms, now_ms);
            let status = EventStatus::of_parts(state, sale_start_ms, ends_ms, available, now_ms);
            let availability = Availability::of(available, places.sellable());
            Some(RunDate { id, date_ms, state, status, availability, places, available })
        };
        let mut dates: Vec<RunDate> = live.runs.members(event).filter_map(date).collect();
        dates.sort_unstable_by_key(|date| (date.date_ms, date.id));
        dates
    }

    /// Commits all queued changes, and makes them visible to searches. It blocks, so don't call it on a thread that
    /// serves requests. After an error, the changes stay queued for the next call.
    pub fn commit(&self) -> tantivy::Result<()> {
        let mut storage = lock(&self.storage);
        if let Some(dir) = &self.dir
            && storage.is_lost
        {
            self.begin_rebuild(&mut storage, dir)?;
        }

        let (events, changed_ms, positions, read) = {
            let mut queue = lock(&self.queue);
            self.lag.begin_commit();
            let dates: BTreeSet<_> = queue.dates().collect();
            if queue.rebuilding.is_empty() {
                queue.last_batch = dates;
            } else {
                queue.last_batch.extend(dates);
            }
            let events = std::mem::take(&mut queue.events);
            let (changed_ms, read) =
                (std::mem::take(&mut queue.changed_ms), std::mem::take(&mut queue.read));
            (events, changed_ms, queue.positions.clone(), read)
        };
        self.room.notify_waiters();

        if let Err(error) = self.write(&mut storage, &events, positions, &read) {
            storage.roll_back(&error);
            // After a restart on a full disk, the stored documents are old but complete.
            if storage.positions.iter().all(Option::is_some) {
                lock(&self.ready).0.extend(&read);
            }
            self.requeue(events, &changed_ms, read);
            return Err(error);
        }

        if self.is_rebuilding() {
            self.lag.end_commit(&[]);
            self.keep_lag(&changed_ms);
        } else {
            self.lag.end_commit(&changed_ms);
        }
        lock(&self.ready).0.extend(read);
        // A shard that finished loading during this commit may have been the last one, so the check is repeated.
        self.commit_if_all_loaded();
        Ok(())
    }

    /// Replaces the lost storage, and asks every feed to load its shard again.
    fn begin_rebuild(&self, storage: &mut Storage, dir: &Path) -> tantivy::Result<()> {
        let (schema, _) = Fields::new();
        let identity = storage.identity.clone();
        let shards: BTreeSet<u32> = (0..identity.shards).collect();
        *storage = Storage::in_directory(dir, &schema, identity)
            .map_err(|error| TantivyError::SystemError(format!("{error:#}")))?;
        tracing::warn!(dir = %dir.display(), "the search index was deleted or damaged; rebuilding it");

        // A server that was never ready has no complete view to keep, and begins its first load again.
        let has_complete_view = self.is_ready();
        if !has_complete_view {
            lock(&self.ready).0.clear();
        }

        let mut queue = lock(&self.queue);
        queue.positions.fill(None);
        queue.read.clear();
        if has_complete_view {
            queue.rebuilding.clone_from(&shards);
        }
        queue.awaiting_reload = shards;
        Ok(())
    }

    /// Returns true while searches use the view from before the files were lost.
    pub fn is_rebuilding(&self) -> bool {
        !lock(&self.queue).rebuilding.is_empty()
    }

    fn write(
        &self,
        storage: &mut Storage,
        events: &QueuedEvents,
        positions: Vec<Option<u64>>,
        loaded_shards: &BTreeSet<u32>,
    ) -> tantivy::Result<()> {
        for (id, (event, run, is_sold_by_api, revision)) in events {
            let document = is_listed(event)
                .then(|| self.fields.document(event, *run, *is_sold_by_api, *revision));
            storage.replace(self.fields.key(*id), document)?;
        }

        // An index in memory needs no commit for positions alone: searches would see no change.
        let has_changes =
            !events.is_empty() || (self.is_persistent() && positions != storage.positions);
        if has_changes {
            storage.commit(positions)?;
        }

        lock(&self.queue).rebuilding.retain(|shard| !loaded_shards.contains(shard));
        if has_changes || !loaded_shards.is_empty() {
            self.publish(storage)?;
        }
        Ok(())
    }

    /// Puts the changes of a failed commit back. Otherwise the next one would store feed positions beyond them.
    fn requeue(&self, events: QueuedEvents, changed_ms: &[u64], read: BTreeSet<u32>) {
        let mut queue = lock(&self.queue);
        for (id, event) in events {
            // A version that was queued meanwhile is newer.
            queue.events.entry(id).or_insert(event);
        }
        queue.read.extend(read);
        drop(queue);

        self.keep_lag(changed_ms);
    }

    /// Goes on counting changes as lag that a commit has not made visible.
    fn keep_lag(&self, changed_ms: &[u64]) {
        // The oldest time gives the lag. The others would pile up for as long as commits fail.
        if let Some(&oldest_ms) = changed_ms.iter().min() {
            self.lag.record_pending(oldest_ms);
            lock(&self.queue).changed_ms.push(oldest_ms);
        }
    }

    /// Merges all segments into one, so that a search reads only one term dictionary. Takes seconds, during which
    /// commits continue.
    pub fn merge_segments(&self) -> tantivy::Result<()> {
        let merge = lock(&self.storage).merge()?;
        if let Some(merge) = merge {
            merge.wait()?;
            let storage = lock(&self.storage);
            storage.reader.reload()?;
            self.publish(&storage)?;
        }
        Ok(())
    }

    /// Returns the total size of all segments in bytes.
    pub fn bytes(&self) -> tantivy::Result<u64> {
        lock(&self.storage).bytes()
    }

    /// Makes the stored segments visible to searches, including merged ones.
    fn publish(&self, storage: &Storage) -> tantivy::Result<()> {
        if self.is_rebuilding() {
            return Ok(());
        }

        let view = View::of(&storage.reader, Some(&self.view()), &self.live)?;
        *self.view.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(view);
        Ok(())
    }

    /// Returns the events whose seats changed last, each with the number of places left.
    pub fn hot_events(&self) -> Vec<(EventId, u32)> {
        self.live().hot_events()
    }

    /// Returns the staleness of search results: they reflect every change that is older than this.
    pub fn age(&self) -> std::time::Duration {
        self.lag.age()
    }

    pub fn lag(&self) -> LagSnapshot {
        self.lag.snapshot(self.view().public_document_count())
    }

    /// Returns the cities and the categories that public events have, for the filter choices of the search page.
    pub fn filter_choices(&self) -> (BTreeSet<String>, BTreeSet<String>) {
        let live = self.live();
        let set =
            |names: &crate::availability::Names| names.names_in_use().map(str::to_owned).collect();
        (set(&live.cities), set(&live.categories))
    }

    /// Searches the index, and allows typos if nothing matches exactly. It is CPU-bound, and may take milliseconds.
    pub fn search(&self, query: &SearchQuery) -> tantivy::Result<Found> {
        let typos = query.cursor.is_some_and(|cursor| cursor.typos);
        let found = self.search_with(query, typos)?;
        if found.total > 0 || typos || query.words.is_empty() {
            return Ok(found);
        }
        self.search_with(query, true)
    }

    fn search_with(&self, query: &SearchQuery, typos: bool) -> tantivy::Result<Found> {
        let view = self.view();
        let (filter, names) = {
            let live = self.live();
            let names = (live.cities.len(), live.categories.len());
            (Filter::of(query, &live), names)
        };
        let Some(filter) = filter else {
            let none = || Facets { cities: Vec::new(), categories: Vec::new() };
            return Ok(Found { facets: query.facets.then(none), ..Found::default() });
        };
        let words = query.words.iter().map(|word| Word::new(word, typos, &self.fields));
        let words = words.collect::<tantivy::Result<Vec<_>>>()?;
        let matches = {
            let by_places = query.staff.as_ref().is_some_and(|it| it.status.is_some());
            let live = (query.sort == Sort::Popularity || by_places).then(|| self.live());
            find::find(&view, &self.fields, query, &filter, &words, live.as_deref(), names)?
        };
        let mut hits = Vec::with_capacity(matches.page.len());
        for candidate in &matches.page {
            let Some(part) = view.part(candidate.part) else { continue };
            let Ok(index) = usize::try_from(candidate.doc) else { continue };
            let Some(card) = part.columns.cards.get(index) else { continue };
            let run = part.columns.run(index).and_then(|run| matches.runs.get(&run));
            hits.push((
                (&part.columns, index),
                Hit {
                    id: candidate.key.event,
                    card,
                    availability: Availability::SoldOut,
                    metres: filter.distance(&part.columns, index),
                    staff_details: None,
                    run: run.map(|(_, found)| *found),
                },
            ));
        }
        let next = matches
            .page
            .last()
            .filter(|_| matches.more)
            .map(|last| Cursor { sort: query.sort, typos, after: last.key }.encode());
        let (live, now_ms) = (self.live(), time::now_ms());
        let hits = hits.into_iter().map(|((columns, index), hit)| {
            let entry = columns.live.get(index).and_then(|&number| live.get(number));
            let opens_ms = columns.sale_starts.get(index).copied().unwrap_or(0);
            let availability = entry.map_or(hit.availability, |entry| {
                Availability::of(entry.counts.left(opens_ms, now_ms), entry.counts.sellable())
            });
            let staff_details =
                filter.staff.as_ref().and_then(|staff| staff.details(columns, index, &live));
            Hit { availability, staff_details, ..hit }
        });
        Ok(Found {
            hits: hits.collect(),
            total: matches.total,
            next,
            facets: query.facets.then(|| matches.facets(&live)),
            typos: typos && matches.total > 0,
        })
    }
}
