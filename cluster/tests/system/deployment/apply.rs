//! `rowctl cluster apply` and `rowctl keys` with real services on this host, under mocks of systemd and `ssh`.

use std::fs;

use rowlock_testing::{Output, eventually, ports};

use crate::support::host::Host;
use crate::support::shop::{Shop, buy_two, event};

const APPLY: &str = "rowctl cluster apply";
/// A destination with a file in `home/down` fails with that file's text.
const SSH: &str = r#"cd; echo "$*" >>ssh.log; while [ "$1" != -- ]; do shift; done
if [ -e "down/$2" ]; then cat "down/$2" >&2; exit 255; fi
TMPDIR="$HOME" exec sh -c "$3""#;
const KILLED: i32 = 137;

/// The example's cluster: a and b have a node and an API server, and c has a node and the backup service.
struct Site {
    host: Host,
    port: u16,
}

impl Drop for Site {
    fn drop(&mut self) {
        self.host.run("systemctl end-all");
    }
}

impl Site {
    fn empty(port: u16) -> Self {
        let site = Self { host: Host::new(), port };
        site.host.mock("systemctl", include_str!("../../support/systemctl.sh"));
        site.host.mock("ssh", SSH);
        site
    }

    fn initialised(port: u16) -> Self {
        let site = Self::empty(port);
        site.edit("c", "", "");
        site.host.run("rowctl cluster init").exits(0);
        site
    }

    fn install(&self) {
        self.host.run("for machine in a b c; do shop/machines/$machine/install; done").exits(0);
        self.await_health();
    }

    fn await_health(&self) {
        eventually(|| self.host.run("rowctl doctor"), Output::is_success);
    }

    /// Writes the cluster file with another name for the third machine, and with further settings.
    fn edit(&self, third: &str, node: &str, api: &str) {
        let port = self.port;
        let machine = |name: &str, number: u16, service: &str| {
            let first = port + 2 + 3 * number;
            let ports = match service {
                "api" => {
                    format!("api-port = {}\napi-metrics-port = {}\n", port + number, first + 2)
                }
                _ => String::new(),
            };
            // Machine b is reached without ssh.
            let ssh = if name == "b" { String::new() } else { format!("ssh = 'mock-{name}'\n") };
            format!(
                "[[machines]]\nname = '{name}'\naddress = '127.0.0.1'\nruns = ['node', '{service}']\nnode-port = {first}\n\
                 node-metrics-port = {}\n{ports}{ssh}",
                first + 1
            )
        };

        let third = machine(third, if third == "c" { 2 } else { 3 }, "backup");
        self.host.write_cluster_file(&format!(
            "name = 'shop'\nshards = 2\n{}{}{third}[backup]\nlocation = '{}'\n[node]\n{node}\n\
             [api]\npayment = 'sandbox'\nstop-delay = 0\n{api}\n",
            machine("a", 0, "api"),
            machine("b", 1, "api"),
            self.host.path("backups").display(),
        ));
    }

    /// Writes `NAME.toml` for a cluster of one node, which takes four ports. Its API server is on a second machine,
    /// `NAME2`, because only machines that share a host get units and directories of their own.
    fn write_small_cluster(&self, name: &str, first_port: u16) {
        let [api, api_metrics, node, node_metrics] = [0, 1, 2, 3].map(|it| first_port + it);
        self.host.write_cluster_file(&format!(
            "name = 'shop'\nshards = 1\n\
             [[machines]]\nname = '{name}'\naddress = '127.0.0.1'\nruns = ['node', 'backup']\n\
             node-port = {node}\nnode-metrics-port = {node_metrics}\n\
             [[machines]]\nname = '{name}2'\naddress = '127.0.0.1'\nruns = ['api']\n\
             api-port = {api}\napi-metrics-port = {api_metrics}\n\
             [backup]\nlocation = '{}'\n[api]\npayment = 'sandbox'\nstop-delay = 0\n",
            self.host.path("backups").display(),
        ));
        self.host.run(&format!("mv cluster.toml {name}.toml")).exits(0);
    }

    fn stop_small_cluster(&self, name: &str) {
        for unit in [format!("api-{name}2"), format!("backup-run-{name}"), format!("node-{name}")] {
            self.host.run(&format!("systemctl disable --now rowlock-{unit}.service")).exits(0);
        }
    }

