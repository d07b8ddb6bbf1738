//! All settings of an event, and copying them to another date in the same hall.
//!
//! Only differences are written, and each command sets a value, so a copy can be repeated after any failure.
//! A date is checked before its first command. If it refuses one all the same, it gets its earlier values back.

mod checks;

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_base::time;
use api_domain::now::Now;
use futures_util::future::{try_join, try_join4};
use rowlock_client::blocked::Blocked;
use rowlock_client::buyers::BuyerRules;
use rowlock_client::queue::{QueuePhase, QueueRules};
use rowlock_client::risk::RiskLimits;
use rowlock_client::terms::{
    AccessCode, Capacity, Channel, Day, EventTerms, Promotion, TicketType,
};
use rowlock_client::types::{
    Event, EventId, EventPatch, EventSpec, EventState, RequestKey, UserId,
};
use rowlock_client::waitlist::WaitlistRules;
use rowlock_client::{Client, Error};
use rowlock_facts::attributes::keys::event::{RUN, SEASONS};
use rowlock_facts::attributes::{self, AttributesOf, Patch};
use rowlock_facts::hall_operation;
use rowlock_proto::ErrorCode;
use rowlock_types::stored_texts;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::shift::Shift;
use crate::app::App;
use crate::events::code_dates::{self, CodeKind, MovedEnd};
use crate::events::late_sales;
use crate::operations::{Run, fingerprint};
use crate::terms::codes;

/// Limits of one command; the core has the same.
const SEATS_PER_COMMAND_MAX: usize = 10_000;
const CODES_PER_COMMAND_MAX: usize = 1_000;

/// A part of an event's settings.
///
/// `details` is the name, description, category, picture and `soldBy`. `times` is the doors, the end and both ends of the sale.
/// `limits` includes `holdSeconds` and `maxSeatsPerUser`. `promotions`, `channels`, `blocked` and `waitingRoom` add what
/// a date lacks, and leave its own. They also close promotions and revoke access codes.
// Parts are copied in this order: capacities name ticket types, and times follow the start of sale.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = EventPart)]
pub(super) enum Part {
    Details,
    SaleStart,
    Times,
    Prices,
    TicketTypes,
    Capacities,
    Fees,
    Taxes,
    RefundPolicy,
    Transfers,
    Limits,
    Risk,
    Waitlist,
    Promotions,
    Channels,
    Blocked,
    WaitingRoom,
}

impl Part {
    /// The parts that a new date takes. It has its start of sale already.
    pub(super) const OF_NEW_DATE: [Self; 16] = [
        Self::Details,
        Self::Times,
        Self::Prices,
        Self::TicketTypes,
        Self::Capacities,
        Self::Fees,
        Self::Taxes,
        Self::RefundPolicy,
        Self::Transfers,
        Self::Limits,
        Self::Risk,
        Self::Waitlist,
        Self::Promotions,
        Self::Channels,
        Self::Blocked,
        Self::WaitingRoom,
    ];
}

#[derive(Clone)]
pub(super) struct Settings {
    /// The time at which they were read.
    pub(super) now: Now,
    /// If true, copies keep the times of codes that outlast the event.
    pub(super) keeps_code_dates: bool,
    pub(super) event: Event,
    pub(super) attributes: AttributesOf<EventId>,
    pub(super) terms: EventTerms,
    codes: Vec<AccessCode>,
    pub(super) buyer_rules: BuyerRules,
    pub(super) risk: RiskLimits,
    pub(super) waitlist: WaitlistRules,
    blocked: Blocked,
    /// The seats of each channel that a season has. `terms` lacks those channels.
    season_seats: Vec<Vec<u32>>,
    /// The channel of the late sale, if the event has one.
    late_channel: Option<String>,
    /// `None` if the event has no waiting room, or has closed it.
    waiting_room: Option<QueueRules>,
}

