//! API keys, which let programs act for a user or an organisation within the key's scopes. A key is looked up on every
//! request, so that revoking it takes effect at once.
//!
//! A door link is a key with the one scope `tickets:redeem@EVENT`. Servers that predate door links don't know this
//! scope, so there the key opens nothing, rather than every event.

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::accounts::{Account, ApiKey, SecretHash};
use rowlock_client::organisations::OrganisationOrder;
use rowlock_client::types::{EventId, OrganisationId, Position, UserId};
use rowlock_client::{Answered, Principal, subject};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::organisation::KEYS_WITHOUT_PASSWORD;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::access::{self, Permission, find};
use crate::accounts;
use crate::accounts::key_quotas::{self, Owner};
use crate::app::{App, Call};
use crate::auth::emails::{self, Change};
use crate::auth::secrets::{ApiKeyToken, OrganisationKeyToken, hash};
use crate::auth::sessions;
use crate::identity::caller::{Caller, session_ended_problem};
use crate::identity::scopes::Scope;
use crate::limits::rate_limit::{KeyQuota, Quota};
use crate::operations::{self, Origin, Run, ShortChange, Subject};
use crate::organisations::{self, ManagedOrganisation, Mandate};
use crate::tokens::Role;

/// Most keys of a user or an organisation; the core has the same limit.
const KEYS_MAX: usize = 16;

/// Returns the stored scope of a door link.
pub fn door_link_scope(event: EventId) -> String {
    format!("{}@{event}", Scope::TicketsRedeem.as_str())
}

/// Returns the event of a door link, or `None` for other keys.
pub fn event_of(key: &ApiKey) -> Option<EventId> {
    key.scopes.iter().find_map(|scope| scope.split_once('@')?.1.parse().ok())
}

/// Returns the caller that this API key belongs to, and the key's own quota; `None` if the key is not valid.
pub async fn authenticate(
    app: &App,
    text: &str,
) -> Result<Option<(Caller, Option<KeyQuota>)>, Problem> {
    let (owner, key, caller) = if let Some(token) = OrganisationKeyToken::parse(text) {
        let (owner, key) = (Owner::Organisation(token.organisation), token.key);
        (owner, key, authenticate_organisation_key(app, token).await?)
    } else if let Some(token) = ApiKeyToken::parse(text) {
        (Owner::User(token.user), token.key, authenticate_user_key(app, &token).await?)
    } else {
        return Ok(None);
    };
    let Some(caller) = caller else { return Ok(None) };
    let quota =
        if app.limiter.is_on() { key_quotas::of_request(app, owner, key).await } else { None };
    Ok(Some((caller, quota)))
}

async fn authenticate_user_key(app: &App, token: &ApiKeyToken) -> Result<Option<Caller>, Problem> {
    let Answered { value: account, at } = app.inventory.account(token.user).await?;
    let Some(key) = find_valid_key(account.api_keys, token.key, &token.secret, at) else {
        return Ok(None);
    };
    let Some(role) = Role::parse(&key.role) else { return Ok(None) };
    Ok(Some(Caller {
        role,
        scopes: Some(parse_scopes(&key)),
        event: event_of(&key),
        ..Caller::guest(token.user)
    }))
}

/// Returns the key with this number, if the secret is right and the key has not expired.
fn find_valid_key(
    keys: Vec<(u128, ApiKey)>,
    id: u128,
    secret: &[u8; 32],
    at: Position,
) -> Option<ApiKey> {
    let now_ms = time::now(at).ms();
    let (_, key) = keys.into_iter().find(|(key_id, _)| *key_id == id)?;
    let is_unexpired = key.until_ms == 0 || key.until_ms > now_ms;
    (is_unexpired && key.secret == hash(secret)).then_some(key)
}

fn parse_scopes(key: &ApiKey) -> Vec<Scope> {
    if event_of(key).is_some() {
        return vec![Scope::TicketsRedeem];
    }
    let has = |scope: Scope| key.scopes.iter().any(|it| it == scope.as_str());
    Scope::ALL.into_iter().filter(|scope| scope.granted_by().any(has)).collect()
}