    /// Ends machine c without a warning, and makes it unreachable.
    fn destroy_c(&self) {
        self.host
            .run("for it in node backup-run; do systemctl signal KILL rowlock-$it-c.service; done")
            .exits(0);
        self.host
            .write("home/down/mock-c", "ssh: connect to host mock-c port 22: No route to host\n");

        // Meanwhile the other nodes notice too.
        self.host.run("rowctl doctor").exits(1);
    }

    /// Returns the services that were started since the last look.
    fn take_starts(&self) -> Vec<String> {
        let starts = self.host.read("home/starts");
        self.host.write("home/starts", "");
        starts.lines().map(|it| it.replace("rowlock-", "").replace(".service", "")).collect()
    }

    fn sums(&self) -> String {
        self.host.run("find shop etc units -type f | sort | xargs sha256sum").exits(0).stdout
    }

    /// Runs a command that must be refused with this reason, and must change nothing.
    #[track_caller]
    fn refuses(&self, command: &str, reason: &str) -> Output {
        let before = self.sums();
        let output = self.host.run(command).exits(1).notes(reason);
        assert_eq!(self.sums(), before, "{output}");
        output
    }

    fn token(&self) -> String {
        let token = self.host.run("rowctl token --context shop --role organiser --subject olga");
        token.exits(0).stdout.trim().to_owned()
    }

    fn shop(&self) -> Shop {
        Shop::at([self.port, self.port + 1])
    }

    #[track_caller]
    fn check_settled(&self) {
        self.host.run(APPLY).exits(0).says("nothing to do");
        assert!(!self.host.path("shop/pending.json").exists());
        assert_eq!(fs::read_to_string(self.host.path("home/outages")).ok(), None);
    }
}

#[tokio::test]
async fn cluster_below_the_minimum_version_is_raised_so_that_its_api_servers_sell() {
    let site = Site::empty(ports::reserve(14));
    site.edit("c", "initial-cluster-version = 3", "");
    site.host.run("rowctl cluster init").exits(0);
    site.host.run("for machine in a b c; do shop/machines/$machine/install; done").exits(0);
    let status = || site.host.run("rowctl upgrade status --output json");
    eventually(status, |it| it.is_success() && it.json()["cluster_version"] == 3);

    site.host.run(&format!("{APPLY} --dry-run")).exits(0).says("raise the cluster version to 4");
    assert_eq!(status().json()["cluster_version"], 3);

    site.host.run(APPLY).exits(0);
    assert_eq!(status().json()["can_go_back"], true);
    site.await_health();
    buy_two(&site.shop(), &site.token()).await;
    site.host.run(APPLY).exits(0).says("nothing to do");
}

/// Replaces a lost machine and changes settings in one edit. Each run is killed one point later than the last.
#[tokio::test]
async fn killed_at_each_step_it_ends_correctly_when_repeated() {
    let site = Site::initialised(ports::reserve(14));
    site.install();
    let (shop, token) = (site.shop(), site.token());
    let earlier_event = event(&shop, &token).await;

    site.destroy_c();
    site.edit("e", "event-cache-mib = 64", "seller = 'Town Hall'");
    site.take_starts();
    site.host.write("points", "");
    let command = format!("ROWLOCK_KILL_POINTS=points {APPLY} --yes");
    let last =
        std::iter::repeat_with(|| site.host.run(&command)).find(|it| it.code != Some(KILLED));
    last.unwrap().exits(0);

    // No kill has caused a second restart, or a second node.
    assert_eq!(
        site.take_starts(),
        ["node-e", "backup-run-e", "node-a", "node-b", "api-a", "api-b"]
    );
    let nodes = site.host.run("rowctl node list --output json").exits(0).json();
    let nodes = nodes.as_array().unwrap();
    assert_eq!(nodes.iter().map(|it| it["id"].as_u64().unwrap()).collect::<Vec<_>>(), [1, 2, 4]);
    assert!(nodes.iter().all(|it| it["up"] == true && it["leaders_drained"] == false), "{nodes:?}");

    let revoked = site.host.run("ls shop/certs/revoked | sed 's/-[0-9a-f]*.crt$//'").stdout;
    assert_eq!(revoked, "node-3\noperator-backup-c\n");
    for machine in ["a", "b", "e"] {
        assert_eq!(
            site.host.read(&format!("etc/machine-{machine}/tls/ca.crt")),
            site.host.read("shop/certs/ca.crt")
        );
    }

    site.check_settled();
    site.await_health();
    assert_eq!(shop.seats(&earlier_event).await.len(), 4);
    buy_two(&shop, &token).await;

    let points = site.host.read("points");
    for point in [
        "e: replace node 3",
        "a: the leaders are drained",
        "b: the API server is stopped",
        "revoke",
    ] {
        assert!(points.contains(point), "{point} is not among\n{points}");
    }
}

