//! Tests of `src/chargebacks.rs`.

use rowlock_cluster_admin::verify::chargebacks::divided;
use rowlock_proto::BookingId;
use rowlock_proto::v1::{self, ChargebackPart, PurchaseLink, PurchaseMember};
use rowlock_proto::wire::IntoWire as _;

/// A date's part of the chargeback, and the money that it keeps.
#[derive(Clone, Copy)]
enum Date {
    Standing(u64),
    Reversed,
    Keeps(u64),
}
use Date::{Keeps, Reversed, Standing};

fn id(number: usize) -> BookingId {
    BookingId(number as u128 + 1)
}

/// Returns the dates of one payment, the lead first.
fn payment(dates: &[Date]) -> v1::SharesReply {
    let mut members = vec![PurchaseMember::default(); dates.len()];
    for (number, &date) in dates.iter().enumerate() {
        let part =
            |amount, is_reversed| ChargebackPart { reference: "arn".into(), amount, is_reversed };
        members[number].booking = id(number).into_wire();
        match date {
            Standing(amount) => members[number].chargebacks.push(part(amount, false)),
            Reversed => members[number].chargebacks.push(part(800, true)),
            Keeps(amount) => members[number].kept = amount,
        }

        if number > 0 {
            members[number].origin = id(0).into_wire();
            let link = PurchaseLink { booking: id(number).into_wire(), ..PurchaseLink::default() };
            members[0].links.push(link);
        }
    }
    v1::SharesReply { members, ..v1::SharesReply::default() }
}

#[track_caller]
fn check(shard: v1::SharesReply, behind: &[usize]) {
    let found = Vec::from_iter(divided(&[shard]).into_iter().flat_map(|it| it.behind));
    assert_eq!(found, Vec::from_iter(behind.iter().copied().map(id)));
}

#[test]
fn chargeback_on_all_dates_that_had_money_is_whole() {
    check(payment(&[Keeps(800), Keeps(800)]), &[]);
    check(payment(&[Standing(800), Standing(800), Keeps(0)]), &[]);
    check(payment(&[Keeps(800), Keeps(800), Standing(1)]), &[]);
}

#[test]
fn dates_that_lack_a_chargeback_are_named() {
    check(payment(&[Standing(800), Keeps(800), Keeps(800)]), &[1, 2]);
    check(payment(&[Keeps(800), Standing(800)]), &[0]);
}

#[test]
fn dates_that_lack_a_reversal_are_named() {
    check(payment(&[Reversed, Standing(800), Keeps(800)]), &[1]);
    check(payment(&[Reversed, Reversed, Keeps(800)]), &[]);
}

#[test]
fn chargeback_that_is_under_way_is_no_problem() {
    let mut shard = payment(&[Standing(800), Keeps(800)]);
    shard.operations.push(v1::Operation { subject: id(0).into_wire(), ..v1::Operation::default() });
    check(shard, &[]);
}
