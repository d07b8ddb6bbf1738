//! Tests of `src/certs/mod.rs`.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use rowlock_cluster_admin::certs::{
    Authority, DAY_S, ISSUED_DIR, Issued, State, ca_cert, ca_key, list, now_s,
};
use rowlock_tls::{Files, Identity, RevokedName, Role, Tls};

pub(crate) const CLUSTER: &str = "000102030405060708090a0b0c0d0e0f";

pub(crate) fn open(dir: &Path, issued: &Issued) -> Result<Tls, rowlock_tls::Error> {
    let (cert, key) = (issued.cert.clone(), issued.key.clone());
    Tls::open(Files { ca: ca_cert(dir), cert, key })
}

#[test]
fn issued_certificate_is_valid_until_revoked() {
    let dir = tempfile::tempdir().unwrap();
    let dir = &dir.path().join("certs");
    let (authority, is_new) = Authority::create(dir, CLUSTER, 3650).unwrap();
    assert!(is_new);
    assert!(!Authority::create(dir, CLUSTER, 3650).unwrap().1);
    let hosts = ["10.0.0.1".to_owned(), "node1.example".to_owned()];
    let node = authority.identity(Role::Node, "1").unwrap();
    let issued = authority.issue(&node, &hosts, 365).unwrap();
    assert!(issued.is_new && !authority.issue(&node, &hosts, 365).unwrap().is_new);
    assert_eq!(issued.certificate.hosts, hosts);
    for key in [&issued.key, &ca_key(dir)] {
        assert_eq!(std::fs::metadata(key).unwrap().permissions().mode() & 0o777, 0o600);
    }
    let tls = open(dir, &issued).unwrap();
    assert_eq!(tls.identity(), node);
    assert!(tls.check(CLUSTER, Role::Node).is_ok() && tls.check(CLUSTER, Role::Api).is_err());

    // Another one for alice, since her first key was stolen.
    let alice = authority.identity(Role::Operator, "alice").unwrap();
    let stolen = authority.issue(&alice, &[], 1).unwrap();
    let copy = dir.join("copy");
    std::fs::create_dir(&copy).unwrap();
    let stolen = Issued { cert: copy.join("a.crt"), key: copy.join("a.key"), ..stolen };
    std::fs::copy(dir.join("operator-alice.crt"), &stolen.cert).unwrap();
    std::fs::copy(dir.join("operator-alice.key"), &stolen.key).unwrap();
    assert!(open(dir, &stolen).is_ok());
    authority.revoke(&alice).unwrap();
    authority.revoke(&alice).unwrap();
    let new = authority.issue(&alice, &[], 1).unwrap();
    assert!(open(dir, &stolen).unwrap_err().to_string().contains("revoked"));
    assert!(open(dir, &new).is_ok() && open(dir, &issued).is_ok());
    let revoked = list(dir).unwrap().into_iter().filter(|it| it.state == State::Revoked).count();
    assert_eq!((revoked, list(dir).unwrap().len()), (1, 4));
}

/// Copies a certificate and its key, as a thief does.
pub(crate) fn steal(issued: Issued, to: &Path) -> Issued {
    let file = |ending| to.join(hex::encode(&issued.certificate.serial)).with_extension(ending);
    let (cert, key) = (file("crt"), file("key"));
    std::fs::copy(&issued.cert, &cert).unwrap();
    std::fs::copy(&issued.key, &key).unwrap();
    Issued { cert, key, ..issued }
}

pub(crate) fn is_revoked(dir: &Path, issued: &Issued) -> bool {
    open(dir, issued).is_err_and(|error| error.to_string().contains("was revoked"))
}

pub(crate) fn states(dir: &Path, identity: &Identity) -> Vec<State> {
    let own = list(dir).unwrap().into_iter();
    own.filter(|it| it.certificate.identity.as_ref() == Ok(identity)).map(|it| it.state).collect()
}

#[test]
fn revoking_a_renewed_name_puts_all_its_serial_numbers_on_the_list() {
    let (dir, thief) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let dir = dir.path();
    let (authority, _) = Authority::create(dir, CLUSTER, 10).unwrap();
    let bob = authority.identity(Role::Operator, "bob").unwrap();
    let first = steal(authority.issue(&bob, &[], 5).unwrap(), thief.path());
    let second = steal(authority.renew(&bob, None, 5).unwrap(), thief.path());
    assert_eq!(states(dir, &bob), [State::Current, State::Replaced]);
    assert!(open(dir, &first).is_ok());
    authority.revoke(&bob).unwrap();
    assert_eq!(states(dir, &bob), [State::Revoked; 2]);

    // Earlier versions read only the PEM sections.
    let text = std::fs::read_to_string(ca_cert(dir)).unwrap();
    let sections: Vec<_> = text.lines().filter(|line| !RevokedName::is_line(line)).collect();
    std::fs::write(ca_cert(dir), sections.join("\n")).unwrap();
    assert!(is_revoked(dir, &first) && is_revoked(dir, &second));
}

