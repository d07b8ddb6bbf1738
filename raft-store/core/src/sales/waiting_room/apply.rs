//! Applies the commands. Each first checks whether entries for the draw have closed by now.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::waiting_room::{
    ADMIT_MAX, Admission, ENTRIES_MAX, ENTRIES_PER_USER_MAX, PLACE_MAX, PUBLIC_VALUE_BYTES_MAX,
    PassEnd, Phase, QueueRules,
};
use rowlock_types::{Answer, EventState, QueueChange, QueueReply, Refusal, Reply, SYSTEM};
use sha2::{Digest as _, Sha256};

use crate::events::context::Context;
use crate::events::waiting_room;
use crate::events::waiting_room::{
    ENTRIES_PER_BLOCK, LEFT_PER_BLOCK, PASSES_PER_BLOCK, Pass, WaitingRoom, draw,
};
use crate::outbox::Outbox;
use crate::record_key::{EventNo, RecordKey};
use crate::request::{refuse, require};

impl Outbox {
    fn touch_left(&mut self, no: EventNo, entry: u32) {
        self.touch(RecordKey::QueueLeft(no, entry / LEFT_PER_BLOCK));
    }
    fn touch_pass(&mut self, no: EventNo, place: u32) {
        self.touch(RecordKey::QueuePasses(no, place / PASSES_PER_BLOCK));
    }
}

/// The event's waiting room, with the outbox: they are changed together.
struct Open<'a> {
    event: EventId,
    no: EventNo,
    queue: &'a mut WaitingRoom,
    outbox: &'a mut Outbox,
    /// Time by which a pass outlasts the end that its user was told.
    grace_ms: u64,
}

impl Context<'_> {
    pub(crate) fn open_waiting_room(&mut self, rules: &QueueRules) -> Answer {
        let now_ms = self.outbox.clock.now_ms;
        if let Some(queue) = &self.event.waiting_room {
            // The admission may have been changed since then, so it is not compared.
            let admission = queue.rules.admission;
            if queue.rules == (QueueRules { admission, ..rules.clone() }) {
                return Ok(Reply::Done);
            }
            if queue.phase != Phase::Closed {
                return refuse(ErrorCode::QueueExists);
            }
        }
        if self.event.state == EventState::Cancelled || self.event.retention.is_archived() {
            return refuse(ErrorCode::EventStateConflict);
        }
        // P8: the commitment stands in the log before the first entry.
        if rules.draw_opens_ms < rules.opens_ms && rules.draw_opens_ms <= now_ms {
            let (limit, detail) = (now_ms, "the draw would be open already".to_owned());
            return Err(Refusal { limit, detail, ..Refusal::of(ErrorCode::QueueStateConflict) });
        }
        self.event.waiting_room = Some(Box::new(WaitingRoom::new(rules.clone())));
        self.outbox.touch(RecordKey::Queue(self.event.no()));
        self.indexes.waiting_rooms.insert(self.event.id);
        let rules = Box::new(rules.clone());
        self.outbox.note_waiting_room(self.event.id, QueueChange::Opened { rules });
        Ok(Reply::Done)
    }

    /// Runs `work` on the waiting room of an event, unless it is closed.
    fn in_waiting_room(&mut self, work: impl FnOnce(&mut Open<'_>) -> Answer) -> Answer {
        let grace_ms = self.outbox.clock.grace_ms();
        let no = self.event.no();
        let Some(queue) = self.event.waiting_room.as_deref_mut() else {
            return refuse(ErrorCode::QueueNotFound);
        };
        if queue.phase == Phase::Closed {
            return refuse(ErrorCode::QueueClosed);
        }
        let mut open = Open { event: self.event.id, no, queue, outbox: self.outbox, grace_ms };
        open.close_entries_if_due();
        work(&mut open)
    }

    pub(crate) fn set_admission(&mut self, admission: Admission) -> Answer {
        self.in_waiting_room(|open| open.set_admission(admission))
    }

    pub(crate) fn leave_waiting_room(&mut self, user: UserId) -> Answer {
        self.in_waiting_room(|open| open.leave(user))?;
        self.place_answer(user)
    }

    pub(crate) fn fix_public_value(&mut self, value: &[u8]) -> Answer {
        self.in_waiting_room(|open| open.fix(value))
    }

    pub(crate) fn reveal_secret(&mut self, secret: [u8; 32]) -> Answer {
        self.in_waiting_room(|open| open.reveal(secret))
    }

    /// Admits the next users, or closes the waiting room if the sale is over.
    pub(crate) fn step_waiting_room(&mut self) -> Answer {
        if self.event.is_over(self.outbox.clock.now_ms) {
            return self.close_waiting_room();
        }
        self.in_waiting_room(|open| open.step())
    }

    pub(crate) fn join_waiting_room(&mut self, user: UserId) -> Answer {
        let now_ms = self.outbox.clock.now_ms;
        if self.event.is_over(now_ms) {
            return refuse(ErrorCode::SaleClosed);
        }
        self.in_waiting_room(|open| open.join(user))?;
        self.place_answer(user)
    }

    /// Refuses unless `user` may hold in the event: an open waiting room asks for a pass. Staff need none.
    pub(crate) fn check_pass(&self, user: UserId) -> Result<(), Refusal> {
        let Some(queue) =
            self.event.waiting_room.as_deref().filter(|queue| queue.phase != Phase::Closed)
        else {
            return Ok(());
        };
        let latest = queue.by_user.get(&user);
        let pass = latest.and_then(|latest| queue.pass_of(latest.entry));
        let is_valid = pass.is_some_and(|(_, pass)| {
            self.outbox.clock.due_at(pass.until_ms) > self.outbox.clock.now_ms
        });
        require(is_valid || user == SYSTEM, ErrorCode::QueuePassNeeded)
    }

    /// Ends the pass of a user who has paid for a booking, to make room for the next. To buy more, users enter again;
    /// otherwise those who are in first could go on buying while others wait.
    pub(crate) fn end_pass_after_purchase(&mut self, user: UserId) {
        let grace_ms = self.outbox.clock.grace_ms();
        let no = self.event.no();
        let Some(queue) = self.event.waiting_room.as_deref_mut() else { return };
        let entry = queue.by_user.get(&user).map(|latest| latest.entry);
        let Some((place, _)) = entry.and_then(|entry| queue.pass_of(entry)) else { return };
        let mut open = Open { event: self.event.id, no, queue, outbox: self.outbox, grace_ms };
        open.end_passes(&[place], PassEnd::Bought);
    }

    fn place_answer(&self, user: UserId) -> Answer {
        let (clock, queue) = (self.outbox.clock, self.event.waiting_room.as_deref());
        match queue
            .and_then(|queue| queue.place_view(self.event.id, user, clock.now_ms, clock.grace_ms()))
        {
            Some(view) => Ok(Reply::Queue(QueueReply::Place(Box::new(view)))),
            None => refuse(ErrorCode::QueueNotJoined),
        }
    }
}

