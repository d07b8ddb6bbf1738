//! Typesets text: shapes it into glyphs, orders them, and breaks them into lines.
//!
//! Text is broken into lines first. Within a line, words of right-to-left scripts are ordered by Unicode's
//! bidirectional algorithm. A line ends at a space, or between two characters of scripts without spaces; a word that is
//! wider than a line is broken.

use std::fmt::Write as _;
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use harfrust::{BufferFlags, Direction, Script, ShapeOptions, ShapePlan, UnicodeBuffer};
use icu_normalizer::ComposingNormalizerBorrowed;
use unicode_bidi::{Level, ParagraphBidiInfo};

use super::fonts::{self, FaceNo, is_hidden};
use crate::cache::Cache;

/// Lines take about 50 bytes for each character, so the cache has at most 13 MB.
const CACHED_MAX: usize = 1_024;
const CACHED_TEXT_BYTES_MAX: usize = 256;
const CACHED_PLANS_MAX: usize = 64;

/// A text, whether it is bold, the bits of its measure, and its limit of lines.
type Paragraph = (String, bool, u32, usize);

/// The latest lines. The documents of an event have most of their text in common.
static LINES: LazyLock<Cache<Paragraph, Vec<Line>>> = LazyLock::new(|| Cache::new(CACHED_MAX));

/// A font, whether its text runs from right to left, and its script.
type Shaping = (FaceNo, bool, Script);

/// Planning the shaping takes longer than shaping a line.
static PLANS: LazyLock<Cache<Shaping, Arc<ShapePlan>>> =
    LazyLock::new(|| Cache::new(CACHED_PLANS_MAX));

/// A shaped glyph. Its lengths are fractions of the font size.
#[derive(Clone, Debug)]
pub(super) struct Glyph {
    pub(super) face: FaceNo,
    pub(super) id: u16,
    /// Byte range of the line's text that this glyph represents. If several glyphs represent the same text, only the
    /// first has the range, and the others have an empty one.
    pub(super) text_range: Range<usize>,
    pub(super) advance: f32,
    pub(super) dx: f32,
    pub(super) dy: f32,
}

#[derive(Clone, Debug)]
pub struct Line {
    pub text: String,
    /// The glyphs in visual order, from left to right.
    pub(super) glyphs: Vec<Glyph>,
    pub(super) bold: bool,
    /// Width as a multiple of the font size.
    pub width: f32,
    /// True if the text contains right-to-left characters.
    pub(super) has_rtl: bool,
}

/// A run of text that has a single font and direction.
struct Run {
    range: Range<usize>,
    face: FaceNo,
    level: Level,
    glyphs: Vec<Glyph>,
}

/// Breaks text into lines no wider than `measure`, which is a multiple of the font size. Text that needs more than
/// `lines_max` lines is truncated.
pub(super) fn typeset(text: &str, bold: bool, measure: f32, lines_max: usize) -> Vec<Line> {
    if text.len() > CACHED_TEXT_BYTES_MAX {
        return make_lines(text, bold, measure, lines_max);
    }
    let paragraph = (text.to_owned(), bold, measure.to_bits(), lines_max);
    LINES.get(paragraph, |_| make_lines(text, bold, measure, lines_max))
}

fn make_lines(text: &str, bold: bool, measure: f32, lines_max: usize) -> Vec<Line> {
    let text = to_printable(text);
    let bidi = ParagraphBidiInfo::new(&text, None);
    let runs = shape_runs(&text, &bidi.levels, bold);
    let ranges = break_lines(&text, &runs, measure);
    let line = |range: &Range<usize>| build_line(&bidi, &runs, range, bold);
    if ranges.len() <= lines_max {
        return ranges.iter().map(line).collect();
    }
    let last = lines_max.saturating_sub(1);
    let mut lines: Vec<Line> = ranges.iter().take(last).map(line).collect();
    let last = ranges.get(last).and_then(|range| text.get(range.clone()));
    lines.extend(last.and_then(|last| ellipsise(last, bold, measure)));
    lines
}

/// Returns as much of a text as fits into one line, followed by `…`.
fn ellipsise(text: &str, bold: bool, measure: f32) -> Option<Line> {
    let mut kept = text.trim_end();
    loop {
        let line = make_lines(&format!("{kept}…"), bold, f32::INFINITY, 1).pop()?;
        if line.width <= measure || kept.is_empty() {
            return Some(line);
        }
        let end = kept.char_indices().next_back().map_or(0, |(end, _)| end);
        kept = kept.get(..end).unwrap_or("").trim_end();
    }
}

