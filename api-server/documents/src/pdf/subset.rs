//! Embeds a font in a PDF file, with only the glyphs that it needs.
//!
//! Subsetting and compressing a font is slow, so the latest results are kept. For them to recur, the Latin subsets
//! always have all of ASCII: names, numbers and references then make no difference between two documents.

use std::ops::Range;
use std::sync::{Arc, LazyLock};

use pdf_writer::types::{CidFontType, FontFlags, SystemInfo, UnicodeCmap};
use pdf_writer::{Chunk, Filter, Finish as _, Name, Pdf, Rect, Ref, Str};
use read_fonts::types::Tag;
use read_fonts::{FontRef, TableProvider as _};
use subsetter::GlyphRemapper;

use super::fonts::{self, FaceNo, is_hidden};
use super::{compress, to_pdf_integer};
use crate::cache::Cache;

const IDENTITY: SystemInfo<'static> =
    SystemInfo { registry: Str(b"Adobe"), ordering: Str(b"Identity"), supplement: 0 };
/// Most take 15 kB.
const CACHED_MAX: usize = 128;

/// The numbers of a font's objects in a file.
type Objects = [Ref; 5];

static INITIAL: LazyLock<Cache<FaceNo, Subset>> = LazyLock::new(|| Cache::new(CACHED_MAX));
static EMBEDDED: LazyLock<Cache<(Subset, Objects), Arc<Chunk>>> =
    LazyLock::new(|| Cache::new(CACHED_MAX));

/// The glyphs of a font that a document uses.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Subset {
    face: FaceNo,
    glyphs: GlyphRemapper,
    /// The source texts of all glyphs, and the range of each by its id in the subset.
    texts: String,
    ranges: Vec<Range<usize>>,
}

impl Subset {
    pub(super) fn new(no: FaceNo) -> Self {
        INITIAL.get(no, |&no| Self::initial(no))
    }

    fn initial(no: FaceNo) -> Self {
        // Glyph id 0 is `.notdef`, which stands for missing characters.
        let mut subset = Self {
            face: no,
            glyphs: GlyphRemapper::new(),
            texts: String::new(),
            ranges: vec![Range::default()],
        };
        let face = fonts::face(no);
        if fonts::face_of('a', face.is_bold, None) == Some(no) {
            for (character, glyph) in (' '..='~').filter_map(|it| Some((it, face.glyph(it)?))) {
                subset.add_glyph(glyph, &character.to_string());
            }
        }
        subset
    }

    /// Adds a glyph. Returns its id in the subset, and whether that id maps back to the visible part of `text`.
    pub(super) fn add_glyph(&mut self, glyph: u16, text: &str) -> (u16, bool) {
        let id = self.glyphs.remap(glyph);
        let visible = text.chars().filter(|it| !is_hidden(*it));
        if usize::from(id) == self.ranges.len() {
            let start = self.texts.len();
            self.texts.extend(visible.clone());
            self.ranges.push(start..self.texts.len());
        }
        let known = &self.texts[self.ranges[usize::from(id)].clone()];
        (id, !known.is_empty() && known.chars().eq(visible))
    }

    /// Writes the font's objects, and returns the reference to it.
    pub(super) fn embed(self, pdf: &mut Pdf, next: &mut Ref) -> Ref {
        let objects: Objects = std::array::from_fn(|_| next.bump());
        pdf.extend(&self.written(objects));
        objects[0]
    }

    fn written(self, objects: Objects) -> Arc<Chunk> {
        EMBEDDED.get((self, objects), |(subset, _)| Arc::new(write(subset, objects)))
    }
}

fn write(used: &Subset, [font, glyphs, descriptor, to_unicode, file]: Objects) -> Chunk {
    const OURS: &str = "the fonts are our own, and tests embed each";
    let (no, face, mut pdf) = (used.face, fonts::face(used.face), Chunk::new());
    let bytes = subsetter::subset(face.bytes, 0, &used.glyphs).expect(OURS);
    let cut = FontRef::new(&bytes).expect(OURS);
    // For fonts with cubic outlines, PDF embeds only the `CFF` table.
    let outlines = cut.table_data(Tag::new(b"CFF "));
    let kind = if outlines.is_some() { CidFontType::Type0 } else { CidFontType::Type2 };
    // PDF marks a font as a subset by a prefix of six capital letters in its name.
    let character = |shift: usize| char::from(b'A' + u8::try_from(no / shift % 26).unwrap_or(0));
    let name = format!("ROWL{}{}+{}", character(26), character(1), face.name);
    let name = Name(name.as_bytes());

    let mut of_text = pdf.type0_font(font);
    of_text.base_font(name).encoding_predefined(Name(b"Identity-H"));
    of_text.descendant_font(glyphs).to_unicode(to_unicode);
    of_text.finish();
    let mut of_glyphs = pdf.cid_font(glyphs);
    of_glyphs.subtype(kind).base_font(name).system_info(IDENTITY).font_descriptor(descriptor);
    if outlines.is_none() {
        of_glyphs.cid_to_gid_map_predefined(Name(b"Identity"));
    }
    let widths = used.glyphs.remapped_gids().map(|glyph| face.advance(glyph) * 1_000.0);
    of_glyphs.widths().consecutive(0, widths);
    of_glyphs.finish();

    let (head, line) = (face.font.head().expect(OURS), face.font.hhea().expect(OURS));
    let length = |units: i16| face.units_to_em(units.into()) * 1_000.0;
    let mut described = pdf.font_descriptor(descriptor);
    described.name(name).flags(FontFlags::SYMBOLIC).italic_angle(0.0).stem_v(80.0);
    described.bbox(Rect::new(
        length(head.x_min()),
        length(head.y_min()),
        length(head.x_max()),
        length(head.y_max()),
    ));
    let (ascent, descent) = (line.ascender().to_i16(), line.descender().to_i16());
    described.ascent(length(ascent)).descent(length(descent)).cap_height(714.0);
    match outlines {
        Some(_) => described.font_file3(file),
        None => described.font_file2(file),
    };
    described.finish();
    match outlines {
        Some(outlines) => {
            pdf.stream(file, &compress::small(outlines.as_bytes()))
                .filter(Filter::FlateDecode)
                .pair(Name(b"Subtype"), Name(b"CIDFontType0C"));
        }
        None => {
            pdf.stream(file, &compress::small(&bytes))
                .filter(Filter::FlateDecode)
                .pair(Name(b"Length1"), to_pdf_integer(bytes.len()));
        }
    }

    let mut texts = UnicodeCmap::new(Name(b"Rowlock"), IDENTITY);
    for (id, range) in (0_u16..).zip(&used.ranges).filter(|(_, range)| range.start < range.end) {
        texts.pair_with_multiple(id, used.texts[range.clone()].chars());
    }
    pdf.cmap(to_unicode, &texts.finish()).name(Name(b"Rowlock")).system_info(IDENTITY);
    pdf
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subset_is_reused_for_ascii_texts_but_not_for_other_letters() {
        let written = |text: &str| {
            let no = fonts::face_of('a', false, None).unwrap();
            let mut subset = Subset::new(no);
            for character in text.chars() {
                let glyph = fonts::face(no).glyph(character).unwrap();
                assert!(subset.add_glyph(glyph, &character.to_string()).1, "{character}");
            }
            subset.written([1, 2, 3, 4, 5].map(Ref::new))
        };
        assert!(Arc::ptr_eq(&written("Order BKG-7QX2"), &written("ann@example.org")));
        assert!(written("Łódź").len() > written("Lodz").len());
    }
}
