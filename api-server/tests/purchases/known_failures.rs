//! Faults of the product that the matrix finds, and that are not fixed yet.
//!
//! An entry that excuses no cell fails the test, so delete it together with its fault. Each entry is a limit during an
//! upgrade, which `docs/operate/older-releases.md` states. Its comment says why the API server can't lift it.

use api_oracle::Rule::{self, *};
use api_oracle::Violation;

use crate::cell::Cell;

#[derive(Debug)]
pub(crate) struct KnownFailure {
    pub(crate) cause: &'static str,
    /// Patterns for [`Cell::matches`], of which one must match.
    cells: &'static [&'static str],
    rules: &'static [Rule],
    /// A part of the violation's text.
    detail: &'static str,
}

impl KnownFailure {
    pub(crate) fn excuses(&self, cell: Cell, violation: &Violation) -> bool {
        self.rules.contains(&violation.rule)
            && violation.detail.contains(self.detail)
            && self.cells.iter().any(|pattern| cell.matches(pattern))
    }
}

pub(crate) const KNOWN_FAILURES: &[KnownFailure] = &[
    // No command changes the code of a void ticket. New codes after the reversal would come when the old ones admit
    // already, and other programs record reversals too.
    KnownFailure {
        cause: "at version 3, a correction keeps the codes that a chargeback has voided",
        cells: &["CorrectWhileVoid/!DeskNoEmail/V3"],
        rules: &[Exclusion],
        detail: "Stranger is admitted",
    },
    // Only a recall from the friends ends that link, or two changes of the address. A crash between those would leave
    // the date with another buyer, which a later correction or erasure would miss.
    KnownFailure {
        cause: "at version 3, new codes leave the link of a date whose tickets are all with friends",
        cells: &["NewCodes/AllSent/V3"],
        rules: &[Exclusion, OldLink],
        detail: "Stranger",
    },
    // A refund is settled whole, and no command lowers it by another booking's chargeback.
    KnownFailure {
        cause: "at version 3, the remainder of a refund waits while other dates have parts of a chargeback",
        cells: &["!Single/RefundDate|CancelDate/HalfDisputed/V3"],
        rules: &[Payout],
        detail: "",
    },
    // The cluster demands the hold's full price, so the server would have to record a payment that nobody made.
    KnownFailure {
        cause: "at version 3, a move asks for a goodwill refund back",
        cells: &["Move/Compensated/V3"],
        rules: &[Answer],
        detail: "the amounts differ",
    },
    // No command gives a card to a booking that is sold.
    KnownFailure {
        cause: "at version 3, a card is not replaced",
        cells: &["NewCodes|Recoded|CorrectAddress/V3"],
        rules: &[Card],
        detail: "",
    },
    // A card is stored with its first place only. Nothing ties it to a place that an exchange or a move brings.
    KnownFailure {
        cause: "at version 3, a card does not follow an exchange or a move",
        cells: &["Exchange|ExchangeRemaining|Exchanged|Move|Moved/V3"],
        rules: &[Card],
        detail: "",
    },
    // New codes leave no trace on a ticket that a friend holds, so taking it back would also revive a lost card.
    KnownFailure {
        cause: "at version 3, a card does not follow a ticket that is taken back",
        cells: &["Send|TakenBack/V3"],
        rules: &[Card],
        detail: "",
    },
];
