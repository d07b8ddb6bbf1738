//! Bugs that tests inject, one at a time, to see that the model and the fault suite find them.
//!
//! With the feature `fault-injection`, a test selects a bug for its thread with [`inject`]; without it, the checks
//! compile to nothing. No shipped program has the feature.

/// A bug that a test can inject.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// In the core.
    Rule(RuleBug),
    /// A vote counts before it is durable.
    VoteNotAwaited,
    /// An append counts before it is durable.
    AppendNotAwaited,
    /// A leader answers a read without confirming that it still leads.
    ReadUnconfirmed,
    /// Batches are stamped with the node's own wall clock, which was not checked.
    ClockUnchecked,
    /// The last row of each part of a snapshot is lost.
    SnapshotRowLost,
    /// The members of a group are forgotten with a snapshot.
    MembersForgotten,
    /// State is flushed as if less had been applied, so entries are applied again after a restart.
    AppliedBehind,
    /// A failed sync is retried, and its success believed.
    SyncRetried,
    /// The change feed silently skips changes that a replica does not have in memory.
    FeedGapped,
    /// Each new leader gives every hold its whole time again.
    HoldsRenewed,
    /// A snapshot lacks the keys of granted requests.
    SnapshotKeysLost,
    /// Any store with a replica's id is taken for that replica, even one with an empty disk.
    StrangerTrusted,
    /// A follower that is silent counts as having the entries, so answers leave before a majority has them.
    SilenceCounted,
}

#[cfg(not(any(test, feature = "fault-injection")))]
#[inline]
pub const fn is_injected(_: Bug) -> bool {
    false
}

#[cfg(any(test, feature = "fault-injection"))]
mod armed {
    use std::cell::Cell;

    use super::Bug;

    thread_local! {
        static INJECTED: Cell<Option<Bug>> = const { Cell::new(None) };
    }

    pub fn is_injected(bug: Bug) -> bool {
        INJECTED.get() == Some(bug)
    }

    /// Injects one bug, or none, in this thread.
    pub fn inject(bug: Option<Bug>) {
        INJECTED.set(bug);
    }
}

#[cfg(any(test, feature = "fault-injection"))]
pub use armed::{inject, is_injected};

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

#[inline]
pub(crate) fn injected(bug: RuleBug) -> bool {
    is_injected(Bug::Rule(bug))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::RuleBug;

    pub(crate) const ALL: &[RuleBug] = &[
        RuleBug::TakenIsFree,
        RuleBug::GrantedInPart,
        RuleBug::KeyForgotten,
        RuleBug::DueTooEarly,
        RuleBug::DueUnchecked,
        RuleBug::DeadlineKept,
        RuleBug::FenceIgnored,
        RuleBug::AttemptUnchecked,
        RuleBug::AreasUncounted,
        RuleBug::OwnerUnchecked,
        RuleBug::RedeemedAgain,
        RuleBug::OldCodeGood,
        RuleBug::RefundRepeated,
        RuleBug::OtherUnderKey,
        RuleBug::BlockedIsFree,
        RuleBug::GoneIsCharged,
        RuleBug::SinglesLeft,
        RuleBug::FarthestFirst,
        RuleBug::ExtrasNotWritten,
        RuleBug::HoldsKept,
        RuleBug::EvictedUnwritten,
        RuleBug::EvictedWhileHeld,
        RuleBug::DrawSkipped,
        RuleBug::HoleUncounted,
        RuleBug::RejoinedTwice,
        RuleBug::PassUnchecked,
        RuleBug::PassKept,
        RuleBug::LeftNotWritten,
        RuleBug::PauseIgnored,
        RuleBug::LateSaleKept,
        RuleBug::VoidLetIn,
        RuleBug::MergedOver,
        RuleBug::DoorCountKept,
        RuleBug::SellerUnchecked,
        RuleBug::GiftIsCharged,
        RuleBug::LateChargeKept,
        RuleBug::DeskRefundSent,
        RuleBug::CaptureNotAwaited,
        RuleBug::PaidTwice,
        RuleBug::ChargedBackLetIn,
        RuleBug::MoneyNotWritten,
        RuleBug::ExchangeRepeated,
        RuleBug::RefusedGivesUp,
        RuleBug::LeftOverKept,
        RuleBug::DearerForNothing,
        RuleBug::ExchangeUnfenced,
        RuleBug::FencedObeyed,
        RuleBug::LeaseTakenEarly,
        RuleBug::AcknowledgedBack,
        RuleBug::LastFirst,
        RuleBug::OfferUnlimited,
        RuleBug::BuyerFirst,
        RuleBug::DeclinedKept,
        RuleBug::WaiterNotWritten,
        RuleBug::TermsNotWritten,
        RuleBug::KeptSold,
        RuleBug::QuotaSold,
        RuleBug::PoolUncounted,
        RuleBug::PromotionOverused,
        RuleBug::PromotionKept,
        RuleBug::LapsedUncounted,
        RuleBug::SingleLeft,
        RuleBug::ReturnedLate,
        RuleBug::ReturnFeeForgotten,
        RuleBug::OldListingTaken,
        RuleBug::DroppedListedAgain,
        RuleBug::ListingNotWritten,
        RuleBug::CollectedEarly,
        RuleBug::PaymentCollected,
        RuleBug::CollectedKeyKept,
        RuleBug::ArchivedOwing,
        RuleBug::OldPasswordSignsIn,
        RuleBug::StolenSecretKept,
        RuleBug::SessionsOutlivePassword,
        RuleBug::FormerHolderStays,
        RuleBug::LinkUsedAgain,
        RuleBug::AccountNotWritten,
        RuleBug::StrangerLeads,
        RuleBug::NoOwnerLeft,
        RuleBug::InvitationUsedAgain,
        RuleBug::OldMembershipNoted,
        RuleBug::OrganisationNotWritten,
        RuleBug::KeyComesBack,
        RuleBug::KeysOutliveMembers,
        RuleBug::ReturnedByExchange,
        RuleBug::ClosedKeeps,
        RuleBug::OrderRepeated,
        RuleBug::SessionComesBack,
        RuleBug::TypesUnlimited,
        RuleBug::TaxKept,
        RuleBug::CapacityPassed,
        RuleBug::CapacityKept,
        RuleBug::DayCrowded,
        RuleBug::DayIgnored,
    ];

    /// Injects one bug, or none, in this thread.
    pub(crate) fn inject(bug: Option<RuleBug>) {
        super::inject(bug.map(super::Bug::Rule));
    }
}
