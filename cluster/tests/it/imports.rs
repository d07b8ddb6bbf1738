//! Dry runs of `rowctl` imports, with halls and seasons from the kinds of file that users have.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use rowlock_client::CLUSTER;
use rowlock_client::engine::{Customer, Engine, Key, NewEvent, NewVenue};
use rowlock_client::key::request_key;
use rowlock_client::operations::{Lease, Runner, draft};
use rowlock_client::plan::csv;
use rowlock_client::types::{EventId, EventSpec, EventState};
use rowlock_cluster_import::load::import_subject;
use rowlock_facts::attributes;
use rowlock_facts::attributes::keys::event::RENAMED_FROM;
use rowlock_facts::import_operation::{self, Goal, Options};
use serde_json::{Value, json};

use crate::support::playground::Playground;
use crate::support::rowctl;

/// Returns the answer of a dry run.
fn dry_run(what: &str, file: &Path, more: &[&str]) -> Value {
    let path = file.to_str().unwrap();
    rowctl(&[&[what, "import", path, "--dry-run", "--output", "json"], more].concat()).json()
}

#[test]
fn a_seat_list_is_shown_as_it_was_understood() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("hall.txt");
    let list = "Saalplan\n\nBlock;Reihe;Platz\nS\u{fc}d;1;1\nS\u{fc}d;1;2\nS\u{fc}d;2;1\nS\u{fc}d;2;2\nS\u{fc}d;3;1\n";
    let latin: Vec<u8> = list.chars().map(|letter| u8::try_from(letter).unwrap()).collect();
    std::fs::write(&file, latin).unwrap();

    let args = ["venue", "import", file.to_str().unwrap(), "--dry-run", "--name", "Saal"];
    rowctl(&args).exits(1).notes("line 4").notes("\"Süd\" in windows-1252");

    let reported = dry_run("venue", &file, &["--name", "Saal", "--encoding", "windows-1252"]);
    assert_eq!(reported["columns"], json!({"section": "Block", "row": "Reihe", "seat": "Platz"}));
    let best = ["Süd, row 2, seats 1 to 2", "Süd, row 1, seats 1 to 2", "Süd, row 3, seat 1"];
    assert_eq!((&reported["seats"], &reported["best_rows"]), (&json!(5), &json!(best)));
    assert_eq!(reported["longest_row"], "Süd, row 1: 1 2");

    let both = ["--columns", "category=Block", "--category-by", "single"];
    rowctl(&[&args[..], &both].concat()).exits(1).notes("can't be combined");
}

#[test]
fn time_zones_of_the_machine_change_nothing() {
    // This database has one zone, which it takes for UTC.
    let dir = tempfile::tempdir().unwrap();
    let counts = [0_u32, 0, 0, 0, 1, 4].map(u32::to_be_bytes).concat();
    let utc = [b"TZif".as_slice(), &[0; 16], &counts, &[0; 6], b"UTC\0"].concat();
    std::fs::create_dir(dir.path().join("Asia")).unwrap();
    std::fs::write(dir.path().join("Asia/Tokyo"), utc).unwrap();
    let file = dir.path().join("season.csv");
    std::fs::write(&file, "date,time,name,price\n2099-02-20,19:30,Gala,20\n").unwrap();

    for (zone, start) in [("Asia/Tokyo", "19:30 JST"), ("US/Eastern", "19:30 EST")] {
        let mut import = Command::new(env!("CARGO_BIN_EXE_rowctl"));
        import.args([
            "event",
            "import",
            "--dry-run",
            "--map-by-venue",
            "*=300",
            "--time-zone",
            zone,
        ]);
        import.arg(&file).env("TZDIR", dir.path()).env("TZ", "Pacific/Auckland");
        let printed = rowlock_testing::run(&mut import).stdout;
        assert!(printed.contains(start), "{zone}: {printed}");
    }
}

