//! Changes an organisation's name, legal details, language, `keepCodes` and minimum grace period. Each has a command of
//! its own, so they are one operation.

use api_base::i18n::Language;
use api_base::problem::Problem;
use rowlock_client::Principal;
use rowlock_client::organisations::{Legal, OrganisationOrder};
use rowlock_client::types::{OrganisationId, Position};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::organisation::KEEP_CODES;
use serde::{Deserialize, Serialize};

use super::{ManagedOrganisation, Mandate, check_organisation_name};
use crate::app::{App, Call};
use crate::events::minimum_grace::{self, MinimumGrace};
use crate::operations::{self, Origin, Run, ShortChange, Subject};

/// A change of an organisation's settings. `None` keeps a setting as it is.
#[derive(Debug)]
pub struct Change {
    pub name: Option<String>,
    /// All legal details, including those that stay the same.
    pub legal: Legal,
    pub language: Option<String>,
    pub keep_codes: Option<bool>,
    pub min_grace_seconds: Option<u64>,
}

/// The settings that are stored beside an organisation's record.
#[derive(Debug)]
pub struct Settings {
    pub keep_codes: bool,
    pub minimum_grace: MinimumGrace,
}

impl Settings {
    /// `at` is the position at which the organisation was read.
    pub async fn read(app: &App, id: OrganisationId, at: Position) -> Result<Self, Problem> {
        let attributes = app.fresh_attributes(id).await?;
        let minimum_grace = MinimumGrace::of(&attributes, at)?;
        Ok(Self { keep_codes: attributes.has(KEEP_CODES), minimum_grace })
    }
}

pub async fn update(
    call: &Call,
    found: ManagedOrganisation,
    change: Change,
) -> Result<ManagedOrganisation, Problem> {
    let Change { name, legal, language, keep_codes, min_grace_seconds } = change;

    let is_known = |tag: &str| tag.is_empty() || Language::ALL.iter().any(|it| it.tag() == tag);
    if !language.as_deref().is_none_or(is_known) {
        let detail = "must be en or de, or empty to use the language of the venue's country";
        return Err(Problem::field("language", detail));
    }
    if let Some(name) = &name {
        check_organisation_name(name)?;
    }
    if let Some(seconds) = min_grace_seconds {
        minimum_grace::check(&call.app, found.organisation.id, seconds).await?;
    }

    let legal = (legal != found.organisation.legal).then_some(NewLegal(legal));
    let language = language.filter(|tag| *tag != found.organisation.language);
    let mandate = found.mandate();
    let goal = UpdateOrganisation { mandate, name, legal, language, keep_codes, min_grace_seconds };
    operations::perform(&call.app, Origin::of(call), goal).await?;
    found.read_again(&call.app).await
}

pub async fn keeps_codes(app: &App, id: OrganisationId) -> Result<bool, Problem> {
    Ok(app.fresh_attributes(id).await?.has(KEEP_CODES))
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct UpdateOrganisation {
    mandate: Mandate,
    name: Option<String>,
    legal: Option<NewLegal>,
    language: Option<String>,
    keep_codes: Option<bool>,
    min_grace_seconds: Option<u64>,
}

#[derive(Debug, Deserialize, Serialize)]
struct NewLegal(#[serde(with = "StoredLegal")] Legal);

#[derive(Deserialize, Serialize)]
#[serde(remote = "Legal")]
struct StoredLegal {
    name: String,
    address: String,
    tax_id: String,
    email: String,
    terms_url: String,
}

impl ShortChange for UpdateOrganisation {
    const NAME: &'static str = "update-organisation";
    const ANNOUNCES: bool = false;

    fn record(&self) -> Subject {
        self.mandate.id().into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        Some(self.mandate.id())
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let (app, request, id) = (&run.app, &run.request, self.mandate.id());

        // The legal details come first, since only the core checks them fully.
        let mut orders = Vec::new();
        if let Some(NewLegal(legal)) = &self.legal {
            orders.push((OrganisationOrder::SetLegal(Box::new(legal.clone())), request.key()));
        }
        if let Some(name) = &self.name {
            orders.push((OrganisationOrder::Rename(name.clone()), request.step_key()));
        }
        if let Some(language) = &self.language {
            orders.push((OrganisationOrder::SetLanguage(language.clone()), request.step_key()));
        }

        // The first command decides. The others are made even if their author has lost the role since.
        let mut principal = self.mandate.principal(run);
        for (order, key) in orders {
            super::change(app, id, order, principal, key).await?;
            principal = Principal::seller(run.by);
        }

        if let Some(keeps) = self.keep_codes
            && keeps != keeps_codes(app, id).await?
        {
            let patch = Patch::default().set_flag(KEEP_CODES, keeps);
            app.set_attributes(id, patch, principal, request.step_key()).await?;
        }
        if let Some(seconds) = self.min_grace_seconds {
            minimum_grace::set(run, id, seconds, principal).await?;
        }
        Ok(())
    }
}
