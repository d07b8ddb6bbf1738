//! One test for each failure in the module's header. Times are in days.

use std::fs;
use std::path::PathBuf;

use indicatif::ProgressBar;
use jiff::Timestamp;
use rowlock_cluster_backup::api_files::collect::Found;
use rowlock_cluster_backup::api_files::{
    FOLDER, Part, Saved, Targets, Unpacked, damaged_files, follow, restore, set,
};
use rowlock_cluster_backup::catalog::{Catalog, name_at};
use rowlock_cluster_backup::keys::{self, Recipients};
use rowlock_cluster_backup::list::list;
use rowlock_cluster_backup::prune::{Policy, prune};
use rowlock_cluster_backup::{MANIFEST, Manifest, SUMS, Shard, source, stored_file_of, time};
use rowlock_cluster_base::reporter::Reporter;
use rowlock_location::Location;
use rowlock_registry::{KeyFiles, Kind, Record, Secrets, Setup, recipients};
use sha2::{Digest as _, Sha256};
use tempfile::TempDir;

const CLUSTER: &str = "aa";

fn day(number: u64) -> Timestamp {
    time::from_ms(number * 86_400_000)
}

/// An API server's files, and a location.
struct Site {
    dir: TempDir,
    record: Record,
    recipients: Recipients,
}

impl Site {
    /// Has the ticket key `a` and the picture `1`.
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (_, public) = keys::generate(&dir.path().join("key")).unwrap();
        let recipients =
            Recipients::read(&keys::RecipientArgs { recipient: vec![public] }).unwrap();
        let mut site = Self { dir, record: Record::default(), recipients };
        site.start("a", 0, &[]);
        site.upload("1");
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn start(&mut self, key: &str, since: u64, recipients: &[String]) {
        fs::write(self.path("ticket.key"), key.repeat(64)).unwrap();
        let files = KeyFiles::from([(Kind::Ticket, vec![self.path("ticket.key")])]);
        let (secrets, pictures) =
            (Secrets::read(&files).unwrap(), self.path("pictures").display().to_string());
        let recipients = recipients::read("", recipients).unwrap();
        self.record.setups = vec![
            Setup::new(&secrets, files, Some(pictures), &recipients, time::to_ms(day(since)))
                .unwrap(),
        ];
    }

    fn upload(&mut self, digit: &str) {
        let name = format!("{}-4x3.jpg", digit.repeat(32));
        fs::create_dir_all(self.path("pictures")).unwrap();
        fs::write(self.path("pictures").join(&name), digit).unwrap();
        self.record.setups[0].latest_picture = Some(name);
    }

    /// Leaves what another machine might have under the same names.
    fn move_away(&self) {
        fs::write(self.path("ticket.key"), "f".repeat(64)).unwrap();
        fs::remove_dir_all(self.path("pictures")).unwrap();
        fs::create_dir(self.path("pictures")).unwrap();
    }

    fn location(&self) -> Location {
        Location::create(&self.path("all")).unwrap()
    }

    fn file(&self, on: u64, name: &str) -> PathBuf {
        self.path("all").join(name_at(day(on))).join(FOLDER).join(name)
    }

    async fn found(&self, on: u64) -> Found {
        Found {
            time: day(on),
            ..Found::search(&self.record, None, &self.recipients).await.unwrap()
        }
    }

    /// Returns what the backup lacks.
    async fn backup(&self, on: u64) -> Vec<Part> {
        self.backup_of(CLUSTER, on).await
    }