async fn open_waiting_room(inventory: &Client, id: EventId) -> Result<Option<QueueRules>, Error> {
    match inventory.queue(id).await {
        Ok(found) => Ok((found.value.phase != QueuePhase::Closed).then_some(found.value.rules)),
        Err(error) if error.code() == Some(ErrorCode::QueueNotFound) => Ok(None),
        Err(error) => Err(error),
    }
}

impl Settings {
    pub(super) async fn read(app: &App, id: EventId) -> Result<Box<Self>, Error> {
        let inventory = &app.inventory;
        let sale = Box::pin(try_join4(
            inventory.event(id),
            app.fresh_attributes(id),
            inventory.terms(id, 0, 0),
            inventory.blocked(id),
        ));
        let buyers = Box::pin(try_join4(
            inventory.buyer_rules(id),
            inventory.risk(id, 0, 1),
            inventory.waitlist(id),
            open_waiting_room(inventory, id),
        ));
        let ((event, attributes, terms, blocked), (buyer_rules, risk, waitlist, waiting_room)) =
            try_join(sale, buyers).await?;
        let mut terms = terms.value;
        // A season's dates are fixed, so no other date gets its channel.
        let seasons = attributes.entries(SEASONS)?;
        let of_seasons = terms
            .channels
            .extract_if(.., |(channel, ..)| seasons.iter().any(|(_, name)| *name == channel.name));
        let season_seats = of_seasons.map(|(.., seats)| seats).collect();

        // Reserved places belong to a change of this date alone, which releases them.
        let mut blocked = blocked.value;
        let reservations = [stored_texts::RESERVED_REASON, hall_operation::RESERVED_REASON];
        blocked.seats.retain(|it| !reservations.contains(&it.reason.as_str()));
        blocked.places.retain(|it| !reservations.contains(&it.reason.as_str()));

        let has_codes = !terms.channels.is_empty();
        let late_sale = match has_codes {
            true => late_sales::Names::find(app, &event.value, &attributes).await?,
            false => None,
        };

        Ok(Box::new(Self {
            now: time::now(event.at),
            keeps_code_dates: false,
            event: event.value,
            attributes,
            codes: if has_codes { codes::access_codes(app, id).await? } else { Vec::new() },
            terms,
            buyer_rules,
            risk: risk.value.limits,
            waitlist: waitlist.value.rules,
            blocked,
            season_seats,
            late_channel: late_sale.map(|names| names.channel),
            waiting_room,
        }))
    }

    pub(super) const fn spec(&self) -> &EventSpec {
        &self.event.spec
    }

    /// True if these are the seats that changes of the plan have removed.
    pub(super) fn has_removed(&self, seats: &BTreeSet<u32>) -> bool {
        self.blocked.removed == *seats
    }

    /// Returns a hash of one of the parts that have no fields, without the counts that sales change.
    pub(super) fn fingerprint_of(&self, part: Part) -> Option<u64> {
        let text = if part == Part::Promotions {
            format!("{:?}", Vec::from_iter(self.terms.promotions.iter().map(|(it, _)| it)))
        } else if part == Part::Channels {
            let channels = self.terms.channels.iter().map(|(it, _, seats)| (it, seats));
            let codes = self.codes.iter().map(|it| (&it.code, it.revoked));
            format!("{:?}", (Vec::from_iter(channels), Vec::from_iter(codes)))
        } else if part == Part::Blocked {
            format!("{:?}", self.blocked)
        } else if part == Part::WaitingRoom {
            format!("{:?}", self.waiting_room)
        } else {
            return None;
        };
        Some(fingerprint(&text))
    }

    fn ticket_types(&self) -> Vec<TicketType> {
        self.terms.ticket_types.iter().map(|(it, _)| it.clone()).collect()
    }

