//! Gives each cell an outcome, or a reason why it is excluded. A new variant does not compile until it has one.

use crate::cell::Operation::*;
use crate::cell::{Cell, Channel, Entry, Product, State};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Accepted,
    /// The request is refused, and changes nothing.
    Refused,
}

type Exclusion = &'static str;

pub(crate) fn of(cell: Cell) -> Result<Outcome, Exclusion> {
    check_kind(cell)?;
    check_state(cell)?;
    check_entry(cell)?;
    check_operation(cell)?;
    check_recovery(cell)?;

    Ok(if is_refused(cell) { Outcome::Refused } else { Outcome::Accepted })
}

fn exclude_if(condition: bool, reason: Exclusion) -> Result<(), Exclusion> {
    if condition { Err(reason) } else { Ok(()) }
}

fn check_kind(cell: Cell) -> Result<(), Exclusion> {
    match cell.channel {
        Channel::Account | Channel::Desk if cell.product == Product::LateSeason => Err(
            "only its dates and price differ from a season's, and the other two channels use the same routes",
        ),
        Channel::Guest | Channel::Desk | Channel::DeskNoEmail => Ok(()),
        Channel::Account => {
            exclude_if(cell.is_renewal(), "a renewal is offered to an address, not to an account")
        }
        Channel::OwnShop => exclude_if(cell.is_season(), "own shops don't sell seasons"),
        Channel::Import => exclude_if(!cell.is_single(), "an imported order has one date"),
    }
}

fn check_state(cell: Cell) -> Result<(), Exclusion> {
    match cell.state {
        State::Fresh => Ok(()),
        State::Challenged => {
            exclude_if(!cell.is_paid_online(), "only online payments are challenged")
        }
        State::Concession => {
            exclude_if(!cell.is_season(), "the order model checks ticket types of single tickets")?;
            exclude_if(cell.product == Product::OldRenewal, "such offers have no concessions")
        }
        State::Completed => {
            exclude_if(cell.product != Product::OldRenewal, "all dates are held from the start")?;
            exclude_if(
                !matches!(cell.operation, Renew | RemoveSeat),
                "it is like any open renewal from then on",
            )
        }
        _ if cell.is_open_renewal() => Err("an open renewal has no tickets yet"),
        State::AllSent if cell.operation == NewCodes => require_link(cell),
        State::Archived | State::AllSent if cell.is_single() => {
            Err("the buyer would have no ticket left")
        }
        State::Disputed if cell.is_single() => {
            Err("the whole price would void the tickets, as the operation Chargeback does")
        }
        State::Sent | State::AllSent | State::TakenBack => require_link(cell),
        State::SteppedOut => exclude_if(
            !matches!(cell.operation, CorrectAddress | NewCodes | Resend),
            "the oracle can't tell such a ticket from an unused one, so it judges only the codes",
        ),
        State::Inside => exclude_if(
            !matches!(cell.operation, CorrectAddress | NewCodes),
            "it differs from a used ticket only if its code is replaced",
        ),
        State::Used
        | State::Archived
        | State::Recoded
        | State::Exchanged
        | State::Moved
        | State::SeatRefunded
        | State::Compensated
        | State::Disputed
        | State::HalfDisputed => Ok(()),
    }
}

fn check_entry(cell: Cell) -> Result<(), Exclusion> {
    match cell.entry {
        Entry::ViaFirst => Ok(()),
        Entry::ViaLater => exclude_if(
            cell.is_single() || cell.is_open_renewal(),
            "the buyer knows only one booking",
        ),
        Entry::ViaMoved => exclude_if(cell.state != State::Moved, "nothing was moved"),
    }
}

