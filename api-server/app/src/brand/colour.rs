//! Colours, and their contrast as WCAG 2 defines it.

use std::fmt;

/// A colour in sRGB.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Colour(pub [u8; 3]);

impl Colour {
    pub const DEFAULT: Self = Self([0x1b, 0x5e, 0x48]);
    pub const WHITE: Self = Self([0xff; 3]);
    pub const BLACK: Self = Self([0; 3]);
    /// Least contrast of text, at level AA.
    pub const CONTRAST_MIN: f64 = 4.5;

    pub const fn new(rgb: [u8; 3]) -> Self {
        Self(rgb)
    }

    /// Parses `#1b5e48` or `#164`, in either case.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.strip_prefix('#')?;
        let doubled = || digits.chars().flat_map(|digit| [digit; 2]).collect();
        let digits: String = if digits.len() == 3 { doubled() } else { digits.to_owned() };
        hex::decode(digits).ok()?.try_into().ok().map(Self)
    }

    pub const fn rgb(self) -> [u8; 3] {
        self.0
    }

    fn luminance(self) -> f64 {
        let [red, green, blue] = self.0.map(|channel| match f64::from(channel) / 255.0 {
            low if low <= 0.04045 => low / 12.92,
            high => ((high + 0.055) / 1.055).powf(2.4),
        });
        0.2126 * red + 0.7152 * green + 0.0722 * blue
    }

    /// Returns the contrast ratio, from 1 to 21.
    pub fn contrast(self, other: Self) -> f64 {
        let (one, other) = (self.luminance() + 0.05, other.luminance() + 0.05);
        one.max(other) / one.min(other)
    }

    /// Returns the colour for text on this one. One of black and white always has enough contrast.
    pub fn ink(self) -> Self {
        if self.contrast(Self::WHITE) >= Self::CONTRAST_MIN { Self::WHITE } else { Self::BLACK }
    }

    /// Returns the colour for text on white. A light one becomes nearly black, since yellow that is just readable is olive.
    pub fn for_text(self) -> Self {
        if self.ink() == Self::WHITE { self } else { self.mix(Self::BLACK, 85) }
    }

    /// Returns this colour with `percent` of `other` mixed in.
    pub fn mix(self, other: Self, percent: u8) -> Self {
        let share = u16::from(percent.min(100));
        Self([0, 1, 2].map(|at| {
            let sum = u16::from(self.0[at]) * (100 - share) + u16::from(other.0[at]) * share;
            u8::try_from((sum + 50) / 100).unwrap_or(u8::MAX)
        }))
    }

    /// Returns this colour, darkened or lightened just enough to have `contrast` on `background`.
    pub fn readable_on(self, background: Self, contrast: f64) -> Self {
        let ink = background.ink();
        let mut shades = (0..=100).map(|percent| self.mix(ink, percent));
        shades.find(|shade| shade.contrast(background) >= contrast).unwrap_or(ink)
    }
}

impl fmt::Display for Colour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{}", hex::encode(self.0))
    }
}
