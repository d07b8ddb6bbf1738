//! Tests of `src/publish/kafka/mod.rs`.

mod scram;

use rowlock_cluster_feeds::publish::kafka::hash;

/// The values of Kafka's own tests.
#[test]
fn partitioning_matches_the_java_client() {
    for (key, expected) in [
        ("21", -973_932_308),
        ("foobar", -790_332_482),
        ("a-little-bit-long-string", -985_981_536),
        ("a-little-bit-longer-string", -1_486_304_829),
        ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
        ("abc", 479_470_107),
    ] {
        assert_eq!(hash(key.as_bytes()), i32::cast_unsigned(expected) & 0x7fff_ffff, "{key}");
    }
}
