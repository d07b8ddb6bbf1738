//! The folder remembers the machines, also one of release 0.2.0, and rendering it changes nothing.

use std::net::IpAddr;

use rowlock_cluster_backup::lineage::later_sales;
use rowlock_cluster_backup::{Manifest, source, take_over};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_cluster_init::{ClusterFile, Resolver, Setup};
use rowlock_proto::v1;
use rowlock_tls::Files;

use super::{INIT, api_setting, example, example_on, initialised, json_in, sums};
use crate::support::host::Host;

fn open(host: &Host, resolver: Resolver) -> Setup {
    let file = ClusterFile::read(&host.path("cluster.toml")).unwrap();
    Setup::open(file, &host.path("shop"), resolver, Reporter::SILENT).unwrap()
}

fn offline(_: &str) -> Vec<IpAddr> {
    Vec::new()
}

fn with_machine(file: &str, machine: &str) -> String {
    file.replacen("\n]\n", &format!("\n  {{ {machine} }},\n]\n"), 1)
}

#[test]
fn rendering_changes_nothing_and_writing_records_the_id_of_a_new_node() {
    let host = initialised(&example());
    let before = sums(&host, "shop");
    let file = with_machine(&example(), "name = 'd', address = '10.0.0.4', zone = 'eu-1a'");
    host.write_cluster_file(&file);

    let mut setup = open(&host, offline);
    assert_eq!(setup.new_nodes(), ["d"]);
    assert!(setup.write().unwrap_err().to_string().contains("machine d has a new node"));
    setup.set_node_id("d", 7).unwrap();
    let rendered = setup.render().unwrap();
    assert_eq!(rendered.machines["d"].unissued.len(), 1);
    assert_eq!(sums(&host, "shop"), before);

    let written = setup.write().unwrap();
    assert_eq!(written.machines["a"].config, rendered.machines["a"].config);
    assert_eq!(written.machines["d"].config["tls/node.crt"], host.read("shop/certs/node-7.crt"));
    host.run(INIT).exits(0);
    assert!(host.read("shop/machines/d/config/node.conf").contains("--node 7\n"));
}

#[test]
fn machines_keep_their_ports_and_directories_when_others_leave_or_join_their_host() {
    let host = initialised(&example_on("10.0.0.1"));
    let before = json_in(&host, "shop/inventory.json")["machines"][1].take();
    let alone =
        example_on("10.0.0.1").replace("  { name = \"a\"", "# ").replace("  { name = \"c\"", "# ");
    host.write_cluster_file(&alone);
    host.run(INIT).exits(0);
    let after = json_in(&host, "shop/inventory.json")["machines"][0].take();
    for field in ["config_dir", "data_dir", "node", "api"] {
        assert_eq!(after[field], before[field], "{field}");
    }

    let host = initialised(&example());
    let joined = with_machine(&example(), "name = 'd', address = '10.0.0.1', runs = ['api']");
    host.write_cluster_file(&joined);
    host.run(INIT).exits(0);
    assert!(api_setting(&host, "a", "data").ends_with("/var/api"));
    assert!(api_setting(&host, "d", "data").ends_with("/var/machine-d/api"));

    host.write_cluster_file(&example_on("10.0.0.1"));
    host.run(INIT).exits(2).notes("can't share a host");
}

#[test]
fn node_that_joined_later_keeps_its_data_directory() {
    let host = initialised(&example());
    let replaced = ["a", "b", "c"].into_iter().zip(4..).fold(example(), |file, (name, id)| {
        file.replace(&format!("\"{name}\","), &format!("'{name}', node = {id},"))
    });
    host.write_cluster_file(&replaced);
    host.run(INIT).exits(0);

    host.write("cluster.toml", &host.read("cluster.toml").replace("/var'", "/other'"));
    host.run(INIT).exits(1).notes("node 4 has its data in");
}

#[test]
fn folder_of_release_0_2_0_keeps_its_pictures_and_node_ids() {
    let host = initialised(&example());
    host.write_cluster_file(&example().replace("\"c\",", "'c', node = 4,"));
    host.run(INIT).exits(0);

    // Release 0.2.0 keeps only these fields in cluster.json, and a node's id only in its `install` script.
    let mut record = json_in(&host, "shop/cluster.json");
    let old_fields = ["name", "cluster", "shards", "replicas", "founders"];
    record.as_object_mut().unwrap().retain(|field, _| old_fields.contains(&field.as_str()));
    host.write("shop/cluster.json", &record.to_string());
    let bootstrap = host.path("var/node/bootstrap.conf");
    let script = format!("node='4'\nbootstrap='{}'\n", bootstrap.display());
    host.write("shop/machines/c/install", &script);
    host.run("rm -r shop/inventory.json shop/prometheus").exits(0);

    host.write_cluster_file(&example().replace("http://127.0.0.1", "http://localhost"));
    host.run(INIT).exits(1).notes("--pictures-moved");

    host.write_cluster_file(&example().replace("\"s3://backups/shop\"", "'s3://new/shop'"));
    host.run(&format!("cd home; {INIT} ../cluster.toml")).exits(0).says("Updated");
    assert_eq!(api_setting(&host, "a", "pictures"), "s3://backups/shop-pictures");
    assert!(host.read("shop/machines/c/config/node.conf").contains("--node 4\n"));
    assert_eq!(json_in(&host, "shop/inventory.json")["backup_locations"][0], "s3://backups/shop");
}

