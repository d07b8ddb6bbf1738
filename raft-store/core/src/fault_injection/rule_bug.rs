//! The bugs that can be injected into the rules of the inventory.

/// A bug in the rules of the inventory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RuleBug {
    /// A taken seat passes for a free one.
    TakenIsFree,
    /// Of seats that are wanted together, only the free ones are granted.
    GrantedInPart,
    /// A grant is not found by its key.
    KeyForgotten,
    /// A hold ends at the time that the customer was told, by a clock that may be ahead.
    DueTooEarly,
    /// The sweep ends holds that are not due.
    DueUnchecked,
    /// An extended hold still ends at its first deadline.
    DeadlineKept,
    /// A booking in payment keeps the deadline of its hold.
    FenceIgnored,
    /// An attempt that was overtaken is obeyed.
    AttemptUnchecked,
    /// Places in areas don't count against the limit of a user.
    AreasUncounted,
    /// Anybody may act on a booking.
    OwnerUnchecked,
    /// A ticket is let in again.
    RedeemedAgain,
    /// The code from before a transfer is good.
    OldCodeGood,
    /// A refund that is asked for twice is decided twice.
    RefundRepeated,
    /// Another request passes for the one that had its key before.
    OtherUnderKey,
    /// Blocked seats are sold.
    BlockedIsFree,
    /// Places that were given back are still charged.
    GoneIsCharged,
    /// Single seats are left over without need.
    SinglesLeft,
    /// Any stretch will do, not the nearest.
    FarthestFirst,
    /// Changes to a booking's extras are not written.
    ExtrasNotWritten,
    /// A cancelled event keeps its holds.
    HoldsKept,
    /// An event is evicted before its records are written.
    EvictedUnwritten,
    /// An event is evicted while it has holds.
    EvictedWhileHeld,
    /// The draw is first in, first out.
    DrawSkipped,
    /// A user who left still counts as ahead of others.
    HoleUncounted,
    /// A user who leaves before the draw and comes back has another entry in it.
    RejoinedTwice,
    /// A guarded event sells to everybody.
    PassUnchecked,
    /// A user who has bought goes on shopping.
    PassKept,
    /// It is not written who left.
    LeftNotWritten,
    /// A paused event sells.
    PauseIgnored,
    /// A payment that succeeds after the list of refunds has passed it is not refunded.
    LateSaleKept,
    /// A voided ticket is let in.
    VoidLetIn,
    /// A scan that comes later takes the place of the first.
    MergedOver,
    /// A ticket that was let in by mistake still counts at the door.
    DoorCountKept,
    /// Anybody may sell at the desk.
    SellerUnchecked,
    /// Tickets that were given away have a price.
    GiftIsCharged,
    /// A payment attempt that was over pays for places that were sold at the desk meanwhile.
    LateChargeKept,
    /// A provider is asked for money that was taken at the desk.
    DeskRefundSent,
    /// A ticket is valid before its payment is captured.
    CaptureNotAwaited,
    /// A refund is owed though a bank has already paid it.
    PaidTwice,
    /// A ticket is let in while its money is charged back.
    ChargedBackLetIn,
    /// Changes to a booking's money are not written.
    MoneyNotWritten,
    /// An exchange that is asked for twice is done twice.
    ExchangeRepeated,
    /// A customer who is refused other places loses the old ones.
    RefusedGivesUp,
    /// Money that is left over of an exchange is not owed.
    LeftOverKept,
    /// An exchange for dearer places costs nothing.
    DearerForNothing,
    /// A payment attempt that was over pays for other places than it was for.
    ExchangeUnfenced,
    /// A holder is obeyed after another one has taken the lease.
    FencedObeyed,
    /// A lease is given to another at the end that its holder was told, by a clock that may be ahead.
    LeaseTakenEarly,
    /// An acknowledgement that comes late goes back.
    AcknowledgedBack,
    /// The last in line is served first.
    LastFirst,
    /// Places are offered to users who may hold no more.
    OfferUnlimited,
    /// Buyers are served before those who wait.
    BuyerFirst,
    /// An offer that was declined is still held.
    DeclinedKept,
    /// Changes to a waitlist entry are not written.
    WaiterNotWritten,
    /// The terms of a booking are not written.
    TermsNotWritten,
    /// Seats that are kept for a channel are sold to all.
    KeptSold,
    /// Places that are promised to a channel are sold to all.
    QuotaSold,
    /// Sold seats still count as free for quotas.
    PoolUncounted,
    /// A promotion is used more often than it may be.
    PromotionOverused,
    /// A hold keeps its promotion though it gave back places that it needs.
    PromotionKept,
    /// Holds that end unpaid are not counted.
    LapsedUncounted,
    /// A hold by name leaves a single seat over.
    SingleLeft,
    /// Places are given back after the time for it.
    ReturnedLate,
    /// The fee kept for places that were given back is not on record.
    ReturnFeeForgotten,
    /// A listing that comes late takes the place of a newer one.
    OldListingTaken,
    /// A booking that ended unpaid and was dropped from a list comes back.
    DroppedListedAgain,
    /// A row of a user's list is not written.
    ListingNotWritten,
    /// A booking that ended unpaid is collected before its day is over.
    CollectedEarly,
    /// A booking is collected for which a payment was begun.
    PaymentCollected,
    /// The request of a collected booking still leads to it.
    CollectedKeyKept,
    /// An event goes into the archive that owes money.
    ArchivedOwing,
    /// A session is started with a password that was changed meanwhile.
    OldPasswordSignsIn,
    /// A secret that was exchanged and is shown again does not end its session.
    StolenSecretKept,
    /// A new password leaves the sessions of the old one alive.
    SessionsOutlivePassword,
    /// A password reset leaves the keys of an account's former holder valid.
    FormerHolderStays,
    /// A used letter is valid again.
    LinkUsedAgain,
    /// Changes to an account are not written.
    AccountNotWritten,
    /// Anybody may change an organisation.
    StrangerLeads,
    /// The last owner leaves an organisation that has members.
    NoOwnerLeft,
    /// A used invitation lets in again.
    InvitationUsedAgain,
    /// A note about an organisation that comes late takes the place of a newer one.
    OldMembershipNoted,
    /// Changes to an organisation are not written.
    OrganisationNotWritten,
    /// A revoked key is issued again by a repeat of its request.
    KeyComesBack,
    /// API keys stay valid for an organisation that has no members left.
    KeysOutliveMembers,
    /// Customers exchange places that they may not give back for cheaper ones, and are paid the difference.
    ReturnedByExchange,
    /// A channel that has closed keeps its places.
    ClosedKeeps,
    /// An organiser's request is done again by a copy that comes late.
    OrderRepeated,
    /// A session that has ended is started again by the request that made it.
    SessionComesBack,
    /// Anybody has as many tickets of any type as they like.
    TypesUnlimited,
    /// A refund leaves out that a part of it was tax.
    TaxKept,
    /// More tickets are sold than a capacity allows.
    CapacityPassed,
    /// Tickets that went back still count towards their capacity.
    CapacityKept,
    /// More people are let into an area on a day than it has places.
    DayCrowded,
    /// A ticket for one day lets in on any.
    DayIgnored,
}

