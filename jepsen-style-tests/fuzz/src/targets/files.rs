//! Decoders of data that users bring: seating plans, ticket codes, tokens, archives, histories.

use std::sync::OnceLock;

use api_app::tokens::{Role, Tokens};
use api_documents::tickets::{self, Payload, Signer};
use ed25519_dalek::SigningKey;
use rowlock_client::plan::companion::Companion;
use rowlock_client::plan::{Plan, PlanErrors, csv, pretix};
use rowlock_cluster_feeds::archive::valid_prefix;
use rowlock_jepsen_base::history;
use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_checker as checker;
use rowlock_jepsen_workload::stage;
use rowlock_proto::seat_map::{Area, SeatMap};
use rowlock_proto::{EventId, TicketId};

use super::{Checked, must};
use crate::corpus;

/// Most operations of one history: the search of a damaged one may take long.
const OPERATIONS_MAX: usize = 40;
/// Changes of one archive file.
const CHANGES: usize = 8;

/// An accepted plan must make a map that can be uploaded.
fn taken(plan: Result<Plan, PlanErrors>) -> Checked {
    let map = match plan {
        Ok(plan) => plan.map,
        Err(errors) => {
            must(errors.total() > 0, "a plan is refused without a reason")?;
            return Ok(false);
        }
    };
    let bytes =
        map.encode().map_err(|error| format!("a plan produced an invalid seat map: {error}"))?;
    must(
        SeatMap::decode(&bytes).as_ref() == Ok(&map),
        "a map changed after encoding and decoding",
    )?;
    Ok(true)
}

/// Plan and companion of a small hall with a lawn.
fn exported() -> (String, String) {
    let mut map = stage::plain_map(stage::SEATS);
    map.sections[0].rows[0].seats.truncate(6);
    map.focus_mm = Some((1_000, -2_000));
    map.height_mm = 6_000;
    map.areas.push(Area {
        name: "Lawn".to_owned(),
        category: 0,
        capacity: 50,
        x_mm: 0,
        y_mm: 2_000,
        width_mm: 4_000,
        height_mm: 4_000,
    });
    let exported = pretix::export("Hall", &map).expect("the suite's own map can be exported");
    (exported.plan, exported.companion)
}

pub(super) fn plans() -> Vec<Vec<u8>> {
    vec![exported().0.into_bytes()]
}

pub(super) fn plan(input: &[u8]) -> Checked {
    let Ok(text) = std::str::from_utf8(input) else { return Ok(false) };
    taken(pretix::parse_plan(text))
}

pub(super) fn companions() -> Vec<Vec<u8>> {
    let example = include_str!("../../../../docs/plan-companion.example.json");
    vec![exported().1.into_bytes(), example.as_bytes().to_vec()]
}

/// Reads the companion with the plan that the first companion belongs to.
pub(super) fn companion(input: &[u8]) -> Checked {
    static PLAN: OnceLock<String> = OnceLock::new();
    let Ok(text) = std::str::from_utf8(input) else { return Ok(false) };
    let Ok(companion) = Companion::parse(text) else { return Ok(false) };
    taken(pretix::parse_with(PLAN.get_or_init(|| exported().0), Some(&companion)))
}

pub(super) fn lists() -> Vec<Vec<u8>> {
    let list = include_str!("../../../../client/import/src/csv/testdata/stadium-cut.csv");
    let first: Vec<&str> = list.lines().take(12).collect();
    let small =
        "section,row,seat,last_seat,x_mm,y_mm,category\nA,1,1,9,0,0,Near\nB,2,4,,500,0,Far\n";
    vec![
        first.join("\n").into_bytes(),
        small.as_bytes().to_vec(),
        b"zone,row,seat\nA,1,1\nA,1,2\n".to_vec(),
    ]
}

pub(super) fn list(input: &[u8]) -> Checked {
    taken(csv::parse_plan(input, &csv::ColumnMapping::default()))
}

fn key() -> SigningKey {
    SigningKey::from_bytes(&[3; 32])
}

pub(super) fn tickets() -> Vec<Vec<u8>> {
    let signer = Signer::new(key());
    let stub =
        |version| Payload { ticket: TicketId(7), event: EventId(9), seat: 11, version, test: true };
    (0..3).map(|version| signer.code(&stub(version)).into_bytes()).collect()
}

/// A ticket has one code: with a second text for the same ticket, it could be shown twice.
pub(super) fn ticket(input: &[u8]) -> Checked {
    static SIGNER: OnceLock<Signer> = OnceLock::new();
    let signer = SIGNER.get_or_init(|| Signer::new(key()));
    let Ok(code) = std::str::from_utf8(input) else { return Ok(false) };
    let Some(stub) = tickets::read(code, &signer.public_key()) else { return Ok(false) };
    must(signer.code(&stub) == code, "a ticket has two codes")?;
    Ok(true)
}

pub(super) fn tokens() -> Vec<Vec<u8>> {
    let tokens = Tokens::new(&key());
    let roles = [Role::Customer, Role::Admin];
    roles.map(|role| tokens.access_token("alice", role).into_bytes()).into()
}

/// No change may turn a token into somebody else's.
pub(super) fn token(input: &[u8]) -> Checked {
    static TOKENS: OnceLock<Tokens> = OnceLock::new();
    let tokens = TOKENS.get_or_init(|| Tokens::new(&key()));
    let Ok(text) = std::str::from_utf8(input) else { return Ok(false) };
    let Ok(claims) = tokens.verify(text) else { return Ok(false) };
    must(claims.subject == "alice", "a modified token was accepted for another user")?;
    Ok(true)
}

/// Archive files that begin with revision 1, with every kind of change.
pub(super) fn archives() -> Vec<Vec<u8>> {
    let mut changes = super::wire::changes();
    changes.retain(|change| super::wire::change(change) == Ok(true));
    let numbered = |(revision, change): (u64, &Vec<u8>)| {
        corpus::delimited(&[corpus::number(1, revision), change.clone()].concat())
    };
    changes.chunks(CHANGES).map(|file| (1..).zip(file).flat_map(numbered).collect()).collect()
}

/// Checks that the readable part of a file is a whole file.
pub(super) fn archive(input: &[u8]) -> Checked {
    let (length, next) = valid_prefix(1, input.to_vec());
    let again = valid_prefix(1, input[..length].to_vec());
    must(again == (length, next), "the intact part of an archive is not fully readable")?;
    Ok(length == input.len() && next > 1)
}

/// A history with a hold, its sale, a refusal, and the last read.
pub(super) fn histories() -> Vec<Vec<u8>> {
    vec![include_bytes!("history.jsonl").to_vec()]
}

pub(super) fn history(input: &[u8]) -> Checked {
    let Ok(entries) = history::parse(input) else { return Ok(false) };
    let Ok(mut operations) = history::operations(&entries) else { return Ok(false) };
    operations.truncate(OPERATIONS_MAX);
    checker::check(&operations, &FaultLog { recorded: true, ..FaultLog::default() });
    Ok(true)
}
