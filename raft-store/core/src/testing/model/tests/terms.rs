//! Terms of sale, sent to both the inventory and the model.

use rowlock_types::terms::{
    Capacity, Channel, Day, Discount, Fee, FeeKind, Limits, Promotion, RefundPolicy, Tax,
    TicketType, TypePrice,
};

use super::ops::{basket, party, places, timed, word};
use super::*;

/// Request about terms, before its booking is known.
#[derive(Clone, Debug)]
pub(super) enum TermsWish {
    Ask(TermsAsk),
    Apply { pick: u8, code: String },
}

fn sum() -> impl Strategy<Value = Sum> {
    prop_oneof![
        (0_u64..8).prop_map(Sum::Each),
        (0_u64..25).prop_map(Sum::Once),
        prop_oneof![Just(0_u64), Just(333), Just(1_250), Just(5_000), Just(10_000)]
            .prop_map(Sum::Share),
    ]
}

fn category() -> impl Strategy<Value = Option<usize>> {
    prop_oneof![3 => Just(None), 1 => Just(Some(0)), 1 => Just(Some(1))]
}

fn way_name() -> impl Strategy<Value = String> {
    prop_oneof![4 => Just("fans"), 2 => Just("crew"), 1 => Just("none")].prop_map(str::to_owned)
}

fn code() -> impl Strategy<Value = String> {
    prop_oneof![3 => Just("spring"), 2 => Just("two"), 1 => Just("what"), 1 => Just("")]
        .prop_map(str::to_owned)
}

fn few_seats() -> impl Strategy<Value = Vec<u32>> {
    prop::collection::btree_set(0..=SEATS, 1..5).prop_map(|set| set.into_iter().collect())
}

/// Usually no limit, otherwise a small one.
fn most(end: u32) -> impl Strategy<Value = u32> {
    prop_oneof![3 => Just(0), 2 => 1..end]
}

fn deal() -> impl Strategy<Value = Deal> {
    // Few codes, so that one may be added again, with the same terms or others.
    let code = prop_oneof![Just("spring"), Just("two")].prop_map(str::to_owned);
    let until = prop_oneof![4 => Just(0_u64), 1 => Just(15_000_u64)];
    (code, sum(), category(), most(3), most(3), 0_u32..3, until).prop_map(
        |(code, off, category, uses, uses_each, least, until_ms)| Deal {
            code,
            off,
            category,
            uses,
            uses_each,
            least,
            until_ms,
            closed: false,
        },
    )
}

fn way() -> impl Strategy<Value = Way> {
    let name = prop_oneof![2 => Just("fans"), 1 => Just("crew")].prop_map(str::to_owned);
    let opens = prop_oneof![2 => Just(0_u64), 1 => Just(200_u64), 1 => Just(5_000_u64)];
    let closes = prop_oneof![2 => Just(0_u64), 1 => Just(9_000_u64), 1 => Just(25_000_u64)];
    let times = (opens, closes);
    let quota = || prop_oneof![2 => Just(0_u32), 2 => 1_u32..5];
    (name, times, most(5), quota(), quota()).prop_map(|(name, times, most, even, odd)| Way {
        name,
        opens_ms: times.0,
        closes_ms: times.1,
        // A channel never keeps more than it may sell.
        most: if most == 0 { 0 } else { most.max(even + odd) },
        quotas: [(0, even), (1, odd)].into_iter().filter(|(_, count)| *count > 0).collect(),
        over: false,
    })
}

/// The first event has no date, so the notice sets the time at which refunds end.
fn agree() -> impl Strategy<Value = TermsAsk> {
    let notice = prop_oneof![3 => Just(0_u64), 2 => Just(u64::MAX - 20_000)];
    prop::option::weighted(0.8, (notice, sum())).prop_map(TermsAsk::Agree)
}

pub(super) fn agree_wish() -> impl Strategy<Value = Wish> {
    agree().prop_map(|ask| Wish::Terms { event: 0, wish: TermsWish::Ask(ask) })
}

pub(super) fn agreed(policy: RefundPolicy) -> Agreed {
    let sum = match policy.fee {
        FeeKind::PerPlace(fee) => Sum::Each(fee),
        FeeKind::PerBooking(fee) => Sum::Once(fee),
        FeeKind::Share(share) | FeeKind::RoundedShare(share) => Sum::Share(share.into()),
    };
    (policy.notice_ms, sum)
}

