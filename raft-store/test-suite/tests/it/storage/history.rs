//! Rows that pile up over the years take no memory, and are not read at start.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use openraft::EntryPayload as Payload;
use rowlock_core::rows::Wanted;
use rowlock_core::{ARCHIVE_AFTER_MS, State};
use rowlock_proto::ids::{BookingId, EventId, OrganisationId, RequestKey, UserId};
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::engine::{self, Engine, View, Visit};
use rowlock_raft_store::keys::{KeyRange, Space};
use rowlock_raft_store::store::{Store, Tuning};
use rowlock_raft_store::types::Entry;
use rowlock_types::accounts::COLLECT_ACCOUNTS_MAX;
use rowlock_types::attributes::{AttributePatch, Holder};
use rowlock_types::money::DirectSale;
use rowlock_types::moves::MovePlan;
use rowlock_types::shifts::{Opening, Till};
use rowlock_types::{
    AccountCommand, Batch, COLLECT_MAX, Command, CommandKind, LifeCommand, MoneyCommand,
    OrganisationCommand, Reply, SYSTEM, Subject, Tender, User,
};

use super::replica::{
    EVENT, Replica, SEATS, identity, log_id, manual_flush, members, newest_version, payload, run,
    sale, system,
};
use crate::fixture;

const SELLER: OrganisationId = OrganisationId(5);
const SESSION_MS: u64 = 60_000;

/// An engine that counts the rows of states that are read from it.
#[derive(Debug)]
struct Counting(MemEngine, AtomicUsize);

impl Engine for Counting {
    fn write(&self, batch: &engine::Batch) -> Result<(), engine::Error> {
        self.0.write(batch)
    }
    fn sync(&self) -> Result<(), engine::Error> {
        self.0.sync()
    }
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, engine::Error> {
        self.1.fetch_add(usize::from(space == Space::State), Ordering::Relaxed);
        self.0.get(space, key)
    }
    fn scan(
        &self,
        space: Space,
        range: &KeyRange,
        visit: &mut Visit<'_>,
    ) -> Result<(), engine::Error> {
        self.0.scan(space, range, &mut |key, value| {
            self.1.fetch_add(usize::from(space == Space::State), Ordering::Relaxed);
            visit(key, value)
        })
    }
    fn view(&self) -> Result<Box<dyn View>, engine::Error> {
        // A view counts as all the rows that it has.
        self.scan(Space::State, &KeyRange::prefix(&[]), &mut |_, _| {
            std::ops::ControlFlow::Continue(())
        })?;
        self.0.view()
    }
    fn checkpoint(&self, dir: &Path) -> Result<(), engine::Error> {
        self.0.checkpoint(dir)
    }
}

/// A replica with a small cache, beside a state that has everything in memory.
struct Pair {
    engine: Arc<Counting>,
    replica: Replica,
    plain: State,
    index: u64,
    now_ms: u64,
}

fn open(engine: &Arc<Counting>, user_cache_bytes: u64) -> Replica {
    let tuning = Tuning { user_cache_bytes, checked: false, ..manual_flush() };
    let store = Store::open_on(Arc::clone(engine) as Arc<dyn Engine>, identity(1), tuning);
    Replica::of(store.unwrap(), 1).unwrap()
}

impl Pair {
    async fn new(cache_bytes: u64) -> Self {
        let engine = Arc::new(Counting(MemEngine::new(), AtomicUsize::new(0)));
        let mut replica = open(&engine, cache_bytes);
        let first = Entry { log_id: log_id(1, 0), payload: Payload::Membership(members()) };
        replica.append(vec![first.clone()]).await.unwrap();
        replica.apply(vec![first]).await.unwrap();
        let mut pair = Self { engine, replica, plain: State::default(), index: 0, now_ms: 1 };
        pair.apply(vec![system(newest_version())]).await;
        pair
    }

    /// Applies commands that must succeed, and flushes. Returns the last reply.
    async fn apply(&mut self, commands: Vec<Command>) -> Reply {
        self.index += 1;
        let mut last = Reply::Done;
        for command in &commands {
            last = self.plain.apply(self.now_ms, self.index, command).answer.unwrap();
        }
        let payload = Payload::Normal(payload(&Batch { stamp_ms: self.now_ms, commands }));
        let entry = Entry { log_id: log_id(1, self.index), payload };
        self.replica.append(vec![entry.clone()]).await.unwrap();
        self.replica.apply(vec![entry]).await.unwrap();
        self.replica.state.flush().unwrap();
        last
    }

    /// Asserts that a query which needs `wanted` is answered as from memory. Returns the answer.
    fn compare<T: PartialEq + std::fmt::Debug>(
        &self,
        wanted: Wanted,
        query: impl Fn(&State) -> T,
    ) -> T {
        let missing = |state: &State| Vec::from_iter(state.missing(wanted));
        let found = self.replica.state.read_with(None, missing, &query).unwrap();
        assert_eq!(found, query(&self.plain));
        found
    }

