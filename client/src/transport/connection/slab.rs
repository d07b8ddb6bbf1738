//! Calls in flight by id. An id is an index and the number of times it was used, so that a late answer to a call that
//! is gone reaches no other caller.

#[derive(Debug)]
struct Place<T> {
    uses: u32,
    item: Option<T>,
}

#[derive(Debug)]
pub(super) struct Slab<T> {
    places: Vec<Place<T>>,
    free: Vec<u32>,
}

impl<T> Default for Slab<T> {
    fn default() -> Self {
        Self { places: Vec::new(), free: Vec::new() }
    }
}

impl<T> Slab<T> {
    pub(super) fn insert(&mut self, item: T) -> u64 {
        let index = self.free.pop().unwrap_or_else(|| {
            self.places.push(Place { uses: 0, item: None });
            u32::try_from(self.places.len() - 1).expect("queues bound the calls in flight")
        });
        let place = &mut self.places[index as usize];
        place.uses = place.uses.wrapping_add(1);
        place.item = Some(item);
        id_of(index, place.uses)
    }

    pub(super) fn get_mut(&mut self, id: u64) -> Option<&mut T> {
        self.place(id)?.item.as_mut()
    }

    pub(super) fn remove(&mut self, id: u64) -> Option<T> {
        let item = self.place(id)?.item.take()?;
        self.free.push(index_of(id));
        Some(item)
    }

    /// Returns all items with their ids.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let places = (0..).zip(&self.places);
        places.filter_map(|(index, place)| Some((id_of(index, place.uses), place.item.as_ref()?)))
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.places.iter_mut().filter_map(|place| place.item.as_mut())
    }

    fn place(&mut self, id: u64) -> Option<&mut Place<T>> {
        let index = index_of(id);
        self.places.get_mut(index as usize).filter(|place| id_of(index, place.uses) == id)
    }
}

fn id_of(index: u32, uses: u32) -> u64 {
    u64::from(uses) << 32 | u64::from(index)
}

#[expect(clippy::cast_possible_truncation, reason = "the index is the lower half")]
fn index_of(id: u64) -> u32 {
    id as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_id_finds_nobody_in_a_place_used_again() {
        let mut slab = Slab::default();
        let first = slab.insert("first");
        assert_eq!(slab.remove(first), Some("first"));
        let second = slab.insert("second");
        assert_ne!(first, second);
        assert_eq!(slab.remove(first), None);
        assert_eq!(slab.get_mut(first), None);
        assert!(slab.iter().eq([(second, &"second")]));
        assert_eq!(slab.remove(second), Some("second"));
        assert_eq!(slab.remove(second), None);
    }
}
