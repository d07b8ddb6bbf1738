//! Checks the invariants of a replica's state, for `rowctl verify` and for backups.

use rowlock_core::State;
use rowlock_core::payments::members::{Member, RenewalDate};
use rowlock_core::payments::shares::{Share, Shares};
use rowlock_proto::v1;
use rowlock_proto::wire::IntoWire as _;
use rowlock_raft_store::residency;
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_types::operations::OperationFilter;

/// Events or operations per page of an audit.
const AUDIT_PAGE: usize = 500;

/// Checks every invariant of a state, and counts what is in it.
pub(crate) fn audit(handle: &StateHandle) -> Result<v1::AuditReply, residency::Error> {
    let violations = handle.audit()?;
    handle.read_of(None, |state| {
        let stats = state.stats();
        let (seats_held, seats_sold) = seat_totals(state);
        v1::AuditReply {
            revision: state.revision(),
            violations,
            events: stats.events,
            bookings: stats.bookings,
            seats_held,
            seats_sold,
        }
    })
}

/// Lists a state's shares of charges, members of purchases and dates of renewals, which only a reader of all shards can
/// check.
pub(crate) fn shares(handle: &StateHandle) -> Result<v1::SharesReply, residency::Error> {
    let revision = handle.read_of(None, State::revision)?;
    let applied_index = handle.applied_index().unwrap_or(0);
    let operations = handle.read_of(None, open_operations)?;
    let Shares { given, received, members, renewals, cancelled_events } = handle.shares()?;

    let encode = |it: Share| v1::ChargeShare {
        from: it.from.into_wire(),
        to: it.to.into_wire(),
        total: it.total,
        provider: it.provider,
        charged_for: it.charged_for.into_wire(),
        is_pending: it.is_pending,
        is_refunded: it.is_refunded,
    };
    let [given, received] = [given, received].map(|all| all.into_iter().map(encode).collect());
    let members = members.into_iter().map(encode_member).collect();
    let renewals = renewals.into_iter().map(encode_renewal).collect();
    let number = |(slot, number): (u16, u32)| v1::EventNumber { slot: slot.into(), number };
    let cancelled_events = cancelled_events.into_iter().map(number).collect();

    Ok(v1::SharesReply {
        revision,
        given,
        received,
        members,
        applied_index,
        renewals,
        cancelled_events,
        operations,
    })
}

fn open_operations(state: &State) -> Vec<v1::Operation> {
    let mut open = Vec::new();
    let mut after = None;
    loop {
        let page = state.operations(&OperationFilter::default(), after, AUDIT_PAGE);
        after = page.operations.last().map(|operation| operation.id);

        let encoded: Vec<v1::Operation> = page.operations.into_wire();
        open.extend(encoded);
        if !page.more {
            return open;
        }
    }
}

fn encode_renewal(renewal: RenewalDate) -> v1::RenewalDate {
    let RenewalDate { booking, event, date, expires_ms } = renewal;
    v1::RenewalDate {
        booking: booking.into_wire(),
        event: event.into_wire(),
        season: date.season,
        lead: date.lead.into_wire(),
        parts: date.parts.into_wire(),
        seats: date.seats,
        standing: date.standing,
        expires_ms,
    }
}

fn encode_member(member: Member) -> v1::PurchaseMember {
    let parts = member.parts.into_iter().map(|part| (part, false, 0));
    let moves = member.moves.into_iter().map(|(new, epoch)| (new, true, epoch));
    let links = parts.chain(moves).map(|(booking, is_move, epoch)| v1::PurchaseLink {
        booking: booking.into_wire(),
        is_move,
        epoch,
    });

    let chargebacks = member.chargebacks.into_iter().map(|part| v1::ChargebackPart {
        reference: part.reference,
        amount: part.amount,
        is_reversed: part.reversed_ms.is_some(),
    });

    v1::PurchaseMember {
        booking: member.booking.into_wire(),
        epoch: member.epoch,
        has_pending_change: member.has_pending_change,
        origin: member.origin.into_wire(),
        links: links.collect(),
        chargebacks: chargebacks.collect(),
        kept: member.kept,
        change_keys: member.change_keys.into_wire(),
    }
}

/// Held and sold seats of all events, due holds left out.
fn seat_totals(state: &State) -> (u64, u64) {
    let (mut held, mut sold, mut after) = (0, 0, None);
    loop {
        let (page, more) = state.events_after(after, AUDIT_PAGE);
        for event in &page {
            held += u64::from(event.counts.held);
            sold += u64::from(event.counts.sold);
        }
        after = page.last().map(|event| event.event);
        if !more {
            return (held, sold);
        }
    }
}