fn check_refusals(site: &Site) {
    let host = &site.host;
    host.run("cp -a shop older").exits(0);
    site.edit("c", "", "seller = 'Town Hall'");

    let before = site.sums();
    let shown = host.run(&format!("{APPLY} --dry-run")).exits(0);
    shown.says("a, b: api.toml: seller: (none) → Town Hall").says("b: restart the API server");
    assert_eq!(site.sums(), before);

    let refusal = host.write("home/down/mock-a", "Host key verification failed.\n");
    site.refuses(APPLY, "ssh -o StrictHostKeyChecking=ask mock-a true");
    host.write("home/down/mock-a", "admin@mock-a: Permission denied (publickey).\n");
    site.refuses(APPLY, "machine a refuses the login");
    fs::remove_file(refusal).unwrap();
    assert!(host.read("home/ssh.log").lines().all(|it| it.contains("StrictHostKeyChecking=yes")));

    site.refuses(&format!("flock shop {APPLY}"), "another rowctl is changing");
    site.refuses("flock shop rowctl cluster init", "another rowctl is changing");
    host.run(&format!(
        "exec 8<etc/machine-c; flock 8; {APPLY} 2>notes 8<&- &
        until grep -qs 'waiting for another' notes; do kill -0 $!; /bin/sleep 0.1; done
        if grep Town etc/*/api.toml; then exit 9; fi
        exec 8<&-; wait $! || {{ cat notes; exit 1; }}"
    ))
    .exits(0);
    assert_eq!(site.take_starts(), ["api-a", "api-b"]);

    site.refuses(&format!("{APPLY} cluster.toml --dir older"), "out of date");

    let file = host.read("cluster.toml");
    for (key, dir) in [("config-dir", "etc"), ("unit-dir", "units")] {
        host.write("cluster.toml", &file.replace(&format!("/{dir}'"), "/elsewhere'"));
        site.refuses(APPLY, &format!("another `install.{key}`"));
    }
    host.write("cluster.toml", &file);

    // This is the first step of replacing the CA by hand.
    let ca = host.read("etc/machine-a/tls/ca.crt");
    host.run(&format!("rowctl cert create-ca --certs other --cluster {}", "a".repeat(32))).exits(0);
    host.write("etc/machine-a/tls/ca.crt", &format!("{ca}{}", host.read("other/ca.crt")));
    site.refuses(APPLY, "has a CA that this folder lacks");
    host.write("etc/machine-a/tls/ca.crt", &ca);
}

fn check_wrong_setting_and_repairs(site: &Site) {
    let host = &site.host;
    site.edit(
        "c",
        "",
        "smtp-url = 'smtps://shop@localhost'\nsmtp-password-file = '/nonexistent/password'",
    );
    host.run(APPLY).exits(1).notes("log of rowlock-api-a.service");
    assert_eq!(site.take_starts(), ["api-a"]);

    // Only its files show that b has started with a wrong key, since its settings are as they were.
    site.edit("c", "", "seller = 'Town Hall'");
    host.write("etc/machine-b/ticket.key", &"a".repeat(64));
    host.run(APPLY).exits(0).notes("a file was changed on the machine");
    assert_eq!(site.take_starts(), ["api-a", "api-b"]);
    assert_eq!(host.run("cat etc/machine-b/ticket.key.replaced-*").stdout, "a".repeat(64));

    let certificate = host.read("etc/machine-a/tls/node.crt");
    host.run(&format!("{APPLY} --renew-certificates")).exits(0);
    assert_ne!(host.read("etc/machine-a/tls/node.crt"), certificate);
    assert_eq!(site.take_starts(), [""; 0]);
}

fn check_node_down(site: &Site) {
    let host = &site.host;
    host.run("systemctl signal STOP rowlock-node-c.service").exits(0);
    // On a busy computer the other nodes may miss a question too. That changes only the reason for the refusal.
    eventually(
        || site.refuses(&format!("{APPLY} --restart a"), "Nothing was changed"),
        |it: &Output| it.stderr.contains("Node 3 is down"),
    );

    site.destroy_c();
    site.refuses(&format!("{APPLY} --restart a"), "machine c can't be reached");

    let old_key = host.read("etc/machine-c/tls/operator.key");
    host.run("rm -r home/down/mock-c etc/machine-c var/machine-c units/*-c.service").exits(0);
    site.refuses(APPLY, "--replace c");
    site.refuses(&format!("{APPLY} --replace c"), "add --yes");
    assert_eq!(site.take_starts(), [""; 0]);

    host.run(&format!("{APPLY} --replace c --restart a --yes")).exits(0);
    assert_eq!(site.take_starts(), ["node-c", "backup-run-c", "node-a", "api-a"]);
    assert_ne!(host.read("etc/machine-c/tls/operator.key"), old_key);
    host.run("ls shop/certs/revoked").says("node-3-").says("operator-backup-c-");
}

#[test]
fn unsafe_changes_are_refused_and_a_lost_node_is_replaced() {
    let site = Site::initialised(ports::reserve(14));
    site.refuses(APPLY, "shop/machines/a/install --ssh mock-a");

    site.install();
    site.check_settled();
    site.take_starts();

    check_refusals(&site);
    check_wrong_setting_and_repairs(&site);
    check_node_down(&site);
    site.check_settled();
}

#[tokio::test]
async fn rotated_keys_sign_only_once_they_are_saved_and_old_ones_last_until_they_are_retired() {
    let site = Site::initialised(ports::reserve(14));
    site.install();
    let (host, shop, old_token) = (&site.host, site.shop(), site.token());
    let (old_key, old_backup_key) =
        (host.read("shop/keys/token.key"), host.read("shop/backup.key"));

    site.edit("c", "", "seller = 'Town Hall'");
    site.refuses("rowctl keys rotate", "does not match its file");
    site.edit("c", "", "");

    site.refuses("rowctl keys rotate ticket", "add --yes").notes("scanners that are offline");
    host.run("ROWLOCK_KILL_POINTS=points rowctl keys rotate token ticket backup --yes")
        .exits(KILLED);
    site.take_starts();
    let rotated = host.run("rowctl keys rotate token --yes --output json").exits(0).json();
    assert!(rotated["advice"].to_string().contains("door phones"), "{rotated}");
    assert_eq!(site.take_starts(), ["api-a", "api-b", "backup-run-c", "api-a", "api-b"]);

    let keys = host.read("etc/machine-b/token.key");
    assert!(keys.lines().count() == 2 && keys.ends_with(&old_key));
    assert!(host.read("shop/backup.key").ends_with(&old_backup_key));
    host.run("rowctl backup unpack --keys-to saved").exits(0);
    assert!(host.read("saved/token.key").contains(keys.lines().next().unwrap()));
    buy_two(&shop, &old_token).await;

    let (new_id, old_id) = (&rotated["keys"][0]["id"], &rotated["keys"][0]["accepted"][0]);
    site.refuses(&format!("rowctl keys retire {new_id} --yes"), "signs");
    site.refuses(&format!("rowctl keys retire {old_id}"), "add --yes");

    // The folder lacks this key, so the file stays.
    let aside = host.write("etc/machine-b/token.key.replaced-1", &format!("{}\n", "7".repeat(64)));
    let retired = host.run(&format!("rowctl keys retire {old_id} --yes")).exits(0);
    retired.notes("token.key.replaced-1 on machine b may still have a retired key");
    fs::remove_file(aside).unwrap();

    assert_eq!(host.read("etc/machine-b/token.key"), keys.replace(&old_key, ""));
    assert_eq!(host.run("cat shop/keys/retired/*").stdout, old_key);
    shop.post("/organisations", &old_token, serde_json::json!({"name": "Hall"}), 401).await;
    site.check_settled();
}

#[test]
fn p1_cluster_and_its_successor_are_never_started_side_by_side() {
    let site = Site::empty(ports::reserve(12));
    let host = &site.host;
    site.write_small_cluster("a", site.port);
    host.run("rowctl cluster init a.toml --dir old").exits(0);
    host.run("old/machines/a/install; old/machines/a2/install").exits(0);
    site.await_health();
    host.run("rowctl backup wait").exits(0);

    site.write_small_cluster("b", site.port + 4);
    host.run("rowctl cluster init b.toml --restore --identity old/backup.key --dir new").exits(0);
    host.run("new/machines/b/install; new/machines/b2/install").exits(0);
    eventually(
        || host.run("rowctl doctor"),
        |it: &Output| it.stdout.contains("new/restore --take-over"),
    );
    host.run(&format!("{APPLY} --dry-run")).exits(1).notes("new/restore --take-over");
    host.run("new/restore --dry-run").exits(1).says("written for a take-over");

    site.stop_small_cluster("a");
    host.run("new/restore").exits(0);

    let inventory = host.run("cat new/inventory.json").exits(0).json();
    let successor = inventory["cluster"].as_str().unwrap();
    let abandon = format!("rowctl backup abandon {successor} --context shop-old");

    site.take_starts();
    host.run(&format!("{APPLY} --dir old --yes")).exits(1).notes(&abandon);
    assert_eq!(site.take_starts(), [""; 0]);

    // The operator goes back as the manual says, and the current context still leads to the successor.
    site.stop_small_cluster("b");
    host.run(&abandon).exits(1).notes("add --yes");
    host.run(&format!("{abandon} --yes")).exits(0);
    host.run(&format!("{APPLY} --yes")).exits(1).notes("abandon --undo");
    let diagnosis = host.run("rowctl doctor").exits(1).says("abandoned: ");
    assert!(!diagnosis.stdout.contains(APPLY), "{diagnosis}");
    assert_eq!(site.take_starts(), [""; 0]);

    host.run(&format!("{APPLY} --context shop-old")).exits(0);
    let mut started = site.take_starts();
    started.sort();
    assert_eq!(started, ["api-a2", "backup-run-a", "node-a"]);

    host.run("rowctl context rename shop shop-abandoned").exits(0);
    host.run("rowctl context rename shop-old shop").exits(0);
    host.run("rowctl context use shop").exits(0);
    site.await_health();

    host.run(&format!("{APPLY} --dir new --yes")).exits(1).notes("--context shop-abandoned");
    assert_eq!(site.take_starts(), [""; 0]);

    check_seal_outlasts_plain_restore(&site);
}

/// Seals the cluster `shop`, restores it without a take-over, and goes back.
fn check_seal_outlasts_plain_restore(site: &Site) {
    let host = &site.host;
    host.run("rowctl backup seal --no-standby --yes").exits(0);

    site.write_small_cluster("c", site.port + 8);
    let init = "rowctl cluster init c.toml --restore --identity old/backup.key --dir third 2>&1";
    host.run(init).exits(0).says("third/restore --take-over");
    host.run("third/machines/c/install; third/machines/c2/install").exits(0);
    eventually(|| host.run("rowctl doctor"), |it: &Output| it.stdout.contains("third/restore"));
    host.run("third/restore").exits(0);
    // A backup records the addresses of the nodes.
    host.run("rowctl backup create").exits(0);

    let inventory = host.run("cat third/inventory.json").exits(0).json();
    let successor = inventory["cluster"].as_str().unwrap();
    let diagnosis = host.run("rowctl doctor --context shop-old").exits(1).says(successor);
    assert!(!diagnosis.stdout.contains("seal --undo"), "{diagnosis}");

    let undo = "rowctl backup seal --undo --context shop-old";
    let discard = format!("{undo} --discard {successor} --yes");
    host.run(undo).exits(1).notes(&format!("--discard {successor}"));
    host.run(&discard).exits(1).notes("still listens");

    let abandon = format!("rowctl backup abandon {successor} --context shop-old");
    host.run(&format!("{abandon} --yes")).exits(0).notes("seems to be running");
    host.run(&format!("{abandon} --undo --yes")).exits(0);

    site.stop_small_cluster("c");
    host.run(&discard).exits(0).says("sells again");
}
