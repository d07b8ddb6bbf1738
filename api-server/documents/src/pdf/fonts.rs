//! The fonts that are bundled with the server. `scripts/build/fonts` generates them.

use std::sync::{LazyLock, OnceLock};

use harfrust::{Shaper, ShaperData};
use read_fonts::tables::cmap::Cmap;
use read_fonts::tables::hmtx::Hmtx;
use read_fonts::types::GlyphId;
use read_fonts::{FontRef, TableProvider as _};

/// A font family as its PostScript name, its regular font and its bold font. If there is no bold font, bold text is
/// simulated by stroking the outlines.
type File = (&'static str, &'static [u8], Option<&'static [u8]>);

macro_rules! font {
    ($name:literal) => {
        include_bytes!(concat!("../../fonts/", $name))
    };
}

/// The bundled fonts in fallback order: a character is drawn in the first font that has it.
static FILES: [File; 26] = [
    ("NotoSans", font!("latin-regular.ttf"), Some(font!("latin-bold.ttf"))),
    ("NotoSansArabic", font!("arabic-regular.ttf"), Some(font!("arabic-bold.ttf"))),
    ("NotoSansHebrew", font!("hebrew-regular.ttf"), Some(font!("hebrew-bold.ttf"))),
    ("NotoSansCJK-Han1", font!("han-1.otf"), None),
    ("NotoSansCJK-Han2", font!("han-2.otf"), None),
    ("NotoSansCJK-Han3", font!("han-3.otf"), None),
    ("NotoSansCJK-Hangul1", font!("hangul-1.otf"), None),
    ("NotoSansCJK-Hangul2", font!("hangul-2.otf"), None),
    ("NotoSansThai", font!("thai.ttf"), None),
    ("NotoSansDevanagari", font!("devanagari.ttf"), None),
    ("NotoSansArmenian", font!("armenian.ttf"), None),
    ("NotoSansGeorgian", font!("georgian.ttf"), None),
    ("NotoSansBengali", font!("bengali.ttf"), None),
    ("NotoSansGurmukhi", font!("gurmukhi.ttf"), None),
    ("NotoSansGujarati", font!("gujarati.ttf"), None),
    ("NotoSansOriya", font!("oriya.ttf"), None),
    ("NotoSansTamil", font!("tamil.ttf"), None),
    ("NotoSansTelugu", font!("telugu.ttf"), None),
    ("NotoSansKannada", font!("kannada.ttf"), None),
    ("NotoSansMalayalam", font!("malayalam.ttf"), None),
    ("NotoSansSinhala", font!("sinhala.ttf"), None),
    ("NotoSansLao", font!("lao.ttf"), None),
    ("NotoSansMyanmar", font!("myanmar.ttf"), None),
    ("NotoSansEthiopic", font!("ethiopic.ttf"), None),
    ("NotoSansKhmer", font!("khmer.ttf"), None),
    ("NotoEmoji", font!("emoji.ttf"), None),
];

const WHOLE: &str = "a test reads every font that comes with the server";

/// One font. Its lengths are fractions of the font size.
pub(super) struct Face {
    pub(super) name: String,
    pub(super) bytes: &'static [u8],
    pub(super) is_bold: bool,
    pub(super) font: FontRef<'static>,
    characters: Cmap<'static>,
    advances: Hmtx<'static>,
    units_per_em: f32,
    shaping: OnceLock<ShaperData>,
}

impl Face {
    fn new(name: &str, bytes: &'static [u8], is_bold: bool) -> Self {
        let font = FontRef::new(bytes).expect(WHOLE);
        Self {
            name: format!("{name}-{}", if is_bold { "Bold" } else { "Regular" }),
            bytes,
            is_bold,
            characters: font.cmap().expect(WHOLE),
            advances: font.hmtx().expect(WHOLE),
            units_per_em: f32::from(font.head().expect(WHOLE).units_per_em()),
            shaping: OnceLock::new(),
            font,
        }
    }

    pub(super) fn glyph(&self, character: char) -> Option<u16> {
        let glyph = self.characters.map_codepoint(character).filter(|it| *it != GlyphId::NOTDEF)?;
        u16::try_from(glyph.to_u32()).ok()
    }

    pub(super) fn advance(&self, glyph: u16) -> f32 {
        f32::from(self.advances.advance(glyph.into()).unwrap_or(0)) / self.units_per_em
    }

    pub(super) fn units_to_em(&self, units: i32) -> f32 {
        units as f32 / self.units_per_em
    }

    pub(super) fn shaper(&self) -> Shaper<'_> {
        self.shaping.get_or_init(|| ShaperData::new(&self.font)).shaper(&self.font).build()
    }
}

