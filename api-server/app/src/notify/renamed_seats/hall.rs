//! Tells of the seats that a change of a hall has renamed on several dates. A person gets one email for all their dates and
//! purchases.
//!
//! The feed's consumers skip the parts of such a change, since they can't know which dates will follow. The mailing is an
//! operation of its own, so the hall does not wait for it. It first finds all recipients, and then writes to them in the
//! order of a hash of their addresses. The code handles these failures:
//! - The server dies: the recipients are too many to store, so another one finds them again. It repeats the last page of
//!   emails, with the same Message-IDs.
//! - The hall changes again meanwhile: the goal has the renamed seats, and each email shows the names of its moment.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::Error;
use rowlock_client::types::{BookingState, EventId, OrganisationId, RequestKey, UserId, VenueId};
use rowlock_facts::hall_operation::{ANNOUNCEMENT_KIND, Announcement};
use rowlock_proto::shard::hash64;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::{holders_of, set_announced, unannounced_seats};
use crate::access::booking_pages::read_orders;
use crate::access::find::optional;
use crate::access::sold_by;
use crate::app::App;
use crate::auth::emails::require_mailer;
use crate::delivery::email_queue::Priority;
use crate::notify::notice::{Notice, address_of, read_order};
use crate::notify::people::Person;
use crate::notify::ticket_change::TicketChange;
use crate::notify::trigger::Trigger;
use crate::notify::{NOBODY, Notifier, none_if_missing};
use crate::operations::{self, Goal, Next, Origin, Run, Subject, fingerprint};

const PAGE_BOOKINGS: u32 = 500;
const PAGE_PEOPLE: usize = 32;
const CONCURRENT_READS_MAX: usize = 16;
/// Limit of the bookings in one email, so that an agency's can be queued and read.
const EMAIL_BOOKINGS_MAX: usize = 100;

/// The announcement of a change that `rowctl` has finished.
#[derive(Debug, Deserialize, Serialize)]
#[serde(transparent)]
pub(crate) struct AnnounceHallChange(Announcement);

impl Goal for AnnounceHallChange {
    const KIND: &'static str = ANNOUNCEMENT_KIND;
    type State = ();
    type Outcome = ();

    fn subject(&self) -> Subject {
        VenueId(self.0.hall).into()
    }

    fn advance<'a>(
        &'a self,
        (): &'a mut (),
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        async move { Box::pin(announce(run, &self.0)).await.map(Next::Finished) }.boxed()
    }
}

/// Begins the mailing about the dates, once all their plans are changed. Safe to repeat.
pub(crate) async fn announce(run: &Run, announcement: &Announcement) -> Result<(), Problem> {
    let app = &run.app.without_record();
    let Announcement { hall: venue, organisation, ref dates } = *announcement;
    let mut goal = AnnounceRenamedSeats { venue, organisation, ..AnnounceRenamedSeats::default() };

    let mut changed = Vec::new();
    for id in dates.iter().copied().map(EventId) {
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

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct AnnounceRenamedSeats {
    venue: u128,
    organisation: Option<u128>,
    groups: Vec<Group>,
    #[serde(skip)]
    found: Mutex<Recipients>,
}

/// The recipients that this runner has found so far.
#[derive(Debug, Default)]
struct Recipients {
    /// The position of the next date to read, and the sequence number of the booking after which it goes on.
    date: usize,
    after: u32,
    /// The notices of each person, by a hash of the address and of the organisation that writes to it.
    people: BTreeMap<u64, Vec<Notice>>,
}

/// Dates on which the same seats were renamed.
#[derive(Debug, Deserialize, Serialize)]
struct Group {
    dates: Vec<u128>,
    /// A bit for each seat, in hexadecimal, so that the largest hall fits into a goal.
    seats: String,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Cursor {
    /// The hash of the last person who has got their email.
    after: Option<u64>,
    done: usize,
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
        let found = &mut *self.found.lock().await;
        let count = |people: usize| u32::try_from(people).unwrap_or(u32::MAX);

        if let Some(&date) = self.groups.iter().flat_map(|group| &group.dates).nth(found.date) {
            Box::pin(mailing.find_people(EventId(date), found)).await?;
            return Ok(Next::Continue {
                done: count(cursor.done),
                total: count(found.people.len()),
            });
        }

        let rest = (cursor.after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let page = Vec::from_iter(found.people.range(rest).take(PAGE_PEOPLE));
        let mut tasks = Vec::new();
        for (_, notices) in &page {
            for notices in notices.chunks(EMAIL_BOOKINGS_MAX) {
                tasks.push(mailing.notify(notices).boxed());
            }
        }
        mailing.notifier.run_until_stop(tasks).await?;

        if page.len() < PAGE_PEOPLE {
            return Ok(Next::Finished(()));
        }
        cursor.after = page.last().map(|(person, _)| **person);
        cursor.done += page.len();
        Ok(Next::Continue { done: count(cursor.done), total: count(found.people.len()) })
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
    /// The index of each date's seats.
    dates: BTreeMap<EventId, usize>,
    seats: Vec<BTreeSet<u32>>,
    /// Stands for the change in the Message-IDs.
    revision: u64,
}

impl Mailing {
    fn new(app: &App, goal: &AnnounceRenamedSeats, key: RequestKey) -> Self {
        let (mut dates, mut seats) = (BTreeMap::new(), Vec::new());
        for group in &goal.groups {
            for &date in &group.dates {
                dates.insert(EventId(date), seats.len());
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
            Some(&index) if order.state == BookingState::Confirmed => {
                holders_of(order, &self.seats[index])
            }
            Some(_) | None => BTreeSet::new(),
        }
    }

    /// Adds the recipients in the next page of a date's bookings.
    async fn find_people(&self, date: EventId, found: &mut Recipients) -> Result<(), Error> {
        let app = &self.notifier.app;
        let event = none_if_missing(app.inventory.event(date).await)?;
        let sender = event.and_then(|event| event.spec.organisation).map(|id| id.0);

        let page = read_orders(app, date, found.after, PAGE_BOOKINGS).await;
        let (orders, next) = optional(page)?.unwrap_or_default();
        let reads = Vec::from_iter(orders.iter().map(|order| self.notices(order).boxed()));
        let notices: Vec<_> =
            stream::iter(reads).buffered(CONCURRENT_READS_MAX).boxed().try_collect().await?;

        for (address, notice) in notices.into_iter().flatten() {
            let person = fingerprint(&(sender, address));
            found.people.entry(person).or_default().push(notice);
        }
        (found.date, found.after) = next.map_or((found.date + 1, 0), |next| (found.date, next));
        Ok(())
    }

    /// Writes one email for the notices of a person. It begins with the first booking that still has a renamed seat.
    async fn notify(&self, notices: &[Notice]) -> Result<(), Error> {
        let mut rest = notices;
        while let Some((first, others)) = rest.split_first() {
            if let Some((order, event)) = read_order(&self.notifier.app, first.booking).await?
                && !self.holders(&order).is_empty()
            {
                let notice = Notice { other_notices: others.to_vec(), ..first.clone() };
                return self.notifier.email_person(&order, &event, notice).await;
            }
            rest = others;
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
