//! The Helm chart without Kubernetes: its pods as processes on this machine, through the steps of docs/operate/kubernetes.md.

mod kubelet;

use std::fs;

use self::kubelet::Kubelet;
use crate::support::playground::free_ports;
use crate::support::shop::{Shop, buy_two, text};
use crate::support::{require_servers, rowctl, scrape};

const CLUSTER: &str = "5eed0000000000000000000000000001";
const BACKUP: &str = "rowlock-backup-1";
const API: &str = "rowlock-api-1";
/// The founders, with the zones of their machines.
const FOUNDERS: [(&str, &str); 3] =
    [("rowlock-node-1", "a"), ("rowlock-node-2", "b"), ("rowlock-node-3", "c")];

fn cert(kubelet: &Kubelet, arguments: &[&str]) {
    let dir = kubelet.dir().join("certs");
    rowctl(&[&["cert", "--dir", dir.to_str().unwrap()], arguments].concat()).exits(0);
}

/// Issues a certificate, and adds it to the role's secret with its key and the CA's certificate.
fn issue(kubelet: &Kubelet, role: &str, name: &str) {
    cert(kubelet, &["issue", role, name]);
    store(kubelet, &format!("rowlock-{role}"), role, name);
}

fn store(kubelet: &Kubelet, secret: &str, role: &str, name: &str) {
    let read = |file: &str| fs::read_to_string(kubelet.dir().join("certs").join(file)).unwrap();
    let issued = format!("{role}-{name}");
    let key = if role == "node" { issued.as_str() } else { role };
    kubelet.put_secret(secret, "ca.crt", &read("ca.crt"));
    for ending in ["crt", "key"] {
        kubelet.put_secret(
            secret,
            &format!("{key}.{ending}"),
            &read(&format!("{issued}.{ending}")),
        );
    }
}

/// Returns a machine with the secrets of a new installation.
fn with_secrets(cluster: &str) -> Kubelet {
    require_servers();
    let kubelet = Kubelet::new();
    cert(&kubelet, &["create-ca", "--cluster", cluster]);
    for node in ["1", "2", "3"] {
        issue(&kubelet, "node", node);
    }
    issue(&kubelet, "api", "shop");
    issue(&kubelet, "operator", "kubernetes");
    cert(&kubelet, &["issue", "operator", "backup", "--scope", "backup"]);
    store(&kubelet, "rowlock-backup-certificate", "operator", "backup");
    for (number, key) in ["token.key", "ticket.key", "webhook.key"].into_iter().enumerate() {
        kubelet.put_secret("rowlock-api", key, &format!("{:064x}\n", number + 1));
    }
    kubelet
}

/// Returns the id and the zone of each node that has replicas.
fn members(kubelet: &Kubelet) -> Vec<String> {
    let nodes = kubelet.rowctl("node list");
    let nodes = nodes.as_array().unwrap().iter().filter(|node| node["replicas"] != 0);
    nodes.map(|node| format!("{} in {}", node["id"], text(node, "/zone"))).collect()
}

/// Starts a pod again on an empty volume. The others refuse it, and it stays alive without getting ready.
async fn restart_without_volume(kubelet: &mut Kubelet, pod: &str, zone: &str) {
    kubelet.lose_volume(pod).await;
    kubelet.start(pod, zone);
    kubelet.wait_until_alive(pod).await;
    kubelet.wait(pod, async |it| it.log(pod).contains("came back without the data")).await;
    assert!(!kubelet.probe(pod, "readinessProbe").await, "{pod} is ready without its data");
}

