//! `rowctl sizing`, with few users.

use crate::support::playground::{Running, free_ports, json};
use crate::{require_servers, rowctl};

#[test]
fn sizing_measures_each_number_of_users_and_needs_a_new_playground() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    let refusal = |users: &str| {
        let output = rowctl(&["sizing", "--users", users, "--data", data.to_str().unwrap()]);
        assert_eq!(output.status.code(), Some(2));
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(refusal("10").contains("rowctl playground --nodes 1"));
    assert!(refusal("10,10").contains("rising numbers"));
    let (_running, port) = (Running(data), free_ports().to_string());
    let start = ["playground", "--nodes=1", "--apis=0", "--user-cache-mib=0", "--detach"];
    json(&[&start[..], &["--grpc-port", &port]].concat(), data);

    let report = json(&["sizing", "--users", "100,400", "--sign-ins", "20"], data);
    assert!(report["empty_mib"].as_u64() > Some(0));
    let sizes = report["sizes"].as_array().unwrap();
    assert_eq!(sizes.iter().map(|it| &it["users"]).collect::<Vec<_>>(), [100, 400]);
    for size in sizes {
        assert!((200..2_000).contains(&size["disk_bytes_per_user"].as_u64().unwrap()), "{size}");
        assert!(size["sign_in_p50_ms"].as_f64() > Some(0.0), "{size}");
        assert!(size["sign_in_p50_ms"].as_f64() <= size["sign_in_p99_ms"].as_f64(), "{size}");
    }
    json(&["verify"], data);
    assert!(refusal("10").contains("the playground has users"));
}
