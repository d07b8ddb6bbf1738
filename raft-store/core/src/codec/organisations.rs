//! Organisations: commands, changes, records.

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use rowlock_proto::ids::{BookingId, OrganisationId, RequestKey, UserId};
use rowlock_types::organisations::{Invitation, Invite, Legal, MemberRole, Membership};
use rowlock_types::shifts::Till;
use rowlock_types::{OrganisationChange, OrganisationCommand};

use super::accounts::{ApiKeyV1, ApiKeysV1, read_keys, store_keys};
use super::extended::{decode_thrice_extended, encode_thrice_extended};
use super::shifts::{OpeningV1, TillV1};
use super::webhooks::{EndpointV1, ReportV1, read_webhooks, store_webhooks};
use super::{Error, decode, encode};
use crate::directory::organisations::Organisation;
use crate::directory::organisations::receipt_numbers::RunningNumber;

/// The order of the variants is the format.
#[derive(Encode, Decode)]
pub(super) enum RoleV1 {
    Owner,
    Manager,
    Seller,
    Door,
}

impl From<MemberRole> for RoleV1 {
    fn from(role: MemberRole) -> Self {
        match role {
            MemberRole::Owner => Self::Owner,
            MemberRole::Manager => Self::Manager,
            MemberRole::Seller => Self::Seller,
            MemberRole::Door => Self::Door,
        }
    }
}

impl From<RoleV1> for MemberRole {
    fn from(stored: RoleV1) -> Self {
        match stored {
            RoleV1::Owner => Self::Owner,
            RoleV1::Manager => Self::Manager,
            RoleV1::Seller => Self::Seller,
            RoleV1::Door => Self::Door,
        }
    }
}

/// The order of the variants is the format. An organisation stands first.
#[derive(Encode, Decode)]
pub(super) enum OrganisationCommandV1 {
    Create([u8; 16], [u8; 16], String),
    Rename([u8; 16], String),
    Invite([u8; 16], [u8; 16], InviteV1),
    Withdraw([u8; 16], [u8; 16]),
    Accept([u8; 16], [u8; 16], [u8; 32], [u8; 16]),
    SetRole([u8; 16], [u8; 16], RoleV1),
    Remove([u8; 16], [u8; 16]),
    SetApiKey([u8; 16], [u8; 16], Option<ApiKeyV1>),
    Note([u8; 16], [u8; 16], u64, bool),
    SetWebhook([u8; 16], [u8; 16], Option<EndpointV1>),
    ReportWebhook([u8; 16], [u8; 16], ReportV1),
    SetLegal([u8; 16], LegalV1),
    /// Booking, place of the paper, year.
    NumberPaper([u8; 16], [u8; 16], u32, u16),
    /// Clerk, currency.
    OpenTill([u8; 16], [u8; 16], [u8; 3]),
    OpenShift([u8; 16], OpeningV1),
    /// Shift, sums, count.
    CloseShift([u8; 16], [u8; 16], TillV1, u64),
    SetLanguage([u8; 16], String),
}

#[derive(Encode, Decode)]
pub(super) struct LegalV1 {
    name: String,
    address: String,
    tax_id: String,
    email: String,
    terms_url: String,
}

impl From<&Legal> for LegalV1 {
    fn from(legal: &Legal) -> Self {
        let Legal { name, address, tax_id, email, terms_url } = legal.clone();
        Self { name, address, tax_id, email, terms_url }
    }
}

impl From<LegalV1> for Legal {
    fn from(stored: LegalV1) -> Self {
        let LegalV1 { name, address, tax_id, email, terms_url } = stored;
        Self { name, address, tax_id, email, terms_url }
    }
}

#[derive(Encode, Decode)]
pub(super) struct InviteV1 {
    email: String,
    role: RoleV1,
    secret: [u8; 32],
    /// Lifetime in a command, time of expiry in a record.
    ms: u64,
}

