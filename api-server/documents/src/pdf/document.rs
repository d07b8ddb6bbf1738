//! Builds the pages of a PDF file. `subset.rs` embeds their fonts.

use std::collections::BTreeMap;

use api_base::i18n::Language;
use bytes::Bytes;
use pdf_writer::types::{StructRole, TextRenderingMode};
use pdf_writer::writers::StructTreeRoot;
use pdf_writer::{Content, Filter, Finish, Name, Pdf, Rect, Ref, Str, TextStr};

use super::fonts::{self, FaceNo};
use super::subset::Subset;
use super::typeset::{Glyph, Line, typeset};
use super::{compress, to_pdf_integer};

/// Width of the outline that makes letters bold, as a fraction of the font size.
const OUTLINE: f32 = 0.03;
const LOGO: Name<'static> = Name(b"Logo");

/// An organiser's logo: a JPEG in RGB, and its size in pixels.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Logo {
    pub jpeg: Bytes,
    pub width: u32,
    pub height: u32,
}

impl Logo {
    /// Returns the largest width and height that fit into a box, and keep the logo's proportions.
    pub fn fit(&self, width_max: u16, height_max: u16) -> (u16, u16) {
        let (width, height) = (u64::from(self.width.max(1)), u64::from(self.height.max(1)));
        let side = |scaled: u64, max: u16| u16::try_from(scaled).unwrap_or(max).clamp(1, max);
        (
            side(u64::from(height_max) * width / height, width_max),
            side(u64::from(width_max) * height / width, height_max),
        )
    }
}

/// A PDF document whose pages all have one size. Coordinates are in points (1/72 inch), from the lower left.
#[expect(missing_debug_implementations, reason = "the PDF writer's types have no Debug")]
pub struct Document {
    width: f32,
    height: f32,
    used: BTreeMap<FaceNo, Subset>,
    done: Vec<Page>,
    page: Page,
    logo: Option<Logo>,
}

struct Page {
    content: Content,
    parts: Vec<Part>,
}

impl Page {
    fn new() -> Self {
        Self { content: Content::new(), parts: Vec::new() }
    }
}

/// An element of a page, as screen readers see it.
enum Part {
    Text,
    /// A picture, with a description for readers who can't see it.
    Picture(String),
}

impl Document {
    /// Returns a document with an empty first page.
    pub fn new(width: f32, height: f32) -> Self {
        Self {
            width,
            height,
            used: BTreeMap::new(),
            done: Vec::new(),
            page: Page::new(),
            logo: None,
        }
    }

    /// Finishes the current page and starts a new one.
    pub fn new_page(&mut self) {
        self.done.push(std::mem::replace(&mut self.page, Page::new()));
    }

    /// Breaks text into lines of at most `measure` points. Text that needs more than `lines_max` lines is cut, and
    /// ends in `…`.
    pub fn layout_lines(
        &self,
        text: &str,
        (size, bold): (f32, bool),
        measure: f32,
        lines_max: usize,
    ) -> Vec<Line> {
        typeset(text, bold, measure / size, lines_max)
    }

    /// Tags everything that the closure `write` outputs as one paragraph.
    pub fn paragraph(&mut self, write: impl FnOnce(&mut Self)) {
        self.begin_tag(b"P", Part::Text);
        write(self);
        self.page.content.end_marked_content();
    }

    /// Draws a picture, with a description for readers who can't see it.
    pub fn picture(&mut self, words: &str, draw: impl FnOnce(&mut Content)) {
        self.begin_tag(b"Figure", Part::Picture(words.to_owned()));
        draw(&mut self.page.content);
        self.page.content.end_marked_content();
    }

    /// Draws a logo of the given size, whose lower left corner is at `(x, y)`. A document has one logo, which all its
    /// pages share.
    pub fn logo(&mut self, logo: &Logo, name: &str, (x, y): (f32, f32), size: (u16, u16)) {
        self.logo.get_or_insert_with(|| logo.clone());
        let matrix = [f32::from(size.0), 0.0, 0.0, f32::from(size.1), x, y];
        self.picture(name, |content| {
            content.save_state().transform(matrix).x_object(LOGO).restore_state();
        });
    }

