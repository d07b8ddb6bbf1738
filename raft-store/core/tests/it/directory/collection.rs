//! Collection of expired sessions and links.

use rowlock_core::RecordKey;
use rowlock_core::directory::accounts::collection::LINK_KEPT_MS;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::UserId;
use rowlock_types::accounts::{COLLECT_ACCOUNTS_MAX, Purpose};
use rowlock_types::{AccountCommand, CommandKind, Reply, SYSTEM, User};

use crate::fixture::{NEWEST, World};
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

const ANNA: UserId = UserId(1);
const TTL_MS: u64 = 60_000;

fn collect() -> CommandKind {
    CommandKind::CollectAccounts { users: vec![ANNA, UserId(2), ANNA] }
}

fn start(session: u128, ttl_ms: u64) -> CommandKind {
    let (user, secret) = (ANNA, [1; 32]);
    CommandKind::Account(AccountCommand::StartSession {
        user,
        session,
        secret,
        ttl_ms,
        passwords: 0,
    })
}

fn issue_link() -> CommandKind {
    let (user, purpose, secret) = (ANNA, Purpose::Verify, [2; 32]);
    CommandKind::Account(AccountCommand::IssueLink { user, purpose, secret, ttl_ms: TTL_MS })
}

fn registered(version: u32) -> World {
    let mut world = World::at_version(version);
    let doc = User {
        email: "anna@example.org".to_owned(),
        password_hash: "oak".to_owned(),
        first_name: String::new(),
        last_name: String::new(),
        phone: String::new(),
        created_ms: 0,
    };
    world.done(CommandKind::RegisterUser { user: ANNA, doc: Box::new(doc) });
    world
}

/// Collects at `now_ms`, and returns the number of sessions and links that were dropped.
fn collect_at(world: &mut World, now_ms: u64) -> u32 {
    let revision = world.state.revision();
    world.now_ms = now_ms;
    let answer = world.answer(SYSTEM, 0, collect());
    assert_eq!(world.state.revision(), revision, "the feed gets no change");
    let Ok(Reply::Expired { retired, more: false }) = answer else { panic!("{answer:?}") };
    retired
}

#[test]
fn p4_collected_session_cannot_be_started_again_and_a_live_one_stays() {
    let mut world = registered(NEWEST);
    world.done(start(1, TTL_MS));
    world.done(start(2, TTL_MS + 1));
    assert_eq!(collect_at(&mut world, TTL_MS - 1), 0);
    world.state.take_dirty();
    assert_eq!(collect_at(&mut world, TTL_MS), 1);
    assert!(world.state.take_dirty().contains(&RecordKey::Account(ANNA)));
    assert_eq!(world.state.account(ANNA).sessions.len(), 1);
    assert_eq!(collect_at(&mut world, TTL_MS), 0);
    assert_eq!(collect_at(&mut world, 1_000 * LINK_KEPT_MS), 1);
    world.state = world.reloaded();
    for session in [1, 2] {
        let again = world.answer(SYSTEM, 0, start(session, TTL_MS));
        assert_eq!(again.unwrap_err().code, ErrorCode::SessionEnded);
    }
}

#[test]
fn p4_expired_link_recognises_repeats_for_a_day_and_then_leaves_no_row() {
    let mut world = registered(NEWEST);
    world.done(issue_link());
    assert_eq!(collect_at(&mut world, TTL_MS + LINK_KEPT_MS - 1), 0);
    world.done(issue_link());
    let verify = CommandKind::Account(AccountCommand::VerifyEmail { user: ANNA, secret: [2; 32] });
    assert_eq!(world.answer(SYSTEM, 0, verify).unwrap_err().code, ErrorCode::LinkUnknown);
    assert_eq!(collect_at(&mut world, TTL_MS + LINK_KEPT_MS), 1);
    assert_eq!(world.state.encode_record(RecordKey::Account(ANNA)), None);
}

#[test]
fn collection_is_refused_under_version_1_and_beyond_its_limit() {
    let refused = registered(1).answer(SYSTEM, 0, collect());
    assert_eq!(refused.unwrap_err().code, ErrorCode::UpgradeNotFinalized);
    for count in [0, COLLECT_ACCOUNTS_MAX + 1] {
        let invalid = CommandKind::CollectAccounts { users: vec![ANNA; count] };
        assert_eq!(invalid.check().unwrap_err().code, ErrorCode::Invalid);
    }
}

#[test]
fn collection_matches_its_golden_bytes() {
    let world = || {
        let mut world = registered(2);
        for kind in [start(1, TTL_MS), start(2, 2 * LINK_KEPT_MS), issue_link()] {
            world.done(kind);
        }
        assert_eq!(collect_at(&mut world, TTL_MS + LINK_KEPT_MS), 2);
        world
    };
    let (commands, changes) = (|| numbered_commands([collect()]), || numbered_changes([]));
    let golden =
        Golden { file: "v2-collection.txt", commands, changes, world, kinds: &[0, 3, 12, 35] };
    check_written(&golden);
    check_read(&golden);
}
