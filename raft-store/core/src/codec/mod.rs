//! The bytes of commands, changes and state records: the only place that knows the format.
//!
//! A version byte stands before every value. The types here are separate from those in memory, so that renaming a
//! field needs no migration. A changed format is a new version in a new file; the old file stays for reading. Golden
//! files pin the bytes.

mod accounts;
mod buyers;
mod cart;
mod chain;
mod change;
mod cluster;
mod command;
mod consumers;
mod door;
mod extended;
mod home;
mod life;
mod money;
mod organisations;
mod queue;
pub mod record_key;
mod records;
mod requests;
mod risk;
mod row;
mod shifts;
mod terms;
mod text;
mod ticket_types;
mod user_lists;
mod waitlist;
mod webhooks;

use bincode::config::{Configuration, Limit, LittleEndian, Varint};
use bincode::{Decode, Encode};

pub use self::accounts::AccountRecord;
pub use self::buyers::BlockOfBuyers;
pub use self::chain::ChainRecord;
pub use self::change::{decode_changes, encode_changes};
pub use self::cluster::ClusterRow;
pub use self::command::{decode_batch, encode_batch};
pub use self::consumers::ConsumersRecord;
pub use self::door::BlockOfNotes;
pub use self::life::{LifeRecord, RetentionRecord};
pub use self::money::BlockOfMoney;
pub use self::organisations::{MembershipsRecord, OrganisationRecord, PaperNumberRecord};
pub use self::queue::{BlockOfEntries, BlockOfLeft, BlockOfPasses, QueueRecord};
pub use self::records::{
    BlockOfBookings, BlockOfExtras, BlockOfRefusals, BlockOfSeats, BlockedRecord, EventRecord,
    MapPartRecord, ShardRecord, UserRecord, VenueRecord,
};
pub use self::requests::RequestsRecord;
pub use self::risk::{BlockOfRisk, RiskLimitsRecord};
pub use self::row::{decode_row, encode_row};
pub use self::shifts::{ShiftRecord, TillRecord};
pub use self::terms::{BlockOfTerms, TermsRecord};
pub use self::user_lists::{UserListRecord, UserRowRecord};
pub use self::waitlist::{BlockOfWaiters, WaitlistRecord};

/// First byte of every value.
pub const FORMAT_VERSION: u8 = 1;

/// Largest size that one value may claim, so that a damaged length can't allocate without limit.
const VALUE_BYTES_MAX: usize = 64 << 20;

const CONFIG: Configuration<LittleEndian, Varint, Limit<VALUE_BYTES_MAX>> =
    bincode::config::standard().with_limit();

/// The bytes are not a value of the kind that was expected: they were damaged, or written by a version
/// that is not known here. A fault, never a refusal.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("format version {0} is not known")]
    Version(u8),
    #[error("decode a value")]
    Decode(#[source] bincode::error::DecodeError),
    #[error("bytes are left over")]
    TrailingBytes,
    #[error("a number in the value has no meaning")]
    Meaning,
    #[error("a record refers to one that is not there")]
    Orphan,
    #[error("a seat map does not hash to its name: {0}")]
    SeatMap(String),
}

fn encode_onto(out: &mut Vec<u8>, value: impl Encode) {
    bincode::encode_into_std_write(value, out, CONFIG)
        .expect("writing to memory does not fail, and no type here refuses to be encoded");
}

fn encode(value: impl Encode, capacity: usize) -> Vec<u8> {
    let mut out = Vec::with_capacity(capacity);
    out.push(FORMAT_VERSION);
    encode_onto(&mut out, value);
    out
}

fn body(bytes: &[u8]) -> Result<&[u8], Error> {
    match bytes.split_first() {
        Some((&FORMAT_VERSION, body)) => Ok(body),
        Some((&version, _)) => Err(Error::Version(version)),
        None => Err(Error::Version(0)),
    }
}

fn decode_front<T: Decode<()>>(bytes: &mut &[u8]) -> Result<T, Error> {
    let (value, used) = bincode::decode_from_slice(bytes, CONFIG).map_err(Error::Decode)?;
    *bytes = bytes.get(used..).ok_or(Error::Meaning)?;
    Ok(value)
}

fn decode<T: Decode<()>>(bytes: &[u8]) -> Result<T, Error> {
    let mut rest = body(bytes)?;
    let value = decode_front(&mut rest)?;
    if rest.is_empty() { Ok(value) } else { Err(Error::TrailingBytes) }
}