#[test]
fn a_season_is_shown_as_it_was_understood() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("season.csv");
    let season = "\u{feff}date;time;home;away;price\n27.03.2027;19:30;Whales;Hawks;24,50\n";
    std::fs::write(&file, season).unwrap();
    let halls = ["--map-by-venue", "*=300", "--currency", "EUR"];
    let reported =
        dry_run("event", &file, &[&halls[..], &["--time-zone", "Europe/Berlin"]].concat());
    assert_eq!((&reported["events_created"], &reported["refused"]), (&json!(1), &json!([])));
    assert_eq!(reported["columns"][0], "date=date");
    let args =
        ["event", "import", file.to_str().unwrap(), "--dry-run", "--time-zone", "Europe/Berlin"];
    let printed = rowctl(&[&args[..], &halls].concat()).stdout;
    let line =
        printed.lines().find(|line| line.starts_with("Sat 2027-03-27 19:30 CET  Whales – Hawks"));
    assert!(line.is_some_and(|line| line.ends_with(" 24.50")), "{printed}");
    let unknown = dry_run("event", &file, &halls);
    let reason = unknown["refused"][0].as_str().unwrap();
    assert!(
        reason.starts_with("line 2: the time zone of") && reason.contains("--time-zone"),
        "{reason}"
    );
}

#[tokio::test]
async fn plan_is_changed_from_a_file_unless_it_removes_a_booked_seat() {
    let (ground, dir) = (Playground::start("--shards 1"), tempfile::tempdir().unwrap());
    let engine = Engine::from(ground.client().await);
    let hall = NewVenue::new("Odeon", "UTC").row("Stalls", "A/1", 1..=3);
    let hall = engine.create_venue(Key::of("hall"), hall).await.unwrap();
    let show = NewEvent::new("Hamlet", SystemTime::now() + Duration::from_hours(48), "EUR")
        .price("Stalls", 100);
    let show = engine.create_event(hall, Key::of("show"), show).await.unwrap();
    let order = show
        .hold(Customer::new("shop", "ann"), Key::of("1"))
        .seat("Stalls", "A/1", "1")
        .await
        .unwrap();
    let change = |seats: &str, flags: &str| {
        let file = dir.path().join("hall.csv");
        std::fs::write(
            &file,
            format!("section,row,seat,last-seat,category\nStalls,B,{seats},Stalls\n"),
        )
        .unwrap();
        ground.run(&format!(
            r"event change-plan {} {} --rename Stalls/A\/1 Stalls/B {flags}",
            show.id,
            file.display()
        ))
    };
    let refused = change("2,3", "").exits(1).stdout.clone();
    assert!(
        refused.contains(&format!("{}: Stalls/A/1/1 removed", order.id.reference())),
        "{refused}"
    );
    for (flags, seats) in [("--dry-run", 3), ("--yes", 4)] {
        let printed = change("1,4", flags).exits(0).stdout.clone();
        assert!(
            printed.contains("renamed to Stalls/B/1\nseats: 1 added, 0 removed, 3 renamed"),
            "{printed}"
        );
        assert_eq!(engine.event(show.id).await.unwrap().map.seat_count(), seats);

        // An offer of renewals warns of the labels that the event had before.
        let stored = attributes::read(&ground.client().await, show.id).await.unwrap();
        assert_eq!(stored.has(RENAMED_FROM), flags == "--yes");
    }
}

#[tokio::test]
async fn hall_changes_with_all_its_dates_or_with_none_and_a_repeat_changes_nothing() {
    let (ground, dir) = (Playground::start("--shards 1"), tempfile::tempdir().unwrap());
    let client = ground.client().await;
    let engine = Engine::from(client.clone());
    let hall = NewVenue::new("Odeon", "UTC").row("Stalls", "A", 1..=3);
    let hall = engine.create_venue(Key::of("hall"), hall).await.unwrap();
    let mut shows = Vec::new();
    for (name, hours) in [("Hamlet", 48), ("Macbeth", 72)] {
        let begins = SystemTime::now() + Duration::from_hours(hours);
        let show = NewEvent::new(name, begins, "EUR").price("Stalls", 100);
        shows.push(engine.create_event(hall, Key::of(name), show).await.unwrap());
    }
    let hold = shows[1].hold(Customer::new("shop", "ann"), Key::of("1"));
    hold.seat("Stalls", "A", "1").await.unwrap();

    let change = |seats: &str, flags: &str| {
        let file = dir.path().join("hall.csv");
        let list = format!("section,row,seat,last-seat,category\nStalls,B,{seats},Stalls\n");
        std::fs::write(&file, list).unwrap();
        ground.run(&format!(
            "venue change-plan {hall} {} --rename Stalls/A Stalls/B {flags}",
            file.display()
        ))
    };
    for (seats, flags, code, said, total) in [
        ("2,4", "--yes", 1, "(Macbeth): prevents the change", 3),
        ("1,4", "--dry-run", 0, "(Macbeth): would change", 3),
        ("1,4", "--yes", 0, "(Macbeth): changed", 4),
        ("1,4", "--yes", 0, "(Macbeth): has the plan already", 4),
    ] {
        let printed = change(seats, flags).exits(code).stdout.clone();
        assert!(printed.contains(said), "{printed}");
        assert_eq!(client.venue(hall).await.unwrap().value.venue.capacity, total);
        for show in &shows {
            assert_eq!(client.event(show.id).await.unwrap().value.counts.total, total);
        }
    }
}

