//! Organisers' requests with an idempotency key. A retry gets the first response and changes nothing.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{JournalEntry, Model, REFUSAL_TTL_MS, Request, Response, refuse};

const SUCCESS_TTL_MS: u64 = 86_400_000;

const fn event_of(request: &Request) -> Option<usize> {
    match request {
        Request::Lifecycle { event_no, .. }
        | Request::Seller { booking: (event_no, _), .. }
        | Request::Reprice { event_no, .. }
        | Request::UpdateEvent { event_no, .. }
        | Request::Block { event_no, .. }
        | Request::Unblock { event_no, .. }
        | Request::ChangePlan { event_no, .. }
        | Request::BlockPlaces { event_no, .. }
        | Request::Terms { event_no, .. } => Some(*event_no),
        _ => None,
    }
}

impl Model {
    fn find_journal_entry(&self, id: u64) -> Option<usize> {
        self.journal.iter().position(|it| it.id == id && self.clock_ms <= it.until_ms)
    }

    pub(super) fn journal_entry(&mut self, id: u64) -> &mut JournalEntry {
        let at = self.find_journal_entry(id).unwrap_or_else(|| {
            let until_ms = self.clock_ms + SUCCESS_TTL_MS;
            self.journal.push(JournalEntry { id, until_ms, ..JournalEntry::default() });
            self.journal.len() - 1
        });
        &mut self.journal[at]
    }

    pub(super) fn apply_step(
        &mut self,
        id: u64,
        is_replay: bool,
        key: u64,
        request: &Request,
    ) -> Response {
        let known =
            self.find_journal_entry(id).map(|at| self.journal[at].clone()).unwrap_or_default();
        let step = format!("{request:?}");
        match (is_replay, known.is_finished, known.steps.contains(&step)) {
            (true, _, false) | (false, true, _) => refuse(ErrorCode::RequestFinished),
            (_, _, true) => Response::Done,
            (false, false, false) => {
                let response = self.apply_idempotent(key, request);
                if response == Response::Done {
                    self.journal_entry(id).steps.push(step);
                }
                response
            }
        }
    }

    pub(super) fn apply_idempotent(&mut self, key: u64, request: &Request) -> Response {
        let (now, fingerprint) = (self.clock_ms, format!("{request:?}"));
        let event_no = event_of(request).expect("an idempotent request names an event");
        let records = self.events.get(event_no).map_or(&[][..], |event| &event.idempotency_records);
        let known =
            records.iter().rfind(|(its_key, _, _, until_ms)| *its_key == key && now <= *until_ms);
        if let Some((_, earlier, response, _)) = known {
            let same = *earlier == fingerprint;
            return if same { response.clone() } else { refuse(ErrorCode::IdempotencyKeyReused) };
        }
        let response = self.dispatch(request);
        let ttl_ms = if response == Response::Done { SUCCESS_TTL_MS } else { REFUSAL_TTL_MS };
        if let Some(event) = self.events.get_mut(event_no) {
            event.idempotency_records.push((key, fingerprint, response.clone(), now + ttl_ms));
        }
        response
    }
}
