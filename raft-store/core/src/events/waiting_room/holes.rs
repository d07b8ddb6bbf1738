//! The set of empty positions in a line, with a fast count of those before a given position. It is a bitmap with a
//! Fenwick tree over its blocks, so a count reads a few words and takes logarithmic time.

const BITS_PER_WORD: u32 = u64::BITS;
const WORDS_PER_BLOCK: u32 = 16;
const POSITIONS_PER_BLOCK: u32 = BITS_PER_WORD * WORDS_PER_BLOCK;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Holes {
    words: Vec<u64>,
    /// `sums[i - 1]` is the sum of the blocks after `i - lowbit(i)`, up to `i`.
    sums: Vec<u32>,
}

const fn low_bit(i: usize) -> usize {
    i & i.wrapping_neg()
}

impl Holes {
    /// Makes room for positions up to and including `position`.
    fn grow_to(&mut self, position: u32) {
        let blocks = (position / POSITIONS_PER_BLOCK) as usize + 1;
        while self.sums.len() < blocks {
            let i = self.sums.len() + 1;
            let sum =
                self.count_in_first_blocks(i - 1) - self.count_in_first_blocks(i - low_bit(i));
            self.sums.push(sum);
        }
        self.words.resize(blocks * WORDS_PER_BLOCK as usize, 0);
    }

    /// Returns the number of holes in the first `blocks` blocks.
    fn count_in_first_blocks(&self, blocks: usize) -> u32 {
        let (mut i, mut sum) = (blocks.min(self.sums.len()), 0);
        while i > 0 {
            sum += self.sums.get(i - 1).copied().unwrap_or(0);
            i -= low_bit(i);
        }
        sum
    }

    pub(crate) fn contains(&self, position: u32) -> bool {
        let word = self.words.get((position / BITS_PER_WORD) as usize);
        word.is_some_and(|word| word >> (position % BITS_PER_WORD) & 1 == 1)
    }

    /// Marks a position as empty. Returns false if it was empty already.
    pub(crate) fn insert(&mut self, position: u32) -> bool {
        if self.contains(position) {
            return false;
        }
        if (position / BITS_PER_WORD) as usize >= self.words.len() {
            self.grow_to(position);
        }
        if let Some(word) = self.words.get_mut((position / BITS_PER_WORD) as usize) {
            *word |= 1 << (position % BITS_PER_WORD);
        }
        let mut i = (position / POSITIONS_PER_BLOCK) as usize + 1;
        while let Some(sum) = self.sums.get_mut(i - 1) {
            *sum += 1;
            i += low_bit(i);
        }
        true
    }

    /// Returns how many positions before `position` are empty.
    pub(crate) fn count_before(&self, position: u32) -> u32 {
        let block = (position / POSITIONS_PER_BLOCK) as usize;
        let first = block * WORDS_PER_BLOCK as usize;
        let last = (position / BITS_PER_WORD) as usize;
        let words = self.words.get(first.min(self.words.len())..last.min(self.words.len()));
        let whole: u32 = words.unwrap_or(&[]).iter().map(|word| word.count_ones()).sum();
        let part = self
            .words
            .get(last)
            .map_or(0, |word| (word & ((1_u64 << (position % BITS_PER_WORD)) - 1)).count_ones());
        self.count_in_first_blocks(block) + whole + part
    }
}

#[cfg(test)]
mod tests {
    use rowlock_proto::shard::mix64;

    use super::*;

    #[test]
    fn counts_match_a_sorted_set() {
        let mut holes = Holes::default();
        let mut list = std::collections::BTreeSet::new();
        for number in 0..3_000_u64 {
            // Position numbers grow over time, as in a growing line.
            let position = u32::try_from(mix64(number) % (1 + number * 7)).unwrap();
            assert_eq!(holes.insert(position), list.insert(position));
            let at = u32::try_from(mix64(number ^ 0xff) % 25_000).unwrap();
            assert_eq!(holes.count_before(at) as usize, list.range(..at).count(), "before {at}");
            assert_eq!(holes.contains(at), list.contains(&at));
        }
    }
}