#[tokio::test]
async fn change_of_a_hall_that_was_interrupted_is_finished_by_the_same_command() {
    let (ground, dir) = (Playground::start("--shards 1"), tempfile::tempdir().unwrap());
    let client = ground.client().await;
    let engine = Engine::from(client.clone());
    let hall = NewVenue::new("Odeon", "UTC").row("Stalls", "A", 1..=3);
    let hall = engine.create_venue(Key::of("hall"), hall).await.unwrap();
    let show = NewEvent::new("Hamlet", SystemTime::now() + Duration::from_hours(48), "EUR");
    let show = engine.create_event(hall, Key::of("show"), show.price("Stalls", 100)).await.unwrap();

    let list = "section,row,seat,last-seat,category\nStalls,A,1,4,Stalls\n";
    let edited = csv::parse(list.as_bytes(), &csv::ColumnMapping::default()).unwrap();
    let edited =
        client.put_seat_map(hall.slot(), &edited.encode().unwrap(), CLUSTER).await.unwrap();
    let before = client.venue(hall).await.unwrap().value.venue.map;

    let goal = format!(
        r#"{{"hall":{},"organisation":null,"before":{:?},"edited":{:?},"renames":{{"seats":[],"areas":[]}},"dates":[{}],"owners":null}}"#,
        hall.0, before.0, edited.0, show.id.0
    );
    let operation =
        draft((hall.slot(), hall.0), request_key(), CLUSTER, "change-hall-plan", goal.into());
    let id = Lease::begin(&client, operation, DEAD_RUNNER).await.unwrap().operation().id;

    let file = dir.path().join("hall.csv");
    std::fs::write(&file, list).unwrap();
    ground.run(&format!("venue change-plan {hall} {} --yes", file.display())).exits(0);

    assert!(!client.operation(id).await.unwrap().value.unwrap().is_open());
    assert_eq!(client.venue(hall).await.unwrap().value.venue.capacity, 4);
    assert_eq!(client.event(show.id).await.unwrap().value.counts.total, 4);
}

#[tokio::test]
async fn hall_refuses_renames_that_its_plan_does_not_show_unless_they_are_a_repeat() {
    let (ground, dir) = (Playground::start("--shards 1"), tempfile::tempdir().unwrap());
    let engine = Engine::from(ground.client().await);
    let hall = NewVenue::new("Odeon", "UTC").row("Stalls", "A", 1..=3);
    let hall = engine.create_venue(Key::of("hall"), hall).await.unwrap();

    let file = dir.path().join("hall.csv");
    let list = "section,row,seat,last-seat,category\nStalls,A,1,3,Stalls\nStalls,B,1,3,Stalls\n";
    std::fs::write(&file, list).unwrap();
    let change =
        |flags: &str| ground.run(&format!("venue change-plan {hall} {} {flags}", file.display()));
    for _ in 0..2 {
        change("--rename Stalls/A Stalls/B --yes").exits(0);
    }

    let swap = "--rename Stalls/A/1 Stalls/A/2 --rename Stalls/A/2 Stalls/A/1";
    for flag in ["--dry-run", "--yes"] {
        let refusal = change(&format!("{swap} {flag}")).exits(1).stderr.clone();
        assert!(refusal.contains("temporary label"), "{refusal}");
    }
}

/// A lease that never ends, so that the playground's API server leaves the operation alone.
const DEAD_RUNNER: Runner = Runner { holder: 1, now_ms: u64::MAX / 2 };

