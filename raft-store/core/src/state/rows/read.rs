//! Reads missing rows from disk, and adds them to the state.

use rowlock_proto::ids::{BookingId, EventId, OrganisationId, RequestKey, SeatMapHash, UserId};
use rowlock_types::attributes::Attributes;
use rowlock_types::money::season_records::SeasonFacts;
use rowlock_types::requests::RequestId;
use rowlock_types::rows::EmailHash;

use super::index::read_event_number;
use super::sellers::{read_last_numbers, read_numbers, read_shifts};
use super::source::{Family, RowSource, Scan};
use super::{Missing, Wanted};
use crate::codec::{
    AccountRecord, AttributesRecord, Error, MapPartRecord, MembershipsRecord, RequestKeyRecord,
    UserListRecord, UserRecord, UserRowRecord,
};
use crate::directory::accounts::Account;
use crate::directory::organisations::Memberships;
use crate::directory::organisations::receipt_numbers::{LastNumbers, Numbers};
use crate::directory::organisations::shifts::Shifts;
use crate::directory::user_lists::UserList;
use crate::directory::users::{StoredUser, email_index_key};
use crate::events::seat_maps::{Part, StoredMap, Upload};
use crate::record_key::{RecordKey, Tag};
use crate::state::{State, requests};

/// Rows that were read and decoded, for [`State::install`].
#[derive(Debug)]
pub struct Fetched {
    value: Value,
    /// See [`Missing`].
    ticket: u64,
}

/// A key and its value. `None`: it is absent.
#[derive(Debug)]
enum Value {
    User(UserId, Option<StoredUser>),
    Email(EmailHash, Option<UserId>),
    Account(UserId, Option<Account>),
    Memberships(UserId, Option<Memberships>),
    /// A whole list, or a part of it.
    UserList(UserId, UserList),
    ReceiptNumbers((OrganisationId, BookingId), Numbers),
    LastNumbers(OrganisationId, LastNumbers),
    Shifts(OrganisationId, Shifts),
    RequestKey(u128, Option<RequestKey>),
    Journal(RequestId, Option<requests::Entry>),
    Attributes((u8, u128), Option<Attributes>),
    Season(u128, Option<SeasonFacts>),
    SeatMap(SeatMapHash, Option<StoredMap>),
    MapPart((SeatMapHash, u32), Option<Part>),
    EventNumber(EventId, Option<u32>),
}

impl Missing {
    /// Reads and decodes the rows. Commands and flushes may go on meanwhile.
    pub fn read<S: RowSource>(self, rows: &mut S) -> Result<Fetched, S::Error> {
        let value = match self.wanted {
            Wanted::User(user) => {
                Value::User(user, read_record(rows, RecordKey::User(user), UserRecord::decode)?)
            }
            Wanted::Email(email) => {
                let owner = rows.get(Family::Index, &email_index_key(email))?;
                let owner = owner.map(|bytes| UserId::from_slice(&bytes).ok_or(Error::Meaning));
                Value::Email(email, owner.transpose()?)
            }
            Wanted::Account(user) => {
                let key = RecordKey::Account(user);
                Value::Account(user, read_record(rows, key, AccountRecord::decode)?)
            }
            Wanted::Memberships(user) => {
                let key = RecordKey::Memberships(user);
                Value::Memberships(user, read_record(rows, key, MembershipsRecord::decode)?)
            }
            Wanted::UserList(user) => Value::UserList(user, read_list(rows, user)?),
            Wanted::Listing(user, booking) => {
                Value::UserList(user, read_listing(rows, user, booking)?)
            }
            Wanted::ReceiptNumbers(seller, booking) => {
                Value::ReceiptNumbers((seller, booking), read_numbers(rows, seller, booking)?)
            }
            Wanted::LastNumbers(seller) => {
                Value::LastNumbers(seller, read_last_numbers(rows, seller)?)
            }
            Wanted::Shifts(seller) => Value::Shifts(seller, read_shifts(rows, seller)?),
            Wanted::Journal(id) => {
                Value::Journal(id, read_record(rows, RecordKey::Journal(id), crate::codec::decode)?)
            }
            Wanted::RequestKey(subject) => {
                let key = RecordKey::RequestKey(subject);
                Value::RequestKey(subject, read_record(rows, key, RequestKeyRecord::decode)?)
            }
            Wanted::Attributes(kind, id) => {
                let key = RecordKey::Attributes(kind, id);
                Value::Attributes((kind, id), read_record(rows, key, AttributesRecord::decode)?)
            }
            Wanted::Season(id) => {
                Value::Season(id, read_record(rows, RecordKey::Season(id), crate::codec::decode)?)
            }
            Wanted::SeatMap(map) => Value::SeatMap(map, read_map(rows, map)?),
            Wanted::MapPart(map, part) => {
                let record =
                    read_record(rows, RecordKey::MapPart(map, part), MapPartRecord::decode)?;
                Value::MapPart((map, part), record.map(Part::from))
            }
            Wanted::EventNumber(id) => Value::EventNumber(id, read_event_number(rows, id)?),
        };
        Ok(Fetched { value, ticket: self.ticket })
    }
}

