//! Finds the dates that a refund or an exchange of a purchase's remaining dates has missed.
//!
//! A restore can keep some dates of such a change, and lose the others together with its operation. So each date gets a
//! [`Mark`] just before its own part. Whatever keeps the part also keeps the mark, which names all dates of the decision.
//!
//! Releases up to 0.3.0 left no marks, and a booking whose attributes are full gets none. The key of a part still shows
//! that it belongs to a change of several dates, but not to which. Those are [`suspected`] by comparing the dates, and so
//! is a change whose marks a later one has replaced.

use rowlock_client::buyers::Order;
use rowlock_client::key::{is_part_key, part_key};
use rowlock_client::types::{BookingId, BookingState};
use rowlock_client::{Client, Error};
use rowlock_proto::RequestKey;
use rowlock_proto::shard::hash64;

use crate::attributes;
use crate::attributes::keys::booking::DATES_CHANGE;
pub use crate::attributes::values::{DatesChange as Mark, DatesChangeKind as Kind};

/// The repeat of an interrupted request may have refunded the other dates so much earlier.
const REPEAT_MS_MAX: u64 = 24 * 60 * 60 * 1_000;
/// A smaller share of an amount may have been rounded to nothing. It is in minor units.
const SHARE_MIN: u128 = 10;

/// A booking of a purchase.
#[derive(Clone, Debug)]
pub struct Date {
    pub order: Order,
    pub mark: Option<Mark>,
}

impl Date {
    pub async fn read(client: &Client, id: BookingId) -> Result<Self, Error> {
        let order = client.order(id).await?.value;
        let mark = attributes::read(client, id).await?.get_or_log(DATES_CHANGE);
        Ok(Self { order, mark })
    }
}

/// Returns the entry of a booking in [`Mark::dates`]. Each refund and exchange gives the booking another.
pub fn fingerprint(order: &Order) -> u32 {
    let counts = [order.extras.refunds.len(), order.ledger.exchange_keys.len()];
    let [refunds, exchanges] = counts.map(|count| (count as u64).to_be_bytes());

    let hash = hash64(&[order.id.to_bytes().as_slice(), &refunds, &exchanges].concat());
    u32::try_from(hash >> 32).unwrap_or(0)
}

/// Returns the amount that a change was to refund on a booking that has missed it, if the mark says so.
pub fn amount_owed(mark: &Mark, order: &Order) -> Option<u64> {
    let position = mark.dates.iter().position(|&date| date == fingerprint(order))?;
    mark.amounts.get(position).copied()
}

/// True if a booking has its part of the change that the request with `key` has made.
pub fn has_part(order: &Order, key: RequestKey) -> bool {
    let part = part_key(key, order.id);
    order.ledger.refund_keys.contains(&part) || order.ledger.exchange_keys.contains(&part)
}

/// A change that some dates have, and others lack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Divided {
    pub mark: Mark,
    /// One of the dates that have their part.
    pub reached: BookingId,
    pub missed: Vec<BookingId>,
}

/// Returns the divided changes that the marks prove. The purchase must have no open operation.
pub fn divided(dates: &[Date]) -> Vec<Divided> {
    let mut found: Vec<Divided> = Vec::new();
    for Date { order, mark } in dates {
        let Some(mark) = mark.as_ref().filter(|mark| has_part(order, RequestKey(mark.key))) else {
            continue;
        };

        let missed = dates.iter().filter(|date| has_missed(date, mark));
        let missed = Vec::from_iter(missed.map(|date| date.order.id));
        if !missed.is_empty() && found.iter().all(|known| known.mark.key != mark.key) {
            found.push(Divided { mark: mark.clone(), reached: order.id, missed });
        }
    }
    found
}

/// A date that has had any refund or exchange since the decision counts as settled, since staff have dealt with it.
fn has_missed(Date { order, mark: own }: &Date, mark: &Mark) -> bool {
    let was_skipped =
        own.as_ref().is_some_and(|own| own.is_skipped && own.decided_ms >= mark.decided_ms);
    let takes_part = order.state == BookingState::Confirmed
        && (mark.kind == Kind::Amount || !has_used_one_of(order, &mark.given));

    takes_part && !was_skipped && mark.dates.contains(&fingerprint(order))
}

fn has_used_ticket(order: &Order) -> bool {
    order.extras.tickets.iter().any(|ticket| ticket.redeemed.is_some())
}

