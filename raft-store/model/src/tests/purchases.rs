//! Changes of purchases and season cards, sent to both the inventory and the model.

use rowlock_types::purchases::{self as real, PurchaseCommand};

use super::histories::Histories;
use super::moves::{Dice, booking_no, bookings, move_history, real_buyer};
use super::*;

const DAY_MS: i64 = 86_400_000;
const CARD_NUMBERS: u32 = 3;

/// Returns an epoch near this one, mostly the next.
fn epoch_after(epoch: u32, dice: &mut Dice) -> u32 {
    let choices = [epoch.saturating_sub(1), epoch, epoch + 1, epoch + 1, epoch + 1, epoch + 2];
    dice.any(choices).unwrap()
}

/// Returns some cards, mostly of this version.
fn cards(version: u32, dice: &mut Dice) -> Vec<NewCard> {
    let card = |number| {
        let version = if dice.rarely() { epoch_after(version, dice) } else { version };
        (dice.below(4) > 0).then_some((number, version))
    };
    (0..CARD_NUMBERS).filter_map(card).collect()
}

fn action(dice: &mut Dice) -> ChangeAction {
    let address = accounts::address(dice.any(0..2).unwrap());
    match dice.below(9) {
        0 => ChangeAction::Skip,
        1 => ChangeAction::Erase,
        2 => ChangeAction::KeepCodes(address),
        3 => ChangeAction::Recall(address),
        4 | 5 => ChangeAction::SetBuyer(address),
        6 => ChangeAction::Renew(address),
        _ => ChangeAction::NewCodes,
    }
}

fn step_of_change(purchase: &Purchase, dice: &mut Dice) -> PurchaseStep {
    let other_epoch = epoch_after(purchase.epoch, dice);
    let epoch = purchase.pending.filter(|_| dice.below(4) > 0).unwrap_or(other_epoch);

    match dice.below(4) {
        0 => {
            let seen = if dice.below(4) > 0 { purchase.epoch } else { other_epoch };
            let epoch = epoch_after(seen, dice).max(seen + 1);
            PurchaseStep::Begin { seen, epoch, key: 1 + dice.below(12) }
        }
        1 => PurchaseStep::Finish { epoch },
        _ => PurchaseStep::Follow { epoch, action: action(dice), cards: cards(epoch, dice) },
    }
}

/// Returns `None` if no booking suits the request that was drawn.
pub(super) fn resolve(model: &Model, mut dice: Dice) -> Option<Request> {
    let (booking, step) = if dice.below(4) == 0 {
        let (hold, _) = dice.booking(model, |hold| hold.pending_move().is_some())?;
        let version = dice.any(0..3)?;
        (hold, PurchaseStep::Carry { cards: cards(version, &mut dice) })
    } else {
        let is_paid =
            |booking: &Booking| booking.was_sold() || booking.state == BookingState::RefundDue;
        let (number, booking) = dice.booking(model, is_paid)?;
        (number, step_of_change(&booking.purchase, &mut dice))
    };

    let user = if dice.rarely() { 1 + dice.below(3) } else { 0 };
    Some(Request::Seller { booking, user, action: SellerAction::Purchase(step) })
}

fn real_card((number, version): NewCard) -> real::NewCard {
    let hash = (u128::from(number) << 32) | u128::from(version);
    real::NewCard::new(number, version, hash.to_be_bytes())
}

pub(super) fn command(booking: BookingId, step: PurchaseStep) -> CommandKind {
    let real_cards = |cards: Vec<NewCard>| cards.into_iter().map(real_card).collect::<Vec<_>>();
    CommandKind::Purchase(match step {
        PurchaseStep::Begin { seen, epoch, key } => {
            let key = RequestKey(key.into());
            let change = Box::new(real::PendingChange::new(booking, epoch, key, booking, SYSTEM));
            PurchaseCommand::BeginChange { booking, seen, change }
        }
        PurchaseStep::Follow { epoch, action, cards } => {
            let (action, address) = match action {
                ChangeAction::Skip => (real::ChangeAction::Skip, None),
                ChangeAction::NewCodes => (real::ChangeAction::NewCodes, None),
                ChangeAction::SetBuyer(to) => (real::ChangeAction::SetBuyer, Some(to)),
                ChangeAction::KeepCodes(to) => (real::ChangeAction::SetBuyerKeepingCodes, Some(to)),
                ChangeAction::Renew(to) => (real::ChangeAction::SetBuyerAndRenew, Some(to)),
                ChangeAction::Recall(to) => (real::ChangeAction::SetBuyerAndRecall, Some(to)),
                ChangeAction::Erase => (real::ChangeAction::Erase, None),
            };
            let buyer = address.map(real_buyer).map(Box::new);
            PurchaseCommand::FollowChange {
                booking,
                epoch,
                action,
                buyer,
                cards: real_cards(cards),
            }
        }
        PurchaseStep::Finish { epoch } => PurchaseCommand::FinishChange { booking, epoch },
        PurchaseStep::Carry { cards } => {
            PurchaseCommand::CarryCards { booking, cards: real_cards(cards) }
        }
    })
}