    /// Draws purely decorative graphics, which screen readers skip.
    pub fn decoration(&mut self, draw: impl FnOnce(&mut Content)) {
        self.page.content.begin_marked_content(Name(b"Artifact"));
        draw(&mut self.page.content);
        self.page.content.end_marked_content();
    }

    fn begin_tag(&mut self, tag: &'static [u8], part: Part) {
        let number = to_pdf_integer(self.page.parts.len());
        let mut mark = self.page.content.begin_marked_content_with_properties(Name(tag));
        mark.properties().identify(number);
        mark.finish();
        self.page.parts.push(part);
    }

    /// Writes a line of text that starts at `(x, y)`. `grey` is 0 for black and 1 for white.
    pub fn write(&mut self, line: &Line, size: f32, grey: f32, (x, y): (f32, f32)) {
        let mut is_exact = true;
        let glyphs = line.glyphs.iter().map(|glyph| {
            let used = self.used.entry(glyph.face).or_insert_with(|| Subset::new(glyph.face));
            let text = line.text.get(glyph.text_range.clone()).unwrap_or("");
            let (id, maps_to_text) = used.add_glyph(glyph.id, text);
            is_exact &= maps_to_text;
            (glyph, id)
        });
        let glyphs: Vec<(&Glyph, u16)> = glyphs.collect();
        let content = &mut self.page.content;
        // Lines with right-to-left text get no `ActualText`. PDF readers reorder such text themselves, so they would
        // reverse an `ActualText` that is already in logical order.
        let needs_text = !is_exact && !line.has_rtl;
        if needs_text {
            let mut span = content.begin_marked_content_with_properties(Name(b"Span"));
            span.properties().actual_text(TextStr(&line.text));
        }
        content.save_state().set_fill_gray(grey);
        let is_outlined = |no: FaceNo| line.bold && !fonts::face(no).is_bold;
        let has_outlines = line.glyphs.iter().any(|glyph| is_outlined(glyph.face));
        if has_outlines {
            content.set_stroke_gray(grey).set_line_width(size * OUTLINE);
        }
        content.begin_text();
        let mut start = x;
        let same = |(a, _): &(&Glyph, u16), (b, _): &(&Glyph, u16)| {
            (a.face, a.dy.to_bits()) == (b.face, b.dy.to_bits())
        };
        for run in glyphs.chunk_by(same) {
            let Some(&(Glyph { face: no, dy, .. }, _)) = run.first() else { continue };
            content.set_font(Name(font_name(*no).as_bytes()), size);
            if has_outlines {
                content.set_text_rendering_mode(if is_outlined(*no) {
                    TextRenderingMode::FillStroke
                } else {
                    TextRenderingMode::Fill
                });
            }
            content.set_text_matrix([1.0, 0.0, 0.0, 1.0, start, y + dy * size]);
            start += size * draw_glyphs(content, run);
        }
        content.end_text().restore_state();
        if needs_text {
            content.end_marked_content();
        }
    }