/// Returns the caller for a key of an organisation. Outside the organisation the key acts as a separate customer, with
/// its own bookings.
async fn authenticate_organisation_key(
    app: &App,
    token: OrganisationKeyToken,
) -> Result<Option<Caller>, Problem> {
    let OrganisationKeyToken { organisation: id, key, secret } = token;
    let found = find::optional(app.inventory.organisation(id).await)?;
    let Some(Answered { value: organisation, at }) = found else { return Ok(None) };
    let Some(grant) = find_valid_key(organisation.api_keys, key, &secret, at) else {
        return Ok(None);
    };
    let Ok(role) = organisations::parse_role(&grant.role) else { return Ok(None) };
    let subject = format!("{id}#{key:032x}");
    let user = subject::user_id(&subject);
    Ok(Some(Caller {
        subject,
        scopes: Some(parse_scopes(&grant)),
        organisation_role: Some((id, role)),
        event: event_of(&grant),
        ..Caller::guest(user)
    }))
}

/// Returns true if a caller with `role` may create a key with the role `requested`.
fn can_grant_role(role: Role, requested: Role) -> bool {
    match (role, requested) {
        (_, Role::Founder) => false,
        (Role::Admin, _) | (_, Role::Customer) => true,
        (Role::Organiser, Role::Organiser | Role::Door) | (Role::Door, Role::Door) => true,
        (Role::Customer | Role::Founder | Role::Door | Role::Organiser, _) => false,
    }
}

/// Refuses a door link unless its event belongs to `organisation`, and the caller may admit visitors to it.
async fn check_door_link(
    app: &App,
    caller: &Caller,
    grant: &ApiKey,
    organisation: Option<OrganisationId>,
) -> Result<(), Problem> {
    let Some(event) = event_of(grant) else { return Ok(()) };
    match access::event(app, &event.to_string(), caller, Permission::Admit).await {
        Ok(found) if found.value.spec.organisation == organisation => return Ok(()),
        Err(problem)
            if !matches!(problem.code(), ErrorCode::EventNotFound | ErrorCode::NotAllowed) =>
        {
            return Err(problem);
        }
        Ok(_) | Err(_) => {}
    }
    let what = match organisation {
        Some(_) => "must be an event of this organisation",
        None => {
            "must be an event without an organisation; for an organisation's event, create an organisation API key"
        }
    };
    Err(Problem::field("eventId", what))
}

/// An API key with its id and its own quota.
#[derive(Debug)]
pub struct Key {
    pub id: u128,
    pub grant: ApiKey,
    pub quota: Option<Quota>,
}

/// All API keys of a user or an organisation.
#[derive(Debug)]
pub struct KeyRing {
    owner: Owner,
    keys: Vec<(u128, ApiKey)>,
    at: Position,
    principal: Principal,
}

impl KeyRing {
    pub async fn of_user(app: &App, user: UserId) -> Result<Self, Problem> {
        Ok(Self::of_account(user, &app.inventory.account(user).await?))
    }

    pub(super) fn of_account(user: UserId, account: &Answered<Account>) -> Self {
        let keys = account.value.api_keys.clone();
        Self { owner: Owner::User(user), keys, at: account.at, principal: user.into() }
    }

    pub fn of_organisation(found: &ManagedOrganisation) -> Self {
        let owner = Owner::Organisation(found.organisation.id);
        let keys = found.organisation.api_keys.clone();
        Self { owner, keys, at: found.at, principal: found.principal }
    }

    pub async fn list(self, app: &App) -> Result<Vec<Key>, Problem> {
        if self.keys.is_empty() {
            return Ok(Vec::new());
        }
        let quota_of = key_quotas::read(app, self.owner).await?;
        let with_quota = |(id, grant)| Key { id, grant, quota: quota_of(id) };
        Ok(self.keys.into_iter().map(with_quota).collect())
    }

    pub async fn revoke(&self, call: &Call, id: &str) -> Result<Position, Problem> {
        let (id, _) = self.find(id)?;
        let at = self.remove(call, id).await?;
        key_quotas::forget(call, self.owner, id, self.principal).await;
        Ok(at)
    }

    /// Sets or removes the quota of a key. The caller must be an administrator.
    pub async fn set_quota(
        &self,
        call: &Call,
        id: &str,
        quota: Option<Quota>,
    ) -> Result<Key, Problem> {
        let (id, grant) = self.find(id)?;
        key_quotas::set(call, self.owner, &self.keys, id, quota).await?;
        Ok(Key { id, grant, quota })
    }