#[tokio::test]
async fn p10_rendered_pods_sell_and_change_members_only_by_rowctl() {
    let mut kubelet = with_secrets(CLUSTER);
    let values = format!("cluster.id={CLUSTER}");
    kubelet.apply("trial", &values);
    let [(first, _), (second, _), (third, _)] = FOUNDERS;
    for (pod, zone) in FOUNDERS {
        kubelet.start(pod, zone);
        kubelet.wait_until_alive(pod).await;
        assert!(pod != first || !kubelet.probe(pod, "readinessProbe").await);
    }
    // The first pod is not ready alone, so the others must not wait for it.
    assert_eq!(kubelet.owner(first)["spec"]["podManagementPolicy"], "Parallel");
    assert_eq!(kubelet.readable_keys(second), ["node-2.key"]);
    kubelet.start(API, "a");
    for pod in [first, second, third, API] {
        kubelet.wait_until_ready(pod).await;
    }
    let key = kubelet.dir().join("secrets/rowlock-api/token.key");
    let sign = ["token", "--role", "organiser", "--subject", "o", "--key", key.to_str().unwrap()];
    let organiser = rowctl(&sign).stdout;
    buy_two(&Shop::at([kubelet.port(API, "http"); 2]), organiser.trim()).await;
    kubelet.stop(API).await;

    // A fourth node, on a Kubernetes that does not tell pods their zone. No other pod restarts for it.
    let templates =
        |it: &Kubelet| [first, API].map(|pod| it.owner(pod)["spec"]["template"].clone());
    let (before, fourth) = (templates(&kubelet), "rowlock-node-4");
    let added = kubelet.rowctl("node add rowlock-node-4.rowlock-node.shop.svc.cluster.local:6800");
    assert_eq!(added["node"], 4);
    issue(&kubelet, "node", "4");
    let values = format!("{values},cluster.bootstrap=false,node.replicas=4,node.zones.4=a");
    kubelet.apply("trial", &values);
    assert_eq!(templates(&kubelet), before);
    kubelet.start(fourth, "");
    kubelet.wait_until_ready(fourth).await;
    kubelet.rowctl("group list --wait");
    assert_eq!(members(&kubelet), ["1 in a", "2 in b", "3 in c", "4 in a"]);

    // A changed secret reaches a running node.
    let ca = fs::read_to_string(kubelet.dir().join("certs/ca.crt")).unwrap();
    kubelet.put_secret("rowlock-node", "ca.crt", &format!("{ca}\n"));

    // A founder restarts with the flags of its first start, as in an upgrade.
    kubelet.stop(second).await;
    kubelet.start(second, "b");
    kubelet.wait_until_ready(second).await;

    restart_without_volume(&mut kubelet, fourth, "").await;
    kubelet.rowctl("node repair 4");
    kubelet.wait_until_ready(fourth).await;

    // A founder's pod becomes another node.
    restart_without_volume(&mut kubelet, third, "c").await;
    kubelet.lose_volume(third).await;
    assert_eq!(kubelet.rowctl("node replace 3 --yes")["node"], 5);
    issue(&kubelet, "node", "5");
    kubelet.apply("trial", &format!("{values},node.ids.3=5"));
    assert_eq!(templates(&kubelet), before);
    kubelet.start(third, "c");
    kubelet.wait_until_ready(third).await;
    kubelet.rowctl("group list --wait");

    assert_eq!(kubelet.readable_keys(third), ["node-5.key"]);
    kubelet.wait(first, async |it| it.log(first).contains("certificates were read again")).await;

    kubelet.rowctl("node drain 4");
    kubelet.rowctl("node remove 4 --yes");
    kubelet.stop(fourth).await;
    assert_eq!(members(&kubelet), ["1 in a", "2 in b", "5 in c"]);
    assert_eq!(kubelet.rowctl("verify")["ok"], true);
}

