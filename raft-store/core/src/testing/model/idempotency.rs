//! Organisers' requests under a key: a repeat gets the same answer, and does nothing.

use rowlock_proto::error_code::ErrorCode;

use super::{Ask, Model, REFUSAL_LIFE_MS, Said, no};

const DONE_LIFE_MS: u64 = 86_400_000;

/// Key, request, answer, and until when it is remembered.
pub(super) type Order = (u64, String, Said, u64);

const fn event_of(ask: &Ask) -> Option<usize> {
    match ask {
        Ask::Life { event, .. }
        | Ask::Reprice { event, .. }
        | Ask::Amend { event, .. }
        | Ask::Block { event, .. }
        | Ask::Unblock { event, .. }
        | Ask::Close { event, .. }
        | Ask::Terms { event, .. } => Some(*event),
        _ => None,
    }
}

impl Model {
    pub(super) fn order(&mut self, key: u64, ask: &Ask) -> Said {
        let (now, words) = (self.clock_ms, format!("{ask:?}"));
        let event = event_of(ask).expect("organisers ask this of an event");
        let orders = self.shows.get(event).map_or(&[][..], |show| &show.orders);
        let known = orders.iter().rfind(|(of, _, _, until_ms)| *of == key && now <= *until_ms);
        if let Some((_, asked, said, _)) = known {
            let same = *asked == words;
            return if same { said.clone() } else { no(ErrorCode::IdempotencyKeyReused) };
        }
        let said = self.answer(ask);
        let life_ms = if said == Said::Done { DONE_LIFE_MS } else { REFUSAL_LIFE_MS };
        if let Some(show) = self.shows.get_mut(event) {
            show.orders.push((key, words, said.clone(), now + life_ms));
        }
        said
    }
}
