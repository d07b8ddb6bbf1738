//! Requests of organisers that are repeated, at once or long after, when somebody has undone them.

use super::ops::{basket, timed, wish};
use super::*;

/// Returns the usual request under each key; now and then something else is asked.
fn usual(key: u64) -> Ask {
    let (event, why) = (0, "rain".to_owned());
    match key {
        1 => Ask::Block { event, seats: vec![0, 1] },
        2 => Ask::Unblock { event, seats: vec![0, 1] },
        3 => Ask::Life { event, deed: Deed::Pause { why } },
        4 => Ask::Life { event, deed: Deed::Resume },
        5 => Ask::Terms { event, ask: TermsAsk::Prices(vec![11, 22]) },
        6 => Ask::Terms { event, ask: TermsAsk::Prices(vec![10, 20]) },
        7 => Ask::Close { event, area: 0, count: 2, why },
        8 => Ask::Close { event, area: 0, count: 0, why },
        9 => Ask::Amend { event, to: Amendment { ttl_ms: Some(5_000), ..Amendment::default() } },
        10 => Ask::Amend { event, to: Amendment { ttl_ms: Some(9_000), ..Amendment::default() } },
        11 => Ask::Reprice { event, prices: vec![12, 24] },
        _ => Ask::Life { event, deed: Deed::SetEnd { ends_ms: 0 } },
    }
}

fn order() -> impl Strategy<Value = Wish> {
    let other = prop_oneof![12 => Just(0_u64), 1 => 1_u64..12];
    (1_u64..13, other).prop_map(|(key, other)| {
        let ask = Box::new(usual(if other == 0 { key } else { other }));
        Wish::Ask(Ask::Order { key, ask })
    })
}

pub(super) fn order_steps() -> BoxedStrategy<Vec<(i64, Wish)>> {
    let hold = (1_u64..4, 0_u64..60, basket());
    timed(prop_oneof![
        1 => Just(Wish::Ask(Ask::Publish { event: 0 })),
        12 => order(),
        // Without a key, the same request is done each time.
        3 => (1_u64..13).prop_map(|key| Wish::Ask(usual(key))),
        4 => hold.prop_map(|(user, key, basket)| {
            Wish::Ask(Ask::Hold { event: 0, user, key, basket })
        }),
        3 => any::<u8>()
            .prop_map(|pick| Wish::Of { event: 0, pick, by: By::Owner, verb: Verb::Release }),
        1 => (1_u32..9).prop_map(|max| Wish::Ask(Ask::Collect { event: 0, max })),
        1 => Just(Wish::Restart),
        1 => wish(),
    ])
}

/// Goes beyond the random histories: the oldest request is forgotten, and no other.
#[test]
fn p4_as_many_orders_are_known_as_are_promised() {
    let mut pair = Pair::new(None);
    let prices = |price: u64| {
        let patch = Box::new(EventPatch { prices: vec![price, price], ..EventPatch::default() });
        CommandKind::UpdateEvent { event: event_id(0), patch }
    };
    let most = u64::try_from(REQUESTS_MAX).unwrap();
    let now = |pair: &Pair| pair.state.event(event_id(0)).unwrap().spec.prices[0];
    for key in 1..=most + 1 {
        assert_eq!(pair.apply(0, SYSTEM, key, prices(key)), Ok(Reply::Done));
    }
    pair.restart();
    assert_eq!(pair.apply(0, SYSTEM, 2, prices(2)), Ok(Reply::Done));
    assert_eq!(now(&pair), most + 1);
    assert_eq!(pair.apply(0, SYSTEM, 1, prices(1)), Ok(Reply::Done));
    assert_eq!(now(&pair), 1);
}
