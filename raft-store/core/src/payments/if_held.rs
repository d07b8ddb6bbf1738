//! The condition under which a checkout changes or confirms a hold, which another browser tab may use too.
//!
//! The code handles these failures:
//! - The hold is paid after it was read: an exchange or a new buyer is refused, and leaves the sold order alone.
//! - A free hold gets other places or another buyer after it was read: its confirmation is refused.
//! - The command arrives again when the condition no longer holds: its own rule answers, and changes nothing (P4).

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::{Command, CommandKind, HoldContents, MoneyCommand, Refusal};

use crate::events::context::Context;
use crate::request::require;

impl Context<'_> {
    pub(crate) fn check_held_for(
        &self,
        Command { principal, key, kind, .. }: &Command,
        contents: Option<&HoldContents>,
    ) -> Result<(), Refusal> {
        use MoneyCommand::{ConfirmDirect, Exchange};
        let (CommandKind::SetBuyer { booking, .. }
        | CommandKind::Money(ConfirmDirect { booking, .. } | Exchange { booking, .. })) = kind
        else {
            return Err(Refusal::of(ErrorCode::Invalid));
        };
        let booking = self.event.owned_booking(*principal, *booking)?;
        let stored = self.event.buyers.get(booking.seq());
        let is_repeat = if let CommandKind::SetBuyer { buyer, .. } = kind {
            buyer.as_deref() == stored
        } else if matches!(kind, CommandKind::Money(Exchange { .. })) {
            booking.money.iter().flat_map(|money| &money.exchanges).any(|it| it.key == *key)
        } else {
            booking.direct_sale().is_some_and(|it| it.key == *key)
        };
        if is_repeat {
            return Ok(());
        }
        self.check_unsold(booking)?;
        let gone = booking.extras.as_ref().map_or(&[][..], |extras| &extras.gone);
        let is_same = |it: &HoldContents| it.gone == gone && it.buyer.as_deref() == stored;
        require(contents.is_none_or(is_same), ErrorCode::BookingStateConflict)
    }
}
