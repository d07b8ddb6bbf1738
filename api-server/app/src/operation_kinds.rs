//! Lists the kinds of operations, so that a server can finish one that it has not begun.
//!
//! Use cases import `operations`, so that can't import them. It reaches these lists through methods of [`App`].

use crate::app::App;
use crate::operations::{Adopt, Kind};

/// A kind's name, goal and state are stored, so they may gain optional fields, but never change otherwise.
const KINDS: &[Kind] = &[
    Kind::of::<crate::operations::parts::Part>(),
    // Buyers, codes and friends.
    Kind::of::<crate::accounts::deletion::DeleteAccount>(),
    Kind::of::<crate::orders::pending_changes::ChangePurchase>(),
    Kind::of::<crate::tickets::friends::SendTicket>(),
    Kind::of::<crate::tickets::friends::TakeBack>(),
    Kind::of::<crate::orders::held_codes::RenewHeldCodes>(),
    // The dates of a purchase.
    Kind::of::<crate::orders::fraud::ReviewOrder>(),
    Kind::of::<crate::orders::remaining_dates::refund::RefundDates>(),
    Kind::of::<crate::orders::remaining_dates::reseat::ReseatDates>(),
    // Chargebacks and the provider.
    Kind::of::<crate::money::chargebacks::RecordChargeback>(),
    Kind::of::<crate::money::chargebacks::ReverseChargeback>(),
    Kind::of::<crate::money::payment::chargeback_shifts::ShiftChargebacks>(),
    Kind::of::<crate::money::payment::daily_comparison::CompareChange>(),
    Kind::of::<crate::money::payment::daily_comparison::ComparePayments>(),
    Kind::of::<crate::money::payment::disputes::FollowDisputes>(),
    // Seasons and renewals.
    Kind::of::<crate::orders::renewals::changes::ChangeRenewal>(),
    Kind::of::<crate::orders::renewals::extensions::ExtendRenewals>(),
    Kind::of::<crate::orders::renewals::lists::OfferList>(),
    Kind::of::<crate::orders::renewals::next_date::MoveRenewal>(),
    Kind::of::<crate::orders::renewals::offers::OfferRenewals>(),
    Kind::of::<crate::orders::renewals::season_changes::ChangeSeason>(),
    Kind::of::<crate::orders::renewals::season_changes::RepriceRenewals>(),
    Kind::of::<crate::orders::renewals::season_end::EndSeason>(),
    Kind::of::<crate::seasons::creation::CreateSeason>(),
    Kind::of::<crate::seasons::records::migration::MigrateSeason>(),
    Kind::of::<crate::seasons::release::ReleaseSeasonTicket>(),
    Kind::of::<crate::seasons::removal::DeleteSeason>(),
    Kind::of::<crate::seasons::renewal_amendment::Amendment>(),
    // Events, runs and halls.
    Kind::of::<crate::events::drafts::Draft>(),
    Kind::of::<crate::events::edit::Edit>(),
    Kind::of::<crate::events::imports::ImportEvents>(),
    Kind::of::<crate::events::sale_end::SetSaleEnd>(),
    Kind::of::<crate::runs::AddDates>(),
    Kind::of::<crate::runs::ApplyToDates>(),
    Kind::of::<crate::runs::CopyEvent>(),
    Kind::of::<crate::terms::limits::SetLimits>(),
    Kind::of::<crate::venues::edit::EditVenue>(),
    Kind::of::<crate::venues::hall_plans::ChangeHallPlan>(),
    Kind::of::<crate::venues::replace_map::ReplaceMap>(),
    // Accounts, organisations and messages.
    Kind::of::<crate::accounts::api_keys::CreateApiKey>(),
    Kind::of::<crate::accounts::issuer_accounts::LinkIdentity>(),
    Kind::of::<crate::accounts::password_change::ChangePassword>(),
    Kind::of::<crate::accounts::registration::RegisterUser>(),
    Kind::of::<crate::auth::emails::SendConfirmation>(),
    Kind::of::<crate::auth::identities::UnlinkIdentity>(),
    Kind::of::<crate::auth::password_reset::ResetPassword>(),
    Kind::of::<crate::auth::phones::UpdateProfile>(),
    Kind::of::<crate::notify::ResendTickets>(),
    Kind::of::<crate::notify::mailing::SendMessage>(),
    Kind::of::<crate::notify::renamed_seats::hall::AnnounceHallChange>(),
    Kind::of::<crate::notify::renamed_seats::hall::AnnounceRenamedSeats>(),
    Kind::of::<crate::organisations::invitations::InviteMember>(),
    Kind::of::<crate::organisations::members::ChangeMember>(),
    Kind::of::<crate::organisations::settings::UpdateOrganisation>(),
    Kind::of::<crate::organisations::webhooks::disabling::DisableWebhook>(),
    Kind::of::<crate::organisations::webhooks::endpoints::ChangeWebhook>(),
];

/// Each of these finishes, or turns into operations, one sort of change that an earlier release has left unfinished.
const ADOPTIONS: &[Adopt] = &[
    |app, shard| Box::pin(crate::orders::pending_changes::adopt(app, shard)),
    |app, shard| Box::pin(crate::money::payment::daily_comparison::adopt(app, shard)),
    |app, shard| Box::pin(crate::orders::renewals::adoption::adopt(app, shard)),
];

impl App {
    pub(crate) fn operation_kind(name: &str) -> Option<Kind> {
        KINDS.iter().copied().find(|kind| kind.name == name)
    }

    pub(crate) const fn adoptions() -> &'static [Adopt] {
        ADOPTIONS
    }
}
