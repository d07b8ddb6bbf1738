//! Terms of sale, sent to both the inventory and the model.

use rowlock_types::attributes::{AttributePatch, RUN, RUN_CLAIMED_TIME, TRANSFERS_OFF};
use rowlock_types::money::season_records::{self, SeasonChannel, SeasonCommand};
use rowlock_types::terms::{
    Capacity as RealCapacity, Channel as RealChannel, Day, Discount, Fee as RealFee, FeeKind,
    Limits, Promotion as RealPromotion, RefundPolicy as RealRefundPolicy, Tax as RealTax,
    TicketType as RealTicketType, TypePrice,
};

use super::ops::{access_code, cart, party, places, with_time_steps};
use super::*;
use crate::data::{DateSeason, EventRecord};

/// An operation on the terms. The booking for a promotion is chosen later.
#[derive(Clone, Debug)]
pub(super) enum TermsOp {
    Request(TermsRequest),
    ApplyPromotion { pick: u8, code: String },
}

pub(super) fn amount() -> impl Strategy<Value = Amount> {
    prop_oneof![
        (0_u64..8).prop_map(Amount::PerPlace),
        (0_u64..25).prop_map(Amount::PerBooking),
        prop_oneof![Just(0_u64), Just(333), Just(1_250), Just(5_000), Just(10_000)]
            .prop_map(Amount::Share),
    ]
}

pub(super) fn category() -> impl Strategy<Value = Option<usize>> {
    prop_oneof![3 => Just(None), 1 => Just(Some(0)), 1 => Just(Some(1))]
}

fn channel_name() -> impl Strategy<Value = String> {
    prop_oneof![4 => Just("fans"), 2 => Just("crew"), 1 => Just("none")].prop_map(str::to_owned)
}

fn code() -> impl Strategy<Value = String> {
    prop_oneof![3 => Just("spring"), 2 => Just("two"), 1 => Just("what"), 1 => Just("")]
        .prop_map(str::to_owned)
}

fn few_seats() -> impl Strategy<Value = Vec<u32>> {
    prop::collection::btree_set(0..=SEATS, 1..5).prop_map(|set| set.into_iter().collect())
}

/// Generates a limit: usually 0 (no limit), otherwise a value below `end`.
fn small_limit(end: u32) -> impl Strategy<Value = u32> {
    prop_oneof![3 => Just(0), 2 => 1..end]
}

pub(super) fn promotion() -> impl Strategy<Value = Promotion> {
    // Few codes, so that one may be added again, with the same terms or others.
    let code = prop_oneof![Just("spring"), Just("two")].prop_map(str::to_owned);
    let until = prop_oneof![4 => Just(0_u64), 1 => Just(15_000_u64)];
    (code, amount(), category(), small_limit(3), small_limit(3), 0_u32..3, until).prop_map(
        |(code, discount, category, uses, uses_per_user, places_min, until_ms)| Promotion {
            code,
            discount,
            category,
            uses,
            uses_per_user,
            places_min,
            until_ms,
            closed: false,
        },
    )
}

fn channel() -> impl Strategy<Value = Channel> {
    let name = prop_oneof![2 => Just("fans"), 1 => Just("crew")].prop_map(str::to_owned);
    let opens = prop_oneof![2 => Just(0_u64), 1 => Just(200_u64), 1 => Just(5_000_u64)];
    let closes = prop_oneof![2 => Just(0_u64), 1 => Just(9_000_u64), 1 => Just(25_000_u64)];
    let times = (opens, closes);
    let quota = || prop_oneof![2 => Just(0_u32), 2 => 1_u32..5];
    (name, times, small_limit(5), quota(), quota()).prop_map(|(name, times, max, even, odd)| {
        Channel {
            name,
            opens_ms: times.0,
            closes_ms: times.1,
            // A channel's quotas must not exceed its limit.
            max: if max == 0 { 0 } else { max.max(even + odd) },
            quotas: [(0, even), (1, odd)].into_iter().filter(|(_, count)| *count > 0).collect(),
            released: false,
        }
    })
}

/// The first event has no date, so the notice sets the time at which refunds end.
fn set_refund_policy() -> impl Strategy<Value = TermsRequest> {
    let notice = prop_oneof![3 => Just(0_u64), 2 => Just(u64::MAX - 20_000)];
    prop::option::weighted(0.8, (notice, amount())).prop_map(TermsRequest::RefundPolicy)
}

