use super::*;

/// Each hexadecimal digit stands for a key.
fn secrets(token: &str, ticket: &str) -> Secrets {
    let text = |digits: &str| {
        digits.chars().map(|it| it.to_string().repeat(64) + "\n").collect::<String>()
    };
    let json = serde_json::json!({"token": text(token), "ticket": text(ticket)});
    Secrets::decode(json.to_string().as_bytes()).unwrap()
}

fn setup(token: &str, ticket: &str) -> Setup {
    Setup::new(&secrets(token, ticket), KeyFiles::new(), None, &[], 0).unwrap()
}

fn key(digit: &str) -> PublicKey {
    setup(digit, digit).keys_of(Kind::Ticket)[0].clone()
}

/// Replaces all servers by one, and returns the kinds of keys that it lacks.
fn restart(record: &mut Record, token: &str, ticket: &str) -> Vec<Kind> {
    let own = setup(token, ticket);
    record.join(&own, None);
    record.setups.retain(|it| it.id == own.id);
    record.missing(&own).into_iter().map(|(kind, _)| kind).collect()
}

fn selling() -> Record {
    let mut record = Record::default().in_cluster("first");
    restart(&mut record, "1", "a");
    record
}

#[test]
fn rotation_fits_at_every_step_and_a_server_left_behind_does_not() {
    let mut record = selling();
    for keys in ["ab", "ba", "b"] {
        assert_eq!(restart(&mut record, "1", keys), [], "{keys}");
    }
    assert_eq!(record.missing(&setup("1", "a")), [(Kind::Ticket, &key("b"))]);
    assert!(record.restored.is_empty());
}

#[test]
fn servers_with_different_keys_stop_changing_the_record() {
    let all = ["a", "ab", "ba", "b", "cb", "d"].map(|keys| setup("1", keys));
    for number in 0..216 {
        let mut record = selling();
        let mut round = || {
            [number % 6, number / 6 % 6, number / 36].map(|server| {
                record.join(&all[server], None);
                record.clone()
            })
        };
        let [.., settled] = [round(), round(), round()];
        assert!(round().iter().all(|it| *it == settled[0]), "{number}");
    }
}

#[test]
fn server_with_wrong_keys_changes_neither_expectations_nor_backups() {
    let mut record = selling();
    record.join(&setup("2", "b"), None);
    assert_eq!(record.current(), Some(&setup("1", "a")));
    assert_eq!(restart(&mut record, "2", "b"), [Kind::Token, Kind::Ticket]);
    assert_eq!(restart(&mut record, "1", "a"), []);
}

#[test]
fn key_replaced_at_once_is_missed_until_retired_and_no_restore_revives_it() {
    let mut record = selling();
    assert!(record.retire(&key("a").id()).unwrap_err().to_string().contains("--ticket-key"));
    assert!(record.retire("").unwrap_err().to_string().contains("keys list"));
    assert_eq!(restart(&mut record, "1", "b"), [Kind::Ticket]);
    assert_eq!(record.clone().in_cluster("second").restored, [key("b")].into());
    record.retire(&key("a").id()).unwrap();
    assert_eq!(restart(&mut record, "1", "b"), []);
}

#[test]
fn public_halves_count_through_restores_until_retired() {
    let mut record = selling().in_cluster("second");
    assert_eq!(restart(&mut record, "2", "b"), [Kind::Token]);
    let mut record = record.in_cluster("third");
    assert_eq!(record.restored, [key("a"), key("b")].into());
    record.retire(&key("b").id()).unwrap();
    assert_eq!(record.in_cluster("fourth").restored, [key("a")].into());
}

#[test]
fn restored_key_whose_secret_returns_ends_when_dropped() {
    let mut record = selling().in_cluster("second");
    restart(&mut record, "2", "b");
    assert_eq!(restart(&mut record, "1", "a"), []);
    restart(&mut record, "1", "c");
    assert!(record.restored.is_empty());
}

#[test]
fn setup_has_secrets_only_encrypted_and_takes_five_recipients() {
    let identity = age::pq::Identity::generate();
    let for_so_many = |count| {
        let recipients =
            crate::recipients::read("", &vec![identity.to_public().to_string(); count]);
        Setup::new(&secrets("1", "ba"), KeyFiles::new(), None, &recipients.unwrap(), 0)
    };
    let own = for_so_many(5).unwrap();
    assert!(!serde_json::to_string(&own).unwrap().contains(&"a".repeat(16)));
    let plain = age::decrypt(&identity, &STANDARD.decode(&own.encrypted_keys).unwrap()).unwrap();
    assert_eq!(Secrets::decode(&plain).unwrap().public(), own.keys);
    assert!(for_so_many(7).is_err());
    assert_eq!(for_so_many(0).unwrap().encrypted_keys, "");
}

#[test]
fn server_that_runs_again_ends_the_removal_of_all_servers() {
    let mut record = selling();
    record.are_servers_removed = true;
    restart(&mut record, "1", "a");
    assert_eq!(record, selling());
}
