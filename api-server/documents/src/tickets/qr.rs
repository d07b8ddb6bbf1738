//! Encodes a text as a QR code, with the best of the eight masks.
//!
//! A mask inverts some of the squares, so that a code has few patterns that confuse scanners. Libraries score each mask
//! square by square, which takes longer than all else that a ticket needs. So `qrcode` only draws the code, and this
//! module applies the same rules of ISO/IEC 18004 to a whole line at a time.

use std::sync::{Arc, LazyLock};

use qrcode::bits::Bits;
use qrcode::canvas::{Canvas, MaskPattern};
use qrcode::types::QrError;
use qrcode::{Color, EcLevel, Version, ec};

use crate::cache::Cache;

const LEVEL: EcLevel = EcLevel::M;
/// The largest version whose lines fit a `u64`. It holds 251 bytes, and the longest code of a ticket has 158.
const VERSION_MAX: i16 = 11;
pub(super) const SIDE_MAX: usize = 61;

const MASKS: [MaskPattern; 8] = [
    MaskPattern::Checkerboard,
    MaskPattern::HorizontalLines,
    MaskPattern::VerticalLines,
    MaskPattern::DiagonalLines,
    MaskPattern::LargeCheckerboard,
    MaskPattern::Fields,
    MaskPattern::Diamonds,
    MaskPattern::Meadow,
];

/// For each width of a code, the squares in which each mask differs from the first. They don't depend on the text.
static DIFFERENCES: LazyLock<Cache<i16, Arc<[Squares; 8]>>> =
    LazyLock::new(|| Cache::new(VERSION_MAX.unsigned_abs().into()));

/// Returns the rows of the code. Bit `n` of a row is set if the square in column `n` is dark.
pub(super) fn encode(text: &str) -> Result<Box<[u64]>, QrError> {
    let (canvas, version) = draw(text)?;
    let best = with_each_mask(canvas, version).into_iter().min_by_key(Squares::penalty);
    Ok(best.expect("there are eight masks").rows.into())
}

/// Draws the smallest code that holds the text, without a mask.
fn draw(text: &str) -> Result<(Canvas, Version), QrError> {
    let bits = (1..=VERSION_MAX).find_map(|number| to_bits(text, Version::Normal(number)).ok());
    let bits = bits.ok_or(QrError::DataTooLong)?;
    let version = bits.version();
    let (data, correction) = ec::construct_codewords(&bits.into_bytes(), version, LEVEL)?;

    let mut canvas = blank(version);
    canvas.draw_data(&data, &correction);
    Ok((canvas, version))
}

fn to_bits(text: &str, version: Version) -> Result<Bits, QrError> {
    let mut bits = Bits::new(version);
    // Season cards have only capital letters, which make a smaller code in this mode.
    if text.bytes().all(|byte| byte.is_ascii_uppercase()) {
        bits.push_alphanumeric_data(text.as_bytes())?;
    } else {
        bits.push_byte_data(text.as_bytes())?;
    }
    bits.push_terminator(LEVEL)?;
    Ok(bits)
}

fn blank(version: Version) -> Canvas {
    let mut canvas = Canvas::new(version, LEVEL);
    canvas.draw_all_functional_patterns();
    canvas
}

fn with_each_mask(canvas: Canvas, version: Version) -> [Squares; 8] {
    let differences = DIFFERENCES.get(version.width(), |_| {
        let first = Squares::masked(blank(version), MASKS[0]);
        Arc::new(MASKS.map(|mask| Squares::masked(blank(version), mask).xor(&first)))
    });

    let first = Squares::masked(canvas, MASKS[0]);
    std::array::from_fn(|index| first.xor(&differences[index]))
}

/// The squares of a code, once by rows and once by columns. A set bit is a dark square.
#[derive(Debug, PartialEq, Eq)]
struct Squares {
    rows: Vec<u64>,
    columns: Vec<u64>,
}

impl Squares {
    fn masked(mut canvas: Canvas, mask: MaskPattern) -> Self {
        canvas.apply_mask(mask);
        let colours = canvas.into_colors();
        let side = colours.len().isqrt();

        let mut rows = vec![0_u64; side];
        let mut columns = vec![0_u64; side];
        for (y, (row, colours)) in rows.iter_mut().zip(colours.chunks(side)).enumerate() {
            for (x, (column, colour)) in columns.iter_mut().zip(colours).enumerate() {
                let dark = u64::from(*colour == Color::Dark);
                *row |= dark << x;
                *column |= dark << y;
            }
        }
        Self { rows, columns }
    }

    fn xor(&self, other: &Self) -> Self {
        let xor = |own: &[u64], others: &[u64]| -> Vec<u64> {
            own.iter().zip(others).map(|(a, b)| a ^ b).collect()
        };
        Self { rows: xor(&self.rows, &other.rows), columns: xor(&self.columns, &other.columns) }
    }

    /// Returns the standard's score. The code with the lowest one is the easiest to scan.
    fn penalty(&self) -> u32 {
        let side = u32::try_from(self.rows.len()).expect("a side has at most 61 squares");
        let has_next: u64 = (1 << (side - 1)) - 1;
        let is_like_next = |line: u64| !(line ^ (line >> 1)) & has_next;

        let mut penalty = 0;
        for &line in self.rows.iter().chain(&self.columns) {
            penalty += run_penalty(is_like_next(line)) + finder_penalty(line);
        }

        // Each block of two by two equal squares costs 3.
        for (&upper, &lower) in self.rows.iter().zip(&self.rows[1..]) {
            let blocks = is_like_next(upper) & is_like_next(lower) & !(upper ^ lower);
            penalty += 3 * blocks.count_ones();
        }

        // Each full 5 % by which the share of dark squares differs from a half costs 10.
        let dark: u32 = self.rows.iter().map(|row| row.count_ones()).sum();
        let all = side * side;
        penalty + 10 * ((2 * dark).abs_diff(all) * 10 / all)
    }
}