fn shape_runs(text: &str, levels: &[Level], bold: bool) -> Vec<Run> {
    let mut runs: Vec<Run> = Vec::new();
    for ((at, character), level) in text.char_indices().map(|it| (it, levels[it.0])) {
        let end = at + character.len_utf8();
        let last = runs.last_mut().filter(|run| run.level == level);
        let face = fonts::face_of(character, bold, last.as_ref().map(|run| run.face));
        let face = face.unwrap_or_default();
        match last.filter(|run| run.face == face) {
            Some(run) => run.range.end = end,
            None => runs.push(Run { range: at..end, face, level, glyphs: Vec::new() }),
        }
    }
    for run in &mut runs {
        run.glyphs = shape(text, run);
    }
    runs
}

fn shape(text: &str, run: &Run) -> Vec<Glyph> {
    let (face, is_rtl) = (fonts::face(run.face), run.level.is_rtl());
    let mut buffer = UnicodeBuffer::new();
    for (at, character) in text[run.range.clone()].char_indices() {
        buffer.add(character, u32::try_from(run.range.start + at).unwrap_or(u32::MAX));
    }
    let direction = if is_rtl { Direction::RightToLeft } else { Direction::LeftToRight };
    buffer.set_direction(direction);
    buffer.set_flags(BufferFlags::REMOVE_DEFAULT_IGNORABLES);
    buffer.guess_segment_properties();
    let (shaper, script) = (face.shaper(), buffer.script());
    let plan = PLANS.get((run.face, is_rtl, script), |_| {
        Arc::new(ShapePlan::new(&shaper, direction, Some(script), None, &[]))
    });
    let options = ShapeOptions::new().plan(Some(&plan));
    let shaped = shaper.shape(buffer, options);
    let start = |cluster: u32| usize::try_from(cluster).unwrap_or(usize::MAX);
    let mut ends: Vec<usize> = shaped.glyph_infos().iter().map(|it| start(it.cluster)).collect();
    ends.push(run.range.end);
    ends.sort_unstable();
    ends.dedup();
    let mut before = None;
    let glyphs = shaped.glyph_infos().iter().zip(shaped.glyph_positions());
    let glyph = |(info, position): (&harfrust::GlyphInfo, &harfrust::GlyphPosition)| {
        let start = start(info.cluster);
        let end = ends.iter().copied().find(|end| *end > start).unwrap_or(start);
        let is_first = before.replace(start) != Some(start);
        Glyph {
            face: run.face,
            id: u16::try_from(info.glyph_id).unwrap_or(0),
            text_range: start..if is_first { end } else { start },
            advance: face.units_to_em(position.x_advance),
            dx: face.units_to_em(position.x_offset),
            dy: face.units_to_em(position.y_offset),
        }
    };
    glyphs.map(glyph).collect()
}

/// Prepares text for printing: normalises it to NFC, collapses whitespace, and replaces each character that no font has
/// with its code point.
fn to_printable(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in ComposingNormalizerBorrowed::new_nfc().normalize(text).chars() {
        let is_blank = character.is_whitespace() && !matches!(character, '\u{a0}' | '\u{202f}');
        if is_blank || character.is_control() {
            if !out.is_empty() && !out.ends_with(' ') {
                out.push(' ');
            }
        } else if is_hidden(character) || fonts::face_of(character, false, None).is_some() {
            out.push(character);
        } else {
            write!(out, "[U+{:04X}]", u32::from(character))
                .expect("writing to memory does not fail");
        }
    }
    out.truncate(out.trim_end_matches(' ').len());
    out
}

/// Breaks text into lines no wider than `measure`, and returns the byte range of each line.
fn break_lines(text: &str, runs: &[Run], measure: f32) -> Vec<Range<usize>> {
    let mut widths: Vec<Option<f32>> = vec![None; text.len()];
    for glyph in runs.iter().flat_map(|run| &run.glyphs) {
        *widths[glyph.text_range.start].get_or_insert(0.0) += glyph.advance;
    }
    let characters: Vec<(usize, char)> = text.char_indices().collect();
    let mut lines = Vec::new();
    let (mut first, mut width, mut index) = (0, 0.0, 0);
    // `word` is the last break opportunity. `glyph` is the last glyph boundary, used if a word is wider than a line.
    let (mut word, mut glyph) = (None, None);
    while let Some(&(at, character)) = characters.get(index) {
        if index > first {
            let before = characters.get(index - 1).map_or(' ', |it| it.1);
            word = if can_break_between(before, character) { Some(index) } else { word };
            glyph = if widths[at].is_some() { Some(index) } else { glyph };
        }
        width += widths[at].unwrap_or(0.0);
        match word.or(glyph) {
            // A space at the end of a line has no width.
            Some(next) if width > measure && character != ' ' => {
                lines.push(characters[first].0..characters[next].0);
                (first, index, width, word, glyph) = (next, next, 0.0, None, None);
            }
            Some(_) | None => index += 1,
        }
    }
    if let Some(&(start, _)) = characters.get(first) {
        lines.push(start..text.len());
    }
    for line in &mut lines {
        line.end = line.start + text[line.clone()].trim_end_matches(' ').len();
    }
    lines
}

