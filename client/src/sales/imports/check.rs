//! The dry run of an import: compares a file with its event, and with the orders that were imported before.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_plan::money;
use rowlock_plan::orders::{self, BUYER_FIELDS, OrderList, Ticket};
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{ErrorCode, EventId, v1};
use rowlock_types::imports::{ROOM_TICKETS_MAX, buyer_digest};

use super::{BarcodeHash, EarlierImport, Entry, Import, ImportedTicket, Outcome, outcome};
use crate::inventory::terms::EventTerms;
use crate::model::error::{Error, Refusal};
use crate::model::types::{EventState, SeatState, Seats};
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, UNEXPECTED};

/// Most full capacities and quotas that one check reports. Each takes a few queries to find.
const SHORTAGES_MAX: usize = 16;
/// Most unknown products that a warning names.
const PRODUCTS_MAX: usize = 20;

const _: () = assert!(orders::TICKETS_MAX <= ROOM_TICKETS_MAX);
const _: () = assert!(orders::ORDER_TICKETS_MAX == rowlock_types::SEATS_PER_HOLD_MAX);

/// A ticket as the file has it, and as it is sent.
type Pair<'a> = (&'a Ticket, &'a ImportedTicket);

impl Entry {
    fn tickets(&self) -> impl Iterator<Item = Pair<'_>> {
        self.read.tickets.iter().zip(&self.order.tickets)
    }
}

fn refused(code: ErrorCode, detail: &str) -> Error {
    Error::Refused(Refusal {
        code,
        seats: Vec::new(),
        limit: 0,
        detail: detail.to_owned(),
        at: None,
    })
}

impl Client {
    /// Finds every reason why the file can't be imported now, and adds it to the file's problems. Changes nothing in
    /// the cluster. Fails if the event takes no imports at all.
    pub async fn check_import(&self, import: &mut Import) -> Result<(), Error> {
        let event = import.event;

        // Seats are read first. An order that another run imports in between then counts as imported, not as taken.
        let seats = self.seats(event).await?.value;
        let mut earlier = self.imported_orders(event, 0, u32::MAX).await?;
        // Season cards have no number.
        earlier.retain(|it| !it.number.is_empty());
        let terms = self.terms_summary(event).await?.value;
        if seats.event.state == EventState::Cancelled || seats.event.life.archived_ms != 0 {
            let detail = "the event is cancelled or archived, and takes no orders";
            return Err(refused(ErrorCode::EventStateConflict, detail));
        }
        if seats.event.cancellation.is_some() {
            let detail = "the event is about to be cancelled, and takes no orders";
            return Err(refused(ErrorCode::EventStateConflict, detail));
        }
        let by_number: BTreeMap<&str, &EarlierImport> =
            earlier.iter().map(|order| (order.number.as_str(), order)).collect();
        let list = &mut import.list;
        note_ticket_types(list, &terms);
        warn_of_products(list, &import.unchecked, &terms);
        let mut new = Vec::new();
        for mut entry in std::mem::take(&mut import.unchecked) {
            match by_number.get(entry.order.number.as_str()) {
                Some(_) if entry.read.has_problem => {}
                Some(earlier) => {
                    let is_same = compare(list, &entry, earlier, &seats.event.spec.currency);
                    import.counts.already_imported += usize::from(is_same && !entry.is_cancelled());
                }
                None if entry.order.tickets.is_empty() => {}
                None => {
                    name_ticket_types(list, &mut entry, &terms);
                    new.push(entry);
                }
            }
        }
        let fitting = check_tickets(list, &new, &seats, &earlier);
        if !terms.capacities.is_empty() || !terms.channels.is_empty() {
            self.check_room(event, list, fitting).await?;
        }
        list.problems.sort_by_key(|problem| problem.line);
        if list.problem_count == 0 {
            import.pending = new.into();
        }
        Ok(())
    }

