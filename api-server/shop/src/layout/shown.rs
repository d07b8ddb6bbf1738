//! Binds a form to what its page showed, so that a stale tab does that or nothing.

use api_base::i18n::t;
use axum::http::StatusCode;
use maud::{Markup, Render, html};
use serde::Serialize;
use sha2::{Digest as _, Sha256};

use crate::layout::template::format_nonce;
use crate::session::flash::Flash;
use crate::session::visitor::SubmittedForm;

const FIELD: &str = "shown";

/// A digest of the facts that a form's effect depends on. It renders as a hidden field; a form can have several.
#[derive(Debug, Serialize)]
pub(crate) struct Shown(String);

impl Shown {
    pub(crate) fn of(facts: &impl Serialize) -> Self {
        let digest =
            Sha256::digest(serde_json::to_vec(facts).expect("texts and numbers are valid JSON"));
        Self(format_nonce(digest.first_chunk().copied().unwrap_or_default()))
    }

    /// Returns true if the form's page showed other facts. A form without a digest is bound to nothing.
    pub(crate) fn differs_from(&self, form: &SubmittedForm) -> bool {
        form.find(FIELD).is_some() && !form.get_all(FIELD).contains(&self.0)
    }

    pub(crate) fn refusal() -> Flash {
        Flash::new(
            StatusCode::CONFLICT,
            t!("That page was out of date, so nothing was changed. Check this one, and try again."),
        )
    }
}

impl Render for Shown {
    fn render(&self) -> Markup {
        html! { input type="hidden" name=(FIELD) value=(self.0); }
    }
}
