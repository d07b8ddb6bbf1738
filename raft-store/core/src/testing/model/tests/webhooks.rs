//! Webhooks of organisations, to the inventory and to the model.

use rowlock_types::webhooks::{Delivery, Endpoint, Late, Progress, Report, Webhook};

use super::*;
use crate::testing::model::organisations::FirmDeed;
use crate::testing::model::webhooks::{Debt, Lead, News, Ring, Wire};

const KIND: &str = "ticket.redeemed";

fn lay() -> impl Strategy<Value = FirmDeed> {
    let lead = (1_u32..5, 0_u8..2, prop_oneof![4 => Just(true), 1 => Just(false)]);
    let lead = prop_oneof![8 => lead.prop_map(Some), 1 => Just(None)];
    let number = prop_oneof![6 => 0_u8..2, 1 => 2_u8..12];
    (number, lead).prop_map(|(number, lead)| FirmDeed::Lay { number, lead })
}

fn ring() -> impl Strategy<Value = FirmDeed> {
    let news = prop_oneof![
        1 => Just(News::Heard),
        2 => (0_u64..9, 1_u64..5).prop_map(|(from, more)| News::Unheard { from, to: from + more }),
        2 => (0_u64..14).prop_map(|to| News::MadeUp { to }),
    ];
    let said = prop_oneof![Just(0_u32), Just(200), Just(204), Just(302), Just(500)];
    let rings = prop::collection::vec((0_u32..2, 1_u64..9, said), 0..20);
    (0_u8..3, 0_u32..2, news, rings).prop_map(|(number, shard, news, rings)| FirmDeed::Ring {
        number,
        shard,
        news,
        rings,
    })
}

pub(super) fn deed() -> impl Strategy<Value = FirmDeed> {
    prop_oneof![lay(), ring()]
}

pub(super) fn endpoint((edition, to, enabled): Lead) -> Endpoint {
    let url = format!("https://{to}.example.org");
    Endpoint { edition, url, kinds: vec![KIND.to_owned()], enabled, secrets: vec![(to.into(), 0)] }
}

fn delivery(&(shard, revision, status): &Ring) -> Delivery {
    Delivery { shard, revision, kind: KIND.to_owned(), at_ms: revision, status }
}

pub(super) fn report(shard: u32, news: News, rings: &[Ring]) -> Report {
    let progress = match news {
        News::Heard => Progress::Taken,
        News::Unheard { from, to } => Progress::Missed { after: from, until: to },
        News::MadeUp { to } => Progress::CaughtUp { to },
    };
    Report { shard, progress, deliveries: rings.iter().map(delivery).collect() }
}

pub(super) fn view(wires: &[Wire]) -> Vec<(u128, Webhook)> {
    let late = |it: &Debt| {
        let (after, until, since_ms) = (it.from, it.to, it.since_ms);
        (it.shard, Late { after, until, since_ms, tried_ms: it.last_ms, tries: it.vain })
    };
    let view = |wire: &Wire| {
        let webhook = Webhook {
            endpoint: endpoint(wire.lead),
            late: wire.debts.iter().map(late).collect(),
            taken_ms: wire.heard_ms,
            deliveries: wire.rings.iter().map(delivery).collect(),
        };
        (wire.number.into(), webhook)
    };
    let mut all: Vec<_> = wires.iter().map(view).collect();
    all.sort_by_key(|(number, _)| *number);
    all
}
