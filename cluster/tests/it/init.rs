//! `rowctl cluster init` and its scripts, without servers.

mod existing_cluster;
mod monitoring;
mod pictures;
mod record;
mod rehearsal;

use crate::support::host::{Host, manual};
use crate::support::mock_store;

const INIT: &str = "rowctl cluster init";
const INSTALL: &str = "shop/machines/a/install";

fn example() -> String {
    let file = manual("A cluster with systemd", "toml");
    file.replace("https://…", mock_store::empty())
        .replacen('…', "secret", 2)
        .replace("KEY_ID = \"…\"", "KEY_ID = 'second-key'")
        .replace('…', "secret")
}

fn initialised(file: &str) -> Host {
    let host = Host::new();
    host.write_cluster_file(file);
    host.run(INIT).exits(0);
    host
}

fn sums(host: &Host, dirs: &str) -> String {
    host.run(&format!("find {dirs} -type f | sort | xargs sha256sum")).exits(0).stdout
}

fn json_in(host: &Host, path: &str) -> serde_json::Value {
    serde_json::from_str(&host.read(path)).unwrap()
}

/// Returns a setting of a machine's API server.
fn api_setting(host: &Host, machine: &str, name: &str) -> String {
    let text = host.read(&format!("shop/machines/{machine}/config/api.toml"));
    text.parse::<toml::Table>().unwrap()[name].as_str().unwrap().to_owned()
}

/// Returns the example with all machines on one host.
fn example_on(address: &str) -> String {
    (1..=3).fold(example(), |file, number| file.replace(&format!("10.0.0.{number}"), address))
}

#[test]
fn example_is_the_one_in_the_manual() {
    let printed = Host::new().run("rowctl cluster init --example").stdout;
    assert_eq!(printed, manual("A cluster with systemd", "toml"));
}

#[test]
fn wrong_file_is_refused_with_its_fault_and_writes_nothing() {
    let host = Host::new();
    host.run("rowctl backup keygen home/key; touch home/empty").exits(0);
    for (old, new, expected) in [
        ("zone =", "zon =", "line 3: unknown field `zon`"),
        ("\"shop\"", "'../x'", "not a valid name"),
        ("\"b\"", "'$(id)'", "not a valid name"),
        ("\"b\"", "'A'", "another machine has this name"),
        ("10.0.0.2", "10.0.0.2:6800", "`node-port`"),
        ("10.0.0.2", "10.0.0.256", "not an IP address"),
        ("10.0.0.2", "0.0.0.0", "can't connect"),
        ("10.0.0.2", "127.0.0.1", "b has a loopback address"),
        (
            "\"10.0.0.2\"",
            "'10.0.0.1', api-port = 6800",
            "node-port of machine a and api-port of machine b",
        ),
        ("\"10.0.0.2\"", "'b.example', api-port = 80", "port 80 needs root"),
        ("\"10.0.0.3\"", "'c.example', api-port = 8000", "not in its `runs`"),
        ("eu-1b", "eu 1b", "a zone must be"),
        ("zone = \"eu-1b\",", "", "b has none"),
        ("\"node\", ", "", "no machine runs a node"),
        (", \"api\"", "", "no machine has \"api\""),
        ("machines =", "replicas = 4\nmachines =", "between 1 and 3"),
        ("machines =", "shards = 0\nmachines =", "shards must be"),
        ("s3://backups/shop", "backups", "absolute path"),
        ("s3://backups/shop", "/mnt/backups", "one place for pictures"),
        ("s3://", "gs://", "s3://bucket"),
        ("AWS_SECRET_ACCESS_KEY", "OTHER", "lacks AWS_SECRET_ACCESS_KEY"),
        ("AWS_REGION", "'A B'", "not the name of a variable"),
        ("secret", "a\\nb", "control character"),
        ("secret", "secret ", "ends with a space"),
        ("AWS_ENDPOINT_URL", "AWS_ENDPOINT", "AWS_ENDPOINT can't be set"),
        ("127.0.0.1", "…", "fill it in"),
        ("\"b\",", "'b', ssh = '-oProxyCommand=x',", "not a destination for ssh"),
        ("\"b\",", "'b', ssh = 'admin@-b',", "not a destination for ssh"),
        ("\"b\",", "'b', ssh = '$(id)@b',", "not a destination for ssh"),
        ("\"b\",", "'b', ssh = 'admin@b:2222',", "~/.ssh/config"),
        ("[api]", "[install]\nssh-user = '-l root'\n[api]", "install.ssh-user"),
        ("[backup]", "[backup]\nat = 03:00:00", "in quotes"),
        ("[api]", "[api]\nstripe-key-file = 'home/empty'", "is empty"),
        (
            "[api]",
            "[api]\nrate-limit-store = 'rediss://localhost'\nrate-limit-store-ca = 'l.crt'",
            "read l.crt",
        ),
        ("secret", "…", "fill it in"),
        ("[backup]", "[backup]\nat = '03:00'\nevery = '7h'", "must divide a day"),
        ("[backup]", "[backup]\nevery = 'often'", "often"),
        ("[backup]", "[backup]\nrecipients = ['home/key']", "only public keys"),
        ("[api]", "[node]\nevent-cache = 1\n[api]", "event-cache-mib"),
        ("[api]", "[node]\nevent-cache-mib = 'much'\n[api]", "much"),
        ("[api]", "[node]\nbootstrap = true\n[api]", "bootstrap can't be set here"),
        ("[api]", "[install]\ndata-dir = '/a %h'\n[api]", "install.data-dir"),
        ("[api]", "[api]\npictures = 's3://backups/shop/p'", "overlaps"),
        ("[api]", "[api]\nticket-key = 'k'", "ticket-key can't be set here"),
        ("[api]", "[api]\nstripe-key-file = 'home/key'", "no machine may have"),
        ("public-url", "publik-url", "no setting \"publik-url\""),
        ("sandbox", "stripe", "stripe-key-file"),
        ("payment", "# payment", "lacks `payment`"),
    ] {
        host.write("cluster.toml", &example().replace(old, new));
        host.run(INIT).exits(2).notes(expected);
    }
    host.write("cluster.toml", &example());
    host.run("rowctl cluster init --dir home").exits(1).notes("not a cluster's folder");
    host.run("rowctl cluster init --restore --from home/bin").exits(1).notes("no backup");
    assert_eq!(host.run("ls -A").stdout, "cluster.toml\nhome\n");
    assert!(!host.path("home/contexts.toml").exists());
}

