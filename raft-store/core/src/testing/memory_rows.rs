//! A disk in memory, for states that read their rows on demand.

use std::collections::BTreeMap;

use rowlock_types::CommandKind;

use crate::rows::{Family, Missing, Row, RowSource, Wanted, build_index};
use crate::{State, codec};

/// Pages are short, so that every scan takes several.
const PAGE_ROWS: usize = 3;

#[derive(Clone, Debug, Default)]
pub struct MemoryRows {
    pub records: BTreeMap<Vec<u8>, Vec<u8>>,
    pub index: BTreeMap<Vec<u8>, Vec<u8>>,
    /// Number of lookups, plus the rows in all pages.
    pub rows_read: usize,
}

impl MemoryRows {
    /// Writes the records and the rows of the index that changed.
    pub fn flush(&mut self, state: &mut State) {
        let write = |rows: &mut BTreeMap<Vec<u8>, Vec<u8>>, key, value| match value {
            Some(bytes) => rows.insert(key, bytes),
            None => rows.remove(&key),
        };
        for key in state.take_dirty() {
            write(&mut self.records, key.to_bytes(), state.encode_record(key));
        }
        for (key, value) in state.take_index_rows() {
            write(&mut self.index, key, value);
        }
    }

    /// Replaces the index with one that is built from the records.
    pub fn rebuild_index(&mut self) {
        let mut index = BTreeMap::new();
        let built = build_index(self, &mut |key, value| {
            index.insert(key.to_vec(), value.to_vec());
        });
        built.expect("the records are intact");
        self.index = index;
    }

    /// Reads all that a query needs.
    pub fn load(&mut self, state: &mut State, wanted: Wanted) {
        while let Some(missing) = state.missing(wanted) {
            self.install(state, missing);
        }
    }

    /// Reads all that a command needs.
    pub fn load_for(&mut self, state: &mut State, kind: &CommandKind) {
        while let missing @ [_, ..] = state.missing_for(kind).as_slice() {
            missing.iter().for_each(|&missing| self.install(state, missing));
        }
    }

    fn install(&mut self, state: &mut State, missing: Missing) {
        let fetched = missing.read(self).expect("the rows are intact");
        assert!(state.install(fetched), "nothing was evicted meanwhile");
    }

    const fn family(&self, family: Family) -> &BTreeMap<Vec<u8>, Vec<u8>> {
        match family {
            Family::Records => &self.records,
            Family::Index => &self.index,
        }
    }
}

impl RowSource for MemoryRows {
    type Error = codec::Error;

    fn get(&mut self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, codec::Error> {
        self.rows_read += 1;
        Ok(self.family(family).get(key).cloned())
    }

    fn page(&mut self, family: Family, from: &[u8], to: &[u8]) -> Result<Vec<Row>, codec::Error> {
        let rows = self.family(family).range(from.to_vec()..to.to_vec()).take(PAGE_ROWS);
        let rows: Vec<Row> = rows.map(|(key, value)| (key.clone(), value.clone())).collect();
        self.rows_read += rows.len();
        Ok(rows)
    }
}
