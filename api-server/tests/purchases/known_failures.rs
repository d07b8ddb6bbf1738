//! Faults of the product that the matrix finds, and that are not fixed yet.
//!
//! An entry that excuses no cell fails the test, so delete it together with its fault.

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
    // Access and personal data.
    KnownFailure {
        cause: "new codes miss some of the purchase's tickets and links",
        cells: &[
            "NewCodes/ThreeDates",
            "NewCodes/!Single/Used|AllSent|TakenBack|Recoded",
            "NewCodes/Moved",
        ],
        rules: &[Admission, Exclusion, OldLink],
        detail: "",
    },
    KnownFailure {
        cause: "new codes are refused on a date without an unused ticket",
        cells: &["NewCodes/!Single/Used/ViaFirst", "NewCodes/AllSent|Moved/ViaLater"],
        rules: &[Answer],
        detail: "no valid, unused ticket",
    },
    KnownFailure {
        cause: "a corrected address reaches only one of the dates that were paid together",
        cells: &["ThreeDates/CorrectAddress|CorrectWhileVoid"],
        rules: &[Admission, Exclusion, OldLink],
        detail: "",
    },
    KnownFailure {
        cause: "a correction keeps the codes that a chargeback has voided, and its reversal revives them",
        cells: &["CorrectWhileVoid/!DeskNoEmail"],
        rules: &[Exclusion],
        detail: "Stranger is admitted",
    },
    KnownFailure {
        cause: "erasure reaches only one of the dates that were paid together",
        cells: &["ThreeDates/Erase/!Account"],
        rules: &[Erasure],
        detail: "",
    },
    KnownFailure {
        cause: "a guest's export has only one booking",
        cells: &["Export/!Account/!Single", "Export/!Account/Moved"],
        rules: &[Export],
        detail: "",
    },
    KnownFailure {
        cause: "retention counts from each date instead of the last",
        cells: &["RetainMidway/!Single", "RetainMidway/Moved"],
        rules: &[Retention],
        detail: "",
    },
    KnownFailure {
        cause: "the desk can't print the tickets of a renewal without an address",
        cells: &["PaidRenewal/DeskNoEmail/Exchange|Exchanged|Move|Moved"],
        rules: &[Admission],
        detail: "",
    },
    KnownFailure {
        cause: "the desk can't renew the codes of a renewal without an address",
        cells: &["PaidRenewal/DeskNoEmail/NewCodes|Recoded"],
        rules: &[Answer],
        detail: "new-codes => 404",
    },
    KnownFailure {
        cause: "after new codes, a guest's erasure reaches only the date of their link",
        cells: &["!Single|ThreeDates/Guest/Erase/Recoded"],
        rules: &[Erasure],
        detail: "",
    },
    // Emails.
    KnownFailure {
        cause: "tickets can't be sent again from a date that was moved away",
        cells: &["Resend/Moved/ViaLater"],
        rules: &[Answer],
        detail: "has no tickets",
    },
    KnownFailure {
        cause: "each date sends its own email",
        cells: &[
            "CorrectAddress|CorrectWhileVoid|NewCodes|Erase|Chargeback/!Single",
            "CorrectAddress|CorrectWhileVoid|NewCodes|Erase|Chargeback/Moved",
        ],
        rules: &[EmailCount],
        detail: "",
    },
    KnownFailure {
        cause: "the buyer's email links to only one date",
        cells: &["CorrectAddress|NewCodes|Resend/!Single", "CorrectAddress|NewCodes|Resend/Moved"],
        rules: &[EmailLinks],
        detail: "",
    },
    KnownFailure {
        cause: "a move sends its notice and its tickets separately",
        cells: &["Move"],
        rules: &[EmailCount],
        detail: "Your change of date",
    },
    KnownFailure {
        cause: "a cancellation sends its notice and its refund separately",
        cells: &["CancelDate/Guest|Account"],
        rules: &[EmailCount],
        detail: "Your refund",
    },
    // Missing API.
    KnownFailure {
        cause: "the remaining dates can't be refunded together",
        cells: &["RefundRemaining|RefundSeatRemaining|GoodwillRemaining"],
        rules: &[Answer],
        detail: "dates is not a field",
    },
    KnownFailure {
        cause: "the remaining dates can't be reseated together",
        cells: &["ExchangeRemaining"],
        rules: &[Answer],
        detail: "dates is not a field",
    },
    KnownFailure {
        cause: "a purchase's bookings can't be listed",
        cells: &["List"],
        rules: &[Answer],
        detail: "no such path",
    },
    KnownFailure {
        cause: "a charge has no statement",
        cells: &["Statement"],
        rules: &[Answer],
        detail: "no such path",
    },
    // Money.
    KnownFailure {
        cause: "a refund deducts only its own date's part of a chargeback",
        cells: &["!Single/RefundDate|CancelDate/Disputed|HalfDisputed"],
        rules: &[Overpayment],
        detail: "",
    },
    KnownFailure {
        cause: "the remainder of a refund is wrong while other dates have parts of a chargeback",
        cells: &["!Single/RefundDate|CancelDate/HalfDisputed"],
        rules: &[Payout],
        detail: "",
    },
    KnownFailure {
        cause: "a move asks for a goodwill refund back",
        cells: &["Move/Compensated"],
        rules: &[Answer],
        detail: "the amounts differ",
    },
    // Season cards.
    KnownFailure {
        cause: "a card is not replaced",
        cells: &["NewCodes|Recoded|CorrectAddress"],
        rules: &[Card],
        detail: "",
    },
    KnownFailure {
        cause: "a card does not follow an exchange or a move",
        cells: &["Exchange|ExchangeRemaining|Exchanged|Move|Moved"],
        rules: &[Card],
        detail: "",
    },
    KnownFailure {
        cause: "a card does not follow a ticket that is taken back",
        cells: &["Send|TakenBack"],
        rules: &[Card],
        detail: "",
    },
    // Renewals.
    KnownFailure {
        cause: "a renewal can't be reduced to one seat",
        cells: &["RenewOneSeat"],
        rules: &[Answer],
        detail: "season-indivisible",
    },
    KnownFailure {
        cause: "the link of an open renewal can't be replaced",
        cells: &["OpenRenewal/NewCodes"],
        rules: &[Answer],
        detail: "new-codes => 409",
    },
    KnownFailure {
        cause: "a partial chargeback removes the subscriber from next year's list",
        cells: &["Disputed|HalfDisputed"],
        rules: &[Subscribers],
        detail: "lists []",
    },
];
