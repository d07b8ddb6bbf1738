//! An email about an order, before it is written. The queue stores this instead of the email, so that address, words and
//! codes are those of the moment at which it is sent. Its JSON is stored: names may be added, but never changed.

use api_base::email::Email;
use api_base::i18n::t;
use api_domain::moves::{RefundKind, moved_from};
use api_domain::owner::{Contact, Owner, StoredOrder, buyer_email};
use futures_util::FutureExt as _;
use rowlock_client::Error;
use rowlock_client::people::UserKind;
use rowlock_client::types::{BookingId, Event, EventId, UserId};
use rowlock_facts::attributes::keys;
use rowlock_facts::attributes::names::SeasonRecord;
use serde::{Deserialize, Serialize};

use super::combined::{dates_with_tickets, have_one_buyer};
use super::details::Details;
use super::moves::OldOrder;
use super::people::{Person, PersonsDate};
use super::purchases::{Deduction, DisputedDates};
use super::templates::{Notification, combined_email, renewal_email, season_email};
use super::ticket_change::{StoredUser, TicketChange};
use super::trigger::{News, Reschedule, Trigger};
use super::{none_if_missing, unavailable};
use crate::access::find;
use crate::app::App;
use crate::app::attributes::Attributes;
use crate::brand::language::order_language;
use crate::delivery::email_budget::seller_of;
use crate::delivery::email_queue::{Job, Priority, Recheck};
use crate::money::bill::Bill;
use crate::seasons::cards;
use crate::seasons::cards::SeasonCards;
use crate::seasons::holds::{is_open_renewal, offered_terms};
use crate::seasons::records::{offer_email, subscription};
use crate::seasons::singles;
use crate::tickets::printed::Printer;
use crate::tickets::season_cards;

#[derive(Deserialize, Serialize)]
#[serde(remote = "BookingId")]
struct StoredBooking(u128);

#[derive(Deserialize, Serialize)]
#[serde(remote = "EventId")]
struct StoredEvent(u128);

#[derive(Clone, Debug, Deserialize, Serialize)]
pub enum Queued {
    Order(Notice),
    /// A new date, for all bookings after the number `after`.
    NewDate {
        #[serde(with = "StoredEvent")]
        event: EventId,
        reschedule: Reschedule,
        after: u32,
    },
    Renewal {
        #[serde(with = "StoredBooking")]
        booking: BookingId,
        news: News,
        /// True once the seller's budget has allowed it.
        is_admitted: bool,
    },
    /// A mailing to a season's open renewals, for all bookings of `event` after the number `after`.
    Renewals {
        #[serde(with = "StoredEvent")]
        event: EventId,
        season: String,
        news: News,
        after: u32,
    },
    /// Only stored from cluster version 5 on.
    Lookup(Lookup),
}

/// A request for an email to an address that may be unknown.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Lookup {
    pub(super) address: String,
    pub(super) kind: LookupKind,
    /// The tag of the requester's language.
    pub(super) language: String,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) enum LookupKind {
    /// A link that resets the password, and then leads to the shop path `next`.
    Reset {
        next: String,
    },
    BookingLinks,
}

impl Queued {
    pub fn json(mut self) -> String {
        // It may replace an earlier notice, whose date the recipient then never hears of.
        if let Self::NewDate { reschedule, .. }
        | Self::Order(Notice { trigger: Trigger::Rescheduled(reschedule), .. }) = &mut self
        {
            reschedule.from_ms = 0;
        }
        serde_json::to_string(&self).expect("a notice is valid JSON")
    }
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Notice {
    #[serde(with = "StoredBooking")]
    pub(super) booking: BookingId,
    pub(super) trigger: Trigger,
    /// The user who made the change; 0 if that is unknown.
    #[serde(with = "StoredUser")]
    pub(super) by: UserId,
    #[serde(with = "StoredUser")]
    pub(super) recipient: UserId,
    /// True once the seller's budget has allowed it.
    pub(super) is_admitted: bool,
    /// True if it also brings the tickets of the purchase's other dates.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) with_other_dates: bool,
    /// The further users of a friend who has several tickets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) other_users: Vec<u128>,
    /// True if it also tells of the order that these tickets were moved from.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) with_old_order: bool,
    /// The notices of the same change to the same person in other bookings. They share this one's email.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) other_notices: Vec<Notice>,
}

/// The result of writing a notice's email.
pub(super) enum Written {
    Email(Box<Email>),
    /// There is no address, or nothing to tell.
    Nothing,
    OverBudget,
}

impl Notice {
    pub(super) fn new(order: &StoredOrder, trigger: Trigger, by: UserId, person: Person) -> Self {
        Self {
            booking: order.id,
            trigger: trigger.for_person(order, &person),
            by,
            recipient: person.user,
            is_admitted: false,
            with_other_dates: false,
            other_users: person.other_users.into_iter().map(|user| user.0).collect(),
            with_old_order: false,
            other_notices: Vec::new(),
        }
    }

