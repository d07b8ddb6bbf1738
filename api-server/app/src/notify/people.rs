//! The users of a booking who are one person. Each ticket that is sent to a friend has a user of its own, and the friend
//! gets one email about all of them.

use std::collections::BTreeSet;

use api_domain::owner::StoredOrder;
use rowlock_client::Error;
use rowlock_client::people::UserKind;
use rowlock_client::types::{Booking, Event, UserId};

use super::trigger::Trigger;
use super::{Notifier, none_if_missing};

/// The recipient of an email, as the users of one booking.
#[derive(Clone, Debug)]
pub(super) struct Person {
    pub(super) user: UserId,
    /// Further users with the same address.
    pub(super) other_users: Vec<UserId>,
}

impl Person {
    pub(super) const fn of(user: UserId) -> Self {
        Self { user, other_users: Vec::new() }
    }

    /// Returns `None` if there are no users.
    pub(super) fn of_users(users: impl IntoIterator<Item = UserId>) -> Option<Self> {
        let mut users = users.into_iter();
        Some(Self { user: users.next()?, other_users: users.collect() })
    }

    pub(super) fn users(&self) -> Vec<UserId> {
        [&[self.user], self.other_users.as_slice()].concat()
    }

    pub(super) fn is(&self, user: UserId) -> bool {
        self.user == user || self.other_users.contains(&user)
    }
}

/// One of the bookings that an email to a person covers.
#[derive(Debug)]
pub(super) struct PersonsDate {
    pub(super) order: StoredOrder,
    pub(super) event: Event,
    /// The email reports this change of the booking.
    pub(super) trigger: Trigger,
    pub(super) person: Person,
    pub(super) can_sign_in: bool,
}

impl Notifier {
    /// Returns the person behind a recipient. All users of one friend give the same answer.
    pub(super) async fn person_behind(
        &self,
        booking: &Booking,
        trigger: Trigger,
        recipient: UserId,
    ) -> Result<Person, Error> {
        // This includes the last holders of places that have left the booking.
        let holders = booking.extras.tickets.iter().filter_map(|ticket| ticket.holder);
        let holders: BTreeSet<_> = holders.filter(|&holder| holder != booking.user).collect();

        // Sending a ticket is a change of its own, whatever the friend has already.
        let is_alone = holders.len() < 2
            || !holders.contains(&recipient)
            || matches!(trigger, Trigger::Received { .. });
        let address = if is_alone { None } else { self.address_of_friend(recipient).await? };
        let Some(address) = address else { return Ok(Person::of(recipient)) };

        let mut users = Vec::new();
        for holder in holders {
            if self.address_of_friend(holder).await?.as_ref() == Some(&address) {
                users.push(holder);
            }
        }
        Ok(Person::of_users(users).unwrap_or(Person::of(recipient)))
    }

    /// Returns `None` for any other user.
    async fn address_of_friend(&self, user: UserId) -> Result<Option<String>, Error> {
        let known = self.lock_sent_keys().friends.get(&user).cloned();
        if let Some(address) = known {
            return Ok(address);
        }

        let found = none_if_missing(self.app.inventory.person(user).await)?;
        let friend = found.filter(|person| matches!(person.kind, UserKind::Friend { .. }));
        let address = friend.map(|person| person.address().to_owned());
        self.lock_sent_keys().friends.insert(user, address.clone());
        Ok(address)
    }
}
