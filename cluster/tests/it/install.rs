//! A machine's `install` script, and the services as systemd sees them.

use std::fs;
use std::net::TcpListener;
use std::os::unix::net::UnixDatagram;

use rowlock_testing::{PATIENCE, ports};

use crate::support::host::Host;

const INSTALL: &str = "shop/machines/a/install";
const NODE: &str = "rowlock-node-a.service";
const API: &str = "rowlock-api-a.service";
const BACKUP: &str = "rowlock-backup-run-a.service";
const DATA: &str = "var/machine-a/node";

/// Returns a host with the folder of a cluster whose machine `a` runs all services, and the first of its ports.
fn initialised() -> (Host, u16) {
    let (host, port) = (Host::new(), ports::reserve(7));
    let machine = |name: &str, port: u16| {
        format!(
            "[[machines]]\nname = '{name}'\naddress = '127.0.0.1'\nnode-port = {port}\nnode-metrics-port = {}\n",
            port + 1
        )
    };
    let file = [
        "name = 'shop'\n".to_owned(),
        machine("a", port),
        format!("api-port = {}\napi-metrics-port = {}\n", port + 2, port + 3),
        "runs = ['node', 'api', 'backup']\n".to_owned(),
        machine("b", port + 4),
        format!("[backup]\nlocation = '{}'\n", host.path("backups").display()),
        "[api]\npayment = 'sandbox'\n".to_owned(),
    ];
    host.write_cluster_file(&file.concat());
    host.run("rowctl cluster init").exits(0);
    (host, port)
}

/// Installs machine `a`, and gives its node data. With `has_own_disk`, the data directory can't be renamed.
fn installed_with_data(has_own_disk: bool) -> Host {
    let (host, _) = initialised();
    if has_own_disk {
        // A link is treated like a mount point, and needs no root.
        host.write("disk/lost+found/orphan", "");
        host.run(&format!("mkdir -p var/machine-a; ln -s \"$PWD/disk\" {DATA}")).exits(0);
    }
    host.run(INSTALL).exits(0);

    let installed = host.read("etc/machine-a/installed");
    let cluster = installed.split_whitespace().last().unwrap();
    let identity = format!("{{\n  \"cluster\": \"{cluster}\",\n  \"node\": 1,\n}}");
    host.write(&format!("{DATA}/node.json"), &identity);
    host.write(&format!("{DATA}/store/sales"), "sold");
    host
}

/// Makes the folder of machine `a` that of node 4, as after a replacement.
fn renumber_node(host: &Host) {
    let edit = "sed -i \"s/^node='1'/node='4'/; s/--node 1$/--node 4/\"";
    host.run(&format!("{edit} {INSTALL} shop/machines/a/config/node.conf")).exits(0);
}

/// Writes the script that `rowctl cluster apply` runs on machine `a` to the file `agent`.
fn write_agent(host: &Host) {
    let path = |name: &str| host.path(name).display().to_string();
    let agent = include_str!("../../apply/src/session/agent.sh")
        .replace("@CONFIG@", &path("etc/machine-a"))
        .replace("@UNIT_DIR@", &path("units"))
        .replace("@NODE_UNIT@", NODE)
        .replace("@API_UNIT@", API)
        .replace("@BACKUP_UNIT@", BACKUP);
    host.write("agent", &agent);
}

/// Returns the calls of `systemctl` since the last look.
fn take_calls(host: &Host) -> String {
    let calls = host.read("home/systemctl.log");
    host.write("home/systemctl.log", "");
    calls
}

#[test]
fn services_report_their_start_without_a_working_cluster() {
    let (host, _) = initialised();
    host.run(INSTALL).exits(0);

    // Each runs alone, so the node has no majority, and the others find no node.
    for (number, unit) in [API, BACKUP, NODE].into_iter().enumerate() {
        let path = host.path(&format!("notify-{number}"));
        let systemd = UnixDatagram::bind(&path).unwrap();
        systemd.set_read_timeout(Some(PATIENCE)).unwrap();
        let mut service = host.start(unit, &format!("env NOTIFY_SOCKET={}", path.display()));

        let mut message = [0; 64];
        let received = systemd.recv(&mut message);
        service.running();
        assert_eq!(&message[..received.unwrap()], b"READY=1\n", "{unit}");
    }
}

