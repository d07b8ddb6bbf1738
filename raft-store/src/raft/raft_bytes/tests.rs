use super::*;

fn log_id(term: u64, index: u64) -> LogId {
    LogId { leader_id: LeaderId { term, node_id: 1003 }, index }
}

fn membership() -> Membership {
    let location = |node| ReplicaLocation {
        node,
        incarnation: Incarnation(node << 60 | 7),
        addr: format!("127.0.0.1:{}", 7000 + node),
    };
    let locations = (1..=3).map(|node| (1000 + node, location(node)));
    let voters = |ids: &[u64]| ids.iter().copied().collect::<BTreeSet<_>>();
    Membership::new(
        vec![voters(&[1001, 1002]), voters(&[1001, 1002, 1003])],
        locations.collect::<BTreeMap<_, _>>(),
    )
    .unwrap()
}

fn entries() -> Vec<Entry> {
    vec![
        Entry { log_id: log_id(1, 7), payload: Payload::Blank },
        Entry {
            log_id: log_id(2, 8),
            payload: Payload::Normal(EntryPayload::new(3, Bytes::from_static(b"batch"))),
        },
        Entry { log_id: log_id(3, u64::MAX), payload: Payload::Membership(membership()) },
    ]
}

#[test]
fn entries_round_trip() {
    for entry in entries() {
        let bytes = encode_entry(&entry);
        assert_eq!(decode_entry(&bytes).unwrap(), entry);
        assert_eq!(entry_log_id(&bytes).unwrap(), entry.log_id);
    }
}

#[test]
fn votes_and_snapshot_metas_round_trip() {
    let vote = Vote { leader_id: LeaderId { term: 9, node_id: 2 }, committed: true };
    let mut bytes = Vec::new();
    put_vote(&vote, &mut bytes);
    assert_eq!(decode_vote(&bytes).unwrap(), vote);

    for meta in [
        SnapshotMeta::default(),
        SnapshotMeta {
            last_log_id: Some(log_id(4, 5)),
            last_membership: StoredMembership::new(Some(log_id(4, 4)), membership()),
        },
    ] {
        let mut bytes = Vec::new();
        put_snapshot_meta(&meta, &mut bytes);
        assert_eq!(decode_snapshot_meta(&bytes).unwrap(), meta);
    }
}

#[test]
fn unsorted_or_repeated_member_ids_are_rejected() {
    let mut bytes = Vec::new();
    put_stored_membership(&StoredMembership::new(None, membership()), &mut bytes);
    bytes.insert(0, 0);
    assert!(decode_snapshot_meta(&bytes).is_ok());
    let ids = |ids: [u64; 2]| ids.map(u64::to_be_bytes).concat();
    let at = bytes.windows(16).position(|pair| pair == ids([1001, 1002])).unwrap();
    for (pair, late) in [([1002, 1001], 1001), ([1001, 1001], 1001)] {
        bytes.splice(at..at + 16, ids(pair));
        assert_eq!(decode_snapshot_meta(&bytes), Err(Error::Order(late)));
    }
}

/// The members of a cluster of two, encoded as before incarnations were introduced.
#[test]
fn members_without_incarnations_keep_the_old_encoding() {
    let locations = (1..=2).map(|node| {
        (node, ReplicaLocation { node, addr: "a:1".into(), ..ReplicaLocation::default() })
    });
    let membership =
        Membership::new(vec![BTreeSet::from([1, 2])], locations.collect::<BTreeMap<_, _>>())
            .unwrap();
    let mut golden = vec![0, 1, 0, 2];
    golden.extend([1_u64, 2].map(u64::to_be_bytes).concat());
    golden.extend([0, 2]);
    for node in [1_u64, 2] {
        golden.extend([node, node].map(u64::to_be_bytes).concat());
        golden.extend(b"\0\x03a:1");
    }
    let mut bytes = Vec::new();
    put_membership(&membership, &mut bytes);
    assert_eq!(bytes, golden);
    // There is no second encoding of members without incarnations.
    let empty = [&[0, 0][..], &[0, 0, 0x80, 0]].concat();
    assert_eq!(decode_snapshot_meta(&empty), Err(Error::Incarnations));
}

#[test]
fn truncated_entry_is_rejected() {
    for entry in entries() {
        // A batch runs to the end of the bytes, so only a cut in its head can be detected.
        let bytes = encode_entry(&entry);
        let head = if matches!(entry.payload, Payload::Normal(_)) { 29 } else { bytes.len() };
        for len in 0..head {
            assert!(decode_entry(&bytes.slice(..len)).is_err(), "{len} bytes of {entry:?}");
        }
    }
}

#[test]
fn entry_encoding_matches_golden_bytes() {
    let mut bytes = Vec::new();
    put_entry(&entries()[1], &mut bytes);
    let mut want = Vec::new();
    want.extend_from_slice(&[0, 0, 0, 0, 0, 0, 0, 2]);
    want.extend_from_slice(&[0, 0, 0, 0, 0, 0, 0x03, 0xeb]);
    want.extend_from_slice(&[0, 0, 0, 0, 0, 0, 0, 8]);
    want.extend_from_slice(&[1, 0, 0, 0, 3]);
    want.extend_from_slice(b"batch");
    assert_eq!(bytes, want);
}

#[test]
fn membership_with_an_empty_set_of_voters_is_refused() {
    let one_empty_set_and_no_members = [0, 1, 0, 0, 0, 0];
    let mut reader = Reader { rest: &one_empty_set_and_no_members, what: "membership" };

    assert!(matches!(reader.membership(), Err(Error::Membership(_))));
}
