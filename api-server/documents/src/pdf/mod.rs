//! Documents as PDF, with text in every script that venues use.
//!
//! ```text
//!   text --typeset.rs--> lines of glyphs --document.rs--> pages, and subsets of their fonts
//!                       '-- fonts.rs: api-server/documents/fonts
//! ```
//!
//! Owns: fonts, lines, pages, and the structure that screen readers follow. Must not know: what a document is about.
//!
//! Invariants:
//! - No character is printed as another one. If no font has it, its code point is printed, such as `[U+1F9FF]`.
//! - Text that is copied, or read aloud, is the text that was given.
//! - No line exceeds its maximum width, and truncated text ends in `…`.

mod compress;
mod document;
mod fonts;
mod subset;
mod typeset;

pub use self::document::{Document, Logo};
pub use self::typeset::Line;

fn to_pdf_integer(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}