#[test]
fn service_that_cannot_start_reports_no_start_and_says_if_a_restart_may_help() {
    let (host, port) = initialised();
    host.run(INSTALL).exits(0);
    let path = host.path("notify");
    let systemd = UnixDatagram::bind(&path).unwrap();
    systemd.set_nonblocking(true).unwrap();
    let run =
        |unit: &str| host.start(unit, &format!("env NOTIFY_SOCKET={}", path.display())).finish();

    let taken = [port, port + 2].map(|port| TcpListener::bind(("127.0.0.1", port)).unwrap());
    run(NODE).exits(1).notes("in use");
    run(API).exits(1).notes("in use");
    drop(taken);

    host.write("etc/machine-a/ticket.key", "no key");
    run(API).exits(1).notes("ticket.key");
    host.write("etc/machine-a/backup.key.pub", "no key");
    assert!(!run(BACKUP).is_success());

    host.write(&format!("{DATA}/node.json"), "damaged");
    run(NODE).exits(74).notes("a restart can't mend");
    host.start(NODE, "env -u ROWLOCK_LASTING_FAULT_STATUS").finish().exits(1);
    assert!(host.read(&format!("units/{NODE}")).contains("RestartPreventExitStatus=2 74\n"));

    systemd.recv(&mut [0; 64]).unwrap_err();
}

#[test]
fn failed_start_fails_the_installation_with_the_log_and_a_repetition_starts_the_rest() {
    // With Type=notify the start fails. Without it, the service ends just after its start.
    for failure in ["fails", "ends"] {
        let (host, _) = initialised();
        let cause = host.write(&format!("home/{failure}/{API}"), "");

        let failed = host.run(&format!("{INSTALL} --ssh mock")).exits(3);
        failed.notes(&format!("{API} did not start")).notes(&format!("log of {API}"));
        assert!(host.path(&format!("home/active/{BACKUP}")).exists());
        assert!(!host.path("shop/machines/a/bootstrap").exists());

        fs::remove_file(cause).unwrap();
        take_calls(&host);
        host.run(INSTALL).exits(0);
        assert_eq!(host.enabled(), [API]);
        assert!(take_calls(&host).contains(&format!("reset-failed {API}")));
    }
}

#[test]
fn units_wait_for_a_notification_only_if_the_package_sends_one() {
    let (host, _) = initialised();
    host.run("ln -s \"$(command -v rowctl)\" home/bin/rowctl").exits(0);
    let setting = fs::read_to_string("../deploy/debian/notify.conf").unwrap();
    let packaged = host.write("home/share/rowlock/notify.conf", &setting);
    let waiting_units = || host.run("grep -Rs ^Type=notify units").stdout.lines().count();

    host.run(INSTALL).exits(0);
    assert_eq!(waiting_units(), 3);

    // These programs come without the package's file.
    fs::remove_file(packaged).unwrap();
    assert_eq!(waiting_units(), 0);
    host.run(INSTALL).exits(0);
    assert_eq!(host.run("find units -name '*.d'").stdout, "");
}

#[test]
fn disabled_services_are_started_with_a_warning_if_the_node_has_data() {
    let host = installed_with_data(false);
    let warning = format!("services that were disabled: {NODE}.");
    assert!(!host.run(INSTALL).exits(0).stderr.contains("were disabled"));

    let systemctl = host.read("home/bin/systemctl");
    let is_enabled = format!("[ \"$*\" != 'is-enabled {NODE}' ] || {{ echo disabled; exit 1; }}");
    host.mock("systemctl", &format!("{is_enabled}\n{systemctl}"));
    let install = format!("rm home/active/{NODE}; {INSTALL} </dev/null");
    host.run(&install).exits(0).notes(&warning);

    fs::remove_file(host.path(&format!("{DATA}/node.json"))).unwrap();
    assert!(!host.run(&install).exits(0).stderr.contains("were disabled"));
}

#[test]
fn reload_only_starts_and_stops_nothing() {
    let (host, _) = initialised();
    host.run(&format!("{INSTALL} --ssh mock --reload-only")).exits(0);

    let calls = take_calls(&host);
    assert!(calls.contains("daemon-reload") && calls.contains(&format!("enable --quiet {NODE}")));
    assert!(!calls.contains("--now") && !calls.contains("stop"), "{calls}");
    assert!(host.path("etc/machine-a/node.conf").exists());
}

#[test]
fn replaced_node_keeps_its_data_aside_and_its_successor_keeps_its_own() {
    for (has_own_disk, aside) in [(false, "node.replaced-*"), (true, "node/replaced-*")] {
        let host = installed_with_data(has_own_disk);
        renumber_node(&host);
        host.write(
            "etc/machine-a/installed",
            &host.read("etc/machine-a/installed").replace(" a ", " z "),
        );
        host.run(INSTALL).exits(1).notes("--replace-node");

        take_calls(&host);
        host.run(&format!("{INSTALL} --replace-node")).exits(0);
        assert_eq!(host.enabled(), [NODE]);
        assert_eq!(host.run(&format!("cat var/machine-a/{aside}/store/sales")).stdout, "sold");
        let left = host.run(&format!("ls {DATA}/ | grep -v ^replaced-")).stdout;
        assert_eq!(left, if has_own_disk { "lost+found\n" } else { "" });

        let new_data = host.write(&format!("{DATA}/store/sales"), "new");
        host.run(&format!("{INSTALL} --replace-node")).exits(0);
        assert!(new_data.exists());
    }
}

