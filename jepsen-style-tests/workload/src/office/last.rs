//! Final state after all callers have left: of every event, account and organisation.

use std::collections::BTreeMap;
use std::sync::Arc;

use rowlock_client::terms::EventTerms;
use rowlock_client::types::{Booking as Held, BookingState, EventMoney, Seats};
use rowlock_client::{Answered, Client};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::office::{Ask, Booking, Counts, Last, Money, Response};
use rowlock_proto::EventId;
use tokio::time::Instant;

use super::Shared;
use super::clerk::Managed;
use super::follow::life;
use crate::cart::{booking_state, seat_state};
use crate::crowd;
use crate::driver::Failed;
use crate::retry::{PAUSE, insist};

const CODES_PAGE: u32 = 10;

impl Shared {
    pub(super) async fn read_last(
        self: Arc<Self>,
        client: Client,
        deadline: Instant,
    ) -> Result<(), Failed> {
        for event in self.events.all() {
            let last = self.read_event(&client, event, deadline).await?;
            let shows = |last: &Last| Response::Last(Box::new(last.clone()));
            self.record.call(event, Ask::Last, async { Ok(last) }, shows).await?;
        }
        let wards = lock(&self.state).clone();
        for managed in wards {
            let found = insist(deadline, || managed.read(&client)).await?;
            let shows = |found: &BTreeMap<String, String>| Response::Lives(found.clone());
            let of = match managed {
                Managed::Account(user) => user.to_string(),
                Managed::Organisation(id) => id.to_string(),
            };
            self.record.call(of, Ask::Last, async { Ok(found) }, shows).await?;
        }
        Ok(())
    }

    /// Reads again and again until nothing changes any more: holds expire, and a cancelled event refunds.
    async fn read_event(
        &self,
        client: &Client,
        event: EventId,
        deadline: Instant,
    ) -> Result<Answered<Last>, Failed> {
        loop {
            let before = insist(deadline, || client.seats(event)).await?;
            let bookings = client.all_bookings(event).await;
            let terms = insist(deadline, || client.terms(event, 0, CODES_PAGE)).await?.value;
            let blocked = insist(deadline, || client.blocked(event)).await?.value;
            let money = insist(deadline, || client.event_money(event)).await?.value;
            // Expired holds are retired some time later.
            tokio::time::sleep(PAUSE * 20).await;
            let after = insist(deadline, || client.seats(event)).await?;
            let calm = |bookings: &[Held]| {
                // A booking whose payment was only begun stays for minutes.
                let is_live = |it: &Held| it.state == BookingState::Held;
                before.value == after.value
                    && !after.value.event.life.refunding
                    && !bookings.iter().any(is_live)
            };
            match bookings {
                Ok(bookings) if calm(&bookings) || Instant::now() >= deadline => {
                    let Seats { states, event } = after.value;
                    let counts = event.counts;
                    let area = event.areas.first().copied().unwrap_or_default();
                    let places = blocked.places.into_iter();
                    let value = Last {
                        life: life(event.state),
                        prices: event.spec.prices,
                        seats: states.iter().map(seat_state).collect(),
                        counts: Counts {
                            available: counts.available,
                            held: counts.held,
                            sold: counts.sold,
                            blocked: counts.blocked,
                        },
                        area: Counts {
                            available: area.available(),
                            held: area.held,
                            sold: area.sold,
                            blocked: area.blocked,
                        },
                        blocked: flat(blocked.seats, |it| (it.seats, it.reason)),
                        places: places.map(|it| (it.area, it.reason, it.count)).collect(),
                        kept: terms.channels.iter().flat_map(|(_, _, kept)| kept.clone()).collect(),
                        closed: closed(&terms),
                        bookings: bookings.iter().map(shown).collect(),
                        money: sums(&money),
                    };
                    return Ok(Answered { value, at: after.at });
                }
                Err(error) if Instant::now() >= deadline => return Err(error.into()),
                Ok(_) | Err(_) => {}
            }
        }
    }
}

/// Splits groups of seats into single seats, each with the text of its group.
fn flat<T>(all: Vec<T>, split: impl Fn(T) -> (Vec<u32>, String)) -> Vec<(u32, String)> {
    let one = |it| {
        let (seats, reason) = split(it);
        seats.into_iter().map(move |seat| (seat, reason.clone()))
    };
    all.into_iter().flat_map(one).collect()
}

fn closed(terms: &EventTerms) -> Vec<String> {
    let promotions = terms.promotions.iter().filter(|(it, _)| it.closed);
    let channels = terms.channels.iter().filter(|(it, ..)| it.released);
    let codes = terms.codes.iter().filter(|it| it.revoked);
    promotions
        .map(|(it, _)| it.code.clone())
        .chain(channels.map(|(it, ..)| it.name.clone()))
        .chain(codes.map(|it| it.code.clone()))
        .collect()
}

fn shown(booking: &Held) -> Booking {
    let refunds = &booking.extras.refunds;
    let late = if booking.owes_late() { booking.total } else { 0 };
    let owed = refunds.iter().filter(|it| it.reference.is_empty()).map(|it| it.amount);
    let tickets = booking.extras.tickets.iter().filter(|it| it.redeemed.is_some());
    Booking {
        id: booking.id.to_string(),
        state: booking_state(booking.state),
        seats: booking.seats.clone(),
        places: crowd::places(booking),
        total: booking.total,
        refunded: late + refunds.iter().map(|it| it.amount).sum::<u64>(),
        owed: late + owed.sum::<u64>(),
        fees: booking.extras.money.as_ref().map_or(0, |money| money.return_fees),
        void: booking.extras.voids.iter().map(|it| it.place).collect(),
        inside: tickets.map(|it| it.place).collect(),
    }
}

const fn sums(money: &EventMoney) -> Money {
    Money {
        charged: money.provider + money.cash + money.card + money.invoice,
        refunded: money.refunded,
        owed: money.owed,
        charged_back: money.charged_back,
    }
}
