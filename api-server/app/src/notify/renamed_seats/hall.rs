//! Tells of the seats that a change of a hall has renamed on several dates. A person gets one email for a purchase, such as
//! a season ticket, which has all its dates.
//!
//! The feed's consumers skip the parts of such a change, since they can't know which dates will follow. The mailing is an
//! operation of its own, so the hall does not wait for it. The code handles these failures:
//! - The server dies: another one repeats the page, with the same Message-IDs.
//! - The hall changes again meanwhile: the goal has the renamed seats, and each email shows the names of its moment.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_domain::purchase::{has_links, part_key};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Error;
use rowlock_client::types::{
    BookingId, BookingState, EventId, OrganisationId, RequestKey, UserId, VenueId,
};
use rowlock_proto::shard::hash64;
use serde::{Deserialize, Serialize};

use super::{holders_of, set_announced, unannounced_seats};
use crate::access::booking_pages::read_orders;
use crate::access::find::optional;
use crate::access::{purchases, sold_by};
use crate::app::App;
use crate::auth::emails::require_mailer;
use crate::delivery::email_queue::Priority;
use crate::notify::notice::{Notice, address_of, read_order};
use crate::notify::people::Person;
use crate::notify::ticket_change::TicketChange;
use crate::notify::trigger::Trigger;
use crate::notify::{NOBODY, Notifier, none_if_missing};
use crate::operations::{self, Goal, Next, Origin, Run, Subject};

const PAGE_BOOKINGS: u32 = 32;

/// Returns the key under which an operation changes the plan of a date that it will [`announce`].
pub(crate) fn plan_key(run: &Run, date: EventId) -> RequestKey {
    part_key(run.request.key(), BookingId(date.0))
}

/// Begins the mailing about `dates`, once all their plans are changed. Safe to repeat.
pub(crate) async fn announce(
    run: &Run,
    (venue, organisation): (VenueId, Option<OrganisationId>),
    dates: &[EventId],
) -> Result<(), Problem> {
    let app = &run.app.without_record();
    let organisation = organisation.map(|id| id.0);
    let mut goal = AnnounceRenamedSeats { venue: venue.0, organisation, groups: Vec::new() };

    let mut changed = Vec::new();
    for &id in dates {
        let Some(event) = none_if_missing(app.inventory.event(id).await)? else { continue };
        if let Some(seats) = unannounced_seats(app, &event).await? {
            goal.add(id, &seats);
            changed.push(event);
        }
    }

    // The dates count as announced only once the mailing is stored. A repeat in between finds it by its key.
    if !goal.groups.is_empty() && app.mailer.is_configured() {
        let origin = Origin { key: run.request.for_part("renamed seats").key(), by: run.by };
        operations::start(app, origin, goal).await?;
    }
    for event in &changed {
        set_announced(app, event).await?;
    }
    Ok(())
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct AnnounceRenamedSeats {
    venue: u128,
    organisation: Option<u128>,
    groups: Vec<Group>,
}

/// Dates on which the same seats were renamed.
#[derive(Debug, Deserialize, Serialize)]
struct Group {
    dates: Vec<u128>,
    /// A bit for each seat, in hexadecimal, so that the largest hall fits into a goal.
    seats: String,
}

/// The position of a date, and the sequence number of the booking after which it goes on.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Cursor {
    date: usize,
    after: u32,
}

fn encode_seats(seats: &BTreeSet<u32>) -> String {
    let mut bytes = vec![0_u8; seats.last().map_or(0, |&last| last as usize / 8 + 1)];
    for &seat in seats {
        bytes[seat as usize / 8] |= 1 << (seat % 8);
    }
    hex::encode(bytes)
}

fn decode_seats(text: &str) -> BTreeSet<u32> {
    let mut seats = BTreeSet::new();
    for (index, byte) in (0_u32..).zip(hex::decode(text).unwrap_or_default()) {
        seats.extend((0..8_u32).filter(|bit| (byte >> bit) & 1 == 1).map(|bit| index * 8 + bit));
    }
    seats
}

impl AnnounceRenamedSeats {
    fn add(&mut self, date: EventId, seats: &BTreeSet<u32>) {
        if seats.is_empty() {
            return;
        }

        let seats = encode_seats(seats);
        match self.groups.iter_mut().find(|group| group.seats == seats) {
            Some(group) => group.dates.push(date.0),
            None => self.groups.push(Group { dates: vec![date.0], seats }),
        }
    }

