//! Mistakes that tests plant in the core, one at a time, to see that the model and the fault suite find them. Outside
//! tests nothing is planted, and the checks for it compile to nothing: see [`crate::teeth`].

use crate::seats::deadlines::Deadline;
use crate::teeth::Tooth;
use crate::{State, teeth};

/// A mistake.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mistake {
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
pub(crate) fn planted(mistake: Mistake) -> bool {
    teeth::planted(Tooth::Core(mistake))
}

/// Faults that hit a whole state: only tests ask for them.
impl State {
    /// Restarts the full time of every hold.
    pub fn renew_holds(&mut self) {
        let (clock_ms, held) = (self.log.clock_ms, self.deadlines.iter().collect::<Vec<_>>());
        for deadline in held {
            let Deadline { event, seq, .. } = deadline;
            let of = self.events.get(&event).and_then(|of| of.booking(seq));
            let Some(whole_ms) = of.map(|it| it.expires_ms.saturating_sub(it.created_ms)) else {
                continue;
            };
            let expires_ms = clock_ms.saturating_add(whole_ms);
            self.deadlines.remove(&deadline);
            self.deadlines.insert(Deadline { at_ms: self.due_at(expires_ms), event, seq });
            self.change_booking(event, seq, |booking| booking.expires_ms = expires_ms);
        }
    }

    /// Clears the index of request keys, so that no granted request is found.
    pub fn forget_keys(&mut self) {
        self.events.values_mut().for_each(|event| event.by_key.clear());
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::Mistake;
    use crate::teeth;
    use crate::teeth::Tooth;

    pub(crate) const ALL: &[Mistake] = &[
        Mistake::TakenIsFree,
        Mistake::GrantedInPart,
        Mistake::KeyForgotten,
        Mistake::DueTooEarly,
        Mistake::DueUnchecked,
        Mistake::DeadlineKept,
        Mistake::FenceIgnored,
        Mistake::AttemptUnchecked,
        Mistake::AreasUncounted,
        Mistake::OwnerUnchecked,
        Mistake::RedeemedAgain,
        Mistake::OldCodeGood,
        Mistake::RefundRepeated,
        Mistake::OtherUnderKey,
        Mistake::BlockedIsFree,
        Mistake::GoneIsCharged,
        Mistake::SinglesLeft,
        Mistake::FarthestFirst,
        Mistake::ExtrasNotWritten,
        Mistake::HoldsKept,
        Mistake::EvictedUnwritten,
        Mistake::EvictedWhileHeld,
        Mistake::DrawSkipped,
        Mistake::HoleUncounted,
        Mistake::RejoinedTwice,
        Mistake::PassUnchecked,
        Mistake::PassKept,
        Mistake::LeftNotWritten,
        Mistake::PauseIgnored,
        Mistake::LateSaleKept,
        Mistake::VoidLetIn,
        Mistake::MergedOver,
        Mistake::DoorCountKept,
        Mistake::SellerUnchecked,
        Mistake::GiftIsCharged,
        Mistake::LateChargeKept,
        Mistake::DeskRefundSent,
        Mistake::CaptureNotAwaited,
        Mistake::PaidTwice,
        Mistake::ChargedBackLetIn,
        Mistake::MoneyNotWritten,
        Mistake::ExchangeRepeated,
        Mistake::RefusedGivesUp,
        Mistake::LeftOverKept,
        Mistake::DearerForNothing,
        Mistake::ExchangeUnfenced,
        Mistake::FencedObeyed,
        Mistake::LeaseTakenEarly,
        Mistake::AcknowledgedBack,
        Mistake::LastFirst,
        Mistake::OfferUnlimited,
        Mistake::BuyerFirst,
        Mistake::DeclinedKept,
        Mistake::WaiterNotWritten,
        Mistake::TermsNotWritten,
        Mistake::KeptSold,
        Mistake::QuotaSold,
        Mistake::PoolUncounted,
        Mistake::PromotionOverused,
        Mistake::PromotionKept,
        Mistake::LapsedUncounted,
        Mistake::SingleLeft,
        Mistake::ReturnedLate,
        Mistake::ReturnFeeForgotten,
        Mistake::OldListingTaken,
        Mistake::DroppedListedAgain,
        Mistake::ListingNotWritten,
        Mistake::CollectedEarly,
        Mistake::PaymentCollected,
        Mistake::CollectedKeyKept,
        Mistake::ArchivedOwing,
        Mistake::OldPasswordSignsIn,
        Mistake::StolenSecretKept,
        Mistake::SessionsOutlivePassword,
        Mistake::FormerHolderStays,
        Mistake::LinkUsedAgain,
        Mistake::AccountNotWritten,
        Mistake::StrangerLeads,
        Mistake::NoOwnerLeft,
        Mistake::InvitationUsedAgain,
        Mistake::OldMembershipNoted,
        Mistake::OrganisationNotWritten,
        Mistake::KeyComesBack,
        Mistake::KeysOutliveMembers,
        Mistake::ReturnedByExchange,
        Mistake::ClosedKeeps,
        Mistake::OrderRepeated,
        Mistake::SessionComesBack,
        Mistake::TypesUnlimited,
        Mistake::TaxKept,
        Mistake::CapacityPassed,
        Mistake::CapacityKept,
        Mistake::DayCrowded,
        Mistake::DayIgnored,
    ];

    /// Plants one mistake, or none, in this thread.
    pub(crate) fn plant(mistake: Option<Mistake>) {
        teeth::plant(mistake.map(Tooth::Core));
    }
}
