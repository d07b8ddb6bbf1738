//! Daily budgets of sellers.

use rowlock_core::RecordKey;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{OrganisationId, UserId};
use rowlock_types::budgets::{Charge, DAY_MS};
use rowlock_types::{CommandKind, OrganisationCommand, SYSTEM};

use crate::fixture::{NEWEST, World};
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

const SELLER: OrganisationId = OrganisationId(0x0a << 100);

/// Each charge is a counter, an item and an amount. All limits are 5.
fn spend(organisation: OrganisationId, charges: &[(u64, u64, u32)]) -> CommandKind {
    let charge = |&(counter, item, amount): &_| Charge { counter, item, amount, limit: 5 };
    let charges = charges.iter().map(charge).collect();
    CommandKind::Organisation(OrganisationCommand::SpendBudget { organisation, charges })
}

/// A state in which counter 1 is at 4, and counter 2 at 1.
fn spent(version: u32) -> World {
    let mut world = World::at_version(version);
    world.done(spend(SELLER, &[(1, 10, 4), (2, 10, 1)]));
    world
}

#[test]
fn p4_charges_count_once_and_all_or_none() {
    let mut world = spent(NEWEST);
    world.done(spend(SELLER, &[(1, 10, 4), (2, 10, 1)]));
    world.state = world.reloaded();
    let over = world.answer(SYSTEM, 1, spend(SELLER, &[(2, 11, 4), (1, 11, 2)])).unwrap_err();
    assert_eq!((over.code, over.limit), (ErrorCode::RateLimited, 1));
    world.done(spend(SELLER, &[(2, 12, 4), (1, 12, 1)]));
    world.done(spend(OrganisationId(0), &[(1, 13, 5)]));
    let stranger = world.answer(UserId(1), 1, spend(SELLER, &[(3, 1, 1)]));
    assert_eq!(stranger.unwrap_err().code, ErrorCode::NotAllowed);
    for invalid in [&[][..], &[(1, 1, 3), (1, 2, 3)]] {
        assert_eq!(spend(SELLER, invalid).check().unwrap_err().code, ErrorCode::Invalid);
    }
}

#[test]
fn counters_of_past_days_do_not_count_and_are_deleted() {
    let mut world = spent(NEWEST);
    world.now_ms += DAY_MS;
    world.done(spend(SELLER, &[(1, 11, 5)]));
    let keys = world.reloaded().record_keys().into_iter();
    let counters: Vec<_> = keys.filter(|key| matches!(key, RecordKey::Budget(..))).collect();
    assert_eq!(counters, [RecordKey::Budget(world.now_ms / DAY_MS, SELLER, 1)]);
}

#[test]
fn budgets_match_their_golden_bytes() {
    let commands = || numbered_commands([spend(SELLER, &[(1, 10, 4), (2, 10, 1)])]);
    let (changes, kinds) = (|| numbered_changes([]), &[0, 35, 56]);
    let world = || spent(2);
    let golden = Golden { file: "v2-budgets.txt", commands, changes, world, kinds };
    check_written(&golden);
    check_read(&golden);
}