    async fn backup_of(&self, cluster: &str, on: u64) -> Vec<Part> {
        let (files, progress) =
            (self.location().folder(&name_at(day(on))).unwrap(), ProgressBar::hidden());
        let summary = self
            .found(on)
            .await
            .write(files.folder(FOLDER).unwrap(), &self.recipients, &progress)
            .await
            .unwrap();
        let missing = summary.missing.iter().map(|it| it.what).collect();
        let file = stored_file_of(0, !self.recipients.is_empty());
        files.put(&file, Vec::new()).await.unwrap();
        let shard = Shard {
            shard: 0,
            term: 1,
            index: on,
            revision: on,
            clock: day(on),
            cluster_version: 2,
            file,
            bytes: 0,
            sha256: hex::encode(Sha256::digest("")),
        };
        let manifest = Manifest {
            api_files: Some(summary),
            ..Manifest::new(cluster.to_owned(), day(on), vec![shard])
        };
        let (text, sums) = manifest.encrypted_for(self.recipients.names()).texts().unwrap();
        files.put(SUMS, sums.into_bytes()).await.unwrap();
        files.put(MANIFEST, text).await.unwrap();
        missing
    }

    async fn archive(&self, on: u64) {
        follow::add(&self.location(), CLUSTER, self.found(on).await, &self.recipients)
            .await
            .unwrap();
    }

    fn additions(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.path("all").join(FOLDER).join(CLUSTER));
        entries.into_iter().flatten().map(|it| it.unwrap().path()).collect()
    }

    async fn prune(&self) {
        prune(&self.path("all"), Policy { keep_days: None, keep_last: Some(1) }, false)
            .await
            .unwrap();
    }

    async fn damage(&self) -> String {
        damaged_files(&Catalog::read(&self.location()).await.unwrap()).await.unwrap().join("\n")
    }

    async fn unpack(&self, at: Option<u64>, to: PathBuf) -> Unpacked {
        let (catalog, key) = (Catalog::read(&self.location()).await.unwrap(), self.path("key"));
        let saved =
            Saved::read(&catalog, &catalog.backups[0], Some(&key), at.map(day)).await.unwrap();
        saved
            .unpack(&Targets { keys_to: Some(to.clone()), pictures_to: Some(to) }, Reporter::SILENT)
            .await
    }

    /// Makes the cluster expect the server's key, and returns its id.
    fn expect_key(&mut self) -> String {
        self.record.join(&self.record.setups[0].clone(), None);
        self.record.expected[&Kind::Ticket].id()
    }

    /// Returns the digits of the ticket keys that `--with-key` gives.
    async fn with_key(&self, id: &str) -> String {
        let (catalog, key) = (Catalog::read(&self.location()).await.unwrap(), self.path("key"));
        let saved = Saved::read(&catalog, &catalog.backups[0], Some(&key), None).await.unwrap();
        let targets = Targets { keys_to: Some(self.path("joined")), pictures_to: None };
        let done =
            saved.with_keys(&[id.to_owned()]).unwrap().unpack(&targets, Reporter::SILENT).await;
        assert_eq!(done.missing_keys.warning(), None);
        let text = fs::read_to_string(self.path("joined/ticket.key")).unwrap();
        text.lines().filter_map(|it| it.chars().next()).collect()
    }

    /// Returns the digits of the restored pictures and key, and `!` for each problem.
    async fn restored(&self, at: Option<u64>) -> String {
        let to = tempfile::tempdir().unwrap();
        let done = self.unpack(at, to.path().to_owned()).await;
        let mut digits: Vec<_> = fs::read_dir(to.path())
            .unwrap()
            .map(|it| fs::read(it.unwrap().path()).unwrap()[0])
            .collect();
        digits.sort_unstable();
        String::from_utf8(digits).unwrap() + &"!".repeat(done.problems.len())
    }
}

#[tokio::test]
async fn changes_after_a_backup_are_added_once_and_keys_are_those_of_the_restored_time() {
    let mut site = Site::new();
    assert_eq!(site.backup(1).await, []);
    site.archive(2).await;
    site.start("b", 3, &[]);
    site.upload("2");
    site.archive(5).await;
    site.archive(6).await;
    assert_eq!(site.additions().len(), 1);
    for (at, expected) in [(Some(2), "12a"), (Some(4), "12b"), (None, "12b")] {
        assert_eq!(site.restored(at).await, expected);
    }
    site.backup(7).await;
    site.prune().await;
    assert_eq!(site.additions().len(), 1, "only the earlier keys stay");
    assert_eq!(site.restored(None).await, "12b");
}

