//! Foresees a date's refusal of a copy before its first command, so that the date takes all of it or nothing.
//!
//! These are the cluster's rules, with its error codes. A rule here must never be stricter than the cluster's.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use rowlock_client::terms::{Capacity, Channel, Promotion};
use rowlock_client::types::EventState;
use rowlock_client::{Error, Refusal};
use rowlock_facts::attributes::keys::event::SEASONS;
use rowlock_proto::ErrorCode;
use rowlock_types::SEATS_PER_HOLD_MAX;
use rowlock_types::terms::about;

use super::{Copying, Part, SEATS_PER_COMMAND_MAX};
use crate::events::late_sales::{CHANNELS_MAX, CODES_MAX};
use crate::events::season_rules;
use crate::terms::codes::ExistingCodes;
use crate::terms::pricing::removed_taxed_fee;

/// Limit of an event's promotions; the core has the same.
const PROMOTIONS_MAX: usize = 10_000;

impl Copying<'_> {
    /// Compares the settings of the two events. It reads nothing, so the date need not exist yet.
    pub(super) fn check_settings(&self) -> Result<(), Problem> {
        let Self { from, to, parts, .. } = *self;
        let is_closed = to.event.state == EventState::Ended && !to.event.can_reopen;
        if is_closed && parts.iter().any(|&part| self.changes_terms(part)) {
            let detail = "this date's sale has ended for good, so its terms can't change";
            return Err(Problem::new(ErrorCode::EventStateConflict, detail));
        }

        if parts.contains(&Part::Times) {
            self.shift().with_date(from.event.life.sale_ends_ms)?;
            self.shift().with_date(from.event.desk_ends_ms)?;
        }
        if parts.contains(&Part::Capacities) {
            self.check_capacities()?;
        }
        if parts.contains(&Part::Fees)
            && !parts.contains(&Part::Taxes)
            && let Some(name) = removed_taxed_fee(&to.terms, &from.terms.fees)
        {
            let detail = format!("a tax of this date refers to the fee {name}; add taxes to parts");
            return Err(Problem::invalid(detail));
        }
        if parts.contains(&Part::Promotions) {
            self.check_promotions()?;
        }
        if parts.contains(&Part::Channels) {
            self.check_channels()?;
        }
        if let Some(rules) = from.waiting_room.as_ref().filter(|_| to.waiting_room.is_none())
            && parts.contains(&Part::WaitingRoom)
        {
            self.shift().with_sale_start(rules.opens_ms)?;
        }
        Ok(())
    }

    /// Compares the copy with the date's seasons, and with the places that are held or sold.
    pub(super) async fn check_sales(&self) -> Result<(), Problem> {
        let Self { app, from, to, id, parts, .. } = *self;
        let has_seasons = !to.attributes.ids(SEASONS)?.is_empty();

        if has_seasons && parts.contains(&Part::Times) && from.event.life.sale_ends_ms != 0 {
            let ends_ms = self.shift().with_date(from.event.life.sale_ends_ms)?;
            Box::pin(season_rules::foresee_sale_end(app, id, ends_ms)).await?;
        }
        if has_seasons
            && parts.contains(&Part::TicketTypes)
            && self.changes_terms(Part::TicketTypes)
        {
            Box::pin(season_rules::foresee_ticket_types(app, id, &from.ticket_types())).await?;
        }

        let mut wanted = BTreeSet::<u32>::new();
        if parts.contains(&Part::Channels) {
            wanted.extend(self.copied_channels()?.into_iter().flat_map(|(_, seats)| seats));
            for seat in to.terms.channels.iter().flat_map(|(.., seats)| seats) {
                wanted.remove(seat);
            }
        }
        if parts.contains(&Part::Blocked) {
            self.check_blocked_places()?;
            let new = from.blocked.seats.iter().filter(|it| !to.blocked.seats.contains(it));
            wanted.extend(new.flat_map(|it| &it.seats));
        }

        // A renewal that an earlier release has offered may not hold its seats on this date yet.
        if has_seasons && !wanted.is_empty() {
            app.hold_renewals_on(id).await?;
        }
        self.require_free(&Vec::from_iter(wanted)).await
    }

    /// True if a part has a command that an event refuses once its sale has ended for good.
    fn changes_terms(&self, part: Part) -> bool {
        let Self { from, to, .. } = *self;
        let (new, old) = (&from.terms, &to.terms);
        match part {
            Part::Times => {
                let ends_ms = self.shift().with_date(from.event.life.sale_ends_ms);
                ends_ms.is_ok_and(|ends_ms| ends_ms != to.event.life.sale_ends_ms)
            }
            Part::Prices => from.spec().prices != to.spec().prices,
            Part::TicketTypes => from.ticket_types() != to.ticket_types(),
            Part::Capacities => self.new_capacities().is_ok_and(|new| new.is_some()),
            Part::Fees => new.fees != old.fees,
            Part::Taxes => new.taxes != old.taxes,
            Part::RefundPolicy => new.refund_policy != old.refund_policy,
            Part::Limits => new.limits != old.limits,
            Part::Promotions => self.copied_promotions().is_ok_and(|all| !all.is_empty()),
            Part::Channels => self.copied_channels().is_ok_and(|all| !all.is_empty()),
            Part::Details
            | Part::SaleStart
            | Part::Transfers
            | Part::Risk
            | Part::Waitlist
            | Part::Blocked
            | Part::WaitingRoom => false,
        }
    }

    fn check_capacities(&self) -> Result<(), Problem> {
        for new in self.new_capacities()?.unwrap_or_default() {
            // The tickets of a smaller set of types count in this capacity too.
            let is_within = |old: &Capacity| {
                old.day == new.day
                    && old.ticket_types.iter().all(|it| new.ticket_types.contains(it))
            };
            let old = self.to.terms.capacities.iter().filter(|(old, _)| is_within(old));
            let used = old.map(|(_, used)| *used).max().unwrap_or(0);
            if used > new.places {
                let refusal = about(ErrorCode::CapacityInUse, &new.name);
                return Err(self.refusal(refusal.code, refusal.detail, Vec::new(), used.into()));
            }
        }
        Ok(())
    }

    fn check_promotions(&self) -> Result<(), Problem> {
        let own = self.to.terms.promotions.iter().map(|(it, _)| (it.code.as_str(), it));
        let own: BTreeMap<&str, &Promotion> = own.collect();
        let mut existing = ExistingCodes::of(own.keys().map(|&code| code.to_owned()));

        let mut count = own.len();
        for new in self.copied_promotions()? {
            existing.add(&new.code)?;
            match own.get(new.code.as_str()) {
                None => count += 1,
                Some(&known) if *known == (Promotion { closed: known.closed, ..new.clone() }) => {}
                Some(_) => return Err(self.refusal_about(ErrorCode::CodeExists, &new.code)),
            }
        }
        require_room(count <= PROMOTIONS_MAX, "promotions")
    }

    fn check_channels(&self) -> Result<(), Problem> {
        let Self { from, to, .. } = *self;
        let seasons = to.attributes.entries(SEASONS)?;
        let own_codes = BTreeMap::from_iter(to.codes.iter().map(|it| (it.code.as_str(), it)));
        let mut channels = to.terms.channels.len() + to.season_seats.len();
        let mut codes = own_codes.len();

        for (new, seats) in self.copied_channels()? {
            let name = &new.name;
            if seasons.iter().any(|(_, season)| season == name) {
                let detail =
                    format!("the channel {name:?} belongs to a season; change the season instead");
                return Err(Problem::new(ErrorCode::SeasonIndivisible, detail));
            }

            // Only a channel's times may change.
            match to.terms.channels.iter().find(|(known, ..)| known.name == *name) {
                None => channels += 1,
                Some((known, ..)) => {
                    let (opens_ms, closes_ms) = (new.opens_ms, new.closes_ms);
                    if new != (Channel { opens_ms, closes_ms, ..known.clone() }) {
                        return Err(self.refusal_about(ErrorCode::ChannelExists, name));
                    }
                }
            }

            let others = to.terms.channels.iter().filter(|(known, ..)| known.name != *name);
            let kept = others.flat_map(|(.., seats)| seats).chain(to.season_seats.iter().flatten());
            let kept: BTreeSet<u32> = kept.copied().collect();
            let kept = Vec::from_iter(seats.iter().copied().filter(|seat| kept.contains(seat)));
            if !kept.is_empty() {
                return Err(self.refusal(ErrorCode::SeatKept, String::new(), kept, 0));
            }

            let added = from.codes.iter().filter(|it| it.channel == *name && !it.revoked);
            codes += added.filter(|it| !own_codes.contains_key(it.code.as_str())).count();
        }

        require_room(channels <= CHANNELS_MAX, "channels")?;
        require_room(codes <= CODES_MAX as usize, "access codes")
    }

    fn check_blocked_places(&self) -> Result<(), Problem> {
        let Self { from, to, .. } = *self;
        let mut free = Vec::from_iter(to.event.areas.iter().map(|area| area.free()));

        for new in &from.blocked.places {
            let mut own = to.blocked.places.iter();
            let known = own.find(|it| (it.area, &it.reason) == (new.area, &new.reason));
            let Some(free) = free.get_mut(new.area as usize) else { continue };

            let most = *free + known.map_or(0, |it| it.count);
            if new.count > most {
                let code = ErrorCode::NotEnoughSeats;
                return Err(self.refusal(code, String::new(), Vec::new(), most.into()));
            }
            *free = most - new.count;
        }
        Ok(())
    }

    async fn require_free(&self, seats: &[u32]) -> Result<(), Problem> {
        let counts = &self.to.event.counts;
        if counts.held == 0 && counts.sold == 0 && self.to.attributes.ids(SEASONS)?.is_empty() {
            return Ok(());
        }

        for seats in seats.chunks(SEATS_PER_COMMAND_MAX) {
            let mut next = Some(0);
            while let Some(after) = next {
                let page = self.app.inventory.seat_history(self.id, seats, after).await?.value;
                next = page.next;

                let taken = page.entries.iter().filter(|entry| entry.is_owned());
                let taken = Vec::from_iter(BTreeSet::from_iter(taken.map(|entry| entry.seat)));
                if !taken.is_empty() {
                    return Err(self.refusal(ErrorCode::SeatTaken, String::new(), taken, 0));
                }
            }
        }
        Ok(())
    }

    fn refusal_about(&self, code: ErrorCode, name: &str) -> Problem {
        self.refusal(code, about(code, name).detail, Vec::new(), 0)
    }

    fn refusal(&self, code: ErrorCode, detail: String, mut seats: Vec<u32>, limit: u64) -> Problem {
        seats.truncate(SEATS_PER_HOLD_MAX);
        Problem::of_event(Error::Refused(Refusal { code, seats, limit, detail, at: None }), self.id)
    }
}

fn require_room(has_room: bool, items: &str) -> Result<(), Problem> {
    if has_room {
        return Ok(());
    }
    Err(Problem::new(ErrorCode::TermsFull, format!("this date would have too many {items}")))
}