pub(super) fn refund_policy_op() -> impl Strategy<Value = Op> {
    set_refund_policy().prop_map(|request| Op::Terms { event_no: 0, op: TermsOp::Request(request) })
}

pub(super) fn refund_policy(policy: RealRefundPolicy) -> RefundPolicy {
    let amount = match policy.fee {
        FeeKind::PerPlace(fee) => Amount::PerPlace(fee),
        FeeKind::PerBooking(fee) => Amount::PerBooking(fee),
        FeeKind::Share(share) | FeeKind::RoundedShare(share) => Amount::Share(share.into()),
    };
    (policy.notice_ms, amount)
}

pub(super) fn tax() -> impl Strategy<Value = Tax> {
    let rate = prop_oneof![Just(10_000_u64), Just(20_000), Just(8_875), Just(0)];
    let scope = prop_oneof![
        2 => Just(TaxScope::All),
        2 => Just(TaxScope::Category(0)),
        1 => Just(TaxScope::Category(1)),
        1 => Just(TaxScope::Fees),
    ];
    (rate, any::<bool>(), scope)
}

pub(super) fn ticket_types() -> impl Strategy<Value = Vec<TicketType>> {
    let fixed = prop_oneof![1 => Just(Vec::new()), 1 => Just(vec![6, 0]), 1 => Just(vec![0, 9])];
    let share = prop_oneof![Just(10_000_u64), Just(5_000), Just(3_333), Just(0)];
    let ticket_type = (fixed, share, small_limit(3), prop::bool::weighted(0.3));
    prop::collection::vec(ticket_type, 0..4).prop_map(|ticket_types| {
        let named = ["adult", "child", "carer"].into_iter().zip(ticket_types);
        let ticket_type = |(name, (fixed, share, max, companion)): (&str, _)| TicketType {
            name: name.to_owned(),
            fixed,
            share,
            max,
            companion,
        };
        named.map(ticket_type).collect()
    })
}

/// Capacities for Friday and Saturday, each with its ticket types and usually with a validity day.
fn capacities(max: u32) -> impl Strategy<Value = Vec<Capacity>> {
    let types = prop::sample::subsequence(vec!["adult", "child", "carer"], 1..=3);
    prop::collection::vec((0..max, types, prop::bool::weighted(0.7)), 0..3).prop_map(|capacities| {
        let days = [("friday", (0, 15_000)), ("saturday", (15_000, 2_000_000))];
        let capacity =
            |((name, day), (max, types, dated)): ((&str, _), (u32, Vec<&str>, bool))| Capacity {
                name: name.to_owned(),
                max,
                ticket_types: types.into_iter().map(str::to_owned).collect(),
                day: Some(day).filter(|_| dated),
            };
        days.into_iter().zip(capacities).map(capacity).collect()
    })
}

fn real_ticket_type(
    TicketType { name, fixed, share: part, max, companion }: TicketType,
) -> RealTicketType {
    let price =
        if fixed.is_empty() { TypePrice::Share(share(part)) } else { TypePrice::Fixed(fixed) };
    let condition = String::new();
    RealTicketType { name, condition, price, per_booking_max: max, companion }
}

fn real_tax((rate, on_top, scope): Tax) -> RealTax {
    let (categories, fees) = match scope {
        TaxScope::All => (Vec::new(), Vec::new()),
        TaxScope::Category(category) => (categories(Some(category)), Vec::new()),
        TaxScope::Fees => (Vec::new(), vec!["service".to_owned()]),
    };
    RealTax { name: "VAT".into(), rate: share(rate), included: !on_top, categories, fees }
}

/// Sets fees, taxes or a refund policy.
pub(super) fn pricing_op() -> impl Strategy<Value = TermsOp> {
    let fees = prop::collection::vec((amount(), category()), 1..3).prop_map(TermsRequest::Fees);
    let taxes = prop::collection::vec(tax(), 1..4).prop_map(TermsRequest::Taxes);
    prop_oneof![fees, taxes, set_refund_policy()].prop_map(TermsOp::Request)
}

