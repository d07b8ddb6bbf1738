use std::io;

use super::*;

const CLUSTER: [u8; 16] = [1; 16];

fn five_nodes() -> Paths {
    let mut paths = Paths::default();
    paths.set_nodes(CLUSTER, &[("a", 1), ("b", 2), ("c", 3), ("d", 4), ("e", 5)].into());
    paths
}

fn relays(paths: &Paths, address: &str, now: Instant) -> Vec<String> {
    paths.plan(address, now).unwrap().relays.into_iter().map(|relay| relay.address).collect()
}

fn failure(cause: Cause, kind: ErrorKind) -> RelayFailure {
    RelayFailure { cause, kind, text: "through b: no".to_owned() }
}

#[test]
fn relay_that_answered_last_is_asked_first_and_failing_ones_take_turns() {
    let (mut paths, now) = (five_nodes(), Instant::now());
    assert_eq!(relays(&paths, "a", now), ["b", "c", "d"]);

    for address in ["b", "c", "d"] {
        paths.rank(address, false);
    }
    assert_eq!(relays(&paths, "a", now), ["e", "b", "c"]);

    paths.add_endpoints(CLUSTER, &["tunnel".to_owned(), "a".to_owned()]);
    paths.rank("tunnel", true);
    assert_eq!(relays(&paths, "a", now), ["tunnel", "e", "b"]);
}

#[test]
fn only_current_nodes_of_the_same_cluster_relay_and_are_relayed_to() {
    let (mut paths, now) = (five_nodes(), Instant::now());
    paths.set_nodes([2; 16], &[("x", 1), ("y", 2)].into());
    paths.add_endpoints([2; 16], &["tunnel".to_owned()]);
    paths.set_nodes(CLUSTER, &[("a", 1), ("b", 6)].into());

    assert_eq!(relays(&paths, "a", now), ["b"]);
    assert_eq!(relays(&paths, "x", now), ["tunnel", "y"]);
    assert_eq!(paths.plan("b", now).unwrap().target, Target { cluster: CLUSTER, node: 6 });
    assert_eq!(paths.plan("c", now), None);
    assert_eq!(paths.plan("tunnel", now), None);
}

#[test]
fn endpoint_speaks_for_the_cluster_only_once_it_has_served_it() {
    let (mut paths, now) = (five_nodes(), Instant::now());
    paths.add_endpoints(CLUSTER, &["stale".to_owned(), "tunnel".to_owned()]);
    paths.confirm("tunnel");
    paths.confirm("b");

    let relays = paths.plan("a", now).unwrap().relays;
    let kinds: Vec<_> = relays.iter().map(|it| (it.address.as_str(), it.is_stand_in)).collect();
    assert_eq!(kinds, [("stale", false), ("tunnel", true), ("b", false)]);
}

#[test]
fn relays_are_seldom_asked_for_a_dead_node() {
    let (mut paths, began) = (five_nodes(), Instant::now());
    let timeout = io::Error::from(ErrorKind::TimedOut);

    let mut asked = 0;
    for tick in 0..6_000 {
        let now = began + Duration::from_millis(10) * tick;
        let asks = !relays(&paths, "a", now).is_empty();
        asked += u32::from(asks);

        let relayed = asks.then(|| failure(Cause::Target, ErrorKind::ConnectionRefused));
        let (kind, text) = paths.failed("a", &timeout, relayed, now);
        assert_eq!((kind, &*text), (ErrorKind::ConnectionRefused, "timed out; through b: no"));
    }
    assert!((15..=20).contains(&asked), "{asked} times in a minute");
}

#[test]
fn failing_relay_says_nothing_about_the_node() {
    let (mut paths, now) = (five_nodes(), Instant::now());
    let refused = io::Error::from(ErrorKind::ConnectionRefused);

    let relayed = Some(failure(Cause::Relay, ErrorKind::TimedOut));
    assert_eq!(paths.failed("a", &refused, relayed, now).0, ErrorKind::ConnectionRefused);
    assert_eq!(paths.denial("a"), None);
}

#[test]
fn direct_way_loses_its_head_start_until_it_works_again() {
    let (mut paths, now) = (five_nodes(), Instant::now());
    let head_start = |paths: &Paths| paths.plan("a", now).unwrap().head_start;

    assert!(paths.connected("a", true));
    assert_eq!(head_start(&paths), Duration::ZERO);

    paths.recovered("a");
    assert!(paths.connected("a", false));
    assert_eq!(head_start(&paths), DIRECT_WAIT);
    assert!(!paths.has_relayed_node());
}
