//! Queries of the records of seasons, and of a season's bookings on one date.

use std::collections::BTreeSet;

use rowlock_proto::BookingState;
use rowlock_proto::ids::EventId;
use rowlock_types::BookingView;
use rowlock_types::attributes::Holder;
use rowlock_types::money::season_records::{SeasonHoldFilter, SeasonRecords, Subscription};
use rowlock_types::money::seasons::SeasonDate;

use crate::events::buyers::AddressKey;
use crate::events::event::Event;
use crate::request::PAGE_MAX;
use crate::seats::booking::Booking;
use crate::state::seasons::concession_bytes;
use crate::state::{State, event_no_of};

/// Limit of bookings that one page examines.
const SCAN_MAX: usize = 10_000;
/// Size of the subscriptions at which a page ends, so that a page of the largest ones still fits into an answer.
const PAGE_BYTES_MAX: usize = 1 << 20;

/// A page of a season's bookings. It may be empty although more follow.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SeasonHolds {
    pub bookings: Vec<(BookingView, Option<Subscription>)>,
    /// The number after which the next page begins.
    pub next: Option<u32>,
}

/// The persons of a filter. Each booking then costs a few look-ups, however many they are.
struct Persons<'a> {
    texts: BTreeSet<&'a str>,
    /// A booking has only the hash of its account's address.
    addresses: BTreeSet<AddressKey>,
}

impl<'a> Persons<'a> {
    fn new(persons: &'a [String]) -> Self {
        let texts = persons.iter().map(String::as_str).collect();
        let addresses = persons.iter().filter(|it| it.contains('@'));
        Self { texts, addresses: addresses.filter_map(|it| AddressKey::of(it)).collect() }
    }

    fn include(&self, text: &str) -> bool {
        !text.is_empty() && self.texts.contains(text)
    }

    /// Returns false only if the shard can tell that the booking belongs to none of the persons.
    fn may_hold(&self, event: &Event, booking: &Booking, date: &SeasonDate) -> bool {
        let seq = booking.seq();
        let buyer = event.buyers.get(seq);

        // An older renewal has its reference in an attribute, which may be in another shard.
        let may_have_reference = match event.subscriptions.get(seq) {
            Some(subscription) => self.include(&subscription.reference),
            None => date.renewal && date.lead.is_none() && buyer.is_some(),
        };
        if may_have_reference {
            return true;
        }

        if let Some(email) = buyer.map(|it| it.email.trim()).filter(|it| !it.is_empty()) {
            return self.include(&email.to_lowercase());
        }
        if buyer.is_some_and(|it| self.include(&it.name)) {
            return true;
        }

        // Without an address, the holder is the booking's user, unless that is a clerk or the guest of a renewal.
        if booking.terms.desk || date.renewal {
            return false;
        }
        let account = event.buyers.note(seq).filter(|note| note.of_account);
        account.is_none_or(|note| self.addresses.contains(&note.key))
    }
}

/// Estimates the size of those parts of a subscription that can be large.
fn variable_bytes(subscription: &Subscription) -> usize {
    let own_prices = subscription.own_prices.as_ref();
    let types = subscription.places.iter().flat_map(|places| &places.types);

    subscription.reference.len()
        + size_of_val(subscription.substitutes.as_slice())
        + own_prices.map_or(0, |own| concession_bytes(&own.concessions))
        + types.map(String::len).sum::<usize>()
}

impl State {
    /// Returns the records of a holder of attributes; an unknown holder has none. A booking's event must not be cold.
    pub fn season_records(&self, holder: Holder) -> SeasonRecords {
        let mut records = SeasonRecords::default();
        match holder {
            Holder::Name(name) => {
                records.season = self.seasons.get(&u128::from_be_bytes(name)).cloned();
            }
            Holder::Event(id) => {
                let seasons = self.events.get(&id).map(|event| event.seasons.clone());
                records.date_seasons = seasons.unwrap_or_default();
            }
            Holder::Booking(id) => {
                let event = self.whole_event_at(event_no_of(id.locator()));
                let found = event
                    .and_then(|event| event.subscriptions.get(event.find_booking(id).ok()?.seq()));
                records.subscription = found.cloned();
            }
            Holder::Venue(_) | Holder::Organisation(_) => {}
        }
        records
    }

    /// Returns a page of the bookings that match the filter, after number `after_seq`.
    pub fn season_holds(
        &self,
        id: EventId,
        filter: &SeasonHoldFilter,
        after_seq: u32,
        limit: usize,
    ) -> Option<SeasonHolds> {
        let (event, clock) = (self.whole_event(id)?, self.outbox.clock);
        let persons = (!filter.persons.is_empty()).then(|| Persons::new(&filter.persons));
        let is_selected = |booking: &Booking| {
            let state = if booking.is_due(clock) { BookingState::Expired } else { booking.state() };
            booking.season().is_some_and(|date| {
                filter.selects(date, state)
                    && persons.as_ref().is_none_or(|it| it.may_hold(event, booking, date))
            })
        };

        let (mut page, mut bytes) = (SeasonHolds::default(), 0);
        let first = event.numbering().index_after(after_seq);
        for (index, booking) in (first..=u32::MAX).zip(event.bookings().iter_from(first as usize)) {
            let is_full =
                page.bookings.len() >= limit.clamp(1, PAGE_MAX) || bytes >= PAGE_BYTES_MAX;
            if is_full || (index - first) as usize >= SCAN_MAX {
                page.next = Some(event.numbering().seq_at(index) - 1);
                break;
            }

            if !booking.is_collected() && is_selected(booking) {
                let subscription = event.subscriptions.get(booking.seq());
                bytes += subscription.map_or(0, variable_bytes);
                page.bookings.push((event.view(clock, booking), subscription.cloned()));
            }
        }
        Some(page)
    }
}
