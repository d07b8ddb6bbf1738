//! The pictures keep their place and their credentials.

use super::{INIT, api_setting, example, example_on, initialised, json_in, sums};
use crate::support::host::Host;
use crate::support::mock_store;

const FIRST_PLACE: &str = "s3://backups/shop-pictures";

fn with_moved_backups() -> String {
    example().replace("\"s3://backups/shop\"", "'s3://new/shop'")
}

#[test]
fn pictures_stay_when_the_backups_move_and_api_servers_return() {
    let host = initialised(&example());

    host.write_cluster_file(&with_moved_backups());
    host.run(INIT).exits(0).notes(&format!("the pictures stay in {FIRST_PLACE}"));
    assert_eq!(api_setting(&host, "a", "pictures"), FIRST_PLACE);
    let inventory = json_in(&host, "shop/inventory.json");
    assert_eq!(inventory["pictures"], FIRST_PLACE);
    assert_eq!(inventory["backup"]["location"], "s3://new/shop");
    assert_eq!(
        inventory["backup_locations"],
        serde_json::json!(["s3://backups/shop", "s3://new/shop"])
    );

    let without_api = with_moved_backups().replace(", \"api\"", "");
    host.write_cluster_file(without_api.split_once("[api.env]").unwrap().0);
    host.run(INIT).exits(0);
    host.write_cluster_file(&with_moved_backups());
    host.run(INIT).exits(0);
    assert_eq!(api_setting(&host, "a", "pictures"), FIRST_PLACE);
}

#[test]
fn file_that_would_lose_the_pictures_is_refused_until_they_are_copied() {
    let host = initialised(&example());
    let before = sums(&host, "shop");

    let (store, other_store) = (mock_store::empty(), mock_store::broken());
    let other_place = example().replace("[api]", "[api]\npictures = 's3://posters/shop'");
    for (file, expected) in [
        (example().replace(store, &other_store), "this file would look for them in"),
        (example().replacen(store, &other_store, 1), "new backups would lack them"),
    ] {
        host.write_cluster_file(&file);
        host.run(INIT).exits(1).notes(expected).notes("--pictures-moved");
    }
    assert_eq!(sums(&host, "shop"), before);

    host.write_cluster_file(&other_place);
    host.run(INIT)
        .exits(0)
        .notes("unless you have copied all files")
        .notes("copy the pictures once more");
    host.write_cluster_file(&example());
    host.run(INIT).exits(0);
    assert_eq!(api_setting(&host, "a", "pictures"), "s3://posters/shop");

    host.write_cluster_file(&example().replace(store, &other_store));
    host.run(&format!("{INIT} --pictures-moved")).exits(0).notes("copy the pictures once more");
}

#[test]
fn another_region_of_amazon_is_another_store() {
    // With these flags, `init` sends no request to the store.
    let init = format!("{INIT} --dir shop --no-context");
    let (host, file) = (Host::new(), example().replace(mock_store::empty(), ""));
    host.write_cluster_file(&file);
    host.run(&init).exits(0);

    let (region, other_region) = ("AWS_REGION = \"eu-1\"", "AWS_REGION = 'eu-2'");
    for (changed, expected) in [
        (file.replacen(region, other_region, 1), "new backups would lack them"),
        (file.replace(region, other_region), "shop-pictures at amazonaws.com/eu-2"),
        (file.replace(region, ""), "shop-pictures at amazonaws.com/us-east-1"),
    ] {
        host.write_cluster_file(&changed);
        host.run(&init).exits(1).notes(expected);
    }

    host.write_cluster_file(&file.replace("AWS_REGION", "AWS_DEFAULT_REGION"));
    host.run(&init).exits(0);
}

#[test]
fn directory_of_pictures_stays_on_its_host() {
    let host = Host::new();
    let location = format!("'{}'", host.path("backups").display());
    host.write_cluster_file(&example_on("10.0.0.1").replace("\"s3://backups/shop\"", &location));
    host.run(INIT).exits(0);

    host.write_cluster_file(&example_on("10.0.0.1"));
    host.run(INIT).exits(0);
    assert!(api_setting(&host, "a", "pictures").ends_with("/var/pictures"));

    host.write_cluster_file(&example());
    host.run(INIT).exits(2).notes("one place for pictures");
    host.write_cluster_file(&example_on("10.0.0.2"));
    host.run(INIT).exits(1).notes("/var/pictures at 10.0.0.1");
}

#[test]
fn api_servers_never_inherit_the_credentials_of_the_backups() {
    const DANGER: &str = "can delete all backups";
    let (host, file) = (Host::new(), example().replacen("\"secret\"", "'for-backups'", 2));
    let (start, rest) = file.split_once("[api.env]").unwrap();
    let without_table = format!("{start}[api]{}", rest.split_once("[api]").unwrap().1);
    let key = "AWS_ACCESS_KEY_ID = 'for-backups'\nAWS_SECRET_ACCESS_KEY = 'for-backups'";
    let role = "AWS_ROLE_ARN = 'for-backups'\nAWS_WEB_IDENTITY_TOKEN_FILE = '/nonexistent'";
    let with_role = without_table.replace(key, role);
    assert_ne!(with_role, without_table);

    for refused in [&without_table, &with_role] {
        host.write_cluster_file(refused);
        host.run(INIT).exits(2).notes(DANGER).notes("[api.env]").notes(FIRST_PLACE);
        assert!(!host.path("shop").exists());
    }

    host.write_cluster_file(&file);
    assert!(!host.run(INIT).exits(0).stderr.contains(DANGER));
    host.run("grep -r for-backups shop/machines/a shop/prometheus shop/cluster.json").exits(1);

    let before = sums(&host, "shop");
    host.write_cluster_file(&without_table);
    host.run(INIT).exits(2).notes(DANGER);
    assert_eq!(sums(&host, "shop"), before);

    host.write_cluster_file(&file.replace("second-key", "for-backups"));
    host.run(INIT).exits(2).notes(DANGER).notes("repeats the credentials");
    assert_eq!(sums(&host, "shop"), before);
}