    fn find(&self, id: &str) -> Result<(u128, ApiKey), Problem> {
        let id = u128::from_str_radix(id, 16).ok();
        let found = self.keys.iter().find(|(known, _)| Some(*known) == id).cloned();
        found.ok_or_else(|| Problem::new(ErrorCode::ApiKeyNotFound, "no API key has this id"))
    }

    fn has(&self, id: u128) -> bool {
        self.keys.iter().any(|(known, _)| *known == id)
    }

    /// Returns an expired door link if the limit of keys is reached. A season needs more links than the limit allows,
    /// so a new key takes its place.
    fn to_replace(&self, new: u128) -> Option<u128> {
        let past = 1..=time::now(self.at).ms();
        let is_expired = |key: &ApiKey| event_of(key).is_some() && past.contains(&key.until_ms);

        let expired = self.keys.iter().find(|(_, key)| is_expired(key)).map(|(id, _)| *id);
        expired.filter(|_| self.keys.len() >= KEYS_MAX && !self.has(new))
    }

    async fn remove(&self, call: &Call, id: u128) -> Result<Position, Problem> {
        let Call { app, request, .. } = call;
        match self.owner {
            Owner::User(user) => Ok(app.inventory.set_api_key(user, id, None).await?.at),
            Owner::Organisation(owner) => {
                let order = OrganisationOrder::SetApiKey(id, None);
                organisations::change(app, owner, order, self.principal, request.step_key()).await
            }
        }
    }
}

/// Stores a new key, and alerts its owners.
#[derive(Deserialize, Serialize)]
pub(crate) struct CreateApiKey {
    owner: NewKeyOwner,
    id: u128,
    #[serde(with = "StoredKey")]
    grant: ApiKey,
    /// The expired door link whose place it takes.
    replaced: Option<u128>,
}

#[derive(Clone, Copy, Deserialize, Serialize)]
enum NewKeyOwner {
    /// `session` is that of the user's token, which is checked if it `can_end`.
    User {
        user: u128,
        session: Option<u128>,
        can_end: bool,
    },
    Organisation(Mandate),
}

#[derive(Deserialize, Serialize)]
#[serde(remote = "ApiKey")]
struct StoredKey {
    secret: SecretHash,
    name: String,
    role: String,
    scopes: Vec<String>,
    until_ms: u64,
}

impl CreateApiKey {
    async fn store(&self, run: &Run, id: u128, key: Option<ApiKey>) -> Result<(), Problem> {
        let stored = match self.owner {
            NewKeyOwner::User { user, .. } => {
                let stored = run.app.inventory.set_api_key(UserId(user), id, key).await;
                stored.map(drop).map_err(Problem::from)
            }
            NewKeyOwner::Organisation(mandate) => {
                mandate.change(run, OrganisationOrder::SetApiKey(id, key)).await.map(drop)
            }
        };
        stored.map_err(|problem| {
            let is_reused = problem.code() == ErrorCode::IdempotencyKeyReused;
            if is_reused { Problem::key_reused() } else { problem }
        })
    }
}

impl ShortChange for CreateApiKey {
    const NAME: &'static str = "create-api-key";

    fn record(&self) -> Subject {
        match self.owner {
            NewKeyOwner::User { user, .. } => UserId(user).into(),
            NewKeyOwner::Organisation(mandate) => mandate.id().into(),
        }
    }

    fn desk(&self) -> Option<OrganisationId> {
        let NewKeyOwner::Organisation(mandate) = self.owner else { return None };
        Some(mandate.id())
    }

    fn input(&self) -> u64 {
        let ApiKey { secret, name, role, scopes, until_ms } = &self.grant;
        operations::fingerprint(&(secret, name, role, scopes, until_ms))
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        if let Some(expired) = self.replaced {
            self.store(run, expired, None).await?;
        }
        self.store(run, self.id, Some(self.grant.clone())).await?;

        // The session is checked after the key is stored. If the password is reset concurrently, either this check fails
        // or the reset revokes the stored key.
        if let NewKeyOwner::User { user, session, can_end: true } = self.owner
            && !run.app.sessions.read(&run.app.inventory, UserId(user), session).await?
        {
            self.store(run, self.id, None).await?;
            return Err(session_ended_problem());
        }
        Ok(())
    }