/// Returns true if a line may break between the two characters. A line may break after a space, or next to a character
/// of a script without spaces. In the second case it may not break after opening punctuation or before closing
/// punctuation.
fn can_break_between(before: char, after: char) -> bool {
    const OPENS: &str = "([{（［｛「『【〈《〔“‘";
    const CLOSES: &str = ")]}）］｝」』】〉》〕”’、。，．・：；！？％ーぁぃぅぇぉっゃゅょァィゥェォッャュョ々…,.:;!?%";
    let is_wide = |it| matches!(it, '\u{2e80}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{ff00}'..='\u{ffef}');
    let is_apart = is_wide(before) || is_wide(after);
    after != ' '
        && (before == ' ' || (is_apart && !OPENS.contains(before) && !CLOSES.contains(after)))
}

fn build_line(
    bidi: &ParagraphBidiInfo<'_>,
    runs: &[Run],
    range: &Range<usize>,
    bold: bool,
) -> Line {
    let mut glyphs: Vec<Glyph> = Vec::new();
    let parts = if range.is_empty() { Vec::new() } else { bidi.visual_runs(range.clone()).1 };
    for part in parts {
        let touches = |run: &&Run| run.range.start < part.end && part.start < run.range.end;
        let mut its: Vec<&Run> = runs.iter().filter(touches).collect();
        if its.first().is_some_and(|run| run.level.is_rtl()) {
            its.reverse();
        }
        let its = its.into_iter().flat_map(|run| &run.glyphs);
        glyphs.extend(its.filter(|glyph| part.contains(&glyph.text_range.start)).cloned());
    }
    for glyph in &mut glyphs {
        glyph.text_range = glyph.text_range.start - range.start..glyph.text_range.end - range.start;
    }
    Line {
        text: bidi.text[range.clone()].to_owned(),
        width: glyphs.iter().map(|glyph| glyph.advance).sum(),
        glyphs,
        bold,
        has_rtl: bidi.has_rtl(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str, measure: f32, lines_max: usize) -> Vec<String> {
        let lines = typeset(text, true, measure, lines_max);
        assert!(lines.iter().all(|line| line.width <= measure), "{text}");
        lines.into_iter().map(|line| line.text).collect()
    }

    #[test]
    fn lines_break_at_words_and_between_cjk_characters() {
        assert_eq!(lines("one", 20.0, 1), ["one"]);
        assert_eq!(lines(" two\n words ", 20.0, 1), ["two words"]);
        assert_eq!(lines("Größtes Haus am Platz", 7.0, 4), ["Größtes Haus", "am Platz"]);
        assert_eq!(lines("Wwwwwwwwwwwwwwww", 5.0, 9).concat(), "Wwwwwwwwwwwwwwww");
        assert_eq!(lines("東京文化会館、大ホール。", 6.0, 9), ["東京文化会", "館、大ホー", "ル。"]);
        assert_eq!(lines("", 5.0, 2), [""; 0]);
        let cut = lines(&"a ".repeat(80), 10.0, 3);
        assert_eq!((cut.len(), cut[2].ends_with('…')), (3, true), "{cut:?}");
    }

    #[test]
    fn same_text_with_another_weight_measure_or_limit_gets_its_own_lines() {
        let typeset =
            |bold, measure, lines_max| typeset("wide and narrow", bold, measure, lines_max);
        assert!(typeset(false, 20.0, 3)[0].width < typeset(true, 20.0, 3)[0].width);
        assert_eq!([typeset(true, 4.0, 3).len(), typeset(true, 4.0, 1).len()], [3, 1]);
    }

    #[test]
    fn unsupported_character_is_printed_as_its_code_point() {
        assert_eq!(lines("Row 𒀀", 40.0, 1), ["Row [U+12000]"]);
        // A letter with a combining accent is composed into one character.
        assert_eq!(lines("e\u{301}", 40.0, 1), ["é"]);
    }

    #[test]
    fn names_in_south_asian_scripts_are_shaped() {
        for name in ["தமிழ்", "রবীন্দ্রনাথ", "ශ්\u{200d}රී"]
        {
            let line = &typeset(name, false, 40.0, 1)[0];
            assert_eq!(line.text, name);
            assert!(
                line.glyphs.len() < name.chars().count() && line.glyphs.iter().all(|it| it.id != 0),
                "{name}"
            );
        }
    }

    #[test]
    fn right_to_left_text_is_reordered_and_shaped() {
        let line = &typeset("قاعة 12", false, 40.0, 1)[0];
        assert!(line.has_rtl);
        let starts: Vec<usize> = line.glyphs.iter().map(|glyph| glyph.text_range.start).collect();
        // The number is at the left, and reads from left to right.
        assert_eq!(starts, [9, 10, 8, 6, 4, 2, 0]);
        // A letter within a word has another form than alone.
        let alone = &typeset("ع", false, 40.0, 1)[0];
        assert_ne!(line.glyphs[4].id, alone.glyphs[0].id);
    }
}
