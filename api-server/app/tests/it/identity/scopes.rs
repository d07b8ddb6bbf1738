//! Tests of `src/identity/scopes.rs`.

use rowlock_api_server_app::identity::scopes::Scope;

#[test]
fn each_scope_is_parsed_from_its_name() {
    for scope in Scope::ALL {
        assert_eq!(Scope::parse(scope.as_str()), Some(scope));
    }
}