    /// Returns the warnings about the codes that are copied to an event at `date_ms`.
    pub(super) fn warnings(
        &self,
        date_ms: u64,
        is_copied: impl Fn(CodeKind, &str) -> bool,
    ) -> Vec<MovedEnd> {
        let from = &self.event;
        let shift = Shift { from, to: &EventSpec { date_ms, ..from.spec.clone() } };
        code_dates::warnings(from, &self.terms, |kind, name, ends_ms| {
            shift
                .with_date(ends_ms)
                .ok()
                .filter(|_| !self.keeps_code_dates && is_copied(kind, name))
        })
    }

    /// Returns the settings with the indexes that their places have in the plan of `to`, matched by label. Places that
    /// either plan has lost are left out, except that a new date loses them too.
    async fn with_places_of(&self, app: &App, to: &Self) -> Result<Box<Self>, Error> {
        let (own, other) = (app.layout_of(&self.event).await?, app.layout_of(&to.event).await?);
        let is_same = self.spec().map == to.spec().map;
        let find = |&seat: &u32| match own.place(seat).filter(|_| !is_same) {
            Some(it) => other.find(&it.section.name, &it.row.label, &it.seat.label),
            None => Some(seat),
        };
        let mut matched = Box::new(self.clone());
        let match_seats = |seats: &[u32]| -> Vec<u32> {
            seats
                .iter()
                .filter_map(find)
                .filter(|seat| !to.blocked.removed.contains(seat))
                .collect()
        };
        let Self { terms, blocked, .. } = &mut *matched;
        let removed = &mut blocked.removed;

        let is_new = !to.attributes.has(RUN);
        if !is_new {
            for group in &mut blocked.seats {
                group.seats.retain(|seat| !removed.contains(seat));
            }
            removed.clear();
        }

        *removed = match_seats(&Vec::from_iter(removed.iter().copied())).into_iter().collect();
        let allocated = terms.channels.iter_mut().map(|(.., seats)| seats);
        for seats in allocated.chain(blocked.seats.iter_mut().map(|it| &mut it.seats)) {
            *seats = match_seats(seats);
        }
        blocked.places.retain_mut(|it| {
            let name = own.area_name(it.area);
            let found = (0..)
                .zip(&other.map.areas)
                .find(|(_, area)| area.name == name && area.capacity > 0);
            is_same || found.map(|(index, _)| it.area = index).is_some()
        });
        Ok(matched)
    }

    /// Refuses if a new event with this `spec` could not take all settings.
    pub(super) fn check_new_date(&self, step: &Run, spec: &EventSpec) -> Result<(), Problem> {
        let mut new = Box::new(self.clone());
        (new.event.spec, new.event.state) = (spec.clone(), EventState::Draft);
        (new.attributes, new.waiting_room) = (AttributesOf::default(), None);
        new.terms.promotions.clear();
        new.terms.channels.clear();
        new.terms.capacities.clear();
        new.codes.clear();
        new.season_seats.clear();

        Copying::new(step, self, &new, &BTreeSet::from(Part::OF_NEW_DATE)).check_settings()
    }

    /// Copies these parts to another event.
    pub(super) async fn copy_to(
        &self,
        step: &Run,
        before: Box<Self>,
        parts: &BTreeSet<Part>,
    ) -> Result<(), Problem> {
        let mut to = before.clone();
        if parts.contains(&Part::SaleStart) {
            if self.spec().sale_start_ms >= to.spec().date_ms {
                return Err(Problem::invalid("the sale would open after this date has begun"));
            }
            to.event.spec.sale_start_ms = self.spec().sale_start_ms;
        }

        let has_places = parts.contains(&Part::Channels) || parts.contains(&Part::Blocked);
        let matched = match has_places {
            true => Some(Box::pin(self.with_places_of(&step.app, &to)).await?),
            false => None,
        };
        let copying = Copying::new(step, matched.as_deref().unwrap_or(self), &to, parts);
        copying.check_settings()?;
        Box::pin(copying.check_sales()).await?;

        match Box::pin(copying.write()).await {
            Err(problem) if problem.status().is_client_error() => {
                Box::pin(before.write_back(step, parts)).await?;
                Err(problem)
            }
            written => written,
        }
    }

