//! deploy/kubernetes/api.yaml without Kubernetes: its container as a process on this machine, with the environment and
//! the secret's files that a pod would have, and with loopback addresses in place of all others.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Stdio};
use std::time::Instant;

use serde_json::Value;

use crate::compose::Processes;
use crate::playground::{PATIENCE, Running, free_ports, json};
use crate::{beside, http_client, require_servers};

/// The kubelet sets these for the manifest's service, unless service links are off.
const SERVICE_LINKS: [(&str, &str); 8] = [
    ("ROWLOCK_API_SERVICE_HOST", "10.96.0.7"),
    ("ROWLOCK_API_SERVICE_PORT", "80"),
    ("ROWLOCK_API_SERVICE_PORT_HTTP", "80"),
    ("ROWLOCK_API_PORT", "tcp://10.96.0.7:80"),
    ("ROWLOCK_API_PORT_80_TCP", "tcp://10.96.0.7:80"),
    ("ROWLOCK_API_PORT_80_TCP_PROTO", "tcp"),
    ("ROWLOCK_API_PORT_80_TCP_PORT", "80"),
    ("ROWLOCK_API_PORT_80_TCP_ADDR", "10.96.0.7"),
];

/// Returns the container's variables. Each is one line of the manifest.
fn environment(manifest: &str) -> BTreeMap<&str, String> {
    let lines = manifest.lines().filter_map(|line| line.trim().strip_prefix("- {name: "));
    lines
        .filter_map(|line| line.strip_suffix('}')?.split_once(", value: "))
        .map(|(name, value)| (name, value.trim_matches('"').to_owned()))
        .collect()
}

/// Returns the content of a file of the secret.
fn secret(name: &str, playground: &Value) -> String {
    let certificate = |key: &str| fs::read_to_string(playground["tls"][key].as_str().unwrap());
    match name {
        "ca.crt" => certificate("ca").unwrap(),
        "api.crt" => certificate("cert").unwrap(),
        "api.key" => certificate("key").unwrap(),
        "stripe.key" => "sk_live_none\n".to_owned(),
        "stripe-webhook.secret" => "whsec_none\n".to_owned(),
        _ => format!("{:064x}\n", name.len()),
    }
}

#[tokio::test]
async fn server_with_the_environment_of_a_pod_passes_its_probes() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    let _running = Running(data);
    let (grpc, http) = (free_ports(), free_ports());
    let port = grpc.to_string();
    json(&["playground", "--nodes", "1", "--apis", "0", "--grpc-port", &port, "--detach"], data);
    let playground: Value =
        serde_json::from_slice(&fs::read(data.join("playground.json")).unwrap()).unwrap();

    let manifest = fs::read_to_string("../deploy/kubernetes/api.yaml").unwrap();
    let keys = data.join("keys");
    fs::create_dir(&keys).unwrap();
    for option in manifest.split("--from-file=").skip(1) {
        let name = option.split_whitespace().next().unwrap();
        fs::write(keys.join(name), secret(name, &playground)).unwrap();
        fs::set_permissions(keys.join(name), fs::Permissions::from_mode(0o440)).unwrap();
    }
    let mut variables = environment(&manifest);
    for value in variables.values_mut() {
        *value = value.replace("/keys", keys.to_str().unwrap());
    }
    for (name, address) in [
        ("ROWLOCK_API_LISTEN", format!("127.0.0.1:{http}")),
        ("ROWLOCK_API_METRICS_LISTEN", format!("127.0.0.1:{}", http + 1)),
        ("ROWLOCK_API_CLUSTER_ENDPOINTS", format!("127.0.0.1:{grpc}")),
        ("ROWLOCK_API_SMTP_URL", format!("smtps://tickets@127.0.0.1:{}", http + 2)),
    ] {
        assert!(variables.insert(name, address).is_some(), "the manifest lacks {name}");
    }
    variables.insert("ROWLOCK_API_STRIPE_URL", format!("http://127.0.0.1:{}", http + 2));
    // The secret of the pictures' bucket.
    variables
        .extend(["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map(|it| (it, "none".to_owned())));
    variables.insert("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", http + 2));

    let log = data.join("api.log");
    let mut container = Command::new(beside("rowlock-api"));
    container.env_clear().envs(SERVICE_LINKS).envs(variables);
    container.stdout(Stdio::null()).stderr(fs::File::create(&log).unwrap());
    let mut pod = Processes(vec![container.spawn().unwrap()]);
    let began = Instant::now();
    for probe in ["healthz", "readyz"] {
        assert!(manifest.contains(&format!("{{path: /{probe}, port: metrics}}")));
        let url = format!("http://127.0.0.1:{}/{probe}", http + 1);
        while !http_client().get(&url).send().await.is_ok_and(|it| it.status().is_success()) {
            let is_alive = pod.0[0].try_wait().unwrap().is_none();
            let said = fs::read_to_string(&log).unwrap();
            assert!(is_alive && began.elapsed() < PATIENCE, "{probe}: {said}");
        }
    }
}
