//! Steps of a sale, derived from changes.
//!
//! The feed says what happened to which seats. Categories, prices, channel and campaign come from the event and the
//! booking, which are read in addition.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::join_all;
use rowlock_client::queue::QueueChange;
use rowlock_client::types::{
    AreaLine, Booking, BookingId, BookingState, Change, ChangeKind, EventId, MoneyChange,
    SeatMapHash, SeatsReturned,
};
use rowlock_client::{Client, Error, exchange, imports, seasons};

use super::Row;
use super::journal::Step;

/// Command that removes places from a cart and leaves the rest.
const RELEASE_PLACES: &str = "release-places";
const CONFIRM_DIRECT: &str = "confirm-direct";
/// Command that ends an admission which was no mistake.
const CHECK_OUT: &str = "check-out-ticket";

/// The price categories of a hall.
#[derive(Debug, Default)]
pub struct Hall {
    pub names: Vec<String>,
    pub seats: Vec<u8>,
    pub areas: Vec<u8>,
}

impl Hall {
    fn name(&self, category: Option<&u8>) -> &str {
        category.and_then(|&it| self.names.get(usize::from(it))).map_or("", String::as_str)
    }

    fn of_seat(&self, seat: u32) -> &str {
        self.name(usize::try_from(seat).ok().and_then(|it| self.seats.get(it)))
    }

    fn of_area(&self, area: u32) -> &str {
        self.name(usize::try_from(area).ok().and_then(|it| self.areas.get(it)))
    }
}

#[derive(Debug, Default)]
pub struct Event {
    pub name: String,
    pub category: String,
    pub currency: String,
    pub hall: Arc<Hall>,
}

/// Derives steps from changes.
#[derive(Debug)]
pub(super) struct Reader {
    client: Client,
    events: BTreeMap<EventId, Arc<Event>>,
    halls: BTreeMap<SeatMapHash, Arc<Hall>>,
    /// Amounts of refunds that are not paid yet: a chargeback may still reduce them.
    owed: BTreeMap<(BookingId, u32), u64>,
    /// The newest change that was read.
    newest: Option<Change>,
    subtract_exits: bool,
}

/// Places in areas, by area.
type Counts = [(u32, u32)];

/// Returns the booking that a change is about, if its steps need more than the change says.
fn booking_of(kind: &ChangeKind) -> Vec<BookingId> {
    match kind {
        ChangeKind::SeatsHeld { booking, .. }
        | ChangeKind::SeatsSold { booking, .. }
        | ChangeKind::SeatsReturned(SeatsReturned { booking, .. })
        | ChangeKind::RefundOwed { booking, .. }
        | ChangeKind::PlacesRefunded { booking, .. }
        | ChangeKind::TicketRedeemed { booking, .. }
        | ChangeKind::TicketUnredeemed { booking, .. }
        | ChangeKind::Money { booking, .. } => vec![*booking],
        ChangeKind::HoldsExpired(all) => all.iter().map(|it| it.booking).collect(),
        _ => Vec::new(),
    }
}

/// Returns the places in areas that were held or sold with the seats of `change`. If there are any, the change directly
/// `before` has them. `None`: that one was not read.
pub fn areas_with<'a>(before: Option<&'a Change>, change: &Change) -> Option<&'a Counts> {
    let before = before.filter(|before| before.revision + 1 == change.revision)?;
    match &before.kind {
        ChangeKind::PlacesChanged { booking, areas, .. }
            if booking_of(&change.kind) == [*booking] =>
        {
            Some(areas)
        }
        _ => Some(&[]),
    }
}

/// Gives places in areas the prices of those that their booking has `now`. Places that it no longer has cost as much as
/// others in their area.
fn priced(areas: &Counts, now: &[AreaLine]) -> Vec<AreaLine> {
    let mut lines = Vec::new();
    for &(area, count) in areas {
        let (mut left, mut price) = (count, 0);
        for line in now.iter().filter(|line| line.area == area) {
            let count = line.count.min(left);
            (left, price) = (left - count, line.price);
            lines.push(AreaLine { area, count, price });
        }
        lines.push(AreaLine { area, count: left, price });
    }
    lines
}

