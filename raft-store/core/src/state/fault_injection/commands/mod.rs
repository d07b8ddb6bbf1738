//! Intercepts commands for the injected bug. The bugs are in one file for each topic.

mod directory;
mod events;
mod holds;
mod payments;
mod queues;
mod tickets;

use rowlock_proto::build::HAS_TEST_HOOKS;
use rowlock_types::{Answer, Command, Reply, Subject};

use crate::events::context::Context;
use crate::events::event::Event;
use crate::fault_injection::{RuleBug, injected_rule_bug};
use crate::seats::booking::Booking;
use crate::state::State;
use crate::state::events::Handle;

/// A bug and its implementation. The implementation returns `None` as soon as it finds that the bug does not apply to
/// the command.
type Entry = (RuleBug, fn(&mut Call<'_>) -> Option<()>);

const BUGS: [&[Entry]; 6] =
    [directory::BUGS, events::BUGS, holds::BUGS, payments::BUGS, queues::BUGS, tickets::BUGS];

/// Bugs that affect `State::catch_up`, and so must run before it. All other bugs run after it.
const BEFORE_CATCH_UP: [RuleBug; 3] = [
    RuleBug::ClockBoundIgnored,
    RuleBug::BuyerOvertakesWaitlist,
    RuleBug::ClosedChannelKeepsPlaces,
];

impl State {
    /// Lets the injected bug run the command. Returns `None` if the caller still has to run it.
    pub(in crate::state) fn intercept(
        &mut self,
        found: Option<Handle>,
        command: &Command,
    ) -> Option<Answer> {
        if !HAS_TEST_HOOKS {
            return None;
        }

        let bug = injected_rule_bug()?;
        let (_, implementation) = BUGS.into_iter().flatten().find(|(of, _)| *of == bug)?;
        // Some bugs read the answer, and must do the same on every replica.
        self.outbox.wants_answer = true;
        if !BEFORE_CATCH_UP.contains(&bug) {
            self.catch_up(found);
        }
        let mut call = Call { state: self, command, answer: None };
        implementation(&mut call);
        call.answer
    }
}

/// An intercepted command.
struct Call<'a> {
    state: &'a mut State,
    command: &'a Command,
    /// Set once the command has run.
    answer: Option<Answer>,
}

impl Call<'_> {
    /// Runs the command. Returns `None` if it was refused.
    fn run(&mut self) -> Option<()> {
        self.run_instead(self.command)
    }

    /// Runs `command` instead of the intercepted one. The feed still names the principal and key of the original.
    fn run_instead(&mut self, command: &Command) -> Option<()> {
        let found = command.kind.subject().and_then(|subject| self.state.find(subject));
        self.answer.insert(self.state.run(found, command)).is_ok().then_some(())
    }

    /// Runs the command while one field of its event has another value.
    fn run_with_field_replaced<T>(
        &mut self,
        field: fn(&mut Event) -> &mut T,
        value: T,
    ) -> Option<()> {
        let original = std::mem::replace(field(self.event()?), value);
        self.run();
        *field(self.event()?) = original;
        Some(())
    }

    /// Returns the context of the event that the command is about.
    fn context(&mut self) -> Option<Context<'_>> {
        let id = match self.command.kind.subject()? {
            Subject::Event(id) => id,
            Subject::Booking(locator) => self.state.event_of(locator)?,
            Subject::EventAlone(_) => return None,
        };
        self.state.context(id)
    }

    fn event(&mut self) -> Option<&mut Event> {
        self.context().map(|context| context.event)
    }

    /// Returns the booking that the command is about.
    fn booking(&mut self) -> Option<&mut Booking> {
        let Subject::Booking(locator) = self.command.kind.subject()? else { return None };
        self.event()?.booking_mut(locator.seq())
    }

    /// Reads the booking in the answer again, so that the answer shows no temporary change.
    fn refresh_answer(&mut self) -> Option<()> {
        let Some(Ok(
            Reply::Booking(booking)
            | Reply::Refund { booking, .. }
            | Reply::PaymentBegun { booking, .. },
        )) = &mut self.answer
        else {
            return None;
        };
        **booking = self.state.booking(booking.booking)?;
        Some(())
    }
}
