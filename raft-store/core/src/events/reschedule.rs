//! The times that follow an event's date, from cluster version 2 on.
//!
//! ```text
//! doors, end of the event, deadline of returns   stored relative to the date
//! end of the online sale, end of the desk's      keep their distance from the date
//! channels and promotions                        likewise, if they last until the start or longer
//! days of capacities                             move by whole days
//! ```
//!
//! One command moves them all, so no reader or door sees the new date with the old days.
//!
//! The code handles these failures:
//! - The clock has ended the sale, and its end moves into the future: the sale reopens. An end by hand stays.
//! - The end moves into the past: the clock ends the sale, and a later end reopens it.
//! - The event was archived while it waited for a new date: it leaves the archive.
//! - Another request moves the event or replaces its capacities first: `Reschedule` is refused.
//! - Two days would become one, which could exceed an area's capacity: `Reschedule` is refused.
//! - Two dates of a run get the same time, and so one seat two owners: from version 5 on, a date of a run takes only the
//!   time that it has claimed. The dates lie in different shards, so an API server decides that claim.

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::attributes::{RUN, RUN_CLAIMED_TIME};
use rowlock_types::lifecycle::DayMove;
use rowlock_types::terms::Day;
use rowlock_types::{Answer, ChangeKind, EventState, Refusal, Reply, TermsChange};

use super::context::Context;
use super::event::Event;
use super::terms::Terms;
use super::terms::days::named_days;
use crate::record_key::RecordKey;
use crate::request::{refuse, reject};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// A change of an event's date.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Move {
    pub from_ms: u64,
    pub to_ms: u64,
}

impl Move {
    /// Moves a time as far as the date. 0 means that a time is not set, so it stays, and is never the result.
    fn shift(self, at_ms: u64) -> u64 {
        if at_ms == 0 {
            0
        } else if self.to_ms >= self.from_ms {
            at_ms.saturating_add(self.to_ms - self.from_ms)
        } else {
            at_ms.saturating_sub(self.from_ms - self.to_ms).max(1)
        }
    }

    /// Moves the end of a period that lasts until the event's start or longer. Its beginning moves too if it is still
    /// ahead, and at most a day before the start. Earlier times, such as those of a presale, are announced dates.
    fn shift_period(self, begins_ms: &mut u64, ends_ms: &mut u64, now_ms: u64) {
        if *ends_ms != 0 && *ends_ms < self.from_ms {
            return;
        }
        *ends_ms = self.shift(*ends_ms);
        if *begins_ms > now_ms && begins_ms.saturating_add(DAY_MS) >= self.from_ms {
            *begins_ms = self.shift(*begins_ms);
        }
    }

    /// Moves days by the multiple of 24 hours that keeps the event's start on the same one of them. Returns `None` if
    /// there are no days, or one would be out of range.
    fn shift_days(self, days: &[Day]) -> Option<Vec<DayMove>> {
        let (first_ms, day_ms) = (i128::from(days.first()?.from_ms), i128::from(DAY_MS));
        let number = |at_ms: u64| (i128::from(at_ms) - first_ms).div_euclid(day_ms);
        let by_ms = (number(self.to_ms) - number(self.from_ms)) * day_ms;
        let shift = |at_ms: u64| u64::try_from(i128::from(at_ms) + by_ms).ok();
        let moved = |&before: &Day| {
            let after = Day { from_ms: shift(before.from_ms)?, until_ms: shift(before.until_ms)? };
            Some(DayMove { before, after })
        };
        days.iter().map(moved).collect()
    }
}

impl Event {
    fn distinct_days(&self) -> Vec<Day> {
        let days = self.terms.iter().flat_map(|terms| named_days(&terms.capacities));
        days.map(|(day, _)| day).collect()
    }
}

impl Terms {
    fn follow_date(&mut self, moved: Move, days: &[DayMove], now_ms: u64) {
        for day in self.capacities.iter_mut().filter_map(|it| it.day.as_mut()) {
            *day = new_period(days, *day).unwrap_or(*day);
        }
        for channel in self.channels.iter_mut().filter(|it| !it.released) {
            moved.shift_period(&mut channel.opens_ms, &mut channel.closes_ms, now_ms);
        }
        for promotion in self.promotions.iter_mut().filter(|it| !it.closed) {
            moved.shift_period(&mut promotion.from_ms, &mut promotion.until_ms, now_ms);
        }
    }
}

