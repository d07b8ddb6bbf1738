use super::*;
use crate::provider::PriorRefunds;

fn refund(number: usize, amounts: &[u64]) -> NewRefund {
    NewRefund {
        key: format!("bkg:refund:{number}"),
        intent: "pi_1".to_owned(),
        amount: Some(amounts[number]),
        before: PriorRefunds { refunded: amounts[..number].iter().sum(), charged_back: 0 },
        ..NewRefund::default()
    }
}

fn charge(amount: u64) -> Charge {
    let (currency, refunds) = ("USD".to_owned(), Vec::new());
    Charge { amount, currency, amount_step: 1, refunds, lists_chargebacks: false }
}

impl Charge {
    fn record(&mut self, name: &str, amount: u64, is_effective: bool) -> Entry {
        let id = format!("re_{}", self.refunds.len());
        let entry = Entry { id, name: name.to_owned(), amount, is_effective, ..Entry::default() };
        self.refunds.push(entry.clone());
        entry
    }

    /// Pays like a provider that grants every request. Returns the reference that settles the refund.
    fn pay(&mut self, new: &NewRefund) -> String {
        match self.next_step(new, false) {
            Next::Settle(reference) | Next::Wait(reference) => reference,
            Next::GiveUp(reason) => panic!("given up after {reason}"),
            Next::Request(ask) => {
                let left = self.amount - self.refunded();
                let made = self.record(&new.key, ask.amount.unwrap_or(left), true);
                self.settlement_reference(new, &made).unwrap()
            }
        }
    }
}

#[test]
fn manual_refund_is_deducted() {
    let amounts = [8_000, 8_000];
    let mut charge = charge(16_000);
    charge.record("", 5_000, true);
    assert_eq!(charge.pay(&refund(0, &amounts)), "re_1, the rest refunded elsewhere");
    assert_eq!(charge.refunded(), 8_000);
    assert_eq!(charge.pay(&refund(1, &amounts)), "re_2");
    assert_eq!(charge.refunded(), 16_000);
    // A charge that came too late gets a full refund, which pays nothing here because nothing is left.
    let key = "bkg:pi_1:late".to_owned();
    let late =
        NewRefund { key, amount: None, before: PriorRefunds::default(), ..refund(0, &amounts) };
    assert_eq!(charge.pay(&late), ELSEWHERE);
}

#[test]
fn p6_refunds_mixed_with_manual_refunds_never_exceed_the_decided_amount() {
    const ORDERS: [[usize; 3]; 6] =
        [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];
    const MANUAL_REFUNDS: [u64; 4] = [0, 40, 80, 140];
    let amounts: [u64; 3] = [81, 53, 65];
    let decided: u64 = amounts.iter().sum();
    let ways = [1, 20].into_iter().flat_map(|amount_step| ORDERS.map(|order| (amount_step, order)));
    for (amount_step, order) in ways {
        for mix in 0..MANUAL_REFUNDS.len().pow(3) {
            let (mut charge, mut rest) = (Charge { amount_step, ..charge(240) }, mix);
            for number in order {
                let manual = MANUAL_REFUNDS[rest % MANUAL_REFUNDS.len()]
                    .min(charge.amount - charge.refunded());
                rest /= MANUAL_REFUNDS.len();
                if manual > 0 {
                    charge.record("by hand", manual, true);
                }
                let (before, new) = (charge.refunded(), refund(number, &amounts));
                let reference = charge.pay(&new);
                let after = charge.refunded();
                assert!(after == before || after <= decided, "{order:?} {mix}: {charge:?}");
                assert!(after.is_multiple_of(amount_step), "{order:?} {mix}: {charge:?}");
                // A repeated request pays nothing, and returns the same reference.
                assert_eq!((charge.pay(&new), charge.refunded()), (reference, after));
            }
            let payable = decided - decided % amount_step;
            assert!(charge.refunded() >= payable, "{order:?} {mix}: {charge:?}");
        }
    }
}