    fn restarted(self) -> Self {
        let Self { engine, replica, plain, index, now_ms } = self;
        drop(replica);
        Self { replica: open(&engine, 0), engine, plain, index, now_ms }
    }

    fn compare_all(&self) {
        assert_eq!(self.replica.state.digest().unwrap().digest, self.plain.digest());
        assert_eq!(self.replica.state.audit().unwrap(), Vec::<String>::new());
    }

    /// Returns the length of the state's debug text, which grows with any of its maps.
    fn size(&self) -> usize {
        self.replica.state.read(|state| format!("{state:?}").len()).unwrap()
    }
}

fn keyed(principal: UserId, key: u128, kind: CommandKind) -> Command {
    Command { principal, by: None, key: RequestKey(key), kind }
}

fn sign_up(user: UserId, ttl_ms: u64) -> [Command; 2] {
    let doc = User {
        email: format!("{}@example.org", user.0),
        password_hash: String::new(),
        first_name: String::new(),
        last_name: String::new(),
        phone: String::new(),
        created_ms: 0,
    };
    let start =
        AccountCommand::StartSession { user, session: 1, secret: [1; 32], ttl_ms, passwords: 0 };
    [CommandKind::RegisterUser { user, doc: Box::new(doc) }, CommandKind::Account(start)]
        .map(system)
}

fn number_receipt(booking: BookingId, place: u32) -> Command {
    let number = OrganisationCommand::NumberPaper {
        organisation: SELLER,
        booking,
        paper: place,
        year: 2030,
    };
    system(CommandKind::Organisation(number))
}

fn link(day: u32) -> Holder {
    Holder::name("oidc", &day.to_string())
}

/// A clerk opens a shift, and a new user buys a ticket, gets a receipt, and passes the ticket on.
async fn live_a_day(pair: &mut Pair, day: u32) -> BookingId {
    let (user, key) = (UserId(day.into()), u128::from(day) << 8);
    let opening =
        Opening { clerk: UserId(1), currency: *b"EUR", float: 0, before: Till::default() };
    let open = OrganisationCommand::OpenShift { organisation: SELLER, opening: Box::new(opening) };
    let patch = Box::new(AttributePatch::default().set("user", user));
    let mut commands = Vec::from(sign_up(user, SESSION_MS));
    commands.extend([
        system(CommandKind::SetAttributes { holder: link(day), patch }),
        keyed(SYSTEM, key, CommandKind::Organisation(open)),
        keyed(user, key + 1, CommandKind::HoldSeats { event: EVENT, seats: vec![day] }),
    ]);
    let held = fixture::booking(Ok(pair.apply(commands).await));
    let (booking, amount) = (held.booking, held.total);
    let (reference, reason) = (String::new(), String::new());
    let sale = Box::new(DirectSale { tender: Tender::Cash, amount, reference, reason });
    let (shift, after) = (RequestKey(key), Box::default());
    let close = OrganisationCommand::CloseShift { organisation: SELLER, shift, after, counted: 0 };
    let transfer = CommandKind::TransferTicket { booking, place: 0, version: 0, to: UserId(999) };
    pair.apply(vec![
        keyed(SYSTEM, key + 2, CommandKind::Money(MoneyCommand::ConfirmDirect { booking, sale })),
        number_receipt(booking, 0),
        keyed(user, key + 3, transfer),
        keyed(SYSTEM, key + 4, CommandKind::Organisation(close)),
    ])
    .await;
    booking
}

/// Returns the state's size after so many days, the rows that a restart then reads, and the size after the restart.
async fn cost_of(days: u32) -> [usize; 3] {
    let mut pair = Pair::new(0).await;
    pair.apply(sale()).await;
    let first = live_a_day(&mut pair, 1).await;
    for day in 2..=days {
        live_a_day(&mut pair, day).await;
    }
    pair.now_ms = pair.plain.event(EVENT).unwrap().spec.date_ms + ARCHIVE_AFTER_MS;
    let archive = LifeCommand::Collect { event: EVENT, max: COLLECT_MAX };
    pair.apply(vec![system(CommandKind::Life(archive))]).await;
    let running = pair.size();

    pair.engine.1.store(0, Ordering::Relaxed);
    let mut pair = pair.restarted();
    let cost = [running, pair.engine.1.load(Ordering::Relaxed), pair.size()];

    pair.apply(vec![number_receipt(first, 0), number_receipt(first, 1)]).await;
    let numbers =
        pair.compare(Wanted::ReceiptNumbers(SELLER, first), |it| it.receipt_numbers(SELLER, first));
    assert_eq!(Vec::from_iter(numbers.iter().map(|(_, it)| it.number)), [1, days + 1]);
    let shifts = pair.compare(Wanted::Shifts(SELLER), |it| it.shifts(SELLER, None, (0, u64::MAX)));
    assert_eq!(shifts.len(), days as usize);
    let ticket = first.ticket(0).0;
    assert!(pair.compare(Wanted::RequestKey(ticket), |it| it.request_key(ticket)).is_some());
    let name = link(1).wanted().unwrap();
    assert!(pair.compare(name, |it| it.attributes(link(1))).has("user"));
    let map = fixture::map_hash(&fixture::map_bytes(SEATS));
    let part = |number| {
        let bytes = move |state: &State| state.seat_map_part(map, number).map(|it| it.0.to_vec());
        pair.compare(Wanted::MapPart(map, number), bytes)
    };
    assert_eq!((part(0), part(1)), (Some(fixture::map_bytes(SEATS)), None));
    pair.compare_all();
    cost
}

