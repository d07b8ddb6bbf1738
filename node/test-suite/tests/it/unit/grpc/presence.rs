//! Tests of `src/grpc/presence.rs`.

use std::time::Duration;

use rowlock_node::grpc::presence::{AGE_MAX, SERVERS_MAX, Service};
use rowlock_proto::v1;
use tokio::time::Instant;

#[test]
fn list_is_bounded_in_length_and_age() {
    let (service, mut now) = (Service::default(), Instant::now());
    for number in 0..=SERVERS_MAX {
        now += Duration::from_millis(1);
        service.add(v1::ApiServer { name: number.to_string(), ..Default::default() }, now);
    }
    let servers = service.list(now).servers;
    assert_eq!((servers.len(), &*servers[0].name, servers[0].age_ms), (SERVERS_MAX, "1", 499));
    assert!(service.list(now + AGE_MAX).servers.is_empty());
}
