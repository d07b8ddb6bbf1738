//! Migrates a cluster to TLS while it sells, by the steps in docs/operate/security.md.

use rowlock_testing::{Process, Signal};

use crate::support::playground::free_ports;
use crate::support::{Rowctl, require_servers, tls_flags};
use crate::zones::Founders;

/// Sells as `who` while the nodes are restarted one by one with their certificates and `flags`.
fn roll(founders: &Founders<'_>, nodes: &mut Vec<Process>, who: &Rowctl, flags: &str) {
    let load = who.spawn("workload spread --clients 2 --seconds 12");
    for id in 1..=3 {
        let old = nodes.remove(0);
        old.signal(Signal::SIGTERM);
        old.finish().exits(0);
        let tls = tls_flags("certs", &format!("node-{id}"));
        nodes.push(founders.start_with(id, &format!("{tls} {flags}")));
        // A clean status allows the next step.
        who.retry("status");
    }
    let sold = load.finish().json();
    assert!(sold["holds_ok"].as_u64().unwrap() > 0, "{sold}");
    assert_eq!((&sold["unknown"], &sold["double_sales"]), (&0.into(), &0.into()), "{sold}");
}

#[test]
fn cluster_migrates_to_tls_while_it_sells() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let founders = Founders { dir: dir.path(), port: free_ports(), nodes: 3, flags: "" };
    let mut nodes = (1..=3).map(|id| founders.start_with(id, "")).collect();
    let anybody = founders.rowctl();
    anybody.retry("status");

    // 1. Certificates.
    anybody.run(&format!("cert create-ca --cluster {}", "c".repeat(32))).exits(0);
    for name in ["node 1", "node 2", "node 3", "operator alice"] {
        anybody.run(&format!("cert issue {name}")).exits(0);
    }
    let alice = founders.rowctl().with_certificate("certs", "operator-alice");
    // 2. Nodes that answer with and without TLS.
    roll(&founders, &mut nodes, &anybody, "--tls=optional");
    // 3. and 4. Callers have certificates. 5. Nodes require them.
    roll(&founders, &mut nodes, &alice, "");
    assert!(!anybody.run("status").is_success(), "somebody without a certificate");
    alice.run("verify").exits(0);
}
