//! Tests of `src/plan/succession.rs`.

use rowlock_cluster_admin::diagnosis::succession::Succession;
use rowlock_cluster_apply::plan::{Question, Refusal};
use rowlock_cluster_init::Service::Api;

use crate::fixture::{NODE, Shop};

fn stopped() -> Shop {
    let mut shop = Shop::new();
    for name in ["a", "b", "c"] {
        shop.stop(name, NODE);
    }
    shop.0.cluster = None;
    shop
}

fn replaced() -> Succession {
    Succession { successor: Some("0b".to_owned()), ..Succession::default() }
}

fn superseded() -> Refusal {
    Refusal::Superseded { successor: "0b".to_owned(), flags: String::new() }
}

fn has_doubt(shop: &Shop) -> bool {
    shop.plan().warnings.iter().any(|it| it.contains("restored in place of this one"))
}

#[test]
fn location_is_read_only_if_a_service_may_start() {
    let mut shop = Shop::new();
    assert!(!shop.0.needs_succession());

    shop.stop("a", Api);
    assert!(shop.0.needs_succession() && stopped().0.needs_succession());
}

#[test]
fn stopped_cluster_starts_only_if_it_is_neither_replaced_nor_sealed() {
    let mut shop = stopped();
    shop.0.succession = Some(Ok(Succession::default()));
    shop.0.has_lost_its_context = true;
    assert!(shop.plan().questions.is_empty() && !has_doubt(&shop));

    shop.0.succession = Some(Ok(replaced()));
    assert!(shop.refusal().to_string().contains("`rowctl backup abandon 0b`"));

    shop.0.succession = Some(Ok(Succession { is_sealed: true, ..replaced() }));
    assert_eq!(shop.refusal(), Refusal::Sealed { flags: String::new() });
}

#[test]
fn abandoned_cluster_is_not_started() {
    let mut shop = stopped();
    let abandoned_as = Some("0b".to_owned());
    shop.0.succession = Some(Ok(Succession { abandoned_as, ..Succession::default() }));
    assert!(shop.refusal().to_string().contains("`rowctl backup abandon --undo 0b`"));
}

#[test]
fn commands_for_going_back_name_the_refused_cluster() {
    let mut shop = stopped();
    shop.0.cluster_flags = " --context shop-old".to_owned();
    shop.0.succession = Some(Ok(replaced()));

    let text = shop.refusal().to_string();
    for command in ["abandon 0b", "create", "archive --once"] {
        assert!(text.contains(&format!("`rowctl backup {command} --context shop-old`")), "{text}");
    }
}

#[test]
fn node_that_has_come_back_does_not_bring_back_the_others() {
    let mut shop = Shop::new();
    shop.stop("b", NODE);
    shop.stop("c", NODE);
    shop.0.succession = Some(Ok(replaced()));
    assert_eq!(shop.refusal(), superseded());
}

#[test]
fn alarm_refuses_unless_its_successor_is_abandoned() {
    let mut shop = Shop::new();
    shop.stop("a", Api);
    shop.cluster().successor = Some("0b".to_owned());
    for read in [Err("no answer".to_owned()), Ok(Succession::default())] {
        shop.0.succession = Some(read);
        assert_eq!(shop.refusal(), superseded());
    }

    let abandoned = ["0b".to_owned()].into();
    shop.0.succession = Some(Ok(Succession { abandoned, ..Succession::default() }));
    shop.expect("start a api, await a api");

    shop.cluster().is_sealed = true;
    assert_eq!(shop.refusal(), Refusal::Sealed { flags: String::new() });
}

#[test]
fn unreadable_location_warns_and_needs_consent_only_with_a_sign_of_a_successor() {
    let mut shop = stopped();
    shop.0.succession = Some(Err("no answer".to_owned()));
    assert!(has_doubt(&shop) && shop.plan().questions.is_empty());

    shop.0.has_lost_its_context = true;
    assert!(has_doubt(&shop) && shop.plan().questions.contains(&Question::StartReplaced));

    let mut working = Shop::new();
    working.stop("a", Api);
    working.0.succession = Some(Err("no answer".to_owned()));
    assert!(!has_doubt(&working));
}

#[test]
fn emptied_location_counts_as_unreadable() {
    let mut shop = stopped();
    shop.0.succession = Some(Ok(Succession { is_unknown: true, ..Succession::default() }));
    assert!(has_doubt(&shop) && shop.plan().questions.is_empty());

    shop.0.has_lost_its_context = true;
    assert!(shop.plan().questions.contains(&Question::StartReplaced));
}
