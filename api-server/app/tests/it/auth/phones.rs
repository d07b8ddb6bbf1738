//! Tests of `src/auth/phones.rs`.

use rowlock_api_server_app::auth::phones::{CODE_CHARS, normalise_code};

#[test]
fn typed_code_is_normalised() {
    assert_eq!(normalise_code(" k7qm-2xpt "), "K7QM2XPT");
    assert_eq!(normalise_code("oil1 0000"), "01110000");
    assert_eq!(normalise_code(&"9".repeat(1 << 16)).len(), CODE_CHARS + 1);
}
