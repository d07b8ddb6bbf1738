//! The email of a move: the new tickets, and what has become of the old ones and their money.

use api_base::email::Email;
use api_base::i18n::t;
use api_documents::tickets::Signer;
use rowlock_client::types::BookingState;

use super::{Appendix, Notification};
use crate::brand::email_body::Block;
use crate::money::bill::Bill;
use crate::tickets::printed::Printer;

impl Notification<'_> {
    /// Writes the email of the new order's sale. `old` is about the return of the old tickets.
    pub(in crate::notify) fn move_email(
        &self,
        to: String,
        printer: &Printer,
        bill: &Bill,
        signer: &Signer,
        (old, old_printer): (&Notification<'_>, &Printer),
    ) -> Email {
        let mut blocks =
            vec![Block::Rule, Block::Text(t!("Old order {0}", old.booking.id.reference()))];
        blocks.extend(old.refund_lists(old_printer));
        if old.booking.state == BookingState::Confirmed {
            blocks.push(Block::Link(t!("View your old order"), old.link()));
        }
        blocks.extend(old.receipt_link());

        // This is the calendar entry that cancels or updates the old date's.
        let attachments = old.files(old_printer, &[], signer);
        let words = self.words_after_move(old);
        let appendix = Appendix { blocks, attachments, is_of_subscriber: old.is_of_subscriber };
        self.email_with(to, (printer, bill, signer), words, appendix)
    }
}
