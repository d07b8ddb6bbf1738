//! Checks of personal details: email address, name and phone number.

use api_base::invisible::is_invisible;
use api_base::problem::Problem;
use lettre::Address;

const EMAIL_CHARS_MAX: usize = 254;
const NAME_CHARS_MAX: usize = 100;
const PHONE_CHARS_MAX: usize = 20;

pub fn check_email(email: &str) -> Result<(), Problem> {
    if email.len() > EMAIL_CHARS_MAX {
        return Err(Problem::field(
            "email",
            format!("must be at most {EMAIL_CHARS_MAX} bytes long"),
        ));
    }
    if email.contains(is_invisible) {
        return Err(Problem::field(
            "email",
            "contains an invisible character; type the address again",
        ));
    }
    let plain =
        !email.contains(|character: char| character.is_whitespace() || character.is_control());
    // Emails are sent to the address as lettre parses it, so it is checked with the same parser.
    let address = email.parse::<Address>().ok().filter(|_| plain);
    if address.is_some_and(|address| is_mail_domain(address.domain())) {
        Ok(())
    } else {
        Err(Problem::field("email", "is not an email address such as anna@example.org"))
    }
}

/// True for a domain name that mail servers can look up: it has a dot, and is not an IP address.
fn is_mail_domain(domain: &str) -> bool {
    let name = idna::domain_to_ascii_strict(domain).unwrap_or_default();
    let last = name.rsplit_once('.').map_or("", |(_, last)| last);
    last.contains(|character: char| !character.is_ascii_digit())
}

/// Returns an address without needless quotes, and with its domain as DNS reads it. Limits per person would otherwise
/// count `"anna"@ｅxample.org` apart from `anna@example.org`. A domain in Punycode stays so, since browsers send it so.
pub fn plain_address(email: &str) -> String {
    let Some((name, domain)) = email.rsplit_once('@') else { return email.to_owned() };
    let quoted = name.strip_prefix('"').and_then(|name| name.strip_suffix('"'));
    let unquoted = quoted.filter(|name| !name.contains('"') && !name.contains("\\\\"));
    let unquoted = unquoted.map(|name| name.replace('\\', ""));
    let unquoted = unquoted.filter(|name| Address::new(name, "example.org").is_ok());
    let name = unquoted.as_deref().unwrap_or(name);
    match idna::domain_to_ascii_strict(domain) {
        Ok(ascii) if ascii != domain => format!("{name}@{}", idna::domain_to_unicode(&ascii).0),
        Ok(_) | Err(_) => format!("{name}@{domain}"),
    }
}

pub fn check_name(field: &str, name: &str) -> Result<(), Problem> {
    if name.chars().count() > NAME_CHARS_MAX || name.chars().any(char::is_control) {
        let what =
            format!("must have at most {NAME_CHARS_MAX} characters and no control characters");
        return Err(Problem::field(field, what));
    }
    Ok(())
}

pub fn check_phone(phone: &str) -> Result<(), Problem> {
    let allowed = |character: char| character.is_ascii_digit() || " +-()./".contains(character);
    if phone.len() > PHONE_CHARS_MAX || !phone.chars().all(allowed) {
        return Err(Problem::field("phone", "must be a phone number of at most 20 characters"));
    }
    Ok(())
}