fn levy() -> impl Strategy<Value = Levy> {
    let rate = prop_oneof![Just(10_000_u64), Just(20_000), Just(8_875), Just(0)];
    let on = prop_oneof![
        2 => Just(On::All), 2 => Just(On::Category(0)), 1 => Just(On::Category(1)), 1 => Just(On::Fees)
    ];
    (rate, any::<bool>(), on)
}

fn sorts() -> impl Strategy<Value = Vec<Sort>> {
    let fixed = prop_oneof![1 => Just(Vec::new()), 1 => Just(vec![6, 0]), 1 => Just(vec![0, 9])];
    let share = prop_oneof![Just(10_000_u64), Just(5_000), Just(3_333), Just(0)];
    let sort = (fixed, share, most(3), prop::bool::weighted(0.3));
    prop::collection::vec(sort, 0..4).prop_map(|sorts| {
        let named = ["adult", "child", "carer"].into_iter().zip(sorts);
        let sort = |(name, (fixed, share, most, along)): (&str, _)| Sort {
            name: name.to_owned(),
            fixed,
            share,
            most,
            along,
        };
        named.map(sort).collect()
    })
}

/// Capacities for Friday and Saturday: the ticket types that count on each, and usually its times.
fn caps(most: u32) -> impl Strategy<Value = Vec<Cap>> {
    let types = prop::sample::subsequence(vec!["adult", "child", "carer"], 1..=3);
    prop::collection::vec((0..most, types, prop::bool::weighted(0.7)), 0..3).prop_map(|caps| {
        let days = [("friday", (0, 15_000)), ("saturday", (15_000, 2_000_000))];
        let cap = |((name, day), (most, types, dated)): ((&str, _), (u32, Vec<&str>, bool))| Cap {
            name: name.to_owned(),
            most,
            sorts: types.into_iter().map(str::to_owned).collect(),
            day: Some(day).filter(|_| dated),
        };
        days.into_iter().zip(caps).map(cap).collect()
    })
}

fn ticket_type(Sort { name, fixed, share: part, most, along }: Sort) -> TicketType {
    let price =
        if fixed.is_empty() { TypePrice::Share(share(part)) } else { TypePrice::Fixed(fixed) };
    let condition = String::new();
    TicketType { name, condition, price, per_booking_max: most, companion: along }
}

fn tax((rate, on_top, on): Levy) -> Tax {
    let (categories, fees) = match on {
        On::All => (Vec::new(), Vec::new()),
        On::Category(category) => (categories(Some(category)), Vec::new()),
        On::Fees => (Vec::new(), vec!["service".to_owned()]),
    };
    Tax { name: "VAT".into(), rate: share(rate), included: !on_top, categories, fees }
}

pub(super) fn terms_wish() -> impl Strategy<Value = TermsWish> {
    let limits = (most(4), most(5), most(4), any::<bool>());
    let words = prop_oneof![
        2 => Just((String::from("fans"), vec!["fan", "fan2"])),
        1 => Just((String::from("crew"), vec!["crew"])),
        1 => Just((String::from("fans"), vec!["fan"])),
    ];
    let ask = prop_oneof![
        3 => limits.prop_map(|(order, held, lapsed, no_singles)| {
            TermsAsk::Limits { order, held, lapsed, no_singles }
        }),
        3 => prop::collection::vec((sum(), category()), 0..3).prop_map(TermsAsk::Fees),
        3 => prop::collection::vec(levy(), 0..4).prop_map(TermsAsk::Levies),
        3 => sorts().prop_map(TermsAsk::Sorts),
        2 => caps(12).prop_map(TermsAsk::Caps),
        2 => agree(),
        1 => prop_oneof![Just(vec![10, 20]), Just(vec![13, 7])].prop_map(TermsAsk::Prices),
        5 => way().prop_map(TermsAsk::Way),
        5 => (way_name(), few_seats()).prop_map(|(way, seats)| TermsAsk::Keep { way, seats }),
        2 => few_seats().prop_map(|seats| TermsAsk::Free { seats }),
        1 => way_name().prop_map(|way| TermsAsk::Release { way }),
        5 => (words, most(3)).prop_map(|((way, words), uses)| {
            let words = words.into_iter().map(str::to_owned).collect();
            TermsAsk::Words { way, uses, words }
        }),
        1 => word().prop_map(|word| {
            TermsAsk::Revoke { word: if word.is_empty() { "fan2".to_owned() } else { word } }
        }),
        4 => deal().prop_map(TermsAsk::Deal),
        1 => code().prop_map(|code| {
            TermsAsk::CloseDeal { code: if code.is_empty() { "two".to_owned() } else { code } }
        }),
    ];
    prop_oneof![
        3 => ask.prop_map(TermsWish::Ask),
        3 => (any::<u8>(), code()).prop_map(|(pick, code)| TermsWish::Apply { pick, code }),
    ]
}