pub(super) fn terms_op() -> impl Strategy<Value = TermsOp> {
    let limits = (small_limit(4), small_limit(5), small_limit(4), any::<bool>());
    let access_codes = prop_oneof![
        2 => Just((String::from("fans"), vec!["fan", "fan2"])),
        1 => Just((String::from("crew"), vec!["crew"])),
        1 => Just((String::from("fans"), vec!["fan"])),
    ];
    let request = prop_oneof![
        3 => limits.prop_map(|(order, held, lapsed, no_orphans)| {
            TermsRequest::Limits { order, held, lapsed, no_orphans }
        }),
        3 => prop::collection::vec((amount(), category()), 0..3).prop_map(TermsRequest::Fees),
        3 => prop::collection::vec(tax(), 0..4).prop_map(TermsRequest::Taxes),
        3 => ticket_types().prop_map(TermsRequest::TicketTypes),
        2 => capacities(12).prop_map(TermsRequest::Capacities),
        2 => set_refund_policy(),
        1 => prop_oneof![Just(vec![10, 20]), Just(vec![13, 7])].prop_map(TermsRequest::Prices),
        5 => channel().prop_map(TermsRequest::Channel),
        5 => (channel_name(), few_seats())
            .prop_map(|(channel, seats)| TermsRequest::AllocateSeats { channel, seats }),
        2 => few_seats().prop_map(|seats| TermsRequest::DeallocateSeats { seats }),
        1 => channel_name().prop_map(|channel| TermsRequest::ReleaseChannel { channel }),
        5 => (access_codes, small_limit(3)).prop_map(|((channel, access_codes), uses)| {
            let access_codes = access_codes.into_iter().map(str::to_owned).collect();
            TermsRequest::AddCodes { channel, uses, access_codes }
        }),
        1 => access_code().prop_map(|access_code| {
            TermsRequest::RevokeCode {
                access_code: if access_code.is_empty() { "fan2".to_owned() } else { access_code },
            }
        }),
        4 => promotion().prop_map(TermsRequest::AddPromotion),
        1 => code().prop_map(|code| {
            TermsRequest::ClosePromotion {
                code: if code.is_empty() { "two".to_owned() } else { code },
            }
        }),
    ];
    prop_oneof![
        3 => request.prop_map(TermsOp::Request),
        3 => (any::<u8>(), code()).prop_map(|(pick, code)| TermsOp::ApplyPromotion { pick, code }),
    ]
}

pub(super) fn resolve(model: &Model, event_no: usize, op: TermsOp) -> TermsRequest {
    match op {
        TermsOp::Request(request) => request,
        TermsOp::ApplyPromotion { pick, code } => {
            let bookings = &model.events[event_no].bookings;
            let back = usize::from(pick % 4);
            let number = u32::try_from((bookings.len() + 1).saturating_sub(back)).unwrap();
            let booking = (number as usize).checked_sub(1).and_then(|at| bookings.get(at));
            TermsRequest::ApplyPromotion { number, user: Actor::Owner.user(booking), code }
        }
    }
}

fn categories(category: Option<usize>) -> Vec<u8> {
    category.into_iter().map(|it| u8::try_from(it).unwrap()).collect()
}

fn share(share: u64) -> u32 {
    u32::try_from(share).unwrap()
}

fn fee_kind(amount: Amount) -> FeeKind {
    match amount {
        Amount::PerPlace(fee) => FeeKind::PerPlace(fee),
        Amount::PerBooking(fee) => FeeKind::PerBooking(fee),
        Amount::Share(it) => FeeKind::Share(share(it)),
    }
}

fn real_fee((amount, category): Fee) -> RealFee {
    RealFee { name: "service".to_owned(), kind: fee_kind(amount), categories: categories(category) }
}

fn real_indexes(indexes: &[usize]) -> Vec<u32> {
    indexes.iter().map(|&index| u32::try_from(index).unwrap()).collect()
}

fn record_command(event_no: usize, record: EventRecord) -> CommandKind {
    let event = event_id(event_no);
    let patch = match record {
        EventRecord::Season(DateSeason { name, concessions, is_closed }) => {
            let (season, channel) = (name.clone(), name);
            let season =
                Box::new(season_records::DateSeason { season, channel, concessions, is_closed });
            let channel = SeasonChannel::Unchanged;
            return CommandKind::Season(SeasonCommand::PutDate { event, season, channel });
        }
        EventRecord::TransfersOff(is_off) => {
            AttributePatch::default().set_or_remove(TRANSFERS_OFF, is_off.then_some("off"))
        }
        EventRecord::RunTime(time_ms) => AttributePatch::default()
            .set_or_remove(RUN, time_ms.map(|_| event))
            .set_or_remove(RUN_CLAIMED_TIME, time_ms),
    };
    CommandKind::SetAttributes { holder: event.into(), patch: patch.into() }
}

