//! Organisations with their members and invitations.

use api_app::access::find;
use api_app::app::{App, Call};
use api_app::auth::person::check_email;
use api_app::fields;
use api_app::identity::caller::Caller;
use api_app::organisations::{self, ManagedOrganisation, Settings, authors, role_name};
use api_app::tickets::people::PersonView;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_http::path::Item;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::stream::{self, StreamExt};
use rowlock_client::organisations::{GrantKind, Invitation, Legal, MemberRole, Organisation};
use rowlock_client::types::{Position, UserId};
use rowlock_client::{Answered, subject};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::paging::Paging;
use crate::schema::values;
use crate::views::author::AuthorView;

endpoints! {
    mine: SignedIn, NoKeys, NoBody, Safe;
    list: Administrator, NoKeys, NoBody, Safe;
    create: Founder, NoKeys, KiB(64), Keyed;
    get: Member, NoKeys, NoBody, Safe;
    update: OrganisationOwner, NoKeys, KiB(64), KeyedWithBody;
    members: OrganisationOwner, NoKeys, NoBody, Safe;
    set_role: OrganisationOwner, NoKeys, KiB(64), KeyedWithBody;
    remove: MemberOrOwner, NoKeys, NoBody, KeyedWithBody;
    invitations: OrganisationOwner, NoKeys, NoBody, Safe;
    invite: OrganisationOwner, NoKeys, KiB(64), Keyed, rate_limit: Also(Policy::Mail);
    withdraw: OrganisationOwner, NoKeys, NoBody, KeyedWithBody;
    accept: SignedIn, NoKeys, KiB(64), Keyed;
}

const LIMIT: u32 = 20;
const LIMIT_MAX: u32 = 100;
/// Maximum concurrent reads of members' names.
const CONCURRENT_READS_MAX: usize = 16;
/// Maximum bytes of a postal address or URL; the core has the same limit.
const ADDRESS_BYTES_MAX: usize = 1_024;

#[derive(Deserialize, ToSchema)]
pub(crate) struct OrganisationName {
    #[schema(min_length = 1, max_length = 255)]
    name: String,
}

/// Missing fields stay as they are.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct OrganisationPatch {
    #[schema(min_length = 1, max_length = 255)]
    name: Option<String>,
    /// Name to print on receipts, if it differs from `name`.
    #[schema(max_length = 255)]
    legal_name: Option<String>,
    /// Postal address to print on receipts, with a line break after each line.
    #[schema(max_length = 1024)]
    address: Option<String>,
    /// Tax identification number, such as a VAT number.
    #[schema(max_length = 255)]
    tax_id: Option<String>,
    /// Contact address for questions about receipts.
    #[schema(max_length = 255)]
    email: Option<String>,
    /// URL of the terms of sale.
    #[schema(max_length = 1024)]
    terms_url: Option<String>,
    /// Language of the emails, tickets and receipts for customers: en or de. If empty, emails and receipts are in
    /// German for venues in Germany, Austria and Switzerland, and in English elsewhere, and tickets are in the language
    /// of the person who prints them.
    #[schema(max_length = 2)]
    language: Option<String>,
    /// If true, desk sales keep their ticket codes when the buyer's email address is corrected, unless that request says
    /// otherwise. Whoever got the tickets at the old address can then still use them. It is false at first.
    keep_codes: Option<bool>,
    /// The shortest grace period with which an event can be cancelled. It is 0 at first. A higher value applies at once,
    /// and a lower one after the former minimum has passed.
    #[schema(maximum = 86400)]
    min_grace_seconds: Option<u64>,
}