    /// Gives an event these values again, after it has refused a part of a copy.
    async fn write_back(&self, step: &Run, parts: &BTreeSet<Part>) -> Result<(), Problem> {
        let current = match Box::pin(Self::read(&step.app, self.event.id)).await {
            Err(Error::Refused(_)) => return Ok(()),
            read => read?,
        };

        // The other parts only add what was lacking, and buyers may have used that already.
        let copying = Copying::new(step, self, &current, parts);
        for &part in parts.range(..Part::Promotions) {
            match Box::pin(copying.part(part)).await {
                Err(problem) if problem.status().is_server_error() => return Err(problem),
                Ok(()) | Err(_) => {}
            }
        }
        Ok(())
    }
}

struct Copying<'a> {
    step: &'a Run,
    app: &'a App,
    from: &'a Settings,
    to: &'a Settings,
    id: EventId,
    parts: &'a BTreeSet<Part>,
    user: UserId,
    now_ms: u64,
}

impl<'a> Copying<'a> {
    fn new(step: &'a Run, from: &'a Settings, to: &'a Settings, parts: &'a BTreeSet<Part>) -> Self {
        let (id, now_ms) = (to.event.id, to.now.ms());
        Self { step, app: &step.app, from, to, id, parts, user: step.by, now_ms }
    }

    async fn write(&self) -> Result<(), Problem> {
        for &part in self.parts {
            Box::pin(self.part(part)).await?;
        }
        Box::pin(self.attributes()).await
    }

    fn key(&self) -> RequestKey {
        self.step.request.step_key()
    }