#[tokio::test]
async fn keys_and_pictures_that_the_location_has_lost_are_saved_again_once() {
    let site = Site::new();
    site.backup(1).await;
    fs::remove_file(site.file(1, set::KEYS)).unwrap();
    fs::write(site.file(1, set::PICTURES), "").unwrap();

    site.archive(2).await;
    site.archive(3).await;
    assert_eq!(site.additions().len(), 1);
    assert_eq!(site.restored(None).await, "1a");
}

#[tokio::test]
async fn pictures_of_an_unrelated_cluster_with_another_key_are_no_problem() {
    let mut site = Site::new();
    site.backup(1).await;

    let (_, public) = keys::generate(&site.path("other")).unwrap();
    site.recipients = Recipients::read(&keys::RecipientArgs { recipient: vec![public] }).unwrap();
    site.start("b", 2, &[]);
    site.upload("2");
    site.backup_of("bb", 3).await;
    assert_eq!(site.restored(None).await, "1a");
}

#[tokio::test]
async fn plain_backup_has_pictures_and_no_secret() {
    let site = Site { recipients: Recipients::default(), ..Site::new() };
    assert_eq!(site.backup(1).await, []);
    assert!(!site.file(1, set::KEYS).exists());
    assert_eq!(site.restored(None).await, "1");
}

#[tokio::test]
async fn backup_says_what_was_out_of_reach_and_prune_keeps_the_last_copies() {
    let site = Site::new();
    site.backup(1).await;
    site.move_away();
    assert_eq!(site.backup(2).await, [Part::Keys, Part::Pictures]);
    for _ in 0..2 {
        site.prune().await;
        assert!(!site.file(1, "").exists());
        assert_eq!((&*site.restored(None).await, site.additions().len()), ("1a", 1));
    }
}

#[tokio::test]
async fn keys_for_another_recipient_are_missing_and_older_ones_do_not_stand_in() {
    let mut site = Site::new();
    site.backup(1).await;
    site.start("b", 2, &[keys::generate(&site.path("other")).unwrap().1]);
    site.move_away();
    assert_eq!(site.backup(3).await, [Part::Keys]);
    assert_eq!(site.restored(None).await, "1");
}

#[tokio::test]
async fn damage_is_found_and_other_copies_and_pictures_are_restored() {
    let mut site = Site::new();
    site.upload("2");
    site.backup(1).await;
    site.backup(2).await;
    assert_eq!(site.damage().await, "");
    for (on, expected) in [(2, "12a"), (1, "2!!")] {
        for file in [set::KEYS, set::PICTURES].map(|name| site.file(on, name)) {
            let mut bytes = fs::read(&file).unwrap();
            bytes[100] ^= 1;
            fs::write(&file, bytes).unwrap();
            assert!(site.damage().await.contains(file.to_str().unwrap()));
        }
        assert_eq!(site.restored(None).await, expected);
    }
    fs::remove_dir_all(site.file(2, "")).unwrap();
    assert!(site.damage().await.contains("index.json is damaged or missing"));
}

#[tokio::test]
async fn addition_that_broke_off_is_written_again_and_pruned() {
    let mut site = Site::new();
    site.backup(1).await;
    site.upload("2");
    site.archive(2).await;
    fs::remove_file(site.additions()[0].join("index.json")).unwrap();
    site.archive(3).await;
    site.prune().await;
    assert_eq!((&*site.restored(None).await, site.additions().len()), ("12a", 1));
}

#[tokio::test]
async fn unpacking_can_be_repeated_but_overwrites_no_key() {
    let site = Site::new();
    site.backup(1).await;
    assert!(site.unpack(None, site.path("")).await.problems.is_empty());
    site.move_away();
    assert!(site.unpack(None, site.path("")).await.problems[0].contains("not overwritten"));
    assert_eq!(fs::read_to_string(site.path("ticket.key")).unwrap(), "f".repeat(64));
}