    /// Reports the tickets for which a capacity or a quota has no room. The shard knows those rules, and is asked for
    /// shorter and shorter parts of the file until the first such ticket is found.
    async fn check_room(
        &self,
        event: EventId,
        list: &mut OrderList,
        mut tickets: Vec<Pair<'_>>,
    ) -> Result<(), Error> {
        for _ in 0..SHORTAGES_MAX {
            let Some(mut refusal) = self.room_for(event, &tickets).await? else { break };
            let (mut fit, mut too_many) = (0, tickets.len());
            while fit + 1 < too_many {
                let middle = fit.midpoint(too_many);
                match self.room_for(event, &tickets[..middle]).await? {
                    Some(sooner) => (too_many, refusal) = (middle, sooner),
                    None => fit = middle,
                }
            }
            let rest = tickets.split_off(fit);
            let Some(&first) = rest.first() else { break };
            for ticket in rest {
                if is_same_kind(ticket, first) {
                    let field = field_at_fault(list, ticket.0, refusal.code);
                    list.refuse(ticket.0.line, field, refusal.code, reason(&refusal));
                } else {
                    tickets.push(ticket);
                }
            }
        }
        Ok(())
    }

    /// Returns the refusal that all these tickets together would get.
    async fn room_for(
        &self,
        event: EventId,
        tickets: &[Pair<'_>],
    ) -> Result<Option<Refusal>, Error> {
        let bare = |(_, it): &Pair<'_>| ImportedTicket { price: 0, barcode: None, ..(*it).clone() };
        let tickets: Vec<ImportedTicket> = tickets.iter().map(bare).collect();
        let ask = v1::CheckImportRoom { event: event.into_wire(), tickets: tickets.into_wire() };
        let read = |found| match found {
            Found::ImportRoom(room) => Ok(outcome(room)),
            _ => Err(UNEXPECTED),
        };
        Ok(match self.read(event.slot(), Query::CheckImportRoom(ask), read).await?.value {
            Outcome::Refused(refusal) => Some(refusal),
            Outcome::Imported | Outcome::Repeat => None,
        })
    }
}

/// Returns true if both tickets count towards the same capacities and quotas.
fn is_same_kind((a, a_sent): Pair<'_>, (b, b_sent): Pair<'_>) -> bool {
    let kind = |it: &Ticket| (it.place.category, it.place.standing.then_some(it.place.index));
    kind(a) == kind(b) && a_sent.ticket_type == b_sent.ticket_type
}

fn note_ticket_types(list: &mut OrderList, terms: &EventTerms) {
    let note = match (list.column("type"), terms.ticket_types.first()) {
        (Some(column), None) => {
            format!("The event has no ticket types, so the column '{}' is ignored.", column.header)
        }
        (None, Some((first, _))) => {
            format!(
                "The file has no column for ticket types, so all tickets get the type '{}'.",
                first.name
            )
        }
        (Some(_), Some(_)) | (None, None) => return,
    };
    list.notes.push(note);
}

/// Names the products that are no ticket types and are imported all the same, since some may not be tickets at all.
fn warn_of_products(list: &mut OrderList, entries: &[Entry], terms: &EventTerms) {
    let types = &terms.ticket_types;
    let Some(column) = list.column("type").filter(|it| it.is_inferred || types.is_empty()) else {
        return;
    };
    let all: BTreeSet<&str> =
        entries.iter().flat_map(|it| &it.read.tickets).map(|it| it.ticket_type.as_str()).collect();
    let is_unknown =
        |name: &&str| !name.is_empty() && !types.iter().any(|(it, _)| is_same_name(&it.name, name));
    let unknown: Vec<&str> = all.into_iter().filter(is_unknown).take(PRODUCTS_MAX).collect();
    let effect = match (types.first(), unknown.len()) {
        (_, 0) | (None, 1) => return,
        (Some((first, _)), _) => format!("a ticket of the type '{}'", first.name),
        (None, _) => "a ticket".to_owned(),
    };
    list.warn(format!(
        "{column} has products that are no ticket types of the event: '{}'. Each such line becomes {effect}. Add the \
         types first, and remove lines that are no tickets.",
        unknown.join("', '")
    ));
}

fn is_same_name(a: &str, b: &str) -> bool {
    a == b || a.to_lowercase() == b.to_lowercase()
}

/// Replaces the ticket types of the file by the event's names for them.
fn name_ticket_types(list: &mut OrderList, entry: &mut Entry, terms: &EventTerms) {
    let names = || terms.ticket_types.iter().map(|(it, _)| it.name.as_str());
    for (read, sent) in entry.read.tickets.iter().zip(&mut entry.order.tickets) {
        let wanted = std::mem::take(&mut sent.ticket_type);
        if wanted.is_empty() || terms.ticket_types.is_empty() {
            continue;
        }
        match names()
            .find(|name| *name == wanted)
            .or_else(|| names().find(|it| is_same_name(it, &wanted)))
        {
            Some(name) => name.clone_into(&mut sent.ticket_type),
            None if list.is_inferred("type") => {}
            None => {
                let known = names().collect::<Vec<_>>().join(", ");
                let reason = format!(
                    "the event has no ticket type '{wanted}'; add it, or use one of: {known}"
                );
                list.refuse(read.line, "type", ErrorCode::TicketTypeUnknown, reason);
            }
        }
    }
}

/// Reports the tickets of new orders whose place or barcode is taken. Returns the tickets whose place is free.
fn check_tickets<'a>(
    list: &mut OrderList,
    new: &'a [Entry],
    seats: &Seats,
    earlier: &[EarlierImport],
) -> Vec<Pair<'a>> {
    let mut barcodes: BTreeMap<BarcodeHash, &str> = BTreeMap::new();
    for order in earlier {
        barcodes.extend(
            order.tickets.iter().filter_map(|it| Some((it.barcode?, order.number.as_str()))),
        );
    }
    let mut free: Vec<u32> = seats.event.areas.iter().map(|area| area.free()).collect();
    let mut fitting = Vec::new();
    for (read, sent) in new.iter().flat_map(Entry::tickets) {
        if let Some(number) = sent.barcode.and_then(|barcode| barcodes.get(&barcode)) {
            let reason =
                format!("order {number} was imported with this barcode; each ticket needs its own");
            list.refuse(read.line, "barcode", ErrorCode::BarcodeTaken, reason);
        }
        let index = usize::try_from(sent.index).unwrap_or(usize::MAX);
        let fault = if sent.standing {
            let taken = free.get_mut(index).filter(|left| **left > 0).map(|left| *left -= 1);
            taken.is_none().then_some((ErrorCode::NotEnoughSeats, AREA_FULL))
        } else {
            let reason = match seats.states.get(index) {
                Some(SeatState::Available) => None,
                Some(SeatState::Held) => Some(
                    "somebody holds this seat now; pause the sale, and wait for the hold to end",
                ),
                Some(SeatState::Sold) => {
                    Some("this seat is sold here; move one of the two buyers to another seat")
                }
                Some(SeatState::Blocked) | None => Some(SEAT_KEPT),
            };
            reason.map(|reason| (ErrorCode::SeatTaken, reason))
        };
        match fault {
            Some((code, reason)) => {
                list.refuse(read.line, list.field_of(read.place), code, reason.to_owned())
            }
            None => fitting.push((read, sent)),
        }
    }
    fitting
}

