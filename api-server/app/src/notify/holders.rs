//! The one email that a friend, or another holder of sent tickets, gets for a refund, new seats or new codes on several dates.
//!
//! A friend is another user for each ticket, so only addresses tell people apart. The feed's consumers skip the parts of
//! such a change, since they can't know which dates will follow.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_domain::movements;
use api_domain::owner::StoredOrder;
use api_domain::places::{PlaceKind, places};
use api_domain::ticket::last_holder;
use rowlock_client::Error;
use rowlock_client::types::{BookingId, RequestKey, UserId};
use rowlock_proto::shard::hash64;

use super::Notifier;
use super::notice::{Notice, address_of, read_order};
use super::people::Person;
use super::ticket_change::TicketChange;
use super::trigger::Trigger;
use crate::access::sold_by;
use crate::app::App;
use crate::auth::emails;

/// A request has changed one booking in this way.
#[derive(Clone, Debug)]
pub(crate) enum DateChange {
    /// It has decided the refund with this number.
    Refund(u32),
    /// It has exchanged places for these seats.
    NewSeats(Vec<u32>),
    /// It has given new codes to the tickets of these places.
    NewCodes(Vec<u32>),
}

impl DateChange {
    /// Returns the numbers of the places that were refunded, or are new.
    fn changed_places(&self, order: &StoredOrder) -> Vec<u32> {
        match self {
            Self::Refund(number) => movements::refund(order, *number)
                .map(|refund| refund.places(&order.ledger).to_vec())
                .unwrap_or_default(),
            Self::NewSeats(seats) => places(order)
                .filter(
                    |place| matches!(place.kind, PlaceKind::Seat(seat) if seats.contains(&seat)),
                )
                .map(|place| place.number)
                .collect(),
            Self::NewCodes(places) => places.clone(),
        }
    }

    /// Returns the trigger for a person; `None` if the change concerns none of their tickets.
    fn trigger_for(
        &self,
        order: &StoredOrder,
        person: &Person,
        key: RequestKey,
    ) -> Option<Trigger> {
        let changed = self.changed_places(order);
        let place = changed.into_iter().find(|&place| person.is(last_holder(order, place)))?;

        Some(Trigger::Changed(match self {
            Self::Refund(_) => TicketChange::Refunded { place },
            Self::NewSeats(_) => TicketChange::ExchangedForHolder {
                index: hash64(&key.to_bytes()),
                holder: person.user,
            },
            Self::NewCodes(_) => TicketChange::Renewed {
                holder: person.user,
                version: 0,
                request: hash64(&key.to_bytes()),
            },
        }))
    }
}

/// Writes to everybody but the buyer whose tickets `by` has changed.
pub(crate) async fn send(
    app: &App,
    dates: Vec<(BookingId, DateChange)>,
    by: UserId,
    key: RequestKey,
) -> Result<(), Problem> {
    let job = move |app: App| async move {
        let notifier = Notifier::without_feed(&app);
        Box::pin(notifier.notify_other_holders(&dates, by, key)).await.map_err(Problem::from)
    };
    emails::deliver(app, job).await
}

impl Notifier {
    async fn notify_other_holders(
        &self,
        dates: &[(BookingId, DateChange)],
        by: UserId,
        key: RequestKey,
    ) -> Result<(), Error> {
        let app = &self.app;

        let mut notices_to = BTreeMap::<String, Vec<Notice>>::new();
        for (id, change) in dates {
            let Some((order, _)) = read_order(app, *id).await? else { continue };
            if !sold_by::notifies(app, &order).await? {
                continue;
            }

            for (address, person) in other_holders(app, &order).await? {
                if let Some(trigger) = change.trigger_for(&order, &person, key) {
                    let notice = Notice::new(&order, trigger, by, person);
                    notices_to.entry(address).or_default().push(notice);
                }
            }
        }

        for mut notices in notices_to.into_values() {
            let first = notices.remove(0);
            let Some((order, event)) = read_order(app, first.booking).await? else { continue };
            self.email_person(&order, &event, Notice { other_notices: notices, ..first }).await?;
        }
        Ok(())
    }
}

/// Returns those who hold or held tickets that were sent on, each with their address.
async fn other_holders(app: &App, order: &StoredOrder) -> Result<Vec<(String, Person)>, Error> {
    let mut holders: BTreeSet<UserId> =
        order.extras.tickets.iter().filter_map(|ticket| ticket.holder).collect();
    holders.remove(&order.user);

    let mut users_at = BTreeMap::<String, Vec<UserId>>::new();
    for holder in holders {
        let (address, _) = address_of(app, order, holder).await?;
        if !address.is_empty() {
            users_at.entry(address).or_default().push(holder);
        }
    }

    let people = users_at
        .into_iter()
        .filter_map(|(address, users)| Some((address, Person::of_users(users)?)));
    Ok(people.collect())
}
