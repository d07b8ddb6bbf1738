//! Organisations: people who sell together, each with a role; and where a user is a member.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::organisation_command::Kind as Ask;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{BookingId, OrganisationId, ShardId, UserId, v1};
pub use rowlock_types::access::{Grant, GrantKind};
pub use rowlock_types::organisations::{Legal, MemberRole, OrganisationChange};

use crate::directory::accounts::{ApiKey, SecretHash};
use crate::directory::webhooks::{Endpoint, Report, Webhook};
use crate::model::error::Error;
use crate::model::key;
use crate::model::principal::{CLUSTER, Principal};
use crate::model::types::{Answered, Page};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, case, done};

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Organisation)]
pub struct Organisation {
    #[wire(name = organisation)]
    pub id: OrganisationId,
    pub name: String,
    pub created_ms: u64,
    /// By id.
    pub members: Vec<(UserId, MemberRole)>,
    /// Valid invitations.
    pub invitations: Vec<Invitation>,
    /// Some of them may have expired.
    pub api_keys: Vec<(u128, ApiKey)>,
    pub webhooks: Vec<(u128, Webhook)>,
    pub legal: Legal,
    /// Tag of the language that emails and receipts to customers are in, such as `de`. Empty: the language of the
    /// event's place.
    pub language: String,
}

/// The running number of a receipt or a credit note.
#[derive(Clone, Copy, Debug, PartialEq, Eq, FromWire)]
#[wire(message = PaperNumber, except(series))]
pub struct PaperNumber {
    /// Index of the receipt among those of its booking.
    pub place: u32,
    pub year: u32,
    /// From 1, without gaps in its year.
    pub number: u32,
}

impl Organisation {
    /// Returns a member's role; `None` if the user is no member.
    pub fn role_of(&self, user: UserId) -> Option<MemberRole> {
        self.members.iter().find(|(member, _)| *member == user).map(|(_, role)| *role)
    }

    /// Returns true if others would be left without an owner if the user went.
    pub fn needs(&self, user: UserId) -> bool {
        let mut owners = self.members.iter().filter(|(_, role)| *role == MemberRole::Owner);
        self.members.len() > 1 && owners.all(|(owner, _)| *owner == user)
    }
}

/// An invitation that was not accepted yet.
#[derive(Clone, PartialEq, Eq, FromWire)]
#[wire(message = Invitation)]
pub struct Invitation {
    #[wire(name = invitation)]
    pub id: u128,
    pub email: String,
    pub role: MemberRole,
    pub until_ms: u64,
}

// An address is personal, and belongs in no log.
impl std::fmt::Debug for Invitation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Invitation").field("role", &self.role).finish_non_exhaustive()
    }
}