#[tokio::test]
async fn same_change_of_an_event_swaps_its_rows_once_and_finishes_an_interrupted_one() {
    let (ground, dir) = (Playground::start("--shards 1"), tempfile::tempdir().unwrap());
    let client = ground.client().await;
    let engine = Engine::from(client.clone());
    let hall = NewVenue::new("Odeon", "UTC").row("Stalls", "A", 1..=3).row("Stalls", "B", 1..=3);
    let hall = engine.create_venue(Key::of("hall"), hall).await.unwrap();
    let show = NewEvent::new("Hamlet", SystemTime::now() + Duration::from_hours(48), "EUR");
    let show = engine.create_event(hall, Key::of("show"), show.price("Stalls", 100)).await.unwrap();

    let file = dir.path().join("hall.csv");
    let list = "section,row,seat,last-seat,category\nStalls,A,1,3,Stalls\nStalls,B,1,3,Stalls\n";
    std::fs::write(&file, list).unwrap();
    let swap = "--rename Stalls/A Stalls/B --rename Stalls/B Stalls/A --yes";
    let command = format!("event change-plan {} {} {swap}", show.id, file.display());
    ground.run(&command).exits(0);

    // This is the state of a change that was interrupted before it had put a seat back on sale.
    let map = client.event(show.id).await.unwrap().value.spec.map;
    client.replace_map(show.id, map, map, &[5], CLUSTER, request_key()).await.unwrap();
    let goal = format!(
        r#"{{"event":{},"organisation":null,"from":{:?},"to":{:?},"removed":[],"restored":[5]}}"#,
        show.id.0, [0_u8; 32], map.0
    );
    let subject = (show.id.slot(), show.id.0);
    let operation = draft(subject, request_key(), CLUSTER, "change-event-plan", goal.into());
    let id = Lease::begin(&client, operation, DEAD_RUNNER).await.unwrap().operation().id;

    ground.run(&command).exits(0);

    let event = client.event(show.id).await.unwrap().value;
    assert_eq!(client.seat_map_of(&event).await.unwrap().seats().next().unwrap().2.label, "B");
    assert_eq!(event.counts.blocked, 0);
    assert!(!client.operation(id).await.unwrap().value.unwrap().is_open());
}

#[tokio::test]
async fn import_is_stored_and_the_next_one_finishes_it_if_it_was_interrupted() {
    let (ground, dir) = (Playground::start("--shards 1"), tempfile::tempdir().unwrap());
    let client = ground.client().await;
    let file = dir.path().join("season.csv");
    let command = format!(
        "event import {} --map-by-venue *=300 --time-zone UTC --publish --output json",
        file.display()
    );

    // A hall without a name is refused, which must not keep the operation open.
    std::fs::write(&file, "date,time,name,price\n2099-02-19,19:30,Ball,20\n").unwrap();
    assert_eq!(ground.run(&command).exits(1).json()["venues_created"], 0);

    std::fs::write(&file, "date,time,name,hall,price\n2099-02-20,19:30,Gala,Odeon,20\n").unwrap();
    let import = || ground.run(&command).exits(0).json();
    let first = import();
    let counts = ["venues_created", "events_created", "published"].map(|name| &first[name]);
    assert_eq!(counts, [&json!(1); 3]);

    // An import of two operations has stored both, and created nothing.
    let gala =
        client.events().await.unwrap().into_iter().find(|it| it.spec.name == "Gala").unwrap();
    let spec = EventSpec { description: "a".repeat(16_000), ..gala.spec };
    let ids = Vec::from_iter((1..=60).map(EventId));
    let events =
        ids.iter().map(|&id| import_operation::NewEvent::new(id, request_key(), spec.clone()));
    let (subject, keys) = (import_subject(), [request_key(), request_key()]);
    let options = Options { publishes: true, is_table: true };
    let goals =
        Goal::all_of(subject, options, (&[], events.enumerate().collect()), |at| keys[at], 0);
    assert_eq!(goals.len(), 2);
    for (goal, key) in goals.iter().zip(keys) {
        let stored = serde_json::to_vec(goal).unwrap();
        let mut operation =
            draft((subject.slot(), subject.0), key, CLUSTER, import_operation::KIND, stored);
        operation.is_exclusive = false;
        Lease::begin(&client, operation, DEAD_RUNNER).await.unwrap();
    }

    assert_eq!(import()["events_already_there"], 1);
    for id in ids {
        assert_eq!(client.event(id).await.unwrap().value.state, EventState::Published);
    }
}
