//! The waiting room. P8: anybody can recompute the order of a draw from the change feed, with independent code.

use std::collections::BTreeMap;

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::WaitlistCommand;
use rowlock_types::waiting_room::{Admission, QueueRules, Standing};
use rowlock_types::waitlist::Wish;
use rowlock_types::{
    Change, ChangeKind, CommandKind, LifeCommand, QueueChange, QueueCommand, QueueReply, Reply,
    SYSTEM,
};
use sha2::{Digest as _, Sha256};

use super::fixture::{BOUND_MS, World, spec};

const EVENT: EventId = EventId(0x600d);
const SECRET: [u8; 32] = [42; 32];

fn rules() -> QueueRules {
    QueueRules {
        draw_opens_ms: 1_000,
        opens_ms: 60_000,
        reveal_by_ms: 600_000,
        commitment: Sha256::digest(SECRET).into(),
        public_source: "beacon round 77".to_owned(),
        token_ms: 3_600_000,
        admission: Admission { rate_per_minute: 600, ..Admission::default() },
    }
}

fn send(world: &mut World, user: u128, command: QueueCommand) -> Reply {
    world.answer(UserId(user), 0, CommandKind::Queue(command)).expect("not refused")
}

/// An independent auditor that checks the draw using only the change feed.
#[derive(Default)]
struct Auditor {
    commitment: [u8; 32],
    source: String,
    /// User, and whether the entry is still valid, by entry number.
    entries: BTreeMap<u32, (UserId, bool)>,
    drawn: Option<u32>,
    value: Vec<u8>,
    /// Users in the expected order of admission; set when the draw is made.
    expected: Option<Vec<UserId>>,
    admitted: Vec<UserId>,
}

fn hash(parts: &[&[u8]]) -> [u8; 32] {
    let mut hash = Sha256::new();
    parts.iter().for_each(|part| hash.update(part));
    hash.finalize().into()
}

/// Returns the position of each entry, following the description in `draw.rs`.
fn positions(seed: [u8; 32], entries: u32) -> Vec<u32> {
    let width = (2..).step_by(2).find(|width| width * width >= entries).unwrap();
    let height = entries.div_ceil(width).max(1);
    let mixed = |round: u8, value: u32, modulus: u32| {
        let hash = hash(&[&seed, &[round], &value.to_be_bytes()]);
        let head = u64::from_be_bytes(hash[..8].try_into().unwrap());
        u32::try_from(head % u64::from(modulus)).unwrap()
    };
    let rounds = |x: u32| {
        let (mut column, mut row) = (x % width, x / width);
        for round in 0..20 {
            match round % 2 {
                0 => column = (column + mixed(round, row, width)) % width,
                _ => row = (row + mixed(round, column, height)) % height,
            }
        }
        row * width + column
    };
    let walk = |entry: u32| std::iter::successors(Some(rounds(entry)), |&x| Some(rounds(x)));
    (0..entries).map(|entry| walk(entry).find(|&place| place < entries).unwrap()).collect()
}