impl OrganisationPatch {
    /// Applies the patch to the current legal details (`now`), and validates the result.
    fn patched_legal_details(&self, now: &Legal) -> Result<Legal, Problem> {
        let read = |field: &str, new: &Option<String>, now: &str, max: usize| {
            let text = new.as_deref().unwrap_or(now).trim();
            let is_line = field != "address";
            if text.len() > max {
                return Err(Problem::field(field, format!("must be at most {max} bytes long")));
            }
            if text.chars().any(|it| it.is_control() && (is_line || !"\r\n".contains(it))) {
                return Err(Problem::field(field, "must not have control characters"));
            }
            Ok(text.to_owned())
        };
        let legal = Legal {
            name: read("legalName", &self.legal_name, &now.name, fields::NAME_BYTES_MAX)?,
            address: read("address", &self.address, &now.address, ADDRESS_BYTES_MAX)?,
            tax_id: read("taxId", &self.tax_id, &now.tax_id, fields::NAME_BYTES_MAX)?,
            email: read("email", &self.email, &now.email, fields::NAME_BYTES_MAX)?,
            terms_url: read("termsUrl", &self.terms_url, &now.terms_url, ADDRESS_BYTES_MAX)?,
        };
        if self.email.is_some() && !legal.email.is_empty() {
            check_email(&legal.email)?;
        }
        let is_web = ["https://", "http://"].iter().any(|it| legal.terms_url.starts_with(it));
        if !legal.terms_url.is_empty() && !is_web {
            return Err(Problem::field("termsUrl", "must begin with https://"));
        }
        Ok(legal)
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct OrganisationView {
    id: String,
    name: String,
    created_at: String,
    /// Name to print on receipts, if it differs from `name`.
    #[serde(skip_serializing_if = "String::is_empty")]
    legal_name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    address: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    tax_id: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    email: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    terms_url: String,
    /// Language of emails, tickets and receipts. Missing if none was chosen.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(value_type = Option<values::Language>)]
    language: String,
    /// The caller's role. Missing for administrators who are not members.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<values::MemberRole>)]
    role: Option<&'static str>,
    /// The default of `keepCodes` for corrections of desk sales. Only in answers to GET and PATCH of one organisation.
    #[serde(skip_serializing_if = "Option::is_none")]
    keep_codes: Option<bool>,
    /// The shortest grace period of a cancellation. Only in answers to GET and PATCH of one organisation.
    #[serde(skip_serializing_if = "Option::is_none")]
    min_grace_seconds: Option<u64>,
    /// After `minGraceSeconds` was lowered: the minimum that applies in its place until `formerMinGraceEndsAt`.
    #[serde(skip_serializing_if = "Option::is_none")]
    former_min_grace_seconds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    former_min_grace_ends_at: Option<String>,
}

impl OrganisationView {
    fn of(it: &Organisation, caller: &Caller) -> Self {
        let Legal { name: legal_name, address, tax_id, email, terms_url } = it.legal.clone();
        Self {
            id: it.id.to_string(),
            name: it.name.clone(),
            created_at: time::rfc3339(it.created_ms),
            legal_name,
            address,
            tax_id,
            email,
            terms_url,
            language: it.language.clone(),
            role: it.role_of(caller.user).map(role_name),
            keep_codes: None,
            min_grace_seconds: None,
            former_min_grace_seconds: None,
            former_min_grace_ends_at: None,
        }
    }

    async fn with_settings(call: &Call, it: &Organisation, at: Position) -> Result<Self, Problem> {
        let Settings { keep_codes, minimum_grace } = Settings::read(&call.app, it.id, at).await?;
        let former = minimum_grace.former;
        Ok(Self {
            keep_codes: Some(keep_codes),
            min_grace_seconds: Some(minimum_grace.seconds),
            former_min_grace_seconds: former.map(|former| former.seconds),
            former_min_grace_ends_at: former.map(|former| time::rfc3339(former.until_ms)),
            ..Self::of(it, &call.caller)
        })
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct OrganisationsView {
    organisations: Vec<OrganisationView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// Create an organisation.
///
/// The caller becomes its first owner. This requires the role founder, which the server's operator grants with
/// `rowctl token --role founder`. A founder token can create one organisation. A caller with the role organiser can
/// create several.
#[utoipa::path(post, path = "/organisations", tag = "organisations", request_body = OrganisationName,
    responses((status = 201, description = "The organisation", body = OrganisationView),
        (status = 422, description = "invalid, idempotency-key-reused")))]
pub(crate) async fn create(call: Call, body: Json<OrganisationName>) -> Result<Response, Problem> {
    let created = organisations::create(&call, body.value.name).await?;
    let view = OrganisationView::of(&created.value, &call.caller);
    Ok(reply::created(created.at, &view, &format!("/organisations/{}", view.id)))
}

/// List all organisations.
///
/// For administrators. A page may be empty although more pages follow.
#[utoipa::path(get, path = "/organisations", tag = "organisations",
    params(("limit" = Option<u32>, Query, minimum = 1, maximum = 100, description = "How many a page has; 20 by default"),
        ("cursor" = Option<String>, Query, description = "nextCursor of the previous page")),
    responses((status = 200, description = "One page", body = OrganisationsView)))]
pub(crate) async fn list(call: Call, query: Query) -> Result<Response, Problem> {
    let limit = query.limit(LIMIT, LIMIT_MAX)?;
    let (page, next_cursor) = organisations::list(&call.app, query.get("cursor"), limit).await?;
    let organisations =
        page.value.iter().map(|it| OrganisationView::of(it, &call.caller)).collect();
    Ok(reply::json_at(StatusCode::OK, page.at, &OrganisationsView { organisations, next_cursor }))
}

/// List my organisations.
///
/// A new membership may take a moment to appear in this list.
#[utoipa::path(get, path = "/users/me/organisations", tag = "organisations",
    params(Paging),
    responses((status = 200, description = "All of them", body = OrganisationsView)))]
