//! Script commands for organisations. Those in the first group follow `firm acme`.
//!
//! ```text
//! anna founds Acme, anna renames Apex
//! anna invites i1 bert@example.org seller x 60   invites with the secret x, valid for 60 seconds
//! anna withdraws i1, bert accepts i1 x
//! anna makes bert owner, anna removes bert       members may also remove themselves
//! anna lends 1 till, anna revokes 1              creates and revokes an API key
//!
//! firm? acme                                     prints the organisation
//! firms bert acme 5 in, firms bert acme 6 out    records bert's membership as of a revision
//! firms? bert                                    prints bert's memberships
//! ```

use rowlock_proto::ids::{OrganisationId, UserId};
use rowlock_proto::shard::hash64;
use rowlock_types::organisations::{Invite, MemberRole, Membership};
use rowlock_types::{CommandKind, OrganisationChange, OrganisationCommand, SYSTEM};

use super::accounts::{api_key, secret};
use super::{Script, number, seconds, time};

fn id(name: &str) -> OrganisationId {
    OrganisationId(hash64(name.as_bytes()).into())
}

fn role(name: &str) -> MemberRole {
    match name {
        "owner" => MemberRole::Owner,
        "manager" => MemberRole::Manager,
        "seller" => MemberRole::Seller,
        "door" => MemberRole::Door,
        other => panic!("{other} is no role"),
    }
}

/// `i1` is 1.
fn invitation(name: &str) -> u128 {
    number(name.strip_prefix('i').expect("i<number>")).into()
}

impl Script {
    pub(super) fn organisation(&mut self, words: &[&str]) {
        let [organisation_name, by, words @ ..] = words else {
            panic!("whose organisation, and who asks?")
        };
        let (organisation, by) = (id(organisation_name), self.user(by));
        let command = match words {
            ["founds", name] => {
                OrganisationCommand::Create { organisation, owner: by, name: (*name).to_owned() }
            }
            ["renames", name] => {
                OrganisationCommand::Rename { organisation, name: (*name).to_owned() }
            }
            ["invites", number, email, as_what, word, ttl] => {
                let (email, secret, ttl_ms) = ((*email).to_owned(), secret(word), seconds(ttl));
                let invite = Box::new(Invite { email, role: role(as_what), secret, ttl_ms });
                let invitation = invitation(number);
                OrganisationCommand::Invite { organisation, invitation, invite }
            }
            ["withdraws", number] => {
                OrganisationCommand::Withdraw { organisation, invitation: invitation(number) }
            }
            ["accepts", number, word] => {
                let (invitation, secret) = (invitation(number), secret(word));
                OrganisationCommand::Accept { organisation, invitation, secret, user: by }
            }
            ["makes", user, as_what] => {
                let (user, role) = (self.user(user), role(as_what));
                OrganisationCommand::SetRole { organisation, user, role }
            }
            ["removes", user] => {
                OrganisationCommand::Remove { organisation, user: self.user(user) }
            }
            ["lends", id, word] => {
                let grant = Some(Box::new(api_key(word)));
                OrganisationCommand::SetApiKey { organisation, key: number(id).into(), grant }
            }
            ["revokes", id] => {
                let key = number(id).into();
                OrganisationCommand::SetApiKey { organisation, key, grant: None }
            }
            other => panic!("{other:?} can't be done to an organisation"),
        };
        self.apply(by, None, CommandKind::Organisation(command));
    }

    pub(super) fn show_organisation(&mut self, name: &str) {
        let Some(view) = self.world.state.organisation(id(name)) else {
            return self.print("no such organisation");
        };
        self.print(format!("{} since {}", view.name, time(view.created_ms)));
        for (user, role) in view.members {
            let text = format!("{} {role:?}", self.name_of(user));
            self.print(text);
        }
        for (id, it) in view.invitations {
            let until = time(it.until_ms);
            self.print(format!("i{id} for {} as {:?} until {until}", it.email, it.role));
        }
        for (id, key) in view.api_keys {
            self.print(format!("key {id} {}: {} {}", key.name, key.role, key.scopes.join(" ")));
        }
    }

    pub(super) fn note_membership(&mut self, [user, organisation_name, revision, how]: [&str; 4]) {
        let note = Membership {
            user: self.user(user),
            organisation: id(organisation_name),
            revision: number(revision),
            member: how == "in",
        };
        let command = OrganisationCommand::Note(note);
        self.apply(SYSTEM, None, CommandKind::Organisation(command));
    }

    pub(super) fn show_memberships(&mut self, user: &str) {
        let user = self.user(user);
        let all = self.world.state.memberships(user);
        let names = all.iter().filter_map(|id| self.world.state.organisation(*id));
        let names: Vec<String> = names.map(|view| view.name).collect();
        self.print(if names.is_empty() { "nowhere".to_owned() } else { names.join(", ") });
    }

    fn name_of(&self, user: UserId) -> String {
        self.users.get(&user).map_or("?", String::as_str).to_owned()
    }

    pub(super) fn organisation_change(&self, change: &OrganisationChange) -> String {
        match *change {
            OrganisationChange::Changed { .. } => "the organisation is another".to_owned(),
            OrganisationChange::MemberSet { user, role: Some(role), .. } => {
                format!("{} is a member: {role:?}", self.name_of(user))
            }
            OrganisationChange::MemberSet { user, role: None, .. } => {
                format!("{} is no member any more", self.name_of(user))
            }
        }
    }
}
