//! Tests of `src/group/seal.rs`.

use futures_util::FutureExt as _;
use rowlock_node::group::Query;
use rowlock_node::group::seal::{FILE, Seal};
use rowlock_proto::v1::seal::Stage;
use rowlock_proto::{NodeId, v1};
use rowlock_types::risk::RiskCommand;
use rowlock_types::{CommandKind as Kind, ConsumerCommand, MoneyCommand as Money};

fn seal(id: u8, stage: Stage) -> Option<v1::Seal> {
    Some(v1::Seal { id: vec![id].into(), stage: stage.into(), location: String::new() })
}

#[tokio::test]
async fn seal_only_advances_outlives_a_restart_and_is_undone_by_its_own_id() {
    let dir = tempfile::tempdir().unwrap();
    let consumer = Kind::Consumer(ConsumerCommand::Unregister { name: "a".to_owned() });
    let commands = [Kind::ExpireDue { max: 1 }, consumer];
    for (wanted, refused) in [
        (seal(1, Stage::Draining), [true, false]),
        (seal(2, Stage::Sealed), [true, false]),
        (seal(1, Stage::Sealed), [true, true]),
        (seal(1, Stage::Draining), [true, true]),
        (seal(2, Stage::Open), [true, true]),
        (seal(1, Stage::Open), [false, false]),
        (None, [false, false]),
    ] {
        let restarted = Seal::default();
        restarted.load(dir.path()).await.unwrap();
        restarted.change(dir.path(), wanted.clone()).await.unwrap();
        assert_eq!(commands.each_ref().map(|it| restarted.refuses(it)), refused, "{wanted:?}");
    }
    std::fs::write(dir.path().join(FILE), "").unwrap();
    Seal::default().load(dir.path()).await.unwrap_err();
}

fn report(location: &str, successor: &str) -> v1::SuccessorReport {
    v1::SuccessorReport { location: location.to_owned(), successor: successor.to_owned() }
}

#[tokio::test]
async fn p1_successor_seals_across_restarts_until_its_own_location_lifts_that() {
    let dir = tempfile::tempdir().unwrap();
    for (location, successor, sealed_for) in [
        ("a", "", None),
        ("a", "first", Some("first")),
        ("b", "", Some("first")),
        ("b", "other", Some("first")),
        ("a", "second", Some("second")),
        ("a", "", None),
    ] {
        let node = Seal::default();
        node.load(dir.path()).await.unwrap();
        node.report_successor(dir.path(), report(location, successor)).await.unwrap();

        let restarted = Seal::default();
        restarted.load(dir.path()).await.unwrap();
        for node in [node, restarted] {
            assert_eq!(node.successor(), sealed_for.map(|name| report("a", name)));
            assert_eq!(node.refuses(&Kind::ExpireDue { max: 1 }), sealed_for.is_some());
            assert_eq!(node.is_sealed_here(), sealed_for.is_some());
            assert_eq!(node.alarm().map(|it| it.kind).as_deref(), sealed_for.map(|_| "superseded"));
        }
    }
}

#[tokio::test]
async fn reports_neither_replace_nor_lift_an_operators_seal() {
    for stage in [Stage::Draining, Stage::Sealed] {
        let (dir, node) = (tempfile::tempdir().unwrap(), Seal::default());
        node.change(dir.path(), seal(1, stage)).await.unwrap();

        for successor in ["new", ""] {
            node.report_successor(dir.path(), report("", successor)).await.unwrap();
            assert_eq!(Some(node.change(dir.path(), None).await.unwrap()), seal(1, stage));
        }
    }
}

