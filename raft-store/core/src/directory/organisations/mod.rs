//! Organisations: people who sell together, each with a role.
//!
//! ```text
//!   Create --> its first owner --Invite--> invitation --Accept--> member --Remove--> gone
//!                                               '--Withdraw, time--> of no use
//! ```
//!
//! An organisation is stored in the shard that its ID hashes to, and events and venues refer to it. The API servers
//! decide what each role may do with events and venues. This module decides who may change the organisation itself: its
//! owners, and the cluster on behalf of administrators. The code handles these failures:
//! - No owner would be left: the last owner can neither leave nor change their role. The exception is a sole member
//!   whose account is deleted. The next member to join must then be an owner.
//! - An invitation is used twice, or by a member who was removed since: it is valid once. It is stored until it
//!   expires, so that a retry gets the first answer.
//! - A user lists their organisations, which are in other shards: the user's shard keeps an index of them. The index
//!   only says where to look, so a stale entry does no harm.
//!
//! Changes carry ids of users, never addresses.
//!
//! Invariants:
//! - An organisation that has members has an owner.
//! - At most [`MEMBERS_MAX`] members, [`INVITATIONS_MAX`] open invitations, and the keys of `accounts/keys.rs`. An
//!   organisation without members has no valid API key and no webhook.
//! - A deleted user has no entries in the index of memberships.

pub(crate) mod budgets;
mod grants;
pub mod receipt_numbers;
pub mod shifts;
pub mod webhooks;

use std::collections::BTreeMap;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{OrganisationId, UserId};
use rowlock_types::access::Grant;
use rowlock_types::accounts::SecretHash;
use rowlock_types::organisations::{Invitation, Invite, Legal, MemberRole, Membership};
use rowlock_types::{
    Answer, ChangeKind, OrganisationChange, OrganisationCommand, OrganisationView, Refusal, Reply,
    SYSTEM,
};

use self::webhooks::Webhooks;
use super::Directory;
use super::accounts::Account;
use super::accounts::keys::{self, Keys};
use crate::cached::{Weigh, tree_bytes};
use crate::clock::Clock;
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::{PAGE_MAX, after, refuse, require};

pub const MEMBERS_MAX: usize = 256;
/// Limit of invitations that can still be accepted.
pub const INVITATIONS_MAX: usize = 64;
/// Limit of used or withdrawn invitations, which are kept to answer retries. Beyond it, the first to expire is dropped.
const CLOSED_MAX: usize = 256;
/// Limit of organisations in one user's index. Further memberships work, but are reachable only by ID.
pub const MEMBERSHIPS_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Organisation {
    pub name: String,
    pub created_ms: u64,
    pub members: BTreeMap<UserId, MemberRole>,
    pub invitations: BTreeMap<u128, Invitation>,
    pub api_keys: Keys,
    pub webhooks: Webhooks,
    pub legal: Legal,
    /// Tag of the language that emails and receipts are in, or empty.
    pub language: String,
    pub grants: Vec<Grant>,
}

/// The organisations of a user, each with the revision of its shard at which the membership was read.
pub(crate) type Memberships = BTreeMap<OrganisationId, u64>;

impl Weigh for Memberships {
    fn heap_bytes(&self) -> usize {
        tree_bytes::<(OrganisationId, u64)>(self.len())
    }
}

/// Change that a command made, if any.
type Changed = Result<Option<OrganisationChange>, Refusal>;

/// Returns the refusal for a limit that is reached.
fn limit_reached(most: usize) -> Refusal {
    Refusal { limit: most as u64, ..Refusal::of(ErrorCode::OrganisationFull) }
}

