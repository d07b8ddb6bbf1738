//! Writes the shards of a backup with many paid bookings, for `scripts/bench/backup`. The commands go straight to the
//! state machine, without a log or a network.
//!
//! Usage: `sample_backup DIR BOOKINGS SHARDS`. Prints each shard's position as a line of JSON.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;

use rowlock_proto::ids::{EventId, RequestKey, SeatMapHash, UserId, VenueId};
use rowlock_proto::seat_map::{Category, Row, Seat, SeatMap, Section, Shape};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ReplicaId, ShardId, backup};
use rowlock_raft_store::manual_driver;
use rowlock_raft_store::store::{self, Identity, Store, Tuning};
use rowlock_raft_store::types::{LeaderId, LogId};
use rowlock_types::{Batch, Buyer, Command, CommandKind, EventSpec, SYSTEM};
use sha2::{Digest as _, Sha256};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Each booking has two seats, so these sell the hall out.
const BOOKINGS_PER_EVENT: u32 = 1_000;
const PRICE: u64 = 8_000;
const STAMP_MS: u64 = 1_700_000_000_000;

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

fn hall() -> SeatMap {
    let row = |row: i32| {
        let seat = |number: i32| Seat {
            label: number.to_string(),
            x_mm: number * 550,
            y_mm: row * 900,
            category: 0,
            flags: 0,
        };
        Row { label: row.to_string(), shape: Shape::Line, seats: (1..=50).map(seat).collect() }
    };
    SeatMap {
        width_mm: 50 * 550,
        height_mm: 40 * 900,
        focus_mm: None,
        categories: vec![Category { name: "All".to_owned(), colour: 0 }],
        sections: vec![Section { name: "Hall".to_owned(), rows: (1..=40).map(row).collect() }],
        areas: Vec::new(),
    }
}

/// Applies commands as one entry.
async fn apply(
    group: &mut store::Group,
    commands: impl IntoIterator<Item = (UserId, CommandKind)>,
) -> Outcome<()> {
    let command =
        |(principal, kind)| Command { principal, by: None, key: RequestKey(rand::random()), kind };
    let batch = Batch { stamp_ms: STAMP_MS, commands: commands.into_iter().map(command).collect() };
    let index = group.state.applied_index().map_or(0, |index| index + 1);
    let id = LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index };
    Ok(manual_driver::apply(&mut group.machine, vec![manual_driver::entry(id, &batch)]).await?)
}

async fn sell(
    group: &mut store::Group,
    event: EventId,
    map: SeatMapHash,
    count: u32,
) -> Outcome<()> {
    let spec = Box::new(EventSpec {
        name: "Concert".to_owned(),
        description: String::new(),
        category: "concert".to_owned(),
        venue: VenueId(rand::random()),
        venue_name: "Hall".to_owned(),
        city: "Town".to_owned(),
        country: "Land".to_owned(),
        position_e6: None,
        date_ms: STAMP_MS * 2,
        sale_start_ms: 0,
        currency: *b"EUR",
        prices: vec![PRICE],
        image_url: String::new(),
        hold_ttl_ms: 600_000,
        max_seats_per_user: 0,
        map,
        time_zone: String::new(),
        organisation: None,
    });
    let opening = [CommandKind::CreateEvent { event, spec }, CommandKind::PublishEvent { event }];
    apply(group, opening.map(|kind| (SYSTEM, kind))).await?;
    let hold = |pair| CommandKind::HoldSeats { event, seats: vec![pair * 2, pair * 2 + 1] };
    apply(group, (0..count).map(|pair| (UserId(rand::random()), hold(pair)))).await?;
    let held = group.state.read(|state| state.bookings_of(event, 0, count as usize))?;
    let payments = held.ok_or("the event was refused")?.0.into_iter().flat_map(|hold| {
        let (booking, name) = (hold.booking, format!("{:x}", rand::random::<u64>()));
        let (intent, email) = (format!("ext:{name}"), format!("{name}@example.com"));
        let buyer = Some(Buyer { name, email, ..Buyer::default() }.into());
        let steps = [
            CommandKind::SetBuyer { booking, buyer },
            CommandKind::BeginPayment { booking, amount: 2 * PRICE },
            CommandKind::AttachIntent { booking, attempt: 1, intent: intent.clone() },
            CommandKind::ConfirmPayment { booking, attempt: 1, intent },
        ];
        steps.map(|kind| (hold.user, kind))
    });
    apply(group, payments).await?;
    group.state.flush()?;
    Ok(())
}

async fn write_shard(
    dir: &Path,
    (shard, shards): (u32, u32),
    bookings: u32,
) -> Outcome<serde_json::Value> {
    let (scratch, replica) = (tempfile::tempdir_in(dir)?, ReplicaId(1));
    let replicas = BTreeMap::from([(ShardId(shard), replica)]);
    let identity = Identity { cluster: [0; 16], node: NodeId(1), replicas };
    let tuning = Tuning { flush_interval_ms: None, ..Tuning::default() };
    let store = Store::open(store::Config { dir: scratch.path().to_owned(), identity, tuning })?;
    let mut group = store.group(ShardId(shard), replica)?;
    let (data, version) = (hall().encode()?, ClusterVersion::NEWEST.number());
    let map = SeatMapHash(Sha256::digest(&data).into());
    apply(&mut group, [(SYSTEM, CommandKind::RaiseVersion { version })]).await?;
    apply(&mut group, [(SYSTEM, CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data })])
        .await?;
    let events = std::iter::repeat_with(|| EventId(rand::random()));
    let events = events.filter(|event| u32::from(event.slot().number()) % shards == shard);
    let firsts =
        (shard * BOOKINGS_PER_EVENT..bookings).step_by((shards * BOOKINGS_PER_EVENT) as usize);
    for (first, event) in firsts.zip(events) {
        sell(&mut group, event, map, BOOKINGS_PER_EVENT.min(bookings - first)).await?;
    }
    let (name, (point, mut reader)) = (format!("shard-{shard:04}.snapshot"), group.state.save()?);
    let mut file = BufWriter::new(File::create(dir.join(&name))?);
    while let Some(chunk) = reader.next_chunk()? {
        backup::write_chunk(&chunk, &mut file)?;
    }
    file.flush()?;
    store.close()?;
    Ok(serde_json::json!({
        "shard": shard, "term": point.term, "index": point.index, "revision": point.revision,
        "cluster_version": version, "file": name,
    }))
}

#[expect(clippy::print_stdout, reason = "its output")]
fn main() -> Outcome<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [dir, bookings, shards] = &args[..] else {
        return Err("usage: sample_backup DIR BOOKINGS SHARDS".into());
    };
    let (bookings, shards) = (bookings.parse()?, shards.parse()?);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    for shard in 0..shards {
        println!("{}", runtime.block_on(write_shard(dir.as_ref(), (shard, shards), bookings))?);
    }
    Ok(())
}
