//! Venues and events.

use std::time::UNIX_EPOCH;

use rowlock_client::key::{organisation_id, venue_id};

use super::*;

fn with<T>(mut value: T, change: impl FnOnce(&mut T)) -> T {
    change(&mut value);
    value
}

#[tokio::test]
async fn wrong_venue_is_refused_and_not_created() {
    let shop = Shop::open().await;
    for (venue, expected) in [
        (with(hall(), |it| it.time_zone = "Paris".into()), "unknown time zone \"Paris\""),
        (with(hall(), |it| it.time_zone.clear()), "unknown time zone"),
        (with(hall(), |it| it.name.clear()), "is empty"),
        (with(hall(), |it| it.organisation = Some(organisation_id())), "organisation-not-found"),
        (NewVenue::new("Empty", "UTC"), "no seats and no areas"),
        (hall().row("Stalls", "A", [1]), "appears twice"),
        (hall().area("Pit", 1), "appears twice"),
        (hall().row("Stalls", "C", 1..), "more than 200000"),
    ] {
        let error = shop.engine.create_venue(Key::of("wrong"), venue).await.unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
    assert_eq!(shop.engine.client().venues().await.unwrap().len(), 1);
}

#[tokio::test]
async fn wrong_event_is_refused_and_not_created() {
    let shop = Shop::open().await;
    let (show, key) = (|| hamlet(&shop.cluster), Key::of("wrong"));
    for (event, expected) in [
        (
            with(show(), |it| it.starts_at = UNIX_EPOCH + Duration::from_millis(1_900_000_000)),
            "past",
        ),
        (
            with(show(), |it| it.starts_at = UNIX_EPOCH + Duration::from_secs(1_900_000_000_000)),
            "9999",
        ),
        (with(show(), |it| it.sale_starts_at = Some(it.starts_at)), "must be before"),
        (with(show(), |it| it.currency = "euro".into()), "currency"),
        (with(show(), |it| it.currency = "eur".into()), "currency"),
        (with(show(), |it| it.hold_time = Duration::MAX), "hold"),
        (with(show(), |it| it.seats_per_customer_max = Some(0)), "use None"),
        (with(show(), |it| it.prices.clear()), "\"Stalls\" has no price"),
        (show().price("Circle", 1), "no category \"Circle\""),
        (show().price("Pit", u64::MAX), "price"),
    ] {
        let error = shop.engine.create_event(shop.hall, key, event).await.unwrap_err();
        assert!(
            error.code() == Some(Code::Invalid) && error.to_string().contains(expected),
            "{error}"
        );
    }
    assert_eq!(code(shop.engine.create_event(venue_id(), key, show()).await), Code::VenueNotFound);
    assert_eq!(shop.engine.client().events().await.unwrap().len(), 1);
}

#[tokio::test]
async fn repeated_setup_returns_the_first_and_refuses_other_content() {
    let shop = Shop::open().await;
    let venue = |new| shop.engine.create_venue(Key::of("hall"), new);
    assert_eq!(venue(hall()).await.unwrap(), shop.hall);
    assert_eq!(code(venue(hall().area("Lawn", 9)).await), Code::IdempotencyKeyReused);
    let event = |new| shop.engine.create_event(shop.hall, Key::of("show"), new);
    assert_eq!(event(hamlet(&shop.cluster)).await.unwrap().id, shop.show.id);
    assert_eq!(
        code(event(hamlet(&shop.cluster).price("Pit", 1)).await),
        Code::IdempotencyKeyReused
    );
}

#[tokio::test]
async fn interrupted_event_is_completed_with_its_limit() {
    let shop = Shop::open().await;
    let new = with(hamlet(&shop.cluster), |it| it.seats_per_customer_max = Some(1));
    let create = || shop.engine.create_event(shop.hall, Key::of("second"), new.clone());
    shop.fail_after_next_command();
    let Err(Error::InDoubt(pending)) = create().await else { panic!("no doubt") };
    shop.cluster.set_reachable(true);
    assert!(pending.resolve(Duration::ZERO).await.unwrap().is_none());
    assert_eq!(
        code(create().await.unwrap().hold(alice(), Key::of("a")).best(2).await),
        Code::LimitExceeded
    );
}

#[tokio::test]
async fn event_is_left_to_its_own_shop_unless_it_is_public() {
    let shop = Shop::open().await;
    let new = with(hamlet(&shop.cluster), |it| it.is_public = true);
    let public = shop.engine.create_event(shop.hall, Key::of("public"), new).await.unwrap();
    for (id, is_own) in [(shop.show.id, true), (public.id, false)] {
        let attributes = shop.engine.client().attributes(id.into()).await.unwrap();
        assert_eq!(attributes.has(rowlock_client::attributes::SOLD_BY_API), is_own);
    }
}
