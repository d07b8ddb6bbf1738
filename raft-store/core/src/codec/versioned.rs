//! State records whose layout differs from their type. A released version never changes; later fields are appended
//! under a new one.
//!
//! In the records of a block, `position` is a booking's index among the block's 64 bookings.

use std::collections::BTreeMap;
use std::sync::Arc;

use bincode::{Decode, Encode};
use rowlock_proto::ids::EventId;
use rowlock_types::money::Paper;
use rowlock_types::organisations::Legal;
use rowlock_types::{BookingTerms, EventSpec, EventState, Raw, Venue};

use super::appended::{Reader, Writer, decode_owned, encode_owned};
use super::v1::{Numbered, V1};
use crate::codec::{Error, decode, encode};
use crate::directory::accounts::Account;
use crate::directory::organisations::Organisation;
use crate::directory::organisations::shifts::Shift;
use crate::directory::user_lists::Row;
use crate::directory::users::StoredUser;
use crate::events::door_log::{Note, Noted};
use crate::events::event::Event;
use crate::events::lifecycle::{Ending, Lifecycle};
use crate::events::terms::Terms;
use crate::seats::blocked::Blocked;
use crate::seats::booking::{Booking, Extras};
use crate::seats::ledger::{Adjustments, Links, Money};

/// Returns the items that are `Some`, each with its position.
fn with_positions<T>(items: impl Iterator<Item = Option<T>>) -> Vec<(u16, T)> {
    (0..).zip(items).filter_map(|(position, item)| Some((position, item?))).collect()
}

fn unwrap_v1<K, T>(items: Vec<(K, V1<T>)>) -> Vec<(K, T)> {
    items.into_iter().map(|(key, V1(item))| (key, item)).collect()
}

/// Returns the item that an appended field belongs to.
fn find<K: PartialEq, T>(items: &mut [(K, T)], key: K) -> Result<&mut T, Error> {
    items.iter_mut().find(|(it, _)| *it == key).map(|(_, item)| item).ok_or(Error::Orphan)
}

#[derive(Debug)]
pub struct VenueRecord;

impl VenueRecord {
    pub fn encode(venue: &Venue) -> Vec<u8> {
        encode_owned(V1(venue), venue.organisation, &venue.time_zone)
    }

    pub fn decode(bytes: &[u8]) -> Result<Venue, Error> {
        let (V1(venue), organisation, time_zone) = decode_owned(bytes)?;
        Ok(Venue { organisation, time_zone, ..venue })
    }
}

/// An event without its seats and bookings.
#[derive(Debug)]
pub struct EventRecord {
    pub event: EventId,
    pub spec: EventSpec,
    pub state: EventState,
    pub created_ms: u64,
    pub revision: u64,
    pub refusals_from: u64,
}

impl EventRecord {
    pub fn encode(event: &Event) -> Vec<u8> {
        let Event { id, spec, state, created_ms, revision, refusals_from, .. } = event;
        let value = (id, V1(spec), state, created_ms, revision, refusals_from);
        encode_owned(value, spec.organisation, &spec.time_zone)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let (value, organisation, time_zone) = decode_owned(bytes)?;
        let (event, V1(spec), state, created_ms, revision, refusals_from) = value;
        let spec = EventSpec { organisation, time_zone, ..spec };
        Ok(Self { event, spec, state, created_ms, revision, refusals_from })
    }
}

/// An event's lifecycle, without derived data. Version 2 appends its times, and version 3 the end of the desk's sale and
/// the cause of an end.
#[derive(Debug)]
pub struct LifecycleRecord;

impl LifecycleRecord {
    /// Encodes the record, or returns `None` if there is nothing to store.
    pub fn encode(lifecycle: &Lifecycle) -> Option<Vec<u8>> {
        let value =
            (lifecycle.pause_reason.as_str(), lifecycle.sale_ends_ms, lifecycle.refunds_seen);
        let times =
            Some((lifecycle.doors_before_ms, lifecycle.lasts_ms)).filter(|times| *times != (0, 0));
        let ends = Some((lifecycle.desk_ends_ms, &lifecycle.ending))
            .filter(|ends| *ends != (0, &Ending::Unrecorded));
        (value != ("", 0, 0) || times.is_some() || ends.is_some())
            .then(|| Writer::new(value, 64).list(times.as_slice()).list(ends.as_slice()).finish())
    }