pub(super) fn resolve(model: &Model, event: usize, wish: TermsWish) -> TermsAsk {
    match wish {
        TermsWish::Ask(ask) => ask,
        TermsWish::Apply { pick, code } => {
            let sales = &model.shows[event].sales;
            let back = usize::from(pick % 4);
            let number = u32::try_from((sales.len() + 1).saturating_sub(back)).unwrap();
            let sale = (number as usize).checked_sub(1).and_then(|at| sales.get(at));
            TermsAsk::Apply { number, user: sale.map_or(1, |sale| sale.user), code }
        }
    }
}

fn categories(category: Option<usize>) -> Vec<u8> {
    category.into_iter().map(|it| u8::try_from(it).unwrap()).collect()
}

fn share(share: u64) -> u32 {
    u32::try_from(share).unwrap()
}

fn fee_kind(sum: Sum) -> FeeKind {
    match sum {
        Sum::Each(fee) => FeeKind::PerPlace(fee),
        Sum::Once(fee) => FeeKind::PerBooking(fee),
        Sum::Share(it) => FeeKind::Share(share(it)),
    }
}

pub(super) fn command(pair: &Pair, event: usize, ask: TermsAsk) -> (UserId, u64, CommandKind) {
    let event = event_id(event);
    let command = match ask {
        TermsAsk::Apply { number, user, code } => {
            let event = usize::try_from(event.0 - event_id(0).0).unwrap();
            let booking = pair.id(event, number);
            let kind = CommandKind::Terms(TermsCommand::ApplyPromotion { booking, code });
            return (UserId(user.into()), 0, kind);
        }
        TermsAsk::Limits { order, held, lapsed, no_singles } => TermsCommand::SetLimits {
            event,
            limits: Limits {
                places_per_order_max: order,
                held_places_max: held,
                lapsed_holds_max: lapsed,
                no_single_seats: no_singles,
            },
        },
        TermsAsk::Agree(agreed) => {
            let policy = |(notice_ms, sum)| RefundPolicy { notice_ms, fee: fee_kind(sum) };
            TermsCommand::SetRefundPolicy { event, policy: agreed.map(policy) }
        }
        TermsAsk::Fees(fees) => {
            let fee = |(sum, category): Extra| Fee {
                name: "service".to_owned(),
                kind: fee_kind(sum),
                categories: categories(category),
            };
            TermsCommand::SetFees { event, fees: fees.into_iter().map(fee).collect() }
        }
        TermsAsk::Levies(levies) => {
            TermsCommand::SetTaxes { event, taxes: levies.into_iter().map(tax).collect() }
        }
        TermsAsk::Sorts(sorts) => {
            let types = sorts.into_iter().map(ticket_type).collect();
            TermsCommand::SetTicketTypes { event, types }
        }
        TermsAsk::Caps(caps) => {
            let day = |(from_ms, until_ms)| Day { from_ms, until_ms };
            let capacity = |Cap { name, most: places, sorts: types, day: at }: Cap| Capacity {
                name,
                places,
                types,
                day: at.map(day),
            };
            let capacities = caps.into_iter().map(capacity).collect();
            TermsCommand::SetCapacities { event, capacities }
        }
        TermsAsk::Prices(prices) => TermsCommand::Reprice { event, prices },
        TermsAsk::Way(way) => {
            let quota = |(kind, count): (usize, u32)| (u8::try_from(kind).unwrap(), count);
            let channel = Box::new(Channel {
                name: way.name,
                opens_ms: way.opens_ms,
                closes_ms: way.closes_ms,
                places_max: way.most,
                quotas: way.quotas.into_iter().map(quota).collect(),
                released: false,
            });
            TermsCommand::PutChannel { event, channel }
        }
        TermsAsk::Keep { way, seats } => TermsCommand::KeepSeats { event, channel: way, seats },
        TermsAsk::Free { seats } => TermsCommand::FreeSeats { event, seats },
        TermsAsk::Release { way } => TermsCommand::ReleaseChannel { event, channel: way },
        TermsAsk::Words { way, uses, words } => {
            TermsCommand::AddCodes { event, channel: way, uses_max: uses, codes: words }
        }
        TermsAsk::Revoke { word } => TermsCommand::RevokeCodes { event, codes: vec![word] },
        TermsAsk::Deal(deal) => {
            let promotion = Box::new(Promotion {
                code: deal.code,
                discount: match deal.off {
                    Sum::Each(off) => Discount::PerPlace(off),
                    Sum::Once(off) => Discount::PerBooking(off),
                    Sum::Share(it) => Discount::Share(share(it)),
                },
                categories: categories(deal.category),
                uses_max: deal.uses,
                uses_per_user_max: deal.uses_each,
                places_min: deal.least,
                from_ms: 0,
                until_ms: deal.until_ms,
                closed: false,
            });
            TermsCommand::AddPromotion { event, promotion }
        }
        TermsAsk::CloseDeal { code } => TermsCommand::ClosePromotion { event, code },
    };
    (SYSTEM, 0, CommandKind::Terms(command))
}

