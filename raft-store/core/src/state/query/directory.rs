//! Queries of the directory, the consumers and the cluster's record. The rows of a user must be read first
//! ([`State::missing`]).

use std::collections::BTreeSet;

use rowlock_proto::ids::{BookingId, OperationId, OrganisationId, RequestKey, UserId};
use rowlock_types::access::{Grant, UserKind};
use rowlock_types::email_queue::EmailQueue;
use rowlock_types::operations::{OperationFilter, OperationList};
use rowlock_types::rows::EmailHash;
use rowlock_types::shifts::Till;
use rowlock_types::{AccountView, ConsumerView, OrganisationView, Refusal, User, UserListView};

use crate::clock::Clock;
use crate::cluster::ClusterRecord;
use crate::directory::organisations::receipt_numbers::RunningNumber;
use crate::directory::organisations::shifts::Shift;
use crate::directory::user_lists::Age;
use crate::state::State;

impl State {
    pub fn user(&self, id: UserId) -> Option<&User> {
        self.directory.users.get(&id).map(|it| &it.doc)
    }

    pub fn user_with_kind(&self, id: UserId) -> Option<(UserId, User, UserKind)> {
        self.directory.users.get(&id).map(|it| (id, it.doc.clone(), it.kind()))
    }

    /// Returns the authors of an organisation's invitations, API keys and webhooks.
    pub fn grants(&self, id: OrganisationId) -> Option<Vec<Grant>> {
        self.directory.organisations.get(&id).map(|it| it.grants.clone())
    }

    /// Returns the number of users, in memory or not.
    pub const fn user_count(&self) -> u64 {
        self.directory.user_count
    }

    pub fn user_by_email(&self, email: &str) -> Option<(UserId, &User)> {
        let id = *self.directory.by_email.get(&EmailHash::of(email))?;
        Some((id, self.user(id)?))
    }

    /// Returns a user's account. A user who never signed in has no record, and gets an empty one.
    pub fn account(&self, user: UserId) -> AccountView {
        self.directory.account(self.outbox.clock, user)
    }

    pub fn organisation(&self, id: OrganisationId) -> Option<OrganisationView> {
        self.directory.organisation(self.outbox.clock, id)
    }

    /// Returns a page of organisations in ID order, and whether there are more.
    pub fn organisations_after(
        &self,
        from: Option<OrganisationId>,
        limit: usize,
    ) -> (Vec<OrganisationView>, bool) {
        self.directory.organisations_after(self.outbox.clock, from, limit)
    }

    /// Returns the organisations in a user's index. It may be stale: each organisation's own record is authoritative.
    pub fn memberships(&self, user: UserId) -> Vec<OrganisationId> {
        self.directory.memberships(user)
    }

    /// Returns the size of the queue of emails, and at most `limit` of those that are due at `now_ms`.
    pub fn email_queue(&self, now_ms: u64, limit: usize) -> EmailQueue {
        self.directory.emails.view(now_ms, limit)
    }

    /// Returns a list of the operation with this id, or an empty one.
    pub fn operation(&self, id: OperationId) -> OperationList {
        let operations = Vec::from_iter(self.directory.operations.get(id).cloned());
        OperationList { operations, more: false }
    }

    /// Returns a page of operations, without their goals and states.
    pub fn operations(
        &self,
        filter: &OperationFilter,
        after: Option<OperationId>,
        limit: usize,
    ) -> OperationList {
        self.directory.operations.list(filter, after, limit)
    }

    /// Returns the numbers of one booking's receipts, by their positions.
    pub fn receipt_numbers(
        &self,
        seller: OrganisationId,
        id: BookingId,
    ) -> Vec<(u32, RunningNumber)> {
        self.directory.receipt_numbers(seller, id)
    }

    /// Returns a seller's tills in this shard, each with its clerk and currency.
    pub fn tills(&self, seller: OrganisationId) -> Vec<(UserId, [u8; 3], Till)> {
        self.directory.tills(seller)
    }

    /// Returns the shifts that were opened in this period, of one clerk or of all, the newest first.
    pub fn shifts(
        &self,
        seller: OrganisationId,
        clerk: Option<UserId>,
        opened_ms: (u64, u64),
    ) -> Vec<(RequestKey, Shift)> {
        self.directory.shifts(seller, clerk, opened_ms)
    }

    /// Returns a page of a user's list, newest first: rows older than `after`, without the first `skip`.
    pub fn user_list(
        &self,
        user: UserId,
        after: Option<Age>,
        skip: usize,
        limit: usize,
    ) -> UserListView {
        self.directory.user_list(user, after, skip, limit)
    }

    /// Returns a page of all rows of a user's list, including the hidden ones, newest first.
    pub fn all_listings(&self, user: UserId, after: Option<Age>, limit: usize) -> UserListView {
        self.directory.all_listings(user, after, limit)
    }

    /// Returns a page of the user's paid bookings and tickets, except those in `known`, which the caller has read from
    /// their own shards.
    pub fn paid_list(
        &self,
        user: UserId,
        after: Option<Age>,
        skip: usize,
        limit: usize,
        known: &BTreeSet<BookingId>,
    ) -> UserListView {
        self.directory.paid_list(user, after, skip, limit, known)
    }

    /// Returns all consumers of the feed, sorted by name.
    pub fn consumers(&self) -> Vec<ConsumerView> {
        self.consumers.views()
    }

    /// Returns the refusal that a request for a lease would get in an entry stamped `stamp_ms`, if another holder has it.
    pub fn lease_refusal(&self, stamp_ms: u64, name: &str, holder: &str) -> Option<Refusal> {
        let clock = Clock { now_ms: self.clock_ms().max(stamp_ms), ..self.outbox.clock };
        self.consumers.lease_refusal(clock, name, holder)
    }

    /// Returns each consumer's position.
    pub fn consumer_positions(&self) -> Vec<u64> {
        self.consumers.positions()
    }

    pub const fn cluster_record(&self) -> &ClusterRecord {
        &self.cluster
    }
}
