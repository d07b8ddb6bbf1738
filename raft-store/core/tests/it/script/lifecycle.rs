//! Script commands for an event's lifecycle: `pause rain`, `resume`, `end`, `end at 60`, `lasts 30 90` (doors open 30 s
//! before the event, which lasts 90 s), `cancel in 60`, `uncancel`, `tend 10` and `collect 10`. `end desk at 70` ends the
//! desk's sale, and `move 100 500 100-200:500-600` reschedules the event with one of its days. `life` and `refunds`
//! print the current state. `attribute transfers off` sets an attribute of the event, or removes it without a value.

use std::fmt::Write as _;

use rowlock_types::attributes::AttributePatch;
use rowlock_types::lifecycle::DayMove;
use rowlock_types::terms::Day;
use rowlock_types::{CommandKind, LifeCommand, SYSTEM};

use super::{Script, name, number, seconds, small, time};

impl Script {
    pub(super) fn lifecycle(&mut self, verb: &str, rest: &[&str], key: Option<&str>) {
        let event = self.event;
        let command = match (verb, rest) {
            ("pause", reason) => LifeCommand::Pause { event, reason: reason.join(" ") },
            ("resume", []) => LifeCommand::Resume { event },
            ("end", []) => LifeCommand::End { event },
            ("end", ["at", at]) => LifeCommand::SetEnd { event, ends_ms: seconds(at) },
            ("end", ["desk", "at", at]) => LifeCommand::SetDeskEnd { event, ends_ms: seconds(at) },
            ("move", [from, to, days @ ..]) => {
                let days = days.iter().map(|it| day_move(it)).collect();
                LifeCommand::Reschedule { event, from_ms: seconds(from), to_ms: seconds(to), days }
            }
            ("lasts", [doors, lasts]) => {
                let (doors_before_ms, lasts_ms) = (seconds(doors), seconds(lasts));
                LifeCommand::SetTimes { event, doors_before_ms, lasts_ms }
            }
            ("cancel", ["in", grace]) => {
                LifeCommand::ScheduleCancellation { event, grace_ms: seconds(grace) }
            }
            ("uncancel", []) => LifeCommand::RevokeCancellation { event },
            ("tend", [max]) => LifeCommand::Tend { max: small(max) },
            ("collect", [max]) => LifeCommand::Collect { event, max: small(max) },
            ("attribute", [name, value @ ..]) => {
                let patch = AttributePatch::default().set_or_remove(name, value.first()).into();
                let set = CommandKind::SetAttributes { holder: event.into(), patch };
                return self.apply(SYSTEM, key, set);
            }
            ("life", []) => return self.show_lifecycle(),
            ("refunds", [after, limit]) => {
                return self.show_refunds(small(after), usize::try_from(number(limit)).unwrap());
            }
            _ => panic!("{verb} {rest:?} is not understood"),
        };
        self.apply(SYSTEM, key, CommandKind::Life(command));
    }

    fn show_lifecycle(&mut self) {
        let view = self.world.state.event(self.event).unwrap();
        let mut text = format!("{:?}", view.state);
        if !view.life.pause_reason.is_empty() {
            write!(text, ": {}", view.life.pause_reason).unwrap();
        }
        if view.life.sale_ends_ms > 0 {
            write!(text, ", sale ends at {}", time(view.life.sale_ends_ms)).unwrap();
        }
        if view.desk_ends_ms > 0 {
            write!(text, ", at the desk at {}", time(view.desk_ends_ms)).unwrap();
        }
        if (view.life.doors_before_ms, view.life.lasts_ms) != (0, 0) {
            let (doors, lasts) = (time(view.life.doors_before_ms), time(view.life.lasts_ms));
            write!(text, ", doors open {doors} before it, lasts {lasts}").unwrap();
        }
        for (is, what) in [(view.life.sold_out, "sold out"), (view.life.refunding, "refunding")] {
            if is {
                write!(text, ", {what}").unwrap();
            }
        }
        if let Some(pending) = view.cancellation {
            write!(text, ", to be cancelled at {}", time(pending.deadline_ms)).unwrap();
        }
        if view.life.archived_ms > 0 {
            write!(text, ", in the archive since {}", time(view.life.archived_ms)).unwrap();
        }
        self.print(text);
    }

    fn show_refunds(&mut self, after: u32, limit: usize) {
        let found = self.world.state.refunds_of(self.event, after, limit, true);
        let (lines, next) = found.unwrap();
        for line in lines {
            let of = name(line.booking);
            self.print(format!(
                "{of}: {} of {} is owed, {}",
                line.amount, line.intent, line.reason
            ));
        }
        self.print(if next == 0 { "no more".to_owned() } else { format!("more after {next}") });
    }
}

fn day_move(text: &str) -> DayMove {
    let day = |text: &str| {
        let (from, until) = text.split_once('-').unwrap();
        Day { from_ms: seconds(from), until_ms: seconds(until) }
    };
    let (before, after) = text.split_once(':').unwrap();
    DayMove { before: day(before), after: day(after) }
}