#[cfg(test)]
impl RuleBug {
    pub(crate) const ALL: &[Self] = &[
        Self::TakenIsFree,
        Self::GrantedInPart,
        Self::KeyForgotten,
        Self::DueTooEarly,
        Self::DueUnchecked,
        Self::DeadlineKept,
        Self::FenceIgnored,
        Self::AttemptUnchecked,
        Self::AreasUncounted,
        Self::OwnerUnchecked,
        Self::RedeemedAgain,
        Self::OldCodeGood,
        Self::RefundRepeated,
        Self::OtherUnderKey,
        Self::BlockedIsFree,
        Self::GoneIsCharged,
        Self::SinglesLeft,
        Self::FarthestFirst,
        Self::ExtrasNotWritten,
        Self::HoldsKept,
        Self::EvictedUnwritten,
        Self::EvictedWhileHeld,
        Self::DrawSkipped,
        Self::HoleUncounted,
        Self::RejoinedTwice,
        Self::PassUnchecked,
        Self::PassKept,
        Self::LeftNotWritten,
        Self::PauseIgnored,
        Self::LateSaleKept,
        Self::VoidLetIn,
        Self::MergedOver,
        Self::DoorCountKept,
        Self::SellerUnchecked,
        Self::GiftIsCharged,
        Self::LateChargeKept,
        Self::DeskRefundSent,
        Self::CaptureNotAwaited,
        Self::PaidTwice,
        Self::ChargedBackLetIn,
        Self::MoneyNotWritten,
        Self::ExchangeRepeated,
        Self::RefusedGivesUp,
        Self::LeftOverKept,
        Self::DearerForNothing,
        Self::ExchangeUnfenced,
        Self::FencedObeyed,
        Self::LeaseTakenEarly,
        Self::AcknowledgedBack,
        Self::LastFirst,
        Self::OfferUnlimited,
        Self::BuyerFirst,
        Self::DeclinedKept,
        Self::WaiterNotWritten,
        Self::TermsNotWritten,
        Self::KeptSold,
        Self::QuotaSold,
        Self::PoolUncounted,
        Self::PromotionOverused,
        Self::PromotionKept,
        Self::LapsedUncounted,
        Self::SingleLeft,
        Self::ReturnedLate,
        Self::ReturnFeeForgotten,
        Self::OldListingTaken,
        Self::DroppedListedAgain,
        Self::ListingNotWritten,
        Self::CollectedEarly,
        Self::PaymentCollected,
        Self::CollectedKeyKept,
        Self::ArchivedOwing,
        Self::OldPasswordSignsIn,
        Self::StolenSecretKept,
        Self::SessionsOutlivePassword,
        Self::FormerHolderStays,
        Self::LinkUsedAgain,
        Self::AccountNotWritten,
        Self::StrangerLeads,
        Self::NoOwnerLeft,
        Self::InvitationUsedAgain,
        Self::OldMembershipNoted,
        Self::OrganisationNotWritten,
        Self::KeyComesBack,
        Self::KeysOutliveMembers,
        Self::ReturnedByExchange,
        Self::ClosedKeeps,
        Self::OrderRepeated,
        Self::SessionComesBack,
        Self::TypesUnlimited,
        Self::TaxKept,
        Self::CapacityPassed,
        Self::CapacityKept,
        Self::DayCrowded,
        Self::DayIgnored,
    ];
}