pub(crate) async fn mine(
    Call { app, caller, .. }: Call,
    paging: Paging,
) -> Result<Response, Problem> {
    let all = find::organisations_of(&app, caller.user).await?;
    let all = all.iter().map(|it| OrganisationView::of(it, &caller));
    let (organisations, next_cursor) = paging.page(all, |organisation| organisation.id.clone())?;
    let view = OrganisationsView { organisations, next_cursor };
    Ok(reply::json(StatusCode::OK, &view))
}

/// Get an organisation.
///
/// For its members.
#[utoipa::path(get, path = "/organisations/{organisationId}", tag = "organisations",
    responses((status = 200, description = "The organisation", body = OrganisationView)))]
pub(crate) async fn get(call: Call, found: Answered<Organisation>) -> Result<Response, Problem> {
    Ok(reply::json_at(
        StatusCode::OK,
        found.at,
        &OrganisationView::with_settings(&call, &found.value, found.at).await?,
    ))
}

/// Change an organisation.
///
/// Changes its name, the legal details on its receipts, the language of its emails and documents, or its settings.
/// Receipts that were already issued don't change.
#[utoipa::path(patch, path = "/organisations/{organisationId}", tag = "organisations",
    request_body = OrganisationPatch,
    responses((status = 200, description = "The organisation", body = OrganisationView)))]
pub(crate) async fn update(
    call: Call,
    found: ManagedOrganisation,
    body: Json<OrganisationPatch>,
) -> Result<Response, Problem> {
    let patch = body.value;
    let legal = patch.patched_legal_details(&found.organisation.legal)?;
    let change = organisations::Change {
        name: patch.name,
        legal,
        language: patch.language,
        keep_codes: patch.keep_codes,
        min_grace_seconds: patch.min_grace_seconds,
    };

    let now = organisations::update(&call, found, change).await?;
    let view = OrganisationView::with_settings(&call, &now.organisation, now.at).await?;
    Ok(reply::json_at(StatusCode::OK, now.at, &view))
}

#[derive(Serialize, ToSchema)]
pub(crate) struct MemberView {
    #[serde(flatten)]
    person: PersonView,
    #[schema(value_type = values::MemberRole)]
    role: &'static str,
}

impl MemberView {
    async fn of(app: &App, user: UserId, role: MemberRole) -> Result<Self, Problem> {
        Ok(Self { person: PersonView::of(app, user).await?, role: role_name(role) })
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct MembersView {
    members: Vec<MemberView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// List the members of an organisation.
#[utoipa::path(get, path = "/organisations/{organisationId}/members", tag = "organisations",
    params(Paging),
    responses((status = 200, description = "All of them", body = MembersView)))]
pub(crate) async fn members(
    call: Call,
    found: ManagedOrganisation,
    paging: Paging,
) -> Result<Response, Problem> {
    let (page, next_cursor) =
        paging.page(found.organisation.members, |(user, _)| user.to_string())?;
    let reads = page.into_iter().map(|(user, role)| MemberView::of(&call.app, user, role));
    let read: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS_MAX).collect().await;
    let members = read.into_iter().collect::<Result<_, _>>()?;
    Ok(reply::json_at(StatusCode::OK, found.at, &MembersView { members, next_cursor }))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewRole {
    #[schema(value_type = values::MemberRole)]
    role: String,
}

/// Change the role of a member.
///
/// New members join by invitation. The open invitations of an owner end with that role.
#[utoipa::path(put, path = "/organisations/{organisationId}/members/{userId}",
    tag = "organisations", request_body = NewRole,
    responses((status = 200, description = "The member", body = MemberView),
        (status = 404, description = "organisation-not-found, member-not-found"),
        (status = 409, description = "last-owner")))]
pub(crate) async fn set_role(
    call: Call,
    found: ManagedOrganisation,
    Item(user): Item,
    body: Json<NewRole>,
) -> Result<Response, Problem> {
    let role = organisations::parse_role(&body.value.role)?;
    let user = subject::user_id(&user);
    let at = organisations::set_role(&call, &found, user, role).await?;
    let member = MemberView::of(&call.app, user, role).await?;
    Ok(reply::json_at(StatusCode::OK, at, &member))
}