impl Organisation {
    /// Applies a command of `principal` to an existing organisation.
    fn apply(&mut self, now_ms: u64, principal: UserId, command: &OrganisationCommand) -> Changed {
        let is_owner = self.members.get(&principal) == Some(&MemberRole::Owner);
        let may_manage = is_owner || principal == SYSTEM;
        match command {
            OrganisationCommand::Accept { organisation, invitation, secret, user }
                if principal == *user || principal == SYSTEM =>
            {
                self.accept(*organisation, now_ms, *invitation, secret, *user)
            }
            // Any member may remove themselves.
            OrganisationCommand::Remove { organisation, user }
                if may_manage || principal == *user =>
            {
                self.remove(*organisation, now_ms, *user, principal)
            }
            OrganisationCommand::Rename { organisation, name } if may_manage => {
                let same = std::mem::replace(&mut self.name, name.clone()) == *name;
                let organisation = *organisation;
                Ok((!same).then_some(OrganisationChange::Changed { organisation }))
            }
            OrganisationCommand::SetLegal { organisation, legal } if may_manage => {
                let same = std::mem::replace(&mut self.legal, legal.as_ref().clone()) == **legal;
                let organisation = *organisation;
                Ok((!same).then_some(OrganisationChange::Changed { organisation }))
            }
            OrganisationCommand::SetLanguage { organisation, language } if may_manage => {
                let same = std::mem::replace(&mut self.language, language.clone()) == *language;
                let organisation = *organisation;
                Ok((!same).then_some(OrganisationChange::Changed { organisation }))
            }
            OrganisationCommand::Invite { organisation, invitation, invite } if may_manage => {
                self.invite(*organisation, now_ms, *invitation, invite)
            }
            OrganisationCommand::Withdraw { organisation, invitation } if may_manage => {
                let known = self.invitations.get_mut(invitation);
                let open = known.filter(|known| known.is_open());
                let organisation = *organisation;
                Ok(open.map(|known| {
                    known.email.clear();
                    OrganisationChange::Changed { organisation }
                }))
            }
            OrganisationCommand::SetRole { organisation, user, role } if may_manage => {
                self.set_role(*organisation, *user, *role)
            }
            OrganisationCommand::SetApiKey { organisation, key, grant } if may_manage => {
                let organisation = *organisation;
                let changed = keys::change(&mut self.api_keys, now_ms, *key, grant.as_deref())?;
                Ok(changed.then_some(OrganisationChange::Changed { organisation }))
            }
            OrganisationCommand::SetWebhook { organisation, webhook, endpoint } if may_manage => {
                let (organisation, endpoint) = (*organisation, endpoint.as_deref());
                let changed = webhooks::change(&mut self.webhooks, now_ms, *webhook, endpoint)?;
                Ok(changed.then_some(OrganisationChange::Changed { organisation }))
            }
            OrganisationCommand::Create { .. }
            | OrganisationCommand::Rename { .. }
            | OrganisationCommand::SetLegal { .. }
            | OrganisationCommand::SetLanguage { .. }
            | OrganisationCommand::NumberPaper { .. }
            | OrganisationCommand::SpendBudget { .. }
            | OrganisationCommand::OpenTill { .. }
            | OrganisationCommand::OpenShift { .. }
            | OrganisationCommand::CloseShift { .. }
            | OrganisationCommand::Invite { .. }
            | OrganisationCommand::Withdraw { .. }
            | OrganisationCommand::Accept { .. }
            | OrganisationCommand::SetRole { .. }
            | OrganisationCommand::Remove { .. }
            | OrganisationCommand::SetApiKey { .. }
            | OrganisationCommand::SetWebhook { .. }
            | OrganisationCommand::ReportWebhook { .. }
            | OrganisationCommand::Note(_) => Err(Refusal::of(ErrorCode::NotAllowed)),
        }
    }

    fn invite(
        &mut self,
        organisation: OrganisationId,
        now_ms: u64,
        invitation: u128,
        invite: &Invite,
    ) -> Changed {
        let live = |known: &&Invitation| known.until_ms > now_ms;
        if let Some(known) = self.invitations.get(&invitation).filter(live) {
            // A retry must not make a used invitation valid again.
            let same = known.secret == invite.secret;
            return if same { Ok(None) } else { Err(Refusal::of(ErrorCode::IdempotencyKeyReused)) };
        }
        let open = self.invitations.values().filter(live).filter(|known| known.is_open());
        if open.count() >= INVITATIONS_MAX {
            return Err(limit_reached(INVITATIONS_MAX));
        }
        // All checks come before the first change, so a refusal leaves nothing to write.
        self.invitations.retain(|_, known| known.until_ms > now_ms);
        let closed = self.invitations.iter().filter(|(_, known)| !known.is_open());
        let first = closed.clone().map(|(&number, known)| (known.until_ms, number)).min();
        if let Some((_, first)) = first.filter(|_| closed.count() >= CLOSED_MAX) {
            self.invitations.remove(&first);
        }
        let Invite { email, role, secret, ttl_ms } = invite.clone();
        let until_ms = now_ms.saturating_add(ttl_ms);
        self.invitations.insert(invitation, Invitation { email, role, secret, until_ms });
        Ok(Some(OrganisationChange::Changed { organisation }))
    }

