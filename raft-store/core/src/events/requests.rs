//! Recent requests of organisers to an event, remembered so that each has one effect (P4).
//!
//! Such a request sets a state: seats are blocked, the sale is paused, a price is changed. Repeating it at once
//! changes nothing, but a copy that a slow network delivers after somebody undid it would do it again. So the event
//! remembers each request's user, key, content and answer.
//!
//! The code handles these failures:
//! - Another request comes under the same key: refused, as with holds. Keys are each user's own.
//! - The first copy was refused, and what stood in its way is gone when the next comes: it is refused again, as long
//!   as a hold would be. Where nothing was decided, nothing is remembered.
//! - There is no event yet: nothing is remembered, and a copy that finds one is judged afresh.
//! - More is asked than is remembered: the oldest go. See [`REQUESTS_MAX`].
//! - A replica restarts, or gets a snapshot: there is a record of it.
//! - The event is on disk: the command is about the event, so that it is read back before.
//! - Nobody asked, which is key 0: nothing is remembered.
//! - It all adds up: what is over a day old goes with the next request, or when the event is collected, which it is
//!   before it goes into the archive.
//!
//! Not covered: creating, publishing and cancelling an event. These can't be undone, so a copy finds them done.
//!
//! Invariants: requests are in the order of their times; no user has two with the same key; there are at most
//! [`REQUESTS_MAX`].

use std::collections::{BTreeSet, VecDeque};

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, RequestKey, UserId};
use rowlock_proto::shard::hash64;
use rowlock_types::risk::RiskCommand;
use rowlock_types::{
    Answer, Command, CommandKind, LifeCommand, QueueCommand, Refusal, Reply, SEATS_PER_HOLD_MAX,
    TermsCommand, WaitlistCommand,
};

use super::event::{Event, REFUSAL_MEMORY_MS};
use super::retention::KEPT_MS;
use crate::fault_injection::{RuleBug, injected};
use crate::record_key::RecordKey;
use crate::sales::hold::event_no;
use crate::{State, codec, refuse};

/// Requests that one event remembers. A client retries for ten seconds by default: this allows a hundred requests a
/// second, and one command can block ten thousand seats.
pub const REQUESTS_MAX: usize = 1_000;

/// A request, and how it was answered.
#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Answered {
    pub user: UserId,
    pub key: RequestKey,
    /// Hash of the whole request.
    pub fingerprint: u64,
    /// Log index of its entry.
    pub index: u64,
    pub at_ms: u64,
    /// `None` if the request was done. Names at most as many seats as a hold can have, even if more were refused.
    pub refusal: Option<Box<Refusal>>,
}

/// The oldest first.
pub type Requests = VecDeque<Answered>;

impl Answered {
    fn is_of(&self, (user, key): (UserId, RequestKey)) -> bool {
        (self.user, self.key) == (user, key)
    }

    const fn is_known(&self, now_ms: u64) -> bool {
        let kept_ms = if self.refusal.is_some() { REFUSAL_MEMORY_MS } else { KEPT_MS };
        self.at_ms.saturating_add(kept_ms) >= now_ms
    }

    fn answer(&self) -> Answer {
        self.refusal.as_deref().map_or(Ok(Reply::Done), |refusal| Err(refusal.clone()))
    }
}

