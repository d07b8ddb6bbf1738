//! Recognises throwaway email addresses by a public list of domains. The README beside the list says how to update it.

use std::collections::HashSet;
use std::sync::LazyLock;

pub const LIST: &str =
    include_str!("../../vendor/disposable-email-domains/disposable_email_blocklist.conf");
/// Services that the list lacks.
const MORE: [&str; 3] = ["mail-temp.com", "spamgourmet.com", "tempmail.dev"];

static DOMAINS: LazyLock<HashSet<&str>> = LazyLock::new(|| LIST.lines().chain(MORE).collect());

/// Returns true if the address is at a listed domain, or at a subdomain of one.
pub fn is_throwaway(email: &str) -> bool {
    let domain = email.rsplit('@').next().unwrap_or("").trim();
    // The list has lower case and Punycode.
    let domain = idna::domain_to_ascii(domain).unwrap_or_else(|_| domain.to_ascii_lowercase());
    let first = Some(domain.trim_end_matches('.'));
    std::iter::successors(first, |domain| Some(domain.split_once('.')?.1))
        .any(|domain| DOMAINS.contains(domain))
}