impl From<&OrganisationCommand> for OrganisationCommandV1 {
    fn from(command: &OrganisationCommand) -> Self {
        match command {
            OrganisationCommand::Create { organisation, owner, name } => {
                Self::Create(organisation.to_bytes(), owner.to_bytes(), name.clone())
            }
            OrganisationCommand::Rename { organisation, name } => {
                Self::Rename(organisation.to_bytes(), name.clone())
            }
            OrganisationCommand::Invite { organisation, invitation, invite } => {
                let Invite { email, role, secret, ttl_ms: ms } = invite.as_ref().clone();
                let invite = InviteV1 { email, role: role.into(), secret, ms };
                Self::Invite(organisation.to_bytes(), invitation.to_be_bytes(), invite)
            }
            OrganisationCommand::Withdraw { organisation, invitation } => {
                Self::Withdraw(organisation.to_bytes(), invitation.to_be_bytes())
            }
            OrganisationCommand::Accept { organisation, invitation, secret, user } => {
                let (id, invitation) = (organisation.to_bytes(), invitation.to_be_bytes());
                Self::Accept(id, invitation, *secret, user.to_bytes())
            }
            OrganisationCommand::SetRole { organisation, user, role } => {
                Self::SetRole(organisation.to_bytes(), user.to_bytes(), (*role).into())
            }
            OrganisationCommand::Remove { organisation, user } => {
                Self::Remove(organisation.to_bytes(), user.to_bytes())
            }
            OrganisationCommand::SetApiKey { organisation, key, grant } => {
                let grant = grant.as_deref().map(Into::into);
                Self::SetApiKey(organisation.to_bytes(), key.to_be_bytes(), grant)
            }
            OrganisationCommand::Note(note) => {
                let Membership { user, organisation, revision, member } = *note;
                Self::Note(organisation.to_bytes(), user.to_bytes(), revision, member)
            }
            OrganisationCommand::SetWebhook { organisation, webhook, endpoint } => {
                let endpoint = endpoint.as_deref().map(Into::into);
                Self::SetWebhook(organisation.to_bytes(), webhook.to_be_bytes(), endpoint)
            }
            OrganisationCommand::ReportWebhook { organisation, webhook, report } => {
                let (id, webhook) = (organisation.to_bytes(), webhook.to_be_bytes());
                Self::ReportWebhook(id, webhook, report.as_ref().into())
            }
            OrganisationCommand::SetLegal { organisation, legal } => {
                Self::SetLegal(organisation.to_bytes(), legal.as_ref().into())
            }
            OrganisationCommand::SetLanguage { organisation, language } => {
                Self::SetLanguage(organisation.to_bytes(), language.clone())
            }
            OrganisationCommand::NumberPaper { organisation, booking, paper, year } => {
                Self::NumberPaper(organisation.to_bytes(), booking.to_bytes(), *paper, *year)
            }
            OrganisationCommand::OpenTill { organisation, clerk, currency } => {
                Self::OpenTill(organisation.to_bytes(), clerk.to_bytes(), *currency)
            }
            OrganisationCommand::OpenShift { organisation, opening } => {
                Self::OpenShift(organisation.to_bytes(), opening.as_ref().into())
            }
            OrganisationCommand::CloseShift { organisation, shift, after, counted } => {
                let (id, shift) = (organisation.to_bytes(), shift.to_bytes());
                Self::CloseShift(id, shift, after.sums(), *counted)
            }
        }
    }
}

