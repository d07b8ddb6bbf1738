//! Finds the season tickets that a subscriber has apart from the offers of their entry in a list.
//!
//! An offer is known by its reference, address and places. A subscriber who has bought at the desk, or whose renewal was
//! changed, can be found only by the holder of a ticket.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::Error;
use rowlock_client::key::normal_email;
use rowlock_client::types::{BookingId, BookingState, Buyer, UserId};

use super::{CONCURRENT_RENEWALS_MAX, GENERATIONS_MAX, Renewal};
use crate::access::booking_pages::read_orders;
use crate::app::App;
use crate::seasons::Season;
use crate::seasons::renewal_fate::{earliest_end_ms, may_be_same_name};
use crate::seasons::subscribers::PAGE_BOOKINGS;
use crate::seasons::subscriptions::holder_of;

#[derive(Debug)]
struct Ticket {
    lead: BookingId,
    user: UserId,
    created_ms: u64,
    is_renewal: bool,
    name: String,
    seats: Vec<u32>,
    place_count: usize,
}

/// The open renewals and paid season tickets of the season's next date, by their holders.
#[derive(Debug, Default)]
pub(super) struct OtherTickets(BTreeMap<String, Vec<Ticket>>);

fn person_of(holder: &Buyer) -> String {
    if holder.email.is_empty() { holder.name.clone() } else { normal_email(&holder.email) }
}

async fn read_ticket(
    app: &App,
    season: &Season,
    order: &StoredOrder,
) -> Result<Option<(String, Ticket)>, Error> {
    let record = order.ledger.season.as_deref().filter(|it| it.season == season.id);
    let Some(record) = record else { return Ok(None) };
    let holder = if record.renewal && order.state.owns_seats() {
        order.extras.buyer.as_deref().cloned().unwrap_or_default()
    } else if order.state == BookingState::Confirmed {
        Box::pin(holder_of(app, order)).await?
    } else {
        return Ok(None);
    };

    let ticket = Ticket {
        lead: record.lead.unwrap_or(order.id),
        user: order.user,
        created_ms: order.created_ms,
        is_renewal: record.renewal,
        name: holder.name.clone(),
        seats: record.seats.clone(),
        place_count: record.seats.len() + record.standing.len(),
    };
    let person = person_of(&holder);
    Ok((!person.is_empty()).then_some((person, ticket)))
}

impl OtherTickets {
    pub(super) async fn read(app: &App, season: &Season) -> Result<Self, Error> {
        let mut tickets = Self::default();
        let mut next = Some(0);
        while let Some(after) = next {
            let orders;
            (orders, next) = read_orders(app, season.next().id, after, PAGE_BOOKINGS).await?;

            let reads = Vec::from_iter(orders.iter().map(|order| read_ticket(app, season, order)));
            let found: Vec<_> =
                stream::iter(reads).buffered(CONCURRENT_RENEWALS_MAX).try_collect().await?;
            for (person, ticket) in found.into_iter().flatten() {
                tickets.0.entry(person).or_default().push(ticket);
            }
        }
        Ok(tickets)
    }

    fn of(&self, holder: Option<&Buyer>) -> &[Ticket] {
        let found = holder.and_then(|holder| self.0.get(&person_of(holder)));
        found.map(Vec::as_slice).unwrap_or_default()
    }

    /// True if the subscriber has a seat of the `ended` offer again, or has bought as many places since it ended.
    pub(super) fn replace(&self, renewal: &Renewal, ended: &StoredOrder) -> bool {
        let Some(offered) = ended.ledger.season.as_deref() else { return false };
        let replaces = |ticket: &Ticket, holder: &Buyer| {
            let shares_seat = ticket.seats.iter().any(|seat| offered.seats.contains(seat));
            let is_bought_instead = !ticket.is_renewal
                && ticket.created_ms >= earliest_end_ms(ended)
                && ticket.place_count >= offered.seats.len() + offered.standing.len()
                && may_be_same_name(&ticket.name, &holder.name);
            let may_follow = ticket.is_renewal || ticket.created_ms >= ended.created_ms;
            (shares_seat && may_follow) || is_bought_instead
        };

        let (listed, corrected) = (renewal.hold.buyer.as_ref(), ended.extras.buyer.as_deref());
        let mut holders = listed.into_iter().chain(corrected);
        holders.any(|holder| self.of(Some(holder)).iter().any(|ticket| replaces(ticket, holder)))
    }

    /// Returns for each entry of a batch a ticket of its subscriber that stems from no entry. One person may rightly have
    /// several.
    pub(super) fn unexplained(&self, batch: &[Result<Renewal, Problem>]) -> Vec<Option<BookingId>> {
        let tickets_of = |entry: &Renewal| self.of(entry.hold.buyer.as_ref());
        let mut explained = BTreeSet::new();
        for entry in batch.iter().flatten().filter(|entry| !tickets_of(entry).is_empty()) {
            explained.extend((0..GENERATIONS_MAX).map(|it| entry.lead_hold(it).0.user));
        }

        let other_of = |entry: &Result<Renewal, Problem>| {
            let tickets = tickets_of(entry.as_ref().ok()?);
            tickets.iter().find(|it| !explained.contains(&it.user)).map(|it| it.lead)
        };
        batch.iter().map(other_of).collect()
    }
}