    async fn announce(&self, Run { app, key, by, .. }: &Run) -> Result<(), Problem> {
        let NewKeyOwner::Organisation(mandate) = self.owner else {
            let alert = emails::send_change_alert(app, *by, Change::ApiKeyCreated);
            return emails::with_stable_ids(*key, alert).await;
        };

        let organisation = find::organisation(app, mandate.id()).await?.value;
        let event = event_of(&self.grant);
        let alert = emails::send_key_created(app, &organisation, *by, &self.grant, event);
        emails::with_stable_ids(*key, alert).await
    }
}

/// Creates an API key for the caller, and returns it with its token. Only a hash is stored, so the token can't be read
/// again later.
pub async fn create(
    call: &Call,
    requested: Role,
    grant: ApiKey,
    password: Option<String>,
) -> Result<(Key, String), Problem> {
    let Call { app, caller, request } = call;
    accounts::reauthenticate(app, caller, password).await?;
    if !can_grant_role(caller.role, requested) {
        let what = "a key can't have a role with more rights than yours";
        return Err(Problem::new(ErrorCode::NotAllowed, what).with("field", "role".into()));
    }
    check_door_link(app, caller, &grant, None).await?;
    let id = request.id();
    let replaced = KeyRing::of_user(app, caller.user).await?.to_replace(id);

    // A retry of the request gets the same secret, which only our servers can derive.
    let secret = app.tokens.derive_secret("api key", &[&caller.user.to_bytes(), &request.seed()]);
    let grant = ApiKey { secret: hash(&secret), role: requested.as_str().to_owned(), ..grant };

    let can_end = sessions::can_end(caller);
    let owner = NewKeyOwner::User { user: caller.user.0, session: caller.session, can_end };
    let goal = CreateApiKey { owner, id, grant: grant.clone(), replaced };
    operations::perform(app, Origin::of(call), goal).await?;
    Ok((Key { id, grant, quota: None }, ApiKeyToken { user: caller.user, key: id, secret }.text()))
}

/// Creates an API key for an organisation, and alerts its owners. The caller must be one of them, or an administrator.
/// The key outlives the session, so a stolen session must not be enough to create one, unless an owner has chosen that.
pub async fn create_for_organisation(
    call: &Call,
    found: &ManagedOrganisation,
    grant: ApiKey,
    password: Option<String>,
) -> Result<(Key, String), Problem> {
    let Call { app, caller, request } = call;
    let id = request.id();
    let organisation = found.organisation.id;
    let keys = KeyRing::of_organisation(found);
    // The repeat of a request creates nothing, and may come when the sign-in is no longer recent.
    if !keys.has(id) {
        check_door_link(app, caller, &grant, Some(organisation)).await?;
        if password.is_some() || requires_password(app, organisation).await? {
            accounts::reauthenticate(app, caller, password).await?;
        }
    }

    let parts: [&[u8]; 2] = [&organisation.to_bytes(), &request.seed()];
    let secret = app.tokens.derive_secret("organisation key", &parts);
    let grant = ApiKey { secret: hash(&secret), ..grant };

    let owner = NewKeyOwner::Organisation(found.mandate());
    let goal = CreateApiKey { owner, id, grant: grant.clone(), replaced: keys.to_replace(id) };
    operations::perform(app, Origin::of(call), goal).await?;

    let token = OrganisationKeyToken { organisation, key: id, secret }.text();
    Ok((Key { id, grant, quota: None }, token))
}

/// Returns true if a new key of the organisation needs a password or a recent sign-in.
pub async fn requires_password(app: &App, organisation: OrganisationId) -> Result<bool, Problem> {
    Ok(!app.fresh_attributes(organisation).await?.has(KEYS_WITHOUT_PASSWORD))
}

/// Lifts or restores that rule. Lifting it needs the password, or else a stolen session could get around the rule.
pub async fn set_requires_password(
    call: &Call,
    found: &ManagedOrganisation,
    is_required: bool,
    password: Option<String>,
) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    if !is_required {
        accounts::require_password(app, caller, password).await?;
    }
    let patch = Patch::default().set_flag(KEYS_WITHOUT_PASSWORD, !is_required);
    Ok(app.set_attributes(found.organisation.id, patch, found.principal, request.key()).await?)
}
