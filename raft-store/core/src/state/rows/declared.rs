//! Checks that a command uses only the rows and the event that its line in the table of commands declares.
//!
//! Without the check, an omission halts only the replicas that lack the row in memory, and a test has nearly all rows
//! there. With it, the command panics wherever it runs. It is on in every test build, and in simulations of any build.

use std::collections::BTreeSet;

use rowlock_types::CommandKind;

use super::Wanted;
use crate::fault_injection::hooks;
use crate::state::State;
use crate::state::events::Declared;

impl State {
    /// Makes every later command panic if it uses a row or an event that it did not declare, even one in memory.
    pub const fn check_declarations(&mut self) {
        self.checks_declarations = true;
    }

    #[cold]
    pub(in crate::state) fn begin_check(&mut self, kind: &CommandKind) {
        self.caches_mut().into_iter().for_each(|cache| cache.set_checking(true));
        self.events.declared = Declared::of(kind.subject());
        if let Declared::Id(event) = self.events.declared {
            self.declare(Wanted::EventNumber(event));
        }
        let rows = rows_of(kind);
        for &wanted in &rows {
            self.declare(wanted);
            if let Wanted::Listing(user, booking) = wanted
                && !rows.contains(&Wanted::UserList(user))
                && let Some(list) = self.directory.user_lists.peek_mut(&user)
            {
                list.declared.insert(booking);
            }
        }
    }

    #[cold]
    pub(in crate::state) fn end_check(&mut self, kind: &CommandKind) {
        self.caches_mut().into_iter().for_each(|cache| cache.set_checking(false));
        self.events.declared = Declared::All;
        for wanted in rows_of(kind) {
            if let Wanted::Listing(user, _) = wanted
                && let Some(list) = self.directory.user_lists.peek_mut(&user)
            {
                list.declared.clear();
            }
        }
    }

    /// Declares the keys that [`State::missing`] has the host read for `wanted`.
    fn declare(&mut self, wanted: Wanted) {
        let directory = &mut self.directory;
        match wanted {
            Wanted::User(user) => directory.users.declare(user),
            Wanted::Email(email) => {
                directory.by_email.declare(email);
                if let Some(&owner) = directory.by_email.peek(&email) {
                    directory.users.declare(owner);
                }
            }
            Wanted::Account(user) => directory.accounts.declare(user),
            Wanted::Memberships(user) => directory.memberships.declare(user),
            Wanted::UserList(user) | Wanted::Listing(user, _) => directory.user_lists.declare(user),
            Wanted::ReceiptNumbers(seller, id) => directory.receipt_numbers.declare((seller, id)),
            Wanted::LastNumbers(seller) => directory.last_numbers.declare(seller),
            Wanted::Shifts(seller) => directory.shifts.declare(seller),
            Wanted::RequestKey(subject) => self.request_keys.declare(subject),
            Wanted::Journal(id) => self.journal.entries.declare(id),
            Wanted::Attributes(kind, id) => self.attributes.declare((kind, id)),
            Wanted::Season(id) => self.seasons.declare(id),
            Wanted::SeatMap(map) => self.venues.maps.declare(map),
            Wanted::MapPart(map, part) => {
                self.venues.maps.declare(map);
                self.venues.parts.declare((map, part));
            }
            Wanted::EventNumber(id) => self.event_numbers.declare(id),
        }
    }
}

fn rows_of(kind: &CommandKind) -> BTreeSet<Wanted> {
    let mut rows = BTreeSet::new();
    hooks::for_each_row(kind, |wanted| rows.extend([wanted]));
    rows
}

#[cfg(test)]
mod tests;
