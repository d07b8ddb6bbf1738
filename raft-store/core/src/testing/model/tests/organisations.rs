//! Requests about organisations, sent to both the inventory and the model.

use rowlock_proto::ids::OrganisationId;
use rowlock_types::organisations::{Invitation, Invite, Legal, MemberRole, Membership};
use rowlock_types::{OrganisationCommand, OrganisationView};

use super::ops::{timed, wish};
use super::webhooks;
use super::*;
use crate::testing::model::organisations::{Badge, Firm, FirmAsk, FirmDeed, Hat, Letter};

/// Few of each, so that they meet.
const USERS: u64 = 4;
const FIRMS: u64 = 3;

fn hat() -> impl Strategy<Value = Hat> {
    prop_oneof![3 => Just(Hat::Boss), 1 => Just(Hat::Manager), 1 => Just(Hat::Seller),
        1 => Just(Hat::Door)]
}

fn deed() -> impl Strategy<Value = FirmDeed> {
    let name = || prop_oneof![3 => Just("Anvil".to_owned()), 1 => Just("Forge".to_owned())];
    let user = || 1..USERS;
    let (number, secret) = (|| 0_u8..3, || prop_oneof![3 => Just(0_u8), 1 => Just(1)]);
    let ms = prop_oneof![Just(60_000_u64), Just(400_000)];
    prop_oneof![
        8 => (user(), name()).prop_map(|(owner, name)| FirmDeed::Found { owner, name }),
        1 => name().prop_map(|name| FirmDeed::Rename { name }),
        1 => prop_oneof![Just("de".to_owned()), Just(String::new())].prop_map(FirmDeed::Speak),
        8 => (number(), secret(), hat(), ms)
            .prop_map(|(number, secret, hat, ms)| FirmDeed::Write { number, secret, hat, ms }),
        1 => number().prop_map(|number| FirmDeed::Burn { number }),
        10 => (number(), secret(), user())
            .prop_map(|(number, secret, user)| FirmDeed::ComeIn { number, secret, user }),
        4 => (user(), hat()).prop_map(|(user, hat)| FirmDeed::Dress { user, hat }),
        4 => user().prop_map(|user| FirmDeed::SendOff { user }),
        4 => (0_u8..20, prop_oneof![3 => (0_u8..2, 0_u64..2).prop_map(Some), 1 => Just(None)])
            .prop_map(|(number, to)| FirmDeed::Pin { number, to }),
        8 => (user(), 1_u64..9, prop_oneof![2 => Just(true), 1 => Just(false)])
            .prop_map(|(user, at, is_in)| FirmDeed::Whisper { user, at, is_in }),
        4 => webhooks::deed(),
    ]
}

fn ask() -> impl Strategy<Value = FirmAsk> {
    let by = prop_oneof![4 => 1..USERS, 6 => Just(0_u64), 1 => Just(77)];
    (1..FIRMS, by, deed()).prop_map(|(firm, by, deed)| FirmAsk { firm, by, deed })
}

/// Histories of organisations beside a few accounts and a little traffic.
pub(super) fn firm_steps() -> BoxedStrategy<Vec<(i64, Wish)>> {
    timed(prop_oneof![
        10 => ask().prop_map(|ask| Wish::Ask(Ask::Firm(ask))),
        1 => accounts::ask().prop_map(|ask| Wish::Ask(Ask::Keys(ask))),
        1 => wish(),
    ])
}

const fn role(hat: Hat) -> MemberRole {
    match hat {
        Hat::Boss => MemberRole::Owner,
        Hat::Manager => MemberRole::Manager,
        Hat::Seller => MemberRole::Seller,
        Hat::Door => MemberRole::Door,
    }
}

fn email(number: u8) -> String {
    format!("{number}@example.org")
}

fn id(firm: u64) -> OrganisationId {
    OrganisationId(firm.into())
}

