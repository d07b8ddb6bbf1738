//! Labels, repeats, doubts and rights.

use rowlock_client::terms::Channel;
use rowlock_client::types::UserId;

use super::*;

#[tokio::test]
async fn hold_of_all_kinds_of_places_names_them_by_label() {
    let shop = Shop::open().await;
    let request = shop.request("a").seat("Stalls", "B", "6").best(2).area("Pit", 1).area("Pit", 2);
    let order = request.await.unwrap();
    let labels: Vec<_> = order.seats.iter().map(ToString::to_string).collect();
    assert_eq!(labels, ["Stalls, row B, seat 6", "Stalls, row A, seat 3", "Stalls, row A, seat 4"]);
    assert_eq!((order.areas, order.total), (vec![("Pit".to_owned(), 3)], 3 * PRICE));
    assert_eq!(order.expires_at, shop.cluster.now() + Duration::from_mins(10));
}

#[tokio::test]
async fn refused_hold_names_the_fault_and_takes_nothing() {
    let (shop, _) = Shop::with_hold().await;
    let free = |key| shop.request(key).seat("Stalls", "B", "1");
    for (request, expected) in [
        (free("a").seat("Stalls", "A", "2"), "seat-taken: Seats are taken; Stalls, row A, seat 2"),
        (free("b").seat("Stalls", "", "A2"), "seat-unknown: there is no seat \"A2\""),
        (free("c").seat("Stalls", "B", "1"), "seat-repeated"),
        (free("d").area("Lawn", 1), "area-unknown: there is no area \"Lawn\""),
        (free("e").area("Pit", 6), "not-enough-seats"),
        (free("f").best(u32::MAX).best(1), "too-many-seats"),
        (free("g").code("GUESS"), "access-code-unknown"),
        (free("first"), "idempotency-key-reused"),
        (shop.request("h"), "no-seats"),
        (shop.show.hold(Customer::ANY, Key::of("i")).best(1), "invalid"),
    ] {
        let error = request.await.unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
    assert_eq!(shop.show.orders(None).await.unwrap().items.len(), 1);
}

#[tokio::test]
async fn repeated_hold_of_any_kind_shows_the_present_state() {
    let shop = Shop::open().await;
    let (client, event) = (shop.engine.client(), shop.show.id);
    let fans = Channel { name: "fans".to_owned(), ..Channel::default() };
    client.put_channel(event, fans, CLUSTER, request_key()).await.unwrap();
    client
        .add_codes(event, "fans", 0, vec!["FANCLUB".to_owned()], CLUSTER, request_key())
        .await
        .unwrap();
    for request in [shop.pair("a"), shop.request("b").best(2), shop.pair("c").code("FANCLUB")] {
        let order = request.clone().await.unwrap();
        assert_eq!(request.clone().await.unwrap().id, order.id);
        assert_eq!(order.release().await.unwrap().state, State::Released);
        assert!(matches!(request.await, Err(Error::Ended(it)) if it.state == State::Released));
    }
}

#[tokio::test]
async fn extended_hold_lasts_longer_once_and_then_expires() {
    let (shop, order) = Shop::with_hold().await;
    let step = Duration::from_mins(6);
    for _ in 0..2 {
        shop.cluster.advance(step).await;
        assert_eq!(order.extend().await.unwrap().expires_at, order.expires_at + step);
    }
    shop.cluster.advance(step).await;
    assert_eq!(code(order.extend().await), Code::BookingExpired);
    assert_eq!(order.release().await.unwrap().state, State::Expired);
    assert!(matches!(shop.pair("first").await, Err(Error::Ended(_))));
}

#[tokio::test]
async fn doubt_ends_only_with_an_answer() {
    let shop = Shop::open().await;
    shop.fail_after_next_command();
    let Err(Error::InDoubt(pending)) = shop.pair("a").await else { panic!("no doubt") };
    assert!(matches!(shop.pair("a").await, Err(Error::InDoubt(_))));
    assert!(matches!(shop.pair("b").await, Err(Error::NotDone(_))));
    assert!(matches!(pending.clone().resolve(Duration::ZERO).await, Err(Error::InDoubt(_))));
    shop.cluster.set_reachable(true);
    assert_eq!(pending.resolve(Duration::ZERO).await.unwrap().unwrap().state, State::Held);
}

#[tokio::test]
async fn lost_answer_is_asked_for_again_by_default() {
    let shop = Shop::open().await;
    let show = Engine::from(shop.cluster.client()).event(shop.show.id).await.unwrap();
    shop.cluster.lose_next_answer();
    let order = show.hold(alice(), Key::of("a")).best(2).await.unwrap();
    assert_eq!(show.orders(None).await.unwrap().items.len(), 1);
    assert!(show.orders(Some(order.id)).await.unwrap().items.is_empty());
}

#[tokio::test]
async fn order_is_hidden_from_other_customers_whatever_their_name() {
    let (shop, order) = Shop::with_hold().await;
    let (own, all) = (UserId::from(alice()).to_string(), CLUSTER.to_string());
    for (of, name) in
        [("shop", "bob"), ("other", "alice"), ("shopa", "lice"), ("", &own), ("", &all)]
    {
        assert_eq!(
            code(shop.engine.order(Customer::new(of, name), order.id).await),
            Code::BookingNotFound
        );
    }
    for customer in [alice(), Customer::ANY] {
        let found = Engine::from(shop.cluster.client()).order(customer, order.id).await;
        assert_eq!(found.unwrap().seats, order.seats);
    }
}

/// A shop repeats its keys after an upgrade, too.
#[test]
fn key_of_a_text_never_changes() {
    let key = rowlock_client::types::RequestKey::from(Key::of("order-88"));
    assert_eq!(format!("{:032x}", key.0), "2b45298d468a99e62eb76efbd08bb134");
}