    pub fn decode(bytes: &[u8]) -> Result<Lifecycle, Error> {
        let ((pause_reason, sale_ends_ms, refunds_seen), mut lists) = Reader::new(bytes, 3)?;
        let (doors_before_ms, lasts_ms) = match *lists.list()? {
            [] => (0, 0),
            [times] => times,
            _ => return Err(Error::Meaning),
        };
        let mut ends = lists.last_list::<(u64, Ending)>()?;
        let (desk_ends_ms, ending) = ends.pop().unwrap_or_default();
        if !ends.is_empty() {
            return Err(Error::Meaning);
        }
        let times =
            Lifecycle { doors_before_ms, lasts_ms, desk_ends_ms, ending, ..Lifecycle::default() };
        Ok(Lifecycle { pause_reason, sale_ends_ms, refunds_seen, ..times })
    }
}

/// Bookings with consecutive numbers.
#[derive(Debug)]
pub struct BlockOfBookings;

impl BlockOfBookings {
    pub fn encode(bookings: &[&Booking]) -> Vec<u8> {
        encode(bookings.iter().copied().map(V1).collect::<Vec<_>>(), bookings.len() * 112 + 8)
    }

    pub fn decode(bytes: &[u8]) -> Result<Vec<Booking>, Error> {
        decode(bytes).map(|V1(bookings)| bookings)
    }
}

/// Seats that are not for sale, by reason. Version 2 appends the places in areas. Version 3 appends the seats that have
/// the reason of removed seats without being removed, so an older record means what it always did.
#[derive(Debug)]
pub struct BlockedRecord;

impl BlockedRecord {
    pub fn encode(blocked: &Blocked) -> Vec<u8> {
        let mut by_reason: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
        for (&seat, reason) in &blocked.seats {
            by_reason.entry(reason).or_default().push(seat);
        }
        let places: Vec<_> = blocked.places.iter().collect();
        let in_plan = Vec::from_iter(&blocked.with_removed_reason() - &blocked.removed);
        Writer::new(by_reason, blocked.seats.len() * 4 + 64).list(&places).list(&in_plan).finish()
    }

    pub fn decode(bytes: &[u8]) -> Result<Blocked, Error> {
        let (by_reason, mut lists) = Reader::new::<Vec<(Arc<str>, Vec<u32>)>>(bytes, 3)?;
        let places = lists.list()?.into_iter().collect();
        let in_plan: Vec<u32> = lists.last_list()?;

        let seats = by_reason.into_iter().flat_map(|(reason, seats)| {
            seats.into_iter().map(move |seat| (seat, Arc::clone(&reason)))
        });
        let mut blocked = Blocked { seats: seats.collect(), places, ..Blocked::default() };

        blocked.removed = blocked.with_removed_reason();
        for seat in in_plan {
            if !blocked.removed.remove(&seat) {
                return Err(Error::Meaning);
            }
        }
        Ok(blocked)
    }
}

/// An item of the list that version 4 appends to extras. It is generic so that encoding can use borrowed data.
// The order of the variants is the stored format.
#[derive(Encode, Decode)]
enum ExtrasV4<Types, Taxes> {
    /// Position, and the ticket types of the booking's places.
    Types(u16, Types),
    /// Position, number of a refund, and the taxes in it.
    RefundTaxes(u16, u16, Taxes),
}

/// The `Extras` of the bookings in one block, omitting bookings without any. Version 2 appends requests, and version 3
/// their fingerprints.
#[derive(Debug)]
pub struct BlockOfExtras;

impl BlockOfExtras {
    pub fn encode<'a>(extras: impl Iterator<Item = Option<&'a Extras>>) -> Vec<u8> {
        let all = with_positions(extras.map(|extras| extras.map(V1)));
        let (mut requests, mut prints, mut more) = (Vec::new(), Vec::new(), Vec::new());
        for &(position, V1(extras)) in &all {
            requests.extend(extras.requests.iter().map(|request| (position, request)));
            prints.extend(extras.prints.iter().map(|print| (position, print)));
            if !extras.types.is_empty() {
                more.push(ExtrasV4::Types(position, &extras.types));
            }
            let taxed = (0..).zip(&extras.refunds).filter(|(_, it)| !it.taxes.is_empty());
            more.extend(taxed.map(|(no, it)| ExtrasV4::RefundTaxes(position, no, &it.taxes)));
        }
        Writer::new(all, 256).list(&requests).list(&prints).list(&more).finish()
    }

    pub fn decode(bytes: &[u8]) -> Result<Vec<(u16, Extras)>, Error> {
        let (all, mut lists) = Reader::new(bytes, 4)?;
        let (requests, prints, more) = (lists.list()?, lists.list()?, lists.last_list()?);
        let mut all: Vec<(u16, Extras)> = unwrap_v1(all);
        for (position, request) in requests {
            find(&mut all, position)?.requests.push(request);
        }
        for (position, print) in prints {
            find(&mut all, position)?.prints.push(print);
        }
        for item in more {
            match item {
                ExtrasV4::Types(position, types) => find(&mut all, position)?.types = types,
                ExtrasV4::RefundTaxes(position, no, taxes) => {
                    let refunds = &mut find(&mut all, position)?.refunds;
                    refunds.get_mut(usize::from(no)).ok_or(Error::Orphan)?.taxes = taxes;
                }
            }
        }
        Ok(all)
    }
}

