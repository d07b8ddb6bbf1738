//! Tests of `src/defaults.rs`, and of the advice that relies on it.

use std::fs;
use std::path::Path;

use jiff::Timestamp;
use rowlock_cluster_backup::Manifest;
use rowlock_cluster_backup::advice::OldCluster;
use rowlock_cluster_backup::api_files::Unpacked;
use rowlock_cluster_backup::defaults::Defaults;
use rowlock_cluster_backup::keys::{RecipientArgs, Recipients, generate};
use rowlock_cluster_base::context::inventory::{Folder, Inventory};

/// Writes a folder as release 0.2.0 does, and reads it.
fn folder_without_inventory(dir: &Path, location: &str) -> Defaults {
    let config = dir.join("machines/c/config");
    fs::create_dir_all(&config).unwrap();
    let settings = format!("# A header.\nROWLOCK_BACKUP_LOCATION=\"{location}\"\n");
    fs::write(config.join("backup.conf"), settings).unwrap();
    for file in [config.join("backup.key.pub"), dir.join("backup.key.pub"), dir.join("backup.key")]
    {
        fs::write(file, "").unwrap();
    }

    Defaults::of_folder(Folder { dir: dir.to_owned(), inventory: None }).unwrap()
}

#[test]
fn folder_gives_its_keys_only_for_its_own_location_and_yields_to_arguments() {
    let dir = tempfile::tempdir().unwrap();
    let defaults = folder_without_inventory(dir.path(), r"s3://b/\$shop/");
    let none = RecipientArgs::default();
    assert_eq!(defaults.location_name(None).unwrap(), "s3://b/$shop");

    for (place, is_own) in
        [("s3://b/$shop", true), ("s3://b/$shop/2026", true), ("s3://b/$shop-2", false)]
    {
        let place = Path::new(place);
        assert_eq!(defaults.location(Some(place)).unwrap(), place);
        assert_eq!(defaults.identity(place), is_own.then(|| dir.path().join("backup.key")));

        let recipients = defaults.recipients(place, &none).recipient.concat();
        assert_eq!(recipients.ends_with("config/backup.key.pub"), is_own);
    }

    let given = RecipientArgs { recipient: vec!["mine".to_owned()] };
    assert_eq!(defaults.recipients(Path::new("s3://b/$shop"), &given).recipient, ["mine"]);
}

#[test]
fn directory_of_another_machine_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let absent = dir.path().join("absent");
    let defaults = folder_without_inventory(dir.path(), absent.to_str().unwrap());

    assert!(defaults.location(None).unwrap_err().to_string().contains("this computer lacks"));
}

#[test]
fn seal_command_without_a_context_names_the_old_nodes_and_the_public_key() {
    let dir = tempfile::tempdir().unwrap();
    let identity = dir.path().join("key");
    let (file, key) = generate(&identity).unwrap();
    let names = Recipients::read(&RecipientArgs { recipient: vec![key] }).unwrap().names();
    let backup =
        Manifest::new("aa".to_owned(), Timestamp::UNIX_EPOCH, Vec::new()).encrypted_for(names);
    let nodes = ["h:1".to_owned(), "h:2".to_owned()];
    let old =
        OldCluster { location: "s3://b/my shop", backup: &backup, nodes: &nodes, context: None };

    let text = old.seal_instructions(Some(&identity));
    let expected = format!(
        "rowctl backup seal 's3://b/my shop' --endpoints h:1,h:2 --recipient {}",
        file.display()
    );
    assert_eq!(text.lines().next().unwrap().trim(), expected);
    assert!(old.seal_instructions(None).contains("Add --recipient"));
}

#[test]
fn restore_names_the_pictures_that_nothing_has_placed() {
    let dir = tempfile::tempdir().unwrap();
    let is_named = |place: Option<&str>, is_copied: bool| {
        let pictures = place.map(str::to_owned);
        let inventory = place.map(|_| Inventory { pictures, ..Inventory::default() });
        let pictures_to = place.filter(|_| is_copied).map(Into::into);
        let unpacked = Unpacked { pictures: 4, pictures_to, ..Unpacked::default() };

        let notes = unpacked.notes_for(&Folder { dir: dir.path().to_owned(), inventory });
        notes.concat().contains("4 picture files")
    };
    assert!(is_named(Some("/pictures"), false));

    fs::write(dir.path().join("restore"), "").unwrap();
    assert!(!is_named(Some("/pictures"), false));
    assert!(!is_named(Some("s3://pictures"), true));
    assert!(is_named(Some("s3://pictures"), false));
    assert!(is_named(None, false));
}

#[test]
fn pictures_are_restored_to_the_folders_bucket_and_never_to_a_machines_directory() {
    let dir = tempfile::tempdir().unwrap();
    let key =
        ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map(|it| (it.to_owned(), "a".to_owned()));
    rowlock_location::set_variables("s3://folder-bucket", key.into());

    // Opening a bucket sends no request.
    for (place, is_default) in [("s3://folder-bucket/pictures", true), ("/pictures", false)] {
        let inventory =
            Some(Inventory { pictures: Some(place.to_owned()), ..Inventory::default() });
        let defaults =
            Defaults::of_folder(Folder { dir: dir.path().to_owned(), inventory }).unwrap();
        assert_eq!(defaults.pictures_bucket(), is_default.then(|| place.into()));
    }
}
