//! Tests of `src/risk/throwaway.rs`.

use rowlock_api_server_app::risk::throwaway::{LIST, is_throwaway};

#[test]
fn listed_domains_and_their_subdomains_are_throwaway() {
    for domain in ["0-mail.com", "eu.Mailinator.com", "a.b.yopmail.fr.", "dé.net", "tempmail.dev"]
    {
        assert!(is_throwaway(&format!("me@{domain}")), "{domain}");
    }
    for domain in ["gmail.com", "gmx.de", "our-own-mailinator.com", "yopmail.com.example.org", ""] {
        assert!(!is_throwaway(&format!("mailinator.com@{domain}")), "{domain}");
    }
}

/// An update must not bring a form that never matches, or an entry for a whole top-level domain.
#[test]
fn the_list_has_one_normalised_domain_a_line() {
    let fits = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit() || b"-.".contains(&it);
    assert!(LIST.lines().count() > 8_000);
    for line in LIST.lines() {
        assert!(line.contains('.') && line.bytes().all(fits), "{line:?}");
    }
}