/// The `Money` of the bookings in one block, omitting bookings without any. Version 2 appends return fees, version 3
/// receipts, version 4 adjustments, version 5 links, version 6 shifts of chargebacks, version 7 reports of refunds, and
/// version 8 the sales that are no moves.
#[derive(Debug)]
pub struct BlockOfMoney;

impl BlockOfMoney {
    pub fn encode<'a>(money: impl Iterator<Item = Option<&'a Money>>) -> Vec<u8> {
        let all = with_positions(money.map(|money| money.map(V1)));
        let (mut fees, mut receipts) = (Vec::new(), Vec::new());
        for &(position, V1(money)) in &all {
            if money.return_fees > 0 {
                fees.push((position, money.return_fees));
            }
            receipts.extend(money.documents.iter().map(|receipt| (position, receipt)));
        }
        let adjusted = all.iter().map(|&(position, V1(money))| (position, &money.adjustments));
        let adjusted: Vec<_> = adjusted.filter(|(_, it)| **it != Adjustments::default()).collect();
        let linked = all.iter().map(|&(position, V1(money))| (position, &money.links));
        let linked: Vec<_> = linked.filter(|(_, it)| **it != Links::default()).collect();
        let shifted = all.iter().map(|&(position, V1(money))| (position, &money.chargeback_shifts));
        let shifted: Vec<_> = shifted.filter(|(_, shifts)| !shifts.is_empty()).collect();
        let reported = all.iter().map(|&(position, V1(money))| (position, &money.refund_reports));
        let reported: Vec<_> = reported.filter(|(_, reports)| !reports.is_empty()).collect();

        let no_moves = all.iter().filter(|(_, V1(money))| money.is_no_move);
        let no_moves: Vec<u16> = no_moves.map(|&(position, _)| position).collect();

        let writer = Writer::new(all, 256).list(&fees).list(&receipts).list(&adjusted);
        writer.list(&linked).list(&shifted).list(&reported).list(&no_moves).finish()
    }

    pub fn decode(bytes: &[u8]) -> Result<Vec<(u16, Money)>, Error> {
        let (all, mut lists) = Reader::new(bytes, 8)?;
        let (fees, receipts) = (lists.list()?, lists.list::<(u16, Paper)>()?);
        let mut all: Vec<(u16, Money)> = unwrap_v1(all);
        for (position, adjustments) in lists.list()? {
            find(&mut all, position)?.adjustments = adjustments;
        }
        for (position, links) in lists.list()? {
            find(&mut all, position)?.links = links;
        }
        for (position, shifts) in lists.list()? {
            find(&mut all, position)?.chargeback_shifts = shifts;
        }
        for (position, reports) in lists.list()? {
            find(&mut all, position)?.refund_reports = reports;
        }
        for position in lists.last_list()? {
            find(&mut all, position)?.is_no_move = true;
        }
        for (position, fees) in fees {
            find(&mut all, position)?.return_fees = fees;
        }
        for (position, receipt) in receipts {
            find(&mut all, position)?.documents.push(receipt);
        }
        Ok(all)
    }
}

/// Door notes of one block of bookings, by booking and place. Version 2 appends the scans that were undone,
/// version 3 the visits, and version 4 the replaced codes with which visitors are inside.
#[derive(Debug)]
pub struct BlockOfNotes;