#[test]
fn machines_get_only_their_own_secrets_in_private_files() {
    let host = initialised(&example());
    let holders = |key: &str| {
        let text = host.read(&format!("shop/{key}"));
        let secret = text.lines().find(|it| !it.starts_with(['#', '-'])).unwrap();
        host.run(&format!("cd shop/machines; grep -rlF '{secret}' * | cut -c1 | tr -d '\n'")).stdout
    };
    let keys = [
        "certs/ca.key",
        "backup.key",
        "certs/operator-admin.key",
        "certs/node-2.key",
        "keys/ticket.key",
    ];
    assert_eq!(keys.map(holders), ["", "", "", "b", "ab"]);
    host.run(INSTALL).exits(0);
    let open = "find shop etc/*.* etc/tls/* -perm /077 ! -name '*.crt' ! -name '*.pub' ! -path 'shop/prometheus*'";
    assert_eq!(host.run(open).exits(0).stdout, "");
    assert_eq!(host.enabled(), ["rowlock-node.service", "rowlock-api.service"]);
}

#[test]
fn second_run_updates_settings_and_never_replaces_a_key() {
    let host = initialised(&example());
    host.run("mv shop/backup.key home").exits(0);
    let before = sums(&host, "shop");
    host.run(INIT).exits(0).says("Updated");
    host.run("rowctl cluster init --restore --from home").exits(1).notes("another --dir");
    host.write_cluster_file(&format!("shards = 4\n{}", example()));
    host.run(INIT).exits(1).notes("3 shards");
    host.write("stripe", "sk_test");
    host.write_cluster_file(
        &example().replace("\"sandbox\"", "'stripe'\nstripe-key-file = 'stripe'"),
    );
    host.run("mv shop/keys/ticket.key home; rowctl cluster init")
        .exits(1)
        .notes("put this file back");
    host.run("mv home/ticket.key shop/keys").exits(0);
    assert_eq!(sums(&host, "shop"), before);

    host.run(&format!("{INSTALL}; rowctl --context shop cert renew node 1; {INIT}; {INSTALL}"))
        .exits(0);
    assert_eq!(host.read("etc/stripe-key-file"), "sk_test");
    assert_eq!(host.read("etc/tls/node.crt"), host.read("shop/certs/node-1.crt"));
}

#[test]
fn install_over_other_keys_is_refused_and_replace_keeps_them() {
    let host = initialised(&example());
    host.run(INSTALL).exits(0);
    host.write("var/node/node.json", "old data");
    host.write("etc/ticket.key", "rotated\n");
    host.run("rowctl cluster init --dir new --new-cluster").exits(0).notes("now named shop-old");
    let before = sums(&host, "etc var units");
    host.run(INSTALL).exits(1).notes("never overwritten");
    host.run("shop/machines/b/install").exits(1).notes("this host has machine a");
    host.run("new/machines/a/install --ssh mock").exits(1).notes("--replace");
    assert_eq!(sums(&host, "etc var units"), before);
    host.run("rm etc/installed; new/machines/a/install").exits(1).notes("another installation");

    host.run("new/machines/a/install --ssh mock --replace").exits(0);
    let kept = host.run("cat etc/ticket.key.replaced-* var/node.replaced-*/node.json").stdout;
    assert_eq!(kept, "rotated\nold data");
    assert!(host.read("home/systemctl.log").contains("stop rowlock-node.service"));
    assert_eq!(host.run("find home -name '*.key'").stdout, "");
}