impl Reader {
    pub(super) fn new(client: &Client, subtract_exits: bool) -> Self {
        let (events, halls, owed) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        Self { client: client.clone(), events, halls, owed, newest: None, subtract_exits }
    }

    pub(super) async fn read(&mut self, changes: &[&Change]) -> anyhow::Result<Vec<Step>> {
        // All at once: they travel together.
        let wanted: BTreeSet<BookingId> =
            changes.iter().flat_map(|change| booking_of(&change.kind)).collect();
        let mut bookings = BTreeMap::new();
        for found in join_all(wanted.into_iter().map(|id| self.client.booking(id))).await {
            match found {
                Ok(found) => {
                    bookings.insert(found.value.id, found.value);
                }
                // Bookings that came to nothing are removed after a day.
                Err(Error::Refused(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let mut steps = Vec::new();
        let newest = self.newest.clone();
        let mut before = newest.as_ref();
        for &change in changes {
            if let ChangeKind::EventChanged { event, .. } = change.kind
                && change.command == rowlock_client::plan_changes::COMMAND
            {
                self.events.remove(&event);
            }
            let areas = areas_with(before, change);
            before = Some(change);
            let mut rows = self.rows(change, areas, &bookings).await?;
            rows.iter_mut().for_each(|row| row.time_ms = change.time_ms);
            if !rows.is_empty() {
                steps.push(Step { revision: change.revision, time_ms: change.time_ms, rows });
            }
        }
        self.newest = before.cloned();
        Ok(steps)
    }

    async fn rows(
        &mut self,
        change: &Change,
        areas: Option<&Counts>,
        bookings: &BTreeMap<BookingId, Booking>,
    ) -> anyhow::Result<Vec<Row>> {
        let command = change.command.as_str();
        // An amended renewal is neither given up nor held anew.
        let exchanged = command == exchange::COMMAND || command == seasons::AMEND_COMMAND;
        Ok(match &change.kind {
            ChangeKind::Queue { event, change } => {
                let (step, count) = match change {
                    QueueChange::Joined(_) => ("queued", 1),
                    QueueChange::Admitted { entries, .. } => ("admitted", signed(entries.len())),
                    _ => return Ok(Vec::new()),
                };
                let known = self.event(*event).await?;
                vec![Row { count, ..known.row(step, *event) }]
            }
            // An imported order went through no step of this shop.
            ChangeKind::SeatsHeld { .. } if command == imports::COMMAND => Vec::new(),
            ChangeKind::SeatsHeld { event, booking, seats, .. } if !exchanged => {
                let known = self.event(*event).await?;
                known.places("held", *event, *booking, (seats, areas), bookings.get(booking), 0)
            }
            ChangeKind::SeatsSold { event, booking, seats, amount, .. } if !exchanged => {
                let (known, found) = (self.event(*event).await?, bookings.get(booking));
                // At the desk something else may have been paid, or nothing.
                let receipts = found.and_then(|it| it.extras.money.as_ref()).map(|it| &it.receipts);
                let at_desk = receipts.and_then(|it| it.first()).map(|receipt| receipt.amount);
                let amount = at_desk.filter(|_| command == CONFIRM_DIRECT).unwrap_or(*amount);
                let step = if command == imports::COMMAND { "imported" } else { "paid" };
                known.places(step, *event, *booking, (seats, areas), found, amount)
            }
            ChangeKind::SeatsReturned(returned) if !exchanged && command != RELEASE_PLACES => {
                self.given_up(returned, bookings).await?
            }
            ChangeKind::HoldsExpired(all) => {
                let mut rows = Vec::new();
                for returned in all {
                    rows.extend(self.given_up(returned, bookings).await?);
                }
                rows
            }
            // The payment came after the places were gone, so all of it is refunded.
            ChangeKind::RefundOwed { booking, amount, .. } => {
                let row = self.booking("refunded", *booking, bookings).await?;
                vec![Row { received: money(*amount), returned: money(*amount), ..row }]
            }
            ChangeKind::PlacesRefunded { booking, refund, places, amount } => {
                // The desk's part of it came in an earlier change.
                let at_desk = self.owed.range((*booking, *refund)..=(*booking, u32::MAX));
                let at_desk: u64 = at_desk.map(|(_, amount)| amount).sum();
                let by_provider = amount.saturating_sub(at_desk);
                self.owed.entry((*booking, *refund)).or_insert(by_provider);
                let row = self.booking("refunded", *booking, bookings).await?;
                vec![Row {
                    count: 1,
                    places: signed(places.len()),
                    returned: money(*amount),
                    ..row
                }]
            }
            ChangeKind::RefundSettled { booking, refund, .. } => {
                self.owed.remove(&(*booking, *refund));
                Vec::new()
            }
            ChangeKind::TicketRedeemed { booking, .. } => {
                let row = self.booking("let in", *booking, bookings).await?;
                vec![Row { count: 1, places: 1, ..row }]
            }
            ChangeKind::TicketUnredeemed { booking, .. } if command == CHECK_OUT => {
                let row = self.booking("let out", *booking, bookings).await?;
                let mut rows = vec![Row { count: 1, places: 1, ..row.clone() }];
                if self.subtract_exits {
                    rows.push(Row { step: "let in".to_owned(), count: -1, places: -1, ..row });
                }
                rows
            }
            ChangeKind::TicketUnredeemed { booking, .. } => {
                let row = self.booking("let in", *booking, bookings).await?;
                vec![Row { count: -1, places: -1, ..row }]
            }
            ChangeKind::Money { booking, change } => {
                self.money(*booking, change, bookings).await?.into_iter().collect()
            }
            _ => Vec::new(),
        })
    }

    /// Returns the row for a change to the money of a sale.
    async fn money(
        &mut self,
        id: BookingId,
        change: &MoneyChange,
        bookings: &BTreeMap<BookingId, Booking>,
    ) -> anyhow::Result<Option<Row>> {
        let booking = bookings.get(&id);
        let (step, row) = match change {
            // Nothing was paid for a cart yet.
            MoneyChange::PlacesExchanged { .. }
                if booking.is_none_or(|it| it.confirmed_ms == 0) =>
            {
                return Ok(None);
            }
            MoneyChange::PlacesExchanged { gone, came, amount } => {
                let places = signed(came.len()) - signed(gone.len());
                ("exchanged", Row { count: 1, places, received: money(*amount), ..Row::default() })
            }
            MoneyChange::ChargedBack(order) => {
                let returned = money(order.amount);
                ("charged back", Row { count: 1, returned, ..Row::default() })
            }
            MoneyChange::ChargebackReversed { reference } => {
                let all = booking.and_then(|it| it.extras.money.as_ref()).map(|it| &it.chargebacks);
                let of = all.into_iter().flatten().find(|it| it.order.reference == *reference);
                let returned = -money(of.map_or(0, |it| it.order.amount));
                ("charged back", Row { count: -1, returned, ..Row::default() })
            }
            // The bank had already paid back a part of the refund.
            MoneyChange::RefundCut { refund, amount } => {
                let before = self.owed.insert((id, *refund), *amount).unwrap_or(*amount);
                let returned = money(*amount) - money(before);
                ("refunded", Row { returned, ..Row::default() })
            }
            MoneyChange::DeskRefundOwed { refund, amount } => {
                self.owed.insert((id, *refund), *amount);
                return Ok(None);
            }
            MoneyChange::SoldDirect(_) | MoneyChange::PaymentCommitted { .. } => return Ok(None),
        };
        let of = self.booking(step, id, bookings).await?;
        let Row { count, places, received, returned, .. } = row;
        Ok(Some(Row { count, places, received, returned, ..of }))
    }

    async fn given_up(
        &mut self,
        returned: &SeatsReturned,
        bookings: &BTreeMap<BookingId, Booking>,
    ) -> anyhow::Result<Vec<Row>> {
        let SeatsReturned { event, booking, seats, state } = returned;
        if !matches!(state, BookingState::Released | BookingState::Expired) {
            return Ok(Vec::new());
        }
        let known = self.event(*event).await?;
        // Such a booking still has the places that it had then.
        let places = (seats.as_slice(), None);
        Ok(known.places("given up", *event, *booking, places, bookings.get(booking), 0))
    }

    /// A row about a booking as a whole.
    async fn booking(
        &mut self,
        step: &str,
        id: BookingId,
        bookings: &BTreeMap<BookingId, Booking>,
    ) -> anyhow::Result<Row> {
        let Some(booking) = bookings.get(&id) else {
            let (step, booking_id) = (step.to_owned(), id.to_string());
            return Ok(Row { step, booking_id, ..Row::default() });
        };
        let known = self.event(booking.event).await?;
        Ok(known.booking_row(step, booking.event, id, Some(booking)))
    }

    async fn event(&mut self, id: EventId) -> anyhow::Result<Arc<Event>> {
        if let Some(event) = self.events.get(&id) {
            return Ok(Arc::clone(event));
        }
        let event = match self.client.event(id).await {
            Ok(found) => {
                let hall = match self.halls.get(&found.value.spec.map) {
                    Some(hall) => Arc::clone(hall),
                    None => {
                        let map = self.client.seat_map_of(&found.value).await?;
                        let hall = Arc::new(Hall {
                            seats: map.seats().map(|(.., seat)| seat.category).collect(),
                            areas: map.areas.iter().map(|area| area.category).collect(),
                            names: map.categories.into_iter().map(|it| it.name).collect(),
                        });
                        self.halls.insert(found.value.spec.map, Arc::clone(&hall));
                        hall
                    }
                };
                let spec = found.value.spec;
                let (name, category, currency) = (spec.name, spec.category, spec.currency);
                Event { name, category, currency, hall }
            }
            Err(Error::Refused(_)) => Event::default(),
            Err(error) => return Err(error.into()),
        };
        let event = Arc::new(event);
        self.events.insert(id, Arc::clone(&event));
        Ok(event)
    }
}

impl Event {
    fn row(&self, step: &str, id: EventId) -> Row {
        Row {
            step: step.to_owned(),
            event_id: id.to_string(),
            event_name: self.name.clone(),
            event_category: self.category.clone(),
            currency: self.currency.clone(),
            ..Row::default()
        }
    }

    fn booking_row(
        &self,
        step: &str,
        event: EventId,
        id: BookingId,
        booking: Option<&Booking>,
    ) -> Row {
        let extras = booking.map(|booking| &booking.extras);
        Row {
            booking_id: id.to_string(),
            channel: extras.map_or_else(String::new, |it| it.channel.clone()),
            campaign: extras.map_or_else(String::new, |it| it.promotion.clone()),
            ..self.row(step, event)
        }
    }

    /// A row for each price category of a booking's places, and one for money that belongs to none, such as fees.
    /// Without `areas`, its places in areas are those that it has now.
    pub fn places(
        &self,
        step: &str,
        event: EventId,
        id: BookingId,
        (seats, areas): (&[u32], Option<&Counts>),
        booking: Option<&Booking>,
        amount: u64,
    ) -> Vec<Row> {
        let prices: BTreeMap<u32, u64> = booking
            .iter()
            .flat_map(|it| it.seats.iter().copied().zip(it.prices.iter().copied()))
            .collect();
        let mut parts: BTreeMap<&str, (i64, i64)> = BTreeMap::new();
        for seat in seats {
            let (places, price) = parts.entry(self.hall.of_seat(*seat)).or_default();
            *places += 1;
            *price += money(prices.get(seat).copied().unwrap_or(0));
        }
        let now = booking.map(|it| it.extras.areas.as_slice()).unwrap_or_default();
        for line in areas.map_or_else(|| now.to_vec(), |areas| priced(areas, now)) {
            let (places, price) = parts.entry(self.hall.of_area(line.area)).or_default();
            *places += i64::from(line.count);
            *price += i64::from(line.count) * money(line.price);
        }
        let of = self.booking_row(step, event, id, booking);
        let row = |(category, (places, price)): (&str, (i64, i64))| Row {
            price_category: category.to_owned(),
            places,
            received: if amount == 0 { 0 } else { price },
            ..of.clone()
        };
        let mut rows: Vec<Row> = parts.into_iter().map(row).collect();
        let rest = money(amount) - rows.iter().map(|row| row.received).sum::<i64>();
        if rest != 0 || rows.is_empty() {
            rows.push(Row { received: rest, ..of });
        }
        if let Some(first) = rows.first_mut() {
            first.count = 1;
        }
        rows
    }
}

fn money(minor: u64) -> i64 {
    i64::try_from(minor).unwrap_or(i64::MAX)
}

fn signed(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}