#[test]
fn data_of_another_cluster_is_not_taken_for_a_replaced_node() {
    let host = installed_with_data(false);
    let identity = host.write(&format!("{DATA}/node.json"), "\"cluster\": \"abc\",\n\"node\": 2");

    host.run(&format!("{INSTALL} --replace-node")).exits(1).notes("cluster abc");
    assert!(identity.exists());
}

#[test]
fn replacement_on_a_data_disk_is_finished_after_an_interruption_at_each_move() {
    for failing_move in 1..=3 {
        let host = installed_with_data(true);
        renumber_node(&host);
        host.write("etc/machine-a/installed", "machine a of cluster other");
        let mock = format!(
            "echo >>\"$HOME/moves\"; [ $(wc -l <\"$HOME/moves\") != {failing_move} ] && exec /bin/mv \"$@\""
        );
        host.mock("mv", &mock);

        host.run(&format!("{INSTALL} --replace")).exits(1);
        assert!(take_calls(&host).contains(&format!("disable --quiet {NODE}")));
        host.run(INSTALL).exits(1).notes("--replace");
        host.run(&format!("{INSTALL} --replace")).exits(0);

        let files = "cd disk; find . -type f | sed 's/replaced-2[^/]*/aside/' | LC_ALL=C sort";
        assert_eq!(
            host.run(files).stdout,
            "./aside/bootstrap.conf\n./aside/node.json\n./aside/store/sales\n./lost+found/orphan\n"
        );
        assert_eq!(host.run("ls -d disk/replaced-* | wc -l").stdout.trim(), "1");
    }
}

#[test]
fn older_or_diverged_copy_of_the_folder_is_refused() {
    let (host, _) = initialised();
    let file = host.read("cluster.toml");
    host.run(&format!("{INSTALL}; cp -a shop copy")).exits(0);

    host.write("cluster.toml", &file.replace("[api]", "[api]\nseller = 'Hall'"));
    host.run(&format!("rowctl cluster init; {INSTALL}")).exits(0);
    host.run("copy/machines/a/install").exits(1).notes("newer state");

    host.write("cluster.toml", &file.replace("[api]", "[api]\nseller = 'Opera'"));
    host.run("rowctl cluster init --dir copy --no-context").exits(0);
    host.run("copy/machines/a/install").exits(1).notes("newer state");
    assert!(host.read("etc/machine-a/api.toml").contains("Hall"));

    // The right folder may be ahead of its machines by any number of states.
    host.run(&format!(
        "rowctl cluster init; rowctl cert renew --all; rowctl cluster init; {INSTALL}"
    ))
    .exits(0);
}

