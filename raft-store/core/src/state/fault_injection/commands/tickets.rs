//! Bugs in tickets and admission.

use rowlock_types::CommandKind;
use rowlock_types::doors::DoorCommand;

use super::{Call, Entry};
use crate::fault_injection::RuleBug;

pub(super) const BUGS: &[Entry] = &[
    (RuleBug::FirstScanOverwritten, overwrite_first_scan),
    (RuleBug::UndoneAdmissionCounted, keep_door_count),
    (RuleBug::ChargedBackTicketAdmitted, ignore_chargebacks),
];

/// Hides the redemptions that offline scans would conflict with. Restores those that no scan has replaced.
fn overwrite_first_scan(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Door(DoorCommand::Merge { scans, .. }) = &call.command.kind else {
        return None;
    };
    let event = call.event()?;
    let hidden = scans.iter().filter_map(|scan| {
        let seq = event.find_booking(scan.booking).ok()?.seq();
        let ticket = event.booking_mut(seq)?.extras.as_mut()?.tickets.get_mut(&scan.place)?;
        let first = ticket.redeemed.take_if(|first| scans.iter().all(|it| it.key != first.key))?;
        Some((seq, scan.place, first))
    });
    let hidden: Vec<_> = hidden.collect();
    call.run();
    for (seq, place, first) in hidden {
        let tickets = &mut call.event()?.booking_mut(seq)?.extras_mut().tickets;
        tickets.get_mut(&place)?.redeemed.get_or_insert(first);
    }
    Some(())
}

fn keep_door_count(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::UnredeemTicket { place, .. } = call.command.kind else { return None };
    let door = call.booking()?.extras.as_ref()?.tickets.get(&place)?.redeemed.clone()?.door;
    let total = call.event()?.doors.total();
    call.run()?;
    let doors = &mut call.event()?.doors;
    if doors.total() < total {
        doors.add_admission(&door);
    }
    Some(())
}

fn ignore_chargebacks(call: &mut Call<'_>) -> Option<()> {
    let (CommandKind::RedeemTicket { .. }
    | CommandKind::UnredeemTicket { .. }
    | CommandKind::TransferTicket { .. }) = call.command.kind
    else {
        return None;
    };
    let chargebacks = std::mem::take(&mut call.booking()?.money.as_mut()?.chargebacks);
    call.run();
    call.booking()?.money_mut().chargebacks = chargebacks;
    call.refresh_answer()
}