/// Index of a font in the list of loaded fonts.
pub(super) type FaceNo = usize;

struct Faces {
    all: Vec<Face>,
    /// Indexes of the regular and the bold font of each family. They are equal if the family has no bold font.
    families: Vec<(FaceNo, FaceNo)>,
}

static FACES: LazyLock<Faces> = LazyLock::new(|| {
    let mut faces = Faces { all: Vec::new(), families: Vec::new() };
    for (name, regular, bold) in FILES {
        let first = faces.all.len();
        faces.all.push(Face::new(name, regular, false));
        faces.all.extend(bold.map(|bold| Face::new(name, bold, true)));
        faces.families.push((first, faces.all.len() - 1));
    }
    faces
});

pub(super) fn face(no: FaceNo) -> &'static Face {
    &FACES.all[no]
}

/// Returns the font for a character; `None` if no font has it. A hidden character (see [`is_hidden`]) gets `before`,
/// the font of the previous character.
pub(super) fn face_of(character: char, bold: bool, before: Option<FaceNo>) -> Option<FaceNo> {
    if before.is_some() && is_hidden(character) {
        return before;
    }
    let mut families = FACES.families.iter();
    let its = families
        .find(|(regular, _)| is_hidden(character) || face(*regular).glyph(character).is_some());
    its.map(|&(regular, its_bold)| if bold { its_bold } else { regular })
}

/// Returns true for characters that only affect their neighbours: joiners, variation selectors, direction marks.
pub(super) const fn is_hidden(character: char) -> bool {
    matches!(
        character,
        '\u{ad}'
            | '\u{61c}'
            | '\u{200b}'..='\u{200f}'
            | '\u{202a}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}'
            | '\u{fe00}'..='\u{fe0f}'
            | '\u{feff}'
            | '\u{e0000}'..='\u{e0fff}'
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_font_parses_and_covers_its_script() {
        let drawn_in = |character| face_of(character, false, None).map(|no| face(no).name.as_str());
        for (character, name) in [
            ('Б', "NotoSans-Regular"),
            ('ő', "NotoSans-Regular"),
            ('ش', "NotoSansArabic-Regular"),
            ('ש', "NotoSansHebrew-Regular"),
            ('下', "NotoSansCJK-Han1-Regular"),
            ('東', "NotoSansCJK-Han2-Regular"),
            ('西', "NotoSansCJK-Han3-Regular"),
            ('가', "NotoSansCJK-Hangul1-Regular"),
            ('힣', "NotoSansCJK-Hangul2-Regular"),
            ('ไ', "NotoSansThai-Regular"),
            ('ह', "NotoSansDevanagari-Regular"),
            ('Ա', "NotoSansArmenian-Regular"),
            ('ბ', "NotoSansGeorgian-Regular"),
            ('ব', "NotoSansBengali-Regular"),
            ('ਪ', "NotoSansGurmukhi-Regular"),
            ('ગ', "NotoSansGujarati-Regular"),
            ('ଓ', "NotoSansOriya-Regular"),
            ('த', "NotoSansTamil-Regular"),
            ('త', "NotoSansTelugu-Regular"),
            ('ಕ', "NotoSansKannada-Regular"),
            ('മ', "NotoSansMalayalam-Regular"),
            ('ස', "NotoSansSinhala-Regular"),
            ('ລ', "NotoSansLao-Regular"),
            ('မ', "NotoSansMyanmar-Regular"),
            ('አ', "NotoSansEthiopic-Regular"),
            ('ខ', "NotoSansKhmer-Regular"),
            ('🎉', "NotoEmoji-Regular"),
        ] {
            assert_eq!(drawn_in(character), Some(name), "{character}");
        }
        assert_eq!(drawn_in('𒀀'), None);
        assert_eq!(face_of('ש', true, None).map(|no| face(no).is_bold), Some(true));
        let arabic = face_of('ش', false, None);
        assert_eq!(face_of('\u{200d}', false, arabic), arabic);
    }
}
