//! Tests of `src/purchases.rs`.

use std::collections::BTreeSet;

use rowlock_cluster_admin::verify::purchases::{Divided, divided};
use rowlock_proto::BookingId;
use rowlock_proto::v1::{self, PurchaseLink, PurchaseMember};

const LEAD: usize = 0;
const PART: usize = 1;
const MOVED: usize = 2;
const MOVED_AGAIN: usize = 3;

fn id(number: usize) -> BookingId {
    BookingId(number as u128 + 1)
}

/// Returns a purchase in which each booking is the origin of the next. `departures` are the epochs of its two moves.
fn purchase(epochs: [u32; 4], departures: [u32; 2]) -> Vec<PurchaseMember> {
    let mut members = vec![PurchaseMember::default(); epochs.len()];
    for (number, member) in members.iter_mut().enumerate() {
        member.booking = id(number).to_bytes().to_vec().into();
        member.epoch = epochs[number];
    }

    for (number, epoch) in [(PART, 0), (MOVED, departures[0]), (MOVED_AGAIN, departures[1])] {
        let booking = members[number].booking.clone();
        members[number - 1].links.push(PurchaseLink { booking, is_move: number != PART, epoch });
        members[number].origin = members[number - 1].booking.clone();
    }
    members
}

/// Compares the members, each in a shard of its own.
fn round(members: Vec<PurchaseMember>) -> BTreeSet<Divided> {
    let shard = |member| v1::SharesReply { members: vec![member], ..v1::SharesReply::default() };
    divided(&members.into_iter().map(shard).collect::<Vec<_>>())
}

#[track_caller]
fn check(members: Vec<PurchaseMember>, behind: &[usize]) {
    let problems: Vec<String> = round(members).iter().flat_map(Divided::describe).collect();
    let named: Vec<_> = problems.iter().filter_map(|problem| problem.split(' ').nth(1)).collect();
    assert_eq!(named, behind.iter().map(|&number| id(number).to_string()).collect::<Vec<_>>());
}

#[test]
fn purchase_whose_bookings_have_all_changes_is_whole() {
    check(purchase([0, 0, 0, 0], [0, 0]), &[]);
    check(purchase([2, 2, 2, 2], [0, 1]), &[]);
}

#[test]
fn moved_booking_has_the_changes_that_were_made_before_its_moves() {
    check(purchase([2, 2, 0, 0], [2, 0]), &[]);
    check(purchase([2, 2, 2, 0], [1, 2]), &[]);
}

#[test]
fn each_booking_that_is_behind_is_named() {
    check(purchase([1, 0, 1, 1], [0, 0]), &[PART]);
    check(purchase([0, 1, 0, 0], [1, 0]), &[LEAD]);
    check(purchase([2, 2, 0, 0], [1, 0]), &[MOVED, MOVED_AGAIN]);
    check(purchase([2, 2, 2, 0], [1, 0]), &[MOVED_AGAIN]);
    check(purchase([0, 0, 1, 1], [0, 0]), &[LEAD, PART]);
}

#[test]
fn pending_change_is_no_problem() {
    let mut members = purchase([1, 1, 0, 0], [0, 0]);
    members[LEAD].has_pending_change = true;
    check(members, &[]);
}

#[test]
fn change_that_runs_between_two_rounds_gives_different_findings() {
    // The root is read before the change begins, and then after it has finished. The others are read in between.
    let first = round(purchase([0, 1, 0, 0], [0, 0]));
    let second = round(purchase([1, 1, 0, 0], [0, 0]));
    assert!(first.is_disjoint(&second));
}

#[test]
fn bookings_that_do_not_name_each_other_are_separate_purchases() {
    let mut without_link = purchase([0, 1, 1, 1], [0, 0]);
    without_link[LEAD].links.clear();
    check(without_link, &[]);

    let mut without_lead = purchase([0, 1, 1, 0], [0, 0]);
    without_lead.remove(LEAD);
    check(without_lead, &[MOVED_AGAIN]);
}

#[test]
fn change_with_an_open_operation_is_no_problem() {
    let members = purchase([1, 1, 0, 0], [0, 0]);
    let subject = members[LEAD].booking.clone();
    let operations = vec![v1::Operation { subject, ..v1::Operation::default() }];
    assert!(divided(&[v1::SharesReply { members, operations, ..Default::default() }]).is_empty());
}
