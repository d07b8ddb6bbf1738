//! The commands of `rowctl backup` with the context of a cluster's folder, without servers.

use std::fs;

use jiff::Timestamp;
use rowlock_cluster_backup::Manifest;
use rowlock_cluster_backup::advice::OldCluster;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_testing::ports;
use rowlock_tls::Files;

use crate::support::host::Host;
use crate::support::mock_store;

#[test]
fn commands_take_the_location_and_the_keys_from_the_folder() {
    let host = Host::new();
    host.run("rowctl backup list").exits(2).notes("the location is missing");

    // A command that fails asks the context's nodes for the reason, so their port must be this test's.
    let (location, port) = (host.path("saved").display().to_string(), ports::reserve(1));
    host.write_cluster_file(&format!(
        "name = 'shop'\nmachines = [{{ name = 'a', address = '127.0.0.1', node-port = {port} }}]\n\
         [backup]\nlocation = '{location}'"
    ));
    host.run("rowctl cluster init").exits(0);
    host.run("rowctl backup create").exits(2).notes("this computer lacks");

    fs::create_dir(&location).unwrap();
    host.run("rowctl backup list").exits(0).says(&location);
    host.run("rowctl backup prune --keep-last 1 --yes").exits(0);
    host.run("rowctl backup archive --forget").exits(2).notes("needs the location");
    for line in ["verify", "unpack", "restore --dry-run", "abandon aa"] {
        host.run(&format!("rowctl backup {line}")).exits(1).notes(&location);
    }

    // A take-over's advice needs only the context's name.
    let file = |name: &str| host.path("shop/certs").join(name);
    let context = Context {
        reporter: Reporter::SILENT,
        data: None,
        endpoints: vec![format!("127.0.0.1:{port}")],
        tls: Some(Files {
            ca: file("ca.crt"),
            cert: file("operator-admin.crt"),
            key: file("operator-admin.key"),
        }),
        named: Some("shop-old".to_owned()),
    };
    let backup = Manifest::new("aa".to_owned(), Timestamp::UNIX_EPOCH, Vec::new());
    let backup = backup.encrypted_for(vec!["key".to_owned()]);
    let old =
        OldCluster { location: &location, backup: &backup, nodes: &[], context: Some(context) };
    assert_eq!(
        old.seal_instructions(None).trim(),
        format!("rowctl backup seal {location} --context shop-old")
    );
}

#[test]
fn folders_store_is_not_mixed_with_that_of_the_shell() {
    let (host, port) = (Host::new(), ports::reserve(1));
    let [of_folder, of_shell] = ["FolderStore", "ShellStore"].map(mock_store::refusing);
    host.write_cluster_file(&format!(
        "name = 'shop'\nmachines = [{{ name = 'a', address = '127.0.0.1', node-port = {port} }}]\n\
         [backup]\nlocation = 's3://b/shop'\n\
         [backup.env]\nAWS_ENDPOINT_URL = '{of_folder}'\nAWS_ACCESS_KEY_ID = 'a'\nAWS_SECRET_ACCESS_KEY = 'b'"
    ));
    host.run("rowctl cluster init").exits(0);

    let key = "AWS_ACCESS_KEY_ID=c AWS_SECRET_ACCESS_KEY=d";
    let endpoint = format!("AWS_ENDPOINT_URL_S3={of_shell}");
    // A command that uses this region fails before it sends a request.
    let region = "AWS_REGION='no region'";
    for (variables, location, expected) in [
        (format!("{endpoint} {region}"), "", "FolderStore"),
        (endpoint.clone(), "s3://b/other", "FolderStore"),
        (format!("{key} {endpoint} {region}"), "", "FolderStore"),
        (format!("{key} {region}"), "s3://b/shop/", "FolderStore"),
        (format!("{key} {region}"), "s3://b/shop-2", "not a valid region"),
        // The operator may reach the store by another address than the machines do.
        (format!("{key} {endpoint}"), "s3://b/shop", "ShellStore"),
    ] {
        host.run(&format!("{variables} rowctl backup list {location}")).exits(1).notes(expected);
    }
}
