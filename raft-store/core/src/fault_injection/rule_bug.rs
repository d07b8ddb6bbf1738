//! The bugs that can be injected into the rules of the inventory.

/// A bug in the rules of the inventory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RuleBug {
    /// A seat that is taken passes the check for free seats.
    TakenSeatGranted,
    /// A hold gets whichever of its seats are free, instead of all or none.
    PartialGrant,
    /// A retry of a granted hold is treated as a new request.
    IdempotencyKeyForgotten,
    /// A hold expires at the promised time, without allowing for a clock that is ahead.
    ClockBoundIgnored,
    /// The sweep ends holds that are not due.
    LiveHoldSwept,
    /// An extended hold still ends at its first deadline.
    ExtensionIgnored,
    /// A booking in payment keeps the deadline of its hold.
    FenceIgnored,
    /// A payment attempt is accepted after a later one has begun.
    StaleAttemptAccepted,
    /// Places in areas don't count against the limit of a user.
    AreasUncounted,
    /// Anybody may act on a booking.
    OwnerUnchecked,
    /// A redeemed ticket is admitted again.
    TicketRedeemedTwice,
    /// A ticket's code from before a transfer is accepted.
    OldTicketCodeAccepted,
    /// A retry of a refund makes a second refund.
    RefundRepeated,
    /// A different request with a used idempotency key is treated as a retry.
    FingerprintUnchecked,
    /// Blocked seats are sold.
    BlockedSeatSold,
    /// Places that were given back are still charged.
    ReleasedPlacesCharged,
    /// The search for the best seats leaves avoidable orphan seats.
    SearchLeavesOrphanSeats,
    /// The search for the best seats does not pick the nearest stretch.
    SearchIgnoresDistance,
    /// Changes to a booking's extras are not written.
    ExtrasNotWritten,
    /// A cancelled event keeps its holds.
    CancellationKeepsHolds,
    /// An event is evicted before its records are written.
    EvictedUnwritten,
    /// An event is evicted while it has holds.
    EvictedWhileHeld,
    /// A user's row is evicted before its change is written.
    RowEvictedUnwritten,
    /// Evicted rows of users are not read back, and count as absent.
    EvictedRowsReadAsAbsent,
    /// The draw is first in, first out.
    DrawSkipped,
    /// A user who left the waiting room still counts as ahead of others.
    LeaverCountedAhead,
    /// A user who leaves before the draw and rejoins gets a second entry in the draw.
    RejoinAddsDrawEntry,
    /// An event with a waiting room sells to users without a pass.
    PassUnchecked,
    /// A user keeps their pass after a purchase.
    PassKeptAfterPurchase,
    /// The record of who left a waiting room is not written.
    LeaversNotWritten,
    /// A paused event sells.
    PauseIgnored,
    /// A payment that succeeds after a cancellation's refund scan has passed it is not refunded.
    LateSaleNotRefunded,
    /// A voided ticket is admitted.
    VoidTicketAdmitted,
    /// An offline scan replaces an earlier redemption.
    FirstScanOverwritten,
    /// An admission that was undone still counts at its door.
    UndoneAdmissionCounted,
    /// Anybody may sell at the desk.
    SellerUnchecked,
    /// Complimentary tickets have a price.
    ComplimentaryTicketCharged,
    /// A failed payment attempt can still pay for places that were sold at the desk meanwhile.
    DeskSaleUnfenced,
    /// A provider is asked to refund money that was taken at the desk.
    DeskRefundSentToProvider,
    /// A ticket is valid before its payment is captured.
    CaptureNotAwaited,
    /// A refund stays owed although a chargeback has returned the money.
    RefundedAfterChargeback,
    /// A ticket is admitted while its payment is charged back.
    ChargedBackTicketAdmitted,
    /// Changes to a booking's money are not written.
    MoneyNotWritten,
    /// A retry of an exchange makes a second exchange.
    ExchangeRepeated,
    /// A customer whose exchange is refused loses the old places.
    RefusedExchangeLosesPlaces,
    /// The surplus of an exchange for cheaper places is not refunded.
    ExchangeSurplusKept,
    /// An exchange for more expensive places costs nothing.
    UpgradeUncharged,
    /// A failed payment attempt can still pay for a hold whose places were exchanged.
    ExchangeUnfenced,
    /// A former lease holder's commands are accepted after another consumer process has taken the lease.
    StaleLeaseAccepted,
    /// A lease expires at the promised time, without allowing for a clock that is ahead.
    LeaseTakenEarly,
    /// A delayed acknowledgement moves a consumer's position back.
    PositionMovesBack,
    /// The last entry of a waitlist is served first.
    WaitlistReversed,
    /// Places are offered to users who are at their limit.
    OfferIgnoresLimits,
    /// New buyers are served before the waitlist.
    BuyerOvertakesWaitlist,
    /// An offer that was declined is still held.
    DeclinedOfferKept,
    /// Changes to a waitlist entry are not written.
    WaiterNotWritten,
    /// The terms of a booking are not written.
    TermsNotWritten,
    /// Seats that are allocated to a channel are sold to anybody.
    AllocatedSeatSold,
    /// Places in a channel's quota are sold to anybody.
    QuotaIgnored,
    /// Sold seats still count as free for quotas.
    QuotaCountsSoldSeats,
    /// A promotion is used more often than it may be.
    PromotionOverused,
    /// A hold keeps its promotion after releasing places that the promotion requires.
    PromotionKept,
    /// Holds that end unpaid are not counted.
    LapsedUncounted,
    /// A hold of named seats may leave an orphan seat.
    OrphanSeatAllowed,
    /// Places are returned after the refund policy's deadline.
    ReturnDeadlineIgnored,
    /// The fee that the seller kept for returned places is not recorded.
    ReturnFeeForgotten,
    /// A delayed listing replaces a newer one.
    StaleListingAccepted,
    /// A booking that ended unpaid and was dropped from a list comes back.
    DroppedListedAgain,
    /// A row of a user's list is not written.
    ListingNotWritten,
    /// A booking that ended unpaid is collected before its retention time is over.
    CollectedEarly,
    /// A booking is garbage-collected although a payment was begun for it.
    PaymentCollected,
    /// The idempotency key of a collected booking stays in the index.
    CollectedKeyKept,
    /// An event is archived while it owes a refund.
    ArchivedWithUnpaidRefund,
    /// A session is started with a password that was changed meanwhile.
    OldPasswordSignsIn,
    /// Reuse of a rotated secret does not end its session.
    SecretReuseIgnored,
    /// A new password leaves the sessions of the old one alive.
    SessionsOutlivePassword,
    /// A password reset leaves the API keys of the account's former holder valid.
    ResetKeepsApiKeys,
    /// A used password reset link is valid again.
    LinkUsedAgain,
    /// Changes to an account are not written.
    AccountNotWritten,
    /// Anybody may change an organisation.
    OrganisationOwnerUnchecked,
    /// The last owner leaves an organisation that has members.
    NoOwnerLeft,
    /// A used invitation is accepted again.
    InvitationUsedAgain,
    /// A delayed update of a user's memberships replaces a newer one.
    StaleMembershipAccepted,
    /// Changes to an organisation are not written.
    OrganisationNotWritten,
    /// A retry issues a revoked API key again.
    RevokedApiKeyReissued,
    /// API keys stay valid for an organisation that has no members left.
    KeysOutliveMembers,
    /// An exchange for cheaper places refunds the difference, whatever the refund policy says.
    ExchangeBypassesRefundPolicy,
    /// A channel that has closed keeps its places.
    ClosedChannelKeepsPlaces,
    /// A delayed retry of an organiser's request is applied again.
    OrganiserRequestRepeated,
    /// A retry restarts a session that has ended.
    EndedSessionRestarted,
    /// A booking may have any number of tickets of any type.
    TicketTypeLimitIgnored,
    /// A refund does not record its taxes.
    RefundOmitsTax,
    /// More tickets are sold than a capacity allows.
    CapacityExceeded,
    /// Tickets that were released or refunded still count towards their capacity.
    CapacityNotFreed,
    /// An area sells more tickets for one day than it has places.
    DailyAreaCapacityExceeded,
    /// A ticket for one day is admitted on any day.
    TicketDayIgnored,
}