const AREA_FULL: &str = "the standing area has no place left for this ticket";
const SEAT_KEPT: &str =
    "this seat is blocked, or kept for a channel; pause the sale, and free the seat first";

/// True if the earlier import has only the end of the buyer's name. A stored import may have missed a column of first names.
fn lacked_first_name(entry: &Entry, earlier: &EarlierImport) -> bool {
    let Some(mut buyer) = entry.order.buyer.clone() else { return false };
    while let Some((_, rest)) = buyer.name.split_once(' ') {
        buyer.name = rest.to_owned();
        if buyer_digest(Some(&buyer)) >> 48 == earlier.buyer_digest >> 48 {
            return true;
        }
    }
    false
}

/// Reports how an order differs from its earlier import. Returns true if it does not. The file may lack tickets that
/// have ended here, since a later export leaves out what was refunded in both systems.
fn compare(list: &mut OrderList, entry: &Entry, earlier: &EarlierImport, currency: &str) -> bool {
    let before = list.problem_count;
    // The earlier import may not have read a column whose meaning is only inferred.
    let (skips_type, skipped) =
        (list.is_inferred("type"), BUYER_FIELDS.map(|it| list.is_inferred(it)));
    let has = |field: &str| list.columns.iter().any(|it| it.field == field);
    let joins_first_name = has("firstname") && !has("lastname");
    let mut differs = |line, field: &str, how: &str| {
        let reason = format!(
            "order {} was imported {how}; an import changes no order: undo the change in the file, or remove the \
             order from it",
            earlier.number
        );
        list.refuse(line, field, ErrorCode::OrderDiffers, reason);
    };
    let mut open: Vec<(u32, &ImportedTicket)> = (0..).zip(&earlier.tickets).collect();
    // Of equal standing tickets, those that are still valid are matched first.
    open.sort_by_key(|(number, _)| earlier.ended.contains(number));
    let mut take = |fits: &dyn Fn(&ImportedTicket) -> bool| {
        open.iter().position(|(_, it)| fits(it)).map(|at| open.remove(at).1)
    };
    let is_same_place =
        |a: &ImportedTicket, b: &ImportedTicket| (a.standing, a.index) == (b.standing, b.index);
    let is_same_type = |a: &ImportedTicket, b: &ImportedTicket| {
        skips_type
            || a.ticket_type.is_empty()
            || b.ticket_type.is_empty()
            || is_same_name(&a.ticket_type, &b.ticket_type)
    };
    let is_same = |a: &ImportedTicket, b: &ImportedTicket| {
        is_same_place(a, b) && (a.price, a.barcode) == (b.price, b.barcode) && is_same_type(a, b)
    };
    let changed: Vec<Pair<'_>> =
        entry.tickets().filter(|(_, is)| take(&|was| is_same(was, is)).is_none()).collect();
    for (read, is) in changed {
        let place = if is.standing { "section" } else { "seat" };
        let was = take(&|was| was.barcode.is_some() && was.barcode == is.barcode);
        let Some(was) = was.or_else(|| take(&|was| is_same_place(was, is))) else {
            differs(read.line, place, "without this ticket");
            continue;
        };
        if !is_same_place(was, is) {
            differs(read.line, place, "with another place for this barcode");
        }
        if was.price != is.price {
            differs(
                read.line,
                "price",
                &format!("with the price {}", money::format(was.price, currency)),
            );
        }
        if was.barcode != is.barcode {
            differs(read.line, "barcode", "with another barcode, or none, for this place");
        }
        if !is_same_type(was, is) {
            differs(read.line, "type", &format!("with the ticket type '{}'", was.ticket_type));
        }
    }
    let mut changed_bits = buyer_digest(entry.order.buyer.as_ref()) ^ earlier.buyer_digest;
    if joins_first_name && lacked_first_name(entry, earlier) {
        changed_bits &= u64::MAX >> 16;
    }
    for ((field, shift), is_skipped) in BUYER_FIELDS.into_iter().zip([48, 32, 16, 0]).zip(skipped) {
        if !is_skipped && !entry.is_cancelled() && (changed_bits >> shift) & 0xffff != 0 {
            differs(entry.read.line, field, &format!("with another {field} of its buyer"));
        }
    }
    let missing = open.iter().filter(|(number, _)| !earlier.ended.contains(number)).count();
    if missing > 0 {
        let reason = format!(
            "order {} was imported with tickets that are cancelled or missing in the file, and still valid here: \
             {missing}; refund them in booking {}",
            earlier.number,
            earlier.booking.reference()
        );
        list.refuse(entry.read.line, "order", ErrorCode::OrderDiffers, reason);
    }
    list.problem_count == before
}