    /// Returns the one notice of the move that has sold `new`.
    pub(super) fn of_move(new: &StoredOrder, by: UserId) -> Self {
        Self { with_old_order: true, ..Self::new(new, Trigger::Sold, by, Person::of(new.user)) }
    }

    fn person(&self) -> Person {
        let other_users = self.other_users.iter().copied().map(UserId).collect();
        Person { user: self.recipient, other_users }
    }

    fn applies(&self, order: &StoredOrder, event: &Event) -> bool {
        let person = self.person();
        self.trigger.recipients(order, event).into_iter().any(|user| person.is(user))
    }

    const fn has_one_date(&self) -> bool {
        !self.with_other_dates && self.other_notices.is_empty()
    }

    /// Returns the check for its email after a wait. An email about several orders has none, since a part may still apply.
    pub(super) fn recheck(&self, app: &App) -> Recheck {
        if !self.has_one_date() || self.with_old_order {
            return None;
        }

        let (notice, app) = (self.clone(), app.for_attempt(None));
        let still_applies = async move {
            match read_order(&app, notice.booking).await {
                Ok(Some((order, event))) => notice.applies(&order, &event),
                Ok(None) => false,
                // An outdated email does less harm than a lost one.
                Err(_) => true,
            }
        };
        Some(still_applies.boxed())
    }

    /// Like [`address_of`]. A friend loses a user whenever a ticket is taken back, so any of them may have it.
    async fn address(&self, app: &App, order: &StoredOrder) -> Result<(String, bool), Error> {
        for user in self.person().users() {
            let (address, can_sign_in) = address_of(app, order, user).await?;
            if !address.is_empty() {
                return Ok((address, can_sign_in));
            }
        }
        Ok((String::new(), false))
    }

    /// Returns its entry for the queue. Repeats that only bring the current tickets replace one another.
    pub(super) fn job(&self, order: &StoredOrder, priority: Priority) -> Job {
        let merged = |kind| format!("{kind}-{}-{}", self.booking, self.recipient);
        let key = match self.trigger {
            Trigger::Rescheduled(_) => merged("date"),
            // It says that the codes stay, so it must not replace news of new ones.
            Trigger::Changed(TicketChange::Renamed { .. }) if self.other_notices.is_empty() => {
                merged("renamed")
            }
            // Later tickets must not replace the news of a refund.
            trigger @ Trigger::Changed(TicketChange::Exchanged { refund: Some(_), .. }) => {
                trigger.dedup_key(order, self.recipient)
            }
            Trigger::Changed(_) if self.with_other_dates => merged("purchase"),
            // Later news of one booking must not replace that of the others.
            Trigger::Changed(change)
                if change.place().is_none() && self.other_notices.is_empty() =>
            {
                merged("tickets")
            }
            other => other.dedup_key(order, self.recipient),
        };
        Job::notice(&key, priority, order.event, Queued::Order(self.clone()).json())
    }

    /// True if the email counts against the seller's budget. What customers do themselves never does, and neither does
    /// the cancellation of an order that they placed, which can happen only once.
    fn is_caused_by_staff(&self, order: &StoredOrder) -> bool {
        match self.trigger {
            // The request has counted it, so that it could be refused.
            Trigger::Resent { .. } => false,
            _ if Owner::of(order).is_organiser() => true,
            Trigger::Offered => order.ledger.season.is_some(),
            Trigger::TooLate | Trigger::Received { .. } => false,
            Trigger::Sold => moved_from(order, &order.ledger).is_some(),
            Trigger::Refunded { .. } | Trigger::PaidBack { .. } => !matches!(
                self.trigger.refund_kind(order, &order.ledger),
                Some(
                    RefundKind::Return
                        | RefundKind::Exchange
                        | RefundKind::Cancellation
                        | RefundKind::LatePayment
                )
            ),
            Trigger::Changed(TicketChange::Renewed { .. }) => false,
            Trigger::Changed(_) => self.by != order.user,
            Trigger::Rescheduled(_) | Trigger::Disputed { .. } | Trigger::Reinstated { .. } => true,
        }
    }