/// Command to an organisation. All of them are safe to repeat.
#[derive(Clone, IntoWire)]
#[wire(oneof = organisation_command::Kind)]
pub enum OrganisationOrder {
    Rename(String),
    SetLegal(Box<Legal>),
    /// See [`Organisation::language`].
    SetLanguage(String),
    /// Invites somebody, by an email that has the secret.
    #[wire(message = InviteMember)]
    Invite {
        invitation: u128,
        #[wire(into = normal_email)]
        email: String,
        role: MemberRole,
        secret: SecretHash,
        ttl_ms: u64,
    },
    Withdraw(u128),
    /// Accepts an invitation, with the secret of the email. Refused with `invitation-unknown`.
    #[wire(message = AcceptInvitation)]
    Accept {
        invitation: u128,
        secret: SecretHash,
        user: UserId,
    },
    /// Refused with `last-owner`, as is the next.
    #[wire(message = Member)]
    SetRole(#[wire(name = user)] UserId, #[wire(name = role)] MemberRole),
    Remove(UserId),
    /// Adds an API key, with which a program acts for the organisation, or revokes it.
    SetApiKey(#[wire(name = key)] u128, #[wire(name = grant)] Option<ApiKey>),
    /// Sets the endpoint of a webhook, or removes it.
    SetWebhook(#[wire(name = webhook)] u128, #[wire(name = endpoint)] Option<Endpoint>),
    /// Outcome of a webhook's messages. Only the cluster itself may report it.
    ReportWebhook(#[wire(name = webhook)] u128, Report),
}

fn normal_email(email: String) -> String {
    key::normal_email(&email)
}

impl std::fmt::Debug for OrganisationOrder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OrganisationOrder").finish_non_exhaustive()
    }
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// `owner` is its first member. The same id with another name is refused.
        ///
        /// Rights: the cluster accepts only the new owner and `CLUSTER`.
        pub async fn create_organisation(organisation: OrganisationId, name: &str, owner: UserId) -> () {
            let owner = owner.into_wire();
            let name = name.to_owned();
            let ask = Ask::Create(v1::CreateOrganisation { owner, name });
            command(organisation, ask)
        } => done;

        /// Owners and the cluster itself may ask for any change; other users can only accept their invitations, and
        /// leave.
        ///
        /// Rights: the cluster accepts `CLUSTER`, owners for most orders, and users who join or leave.
        pub async fn change_organisation(organisation: OrganisationId, order: OrganisationOrder) -> () {
            command(organisation, order.into_wire())
        } => done;
    }

    /// Returns an organisation with its members, invitations, API keys and webhooks.
    pub async fn organisation(
        &self,
        organisation: OrganisationId,
    ) -> Result<Answered<Organisation>, Error> {
        let kind =
            Query::GetOrganisation(v1::GetOrganisation { organisation: organisation.into_wire() });
        self.read(organisation.slot(), kind, case!(Found::Organisation)).await
    }

    /// Returns the authors of the invitations, API keys and webhooks. Those that were stored without one are left out.
    pub async fn grants(&self, organisation: OrganisationId) -> Result<Vec<Grant>, Error> {
        let query = Query::GetGrants(v1::GetGrants { organisation: organisation.into_wire() });
        let grants = case!(Found::Grants(list) => list.grants);
        Ok(self.read(organisation.slot(), query, grants).await?.value)
    }

    /// Organisations of one shard by id, after `after`.
    pub async fn organisations_of(
        &self,
        shard: ShardId,
        after: Option<OrganisationId>,
        limit: u32,
    ) -> Result<Answered<Page<Organisation>>, Error> {
        let after = after.into_wire();
        let kind = Query::ListOrganisations(v1::ListOrganisations { after, limit });
        let page = case!(Found::Organisations(list) => (list.organisations, list.more));
        self.read(self.slot_of(shard)?, kind, page).await
    }

    /// Gives a stored receipt the next running number of a year. A receipt that has a number keeps it. `seller` is
    /// `OrganisationId(0)` for receipts that belong to no organisation.
    pub async fn number_paper(
        &self,
        seller: OrganisationId,
        (booking, place): (BookingId, u32),
        year: u32,
    ) -> Result<Answered<()>, Error> {
        let booking = booking.into_wire();
        let ask = Ask::NumberPaper(v1::NumberPaper { booking, place, year });
        self.write(seller.slot(), CLUSTER, key::request_key(), command(seller, ask), done).await
    }

    /// Returns the running numbers of a booking's receipts, without those of a series that began after a restore.
    /// [`Self::receipt_numbers`] returns all.
    pub async fn paper_numbers(
        &self,
        seller: OrganisationId,
        booking: BookingId,
    ) -> Result<Answered<Vec<PaperNumber>>, Error> {
        let (organisation, booking) = (seller.into_wire(), booking.into_wire());
        let kind = Query::GetPaperNumbers(v1::GetPaperNumbers {
            organisation,
            booking,
            all_series: false,
        });
        self.read(seller.slot(), kind, case!(Found::PaperNumbers(all) => all.numbers)).await
    }

    /// Tells a user's shard whether the user was a member at `revision` of the organisation's shard. Safe to
    /// repeat, in any order.
    pub async fn note_membership(
        &self,
        user: UserId,
        organisation: OrganisationId,
        revision: u64,
        member: bool,
    ) -> Result<Answered<()>, Error> {
        let note = v1::MembershipNote { user: user.into_wire(), revision, member };
        let command = command(organisation, Ask::Note(note));
        self.write(user.slot(), CLUSTER, key::request_key(), command, done).await
    }

    /// Returns the organisations of which a user may be a member, as far as it was brought to the user's shard: the
    /// organisations themselves say whether it is so.
    pub async fn memberships(&self, user: UserId) -> Result<Answered<Vec<OrganisationId>>, Error> {
        let kind = Query::GetMemberships(v1::GetMemberships { user: user.into_wire() });
        self.read(user.slot(), kind, case!(Found::Memberships(all) => all.organisations)).await
    }
}

pub(super) fn command(seller: OrganisationId, ask: Ask) -> Kind {
    let organisation = seller.into_wire();
    Kind::Organisation(v1::OrganisationCommand { organisation, kind: Some(ask) })
}
