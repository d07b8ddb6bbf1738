//! Tests of `src/base/meta/checked_file.rs`.

use prost::Message;
use rowlock_node::base::meta::checked_file::{CHECKSUM_TAG, read_checked, write_checked};
use rowlock_proto::v1::ClusterRecord;

#[test]
fn both_releases_read_each_others_files_and_damage_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let record = ClusterRecord { epoch: 7, last_node: 3, ..ClusterRecord::default() };
    let read = |bytes: &[u8]| {
        std::fs::write(dir.path().join("file"), bytes).unwrap();
        read_checked::<ClusterRecord>(dir.path(), "file")
    };

    write_checked(dir.path(), "file", &record).unwrap();
    let written = std::fs::read(dir.path().join("file")).unwrap();
    assert_eq!(ClusterRecord::decode(&written[..]).unwrap(), record);
    assert_eq!(read(&record.encode_to_vec()).unwrap().as_ref(), Some(&record));
    assert_eq!(read(&written).unwrap(), Some(record));

    for length in 1..written.len() {
        read(&written[..length]).unwrap_err();
    }
    for bit in CHECKSUM_TAG.len() * 8..written.len() * 8 {
        let mut flipped = written.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        read(&flipped).unwrap_err();
    }
}
