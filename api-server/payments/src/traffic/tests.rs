use super::*;

const READ: Operation = Operation::get("read");
const REFUND: [Operation; 4] =
    [READ, Operation::get("list"), Operation::post("refund"), Operation::post("note")];

fn empty_bucket(per_second: f64) -> Arc<TokenBucket> {
    let bucket = TokenBucket::new(Duration::ZERO);
    bucket.set_rate(per_second);
    bucket.try_take(Instant::now()).unwrap();
    Arc::new(bucket)
}

/// Runs turns with these calls for 100 seconds, at ten tokens a second. Returns the calls a second.
async fn calls_per_second(limits: Limits, calls: &[Operation]) -> u64 {
    let (traffic, bucket) = (Traffic::new("bank", limits), empty_bucket(10.0));
    let endless = async {
        loop {
            bucket.take(|| 10.0).await;
            let work = async {
                for &call in calls {
                    traffic.admit(call).await;
                }
            };
            Turn::prepaid(Work::Refund, Arc::clone(&bucket)).run(work).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(100), endless).await.ok();

    let total: u64 = traffic.take_counts().calls.values().sum();
    total.div_ceil(100)
}

#[tokio::test(start_paused = true)]
async fn token_pays_for_four_calls_and_for_one_call_to_each_limited_endpoint() {
    assert_eq!(calls_per_second(Limits::TotalAndEndpoints, &REFUND).await, 40);
    assert_eq!(calls_per_second(Limits::TotalAndEndpoints, &[READ]).await, 10);
    // A call that is retried twice.
    assert_eq!(calls_per_second(Limits::TotalAndEndpoints, &[READ; 3]).await, 10);
    assert_eq!(calls_per_second(Limits::Total, &[READ]).await, 40);
    assert_eq!(calls_per_second(Limits::Total, &[READ; 8]).await, 40);
}

#[tokio::test(start_paused = true)]
async fn turn_waits_less_than_a_timeout_and_leaves_its_debt_to_the_next() {
    let (traffic, bucket) = (Traffic::new("bank", Limits::TotalAndEndpoints), empty_bucket(0.1));
    let began = Instant::now();
    let work = async {
        for _ in 0..3 {
            traffic.admit(READ).await;
        }
    };
    Turn::on_credit(Work::PaymentCheck, Arc::clone(&bucket)).run(work).await;
    assert_eq!(began.elapsed(), TURN_WAIT_MAX);

    bucket.take(|| 0.1).await;
    assert_eq!(began.elapsed().as_secs(), 40);
}

#[tokio::test(start_paused = true)]
async fn turn_without_a_call_passes_its_token_to_the_next_at_once() {
    let bucket = empty_bucket(0.1);
    let began = Instant::now();
    let rejected_check = async || {
        bucket.take(|| 0.1).await;
        let turn = Turn::prepaid(Work::PaymentCheck, Arc::clone(&bucket));
        turn.run(tokio::time::sleep(Duration::from_millis(1))).await;
    };
    futures_util::future::join_all((0..50).map(|_| rejected_check())).await;

    assert_eq!(began.elapsed().as_secs(), 10, "the time of one token");
}

#[tokio::test(start_paused = true)]
async fn calls_of_requests_are_counted_and_never_wait() {
    let traffic = Traffic::new("bank", Limits::TotalAndEndpoints);
    let began = Instant::now();
    for _ in 0..100 {
        traffic.admit(READ).await;
    }

    assert_eq!(began.elapsed(), Duration::ZERO);
    assert_eq!(traffic.take_counts().calls, BTreeMap::from([(("read", Work::Request), 100)]));
    assert_eq!(traffic.take_counts(), Counts::default());
}

#[tokio::test(start_paused = true)]
async fn rate_limit_is_remembered_for_ten_seconds() {
    let traffic = Traffic::new("bank", Limits::Total);
    traffic.note_rate_limit();
    assert!(traffic.is_rate_limited());

    tokio::time::advance(RATE_LIMITED_FOR).await;
    assert!(!traffic.is_rate_limited());
}