impl BlockOfNotes {
    pub fn encode<'a>(notes: impl Iterator<Item = (&'a (u32, u32), &'a Note)>) -> Vec<u8> {
        let (mut all, mut undone, mut visits) = (Vec::new(), Vec::new(), Vec::new());
        let mut entries = Vec::new();
        for (ticket, note) in notes {
            entries.extend(note.entry_version.map(|version| (ticket, version)));
            all.push((ticket, V1(note)));
            undone.extend(note.undone.iter().map(|scan| (ticket, scan)));
            visits.extend(note.visit.iter().map(|visit| (ticket, visit)));
        }
        Writer::new(all, 256).list(&undone).list(&visits).list(&entries).finish()
    }

    pub fn decode(bytes: &[u8]) -> Result<Vec<Noted>, Error> {
        let (all, mut lists) = Reader::new(bytes, 4)?;
        let mut all: Vec<Noted> = unwrap_v1(all);
        for (ticket, scan) in lists.list()? {
            find(&mut all, ticket)?.undone.push(scan);
        }
        for (ticket, visit) in lists.list()? {
            find(&mut all, ticket)?.visit = Some(visit);
        }
        for (ticket, version) in lists.last_list()? {
            find(&mut all, ticket)?.entry_version = Some(version);
        }
        Ok(all)
    }
}

/// An item of the list that version 3 appends to terms. It is generic so that encoding can use borrowed data.
// The order of the variants is the stored format.
#[derive(Encode, Decode)]
enum TermsV3<Type, Numbers, Taxes, Capacity> {
    Type(Type),
    /// Numbers of the ticket types that are on sale.
    OnSale(Numbers),
    /// A set of taxes, preceded by the first fee version that it applies to.
    Taxes(Taxes),
    Capacity(Capacity),
}

/// Terms of one event, without derived data. Version 2 appends refund policies, and version 4 price rules.
#[derive(Debug)]
pub struct TermsRecord;

impl TermsRecord {
    pub fn encode(terms: &Terms) -> Vec<u8> {
        // Allocated seats are stored in runs: first seat, count, channel.
        let mut runs: Vec<(u32, u32, u8)> = Vec::new();
        for (&seat, &channel) in &terms.allocated {
            match runs.last_mut() {
                Some((first, count, of)) if *of == channel && *first + *count == seat => {
                    *count += 1
                }
                _ => runs.push((seat, 1, channel)),
            }
        }
        let value =
            (terms.limits, &terms.fees, &terms.promotions, &terms.channels, &terms.codes, runs);
        let mut more: Vec<_> = terms.types.iter().map(TermsV3::Type).collect();
        if !terms.types_on_sale.is_empty() {
            more.push(TermsV3::OnSale(&terms.types_on_sale));
        }
        more.extend(terms.taxes.iter().map(TermsV3::Taxes));
        more.extend(terms.capacities.iter().map(TermsV3::Capacity));
        let rules = Vec::from_iter(&terms.rules);
        Writer::new(value, 256).list(&terms.policies).list(&more).list(&rules).finish()
    }

    pub fn decode(bytes: &[u8]) -> Result<Terms, Error> {
        let ((limits, fees, promotions, channels, codes, runs), mut lists) = Reader::new(bytes, 4)?;
        let (policies, more) = (lists.list()?, lists.list()?);
        let rules = lists.last_list()?.into_iter().collect();
        let seats = |(first, count, channel): (u32, u32, u8)| {
            (first..first.saturating_add(count)).map(move |seat| (seat, channel))
        };
        let allocated = Vec::into_iter(runs).flat_map(seats).collect();
        let mut terms = Terms {
            limits,
            fees,
            promotions,
            channels,
            codes,
            allocated,
            policies,
            rules,
            ..Terms::default()
        };
        for item in more {
            match item {
                TermsV3::Type(ticket_type) => terms.types.push(ticket_type),
                TermsV3::OnSale(numbers) => terms.types_on_sale = numbers,
                TermsV3::Taxes(taxes) => terms.taxes.push(taxes),
                TermsV3::Capacity(capacity) => terms.capacities.push(capacity),
            }
        }
        Ok(terms)
    }
}

/// The terms of the bookings in one block, omitting bookings with default terms. Version 2 appends the positions of the
/// bookings that were held at the desk, and version 3 of those whose fees were waived.
#[derive(Debug)]
pub struct BlockOfTerms;

impl BlockOfTerms {
    pub fn encode(terms: impl Iterator<Item = BookingTerms>) -> Vec<u8> {
        let (mut all, mut at_desk, mut waived) = (Vec::new(), Vec::new(), Vec::new());
        for (position, terms) in (0_u8..).zip(terms) {
            let BookingTerms { fees, channel, code, promotion, desk, no_fees } = terms;
            if terms != BookingTerms::default() {
                all.push((position, fees, channel, code, promotion));
            }
            at_desk.extend(desk.then_some(position));
            waived.extend(no_fees.then_some(position));
        }
        Writer::new(all, 512).list(&at_desk).list(&waived).finish()
    }