#[test]
fn only_a_name_without_ipv4_listens_on_ipv6_and_stays_so_offline() {
    fn resolver(name: &str) -> Vec<IpAddr> {
        let addresses: &[&str] = match name {
            "host1.invalid" => &["fd00::1"],
            "host2.invalid" => &["fd00::2", "10.0.0.2"],
            _ => &[],
        };
        addresses.iter().map(|it| it.parse().unwrap()).collect()
    }

    let host = initialised(&example());
    let named = (1..=3).fold(example(), |file, number| {
        file.replace(&format!("10.0.0.{number}"), &format!("host{number}.invalid"))
    });
    host.write_cluster_file(&named);

    let resolvers: [Resolver; 2] = [resolver, offline];
    for resolver in resolvers {
        let machines = open(&host, resolver).write().unwrap().machines;
        for (machine, ip) in [("a", "[::]"), ("b", "0.0.0.0"), ("c", "0.0.0.0")] {
            let flags = &machines[machine].config["node.conf"];
            assert!(flags.contains(&format!("--listen {ip}:6800")), "{flags}");
        }
    }
}

#[test]
fn changed_user_is_accepted_with_a_warning_once_a_machine_is_installed() {
    let host = initialised(&example());
    let set_user = |user: &str| {
        host.run(&format!("sed -i \"s/^user = .*/user = '{user}'/\" cluster.toml")).exits(0);
    };

    set_user("tickets");
    let output = host.run(INIT).exits(0);
    assert!(!format!("{output}").contains("`install.user`"), "{output}");
    host.run("grep -rqx User=tickets shop").exits(0);

    // A machine's `install` deletes this file.
    host.run("find shop -name bootstrap -delete").exits(0);
    set_user("seats");
    let output = host.run(INIT).exits(0);
    assert!(format!("{output}").contains("has changed from tickets to seats"), "{output}");
}

#[test]
fn node_flag_without_a_value_is_set_by_true() {
    let flags = "[node]\nleaders-together = true\nno-automatic-repair = false\n[api]";
    let host = initialised(&example().replace("[api]", flags));

    let settings = host.read("shop/machines/a/config/node.conf");
    assert!(
        settings.contains("  --leaders-together\n") && !settings.contains("repair"),
        "{settings}"
    );
    assert!(settings.contains("run `rowctl cluster apply`"), "{settings}");
}

#[tokio::test]
async fn folder_that_was_restored_once_refuses_a_second_restore() {
    let host = initialised(&example());
    host.write("shop/restore.done", "");

    let file = |name: &str| host.path(&format!("shop/certs/{name}"));
    let context = Context {
        reporter: Reporter::SILENT,
        data: None,
        // The map has no nodes, so nobody is called.
        endpoints: vec!["unused.invalid:6800".to_owned()],
        tls: Some(Files {
            ca: file("ca.crt"),
            cert: file("operator-admin.crt"),
            key: file("operator-admin.key"),
        }),
        named: None,
    };
    let backup = Manifest::new("a".repeat(32), jiff::Timestamp::UNIX_EPOCH, Vec::new());
    let (place, args, map) =
        (host.path("backups"), source::Args::default(), v1::ClusterMap::default());

    let refusal =
        Box::pin(later_sales::check(&place, &backup, &args, &map, &context)).await.unwrap_err();
    assert!(refusal.to_string().contains("a second restore would drop the sales"), "{refusal}");
}

#[test]
fn warning_of_a_plain_restore_says_that_the_folder_is_for_a_take_over() {
    let host = initialised(&example());
    let file = |name: &str| host.path(&format!("shop/certs/{name}"));
    let context = Context {
        reporter: Reporter::SILENT,
        data: None,
        endpoints: vec!["unused.invalid:6800".to_owned()],
        tls: Some(Files {
            ca: file("ca.crt"),
            cert: file("operator-admin.crt"),
            key: file("operator-admin.key"),
        }),
        named: None,
    };
    let warning = || take_over::with_reminder(&context, "it runs".to_owned());
    assert_eq!(warning(), "it runs");

    host.write("shop/restore.take-over", "");
    assert!(warning().contains("written for a take-over") && warning().contains("--take-over"));
}
