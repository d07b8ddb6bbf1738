//! Tests of `src/crowd/check.rs`.

use rowlock_cluster_load::crowd::Seen;
use rowlock_cluster_load::crowd::check::out_of_order;
use rowlock_cluster_load::crowd::order::Draw;

#[test]
fn early_admission_is_detected() {
    let draw = Draw { seed: [3; 32], entries: 6 };
    let mut people: Vec<Seen> = (0..6)
        .map(|entry| Seen {
            entry: Some(entry),
            // Two people are admitted at a time.
            admitted_ms: Some(1_000 + u64::from(draw.place(entry) / 2)),
            ..Seen::default()
        })
        .collect();
    assert_eq!(out_of_order(&draw, &people), 0);
    let last = people.iter_mut().find(|seen| draw.place(seen.entry.unwrap()) == 5).unwrap();
    last.admitted_ms = Some(999);
    assert_eq!(out_of_order(&draw, &people), 1);
}