    pub fn decode(bytes: &[u8]) -> Result<Vec<(u8, BookingTerms)>, Error> {
        let (all, mut lists) = Reader::new::<Vec<_>>(bytes, 3)?;
        let at_desk: Vec<u8> = lists.list()?;
        let waived: Vec<u8> = lists.last_list()?;
        let terms = |(position, fees, channel, code, promotion)| {
            let (desk, no_fees) = (at_desk.contains(&position), waived.contains(&position));
            (position, BookingTerms { fees, channel, code, promotion, desk, no_fees })
        };
        let all: Vec<(u8, BookingTerms)> = all.into_iter().map(terms).collect();
        let known = all.iter().filter(|(_, terms)| terms.desk).map(|(position, _)| position);
        let without = all.iter().filter(|(_, terms)| terms.no_fees).map(|(position, _)| position);
        if known.eq(&at_desk) && without.eq(&waived) { Ok(all) } else { Err(Error::Meaning) }
    }
}

/// An item of the list that version 2 appends to an account.
// The order of the variants is the stored format.
#[derive(Encode, Decode)]
enum AccountV2 {
    /// The user wants SMS messages.
    Sms,
    /// A session that ended. Sessions are in the order in which they ended.
    Ended([u8; 16]),
}

/// A user's account, apart from their profile.
#[derive(Debug)]
pub struct AccountRecord;

impl AccountRecord {
    pub fn encode(account: &Account) -> Vec<u8> {
        let mut more = Vec::from_iter(account.texts.then_some(AccountV2::Sms));
        more.extend(account.ended.iter().map(|session| AccountV2::Ended(session.to_be_bytes())));
        Writer::new(V1(account), 256).list(&more).finish()
    }

    pub fn decode(bytes: &[u8]) -> Result<Account, Error> {
        let (V1(mut account), lists) = Reader::new::<V1<Account>>(bytes, 2)?;
        for item in lists.last_list()? {
            match item {
                AccountV2::Sms => account.texts = true,
                AccountV2::Ended(session) => account.ended.push(u128::from_be_bytes(session)),
            }
        }
        Ok(account)
    }
}

/// A user. Version 2 appends the kind of a guest or a friend.
#[derive(Debug)]
pub struct UserRecord;

impl UserRecord {
    pub fn encode(user: &StoredUser) -> Vec<u8> {
        Writer::new(&user.doc, 256).list(user.kind.as_slice()).finish()
    }

    pub fn decode(bytes: &[u8]) -> Result<StoredUser, Error> {
        let (doc, lists) = Reader::new(bytes, 2)?;
        Ok(StoredUser { doc, kind: lists.last_list()?.into_iter().next() })
    }
}

/// An organisation. Version 2 appends webhooks, version 3 legal details, version 4 the language, and version 5 grants.
#[derive(Debug)]
pub struct OrganisationRecord;

impl OrganisationRecord {
    pub fn encode(organisation: &Organisation) -> Vec<u8> {
        let Organisation {
            name,
            created_ms,
            members,
            invitations,
            api_keys,
            webhooks,
            legal,
            language,
            grants,
        } = organisation;
        let value = (name, created_ms, members, Numbered(invitations), Numbered(api_keys));
        let webhooks: Vec<_> = webhooks.iter().map(|(number, it)| (Raw(number), V1(it))).collect();
        let legal = Some(legal).filter(|legal| **legal != Legal::default());
        let language = Some(language).filter(|language| !language.is_empty());
        let lists = Writer::new(value, 256).list(&webhooks);
        lists.list(legal.as_slice()).list(language.as_slice()).list(grants).finish()
    }

    pub fn decode(bytes: &[u8]) -> Result<Organisation, Error> {
        let (value, mut lists) = Reader::new(bytes, 5)?;
        let (name, created_ms, members, Numbered(invitations), Numbered(api_keys)) = value;
        let webhooks = lists.list()?.into_iter().map(|(Raw(number), V1(it))| (number, it));
        Ok(Organisation {
            name,
            created_ms,
            members,
            invitations,
            api_keys,
            webhooks: webhooks.collect(),
            legal: lists.list()?.into_iter().next().unwrap_or_default(),
            language: lists.list()?.into_iter().next().unwrap_or_default(),
            grants: lists.last_list()?,
        })
    }
}

