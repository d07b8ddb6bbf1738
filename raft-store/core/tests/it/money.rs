//! Prices and refunds under cluster version 2: additional taxes, waived fees, cash rounding, exchanges, and refunds of
//! an amount. Each command is followed by the audit, which checks that every booking balances.

use std::collections::BTreeMap;

use proptest::prelude::*;
use rowlock_proto::BookingState;
use rowlock_proto::currency::round_cash;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::money::{
    BookingRefund, ChargebackOrder, DeskPayment, DirectSale, ExchangeOrder, ReturnOrder,
};
use rowlock_types::terms::{Discount, Fee, FeeKind, Promotion, RefundPolicy, Tax, TaxLine};
use rowlock_types::{
    Answer, BookingView, Cart, CommandKind, LifeCommand, MoneyCommand, Refusal, SYSTEM, Tender,
    TermsCommand,
};

use crate::fixture::{NEWEST, World, booking};

const EVENT: EventId = EventId(7);
const ANNA: UserId = UserId(1);

/// An event in Swiss francs. Its even seats are of the first category, and the odd ones of the second.
#[derive(Debug)]
struct Office {
    world: World,
    id: BookingId,
}

fn tax(name: &str, rate: u32, included: bool) -> Tax {
    Tax { name: name.into(), rate, included, categories: Vec::new(), fees: Vec::new() }
}

fn fee(kind: FeeKind) -> Fee {
    Fee { name: "Service".to_owned(), kind, categories: Vec::new() }
}

fn sale(tender: Tender, amount: u64) -> Box<DirectSale> {
    Box::new(DirectSale { tender, amount, reference: "till".to_owned(), reason: String::new() })
}

fn paid_in(tender: Tender) -> DeskPayment {
    DeskPayment { tender, reference: "till".to_owned() }
}

fn amounts(view: &BookingView) -> Vec<u64> {
    view.refunds.iter().map(|refund| refund.amount).collect()
}

fn lines(taxes: &[TaxLine]) -> Vec<(&str, i64, i64)> {
    taxes.iter().map(|line| (&*line.name, line.gross, line.tax)).collect()
}

fn refusal(answer: Answer) -> (ErrorCode, u64) {
    let Refusal { code, limit, .. } = answer.unwrap_err();
    (code, limit)
}

impl Office {
    fn at_version(version: u32, prices: [u64; 2]) -> Self {
        let world = World::at_version(version).with_sale(EVENT, 40, |spec| {
            (spec.currency, spec.prices) = (*b"CHF", prices.into());
        });
        Self { world, id: BookingId(0) }
    }

    fn new(prices: [u64; 2]) -> Self {
        Self::at_version(NEWEST, prices)
    }

    fn upgrade(&mut self) {
        self.world.done(CommandKind::RaiseVersion { version: NEWEST });
    }

    fn set(&mut self, terms: TermsCommand) {
        self.world.done(CommandKind::Terms(terms));
    }

    fn set_taxes(&mut self, taxes: Vec<Tax>, additional: &[u32]) {
        let additional = additional.to_vec();
        self.set(TermsCommand::SetAdditionalTaxes { event: EVENT, taxes, additional });
    }

    fn allow_returns(&mut self, fee: FeeKind) {
        let policy = Some(RefundPolicy { notice_ms: 0, fee });
        self.set(TermsCommand::SetRefundPolicy { event: EVENT, policy });
    }

    fn ask(&mut self, by: UserId, kind: CommandKind) -> Answer {
        let key = u128::from(self.world.index);
        self.world.answer(by, key, kind)
    }

    fn money(&mut self, command: MoneyCommand) -> Answer {
        self.ask(SYSTEM, CommandKind::Money(command))
    }

    fn view(&self) -> BookingView {
        self.world.state.booking(self.id).unwrap()
    }

    fn hold(&mut self, seats: &[u32]) -> BookingView {
        self.id = self.world.held(ANNA.0, EVENT, seats);
        self.view()
    }

