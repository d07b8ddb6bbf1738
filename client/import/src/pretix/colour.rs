//! Colours of categories.

/// Default colours for categories. Most people can tell them apart, and they are dark enough for white text.
const DEFAULTS: [u32; 8] =
    [0x1f77b4, 0xb8450a, 0x2a8a2a, 0xa51d2d, 0x6f4fa0, 0x7a4a3e, 0xb0408c, 0x5c6670];

/// Returns the default colour for the category at `index`.
pub(crate) fn default(index: u8) -> u32 {
    DEFAULTS[usize::from(index) % DEFAULTS.len()]
}

/// Parses `#RRGGBB` or `#RGB` into a number.
pub(super) fn parse(text: &str) -> Option<u32> {
    let digits = text.trim().strip_prefix('#')?;
    if !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let number = u32::from_str_radix(digits, 16).ok()?;
    match digits.len() {
        6 => Some(number),
        // In the short form each digit is doubled, so `#abc` means `#aabbcc`.
        3 => Some(
            ((number >> 8 & 15) * 0x11_0000)
                | ((number >> 4 & 15) * 0x1100)
                | ((number & 15) * 0x11),
        ),
        _ => None,
    }
}