    fn accept(
        &mut self,
        organisation: OrganisationId,
        now_ms: u64,
        invitation: u128,
        secret: &SecretHash,
        user: UserId,
    ) -> Changed {
        let is_member = self.members.contains_key(&user);
        let known = self.invitations.get_mut(&invitation);
        let known = known.filter(|known| known.secret == *secret && known.until_ms > now_ms);
        let known = known.ok_or(Refusal::of(ErrorCode::InvitationUnknown))?;
        if !known.is_open() && is_member {
            // A retry of the request that accepted the invitation succeeds, and changes nothing.
            return Ok(None);
        }
        require(known.is_open(), ErrorCode::InvitationUnknown)?;
        if !is_member && self.members.len() >= MEMBERS_MAX {
            return Err(limit_reached(MEMBERS_MAX));
        }
        if self.members.is_empty() && known.role != MemberRole::Owner {
            return Err(Refusal::of(ErrorCode::LastOwner));
        }
        known.email.clear();
        // An existing member keeps their role: only owners change roles.
        if is_member {
            return Ok(Some(OrganisationChange::Changed { organisation }));
        }
        let role = known.role;
        self.members.insert(user, role);
        Ok(Some(OrganisationChange::MemberSet { organisation, user, role: Some(role) }))
    }

    fn set_role(
        &mut self,
        organisation: OrganisationId,
        user: UserId,
        role: MemberRole,
    ) -> Changed {
        match self.members.get(&user) {
            None => return Err(Refusal::of(ErrorCode::MemberNotFound)),
            Some(known) if *known == role => return Ok(None),
            Some(_) => require(!self.is_last_owner(user), ErrorCode::LastOwner)?,
        }
        self.members.insert(user, role);
        Ok(Some(OrganisationChange::MemberSet { organisation, user, role: Some(role) }))
    }

    fn remove(
        &mut self,
        organisation: OrganisationId,
        now_ms: u64,
        user: UserId,
        principal: UserId,
    ) -> Changed {
        // The last owner may be removed if their account is deleted and they are the only member.
        let is_sole_member_deleted = principal == SYSTEM && self.members.len() == 1;
        require(is_sole_member_deleted || !self.is_last_owner(user), ErrorCode::LastOwner)?;
        let gone = self.members.remove(&user).is_some();
        if gone && self.members.is_empty() {
            keys::revoke_all(&mut self.api_keys, now_ms);
            webhooks::remove_all(&mut self.webhooks, now_ms);
        }
        Ok(gone.then_some(OrganisationChange::MemberSet { organisation, user, role: None }))
    }

    /// Returns true if `user` is the organisation's only owner.
    fn is_last_owner(&self, user: UserId) -> bool {
        let owners = self.members.iter().filter(|(_, role)| **role == MemberRole::Owner);
        owners.map(|(owner, _)| *owner).eq([user])
    }
}

