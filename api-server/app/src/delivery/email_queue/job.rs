//! The content of a queue entry. Its JSON is stored, so names may be added, but never changed.

use api_base::email::{Email, unique_name};
use rowlock_client::key;
use rowlock_client::types::{BookingId, EventId, OrganisationId, UserId};
use serde::{Deserialize, Serialize};

use crate::delivery::email_budget::hash;

/// Lower priorities are sent later, and get only a part of the queue and of the connections. The cluster stores the
/// numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Priority {
    /// An email that one person waits for.
    Personal = 0,
    /// An email of a kind that one action can cause by the thousand.
    Bulk = 1,
    /// An email that its organisation's budget did not allow at once.
    Delayed = 2,
    /// An address that anybody has entered, until it is looked up. Only stored from cluster version 5 on.
    Anonymous = 3,
}

/// `copies` counts the attempts in which the mail server got the whole email, and did not confirm it.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Content {
    /// A complete email, and the seller whose budget must still be charged for it.
    Email {
        email: Box<Email>,
        seller: Option<u128>,
        #[serde(default)]
        copies: u8,
    },
    /// JSON from which `notify` writes the email when it is sent. `event` is 0 if it concerns none.
    Notice {
        json: String,
        event: u128,
        #[serde(default)]
        copies: u8,
    },
}

impl Content {
    pub(super) const fn copies(&self) -> u8 {
        let (Self::Email { copies, .. } | Self::Notice { copies, .. }) = self;
        *copies
    }

    pub(super) const fn set_copies(&mut self, count: u8) {
        let (Self::Email { copies, .. } | Self::Notice { copies, .. }) = self;
        *copies = count;
    }
}

/// A new entry. It replaces one with the same recipient and id.
#[derive(Clone, Debug)]
pub(crate) struct Job {
    pub(super) recipient: u64,
    pub(super) id: u64,
    pub(super) priority: Priority,
    pub(super) content: Content,
}

/// The record whose deletion erases an email. Anybody can enter another's address as a buyer and delete it, so that must
/// not erase all emails to the address.
#[derive(Debug)]
pub(crate) enum Recipient {
    /// The account with this address.
    Address(String),
    /// The list of a guest's orders.
    Guest(String),
    Buyer(BookingId),
    /// An account or a friend.
    User(UserId),
}

impl Recipient {
    pub(super) fn key(&self) -> u64 {
        let name = match self {
            Self::Address(address) => key::normal_email(address),
            Self::Guest(address) => format!("guest {}", key::normal_email(address)),
            Self::Buyer(booking) => format!("buyer {booking}"),
            Self::User(user) => format!("user {user}"),
        };
        hash(name.as_bytes())
    }
}

impl Job {
    pub(crate) fn email(
        mut email: Email,
        priority: Priority,
        seller: Option<OrganisationId>,
    ) -> Self {
        let id = hash(email.dedup_key.get_or_insert_with(unique_name).as_bytes());
        let recipient = Recipient::Address(email.to.clone()).key();
        let seller = seller.map(|it| it.0);
        let content = Content::Email { email: Box::new(email), seller, copies: 0 };
        Self { recipient, id, priority, content }
    }

    /// A notice that names its recipient and no event. It replaces no other.
    pub(crate) fn lookup(recipient: &Recipient, json: String) -> Self {
        let content = Content::Notice { json, event: 0, copies: 0 };
        Self {
            recipient: recipient.key(),
            id: rand::random(),
            priority: Priority::Anonymous,
            content,
        }
    }

    /// A notice has no address, so its `key` decides its shard.
    pub(crate) fn notice(key: &str, priority: Priority, event: EventId, json: String) -> Self {
        let content = Content::Notice { json, event: event.0, copies: 0 };
        Self { recipient: hash(key.as_bytes()), id: 0, priority, content }
    }
}