fn new_period(days: &[DayMove], day: Day) -> Option<Day> {
    days.iter().find(|it| it.before == day).map(|it| it.after)
}

impl Context<'_> {
    pub(crate) fn reschedule(&mut self, moved: Move, days: &[DayMove]) -> Answer {
        let Move { from_ms, to_ms } = moved;
        if self.event.state == EventState::Cancelled {
            return refuse(ErrorCode::EventStateConflict);
        }
        if self.event.spec.date_ms == to_ms {
            return Ok(Reply::Done);
        }
        let mut periods: Vec<Day> = Vec::new();
        let has_own_period = |day: Day| {
            let period = new_period(days, day).filter(|it| !periods.contains(it));
            periods.extend(period);
            period.is_some()
        };
        let has_all_days = self.event.distinct_days().into_iter().all(has_own_period);
        if self.event.spec.date_ms != from_ms || !has_all_days {
            let detail = "the event's date or days have changed meanwhile: try again".to_owned();
            return Err(Refusal { detail, ..Refusal::of(ErrorCode::EventStateConflict) });
        }
        self.check_move(moved)?;

        self.event.spec.date_ms = to_ms;
        self.follow_date(moved, days);
        self.note_new_date(moved);
        self.event_changed();
        Ok(Reply::Done)
    }

    /// Refuses a new date that the event's open renewals or its run do not allow.
    pub(super) fn check_move(&self, moved: Move) -> Result<(), Refusal> {
        self.check_new_times(moved.to_ms, moved.shift(self.event.lifecycle.sale_ends_ms))?;

        let attributes = &self.event.attributes;
        let is_claimed = attributes.parse::<u64>(RUN_CLAIMED_TIME) == Some(moved.to_ms);
        if is_claimed || !attributes.has(RUN) || !self.outbox.rules().run_date_claims_its_time() {
            return Ok(());
        }

        let detail = "the event is a date of a run, which may have another at that time; use PATCH \
                      /events/{eventId} of an API server";
        reject(Refusal { detail: detail.to_owned(), ..Refusal::of(ErrorCode::EventStateConflict) })
    }

    /// Moves the times of an event whose date was changed by a command that names no days.
    pub(crate) fn follow_date_by_whole_days(&mut self, moved: Move) {
        let days = moved.shift_days(&self.event.distinct_days()).unwrap_or_default();
        self.follow_date(moved, &days);
    }

    /// Moves the times of an event that has its new date. The caller records the change of the event.
    fn follow_date(&mut self, moved: Move, days: &[DayMove]) {
        let (now_ms, no) = (self.outbox.clock.now_ms, self.event.no());
        if let Some(terms) = self.event.terms.as_deref_mut() {
            terms.follow_date(moved, days, now_ms);
            self.event.retention.closes_ms = self.event.channel_closes_at();
            self.outbox.touch(RecordKey::Terms(no));
        }
        if self.event.archivable_at() > now_ms {
            self.leave_archive();
        }
        if self.is_closed_for_good() {
            return;
        }
        let lifecycle = &mut self.event.lifecycle;
        lifecycle.sale_ends_ms = moved.shift(lifecycle.sale_ends_ms);
        lifecycle.desk_ends_ms = moved.shift(lifecycle.desk_ends_ms);
        self.event.reopen_if_end_is_ahead(now_ms);
        self.outbox.touch(RecordKey::Lifecycle(no));
        self.schedule_lifecycle();
    }

    /// Adds the change by which buyers are told of a new date. The date of a draft is not public, so it needs none.
    pub(crate) fn note_new_date(&mut self, Move { from_ms, to_ms }: Move) {
        if self.event.state != EventState::Draft {
            let change = TermsChange::DateMoved { from_ms, to_ms };
            self.outbox.note(ChangeKind::Terms { event: self.event.id, change });
        }
    }
}