/// Returns the event if this is an organiser's request that is remembered. All of these are answered by
/// [`Reply::Done`].
const fn ordered_of(kind: &CommandKind) -> Option<EventId> {
    match kind {
        CommandKind::UpdateEvent { event, .. }
        | CommandKind::BlockSeats { event, .. }
        | CommandKind::UnblockSeats { event, .. }
        | CommandKind::BlockPlaces { event, .. }
        | CommandKind::Life(
            LifeCommand::Pause { event, .. }
            | LifeCommand::Resume { event }
            | LifeCommand::End { event }
            | LifeCommand::SetEnd { event, .. }
            | LifeCommand::SetTimes { event, .. },
        )
        | CommandKind::Queue(
            QueueCommand::Open { event, .. }
            | QueueCommand::SetAdmission { event, .. }
            | QueueCommand::Close { event },
        )
        | CommandKind::Waitlist(WaitlistCommand::Set { event, .. })
        | CommandKind::Terms(
            TermsCommand::SetLimits { event, .. }
            | TermsCommand::SetFees { event, .. }
            | TermsCommand::SetTaxes { event, .. }
            | TermsCommand::SetTicketTypes { event, .. }
            | TermsCommand::SetCapacities { event, .. }
            | TermsCommand::SetRefundPolicy { event, .. }
            | TermsCommand::Reprice { event, .. }
            | TermsCommand::PutChannel { event, .. }
            | TermsCommand::KeepSeats { event, .. }
            | TermsCommand::FreeSeats { event, .. }
            | TermsCommand::ReleaseChannel { event, .. }
            | TermsCommand::AddCodes { event, .. }
            | TermsCommand::RevokeCodes { event, .. }
            | TermsCommand::AddPromotion { event, .. }
            | TermsCommand::ClosePromotion { event, .. },
        )
        | CommandKind::Risk(RiskCommand::SetLimits { event, .. }) => Some(*event),
        CommandKind::Life(LifeCommand::Tend { .. } | LifeCommand::Collect { .. })
        | CommandKind::Queue(
            QueueCommand::Join { .. }
            | QueueCommand::Leave { .. }
            | QueueCommand::FixPublicValue { .. }
            | QueueCommand::Reveal { .. }
            | QueueCommand::Step { .. },
        )
        | CommandKind::Waitlist(
            WaitlistCommand::Join { .. }
            | WaitlistCommand::Leave { .. }
            | WaitlistCommand::Accept { .. },
        )
        | CommandKind::Terms(
            TermsCommand::Hold { .. }
            | TermsCommand::HoldAtDesk { .. }
            | TermsCommand::ApplyPromotion { .. },
        )
        | CommandKind::PutSeatMapPart { .. }
        | CommandKind::PutVenue { .. }
        | CommandKind::CreateEvent { .. }
        | CommandKind::PublishEvent { .. }
        | CommandKind::CancelEvent { .. }
        | CommandKind::HoldSeats { .. }
        | CommandKind::ReleaseHold { .. }
        | CommandKind::BeginPayment { .. }
        | CommandKind::AttachIntent { .. }
        | CommandKind::ConfirmPayment { .. }
        | CommandKind::FailPayment { .. }
        | CommandKind::RegisterUser { .. }
        | CommandKind::UpdateUser { .. }
        | CommandKind::ExpireDue { .. }
        | CommandKind::Checksum { .. }
        | CommandKind::SetClusterRecord { .. }
        | CommandKind::HoldCart { .. }
        | CommandKind::ExtendHold { .. }
        | CommandKind::ReleasePlaces { .. }
        | CommandKind::RefundPlaces { .. }
        | CommandKind::SettleRefund { .. }
        | CommandKind::TransferTicket { .. }
        | CommandKind::RedeemTicket { .. }
        | CommandKind::UnredeemTicket { .. }
        | CommandKind::SetBuyer { .. }
        | CommandKind::Door(_)
        | CommandKind::Money(_)
        | CommandKind::Consumer(_)
        | CommandKind::UserList(_)
        | CommandKind::Account(_)
        | CommandKind::Organisation(_)
        | CommandKind::Risk(RiskCommand::Note { .. } | RiskCommand::Judge { .. }) => None,
    }
}

impl State {
    /// Performs a command. A repeat only gets the first answer again, with the log index of that answer.
    pub(crate) fn decide(&mut self, command: &Command) -> (Answer, u64) {
        let asked = (self.log.principal, command.key);
        let ordered_of = ordered_of(&command.kind).filter(|_| command.key != RequestKey(0));
        let Some(id) = ordered_of else { return self.perform(command) };
        // A command has exactly one encoding, which never changes.
        let fingerprint = hash64(&codec::encode_batch(0, std::iter::once(command)));
        if let Some(known) = self.events.get(&id).and_then(|it| it.known(asked, self.log.clock_ms))
        {
            if known.fingerprint != fingerprint {
                return (refuse(ErrorCode::IdempotencyKeyReused), 0);
            }
            return (known.answer(), known.index);
        }
        let (answer, _) = self.perform(command);
        self.remember(id, asked, fingerprint, &answer);
        (answer, 0)
    }

    fn remember(
        &mut self,
        id: EventId,
        asked: (UserId, RequestKey),
        fingerprint: u64,
        answer: &Answer,
    ) {
        let (index, now_ms) = (self.log.index, self.log.clock_ms);
        let Some(event) = self.events.get_mut(&id) else { return };
        let refusal = match answer {
            Err(refusal) if refusal.code == ErrorCode::Overloaded => return,
            Err(refusal) => {
                let mut refusal = refusal.clone();
                refusal.seats.truncate(SEATS_PER_HOLD_MAX);
                Some(Box::new(refusal))
            }
            Ok(_) => None,
        };
        event.requests.retain(|it| it.is_known(now_ms) && !it.is_of(asked));
        if event.requests.len() >= REQUESTS_MAX {
            event.requests.pop_front();
        }
        let ((user, key), at_ms) = (asked, now_ms);
        event.requests.push_back(Answered { user, key, fingerprint, index, at_ms, refusal });
        self.log.touch(RecordKey::Requests(event_no(event)));
    }

    /// Forgets requests that are too old to be repeated.
    pub(crate) fn forget_requests(&mut self, id: EventId) {
        let now_ms = self.log.clock_ms;
        let Some(event) = self.events.get_mut(&id) else { return };
        let before = event.requests.len();
        event.requests.retain(|it| it.is_known(now_ms));
        if event.requests.len() != before {
            self.log.touch(RecordKey::Requests(event_no(event)));
        }
    }
}

impl Event {
    fn known(&self, asked: (UserId, RequestKey), now_ms: u64) -> Option<&Answered> {
        self.assert_whole();
        let known = self.requests.iter().find(|it| it.is_of(asked) && it.is_known(now_ms));
        known.filter(|_| !injected(RuleBug::OrderRepeated))
    }
}

/// Checks the requests that are remembered.
pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    let requests = &event.requests;
    let keys: BTreeSet<_> = requests.iter().map(|it| (it.user, it.key)).collect();
    let ordered = requests.iter().is_sorted_by_key(|it| (it.at_ms, it.index));
    if requests.len() > REQUESTS_MAX || keys.len() < requests.len() || !ordered {
        found.push(format!("{}: what was asked of it is not remembered in order", event.id));
    }
}