/// Histories of one event with terms of sale.
pub(super) fn terms_steps() -> BoxedStrategy<Vec<(i64, Wish)>> {
    let hold = (1_u64..4, 0_u64..200, basket());
    let verb = || (0_u8..8).prop_map(|dice| Verb::Next { dice });
    timed(prop_oneof![
        1 => Just(Wish::Ask(Ask::Publish { event: 0 })),
        6 => hold.prop_map(|(user, key, basket)| {
            Wish::Ask(Ask::Hold { event: 0, user, key, basket })
        }),
        6 => (0_u8..3, verb())
            .prop_map(|(pick, verb)| Wish::Of { event: 0, pick, by: By::Owner, verb }),
        1 => (0_u8..3)
            .prop_map(|pick| Wish::Of { event: 0, pick, by: By::Owner, verb: Verb::Release }),
        5 => terms_wish().prop_map(|wish| Wish::Terms { event: 0, wish }),
        2 => payments::exchange_wish(),
        3 => payments::return_wish(),
    ])
}

/// Histories in which more bookings want a promotion than may have it, which is rare by chance.
pub(super) fn promotion_steps() -> BoxedStrategy<Vec<(i64, Wish)>> {
    let few = (0..SEATS - 1).prop_map(|seat| plain_basket(vec![seat]));
    let scarce = (deal(), 1_u32..3)
        .prop_map(|(deal, uses)| TermsWish::Ask(TermsAsk::Deal(Deal { uses, least: 0, ..deal })));
    let apply = (any::<u8>(), code()).prop_map(|(pick, code)| TermsWish::Apply { pick, code });
    timed(prop_oneof![
        1 => Just(Wish::Ask(Ask::Publish { event: 0 })),
        4 => (1_u64..9, 0_u64..200, few).prop_map(|(user, key, basket)| {
            Wish::Ask(Ask::Hold { event: 0, user, key, basket })
        }),
        1 => scarce.prop_map(|wish| Wish::Terms { event: 0, wish }),
        6 => apply.prop_map(|wish| Wish::Terms { event: 0, wish }),
        1 => (0_u8..3)
            .prop_map(|pick| Wish::Of { event: 0, pick, by: By::Owner, verb: Verb::Release }),
    ])
}

/// Histories of promotions for several places, of which some are given back.
pub(super) fn party_steps() -> BoxedStrategy<Vec<(i64, Wish)>> {
    let party = prop::collection::btree_set(0..SEATS, 2..5)
        .prop_map(|seats| plain_basket(seats.into_iter().collect()));
    let for_many = (deal(), 2_u32..4).prop_map(|(deal, least)| {
        TermsWish::Ask(TermsAsk::Deal(Deal { uses: 0, uses_each: 0, until_ms: 0, least, ..deal }))
    });
    let apply = (0_u8..3, code()).prop_map(|(pick, code)| TermsWish::Apply { pick, code });
    let drop = (0_u64..4, places()).prop_map(|(key, places)| Verb::Drop { key, places });
    let verb = prop_oneof![3 => drop, 1 => (0_u8..8).prop_map(|dice| Verb::Next { dice })];
    timed(prop_oneof![
        1 => Just(Wish::Ask(Ask::Publish { event: 0 })),
        4 => (1_u64..4, 0_u64..200, party).prop_map(|(user, key, basket)| {
            Wish::Ask(Ask::Hold { event: 0, user, key, basket })
        }),
        2 => for_many.prop_map(|wish| Wish::Terms { event: 0, wish }),
        5 => apply.prop_map(|wish| Wish::Terms { event: 0, wish }),
        5 => (0_u8..3, verb)
            .prop_map(|(pick, verb)| Wish::Of { event: 0, pick, by: By::Owner, verb }),
        1 => payments::exchange_wish(),
        1 => payments::return_wish(),
    ])
}

