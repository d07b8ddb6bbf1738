//! The caller of a request.

use api_base::problem::Problem;
use rowlock_client::organisations::MemberRole;
use rowlock_client::{Principal, subject};
use rowlock_proto::{BookingId, ErrorCode, EventId, OrganisationId, UserId};
use serde_json::json;

use super::scopes::Scope;
use crate::tokens::oidc::{ExternalUser, Profile};
use crate::tokens::{AccessToken, Role};

/// An authenticated caller.
#[derive(Clone, Debug)]
pub struct Caller {
    pub subject: String,
    pub user: UserId,
    pub role: Role,
    /// Time at which the token was issued, in seconds since 1970; `None` unless it is one of our own access tokens.
    pub(crate) token_issued_s: Option<u64>,
    /// The session that the token belongs to.
    pub session: Option<u128>,
    /// Scopes of the caller's API key; `None` if the caller uses no API key, and so is limited only by role.
    pub scopes: Option<Vec<Scope>>,
    /// For an organisation's API key: the organisation, and the key's role in it.
    pub(crate) organisation_role: Option<(OrganisationId, MemberRole)>,
    /// For a door link: the only event for which its role counts.
    pub event: Option<EventId>,
    /// The user's profile, from the token of an outside issuer.
    pub profile: Option<Box<Profile>>,
    /// For a guest who authenticated with a booking's secret link: the only booking that they may access.
    pub order: Option<BookingId>,
    /// The version of that link.
    pub(crate) link_version: u32,
    /// Set if an organisation's own shop acts for its customer.
    pub shop: Option<Box<ShopCustomer>>,
}

#[derive(Clone, Debug)]
pub struct ShopCustomer {
    pub organisation: OrganisationId,
    /// The shop's own id of the customer.
    pub id: String,
}

impl Caller {
    /// Returns the caller who has the secret link of a booking.
    pub(crate) fn of_order(booking: BookingId, user: UserId, link_version: u32) -> Self {
        Self { order: Some(booking), link_version, ..Self::guest(user) }
    }

    /// Returns a caller without an account.
    pub fn guest(user: UserId) -> Self {
        Self {
            subject: user.to_string(),
            user,
            role: Role::Customer,
            token_issued_s: None,
            session: None,
            scopes: None,
            organisation_role: None,
            event: None,
            profile: None,
            order: None,
            link_version: 0,
            shop: None,
        }
    }

    /// True if the caller has no account: a guest, or whoever has a booking's secret link.
    pub const fn is_guest(&self) -> bool {
        self.token_issued_s.is_none() && self.scopes.is_none() && self.profile.is_none()
    }

    /// True if the caller is a user with an access token, rather than a guest, an API key or a shop's customer.
    pub const fn is_signed_in(&self) -> bool {
        !self.is_guest() && self.scopes.is_none() && self.shop.is_none()
    }

    pub const fn is_organisation_key(&self) -> bool {
        self.organisation_role.is_some()
    }

    /// True if the caller is the API key of an organisation's own shop, which sends the requests of all its customers.
    pub(crate) fn is_shop_key(&self) -> bool {
        self.is_organisation_key()
            && (self.has_scope(Scope::CustomersAct) || self.has_scope(Scope::PaymentsWrite))
    }

    /// True if the caller uses an API key that has this scope.
    pub fn has_scope(&self, scope: Scope) -> bool {
        self.scopes.as_ref().is_some_and(|scopes| scopes.contains(&scope))
    }

    pub fn from_token(token: AccessToken) -> Self {
        let AccessToken { subject, user, role, session, issued_s, .. } = token;
        Self {
            subject,
            user,
            role,
            token_issued_s: Some(issued_s),
            session,
            scopes: None,
            organisation_role: None,
            event: None,
            profile: None,
            order: None,
            link_version: 0,
            shop: None,
        }
    }

    /// Users of other issuers are customers here, whatever role they have there.
    pub fn from_external(external: ExternalUser) -> Self {
        let ExternalUser { subject, profile } = external;
        let user = subject::user_id(&subject);
        let (role, profile) = (Role::Customer, Some(Box::new(profile)));
        Self {
            subject,
            user,
            role,
            token_issued_s: None,
            session: None,
            scopes: None,
            organisation_role: None,
            event: None,
            profile,
            order: None,
            link_version: 0,
            shop: None,
        }
    }

    /// Returns the principal for a command to the cluster. If `sells` is set, it is a seller principal, which has full
    /// rights in the cluster but still records the user.
    pub fn principal(&self, sells: bool) -> Principal {
        if sells { Principal::seller(self.user) } else { self.user.into() }
    }

    /// Refuses a `userId` in a body that names another user: callers can't act for others.
    pub fn require_user_id(&self, id: Option<&str>) -> Result<(), Problem> {
        if id.is_none_or(|id| id == self.subject || id == self.user.to_string()) {
            return Ok(());
        }
        let what = "userId does not match the authenticated user";
        Err(Problem::new(ErrorCode::NotAllowed, what).with("field", json!("userId")))
    }
}

pub fn session_ended_problem() -> Problem {
    Problem::new(ErrorCode::SessionEnded, "the session has ended; sign in again")
}
