//! Enumerations of the OpenAPI document. Where possible, a schema takes its values from the
//! function that writes or parses them, so the two can't diverge.

use api_app::http::scopes::Scope as KeyScope;
use api_app::http::table::SEPARATORS;
use api_app::organisations::role_name as member;
use api_app::tokens::Role;
use api_app::webhook_sender::message::KINDS;
use api_base::events::STATUSES;
use api_base::i18n::Language as UiLanguage;
use api_search::{Availability as AvailabilityLevel, Sort as Order};
use rowlock_client::organisations::MemberRole as Member;
use rowlock_client::types::SeatState;
use utoipa::openapi::schema::{ObjectBuilder, SchemaType, Type};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

pub(crate) const RECEIPT: &str = "RECEIPT";
pub(crate) const CREDIT_NOTE: &str = "CREDIT_NOTE";

macro_rules! values {
    ($($(#[doc = $about:literal])* $name:ident = $values:expr;)+) => {$(
        pub(crate) enum $name {}

        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                let about = [$($about),*].concat();
                let text = ObjectBuilder::new().schema_type(SchemaType::Type(Type::String));
                text.enum_values(Some($values)).description(Some(about.trim())).into()
            }
        }

        impl ToSchema for $name {}
    )+};
}

values! {
    /// REDEEMED, or VALID after it was undone.
    AdmissionStatus = ["REDEEMED", "VALID"];
    /// By the share of places that are left: under half is MEDIUM, under a tenth LOW.
    Availability = [AvailabilityLevel::High, AvailabilityLevel::Medium, AvailabilityLevel::Low, AvailabilityLevel::SoldOut].map(AvailabilityLevel::as_str);
    /// Outcome of a payment in the sandbox.
    AuthenticationStatus = ["SUCCEEDED", "DECLINED", "CANCELED", "PROCESSING"];
    /// Role of a program in an organisation.
    OrganisationKeyRole = [Member::Manager, Member::Seller, Member::Door].map(member);
    /// Permission of a program.
    Scope = KeyScope::ALL.map(KeyScope::as_str);
    /// Of a user's key: customer, organiser, door or admin. Of an organisation's: manager, seller or door.
    ApiKeyRole = ["customer", "organiser", "door", "admin", "manager", "seller"];
    /// The caller's part in the booking: BUYER, or HOLDER of tickets that somebody else bought.
    BookingRole = ["BUYER", "HOLDER"];
    /// PENDING (held or being paid), CONFIRMED (paid), CANCELLED (released), EXPIRED or REFUNDED.
    BookingStatus = ["PENDING", "CONFIRMED", "CANCELLED", "EXPIRED", "REFUNDED"];
    /// UPCOMING is published with the sale still to open.
    EventStatus = STATUSES;
    /// Language of emails, tickets and receipts.
    Language = UiLanguage::ALL.map(UiLanguage::tag);
    /// Role of a member in an organisation.
    MemberRole = [Member::Owner, Member::Manager, Member::Seller, Member::Door].map(member);
    /// A CREDIT_NOTE is for money that was refunded.
    PaperKind = [RECEIPT, CREDIT_NOTE];
    /// redirect: send the customer to `redirectUrl`. client: hand `clientSecret` to the provider's own scripts.
    PaymentActionType = ["redirect", "client"];
    /// IN_DRAW (the draw is still to come), WAITING, ADMITTED (may hold places), OVER (has bought, or ran out of
    /// time) or LEFT.
    QueuePlaceStatus = ["IN_DRAW", "WAITING", "ADMITTED", "OVER", "LEFT"];
    /// UPCOMING, ENTERING (users enter the draw), DRAWING, ADMITTING, or CLOSED (there is no waiting room any more).
    QueueStatus = ["UPCOMING", "ENTERING", "DRAWING", "ADMITTING", "CLOSED"];
    /// Payer of the refund: the payment provider, or the DESK by hand.
    RefundPayer = ["PROVIDER", "DESK"];
    /// OWED until the money is paid back, then PAID.
    RefundStatus = ["OWED", "PAID"];
    /// RESERVED is held by somebody who has not paid yet; BLOCKED is not for sale.
    SeatStatus = [SeatState::Available, SeatState::Held, SeatState::Sold, SeatState::Blocked].map(seat_status);
    /// REDEEMED was used at a door; TRANSFERRED is shown to those who passed the ticket on; UNDER_REVIEW waits until
    /// the organiser has looked at the order.
    TicketStatus = ["VALID", "REDEEMED", "VOID", "TRANSFERRED", "UNDER_REVIEW"];
    /// NOTED needs no review; WAITING needs one before its tickets are good; FINE and FRAUD are results of reviews.
    RiskStatus = ["NOTED", "WAITING", "FINE", "FRAUD"];
    /// Authentication scheme of the access token.
    TokenType = ["Bearer"];
    /// Of an account, or of an outside issuer's token.
    UserRole = [Role::Customer, Role::Founder, Role::Organiser, Role::Door, Role::Admin].map(Role::as_str);
    /// PASSED_OVER: the user could not have more places. CLOSED: the sale is over.
    WaitlistStatus = [
        "WAITING", "OFFERED", "BOUGHT", "DECLINED", "EXPIRED", "PASSED_OVER", "LEFT", "CLOSED",
    ];
    /// Type of a webhook message.
    WebhookType = KINDS;

    /// As JSON, or as a table for spreadsheets.
    TableFormat = ["json", "csv"];
    /// Separator of a CSV file for Excel, which expects one or the other by country.
    TableSeparator = SEPARATORS;
    /// As positions in millimetres, or as a drawing.
    SeatMapFormat = ["json", "svg"];
    /// html is a page; svg and png are the QR code alone; ics is a calendar entry; google-wallet answers with a JSON
    /// object whose `saveUrl` saves the ticket on a phone; apple-wallet is a pass.
    TicketFormat = ["html", "pdf", "svg", "png", "ics", "google-wallet", "apple-wallet"];
    /// pdf has one page a ticket; ics is one calendar entry.
    BookingFormat = ["pdf", "ics"];
    /// Size of a PDF's pages.
    Paper = ["a4", "phone"];
    /// Grouping of a sales report: it has a row for each.
    SalesGroup = ["event", "day", "category", "ticket-type", "tax"];
    /// relevance without `q` is by date; price is that of the cheapest place; popularity is the share of places that
    /// are taken.
    EventSort = Order::ALL.map(|(_, word)| word);
}

pub const fn seat_status(state: SeatState) -> &'static str {
    match state {
        SeatState::Available => "AVAILABLE",
        SeatState::Held => "RESERVED",
        SeatState::Sold => "SOLD",
        SeatState::Blocked => "BLOCKED",
    }
}