    fn promote(&mut self, discount: Discount, categories: &[u8]) -> BookingView {
        let code = format!("CODE{}", self.world.index);
        let promotion = Box::new(Promotion {
            code: code.clone(),
            discount,
            categories: categories.to_vec(),
            uses_max: 0,
            uses_per_user_max: 0,
            places_min: 0,
            from_ms: 0,
            until_ms: 0,
            closed: false,
        });
        self.set(TermsCommand::AddPromotion { event: EVENT, promotion });
        let apply = TermsCommand::ApplyPromotion { booking: self.id, code };
        booking(self.ask(ANNA, CommandKind::Terms(apply)))
    }

    fn sell(&mut self, tender: Tender, amount: u64) -> Answer {
        self.money(MoneyCommand::ConfirmDirect { booking: self.id, sale: sale(tender, amount) })
    }

    fn pay_online(&mut self) {
        let (id, amount, intent) = (self.id, self.view().total, || "pi_1".to_owned());
        for step in [
            CommandKind::BeginPayment { booking: id, amount },
            CommandKind::AttachIntent { booking: id, attempt: 1, intent: intent() },
            CommandKind::ConfirmPayment { booking: id, attempt: 1, intent: intent() },
        ] {
            self.ask(ANNA, step).unwrap();
        }
    }

    fn refund_command(&self, order: BookingRefund) -> CommandKind {
        CommandKind::Money(MoneyCommand::RefundBooking { booking: self.id, order: Box::new(order) })
    }

    fn refund_amount(&mut self, amount: u64) -> Answer {
        self.ask(SYSTEM, self.refund_command(BookingRefund { amount, ..BookingRefund::default() }))
    }

    fn refund_seats(&mut self, seats: &[u32]) -> Answer {
        let order = BookingRefund { seats: seats.to_vec(), ..BookingRefund::default() };
        self.ask(SYSTEM, self.refund_command(order))
    }

    fn give_back(&mut self, seats: &[u32]) -> Answer {
        let order = Box::new(ReturnOrder { seats: seats.to_vec(), ..ReturnOrder::default() });
        self.ask(ANNA, CommandKind::Money(MoneyCommand::ReturnPlaces { booking: self.id, order }))
    }

    fn exchange(&mut self, give: &[u32], take: &[u32], paid: Option<Box<DirectSale>>) -> Answer {
        let take = Cart { seats: take.to_vec(), ..Cart::default() };
        let order = ExchangeOrder { give: Vec::new(), give_seats: give.to_vec(), take, paid };
        self.money(MoneyCommand::Exchange { booking: self.id, order: Box::new(order) })
    }

    fn charge_back(&mut self, amount: u64) -> Answer {
        let (reference, reason) = ("dp_1".to_owned(), String::new());
        let order = Box::new(ChargebackOrder { reference, amount, reason, void: false });
        self.money(MoneyCommand::MarkChargeback { booking: self.id, order })
    }

    fn cancel(&mut self) {
        self.ask(SYSTEM, CommandKind::CancelEvent { event: EVENT }).unwrap();
        self.ask(SYSTEM, CommandKind::Life(LifeCommand::Tend { max: 10 })).unwrap();
    }
}

#[test]
fn overlapping_taxes_add_up_only_if_they_are_additional() {
    let mut office = Office::new([10_000, 0]);
    let taxes = vec![tax("GST", 5_000, false), tax("QST", 9_975, false)];
    office.set(TermsCommand::SetTaxes { event: EVENT, taxes: taxes.clone() });
    let earlier = office.hold(&[0]);
    assert_eq!(earlier.total, 10_500);
    office.set_taxes(taxes.clone(), &[1]);
    // New fees leave the taxes as they are.
    office.set(TermsCommand::SetFees { event: EVENT, fees: vec![fee(FeeKind::PerPlace(0))] });
    let held = office.hold(&[2]);
    assert_eq!(held.total, 11_498);
    assert_eq!(lines(&held.taxes), [("GST", 10_500, 500), ("QST", 10_998, 998)]);
    assert_eq!(office.world.state.booking(earlier.booking).unwrap().total, 10_500);
    assert_eq!(office.world.reloaded().booking(held.booking), Some(held));
    office.set(TermsCommand::SetTaxes { event: EVENT, taxes });
    assert_eq!(office.hold(&[4]).total, 10_500);
}

