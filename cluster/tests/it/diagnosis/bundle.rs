//! Tests of `admin/src/diagnosis/bundle.rs`.

use rowlock_cluster_admin::diagnosis::bundle::{Bundle, redact};
use rowlock_cluster_admin::diagnosis::facts::{Facts, Silence};
use rowlock_cluster_admin::diagnosis::metrics::Metrics;
use rowlock_cluster_admin::diagnosis::target::Target;
use rowlock_proto::v1;
use rowlock_tls::Expiry;

use crate::diagnosis::commands::{expect_api_servers, with_folder};
use crate::diagnosis::findings::{both, healthy, raise, silence};

#[test]
fn free_text_of_a_sick_cluster_stays_out() {
    let mut facts = healthy();
    let expired = Expiry { own_unix_s: 1, ca_unix_s: u64::MAX };
    facts.target = Target {
        playground: Some("/home/zelda".to_owned()),
        flags: " --data /home/zelda".to_owned(),
        certificate: Some(("operator zelda".to_owned(), expired)),
        ..Target::default()
    };
    both(&mut facts, 1, |node| {
        node.status.replicas[0].fault = "group is halted at entry 7: zelda".to_owned();
        node.status.replicas[0].halted_index = Some(7);
        node.status.replicas[1].fault = "raft failed at zelda".to_owned();
        node.status.alarms =
            vec![v1::Alarm { kind: "new".into(), detail: "zelda".into(), shard: None }];
        node.metrics = Metrics::parse("rowlock_log_archive_broken{location=\"s3://zelda\"} 1");
    });
    let text = |facts: &Facts| {
        let bundle = Bundle::of(facts, vec![(1, Err(Silence::TimedOut))]).unwrap();
        assert_eq!(bundle.missing, ["log and settings of node 1: no answer came in time"]);
        bundle.files.into_values().collect::<String>()
    };
    assert!(text(&facts).matches("zelda").count() > 5);
    redact(&mut facts);
    let text = text(&facts);
    assert!(!text.contains("zelda") && text.contains("halted at entry 7"), "{text}");
}

#[test]
fn logins_and_paths_of_a_folder_stay_out_and_its_missing_servers_stay_in() {
    let mut facts = healthy();
    with_folder(&mut facts);
    expect_api_servers(&mut facts);
    silence(&mut facts, 3, Silence::Refused);
    both(&mut facts, 1, |node| {
        ["disk-low", "sealed"].into_iter().for_each(|it| raise(node, it, None))
    });

    redact(&mut facts);
    let text: String = Bundle::of(&facts, Vec::new()).unwrap().files.into_values().collect();
    for private in ["ann@", "/srv", "/shop", "my shop"] {
        assert!(!text.contains(private), "{private}: {text}");
    }
    assert!(text.contains("api-server-down"), "{text}");
}
