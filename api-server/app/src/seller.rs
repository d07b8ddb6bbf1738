//! The seller of an event, as shown at checkout with the terms of sale, and on tickets.

use api_base::i18n::t;
use maud::{Markup, html};
use rowlock_client::types::Event;

use crate::app::App;

/// The seller's details. Every field except the name may be empty.
#[derive(Clone, Debug, Default)]
pub struct Seller {
    name: String,
    email: String,
    terms_url: String,
}

impl Seller {
    /// Returns the event's organisation, or the operator of this shop; `None` if the seller is unknown, or can't be
    /// read now.
    pub async fn of(app: &App, event: &Event) -> Option<Self> {
        let seller = match event.spec.organisation {
            Some(id) => {
                let organisation = app.members.get(&app.inventory, id).await.ok()??;
                let legal = &organisation.legal;
                let name =
                    if legal.name.is_empty() { &organisation.name } else { &legal.name }.clone();
                Self { name, email: legal.email.clone(), terms_url: legal.terms_url.clone() }
            }
            None => Self { name: app.seller.lines().next()?.trim().to_owned(), ..Self::default() },
        };
        Some(seller).filter(|seller| !seller.name.is_empty())
    }

    /// Returns the line that names the seller, such as `Sold by Quay Theatre Ltd.`
    pub fn name(&self) -> String {
        t!("Sold by {0}", self.name)
    }

    /// Links to the terms and to an address for questions, if there are any.
    pub fn terms(&self) -> Markup {
        html! {
            @if !self.terms_url.is_empty() || !self.email.is_empty() {
                p.line.small.soft {
                    @if !self.terms_url.is_empty() {
                        a href=(self.terms_url) target="_blank" rel="noopener noreferrer" { (t!("Terms of sale")) }
                    }
                    @if !self.email.is_empty() { a href={ "mailto:" (self.email) } { (self.email) } }
                }
            }
        }
    }
}
