//! Requests about doors, sent to both the inventory and the model.

use rowlock_types::ScanOutcome as RealScanOutcome;
use rowlock_types::doors::{DoorCommand, Scan};

use super::ops::{off_by, seats, with_time_steps};
use super::*;

/// A door operation whose booking is chosen later, among the most recent ones.
#[derive(Clone, Debug)]
pub(super) enum DoorOp {
    Void {
        event_no: usize,
        pick: u8,
        key: u64,
        place: u32,
    },
    /// A check-out, made offline if it has a lag.
    CheckOut {
        event_no: usize,
        pick: u8,
        key: u64,
        place: u32,
        behind_ms: Option<u64>,
    },
    /// Offline scans. Each has a key, a booking pick, a place, a version offset, a door, and its clock's lag.
    Merge {
        event_no: usize,
        scans: Vec<(u64, u8, u32, u32, bool, u64)>,
    },
}

pub(super) fn door_op() -> impl Strategy<Value = DoorOp> {
    let scan = (0_u64..8, any::<u8>(), 0_u32..4, off_by(), any::<bool>(), 0_u64..9_000);
    prop_oneof![
        1 => (0_usize..2, any::<u8>(), 0_u64..3, 0_u32..3)
            .prop_map(|(event_no, pick, key, place)| DoorOp::Void { event_no, pick, key, place }),
        2 => (0_usize..2, any::<u8>(), 0_u64..4, 0_u32..2, prop::option::of(0_u64..9_000))
            .prop_map(|(event_no, pick, key, place, behind_ms)| {
                DoorOp::CheckOut { event_no, pick, key, place, behind_ms }
            }),
        2 => (0_usize..2, prop::collection::vec(scan, 1..5))
            .prop_map(|(event_no, scans)| DoorOp::Merge { event_no, scans }),
    ]
}

/// Picks one of the latest bookings, or sometimes one that does not exist.
fn pick_booking(event: &Event, pick: u8) -> u32 {
    let back = usize::from(pick % 6);
    u32::try_from((event.bookings.len() + 1).saturating_sub(back)).unwrap()
}

pub(super) fn resolve(model: &Model, op: DoorOp) -> DoorRequest {
    match op {
        DoorOp::Void { event_no, pick, key, place } => DoorRequest::Void {
            event_no,
            number: pick_booking(&model.events[event_no], pick),
            key,
            place,
        },
        DoorOp::CheckOut { event_no, pick, key, place, behind_ms } => {
            let number = pick_booking(&model.events[event_no], pick);
            let seen_ms = behind_ms.map_or(0, |ms| (model.clock_ms + 2_000).saturating_sub(ms));
            DoorRequest::CheckOut { event_no, number, key, place, seen_ms }
        }
        DoorOp::Merge { event_no, scans } => {
            let event = &model.events[event_no];
            let scan = |(key, pick, place, off_by, south, behind_ms)| {
                let number = pick_booking(event, pick);
                let booking =
                    (number as usize).checked_sub(1).and_then(|at| event.bookings.get(at));
                let ticket = booking.and_then(|booking: &Booking| booking.tickets.get(&place));
                let version = ticket.map_or(0, |ticket| ticket.1) + off_by;
                let door = if south { "south" } else { "north" }.to_owned();
                // Adding two seconds puts some doors' clocks ahead of the cluster's.
                let seen_ms = (model.clock_ms + 2_000).saturating_sub(behind_ms).max(1);
                (key, number, place, version, door, seen_ms)
            };
            DoorRequest::Merge { event_no, scans: scans.into_iter().map(scan).collect() }
        }
    }
}

pub(super) fn command(harness: &Harness, request: DoorRequest) -> (u64, CommandKind) {
    match request {
        DoorRequest::Void { event_no, number, key, place } => {
            let (booking, reason) = (harness.booking_id(event_no, number), "lost".to_owned());
            (key, CommandKind::Door(DoorCommand::Void { booking, place, reason }))
        }
        DoorRequest::CheckOut { event_no, number, key, place, seen_ms } => {
            let booking = harness.booking_id(event_no, number);
            (key, CommandKind::Door(DoorCommand::CheckOut { booking, place, seen_ms }))
        }
        DoorRequest::Merge { event_no, scans } => {
            let scan = |(key, number, place, version, door, seen_ms): OfflineScan| Scan {
                key: RequestKey(u128::from(key)),
                booking: harness.booking_id(event_no, number),
                place,
                version,
                door,
                seen_ms,
            };
            let scans = scans.into_iter().map(scan).collect();
            (0, CommandKind::Door(DoorCommand::Merge { event: event_id(event_no), scans }))
        }
    }
}

pub(super) fn from_outcomes(outcomes: Vec<RealScanOutcome>) -> Response {
    let convert = |outcome| match outcome {
        RealScanOutcome::Taken => ScanOutcome::Accepted,
        RealScanOutcome::Repeat => ScanOutcome::Repeat,
        RealScanOutcome::Conflict { door, at_ms } => ScanOutcome::Conflict(door, at_ms),
        RealScanOutcome::Replaced => ScanOutcome::Replaced,
        RealScanOutcome::Void => ScanOutcome::Void,
        RealScanOutcome::Unknown => ScanOutcome::Unknown,
    };
    Response::Scans(outcomes.into_iter().map(convert).collect())
}

pub(super) fn compare(state: &State, event_no: usize, event: &Event) {
    let counts = state.doors(event_id(event_no)).unwrap();
    let check_ins = event.check_ins_by_door();
    assert_eq!(counts.total, check_ins.values().sum::<u32>());
    assert_eq!(counts.doors, check_ins.into_iter().collect::<Vec<_>>());
    let doors = state.attendance(event_id(event_no), 0).unwrap().doors.into_iter();
    let doors: Vec<_> = doors.map(|it| (it.door, (it.admitted, it.inside))).collect();
    assert_eq!(doors, event.attendance_by_door(state.clock_ms()).into_iter().collect::<Vec<_>>());
}

/// Histories of a few bookings that are paid, transferred and scanned.
pub(super) fn door_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    let hold = (1_u64..4, 0_u64..60, seats());
    let action = || {
        prop_oneof![
            9 => (0_u8..8).prop_map(|choice| BookingAction::Next { choice }),
            1 => (0_u64..4, 0_u32..2).prop_map(|(key, place)| BookingAction::Unscan { key, place }),
            1 => (0_u64..4, 0_u32..2, off_by())
                .prop_map(|(key, place, version)| BookingAction::Scan { key, place, version }),
        ]
    };
    with_time_steps(prop_oneof![
        1 => Just(Op::Request(Request::Publish { event_no: 0 })),
        2 => hold.prop_map(|(user, key, seats)| {
            Op::Request(Request::Hold { event_no: 0, user, key, cart: seats_only_cart(seats) })
        }),
        12 => (0_u8..3, action())
            .prop_map(|(pick, action)| Op::Booking { event_no: 0, pick, by: Actor::Owner, action }),
        3 => door_op().prop_map(Op::Door),
    ])
}
