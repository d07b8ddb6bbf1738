//! Commands, changes and records introduced with refund policies and moved events, one of each kind, for the golden
//! file.

use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::money::{DirectSale, ReturnOrder};
use rowlock_types::terms::{FeeKind, RefundPolicy};
use rowlock_types::{
    Change, ChangeKind, Command, CommandKind, MoneyCommand, Tender, TermsChange, TermsCommand,
};

use crate::fixture::World;
use crate::goldens::{numbered_changes, numbered_commands};

const POLICIES: [Option<RefundPolicy>; 4] = [
    Some(RefundPolicy { notice_ms: 3_600_000, fee: FeeKind::PerPlace(300) }),
    Some(RefundPolicy { notice_ms: 0, fee: FeeKind::PerBooking(500) }),
    Some(RefundPolicy { notice_ms: 1, fee: FeeKind::Share(1_000) }),
    None,
];

fn give_back(places: Vec<u32>, reason: &str) -> Box<ReturnOrder> {
    Box::new(ReturnOrder { places, seats: Vec::new(), reason: reason.to_owned() })
}

pub(crate) fn commands() -> Vec<Command> {
    let (event, booking) = (EventId(0xe0), BookingId(0xb0 << 100));
    let set = POLICIES.map(|policy| TermsCommand::SetRefundPolicy { event, policy });
    let back = [give_back(vec![1, 300], "ill"), give_back(Vec::new(), "")];
    let back = back.map(|order| MoneyCommand::ReturnPlaces { booking, order });
    let set = set.into_iter().map(CommandKind::Terms);
    numbered_commands(set.chain(back.into_iter().map(CommandKind::Money)))
}

pub(crate) fn changes() -> Vec<Change> {
    let event = EventId(0xe0);
    let set = POLICIES.map(|policy| TermsChange::RefundPolicySet { policy });
    let moved = TermsChange::DateMoved { from_ms: 1, to_ms: 300 };
    numbered_changes(
        set.into_iter().chain([moved]).map(|change| ChangeKind::Terms { event, change }),
    )
}

/// A state in which policies were set and removed, and places given back: of one booking for a fee, of another for
/// none.
pub(crate) fn world() -> World {
    let event = EventId(0x600d);
    let mut world = World::at_version(1).with_sale(event, 8, |_| ());
    world.now_ms = 1_000;
    let set = |policy| CommandKind::Terms(TermsCommand::SetRefundPolicy { event, policy });
    for (seat, fee) in [(0, FeeKind::PerPlace(300)), (4, FeeKind::Share(0))] {
        world.done(set(Some(RefundPolicy { notice_ms: 1, fee })));
        let booking = world.held(1, event, &[seat, seat + 1]);
        let amount = world.state.booking(booking).expect("held just now").total;
        let (reference, reason) = ("till 1".to_owned(), String::new());
        let sale = Box::new(DirectSale { tender: Tender::Cash, amount, reference, reason });
        let sell = CommandKind::Money(MoneyCommand::ConfirmDirect { booking, sale });
        world.answer(UserId(0), 7, sell).expect("it is a live hold");
        let order = give_back(vec![0], "ill");
        let back = CommandKind::Money(MoneyCommand::ReturnPlaces { booking, order });
        // Without a key: these records are from before the contents of requests were stored.
        world.answer(UserId(1), 0, back).expect("the policy allows it");
    }
    world.done(set(None));
    world
}