impl Directory {
    pub(crate) fn apply_organisation_command(
        &mut self,
        outbox: &mut Outbox,
        principal: UserId,
        command: &OrganisationCommand,
    ) -> Answer {
        let id = match command {
            OrganisationCommand::Create { organisation, owner, name } => {
                return self.create_organisation(outbox, principal, *organisation, *owner, name);
            }
            OrganisationCommand::Note(note) => {
                return self.note_membership(outbox, principal, note);
            }
            OrganisationCommand::ReportWebhook { organisation, webhook, report } => {
                return self.report_webhook(outbox, principal, *organisation, *webhook, report);
            }
            OrganisationCommand::SpendBudget { organisation, charges } => {
                return self.spend_budget(outbox, principal, *organisation, charges);
            }
            OrganisationCommand::NumberPaper { organisation, booking, paper, year } => {
                return self.number_receipt(
                    outbox,
                    principal,
                    *organisation,
                    (*booking, *paper),
                    *year,
                );
            }
            OrganisationCommand::OpenTill { .. }
            | OrganisationCommand::OpenShift { .. }
            | OrganisationCommand::CloseShift { .. }
                if principal != SYSTEM =>
            {
                return refuse(ErrorCode::NotAllowed);
            }
            OrganisationCommand::OpenTill { organisation, clerk, currency } => {
                return self.open_till(outbox, (*organisation, *clerk, *currency));
            }
            OrganisationCommand::OpenShift { organisation, opening } => {
                return self.open_shift(outbox, *organisation, opening);
            }
            OrganisationCommand::CloseShift { organisation, shift, after, counted } => {
                return self.close_shift(outbox, *organisation, *shift, **after, *counted);
            }
            OrganisationCommand::Rename { organisation, .. }
            | OrganisationCommand::SetLegal { organisation, .. }
            | OrganisationCommand::SetLanguage { organisation, .. }
            | OrganisationCommand::Invite { organisation, .. }
            | OrganisationCommand::Withdraw { organisation, .. }
            | OrganisationCommand::Accept { organisation, .. }
            | OrganisationCommand::SetRole { organisation, .. }
            | OrganisationCommand::Remove { organisation, .. }
            | OrganisationCommand::SetApiKey { organisation, .. }
            | OrganisationCommand::SetWebhook { organisation, .. } => *organisation,
        };
        let Some(organisation) = self.organisations.get_mut(&id) else {
            return refuse(ErrorCode::OrganisationNotFound);
        };
        let changed = if outbox.rules().records_authors_of_grants() {
            organisation.apply_with_grants(outbox, principal, command)
        } else {
            organisation.apply(outbox.clock.now_ms, principal, command)
        };
        if let Some(change) = changed? {
            self.organisation_changed(outbox, id, change);
        }
        Ok(Reply::Done)
    }

    fn create_organisation(
        &mut self,
        outbox: &mut Outbox,
        principal: UserId,
        organisation: OrganisationId,
        owner: UserId,
        name: &str,
    ) -> Answer {
        if principal != owner && principal != SYSTEM {
            return refuse(ErrorCode::NotAllowed);
        }
        if let Some(known) = self.organisations.get(&organisation) {
            // IDs are derived from the request, so the same ID and name mean a retry.
            let same = known.name == name;
            return if same { Ok(Reply::Done) } else { refuse(ErrorCode::IdempotencyKeyReused) };
        }
        let made = Organisation {
            name: name.to_owned(),
            created_ms: outbox.clock.now_ms,
            members: BTreeMap::from([(owner, MemberRole::Owner)]),
            invitations: BTreeMap::new(),
            api_keys: Keys::new(),
            webhooks: Webhooks::new(),
            legal: Legal::default(),
            language: String::new(),
            grants: Vec::new(),
        };
        self.organisations.insert(organisation, made);
        let role = Some(MemberRole::Owner);
        let change = OrganisationChange::MemberSet { organisation, user: owner, role };
        self.organisation_changed(outbox, organisation, change);
        Ok(Reply::Done)
    }

    fn organisation_changed(
        &mut self,
        outbox: &mut Outbox,
        id: OrganisationId,
        change: OrganisationChange,
    ) {
        outbox.note(ChangeKind::Organisation(change));
        outbox.touch(RecordKey::Organisation(id));
    }