    /// Charges the seller's budget, unless that was done or is not needed. Returns false if the email has to wait.
    async fn admit(&mut self, app: &App, order: &StoredOrder, event: &Event) -> bool {
        let name = self.trigger.dedup_key(order, self.recipient);
        self.is_admitted = self.is_admitted
            || !self.is_caused_by_staff(order)
            || app.email_budget.admit(&app.inventory, seller_of(event), &name).await;
        self.is_admitted
    }

    /// Charges the budget, and writes the email.
    pub(super) async fn write(
        &mut self,
        app: &App,
        order: &StoredOrder,
        event: &Event,
    ) -> Result<Written, Error> {
        if !self.other_notices.is_empty() {
            return Box::pin(self.write_with_other_notices(app, order, event)).await;
        }

        let Self { trigger, recipient, by, .. } = *self;
        let trigger = trigger.once_paid(order);
        let Deduction { order: deducted, is_amount_open } =
            Box::pin(Deduction::make(app, order, trigger)).await;
        let order = deducted.as_deref().unwrap_or(order);

        let (to, can_sign_in) = self.address(app, order).await?;
        if to.is_empty() {
            return Ok(Written::Nothing);
        }
        let disputed = Box::pin(DisputedDates::read(app, order, trigger, &to)).await?;
        if disputed.is_announced {
            return Ok(Written::Nothing);
        }

        if !self.admit(app, order, event).await {
            return Ok(Written::OverBudget);
        }

        if is_open_renewal(order) || (trigger == Trigger::Sold && cards::cover(order)) {
            return Box::pin(write_season(app, (order, event), trigger, to, Vec::new())).await;
        }
        if self.with_other_dates {
            let mut dates = Box::pin(dates_with_tickets(app, order.clone(), trigger)).await?;
            dates.retain(|(date, _)| have_one_buyer(order, date));

            if brings_cards(trigger, order, &dates) {
                return Box::pin(write_season(app, (order, event), trigger, to, dates)).await;
            }
            if !matches!(dates.as_slice(), [(only, _)] if only.id == order.id) {
                let of_buyer = |(order, event): (StoredOrder, Event)| {
                    let person = Person::of(order.user);
                    PersonsDate { order, event, trigger, person, can_sign_in: true }
                };
                let dates = dates.into_iter().map(of_buyer).collect();
                return Box::pin(write_combined(app, (order, event), to, dates)).await;
            }
        }

        let person = self.person();
        let mut other_dates = disputed.others;
        let may_bring_cards = recipient == order.user && cards::were_replaced_for(order);
        if matches!(trigger, Trigger::Reinstated { .. })
            && (may_bring_cards || !other_dates.is_empty())
        {
            let own = PersonsDate {
                order: order.clone(),
                event: event.clone(),
                trigger,
                person,
                can_sign_in,
            };
            other_dates.push(own);
            return Box::pin(write_reinstated(app, (order, event), trigger, to, other_dates)).await;
        }
        let old = match self.with_old_order {
            true => Box::pin(read_old_order(app, order, by, &to)).await?,
            false => None,
        };

        let printer = read_printer(app, order, event.clone()).await?;
        let details =
            Box::pin(Details::read(app, (order, event), (trigger, by), (recipient, &to))).await?;
        let other_dates = other_dates.into_iter().map(|date| date.event).collect();
        let details = Details { other_dates, other_users: person.other_users, ..details };
        let details = Details { is_amount_open, ..details };
        let bill = Bill::of_printer(app, &printer).await;
        let language = order_language(app, event, order, attributes_of(order)).await;
        let (renderer, app, order) = (app, app.clone(), order.clone());
        let write = move || {
            let (order, base_url) = ((&order, &printer.event), &printer.brand.base_url);
            let notification =
                Notification::with_details(&app, trigger, order, recipient, base_url, details);
            let notification = Notification { can_sign_in, ..notification };
            let Some(old) = old else {
                return notification.email(to, &printer, &bill, &app.tickets);
            };

            let (OldOrder { order, event, trigger }, old_printer, details) = *old;
            let date = (&order, &event);
            let old =
                Notification::with_details(&app, trigger, date, order.user, base_url, details);
            notification.move_email(to, &printer, &bill, &app.tickets, (&old, &old_printer))
        };
        let written = renderer.render(move || language.sync_scope(write)).await;
        let email = written.map_err(|problem| unavailable(problem.code().as_str()))?;
        Ok(Written::Email(Box::new(email)))
    }

