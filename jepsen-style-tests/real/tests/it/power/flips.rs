//! Tests of `src/power/flips.rs`.

use rowlock_jepsen_real::power::flips::{BLOCK_BYTES, HEAD_BYTES, LENGTH_AT, heads};

#[test]
fn heads_are_found_over_the_ends_of_blocks() {
    let record = |length: u16| {
        let mut record = vec![0; HEAD_BYTES + usize::from(length)];
        record[LENGTH_AT..LENGTH_AT + 2].copy_from_slice(&length.to_le_bytes());
        record
    };
    // Three bytes are left at the end of the first block.
    let filling = u16::try_from(BLOCK_BYTES - 3 - 2 * HEAD_BYTES - 5).unwrap();
    let log = [record(5), record(filling), vec![0; 3], record(9)].concat();
    assert_eq!(heads(&log), [0, 12, BLOCK_BYTES]);
}