fn check_operation(cell: Cell) -> Result<(), Exclusion> {
    let is_open = cell.is_open_renewal();
    match cell.operation {
        RenewOneSeat | NewCodes if is_open => require_link(cell),
        Renew | RenewOneSeat | Substitute | CorrectPrice | Reprice | Extend | ExtendAll
        | OfferAgain | OfferLate | Decline => exclude_if(!is_open, "there is no open renewal"),
        CorrectAddress | Erase => Ok(()),
        ChangePlan | RemoveSeat => {
            exclude_if(cell.entry != Entry::ViaFirst, "the request names no booking")?;
            exclude_if(
                cell.state == State::Archived,
                "only the node's clock advances, so the server would take the archived date for a coming one",
            )
        }
        Resend if is_open => require_link(cell),
        _ if is_open => Err("an open renewal has neither tickets nor money"),
        Statement => {
            exclude_if(cell.channel == Channel::Import, "the other system has issued the receipt")
        }
        NewCodes | Resend | List | RefundRemaining | GoodwillRemaining => Ok(()),
        Export => require_link(cell),
        SetSubscription => exclude_if(!cell.is_season(), "only a season ticket is a subscription"),
        RetainMidway | RetainToEnd => {
            exclude_if(cell.entry != Entry::ViaFirst, "the job names no booking")
        }
        RefundDate | Goodwill | Exchange | Move | CancelDate | Void => require_ticket(cell),
        RefundSeatRemaining | ExchangeRemaining => exclude_if(
            cell.is_single() && cell.state == State::Moved,
            "the dates have no seat in common",
        ),
        Send => require_link(cell).and(require_ticket(cell)),
        CorrectWhileVoid if cell.channel == Channel::Account => {
            Err("staff can't correct an account's address")
        }
        Chargeback | CorrectWhileVoid => exclude_if(
            cell.entry == Entry::ViaMoved,
            "the bank knows only the bookings that it paid",
        ),
    }
}

fn check_recovery(cell: Cell) -> Result<(), Exclusion> {
    if cell.recovery.is_none() {
        return Ok(());
    }

    match cell.operation {
        CorrectAddress | NewCodes | Erase | Chargeback | RefundRemaining | RefundSeatRemaining
        | GoodwillRemaining | ExchangeRemaining | RenewOneSeat | Substitute | CorrectPrice
        | Reprice | Extend | ExtendAll | OfferAgain | OfferLate | Decline | ChangePlan => {
            exclude_if(is_refused(cell), "a refusal changes nothing")
        }
        CorrectWhileVoid => Err("its changes are interrupted in cells of their own"),
        Resend | Export | List | Statement => Err("it changes nothing"),
        SetSubscription => Err("it sends one command"),
        RemoveSeat => Err("a refusal changes nothing"),
        RetainMidway | RetainToEnd => Err("the job runs again by itself"),
        RefundDate | Goodwill | Exchange | CancelDate | Send | Void => Err("it concerns one date"),
        Move => Err(
            "p4_move_that_stops_at_any_call_is_finished_by_another_server interrupts it after each call",
        ),
        Renew => Err("payments have crash tests of their own"),
    }
}

fn require_link(cell: Cell) -> Result<(), Exclusion> {
    exclude_if(cell.channel == Channel::DeskNoEmail, "a buyer without an address has no link")
}

fn require_ticket(cell: Cell) -> Result<(), Exclusion> {
    let is_gone = match cell.entry {
        Entry::ViaFirst => !cell.is_single() && matches!(cell.state, State::Used | State::Archived),
        Entry::ViaLater => matches!(cell.state, State::AllSent | State::Moved),
        Entry::ViaMoved => false,
    };
    exclude_if(is_gone, "the buyer has no unused ticket on that date")
}

fn is_refused(cell: Cell) -> bool {
    match cell.operation {
        // Only its owner decides where an account's tickets go.
        CorrectAddress => cell.channel == Channel::Account,
        Resend => cell.channel == Channel::DeskNoEmail,
        // A price can't change while its charge is disputed.
        Goodwill | GoodwillRemaining | Exchange | ExchangeRemaining | Move => {
            matches!(cell.state, State::Disputed | State::HalfDisputed)
        }
        RemoveSeat => true,
        SetSubscription | ChangePlan => false,
        CorrectWhileVoid | NewCodes | Erase | Export | RetainMidway | RetainToEnd | List
        | Statement | RefundDate | RefundRemaining | RefundSeatRemaining | CancelDate
        | Chargeback | Send | Void | Renew | RenewOneSeat | Substitute | CorrectPrice | Reprice
        | Extend | ExtendAll | OfferAgain | OfferLate | Decline => false,
    }
}