#[test]
fn revoking_a_name_ends_certificates_whose_serial_numbers_are_unknown() {
    let (dir, thief) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let dir = dir.path();
    let (authority, _) = Authority::create(dir, CLUSTER, 10).unwrap();
    let [bob, other] = ["bob", "bob-2"].map(|it| authority.identity(Role::Operator, it).unwrap());
    let bystander = authority.issue(&other, &[], 5).unwrap();
    let mut stolen = Vec::new();
    // All rounds may fall into one second.
    for _ in 0..3 {
        let first = steal(authority.issue(&bob, &[], 5).unwrap(), thief.path());
        assert!(open(dir, &first).is_ok(), "a certificate that is issued afterwards is valid");
        stolen.extend([first, steal(authority.renew(&bob, None, 5).unwrap(), thief.path())]);
        // Earlier versions overwrote a certificate when they renewed it.
        std::fs::remove_dir_all(dir.join(ISSUED_DIR)).unwrap();
        authority.revoke(&bob).unwrap();
        assert!(stolen.iter().all(|it| is_revoked(dir, it)));
    }
    assert!(open(dir, &bystander).is_ok());
    assert_eq!(authority.revoked_names().unwrap().len(), 1);
}

#[test]
fn revoking_an_unknown_name_fails_even_if_it_is_the_prefix_of_a_revoked_one() {
    let dir = tempfile::tempdir().unwrap();
    let (authority, _) = Authority::create(dir.path(), CLUSTER, 10).unwrap();
    let [bob, other] = ["bob", "bob-2"].map(|it| authority.identity(Role::Operator, it).unwrap());
    authority.issue(&other, &[], 5).unwrap();
    authority.revoke(&other).unwrap();
    assert!(authority.revoke(&bob).unwrap_err().to_string().contains("has no certificate"));
}

#[test]
fn certificate_expires_with_its_ca_and_renewal_keeps_its_hosts() {
    let dir = tempfile::tempdir().unwrap();
    let (authority, _) = Authority::create(dir.path(), CLUSTER, 10).unwrap();
    let api = authority.identity(Role::Api, "shop").unwrap();
    assert!(authority.renew(&api, None, 5).is_err());
    let first = authority.issue(&api, &["shop.example".to_owned()], 5).unwrap();
    let second = authority.renew(&api, None, 365).unwrap();
    let days = |issued: &Issued| (issued.certificate.expires_unix_s as i64 - now_s() + 60) / DAY_S;
    assert_eq!((days(&first), days(&second)), (5, 10));
    assert_eq!(second.certificate.hosts, first.certificate.hosts);
    assert_ne!(second.certificate.serial, first.certificate.serial);
    assert!(authority.issue(&api, &[], 5).unwrap_err().to_string().contains("renew"));
}

#[test]
fn ca_with_revocations_can_be_rotated() {
    let dir = tempfile::tempdir().unwrap();
    let (both, mut authorities, mut nodes) = (dir.path().join("both.crt"), String::new(), vec![]);
    for name in ["old", "new"] {
        let dir = dir.path().join(name);
        let (authority, _) = Authority::create(&dir, CLUSTER, 10).unwrap();
        nodes.push(authority.issue(&authority.identity(Role::Node, "1").unwrap(), &[], 5).unwrap());
        let bob = authority.identity(Role::Operator, "bob").unwrap();
        authority.issue(&bob, &[], 5).unwrap();
        authority.revoke(&bob).unwrap();
        if name == "new" {
            // The old CA's certificate of this name stays valid.
            authority.revoke(&authority.identity(Role::Node, "1").unwrap()).unwrap();
            nodes[1] = authority.issue(&nodes[1].identity, &[], 5).unwrap();
        }
        authorities += &std::fs::read_to_string(ca_cert(&dir)).unwrap();
    }
    std::fs::write(&both, authorities).unwrap();
    for Issued { cert, key, .. } in nodes {
        Tls::open(Files { ca: both.clone(), cert, key }).unwrap();
    }
}

#[test]
fn a_folder_of_another_cluster_is_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    Authority::create(dir.path(), CLUSTER, 10).unwrap();
    let other = CLUSTER.replace('0', "f");
    assert!(Authority::create(dir.path(), &other, 10).is_err());
    assert_eq!(Authority::open(dir.path()).unwrap().cluster(), CLUSTER);
}
