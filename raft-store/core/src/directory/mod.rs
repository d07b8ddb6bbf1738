//! Users, accounts and organisations, with their webhooks, receipt numbers, shifts and lists of bookings.
//!
//! Must not: depend on events, seats or bookings beyond their IDs. The rules here get the outbox as an argument.

pub mod accounts;
pub(crate) mod email_queue;
pub(crate) mod operations;
pub mod organisations;
pub mod user_lists;
pub(crate) mod users;

use std::collections::BTreeMap;

use rowlock_proto::ids::{BookingId, OrganisationId, UserId};
use rowlock_types::rows::EmailHash;

use self::accounts::Account;
use self::email_queue::Emails;
use self::operations::Operations;
use self::organisations::budgets::Budgets;
use self::organisations::receipt_numbers::{LastNumbers, Numbers};
use self::organisations::shifts::{Shifts, Tills};
use self::organisations::{Memberships, Organisation};
use self::user_lists::UserList;
use self::users::StoredUser;
use crate::cached::Cached;

/// The users and organisations of a shard.
#[derive(Clone, Debug, Default)]
pub(crate) struct Directory {
    pub users: Cached<UserId, StoredUser>,
    /// The user who has each email address. It is derived from the users, and stored in the node's index.
    pub by_email: Cached<EmailHash, UserId>,
    /// Number of users, in memory or not. It is stored in the node's index too.
    pub user_count: u64,
    pub accounts: Cached<UserId, Account>,
    pub user_lists: Cached<UserId, UserList>,
    pub organisations: BTreeMap<OrganisationId, Organisation>,
    /// Index from this shard's users to their organisations. It may be stale.
    pub memberships: Cached<UserId, Memberships>,
    /// Receipt numbers, by seller and booking. Receipts without an organisation are stored under ID 0.
    pub receipt_numbers: Cached<(OrganisationId, BookingId), Numbers>,
    /// They are derived from the receipt numbers, and stored in the node's index.
    pub last_numbers: Cached<OrganisationId, LastNumbers>,
    pub budgets: Budgets,
    pub emails: Emails,
    pub operations: Operations,
    pub tills: Tills,
    pub shifts: Cached<OrganisationId, Shifts>,
}

impl Directory {
    /// Checks the invariants of all its parts, as far as they are in memory.
    pub(crate) fn audit(&self, found: &mut Vec<String>) {
        for (&user, list) in self.user_lists.in_memory() {
            list.audit(user, found);
        }
        for (&user, account) in self.accounts.in_memory() {
            let is_registered = self.users.knows(&user).then(|| self.users.peek(&user).is_some());
            account.audit(user, is_registered, found);
        }
        self.audit_organisations(found);
        self.operations.audit(found);
    }
}