impl Auditor {
    fn observe(&mut self, change: &Change) {
        let ChangeKind::Queue { change, .. } = &change.kind else { return };
        match change {
            QueueChange::Opened { rules } => {
                self.commitment = rules.commitment;
                self.source.clone_from(&rules.public_source);
            }
            QueueChange::Joined { user, entry } => {
                assert!(self.entries.get(entry).is_none_or(|(of, active)| of == user && !active));
                assert!(self.entries.len() >= *entry as usize, "numbers come in the log's order");
                self.entries.insert(*entry, (*user, true));
            }
            QueueChange::Left { entry, .. } => self.entries.get_mut(entry).unwrap().1 = false,
            QueueChange::EntriesClosed { entries } => {
                assert_eq!(*entries as usize, self.entries.len());
                self.drawn = Some(*entries);
            }
            QueueChange::PublicValueFixed { value } => {
                assert!(self.drawn.is_some(), "fixed after entries closed");
                self.value.clone_from(value);
            }
            QueueChange::Drawn { secret, seed, .. } => {
                let ours = match secret {
                    Some(secret) => {
                        assert_eq!(hash(&[secret]), self.commitment, "what was committed to");
                        hash(&[secret, &self.value])
                    }
                    None => hash(&[b"secret not revealed", &self.commitment, &self.value]),
                };
                assert_eq!(*seed, ours);
                let positions = positions(ours, self.drawn.unwrap());
                let mut order: Vec<u32> = (0..self.drawn.unwrap()).collect();
                order.sort_by_key(|&entry| positions[entry as usize]);
                self.expected = Some(order.iter().map(|entry| self.entries[entry].0).collect());
            }
            QueueChange::Admitted { users, .. } => {
                for (user, entry) in users {
                    assert_eq!(self.entries[entry], (*user, true));
                    self.admitted.push(*user);
                }
            }
            QueueChange::AdmissionSet { .. }
            | QueueChange::PassesEnded { .. }
            | QueueChange::Closed => {}
        }
    }

    /// Checks the order of admission: first the users in the draw, then later ones in order of arrival.
    fn check(&self) {
        let drawn = self.drawn.unwrap();
        let late = self.entries.range(drawn..).map(|(_, &(user, _))| user);
        let active: BTreeMap<UserId, bool> =
            self.entries.values().map(|&(user, active)| (user, active)).collect();
        let order = self.expected.clone().unwrap().into_iter().chain(late);
        let order: Vec<UserId> = order.filter(|user| active[user]).collect();
        assert_eq!(self.admitted, order);
    }
}

fn check_draw(reveal: bool) {
    let mut world = World::on_sale(EVENT, 6, |_| ());
    let open = QueueCommand::Open { event: EVENT, rules: Box::new(rules()) };
    world.done(CommandKind::Queue(open));
    let mut auditor = Auditor::default();
    let mut observe = |world: &mut World| {
        world.state.take_changes().iter().for_each(|change| auditor.observe(change));
    };
    for user in 1..=60 {
        world.now_ms = 1_000 + u64::try_from(user).unwrap() * 100;
        send(&mut world, user, QueueCommand::Join { event: EVENT });
        if user % 9 == 0 {
            send(&mut world, user, QueueCommand::Leave { event: EVENT });
        }
        if user % 18 == 0 {
            send(&mut world, user, QueueCommand::Join { event: EVENT });
        }
    }
    world.now_ms = 60_000;
    for user in 61..=70 {
        send(&mut world, user, QueueCommand::Join { event: EVENT });
    }
    let value = b"value of round 77".to_vec();
    send(&mut world, 0, QueueCommand::FixPublicValue { event: EVENT, value });
    if reveal {
        send(&mut world, 0, QueueCommand::Reveal { event: EVENT, secret: SECRET });
    } else {
        world.now_ms = 600_000;
        send(&mut world, 0, QueueCommand::Step { event: EVENT });
    }
    observe(&mut world);
    // Two more give up while they wait.
    for user in [7, 65] {
        send(&mut world, user, QueueCommand::Leave { event: EVENT });
    }
    for _ in 0..60 {
        world.now_ms += 500;
        send(&mut world, 0, QueueCommand::Step { event: EVENT });
        observe(&mut world);
    }
    auditor.check();
    assert_eq!(world.state.queue(EVENT).unwrap().waiting, 0);
}

#[test]
fn p8_draw_order_can_be_recomputed_from_the_feed() {
    check_draw(true);
}

#[test]
fn p8_draw_order_can_be_recomputed_when_the_secret_is_withheld() {
    check_draw(false);
}

