//! Rules between layers that the compiler can't enforce. Each names what the product code of some folders must not use.

use crate::repository::{product_code, sources};

const APP: &str = "api-server/app/src/";
const CORE: &str = "raft-store/core/src/";
const REPLAY: &str = "raft-store/core/src/replay.rs";
const ROUTES: &str = "api-server/routes/src/";
const SHOP: &str = "api-server/shop/src/";

/// `exempt` lists parts of paths.
#[track_caller]
fn check(folders: &[&str], banned: &[&str], exempt: &[&str]) {
    let mut files = sources();
    files.retain(|(name, _)| folders.iter().any(|folder| name.starts_with(folder)));
    for part in folders.iter().chain(exempt) {
        assert!(files.iter().any(|(name, _)| name.contains(part)), "{part} matches no file");
    }
    let mut wrong = Vec::new();
    for (name, text) in
        files.iter().filter(|(name, _)| !exempt.iter().any(|part| name.contains(part)))
    {
        let code = product_code(name, text).unwrap_or_default();
        wrong.extend(
            banned
                .iter()
                .filter(|word| code.contains(**word))
                .map(|word| format!("{name} uses {word}")),
        );
    }
    assert_eq!(wrong, Vec::<String>::new());
}

#[test]
fn domain_has_no_io_and_no_clock() {
    let banned = ["async ", "Client", "std::fs", "std::io", "std::net", "std::time", "tokio"];
    check(&["api-server/domain/src/"], &banned, &[]);
}

#[test]
fn front_ends_reach_the_cluster_only_through_use_cases() {
    check(&[ROUTES, SHOP], &[".inventory", ".replicas", "rowlock_client::Client"], &[]);
}

#[test]
fn only_purchases_payments_and_moves_are_exempt_from_the_ban_on_commands() {
    let exempt = [
        "app/src/purchase.rs",
        "money/payment/refunds.rs",
        "money/payment/failed_refunds.rs",
        "money/payment/lost_refunds.rs",
        "money/payment/unfinished.rs",
        "orders/moves/mod.rs",
    ];
    check(&[APP], &["disallowed_methods"], &exempt);
}

#[test]
fn front_ends_serve_only_declared_routes() {
    check(&[ROUTES, SHOP], &["Router", "axum::routing"], &[]);
}

#[test]
fn use_cases_take_their_keys_from_the_router() {
    // The payment saga, the work after a restore, the webhook dispatcher and the senders of emails also run without a request.
    let exempt = [
        "app/src/request.rs",
        "app/src/money/payment/",
        "moves/repair.rs",
        "app/restores.rs",
        "remaining_dates/restored.rs",
        "seasons/subscriptions.rs",
        "webhooks/delivery.rs",
        "email_queue/",
        "notify/bookmarks.rs",
        "notify/renamed_seats/",
        // The upkeep of renewals does too.
        "renewals/next_date.rs",
        "renewals/reminders.rs",
        "renewals/season_end.rs",
        "renewals/adoption.rs",
        // So do the erasure of old buyers and the migration. Each write of a season's records is conditional.
        "seasons/records/",
        // A lock is no step of its request, and its commands are conditional.
        "app/edit_lock.rs",
    ];
    check(
        &[APP, ROUTES, SHOP],
        &["request_key()", "Request::from_router", "Request::from_number"],
        &exempt,
    );
}

#[test]
fn rowctl_commands_only_parse_and_print() {
    let banned = ["std::fs", "v1::", "Client", ".connect(", "endpoints()", "loop {", "tokio::"];
    check(&["cluster/src/cmd/"], &banned, &["cmd/mod.rs"]);
    check(
        &["cluster/"],
        &["io::stdout", "io::stderr", "io::stdin"],
        &["cluster/src/", "cluster/shared/"],
    );
}

#[test]
fn rowctl_uses_attributes_only_through_their_table() {
    let banned = ["rowlock_client::attributes", "client.attributes(", ".set_attributes("];
    check(&["cluster/"], &banned, &[]);
}

#[test]
fn old_cluster_versions_are_named_only_where_stored_data_needs_them() {
    let folders = [
        "api-server/",
        "client/",
        "cluster/",
        "jepsen-style-tests/",
        "node/",
        "proto/",
        "raft-store/",
    ];
    // Only code that reads or upgrades stored data belongs here.
    let exempt = [
        REPLAY,
        // The table of commands.
        "proto/types/src/command_code.rs",
        // Snapshots and backups, whose formats follow their version.
        "raft-store/src/snapshot/backup.rs",
        "raft-store/src/snapshot/receive.rs",
        "cluster/backup/src/lib.rs",
        "cluster/backup/src/api_files/rehearsal.rs",
        // The raise to the minimum, which migrates the desks' ends of sale.
        "cluster/admin/src/upgrade/minimum.rs",
        // The faults that upgrade an old cluster.
        "real/src/nemesis/upgrade.rs",
        "sim/src/upgrade.rs",
    ];

    let old_versions = ["V1", "V2", "V3", "V4", "of(1)", "of(2)", "of(3)", "of(4)"];
    let banned = old_versions.map(|version| format!("ClusterVersion::{version}"));
    check(&folders, &banned.each_ref().map(String::as_str), &exempt);
}

#[test]
fn changed_rules_of_the_core_are_predicates_of_the_replay() {
    // This includes the newest version, whose logs every later release must replay.
    let banned =
        ["ClusterVersion::V", "ClusterVersion::NEWEST", "outbox.version >", "outbox.version <"];
    check(&[CORE], &banned, &[REPLAY]);
}