/// True if the ticket of a given seat was used. All tickets count if no seat is given, or if the date lacks one of them,
/// since it may have that seat under another number or as a substitute.
fn has_used_one_of(order: &Order, given: &[u32]) -> bool {
    if given.is_empty() || given.iter().any(|seat| !order.seats.contains(seat)) {
        return has_used_ticket(order);
    }

    let extras = &order.extras;
    let counted = (0_u32..).filter(|number| !extras.gone.contains(number));
    let numbers = extras.numbers.iter().copied().chain(counted);
    let is_used =
        |number: u32| extras.tickets.iter().any(|it| it.place == number && it.redeemed.is_some());
    order.seats.iter().zip(numbers).any(|(seat, number)| given.contains(seat) && is_used(number))
}

/// A date that seems to lack a change without marks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Suspected {
    pub is_exchange: bool,
    pub reached: BookingId,
    pub missed: BookingId,
}

/// Compares the dates of a purchase by the parts that no mark explains. A change concerns only the dates that had not begun,
/// so only those for which `is_coming` is still true are suspected.
pub fn suspected(dates: &[Date], is_coming: impl Fn(&Order) -> bool) -> Vec<Suspected> {
    // A booking that a move has made may be younger than the change.
    let paid_together =
        Vec::from_iter(dates.iter().filter(|it| it.order.ledger.combined.is_some()));
    let marks = Vec::from_iter(dates.iter().filter_map(|date| date.mark.as_ref()));

    let mut found = Vec::new();
    for &own in &paid_together {
        let date = &own.order;
        if date.state != BookingState::Confirmed || has_used_ticket(date) || !is_coming(date) {
            continue;
        }

        // The marks decide whether the date has missed their changes, or was left out on purpose.
        let keys = marks.iter().map(|mark| RequestKey(mark.key));
        let lacked = Vec::from_iter(keys.filter(|&key| !has_part(date, key)));

        let mut ahead = paid_together.iter().filter(|other| may_be_behind(own, other));
        found.extend(ahead.find_map(|other| {
            let other = &other.order;
            let explained = Vec::from_iter(lacked.iter().map(|&key| part_key(key, other.id)));

            let is_exchange = lacks_exchange(date, other, &explained);
            let suspected = Suspected { is_exchange, reached: other.id, missed: date.id };
            (is_exchange || lacks_refund(date, other, &explained)).then_some(suspected)
        }));
    }
    found
}

/// False if the latest change of `other`, or a later one, has come to `date`. An earlier one may then have skipped it.
fn may_be_behind(date: &Date, other: &Date) -> bool {
    let marks = date.mark.as_ref().zip(other.mark.as_ref());
    marks.is_none_or(|(own, others)| own.decided_ms < others.decided_ms)
}

fn lacks_refund(date: &Order, other: &Order, explained: &[RequestKey]) -> bool {
    let ledger = &other.ledger;
    let refunds = (0_u32..).zip(ledger.refund_keys.iter().zip(&other.extras.refunds));
    let mut parts = refunds.filter(|(_, (key, _))| is_part_key(**key) && !explained.contains(*key));

    parts.any(|(number, (_, part))| {
        let mut own = date.extras.refunds.iter();
        if own.any(|refund| refund.decided_ms + REPEAT_MS_MAX >= part.decided_ms) {
            return false;
        }

        if ledger.amount_refunds.contains(&number) {
            let paid = u128::from(other.total + part.amount).max(1);
            return u128::from(part.amount) * u128::from(date.total) / paid >= SHARE_MIN;
        }

        let details = ledger.refund_details.iter().filter(|detail| detail.refund == number);
        let numbers = Vec::from_iter(details.flat_map(|detail| &detail.places));
        let freed = ledger.former_places.iter().filter(|place| numbers.contains(&&place.number));
        let freed = Vec::from_iter(freed);

        let took_all = other.state != BookingState::Confirmed
            && !freed.is_empty()
            && freed.len() == ledger.former_places.len();
        took_all || freed.iter().any(|place| place.is_seat && date.seats.contains(&place.index))
    })
}

fn lacks_exchange(date: &Order, other: &Order, explained: &[RequestKey]) -> bool {
    let ledger = &other.ledger;
    let keys = ledger.exchange_keys.iter();
    let parts = keys.filter(|key| is_part_key(**key) && !explained.contains(*key)).count();
    if date.ledger.exchange_keys.len() >= parts {
        return false;
    }

    // Only the dates of season tickets list the seats that they have given up.
    let is_given_up = |seat: &u32| {
        let mut former = ledger.former_places.iter();
        ledger.former_places.is_empty() || former.any(|it| it.is_seat && it.index == *seat)
    };
    date.seats.iter().any(|seat| !other.seats.contains(seat) && is_given_up(seat))
}