#[test]
fn included_and_added_taxes_share_one_net_price() {
    let mut office = Office::new([11_800, 0]);
    let taxes = vec![tax("CGST", 9_000, true), tax("SGST", 9_000, true), tax("City", 2_000, false)];
    office.set_taxes(taxes, &[1, 2]);
    let held = office.hold(&[0]);
    let expected = [("CGST", 10_900, 900), ("SGST", 10_900, 900), ("City", 10_200, 200)];
    assert_eq!((held.total, lines(&held.taxes)), (12_000, expected.into()));
}

#[test]
fn waived_fees_spare_only_free_places() {
    let mut office = Office::new([5_000, 0]);
    let fees = vec![fee(FeeKind::PerPlace(30)), fee(FeeKind::PerBooking(100))];
    office.set(TermsCommand::SetFees { event: EVENT, fees: fees.clone() });
    assert_eq!(office.hold(&[1]).total, 130);
    office.set(TermsCommand::SetWaivableFees { event: EVENT, fees, waived: vec![0, 1] });
    assert_eq!(office.hold(&[3]).total, 0);
    assert_eq!(office.hold(&[0, 2, 5]).total, 10_160);
    for all in [Discount::Share(10_000), Discount::PerPlace(5_000), Discount::PerBooking(12_000)] {
        assert_eq!(office.promote(all, &[]).total, 0, "{all:?}");
    }
    assert_eq!(office.promote(Discount::PerBooking(9_999), &[]).total, 161);
}

#[test]
fn desk_hold_with_waived_fees_keeps_its_taxes_and_pays_no_fee_in_an_exchange() {
    let mut office = Office::at_version(1, [5_000, 2_000]);
    office.set(TermsCommand::SetFees { event: EVENT, fees: vec![fee(FeeKind::PerPlace(150))] });
    office.set(TermsCommand::SetTaxes { event: EVENT, taxes: vec![tax("VAT", 25_000, true)] });
    let online = office.hold(&[1]).booking;
    let hold = |seat| {
        let cart = Box::new(Cart { seats: vec![seat], ..Cart::default() });
        let code = String::new();
        CommandKind::Terms(TermsCommand::HoldAtDesk { event: EVENT, seller: ANNA, cart, code })
    };
    let waive = |booking| CommandKind::Terms(TermsCommand::WaiveFees { booking });
    office.id = booking(office.ask(SYSTEM, hold(0))).booking;
    let id = office.id;
    assert_eq!(refusal(office.ask(SYSTEM, waive(id))).0, ErrorCode::UpgradeNotFinalized);
    office.upgrade();
    assert_eq!(refusal(office.ask(ANNA, waive(id))).0, ErrorCode::NotAllowed);
    assert_eq!(refusal(office.ask(SYSTEM, waive(online))).0, ErrorCode::Invalid);

    let held = booking(office.ask(SYSTEM, waive(id)));
    assert_eq!((held.total, held.fees), (5_000, 0));
    assert_eq!(lines(&held.taxes), [("VAT", 5_000, 1_000)]);
    let sale = |amount| sale(Tender::Card, amount);
    office.money(MoneyCommand::ConfirmDirect { booking: id, sale: sale(5_000) }).unwrap();
    assert_eq!(booking(office.ask(SYSTEM, waive(id))).total, 5_000);
    assert_eq!(refusal(office.exchange(&[0], &[2, 4], None)), (ErrorCode::ExchangeDearer, 5_000));

    // A sale that has paid its fee keeps it.
    let paid = booking(office.ask(SYSTEM, hold(6))).booking;
    office.money(MoneyCommand::ConfirmDirect { booking: paid, sale: sale(5_150) }).unwrap();
    assert_eq!(refusal(office.ask(SYSTEM, waive(paid))).0, ErrorCode::BookingStateConflict);
}

