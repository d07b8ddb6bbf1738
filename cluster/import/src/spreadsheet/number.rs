//! Formats a number as a spreadsheet shows it. A time that shows as `19.30` is stored as 19.3, and a price that shows as
//! `42.90` may be stored as 42.90000000000001.

/// Spreadsheets keep this many significant digits.
const DIGITS: usize = 15;

/// Returns `number` in a format such as `#,##0.00 "€"`, but without separators for thousands. Formats that hide the
/// value, such as fractions and exponents, give the plain number.
pub fn shown(number: f64, format: &str) -> String {
    let Some(format) = Format::parse(format).filter(|_| number.abs() < 1e15) else {
        return plain(number);
    };
    let number = if format.is_percent { number * 100.0 } else { number };
    // Spreadsheets round halves away from zero, after they have dropped the noise of binary fractions.
    let scaled = significant(number.abs() * 10_f64.powi(i32::from(format.decimals))).round();
    let (decimals, zeros) = (usize::from(format.decimals), usize::from(format.zeros));
    let digits = format!("{scaled:0width$.0}", width = decimals + zeros.max(1));
    let (whole, fraction) = digits.split_at(digits.len() - decimals);
    // Zeros after the second decimal say nothing, and `12.500` could be taken for thousands.
    let width = usize::from(format.decimals_min.min(2));
    let fraction = format!("{:0<width$}", fraction.trim_end_matches('0'));
    let point = if fraction.is_empty() { "" } else { "." };
    let minus = if number < 0.0 { "-" } else { "" };
    format!("{minus}{}{whole}{point}{fraction}{}", format.before, format.after).trim().to_owned()
}

fn significant(number: f64) -> f64 {
    format!("{number:.0$e}", DIGITS - 1).parse().unwrap_or(number)
}

fn plain(number: f64) -> String {
    // A longer number has lost digits. The exponent lets readers of labels and barcodes notice that.
    if number.abs() >= 1e15 {
        return format!("{number:E}").replace('E', "E+");
    }
    significant(number).to_string()
}

/// The first section of a number format.
#[derive(Debug, Default)]
struct Format {
    before: String,
    after: String,
    /// Least number of digits before the point.
    zeros: u8,
    decimals_min: u8,
    decimals: u8,
    is_percent: bool,
}

impl Format {
    fn parse(code: &str) -> Option<Self> {
        let (mut format, mut has_digits, mut has_point) = (Self::default(), false, false);
        let mut letters = code.chars();
        while let Some(letter) = letters.next() {
            let text = if has_digits { &mut format.after } else { &mut format.before };
            match letter {
                ';' => break,
                '"' => text.extend(letters.by_ref().take_while(|&it| it != '"')),
                '\\' => text.extend(letters.next()),
                // The next character is only padding.
                '_' | '*' => _ = letters.next()?,
                '[' => {
                    let inside: String = letters.by_ref().take_while(|&it| it != ']').collect();
                    if inside.starts_with(['<', '>', '=']) {
                        return None;
                    }
                    // `[$€-407]` is a currency with its locale. Other brackets have a colour.
                    text.extend(inside.strip_prefix('$').and_then(|it| it.split('-').next()));
                }
                '0' | '#' | '?' if has_digits && !text.is_empty() => return None,
                '0' | '#' | '?' if has_point => {
                    format.decimals = format.decimals.checked_add(1)?;
                    format.decimals_min += u8::from(letter == '0');
                }
                '0' | '#' | '?' => {
                    has_digits = true;
                    format.zeros = format.zeros.checked_add(u8::from(letter == '0'))?;
                }
                '.' => (has_digits, has_point) = (true, true),
                ',' if letters.as_str().starts_with(['0', '#', '?']) => {}
                '%' => {
                    text.push(letter);
                    format.is_percent = true;
                }
                ',' | '@' => return None,
                letter if letter.is_ascii_alphabetic() => return None,
                letter => text.push(letter),
            }
        }
        has_digits.then_some(format)
    }
}
