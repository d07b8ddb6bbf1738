//! Strategies that generate random operations. Reordering them changes the history that each seed gives.

use super::consumers::ConsumerOp;
use super::doors::{DoorOp, door_op};
use super::payments::{PaymentOp, payment_op};
use super::terms::{TermsOp, terms_op};
use super::waiting_rooms::{WaitingRoomOp, waiting_room_op};
use super::waitlists::{WaitlistOp, waitlist_op};
use super::*;

/// A generated operation. The harness turns it into a request by looking at the current state.
#[derive(Clone, Debug)]
pub(super) enum Op {
    Request(Request),
    Booking { event_no: usize, pick: u8, by: Actor, action: BookingAction },
    WaitingRoom { event_no: usize, op: WaitingRoomOp },
    Door(DoorOp),
    Payment(PaymentOp),
    Seller(moves::Dice),
    Purchase(moves::Dice),
    RefundReport(moves::Dice),
    LostRefund(moves::Dice),
    Order(moves::Dice),
    Season(moves::Dice),
    WaiveFees(moves::Dice),
    DeskRefund(moves::Dice),
    Consumer(ConsumerOp),
    Email(EmailRequest),
    Waitlist { event_no: usize, op: WaitlistOp },
    Terms { event_no: usize, op: TermsOp },
    Plan(plan_changes::PlanEdit),
    Sweep { max: u32 },
    Restart,
}