impl State {
    /// Adds rows that were read for this state. What is in memory by now stays as it is. Returns false, and adds
    /// nothing, if the rows may be out of date: ask again what is missing.
    pub fn install(&mut self, Fetched { value, ticket }: Fetched) -> bool {
        if ticket != self.row_eviction.changed_evicted {
            return false;
        }
        let directory = &mut self.directory;
        match value {
            Value::User(user, doc) => directory.users.load(user, doc),
            Value::Email(email, owner) => directory.by_email.load(email, owner),
            Value::Account(user, account) => directory.accounts.load(user, account),
            Value::Memberships(user, notes) => directory.memberships.load(user, notes),
            Value::UserList(user, read) if directory.user_lists.knows(&user) => {
                directory.user_lists.load_more(&user, |list| list.merge(read));
            }
            Value::UserList(user, read) => directory.user_lists.load(user, Some(read)),
            Value::ReceiptNumbers(key, read) => directory.receipt_numbers.load(key, Some(read)),
            Value::LastNumbers(seller, read) => directory.last_numbers.load(seller, Some(read)),
            Value::Shifts(seller, read) => directory.shifts.load(seller, Some(read)),
            Value::RequestKey(subject, key) => self.request_keys.load(subject, key),
            Value::Journal(id, entry) => self.journal.entries.load(id, entry),
            Value::Attributes(holder, attributes) => self.attributes.load(holder, attributes),
            Value::Season(id, facts) => self.seasons.load(id, facts),
            Value::SeatMap(hash, map) => self.venues.maps.load(hash, map),
            Value::MapPart(part, content) => self.venues.parts.load(part, content),
            Value::EventNumber(id, no) => self.event_numbers.load(id, no),
        }
        true
    }
}

pub(super) fn read_record<S: RowSource, T>(
    rows: &mut S,
    key: RecordKey,
    decode: fn(&[u8]) -> Result<T, Error>,
) -> Result<Option<T>, S::Error> {
    let bytes = rows.get(Family::Records, &key.to_bytes())?;
    Ok(bytes.as_deref().map(decode).transpose()?)
}

/// Reads all parts of a seat map, and seals it if none is missing.
pub(in crate::state) fn read_map<S: RowSource>(
    rows: &mut S,
    hash: SeatMapHash,
) -> Result<Option<StoredMap>, S::Error> {
    let mut scan = Scan::new(Family::Records, &[&[Tag::MapPart as u8][..], &hash.0[..]].concat());
    let mut found: Option<Upload> = None;
    while let Some((key, bytes)) = scan.next(rows)? {
        let Some(RecordKey::MapPart(_, part)) = RecordKey::from_bytes(&key) else {
            return Err(Error::Meaning.into());
        };
        let upload = found.get_or_insert_default();
        if upload.add(part, MapPartRecord::decode(&bytes)?.into()) {
            return Ok(Some(StoredMap::Sealed(upload.seal(hash).map_err(Error::SeatMap)?)));
        }
    }
    Ok(found.map(StoredMap::Upload))
}

fn read_list<S: RowSource>(rows: &mut S, user: UserId) -> Result<UserList, S::Error> {
    let mut scan = Scan::new(Family::Records, &RecordKey::UserList(user, None).to_bytes());
    let mut list = UserList::default();
    while let Some((key, bytes)) = scan.next(rows)? {
        add_list_record(&mut list, &key, &bytes)?;
    }
    Ok(list)
}

/// Reads one row of a list, and the record that is apart from its rows.
fn read_listing<S: RowSource>(
    rows: &mut S,
    user: UserId,
    booking: BookingId,
) -> Result<UserList, S::Error> {
    let mut list = UserList::part(booking);
    for row in [None, Some(booking)] {
        if let Some(bytes) =
            rows.get(Family::Records, &RecordKey::UserList(user, row).to_bytes())?
        {
            load_list_record(&mut list, row, &bytes)?;
        }
    }
    Ok(list)
}

pub(super) fn add_list_record(list: &mut UserList, key: &[u8], bytes: &[u8]) -> Result<(), Error> {
    let Some(RecordKey::UserList(_, row)) = RecordKey::from_bytes(key) else {
        return Err(Error::Meaning);
    };
    load_list_record(list, row, bytes)
}

pub(in crate::state) fn load_list_record(
    list: &mut UserList,
    row: Option<BookingId>,
    bytes: &[u8],
) -> Result<(), Error> {
    if let Some(booking) = row {
        list.put(booking, UserRowRecord::decode(bytes)?);
    } else {
        let record = UserListRecord::decode(bytes)?;
        (list.dropped, list.forgotten) = (record.dropped, record.forgotten);
    }
    Ok(())
}
