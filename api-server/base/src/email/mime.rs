//! Encodes an email as an Internet message (RFC 5322), the same for every mailer.
//!
//! ```text
//!   mixed --+-- alternative --+-- text
//!           |                 '-- related --+-- HTML
//!           '-- files                       '-- its pictures
//! ```
//!
//! A level with only one part is left out.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lettre::Address;
use lettre::address::{AddressError, Envelope};
use lettre::message::header::{
    self, ContentTransferEncoding, ContentType, HeaderName, HeaderValue, MIME_VERSION_1_0,
};
use lettre::message::{self, Body, Mailbox, Mailboxes, Message, MultiPart, SinglePart};

use super::{Attachment, Email, Failure, Fault, unique_name};
use crate::invisible::is_invisible;

/// Longest line of a message, without its CRLF.
const LINE_BYTES_MAX: usize = 998;
/// Length of a line of base64, without its CRLF.
const BASE64_LINE_BYTES: usize = 76;
/// Longest name of a sender, in characters.
const NAME_CHARS_MAX: usize = 64;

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
        // Replaced below: the builder would parse the sender again, more strictly than `parse_sender`.
        .from(Mailbox::new(None, Address::new_dangerous("noreply", "localhost")))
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
        .header(MIME_VERSION_1_0);
    let text = body(&email.text, encoding);
    let message = if email.html.is_none() && email.attachments.is_empty() {
        message.header(ContentType::TEXT_PLAIN).body(text)
    } else {
        message.multipart(parts(email, SinglePart::plain(text))?)
    };

    let mut message = message.map_err(unencodable)?;
    message.headers_mut().set(header::From::from(Mailboxes::from(sender(from, email))));
    Ok((to, message.formatted()))
}

/// Parses `--mail-from`. Unlike lettre, this accepts underscores in the domain, as releases did.
pub(super) fn parse_sender(text: &str) -> Result<Mailbox, AddressError> {
    let Some((before, domain)) = text.rsplit_once('@').filter(|(_, rest)| rest.contains('_'))
    else {
        return text.parse();
    };

    let checked: Mailbox = format!("{before}@{}", domain.replace('_', "x")).parse()?;
    let domain = domain.trim().trim_end_matches('>').trim_end();
    if domain.replace('_', "x") != checked.email.domain() {
        return text.parse();
    }
    Ok(Mailbox::new(checked.name, Address::new_dangerous(checked.email.user(), domain)))
}

/// Returns the mailer's sender under the email's own name. Characters that would make the name look like an address
/// are removed.
fn sender(from: &Mailbox, email: &Email) -> Mailbox {
    let name = one_line(email.sender_name.as_deref().unwrap_or(""));
    let is_shown = |it: &char| !is_invisible(*it) && !matches!(it, '<' | '>' | '@');
    let name: String = name.chars().filter(is_shown).take(NAME_CHARS_MAX).collect();
    match name.trim() {
        "" => from.clone(),
        name => Mailbox::new(Some(name.to_owned()), from.email.clone()),
    }
}

fn parts(email: &Email, text: SinglePart) -> Result<MultiPart, Failure> {
    let (pictures, files): (Vec<_>, Vec<_>) =
        email.attachments.iter().partition(|it| it.content_id.is_some());
    let add = |parts: MultiPart, file: &Attachment| Ok(parts.singlepart(file_part(file)?));
    let Some(html) = &email.html else {
        return files.into_iter().try_fold(MultiPart::mixed().singlepart(text), add);
    };
    let html = SinglePart::html(body(html, Encoding::SevenBit));
    let alternatives = MultiPart::alternative().singlepart(text);
    let alternatives = if pictures.is_empty() {
        alternatives.singlepart(html)
    } else {
        let related = MultiPart::related().singlepart(html);
        alternatives.multipart(pictures.into_iter().try_fold(related, add)?)
    };
    if files.is_empty() {
        return Ok(alternatives);
    }
    files.into_iter().try_fold(MultiPart::mixed().multipart(alternatives), add)
}

fn file_part(file: &Attachment) -> Result<SinglePart, Failure> {
    let kind = ContentType::parse(&file.media_type)
        .map_err(|_| Fault::Rejected.because("an attachment can't be encoded"))?;
    let part = match &file.content_id {
        Some(id) => message::Attachment::new_inline_with_name(id.clone(), file.name.clone()),
        None => message::Attachment::new(file.name.clone()),
    };
    Ok(part.body(base64_body(&file.bytes), kind))
}

/// Encodes a file in one piece. lettre would need a copy, and encodes line by line, which is slower.
fn base64_body(bytes: &[u8]) -> Body {
    let encoded = STANDARD.encode(bytes);
    let lines: Vec<&[u8]> = encoded.as_bytes().chunks(BASE64_LINE_BYTES).collect();
    Body::dangerous_pre_encoded(lines.join(b"\r\n".as_slice()), ContentTransferEncoding::Base64)
}

fn body(text: &str, encoding: Encoding) -> Body {
    let text = text.replace(|it: char| it.is_control() && !matches!(it, '\n' | '\t'), "");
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
    fn domain_of_the_sender_may_have_an_underscore() {
        let email = Email { to: "ann@example.org".to_owned(), ..Email::default() };
        for text in ["Shop <box_office@mail_relay.example>", "shop@mail_relay"] {
            let from = parse_sender(text).unwrap();
            let (_, bytes) = encode(&from, &email, Encoding::SevenBit).unwrap();
            let message = String::from_utf8(bytes).unwrap();
            assert!(message.starts_with(&format!("From: {text}\r\n")), "{message}");
        }
        parse_sender("shop@mail_relay\r\nBcc: eve").unwrap_err();
    }

    #[test]
    fn name_of_the_sender_can_neither_inject_a_header_nor_pass_for_an_address() {
        let from: Mailbox = "Shop <shop@example.org>".parse().unwrap();
        let line = |name: &str| {
            let (to, sender_name) = ("ann@example.org".to_owned(), Some(name.to_owned()));
            let email = Email { to, sender_name, ..Email::default() };
            let (_, bytes) = encode(&from, &email, Encoding::SevenBit).unwrap();
            let text = String::from_utf8(bytes).unwrap();
            assert!(text.is_ascii() && !text.contains("\r\nBcc"), "{text}");
            text.split_once("\r\nTo:").unwrap().0.to_owned()
        };
        assert_eq!(line("Quay Theatre"), "From: \"Quay Theatre\" <shop@example.org>");
        assert_eq!(line(" \u{200b}"), "From: Shop <shop@example.org>");
        for name in ["A\r\nBcc: <all@example.org>", "\"Ü\", x\\", &"ü".repeat(300)] {
            let line = line(name);
            assert!(line.ends_with("<shop@example.org>") && line.matches('@').count() == 1);
        }
    }

    #[test]
    fn attachment_is_encoded_as_lettre_would() {
        for length in [0, 1, 56, 57, 58, 114, 1_000] {
            let bytes: Vec<u8> = (0..=u8::MAX).cycle().take(length).collect();
            let encoded = base64_body(&bytes).into_vec();
            let expected = Body::new_with_encoding(bytes, ContentTransferEncoding::Base64).unwrap();
            assert_eq!(encoded, expected.into_vec(), "{length}");
        }
    }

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
