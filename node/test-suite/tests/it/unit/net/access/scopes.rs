//! Tests of `src/net/access/scopes.rs`.

use rowlock_node::net::access::scopes::{Permit, check_body, permit};
use rowlock_proto::{ErrorCode, v1};
use rowlock_tls::Scope;

use super::calls::defined;

fn methods_with(scope: Scope, wanted: Permit) -> Vec<String> {
    defined().into_iter().filter(|method| permit(scope, method) == wanted).collect()
}

fn query(kind: v1::query::Kind) -> v1::Call {
    let query = v1::Query { kind: Some(kind), ..Default::default() };
    v1::Call { body: Some(v1::call::Body::Query(query)), ..Default::default() }
}

fn command(kind: v1::command::Kind) -> v1::Call {
    let command = v1::Command { kind: Some(kind), ..Default::default() };
    v1::Call { body: Some(v1::call::Body::Command(command)), ..Default::default() }
}

#[test]
fn backup_scope_allows_only_the_methods_that_read_and_report() {
    let granted = [
        "Backup/Finished",
        "Backup/ReportSuccessor",
        "Backup/Save",
        "Backup/SaveSurvivor",
        "Backup/Survey",
        "Cluster/Status",
        "Diagnosis/Metrics",
        "Inventory/Exchange",
        "Inventory/GetMap",
        "LogArchive/Follow",
        "LogArchive/Forget",
        "LogArchive/Report",
        "Members/Look",
    ];
    assert_eq!(methods_with(Scope::Backup, Permit::Granted), granted);
    assert_eq!(methods_with(Scope::Backup, Permit::EmptyRequestOnly), ["Backup/ClaimRestore"]);
    assert_eq!(permit(Scope::Backup, "Backup/MethodOfALaterRelease"), Permit::Denied);
}

#[test]
fn unknown_scope_allows_no_method_and_no_scope_allows_all() {
    let all = Vec::from_iter(defined());
    assert_eq!(methods_with(Scope::Unknown, Permit::Denied), all);
    assert_eq!(methods_with(Scope::Unrestricted, Permit::Granted), all);
}

#[test]
fn backup_scope_allows_two_queries_and_no_command() {
    let allowed = [
        query(v1::query::Kind::ShardStats(Default::default())),
        query(v1::query::Kind::GetAttributes(Default::default())),
    ];
    for call in &allowed {
        assert!(check_body(Scope::Backup, call).is_ok());
        assert!(check_body(Scope::Unknown, call).is_err());
    }

    let refused = [
        query(v1::query::Kind::GetUser(Default::default())),
        query(v1::query::Kind::GetAttributes(v1::GetAttributes {
            holder: None,
            season_records: true,
        })),
        command(v1::command::Kind::HoldSeats(Default::default())),
        command(v1::command::Kind::SetAttributes(Default::default())),
        v1::Call::default(),
    ];
    for call in &refused {
        assert_eq!(check_body(Scope::Backup, call).unwrap_err().code, ErrorCode::NotAllowed);
        assert!(check_body(Scope::Unrestricted, call).is_ok());
    }
}