/// Histories of a two-day event: passes and day tickets share the few places of each day.
pub(super) fn days_steps() -> BoxedStrategy<Vec<(i64, Wish)>> {
    let terms = |ask| Wish::Terms { event: 0, wish: TermsWish::Ask(ask) };
    let sort = |name: &str| Sort {
        name: name.to_owned(),
        fixed: Vec::new(),
        share: 10_000,
        most: 0,
        along: false,
    };
    let all = terms(TermsAsk::Sorts(["adult", "child", "carer"].map(sort).to_vec()));
    let hold = |user: std::ops::Range<u64>| (user, 0_u64..200, basket());
    let verb = prop_oneof![
        14 => (0_u8..8).prop_map(|dice| Verb::Next { dice }),
        2 => Just(Verb::Release),
        2 => (0_u64..4, places()).prop_map(|(key, places)| Verb::Drop { key, places }),
        1 => (0_u64..6).prop_map(|key| Verb::Refund { key, places: Vec::new(), block: false }),
        4 => (0_u64..9).prop_map(|key| Verb::Scan { key, place: 0, version: 0 }),
    ];
    let wishes = timed(prop_oneof![
        1 => Just(Wish::Ask(Ask::Publish { event: 0 })),
        8 => hold(1..6).prop_map(|(user, key, basket)| {
            Wish::Ask(Ask::Hold { event: 0, user, key, basket })
        }),
        3 => caps(8).prop_map(move |caps| terms(TermsAsk::Caps(caps))),
        16 => (0_u8..4, verb)
            .prop_map(|(pick, verb)| Wish::Of { event: 0, pick, by: By::Owner, verb }),
        4 => payments::exchange_wish(),
        3 => waitlists::wait_wish().prop_map(|wish| Wish::Wait { event: 0, wish }),
        4 => doors::door_wish().prop_map(Wish::Door),
        1 => Just(Wish::Restart),
    ]);
    wishes.prop_map(move |steps| std::iter::once((0, all.clone())).chain(steps).collect()).boxed()
}

/// Histories of a presale with a quota of most of a category, beside a channel with a few seats by name.
pub(super) fn presale_steps() -> BoxedStrategy<Vec<(i64, Wish)>> {
    let way = |name: &str, quotas: Vec<(usize, u32)>| {
        let (name, opens_ms, closes_ms) = (name.to_owned(), 0, 0);
        TermsAsk::Way(Way { name, opens_ms, closes_ms, most: 0, quotas, over: false })
    };
    let crew = (0_usize..2, 4_u32..20).prop_map(move |quota| way("crew", vec![quota]));
    let words = || TermsAsk::Words { way: "fans".into(), uses: 0, words: vec!["fan".into()] };
    let ask = prop_oneof![
        1 => Just(way("fans", Vec::new())),
        2 => Just(words()),
        2 => crew,
        3 => few_seats().prop_map(|seats| TermsAsk::Keep { way: "fans".to_owned(), seats }),
        1 => few_seats().prop_map(|seats| TermsAsk::Free { seats }),
    ];
    let word = prop_oneof![3 => Just("fan"), 1 => Just("")].prop_map(str::to_owned);
    let best = (party(), 1_u32..4, word).prop_map(|(party, size, word)| {
        let party = Some(Party { size, ..party });
        Basket { plain: false, word, party, ..plain_basket(Vec::new()) }
    });
    timed(prop_oneof![
        1 => Just(Wish::Ask(Ask::Publish { event: 0 })),
        4 => ask.prop_map(|ask| Wish::Terms { event: 0, wish: TermsWish::Ask(ask) }),
        8 => (1_u64..9, 0_u64..200, best).prop_map(|(user, key, basket)| {
            Wish::Ask(Ask::Hold { event: 0, user, key, basket })
        }),
        2 => (0_u8..3)
            .prop_map(|pick| Wish::Of { event: 0, pick, by: By::Owner, verb: Verb::Release }),
    ])
}