#[test]
fn exchange_within_a_category_keeps_the_price_of_a_sale_before_the_upgrade() {
    let mut office = Office::at_version(1, [5_000, 2_000]);
    office.hold(&[0]);
    office.pay_online();
    office.set(TermsCommand::Reprice { event: EVENT, prices: vec![6_500, 2_000] });
    assert_eq!(refusal(office.exchange(&[0], &[2], None)), (ErrorCode::ExchangeDearer, 1_500));
    office.upgrade();
    assert_eq!(booking(office.exchange(&[0], &[2], None)).prices, [5_000]);
    // An added place has today's price.
    assert_eq!(refusal(office.exchange(&[2], &[4, 6], None)), (ErrorCode::ExchangeDearer, 6_500));
    office.set(TermsCommand::Reprice { event: EVENT, prices: vec![3_000, 2_000] });
    assert!(booking(office.exchange(&[2], &[4], None)).refunds.is_empty());
    assert_eq!(amounts(&booking(office.exchange(&[4], &[1], None))), [3_000]);
}

#[test]
fn cash_is_rounded_from_version_2_on_and_refunds_stay_in_coins() {
    let mut office = Office::at_version(1, [1_794, 0]);
    office.allow_returns(FeeKind::Share(1_000));
    office.hold(&[0, 2]);
    assert_eq!(refusal(office.sell(Tender::Cash, 3_590)), (ErrorCode::AmountMismatch, 3_588));
    office.upgrade();
    for (tender, amount) in [(Tender::Card, 3_590), (Tender::Cash, 3_585), (Tender::Cash, 3_589)] {
        assert_eq!(refusal(office.sell(tender, amount)), (ErrorCode::AmountMismatch, 3_588));
    }
    let sold = booking(office.sell(Tender::Cash, 3_590));
    assert_eq!((sold.total, sold.ledger.unwrap().cash_rounding), (3_590, 2));
    office.give_back(&[0]).unwrap();
    // The fee of 1.795 is rounded to 1.80.
    assert_eq!(amounts(&booking(office.refund_seats(&[]))), [1_615, 1_795]);
}

#[test]
fn total_that_was_rounded_down_is_refunded_as_paid() {
    let mut office = Office::new([3_587, 0]);
    office.hold(&[0]);
    office.sell(Tender::Cash, 3_585).unwrap();
    assert_eq!(refusal(office.refund_amount(3_587)), (ErrorCode::RefundTooMuch, 3_585));
    office.cancel();
    assert_eq!(amounts(&office.view()), [3_585]);
}

#[test]
fn rounded_difference_of_an_exchange_is_refunded_as_paid() {
    let mut office = Office::new([3_588, 5_126]);
    office.hold(&[0]);
    office.pay_online();
    let moved = booking(office.exchange(&[0], &[1], Some(sale(Tender::Cash, 1_540))));
    assert_eq!(moved.total, 5_128);
    assert_eq!(amounts(&booking(office.refund_seats(&[]))), [3_588, 1_540]);
}

#[test]
fn refund_of_an_amount_has_its_tax_and_lowers_later_refunds() {
    let mut office = Office::at_version(1, [5_000, 0]);
    office.set(TermsCommand::SetTaxes { event: EVENT, taxes: vec![tax("VAT", 19_000, true)] });
    office.hold(&[0, 2]);
    office.pay_online();
    assert_eq!(refusal(office.refund_amount(1_000)).0, ErrorCode::UpgradeNotFinalized);
    office.upgrade();
    let view = booking(office.refund_amount(1_000));
    assert_eq!((view.state, view.total, view.charged), (BookingState::Confirmed, 9_000, 10_000));
    assert_eq!(lines(&view.refunds[0].taxes), [("VAT", 1_000, 160)]);
    assert_eq!(refusal(office.refund_amount(9_001)), (ErrorCode::RefundTooMuch, 9_000));
    office.refund_seats(&[0]).unwrap();
    office.cancel();
    assert_eq!(amounts(&office.view()), [1_000, 5_000, 4_000]);
    assert_eq!(refusal(office.refund_amount(1)), (ErrorCode::RefundTooMuch, 0));
}