impl From<OrganisationCommandV1> for OrganisationCommand {
    fn from(stored: OrganisationCommandV1) -> Self {
        let (id, number, by) =
            (OrganisationId::from_bytes, u128::from_be_bytes, UserId::from_bytes);
        match stored {
            OrganisationCommandV1::Create(of, owner, name) => {
                Self::Create { organisation: id(of), owner: by(owner), name }
            }
            OrganisationCommandV1::Rename(of, name) => Self::Rename { organisation: id(of), name },
            OrganisationCommandV1::Invite(of, invitation, stored) => {
                let InviteV1 { email, role, secret, ms: ttl_ms } = stored;
                let invite = Box::new(Invite { email, role: role.into(), secret, ttl_ms });
                Self::Invite { organisation: id(of), invitation: number(invitation), invite }
            }
            OrganisationCommandV1::Withdraw(of, invitation) => {
                Self::Withdraw { organisation: id(of), invitation: number(invitation) }
            }
            OrganisationCommandV1::Accept(of, invitation, secret, user) => {
                let (organisation, invitation) = (id(of), number(invitation));
                Self::Accept { organisation, invitation, secret, user: by(user) }
            }
            OrganisationCommandV1::SetRole(of, user, role) => {
                Self::SetRole { organisation: id(of), user: by(user), role: role.into() }
            }
            OrganisationCommandV1::Remove(of, user) => {
                Self::Remove { organisation: id(of), user: by(user) }
            }
            OrganisationCommandV1::SetApiKey(of, key, grant) => {
                let grant = grant.map(|grant| Box::new(grant.into()));
                Self::SetApiKey { organisation: id(of), key: number(key), grant }
            }
            OrganisationCommandV1::Note(of, user, revision, member) => {
                let (user, organisation) = (by(user), id(of));
                Self::Note(Membership { user, organisation, revision, member })
            }
            OrganisationCommandV1::SetWebhook(of, webhook, endpoint) => {
                let endpoint = endpoint.map(|endpoint| Box::new(endpoint.into()));
                Self::SetWebhook { organisation: id(of), webhook: number(webhook), endpoint }
            }
            OrganisationCommandV1::ReportWebhook(of, webhook, report) => {
                let report = Box::new(report.into());
                Self::ReportWebhook { organisation: id(of), webhook: number(webhook), report }
            }
            OrganisationCommandV1::SetLegal(of, legal) => {
                Self::SetLegal { organisation: id(of), legal: Box::new(legal.into()) }
            }
            OrganisationCommandV1::SetLanguage(of, language) => {
                Self::SetLanguage { organisation: id(of), language }
            }
            OrganisationCommandV1::NumberPaper(of, booking, paper, year) => {
                let (organisation, booking) = (id(of), BookingId::from_bytes(booking));
                Self::NumberPaper { organisation, booking, paper, year }
            }
            OrganisationCommandV1::OpenTill(of, clerk, currency) => {
                Self::OpenTill { organisation: id(of), clerk: by(clerk), currency }
            }
            OrganisationCommandV1::OpenShift(of, opening) => {
                Self::OpenShift { organisation: id(of), opening: Box::new(opening.into()) }
            }
            OrganisationCommandV1::CloseShift(of, shift, after, counted) => {
                let (shift, after) =
                    (RequestKey::from_bytes(shift), Box::new(Till::of_sums(after)));
                Self::CloseShift { organisation: id(of), shift, after, counted }
            }
        }
    }
}

/// The order of the variants is the format.
#[derive(Encode, Decode)]
pub(super) enum OrganisationChangeV1 {
    Changed([u8; 16]),
    MemberSet([u8; 16], [u8; 16], Option<RoleV1>),
}

impl From<&OrganisationChange> for OrganisationChangeV1 {
    fn from(change: &OrganisationChange) -> Self {
        match *change {
            OrganisationChange::Changed { organisation } => Self::Changed(organisation.to_bytes()),
            OrganisationChange::MemberSet { organisation, user, role } => {
                Self::MemberSet(organisation.to_bytes(), user.to_bytes(), role.map(Into::into))
            }
        }
    }
}

impl From<OrganisationChangeV1> for OrganisationChange {
    fn from(stored: OrganisationChangeV1) -> Self {
        match stored {
            OrganisationChangeV1::Changed(of) => {
                Self::Changed { organisation: OrganisationId::from_bytes(of) }
            }
            OrganisationChangeV1::MemberSet(of, user, role) => {
                let (organisation, user) =
                    (OrganisationId::from_bytes(of), UserId::from_bytes(user));
                Self::MemberSet { organisation, user, role: role.map(Into::into) }
            }
        }
    }
}

