//! `rowctl workload purchase`, with few buyers.

use crate::support::playground::Playground;

#[test]
fn purchases_are_measured_by_step_and_repeat_no_query() {
    let cluster = Playground::start("--nodes 1 --apis 1 --shards 1");
    let report = cluster.json("workload purchase --purchases 30 --seats 2000");
    assert_eq!([&report["purchases"], &report["failed"], &report["double_sales"]], [30, 0, 0]);
    let queries_max = [
        ("event-page", 3),
        ("map", 1),
        ("hold", 2),
        ("payment", 3),
        ("order-page", 1),
        ("ticket-pdf", 1),
        ("receipt", 4),
        ("scans", 2),
    ];
    let steps = report["steps"].as_array().unwrap();
    assert_eq!(steps.len(), queries_max.len());
    for (step, (name, max)) in steps.iter().zip(queries_max) {
        assert_eq!(step["step"], name);
        // Background work adds a fraction.
        assert!(step["queries"].as_f64().unwrap() < f64::from(max) + 0.9, "{step}");
        assert!(step["bytes"].as_f64() > Some(0.0), "{step}");
    }
    assert!(report["total"]["cpu_us"].as_f64() > report["total"]["api_cpu_us"].as_f64());
}

#[test]
fn purchases_at_a_rate_get_their_emails_through_a_slow_mail_server_and_their_refunds() {
    let port = rowlock_testing::ports::reserve(1);
    let cluster = Playground::start(&format!("--nodes 1 --apis 1 --shards 1 --smtp-port {port}"));
    let load = "workload purchase --rate 5 --seconds 1 --seats 100 --last-step payment --cancel";
    let report = cluster.json(&format!("{load} --smtp-port {port} --smtp-delay-ms 300"));
    assert_eq!([&report["purchases"], &report["failed"]], [5, 0]);
    assert!(report["email_lag_max_ms"].as_f64() > Some(0.0), "{report}");
    assert!(report["refunds_s"].is_f64(), "{report}");
    assert_eq!(report["steps"].as_array().unwrap().len(), 0);
}