#[test]
fn memory_and_start_do_not_grow_with_history() {
    let ([running, read, started], long) = (run(cost_of(5)), run(cost_of(100)));
    assert_eq!(long[1], read, "rows that a start reads");
    // Counters have more digits. One more entry for each day would add thousands of characters.
    assert!(long[0] < running + 200, "{running} became {}", long[0]);
    assert!(long[2] < started + 200, "{started} became {}", long[2]);
}

fn put_part(bytes: &[u8], part: u32, parts: u32) -> Command {
    let data = bytes.chunks(bytes.len().div_ceil(parts as usize)).nth(part as usize).unwrap();
    let map = fixture::map_hash(bytes);
    system(CommandKind::PutSeatMapPart { map, part, parts, data: data.to_vec() })
}

fn create_event(number: u32) -> Command {
    let spec = Box::new(fixture::spec(fixture::map_hash(&fixture::map_bytes(number + 1))));
    system(CommandKind::CreateEvent { event: EventId(number.into()), spec })
}

/// Returns a restarted replica with archived events, each with a map of its own, and as many abandoned uploads.
async fn with_archive(events: u32) -> Pair {
    let mut pair = Pair::new(0).await;
    for number in 1..=events {
        let bytes = fixture::map_bytes(number + 1);
        // The upload starts again in fewer parts, and is evicted between any two.
        for (part, parts) in [(2, 3), (0, 2), (1, 2)] {
            pair.apply(vec![put_part(&bytes, part, parts)]).await;
        }
        let abandoned = put_part(&fixture::map_bytes(number + 100), 0, 2);
        let publish = system(CommandKind::PublishEvent { event: EventId(number.into()) });
        pair.apply(vec![abandoned, create_event(number), publish]).await;
    }
    pair.now_ms = pair.plain.event(EventId(1)).unwrap().spec.date_ms + ARCHIVE_AFTER_MS;
    let archive =
        |event| system(CommandKind::Life(LifeCommand::Collect { event, max: COLLECT_MAX }));
    pair.apply((1..=events.into()).map(EventId).map(archive).collect()).await;
    pair
}

#[test]
fn archived_events_and_their_seat_maps_take_no_memory() {
    run(async {
        let mut pair = with_archive(10).await;
        for _ in 0..2 {
            pair.replica.state.evict_rows().unwrap();
            let inspect =
                |state: &State| (format!("{state:?}"), state.cached_rows(), state.stats());
            let (text, cache, stats) = pair.replica.state.read(inspect).unwrap();
            assert!(!text.contains("Layout") && !text.contains("Upload"), "{text}");
            assert_eq!((cache.entries, stats.events, stats.archived), (0, 0, 10));
            pair = pair.restarted();
        }
        pair.replica.state.read_of(Some(Subject::Event(EventId(1))), |_| ()).unwrap();
        pair.replica.state.flush().unwrap();
        pair.replica.state.evict_rows().unwrap();
        assert_eq!(pair.replica.state.user_cache().entries, 0, "a read leaves nothing behind");
        pair.compare_all();
    });
}

#[test]
fn p4_archived_event_is_found_by_its_id_and_not_created_again() {
    run(async {
        let mut pair = with_archive(3).await.restarted();
        let changes = pair.plain.revision();
        pair.apply(vec![create_event(2)]).await;
        assert_eq!(pair.replica.state.read(State::revision).unwrap(), changes);
        for event in (1..=4).map(EventId) {
            let seats = |state: &State| state.seats(event);
            let found = pair.replica.state.read_of(Some(Subject::Event(event)), seats).unwrap();
            assert_eq!(found, seats(&pair.plain));
            let number = pair.replica.state.event_number(event).unwrap();
            assert_eq!(number, pair.plain.event_number(event));
        }
        // The fourth event was read as absent.
        pair.apply(vec![put_part(&fixture::map_bytes(5), 0, 1), create_event(4)]).await;
        assert!(pair.replica.state.event_number(EventId(4)).unwrap().is_some());
        pair.apply(vec![put_part(&fixture::map_bytes(101), 1, 2), create_event(100)]).await;
        pair.compare_all();
    });
}

