//! Accounts and organisations. Each is looked after by one clerk at a time, who takes one step after the other.
//!
//! No step leads back, so a copy of a request that comes late is too late to change anything.

use std::collections::BTreeMap;

use rand::RngExt as _;
use rowlock_client::accounts::{ApiKey, PasswordProof};
use rowlock_client::organisations::{MemberRole, OrganisationOrder};
use rowlock_client::types::User;
use rowlock_client::{Answered, Client, Error, key};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::office::Claim;
use rowlock_proto::{OrganisationId, UserId};

use super::Caller;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
const GONE: &str = "gone";

/// Account or organisation that a clerk looks after.
#[derive(Clone, Copy, Debug)]
pub(super) enum Managed {
    Account(UserId),
    Organisation(OrganisationId),
}

fn became(who: &str, what: impl Into<String>) -> Claim {
    Claim::Became { who: who.to_owned(), what: what.into() }
}

impl Managed {
    /// Returns the step that each of its parts has reached.
    pub(super) async fn read(
        self,
        client: &Client,
    ) -> Result<Answered<BTreeMap<String, String>>, Error> {
        match self {
            Self::Account(user) => {
                let account = client.account(user).await?;
                Ok(account.map(|account| {
                    let mut found = BTreeMap::new();
                    if account.deleted {
                        found.insert("user".to_owned(), GONE.to_owned());
                    }
                    if account.passwords > 0 {
                        found.insert("password".to_owned(), account.passwords.to_string());
                    }
                    let keys = account.api_keys.iter();
                    found.extend(keys.map(|(_, grant)| (grant.name.clone(), "given".to_owned())));
                    found
                }))
            }
            Self::Organisation(id) => Ok(client.organisation(id).await?.map(|organisation| {
                let member =
                    |&(user, role): &(UserId, MemberRole)| (user.to_string(), format!("{role:?}"));
                organisation.members.iter().map(member).collect()
            })),
        }
    }
}

impl Caller {
    pub(super) async fn look_after(&mut self) -> Result<(), Error> {
        if self.random.random_bool(0.5) {
            Box::pin(self.account()).await
        } else {
            Box::pin(self.organisation()).await
        }
    }

    fn take_on(&self, managed: Managed) {
        lock(&self.shared.state).push(managed);
    }

    /// A user who registers, signs in, and changes the password; or who leaves again.
    async fn account(&mut self) -> Result<(), Error> {
        let email = format!("{}@example.com", self.key());
        let user = UserId::new(key::email_slot(&email), self.random.random());
        let doc = &User {
            email,
            password_hash: "first".to_owned(),
            first_name: "Anna".to_owned(),
            last_name: String::new(),
            phone: String::new(),
            created_ms: 0,
        };
        self.order(user, ("register-user", Claim::Nothing), |client, key| async move {
            client.register_user(user, doc.clone(), user, key).await
        })
        .await?;
        self.take_on(Managed::Account(user));
        if self.random.random_bool(0.3) {
            let gone = ("delete-user", became("user", GONE));
            let gone =
                self.order(user, gone, |client, _| async move { client.delete_user(user).await });
            return gone.await;
        }
        let (session, secret) = (self.random.random(), self.random.random());
        self.order(user, ("start-session", Claim::Nothing), |client, _| async move {
            client.start_session(user, session, secret, DAY_MS, 0).await
        })
        .await?;
        let changed = ("set-password", became("password", "1"));
        self.order(user, changed, |client, _| async move {
            let proof = PasswordProof::Passwords(0);
            client.set_password(user, "second".to_owned(), proof).await
        })
        .await?;
        let number = self.random.random();
        let grant = &ApiKey {
            secret,
            name: "till".to_owned(),
            role: "seller".to_owned(),
            scopes: vec!["sell".to_owned()],
            until_ms: 0,
        };
        self.order(user, ("set-api-key", became("till", "given")), |client, _| async move {
            client.set_api_key(user, number, Some(grant.clone())).await
        })
        .await?;
        if self.random.random_bool(0.5) {
            self.order(user, ("set-api-key", became("till", "")), |client, _| async move {
                client.set_api_key(user, number, None).await
            })
            .await?;
        }
        Ok(())
    }

    /// An organisation, and a user who is invited, joins, is promoted and leaves.
    async fn organisation(&mut self) -> Result<(), Error> {
        let (id, owner) = (OrganisationId(self.random.random()), UserId(self.random.random()));
        let created = ("create-organisation", became(&owner.to_string(), "Owner"));
        self.order(id, created, |client, key| async move {
            client.create_organisation(id, "Playhouse", owner, owner, key).await
        })
        .await?;
        self.take_on(Managed::Organisation(id));
        let (invitation, secret) = (self.random.random(), self.random.random());
        let user = UserId(self.random.random());
        let invite = OrganisationOrder::Invite {
            invitation,
            email: "bert@example.com".to_owned(),
            role: MemberRole::Seller,
            secret,
            ttl_ms: DAY_MS,
        };
        let accept = OrganisationOrder::Accept { invitation, secret, user };
        let name = user.to_string();
        let steps = [
            (invite, owner, "invite-member", Claim::Nothing),
            (accept, user, "accept-invitation", became(&name, "Seller")),
            (
                OrganisationOrder::SetRole(user, MemberRole::Manager),
                owner,
                "set-member-role",
                became(&name, "Manager"),
            ),
            (OrganisationOrder::Remove(user), owner, "remove-member", became(&name, "")),
        ];
        let count = self.random.random_range(1..=steps.len());
        for (order, by, what, claim) in steps.into_iter().take(count) {
            let order = &order;
            self.order(id, (what, claim), |client, key| async move {
                client.change_organisation(id, order.clone(), by, key).await
            })
            .await?;
        }
        Ok(())
    }
}
