//! Short names and host names, each of which belongs to one organisation.
//!
//! A name has a claim in an attribute map of its own, and the organisation's attributes name it in turn. It leads to the
//! organisation only while both agree. They lie in different shards, so a change has three steps: claim the new name,
//! note it in the organisation, release the old name. A replaced short name is kept instead, for printed links.
//!
//! - Two organisations claim a name at once: the claim is a compare-and-set, and one is refused.
//! - The change stops after the first or second step: a claim is left that its organisation doesn't name. The same
//!   organisation can renew it at once, and another can take it once no request can still be using it.
//! - A release is overtaken by a new claim of the same organisation: the claim's time differs, and it stays.

use api_base::problem::Problem;
use api_base::time;
use http::Uri;
use rowlock_client::types::OrganisationId;
use rowlock_client::{Error, Principal};
use rowlock_facts::attributes::keys::brand_name::CLAIM;
use rowlock_facts::attributes::keys::organisation::{FORMER_SLUGS, HOST, SLUG};
use rowlock_facts::attributes::names::BrandName;
use rowlock_facts::attributes::values::NameClaim;
use rowlock_facts::attributes::{AttributesOf, Key, Patch};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::app::{App, Call};

/// Age from which an unused claim can be taken. No request runs this long.
const CLAIM_MS: u64 = 5 * 60 * 1_000;
const FORMER_SLUGS_MAX: usize = 16;
const LABEL_BYTES_MAX: usize = 63;
const HOST_BYTES_MAX: usize = 253;

/// A kind of unique name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Name {
    Slug,
    Host,
}

impl Name {
    /// Returns the name's key in an organisation's attributes.
    pub(super) const fn key(self) -> Key<OrganisationId, String> {
        match self {
            Self::Slug => SLUG,
            Self::Host => HOST,
        }
    }

    const fn field(self) -> &'static str {
        match self {
            Self::Slug => "slug",
            Self::Host => "host",
        }
    }

    /// Returns the attribute map that holds the claim of `text`.
    pub fn holder(self, text: &str) -> BrandName {
        match self {
            Self::Slug => BrandName::slug(text),
            Self::Host => BrandName::host(text),
        }
    }

    /// True if an organisation with these attributes has the name, or keeps it.
    pub(super) fn is_in(
        self,
        attributes: &AttributesOf<OrganisationId>,
        text: &str,
    ) -> Result<bool, Error> {
        Ok(attributes.text(self.key()) == Some(text)
            || (self == Self::Slug && former_slugs(attributes)?.iter().any(|slug| slug == text)))
    }

    fn taken(self, by: &str) -> Problem {
        let detail = format!("{}: belongs to {by}", self.field());
        Problem::new(ErrorCode::AlreadyExists, detail).with("field", json!(self.field()))
    }

    /// Claims `text` for the organisation, and returns the claim.
    pub(super) async fn claim(
        self,
        call: &Call,
        text: &str,
        id: OrganisationId,
        principal: Principal,
    ) -> Result<NameClaim, Problem> {
        let Call { app, request, .. } = call;
        let (before, now_ms) = (self.current_claim(app, text).await?, time::now_ms());
        if let Some(NameClaim { organisation: other, since_ms }) = before
            && other != id
            && (now_ms < since_ms.saturating_add(CLAIM_MS)
                || self.is_in(&app.fresh_attributes(other).await?, text)?)
        {
            return Err(self.taken("another organisation"));
        }
        let claim = NameClaim { organisation: id, since_ms: now_ms };
        let patch = Patch::default().only_if(CLAIM, before).set(CLAIM, claim);
        match app.set_attributes(self.holder(text), patch, principal, request.step_key()).await {
            Ok(()) => Ok(claim),
            Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => {
                Err(self.taken("another organisation"))
            }
            Err(error) => Err(error.into()),
        }
    }

    pub(super) async fn current_claim(
        self,
        app: &App,
        text: &str,
    ) -> Result<Option<NameClaim>, Problem> {
        Ok(app.fresh_attributes(self.holder(text)).await?.get(CLAIM)?)
    }

    /// Gives up `claim`, if it is the organisation's. A claim that stays does no harm, so errors are only logged.
    pub(super) async fn release(
        self,
        call: &Call,
        text: &str,
        claim: NameClaim,
        id: OrganisationId,
        principal: Principal,
    ) {
        let Call { app, request, .. } = call;
        let patch = Patch::default().only_if(CLAIM, Some(claim)).remove(CLAIM);
        if claim.organisation == id
            && let Err(error) =
                app.set_attributes(self.holder(text), patch, principal, request.step_key()).await
        {
            tracing::debug!(%error, "releasing an unused slug or host name failed");
        }
    }

    async fn owner(self, app: &App, text: &str) -> Option<OrganisationId> {
        let claim = app.attributes_or_empty(self.holder(text)).await.get_or_log(CLAIM)?;
        let attributes = app.attributes_or_empty(claim.organisation).await;

        let is_named = self.is_in(&attributes, text).unwrap_or_else(|error| {
            tracing::warn!(%error, "ignoring an organisation's former short names");
            false
        });
        is_named.then_some(claim.organisation)
    }
}