pub(super) fn command(
    harness: &Harness,
    event_no: usize,
    request: TermsRequest,
) -> (UserId, u64, CommandKind) {
    let event = event_id(event_no);
    let command = match request {
        TermsRequest::ApplyPromotion { number, user, code } => {
            let event_no = usize::try_from(event.0 - event_id(0).0).unwrap();
            let booking = harness.booking_id(event_no, number);
            let kind = CommandKind::Terms(TermsCommand::ApplyPromotion { booking, code });
            return (UserId(user.into()), 0, kind);
        }
        TermsRequest::Record(record) => return (SYSTEM, 0, record_command(event_no, record)),
        TermsRequest::Limits { order, held, lapsed, no_orphans } => TermsCommand::SetLimits {
            event,
            limits: Limits {
                places_per_order_max: order,
                held_places_max: held,
                lapsed_holds_max: lapsed,
                no_single_seats: no_orphans,
            },
        },
        TermsRequest::RefundPolicy(refund_policy) => {
            let policy =
                |(notice_ms, amount)| RealRefundPolicy { notice_ms, fee: fee_kind(amount) };
            TermsCommand::SetRefundPolicy { event, policy: refund_policy.map(policy) }
        }
        TermsRequest::Fees(fees) => {
            TermsCommand::SetFees { event, fees: fees.into_iter().map(real_fee).collect() }
        }
        TermsRequest::WaivableFees { fees, waivable } => {
            let fees = fees.into_iter().map(real_fee).collect();
            TermsCommand::SetWaivableFees { event, fees, waived: real_indexes(&waivable) }
        }
        TermsRequest::AdditionalTaxes { taxes, additional } => {
            let taxes = taxes.into_iter().map(real_tax).collect();
            TermsCommand::SetAdditionalTaxes { event, taxes, additional: real_indexes(&additional) }
        }
        TermsRequest::Taxes(taxes) => {
            TermsCommand::SetTaxes { event, taxes: taxes.into_iter().map(real_tax).collect() }
        }
        TermsRequest::TicketTypes(ticket_types) => {
            let types = ticket_types.into_iter().map(real_ticket_type).collect();
            TermsCommand::SetTicketTypes { event, types }
        }
        TermsRequest::Capacities(capacities) => {
            let day = |(from_ms, until_ms)| Day { from_ms, until_ms };
            let capacity =
                |Capacity { name, max: places, ticket_types: types, day: at }: Capacity| {
                    RealCapacity { name, places, types, day: at.map(day) }
                };
            let capacities = capacities.into_iter().map(capacity).collect();
            TermsCommand::SetCapacities { event, capacities }
        }
        TermsRequest::Prices(prices) => TermsCommand::Reprice { event, prices },
        TermsRequest::Channel(channel) => {
            let quota = |(category, count): (usize, u32)| (u8::try_from(category).unwrap(), count);
            let channel = Box::new(RealChannel {
                name: channel.name,
                opens_ms: channel.opens_ms,
                closes_ms: channel.closes_ms,
                places_max: channel.max,
                quotas: channel.quotas.into_iter().map(quota).collect(),
                released: false,
            });
            TermsCommand::PutChannel { event, channel }
        }
        TermsRequest::AllocateSeats { channel, seats } => {
            TermsCommand::KeepSeats { event, channel, seats }
        }
        TermsRequest::DeallocateSeats { seats } => TermsCommand::FreeSeats { event, seats },
        TermsRequest::ReleaseChannel { channel } => TermsCommand::ReleaseChannel { event, channel },
        TermsRequest::AddCodes { channel, uses, access_codes } => {
            TermsCommand::AddCodes { event, channel, uses_max: uses, codes: access_codes }
        }
        TermsRequest::RevokeCode { access_code } => {
            TermsCommand::RevokeCodes { event, codes: vec![access_code] }
        }
        TermsRequest::AddPromotion(promotion) => {
            let promotion = Box::new(RealPromotion {
                code: promotion.code,
                discount: match promotion.discount {
                    Amount::PerPlace(discount) => Discount::PerPlace(discount),
                    Amount::PerBooking(discount) => Discount::PerBooking(discount),
                    Amount::Share(it) => Discount::Share(share(it)),
                },
                categories: categories(promotion.category),
                uses_max: promotion.uses,
                uses_per_user_max: promotion.uses_per_user,
                places_min: promotion.places_min,
                from_ms: 0,
                until_ms: promotion.until_ms,
                closed: false,
            });
            TermsCommand::AddPromotion { event, promotion }
        }
        TermsRequest::ClosePromotion { code } => TermsCommand::ClosePromotion { event, code },
    };
    (SYSTEM, 0, CommandKind::Terms(command))
}

