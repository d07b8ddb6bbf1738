//! Two dates on two shards: one payment for both, and the test kit's clock and faults.

use rowlock_client::types::ShardId;

use super::*;

struct Dates {
    cluster: TestCluster,
    /// It repeats no call.
    engine: Engine,
    /// The first is on shard 0, and the second on shard 1.
    shows: Vec<Event>,
}

impl Dates {
    async fn open() -> Self {
        let cluster = TestCluster::with_shards(2).await;
        let engine = cluster.engine().with_timeout(Duration::ZERO);
        let venue = engine.create_venue(Key::of("hall"), hall()).await.unwrap();

        let mut shows = Vec::new();
        for shard in 0..2 {
            let key = cluster.key_on_shard(shard, venue, "hamlet");
            shows.push(engine.create_event(venue, key, hamlet(&cluster)).await.unwrap());
        }
        Self { cluster, engine, shows }
    }

    fn request(&self, date: usize) -> HoldRequest {
        self.shows[date].hold(alice(), Key::of("a")).best(1)
    }

    async fn hold_both(&self) -> [Order; 2] {
        [self.request(0).await.unwrap(), self.request(1).await.unwrap()]
    }

    async fn states(&self, orders: &[Order]) -> Vec<State> {
        let mut states = Vec::new();
        for order in orders {
            states.push(self.engine.order(alice(), order.id).await.unwrap().state);
        }
        states
    }
}

#[tokio::test]
async fn key_on_shard_puts_each_event_on_its_shard() {
    let dates = Dates::open().await;
    let client = dates.cluster.client();
    assert_eq!(client.shard_count(), 2);

    for (shard, show) in (0..).zip(&dates.shows) {
        let page = client.events_of(ShardId(shard), None, 10).await.unwrap().value;
        assert_eq!(page.items.iter().map(|event| event.id).collect::<Vec<_>>(), [show.id]);
    }
}

#[tokio::test]
async fn p11_one_payment_sells_dates_on_two_shards() {
    let (dates, bank) = (Dates::open().await, Bank::new(Status::Charged));
    let orders = dates.hold_both().await;

    assert!(matches!(orders[0].pay_with(&orders[1..], &bank).await.unwrap(), Paid::Sold(_)));
    assert_eq!(dates.states(&orders).await, [State::Confirmed; 2]);
    assert_eq!(bank.ledger().payments.len(), 1);
    assert_eq!(bank.balance(), 2 * PRICE);

    orders[1].refund(&bank).await.unwrap();
    assert_eq!(dates.states(&orders).await, [State::Confirmed, State::Refunded]);
    assert_eq!(bank.balance(), PRICE);
}

#[tokio::test(start_paused = true)]
async fn p11_nothing_is_charged_while_the_shard_of_one_date_is_down() {
    let (dates, bank) = (Dates::open().await, Bank::new(Status::Charged));
    let orders = dates.hold_both().await;

    dates.cluster.set_shard_reachable(1, false);
    let paid = orders[0].pay_with(&orders[1..], &bank).await;
    assert!(!matches!(paid, Ok(Paid::Sold(_))), "{paid:?}");
    assert_eq!(bank.balance(), 0);

    dates.cluster.set_shard_reachable(1, true);
    assert!(matches!(orders[0].pay_with(&orders[1..], &bank).await.unwrap(), Paid::Sold(_)));
    assert_eq!(dates.states(&orders).await, [State::Confirmed; 2]);
    assert_eq!(bank.balance(), 2 * PRICE);
}

#[tokio::test(start_paused = true)]
async fn p11_both_dates_are_sold_after_either_shard_was_down_during_the_charge() {
    for shard in 0..2 {
        let (dates, bank) = (Dates::open().await, Bank::new(Status::Charged));
        let orders = dates.hold_both().await;

        let payment = bank.run_until("after charge", orders[0].pay_with(&orders[1..], &bank)).await;
        dates.cluster.set_shard_reachable(shard, false);
        let paid = payment.await.unwrap();
        assert!(matches!(paid, Paid::Open(_) | Paid::Sold(_)), "{paid:?}");

        dates.cluster.advance(2 * PAST_HOLD).await;
        dates.cluster.set_reachable(true);
        dates.cluster.engine().recover(&bank).await.unwrap();
        assert_eq!(dates.states(&orders).await, [State::Confirmed; 2], "shard {shard}");
        assert_eq!(bank.balance(), 2 * PRICE);
    }
}

#[tokio::test(start_paused = true)]
async fn recovery_lists_both_dates_as_sold_whichever_it_reads_first() {
    for lead in 0..2 {
        let (dates, bank) = (Dates::open().await, Bank::new(Status::Charged));
        let mut orders = dates.hold_both().await;
        orders.swap(0, lead);

        // The shop stops after the charge.
        drop(bank.run_until("after charge", orders[0].pay_with(&orders[1..], &bank)).await);
        let recovered = dates.cluster.engine().recover(&bank).await.unwrap();

        let both = vec![orders[0].id, orders[1].id];
        assert_eq!((recovered.sold, recovered.open), (both, vec![]), "lead on shard {lead}");
    }
}

#[tokio::test]
async fn advance_ends_the_holds_of_every_shard() {
    let dates = Dates::open().await;
    let orders = dates.hold_both().await;

    dates.cluster.advance(PAST_HOLD).await;
    assert_eq!(dates.states(&orders).await, [State::Expired; 2]);
}

#[tokio::test(start_paused = true)]
async fn outage_of_one_shard_leaves_the_other_working() {
    let dates = Dates::open().await;

    dates.cluster.set_shard_reachable(0, false);
    assert!(matches!(dates.request(0).await, Err(Error::NotDone(_))));
    dates.request(1).await.unwrap();

    dates.cluster.set_reachable(false);
    assert!(matches!(dates.engine.event(dates.shows[1].id).await, Err(Error::NotDone(_))));
}

#[tokio::test(start_paused = true)]
async fn answer_is_lost_on_any_shard() {
    let dates = Dates::open().await;

    for date in 0..2 {
        dates.cluster.lose_next_answer();
        assert!(matches!(dates.request(date).await, Err(Error::InDoubt(_))));
        assert_eq!(dates.shows[date].orders(None).await.unwrap().items.len(), 1);
        assert_eq!(dates.request(date).await.unwrap().state, State::Held);
    }
}

#[tokio::test]
#[should_panic = "there is no shard 1"]
async fn shard_that_the_cluster_lacks_panics() {
    TestCluster::start().await.set_shard_reachable(1, false);
}