#[test]
fn refund_of_an_amount_can_give_a_return_fee_back() {
    let mut office = Office::new([5_000, 0]);
    office.allow_returns(FeeKind::Share(5_000));
    office.hold(&[0]);
    office.pay_online();
    office.refund_amount(1_000).unwrap();
    office.give_back(&[]).unwrap();
    assert_eq!(refusal(office.refund_amount(2_001)), (ErrorCode::RefundTooMuch, 2_000));
    let view = booking(office.refund_amount(2_000));
    assert_eq!((amounts(&view), view.money.unwrap().return_fees), (vec![1_000, 2_000, 2_000], 0));
}

#[test]
fn chargeback_cuts_an_owed_amount_and_bars_further_ones() {
    let mut office = Office::new([5_000, 0]);
    office.hold(&[0]);
    office.pay_online();
    office.refund_amount(1_000).unwrap();
    assert_eq!(amounts(&booking(office.charge_back(5_000))), [0]);
    assert_eq!(refusal(office.refund_amount(100)).0, ErrorCode::BookingDisputed);
    let (id, reference) = (office.id, "dp_1".to_owned());
    let won = office.money(MoneyCommand::ReverseChargeback { booking: id, reference });
    assert_eq!(amounts(&booking(won)), [0, 1_000]);
    assert_eq!(refusal(office.refund_amount(4_001)), (ErrorCode::RefundTooMuch, 4_000));
}

#[test]
fn amount_is_refused_for_holds_gifts_customers_cancelled_events_and_too_often() {
    let mut office = Office::new([5_000, 0]);
    office.hold(&[0]);
    assert_eq!(refusal(office.refund_amount(1)).0, ErrorCode::BookingStateConflict);
    let gift = DirectSale { reason: "press".to_owned(), ..*sale(Tender::Complimentary, 0) };
    office.money(MoneyCommand::ConfirmDirect { booking: office.id, sale: Box::new(gift) }).unwrap();
    assert_eq!(refusal(office.refund_amount(1)), (ErrorCode::RefundTooMuch, 0));
    office.hold(&[2]);
    office.pay_online();
    let own = office.refund_command(BookingRefund { amount: 1, ..BookingRefund::default() });
    assert_eq!(refusal(office.ask(ANNA, own)).0, ErrorCode::NotAllowed);
    for _ in 0..32 {
        office.refund_amount(1).unwrap();
    }
    assert_eq!(refusal(office.refund_amount(1)), (ErrorCode::RefundLimitReached, 32));
    office.ask(SYSTEM, CommandKind::CancelEvent { event: EVENT }).unwrap();
    assert!(office.refund_amount(1).is_err());
}

#[test]
fn p4_repeated_refund_or_settlement_pays_once() {
    let mut office = Office::new([5_000, 0]);
    office.hold(&[0]);
    office.pay_online();
    let mut send = |amount, tender: Option<Tender>| {
        let order = BookingRefund { amount, paid: tender.map(paid_in), ..BookingRefund::default() };
        office.world.answer(SYSTEM, 999, office.refund_command(order))
    };
    let first = booking(send(1_002, Some(Tender::Cash)));
    assert_eq!(booking(send(1_002, Some(Tender::Cash))), first);
    for (amount, tender) in
        [(1_003, Some(Tender::Cash)), (1_002, Some(Tender::Card)), (1_002, None)]
    {
        assert_eq!(refusal(send(amount, tender)).0, ErrorCode::IdempotencyKeyReused);
    }
    // No provider is asked for it, and the clerk hands over coins.
    assert_eq!(
        (&*first.refunds[0].reference, first.money.unwrap().desk_refunds),
        ("till", vec![0])
    );
    assert_eq!(first.ledger.unwrap().payouts[0].amount, 1_000);
    let id = office.id;
    let mut settle = |tender| {
        let paid = Box::new(paid_in(tender));
        office.money(MoneyCommand::SettleAtDesk { booking: id, refund: 0, paid })
    };
    assert_eq!(booking(settle(Tender::Cash)).ledger.unwrap().payouts.len(), 1);
    assert_eq!(refusal(settle(Tender::Card)).0, ErrorCode::BookingStateConflict);
}

