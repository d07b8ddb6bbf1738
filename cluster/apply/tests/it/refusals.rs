//! Folders, hosts and packages with which nothing is done.

use rowlock_cluster_apply::facts::{Failure, FixedSetting, Installation};
use rowlock_cluster_apply::plan::{Refusal, Step, urgent_step};

use crate::fixture::{NODE, Shop};

#[test]
fn unreachable_machine_is_refused_but_the_others_get_revocations_unless_the_folder_is_old() {
    let mut shop = Shop::new();
    shop.destroy("c");
    assert!(shop.refusal().to_string().starts_with("machine c can't be reached: no route"));
    assert_eq!(urgent_step(&shop.0), None);

    shop.found("a").has_other_ca = true;
    assert_eq!(
        urgent_step(&shop.0),
        Some(Step::SendRevocations { machines: vec!["a".to_owned()] })
    );

    shop.found("b").newer_state = Some("installed.mark".to_owned());
    assert!(matches!(shop.refusal(), Refusal::StaleFolder { .. }));
    assert_eq!(urgent_step(&shop.0), None);
}

#[test]
fn changed_host_key_is_refused_with_the_commands_that_check_and_accept_it() {
    let mut shop = Shop::new();
    shop.machine("a").found =
        Err(Failure::HostKey { destination: "admin@10.0.0.1".to_owned(), has_changed: true });

    let text = shop.refusal().to_string();
    assert!(
        text.ends_with(
            "ssh-keygen -R 10.0.0.1 && ssh -o StrictHostKeyChecking=ask admin@10.0.0.1 true"
        ),
        "{text}"
    );
}

#[test]
fn host_of_another_cluster_or_of_another_machine_gets_nothing() {
    for installation in [
        Installation::OtherCluster("other keys".to_owned()),
        Installation::OtherMachine("b".to_owned()),
    ] {
        let mut shop = Shop::new();
        (shop.found("a").installation, shop.found("a").has_other_ca) = (installation, true);

        assert!(matches!(shop.refusal(), Refusal::OtherInstallation { .. }));
        assert!(shop.refusal().to_string().contains("may be the wrong folder"));
        assert_eq!(urgent_step(&shop.0), None);
    }
}

#[test]
fn cluster_without_data_is_never_begun() {
    let mut shop = Shop::new();
    shop.cluster().has_begun = false;
    assert_eq!(shop.refusal(), Refusal::AllDataLost);

    for name in ["a", "b", "c"] {
        shop.rebuild(name);
    }
    shop.0.cluster = None;
    assert_eq!(shop.refusal(), Refusal::AllDataLost);

    shop.machine("a").awaits_first_install = true;
    assert!(shop.refusal().to_string().contains("\n  install a\n  install b\n  install c\n"));

    shop.0.restore_script = Some("shop/restore".to_owned());
    assert!(matches!(shop.refusal(), Refusal::NotRestored { .. }));
    assert!(shop.refusal().to_string().contains("If it has served, that script lacks"));
}

#[test]
fn only_nodes_with_data_are_started_while_none_answers() {
    let mut shop = Shop::new();
    shop.stop("a", NODE);
    shop.rebuild("b");
    shop.stop("c", NODE);
    (shop.found("c").data, shop.found("c").may_bootstrap) = (None, true);
    shop.0.cluster = None;
    shop.expect("start a node, await a node");
}

#[test]
fn key_that_somebody_has_added_on_a_machine_is_not_taken_away() {
    let mut shop = Shop::new();
    shop.found("b").unknown_keys = Some("ticket.key".to_owned());
    assert!(matches!(shop.refusal(), Refusal::UnknownKey { .. }));
}

#[test]
fn machine_without_programs_needs_a_package_that_fits() {
    let mut shop = Shop::new();
    shop.add("d", &[NODE]);
    (shop.found("d").program, shop.found("d").package) = (None, None);
    assert_eq!(shop.refusal(), Refusal::NoPackage { machine: "d".to_owned() });

    shop.request_package("0.3.0");
    shop.expect(
        "add-node d, write-folder, install-package d, start d node, await d node, await-replicas",
    );

    shop.found("d").architecture = Some("arm64".to_owned());
    assert!(shop.refusal().to_string().contains("it is for amd64, and the machine has arm64"));
}

