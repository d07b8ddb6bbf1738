//! Divides the cases of a long test among runs.
//!
//! `SLICE=k/n` takes every n-th case, beginning with case k, so the slices 1 to n have all cases between them, and
//! `SLICE=1/1` has them all. Without the variable, a test runs its usual cases. The cases are fixed, since a fresh seed
//! would let an old fault reject an unrelated change. `scripts/harness/slices.py` does the same for Python.

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Slice {
    /// Counts from zero.
    index: usize,
    count: usize,
}

impl Slice {
    /// Reads `SLICE`.
    pub fn given() -> Option<Self> {
        let text = std::env::var("SLICE").ok().filter(|text| !text.is_empty())?;
        let slice = Self::parse(&text);
        assert!(slice.is_some(), "SLICE must be k/n with k from 1 to n, such as 2/5, not {text:?}");
        slice
    }

    fn parse(text: &str) -> Option<Self> {
        let (number, count) = text.split_once('/')?;
        let (number, count): (usize, usize) = (number.parse().ok()?, count.parse().ok()?);
        (1..=count).contains(&number).then(|| Self { index: number - 1, count })
    }

    /// Returns this slice's cases. With more slices than cases they begin again, so that no test passes without a case.
    pub fn of<T>(self, all: impl IntoIterator<Item = T>) -> Vec<T> {
        let all = Vec::from_iter(all);
        let first = self.index.checked_rem(all.len()).unwrap_or(0);
        all.into_iter().skip(first).step_by(self.count).collect()
    }
}

/// Returns the given slice of `all`, or else the usual cases.
pub fn or_usual<T>(all: impl IntoIterator<Item = T>, usual: impl IntoIterator<Item = T>) -> Vec<T> {
    match Slice::given() {
        Some(slice) => slice.of(all),
        None => Vec::from_iter(usual),
    }
}

/// Returns the usual cases and the given slice of the others. That suits tests which assert what the usual cases cover.
pub fn with_usual<T: Ord + Clone>(all: impl IntoIterator<Item = T>, usual: &[T]) -> Vec<T> {
    let known = std::collections::BTreeSet::from_iter(usual);
    let others = all.into_iter().filter(|case| !known.contains(case));

    let mut cases = usual.to_vec();
    cases.extend(or_usual(others, []));
    cases
}

/// True if the given slice has the long case of this number. Tests with a single long case take different numbers.
pub fn has_long_case(number: usize) -> bool {
    Slice::given().is_some_and(|slice| number % slice.count == slice.index)
}

/// True with `SLICE=1/1`.
pub fn is_whole() -> bool {
    Slice::given().is_some_and(|slice| slice.count == 1)
}

#[cfg(test)]
mod tests {
    use super::Slice;

    fn cases(slice: &str, count: u32) -> Vec<u32> {
        Slice::parse(slice).unwrap().of(0..count)
    }

    #[test]
    fn slices_have_each_case_once_between_them() {
        for slices in 1..=7 {
            let each = (1..=slices).flat_map(|number| cases(&format!("{number}/{slices}"), 7));
            let mut together = Vec::from_iter(each);
            together.sort_unstable();
            assert_eq!(together, [0, 1, 2, 3, 4, 5, 6]);
        }
    }

    #[test]
    fn slice_beyond_the_last_case_begins_again() {
        assert_eq!(cases("4/10", 3), [0]);
        assert_eq!(cases("9/10", 3), [2]);
    }

    #[test]
    fn malformed_slice_is_refused() {
        for text in ["1", "0/3", "4/3", "1/0", "a/b", "1/2/3", "-1/3"] {
            assert_eq!(Slice::parse(text), None, "{text}");
        }
    }
}
