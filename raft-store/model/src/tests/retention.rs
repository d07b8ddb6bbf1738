//! Histories that span days, with garbage collection and archiving.

use super::ops::{action, cart};
use super::payments::{exchange_op, payment_op};
use super::waiting_rooms::waiting_room_op;
use super::*;

const DAY_MS: i64 = 86_400_000;

pub(super) fn retention_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    // Only the second event has a date, so only it can be archived.
    let event_no = || prop_oneof![1 => Just(0_usize), 2 => Just(1)];
    let action = prop_oneof![
        4 => Just(BookingAction::Release),
        8 => (0_u8..8).prop_map(|choice| BookingAction::Next { choice }),
        3 => action(),
    ];
    let op = prop_oneof![
        3 => event_no().prop_map(|event_no| Op::Request(Request::Publish { event_no })),
        1 => (event_no(), 0_u8..6).prop_map(|(event_no, choice)| Op::Request(match choice {
            0 => Request::Cancel { event_no },
            1 => Request::Lifecycle { event_no, action: LifecycleAction::End },
            2 => {
                Request::Lifecycle {
                    event_no,
                    action: LifecycleAction::Pause { reason: "rain".to_owned() },
                }
            }
            _ => Request::Lifecycle { event_no, action: LifecycleAction::Resume },
        })),
        14 => (event_no(), 1_u64..4, 0_u64..40, cart()).prop_map(|(event_no, user, key, cart)| {
            Op::Request(Request::Hold { event_no, user, key, cart })
        }),
        18 => (event_no(), any::<u8>(), action)
            .prop_map(|(event_no, pick, action)| {
                Op::Booking { event_no, pick, by: Actor::Owner, action }
            }),
        10 => (event_no(), 1_u32..9)
            .prop_map(|(event_no, max)| Op::Request(Request::CollectGarbage { event_no, max })),
        2 => (1_u32..4).prop_map(|max| Op::Sweep { max }),
        2 => (1_u32..4).prop_map(|max| Op::Request(Request::ProcessLifecycle { max })),
        2 => payment_op().prop_map(Op::Payment),
        1 => exchange_op(),
        2 => waiting_room_op().prop_map(|op| Op::WaitingRoom { event_no: 1, op }),
        2 => (event_no(), waitlists::waitlist_op())
            .prop_map(|(event_no, op)| Op::Waitlist { event_no, op }),
        2 => (event_no(), terms::terms_op()).prop_map(|(event_no, op)| Op::Terms { event_no, op }),
        1 => Just(Op::Restart),
    ];
    let advance_ms = prop_oneof![
        50 => 0_i64..700,
        6 => 3_000_i64..11_000,
        2 => Just(601_000_i64),
        4 => Just(DAY_MS),
        1 => Just(31 * DAY_MS),
    ];
    prop::collection::vec((advance_ms, op), 1..160).boxed()
}
