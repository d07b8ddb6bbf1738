//! Decoders of request bodies, exported for fuzzing.
//!
//! Must not: be used by the routes, or decode anything in a way of its own.

use api_app::http::body::is_of;

use crate::{
    api_keys, auth, authentications, blocked, bookings, buyers, capacities, channels, chargebacks,
    desk, doors, events, exchanges, holds, imports, lifecycle, messages, named_seats,
    organisation_keys, organisation_webhooks, organisations, payments, promotions, refunds,
    returns, risk, scans, shifts, taxes, terms, ticket_types, tickets, users, venues, waiting_room,
    waitlist,
};

/// Request bodies of the routes.
const KINDS: &[fn(&[u8]) -> bool] = &[
    is_of::<api_keys::NewApiKey>,
    is_of::<auth::PasswordResetRequest>,
    is_of::<auth::Login>,
    is_of::<auth::TokenRefresh>,
    is_of::<auth::Register>,
    is_of::<auth::PasswordReset>,
    is_of::<auth::EmailVerification>,
    is_of::<authentications::PaymentAuthentication>,
    is_of::<blocked::PlacesToBlock>,
    is_of::<blocked::SeatsToBlock>,
    is_of::<bookings::NewBooking>,
    is_of::<buyers::BookingLinksRequest>,
    is_of::<buyers::NewBuyer>,
    is_of::<capacities::NewCapacities>,
    is_of::<channels::AccessCodes>,
    is_of::<channels::NewChannel>,
    is_of::<channels::NewAccessCodes>,
    is_of::<chargebacks::NewChargeback>,
    is_of::<desk::NewSale>,
    is_of::<doors::Scan>,
    is_of::<events::EventChange>,
    is_of::<events::NewEvent>,
    is_of::<exchanges::NewExchange>,
    is_of::<holds::PlacesToRelease>,
    is_of::<imports::EventImport>,
    is_of::<lifecycle::SalePause>,
    is_of::<lifecycle::SaleEnd>,
    is_of::<messages::NewMessage>,
    is_of::<named_seats::SeatSelection>,
    is_of::<organisation_keys::NewOrganisationApiKey>,
    is_of::<organisation_webhooks::NewWebhook>,
    is_of::<organisation_webhooks::WebhookPatch>,
    is_of::<organisations::InvitationAcceptance>,
    is_of::<organisations::OrganisationName>,
    is_of::<organisations::NewInvitation>,
    is_of::<organisations::NewRole>,
    is_of::<payments::NewPayment>,
    is_of::<promotions::NewPromotion>,
    is_of::<promotions::PromotionCode>,
    is_of::<waiting_room::NewAdmission>,
    is_of::<waiting_room::NewQueue>,
    is_of::<waiting_room::DrawPublicValue>,
    is_of::<waiting_room::DrawSecret>,
    is_of::<refunds::NewRefund>,
    is_of::<refunds::RefundSettlement>,
    is_of::<returns::NewRefundPolicy>,
    is_of::<risk::NewRiskLimits>,
    is_of::<risk::Judgement>,
    is_of::<scans::ScanBatch>,
    is_of::<scans::TicketVoiding>,
    is_of::<shifts::NewShift>,
    is_of::<shifts::ShiftCount>,
    is_of::<terms::LimitsView>,
    is_of::<terms::NewFees>,
    is_of::<terms::NewPrices>,
    is_of::<taxes::NewTaxes>,
    is_of::<ticket_types::NewTicketTypes>,
    is_of::<tickets::TicketTransfer>,
    is_of::<users::AccountDeletion>,
    is_of::<users::NewPassword>,
    is_of::<users::UserChange>,
    is_of::<venues::NewVenue>,
    is_of::<venues::VenueChange>,
    is_of::<waitlist::NewRules>,
    is_of::<waitlist::NewWish>,
];

/// Decodes `bytes` as each kind of body. Returns the number of kinds that fit.
pub fn body_kinds(bytes: &[u8]) -> usize {
    KINDS.iter().filter(|is_of| is_of(bytes)).count()
}
