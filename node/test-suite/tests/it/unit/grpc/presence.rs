//! Tests of `src/grpc/presence.rs`.

use std::time::Duration;

use rowlock_node::grpc::presence::{AGE_MAX, SERVERS_MAX, Service, WARM_UP};
use rowlock_proto::v1;
use tokio::time::Instant;

fn announcement(name: &str, known_roster: Option<v1::RosterVersion>) -> v1::ApiServer {
    let fleet = Some(v1::FleetRequest { consumers: Vec::new(), known_roster });
    v1::ApiServer { name: name.to_owned(), setup: "keys".to_owned(), fleet, ..Default::default() }
}

/// A server named `reader` that follows the roster.
struct Reader {
    service: Service,
    version: v1::RosterVersion,
    now: Instant,
}

impl Reader {
    /// Returns a reader of a node that is warmed up, and knows no other server.
    fn new() -> Self {
        let (service, start) = (Service::default(), Instant::now());
        service.answer(announcement("reader", None), start);
        Self { service, version: v1::RosterVersion::default(), now: start + WARM_UP }
    }

    fn add(&self, server: v1::ApiServer) -> v1::ApiServers {
        self.service.answer(server, self.now)
    }

    fn update(&mut self) -> v1::RosterUpdate {
        let answer = self.add(announcement("reader", Some(self.version)));
        let update = answer.fleet.unwrap().roster.unwrap();
        self.version = update.version.unwrap();
        update
    }
}

fn running(update: &v1::RosterUpdate) -> Vec<&str> {
    update.running.iter().map(|entry| entry.name.as_str()).collect()
}

#[test]
fn list_is_bounded_in_length_and_age() {
    let mut reader = Reader::new();
    for number in 0..SERVERS_MAX {
        reader.now += Duration::from_millis(1);
        reader.add(announcement(&number.to_string(), None));
    }

    let servers = reader.service.list(reader.now).servers;
    assert_eq!((servers.len(), &*servers[0].name, servers[0].age_ms), (SERVERS_MAX, "0", 1_999));
    assert_eq!(reader.update().running.len(), SERVERS_MAX);
    assert!(reader.service.list(reader.now + AGE_MAX).servers.is_empty());
}

#[test]
fn answer_to_an_announcement_lists_no_servers() {
    let reader = Reader::new();
    let answer = reader.add(announcement("new", None));
    let fleet = v1::FleetReply { setups: vec!["keys".to_owned()], has_roster: true, roster: None };
    assert_eq!(answer, v1::ApiServers { servers: Vec::new(), fleet: Some(fleet) });
}

#[test]
fn node_gives_no_roster_until_it_can_have_heard_all_servers() {
    let asking = announcement("a", Some(v1::RosterVersion::default()));
    let fleet = Service::default().answer(asking, Instant::now()).fleet.unwrap();
    assert_eq!((fleet.has_roster, fleet.roster), (false, None));
}

#[test]
fn reader_gets_only_the_entries_that_changed() {
    let mut reader = Reader::new();
    for name in ["a", "b", "c"] {
        reader.add(announcement(name, None));
    }
    let update = reader.update();
    assert_eq!((update.is_whole, running(&update)), (true, vec!["a", "b", "c", "reader"]));

    reader.add(announcement("a", None));
    let update = reader.update();
    assert!(!update.is_whole && update.running.is_empty() && update.gone.is_empty());

    let consumers = vec![v1::ApiServerConsumer::default()];
    let fleet = Some(v1::FleetRequest { consumers, known_roster: None });
    reader.add(v1::ApiServer { fleet, ..announcement("a", None) });
    reader.add(v1::ApiServer { stopped: true, ..announcement("b", None) });
    let update = reader.update();
    assert_eq!(running(&update), ["a"]);
    assert_eq!(update.gone, ["b"]);

    reader.now += Duration::from_secs(11);
    assert_eq!(reader.update().gone, ["a", "c"]);
}

#[test]
fn reader_with_a_foreign_or_very_old_version_gets_the_whole_roster() {
    let mut reader = Reader::new();
    reader.update();
    reader.version.id ^= 2;
    assert!(reader.update().is_whole);
    reader.version.changes += 1;
    assert!(reader.update().is_whole);

    for stopped in [false, true].repeat(1_100) {
        reader.add(v1::ApiServer { stopped, ..announcement("a", None) });
    }
    let update = reader.update();
    assert_eq!((update.is_whole, running(&update)), (true, vec!["reader"]));
}

#[test]
fn setup_is_listed_while_any_server_with_it_runs() {
    let reader = Reader::new();
    let setups_after = |name: &str, setup: &str, stopped| {
        let server = v1::ApiServer { setup: setup.to_owned(), stopped, ..announcement(name, None) };
        reader.add(server).fleet.unwrap().setups
    };
    assert_eq!(setups_after("a", "other", false), ["keys", "other"]);
    assert_eq!(setups_after("b", "other", false), ["keys", "other"]);
    assert_eq!(setups_after("a", "other", true), ["keys", "other"]);
    assert_eq!(setups_after("b", "keys", false), ["keys"]);
}

#[test]
fn fleet_of_500_is_listed_whole_while_it_is_replaced() {
    let mut reader = Reader::new();
    for number in 0..1_000 {
        reader.add(announcement(&number.to_string(), None));
    }
    assert_eq!(reader.update().running.len(), 1_001);
    assert_eq!(reader.service.list(reader.now).servers.len(), 1_001);
}
