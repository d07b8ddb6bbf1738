//! Tests of `src/brand/colour.rs`.

use rowlock_api_server_app::brand::colour::Colour;

#[test]
fn only_hexadecimal_colours_parse() {
    assert_eq!(Colour::parse("#1B5E48"), Some(Colour::DEFAULT));
    assert_eq!(Colour::parse("#f0a").unwrap().to_string(), "#ff00aa");
    for wrong in ["", "#", "red", "1b5e48", "#1b5e4", "#1b5e4880", "#é1", "#000;}"] {
        assert_eq!(Colour::parse(wrong), None, "{wrong}");
    }
}

#[test]
fn lightest_readable_grey_on_white_is_767676() {
    let on_white = |grey| Colour([grey; 3]).contrast(Colour::WHITE);
    assert!(on_white(0x76) >= Colour::CONTRAST_MIN && on_white(0x77) < Colour::CONTRAST_MIN);
}
