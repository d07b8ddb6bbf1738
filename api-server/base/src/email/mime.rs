//! Encodes an email as an Internet message (RFC 5322), the same for every mailer.

use lettre::Address;
use lettre::address::Envelope;
use lettre::message::header::{
    ContentTransferEncoding, ContentType, HeaderName, HeaderValue, MIME_VERSION_1_0,
};
use lettre::message::{Body, Mailbox, Message};

use super::{Email, Failure, Fault, unique_name};

/// Longest line of a message, without its CRLF.
const LINE_BYTES_MAX: usize = 998;

/// The bytes that a body may contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encoding {
    /// ASCII, which every mail server accepts.
    SevenBit,
    /// UTF-8 as it is, unless a line is too long, so that people and scripts can read the file.
    EightBit,
}

/// Returns the recipient's address and the message.
pub(super) fn encode(
    from: &Mailbox,
    email: &Email,
    encoding: Encoding,
) -> Result<(Address, Vec<u8>), Failure> {
    let to = parse_address(&email.to).ok_or_else(|| Fault::Rejected.because("invalid address"))?;
    let unencodable = |_| Fault::Rejected.because("the email can't be encoded");
    let envelope = Envelope::new(Some(from.email.clone()), vec![to.clone()]);
    // Programs that read the files of a spool expect the angle brackets, which lettre would leave out.
    let (name, value) = (HeaderName::new_from_ascii_str("To"), format!("<{to}>"));
    let mut message = Message::builder()
        .envelope(envelope.map_err(unencodable)?)
        .from(from.clone())
        .raw_header(HeaderValue::dangerous_new_pre_encoded(name, value.clone(), value));
    // Headers must be ASCII unless the recipient's own address needs more.
    let reply_to = email.reply_to.as_deref().and_then(parse_address);
    if let Some(address) = reply_to.filter(|address| address.user().is_ascii()) {
        message = message.reply_to(Mailbox::new(None, address));
    }
    let id = email.dedup_key.clone().unwrap_or_else(unique_name);
    let domain = idna::domain_to_ascii(from.email.domain()).unwrap_or_else(|_| "rowlock".into());
    let message = message
        .subject(one_line(&email.subject))
        .message_id(Some(format!("<{id}@{domain}>")))
        .header(MIME_VERSION_1_0)
        .header(ContentType::TEXT_PLAIN)
        .body(body(&email.text, encoding));
    Ok((to, message.map_err(unencodable)?.formatted()))
}

fn body(text: &str, encoding: Encoding) -> Body {
    let is_allowed = |character: &char| !character.is_control() || matches!(character, '\n' | '\t');
    let text: String = text.chars().filter(is_allowed).collect();
    if encoding == Encoding::EightBit && text.lines().all(|line| line.len() <= LINE_BYTES_MAX) {
        let bytes = text.replace('\n', "\r\n").into_bytes();
        return Body::dangerous_pre_encoded(bytes, ContentTransferEncoding::EightBit);
    }
    Body::new(text)
}

/// Replaces control characters, so that a value can't inject further header lines.
pub(super) fn one_line(text: &str) -> String {
    text.replace(char::is_control, " ").trim().to_owned()
}

/// Parses an address without a display name, as accounts have them. The domain is written in ASCII, which every mail
/// server accepts.
fn parse_address(text: &str) -> Option<Address> {
    // Older accounts may have angle brackets around their address.
    let bare = text.strip_prefix('<').and_then(|rest| rest.strip_suffix('>')).unwrap_or(text);
    let address: Address = bare.parse().ok().filter(|_| !bare.contains(char::is_control))?;
    let domain = idna::domain_to_ascii(address.domain()).ok()?;
    Address::new(address.user(), domain).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recipient_is_parsed_as_a_bare_ascii_address() {
        let read = |text| parse_address(text).map(|address| address.to_string());
        assert_eq!(read("ann@example.org").as_deref(), Some("ann@example.org"));
        assert_eq!(read("<ann@example.org>").as_deref(), Some("ann@example.org"));
        assert_eq!(read("ann@bücher.example").as_deref(), Some("ann@xn--bcher-kva.example"));
        assert_eq!(read("x<bea@example.org>"), None);
        assert_eq!(read("Bea <bea@example.org>"), None);
        assert_eq!(read("ann@example.org>\r\nBcc: <all@example.org"), None);
    }
}