/// Histories of one event with terms of sale.
pub(super) fn terms_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    let hold = (1_u64..4, 0_u64..200, cart());
    let action = || (0_u8..8).prop_map(|choice| BookingAction::Next { choice });
    with_time_steps(prop_oneof![
        1 => Just(Op::Request(Request::Publish { event_no: 0 })),
        6 => hold.prop_map(|(user, key, cart)| {
            Op::Request(Request::Hold { event_no: 0, user, key, cart })
        }),
        6 => (0_u8..3, action())
            .prop_map(|(pick, action)| Op::Booking { event_no: 0, pick, by: Actor::Owner, action }),
        1 => (0_u8..3)
            .prop_map(|pick| {
                Op::Booking { event_no: 0, pick, by: Actor::Owner, action: BookingAction::Release }
            }),
        5 => terms_op().prop_map(|op| Op::Terms { event_no: 0, op }),
        2 => payments::exchange_op(),
        3 => payments::return_op(),
    ])
}

/// Histories in which more bookings want a promotion than may have it, which is rare by chance.
pub(super) fn promotion_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    let few = (0..SEATS - 1).prop_map(|seat| seats_only_cart(vec![seat]));
    let scarce = (promotion(), 1_u32..3).prop_map(|(promotion, uses)| {
        TermsOp::Request(TermsRequest::AddPromotion(Promotion { uses, places_min: 0, ..promotion }))
    });
    let apply =
        (any::<u8>(), code()).prop_map(|(pick, code)| TermsOp::ApplyPromotion { pick, code });
    with_time_steps(prop_oneof![
        1 => Just(Op::Request(Request::Publish { event_no: 0 })),
        4 => (1_u64..9, 0_u64..200, few).prop_map(|(user, key, cart)| {
            Op::Request(Request::Hold { event_no: 0, user, key, cart })
        }),
        1 => scarce.prop_map(|op| Op::Terms { event_no: 0, op }),
        6 => apply.prop_map(|op| Op::Terms { event_no: 0, op }),
        1 => (0_u8..3)
            .prop_map(|pick| {
                Op::Booking { event_no: 0, pick, by: Actor::Owner, action: BookingAction::Release }
            }),
    ])
}

/// Histories of promotions with a minimum number of places, in which some places are given back.
pub(super) fn group_promotion_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    let party = prop::collection::btree_set(0..SEATS, 2..5)
        .prop_map(|seats| seats_only_cart(seats.into_iter().collect()));
    let for_many = (promotion(), 2_u32..4).prop_map(|(promotion, places_min)| {
        TermsOp::Request(TermsRequest::AddPromotion(Promotion {
            uses: 0,
            uses_per_user: 0,
            until_ms: 0,
            places_min,
            ..promotion
        }))
    });
    let apply = (0_u8..3, code()).prop_map(|(pick, code)| TermsOp::ApplyPromotion { pick, code });
    let release =
        (0_u64..4, places()).prop_map(|(key, places)| BookingAction::ReleasePlaces { key, places });
    let action =
        prop_oneof![3 => release, 1 => (0_u8..8).prop_map(|choice| BookingAction::Next { choice })];
    with_time_steps(prop_oneof![
        1 => Just(Op::Request(Request::Publish { event_no: 0 })),
        4 => (1_u64..4, 0_u64..200, party).prop_map(|(user, key, cart)| {
            Op::Request(Request::Hold { event_no: 0, user, key, cart })
        }),
        2 => for_many.prop_map(|op| Op::Terms { event_no: 0, op }),
        5 => apply.prop_map(|op| Op::Terms { event_no: 0, op }),
        5 => (0_u8..3, action)
            .prop_map(|(pick, action)| Op::Booking { event_no: 0, pick, by: Actor::Owner, action }),
        1 => payments::exchange_op(),
        1 => payments::return_op(),
    ])
}