/// Remove a member, or leave.
///
/// The last owner can't leave. The member's open invitations end. Their API keys and webhooks stay, and the owners get
/// an email that names them.
#[utoipa::path(delete, path = "/organisations/{organisationId}/members/{userId}", tag = "organisations",
    responses((status = 204, description = "The user is not a member any more"),
        (status = 403, description = "not-allowed: for owners, and for the member"),
        (status = 409, description = "last-owner")))]
pub(crate) async fn remove(
    call: Call,
    found: ManagedOrganisation,
    Item(user): Item,
) -> Result<Response, Problem> {
    let user = subject::user_id(&user);
    Ok(reply::no_content(organisations::remove_member(&call, &found, user).await?))
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct NewInvitation {
    email: String,
    #[schema(value_type = values::MemberRole)]
    role: String,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct InvitationView {
    id: String,
    email: String,
    #[schema(value_type = values::MemberRole)]
    role: &'static str,
    expires_at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    created_by: Option<AuthorView>,
}

impl InvitationView {
    fn of(it: Invitation) -> Self {
        Self {
            id: format!("{:032x}", it.id),
            email: it.email,
            role: role_name(it.role),
            expires_at: time::rfc3339(it.until_ms),
            created_by: None,
        }
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct InvitationsView {
    invitations: Vec<InvitationView>,
    /// Send this value as `cursor` to get the next page. Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// Invite somebody by email.
///
/// The invitation is valid for a week. It can be used once, and only by the account with that email address.
#[utoipa::path(post, path = "/organisations/{organisationId}/invitations", tag = "organisations",
    request_body = NewInvitation,
    params(("Idempotency-Key" = Option<String>, Header, description = "Makes it safe to repeat the request: the same email is sent again")),
    responses((status = 201, description = "The invitation; its email is on its way", body = InvitationView),
        (status = 409, description = "organisation-full"),
        (status = 422, description = "invalid, idempotency-key-reused"),
        (status = 429, description = "rate-limited")))]
pub(crate) async fn invite(
    call: Call,
    found: ManagedOrganisation,
    body: Json<NewInvitation>,
) -> Result<Response, Problem> {
    let role = organisations::parse_role(&body.value.role)?;
    let (created, at) = organisations::invite(&call, &found, &body.value.email, role).await?;
    Ok(reply::json_at(StatusCode::CREATED, at, &InvitationView::of(created)))
}

/// List open invitations.
#[utoipa::path(get, path = "/organisations/{organisationId}/invitations", tag = "organisations",
    params(Paging),
    responses((status = 200, description = "All of them", body = InvitationsView)))]
pub(crate) async fn invitations(
    call: Call,
    found: ManagedOrganisation,
    paging: Paging,
) -> Result<Response, Problem> {
    let mut authors = authors::of(&call.app, &found.organisation, GrantKind::Invitation).await?;
    let view = |it: Invitation| InvitationView {
        created_by: authors.remove(&it.id).map(AuthorView::of),
        ..InvitationView::of(it)
    };
    let all = found.organisation.invitations.into_iter().map(view);
    let (invitations, next_cursor) = paging.page(all, |invitation| invitation.id.clone())?;
    Ok(reply::json_at(StatusCode::OK, found.at, &InvitationsView { invitations, next_cursor }))
}

/// Withdraw an invitation.
///
/// Repeating it changes nothing.
#[utoipa::path(delete, path = "/organisations/{organisationId}/invitations/{invitationId}", tag = "organisations",
    responses((status = 204, description = "It is withdrawn")))]
pub(crate) async fn withdraw(
    call: Call,
    found: ManagedOrganisation,
    Item(id): Item,
) -> Result<Response, Problem> {
    Ok(reply::no_content(organisations::withdraw_invitation(&call, &found, &id).await?))
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct InvitationAcceptance {
    /// The token from the link in the email.
    token: String,
}

/// Accept an invitation.
///
/// The token comes from the link in the invitation email, which must have been sent to the address of the caller's
/// account.
#[utoipa::path(post, path = "/invitations/accept", tag = "organisations", request_body = InvitationAcceptance,
    responses((status = 200, description = "The organisation", body = OrganisationView),
        (status = 409, description = "organisation-full; last-owner: the first member of an empty organisation must be \
            an owner"),
        (status = 422, description = "invitation-unknown, idempotency-key-reused")))]
pub(crate) async fn accept(
    call: Call,
    body: Json<InvitationAcceptance>,
) -> Result<Response, Problem> {
    let joined = organisations::accept(&call, &body.value.token).await?;
    let view = OrganisationView::of(&joined.value, &call.caller);
    Ok(reply::json_at(StatusCode::OK, joined.at, &view))
}