#[test]
fn package_from_before_a_finalised_version_is_refused() {
    let mut shop = Shop::new();
    shop.request_package("0.3.0");
    shop.expect("");

    shop.found("b").data_version = 5;
    assert_eq!(shop.refusal(), Refusal::Finalised { version: "0.3.0".to_owned(), required: 5 });
}

#[test]
fn folder_with_a_superseded_ca_sends_nothing() {
    let mut shop = Shop::new();
    shop.found("b").has_other_ca = true;
    shop.found("a").unknown_ca = Some("tls/ca.crt".to_owned());

    assert!(matches!(shop.refusal(), Refusal::UnknownCa { .. }));
    assert_eq!(urgent_step(&shop.0), None);
}

#[test]
fn revoked_machine_cannot_keep_its_revocation_from_the_others() {
    let mut shop = Shop::new();
    for name in ["a", "b", "c"] {
        shop.found(name).has_other_ca = true;
    }
    shop.found("b").installation = Installation::Unrecorded;
    let sent = Some(Step::SendRevocations { machines: vec!["a".to_owned(), "b".to_owned()] });

    let found = shop.found("c");
    (found.is_revoked, found.newer_state) = (true, Some("installed.mark".to_owned()));
    assert_eq!(urgent_step(&shop.0), sent);

    shop.machine("c").found = Err(Failure::Unusable("machine c does not answer".to_owned()));
    assert_eq!(shop.refusal().to_string(), "machine c does not answer");
    assert_eq!(urgent_step(&shop.0), sent);
}

#[test]
fn key_of_all_servers_stays_while_the_cluster_cannot_say_which_one_signs() {
    let mut shop = Shop::new();
    shop.0.lacks_key_record = true;
    shop.found("a").wrong_keys.push("ticket.key".to_owned());
    assert!(shop.plan().warnings[0].contains("wrong ticket.key"));

    shop.found("b").wrong_keys.push("ticket.key".to_owned());
    assert!(matches!(shop.refusal(), Refusal::UnknownKey { .. }));
}

#[test]
fn refused_login_asks_for_the_user_and_not_for_a_removal() {
    let mut shop = Shop::new();
    shop.machine("a").found =
        Err(Failure::LoginRefused("Permission denied (publickey)".to_owned()));

    let text = shop.refusal().to_string();
    assert!(text.contains("install.ssh-user") && !text.contains("take it out"), "{text}");
}

#[test]
fn new_backup_key_must_not_replace_a_copy_with_keys_that_it_lacks() {
    let dir = tempfile::tempdir().unwrap();
    for (key_count, is_alone) in [(1, true), (2, false)] {
        std::fs::write(dir.path().join("backup.key"), "AGE-SECRET-KEY-1\n".repeat(key_count))
            .unwrap();
        let advice = rowlock_cluster_apply::keys::save_backup_key(dir.path());
        assert_eq!(advice.contains("lacks the key of the earlier backups"), is_alone, "{advice}");
    }
}

#[test]
fn silence_is_doubted_only_while_a_node_runs() {
    let mut shop = Shop::new();
    assert!(!shop.0.are_running_nodes_silent());

    shop.0.cluster = None;
    assert!(shop.0.are_running_nodes_silent());

    let mut shop = Shop::new();
    for name in ["a", "b", "c"] {
        shop.stop(name, NODE);
    }
    shop.0.cluster = None;
    assert!(!shop.0.are_running_nodes_silent());
}

#[test]
fn installed_machine_keeps_its_user_and_its_directories() {
    for setting in FixedSetting::ALL {
        let mut shop = Shop::new();
        shop.found("b").installed_with.insert(setting, "earlier".to_owned());
        shop.found("b").has_other_ca = true;

        let text = shop.refusal().to_string();
        assert!(text.starts_with("machine b was installed with earlier"), "{text}");
        assert!(text.contains(&format!("`install.{}`", setting.key())), "{text}");
        assert_eq!(urgent_step(&shop.0).is_none(), setting == FixedSetting::User);
    }
}
