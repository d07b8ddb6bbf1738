//! The hooks that the layers below `state` call. Without an injected bug, none of them has an effect.

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::CommandKind;
use rowlock_types::rows::Wanted;

use super::{Bug, RuleBug, injected_rule_bug, is_injected};
use crate::record_key::RecordKey;

/// Bugs that disable a check, with the error code of that check.
const SKIPPED_CHECKS: &[(RuleBug, ErrorCode)] = &[
    (RuleBug::TakenSeatGranted, ErrorCode::SeatTaken),
    (RuleBug::StaleAttemptAccepted, ErrorCode::PaymentFenced),
    (RuleBug::OwnerUnchecked, ErrorCode::BookingNotFound),
    (RuleBug::TicketRedeemedTwice, ErrorCode::TicketRedeemed),
    (RuleBug::OldTicketCodeAccepted, ErrorCode::TicketReplaced),
    (RuleBug::FingerprintUnchecked, ErrorCode::IdempotencyKeyReused),
    (RuleBug::PassUnchecked, ErrorCode::QueuePassNeeded),
    (RuleBug::PauseIgnored, ErrorCode::SalePaused),
    (RuleBug::VoidTicketAdmitted, ErrorCode::TicketVoid),
    (RuleBug::SellerUnchecked, ErrorCode::NotAllowed),
    (RuleBug::CaptureNotAwaited, ErrorCode::PaymentNotCaptured),
    (RuleBug::UpgradeUncharged, ErrorCode::ExchangeDearer),
    (RuleBug::StaleLeaseAccepted, ErrorCode::ConsumerFenced),
    (RuleBug::AllocatedSeatSold, ErrorCode::SeatKept),
    (RuleBug::QuotaIgnored, ErrorCode::QuotaKept),
    (RuleBug::PromotionOverused, ErrorCode::PromotionUsedUp),
    (RuleBug::LapsedUncounted, ErrorCode::TooManyLapsedHolds),
    (RuleBug::OrphanSeatAllowed, ErrorCode::SingleSeatLeft),
    (RuleBug::ReturnDeadlineIgnored, ErrorCode::ReturnTooLate),
    (RuleBug::OldPasswordSignsIn, ErrorCode::CredentialsChanged),
    (RuleBug::NoOwnerLeft, ErrorCode::LastOwner),
    (RuleBug::InvitationUsedAgain, ErrorCode::InvitationUnknown),
    (RuleBug::EndedSessionRestarted, ErrorCode::SessionEnded),
    (RuleBug::TicketTypeLimitIgnored, ErrorCode::TicketTypeLimit),
    (RuleBug::CapacityExceeded, ErrorCode::CapacityReached),
    (RuleBug::TicketDayIgnored, ErrorCode::TicketNotToday),
];

/// Returns true if the injected bug disables the check with this error code.
#[inline]
pub(crate) fn skips_check(code: ErrorCode) -> bool {
    injected_rule_bug().is_some_and(|bug| SKIPPED_CHECKS.contains(&(bug, code)))
}

/// Returns true if the injected bug drops writes of this record.
#[inline]
pub(crate) fn loses_write(key: RecordKey) -> bool {
    let Some(bug) = injected_rule_bug() else { return false };
    matches!(
        (bug, key),
        (RuleBug::ExtrasNotWritten, RecordKey::Extras(..))
            | (RuleBug::LeaversNotWritten, RecordKey::WaitingRoomLeft(..))
            | (RuleBug::MoneyNotWritten, RecordKey::Money(..))
            | (RuleBug::WaiterNotWritten, RecordKey::Waiters(..))
            | (RuleBug::TermsNotWritten, RecordKey::BookingTerms(..))
            | (RuleBug::ListingNotWritten, RecordKey::UserList(_, Some(_)))
            | (RuleBug::AccountNotWritten, RecordKey::Account(_))
            | (RuleBug::OrganisationNotWritten, RecordKey::Organisation(_))
    )
}

/// Returns the first entry of a waitlist, or the last with `WaitlistReversed`.
#[inline]
pub(crate) fn first_in_line<T>(mut line: impl DoubleEndedIterator<Item = T>) -> Option<T> {
    if is_rule_bug_injected(RuleBug::WaitlistReversed) { line.next_back() } else { line.next() }
}

/// Returns the seat search's preferences unchanged. `SearchLeavesOrphanSeats` drops the strictest one.
#[inline]
pub(crate) fn seat_preferences<T>(strictest_first: &[T]) -> &[T] {
    let skipped = usize::from(is_rule_bug_injected(RuleBug::SearchLeavesOrphanSeats));
    strictest_first.get(skipped..).unwrap_or_default()
}

/// Returns the number of shuffle rounds of a waiting room's draw: `rounds`, or 0 with `DrawSkipped`.
#[inline]
pub(crate) fn shuffle_rounds(rounds: u8) -> u8 {
    if is_rule_bug_injected(RuleBug::DrawSkipped) { 0 } else { rounds }
}

/// Returns the two conditions that prevent an event's eviction. Each eviction bug clears one of them.
#[inline]
pub(crate) fn eviction_inputs(has_held_seats: bool, is_dirty: bool) -> (bool, bool) {
    (
        has_held_seats && !is_rule_bug_injected(RuleBug::EvictedWhileHeld),
        is_dirty && !is_rule_bug_injected(RuleBug::EvictedUnwritten),
    )
}

/// Returns true if a cached row must stay in memory, which it must if it `is_pinned`.
#[inline]
pub(crate) fn pins_row(is_pinned: bool) -> bool {
    is_pinned && !is_rule_bug_injected(RuleBug::RowEvictedUnwritten)
}

/// Returns false, unless the injected bug makes a cache forget that it has evicted rows.
#[inline]
pub(crate) fn reads_evicted_rows_as_absent() -> bool {
    is_rule_bug_injected(RuleBug::EvictedRowsReadAsAbsent)
}

/// Calls `want` with the rows that a command declares. Two bugs omit that of `update-user`.
#[inline]
pub(crate) fn for_each_row(kind: &CommandKind, mut want: impl FnMut(Wanted)) {
    let omits_user = (is_injected(Bug::RowUndeclared) || is_injected(Bug::RowUndeclaredUnchecked))
        && kind.code().name() == "update-user";
    kind.for_each_row(|wanted| {
        if !(omits_user && matches!(wanted, Wanted::User(_))) {
            want(wanted);
        }
    });
}

/// Returns true if commands are checked against their declarations, which test builds do unasked.
#[inline]
pub(crate) fn checks_declarations(is_asked: bool) -> bool {
    (is_asked || rowlock_proto::build::HAS_TEST_HOOKS) && !is_injected(Bug::RowUndeclaredUnchecked)
}

#[inline]
fn is_rule_bug_injected(bug: RuleBug) -> bool {
    injected_rule_bug() == Some(bug)
}
