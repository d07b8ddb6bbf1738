//! Reads and changes an organisation's brand, and stores logos and posters.

use api_base::problem::Problem;
use bytes::Bytes;
use rowlock_client::Answered;
use rowlock_client::types::OrganisationId;
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::organisation::LOGO;

use super::ManagedOrganisation;
use crate::access::find;
use crate::app::{App, Call};
use crate::brand::{self, Brand, Change};
use crate::limits::rate_limit::{self, Policy};
use crate::pictures::{Kind, Picture};

/// Reads a brand with every change that was acknowledged before.
pub async fn read(app: &App, id: OrganisationId) -> Result<Answered<Brand>, Problem> {
    let found = find::organisation(app, id).await?;
    let attributes = app.fresh_attributes(id).await?;
    Ok(found.map(|organisation| Brand::of(&organisation, &attributes, &app.public_url)))
}

pub async fn update(
    call: &Call,
    found: &ManagedOrganisation,
    change: &Change,
) -> Result<Answered<Brand>, Problem> {
    brand::change(call, found.organisation.id, found.principal, change).await?;
    read(&call.app, found.organisation.id).await.map_err(Problem::after_side_effect)
}

/// Sets or removes the logo. Its files stay, since sent emails and open pages may show them.
pub async fn set_logo(
    call: &Call,
    found: &ManagedOrganisation,
    logo: Option<&Picture>,
) -> Result<Answered<Brand>, Problem> {
    let id = found.organisation.id;
    let patch = Patch::default().set_or_remove(LOGO, logo.map(|logo| logo.name().to_owned()));
    call.app.set_attributes(id, patch, found.principal, call.request.key()).await?;
    read(&call.app, id).await
}

/// Stores a picture. It counts against the daily budget of an organisation, or of a user who names none. No file is
/// ever deleted, so nothing else bounds the store.
pub async fn upload(
    call: &Call,
    owner: Option<OrganisationId>,
    kind: Kind,
    file: impl Future<Output = Result<Bytes, Problem>>,
) -> Result<Picture, Problem> {
    let uploader = owner.map_or_else(|| call.caller.user.to_string(), |id| id.to_string());
    rate_limit::check_account(&call.app.limiter, Policy::Upload, &uploader).await?;
    call.app.pictures.upload(kind, file).await
}
