//! Decoders of request bodies, exported for fuzzing.
//!
//! Must not: be used by the routes, or decode anything differently from them.

use api_http::body::parses_as;

use crate::accounts::{api_keys, auth, users};
use crate::events::{cancellations, details, lifecycle};
use crate::money::{chargebacks, payments, refunds, shifts, three_d_secure};
use crate::orders::{bookings, buyers, exchanges, holds, moves, risk};
use crate::organisations::{keys, members, webhooks};
use crate::places::seat_ids;
use crate::terms::{
    blocked, capacities, channels, promotions, refund_policy, settings, taxes, ticket_types,
};
use crate::tickets::{doors, scans, transfers};
use crate::waiting::{waiting_room, waitlist};

/// One decoder for each type of request body.
const DECODERS: &[fn(&[u8]) -> bool] = &[
    parses_as::<api_keys::ApiKeyQuota>,
    parses_as::<api_keys::NewApiKey>,
    parses_as::<auth::PasswordResetRequest>,
    parses_as::<auth::IssuerAnswer>,
    parses_as::<auth::NewIssuerSignIn>,
    parses_as::<auth::Login>,
    parses_as::<auth::TokenRefresh>,
    parses_as::<auth::Register>,
    parses_as::<auth::PasswordReset>,
    parses_as::<auth::EmailVerification>,
    parses_as::<three_d_secure::PaymentAuthentication>,
    parses_as::<blocked::PlacesToBlock>,
    parses_as::<blocked::SeatsToBlock>,
    parses_as::<bookings::NewBooking>,
    parses_as::<api_app::brand::Change>,
    parses_as::<buyers::BookingLinksRequest>,
    parses_as::<buyers::NewBuyer>,
    parses_as::<cancellations::NewCancellation>,
    parses_as::<capacities::NewCapacities>,
    parses_as::<channels::AccessCodes>,
    parses_as::<channels::NewChannel>,
    parses_as::<api_app::terms::allocation::NewAccessCodes>,
    parses_as::<chargebacks::NewChargeback>,
    parses_as::<api_app::runs::EventCopy>,
    parses_as::<api_app::runs::NewDates>,
    parses_as::<api_app::runs::RunChange>,
    parses_as::<api_app::money::tender::NewSale>,
    parses_as::<doors::ExitScan>,
    parses_as::<doors::Scan>,
    parses_as::<api_app::events::details::EventChange>,
    parses_as::<api_app::events::details::NewEvent>,
    parses_as::<api_app::venues::plan_changes::EditedPlan>,
    parses_as::<api_app::seasons::creation::NewSeason>,
    parses_as::<api_app::seasons::setup::SeasonChange>,
    parses_as::<api_app::orders::renewals::NewRenewals>,
    parses_as::<api_app::orders::renewals::changes::RenewalChange>,
    parses_as::<api_app::orders::renewals::extensions::RenewalExtension>,
    parses_as::<api_app::orders::renewals::reminders::NewReminders>,
    parses_as::<api_app::seasons::subscribers::SubscriberTable>,
    parses_as::<crate::seasons::subscriptions::SubscriptionPlaces>,
    parses_as::<crate::seasons::tickets::NewSeasonTicket>,
    parses_as::<exchanges::NewExchange>,
    parses_as::<holds::PlacesToRelease>,
    parses_as::<api_app::events::imports::EventImport>,
    parses_as::<crate::orders::imports::OrderImport>,
    parses_as::<crate::orders::guests::GuestTable>,
    parses_as::<lifecycle::SalePause>,
    parses_as::<api_app::events::lifecycle::SaleEnd>,
    parses_as::<api_app::notify::announcements::NewMessage>,
    parses_as::<moves::NewMove>,
    parses_as::<seat_ids::SeatSelection>,
    parses_as::<keys::NewApiKeyPolicy>,
    parses_as::<keys::NewOrganisationApiKey>,
    parses_as::<webhooks::NewWebhook>,
    parses_as::<webhooks::WebhookPatch>,
    parses_as::<members::InvitationAcceptance>,
    parses_as::<members::OrganisationName>,
    parses_as::<members::NewInvitation>,
    parses_as::<members::NewRole>,
    parses_as::<payments::NewPayment>,
    parses_as::<promotions::NewPromotion>,
    parses_as::<holds::PromotionCode>,
    parses_as::<waiting_room::NewAdmission>,
    parses_as::<waiting_room::NewQueue>,
    parses_as::<waiting_room::DrawPublicValue>,
    parses_as::<waiting_room::DrawSecret>,
    parses_as::<refunds::NewRefund>,
    parses_as::<refunds::RefundSettlement>,
    parses_as::<refund_policy::NewRefundPolicy>,
    parses_as::<risk::NewRiskLimits>,
    parses_as::<risk::RiskReview>,
    parses_as::<scans::ScanBatch>,
    parses_as::<scans::TicketVoiding>,
    parses_as::<crate::shops::attempts::AttemptFailure>,
    parses_as::<crate::shops::attempts::AttemptIntent>,
    parses_as::<crate::shops::attempts::NewAttempt>,
    parses_as::<crate::shops::attempts::NewIntent>,
    parses_as::<crate::shops::checkout::CheckoutRequest>,
    parses_as::<crate::shops::holds::NewHold>,
    parses_as::<shifts::NewShift>,
    parses_as::<shifts::ShiftCount>,
    parses_as::<settings::LimitsView>,
    parses_as::<settings::NewFees>,
    parses_as::<details::NewPrices>,
    parses_as::<taxes::NewTaxes>,
    parses_as::<ticket_types::NewTicketTypes>,
    parses_as::<crate::tickets::details::TicketTransfer>,
    parses_as::<transfers::TicketRecipient>,
    parses_as::<transfers::TransferRule>,
    parses_as::<users::AccountDeletion>,
    parses_as::<users::NewPassword>,
    parses_as::<users::UserChange>,
    parses_as::<api_app::venues::NewVenue>,
    parses_as::<api_app::venues::VenueChange>,
    parses_as::<waitlist::NewRules>,
    parses_as::<waitlist::NewWaitlistEntry>,
];

/// Decodes `bytes` as every type of request body, and returns the number of types that accept them.
pub fn body_kinds(bytes: &[u8]) -> usize {
    DECODERS.iter().filter(|decodes| decodes(bytes)).count()
}