impl RuleBug {
    pub const ALL: &[Self] = &[
        Self::TakenSeatGranted,
        Self::PartialGrant,
        Self::IdempotencyKeyForgotten,
        Self::ClockBoundIgnored,
        Self::LiveHoldSwept,
        Self::ExtensionIgnored,
        Self::FenceIgnored,
        Self::StaleAttemptAccepted,
        Self::AreasUncounted,
        Self::OwnerUnchecked,
        Self::TicketRedeemedTwice,
        Self::OldTicketCodeAccepted,
        Self::RefundRepeated,
        Self::FingerprintUnchecked,
        Self::BlockedSeatSold,
        Self::ReleasedPlacesCharged,
        Self::SearchLeavesOrphanSeats,
        Self::SearchIgnoresDistance,
        Self::ExtrasNotWritten,
        Self::CancellationKeepsHolds,
        Self::EvictedUnwritten,
        Self::EvictedWhileHeld,
        Self::RowEvictedUnwritten,
        Self::EvictedRowsReadAsAbsent,
        Self::DrawSkipped,
        Self::LeaverCountedAhead,
        Self::RejoinAddsDrawEntry,
        Self::PassUnchecked,
        Self::PassKeptAfterPurchase,
        Self::LeaversNotWritten,
        Self::PauseIgnored,
        Self::LateSaleNotRefunded,
        Self::VoidTicketAdmitted,
        Self::FirstScanOverwritten,
        Self::UndoneAdmissionCounted,
        Self::SellerUnchecked,
        Self::ComplimentaryTicketCharged,
        Self::DeskSaleUnfenced,
        Self::DeskRefundSentToProvider,
        Self::CaptureNotAwaited,
        Self::RefundedAfterChargeback,
        Self::ChargedBackTicketAdmitted,
        Self::MoneyNotWritten,
        Self::ExchangeRepeated,
        Self::RefusedExchangeLosesPlaces,
        Self::ExchangeSurplusKept,
        Self::UpgradeUncharged,
        Self::ExchangeUnfenced,
        Self::StaleLeaseAccepted,
        Self::LeaseTakenEarly,
        Self::PositionMovesBack,
        Self::WaitlistReversed,
        Self::OfferIgnoresLimits,
        Self::BuyerOvertakesWaitlist,
        Self::DeclinedOfferKept,
        Self::WaiterNotWritten,
        Self::TermsNotWritten,
        Self::AllocatedSeatSold,
        Self::QuotaIgnored,
        Self::QuotaCountsSoldSeats,
        Self::PromotionOverused,
        Self::PromotionKept,
        Self::LapsedUncounted,
        Self::OrphanSeatAllowed,
        Self::ReturnDeadlineIgnored,
        Self::ReturnFeeForgotten,
        Self::StaleListingAccepted,
        Self::DroppedListedAgain,
        Self::ListingNotWritten,
        Self::CollectedEarly,
        Self::PaymentCollected,
        Self::CollectedKeyKept,
        Self::ArchivedWithUnpaidRefund,
        Self::OldPasswordSignsIn,
        Self::SecretReuseIgnored,
        Self::SessionsOutlivePassword,
        Self::ResetKeepsApiKeys,
        Self::LinkUsedAgain,
        Self::AccountNotWritten,
        Self::OrganisationOwnerUnchecked,
        Self::NoOwnerLeft,
        Self::InvitationUsedAgain,
        Self::StaleMembershipAccepted,
        Self::OrganisationNotWritten,
        Self::RevokedApiKeyReissued,
        Self::KeysOutliveMembers,
        Self::ExchangeBypassesRefundPolicy,
        Self::ClosedChannelKeepsPlaces,
        Self::OrganiserRequestRepeated,
        Self::EndedSessionRestarted,
        Self::TicketTypeLimitIgnored,
        Self::RefundOmitsTax,
        Self::CapacityExceeded,
        Self::CapacityNotFreed,
        Self::DailyAreaCapacityExceeded,
        Self::TicketDayIgnored,
    ];
}
