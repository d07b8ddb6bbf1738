//! Tests of `src/broadcasters/mod.rs`.

mod message;
mod seats;
mod waiting_room;

use api_domain::status::EventStatus;
use futures_util::FutureExt as _;
use rowlock_api_server_app::broadcasters::Broadcasters;
use rowlock_api_server_app::broadcasters::message::Snapshot;
use rowlock_api_server_app::broadcasters::seats::SeatBroadcaster;
use rowlock_client::terms::TermsChange;
use rowlock_client::types::{ChangeKind, EventId, SeatMapHash};

/// Seats that are allocated to a channel are blocked for all others.
#[test]
fn channel_allocation_marks_the_seat_broadcaster_dirty() {
    let (broadcasters, event) = (Broadcasters::default(), EventId(7));
    let ((), broadcaster) =
        broadcasters.seats.subscribe(event, || SeatBroadcaster::new(event), |_| ()).unwrap();
    let broadcaster = broadcaster.unwrap();
    let presale = || "presale".to_owned();
    let cases = [
        (TermsChange::ChannelPut(presale()), true),
        (TermsChange::SeatsKept { channel: presale(), seats: vec![1] }, true),
        (TermsChange::SeatsFreed(vec![1]), true),
        (TermsChange::ChannelReleased(presale()), true),
        (TermsChange::CodesRevoked(1), false),
    ];
    for (revision, (change, is_dirty)) in (1..).zip(cases) {
        let what = format!("{change:?}");
        broadcasters.observe(revision, &ChangeKind::Terms { event, change });
        assert_eq!(broadcaster.outdated().now_or_never().is_some(), is_dirty, "{what}");
        broadcaster.publish(snapshot_of("AA"), revision);
    }
}

/// Returns an event on sale whose seats have these states, a letter each.
fn snapshot_of(states: &str) -> Snapshot {
    Snapshot {
        event: EventId(7),
        map: SeatMapHash([0; 32]),
        prices: vec![4_500],
        status: EventStatus::OnSale,
        states: states.as_bytes().to_vec(),
        areas: Vec::new(),
    }
}