fn former_slugs(attributes: &AttributesOf<OrganisationId>) -> Result<Vec<String>, Error> {
    Ok(attributes.get(FORMER_SLUGS)?.unwrap_or_default())
}

/// Adds to a patch that the present short name is kept when `new` replaces it.
pub(super) fn keep_slug(
    patch: Patch<OrganisationId>,
    now: &AttributesOf<OrganisationId>,
    new: &str,
) -> Result<Patch<OrganisationId>, Error> {
    let all = now.get(SLUG)?.into_iter().chain(former_slugs(now)?);
    Ok(patch.set(FORMER_SLUGS, all.filter(|slug| slug != new).take(FORMER_SLUGS_MAX).collect()))
}

/// Returns the organisation with this short name or id. An id is not checked.
pub async fn organisation_with_slug(app: &App, text: &str) -> Option<OrganisationId> {
    match text.parse() {
        Ok(id) => Some(id),
        Err(_) => Name::Slug.owner(app, &check_slug(text).ok()?).await,
    }
}

/// Returns the organisation whose host name a `Host` header gives.
pub async fn organisation_at_host(app: &App, header: &str) -> Option<OrganisationId> {
    let host = normal_host(header.rsplit_once(':').map_or(header, |(host, _)| host))?;
    if own_hosts(app).any(|own| own == host) {
        return None;
    }
    Name::Host.owner(app, &host).await
}

fn is_label(text: &str) -> bool {
    (1..=LABEL_BYTES_MAX).contains(&text.len())
        && text.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-')
        && text.trim_matches('-') == text
}

/// Returns the short name as it is stored.
pub(super) fn check_slug(text: &str) -> Result<String, Problem> {
    let slug = text.to_ascii_lowercase();
    if is_label(&slug) && slug.parse::<OrganisationId>().is_err() {
        return Ok(slug);
    }
    let what = "must be 1 to 63 letters from a to z, digits and hyphens, such as quay-theatre";
    Err(Problem::field("slug", what))
}

/// Returns a host name as browsers send it. Returns `None` for an IP address, and for a name without a dot.
pub fn normal_host(text: &str) -> Option<String> {
    let text = Some(text.strip_suffix('.').unwrap_or(text)).filter(|it| it.len() <= HOST_BYTES_MAX);
    let host = idna::domain_to_ascii(text?).ok()?;
    // Browsers read a name that ends in a number as an IP address.
    let (_, last) = host.rsplit_once('.')?;
    let is_name = last.starts_with(|it: char| it.is_ascii_lowercase())
        && host.len() <= HOST_BYTES_MAX
        && host.split('.').all(is_label);
    is_name.then_some(host)
}

/// Returns the host names of the installation itself.
fn own_hosts(app: &App) -> impl Iterator<Item = String> {
    let public = app.public_url.parse::<Uri>().ok().and_then(|it| it.host().map(str::to_owned));
    public.into_iter().chain(app.other_hosts.clone()).filter_map(|host| normal_host(&host))
}

/// Returns the host name as it is stored. Nobody gets a name of the installation.
pub(super) fn check_host(app: &App, text: &str) -> Result<String, Problem> {
    let what = "must be a host name such as tickets.example.org, without https://, port or path";
    let host = normal_host(text).ok_or_else(|| Problem::field("host", what))?;
    if own_hosts(app).any(|own| own == host) {
        return Err(Name::Host.taken("this installation"));
    }
    Ok(host)
}

/// Returns `public_url` with another host name, and with its scheme and port. An empty `host` changes nothing.
pub(super) fn with_host(public_url: &str, host: &str) -> String {
    let Some(url) = Some(host).filter(|it| !it.is_empty()).and(public_url.parse::<Uri>().ok())
    else {
        return public_url.to_owned();
    };
    let port = url.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
    format!("{}://{host}{port}", url.scheme_str().unwrap_or("https"))
}
