//! Tests of `src/auth/person.rs`.

use rowlock_api_server_app::auth::person::{check_email, plain_address};

#[test]
fn spellings_of_one_mailbox_have_one_plain_address() {
    for (spelled, plain) in [
        (r#""anna"@example.org"#, "anna@example.org"),
        (r#""an\na"@example.org"#, "anna@example.org"),
        ("anna@ｅxample。org", "anna@example.org"),
        ("jo@mu\u{308}ller.example", "jo@müller.example"),
    ] {
        assert_eq!(plain_address(spelled), plain);
    }
    for same in ["", "jo@müller.example", "x@xn--bcher-kva.example", r#""a,b"@example.org"#] {
        assert_eq!(plain_address(same), same);
    }
}

#[test]
fn email_check_accepts_only_deliverable_addresses() {
    for good in [
        "anna@example.org",
        "o'brien+show@mail.example.org",
        "jörg@bücher.example",
        "x@xn--bcher-kva.example",
        "x_1@1und1.example",
    ] {
        assert!(check_email(good).is_ok(), "{good}");
    }
    for bad in [
        "",
        "anna",
        "anna@example",
        "anna@example.org,",
        "anna@example.org;",
        "anna@example.org.",
        "anna@example..org",
        "anna@.example.org",
        "anna.@example.org",
        ".anna@example.org",
        "an..na@example.org",
        "anna@@example.org",
        "anna@bert@example.org",
        "anna bert@example.org",
        "anna@exa_mple.org",
        "anna@-example.org",
        "anna@127.0.0.1",
        "anna@[127.0.0.1]",
        "mailto:anna@example.org",
        "<anna@example.org>",
        "x<anna@example.org>",
        "anna@example.org\u{200b}",
        "an\u{ad}na@example.org",
    ] {
        assert!(check_email(bad).is_err(), "{bad:?}");
    }
}