/// An action on an existing booking. Most are valid; `off_by` makes one invalid.
#[derive(Clone, Debug)]
pub(super) enum BookingAction {
    /// Stands for a request that advances the booking. Without it, the later states would be rare.
    Next {
        choice: u8,
    },
    Release,
    BeginPayment {
        key: u64,
        off_by: u32,
    },
    AttachIntent {
        off_by: u32,
        intent: String,
    },
    ConfirmPayment {
        off_by: u32,
        intent: String,
    },
    FailPayment {
        off_by: u32,
    },
    Extend {
        key: u64,
    },
    ReleasePlaces {
        key: u64,
        places: Vec<u32>,
    },
    Refund {
        key: u64,
        places: Vec<u32>,
        block: bool,
    },
    SettleRefund {
        refund: u32,
        name: u8,
    },
    Transfer {
        place: u32,
        version: u32,
        to: u64,
    },
    Scan {
        key: u64,
        place: u32,
        version: u32,
    },
    Unscan {
        key: u64,
        place: u32,
    },
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Actor {
    Owner,
    Stranger,
    Cluster,
}

impl Actor {
    pub(super) fn user(self, booking: Option<&Booking>) -> u64 {
        match self {
            // An imported booking belongs to its seller.
            Self::Owner if booking.is_some_and(|booking| booking.user == IMPORTED) => 0,
            Self::Owner => booking.map_or(1, |booking| booking.user),
            Self::Stranger => 77,
            Self::Cluster => 0,
        }
    }
}

pub(super) fn off_by() -> impl Strategy<Value = u32> {
    prop_oneof![8 => Just(0_u32), 1 => Just(1)]
}

pub(super) fn intent() -> impl Strategy<Value = String> {
    prop_oneof![6 => Just("pi_1"), 2 => Just("pi_2")].prop_map(str::to_owned)
}

/// Generates a few place numbers, sometimes including one that the booking does not have.
pub(super) fn places() -> impl Strategy<Value = Vec<u32>> {
    prop::collection::btree_set(0_u32..4, 1..3).prop_map(|set| set.into_iter().collect())
}

pub(super) fn party() -> impl Strategy<Value = Party> {
    let adjacency = prop_oneof![
        2 => Just(Adjacency::Preferred),
        1 => Just(Adjacency::SameRow),
        2 => Just(Adjacency::Adjacent),
    ];
    let size = prop_oneof![6 => 1_u32..5, 2 => 5_u32..12, 1 => 30_u32..40];
    let categories = prop_oneof![
        4 => Just(Vec::new()), 2 => Just(vec![0]), 2 => Just(vec![1]), 1 => Just(vec![1, 0])
    ];
    let sections = prop_oneof![6 => Just(Vec::new()), 1 => Just(vec![0]), 1 => Just(vec![1])];
    let price_max = prop_oneof![6 => Just(None), 1 => Just(Some(15)), 1 => Just(Some(1))];
    let accessible = prop_oneof![6 => Just(false), 1 => Just(true)];
    (size, categories, sections, price_max, adjacency, accessible).prop_map(
        |(size, categories, sections, price_max, adjacency, accessible)| Party {
            size,
            categories,
            sections,
            price_max,
            adjacency,
            accessible,
        },
    )
}

pub(super) fn access_code() -> impl Strategy<Value = String> {
    let known =
        prop_oneof![2 => Just("fan"), 1 => Just("fan2"), 1 => Just("crew"), 1 => Just("no")];
    prop_oneof![5 => Just(String::new()), 2 => known.prop_map(str::to_owned)]
}

pub(super) fn seats_only_cart(seats: Vec<u32>) -> Cart {
    let (areas, ticket_types, access_code) = (Vec::new(), Vec::new(), String::new());
    Cart {
        seats_only: true,
        seats,
        party: None,
        areas,
        ticket_types,
        access_code,
        desk: false,
        season: None,
    }
}

pub(super) fn cart() -> impl Strategy<Value = Cart> {
    let few = prop::collection::btree_set(0..SEATS, 0..3);
    let few = few.prop_map(|set| set.into_iter().collect::<Vec<u32>>());
    let seats_too = prop_oneof![3 => Just(Vec::new()), 1 => few];
    let lawn = prop_oneof![
        4 => Just(Vec::new()), 3 => (1_u32..4).prop_map(|count| vec![(0_u16, count)]),
        1 => Just(vec![(7_u16, 1_u32)])
    ];
    let desk = prop::bool::weighted(0.2);
    prop_oneof![
        3 => seats().prop_map(seats_only_cart),
        4 => (
            seats_too,
            prop::option::weighted(0.8, party()),
            lawn,
            access_code(),
            desk,
            ticket_types(),
        )
            .prop_map(|(seats, party, areas, access_code, desk, ticket_types)| {
                let types_for = |count| ticket_types.iter().cycle().take(count).cloned().collect();
                let cart =
                    Cart {
                        seats_only: false,
                        seats,
                        party,
                        areas,
                        ticket_types: Vec::new(),
                        access_code,
                        desk,
                        season: None,
                    };
                Cart { ticket_types: types_for(cart.quantity()), ..cart }
            }),
    ]
}

/// Generates ticket type names to assign to a cart's places in turn. The list is usually empty.
fn ticket_types() -> impl Strategy<Value = Vec<String>> {
    let ticket_type = prop_oneof![
        3 => Just("adult"), 3 => Just("child"), 2 => Just("carer"), 1 => Just("")
    ];
    let some = prop::collection::vec(ticket_type.prop_map(str::to_owned), 1..4);
    prop_oneof![3 => Just(Vec::new()), 2 => some]
}

pub(super) fn seats() -> impl Strategy<Value = Vec<u32>> {
    prop_oneof![
        24 => prop::collection::btree_set(0..SEATS, 1..4).prop_map(|set| set.into_iter().collect()),
        1 => prop::collection::vec(0..SEATS + 2, 0..5),
        // More seats than a hold may have.
        1 => Just((0..=100).collect::<Vec<u32>>()),
    ]
}

pub(super) fn action() -> impl Strategy<Value = BookingAction> {
    prop_oneof![
        20 => (0_u8..8).prop_map(|choice| BookingAction::Next { choice }),
        2 => Just(BookingAction::Release),
        6 => (0_u64..3, off_by())
            .prop_map(|(key, off_by)| BookingAction::BeginPayment { key, off_by }),
        6 => (off_by(), intent())
            .prop_map(|(off_by, intent)| BookingAction::AttachIntent { off_by, intent }),
        4 => (off_by(), intent())
            .prop_map(|(off_by, intent)| BookingAction::ConfirmPayment { off_by, intent }),
        3 => off_by().prop_map(|off_by| BookingAction::FailPayment { off_by }),
        2 => (1_u64..3).prop_map(|key| BookingAction::Extend { key }),
        3 => (0_u64..4, places())
            .prop_map(|(key, places)| BookingAction::ReleasePlaces { key, places }),
        3 => (0_u64..6, prop_oneof![3 => places(), 1 => Just(Vec::new())], any::<bool>())
            .prop_map(|(key, places, block)| BookingAction::Refund { key, places, block }),
        2 => (0_u32..2, 0_u8..2)
            .prop_map(|(refund, name)| BookingAction::SettleRefund { refund, name }),
        3 => (0_u32..3, off_by(), 1_u64..4)
            .prop_map(|(place, version, to)| BookingAction::Transfer { place, version, to }),
        3 => (0_u64..4, 0_u32..4, off_by())
            .prop_map(|(key, place, version)| BookingAction::Scan { key, place, version }),
        1 => (0_u64..4, 0_u32..3).prop_map(|(key, place)| BookingAction::Unscan { key, place }),
    ]
}

/// Area, number of places to block, and reason. Most values leave the area on sale.
fn place_block() -> impl Strategy<Value = (u16, u32, String)> {
    let area = prop_oneof![9 => Just(0_u16), 1 => Just(7)];
    let count = prop_oneof![3 => Just(0_u32), 2 => 1..LAWN + 2];
    let reason = prop_oneof![2 => Just(HOUSE_REASON), 1 => Just("stage")].prop_map(str::to_owned);
    (area, count, reason)
}

/// Generates an event update. Most change a single field, and keep the event on sale.
fn event_update() -> impl Strategy<Value = EventUpdate> {
    let maybe = |weight| move |it: BoxedStrategy<u64>| prop::option::weighted(weight, it);
    let opens_ms = maybe(0.2)((0_u64..5_000).boxed());
    let later = (20_000_u64..60_000).boxed();
    let date_ms = maybe(0.3)(prop_oneof![1 => later, 4 => Just(2_000_000)].boxed());
    let ttl_ms = maybe(0.4)(prop_oneof![Just(5_000_u64), Just(10_000), Just(20_000)].boxed());
    let limit = prop::option::weighted(0.4, prop_oneof![4 => Just(0), 1 => 1_u32..7]);
    (opens_ms, date_ms, ttl_ms, limit).prop_map(|(opens_ms, date_ms, ttl_ms, limit)| EventUpdate {
        opens_ms,
        date_ms,
        ttl_ms,
        limit,
    })
}

pub(super) fn op() -> impl Strategy<Value = Op> {
    // There are few users, keys and seats, so that requests often collide.
    let event_no = || 0_usize..2;
    let by =
        prop_oneof![8 => Just(Actor::Owner), 1 => Just(Actor::Stranger), 1 => Just(Actor::Cluster)];
    let prices = prop_oneof![Just(vec![10, 20]), Just(vec![11, 22])];
    prop_oneof![
        4 => event_no().prop_map(|event_no| Op::Request(Request::Publish { event_no })),
        1 => (event_no(), 0_u8..5).prop_map(|(event_no, choice)| Op::Request(match choice {
            0 => Request::Cancel { event_no },
            _ => Request::Publish { event_no },
        })),
        1 => (event_no(), 0_u8..8, 0_u64..40_000).prop_map(|(event_no, choice, at)| {
            let action = match choice {
                0 | 1 => LifecycleAction::Pause { reason: format!("rain {choice}") },
                2..=5 => LifecycleAction::Resume,
                6 => LifecycleAction::SetEnd { ends_ms: if at < 20_000 { 0 } else { at } },
                _ if at < 10_000 => LifecycleAction::End,
                _ if at < 30_000 => LifecycleAction::SetDeskEnd { ends_ms: at },
                _ => LifecycleAction::Resume,
            };
            Op::Request(Request::Lifecycle { event_no, action })
        }),
        1 => (1_u32..4).prop_map(|max| Op::Request(Request::ProcessLifecycle { max })),
        1 => (event_no(), prices).prop_map(|(event_no, prices)| {
            Op::Request(Request::Reprice { event_no, prices })
        }),
        1 => (event_no(), event_update())
            .prop_map(|(event_no, to)| Op::Request(Request::UpdateEvent { event_no, to })),
        20 => (event_no(), 1_u64..4, 0_u64..60, cart()).prop_map(|(event_no, user, key, cart)| {
            Op::Request(Request::Hold { event_no, user, key, cart })
        }),
        2 => (event_no(), seats(), any::<bool>()).prop_map(|(event_no, seats, block)| {
            let seats: Vec<u32> = seats.into_iter().collect::<BTreeSet<_>>().into_iter().collect();
            Op::Request(if block {
                Request::Block { event_no, seats }
            } else {
                Request::Unblock { event_no, seats }
            })
        }),
        1 => (event_no(), place_block()).prop_map(|(event_no, (area, count, reason))| {
            Op::Request(Request::BlockPlaces { event_no, area, count, reason })
        }),
        40 => (event_no(), any::<u8>(), by, action()).prop_map(|(event_no, pick, by, action)| {
            Op::Booking { event_no, pick, by, action }
        }),
        // Only for the second event, since a waiting room keeps most buyers out.
        3 => waiting_room_op().prop_map(|op| Op::WaitingRoom { event_no: 1, op }),
        5 => door_op().prop_map(Op::Door),
        5 => payment_op().prop_map(Op::Payment),
        4 => (event_no(), waitlist_op()).prop_map(|(event_no, op)| Op::Waitlist { event_no, op }),
        3 => (event_no(), terms_op()).prop_map(|(event_no, op)| Op::Terms { event_no, op }),
        2 => (1_u32..4).prop_map(|max| Op::Sweep { max }),
        1 => (event_no(), 1_u32..4).prop_map(|(event_no, max)| {
            Op::Request(Request::CollectGarbage { event_no, max })
        }),
        1 => Just(Op::Restart),
    ]
}

/// Histories of all operations. The clock mostly advances a little. It sometimes goes back, or jumps past the expiry of
/// a hold, a payment or an idempotency key.
pub(super) fn history() -> BoxedStrategy<Vec<(i64, Op)>> {
    with_time_steps(op())
}

pub(super) fn with_time_steps(
    op: impl Strategy<Value = Op> + 'static,
) -> BoxedStrategy<Vec<(i64, Op)>> {
    let advance_ms = prop_oneof![
        60 => 0_i64..700,
        6 => 3_000_i64..11_000,
        1 => Just(311_000_i64),
        1 => Just(601_000_i64),
        4 => -2_000_i64..0,
    ];
    prop::collection::vec((advance_ms, op), 1..160).boxed()
}

/// Returns an action that suits the booking's state. `choice` selects among the alternatives.
pub(super) fn next_action(booking: Option<&Booking>, choice: u8) -> BookingAction {
    let Some(booking) = booking else { return BookingAction::Release };
    let intent =
        || if booking.intent.is_empty() { "pi_1".to_owned() } else { booking.intent.clone() };
    match booking.state {
        BookingState::Held => BookingAction::BeginPayment { key: choice.into(), off_by: 0 },
        BookingState::Paying if booking.intent.is_empty() => {
            BookingAction::AttachIntent { off_by: 0, intent: intent() }
        }
        BookingState::Paying if choice < 3 => BookingAction::FailPayment { off_by: 0 },
        BookingState::Confirmed if choice < 4 => {
            BookingAction::Scan { key: choice.into(), place: u32::from(choice % 2), version: 0 }
        }
        BookingState::Confirmed if choice == 4 => {
            BookingAction::Transfer { place: 0, version: 0, to: 2 }
        }
        BookingState::Confirmed if choice < 7 => {
            BookingAction::Refund { key: 1, places: vec![0], block: false }
        }
        BookingState::RefundDue if choice < 4 => {
            BookingAction::SettleRefund { refund: 0, name: choice / 2 }
        }
        BookingState::Paying
        | BookingState::Capturing
        | BookingState::Confirmed
        | BookingState::Released
        | BookingState::Expired
        | BookingState::RefundDue
        | BookingState::Refunded => BookingAction::ConfirmPayment { off_by: 0, intent: intent() },
    }
}

/// Inserts a few of `op` into each history.
pub(super) fn with_inserted(
    histories: impl Strategy<Value = Vec<(i64, Op)>> + 'static,
    op: impl Strategy<Value = Op> + 'static,
) -> BoxedStrategy<Vec<(i64, Op)>> {
    let inserted = prop::collection::vec((any::<prop::sample::Index>(), op), 1..12);
    (histories, inserted)
        .prop_map(|(mut history, inserted)| {
            for (at, op) in inserted {
                history.insert(at.index(history.len() + 1), (0, op));
            }
            history
        })
        .boxed()
}

/// Adds up to `count_max` of `op` after each step of a history, and cuts off a long history.
pub(super) fn with_interleaved(
    histories: impl Strategy<Value = Vec<(i64, Op)>> + 'static,
    op: impl Strategy<Value = Op> + 'static,
    count_max: usize,
) -> BoxedStrategy<Vec<(i64, Op)>> {
    let added = prop::collection::vec(prop::collection::vec(op, 0..=count_max), 80);
    (histories, added)
        .prop_map(|(steps, added)| {
            let mut history = Vec::new();
            for (step, ops) in steps.into_iter().zip(added) {
                history.push(step);
                history.extend(ops.into_iter().map(|op| (0, op)));
            }
            history
        })
        .boxed()
}
