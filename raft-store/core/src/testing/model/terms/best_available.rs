//! The best seats for a party where some are kept for others.

use rowlock_proto::error_code::ErrorCode;

use crate::testing::model::{Near, Party, Said, Show, brute_force};

/// Seats by name, and places in areas, in the same basket.
type Besides<'a> = (&'a [u32], &'a [(u16, u32)]);

impl Show {
    /// The seats for a party, or why there are none.
    pub(in crate::testing::model) fn best_for(
        &self,
        party: &Party,
        besides: Besides<'_>,
        way: &str,
    ) -> Result<Vec<u32>, Box<Said>> {
        let (seats, areas) = besides;
        let over = |best: &[u32]| self.over_quota(&[seats, best].concat(), areas, way);
        let first = match brute_force::best(self, party, seats, way) {
            Err((code, most)) => Said::Refused(code, Vec::new(), most),
            Ok(best) => match over(&best) {
                None => return Ok(best),
                Some(said) => said,
            },
        };
        if matches!(first, Said::Refused(ErrorCode::QuotaKept, ..)) {
            // Seats that are kept for this way by name are promised to nobody else.
            let full =
                |kind: &usize| self.left_for(*kind, way).is_some_and(|left| left < party.size);
            let full: Vec<usize> = (0..self.prices.len()).filter(full).collect();
            let kept = brute_force::best_but_for(self, party, seats, way, &full);
            if let Some(kept) = kept.ok().filter(|kept| over(kept).is_none()) {
                return Ok(kept);
            }
        }
        self.best_apart(party, besides, way).ok_or_else(|| Box::new(first))
    }

    /// Searches category by category, the nearest first, taking as many of each as this way may have.
    fn best_apart(
        &self,
        party: &Party,
        (seats, areas): Besides<'_>,
        way: &str,
    ) -> Option<Vec<u32>> {
        let promised = self.rules.ways.iter().any(|way| !way.quotas.is_empty());
        if !promised || party.accessible || party.near != Near::Somehow {
            return None;
        }
        let mut found: Vec<u32> = Vec::new();
        for kind in brute_force::kinds_by_distance(self, party) {
            let taken = [seats, &found].concat();
            let missing = party.size - u32::try_from(found.len()).unwrap_or(u32::MAX);
            let own = self.against_quotas(kind, &taken, areas);
            let left = self.left_for(kind, way).map(|left| left.saturating_sub(own));
            let some = |size| {
                let part = Party { size, categories: vec![kind], ..party.clone() };
                brute_force::best(self, &part, &taken, way).ok()
            };
            let most = left.unwrap_or(missing).min(missing);
            found.extend((1..=most).rev().find_map(some).unwrap_or_default());
        }
        found.sort_unstable();
        (found.len() == party.size as usize).then_some(found)
    }
}
