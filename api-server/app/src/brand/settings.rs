//! Changes of a brand. The caller's rights are checked by the routes.

use api_base::problem::Problem;
use http::Uri;
use rowlock_client::Principal;
use rowlock_client::types::OrganisationId;
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::organisation::{
    ABOUT, ACCESSIBILITY, COLOUR, HEADER_COLOUR, PRIVACY, WEBSITE,
};
use rowlock_proto::ErrorCode;
use serde::Deserialize;
use serde_json::json;
use utoipa::ToSchema;

use super::Colour;
use super::names::{self, Name};
use crate::app::Call;
use crate::tokens::Role;

const ABOUT_BYTES_MAX: usize = 1_024;
const NOTICE_BYTES_MAX: usize = 8_192;
const URL_BYTES_MAX: usize = 1_024;

/// Missing fields stay as they are, and an empty string removes a setting.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schema(as = BrandChange)]
pub struct Change {
    /// Colour of links and buttons, such as `#7a1f3d`. Buttons of a light colour get black text, and links a dark
    /// shade. Dark pages use a lighter shade.
    #[schema(max_length = 7)]
    colour: Option<String>,
    /// Background of the pages' header. Any colour will do: its text becomes black or white.
    #[schema(max_length = 7)]
    header_colour: Option<String>,
    /// Short name: the organisation's page is `/o/{slug}`. Letters from a to z, digits and hyphens. The last 16 that
    /// were replaced redirect there. One that is removed becomes free for others.
    #[schema(max_length = 63)]
    slug: Option<String>,
    /// Host name that shows only this organisation's events, such as `tickets.example.org`. Links in emails use it at
    /// once, so it must already lead to this installation. Only administrators can set it; owners can remove it.
    #[schema(max_length = 253)]
    host: Option<String>,
    /// Introduction on the organisation's page, as plain text.
    #[schema(max_length = 1024)]
    about: Option<String>,
    /// URL of the organisation's own website.
    #[schema(max_length = 1024)]
    website: Option<String>,
    /// Plain text that is added to the privacy notice.
    #[schema(max_length = 8192)]
    privacy: Option<String>,
    /// Plain text about access to the halls, which is added to the accessibility statement.
    #[schema(max_length = 8192)]
    accessibility: Option<String>,
}

/// Returns a field's new value after `check`, which an empty value skips.
fn checked(
    given: Option<&String>,
    check: impl FnOnce(&str) -> Result<String, Problem>,
) -> Result<Option<String>, Problem> {
    let given = given.map(|text| text.trim());
    given.map(|text| if text.is_empty() { Ok(String::new()) } else { check(text) }).transpose()
}

fn parse_colour(field: &str, text: &str) -> Result<Colour, Problem> {
    Colour::parse(text).ok_or_else(|| Problem::field(field, "must be a colour such as #7a1f3d"))
}

fn check_text(field: &str, text: &str, bytes_max: usize) -> Result<String, Problem> {
    if text.len() > bytes_max {
        return Err(Problem::field(field, format!("must be at most {bytes_max} bytes long")));
    }
    if text.chars().any(|it| it.is_control() && !"\r\n\t".contains(it)) {
        return Err(Problem::field(field, "must not have control characters"));
    }
    Ok(text.to_owned())
}

fn check_website(text: &str) -> Result<String, Problem> {
    let is_web = |url: Uri| matches!(url.scheme_str(), Some("https" | "http"));
    if text.len() <= URL_BYTES_MAX && text.parse().is_ok_and(is_web) {
        return Ok(text.to_owned());
    }
    Err(Problem::field("website", "must be a URL such as https://example.org"))
}

impl Change {
    /// Returns the patch of all fields but the unique names.
    fn patch(&self) -> Result<Patch<OrganisationId>, Problem> {
        let mut patch = Patch::default();
        let colours = [
            (COLOUR, "colour", &self.colour),
            (HEADER_COLOUR, "headerColour", &self.header_colour),
        ];
        for (key, field, given) in colours {
            patch = match given.as_deref().map(str::trim) {
                None => patch,
                Some("") => patch.remove(key),
                Some(text) => patch.set(key, parse_colour(field, text)?.rgb()),
            };
        }

        let text = |field, given, max| checked(given, |text| check_text(field, text, max));
        let values = [
            (WEBSITE, checked(self.website.as_ref(), check_website)?),
            (ABOUT, text("about", self.about.as_ref(), ABOUT_BYTES_MAX)?),
            (PRIVACY, text("privacy", self.privacy.as_ref(), NOTICE_BYTES_MAX)?),
            (ACCESSIBILITY, text("accessibility", self.accessibility.as_ref(), NOTICE_BYTES_MAX)?),
        ];
        let given = values.into_iter().filter_map(|(key, value)| Some((key, value?)));
        Ok(given.fold(patch, |patch, (key, value)| patch.set(key, value)))
    }
}

/// Changes a brand as a whole, or not at all. `names.rs` describes the steps.
pub(crate) async fn change(
    call: &Call,
    id: OrganisationId,
    principal: Principal,
    change: &Change,
) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let mut patch = change.patch()?;
    if app.was_applied(request.key()) {
        return Ok(());
    }
    let now = app.fresh_attributes(id).await?;
    // Emails' links and sign-ins lead to the name, and nothing proves where it points. An owner may send it back as it is.
    let host = |text: &str| {
        if caller.role == Role::Admin || now.text(Name::Host.key()) == Some(text) {
            return names::check_host(app, text);
        }
        let detail = "host: only an administrator can set it; ask the operator of this server";
        Err(Problem::new(ErrorCode::NotAllowed, detail).with("field", json!("host")))
    };
    let wanted = [
        (Name::Slug, checked(change.slug.as_ref(), names::check_slug)?),
        (Name::Host, checked(change.host.as_ref(), host)?),
    ];
    let (mut claimed, mut replaced) = (Vec::new(), Vec::new());
    let attempt = async {
        for (name, new) in &wanted {
            let old = now.text(name.key());
            let Some(new) = new.as_deref().filter(|new| *new != old.unwrap_or("")) else {
                continue;
            };
            if *name == Name::Slug && !new.is_empty() {
                patch = names::keep_slug(patch, &now, new)?;
            } else if let Some(old) = old {
                replaced.extend(name.current_claim(app, old).await?.map(|it| (*name, old, it)));
            }
            if !new.is_empty() {
                claimed.push((*name, new, name.claim(call, new, id, principal).await?));
            }
            patch = patch.only_if_unchanged(name.key(), &now).set(name.key(), new.to_owned());
        }
        app.set_attributes(id, patch, principal, request.key()).await.map_err(Problem::from)
    };
    let done: Result<(), Problem> = attempt.await;
    let unused = match &done {
        Ok(()) if replaced.is_empty() => replaced,
        // The patch is skipped if a concurrent attempt has applied it, so an old name may be in use again.
        Ok(()) => {
            let now = app.fresh_attributes(id).await;
            replaced.retain(|(name, text, _)| {
                now.as_ref().is_ok_and(|now| now.text(name.key()) != Some(*text))
            });
            replaced
        }
        // Another request of this organisation may have noted the name in the meantime.
        Err(problem) if problem.code() == ErrorCode::AlreadyExists => {
            let now = app.fresh_attributes(id).await?;
            claimed.retain(|(name, text, _)| name.is_in(&now, text) == Ok(false));
            claimed
        }
        // The outcome may be unknown.
        Err(_) => Vec::new(),
    };
    for (name, text, claim) in unused {
        name.release(call, text, claim, id, principal).await;
    }
    done
}