#[tokio::test]
async fn expected_key_that_the_last_server_lacked_is_named_until_retired_and_added_on_request() {
    let mut site = Site::new();
    let id = site.expect_key();
    site.backup(1).await;
    site.start("b", 2, &[]);
    site.archive(3).await;
    let text = site.unpack(None, site.path("to")).await.to_string();
    assert!(text.contains(&format!("--with-key {id}")), "{text}");
    assert_eq!(site.restored(None).await, "1b");
    assert_eq!(site.with_key(&id).await, "ab");
    site.record.retire(&id).unwrap();
    site.archive(4).await;
    assert_eq!(site.unpack(None, site.path("to")).await.missing_keys.warning(), None);
}

#[tokio::test]
async fn earlier_keys_outlive_their_backups_and_damage_to_newer_keys() {
    let mut site = Site::new();
    let id = site.expect_key();
    site.backup(1).await;
    site.start("b", 2, &[]);
    for on in [3, 4] {
        site.backup(on).await;
        site.prune().await;
        assert_eq!((&*site.restored(None).await, site.additions().len()), ("1b", 1));
    }
    fs::remove_file(site.file(4, set::KEYS)).unwrap();
    assert_eq!(site.with_key(&id).await, "a");
}

#[tokio::test]
async fn prune_with_damaged_newer_copies_keeps_the_intact_ones() {
    let site = Site::new();
    for on in 1..=3 {
        site.backup(on).await;
    }
    for name in [set::KEYS, set::PICTURES] {
        fs::write(site.file(2, name), "damaged").unwrap();
        fs::remove_file(site.file(3, name)).unwrap();
    }
    site.prune().await;
    assert_eq!(site.restored(None).await, "1a");
}

#[tokio::test]
async fn restore_without_keys_and_pictures_gives_the_reasons() {
    let site = Site::new();
    site.move_away();
    site.backup(1).await;
    let catalog = Catalog::read(&site.location()).await.unwrap();
    let (args, targets) = (source::Args::default(), Targets::default());
    let done =
        restore(&site.path("all"), &catalog.backups[0].manifest, &args, &targets, Reporter::SILENT)
            .await;
    assert_eq!(done.to_string().matches("are missing: ").count(), 2, "{done}");
}

#[tokio::test]
async fn list_counts_the_keys_and_pictures_that_came_after_a_backup() {
    let mut site = Site::new();
    let registered = std::mem::take(&mut site.record);
    site.backup(1).await;
    site.record = registered;
    site.archive(2).await;

    let backup = list(&site.path("all")).await.unwrap().backups.remove(0);
    let summaries = [backup.api_files, backup.api_files_with_additions];
    assert_eq!(
        summaries.map(|it| it.map(|it| (it.has_keys, it.pictures))),
        [Some((false, 0)), Some((true, 1))]
    );
}

#[tokio::test]
async fn keys_are_saved_again_when_the_servers_get_a_recipient_after_the_service() {
    let mut site = Site::new();
    let (_, old) = keys::generate(&site.path("old")).unwrap();
    let both = vec![old, fs::read_to_string(site.path("key.pub")).unwrap().trim().to_owned()];
    site.recipients = Recipients::read(&keys::RecipientArgs { recipient: both.clone() }).unwrap();

    site.start("a", 0, &both[..1]);
    site.move_away();
    assert_eq!(site.backup(1).await, [Part::Keys]);
    assert_eq!(site.restored(None).await, "!");

    site.start("a", 2, &both);
    site.move_away();
    site.archive(3).await;
    site.archive(4).await;
    assert_eq!((&*site.restored(None).await, site.additions().len()), ("a", 1));
    assert_eq!(list(&site.path("all")).await.unwrap().missing, []);
}