    /// Updates a user's index of memberships. Adds no change to the feed, since the consumer that sends these updates
    /// would then read its own output.
    fn note_membership(
        &mut self,
        outbox: &mut Outbox,
        principal: UserId,
        note: &Membership,
    ) -> Answer {
        if principal != SYSTEM {
            return refuse(ErrorCode::NotAllowed);
        }
        let Membership { user, organisation, revision, member } = *note;
        if self.is_deleted(user) {
            return Ok(Reply::Done);
        }
        let mut notes = self.memberships.remove(&user).unwrap_or_default();
        let is_newer = match notes.get(&organisation) {
            Some(&known) => known < revision,
            None => member && notes.len() < MEMBERSHIPS_MAX,
        };
        if is_newer && member {
            notes.insert(organisation, revision);
        } else if is_newer {
            notes.remove(&organisation);
        }
        if is_newer {
            outbox.touch(RecordKey::Memberships(user));
        }
        if !notes.is_empty() {
            self.memberships.insert(user, notes);
        }
        Ok(Reply::Done)
    }

    /// Deletes the index of memberships of a deleted user.
    pub(crate) fn drop_memberships(&mut self, outbox: &mut Outbox, user: UserId) {
        if self.memberships.remove(&user).is_some() {
            outbox.touch(RecordKey::Memberships(user));
        }
    }

    fn organisation_view(
        &self,
        clock: Clock,
        id: OrganisationId,
        it: &Organisation,
    ) -> OrganisationView {
        let good =
            |(_, known): &(&u128, &Invitation)| known.is_open() && known.until_ms > clock.now_ms;
        let invitations = it.invitations.iter().filter(good);
        OrganisationView {
            organisation: id,
            name: it.name.clone(),
            created_ms: it.created_ms,
            members: it.members.iter().map(|(&user, &role)| (user, role)).collect(),
            invitations: invitations.map(|(&id, known)| (id, known.clone())).collect(),
            api_keys: keys::active(&it.api_keys),
            webhooks: webhooks::active(&it.webhooks),
            legal: it.legal.clone(),
            language: it.language.clone(),
        }
    }

    pub(crate) fn organisation(
        &self,
        clock: Clock,
        id: OrganisationId,
    ) -> Option<OrganisationView> {
        Some(self.organisation_view(clock, id, self.organisations.get(&id)?))
    }

    /// A page of organisations by id, and whether there are more.
    pub(crate) fn organisations_after(
        &self,
        clock: Clock,
        from: Option<OrganisationId>,
        limit: usize,
    ) -> (Vec<OrganisationView>, bool) {
        let mut rest = self.organisations.range(after(from));
        let page = rest.by_ref().take(limit.min(PAGE_MAX));
        let page = page.map(|(&id, it)| self.organisation_view(clock, id, it)).collect();
        (page, rest.next().is_some())
    }

    /// Returns the organisations in a user's index. It may be stale: each organisation's own record is authoritative.
    pub(crate) fn memberships(&self, user: UserId) -> Vec<OrganisationId> {
        self.memberships.get(&user).map(|notes| notes.keys().copied().collect()).unwrap_or_default()
    }

    pub(crate) fn audit_organisations(&self, found: &mut Vec<String>) {
        receipt_numbers::audit(self, found);
        shifts::audit(self, found);
        for (id, it) in &self.organisations {
            if it.members.len() > MEMBERS_MAX
                || it.invitations.len() > INVITATIONS_MAX + CLOSED_MAX
                || keys::exceeds_limits(&it.api_keys)
                || webhooks::exceeds_limits(&it.webhooks)
            {
                found.push(format!("organisation {id} exceeds its size limits"));
            }
            let has_owner = it.members.values().any(|role| *role == MemberRole::Owner);
            if !it.members.is_empty() && !has_owner {
                found.push(format!("{id}: has members and no owner"));
            }
        }
        for (&user, notes) in self.memberships.in_memory() {
            audit_memberships(user, notes, self.accounts.peek(&user), found);
        }
    }
}

pub(crate) fn audit_memberships(
    user: UserId,
    notes: &Memberships,
    account: Option<&Account>,
    found: &mut Vec<String>,
) {
    let is_deleted = account.is_some_and(|account| account.deleted);
    if notes.len() > MEMBERSHIPS_MAX || (is_deleted && !notes.is_empty()) {
        found.push(format!("user {user} has too many memberships"));
    }
}
