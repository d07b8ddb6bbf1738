//! Webhooks of organisations, called wires of firms: calls about news, and the news that was not delivered.

use rowlock_proto::error_code::ErrorCode;

use super::{Said, no};

const WIRES: usize = 8;
const CALLS: usize = 32;
const PATIENCE_MS: u64 = 432_000_000;

/// Target of a wire: how often it was laid, where it goes, and whether it is plugged in.
pub type Lead = (u32, u8, bool);
/// A webhook call about the changes of a shard, and its response.
pub type Ring = (u32, u64, u32);

#[derive(Clone, Debug)]
pub struct Wire {
    pub number: u8,
    pub lead: Lead,
    pub heard_ms: u64,
    pub rings: Vec<Ring>,
    pub debts: Vec<Debt>,
}

/// Changes of one shard that the webhook has not accepted yet.
#[derive(Clone, Debug)]
pub struct Debt {
    pub shard: u32,
    pub from: u64,
    pub to: u64,
    pub since_ms: u64,
    pub last_ms: u64,
    pub vain: u32,
}

#[derive(Clone, Copy, Debug)]
pub enum News {
    Heard,
    Unheard { from: u64, to: u64 },
    MadeUp { to: u64 },
}

/// Sets a webhook, or removes it.
pub(super) fn lay(wires: &mut Vec<Wire>, now: u64, number: u8, lead: Option<Lead>) -> Said {
    let Some(lead) = lead else {
        wires.retain(|wire| wire.number != number);
        return Said::Done;
    };
    let count = wires.len();
    match wires.iter_mut().find(|wire| wire.number == number) {
        None if count == WIRES => Said::Refused(ErrorCode::OrganisationFull, Vec::new(), 8),
        None => {
            let (rings, debts) = (Vec::new(), Vec::new());
            wires.push(Wire { number, lead, heard_ms: 0, rings, debts });
            Said::Done
        }
        Some(wire) if wire.lead == lead => Said::Done,
        Some(wire) if wire.lead.0 + 1 != lead.0 => no(ErrorCode::IdempotencyKeyReused),
        Some(wire) => {
            wire.lead = lead;
            wire.debts.retain(|_| lead.2);
            for debt in &mut wire.debts {
                debt.since_ms = now;
                debt.last_ms = 0;
                debt.vain = 0;
            }
            Said::Done
        }
    }
}

/// Records calls to a webhook.
pub(super) fn ring(wire: &mut Wire, now: u64, shard: u32, news: News, rings: &[Ring]) {
    if !wire.lead.2 {
        return;
    }
    let listened = rings.iter().any(|(.., said)| said / 100 == 2);
    for ring in rings {
        if wire.rings.len() == CALLS {
            wire.rings.remove(0);
        }
        wire.rings.push(*ring);
    }
    if listened {
        wire.heard_ms = now;
    }
    let debt = wire.debts.iter().position(|debt| debt.shard == shard);
    match (news, debt) {
        (News::Heard, _) | (News::MadeUp { .. }, None) => {}
        (News::Unheard { from, to }, None) => {
            wire.debts.push(Debt { shard, from, to, since_ms: now, last_ms: now, vain: 0 });
        }
        (News::Unheard { to, .. }, Some(at)) => {
            wire.debts[at].to = wire.debts[at].to.max(to);
        }
        (News::MadeUp { to }, Some(at)) => {
            let debt = &mut wire.debts[at];
            debt.from = debt.from.max(to);
            debt.last_ms = now;
            debt.vain += 1;
            if listened {
                debt.vain = 0;
                debt.since_ms = now;
            }
        }
    }
    wire.debts.retain(|debt| debt.from < debt.to);
    let (old, young): (Vec<_>, Vec<_>) =
        wire.debts.drain(..).partition(|debt| now >= debt.since_ms + PATIENCE_MS);
    if old.iter().all(|debt| wire.heard_ms > debt.since_ms) {
        wire.debts = young;
    } else {
        wire.lead = (wire.lead.0 + 1, wire.lead.1, false);
    }
}
