//! The audiences of pages about tickets. Visitors who are not identified are sent to the sign-in page.

use api_app::access::holding::{Holding, NamedTicket};
use api_app::access::{self, Permission};
use api_app::app::{App, Call};
use api_app::identity::caller::Caller;
use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_http::audience;
use api_http::incoming::Incoming;
use axum::response::Response;
use rowlock_client::Answered;

use crate::session::audience::{Identified, IdentifiedVisitor};
use crate::session::redirects::redirect_to_sign_in;
use crate::session::visitor::{SubmittedForm, Visitor};
/// A visitor or their form, with the tickets that the path names.
pub(crate) struct With<V, T>(pub(crate) V, pub(crate) T);

fn call_of(incoming: &Incoming, caller: Caller) -> Result<Call, Problem> {
    Ok(Call { app: incoming.app.clone(), request: incoming.request(&caller.subject)?, caller })
}

/// Reads a form and its sender, who comes back to the form's page after signing in.
async fn read_form(incoming: &mut Incoming) -> Result<(SubmittedForm, Caller), Response> {
    let form_data = SubmittedForm::of_page(incoming).await?;
    let Some(caller) = form_data.visitor.caller.clone() else {
        return Err(redirect_to_sign_in(incoming.parts.uri.path().trim_end_matches("/take-back")));
    };
    Ok((form_data, caller))
}

audience! {
    /// The holder of the ticket, or the user who sent it to its holder.
    pub(crate) TicketVisitor: Optional, |incoming| -> Result<(Call, With<Visitor, NamedTicket>), Response> {
        let (app, IdentifiedVisitor { mut visitor, caller }) = Identified::admit(incoming).await?;
        let named = NamedTicket::find(&app, incoming.parameter("ticketId"), &caller, visitor.read_order.take()).await?;
        Ok((call_of(incoming, caller)?, With(visitor, named)))
    }
}

audience! {
    /// The holder of the ticket, or the user who sent it to its holder, with a form.
    pub(crate) TicketForm: Optional, |incoming| -> Result<(Call, With<SubmittedForm, NamedTicket>), Response> {
        let (mut form_data, caller) = read_form(incoming).await?;
        let read = form_data.visitor.read_order.take();
        let named = NamedTicket::find(&incoming.app, incoming.parameter("ticketId"), &caller, read).await?;
        Ok((call_of(incoming, caller)?, With(form_data, named)))
    }
}

audience! {
    /// The buyer of the booking, and holders of its tickets.
    pub(crate) HolderVisitor: Optional, |incoming| -> Result<(App, Holding), Response> {
        let (app, IdentifiedVisitor { mut visitor, caller }) = Identified::admit(incoming).await?;
        let found = visitor.find_order(&app, incoming.parameter("bookingId")).await?;
        let holding = Holding::of(&app, found, &caller).await?;
        Ok((app, holding))
    }
}

audience! {
    /// The buyer of the booking, and holders of its tickets, with a form.
    pub(crate) HolderForm: Optional, |incoming| -> Result<(Call, With<SubmittedForm, Holding>), Response> {
        let (mut form_data, caller) = read_form(incoming).await?;
        let found = form_data.visitor.find_order(&incoming.app, incoming.parameter("bookingId")).await?;
        let holding = Holding::of(&incoming.app, found, &caller).await?;
        incoming.resolve_booking(holding.order.id);
        Ok((call_of(incoming, caller)?, With(form_data, holding)))
    }
}

audience! {
    /// The owner of the booking, and sellers and managers of its event.
    pub(crate) ReceiptVisitor: Optional, |incoming| -> Result<(App, Answered<StoredOrder>), Response> {
        let (app, IdentifiedVisitor { mut visitor, caller }) = Identified::admit(incoming).await?;
        let found = visitor.find_order(&app, incoming.parameter("bookingId")).await?;
        let found = access::require_visible_order(&app, found, &caller, Permission::Sell).await?;
        Ok((app, found))
    }
}
