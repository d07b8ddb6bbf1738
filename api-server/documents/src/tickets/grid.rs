//! A QR code as a grid of dark and light squares (modules), independent of the output format.

use std::sync::{Arc, LazyLock};

use fast_qr::qr::QRCodeError;
use fast_qr::{ECL, Module, QRBuilder};

use crate::cache::Cache;

/// Width of the quiet zone around the code, in squares. Scanners need it.
pub(crate) const QUIET: usize = 4;
/// Each takes about two kilobytes.
const CACHED_MAX: usize = 4_096;

/// The latest grids, by their text. A purchase shows each code on its page, in its email and in two PDFs.
static GRIDS: LazyLock<Cache<String, Arc<Grid>>> = LazyLock::new(|| Cache::new(CACHED_MAX));

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Grid {
    /// Number of squares along one side, without the quiet zone. At most 177.
    pub(crate) side: usize,
    runs: Box<[[u8; 3]]>,
}

impl Grid {
    pub(crate) fn of(text: &str) -> Result<Arc<Self>, QRCodeError> {
        GRIDS.try_get(text.to_owned(), |text| Self::encode(text).map(Arc::new))
    }

    fn encode(text: &str) -> Result<Self, QRCodeError> {
        let code = QRBuilder::new(text).ecl(ECL::M).build()?;
        let narrow =
            |squares: usize| u8::try_from(squares).expect("a side has at most 177 squares");
        let mut runs = Vec::new();
        for row in 0..code.size {
            let mut column = 0;
            for run in code[row].chunk_by(|a, b| a.value() == b.value()) {
                if run.first().copied().is_some_and(Module::value) {
                    runs.push([row, column, run.len()].map(narrow));
                }
                column += run.len();
            }
        }
        Ok(Self { side: code.size, runs: runs.into() })
    }

    /// Returns the horizontal runs of dark squares as (row, first column, length). Each run is drawn as one rectangle,
    /// so that no hairline shows between its squares.
    pub(crate) fn runs(&self) -> impl Iterator<Item = (usize, usize, usize)> {
        self.runs.iter().map(|run| run.map(usize::from).into())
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
        let code = QRBuilder::new("RWL1.test").ecl(ECL::M).build().unwrap();
        assert!(code.data.iter().take(drawn.len()).map(|it| it.value()).eq(drawn));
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