#[derive(Encode, Decode)]
struct OrganisationV1 {
    name: String,
    created_ms: u64,
    members: Vec<([u8; 16], RoleV1)>,
    invitations: Vec<([u8; 16], InviteV1)>,
    api_keys: ApiKeysV1,
}

#[derive(Debug)]
pub struct OrganisationRecord;

impl OrganisationRecord {
    pub fn encode(organisation: &Organisation) -> Vec<u8> {
        let invitation = |(id, it): (&u128, &Invitation)| {
            let Invitation { email, role, secret, until_ms: ms } = it.clone();
            (id.to_be_bytes(), InviteV1 { email, role: role.into(), secret, ms })
        };
        let members = organisation.members.iter();
        let stored = OrganisationV1 {
            name: organisation.name.clone(),
            created_ms: organisation.created_ms,
            members: members.map(|(user, role)| (user.to_bytes(), (*role).into())).collect(),
            invitations: organisation.invitations.iter().map(invitation).collect(),
            api_keys: store_keys(&organisation.api_keys),
        };
        let legal = Some(&organisation.legal).filter(|legal| **legal != Legal::default());
        let legal: Vec<LegalV1> = legal.into_iter().map(Into::into).collect();
        let webhooks = store_webhooks(&organisation.webhooks);
        let language = Some(&organisation.language).filter(|language| !language.is_empty());
        let language: Vec<String> = language.into_iter().cloned().collect();
        encode_thrice_extended(stored, &webhooks, &legal, &language, 256)
    }

    pub fn decode(bytes: &[u8]) -> Result<Organisation, Error> {
        let (stored, webhooks, legal, language): (OrganisationV1, _, Vec<LegalV1>, _) =
            decode_thrice_extended(bytes)?;
        let invitation = |(id, it): ([u8; 16], InviteV1)| {
            let InviteV1 { email, role, secret, ms: until_ms } = it;
            (u128::from_be_bytes(id), Invitation { email, role: role.into(), secret, until_ms })
        };
        let members = stored.members.into_iter();
        Ok(Organisation {
            name: stored.name,
            created_ms: stored.created_ms,
            members: members.map(|(user, role)| (UserId::from_bytes(user), role.into())).collect(),
            invitations: stored.invitations.into_iter().map(invitation).collect(),
            api_keys: read_keys(stored.api_keys),
            webhooks: read_webhooks(webhooks),
            legal: legal.into_iter().next().map(Into::into).unwrap_or_default(),
            language: language.into_iter().next().unwrap_or_default(),
        })
    }
}

/// The running number of a paper.
#[derive(Debug)]
pub struct PaperNumberRecord;

impl PaperNumberRecord {
    pub fn encode(RunningNumber { year, number }: RunningNumber) -> Vec<u8> {
        encode((year, number), 8)
    }

    pub fn decode(bytes: &[u8]) -> Result<RunningNumber, Error> {
        let (year, number) = decode(bytes)?;
        Ok(RunningNumber { year, number })
    }
}

/// Organisations that a user may be a member of, and as of which revision.
#[derive(Debug)]
pub struct MembershipsRecord;

impl MembershipsRecord {
    pub fn encode(notes: &BTreeMap<OrganisationId, u64>) -> Vec<u8> {
        let stored: Vec<_> = notes.iter().map(|(id, &at)| (id.to_bytes(), at)).collect();
        encode(stored, 64)
    }

    pub fn decode(bytes: &[u8]) -> Result<BTreeMap<OrganisationId, u64>, Error> {
        let stored: Vec<([u8; 16], u64)> = decode(bytes)?;
        Ok(stored.into_iter().map(|(id, at)| (OrganisationId::from_bytes(id), at)).collect())
    }
}
