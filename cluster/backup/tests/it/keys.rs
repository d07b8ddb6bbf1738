//! Tests of `src/keys.rs`.

use std::path::Path;

use rowlock_cluster_backup::keys::{
    Identities, Inherited, RecipientArgs, Recipients, generate, public_keys,
};

#[test]
fn only_a_recipient_decrypts() {
    let dir = tempfile::tempdir().unwrap();
    let files = ["a", "b", "c"].map(|name| dir.path().join(name));
    let made = files.each_ref().map(|file| generate(file).unwrap());
    assert!(generate(&files[0]).unwrap_err().to_string().contains("never overwritten"));
    let read = |recipient| Recipients::read(&RecipientArgs { recipient });
    let recipients = read(vec![made[0].0.display().to_string(), made[1].1.clone()]).unwrap();

    // Longer than one chunk of age.
    let plain = b"a buyer's name ".repeat(5_000);
    let mut encoder = recipients.encoder().unwrap();
    let mut stored: Vec<u8> =
        plain.chunks(7_000).flat_map(|piece| encoder.push(piece).unwrap()).collect();
    stored.extend(encoder.finish().unwrap());
    assert!(!stored.windows(5).any(|it| it == b"buyer"));

    let decrypted = |file: Option<&Path>, stored: &[u8]| {
        let mut plain = Vec::new();
        let done = Identities::read(file).unwrap().decrypt("f.age", stored, &mut plain);
        done.map(|()| plain).map_err(|error| error.to_string())
    };
    assert_eq!(decrypted(Some(&files[0]), &stored).unwrap(), plain);
    assert_eq!(decrypted(Some(&files[1]), &stored).unwrap(), plain);
    assert!(decrypted(Some(&files[2]), &stored).unwrap_err().starts_with("wrong key"));
    assert!(decrypted(None, &stored).unwrap_err().contains("--identity"));
    assert!(decrypted(Some(&files[0]), &stored[..stored.len() - 1]).is_err());

    let secret = read(vec![files[0].display().to_string()]).unwrap_err().to_string();
    assert!(secret.contains("not the secret one"), "{secret}");
}

#[test]
fn file_with_two_keys_decrypts_for_both_and_passes_on_only_the_backups_key() {
    let dir = tempfile::tempdir().unwrap();
    let [old, new, both] = ["old", "new", "both"].map(|name| dir.path().join(name));
    let public = [&old, &new].map(|file| generate(file).unwrap().1);
    let secret = [&old, &new].map(|file| std::fs::read_to_string(file).unwrap());
    std::fs::write(&both, secret.concat()).unwrap();

    for key in public {
        let recipients = Recipients::read(&RecipientArgs { recipient: vec![key.clone()] }).unwrap();
        let (stored, mut plain) = (recipients.encode(b"text").unwrap(), Vec::new());
        Identities::read(Some(&both)).unwrap().decrypt("f", stored.as_slice(), &mut plain).unwrap();

        assert_eq!(plain, b"text");
        assert_eq!(public_keys(&both, &recipients.names()).unwrap().trim(), key);
    }
}

#[test]
fn restored_cluster_encrypts_for_the_newest_key_that_its_operator_has() {
    let dir = tempfile::tempdir().unwrap();
    let [old, new, both] = ["old", "new", "both"].map(|name| dir.path().join(name));
    let [old_key, new_key] = [&old, &new].map(|file| generate(file).unwrap().1);
    let secret = [&old, &new].map(|file| std::fs::read_to_string(file).unwrap());
    std::fs::write(&both, secret.concat()).unwrap();
    let [of_backup, newest] = [&old_key, &new_key].map(|key| {
        Recipients::read(&RecipientArgs { recipient: vec![key.clone()] }).unwrap().names()
    });

    let changed = Inherited::choose(&both, &of_backup, &newest).unwrap();
    assert_eq!(changed.text.trim(), new_key);
    assert!(changed.warnings.concat().contains(&format!("not for {}", of_backup[0])));

    let outdated = Inherited::choose(&old, &of_backup, &newest).unwrap();
    assert_eq!(outdated.text.trim(), old_key);
    assert!(outdated.warnings.concat().contains(&format!("lacks the newer {}", newest[0])));

    assert!(Inherited::choose(&old, &of_backup, &of_backup).unwrap().warnings.is_empty());
    let refusal = Inherited::choose(&new, &of_backup, &newest).unwrap_err();
    assert!(refusal.to_string().starts_with("wrong key"));
}
