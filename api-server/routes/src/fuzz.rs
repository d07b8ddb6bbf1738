//! Decoders of request bodies, exported for fuzzing.
//!
//! Must not: be used by the routes, or decode anything differently from them.

use api_app::http::body::parses_as;

use crate::{
    api_keys, auth, blocked, bookings, buyers, cancellations, capacities, channels, chargebacks,
    desk, doors, events, exchanges, holds, imports, lifecycle, messages, organisation_keys,
    organisation_webhooks, organisations, payments, promotions, refund_policy, refunds, risk,
    scans, seat_ids, shifts, taxes, terms, three_d_secure, ticket_types, tickets, users, venues,
    waiting_room, waitlist,
};

/// One decoder for each type of request body.
const DECODERS: &[fn(&[u8]) -> bool] = &[
    parses_as::<api_keys::NewApiKey>,
    parses_as::<auth::PasswordResetRequest>,
    parses_as::<auth::Login>,
    parses_as::<auth::TokenRefresh>,
    parses_as::<auth::Register>,
    parses_as::<auth::PasswordReset>,
    parses_as::<auth::EmailVerification>,
    parses_as::<three_d_secure::PaymentAuthentication>,
    parses_as::<blocked::PlacesToBlock>,
    parses_as::<blocked::SeatsToBlock>,
    parses_as::<bookings::NewBooking>,
    parses_as::<buyers::BookingLinksRequest>,
    parses_as::<buyers::NewBuyer>,
    parses_as::<cancellations::NewCancellation>,
    parses_as::<capacities::NewCapacities>,
    parses_as::<channels::AccessCodes>,
    parses_as::<channels::NewChannel>,
    parses_as::<channels::NewAccessCodes>,
    parses_as::<chargebacks::NewChargeback>,
    parses_as::<desk::NewSale>,
    parses_as::<doors::ExitScan>,
    parses_as::<doors::Scan>,
    parses_as::<events::EventChange>,
    parses_as::<events::NewEvent>,
    parses_as::<exchanges::NewExchange>,
    parses_as::<holds::PlacesToRelease>,
    parses_as::<imports::EventImport>,
    parses_as::<lifecycle::SalePause>,
    parses_as::<lifecycle::SaleEnd>,
    parses_as::<messages::NewMessage>,
    parses_as::<seat_ids::SeatSelection>,
    parses_as::<organisation_keys::NewOrganisationApiKey>,
    parses_as::<organisation_webhooks::NewWebhook>,
    parses_as::<organisation_webhooks::WebhookPatch>,
    parses_as::<organisations::InvitationAcceptance>,
    parses_as::<organisations::OrganisationName>,
    parses_as::<organisations::NewInvitation>,
    parses_as::<organisations::NewRole>,
    parses_as::<payments::NewPayment>,
    parses_as::<promotions::NewPromotion>,
    parses_as::<promotions::PromotionCode>,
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
    parses_as::<shifts::NewShift>,
    parses_as::<shifts::ShiftCount>,
    parses_as::<terms::LimitsView>,
    parses_as::<terms::NewFees>,
    parses_as::<terms::NewPrices>,
    parses_as::<taxes::NewTaxes>,
    parses_as::<ticket_types::NewTicketTypes>,
    parses_as::<tickets::TicketTransfer>,
    parses_as::<users::AccountDeletion>,
    parses_as::<users::NewPassword>,
    parses_as::<users::UserChange>,
    parses_as::<venues::NewVenue>,
    parses_as::<venues::VenueChange>,
    parses_as::<waitlist::NewRules>,
    parses_as::<waitlist::NewWaitlistEntry>,
];

/// Decodes `bytes` as every type of request body, and returns the number of types that accept them.
pub fn body_kinds(bytes: &[u8]) -> usize {
    DECODERS.iter().filter(|decodes| decodes(bytes)).count()
}
