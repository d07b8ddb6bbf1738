//! Enumerations of the OpenAPI document. Where possible, a schema takes its values from the
//! function that writes or parses them, so the two can't diverge.

use api_app::delivery::webhook_sender::message::KINDS;
use api_app::identity::scopes::Scope as KeyScope;
use api_app::money::csv::SEPARATORS;
use api_app::money::treasury::Means;
use api_app::organisations::role_name as member;
use api_app::tokens::Role;
use api_base::i18n::Language as UiLanguage;
use api_domain::status;
use api_search::{Availability as AvailabilityLevel, Sort as Order};
use rowlock_client::organisations::MemberRole as Member;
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
    /// REDEEMED after an admission, or VALID after the admission was undone.
    AdmissionStatus = status::AdmissionStatus::NAMES;
    /// Availability by the share of places that are left. It is MEDIUM below half, and LOW below a tenth.
    /// Blocked places are not counted.
    Availability = [AvailabilityLevel::High, AvailabilityLevel::Medium, AvailabilityLevel::Low, AvailabilityLevel::SoldOut].map(AvailabilityLevel::as_str);
    /// Outcome of a payment in the sandbox.
    AuthenticationStatus = status::AuthenticationStatus::NAMES;
    /// RUNNING, WAITING for a set time, or OVERDUE after two minutes without progress. An operation ends as FINISHED, or
    /// as REFUSED if it has changed nothing.
    OperationStatus = status::OperationStatus::NAMES;
    /// Role of an API key in an organisation.
    OrganisationKeyRole = [Member::Manager, Member::Seller, Member::Door].map(member);
    /// A permission that an API key can have. `events:write` is wide: it grants `events:edit` (create, change and cancel
    /// events and venues), `bookings:import` (create orders with valid tickets), `messages:send` (email all ticket holders)
    /// and `tickets:void`. Prefer those. `customers:act` and `payments:write` are for an organisation's own shop: the first holds
    /// seats and reads tickets for its customers, and the second reports what its provider has charged and refunded.
    Scope = KeyScope::ALL.map(KeyScope::as_str);
    /// Role of an API key. A user's key is customer, organiser, door or admin. An organisation's key is manager, seller
    /// or door.
    ApiKeyRole = ["customer", "organiser", "door", "admin", "manager", "seller"];
    /// The caller's part in the booking: BUYER, or HOLDER of tickets that somebody else bought.
    BookingRole = status::BookingRole::NAMES;
    /// PENDING (held or being paid), CONFIRMED (paid), CANCELLED (released), EXPIRED or REFUNDED.
    BookingStatus = status::BookingStatus::NAMES;
    /// Status of an event. UPCOMING means that the event is published but its sale has not opened yet.
    EventStatus = status::EventStatus::NAMES;
    /// Language of emails, tickets and receipts.
    Language = UiLanguage::ALL.map(UiLanguage::tag);
    /// Role of a member in an organisation.
    MemberRole = [Member::Owner, Member::Manager, Member::Seller, Member::Door].map(member);
    /// Type of document: a RECEIPT for a payment, or a CREDIT_NOTE for a refund.
    PaperKind = [RECEIPT, CREDIT_NOTE];
    /// redirect: send the customer to `redirectUrl`. client: hand `clientSecret` to the provider's own scripts.
    PaymentActionType = ["redirect", "client"];
    /// IN_DRAW (the draw is still to come), WAITING, ADMITTED (may hold places), OVER (has bought, or ran out of
    /// time) or LEFT.
    QueuePlaceStatus = status::QueuePlaceStatus::NAMES;
    /// UPCOMING, ENTERING (users enter the draw), DRAWING, ADMITTING, or CLOSED (there is no waiting room any more).
    QueueStatus = status::QueueStatus::NAMES;
    /// A rate of tax; untaxed amounts, such as return fees, cash rounding and chargebacks; the overlap, which takes back
    /// what several rates count; or imported orders, which another system has taxed.
    ReportTaxKind = ["rate", "untaxed", "overlap", "imported"];
    /// The way in which money moved. A refund by bank transfer or as a credit is invoice, and one that is not paid yet is
    /// owed.
    ReportTender = Means::ALL.map(Means::as_str);
    /// A charge that has bought nothing, a refund that no booking has decided, a failed refund that none owes again, or a
    /// dispute that none records.
    UnmatchedMoneyKind = ["charge", "refund", "failed-refund", "dispute"];
    /// Payer of the refund: the payment PROVIDER, or staff at the DESK.
    RefundPayer = status::RefundPayer::NAMES;
    /// OWED until the money is paid back, then PAID.
    RefundStatus = status::RefundStatus::NAMES;
    /// Status of a seat. RESERVED means held but not yet paid. BLOCKED means not for sale.
    SeatStatus = status::SeatStatus::NAMES;
    /// Status of a ticket. REDEEMED means that it was used at a door. TRANSFERRED is shown to a user who has
    /// transferred it. UNDER_REVIEW means that the organiser has yet to review the order.
    TicketStatus = status::TicketStatus::NAMES;
    /// Status of a fraud review. NOTED means that no review is needed. WAITING means that the tickets are not valid
    /// until the order is reviewed. FINE and FRAUD are the verdicts.
    RiskStatus = status::RiskStatus::NAMES;
    /// Authentication scheme of the access token.
    TokenType = ["Bearer"];
    /// Role of an account, or of a token from an external identity provider.
    UserRole = [Role::Customer, Role::Founder, Role::Organiser, Role::Door, Role::Admin].map(Role::as_str);
    /// Status of a waitlist entry. PASSED_OVER means that the user had reached their limit of places. CLOSED means that
    /// the sale is over.
    WaitlistStatus = status::WaitlistStatus::NAMES;
    /// Type of a webhook message.
    WebhookType = KINDS;

    /// Format of a list: JSON, or CSV for spreadsheets.
    TableFormat = ["json", "csv"];
    /// Separator of a CSV file for Excel, which expects a comma or a semicolon depending on the locale.
    TableSeparator = SEPARATORS;
    /// Format of a seat map: JSON with positions in millimetres, or an SVG drawing.
    SeatMapFormat = ["json", "svg"];
    /// html is a page; svg and png are the QR code alone; ics is a calendar entry; google-wallet answers with a JSON
    /// object whose `saveUrl` saves the ticket on a phone; apple-wallet is a pass.
    TicketFormat = ["html", "pdf", "svg", "png", "ics", "google-wallet", "apple-wallet"];
    /// Format of a booking's download: pdf has one page per ticket, and ics is a single calendar entry.
    BookingFormat = ["pdf", "ics"];
    /// Format of a wallet pass: apple-wallet is a file, and google-wallet a JSON object with a `saveUrl`.
    WalletFormat = ["apple-wallet", "google-wallet"];
    /// Size of a PDF's pages.
    Paper = ["a4", "phone"];
    /// Grouping of a sales report. The report has one row per group.
    SalesGroup = ["event", "day", "category", "ticket-type", "tax", "channel"];
    /// Sort order of search results. `relevance` sorts by date if there is no `q`. `price` sorts by the cheapest place,
    /// and `popularity` by the share of places taken.
    EventSort = Order::ALL.map(|(_, word)| word);
}