    const fn shift(&self) -> Shift<'_> {
        Shift { from: &self.from.event, to: self.to.spec() }
    }

    fn period(&self, kind: CodeKind, period: (u64, u64)) -> Result<Option<(u64, u64)>, Problem> {
        let keeps_dates = self.from.keeps_code_dates && kind.is_announced(&self.from.event, period);
        self.shift().period(period, keeps_dates, self.now_ms)
    }

    async fn patch(&self, patch: EventPatch) -> Result<(), Problem> {
        self.app.inventory.update_event(self.id, patch, self.user, self.key()).await?;
        Ok(())
    }

    async fn part(&self, part: Part) -> Result<(), Problem> {
        let Self { from, to, id, user, .. } = *self;
        let (inventory, key, spec) = (&self.app.inventory, self.key(), from.spec());
        match part {
            Part::Details => {
                let other = |new: &String, old: &String| (new != old).then(|| new.clone());
                let patch = EventPatch {
                    name: other(&spec.name, &to.spec().name),
                    description: other(&spec.description, &to.spec().description),
                    category: other(&spec.category, &to.spec().category),
                    image_url: other(&spec.image_url, &to.spec().image_url),
                    ..EventPatch::default()
                };
                self.patch(patch).await?;
            }
            Part::SaleStart => {
                let sale_start_ms = Some(spec.sale_start_ms);
                self.patch(EventPatch { sale_start_ms, ..EventPatch::default() }).await?;
            }
            Part::Times => self.times().await?,
            Part::Prices if spec.prices != to.spec().prices => {
                inventory.reprice(id, spec.prices.clone(), user, key).await?;
            }
            Part::TicketTypes if from.ticket_types() != to.ticket_types() => {
                inventory.set_ticket_types(id, from.ticket_types(), user, key).await?;
            }
            Part::Capacities => {
                if let Some(capacities) = self.new_capacities()? {
                    inventory.set_capacities(id, capacities, user, key).await?;
                }
            }
            Part::Fees => self.fees().await?,
            Part::Taxes => {
                let (taxes, additional) =
                    (&from.terms.taxes, &from.terms.price_rules.additional_taxes);
                if (taxes, additional) != (&to.terms.taxes, &to.terms.price_rules.additional_taxes)
                {
                    let (taxes, additional) = (taxes.clone(), additional.clone());
                    inventory.set_additional_taxes(id, taxes, additional, user, key).await?;
                }
            }
            Part::RefundPolicy if from.terms.refund_policy != to.terms.refund_policy => {
                inventory.set_refund_policy(id, from.terms.refund_policy, user, key).await?;
            }
            Part::Limits => self.limits().await?,
            Part::Risk if from.risk != to.risk => {
                let seller = rowlock_client::Principal::seller(user);
                inventory.set_risk_limits(id, from.risk, seller, key).await?;
            }
            Part::Waitlist if from.waitlist != to.waitlist => {
                inventory.set_waitlist(id, from.waitlist, user, key).await?;
            }
            Part::Promotions => self.promotions().await?,
            Part::Channels => self.channels().await?,
            Part::Blocked => self.blocked().await?,
            Part::WaitingRoom => self.waiting_room().await?,
            // Both events have the same, or the part consists of attributes.
            Part::Prices
            | Part::TicketTypes
            | Part::RefundPolicy
            | Part::Risk
            | Part::Waitlist
            | Part::Transfers => {}
        }
        Ok(())
    }

    async fn attributes(&self) -> Result<(), Problem> {
        let is_chosen = |copying| match copying {
            attributes::Copying::NotCopied => false,
            attributes::Copying::WithDetails => self.parts.contains(&Part::Details),
            attributes::Copying::WithTransfers => self.parts.contains(&Part::Transfers),
        };
        let copied = self.to.attributes.copied_from(&self.from.attributes, is_chosen);

        let patch = Patch::between(&self.to.attributes, &copied);
        Ok(self.app.set_attributes(self.id, patch, self.user, self.key()).await?)
    }

    async fn times(&self) -> Result<(), Problem> {
        let Self { app, id, user, .. } = *self;
        let (from, to) = (&self.from.event, &self.to.event);
        let ends_ms = self.shift().with_date(from.life.sale_ends_ms)?;
        let late_sale = Box::pin(late_sales::prepare_end(self.step, to, ends_ms)).await?;

        let times = (from.life.doors_before_ms, from.life.lasts_ms);
        if times != (to.life.doors_before_ms, to.life.lasts_ms) {
            app.inventory.set_event_times(id, times, user, self.key()).await?;
        }
        let desk_ends_ms = self.shift().with_date(from.desk_ends_ms)?;
        if desk_ends_ms != to.desk_ends_ms {
            app.inventory.set_desk_sale_end(id, desk_ends_ms, user, self.key()).await?;
        }
        if ends_ms != to.life.sale_ends_ms {
            app.inventory.set_sale_end(id, ends_ms, user, self.key()).await?;
        }
        Ok(late_sales::set_end(self.step, to, late_sale, ends_ms).await?)
    }

    /// Returns the capacities that the date is to get, unless it has them.
    fn new_capacities(&self) -> Result<Option<Vec<Capacity>>, Problem> {
        let all = &self.from.terms.capacities;
        let days: Vec<Day> = all.iter().filter_map(|(it, _)| it.day).collect();
        let types = self.from.ticket_types();
        let mut capacities = Vec::new();
        for (it, _) in all {
            let day = it.day.map(|day| self.shift().day(day, &days)).transpose()?;
            let mut capacity = Capacity { day, ..it.clone() };
            // A capacity may still name a type that is no longer on sale, and that the other date never had.
            capacity.ticket_types.retain(|name| types.iter().any(|known| known.name == *name));
            if !capacity.ticket_types.is_empty() {
                capacities.push(capacity);
            }
        }

        let is_same = capacities.iter().eq(self.to.terms.capacities.iter().map(|(it, _)| it));
        Ok((!is_same).then_some(capacities))
    }

    async fn fees(&self) -> Result<(), Problem> {
        let Self { app, from, to, id, user, .. } = *self;
        let (fees, waived) = (&from.terms.fees, &from.terms.price_rules.waived_fees);
        if (fees, waived) == (&to.terms.fees, &to.terms.price_rules.waived_fees) {
            return Ok(());
        }
        app.inventory.set_waivable_fees(id, fees.clone(), waived.clone(), user, self.key()).await?;
        Ok(())
    }

    async fn limits(&self) -> Result<(), Problem> {
        let Self { app, from, to, id, user, .. } = *self;
        if from.buyer_rules != to.buyer_rules {
            let set = app.inventory.set_buyer_rules(id, from.buyer_rules, user, self.key()).await;
            app.buyer_rules.invalidate(id);
            set?;
        }
        if from.terms.limits != to.terms.limits {
            app.inventory.set_limits(id, from.terms.limits, user, self.key()).await?;
        }
        let patch = EventPatch {
            hold_ttl_ms: Some(from.spec().hold_ttl_ms),
            max_seats_per_user: Some(from.spec().max_seats_per_user),
            ..EventPatch::default()
        };
        self.patch(patch).await
    }

    /// Returns the open promotions that the date is to have, with its own times.
    fn copied_promotions(&self) -> Result<Vec<Promotion>, Problem> {
        let own = self.to.terms.promotions.iter().map(|(it, _)| (it.code.as_str(), it));
        let own: BTreeMap<&str, &Promotion> = own.collect();

        let mut copied = Vec::new();
        for (it, _) in self.from.terms.promotions.iter().filter(|(it, _)| !it.closed) {
            // A promotion never changes, so one that the date has keeps its times. The cluster refuses other terms.
            let period = match own.get(it.code.as_str()) {
                Some(known) => Some((known.from_ms, known.until_ms)),
                None => self.period(CodeKind::Promotion, (it.from_ms, it.until_ms))?,
            };
            if let Some((from_ms, until_ms)) = period {
                copied.push(Promotion { from_ms, until_ms, ..it.clone() });
            }
        }
        Ok(copied)
    }

    async fn promotions(&self) -> Result<(), Problem> {
        let Self { app, from, to, id, user, .. } = *self;
        for promotion in self.copied_promotions()? {
            app.inventory.add_promotion(id, promotion, user, self.key()).await?;
        }

        for (it, _) in from.terms.promotions.iter().filter(|(it, _)| it.closed) {
            if to.terms.promotions.iter().any(|(known, _)| known.code == it.code && !known.closed) {
                app.inventory.close_promotion(id, &it.code, user, self.key()).await?;
            }
        }
        Ok(())
    }

    /// Returns the channels that the date is to have, with its own times, and their seats.
    fn copied_channels(&self) -> Result<Vec<(Channel, &[u32])>, Problem> {
        let Self { from, to, .. } = *self;
        let mut copied = Vec::new();
        for (it, _, seats) in &from.terms.channels {
            let known = to.terms.channels.iter().find(|(known, ..)| known.name == it.name);
            let has_ended = it.released || known.is_some_and(|(known, ..)| known.released);
            // The late sale follows from the end of sale.
            let is_late_sale =
                from.late_channel.iter().chain(&to.late_channel).any(|name| *name == it.name);
            if has_ended || is_late_sale {
                continue;
            }

            let period = self.period(CodeKind::Channel, (it.opens_ms, it.closes_ms))?;
            if let Some((opens_ms, closes_ms)) = period {
                copied.push((Channel { opens_ms, closes_ms, ..it.clone() }, seats.as_slice()));
            }
        }
        Ok(copied)
    }

    async fn channels(&self) -> Result<(), Problem> {
        let Self { app, id, user, .. } = *self;
        for (channel, seats) in self.copied_channels()? {
            let name = channel.name.clone();
            app.inventory.put_channel(id, channel, user, self.key()).await?;
            for seats in seats.chunks(SEATS_PER_COMMAND_MAX) {
                let kept = app.inventory.keep_seats(id, &name, seats, user, self.key()).await;
                kept.map_err(|error| Problem::of_event(error, id))?;
            }
            self.access_codes(&name).await?;
        }
        Ok(())
    }

    async fn access_codes(&self, channel: &str) -> Result<(), Problem> {
        let Self { app, from, to, id, user, .. } = *self;
        let known: BTreeMap<&str, bool> =
            to.codes.iter().map(|it| (it.code.as_str(), it.revoked)).collect();
        let mut missing: BTreeMap<u32, Vec<String>> = BTreeMap::new();
        let mut revoked = Vec::new();
        for it in &from.codes {
            match (it.channel == channel, it.revoked, known.get(it.code.as_str())) {
                (true, false, None) => {
                    missing.entry(it.uses_max).or_default().push(it.code.clone())
                }
                (true, true, Some(false)) => revoked.push(it.code.clone()),
                _ => {}
            }
        }
        for (uses_max, codes) in missing {
            for codes in codes.chunks(CODES_PER_COMMAND_MAX) {
                let (codes, key) = (codes.to_vec(), self.key());
                app.inventory.add_codes(id, channel, uses_max, codes, user, key).await?;
            }
        }
        for codes in revoked.chunks(CODES_PER_COMMAND_MAX) {
            app.inventory.revoke_codes(id, codes.to_vec(), user, self.key()).await?;
        }
        Ok(())
    }

    async fn blocked(&self) -> Result<(), Problem> {
        let Self { app, from, to, id, user, .. } = *self;
        for it in &from.blocked.seats {
            if to.blocked.seats.contains(it) {
                continue;
            }
            for seats in it.seats.chunks(SEATS_PER_COMMAND_MAX) {
                let set = app.inventory.block_seats(id, seats, &it.reason, user, self.key()).await;
                set.map_err(|error| Problem::of_event(error, id))?;
            }
        }
        self.removed_seats().await?;

        for it in &from.blocked.places {
            if !to.blocked.places.contains(it) {
                let key = self.key();
                app.inventory.block_places(id, it.area, it.count, &it.reason, user, key).await?;
            }
        }
        Ok(())
    }

    /// Marks a new date's blocked seats as removed.
    async fn removed_seats(&self) -> Result<(), Problem> {
        let Self { app, from, to, id, user, .. } = *self;
        let map = to.spec().map;
        for seats in
            Vec::from_iter(from.blocked.removed.iter().copied()).chunks(SEATS_PER_COMMAND_MAX)
        {
            let marked = app.inventory.replace_map(id, map, map, seats, user, self.key()).await;
            marked.map_err(|error| Problem::of_event(error, id))?;
        }
        Ok(())
    }

    async fn waiting_room(&self) -> Result<(), Problem> {
        let Self { app, from, to, id, user, now_ms, .. } = *self;
        let Some(rules) = &from.waiting_room else { return Ok(()) };
        if let Some(known) = &to.waiting_room {
            if known.admission != rules.admission {
                app.inventory.set_queue_admission(id, rules.admission, user, self.key()).await?;
            }
            return Ok(());
        }
        let opens_ms = self.shift().with_sale_start(rules.opens_ms)?;
        // P8: a draw is fair only while its secret is unknown. The dates share the secret, so they must draw at the
        // same time. Otherwise the room is first come, first served.
        let rules = if opens_ms == rules.opens_ms && rules.draw_opens_ms > now_ms {
            rules.clone()
        } else {
            QueueRules {
                draw_opens_ms: opens_ms,
                opens_ms,
                reveal_by_ms: opens_ms,
                public_source: String::new(),
                ..rules.clone()
            }
        };
        app.inventory.open_queue(id, rules, user, self.key()).await?;
        Ok(())
    }
}
