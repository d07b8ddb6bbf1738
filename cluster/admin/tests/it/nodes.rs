//! Tests of `src/nodes.rs`.

use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_admin::nodes::{listen, token};

use crate::fixture::view;

#[test]
fn join_token_lists_only_remaining_nodes() {
    let token = token(&view(), 4, &[], None).unwrap();
    assert_eq!((token.node, token.join), (4, vec!["h:1".to_owned(), "h:2".to_owned()]));
    assert_eq!(token.listen, "0.0.0.0:4", "a name is nothing to listen on");
    assert_eq!(listen("10.0.0.4:6800", &[]).to_string(), "10.0.0.4:6800");
    assert!(rowlock_cluster_admin::nodes::token(&view(), 9, &[], None).is_err());
}

#[test]
fn node_listens_on_ipv6_if_its_name_has_no_other_address() {
    let (v4, v6) = ("10.0.0.4".parse().unwrap(), "fd00::4".parse().unwrap());
    assert_eq!(listen("d.example:6800", &[v6]).to_string(), "[::]:6800");
    assert_eq!(listen("d.example:6800", &[v6, v4]).to_string(), "0.0.0.0:6800");
}

#[test]
fn printed_arguments_are_shell_quoted() {
    assert_eq!(quoted("/data/one-1"), "/data/one-1");
    assert_eq!(quoted("it's mine"), r"'it'\''s mine'");
}
