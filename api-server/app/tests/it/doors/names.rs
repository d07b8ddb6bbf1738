//! Tests of `src/doors/names.rs`.

use rowlock_api_server_app::doors::names::display_name;

#[test]
fn display_name_falls_back_to_local_part_of_email() {
    let anna = "anna@example.org";
    assert_eq!(display_name(["Anna", " Ek "], anna), "Anna Ek");
    assert_eq!(display_name(["", "Ek"], anna), "Ek");
    assert_eq!(display_name([" ", ""], anna), "anna@…");
    assert_eq!(display_name(["", ""], ""), "");
}
