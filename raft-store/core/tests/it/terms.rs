//! The largest terms that an event may have.

use rowlock_core::sales::terms::FEES_MAX;
use rowlock_proto::ids::EventId;
use rowlock_types::terms::{Fee, FeeKind};
use rowlock_types::{CommandKind, TermsCommand};

use super::fixture::World;

const EVENT: EventId = EventId(9);

/// Fees that are as large as allowed.
fn fees(version: usize, count: usize) -> CommandKind {
    let name = format!("{version:0>255}");
    let fee = Fee { name, kind: FeeKind::PerPlace(100), categories: vec![1; 256] };
    CommandKind::Terms(TermsCommand::SetFees { event: EVENT, fees: vec![fee; count] })
}

/// A record that can be written but not read would keep every replica from starting.
#[test]
fn event_with_the_most_fee_versions_can_be_reloaded() {
    let count_max = (1..).take_while(|&count| fees(0, count).check().is_ok()).last().unwrap();
    let mut world = World::on_sale(EVENT, 2, |_| ());
    for version in 0..FEES_MAX {
        world.done(fees(version, count_max));
    }
    assert_eq!(world.reloaded().digest(), world.state.digest());
}
