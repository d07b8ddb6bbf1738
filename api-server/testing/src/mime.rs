//! Takes the server's emails apart, as a mail program does.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// An email, or one of its parts.
#[derive(Debug)]
pub struct Part {
    /// The header lines, unfolded.
    head: String,
    pub bytes: Vec<u8>,
    parts: Vec<Self>,
}

impl Part {
    pub fn parse(text: &str) -> Self {
        let (head, body) = text.split_once("\r\n\r\n").expect("an empty line");
        let mut part =
            Self { head: head.replace("\r\n ", " "), bytes: Vec::new(), parts: Vec::new() };
        let kind = part.header("Content-Type").to_owned();
        if let Some((_, boundary)) = kind.split_once("boundary=") {
            let boundary = format!("--{}", boundary.trim_matches('"'));
            let inner = body.split(&boundary).skip(1).filter_map(|it| it.strip_prefix("\r\n"));
            part.parts = inner.map(Self::parse).collect();
        } else {
            part.bytes = match part.header("Content-Transfer-Encoding") {
                "base64" => STANDARD.decode(body.replace("\r\n", "")).unwrap(),
                "quoted-printable" => unquote(body),
                _ => body.into(),
            };
        }
        part
    }

    /// Returns a header's value; empty if there is none.
    pub fn header(&self, name: &str) -> &str {
        let value = self.head.lines().find_map(|it| it.strip_prefix(name)?.strip_prefix(": "));
        value.unwrap_or("")
    }

    /// Returns the parts, at any depth, whose media type begins with `kind`.
    pub fn all(&self, kind: &str) -> Vec<&Self> {
        let own = self.header("Content-Type").starts_with(kind).then_some(self);
        own.into_iter().chain(self.parts.iter().flat_map(|part| part.all(kind))).collect()
    }

    /// Returns the content of the one part of this type.
    #[track_caller]
    pub fn text(&self, kind: &str) -> String {
        let found = self.all(kind);
        assert_eq!(found.len(), 1, "{kind} in {}", self.head);
        crate::pdf::readable(&found[0].bytes)
    }

    pub fn data_url(&self) -> String {
        format!("data:{};base64,{}", self.header("Content-Type"), STANDARD.encode(&self.bytes))
    }

    /// Returns the HTML with its attached pictures in place.
    pub fn page(&self) -> String {
        self.all("image/").iter().fold(self.text("text/html"), |html, picture| {
            let id = picture.header("Content-ID").trim_matches(['<', '>']);
            html.replace(&format!("cid:{id}"), &picture.data_url())
        })
    }
}

fn unquote(text: &str) -> Vec<u8> {
    let text = text.replace("=\r\n", "");
    let mut pieces = text.split('=');
    let mut bytes = pieces.next().unwrap().as_bytes().to_vec();
    for piece in pieces {
        bytes.extend(hex::decode(&piece[..2]).unwrap());
        bytes.extend(piece[2..].bytes());
    }
    bytes
}