pub(super) fn from_view(
    record: Option<Box<real::PurchaseRecord>>,
    pending: Option<Box<real::PendingChange>>,
) -> Purchase {
    let record = *record.unwrap_or_default();
    let card =
        |real::Card { number, version, place, ended, .. }| Card { number, version, place, ended };
    let departure = |real::Departure { booking, epoch, cards, .. }| {
        (booking_no(booking.locator()), epoch, cards)
    };

    Purchase {
        epoch: record.epoch,
        change_keys: record.change_keys.iter().map(|key| u64::try_from(key.0).unwrap()).collect(),
        pending: pending.map(|change| change.epoch),
        cards: record.cards.into_iter().map(card).collect(),
        departures: record.departures.into_iter().map(departure).collect(),
        erased_in: record.erased_in,
    }
}

/// Compares the list of pending changes, and the bookings that are found by a card.
pub(super) fn compare(harness: &Harness) {
    let (model, state) = (&harness.model, &harness.state);
    let roots = bookings(model).filter(|(_, root)| root.purchase.pending.is_some());
    let listed = state.pending_changes().into_iter().map(|root| booking_no(root.locator()));
    assert_eq!(listed.collect::<BTreeSet<_>>(), roots.map(|(number, _)| number).collect());

    for (event_no, event) in model.events.iter().enumerate() {
        let Some(wanted) = event.bookings.iter().find_map(|booking| booking.purchase.cards.last())
        else {
            continue;
        };

        let is_wanted =
            |card: &Card| (card.number, card.version) == (wanted.number, wanted.version);
        let with_card = (1_u32..).zip(&event.bookings);
        let with_card =
            with_card.filter(|(_, booking)| booking.purchase.cards.iter().any(is_wanted));
        let hash = real_card((wanted.number, wanted.version)).hash;
        let found = state.bookings_with_cards(event_id(event_no), &[hash]).unwrap();
        assert_eq!(
            found.iter().map(|view| view.booking.locator().seq()).collect::<Vec<_>>(),
            with_card.map(|(number, _)| number).collect::<Vec<_>>()
        );
    }
}

/// Histories of moves, exchanges and transfers with changes between them. At their end, the events may be archived.
pub(super) fn purchase_history() -> Histories {
    let dice = |count| prop::collection::vec(any::<u64>(), count);
    let change = |dice| (0, Op::Purchase(Dice(dice)));

    let combine = move |(steps, between, late): (Vec<(i64, Op)>, Vec<u64>, Vec<u64>)| {
        let mut history = Vec::new();
        for (step, &dice) in steps.into_iter().zip(between.iter().cycle()) {
            history.push(step);
            history.extend((dice % 3 > 0).then(|| change(dice)));
        }

        for round in late.chunks(4) {
            let collect = |event_no| Op::Request(Request::CollectGarbage { event_no, max: 100 });
            history.extend([(50 * DAY_MS, collect(0)), (0, collect(1))]);
            history.extend(round.iter().copied().map(change));
        }
        history
    };
    (move_history(), dice(100), dice(12)).prop_map(combine).boxed()
}

#[test]
fn histories_reach_each_way_of_a_card_and_the_archive() {
    let (mut random, histories) = (runner(1, 0xca4d), purchase_history());
    let mut seen = BTreeSet::new();
    for _ in 0..200 {
        let model = play(histories.new_tree(&mut random).unwrap().current(), None).model;
        for ((event_no, _), booking) in bookings(&model) {
            let Purchase { epoch, cards, departures, erased_in, .. } = &booking.purchase;
            let is_archived = model.events[event_no].retention.archived_ms != 0;
            let cases = [
                ("archived", is_archived && *epoch > 0),
                ("carried", *epoch == 0 && !cards.is_empty()),
                ("departed", departures.iter().any(|(_, _, cards)| !cards.is_empty())),
                ("erased earlier", (1..*epoch).contains(erased_in)),
                ("exchanged", !booking.exchanges.added.is_empty() && !cards.is_empty()),
            ];
            seen.extend(cases.into_iter().filter(|(_, is_met)| *is_met).map(|(name, _)| name));
        }
    }
    assert_eq!(
        Vec::from_iter(seen),
        ["archived", "carried", "departed", "erased earlier", "exchanged"]
    );
}
