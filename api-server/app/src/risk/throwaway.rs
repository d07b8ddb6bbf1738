//! Recognises throwaway email addresses by a public list of domains. The README beside the list says how to update it.

use std::collections::HashSet;
use std::sync::LazyLock;

const LIST: &str =
    include_str!("../../vendor/disposable-email-domains/disposable_email_blocklist.conf");
/// Services that the list lacks.
const MORE: [&str; 3] = ["mail-temp.com", "spamgourmet.com", "tempmail.dev"];

static DOMAINS: LazyLock<HashSet<&str>> = LazyLock::new(|| LIST.lines().chain(MORE).collect());

/// Returns true if the address is at a listed domain, or at a subdomain of one.
pub(crate) fn is_throwaway(email: &str) -> bool {
    let domain = email.rsplit('@').next().unwrap_or("").trim();
    // The list has lower case and Punycode.
    let domain = idna::domain_to_ascii(domain).unwrap_or_else(|_| domain.to_ascii_lowercase());
    let first = Some(domain.trim_end_matches('.'));
    std::iter::successors(first, |domain| Some(domain.split_once('.')?.1))
        .any(|domain| DOMAINS.contains(domain))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_domains_and_their_subdomains_are_throwaway() {
        for domain in
            ["0-mail.com", "eu.Mailinator.com", "a.b.yopmail.fr.", "dé.net", "tempmail.dev"]
        {
            assert!(is_throwaway(&format!("me@{domain}")), "{domain}");
        }
        for domain in
            ["gmail.com", "gmx.de", "our-own-mailinator.com", "yopmail.com.example.org", ""]
        {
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
}
