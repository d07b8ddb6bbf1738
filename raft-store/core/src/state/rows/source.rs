//! The host's access to a shard's rows on disk. Apply never uses it.

use crate::codec;

/// The two kinds of rows of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Family {
    /// The replicated state, under the bytes of a `RecordKey`.
    Records,
    /// Rows that a node derives from its records. They are in no digest, snapshot or backup.
    Index,
}

/// A key and its value.
pub type Row = (Vec<u8>, Vec<u8>);

pub trait RowSource {
    type Error: From<codec::Error>;

    fn get(&mut self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, Self::Error>;

    /// Returns the first rows from `from` up to, not including, `to`, in order. The source chooses their number. The
    /// result is empty only if the range is.
    fn page(&mut self, family: Family, from: &[u8], to: &[u8]) -> Result<Vec<Row>, Self::Error>;
}

/// A cursor over the rows with one prefix, which keeps one page in memory.
#[derive(Debug)]
pub struct Scan {
    family: Family,
    /// The key at which the next page begins.
    from: Vec<u8>,
    to: Vec<u8>,
    page: std::vec::IntoIter<Row>,
    is_at_end: bool,
}

impl Scan {
    pub fn new(family: Family, prefix: &[u8]) -> Self {
        // No key is as long as this bound.
        let to = [prefix, &[u8::MAX; 64]].concat();
        Self { family, from: prefix.to_vec(), to, page: Vec::new().into_iter(), is_at_end: false }
    }

    /// Skips the rows up to and including `key`, which has the prefix.
    pub fn after(self, key: &[u8]) -> Self {
        Self { from: successor(key), ..self }
    }

    pub fn next<S: RowSource>(&mut self, rows: &mut S) -> Result<Option<Row>, S::Error> {
        self.peek(rows)?;
        Ok(self.page.next())
    }

    /// Skips the rows before `key`, and returns the value of `key`. Ascending keys are thus found in one pass.
    pub fn find<S: RowSource>(
        &mut self,
        rows: &mut S,
        key: &[u8],
    ) -> Result<Option<&[u8]>, S::Error> {
        while self.peek(rows)?.is_some_and(|(next, _)| next.as_slice() < key) {
            self.page.next();
        }
        let found = self.peek(rows)?.filter(|(next, _)| next.as_slice() == key);
        Ok(found.map(|(_, value)| value.as_slice()))
    }

    fn peek<S: RowSource>(&mut self, rows: &mut S) -> Result<Option<&Row>, S::Error> {
        if self.page.as_slice().is_empty() && !self.is_at_end {
            let page = rows.page(self.family, &self.from, &self.to)?;
            match page.last() {
                Some((last, _)) => self.from = successor(last),
                None => self.is_at_end = true,
            }
            self.page = page.into_iter();
        }
        Ok(self.page.as_slice().first())
    }
}

/// Returns the smallest key that is greater than `key`.
fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}