    /// Writes one email for those of this notice and its others that still apply. Those that have another address by now
    /// leave it, and are queued on their own.
    async fn write_with_other_notices(
        &mut self,
        app: &App,
        order: &StoredOrder,
        event: &Event,
    ) -> Result<Written, Error> {
        let mut notices = vec![&*self];
        notices.extend(&self.other_notices);

        let mut to = String::new();
        let mut dates: Vec<PersonsDate> = Vec::new();
        let mut elsewhere = Vec::new();
        for (position, notice) in notices.into_iter().enumerate() {
            let Some((address, date)) = Box::pin(notice.read_date(app)).await? else { continue };
            if dates.is_empty() {
                to.clone_from(&address);
            }
            if address == to {
                dates.push(date);
            } else {
                // The first notice that applies chooses the address, so this is one of the others.
                elsewhere.push((position - 1, date.order));
            }
        }
        dates.sort_by_key(|date| date.event.spec.date_ms);
        Box::pin(self.queue_apart(app, &elsewhere)).await?;

        if dates.is_empty() {
            return Ok(Written::Nothing);
        }
        if !self.admit(app, order, event).await {
            return Ok(Written::OverBudget);
        }
        Box::pin(write_combined(app, (order, event), to, dates)).await
    }

    /// Moves the other notices at these ascending positions into one new entry of the queue. Each comes with its order.
    async fn queue_apart(
        &mut self,
        app: &App,
        leaving: &[(usize, StoredOrder)],
    ) -> Result<(), Error> {
        let Some(((first, order), rest)) = leaving.split_first() else { return Ok(()) };
        let other_notices =
            rest.iter().map(|(position, _)| self.other_notices[*position].clone()).collect();
        let notice = Self { other_notices, ..self.other_notices[*first].clone() };

        let queued = app.email_queue.enqueue(&app.inventory, notice.job(order, Priority::Bulk));
        queued.await.map_err(|problem| unavailable(problem.code().as_str()))?;

        for (position, _) in leaving.iter().rev() {
            self.other_notices.remove(*position);
        }
        Ok(())
    }

    /// Returns the recipient's address and their booking as they are now; `None` if there is nothing or nobody to tell.
    async fn read_date(&self, app: &App) -> Result<Option<(String, PersonsDate)>, Error> {
        let Some((order, event)) = read_order(app, self.booking).await? else { return Ok(None) };
        let (address, can_sign_in) = self.address(app, &order).await?;
        if address.is_empty() || !self.applies(&order, &event) {
            return Ok(None);
        }

        let (trigger, person) = (self.trigger, self.person());
        Ok(Some((address, PersonsDate { order, event, trigger, person, can_sign_in })))
    }

