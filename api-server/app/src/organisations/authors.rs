//! The authors of an organisation's invitations, API keys and webhooks. Keys and webhooks outlast their author's
//! membership, so owners must be able to review them.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use api_base::problem::Problem;
use http::Uri;
use rowlock_client::organisations::{Grant, GrantKind, MemberRole, Organisation};
use rowlock_client::types::UserId;

use crate::access::find;
use crate::app::App;
use crate::auth::emails;

#[derive(Clone, Debug)]
pub struct Author {
    pub user: UserId,
    pub email: Option<String>,
    /// The present role; `None` for somebody who is no member.
    pub role: Option<MemberRole>,
}

async fn email_of(app: &App, user: UserId) -> Result<Option<String>, Problem> {
    Ok(find::optional(app.inventory.user(user).await)?.map(|it| it.value.user.email))
}

/// Returns the known authors of one kind, by the id of what they created.
pub async fn of(
    app: &App,
    organisation: &Organisation,
    kind: GrantKind,
) -> Result<BTreeMap<u128, Author>, Problem> {
    let (mut authors, mut emails) = (BTreeMap::new(), BTreeMap::new());
    let grants = app.inventory.grants(organisation.id).await?;
    for Grant { id, author: user, .. } in grants.into_iter().filter(|it| it.kind == kind) {
        let email = match emails.entry(user) {
            Entry::Vacant(new) => new.insert(email_of(app, user).await?).clone(),
            Entry::Occupied(known) => known.get().clone(),
        };
        authors.insert(id, Author { user, email, role: organisation.role_of(user) });
    }
    Ok(authors)
}

/// Tells the owners which keys and webhooks a member created, or may have, and could not create in their `new` role.
pub(super) async fn request_review(
    app: &App,
    mut organisation: Organisation,
    user: UserId,
    (old, new): (MemberRole, Option<MemberRole>),
) -> Result<(), Problem> {
    let lost =
        |roles: &[MemberRole]| roles.contains(&old) && new.is_none_or(|it| !roles.contains(&it));

    // An unknown author only makes the list longer.
    let grants = find::optional(app.inventory.grants(organisation.id).await)?.unwrap_or_default();
    let is_due = |kind, id: u128, roles: &[MemberRole]| match grants
        .iter()
        .find(|it| (it.kind, it.id) == (kind, id))
    {
        Some(grant) => grant.author == user && (lost(roles) || new.is_none()),
        None => lost(roles),
    };
    let keys = organisation
        .api_keys
        .iter()
        .filter(|(id, _)| is_due(GrantKind::ApiKey, *id, &[MemberRole::Owner]));
    let keys: Vec<_> = keys.map(|(_, key)| key.name.clone()).collect();
    let webhooks = organisation.webhooks.iter().filter(|(id, _)| {
        is_due(GrantKind::Webhook, *id, &[MemberRole::Owner, MemberRole::Manager])
    });
    // The rest of a URL may contain a secret.
    let hosts: Vec<_> = webhooks
        .filter_map(|(_, it)| Some(it.endpoint.url.parse::<Uri>().ok()?.host()?.to_owned()))
        .collect();
    if keys.is_empty() && hosts.is_empty() {
        return Ok(());
    }

    let who = email_of(app, user).await?.unwrap_or_else(|| user.to_string());
    organisation.members.retain(|(member, _)| *member != user);
    emails::send_review_request(app, &organisation, who, keys, hosts).await
}
