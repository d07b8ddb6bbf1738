//! A QR code as a grid of dark and light squares (modules), independent of the output format.

use std::sync::{Arc, LazyLock};

use qrcode::types::QrError;

use super::qr;
use crate::cache::Cache;

/// Width of the quiet zone around the code, in squares. Scanners need it.
pub(crate) const QUIET: usize = 4;
/// Each takes less than a kilobyte.
const CACHED_MAX: usize = 4_096;

/// The latest grids, by their text. A purchase shows each code on its page, in its email and in two PDFs.
static GRIDS: LazyLock<Cache<String, Arc<Grid>>> = LazyLock::new(|| Cache::new(CACHED_MAX));

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Grid {
    /// Number of squares along one side, without the quiet zone. At most [`qr::SIDE_MAX`].
    pub(crate) side: usize,
    /// Bit `n` of a row is set if the square in column `n` is dark.
    rows: Box<[u64]>,
}

impl Grid {
    pub(crate) fn of(text: &str) -> Result<Arc<Self>, QrError> {
        GRIDS.try_get(text.to_owned(), |text| {
            qr::encode(text).map(|rows| Arc::new(Self { side: rows.len(), rows }))
        })
    }

    pub(crate) fn is_dark(&self, row: usize, column: usize) -> bool {
        self.rows[row] & (1 << column) != 0
    }

    /// Returns the horizontal runs of dark squares as (row, first column, length). Each run is drawn as one rectangle,
    /// so that no hairline shows between its squares.
    pub(crate) fn runs(&self) -> impl Iterator<Item = (usize, usize, usize)> {
        self.rows.iter().copied().enumerate().flat_map(|(row, mut rest)| {
            std::iter::from_fn(move || {
                if rest == 0 {
                    return None;
                }
                let column = rest.trailing_zeros();
                let length = (rest >> column).trailing_ones();
                rest &= u64::MAX << (column + length);
                Some((row, column as usize, length as usize))
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_cover_exactly_the_dark_squares() {
        let grid = Grid::of("RWL1.test").unwrap();
        let mut drawn = vec![false; grid.side * grid.side];
        for (row, column, length) in grid.runs() {
            drawn[row * grid.side + column..][..length].fill(true);
        }
        for (index, is_drawn) in drawn.into_iter().enumerate() {
            assert_eq!(is_drawn, grid.is_dark(index / grid.side, index % grid.side));
        }
        // The first run is the top edge of the upper left finder pattern.
        assert_eq!(grid.runs().next(), Some((0, 0, 7)));
    }

    #[test]
    fn same_text_is_encoded_once() {
        assert!(Arc::ptr_eq(&Grid::of("RWL1.once").unwrap(), &Grid::of("RWL1.once").unwrap()));
    }

    #[test]
    fn text_that_fits_no_code_is_refused() {
        assert!(Grid::of(&"x".repeat(3_000)).is_err());
    }
}
