//! Tests of `src/app/fleet.rs` and its assignment.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use rowlock_api_server_app::app::fleet::Fleet;
use rowlock_api_server_app::app::fleet::assignment::{Roster, assign};
use rowlock_client::types::ShardId;
use rowlock_proto::v1;

const CONSUMERS: [&str; 4] = ["letters", "payments", "user-lists", "webhooks"];

/// Returns servers with these numbers, which all run all consumers.
fn roster(numbers: Range<u32>, shards: u32) -> Roster {
    let consumer = |name: &str| v1::ApiServerConsumer {
        name: name.to_owned(),
        shards,
        awaited_shards: Vec::new(),
    };
    numbers.map(|number| (format!("api-{number}"), CONSUMERS.map(consumer).to_vec())).collect()
}

/// Returns the consumer and the preferred server of each lease.
fn preferred(roster: &Roster, shards: u32) -> Vec<(String, String)> {
    let mut leases = Vec::new();
    for (consumer, by_shard) in assign(roster, "api-0", shards) {
        leases.extend(by_shard.into_values().map(|it| (consumer.clone(), it.preferred)));
    }
    leases
}

/// Returns the difference between the largest and the smallest share of these leases.
fn spread<'a>(roster: &Roster, leases: impl Iterator<Item = &'a (String, String)>) -> usize {
    let mut shares: BTreeMap<&str, usize> = roster.keys().map(|name| (name.as_str(), 0)).collect();
    for (_, server) in leases {
        *shares.get_mut(server.as_str()).unwrap() += 1;
    }
    shares.values().max().unwrap() - shares.values().min().unwrap()
}

#[test]
fn shares_differ_by_at_most_one_lease_for_each_consumer_and_in_total() {
    let small = (1..=5).flat_map(|servers| (1..=16).map(move |shards| (servers, shards)));
    for (servers, shards) in small.chain([(20, 16), (500, 30)]) {
        let roster = roster(0..servers, shards);
        let leases = preferred(&roster, shards);

        assert_eq!(leases.len(), CONSUMERS.len() * shards as usize);
        assert!(spread(&roster, leases.iter()) <= 1, "{servers} servers, {shards} shards");
        for consumer in CONSUMERS {
            assert!(spread(&roster, leases.iter().filter(|(name, _)| name == consumer)) <= 1);
        }
    }
}

#[test]
fn most_leases_stay_when_a_server_joins() {
    // An even share for the new server takes 12, 3 and 0 of the 64 leases.
    for (servers, moved_max) in [(4, 21), (20, 12), (200, 1)] {
        let before = preferred(&roster(0..servers, 16), 16);
        let after = preferred(&roster(0..servers + 1, 16), 16);
        let moved = before.iter().zip(&after).filter(|(old, new)| old != new).count();
        assert!(moved <= moved_max, "{moved} moved among {servers} servers");
    }
}

#[test]
fn servers_agree_on_the_order_and_a_stranger_comes_last() {
    let roster = roster(0..4, 3);
    let view_of = |name: &str| assign(&roster, name, 3)["letters"][&ShardId(1)].clone();

    let first = view_of("api-0").preferred;
    assert!(roster.keys().all(|name| view_of(name).preferred == first));
    assert_eq!(view_of(&first).rank, 0);
    let ranks: BTreeSet<u32> = roster.keys().map(|name| view_of(name).rank).collect();
    assert_eq!(ranks, BTreeSet::from([0, 1, 2, 3]));
    assert_eq!(view_of("api-9").rank, 4);
}

#[test]
fn server_is_never_preferred_for_a_consumer_that_it_does_not_announce() {
    let mut roster = roster(0..3, 8);
    // The first runs no consumers, and the second sends no emails.
    roster.get_mut("api-0").unwrap().clear();
    roster.get_mut("api-1").unwrap().retain(|consumer| consumer.name != "letters");

    for (consumer, server) in preferred(&roster, 8) {
        assert_ne!(server, "api-0");
        assert!(consumer != "letters" || server == "api-2");
    }
}

#[test]
fn server_that_announces_no_shards_is_not_preferred_and_comes_last() {
    let mut servers = roster(0..3, 4);
    servers.extend(roster(3..4, 0));
    assert!(preferred(&servers, 4).iter().all(|(_, server)| server != "api-3"));
    assert_eq!(assign(&servers, "api-3", 4)["letters"][&ShardId(0)].rank, 3);

    // If all have withdrawn, each takes any lease that is free.
    assert!(assign(&roster(0..3, 0), "api-0", 4).is_empty());
}

#[test]
fn lease_is_awaited_only_if_the_preferred_server_says_so() {
    let mut roster = roster(0..3, 1);
    let first = assign(&roster, "", 1)["letters"][&ShardId(0)].preferred.clone();
    let others: Vec<String> = roster.keys().filter(|name| **name != first).cloned().collect();
    let is_awaited =
        |roster: &Roster, by: &str| assign(roster, by, 1)["letters"][&ShardId(0)].is_awaited;

    // The preferred server can't reach the shard, and one with another roster takes itself for preferred.
    roster.get_mut(&others[1]).unwrap()[0].awaited_shards.push(0);
    assert!(!is_awaited(&roster, &others[0]));

    roster.get_mut(&first).unwrap()[0].awaited_shards.push(0);
    assert!(is_awaited(&roster, &others[0]));
    assert!(!is_awaited(&roster, &first));
}

#[test]
fn announced_shards_beyond_those_of_the_cluster_are_ignored() {
    assert_eq!(preferred(&roster(0..2, u32::MAX), 3).len(), 3 * CONSUMERS.len());
}

#[tokio::test(start_paused = true)]
async fn server_has_no_preference_without_a_recent_roster() {
    let fleet = Fleet::default();
    let has_preference = || fleet.assignment("letters", ShardId(0)).is_some();
    assert_eq!((fleet.size(), has_preference()), (1, false));

    let roster = Arc::new(roster(0..3, 1));
    fleet.set_roster(Arc::clone(&roster), "api-0", 1);
    assert_eq!((fleet.size(), has_preference()), (3, true));

    tokio::time::advance(Duration::from_secs(11)).await;
    assert_eq!((fleet.size(), has_preference()), (3, false));
    fleet.set_roster(roster, "api-0", 1);
    assert!(has_preference());
}
