//! An organisation's brand: the name, logo, colours and addresses under which buyers see it.
//!
//! The brand is in the organisation's attributes. Reading it never fails: a page or an email without its logo is better
//! than none.

pub mod colour;
pub mod email_body;
pub mod language;
pub mod names;
pub mod seller;
mod settings;

use std::time::Duration;

use api_base::i18n::t;
use rowlock_client::organisations::Organisation;
use rowlock_client::types::OrganisationId;
use rowlock_facts::attributes::AttributesOf;
use rowlock_facts::attributes::keys::organisation::{
    ABOUT, ACCESSIBILITY, COLOUR, HEADER_COLOUR, LOGO, PRIVACY, WEBSITE,
};

pub use self::colour::Colour;
pub use self::names::{Name, organisation_at_host, organisation_with_slug};
pub use self::settings::Change;
pub(crate) use self::settings::change;
use crate::app::App;
use crate::pictures::Picture;

/// Longest wait for something that only changes the looks of a page.
pub const READ_TIME_MAX: Duration = Duration::from_secs(1);

/// The brand of an organisation, or of the installation. All texts but `name` and `base_url` may be empty.
#[derive(Clone, Debug)]
pub struct Brand {
    /// `None` for the installation.
    pub organisation: Option<OrganisationId>,
    pub name: String,
    /// Address for buyers' questions.
    pub email: String,
    pub logo: Option<Picture>,
    /// Colour of links and buttons. It can be read on white.
    pub colour: Colour,
    pub header_colour: Option<Colour>,
    /// Introduction on the organisation's page.
    pub about: String,
    pub website: String,
    /// The organisation's own addition to the privacy notice.
    pub privacy: String,
    /// Access to the organisation's halls, for the accessibility statement.
    pub accessibility: String,
    /// Short name in the path of its page.
    pub slug: String,
    pub host: String,
    /// Address of the shop for this brand, without a slash at its end.
    pub base_url: String,
}

/// A legal notice that every shop has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    Privacy,
    Withdrawal,
    Accessibility,
}

impl Notice {
    pub fn title(self) -> &'static str {
        match self {
            Self::Privacy => t!("Privacy"),
            Self::Withdrawal => t!("Withdrawal and returns"),
            Self::Accessibility => t!("Accessibility"),
        }
    }

    pub const fn path(self) -> &'static str {
        match self {
            Self::Privacy => "/privacy",
            Self::Withdrawal => "/withdrawal",
            Self::Accessibility => "/accessibility",
        }
    }
}

impl Brand {
    /// Returns the brand of the installation at `public_url`.
    pub fn plain(public_url: &str) -> Self {
        Self {
            organisation: None,
            name: "Rowlock".to_owned(),
            email: String::new(),
            logo: None,
            colour: Colour::DEFAULT,
            header_colour: None,
            about: String::new(),
            website: String::new(),
            privacy: String::new(),
            accessibility: String::new(),
            slug: String::new(),
            host: String::new(),
            base_url: public_url.to_owned(),
        }
    }

    pub fn of(
        organisation: &Organisation,
        attributes: &AttributesOf<OrganisationId>,
        public_url: &str,
    ) -> Self {
        let text = |key| attributes.text(key).unwrap_or("").to_owned();
        let host = text(Name::Host.key());
        Self {
            organisation: Some(organisation.id),
            name: organisation.name.clone(),
            email: organisation.legal.email.clone(),
            logo: attributes.parse_or_log(LOGO, Picture::parse),
            colour: attributes.get_or_log(COLOUR).map_or(Colour::DEFAULT, Colour),
            header_colour: attributes.get_or_log(HEADER_COLOUR).map(Colour),
            about: text(ABOUT),
            website: text(WEBSITE),
            privacy: text(PRIVACY),
            accessibility: text(ACCESSIBILITY),
            slug: text(Name::Slug.key()),
            base_url: names::with_host(public_url, &host),
            host,
        }
    }

    /// Returns the path of the brand's page, which works on every host name of the installation.
    pub fn home_path(&self) -> String {
        match self.organisation {
            None => "/".to_owned(),
            Some(id) if self.slug.is_empty() => format!("/o/{id}"),
            Some(_) => format!("/o/{}", self.slug),
        }
    }

    pub fn home_url(&self) -> String {
        let path = if self.host.is_empty() { self.home_path() } else { "/".to_owned() };
        format!("{}{path}", self.base_url)
    }

    pub fn logo_url(&self) -> Option<String> {
        self.logo.as_ref().map(|logo| format!("{}{}", self.base_url, logo.path()))
    }

    pub fn notice_path(&self, notice: Notice) -> String {
        match self.organisation {
            Some(id) => format!("/o/{id}{}", notice.path()),
            None => notice.path().to_owned(),
        }
    }

    pub fn notice_url(&self, notice: Notice) -> String {
        format!("{}{}", self.base_url, self.notice_path(notice))
    }
}

impl App {
    /// Returns the organisation's brand. Returns the installation's if there is no such organisation, or if it can't be
    /// read now.
    pub async fn brand(&self, organisation: Option<OrganisationId>) -> Brand {
        let Some(id) = organisation else { return Brand::plain(&self.public_url) };
        let found = tokio::time::timeout(READ_TIME_MAX, self.members.get(&self.replicas, id));
        // Boxed, so that the reads don't enlarge the future of every page.
        match Box::pin(async { tokio::join!(found, self.attributes_or_empty(id)) }).await {
            (Ok(Ok(Some(found))), attributes) => Brand::of(&found, &attributes, &self.public_url),
            _ => Brand::plain(&self.public_url),
        }
    }
}