#[derive(Clone, Debug)]
enum Step {
    RefundAmount(u64),
    RefundSeat(usize),
    ReturnSeat(usize),
    Exchange { seat: usize, category: u32, in_cash: bool },
    Reprice([u64; 2]),
}

fn price() -> impl Strategy<Value = u64> {
    prop_oneof![1 => Just(0_u64), 2 => 1_u64..20, 6 => 100_u64..20_000]
}

fn sum() -> impl Strategy<Value = FeeKind> {
    prop_oneof![
        (0_u64..300).prop_map(FeeKind::PerPlace),
        (0_u64..300).prop_map(FeeKind::PerBooking),
        (0_u32..2_000).prop_map(FeeKind::Share),
    ]
}

fn categories() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![2 => Just(Vec::new()), 1 => Just(vec![0]), 1 => Just(vec![1])]
}

fn discount() -> impl Strategy<Value = Discount> {
    prop_oneof![
        prop_oneof![Just(10_000), 0_u32..10_000].prop_map(Discount::Share),
        price().prop_map(Discount::PerPlace),
        price().prop_map(Discount::PerBooking),
    ]
}

fn step() -> impl Strategy<Value = Step> {
    let exchange = (0_usize..4, 0_u32..2, any::<bool>());
    prop_oneof![
        (1_u64..8_000).prop_map(Step::RefundAmount),
        (0_usize..4).prop_map(Step::RefundSeat),
        (0_usize..4).prop_map(Step::ReturnSeat),
        exchange.prop_map(|(seat, category, in_cash)| Step::Exchange { seat, category, in_cash }),
        [price(), price()].prop_map(Step::Reprice),
    ]
}

