//! A rehearsal gets nothing with which it could touch the real cluster, and stays a rehearsal.

use super::{INIT, example, initialised, json_in, sums};
use crate::support::host::Host;
use crate::support::playground::Playground;

const FOLDER: &str = "shop-rehearsal";
/// Each value with the word `real` names something of the real cluster.
const SERVICES: &str = "payment = 'stripe'
stripe-key-file = 'real-secret'
smtp-url = 'smtp://real.example'
rate-limit-store = 'redis://real.example'
oidc-issuer = ['https://real.example']
oidc-audience = ['real-shop']
cluster-endpoints = ['real.example:6800']
pictures = 's3://real/pictures'
seller = 'Town Hall'
";

fn real_file() -> String {
    let file = example().replace("payment = \"sandbox\"\n", SERVICES);
    file.replace("\"secret\"", "'real-secret'").replace("tickets.example", "real.example")
}

fn spare_file() -> String {
    real_file().replace("address = \"10.0.0.", "address = \"10.0.9.")
}

/// Writes `rehearsal.toml`, with the same `[install]` as `cluster.toml`.
fn write_copy(host: &Host, file: &str) {
    let real = host.read("cluster.toml");
    host.write(
        "rehearsal.toml",
        &format!("{file}\n[install]{}", real.split_once("[install]").unwrap().1),
    );
}

/// Returns a computer with the real cluster's folder, and the command that begins a rehearsal there.
fn with_real_cluster() -> (Host, String) {
    let host = Host::new();
    host.write("real-secret", "real-secret");
    host.write_cluster_file(&real_file());
    host.run(INIT).exits(0);
    write_copy(&host, &spare_file());

    let source = Playground::start("--nodes 1 --apis 0");
    source.json(&format!("backup create --add {}", host.path("backups").display()));
    (host, format!("{INIT} rehearsal.toml --restore --rehearsal --from backups"))
}

#[test]
fn rehearsal_has_only_harmless_settings_and_leaves_the_real_cluster_alone() {
    let (host, rehearse) = with_real_cluster();
    let before = sums(&host, "shop");

    // The machines of the real cluster are refused, however they are named.
    let stale_ssh = spare_file().replace("\"b\",", "'b', ssh = 'root@10.0.0.2',");
    for file in [real_file(), stale_ssh] {
        write_copy(&host, &file);
        host.run(&rehearse).exits(1).notes("belongs to the real cluster");
    }
    assert!(!host.path(FOLDER).exists());

    write_copy(&host, &format!("{}setting-of-a-later-release = 'real.example'\n", spare_file()));
    host.run(&rehearse).exits(0).says("This is a rehearsal").says("api.smtp-url");
    let assert_isolated = || {
        let names = "real[.-]\\|/real/\\|AWS_\\|s3://";
        let files = format!("{FOLDER}/machines/*/config {FOLDER}/inventory.json");
        host.run(&format!("grep -rl '{names}' {files}")).exits(1);
        assert_eq!(host.run(&format!("find {FOLDER} -name '*backup-run*'")).exits(0).stdout, "");

        let settings: toml::Table =
            host.read(&format!("{FOLDER}/machines/a/config/api.toml")).parse().unwrap();
        assert_eq!(settings["payment"].as_str(), Some("sandbox"));
        assert_eq!(settings["seller"].as_str(), Some("Town Hall"));
        assert!(settings.contains_key("webhook-dir") && settings.contains_key("mail-dir"));
        assert!(host.read("home/contexts.toml").contains("current = \"shop\"\n"));
    };
    assert_isolated();
    let targets = json_in(&host, &format!("{FOLDER}/prometheus/targets/{FOLDER}-node.json"));
    assert_eq!(targets[0]["labels"]["cluster"], FOLDER);

    // A later run needs no flag to stay a rehearsal, and its file can't move the real cluster.
    host.run(&format!("{INIT} rehearsal.toml")).exits(0).says("Updated shop-rehearsal");
    host.run(&format!("{INIT} rehearsal.toml --dir shop")).exits(1).notes("describes a rehearsal");
    host.run(&format!("{INIT} --dir {FOLDER}")).exits(1).notes("belongs to the real cluster");
    assert_isolated();
    assert_eq!(sums(&host, "shop"), before);
    host.run(INIT).exits(0).says("Updated shop for");

    for flag in ["--take-over", "--pictures-to=s3://real/pictures", "--endpoints 10.0.0.1:6800"] {
        host.run(&format!("{FOLDER}/restore {flag}")).exits(2).notes("a rehearsal does not take");
    }
    for command in [
        "backup restore backups --take-over",
        "backup create backups",
        "backup run backups",
        "backup prune backups --keep-last 1",
        "feed export tables",
    ] {
        host.run(&format!("rowctl --context {FOLDER} {command}")).exits(2).notes("is a rehearsal");
    }
}

#[test]
fn rehearsal_replaces_another_rehearsal_but_no_real_cluster() {
    let (host, rehearse) = with_real_cluster();
    host.run(&format!("{rehearse}; {rehearse} --dir next")).exits(0);

    // On one host, this rehearsal's machines have other directories and units than the real one's.
    let one_host = (2..=3)
        .fold(spare_file(), |file, number| file.replace(&format!("10.0.9.{number}"), "10.0.9.1"));
    write_copy(&host, &one_host);
    host.run(&format!("{rehearse} --dir small; shop/machines/a/install")).exits(0);

    let before = sums(&host, "etc units");
    for folder in [FOLDER, "small"] {
        for flag in ["", "--replace", "--ssh mock --replace"] {
            let install = host.run(&format!("{folder}/machines/a/install {flag}"));
            install.exits(1).notes("replaces only other rehearsals");
        }
    }
    assert_eq!(sums(&host, "etc units"), before);

    host.run(&format!("rm -r etc var units home/active; {FOLDER}/machines/a/install")).exits(0);
    host.run("next/machines/a/install --replace; next/machines/a/install").exits(0);
    host.run("shop/machines/a/install --replace").exits(0);
    host.run("next/machines/a/install --replace").exits(1).notes("replaces only other rehearsals");
}

#[test]
fn rehearsal_does_not_take_the_context_of_a_real_cluster() {
    let host = initialised(&example());
    write_copy(&host, &example().replace("address = \"10.0.0.", "address = \"10.0.9."));
    host.run(&format!("rowctl context rename shop {FOLDER}")).exits(0);
    host.run(&format!("{INIT} rehearsal.toml --restore --rehearsal"))
        .exits(1)
        .notes("is no rehearsal");
}
