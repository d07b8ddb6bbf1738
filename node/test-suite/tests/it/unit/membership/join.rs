//! Tests of `src/membership/join.rs`.

use std::fs;

use rowlock_node::membership::join::unpack;
use rowlock_tls::token::Token;

fn token_of_node_4() -> Token {
    Token {
        cluster: "00".repeat(16),
        node: 4,
        listen: "127.0.0.1:1".into(),
        join: vec!["h:2".into()],
        pem: None,
    }
}

#[test]
fn token_file_is_not_needed_after_unpacking() {
    let dir = tempfile::tempdir().unwrap();
    let (path, data) = (dir.path().join("node-4.token"), dir.path().join("data"));
    let token = token_of_node_4();
    assert!(unpack(&path, &data).unwrap_err().to_string().contains("does not exist"));
    fs::write(&path, token.to_string()).unwrap();
    assert_eq!(unpack(&path, &data).unwrap(), token);
    fs::remove_file(&path).unwrap();
    assert_eq!(unpack(&path, &data).unwrap(), token, "the file may be deleted");
    fs::write(&path, Token { node: 5, ..token }.to_string()).unwrap();
    assert!(unpack(&path, &data).unwrap_err().to_string().contains("belongs to node 4"));
}

#[test]
fn token_is_unpacked_again_if_a_crash_left_its_file_empty() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node-4.token");
    fs::write(&path, token_of_node_4().to_string()).unwrap();
    fs::write(dir.path().join("join-token"), "").unwrap();

    assert_eq!(unpack(&path, dir.path()).unwrap(), token_of_node_4());

    fs::remove_file(&path).unwrap();
    assert_eq!(unpack(&path, dir.path()).unwrap(), token_of_node_4());
}