/// Adds tax lines to sums by the name of the tax.
fn add_taxes(sums: &mut BTreeMap<String, (i64, i64)>, taxes: &[TaxLine]) {
    for line in taxes {
        let sum = sums.entry(line.name.to_string()).or_default();
        *sum = (sum.0 + line.gross, sum.1 + line.tax);
    }
    sums.retain(|_, sum| *sum != (0, 0));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn taxes_fees_discounts_refunds_and_exchanges_add_up_to_the_cent(
        prices in [price(), price()],
        taxes in prop::collection::vec((0_u32..30_000, any::<bool>(), any::<bool>(), categories()), 0..5),
        fees in prop::collection::vec((sum(), any::<bool>(), categories()), 0..3),
        promotion in prop::option::of((discount(), categories())),
        (return_fee, seats, in_cash) in (sum(), 1_u32..6, any::<bool>()),
        steps in prop::collection::vec(step(), 0..8),
    ) {
        let mut office = Office::new(prices);
        let waived = (0..).zip(&fees).filter(|(_, it)| it.1).map(|(at, _)| at).collect();
        let fees = fees.into_iter().map(|(kind, _, categories)| Fee { categories, ..fee(kind) }).collect();
        office.set(TermsCommand::SetWaivableFees { event: EVENT, fees, waived });
        let additional: Vec<u32> = (0..).zip(&taxes).filter(|(_, it)| it.2).map(|(at, _)| at).collect();
        let taxes = (0..).zip(taxes).map(|(at, (rate, included, _, categories)): (u32, _)| {
            Tax { categories, ..tax(&at.to_string(), rate, included) }
        });
        office.set_taxes(taxes.collect(), &additional);
        office.allow_returns(return_fee);
        let mut held = office.hold(&Vec::from_iter(0..seats));
        if let Some((discount, categories)) = promotion.filter(|it| seats > 1 || it.1 != [1]) {
            held = office.promote(discount, &categories);
        }

        let on_top: i64 = held.taxes.iter().filter(|it| !it.included).map(|it| it.tax).sum();
        let listed = held.prices.iter().sum::<u64>();
        prop_assert_eq!(held.total, listed - held.discount + held.fees + on_top.cast_unsigned());
        for line in &held.taxes {
            // Each set of taxes, and each part of a fixed discount, is rounded on its own.
            let exact = (line.gross - line.tax) * i64::from(line.rate);
            prop_assert!((line.tax * 100_000 - exact).abs() <= 400_000, "{line:?}");
        }
        let (tender, amount) =
            if in_cash { (Tender::Cash, round_cash(held.total, 5)) } else { (Tender::Card, held.total) };
        office.sell(tender, amount).unwrap();

        // Taxes that were charged: those of the sale, and those that dearer exchanges added.
        let mut charged = BTreeMap::new();
        add_taxes(&mut charged, &held.taxes);
        for (step, free) in steps.into_iter().zip((10..).step_by(2)) {
            let before = office.view();
            let pick = |seat: usize| before.seats[seat % before.seats.len()];
            let answer = match step {
                Step::RefundAmount(amount) => office.refund_amount(amount),
                Step::RefundSeat(seat) => office.refund_seats(&[pick(seat)]),
                Step::ReturnSeat(seat) => office.give_back(&[pick(seat)]),
                Step::Exchange { seat, category, in_cash } => {
                    let (give, take) = ([pick(seat)], [free + category]);
                    let answer = office.exchange(&give, &take, None).or_else(|dearer| {
                        let cash = sale(Tender::Cash, round_cash(dearer.limit, 5));
                        let paid = if in_cash { cash } else { sale(Tender::Card, dearer.limit) };
                        office.exchange(&give, &take, Some(paid))
                    });
                    let after = office.view();
                    if give[0] % 2 == category {
                        prop_assert_eq!((after.total, &after.taxes), (before.total, &before.taxes));
                    }
                    if after.refunds.len() == before.refunds.len() {
                        let minus = |it: &TaxLine| TaxLine { gross: -it.gross, tax: -it.tax, ..it.clone() };
                        add_taxes(&mut charged, &after.taxes);
                        add_taxes(&mut charged, &Vec::from_iter(before.taxes.iter().map(minus)));
                    }
                    answer
                }
                Step::Reprice(prices) => {
                    office.set(TermsCommand::Reprice { event: EVENT, prices: prices.into() });
                    continue;
                }
            };
            let after = office.view();
            prop_assert!(answer.is_ok() || after == before, "{answer:?}");
            if after.state == BookingState::Confirmed {
                let ledger = after.ledger.unwrap();
                let taxed = after.taxes.iter().map(|line| line.gross).sum::<i64>();
                let taxed = taxed - ledger.tax_overlap.cast_signed();
                prop_assert!(taxed <= after.total.cast_signed() + ledger.cash_rounding.abs());
            }
        }

        prop_assert_eq!(office.world.reloaded().booking(office.id), Some(office.view()));
        office.cancel();
        let last = office.view();
        let money = last.money.as_deref().unwrap();
        let paid: u64 = money.receipts.iter().map(|receipt| receipt.amount).sum();
        prop_assert_eq!(amounts(&last).iter().sum::<u64>() + money.return_fees, paid);
        let mut refunded = BTreeMap::new();
        for refund in &last.refunds {
            add_taxes(&mut refunded, &refund.taxes);
        }
        prop_assert_eq!(refunded, charged);
    }
}
