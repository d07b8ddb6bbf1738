//! Tests of `admin/src/diagnosis/metrics.rs`.

use rowlock_cluster_admin::diagnosis::metrics::Metrics;

#[test]
fn series_are_summed_by_name_and_by_shard() {
    let metrics = Metrics::parse(
        "# HELP c Commands 7\nc{shard=\"0\",outcome=\"done\"} 5\nc{shard=\"0\",outcome=\"x y\"} 2.5\n\
             c{shard=\"3\",outcome=\"done\"} 1e1\nc{shard=\"9 1\nup 1\n# EOF\n",
    );
    assert_eq!(["c", "up", "d"].map(|it| metrics.sum(it)), [Some(17.5), Some(1.0), None]);
    let done = metrics.by_shard("c", |series| series.label("outcome") == "done");
    assert_eq!(done, [(0, 5.0), (3, 10.0)].into());
}

#[test]
fn labels_that_operators_choose_are_redacted() {
    let mut metrics = Metrics::parse(
        "a{location=\"/home/ann\"} 1\nb{shard=\"0\",consumer=\"ann\"} 2\nb{shard=\"0\",consumer=\"texts\"} 3\n",
    );
    metrics.redact();
    assert_eq!(
        metrics.text(),
        "a{location=\"redacted-1\"} 1\nb{shard=\"0\",consumer=\"redacted-2\"} 2\nb{shard=\"0\",consumer=\"texts\"} 3\n"
    );
}

#[test]
fn consumer_of_a_job_is_redacted_only_if_its_name_has_an_unknown_part() {
    for (name, is_kept) in [
        ("api-reconciler.stripe.test", true),
        ("api-buyer-expiry.30", true),
        ("api-reconciler.ann", false),
        ("30", false),
    ] {
        let mut metrics = Metrics::parse(&format!("lag{{consumer=\"{name}\"}} 1\n"));
        metrics.redact();
        assert_eq!(metrics.text().contains(name), is_kept, "{name}");
    }
}
