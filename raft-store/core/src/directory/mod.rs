//! Users, accounts and organisations, with their webhooks, receipt numbers, shifts and lists of bookings.
//!
//! Must not: depend on events, seats or bookings beyond their IDs. The rules here get the outbox as an argument.

pub mod accounts;
pub mod organisations;
pub mod user_lists;
pub(crate) mod users;

use std::collections::BTreeMap;

use rowlock_proto::ids::{OrganisationId, UserId};
use rowlock_types::User;

use self::accounts::Account;
use self::organisations::Organisation;
use self::organisations::budgets::Budgets;
use self::organisations::receipt_numbers::Series;
use self::organisations::shifts::{Shifts, Tills};
use self::user_lists::UserList;

/// The users and organisations of a shard.
#[derive(Clone, Debug, Default)]
pub(crate) struct Directory {
    pub users: BTreeMap<UserId, User>,
    pub by_email: BTreeMap<String, UserId>,
    pub accounts: BTreeMap<UserId, Account>,
    pub user_lists: BTreeMap<UserId, UserList>,
    pub organisations: BTreeMap<OrganisationId, Organisation>,
    /// Index from this shard's users to their organisations, each with the revision of the organisation's shard. It may
    /// be stale.
    pub memberships: BTreeMap<UserId, BTreeMap<OrganisationId, u64>>,
    /// Receipt numbers, by seller. Receipts without an organisation are stored under ID 0.
    pub series: BTreeMap<OrganisationId, Series>,
    pub budgets: Budgets,
    pub tills: Tills,
    pub shifts: BTreeMap<OrganisationId, Shifts>,
}

impl Directory {
    /// Checks the invariants of all its parts.
    pub(crate) fn audit(&self, found: &mut Vec<String>) {
        self.audit_user_lists(found);
        self.audit_accounts(found);
        self.audit_organisations(found);
    }
}