    async fn step(&self, cursor: &mut Cursor, run: &Run) -> Result<Next<()>, Problem> {
        let app = &run.app.for_attempt(None);
        require_mailer(app)?;

        let mailing = Mailing::new(app, self, run.key);
        let dates = Vec::from_iter(self.groups.iter().flat_map(|group| &group.dates));
        let Some(&&date) = dates.get(cursor.date) else { return Ok(Next::Finished(())) };

        let page = read_orders(app, EventId(date), cursor.after, PAGE_BOOKINGS).await;
        let (orders, next) = optional(page)?.unwrap_or_default();

        let mut tasks = Vec::new();
        for order in orders {
            if !mailing.holders(&order).is_empty() {
                tasks.push(mailing.notify(order).boxed());
            }
        }
        mailing.notifier.run_until_stop(tasks).await?;

        (cursor.date, cursor.after) = next.map_or((cursor.date + 1, 0), |next| (cursor.date, next));
        let [done, total] =
            [cursor.date, dates.len()].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
        Ok(if done == total { Next::Finished(()) } else { Next::Continue { done, total } })
    }
}

impl Goal for AnnounceRenamedSeats {
    const KIND: &'static str = "announce-renamed-seats";
    type State = Cursor;
    type Outcome = ();

    fn subject(&self) -> Subject {
        VenueId(self.venue).into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    fn is_exclusive(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        cursor: &'a mut Cursor,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        self.step(cursor, run).boxed()
    }
}

struct Mailing {
    notifier: Notifier,
    /// The position of each date in the mailing, and the index of its seats.
    dates: BTreeMap<EventId, (usize, usize)>,
    seats: Vec<BTreeSet<u32>>,
    /// Stands for the change in the Message-IDs.
    revision: u64,
}

impl Mailing {
    fn new(app: &App, goal: &AnnounceRenamedSeats, key: RequestKey) -> Self {
        let (mut dates, mut seats) = (BTreeMap::new(), Vec::new());
        for group in &goal.groups {
            for &date in &group.dates {
                let position = dates.len();
                dates.insert(EventId(date), (position, seats.len()));
            }
            seats.push(decode_seats(&group.seats));
        }

        let mut notifier = Notifier::without_feed(app);
        notifier.priority = Priority::Bulk;
        Self { notifier, dates, seats, revision: hash64(&key.to_bytes()) }
    }

    /// Returns the users who have a valid ticket of the order for a renamed seat.
    fn holders(&self, order: &StoredOrder) -> BTreeSet<UserId> {
        match self.dates.get(&order.event) {
            Some(&(_, index)) if order.state == BookingState::Confirmed => {
                holders_of(order, &self.seats[index])
            }
            Some(_) | None => BTreeSet::new(),
        }
    }

    /// Writes to those for whom this is the first booking of its purchase that the mailing comes to.
    async fn notify(&self, order: StoredOrder) -> Result<(), Error> {
        let (app, id) = (&self.notifier.app, order.id);
        let mut orders = vec![order.clone()];
        if has_links(&order, &order.ledger) {
            orders = Box::pin(purchases::of(app, order)).await?.bookings().cloned().collect();
        }
        orders
            .sort_by_key(|order| (self.dates.get(&order.event).copied(), order.id.locator().seq()));

        let mut notices_to = BTreeMap::<String, Vec<Notice>>::new();
        for order in &orders {
            for (address, notice) in self.notices(order).await? {
                notices_to.entry(address).or_default().push(notice);
            }
        }

        for mut notices in notices_to.into_values() {
            let first = notices.remove(0);
            if first.booking == id
                && let Some((order, event)) = read_order(app, id).await?
            {
                let notice = Notice { other_notices: notices, ..first };
                self.notifier.email_person(&order, &event, notice).await?;
            }
        }
        Ok(())
    }

    /// Returns a notice for each person with a renamed seat in the order. Only addresses tell friends apart.
    async fn notices(&self, order: &StoredOrder) -> Result<Vec<(String, Notice)>, Error> {
        let (app, holders) = (&self.notifier.app, self.holders(order));
        if holders.is_empty() || !sold_by::notifies(app, order).await? {
            return Ok(Vec::new());
        }

        let mut users_at = BTreeMap::<String, Vec<UserId>>::new();
        for holder in holders {
            let (address, _) = address_of(app, order, holder).await?;
            users_at.entry(address).or_default().push(holder);
        }
        users_at.remove("");

        let mut notices = Vec::new();
        for (address, users) in users_at {
            let Some(person) = Person::of_users(users) else { continue };
            let change = TicketChange::Renamed { revision: self.revision, holder: person.user };
            notices.push((address, Notice::new(order, Trigger::Changed(change), NOBODY, person)));
        }
        Ok(notices)
    }
}
