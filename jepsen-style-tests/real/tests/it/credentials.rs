use rowlock_cluster_admin::certs::Authority;
use rowlock_jepsen_real::credentials::{Credentials, DAYS, NAME};
use rowlock_tls::Role;

const DAY_S: u64 = 24 * 60 * 60;

#[test]
fn renewal_at_a_late_step_is_not_cut_short_by_the_ca() {
    let dir = tempfile::tempdir().unwrap();
    let credentials = Credentials::create(dir.path(), &"ab".repeat(16)).unwrap();
    let old = credentials.newest(Role::Api, NAME).unwrap();

    let step = 5_000;
    let authority = Authority::open(dir.path()).unwrap();
    let new = authority.renew(&old.identity, None, DAYS + step).unwrap();

    let gained_s = new.certificate.expires_unix_s - old.certificate.expires_unix_s;
    assert!(gained_s >= u64::from(step) * DAY_S, "it lasts only {gained_s} s longer");
}
