//! Documents as PDF, with text in every script that venues use.
//!
//! ```text
//!   text --typeset.rs--> lines of glyphs --document.rs--> pages, and a font of those glyphs alone
//!                       '-- fonts.rs: api-server/documents/fonts
//! ```
//!
//! Owns: fonts, lines, pages, and the structure that screen readers follow. Must not know: what a document is about.
//!
//! Invariants:
//! - No character is printed as another one. If no font has it, its code point is printed, such as `[U+1F9FF]`.
//! - Text that is copied, or read aloud, is the text that was given.
//! - No line exceeds its maximum width, and truncated text ends in `…`.

mod document;
mod fonts;
mod typeset;

pub use self::document::{Document, Logo};
pub use self::typeset::Line;
