//! Tests of `src/log_archive/recipients.rs`. Each letter is a key.

use rowlock_cluster_backup::Manifest;
use rowlock_cluster_backup::log_archive::recipients::ArchiveRecipients;
use rowlock_cluster_backup::time::from_ms;
use rowlock_location::Location;

const BACKUP_MS: u64 = 100;

/// Returns one recipient for each character.
fn key_ids(short_ids: &str) -> Vec<String> {
    short_ids.chars().map(String::from).collect()
}

/// Starts an archiver at each time. Returns whether the keys have changed, and whether an earlier one is needed.
async fn check(of_backup: &str, starts: &[(u64, &str)]) -> (bool, bool) {
    let files = Location::in_memory();
    for &(at_ms, keys) in starts {
        ArchiveRecipients::record(&files, key_ids(keys), from_ms(at_ms)).await.unwrap();
    }

    let backup = Manifest::new("aa".to_owned(), from_ms(BACKUP_MS), Vec::new());
    let backup = backup.encrypted_for(key_ids(of_backup));
    let recorded = ArchiveRecipients::read(&files).await.unwrap();
    (recorded.have_changed_since(&backup), recorded.need_earlier_key(&backup))
}

#[tokio::test]
async fn earlier_key_is_needed_until_a_backup_follows_the_change() {
    assert_eq!(check("a", &[]).await, (false, false));
    assert_eq!(check("ab", &[(1, "ab"), (200, "ba")]).await, (false, false));
    assert_eq!(check("a", &[(1, "a"), (200, "b")]).await, (true, true));
    assert_eq!(check("b", &[(1, "a"), (50, "b")]).await, (false, false));

    // A key is added, a key is removed, and encryption begins.
    assert_eq!(check("a", &[(1, "a"), (200, "ab")]).await, (true, true));
    assert_eq!(check("ab", &[(1, "ab"), (200, "b")]).await, (true, false));
    assert_eq!(check("", &[(1, ""), (200, "a")]).await, (true, false));

    // The change was taken back, and an earlier release archived before the change.
    assert_eq!(check("a", &[(1, "a"), (200, "b"), (300, "a")]).await, (true, true));
    assert_eq!(check("a", &[(200, "b")]).await, (true, true));
}
