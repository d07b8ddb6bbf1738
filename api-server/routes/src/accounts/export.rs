//! The export of a person's data.

use api_app::accounts::export::{ExportedBooking, PersonalData};
use api_app::app::Call;
use api_app::download::Download;
use api_app::organisations::role_name;
use api_app::tickets::people::PersonView;
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::time;
use api_domain::movements;
use api_domain::status::{BookingRole, BookingStatus, TicketStatus};
use api_domain::ticket::Ticket;
use api_http::reply;
use axum::response::Response;
use serde::Serialize;
use utoipa::ToSchema;

use crate::accounts::api_keys::ApiKeyView;
use crate::accounts::identities::IdentityView;
use crate::accounts::user_view::UserView;
use crate::endpoint::endpoints;
use crate::places::areas::{self, BookedAreaView};
use crate::schema::values;
use crate::views::booking::{BookedSeatView, RefundView};

endpoints! {
    get: SignedIn, NoKeys, NoBody, Safe, order_links: OrderLinks::AnyPath;
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = PersonalData)]
struct ExportView {
    exported_at: String,
    /// Missing for guests, and for users of an external identity provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    account: Option<UserView>,
    sessions: Vec<SessionView>,
    api_keys: Vec<ApiKeyView>,
    identities: Vec<IdentityView>,
    organisations: Vec<MembershipView>,
    /// The account's bookings and given tickets, then the bookings of guests and desk buyers with its verified email
    /// address, and the tickets that were sent to it.
    bookings: Vec<ExportedBookingView>,
    /// Present, and true, if older bookings are left out, beyond 5,000 of either kind.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    incomplete: bool,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = ExportedSession)]
struct SessionView {
    started_at: String,
    last_used_at: String,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = ExportedMembership)]
struct MembershipView {
    organisation_id: String,
    name: String,
    #[schema(value_type = values::MemberRole)]
    role: &'static str,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = ExportedBooking)]
struct ExportedBookingView {
    booking_id: String,
    booking_reference: String,
    event_id: String,
    event_name: String,
    event_date: String,
    #[schema(value_type = values::BookingStatus)]
    status: BookingStatus,
    #[schema(value_type = values::BookingRole)]
    role: BookingRole,
    created_at: String,
    /// Name and addresses that are stored with the booking.
    #[serde(skip_serializing_if = "Option::is_none")]
    buyer: Option<PersonView>,
    /// On the first date of a renewal: the subscriber's `reference` in the organiser's list, such as a customer number.
    #[serde(skip_serializing_if = "Option::is_none")]
    subscriber_reference: Option<String>,
    seats: Vec<BookedSeatView>,
    areas: Vec<BookedAreaView>,
    #[schema(value_type = f64)]
    total_amount: Amount,
    currency: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    promotion: Option<String>,
    refunds: Vec<RefundView>,
    /// The tickets, without their codes.
    tickets: Vec<ExportedTicketView>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = ExportedTicket)]
struct ExportedTicketView {
    ticket_id: String,
    #[schema(value_type = values::TicketStatus)]
    status: TicketStatus,
    #[serde(skip_serializing_if = "Option::is_none")]
    redeemed_at: Option<String>,
}

impl ExportedBookingView {
    fn of(exported: &ExportedBooking) -> Self {
        let ExportedBooking { booking, role, event, layout, subscriber_reference } = exported;
        let tickets = Ticket::as_stored(booking).filter(Ticket::is_issued).map(|ticket| {
            // The visit of somebody who was given the ticket is not the buyer's data.
            let own = ticket.admission().filter(|_| ticket.is_with_buyer());
            ExportedTicketView {
                ticket_id: ticket.id().to_string(),
                status: ticket.status_for(booking.user),
                redeemed_at: own.map(|it| time::rfc3339(it.at_ms)),
            }
        });
        Self {
            booking_id: booking.id.to_string(),
            booking_reference: booking.id.reference().to_string(),
            event_id: booking.event.to_string(),
            event_name: event.spec.name.clone(),
            event_date: time::rfc3339(event.spec.date_ms),
            status: BookingStatus::of(booking.state),
            role: *role,
            created_at: time::rfc3339(booking.created_ms),
            buyer: PersonView::of_buyer(booking),
            subscriber_reference: subscriber_reference.clone(),
            seats: BookedSeatView::list_of_booking(booking, layout),
            areas: areas::of_booking(booking, layout),
            total_amount: Amount::new(booking.total, &booking.currency),
            currency: booking.currency.clone(),
            promotion: Some(booking.extras.promotion.clone()).filter(|code| !code.is_empty()),
            refunds: movements::refunds(booking).map(|it| RefundView::of(booking, it)).collect(),
            tickets: tickets.collect(),
        }
    }
}

/// Export my data.
///
/// For an account, this includes what was bought as a guest or at the desk with its email address, once that is
/// verified. With an `orderToken`, the export has only that purchase. Receipts are at
/// `GET /bookings/{bookingId}/receipts`.
#[utoipa::path(get, path = "/users/me/export", tag = "accounts",
    responses((status = 200, description = "The data", body = ExportView)))]
pub(crate) async fn get(Call { app, caller, .. }: Call) -> Result<Response, Problem> {
    download(PersonalData::collect(&app, &caller).await?)
}

/// Renders personal data as a JSON file. The server hands this function to the shop, which offers the same file.
pub fn download(data: PersonalData) -> Result<Response, Problem> {
    let sessions = data.account.iter().flat_map(|it| &it.sessions).map(|session| SessionView {
        started_at: time::rfc3339(session.started_ms),
        last_used_at: time::rfc3339(session.used_ms),
    });
    let memberships = data.memberships.into_iter().map(|(role, organisation)| MembershipView {
        organisation_id: organisation.id.to_string(),
        name: organisation.name,
        role: role_name(role),
    });
    let account = data.user.as_ref().zip(data.account.as_ref());
    let view = ExportView {
        exported_at: time::rfc3339(time::now_ms()),
        account: account.map(|(user, account)| UserView::with_account(user, account)),
        sessions: sessions.collect(),
        api_keys: ApiKeyView::list(data.api_keys),
        identities: data.identities.into_iter().map(IdentityView::of).collect(),
        organisations: memberships.collect(),
        bookings: data.bookings.iter().map(ExportedBookingView::of).collect(),
        incomplete: data.incomplete,
    };
    let json = serde_json::to_vec_pretty(&view).map_err(|_| Problem::internal())?;
    Ok(reply::download(Download {
        media_type: "application/json",
        name: "my-data.json".to_owned(),
        bytes: json,
    }))
}
