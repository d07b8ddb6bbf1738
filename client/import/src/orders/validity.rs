//! Decides whether a line of an order list is a valid ticket. A file may say so in several columns.

use super::{Column, Reader};
use crate::dates;
use crate::status::{Status, is_no, is_yes};
use crate::table::{Line, Mapping, is_among, plain, shown};

/// Headers of columns with words such as `paid`.
const WORDED: &str = "ticketstatus|status|orderstatus|bestellstatus|attendeestatus|teilnehmerstatus|paymentstatus|\
    zahlungsstatus|bookingstatus|buchungsstatus|ticketstate|orderstate|statut";
/// Headers of columns in which `yes` or a date marks a cancelled ticket.
const CANCELLED: &str = "cancelled|canceled|iscancelled|iscanceled|cancelledat|canceledat|cancelledon|cancellationdate|\
    refunded|isrefunded|void|voided|voidedat|returned|deleted|blocked|storniert|storniertam|storno|stornodatum|erstattet|gesperrt";
const VALID: &str = "valid|isvalid|gültig";
const PAID: &str = "paid|ispaid|bezahlt";
/// pretix names the ticket to which an extra, such as a programme, belongs.
const ADD_ON: &str = "addontopositionid|zusatzproduktzuposition";

pub(super) fn is_status_header(word: &str) -> bool {
    [WORDED, CANCELLED, VALID, PAID, ADD_ON].iter().any(|words| is_among(words, word))
}

/// True if rules such as `paidstatus=1` apply to a status column. In a guessed column `Cancelled`, that `1` would mean
/// the opposite.
pub(super) fn obeys_mapping(column: &Column, mapping: &Mapping) -> bool {
    Form::of(column) == Form::Worded || (!column.is_inferred && mapping.names_column("status"))
}

/// Reads the words that only Rowlock's own table of subscriptions has.
fn exported_status(cell: &str) -> Option<Status> {
    match cell {
        "OPEN" => Some(Status::Unpaid),
        "LAPSED" | "ENDED" => Some(Status::Cancelled),
        _ => None,
    }
}

/// The way in which a status column is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    Worded,
    YesIsCancelled,
    NoIs(Status),
    AddOn,
}

impl Form {
    pub(super) fn of(column: &Column) -> Self {
        match plain(&column.header) {
            it if is_among(CANCELLED, &it) => Self::YesIsCancelled,
            it if is_among(VALID, &it) => Self::NoIs(Status::Cancelled),
            it if is_among(PAID, &it) => Self::NoIs(Status::Unpaid),
            it if is_among(ADD_ON, &it) => Self::AddOn,
            _ => Self::Worded,
        }
    }

    pub(super) fn parse(self, cell: &str, is_one_ticket: bool) -> Option<Status> {
        // Otherwise the cell is an amount or a count, such as the price of a free ticket, or one refund among three.
        let is_word = cell.starts_with(char::is_alphabetic);
        match self {
            Self::AddOn => Some(Status::Sold),
            Self::YesIsCancelled if is_no(cell) => Some(Status::Sold),
            Self::YesIsCancelled if cell == "1" && !is_one_ticket => None,
            Self::YesIsCancelled if is_yes(cell) || dates::is_date(cell) => Some(Status::Cancelled),
            Self::NoIs(_) if is_yes(cell) => Some(Status::Sold),
            Self::NoIs(Status::Unpaid) if !is_word => None,
            Self::NoIs(status) if !cell.is_empty() && is_no(cell) => Some(status),
            Self::Worded | Self::YesIsCancelled | Self::NoIs(_) => Status::parse(cell),
        }
    }
}

impl Reader<'_> {
    /// Returns false, and counts the line, if any status column says that it is no valid ticket.
    pub(super) fn is_valid_ticket(&mut self, line: &Line) -> bool {
        let is_one_ticket = matches!(&*self.cell(line, "quantity"), "" | "1");
        let read = |&(index, form, is_mapped): &(usize, Form, bool)| {
            let cell = line.cell(index);
            let mapped = self.mapping.status(&cell).filter(|_| is_mapped);
            let exported = exported_status(&cell).filter(|_| self.has_subscribers);
            (index, form, mapped.or(exported).or_else(|| form.parse(&cell, is_one_ticket)))
        };
        let all: Vec<_> = self.statuses.iter().map(read).collect();
        let saying = |status| all.iter().find(|it| it.2 == Some(status)).map(|it| it.0);
        if let Some(index) = saying(Status::Cancelled) {
            if all.iter().any(|it| (it.1, it.2) == (Form::Worded, Some(Status::Sold))) {
                self.warn(line, index, "Such lines are left out as cancelled, although another column calls them sold.");
            }
            self.list.cancelled += 1;
            return false;
        }
        let unpaid = "Unpaid tickets are left out, and their places stay free. Import a later export once they are paid.";
        let extra = "Add-ons without a seat are no tickets, and are left out with their prices.";
        let add_on = all.iter().find(|it| it.1 == Form::AddOn && !line.cell(it.0).is_empty());
        let add_on = add_on.filter(|_| self.cell(line, "seat").is_empty()).map(|it| (it.0, extra));
        if let Some((index, effect)) = saying(Status::Unpaid).map(|it| (it, unpaid)).or(add_on) {
            self.warn(line, index, effect);
            self.list.left_out += 1;
            return false;
        }
        let strict = self.list.column("status").filter(|it| !it.is_inferred).map(|it| it.index);
        for (index, _, status) in all {
            if status == Some(Status::Used) {
                self.warn(line, index, "Scans are not imported, so such tickets admit once more.");
            } else if status.is_none() && strict == Some(index) {
                let reason = format!(
                    "the status '{}' is unknown; replace it by 'paid' or 'cancelled', or say what it means with the column \
                     mapping paidstatus=WORD, unpaidstatus=WORD or cancelledstatus=WORD",
                    shown(&line.cell(index))
                );
                self.refuse(line, "status", reason);
            } else if status.is_none() {
                self.warn(line, index, "This is no known status, so such lines are imported as paid. Remove those that are not.");
            }
        }
        true
    }
}
