//! Tests of `src/net/origin.rs`.

use rowlock_node::net::origin::has_settings_of_a_node;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Returns the first bytes of an HTTP/2 client that turns pushes off, and gives another setting this value.
fn opening(setting: u8, value: u32) -> Vec<u8> {
    let header = [0, 0, 12, 4, 0, 0, 0, 0, 0];
    let no_push = [0, 2, 0, 0, 0, 0];
    [PREFACE, &header, &no_push, &[0, setting], &value.to_be_bytes()].concat()
}

#[test]
fn only_the_window_of_released_nodes_marks_a_node() {
    assert_eq!(has_settings_of_a_node(&opening(4, 16 << 20)), Some(true));
    assert_eq!(has_settings_of_a_node(&opening(4, 4 << 20)), Some(false));
    assert_eq!(has_settings_of_a_node(&opening(6, 16 << 20)), Some(false));
}

#[test]
fn incomplete_settings_decide_nothing() {
    let bytes = opening(4, 16 << 20);
    for count in 0..bytes.len() {
        assert_eq!(has_settings_of_a_node(&bytes[..count]), None, "{count} bytes");
    }
}

#[test]
fn other_protocols_and_oversized_settings_are_not_waited_for() {
    assert_eq!(has_settings_of_a_node(b"GET /healthz HTTP/1.1\r\nhost: node\r\n"), Some(false));

    let oversized = [PREFACE, &[0, 1, 2, 4, 0, 0, 0, 0, 0]].concat();
    assert_eq!(has_settings_of_a_node(&oversized), Some(false));
}