#[test]
fn node_that_lost_its_data_does_not_bootstrap() {
    let host = initialised(&example());
    let bootstraps = || {
        host.start("rowlock-node.service", "echo").finish().exits(0).stdout.contains("--bootstrap")
    };
    host.run(INSTALL).exits(0);
    assert!(bootstraps());
    host.run(&format!("rm -r var; {INSTALL}")).exits(0);
    assert!(!bootstraps());
    host.run(&format!("rm -r var etc; {INIT}; {INSTALL}")).exits(0).says("no empty cluster");
    assert!(!bootstraps());
    for is_first in [true, false] {
        host.run("rm -r var etc; shop/machines/b/install --ssh mock").exits(0);
        assert_eq!(bootstraps(), is_first);
    }
}

#[test]
fn replaced_node_joins_under_its_new_id_and_stays_revoked() {
    let host = initialised(&example());
    host.run(&format!("{INSTALL}; rowctl --context shop cert revoke node 1 --yes")).exits(0);
    host.run(INIT).exits(1).notes("revoked certificate of node 1");
    for (new, expected) in [("'d'", "has a new node"), ("'a', node = 2", "both have node 2")] {
        host.write_cluster_file(&example().replace("\"a\"", new));
        host.run(INIT).exits(1).notes(expected);
    }
    host.write_cluster_file(&example().replace("\"10.0.0.1\"", "'10.0.0.4', node = 4"));
    host.write("var/node/node.json", r#""node": 1,"#);
    host.run(&format!("{INIT}; {INSTALL}")).exits(1).notes("another node than 4");
    host.run(&format!("rm -r var; {INSTALL}")).exits(0);
    host.start("rowlock-node.service", "echo")
        .finish()
        .says("--node 4")
        .says("--join 10.0.0.2:6800,");
    assert!(host.read("shop/machines/b/config/node.conf").contains("1=10.0.0.1:6800,2="));
    for file in ["etc/api.toml", "shop/machines/c/config/backup.conf", "home/contexts.toml"] {
        assert!(host.read(file).contains("10.0.0.4:6800"), "{file}");
    }
}

#[test]
fn removed_service_is_stopped_and_loses_its_keys() {
    let host = initialised(&example());
    host.run(INSTALL).exits(0);
    host.write_cluster_file(&example().replacen(", \"api\"", "", 1));
    host.run(&format!("{INIT}; {INSTALL}")).exits(0);
    assert!(host.read("home/systemctl.log").contains("disable --now --quiet rowlock-api"));
    assert_eq!(
        host.run("find etc units -name '*.key' -o -name '*api*'").stdout,
        "etc/tls/node.key\n"
    );
}

#[test]
fn pasted_backup_key_is_read_and_public_one_is_named() {
    let host = initialised(&example());
    host.write(
        "pasted",
        &format!("\u{feff}{}", host.read("shop/backup.key").replace('\n', " \r\n  ")),
    );
    let restore = "rowctl cluster init --restore --dir new --from home/bin --identity";
    host.run(&format!("{restore} pasted")).notes("holds no backup");
    host.run(&format!("{restore} shop/backup.key.pub")).notes("has a public key");
}

#[test]
fn users_text_reaches_the_services_unchanged() {
    let text = r#"a "b" 'c' $(touch x) `id` ${HOME} %h \n \ ; # ä"#;
    let file = example().replace("\"secret\"", &format!("'''{text}'''"));
    let file = file
        .replace("[api]", "AWS_DISABLE_BULK_DELETE = true\nROWLOCK_STORE_RETRY_SECONDS = 9\n[api]");
    let host = initialised(&format!("{file}seller = '''{text}\nlisten = 1'''"));
    host.run(INSTALL).exits(0);
    let seen = host.start("rowlock-api.service", "printenv AWS_SECRET_ACCESS_KEY #").finish();
    assert_eq!(seen.stdout, format!("{text}\n"));
    let settings: toml::Table = host.read("etc/api.toml").parse().unwrap();
    assert_eq!(settings["seller"].as_str().unwrap(), format!("{text}\nlisten = 1"));
}

#[test]
fn machines_on_one_host_get_their_own_ports_units_and_directories() {
    let host = initialised(&example_on("::1"));
    host.run("for it in shop/machines/*; do $it/install; done").exits(0);
    let flags = host.start("rowlock-node-b.service", "echo").finish();
    flags.says("var/machine-b/node").says("1=[::1]:6800,2=[::1]:6801,3=[::1]:6802");
    assert!(host.read("etc/machine-b/api.toml").contains("[::1]:8081"));
}
