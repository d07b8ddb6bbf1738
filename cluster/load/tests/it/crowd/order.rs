//! Tests of `src/crowd/order.rs`.

use std::collections::BTreeSet;

use rowlock_cluster_load::crowd::order::{Draw, seed};

#[test]
fn draw_positions_are_unique() {
    for entries in [1, 2, 3, 10, 1_000] {
        let draw = Draw { seed: seed(&[7; 32], b"public"), entries };
        let places: BTreeSet<u32> = (0..entries).map(|entry| draw.place(entry)).collect();
        assert!(places.into_iter().eq(0..entries), "{entries}");
        assert_eq!(draw.place(entries + 3), entries + 3);
    }
}