#[test]
fn pages_of_event_ids_have_archived_and_unwritten_events_once() {
    run(async {
        let mut pair = with_archive(3).await;
        pair.apply(vec![put_part(&fixture::map_bytes(5), 0, 1), create_event(4)]).await;
        let commands = vec![put_part(&fixture::map_bytes(6), 0, 1), create_event(5)];
        let payload = Payload::Normal(payload(&Batch { stamp_ms: pair.now_ms, commands }));
        let unwritten = Entry { log_id: log_id(1, pair.index + 1), payload };
        pair.replica.apply(vec![unwritten]).await.unwrap();
        let page = |after: Option<u128>, limit| {
            let (ids, more) =
                pair.replica.state.event_ids_after(after.map(EventId), limit).unwrap();
            (Vec::from_iter(ids.iter().map(|id| id.0)), more)
        };
        assert_eq!(page(None, 2), (vec![1, 2], true));
        assert_eq!(page(Some(2), 2), (vec![3, 4], true));
        assert_eq!(page(Some(3), 2), (vec![4, 5], false));
        assert_eq!(page(Some(5), 2), (vec![], false));
    });
}

#[test]
fn collection_walks_all_pages_and_leaves_a_busy_account_in_the_cache() {
    const USERS: u128 = 2_400;
    const BUSY: UserId = UserId(1);
    run(async {
        let mut pair = Pair::new(16 << 10).await;
        // Every second session is still live when the others have expired.
        let ttl_ms = |number: u128| SESSION_MS + u64::from(number % 2 == 1);
        pair.apply((1..=USERS).flat_map(|it| sign_up(UserId(it), ttl_ms(it))).collect()).await;
        pair.now_ms += SESSION_MS;
        let (mut next, mut pages, mut collected) = (Some(UserId(0)), 0, Vec::new());
        while let Some(from) = next {
            let page = pair.replica.state.account_page(from, pair.now_ms).unwrap();
            for users in page.with_garbage.chunks(COLLECT_ACCOUNTS_MAX / 4) {
                pair.compare(Wanted::Account(BUSY), |state| state.account(BUSY));
                pair.apply(vec![system(CommandKind::CollectAccounts { users: users.to_vec() })])
                    .await;
                let missing = pair.replica.state.read(|it| it.missing(Wanted::Account(BUSY)));
                assert_eq!(missing.unwrap(), None);
            }
            collected.extend(page.with_garbage);
            (next, pages) = (page.next, pages + 1);
        }
        assert!(pages > 1);
        assert_eq!(collected, Vec::from_iter((2..=USERS).step_by(2).map(UserId)));
        let again = pair.replica.state.account_page(UserId(0), pair.now_ms).unwrap();
        assert!(again.scanned > 0 && again.with_garbage.is_empty());
        pair.compare_all();
    });
}

#[test]
fn shares_of_an_archived_event_are_listed_without_loading_it() {
    run(async {
        let mut pair = Pair::new(0).await;
        pair.apply(sale()).await;
        let hold = CommandKind::HoldSeats { event: EVENT, seats: vec![1] };
        let held = fixture::booking(Ok(pair.apply(vec![keyed(UserId(1), 1, hold)]).await));
        let (booking, amount) = (held.booking, held.total);
        let (reference, reason) = (String::new(), String::new());
        let sale = Box::new(DirectSale { tender: Tender::Cash, amount, reference, reason });
        let mut plan = Box::new(MovePlan::new(booking, BookingId(7), 1, UserId(2)));
        (plan.value, plan.carried) = (amount, amount);
        let steps = [
            MoneyCommand::ConfirmDirect { booking, sale },
            MoneyCommand::MoveOut { booking, plan },
        ];
        pair.apply(steps.map(|it| system(CommandKind::Money(it))).into()).await;
        let shares = pair.replica.state.shares().unwrap();
        assert_eq!(Vec::from_iter(shares.given.iter().map(|it| it.total)), [amount]);

        pair.now_ms = pair.plain.event(EVENT).unwrap().spec.date_ms + ARCHIVE_AFTER_MS;
        let archive = LifeCommand::Collect { event: EVENT, max: COLLECT_MAX };
        pair.apply(vec![system(CommandKind::Life(archive))]).await;
        let pair = pair.restarted();
        assert_eq!(pair.replica.state.shares().unwrap(), shares);
        assert_eq!(pair.replica.state.read(|it| it.cold_events().len()).unwrap(), 1);
    });
}
