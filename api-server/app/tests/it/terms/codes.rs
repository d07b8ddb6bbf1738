//! Tests of `src/terms/codes.rs`.

use rowlock_api_server_app::terms::codes::{ExistingCodes, find_match, normalise};
use rowlock_proto::ErrorCode;

#[test]
fn codes_match_regardless_of_case_and_surrounding_whitespace() {
    for typed in ["Summer20", "SUMMER20", " summer20\u{a0}", "summer20\u{200b}\n"] {
        assert_eq!(normalise(typed), "summer20");
    }
    assert_eq!(normalise("Straße"), normalise("STRASSE"));
    assert_ne!(normalise("SUMMER 20"), normalise("SUMMER20"));
    let codes = || [("A ".to_owned(), true), ("a".to_owned(), false)].into_iter();
    assert_eq!(find_match(" A", codes()).as_deref(), Some("a"));
    assert_eq!(find_match("b", codes()), None);
}

#[test]
fn existing_code_is_accepted_only_in_its_exact_spelling() {
    let mut existing =
        ExistingCodes::of(["Winter ".to_owned(), "A".to_owned(), "a".to_owned()].into_iter());
    assert_eq!(existing.add("Winter ").unwrap(), "Winter ");
    assert_eq!(existing.add("Winter").unwrap_err().code(), ErrorCode::CodeExists);
    assert_eq!(existing.add("a").unwrap(), "a");
    assert_eq!(existing.add(" New ").unwrap(), "New");
    assert_eq!(existing.add("New").unwrap(), "New");
    assert_eq!(existing.add("NEW").unwrap_err().code(), ErrorCode::CodeExists);
}