#[test]
fn remainder_uses_a_new_key_after_the_first_is_refused() {
    let (new, mut charge) = (refund(0, &[8_000]), charge(16_000));
    let ask = |charge: &Charge, refused| match charge.next_step(&new, refused) {
        Next::Request(ask) => (ask.amount, ask.key, ask.is_remainder),
        other => panic!("no request: {other:?}"),
    };
    let key = |end: &str| format!("bkg:refund:0{end}");
    assert_eq!(ask(&charge, false), (Some(8_000), key(""), false));
    charge.record("", 5_000, true);
    assert_eq!(ask(&charge, false), (Some(3_000), key(""), true));
    assert_eq!(ask(&charge, true), (Some(3_000), key(":rest:3000"), true));
    charge.record(&new.key, 3_000, false);
    assert_eq!(ask(&charge, false), (Some(3_000), key(":1"), true));
}

/// PayPal lists chargebacks with the refunds, and the log deducts them from what is refunded.
#[test]
fn chargeback_does_not_count_as_a_manual_refund() {
    let mut new = refund(0, &[8_000]);
    new.before.charged_back = 8_000;
    let mut charge = Charge { lists_chargebacks: true, ..charge(16_000) };
    charge.record("", 8_000, true);
    assert_eq!(charge.pay(&new), "re_1");
    assert_eq!(charge.refunded(), 16_000);
}

#[test]
fn unpayable_fractions_are_added_to_a_later_refund() {
    let mut charge = Charge { amount_step: 100, ..charge(8_100) };
    let amounts = [4_050, 40, 3_910, 100];
    let expected = [("re_0", 4_000), ("nothing to pay", 4_000), ("re_1", 8_000), ("re_2", 8_100)];
    for (number, (reference, gone)) in expected.into_iter().enumerate() {
        assert_eq!(charge.pay(&refund(number, &amounts)), reference);
        assert_eq!(charge.refunded(), gone);
    }
}

#[test]
fn pending_refund_is_neither_settled_nor_requested_again() {
    let new = NewRefund {
        key: "b:refund:0".to_owned(),
        intent: "pi_1".to_owned(),
        amount: Some(500),
        ..NewRefund::default()
    };
    let entry = |is_effective, is_pending| {
        let (id, name) = ("re_1".to_owned(), new.key.clone());
        Entry { id, name, amount: 500, is_effective, is_pending, ..Entry::default() }
    };
    let charge = |refunds| Charge {
        amount: 500,
        currency: "USD".to_owned(),
        amount_step: 1,
        refunds,
        lists_chargebacks: false,
    };
    assert_eq!(
        charge(vec![entry(true, true)]).next_step(&new, false),
        Next::Wait("re_1".to_owned())
    );
    let made = charge(Vec::new()).settlement_reference(&new, &entry(true, true));
    assert!(matches!(made, Err(Error::Pending(id)) if id == "re_1"));
    assert_eq!(
        charge(vec![entry(true, false)]).next_step(&new, false),
        Next::Settle("re_1".to_owned())
    );
    // Stripe gives up after 45 days: then the refund is owed as before.
    let Next::Request(ask) = charge(vec![entry(false, false)]).next_step(&new, false) else {
        panic!("it has to be asked for anew")
    };
    assert_eq!((ask.amount, ask.key.as_str()), (Some(500), "b:refund:0:1"));
}

#[test]
fn p6_lost_refund_with_the_same_key_counts_only_with_its_amount() {
    let mut charge = charge(240);
    charge.record("bkg:refund:0", 80, true);
    charge.record("bkg:refund:1", 80, true);
    let whole = NewRefund { is_last: true, ..refund(0, &[240]) };
    let Next::Request(ask) = charge.next_step(&whole, false) else { panic!("80 are owed") };
    assert_eq!((ask.amount, ask.key.as_str()), (Some(80), "bkg:refund:0:1"));
    charge.pay(&whole);
    assert!(matches!(charge.next_step(&whole, false), Next::Settle(_)));
    assert_eq!(charge.refunded(), 240);
}