/// A run of five equal squares costs 3, and each further square 1. `like_next` marks the squares that equal the next.
fn run_penalty(like_next: u64) -> u32 {
    let begins_five = like_next & (like_next >> 1) & (like_next >> 2) & (like_next >> 3);
    let begins_run = begins_five & !(begins_five << 1);
    begins_five.count_ones() + 2 * begins_run.count_ones()
}

/// Scanners find a code by the squares `#.###.#` of its corners. Each such pattern costs 40 if it has four light squares
/// on either side. Squares beyond the edge are light.
fn finder_penalty(line: u64) -> u32 {
    let has_dark = line & (line >> 2) & (line >> 3) & (line >> 4) & (line >> 6);
    let begins_pattern = has_dark & !(line >> 1) & !(line >> 5);
    let dark_before = (line << 1) | (line << 2) | (line << 3) | (line << 4);
    let dark_after = (line >> 7) | (line >> 8) | (line >> 9) | (line >> 10);
    40 * (begins_pattern & !(dark_before & dark_after)).count_ones()
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::SigningKey;
    use rowlock_proto::{EventId, TicketId};

    use super::*;
    use crate::tickets::{Payload, Signer};

    const SEASON_CARD: &str = "BCDEFGHJKLNPRSTUBCDEFGHJKLNP";

    /// Every second ticket was transferred, and has a longer code.
    fn tickets(count: u32) -> Vec<String> {
        let signer = Signer::new(SigningKey::from_bytes(&[7; 32]));
        let code = |seat: u32| {
            let (ticket, event) = (TicketId(seat.into()), EventId(9));
            signer.code(&Payload { ticket, event, seat, version: seat % 2, test: false })
        };
        (0..count).map(code).collect()
    }

    fn decode(rows: &[u64]) -> String {
        let squares = rqrr::SimpleGrid::from_func(rows.len(), |x, y| rows[y] & (1 << x) != 0);
        rqrr::Grid::new(squares).decode().unwrap().1
    }

    /// Applies the standard's four rules square by square.
    fn naive_penalty(rows: &[u64]) -> usize {
        let side = rows.len();
        let at = |x: usize, y: usize| if rows[y] & (1 << x) == 0 { b'.' } else { b'#' };
        let row = |y: usize| (0..side).map(|x| at(x, y)).collect::<Vec<u8>>();
        let column = |x: usize| (0..side).map(|y| at(x, y)).collect::<Vec<u8>>();

        let mut penalty = 0;
        for line in (0..side).map(row).chain((0..side).map(column)) {
            let long_runs = line.chunk_by(|a, b| a == b).filter(|run| run.len() >= 5);
            penalty += long_runs.map(|run| run.len() - 2).sum::<usize>();

            let padded = [b"....".as_slice(), line.as_slice(), b"....".as_slice()].concat();
            for window in padded.windows(15) {
                if window.starts_with(b"....#.###.#") || window.ends_with(b"#.###.#....") {
                    penalty += 40;
                }
            }
        }

        for (x, y) in (1..side).flat_map(|x| (1..side).map(move |y| (x, y))) {
            if [at(x - 1, y), at(x, y - 1), at(x - 1, y - 1)] == [at(x, y); 3] {
                penalty += 3;
            }
        }

        let all = side * side;
        let dark = (0..side).flat_map(row).filter(|square| *square == b'#').count();
        let steps = (1..=10_usize).filter(|step| (100 * dark).abs_diff(50 * all) >= 5 * step * all);
        penalty + 10 * steps.count()
    }

    #[test]
    fn mask_with_the_lowest_standard_penalty_is_chosen() {
        let others = [String::new(), SEASON_CARD.to_owned(), "\0".repeat(251)];
        for text in tickets(4).into_iter().chain(others) {
            let (canvas, version) = draw(&text).unwrap();
            let expected = MASKS.map(|mask| Squares::masked(canvas.clone(), mask));
            assert_eq!(with_each_mask(canvas, version), expected, "{text:?}");

            for code in &expected {
                assert_eq!(code.penalty() as usize, naive_penalty(&code.rows), "{text:?}");
            }
            let best = expected.iter().min_by_key(|code| code.penalty()).unwrap();
            assert_eq!(encode(&text).unwrap().into_vec(), best.rows, "{text:?}");
        }
    }

    #[test]
    fn another_library_reads_many_tickets() {
        for text in tickets(200) {
            assert_eq!(decode(&encode(&text).unwrap()), text);
        }
    }

    #[test]
    fn code_is_as_small_as_its_text_allows() {
        let texts = tickets(2).into_iter().chain([SEASON_CARD.to_owned(), "x".repeat(251)]);
        for (text, side) in texts.zip([49, 53, 25, SIDE_MAX]) {
            let rows = encode(&text).unwrap();
            assert_eq!((rows.len(), decode(&rows)), (side, text));
        }
        assert_eq!(encode(&"x".repeat(252)), Err(QrError::DataTooLong));
    }
}
