//! Converts organisations from and to wire messages.

use bytes::Bytes;
use rowlock_core::directory::organisations::receipt_numbers::RunningNumber;
use rowlock_proto::{UserId, v1};
use rowlock_types::organisations::{Invitation, Invite, Legal, MemberRole, Membership};
use rowlock_types::{OrganisationChange, OrganisationCommand, OrganisationView, Refusal};

use super::accounts::{api_key, api_key_out, number, secret};
use super::command::{booking, malformed, organisation, user};
use super::{shifts, webhooks};

fn raw(bytes: [u8; 16]) -> Bytes {
    Bytes::copy_from_slice(&bytes)
}

fn role(role: v1::MemberRole) -> Result<MemberRole, Refusal> {
    match role {
        v1::MemberRole::Owner => Ok(MemberRole::Owner),
        v1::MemberRole::Manager => Ok(MemberRole::Manager),
        v1::MemberRole::Seller => Ok(MemberRole::Seller),
        v1::MemberRole::Door => Ok(MemberRole::Door),
        v1::MemberRole::Unspecified => Err(malformed("a member of no role")),
    }
}

const fn role_out(role: MemberRole) -> v1::MemberRole {
    match role {
        MemberRole::Owner => v1::MemberRole::Owner,
        MemberRole::Manager => v1::MemberRole::Manager,
        MemberRole::Seller => v1::MemberRole::Seller,
        MemberRole::Door => v1::MemberRole::Door,
    }
}

pub(super) fn command(wire: v1::OrganisationCommand) -> Result<OrganisationCommand, Refusal> {
    use v1::organisation_command::Kind;
    let organisation = organisation(&wire.organisation)?;
    let kind = wire.kind.ok_or_else(|| malformed("a command of no kind to an organisation"))?;
    Ok(match kind {
        Kind::Create(v1::CreateOrganisation { owner, name }) => {
            OrganisationCommand::Create { organisation, owner: user(&owner)?, name }
        }
        Kind::Rename(name) => OrganisationCommand::Rename { organisation, name },
        Kind::Invite(wire) => {
            let (invitation, role) = (number(&wire.invitation)?, role(wire.role())?);
            let secret = secret(&wire.secret)?;
            let invite = Invite { email: wire.email, role, secret, ttl_ms: wire.ttl_ms };
            OrganisationCommand::Invite { organisation, invitation, invite: Box::new(invite) }
        }
        Kind::Withdraw(id) => {
            OrganisationCommand::Withdraw { organisation, invitation: number(&id)? }
        }
        Kind::Accept(wire) => OrganisationCommand::Accept {
            organisation,
            invitation: number(&wire.invitation)?,
            secret: secret(&wire.secret)?,
            user: user(&wire.user)?,
        },
        Kind::SetRole(member) => OrganisationCommand::SetRole {
            organisation,
            user: user(&member.user)?,
            role: role(member.role())?,
        },
        Kind::Remove(id) => OrganisationCommand::Remove { organisation, user: user(&id)? },
        Kind::SetApiKey(set) => OrganisationCommand::SetApiKey {
            organisation,
            key: number(&set.key)?,
            grant: set.grant.as_ref().map(api_key).transpose()?.map(Box::new),
        },
        Kind::SetWebhook(set) => OrganisationCommand::SetWebhook {
            organisation,
            webhook: number(&set.webhook)?,
            endpoint: set.endpoint.map(webhooks::endpoint).transpose()?.map(Box::new),
        },
        Kind::ReportWebhook(report) => OrganisationCommand::ReportWebhook {
            organisation,
            webhook: number(&report.webhook)?,
            report: Box::new(webhooks::report(report)),
        },
        Kind::SetLegal(wire) => {
            let v1::LegalDetails { name, address, tax_id, email, terms_url } = wire;
            let legal = Box::new(Legal { name, address, tax_id, email, terms_url });
            OrganisationCommand::SetLegal { organisation, legal }
        }
        Kind::SetLanguage(language) => OrganisationCommand::SetLanguage { organisation, language },
        Kind::NumberPaper(v1::NumberPaper { booking: id, place: paper, year }) => {
            let year = u16::try_from(year).map_err(|_| malformed("there is no such year"))?;
            OrganisationCommand::NumberPaper { organisation, booking: booking(&id)?, paper, year }
        }
        Kind::OpenTill(wire) => shifts::open_till(organisation, &wire)?,
        Kind::OpenShift(wire) => shifts::open(organisation, wire)?,
        Kind::CloseShift(wire) => shifts::close(organisation, wire)?,
        Kind::Note(v1::MembershipNote { user: id, revision, member }) => {
            let user = user(&id)?;
            OrganisationCommand::Note(Membership { user, organisation, revision, member })
        }
    })
}

pub(super) fn view(view: OrganisationView) -> v1::Organisation {
    let member = |(user, role): (UserId, MemberRole)| v1::Member {
        user: raw(user.to_bytes()),
        role: role_out(role).into(),
    };
    let invitation = |(id, it): (u128, Invitation)| v1::Invitation {
        invitation: raw(id.to_be_bytes()),
        email: it.email,
        role: role_out(it.role).into(),
        until_ms: it.until_ms,
    };
    v1::Organisation {
        organisation: raw(view.organisation.to_bytes()),
        name: view.name,
        created_ms: view.created_ms,
        members: view.members.into_iter().map(member).collect(),
        invitations: view.invitations.into_iter().map(invitation).collect(),
        api_keys: view.api_keys.into_iter().map(api_key_out).collect(),
        webhooks: view.webhooks.into_iter().map(webhooks::view).collect(),
        legal: Some(legal(view.legal)),
        language: view.language,
    }
}

fn legal(legal: Legal) -> v1::LegalDetails {
    let Legal { name, address, tax_id, email, terms_url } = legal;
    v1::LegalDetails { name, address, tax_id, email, terms_url }
}

pub(super) fn paper_numbers(numbers: Vec<(u32, RunningNumber)>) -> v1::PaperNumbers {
    let number = |(place, RunningNumber { year, number })| v1::PaperNumber {
        place,
        year: u32::from(year),
        number,
    };
    v1::PaperNumbers { numbers: numbers.into_iter().map(number).collect() }
}

pub(super) fn changed(change: OrganisationChange) -> v1::OrganisationChanged {
    let (organisation, user, role) = match change {
        OrganisationChange::Changed { organisation } => (organisation, None, None),
        OrganisationChange::MemberSet { organisation, user, role } => {
            (organisation, Some(user), role)
        }
    };
    v1::OrganisationChanged {
        organisation: raw(organisation.to_bytes()),
        user: user.map(|user| raw(user.to_bytes())).unwrap_or_default(),
        role: role.map_or(v1::MemberRole::Unspecified, role_out).into(),
    }
}
