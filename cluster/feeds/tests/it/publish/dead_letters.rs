//! Tests of `src/publish/dead_letters.rs`.

use std::fs;

use rowlock_cluster_feeds::publish::dead_letters::{DeadLetter, DeadLetters};
use serde_json::json;

fn letter(id: &str) -> DeadLetter {
    let event = json!({"specversion": "1.0", "id": id, "source": "", "type": "a.b", "subject": "s", "time": "",
            "datacontenttype": "", "sequence": "", "data": {"eventId": "evt-1"}});
    DeadLetter { reason: "too long".to_owned(), event: serde_json::from_value(event).unwrap() }
}

#[test]
fn dead_letters_stay_until_they_are_settled() {
    let dir = tempfile::tempdir().unwrap();
    let letters = DeadLetters::new(dir.path().join("letters.jsonl"));
    assert_eq!(letters.read().unwrap(), []);
    letters.add(&[letter("1"), letter("2")]).unwrap();
    // The power went while a third was written.
    let torn = fs::read_to_string(letters.path()).unwrap() + "{\"reason\": \"to";
    fs::write(letters.path(), torn).unwrap();
    assert_eq!(letters.read().unwrap(), [letter("1"), letter("2")]);
    letters.add(&[letter("3")]).unwrap();
    assert_eq!(letters.read().unwrap().len(), 3);
    letters.settle(2, &[letter("1")]).unwrap();
    assert_eq!(letters.read().unwrap(), [letter("3"), letter("1")]);
}