#[tokio::test]
async fn draining_registers_only_guests_and_sealing_ends_reads() {
    let (dir, node) = (tempfile::tempdir().unwrap(), Seal::default());
    let register = |email: &str| {
        let doc = rowlock_types::User {
            email: email.to_owned(),
            password_hash: String::new(),
            first_name: String::new(),
            last_name: String::new(),
            phone: String::new(),
            created_ms: 0,
        };
        Kind::RegisterUser { user: rowlock_proto::UserId(1), doc: Box::new(doc) }
    };
    let read = Query::User(rowlock_proto::UserId(1));
    node.change(dir.path(), seal(1, Stage::Draining)).await.unwrap();
    assert!(node.refuses(&register("a@example.org")) && !node.refuses(&register("guest 0f")));
    assert!(!node.refuses_query(&read));
    node.change(dir.path(), seal(1, Stage::Sealed)).await.unwrap();
    assert!(node.refuses_query(&read) && !node.refuses_query(&Query::Consumers));
}

#[tokio::test]
async fn draining_admits_what_a_ticket_email_waits_for_but_no_new_sale() {
    let (dir, node) = (tempfile::tempdir().unwrap(), Seal::default());
    let [booking, lead] = [1, 2].map(rowlock_proto::BookingId);
    let commands = [
        Kind::Money(Money::SettlePart { booking, lead, attempt: 1, payment: None }),
        Kind::Money(Money::RefundPart { booking: lead, part: booking }),
        Kind::Risk(RiskCommand::Note { booking, reasons: Vec::new(), look: true }),
        Kind::Money(Money::PrepareOrder { booking: lead, attempt: 1 }),
    ];
    node.change(dir.path(), seal(1, Stage::Draining)).await.unwrap();
    assert_eq!(commands.each_ref().map(|it| node.refuses(it)), [false, false, false, true]);
}

#[tokio::test]
async fn node_that_lost_its_seal_sells_nothing_beside_a_sealed_peer_until_that_is_undone() {
    let dir = tempfile::tempdir().unwrap();
    let node = Seal::default();
    let is_refused = || node.refuses(&Kind::ExpireDue { max: 1 });

    node.follow_peer(NodeId(2));
    assert!(is_refused() && !node.is_sealed_here());
    node.forget_peer(NodeId(2));
    assert!(!is_refused());

    node.follow_peer(NodeId(2));
    node.change(dir.path(), seal(1, Stage::Open)).await.unwrap();
    assert!(!is_refused());
}

#[tokio::test]
async fn seal_is_confirmed_only_after_the_entry_in_flight() {
    let (dir, node) = (tempfile::tempdir().unwrap(), Seal::default());
    let in_flight = node.proposing().await;
    assert!(node.change(dir.path(), seal(1, Stage::Sealed)).now_or_never().is_none());
    assert!(node.is_set() && node.change(dir.path(), None).now_or_never().is_none());
    drop(in_flight);
    assert_eq!(node.change(dir.path(), None).await.unwrap().stage(), Stage::Sealed);
}

#[tokio::test]
async fn stored_seal_for_a_successor_is_passed_on_only_after_a_new_report() {
    let (dir, node) = (tempfile::tempdir().unwrap(), Seal::default());
    node.report_successor(dir.path(), report("a", "new")).await.unwrap();
    assert!(node.is_announced());

    let restarted = Seal::default();
    restarted.load(dir.path()).await.unwrap();
    assert!(restarted.is_set() && !restarted.is_announced());
    restarted.report_successor(dir.path(), report("a", "new")).await.unwrap();
    assert!(restarted.is_announced());
}

#[tokio::test]
async fn stored_seal_of_an_operator_is_passed_on() {
    let dir = tempfile::tempdir().unwrap();
    Seal::default().change(dir.path(), seal(1, Stage::Sealed)).await.unwrap();

    let restarted = Seal::default();
    restarted.load(dir.path()).await.unwrap();
    assert!(restarted.is_announced());
}

#[tokio::test]
async fn node_whose_seal_was_lifted_does_not_follow_a_peer_that_missed_that() {
    let (dir, node) = (tempfile::tempdir().unwrap(), Seal::default());
    for successor in ["new", ""] {
        node.report_successor(dir.path(), report("a", successor)).await.unwrap();
    }

    node.follow_peer(NodeId(3));
    assert!(!node.is_set());
}
