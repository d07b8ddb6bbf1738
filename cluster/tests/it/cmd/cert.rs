//! Tests of `src/cmd/cert.rs`. No cluster runs.

use crate::support::host::{Host, manual};

const APPLY: &str = "rowctl cluster apply --context shop";

fn cluster_file() -> String {
    let example = manual("A cluster with systemd", "toml");
    example
        .replace("10.0.0.", "127.0.0.")
        .replace("https://…", crate::support::mock_store::empty())
        .replacen('…', "backups", 2)
        .replace('…', "secret")
}

/// Returns a host whose current context has a folder.
fn initialised() -> Host {
    let host = Host::new();
    host.write_cluster_file(&cluster_file());
    host.run("rowctl cluster init").exits(0);
    host
}

/// Returns the state and the scope of each certificate with this name.
fn listed(host: &Host, name: &str) -> Vec<String> {
    let all = host.run("rowctl cert list --output json").json();
    let own = all.as_array().unwrap().iter().filter(|it| it["name"] == name);
    own.map(|it| {
        format!("{} {}", it["state"].as_str().unwrap(), it["scope"].as_str().unwrap_or("-"))
    })
    .collect()
}

#[test]
fn current_context_names_the_ca_unless_the_working_directory_has_one() {
    let host = initialised();
    host.run("cd home; rowctl cert renew node 2").exits(0).notes(APPLY);
    host.run("rowctl cert revoke node 2 --yes").exits(0).says(APPLY);
    host.run("rowctl cert renew node 1 --certs shop/certs").exits(0).notes("cluster apply --dir");

    host.run("rowctl cert create-ca; rowctl cert issue api own").exits(0);
    assert!(host.path("certs/api-own.crt").exists());
    host.run("rowctl cert renew api own").exits(0).notes("Replace the files");
    host.run("rowctl cert revoke api own --yes").exits(0).says("Copy certs/ca.crt");
    host.run("rowctl cert revoke --machine c --yes").exits(2).notes("knows no machines");
}

#[test]
fn successor_of_a_revoked_machine_gets_new_keys() {
    let host = initialised();
    let key = || host.read("shop/machines/c/config/tls/operator.key");
    let lost_key = key();
    assert_eq!(listed(&host, "backup-c"), ["good backup"]);

    host.run("rowctl cert revoke --machine d --yes").exits(2).notes("a, b, c");
    host.run("rowctl cert revoke --machine c --yes")
        .exits(0)
        .says("node/3, operator/backup-c")
        .says(APPLY);
    host.run("rowctl cluster init").exits(1).notes("revoked");

    host.write_cluster_file(&cluster_file().replace("name = \"c\"", "name = 'c', node = 4"));
    host.run("rowctl cluster init").exits(0);
    assert_ne!(key(), lost_key);
    assert_eq!(listed(&host, "backup-c"), ["good backup", "revoked backup"]);
}

#[test]
fn successor_of_a_machine_that_was_not_revoked_gets_new_keys_once() {
    let host = initialised();
    let keys = || {
        ["a/config/tls/api.key", "b/config/tls/api.key", "c/config/tls/operator.key"]
            .map(|file| host.read(&format!("shop/machines/{file}")))
    };
    let before = keys();

    // Machine b is left without a node, so only its address shows that it is another.
    let file = cluster_file().replace("name = \"c\"", "name = 'c', node = 4").replace(
        "\"127.0.0.2\", zone = \"eu-1b\", runs = [\"node\", ",
        "'127.0.0.5', zone = 'eu-1b', runs = [",
    );
    host.write_cluster_file(&file);
    host.run("rowctl cluster init").exits(0);
    let after = keys();
    assert_eq!([0, 1, 2].map(|at| after[at] == before[at]), [true, false, false]);

    host.run("rowctl cluster init").exits(0);
    assert_eq!(keys(), after);

    let advised = "rowctl cert revoke operator backup-c --replaced";
    host.run("rowctl cert revoke --machine c --yes")
        .exits(1)
        .notes("has a successor")
        .notes(advised);
    host.run(&format!("{advised} --yes")).exits(0);
    assert_eq!(listed(&host, "backup-c"), ["good backup", "revoked backup"]);
    host.run("rowctl cert revoke --machine c --yes").exits(0).says("node/4");
}

#[test]
fn revoked_machine_is_reported_with_the_other_secrets_that_it_had() {
    const ROTATE: &str = "rowctl keys rotate ticket --context shop";
    const BACKUP_KEY: &str = "can delete all backups";
    let host = initialised();

    let of_api = host.run("rowctl cert revoke --machine a --yes").exits(0).notes(ROTATE);
    assert!(of_api.stderr.contains("[api.env]") && !of_api.stderr.contains(BACKUP_KEY));

    let of_backups = host.run("rowctl cert revoke --machine c --yes").exits(0).notes(BACKUP_KEY);
    assert!(!of_backups.stderr.contains(ROTATE));
}

#[test]
fn revocation_reaches_the_other_machines_while_the_revoked_one_is_in_the_file() {
    let host = initialised();
    host.run("shop/machines/a/install; rowctl cert issue operator bob --context shop").exits(0);
    assert!(!host.run("rowctl cert revoke operator bob --yes").exits(0).stderr.contains("install"));

    let revoked =
        host.run("rowctl cert revoke --machine c --yes").exits(0).notes("revoked service on: c.");
    let advised: Vec<_> = revoked.stderr.lines().filter(|it| it.ends_with("--no-start")).collect();
    assert_eq!(advised.len(), 2, "{advised:?}");

    host.run(advised[0]).exits(0);
    assert_eq!(host.read("etc/machine-a/tls/ca.crt"), host.read("shop/certs/ca.crt"));
}

#[test]
fn operators_certificate_is_restricted_by_a_renewal_and_a_revocation() {
    let host = Host::new();
    host.run("rowctl cert create-ca; rowctl cert issue operator saver").exits(0);
    host.run("rowctl cert issue api saver --scope backup").exits(2).notes("role operator");
    host.run("rowctl cert issue operator saver --scope all").exits(2).notes("only scope");
    host.run("rowctl cert issue operator saver --scope backup").exits(1).notes("renew --scope");

    host.run("rowctl cert renew operator saver --scope backup").exits(0).says("scope backup");
    assert_eq!(listed(&host, "saver"), ["good backup", "replaced -"]);
    host.run("rowctl cert revoke operator saver --replaced --yes; rowctl cert renew --all")
        .exits(0);
    assert_eq!(listed(&host, "saver"), ["good backup", "replaced backup", "revoked -"]);
}