    pub fn finish(mut self, title: &str) -> Vec<u8> {
        self.new_page();
        let mut next = Ref::new(1);
        let mut pdf = Pdf::new();
        let (catalog, tree, root, whole) = (next.bump(), next.bump(), next.bump(), next.bump());
        let mut entry = pdf.catalog(catalog);
        entry.pages(tree).lang(TextStr(Language::current().tag()));
        entry.viewer_preferences().display_doc_title(true);
        entry.mark_info().marked(true);
        entry.pair(Name(b"StructTreeRoot"), root);
        entry.finish();
        pdf.document_info(next.bump()).title(TextStr(title)).producer(TextStr("Rowlock"));

        let fonts = self.used.into_iter().map(|(no, used)| (no, used.embed(&mut pdf, &mut next)));
        let fonts: Vec<(FaceNo, Ref)> = fonts.collect();
        let logo = self.logo.as_ref().map(|logo| embed_logo(&mut pdf, next.bump(), logo));
        let pages: Vec<Ref> = self.done.iter().map(|_| next.bump()).collect();
        let mut all = pdf.pages(tree);
        all.media_box(Rect::new(0.0, 0.0, self.width, self.height));
        all.kids(pages.iter().copied()).count(to_pdf_integer(pages.len()));
        let mut resources = all.resources();
        let mut named = resources.fonts();
        for (no, font) in fonts {
            named.pair(Name(font_name(no).as_bytes()), font);
        }
        named.finish();
        if let Some(logo) = logo {
            resources.x_objects().pair(LOGO, logo);
        }
        resources.finish();
        all.finish();

        let (mut parts, mut parents) = (Vec::new(), Vec::new());
        for (index, (page, id)) in self.done.into_iter().zip(pages).enumerate() {
            let content = next.bump();
            pdf.page(id).parent(tree).contents(content).struct_parents(to_pdf_integer(index));
            let bytes = compress::fast(&page.content.finish());
            pdf.stream(content, &bytes).filter(Filter::FlateDecode);
            let first = parts.len();
            for (index, part) in page.parts.iter().enumerate() {
                let part_id = next.bump();
                let mut element = pdf.struct_element(part_id);
                element.parent(whole).page(id);
                match part {
                    Part::Text => {
                        element.kind(StructRole::P);
                    }
                    Part::Picture(words) => {
                        element.kind(StructRole::Figure).alt(TextStr(words));
                    }
                }
                element.children().marked_content_id(to_pdf_integer(index));
                parts.push(part_id);
            }
            let its = next.bump();
            pdf.indirect(its).array().items(parts.iter().skip(first).copied());
            parents.push(its);
        }
        let mut element = pdf.struct_element(whole);
        element.kind(StructRole::Document).parent(root);
        let mut children = element.children();
        for part in parts {
            children.struct_element(part);
        }
        children.finish();
        element.finish();
        let mut structure = pdf.indirect(root).start::<StructTreeRoot<'_>>();
        structure.child(whole).parent_tree_next_key(to_pdf_integer(parents.len()));
        let mut parent_tree = structure.parent_tree();
        let mut numbers = parent_tree.nums();
        for (index, parent) in parents.into_iter().enumerate() {
            numbers.insert(to_pdf_integer(index), parent);
        }
        numbers.finish();
        parent_tree.finish();
        structure.finish();
        pdf.finish()
    }
}

fn embed_logo(pdf: &mut Pdf, id: Ref, logo: &Logo) -> Ref {
    let side = |pixels: u32| i32::try_from(pixels).unwrap_or(i32::MAX);
    let mut image = pdf.image_xobject(id, &logo.jpeg);
    image.filter(Filter::DctDecode);
    image.width(side(logo.width)).height(side(logo.height)).bits_per_component(8);
    image.color_space().device_rgb();
    id
}

fn font_name(no: FaceNo) -> String {
    format!("F{no}")
}

/// Draws glyphs of one font, and returns their total width as a multiple of the font size.
fn draw_glyphs(content: &mut Content, glyphs: &[(&Glyph, u16)]) -> f32 {
    let mut shown = content.show_positioned();
    let mut items = shown.items();
    // `at` is where the PDF reader would put the next glyph, by the font's own widths. `due` is where shaping puts it.
    let (mut text, mut at, mut due) = (Vec::new(), 0.0_f32, 0.0_f32);
    for (glyph, id) in glyphs {
        let start = due + glyph.dx;
        if (start - at).abs() > 0.000_5 {
            if !text.is_empty() {
                items.show(Str(&text));
                text.clear();
            }
            items.adjust((at - start) * 1_000.0);
            at = start;
        }
        text.extend(id.to_be_bytes());
        at += fonts::face(glyph.face).advance(glyph.id);
        due += glyph.advance;
    }
    if !text.is_empty() {
        items.show(Str(&text));
    }
    due
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_font_can_be_embedded() {
        let mut document = Document::new(595.0, 842.0);
        for (row, bold) in [(0.0, false), (1.0, true)] {
            let text = "Бőשش下東西가힣ไहԱბ🎉";
            let lines = document.layout_lines(text, (12.0, bold), 500.0, 1);
            document.paragraph(|it| it.write(&lines[0], 12.0, 0.0, (40.0, 700.0 - 20.0 * row)));
        }
        let bytes = document.finish("Every script");
        let text = String::from_utf8_lossy(&bytes);
        assert_eq!(text.matches("/Type /Font\n").count(), 2 * 16, "13 files, 3 of them bold too");
    }
}