/// Reports an order that the shard refused, although the check had found nothing.
pub(super) fn report_refusal(list: &mut OrderList, entry: &Entry, refusal: &Refusal) {
    let is_named = |it: &&Ticket| !it.place.standing && refusal.seats.contains(&it.place.index);
    let (line, field) = match entry.read.tickets.iter().find(is_named) {
        Some(ticket) => (ticket.line, "seat"),
        None => (entry.read.line, "order"),
    };
    let reason = format!("order {} was not imported: {}", entry.order.number, reason(refusal));
    list.refuse(line, field, refusal.code, reason);
}

fn field_at_fault(list: &OrderList, ticket: &Ticket, code: ErrorCode) -> &'static str {
    let is_type = code == ErrorCode::CapacityReached && list.column("type").is_some();
    if is_type { "type" } else { list.field_of(ticket.place) }
}

fn reason(refusal: &Refusal) -> String {
    match refusal.code {
        ErrorCode::CapacityReached => {
            format!("the capacity '{}' has no ticket left; raise it", refusal.detail)
        }
        ErrorCode::QuotaKept => {
            "the last places of this category are kept for a channel; release it".to_owned()
        }
        ErrorCode::NotEnoughSeats => AREA_FULL.to_owned(),
        ErrorCode::SeatKept => SEAT_KEPT.to_owned(),
        ErrorCode::SeatTaken => "this seat was taken during the import".to_owned(),
        code => code.title().to_lowercase(),
    }
}
