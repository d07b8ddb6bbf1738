//! Tests of `src/certs/machine.rs` and `src/certs/revocation.rs`.

use std::fs;
use std::path::Path;

use rowlock_cluster_admin::certs::machine::Machine;
use rowlock_cluster_admin::certs::{Authority, DAY_S, Issued, State, ca_cert};
use rowlock_cluster_base::context::inventory::Folder;
use rowlock_tls::{Identity, Role, Scope};
use tempfile::TempDir;

use crate::certs::{CLUSTER, is_revoked, open, states, steal};

const MONTH_S: i64 = 30 * DAY_S;

/// A CA, and a folder for the copies that machines have.
struct Site {
    certs: TempDir,
    machines: TempDir,
    authority: Authority,
}

impl Site {
    fn new(ca_days: u32) -> Self {
        let (certs, machines) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (authority, _) = Authority::create(certs.path(), CLUSTER, ca_days).unwrap();
        Self { certs, machines, authority }
    }

    fn dir(&self) -> &Path {
        self.certs.path()
    }

    fn install(&self, issued: anyhow::Result<Issued>) -> Issued {
        steal(issued.unwrap(), self.machines.path())
    }

    fn identity(&self, role: Role, name: &str) -> Identity {
        self.authority.identity(role, name).unwrap()
    }

    fn ca_text(&self) -> String {
        fs::read_to_string(ca_cert(self.dir())).unwrap()
    }
}

#[test]
fn backup_service_gets_a_scope_that_its_renewals_keep() {
    let site = Site::new(3650);
    let (backup, admin) =
        (site.identity(Role::Operator, "backup-c"), site.identity(Role::Operator, "admin"));

    let first = site.authority.provide(&backup).unwrap();
    assert_eq!(first.certificate.scope, Scope::Backup);
    assert_eq!(open(site.dir(), &first).unwrap().identity(), backup);
    assert!(!site.authority.provide(&backup).unwrap().is_new);
    assert_eq!(site.authority.renew(&backup, None, 5).unwrap().certificate.scope, Scope::Backup);

    site.authority.issue(&admin, &[], 5).unwrap();
    let renewed = site.authority.refresh(&admin, MONTH_S).unwrap();
    assert_eq!((renewed.is_new, renewed.certificate.scope), (true, Scope::Unrestricted));
}

#[test]
fn unrestricted_backup_certificate_works_until_its_successor_is_installed() {
    let site = Site::new(3650);
    let (authority, backup) = (&site.authority, site.identity(Role::Operator, "backup-c"));
    let old = site.install(authority.issue(&backup, &[], 365));
    assert_eq!(authority.provide(&backup).unwrap().certificate.serial, old.certificate.serial);

    let new = site.install(authority.refresh(&backup, MONTH_S));
    assert_eq!(new.certificate.scope, Scope::Backup);
    assert!(!authority.refresh(&backup, MONTH_S).unwrap().is_new);

    let too_early = authority.revoke_replaced(&backup, &old.certificate.serial).unwrap_err();
    assert!(too_early.to_string().contains("install"), "{too_early}");
    assert!(open(site.dir(), &old).is_ok());

    assert_eq!(authority.revoke_replaced(&backup, &new.certificate.serial).unwrap(), 1);
    assert!(is_revoked(site.dir(), &old) && open(site.dir(), &new).is_ok());

    let published = site.ca_text();
    assert_eq!(authority.revoke_replaced(&backup, &new.certificate.serial).unwrap(), 0);
    assert_eq!(site.ca_text(), published);
}

#[test]
fn certificate_that_ends_with_its_ca_is_not_renewed_again_and_again() {
    let site = Site::new(10);
    let api = site.identity(Role::Api, "a");
    site.authority.issue(&api, &[], 1).unwrap();

    assert!(site.authority.refresh(&api, MONTH_S).unwrap().is_new);
    assert!(!site.authority.refresh(&api, MONTH_S).unwrap().is_new);
}

#[test]
fn lost_machine_stays_refused_beside_a_successor_of_the_same_name() {
    let site = Site::new(3650);
    let authority = &site.authority;
    let machine = Machine { name: "c".to_owned(), node: Some(3) };
    let identities = machine.identities(authority).unwrap();
    let neighbour = site.install(authority.provide(&site.identity(Role::Api, "c-2")));
    let mut lost = Vec::new();
    for identity in &identities {
        lost.push(site.install(authority.provide(identity)));
        lost.push(site.install(authority.renew(identity, None, 365)));
    }

    assert_eq!(authority.revoke_machine(&machine).unwrap(), identities);
    let published = site.ca_text();
    assert_eq!(authority.revoke_machine(&machine).unwrap(), identities);
    assert_eq!(site.ca_text(), published);

    let lost_keys: Vec<_> = lost.iter().map(|it| fs::read(&it.key).unwrap()).collect();
    for identity in &identities[1..] {
        assert!(authority.refresh(identity, MONTH_S).is_err());
        let successor = authority.rekey(identity, &[]).unwrap();
        assert!(!lost_keys.contains(&fs::read(&successor.key).unwrap()));
        authority.finish_revocations().unwrap();
        assert!(open(site.dir(), &successor).is_ok());
    }
    assert!(lost.iter().all(|it| is_revoked(site.dir(), it)));
    assert!(open(site.dir(), &neighbour).is_ok());
}

#[test]
fn rekey_that_was_interrupted_after_its_key_is_finished_once() {
    let site = Site::new(3650);
    let (authority, api) = (&site.authority, site.identity(Role::Api, "a"));
    let old = site.install(authority.provide(&api));
    let new = authority.rekey(&api, &old.certificate.serial).unwrap();

    // The key is the new one, and the certificate is still the old one.
    fs::copy(&old.cert, &new.cert).unwrap();

    let repeated = authority.rekey(&api, &old.certificate.serial).unwrap();
    assert_eq!(repeated.certificate.serial, new.certificate.serial);
    assert!(open(site.dir(), &repeated).is_ok() && open(site.dir(), &old).is_ok());
    assert_eq!(states(site.dir(), &api), [State::Current, State::Replaced]);
}

#[test]
fn revocation_that_was_interrupted_before_the_list_is_finished() {
    let site = Site::new(3650);
    let (authority, api) = (&site.authority, site.identity(Role::Api, "a"));
    let old = site.install(authority.provide(&api));
    let new = site.install(authority.rekey(&api, &old.certificate.serial));

    let before = site.ca_text();
    authority.revoke_replaced(&api, &new.certificate.serial).unwrap();
    fs::write(ca_cert(site.dir()), before).unwrap();
    assert!(open(site.dir(), &old).is_ok());

    authority.finish_revocations().unwrap();
    assert!(is_revoked(site.dir(), &old) && open(site.dir(), &new).is_ok());
}

#[test]
fn machines_of_a_folder_without_an_inventory_are_found_by_their_files() {
    let site = Site::new(3650);
    let node = site.authority.provide(&site.identity(Role::Node, "3")).unwrap();
    let folder = Folder { dir: site.machines.path().to_owned(), inventory: None };
    for name in ["c", "web"] {
        fs::create_dir_all(folder.dir.join(format!("machines/{name}/config/tls"))).unwrap();
    }
    fs::copy(node.cert, folder.dir.join("machines/c/config/tls/node.crt")).unwrap();

    let machine = |name: &str, node| Machine { name: name.to_owned(), node };
    assert_eq!(Machine::all_in(&folder), [machine("c", Some(3)), machine("web", None)]);
}
