//! Tests of `src/package.rs`.

use rowlock_cluster_apply::package::Release;
use rowlock_proto::version::ClusterVersion;

#[test]
fn release_is_read_from_the_versions_of_packages() {
    for version in ["0.3.0", "0.3.0~git202612211402.3f9a12c", "0.3.0+git202612211402.3f9a12c"] {
        assert_eq!(Release::parse(version), Some(Release(0, 3, 0)));
    }
    assert_eq!(Release::parse("latest"), None);
}

#[test]
fn every_supported_release_has_the_cluster_version_that_the_manual_gives_it() {
    let page = std::fs::read_to_string("../../docs/operate/upgrades.md").unwrap();
    let row = |line: &str| {
        let mut cells = line.strip_prefix('|')?.split('|').map(str::trim);
        Release::parse(cells.next()?).zip(cells.next()?.parse::<u32>().ok())
    };

    let rows: Vec<_> = page.lines().filter_map(row).collect();
    assert!(rows.contains(&(Release::own(), ClusterVersion::NEWEST.number())), "{rows:?}");
    for (release, version) in rows.into_iter().filter(|(it, _)| *it >= Release::PREVIOUS) {
        assert_eq!(release.cluster_version_max(), version, "{release:?}");
    }
}