    /// Writes the email of a notice from the queue, if it still applies.
    pub(super) async fn write_if_due(&mut self, app: &App) -> Result<Written, Error> {
        let Some((mut order, mut event)) = read_order(app, self.booking).await? else {
            return Ok(Written::Nothing);
        };

        // The new tickets of a move have ended meanwhile, but the news of the old ones and of the money is still due.
        if self.with_old_order
            && !self.applies(&order, &event)
            && let Some(old) = Box::pin(OldOrder::read(app, &order)).await?
        {
            let notice = Self::new(&old.order, old.trigger, self.by, Person::of(old.order.user));
            *self = Self { is_admitted: self.is_admitted, ..notice };
            (order, event) = (old.order, old.event);
        }

        if self.has_one_date() && !self.applies(&order, &event) {
            return Ok(Written::Nothing);
        }
        Box::pin(self.write(app, &order, &event)).await
    }
}

/// Returns the address of a recipient, which may be empty, and whether they can open the order's pages.
pub(super) async fn address_of(
    app: &App,
    order: &StoredOrder,
    recipient: UserId,
) -> Result<(String, bool), Error> {
    Ok(match Owner::of(order).contact(order, recipient) {
        Contact::Address(address) => (address.to_owned(), true),
        Contact::User(user) => none_if_missing(app.inventory.person(user).await)?
            .map(|person| (person.address().to_owned(), person.kind == UserKind::Account))
            .unwrap_or_default(),
        Contact::Nobody => (String::new(), false),
    })
}

pub(super) async fn read_printer(
    app: &App,
    order: &StoredOrder,
    event: Event,
) -> Result<Printer, Error> {
    let printer = Printer::read(app, event, order.booking.clone()).await;
    let printer = printer.map_err(|problem| unavailable(problem.code().as_str()))?;
    Ok(Box::pin(printer.with_poster(app)).await)
}

/// Reads what the email of a move says about the order that `new` was moved from.
async fn read_old_order(
    app: &App,
    new: &StoredOrder,
    by: UserId,
    to: &str,
) -> Result<Option<Box<(OldOrder, Printer, Details)>>, Error> {
    let Some(mut old) = OldOrder::read(app, new).await? else { return Ok(None) };
    let deduction = Box::pin(Deduction::make(app, &old.order, old.trigger)).await;
    if let Some(deducted) = deduction.order {
        old.order = *deducted;
    }
    let OldOrder { order, event, trigger } = &old;

    // The email links to the old order, which may have got another buyer while it was queued.
    if address_of(app, order, order.user).await?.0 != to {
        return Ok(None);
    }

    let printer = read_printer(app, order, event.clone()).await?;
    let details = Details::read(app, (order, event), (*trigger, by), (order.user, to)).await?;
    let details = Details { is_amount_open: deduction.is_amount_open, ..details };
    Ok(Some(Box::new((old, printer, details))))
}

/// True if an email about all `dates` of the order's buyer has their season cards instead of their tickets.
fn brings_cards(trigger: Trigger, order: &StoredOrder, dates: &[(StoredOrder, Event)]) -> bool {
    let has_new_cards = dates.iter().any(|(date, _)| cards::were_replaced_for(date));
    match trigger {
        Trigger::Changed(TicketChange::Renewed { .. }) => has_new_cards,
        // A ticket that was used keeps its first code when all others are replaced, but its card is of no use.
        Trigger::Resent { .. } => {
            has_new_cards
                || (cards::cover(order) && dates.iter().any(|(date, _)| cards::admit_to(date)))
        }
        _ => false,
    }
}

/// Writes the email about a reversed chargeback, for all `dates` of its recipient. A season card that was replaced while
/// the tickets were void has not been sent yet, so the subscriber gets their cards.
async fn write_reinstated(
    app: &App,
    first: (&StoredOrder, &Event),
    trigger: Trigger,
    to: String,
    mut dates: Vec<PersonsDate>,
) -> Result<Written, Error> {
    dates.sort_by_key(|date| date.event.spec.date_ms);

    let is_buyer = dates.iter().all(|date| date.person.user == date.order.user);
    let has_new_cards = dates.iter().any(|date| cards::were_replaced_for(&date.order));
    if is_buyer && has_new_cards {
        let linked: Vec<_> = dates.into_iter().map(|date| (date.order, date.event)).collect();
        return Box::pin(write_season(app, first, trigger, to, linked)).await;
    }
    Box::pin(write_combined(app, first, to, dates)).await
}

/// Writes the offer of a renewal, or the cards of a season ticket that is sold. The email links to the `linked` dates.
async fn write_season(
    app: &App,
    (order, event): (&StoredOrder, &Event),
    trigger: Trigger,
    to: String,
    linked: Vec<(StoredOrder, Event)>,
) -> Result<Written, Error> {
    let email = if order.ledger.season.is_some() && !order.state.was_sold() {
        Box::pin(write_offer(app, (order, event), to, None)).await?
    } else {
        let printer = read_printer(app, order, event.clone()).await?;
        let language = order_language(app, event, order, attributes_of(order)).await;
        let season = Box::pin(SeasonCards::of(app, order.clone())).await?;
        let dates = Vec::from_iter(season.iter().flat_map(|it| &it.dates).map(|it| &*it.1));
        let posters = Box::pin(season_cards::posters(app, &dates)).await;
        let own = app.clone();
        let write = move || {
            season.map(|it| season_email(&own, trigger, to, (&it, &printer), &linked, posters))
        };
        app.render(move || language.sync_scope(write))
            .await
            .map_err(|problem| unavailable(problem.code().as_str()))?
    };
    let dedup_key = Some(trigger.dedup_key(order, order.user));
    Ok(email.map_or(Written::Nothing, |it| Written::Email(Box::new(Email { dedup_key, ..it }))))
}

/// Writes the offer of a renewal as it is now: for the first time, or because of `news`.
pub(super) async fn write_offer(
    app: &App,
    (lead, event): (&StoredOrder, &Event),
    to: String,
    news: Option<News>,
) -> Result<Option<Email>, Error> {
    // The mark precedes the reading of the terms, so a cancellation that those lack gets an email of its own.
    if !is_open_renewal(lead) || !Box::pin(offer_email::begin(app, lead)).await? {
        return Ok(None);
    }

    // The feed reports a renewal with its first date. Nobody is told of it before the others are held too.
    let terms = Box::pin(offered_terms(app, lead)).await;
    let terms = terms.map_err(|problem| unavailable(problem.code().as_str()))?;
    let Some((completed, terms)) = terms else { return Ok(None) };

    // A lead that was corrected meanwhile has a link that the earlier address must not get.
    if buyer_email(&completed) != buyer_email(lead) {
        return Ok(None);
    }
    let lead = &completed;

    let stored = app.fresh_attributes(SeasonRecord::of(terms.season_id())).await?;
    let message = stored.get(keys::season::RENEWAL_MESSAGE)?;
    let printer = read_printer(app, lead, event.clone()).await?;
    let language = order_language(app, event, lead, attributes_of(lead)).await;

    // A renewal that has moved to this date has had the organiser's message, and needs the reason for a second offer.
    let season = terms.priced_season();
    let has_moved = news.is_none()
        && subscription::read(app, &season, lead).await?.next_date == Some(lead.event);
    let reason = || {
        t!(
            "The first date of your renewal is cancelled. This offer is for the other dates, and your earlier link no longer works."
        )
        .to_owned()
    };
    let message = if has_moved { Some(language.sync_scope(reason)) } else { message };

    let dates = Vec::from_iter(season.remaining().map(|date| &**date));
    let places = Vec::from_iter(terms.typed_places().into_iter().map(|(place, _)| place));
    let posters = Box::pin(season_cards::posters(app, &dates)).await;
    let singles = Box::pin(singles::total(app, &dates, &places)).await;
    Ok(language.sync_scope(|| {
        renewal_email(app, to, &terms, (lead, &printer), (news, message), (posters, singles))
    }))
}

async fn write_combined(
    app: &App,
    (first, event): (&StoredOrder, &Event),
    to: String,
    orders: Vec<PersonsDate>,
) -> Result<Written, Error> {
    let (mut dates, mut news) = (Vec::new(), Vec::new());
    for PersonsDate { order, event, trigger, person, can_sign_in } in orders {
        news.push((trigger, person, can_sign_in));
        let printer = read_printer(app, &order, event).await?;
        let bill = Bill::of_printer(app, &printer).await;
        dates.push((order, printer, bill));
    }
    let (language, own) =
        (order_language(app, event, first, attributes_of(first)).await, app.clone());
    let written =
        app.render(move || language.sync_scope(|| combined_email(&own, to, &dates, news))).await;
    let email = written.map_err(|problem| unavailable(problem.code().as_str()))?;
    Ok(email.map_or(Written::Nothing, |it| Written::Email(Box::new(it))))
}

pub(super) async fn read_order(
    app: &App,
    id: BookingId,
) -> Result<Option<(StoredOrder, Event)>, Error> {
    let Some(order) = none_if_missing(app.inventory.order_with_event(id).await)? else {
        return Ok(None);
    };
    Ok(find::optional(find::event_with(app, &order).await)?.map(|event| (order, event)))
}

/// Returns an order's attributes, if they were read with it.
pub(super) fn attributes_of(order: &StoredOrder) -> Option<&Attributes> {
    order.related.as_ref().map(|it| &it.attributes)
}