#[test]
fn p8_user_who_leaves_and_rejoins_goes_to_the_back() {
    let mut world = World::on_sale(EVENT, 6, |_| ());
    let open = QueueCommand::Open { event: EVENT, rules: Box::new(rules()) };
    world.done(CommandKind::Queue(open));
    world.now_ms = 60_000;
    for user in 1..=5 {
        send(&mut world, user, QueueCommand::Join { event: EVENT });
    }
    let position = |world: &World, user: u128| {
        world.state.queue_place(EVENT, UserId(user)).map(|view| view.position)
    };
    assert_eq!(position(&world, 3), Some(3));
    send(&mut world, 3, QueueCommand::Leave { event: EVENT });
    send(&mut world, 3, QueueCommand::Join { event: EVENT });
    assert_eq!(position(&world, 3), Some(5));
    assert_eq!(position(&world, 4), Some(3), "the others move up");
    for _ in 1..15 {
        send(&mut world, 3, QueueCommand::Leave { event: EVENT });
        send(&mut world, 3, QueueCommand::Join { event: EVENT });
    }
    send(&mut world, 3, QueueCommand::Leave { event: EVENT });
    let join = CommandKind::Queue(QueueCommand::Join { event: EVENT });
    let refused = world.answer(UserId(3), 0, join).unwrap_err();
    assert_eq!((refused.code, refused.limit), (ErrorCode::LimitExceeded, 16));
}

/// A new leader's clock may be behind, and a step may be repeated. Neither admits extra users.
#[test]
fn admission_keeps_its_rate_when_the_clock_goes_back() {
    let mut world = World::on_sale(EVENT, 6, |_| ());
    let rules = QueueRules { draw_opens_ms: 0, opens_ms: 0, ..rules() };
    world.done(CommandKind::Queue(QueueCommand::Open { event: EVENT, rules: Box::new(rules) }));
    for user in 1..=200 {
        send(&mut world, user, QueueCommand::Join { event: EVENT });
    }
    let mut admitted = 0;
    for at_ms in [1_000, 1_000, 400, 1_000, 2_000, 900, 2_000, 40_000, 40_000] {
        world.now_ms = at_ms;
        let step = QueueCommand::Step { event: EVENT };
        match send(&mut world, 0, step) {
            Reply::Queue(QueueReply::Stepped { admitted: more, .. }) => admitted += more,
            other => panic!("{other:?}"),
        }
    }
    // Ten a second for two seconds, and after the long gap five seconds' worth.
    assert_eq!(admitted, 10 + 10 + 50);
    let state = world.reloaded();
    assert_eq!(state.digest(), world.state.digest());
    assert_eq!(state.queue_place(EVENT, UserId(200)), world.state.queue_place(EVENT, UserId(200)));
}

#[test]
fn pass_expires_after_its_deadline_plus_the_clock_margin() {
    let mut world = World::on_sale(EVENT, 6, |_| ());
    let rules = QueueRules { draw_opens_ms: 0, opens_ms: 0, ..rules() };
    world.done(CommandKind::Queue(QueueCommand::Open { event: EVENT, rules: Box::new(rules) }));
    assert_eq!(world.hold(1, 1, EVENT, &[1]).unwrap_err().code, ErrorCode::QueuePassNeeded);
    send(&mut world, 1, QueueCommand::Join { event: EVENT });
    world.now_ms = 1_000;
    send(&mut world, 0, QueueCommand::Step { event: EVENT });
    let until_ms = world.state.queue_place(EVENT, UserId(1)).unwrap().admitted_until_ms;
    assert_eq!(until_ms, 1_000 + 15 * 60 * 1_000);
    world.now_ms = until_ms + 2 * BOUND_MS - 1;
    world.hold(1, 1, EVENT, &[1]).expect("the same key, now that there is a pass");
    world.now_ms += 1;
    assert_eq!(world.hold(1, 2, EVENT, &[2]).unwrap_err().code, ErrorCode::QueuePassNeeded);
    let place = world.state.queue_place(EVENT, UserId(1)).unwrap();
    assert_eq!(place.standing, Standing::Over, "before any step was there");
    world.hold(SYSTEM.0, 3, EVENT, &[2]).expect("the desk needs no pass");
}