impl Open<'_> {
    fn note(&mut self, change: QueueChange) {
        self.outbox.note_waiting_room(self.event, change);
    }
    fn touch(&mut self) {
        self.outbox.touch(RecordKey::Queue(self.no));
    }

    /// Closes the entries for the draw if it is time.
    fn close_entries_if_due(&mut self) {
        let now_ms = self.outbox.clock.now_ms;
        if self.queue.phase == Phase::Entering && now_ms >= self.queue.rules.opens_ms {
            self.queue.close_entries(now_ms);
            self.touch();
            let entries = self.queue.drawn.entries;
            let asked = self.outbox.act_alone();
            self.note(QueueChange::EntriesClosed { entries });
            self.outbox.act_for(asked);
        }
    }

    fn set_admission(&mut self, admission: Admission) -> Answer {
        if self.queue.rules.admission != admission {
            if self.queue.phase == Phase::Admitting {
                // Admissions that were due at the old rate stay due.
                self.queue.credit(self.outbox.clock.now_ms);
            }
            self.queue.rules.admission = admission;
            self.touch();
            self.note(QueueChange::AdmissionSet { admission });
        }
        Ok(Reply::Done)
    }

    fn join(&mut self, user: UserId) -> Answer {
        let now_ms = self.outbox.clock.now_ms;
        let opens_ms = self.queue.rules.draw_opens_ms;
        if now_ms < opens_ms {
            return Err(Refusal { limit: opens_ms, ..Refusal::of(ErrorCode::QueueNotOpen) });
        }
        if let Some(latest) = self.queue.by_user.get(&user).copied() {
            let (waits, left) = (self.waits(latest.entry), self.queue.has_left(latest.entry));
            let shops =
                self.queue.pass_of(latest.entry).is_some_and(|(_, pass)| !self.is_over(&pass));
            if waits || shops {
                return Ok(Reply::Done);
            }
            if left && self.queue.phase == Phase::Entering {
                self.queue.revive(latest.entry);
                self.outbox.touch_left(self.no, latest.entry);
                self.note(QueueChange::Joined { user, entry: latest.entry });
                return Ok(Reply::Done);
            }
            if latest.entries >= ENTRIES_PER_USER_MAX {
                let limit = ENTRIES_PER_USER_MAX.into();
                return Err(Refusal { limit, ..Refusal::of(ErrorCode::LimitExceeded) });
            }
            // The expired pass ends here, or it would count for another entry.
            if let Some((place, _)) = self.queue.pass_of(latest.entry) {
                self.end_passes(&[place], PassEnd::Over);
            }
        }
        if self.queue.total() >= ENTRIES_MAX {
            return refuse(ErrorCode::QueueFull);
        }
        let entry = self.queue.enter(user);
        self.outbox.touch(RecordKey::QueueEntries(self.no, entry / ENTRIES_PER_BLOCK));
        self.note(QueueChange::Joined { user, entry });
        Ok(Reply::Done)
    }

    /// Returns true if the entry is neither given up nor admitted.
    fn waits(&self, entry: u32) -> bool {
        self.queue.waits(entry)
    }

    fn is_over(&self, pass: &Pass) -> bool {
        pass.until_ms.saturating_add(self.grace_ms) <= self.outbox.clock.now_ms
    }

    fn leave(&mut self, user: UserId) -> Answer {
        let Some(entry) = self.queue.by_user.get(&user).map(|latest| latest.entry) else {
            return refuse(ErrorCode::QueueNotJoined);
        };
        if let Some((place, pass)) = self.queue.pass_of(entry) {
            let why = if self.is_over(&pass) { PassEnd::Over } else { PassEnd::Left };
            self.end_passes(&[place], why);
        } else if self.waits(entry) {
            self.queue.give_up(entry);
            self.outbox.touch_left(self.no, entry);
            self.note(QueueChange::Left { user, entry });
        }
        Ok(Reply::Done)
    }

    fn fix(&mut self, value: &[u8]) -> Answer {
        if self.queue.drawn.public_value == value {
            return Ok(Reply::Done);
        }
        // P8: fixed once, after the last entry of the draw and before anybody knows the secret.
        if self.queue.phase != Phase::Drawing
            || !self.queue.drawn.public_value.is_empty()
            || self.queue.drawn.seed.is_some()
            || value.is_empty()
            || value.len() > PUBLIC_VALUE_BYTES_MAX
        {
            return refuse(ErrorCode::QueueStateConflict);
        }
        self.queue.drawn.public_value = value.to_vec();
        self.touch();
        self.note(QueueChange::PublicValueFixed { value: value.to_vec() });
        Ok(Reply::Done)
    }

    fn reveal(&mut self, secret: [u8; 32]) -> Answer {
        if self.queue.drawn.secret == Some(secret) {
            return Ok(Reply::Done);
        }
        let drawn = &self.queue.drawn;
        let ready = self.queue.phase == Phase::Drawing
            && !drawn.public_value.is_empty()
            && drawn.seed.is_none();
        if !ready {
            return refuse(ErrorCode::QueueStateConflict);
        }
        if <[u8; 32]>::from(Sha256::digest(secret)) != self.queue.rules.commitment {
            return refuse(ErrorCode::QueueSecretWrong);
        }
        self.queue.drawn.secret = Some(secret);
        let seed = draw::seed(&secret, &self.queue.drawn.public_value);
        self.draw(seed);
        Ok(Reply::Done)
    }

    fn draw(&mut self, seed: [u8; 32]) {
        self.queue.set_seed(seed);
        self.touch();
        let secret = self.queue.drawn.secret;
        let public_value = self.queue.drawn.public_value.clone();
        self.note(QueueChange::Drawn { secret, public_value, seed });
        self.queue.place_holes(PLACE_MAX, self.outbox.clock.now_ms);
    }

    /// Does what is due by now, limited so as not to block the shard.
    fn step(&mut self) -> Answer {
        let now_ms = self.outbox.clock.now_ms;
        let drawing = self.queue.phase == Phase::Drawing;
        if drawing && self.queue.drawn.seed.is_some() {
            self.queue.place_holes(PLACE_MAX, now_ms);
            self.touch();
        } else if drawing && now_ms >= self.queue.rules.reveal_by_ms {
            let value = &self.queue.drawn.public_value;
            let seed = draw::fallback_seed(&self.queue.rules.commitment, value);
            self.draw(seed);
        }
        let due: Vec<u32> = self
            .queue
            .ends
            .iter()
            .take_while(|(until_ms, _)| until_ms.saturating_add(self.grace_ms) <= now_ms)
            .take(ADMIT_MAX as usize)
            .map(|&(_, place)| place)
            .collect();
        self.end_passes(&due, PassEnd::Over);
        let mut admitted = Vec::new();
        if self.queue.phase == Phase::Admitting {
            self.queue.credit(now_ms);
            self.touch();
            let until_ms = now_ms.saturating_add(self.queue.rules.admission.pass_ms);
            let from = self.queue.counters.head;
            let room = self.queue.room(self.queue.counters.credit).min(ADMIT_MAX);
            admitted = self.queue.admit(room, until_ms);
            for block in from / PASSES_PER_BLOCK..=self.queue.counters.head / PASSES_PER_BLOCK {
                if !admitted.is_empty() {
                    self.outbox.touch(RecordKey::QueuePasses(self.no, block));
                }
            }
            if !admitted.is_empty() {
                let users = admitted.clone();
                self.note(QueueChange::Admitted { users, until_ms });
            }
        }
        let (admitted, ended) =
            (waiting_room::count(admitted.len()), waiting_room::count(due.len()));
        let more = self.queue.is_step_due(now_ms, self.grace_ms);
        Ok(Reply::Queue(QueueReply::Stepped { admitted, ended, more }))
    }

    fn end_passes(&mut self, places: &[u32], why: PassEnd) {
        let mut users = Vec::new();
        for &place in places {
            let Some(pass) = self.queue.end_pass(place) else { continue };
            self.outbox.touch_pass(self.no, place);
            let user = self.queue.entries.get(pass.entry as usize).copied();
            users.extend(user.map(|user| (user, pass.entry)));
        }
        if !users.is_empty() {
            self.note(QueueChange::PassesEnded { users, why });
        }
    }
}