pub(super) fn command(ask: FirmAsk) -> (UserId, u64, CommandKind) {
    let (organisation, user) = (id(ask.firm), |user: u64| UserId(user.into()));
    let command = match ask.deed {
        FirmDeed::Found { owner, name } => {
            OrganisationCommand::Create { organisation, owner: user(owner), name }
        }
        FirmDeed::Rename { name } => OrganisationCommand::Rename { organisation, name },
        FirmDeed::Speak(language) => OrganisationCommand::SetLanguage { organisation, language },
        FirmDeed::Write { number, secret, hat, ms: ttl_ms } => {
            let (email, role, secret) = (email(number), role(hat), accounts::hash(secret));
            let invite = Box::new(Invite { email, role, secret, ttl_ms });
            OrganisationCommand::Invite { organisation, invitation: number.into(), invite }
        }
        FirmDeed::Burn { number } => {
            OrganisationCommand::Withdraw { organisation, invitation: number.into() }
        }
        FirmDeed::ComeIn { number, secret, user: who } => OrganisationCommand::Accept {
            organisation,
            invitation: number.into(),
            secret: accounts::hash(secret),
            user: user(who),
        },
        FirmDeed::Dress { user: who, hat } => {
            OrganisationCommand::SetRole { organisation, user: user(who), role: role(hat) }
        }
        FirmDeed::SendOff { user: who } => {
            OrganisationCommand::Remove { organisation, user: user(who) }
        }
        FirmDeed::Pin { number, to } => {
            let grant = to.map(|to| Box::new(accounts::api_key(to)));
            OrganisationCommand::SetApiKey { organisation, key: number.into(), grant }
        }
        FirmDeed::Whisper { user: who, at: revision, is_in: member } => {
            let user = user(who);
            OrganisationCommand::Note(Membership { user, organisation, revision, member })
        }
        FirmDeed::Lay { number, lead } => {
            let endpoint = lead.map(|lead| Box::new(webhooks::endpoint(lead)));
            OrganisationCommand::SetWebhook { organisation, webhook: number.into(), endpoint }
        }
        FirmDeed::Ring { number, shard, news, rings } => {
            let report = Box::new(webhooks::report(shard, news, &rings));
            OrganisationCommand::ReportWebhook { organisation, webhook: number.into(), report }
        }
    };
    let kind = CommandKind::Organisation(command);
    assert_eq!(kind.check(), Ok(()));
    (user(ask.by), 0, kind)
}

fn view(firm: &Firm, now: u64) -> OrganisationView {
    let mut members: Vec<_> =
        firm.people.iter().map(|&(user, hat)| (UserId(user.into()), role(hat))).collect();
    members.sort_unstable();
    let invitation = |it: Letter| {
        let (role, secret) = (role(it.hat), accounts::hash(it.secret));
        let invitation =
            Invitation { email: email(it.number), role, secret, until_ms: it.until_ms };
        (it.number.into(), invitation)
    };
    let mut badges: Vec<Badge> = firm.badges.clone();
    badges.sort_unstable();
    OrganisationView {
        organisation: id(firm.number),
        name: firm.name.clone(),
        created_ms: firm.since_ms,
        members,
        invitations: firm.good_letters(now).into_iter().map(invitation).collect(),
        api_keys: badges.into_iter().map(|(id, to)| (id.into(), accounts::api_key(to))).collect(),
        webhooks: webhooks::view(&firm.wires),
        legal: Legal::default(),
        language: firm.language.clone(),
    }
}

pub(super) fn compare(model: &Model, state: &State) {
    let mut all: Vec<_> = model.firms.iter().map(|firm| view(firm, model.clock_ms)).collect();
    all.sort_by_key(|view| view.organisation);
    assert_eq!(state.organisations_after(None, 10), (all, false));
    for number in 1..USERS {
        let its = model.rumours.iter().filter(|(user, ..)| *user == number);
        let mut its: Vec<_> = its.map(|(_, firm, _)| id(*firm)).collect();
        its.sort_unstable();
        assert_eq!(state.memberships(UserId(number.into())), its);
    }
}
