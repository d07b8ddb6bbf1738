//! Tests of `src/renewals.rs`.

use rowlock_client::attributes::Holder;
use rowlock_client::shared_attributes::season_holder;
use rowlock_cluster_admin::verify::renewals::{Fault, divided};
use rowlock_proto::v1::{self, RenewalDate};
use rowlock_proto::wire::IntoWire as _;
use rowlock_proto::{BookingId, BookingLocator, Slot};

const NOW_MS: u64 = 1_000;

/// Returns a booking of the event with this number, in slot 0.
fn id(event: u32) -> BookingId {
    BookingId::new(BookingLocator::new(Slot::new(0).unwrap(), event, 1).unwrap(), 0)
}

/// Returns a renewal that holds one seat in the events 1 to 3.
fn renewal() -> v1::SharesReply {
    let date = |event| RenewalDate {
        booking: id(event).into_wire(),
        season: "spring".to_owned(),
        lead: (event != 1).then(|| id(1)).into_wire(),
        seats: vec![7],
        expires_ms: NOW_MS + 1,
        ..RenewalDate::default()
    };
    let mut renewals = Vec::from([1, 2, 3].map(date));
    renewals[0].parts = vec![id(2), id(3)].into_wire();
    v1::SharesReply { renewals, ..v1::SharesReply::default() }
}

fn fault_after(change: impl FnOnce(&mut v1::SharesReply)) -> Option<Fault> {
    let mut shard = renewal();
    change(&mut shard);
    divided(&[shard], NOW_MS).pop_first().map(|divided| divided.fault)
}

#[test]
fn each_kind_of_division_is_named() {
    assert_eq!(fault_after(|_| ()), None);
    assert_eq!(fault_after(|it| it.renewals[0].parts.clear()), Some(Fault::Unlinked));
    assert_eq!(fault_after(|it| it.renewals.truncate(2)), Some(Fault::NotHeld(vec![id(3)])));
    assert_eq!(fault_after(|it| it.renewals[1].seats[0] = 8), Some(Fault::OtherSeats(vec![id(2)])));
}

#[test]
fn cancelled_date_and_passed_deadline_are_no_problems() {
    let cancelled = |shard: &mut v1::SharesReply| {
        shard.renewals.truncate(2);
        shard.cancelled_events.push(v1::EventNumber { slot: 0, number: 3 });
    };
    assert_eq!(fault_after(cancelled), None);

    let expired = |shard: &mut v1::SharesReply| {
        shard.renewals.truncate(1);
        shard.renewals[0].expires_ms = NOW_MS;
    };
    assert_eq!(fault_after(expired), None);
}

#[test]
fn renewal_is_left_alone_while_it_or_its_season_has_an_operation() {
    let with_operation_of = |subject: [u8; 16]| {
        fault_after(|shard| {
            shard.renewals[0].parts.clear();
            let subject = subject.to_vec().into();
            shard.operations.push(v1::Operation { subject, ..v1::Operation::default() });
        })
    };
    let Holder::Name(season) = season_holder("spring") else { panic!("a season is a name") };

    assert_eq!(with_operation_of(id(1).to_bytes()), None);
    assert_eq!(with_operation_of(season), None);
    assert_eq!(with_operation_of([9; 16]), Some(Fault::Unlinked));
}
