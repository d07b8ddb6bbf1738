//! Users on disk: each failure that the headers of `cached.rs` and `state/rows/mod.rs` name.

use rowlock_core::rows::{Indexer, Wanted, audit_rows};
use rowlock_core::testing::MemoryRows;
use rowlock_core::{Config, RecordKey, State};
use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, UserId};
use rowlock_types::{
    AccountCommand, Answer, Command, CommandKind, Listing, Reply, SYSTEM, User, UserListCommand,
    UserPatch,
};

use crate::fixture::NEWEST;

const ANN: UserId = UserId(1);

struct Host {
    state: State,
    disk: MemoryRows,
}

fn address(user: UserId) -> String {
    format!("{}@example.org", user.0)
}

fn register(user: UserId, email: String) -> CommandKind {
    let doc = User {
        email,
        password_hash: "hash".to_owned(),
        first_name: "Ann".to_owned(),
        last_name: String::new(),
        phone: String::new(),
        created_ms: 0,
    };
    CommandKind::RegisterUser { user, doc: Box::new(doc) }
}

fn rename(user: UserId) -> CommandKind {
    let patch = UserPatch { first_name: Some("Anna".to_owned()), ..UserPatch::default() };
    CommandKind::UpdateUser { user, patch: Box::new(patch) }
}

/// Lists these bookings for Ann. A booking with a greater number is newer.
fn list(bookings: std::ops::Range<u64>, revision: u64) -> CommandKind {
    let listing = |number: u64| Listing {
        user: ANN,
        booking: BookingId(number.into()),
        event: EventId(1),
        revision,
        created_ms: number,
        state: BookingState::Confirmed,
        buyer: true,
        places: 1,
        total: 100,
        currency: *b"EUR",
        tickets: vec![0],
    };
    let listings = bookings.map(listing).collect();
    CommandKind::UserList(UserListCommand::Apply { source: 0, listings })
}

fn command(kind: CommandKind) -> Command {
    Command { principal: SYSTEM, by: None, key: RequestKey(0), kind }
}

impl Host {
    /// Returns a host that has just started, with the users from 1 to `users` on disk.
    fn with_users(users: u128) -> Self {
        let mut host = Self { state: State::new(Config::default()), disk: MemoryRows::default() };
        assert_eq!(host.apply(CommandKind::RaiseVersion { version: NEWEST }), Ok(Reply::Done));
        for user in (1..=users).map(UserId) {
            assert_eq!(host.apply(register(user, address(user))), Ok(Reply::Done));
        }
        host.restart();
        host
    }

    fn restart(&mut self) {
        self.flush();
        self.disk.rows_read = 0;
        self.state = State::with_rows_on_disk(Config::default(), &mut self.disk).unwrap();
    }

    fn apply(&mut self, kind: CommandKind) -> Answer {
        self.disk.load_for(&mut self.state, &kind);
        self.state.apply(0, 1, &command(kind)).answer
    }

    fn flush(&mut self) {
        self.disk.flush(&mut self.state);
    }

    fn evict(&mut self, bytes_max: u64) {
        while self.state.evict_rows(bytes_max).more {}
    }

    fn user_by_email(&mut self, email: &str) -> Option<UserId> {
        self.disk.load(&mut self.state, Wanted::email(email));
        self.state.user_by_email(email).map(|(user, _)| user)
    }

    fn first_name(&mut self, user: UserId) -> String {
        self.disk.load(&mut self.state, Wanted::User(user));
        self.state.user(user).unwrap().first_name.clone()
    }
}

#[test]
fn start_reads_one_row_and_lookup_by_email_two() {
    let mut host = Host::with_users(100);
    assert_eq!((host.disk.rows_read, host.state.stats().users), (1, 100));
    assert_eq!(host.user_by_email(&address(ANN)), Some(ANN));
    assert_eq!(host.user_by_email(&address(ANN)), Some(ANN));
    assert_eq!(host.disk.rows_read, 3);
}

#[test]
#[should_panic(expected = "was not read from disk")]
fn command_whose_rows_were_not_read_panics() {
    Host::with_users(1).state.apply(0, 1, &command(register(UserId(2), address(ANN))));
}

#[test]
fn address_of_a_user_on_disk_is_taken_until_the_user_is_deleted() {
    let mut host = Host::with_users(1);
    let refusal = host.apply(register(UserId(2), address(ANN))).unwrap_err();
    assert_eq!(refusal.code, ErrorCode::EmailTaken);
    host.restart();
    let delete = CommandKind::Account(AccountCommand::DeleteUser { user: ANN });
    assert_eq!(host.apply(delete), Ok(Reply::Done));
    // The deletion is not written yet, so the rows on disk must not be read again.
    host.evict(0);
    assert_eq!(host.user_by_email(&address(ANN)), None);
    assert_eq!(host.apply(register(UserId(2), address(ANN))), Ok(Reply::Done));
    host.restart();
    assert_eq!((host.user_by_email(&address(ANN)), host.state.user_count()), (Some(UserId(2)), 1));
}

#[test]
fn slow_read_does_not_undo_a_change() {
    let mut host = Host::with_users(1);
    let missing = host.state.missing(Wanted::User(ANN)).unwrap();
    let [early, late] = [missing; 2].map(|it| it.read(&mut host.disk).unwrap());
    assert_eq!(host.apply(rename(ANN)), Ok(Reply::Done));
    assert!(host.state.install(early));
    assert_eq!(host.first_name(ANN), "Anna");
    host.flush();
    host.evict(0);
    assert!(!host.state.install(late));
    assert_eq!(host.first_name(ANN), "Anna");
}

