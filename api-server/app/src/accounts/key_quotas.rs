//! Quotas of single API keys. They lift the operator's limits, so only administrators set them.

use std::time::Duration;

use api_base::problem::Problem;
use rowlock_client::Principal;
use rowlock_client::accounts::ApiKey;
use rowlock_client::types::{OrganisationId, UserId};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::key_quotas::QUOTAS;
use rowlock_facts::attributes::names::KeyQuotas;

use crate::app::{App, Call};
use crate::limits::rate_limit::{KeyQuota, Quota};

/// Longest wait of a request for its key's quota, which may be in another shard than the key.
const READ_TIME_MAX: Duration = Duration::from_millis(500);

/// The user or organisation that has a key.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Owner {
    User(UserId),
    Organisation(OrganisationId),
}

impl Owner {
    fn id(self) -> String {
        match self {
            Self::User(id) => id.to_string(),
            Self::Organisation(id) => id.to_string(),
        }
    }

    fn holder(self) -> KeyQuotas {
        match self {
            Self::User(id) => KeyQuotas::of_user(id),
            Self::Organisation(id) => KeyQuotas::of_organisation(id),
        }
    }
}

fn parse_quota(text: &str) -> Option<Quota> {
    text.parse().ok()
}

/// Returns the quota of the key that a request came with. A change shows within five seconds. While the quotas can't be
/// read, the last known ones apply.
pub(crate) async fn of_request(app: &App, owner: Owner, key: u128) -> Option<KeyQuota> {
    let holder = owner.holder();
    let read =
        async { tokio::time::timeout(READ_TIME_MAX, app.attributes(holder)).await.ok()?.ok() };
    let quotas = app.key_quotas.read_or_last(holder, read).await;
    let quota = quotas.parse_or_log(QUOTAS.of(&key), parse_quota)?;
    Some(KeyQuota::new(&format!("{} {key}", owner.id()), quota))
}

/// Returns a lookup of an owner's quotas by the id of a key. A key whose quota is unreadable has the usual limits, and
/// must still be listed so that it can be revoked.
pub(crate) async fn read(
    app: &App,
    owner: Owner,
) -> Result<impl Fn(u128) -> Option<Quota>, Problem> {
    let quotas = app.fresh_attributes(owner.holder()).await?;
    Ok(move |key| quotas.parse_or_log(QUOTAS.of(&key), parse_quota))
}

/// Sets or removes the quota of one of `keys`, which are all that the owner has. Quotas of other keys are removed.
pub(crate) async fn set(
    call: &Call,
    owner: Owner,
    keys: &[(u128, ApiKey)],
    key: u128,
    quota: Option<Quota>,
) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let stored = app.fresh_attributes(owner.holder()).await?;
    let mut patch = Patch::default();
    for listed in stored.ids(QUOTAS)? {
        if keys.iter().all(|(id, _)| *id != listed) {
            patch = patch.remove(QUOTAS.of(&listed));
        }
    }
    if stored.parse(QUOTAS.of(&key), parse_quota) != Ok(quota) {
        patch = patch.set_or_remove(QUOTAS.of(&key), quota.as_ref().map(Quota::to_string));
    }
    Ok(app.set_attributes(owner.holder(), patch, caller.principal(true), request.key()).await?)
}

/// Removes the quota of a revoked key, because the request that created the key could create it again. A failure does
/// not undo the revocation, and the next `set` removes the quota.
pub(crate) async fn forget(call: &Call, owner: Owner, key: u128, by: Principal) {
    let Call { app, request, .. } = call;
    let remove = async {
        if app.fresh_attributes(owner.holder()).await?.has(QUOTAS.of(&key)) {
            let patch = Patch::default().remove(QUOTAS.of(&key));
            app.set_attributes(owner.holder(), patch, by, request.step_key()).await?;
        }
        Ok::<(), rowlock_client::Error>(())
    };
    if !matches!(tokio::time::timeout(READ_TIME_MAX * 4, remove).await, Ok(Ok(()))) {
        tracing::warn!(owner = owner.id(), "removing the quota of a revoked API key failed");
    }
}