/// Every waiting room has users to admit, but each round processes only two of the three rooms.
#[test]
fn waiting_rooms_of_one_shard_take_turns() {
    let mut world = World::new();
    let map = world.upload(6);
    let rules = QueueRules { draw_opens_ms: 0, opens_ms: 0, ..rules() };
    for event in [EventId(1), EventId(2), EventId(3)] {
        world.done(CommandKind::CreateEvent { event, spec: Box::new(spec(map)) });
        world.done(CommandKind::PublishEvent { event });
        let rules = Box::new(rules.clone());
        world.done(CommandKind::Queue(QueueCommand::Open { event, rules }));
        for user in 1..=200 {
            send(&mut world, user, QueueCommand::Join { event });
        }
    }
    let mut turns: BTreeMap<EventId, u32> = BTreeMap::new();
    for _ in 0..9 {
        world.now_ms += 1_000;
        for event in world.state.queue_steps_due(world.now_ms, 2) {
            send(&mut world, 0, QueueCommand::Step { event });
            *turns.entry(event).or_default() += 1;
        }
    }
    assert!(turns.len() == 3 && turns.values().all(|&turns| turns >= 4), "{turns:?}");
}

#[test]
fn p8_user_without_a_pass_cannot_join_the_waitlist() {
    let mut world = World::on_sale(EVENT, 2, |_| ());
    let rules = Box::new(QueueRules { draw_opens_ms: 0, opens_ms: 0, ..rules() });
    world.done(CommandKind::Queue(QueueCommand::Open { event: EVENT, rules }));
    send(&mut world, 1, QueueCommand::Join { event: EVENT });
    world.now_ms = 1_000;
    send(&mut world, 0, QueueCommand::Step { event: EVENT });
    world.hold(1, 1, EVENT, &[0, 1]).expect("the user was admitted");
    let wish = Wish { quantity: 1, categories: Vec::new(), adjacent: false, accessible: false };
    let join = CommandKind::Waitlist(WaitlistCommand::Join { event: EVENT, wish });
    let refusal = world.answer(UserId(2), 1, join).unwrap_err();
    assert_eq!(refusal.code, ErrorCode::QueuePassNeeded);
}

#[test]
fn empty_waiting_room_closes_when_the_sale_ends() {
    let mut world = World::on_sale(EVENT, 6, |_| ());
    let rules = Box::new(QueueRules { draw_opens_ms: 0, opens_ms: 0, ..rules() });
    world.done(CommandKind::Queue(QueueCommand::Open { event: EVENT, rules }));
    send(&mut world, 0, QueueCommand::Step { event: EVENT });
    assert_eq!(world.state.queue_steps_due(world.now_ms, 2), []);
    world.done(CommandKind::Life(LifeCommand::End { event: EVENT }));
    assert_eq!(world.state.queue_steps_due(world.now_ms, 2), [EVENT]);
    send(&mut world, 0, QueueCommand::Step { event: EVENT });
    assert_eq!(world.state.queue_steps_due(world.now_ms, 2), []);
}

#[test]
fn event_read_from_disk_with_a_closed_waiting_room_passes_the_audit() {
    let mut world = World::on_sale(EVENT, 6, |_| ());
    let rules = Box::new(QueueRules { draw_opens_ms: 0, opens_ms: 0, ..rules() });
    world.done(CommandKind::Queue(QueueCommand::Open { event: EVENT, rules }));
    for user in 1..=3 {
        send(&mut world, user, QueueCommand::Join { event: EVENT });
    }
    send(&mut world, 0, QueueCommand::Close { event: EVENT });
    let state = &world.state;
    let no = state.event_number(EVENT).unwrap();
    let keys = state.record_keys().into_iter().filter(|key| key.event() == Some(no));
    let rows: Vec<_> = keys.filter_map(|key| Some((key, state.encode_record(key)?))).collect();
    let event = state.cold_event_reader(no).read(&rows).unwrap();
    assert_eq!(state.audit_cold(event), Vec::<String>::new());
}