#[test]
fn unknown_addresses_are_evicted_in_bounded_steps_and_a_busy_user_stays() {
    const BYTES_MAX: u64 = 10_000;
    let mut host = Host::with_users(1);
    for user in (2..3_000).map(UserId) {
        host.disk.load(&mut host.state, Wanted::email(&address(user)));
    }
    assert_eq!(host.user_by_email(&address(ANN)), Some(ANN));
    assert!(host.state.cached_rows().bytes > 3_000 * 32);
    let evicted = host.state.evict_rows(BYTES_MAX);
    assert!(evicted.more && evicted.entries <= 1_024, "{evicted:?}");
    host.evict(BYTES_MAX);
    assert!((BYTES_MAX * 9 / 10..=BYTES_MAX).contains(&host.state.cached_rows().bytes));
    assert_eq!(host.state.missing(Wanted::email(&address(ANN))), None);
    host.evict(0);
    assert_eq!(host.state.cached_rows(), Default::default());
}

#[test]
fn eviction_ends_when_all_rows_are_unwritten() {
    let mut host = Host::with_users(1_500);
    for user in (1..=1_500).map(UserId) {
        assert_eq!(host.apply(rename(user)), Ok(Reply::Done));
    }
    host.evict(0);
    assert_eq!(host.state.cached_rows().entries, 1_500);
    host.flush();
    host.evict(0);
    assert_eq!(host.state.cached_rows(), Default::default());
}

#[test]
fn eviction_ends_when_unwritten_rows_exceed_the_limit_and_queries_keep_loading() {
    let mut host = Host::with_users(1_500);
    for user in (1..=1_500).map(UserId) {
        assert_eq!(host.apply(rename(user)), Ok(Reply::Done));
    }
    let ends = (2_000..2_010).map(UserId).any(|unknown| {
        assert_eq!(host.user_by_email(&address(unknown)), None);
        !host.state.evict_rows(0).more
    });
    assert!(ends, "the host would never flush again");
    host.flush();
    host.evict(0);
    assert_eq!(host.state.cached_rows(), Default::default());
}

#[test]
fn listing_in_a_long_list_reads_two_rows_and_the_list_does_not_push_users_out() {
    let mut host = Host::with_users(20);
    assert_eq!(host.apply(list(0..2_000, 1)), Ok(Reply::Done));
    host.restart();
    assert_eq!(host.apply(list(2_000..2_001, 2)), Ok(Reply::Done));
    assert_eq!(host.disk.rows_read, 1 + 2);
    assert_eq!(host.apply(list(1_999..2_000, 2)), Ok(Reply::Done));

    // The query sees the two rows that are not written yet.
    host.disk.load(&mut host.state, Wanted::UserList(ANN));
    let page = host.state.user_list(ANN, None, 0, 3);
    let revisions: Vec<u64> = page.listings.iter().map(|it| it.revision).collect();
    assert_eq!((page.total, revisions), (2_001, vec![2, 2, 1]));

    let users = || (1..=20).map(|user| Wanted::User(UserId(user)));
    users().for_each(|user| host.disk.load(&mut host.state, user));
    host.flush();
    host.evict(100_000);
    assert!(host.state.missing(Wanted::UserList(ANN)).is_some());
    assert!(users().all(|user| host.state.missing(user).is_none()));
}

#[test]
fn audit_finds_an_index_that_missed_a_change_until_it_is_rebuilt() {
    let mut host = Host::with_users(5);
    assert_eq!(audit_rows(&mut host.disk).unwrap(), Vec::<String>::new());
    host.disk.records.remove(&RecordKey::User(ANN).to_bytes());
    assert_eq!(
        audit_rows(&mut host.disk).unwrap(),
        ["the node's index disagrees with the records"]
    );
    host.disk.rebuild_index();
    assert_eq!(audit_rows(&mut host.disk).unwrap(), Vec::<String>::new());
}

#[test]
fn audit_finds_a_deleted_account_whose_user_is_on_disk() {
    let mut host = Host::with_users(1);
    let before = host.disk.records.clone();
    let delete = CommandKind::Account(AccountCommand::DeleteUser { user: ANN });
    assert_eq!(host.apply(delete), Ok(Reply::Done));
    host.flush();
    host.disk.records.extend(before);
    host.disk.rebuild_index();
    let expected = format!("the account of {ANN} is deleted but still has data");
    assert_eq!(audit_rows(&mut host.disk).unwrap(), [expected]);
}

#[test]
fn indexer_that_removes_a_user_matches_a_rebuilt_index() {
    let mut disk = Host::with_users(5).disk;
    let mut indexer = Indexer::default();
    for (key, value) in &disk.records {
        indexer.add(key, value, &mut |_, _| ()).unwrap();
    }
    let (key, value) = disk.records.remove_entry(&RecordKey::User(ANN).to_bytes()).unwrap();
    indexer.remove(&key, &value, &mut |key, _| assert!(disk.index.remove(key).is_some())).unwrap();
    indexer.finish(&mut |key, value| drop(disk.index.insert(key.to_vec(), value.to_vec())));
    assert_eq!(audit_rows(&mut disk).unwrap(), Vec::<String>::new());
}