/// Histories of a two-day event: passes and day tickets share the few places of each day.
pub(super) fn multi_day_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    let terms = |request| Op::Terms { event_no: 0, op: TermsOp::Request(request) };
    let ticket_type = |name: &str| TicketType {
        name: name.to_owned(),
        fixed: Vec::new(),
        share: 10_000,
        max: 0,
        companion: false,
    };
    let all =
        terms(TermsRequest::TicketTypes(["adult", "child", "carer"].map(ticket_type).to_vec()));
    let hold = |user: std::ops::Range<u64>| (user, 0_u64..200, cart());
    let action = prop_oneof![
        14 => (0_u8..8).prop_map(|choice| BookingAction::Next { choice }),
        2 => Just(BookingAction::Release),
        2 => (0_u64..4, places())
            .prop_map(|(key, places)| BookingAction::ReleasePlaces { key, places }),
        1 => (0_u64..6)
            .prop_map(|key| BookingAction::Refund { key, places: Vec::new(), block: false }),
        4 => (0_u64..9).prop_map(|key| BookingAction::Scan { key, place: 0, version: 0 }),
    ];
    let ops = with_time_steps(prop_oneof![
        1 => Just(Op::Request(Request::Publish { event_no: 0 })),
        8 => hold(1..6).prop_map(|(user, key, cart)| {
            Op::Request(Request::Hold { event_no: 0, user, key, cart })
        }),
        3 => capacities(8).prop_map(move |capacities| terms(TermsRequest::Capacities(capacities))),
        16 => (0_u8..4, action)
            .prop_map(|(pick, action)| Op::Booking { event_no: 0, pick, by: Actor::Owner, action }),
        4 => payments::exchange_op(),
        3 => waitlists::waitlist_op().prop_map(|op| Op::Waitlist { event_no: 0, op }),
        4 => doors::door_op().prop_map(Op::Door),
        1 => Just(Op::Restart),
    ]);
    ops.prop_map(move |history| std::iter::once((0, all.clone())).chain(history).collect()).boxed()
}

/// Histories of a presale: one channel has a quota for most of a category, and another has a few allocated seats.
pub(super) fn presale_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    let channel = |name: &str, quotas: Vec<(usize, u32)>| {
        let (name, opens_ms, closes_ms) = (name.to_owned(), 0, 0);
        TermsRequest::Channel(Channel {
            name,
            opens_ms,
            closes_ms,
            max: 0,
            quotas,
            released: false,
        })
    };
    let crew = (0_usize..2, 4_u32..20).prop_map(move |quota| channel("crew", vec![quota]));
    let access_codes = || TermsRequest::AddCodes {
        channel: "fans".into(),
        uses: 0,
        access_codes: vec!["fan".into()],
    };
    let request = prop_oneof![
        1 => Just(channel("fans", Vec::new())),
        2 => Just(access_codes()),
        2 => crew,
        3 => few_seats()
            .prop_map(|seats| TermsRequest::AllocateSeats { channel: "fans".to_owned(), seats }),
        1 => few_seats().prop_map(|seats| TermsRequest::DeallocateSeats { seats }),
    ];
    let access_code = prop_oneof![3 => Just("fan"), 1 => Just("")].prop_map(str::to_owned);
    let best = (party(), 1_u32..4, access_code).prop_map(|(party, size, access_code)| {
        let party = Some(Party { size, ..party });
        Cart { seats_only: false, access_code, party, ..seats_only_cart(Vec::new()) }
    });
    with_time_steps(prop_oneof![
        1 => Just(Op::Request(Request::Publish { event_no: 0 })),
        4 => request.prop_map(|request| Op::Terms { event_no: 0, op: TermsOp::Request(request) }),
        8 => (1_u64..9, 0_u64..200, best).prop_map(|(user, key, cart)| {
            Op::Request(Request::Hold { event_no: 0, user, key, cart })
        }),
        2 => (0_u8..3)
            .prop_map(|pick| {
                Op::Booking { event_no: 0, pick, by: Actor::Owner, action: BookingAction::Release }
            }),
    ])
}