#[derive(Debug)]
pub struct ShiftRecord;

impl ShiftRecord {
    pub fn encode(shift: &Shift) -> Vec<u8> {
        encode(V1(shift), 128)
    }

    pub fn decode(bytes: &[u8]) -> Result<Shift, Error> {
        decode(bytes).map(|V1(shift)| shift)
    }
}

/// One row of a user's list.
#[derive(Debug)]
pub struct UserRowRecord;

impl UserRowRecord {
    pub fn encode(row: &Row) -> Vec<u8> {
        encode(V1(row), 64)
    }

    pub fn decode(bytes: &[u8]) -> Result<Row, Error> {
        decode(bytes).map(|V1(row)| row)
    }
}

#[cfg(test)]
mod tests {
    use rowlock_proto::ids::RequestKey;
    use rowlock_types::doors::Visit;

    use super::*;
    use crate::events::door_log::Undone;
    use crate::seats::booking::{Request, RequestFingerprint};

    /// Golden bytes for a hold that request 0xa1 extended, in the second place of its block.
    const EXTENDED: &str = concat!(
        "02",
        "01",
        "010000fb102700",
        "0000",
        "01",
        "0100",
        "000000000000000000000000000000a1",
    );

    /// Golden bytes for a hold of which request 0xa2 gave place 3 back.
    const GIVEN_BACK: &str = concat!(
        "03",
        "01",
        "00000103000000",
        "0000",
        "01",
        "00",
        "000000000000000000000000000000a2",
        "07",
    );

    #[test]
    fn request_fingerprints_are_appended_after_requests() {
        let prints = vec![RequestFingerprint { key: RequestKey(0xa2), fingerprint: 7 }];
        let extras = Extras { gone: vec![3], prints, ..Extras::default() };
        let bytes = BlockOfExtras::encode([Some(&extras)].into_iter());
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, GIVEN_BACK);
        assert_eq!(BlockOfExtras::decode(&bytes).unwrap(), [(0, extras)]);
    }

    #[test]
    fn requests_are_appended_after_extras() {
        let requests = vec![Request::extension(RequestKey(0xa1))];
        let extras = Extras { extended_from_ms: 10_000, requests, ..Extras::default() };
        let bytes = BlockOfExtras::encode([None, Some(&extras)].into_iter());
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, EXTENDED);
        assert_eq!(BlockOfExtras::decode(&bytes).unwrap(), [(1, extras)]);
    }

    /// Golden bytes for a ticket that came in at door "n" at time 5, and left at time 9.
    const VISITED: &str = concat!("03", "01", "0102000000", "00", "01", "0102", "016e0509");

    #[test]
    fn entry_codes_are_appended_after_visits() {
        let noted = ((1, 2), Note { entry_version: Some(7), ..Note::default() });
        let bytes = BlockOfNotes::encode(std::iter::once((&noted.0, &noted.1)));
        assert_eq!(bytes, [4, 1, 1, 2, 0, 0, 0, 0, 0, 1, 1, 2, 7]);
        assert_eq!(BlockOfNotes::decode(&bytes).unwrap(), [noted]);
    }

    #[test]
    fn visits_are_appended_after_undone_scans() {
        let visit = Some(Visit { door: "n".to_owned(), entered_ms: 5, left_ms: 9 });
        let noted = ((1, 2), Note { visit, ..Note::default() });
        let bytes = BlockOfNotes::encode(std::iter::once((&noted.0, &noted.1)));
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, VISITED);
        assert_eq!(BlockOfNotes::decode(&bytes).unwrap(), [noted]);
    }

    /// Golden bytes for a ticket that was admitted by scan 0xa1, which request 0xb2 undid.
    const UNDONE: &str = concat!(
        "02",
        "01",
        "0102000000",
        "01",
        "0102",
        "000000000000000000000000000000a1",
        "000000000000000000000000000000b2",
    );

    #[test]
    fn undone_scans_are_appended_after_notes() {
        let undone = vec![Undone { scan: RequestKey(0xa1), by: RequestKey(0xb2) }];
        let noted = ((1, 2), Note { undone, ..Note::default() });
        let bytes = BlockOfNotes::encode(std::iter::once((&noted.0, &noted.1)));
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, UNDONE);
        assert_eq!(BlockOfNotes::decode(&bytes).unwrap(), [noted]);
    }
}
