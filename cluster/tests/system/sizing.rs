//! `rowctl sizing`, with few users.

use crate::support::playground::Playground;

#[test]
fn sizing_measures_each_number_of_users_and_needs_a_new_playground() {
    let cluster = Playground::named("playground");
    let refusal = |users: &str| cluster.run(&format!("sizing --users {users}")).exits(2).stderr;
    assert!(refusal("10").contains("rowctl playground --nodes 1"));
    assert!(refusal("10,10").contains("ascending order"));
    cluster.up("--nodes 1 --apis 0 --user-cache-mib 0").exits(0);

    // The node is measured with the allocator's setting that the systemd unit has.
    let variables = std::fs::read(format!("/proc/{}/environ", cluster.pid(1))).unwrap();
    assert!(variables.split(|&byte| byte == 0).any(|it| it == b"MALLOC_ARENA_MAX=1"));

    let report = cluster.json("sizing --users 100,400 --sign-ins 20");
    assert!(report["empty_mib"].as_u64() > Some(0));
    let sizes = report["sizes"].as_array().unwrap();
    assert_eq!(sizes.iter().map(|it| &it["users"]).collect::<Vec<_>>(), [100, 400]);
    for size in sizes {
        assert!((200..2_000).contains(&size["disk_bytes_per_user"].as_u64().unwrap()), "{size}");
        assert!(size["sign_in_p50_ms"].as_f64() > Some(0.0), "{size}");
        assert!(size["sign_in_p50_ms"].as_f64() <= size["sign_in_p99_ms"].as_f64(), "{size}");
    }
    cluster.json("verify");
    assert!(refusal("10").contains("the playground has users"));
}
