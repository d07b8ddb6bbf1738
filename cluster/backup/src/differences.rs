//! Lists everything in a restored cluster that may differ from what customers hold. `docs/operate/backups.md` has the same list.

use serde::Serialize;

/// One kind of thing that may differ, if it happened after the restored moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Difference {
    pub what: &'static str,
    pub state: &'static str,
    /// Empty if there is nothing to do.
    pub action: &'static str,
}

/// Returns the differences after a restore.
pub fn after_restore() -> Vec<Difference> {
    #[rustfmt::skip]
    let all = [
        ("sales", "Later bookings are lost: their tickets are refused, and their seats are on sale again.",
         "Settle each charge in `rowctl lost-sale list`. Tell shops with their own provider to compare its charges."),
        ("refunds", "The API servers find later refunds at the provider, record them, and void their tickets.",
         "Start an API server, and wait for its log line `payments are reconciled after the restore`."),
        ("receipts and credit notes", "Later receipts are lost, and are issued anew on request. Numbers begin at 1 in a new \
          series, such as `2026-R1MZ3K9QXA-00001`, so none is issued twice.",
         "Tell the sellers' accountants why the old series ends."),
        ("desk sales, desk refunds and shifts", "No provider knows the later ones. Tickets that were refunded at the \
          desk are valid again, and tills show the earlier sums.", "Enter them again from the desk's own records."),
        ("refunds paid in another way", "Those that were settled by hand later are owed again.", "Settle them again."),
        ("chargebacks", "Later ones are missing.", "Have the provider resend its webhooks about disputes."),
        ("transfers and exchanges", "Later ones are undone: the old ticket is valid again, and the new one is refused.",
         "Repeat them."),
        ("admissions and voided tickets", "Tickets that were scanned or voided later are valid again, like those of \
          orders that a review rejected later.", "Void and reject them again."),
        ("booking references", "Numbers skip ahead, so references (`BKG-…`) and ids of lost bookings are not used again.", ""),
        ("events", "Later events, edits, prices, plans, seasons, renewals, blocked seats and cancellations are undone.",
         "Repeat them. Cancelling again pays no refund twice."),
        ("grace periods", "A cancellation that was pending is pending again for 24 hours, even if it was taken back or carried out later.",
         "Open each paused event in the desk, and choose Take back or Cancel now."),
        ("access codes and promotions", "Later uses are not counted, later codes are unknown, and revoked ones work.",
         "Add and revoke them again."),
        ("holds, waiting rooms and waitlists", "Later holds, positions and offers are lost. Those whose time ran out \
          have expired.", ""),
        ("accounts", "Later accounts and sessions are lost. Old passwords, deleted accounts, removed members and \
          revoked API keys and sessions are valid again.", "Delete, remove and revoke them again."),
        ("emails, SMS and webhooks", "Those that were sent may describe lost changes. Those that were still owed \
          are sent, so some may come twice, with the same id.",
         "Tell the receivers of webhooks and broker messages that later changes are lost."),
        ("keys of API servers", "With new keys, guests' links end and webhook signatures change. Tickets are admitted if \
          their key was recorded, even if it was dropped later.",
         "Use the old keys. Check `rowctl keys list`, and drop or retire stolen ones again."),
        ("idempotency keys", "Later requests are forgotten, so a repeat of one is carried out anew.", ""),
        ("change feeds and audits", "Feeds begin at the restore. Named consumers first get the changes that they had \
          not acknowledged.",
         "Keep the old feed archive for `rowctl audit --from`, and start a new one."),
    ];
    all.map(|(what, state, action)| Difference { what, state, action }).into()
}
