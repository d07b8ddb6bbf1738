//! An organisation's brand, and uploads of logos and posters.

use api_app::app::Call;
use api_app::brand::{Brand, Change};
use api_app::organisations::{ManagedOrganisation, brands};
use api_app::pictures::Kind;
use api_base::problem::Problem;
use api_http::body::Upload;
use api_http::repeats::Repeats;
use api_http::{Json, Path, reply};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use rowlock_client::Answered;
use rowlock_client::types::OrganisationId;
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;

endpoints! {
    get: Anyone, AnyKey, NoBody, Safe;
    update: OrganisationOwner, NoKeys, KiB(64), KeyedWithBody;
    put_logo: OrganisationOwner, NoKeys, MiB(16), KeyedWithBody, on_repeat: ByHandler;
    delete_logo: OrganisationOwner, NoKeys, NoBody, KeyedWithBody;
    upload: PosterUploader, Scope(EventsEdit), MiB(16), Keyed, on_repeat: ByHandler;
}

/// The bytes of a JPEG, PNG or WebP file, of at most 16 MiB and 40 megapixels.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
#[expect(dead_code, reason = "only describes a body")]
struct PictureFile(Vec<u8>);

/// Settings that were not made are missing.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BrandView {
    name: String,
    /// URL of the page with the organisation's events.
    page_url: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    logo_url: Option<String>,
    /// Colour of links and buttons.
    colour: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    header_colour: Option<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    slug: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    host: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    about: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    website: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    privacy: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    accessibility: String,
}

fn brand_response(Answered { value: brand, at }: Answered<Brand>) -> Response {
    let view = BrandView {
        page_url: brand.home_url(),
        logo_url: brand.logo_url(),
        colour: brand.colour.to_string(),
        header_colour: brand.header_colour.map(|colour| colour.to_string()),
        name: brand.name,
        slug: brand.slug,
        host: brand.host,
        about: brand.about,
        website: brand.website,
        privacy: brand.privacy,
        accessibility: brand.accessibility,
    };
    reply::json_at(StatusCode::OK, at, &view)
}

/// Get an organisation's brand.
///
/// It is public, like the pages that show it.
#[utoipa::path(get, path = "/organisations/{organisationId}/brand", tag = "organisations",
    responses((status = 200, description = "The brand", body = BrandView)))]
pub(crate) async fn get(call: Call<()>, Path(id): Path<String>) -> Result<Response, Problem> {
    let id = id.parse().map_err(|_| Problem::organisation_not_found())?;
    brands::read(&call.app, id).await.map(brand_response)
}

/// Change an organisation's brand.
///
/// Pages, emails, PDFs and link previews use it. A short name or host name belongs to the first organisation that gets
/// it. Only administrators can set a host name, and never one of the installation. Owners can remove theirs.
#[utoipa::path(patch, path = "/organisations/{organisationId}/brand", tag = "organisations", request_body = Change,
    responses((status = 200, description = "The brand", body = BrandView),
        (status = 403, description = "not-allowed: for owners; a new host is for administrators"),
        (status = 409, description = "already-exists: the slug or host is taken")))]
pub(crate) async fn update(
    call: Call,
    found: ManagedOrganisation,
    body: Json<Change>,
) -> Result<Response, Problem> {
    brands::update(&call, &found, &body.value).await.map(brand_response)
}

/// Upload a logo.
///
/// The body is the file itself. It is scaled down to fit 640 × 192 pixels, and keeps its transparency.
#[utoipa::path(put, path = "/organisations/{organisationId}/logo", tag = "organisations",
    request_body(content((PictureFile = "image/png"), (PictureFile = "image/jpeg"), (PictureFile = "image/webp"),
        (PictureFile = "application/octet-stream"))),
    responses((status = 200, description = "The brand", body = BrandView),
        (status = 403, description = "not-allowed: for owners, on a server that has a place for pictures"),
        (status = 413, description = "too-large: more than 16 MiB or 40 megapixels"),
        (status = 415, description = "unsupported-media-type: not JPEG, PNG or WebP"),
        (status = 422, description = "invalid: the picture is damaged"),
        (status = 429, description = "rate-limited: 200 uploads a day for an organisation, by default")))]
pub(crate) async fn put_logo(
    call: Call,
    found: ManagedOrganisation,
    repeats: Repeats,
    mut body: Upload,
) -> Result<Response, Problem> {
    let logo = brands::upload(&call, Some(found.organisation.id), Kind::Logo, body.bytes()).await?;
    let (found, logo) = (&found, &logo);
    let set = |call: Call| async move {
        brands::set_logo(&call, found, Some(logo)).await.map(brand_response).into_response()
    };
    Ok(repeats.serve(call, logo.name().as_bytes(), set).await)
}

/// Remove the logo.
#[utoipa::path(delete, path = "/organisations/{organisationId}/logo", tag = "organisations",
    responses((status = 200, description = "The brand", body = BrandView)))]
pub(crate) async fn delete_logo(
    call: Call,
    found: ManagedOrganisation,
) -> Result<Response, Problem> {
    brands::set_logo(&call, &found, None).await.map(brand_response)
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PictureView {
    /// Give this as an event's `imageUrl`.
    url: String,
    /// The same picture with at most 720 pixels on a side.
    card_url: String,
    width: u32,
    height: u32,
}

/// Upload a poster.
///
/// The body is the file itself. It is turned upright, scaled down to at most 1,600 pixels on a side, and stored as a
/// new JPEG without metadata. Anybody who has its URL can see it. The same file gives the same URL.
#[utoipa::path(post, path = "/pictures", tag = "events",
    params(("organisationId" = Option<String>, Query, description = "An organisation in which the caller is an owner \
        or manager. Callers with the role organiser need none"),
        ("Idempotency-Key" = Option<String>, Header, description = "Not needed: the request can always be repeated")),
    request_body(content((PictureFile = "image/png"), (PictureFile = "image/jpeg"), (PictureFile = "image/webp"),
        (PictureFile = "application/octet-stream"))),
    responses((status = 201, description = "The picture", body = PictureView),
        (status = 403, description = "not-allowed: for those who can create events, on a server that has a place for \
            pictures"),
        (status = 404, description = "organisation-not-found"),
        (status = 413, description = "too-large: more than 16 MiB or 40 megapixels"),
        (status = 415, description = "unsupported-media-type: not JPEG, PNG or WebP"),
        (status = 422, description = "invalid: the picture is damaged"),
        (status = 429, description = "rate-limited: 200 uploads a day for an organisation, by default")))]
pub(crate) async fn upload(
    call: Call,
    owner: Option<OrganisationId>,
    mut body: Upload,
) -> Result<Response, Problem> {
    let picture = brands::upload(&call, owner, Kind::Poster, body.bytes()).await?;
    let url = |path: String| format!("{}{path}", call.app.public_url);
    let (width, height) = (picture.width, picture.height);
    let view = PictureView {
        url: url(picture.path()),
        card_url: url(picture.small_path()),
        width,
        height,
    };
    Ok(reply::json(StatusCode::CREATED, &view))
}