#[test]
fn hash_of_a_services_settings_ignores_certificates_other_services_and_the_list_of_nodes() {
    let (host, port) = initialised();
    let hashes = || {
        let list = "cd shop/machines/a/config; grep -h SETTINGS_HASH node.conf api.env backup.conf";
        host.run(list).exits(0).stdout.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    let (file, before) = (host.read("cluster.toml"), hashes());

    let third = format!(
        "[[machines]]\nname = 'c'\naddress = '127.0.0.1'\nnode = 3\nnode-port = {}\n",
        port + 6
    );
    host.write("cluster.toml", &file.replace("[backup]", &format!("{third}[backup]")));
    host.run("rowctl cert renew --all; rowctl cluster init").exits(0);
    assert_eq!(hashes(), before);

    host.write("cluster.toml", &file.replace("[api]", "[api]\nseller = 'Hall'"));
    host.run("rowctl cluster init").exits(0);
    let changed: Vec<bool> = hashes().iter().zip(&before).map(|(new, old)| new != old).collect();
    assert_eq!(changed, [false, true, false]);
}

#[test]
fn only_a_retired_key_is_dropped() {
    let (host, _) = initialised();
    host.run(INSTALL).exits(0);
    let (file, retired, other) = ("etc/machine-a/ticket.key", "a".repeat(64), "b".repeat(64));
    let current = host.read(file);
    let list = format!("printf {retired} | sha256sum | cut -c-64 >shop/machines/a/retired-keys");
    host.run(&list).exits(0);

    host.write(file, &format!("{current}{retired}\n{other}"));
    host.run(INSTALL).exits(1).notes("never overwritten");

    host.write(file, &format!("{current}{retired}\n"));
    host.run(&format!("{INSTALL} --ssh mock")).exits(0);
    assert_eq!(host.read(file), current);
}

#[test]
fn host_without_its_record_is_known_by_its_ca_after_a_revocation() {
    let host = installed_with_data(false);
    host.run("rm etc/machine-a/installed").exits(0);
    let ca = "shop/machines/a/config/tls/ca.crt";
    host.write(ca, &format!("{}-----BEGIN X509 CRL-----\n-----END X509 CRL-----\n", host.read(ca)));

    host.run(&format!("{INSTALL} --replace-node")).exits(0);
    assert_eq!(host.read(&format!("{DATA}/store/sales")), "sold");
}

#[test]
fn file_that_was_moved_aside_is_deleted_if_the_folder_has_its_keys_and_else_named() {
    let (host, _) = initialised();
    host.run(INSTALL).exits(0);
    let (retired, other) = ("a".repeat(64), "b".repeat(64));
    let list = format!("printf {retired} | sha256sum | cut -c-64 >shop/machines/a/retired-keys");
    host.run(&list).exits(0);

    let current = host.read("etc/machine-a/ticket.key");
    host.write("etc/machine-a/ticket.key.replaced-1", &format!("{retired}\n{current}"));
    host.write("etc/machine-a/ticket.key.replaced-2", &format!("{retired}\n{other}"));
    host.write("etc/machine-a/api.env.replaced-1", &host.read("etc/machine-a/api.env"));

    host.run(INSTALL).exits(0).notes("ticket.key.replaced-2 was moved aside");
    assert_eq!(host.run("ls etc/machine-a | grep replaced").stdout, "ticket.key.replaced-2\n");
}

/// Acts as the `install` of uutils before 0.13. If the target exists, that resolves the source's path, and a pipe has none.
const INSTALL_OF_UUTILS: &str = r#"for word; do source="${target:-}" target="$word"; done
if [ -f "$target" ] && ! realpath -e "$source" >/dev/null 2>&1; then
    echo "install: No such file or directory" >&2
    exit 1
fi
exec /usr/bin/install "$@""#;

#[test]
fn installation_is_repeated_with_the_coreutils_of_ubuntu_also_after_an_interruption() {
    let (host, _) = initialised();
    host.mock("install", INSTALL_OF_UUTILS);
    host.run("for time in 1 2; do echo text | install /dev/stdin probe; done").exits(1);

    host.run(INSTALL).exits(0);
    let sums = host.read("etc/machine-a/installed.sha256");
    host.run(INSTALL).exits(0);

    let interrupt = "cd etc/machine-a; umask 077; for file in installed.mark installed.sha256; do echo half >$file.new; done";
    host.run(interrupt).exits(0);
    host.run(INSTALL).exits(0);
    assert_eq!(host.read("etc/machine-a/installed.sha256"), sums);

    write_agent(&host);
    host.run(interrupt).exits(0);
    host.run("echo mark newer | sh agent").exits(0);
    assert_eq!(host.read("etc/machine-a/installed.mark"), "newer\n");

    let modes = host.run("cd etc/machine-a; stat -c %a installed.mark installed.sha256").stdout;
    assert_eq!(modes, "600\n600\n");
}

#[test]
fn removed_machine_loses_copies_of_its_keys_and_names_other_secrets() {
    let (host, _) = initialised();
    host.run(INSTALL).exits(0);
    host.write("etc/machine-a/token.key.replaced-1", &host.read("etc/machine-a/token.key"));
    host.write("etc/machine-a/api.env.replaced-1", "AWS_SECRET_ACCESS_KEY=earlier");
    host.write("etc/machine-a/tls/api.key.replaced-1", "the key in an earlier cluster");

    write_agent(&host);
    host.run("echo uninstall | sh agent").exits(0).says("/api.env.replaced-1");
    assert_eq!(host.run("find etc/machine-a -type f").stdout, "etc/machine-a/api.env.replaced-1\n");
}

/// With more arenas, a node keeps more of the memory that RocksDB has freed.
#[test]
fn unit_and_image_give_a_node_one_malloc_arena() {
    let unit = include_str!("../../../deploy/systemd/rowlock-node.service");
    assert!(unit.contains("\nEnvironment=MALLOC_ARENA_MAX=1\n"));

    let image = include_str!("../../../deploy/docker/Dockerfile");
    assert!(image.contains("\nENV MALLOC_ARENA_MAX=1\n"));
}