#[test]
fn p6_lost_refund_recorded_under_another_number_pays_only_that_one() {
    let mut charge = charge(240);
    charge.record("bkg:refund:1", 80, true);
    let new = |it| NewRefund { recorded: vec![("re_0".to_owned(), 0)], ..refund(it, &[80, 80]) };
    assert_eq!((charge.pay(&new(0)).as_str(), charge.refunded()), ("re_0", 80));
    assert_eq!((charge.pay(&new(1)).as_str(), charge.refunded()), ("re_1", 160));
    assert_eq!((charge.pay(&new(1)).as_str(), charge.refunded()), ("re_1", 160));
}

#[test]
fn p6_owed_refunds_of_shares_total_the_decided_amount_in_either_order() {
    let prefix = |at: usize| format!("bkg{at}:refund:");
    let share = |at: usize, is_second: bool| NewRefund {
        key: prefix(at) + "0",
        amount: Some(4_050),
        shared: Some(SharedCharge {
            own: prefix(at),
            others: vec![prefix(1 - at)],
            charged_back: 0,
            earlier_amount: if is_second { 4_050 } else { 0 },
            earlier_names: Vec::from_iter(is_second.then(|| prefix(1 - at) + "0")),
        }),
        ..NewRefund::default()
    };
    // In the last order, the later refund is settled first, and then precedes the other.
    let orders = [[(0, false), (1, true)], [(1, true), (0, false)], [(1, true), (0, true)]];
    for (order, manual) in orders.into_iter().flat_map(|it| [(it, 0), (it, 3_000), (it, 5_000)]) {
        let mut charge = Charge { amount_step: 100, ..charge(16_000) };
        charge.record("", manual, true);
        for (at, is_second) in order.repeat(2) {
            let reference = charge.pay(&share(at, is_second));
            assert!(manual > 0 || !reference.contains(ELSEWHERE), "{reference}");
        }
        assert_eq!(charge.refunded(), 8_100, "{order:?}, {manual}");
    }
}

#[test]
fn refund_is_given_up_after_three_failures_unless_it_was_paid_manually() {
    let (new, mut charge) = (refund(0, &[8_000]), charge(16_000));
    for key in ["bkg:refund:0", "bkg:refund:0:1", "bkg:refund:0:2"] {
        let Next::Request(ask) = charge.next_step(&new, false) else { panic!("{key} is unused") };
        assert_eq!(ask.key, key);
        charge.record(&new.key, 8_000, false);
    }
    charge.refunds[2].failure_reason = "lost_or_stolen_card".to_owned();
    assert_eq!(charge.next_step(&new, false), Next::GiveUp("lost_or_stolen_card".to_owned()));

    charge.record("by hand", 8_000, true);
    assert_eq!(charge.next_step(&new, false), Next::Settle(ELSEWHERE.to_owned()));
}

#[test]
fn p6_failed_refund_deducts_only_the_manual_refunds_that_no_later_one_has_deducted() {
    let amounts = [8_000, 8_000];
    for (before_failure, after_failure) in [(5_000, 0), (8_000, 0), (5_000, 2_000), (0, 8_000)] {
        let mut charge = charge(16_000);
        charge.pay(&refund(0, &amounts));
        charge.record("by hand", before_failure, true);
        let later = charge.pay(&refund(1, &amounts));

        charge.refunds[0].is_effective = false;
        charge.record("by hand", after_failure, true);
        let again = NewRefund {
            recorded: later.split(", ").map(|id| (id.to_owned(), 1)).collect(),
            deducting_later: Vec::from_iter(has_deducted(&later).then_some((1, 8_000))),
            ..refund(0, &amounts)
        };
        for _ in 0..2 {
            charge.pay(&again);
            assert_eq!(charge.refunded(), 16_000, "{before_failure} {after_failure}");
        }
    }
}
