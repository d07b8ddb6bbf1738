//! Tests of `admin/src/diagnosis/findings/certificates.rs`.

use rowlock_cluster_admin::certs::Authority;
use rowlock_cluster_admin::diagnosis::facts::{Facts, Silence};
use rowlock_cluster_admin::diagnosis::findings::StepKind;
use rowlock_cluster_admin::diagnosis::target::Issued;
use rowlock_tls::{Role, Scope};

use crate::diagnosis::api_servers::{health, selling};
use crate::diagnosis::commands::{first_steps, with_folder};
use crate::diagnosis::findings::{DAY_S, NOW_S, check, metrics, silence};
use crate::support::Rowctl;
use crate::support::playground::free_ports;

const APPLY: &str = "rowctl cluster apply --context shop";

fn in_days(days: i64) -> u64 {
    u64::try_from(i64::from(NOW_S) + days * i64::from(DAY_S)).unwrap()
}

fn issue(facts: &mut Facts, role: &'static str, name: &str, days: i64) {
    let scope = if name.starts_with("backup") { Scope::Backup } else { Scope::Unrestricted };
    let (name, expires_unix_s) = (name.to_owned(), in_days(days));
    facts.target.issued.push(Issued {
        role,
        name,
        scope,
        expires_unix_s,
        is_current: true,
        is_of_predecessor: false,
    });
}

#[test]
fn certificate_in_use_counts_although_the_folder_has_a_newer_one() {
    let of_server = |facts: &mut Facts| {
        selling(facts);
        issue(facts, "api", "b", 300);
        health(facts, 1).certificate_expires_unix_s = in_days(2);
    };
    check(of_server, &["certificate-expiring"], "API server of machine b expires in 2 days");
    assert_eq!(first_steps(of_server, StepKind::Cure), [APPLY]);

    let trusted_ca = |facts: &mut Facts| {
        selling(facts);
        health(facts, 0).ca_expires_unix_s = in_days(20);
    };
    check(trusted_ca, &["?certificate-expiring"], "the CA's certificate expires in 20 days");
}

#[test]
fn backup_service_is_renewed_by_its_name_where_the_ca_is() {
    let expiring = |facts: &mut Facts| {
        facts.target.ca_dir = Some("/ca".to_owned());
        issue(facts, "operator", "backup-c", 2);
        let name = "rowlock_backup_certificate_expiration_timestamp_seconds";
        metrics(facts, 1, &format!("{name}{{location=\"/a\"}} {}", in_days(2)));
    };
    check(expiring, &["certificate-expiring"], "rowctl cert renew operator backup-c --certs /ca");
}

#[test]
fn folder_shows_the_expiry_that_has_silenced_a_service() {
    let expired = |facts: &mut Facts| {
        with_folder(facts);
        issue(facts, "node", "3", -5);
        silence(facts, 3, Silence::Other("its certificate has expired".to_owned()));
    };
    check(expired, &["certificate-expiring 3", "node-unreachable 3"], "expired 5 days ago");
    assert_eq!(first_steps(expired, StepKind::Cure), [APPLY]);
}

#[test]
fn certificate_that_no_service_needs_is_no_fault() {
    check(|facts| issue(facts, "operator", "bob", 2), &["?certificate-expiring"], "operator bob");
    check(|facts| issue(facts, "operator", "bob", -2), &[], "healthy");
}

#[test]
fn valid_certificates_of_a_machine_that_has_left_are_a_fault() {
    let left = |days: i64| {
        move |facts: &mut Facts| {
            selling(facts);
            facts.target.folder.machines = ["a", "z"].map(str::to_owned).into();
            for (role, name) in [("node", "9"), ("api", "z"), ("operator", "backup-z")] {
                issue(facts, role, name, days);
            }
            for (role, name) in [("node", "1"), ("api", "a"), ("api", "own-shop")] {
                issue(facts, role, name, 300);
            }
        }
    };
    check(left(20), &["certificate-not-revoked"], "api z, node 9, operator backup-z");
    check(left(-1), &[], "healthy");

    let revoke = |holder: &str| format!("rowctl cert revoke {holder} --yes --certs /shop/certs");
    let cures = [revoke("api z"), revoke("node 9"), revoke("operator backup-z"), APPLY.to_owned()];
    assert_eq!(first_steps(left(300), StepKind::Cure), cures);
}

#[test]
fn valid_certificate_of_a_predecessor_is_a_fault_and_only_that_is_revoked() {
    let replaced = |is_of_predecessor: bool| {
        move |facts: &mut Facts| {
            selling(facts);
            issue(facts, "api", "b", 300);
            let current = facts.target.issued[0].clone();
            facts.target.issued.push(Issued { is_current: false, is_of_predecessor, ..current });
        }
    };
    check(replaced(false), &[], "healthy");
    check(
        replaced(true),
        &["certificate-not-revoked"],
        "were replaced have valid certificates: api b",
    );

    let revoke = "rowctl cert revoke api b --replaced --yes --certs /shop/certs";
    assert_eq!(first_steps(replaced(true), StepKind::Cure), [revoke, APPLY]);
}

#[test]
fn backup_certificate_with_all_rights_is_named_until_it_is_revoked() {
    let unrestricted = |name: &'static str, is_current: bool| {
        move |facts: &mut Facts| {
            facts.target.ca_dir = Some("/ca".to_owned());
            issue(facts, "operator", name, 300);
            let issued = &mut facts.target.issued[0];
            (issued.scope, issued.is_current) = (Scope::Unrestricted, is_current);
        }
    };
    let advice = ["?backup-certificate-unrestricted"];
    check(
        unrestricted("backup-c", true),
        &advice,
        "renew operator backup-c --scope backup --certs /ca",
    );
    check(unrestricted("backup", false), &advice, "revoke operator backup --replaced --certs /ca");
    check(unrestricted("bob", true), &[], "healthy");
}

#[test]
fn operator_whose_certificate_has_expired_is_told_how_to_renew_it() {
    let dir = tempfile::tempdir().unwrap();
    let (authority, _) = Authority::create(&dir.path().join("ca"), &"a".repeat(32), 365).unwrap();
    authority.issue(&authority.identity(Role::Operator, "ann").unwrap(), &[], 0).unwrap();

    let endpoint = format!("127.0.0.1:{}", free_ports());
    let ann = Rowctl::at(dir.path(), &endpoint).with_certificate("ca", "operator-ann");
    let fault = ann.first_fault();
    assert_eq!(fault["kind"], "certificate-expiring");

    ann.cure(&fault);
    assert_eq!(ann.first_fault()["kind"], "no-answer");
}