#[tokio::test]
async fn pods_with_the_settings_for_production_pass_their_probes() {
    let mut kubelet = with_secrets(CLUSTER);
    // Nothing listens there: no outside service is needed for a start.
    let nobody = format!("127.0.0.1:{}", free_ports());
    for (secret, key, content) in [
        ("rowlock-api", "stripe.key", "sk_live_none\n"),
        ("rowlock-api", "stripe-webhook.secret", "whsec_none\n"),
        ("rowlock-api", "smtp.password", "none\n"),
        ("valkey", "password", "none"),
        ("rowlock-pictures", "AWS_ACCESS_KEY_ID", "none"),
        ("rowlock-pictures", "AWS_SECRET_ACCESS_KEY", "none"),
        ("rowlock-pictures", "AWS_ENDPOINT_URL", &format!("http://{nobody}")),
    ] {
        kubelet.put_secret(secret, key, content);
    }
    let values = [
        format!("cluster.id={CLUSTER}"),
        "cluster.founders=1,cluster.shards=1,cluster.replicasPerShard=1,node.replicas=1".to_owned(),
        "backup.unencrypted=true".to_owned(),
        format!("api.rateLimitStore.url=redis://{nobody}"),
        format!("api.settings.smtp-url=smtps://tickets@{nobody}"),
        format!("api.settings.stripe-url=http://{nobody}"),
    ];
    kubelet.apply("production", &values.join(","));
    for pod in ["rowlock-node-1", API] {
        kubelet.start(pod, "");
        kubelet.wait_until_ready(pod).await;
    }
}

/// Returns the applied index of a pod's only replica.
async fn applied(kubelet: &Kubelet, pod: &str) -> u64 {
    let metrics = scrape(&format!("127.0.0.1:{}", kubelet.port(pod, "metrics"))).await;
    let line = metrics.lines().find(|line| line.starts_with("rowlock_applied_index{"));
    line.unwrap().rsplit(' ').next().unwrap().parse().unwrap()
}

async fn await_founders(kubelet: &mut Kubelet) {
    for (pod, _) in FOUNDERS {
        kubelet.wait_until_ready(pod).await;
    }
}

#[tokio::test]
async fn pods_get_ready_only_with_their_data_after_a_restart_a_cold_start_and_a_restore() {
    let mut old = with_secrets(CLUSTER);
    old.apply("trial", &format!("cluster.id={CLUSTER},cluster.shards=1"));
    FOUNDERS.iter().for_each(|(pod, zone)| old.start(pod, zone));
    await_founders(&mut old).await;

    let [(first, _), _, (third, zone)] = FOUNDERS;
    old.stop(third).await;
    old.rowctl("workload hotseats --release --clients 4 --seconds 2");
    let missed = applied(&old, first).await;
    old.start(third, zone);
    old.wait_until_ready(third).await;
    assert!(applied(&old, third).await >= missed, "ready before it has caught up");

    for (pod, _) in FOUNDERS {
        old.stop(pod).await;
    }
    let backups = "backup.enabled=true,backup.unencrypted=true,backup.claimName=backups,\
                   backup.secretName=rowlock-backup-certificate";
    old.apply("trial", &format!("cluster.id={CLUSTER},cluster.shards=1,{backups}"));
    old.start(BACKUP, "");
    FOUNDERS.iter().for_each(|(pod, zone)| old.start(pod, zone));
    for (pod, _) in FOUNDERS {
        old.wait_until_ready(pod).await;
        assert!(applied(&old, pod).await >= missed);
    }
    old.wait(BACKUP, async |it| it.log(BACKUP).contains("made a backup")).await;
    old.stop(BACKUP).await;
    for (pod, _) in FOUNDERS {
        old.stop(pod).await;
    }

    let id = "5eed0000000000000000000000000002";
    let mut new = with_secrets(id);
    new.apply(
        "trial",
        &format!("cluster.id={id},cluster.shards=1,cluster.bootstrap=false,{backups}"),
    );
    new.start(BACKUP, "");
    FOUNDERS.iter().for_each(|(pod, zone)| new.start(pod, zone));
    for (pod, _) in FOUNDERS {
        new.wait(pod, async |it| it.log(pod).contains("serving")).await;
        assert!(new.probe(pod, "livenessProbe").await && !new.probe(pod, "readinessProbe").await);
    }
    let location = |it: &Kubelet| it.dir().join(BACKUP).join("backups/rowlock");
    assert_eq!(fs::read_dir(location(&new)).unwrap().count(), 0);
    new.rowctl(&format!("backup restore {}", location(&old).display()));
    await_founders(&mut new).await;
    new.wait(BACKUP, async |it| it.log(BACKUP).contains("made a backup")).await;
}
