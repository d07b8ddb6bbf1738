//! Changes of the seating plan, mixed into the histories of every kind of sale.

use rowlock_types::MapChange;

use super::eviction::check_eviction;
use super::histories::{Histories, compare_histories};
use super::*;

/// The differences of a plan from the first one.
#[derive(Clone, Debug)]
pub(super) struct PlanEdit {
    event_no: usize,
    /// Seats of a new row, which is the best. `None` keeps those that were added before.
    added: Option<usize>,
    recategorised: Option<usize>,
    /// The last row becomes the first.
    moves_row: bool,
    lawn: (usize, u32),
    removed: BTreeSet<u32>,
    /// The edit began with the first plan, whatever has happened since.
    is_stale: bool,
    key: Option<u64>,
}

prop_compose! {
    fn plan_op()(
        event_no in prop_oneof![5 => Just(0_usize), 1 => Just(1)],
        added in prop::option::weighted(0.4, 0_usize..5),
        recategorised in prop::option::weighted(0.4, 0..SEATS as usize),
        moves_row in any::<bool>(),
        lawn in (prop_oneof![6 => Just(1_usize), 1 => Just(0)], 0..LAWN + 4),
        removed in prop::collection::btree_set(0..=SEATS, 0..2),
        is_stale in prop::bool::weighted(0.1),
        key in prop::option::weighted(0.2, 2_000_u64..2_004),
    ) -> Op {
        Op::Plan(PlanEdit { event_no, added, recategorised, moves_row, lawn, removed, is_stale, key })
    }
}

impl PlanEdit {
    fn plan(&self, current: &SeatingPlan) -> SeatingPlan {
        let mut plan = SeatingPlan { areas: vec![self.lawn], ..hall::plan() };
        let added = self.added.unwrap_or(current.seats.len() - plan.seats.len());
        let first = plan.seat_info[0];
        for x_mm in (0..).step_by(500).take(added) {
            plan.seats.push(0);
            plan.seat_info.push(SeatInfo {
                section: 2,
                row: 3,
                stretch: 6,
                x_mm,
                y_mm: -200,
                ..first
            });
        }
        if let Some(seat) = self.recategorised {
            plan.seats[seat] ^= 1;
        }
        for seat in plan.seat_info.iter_mut().filter(|it| self.moves_row && it.row == 2) {
            seat.y_mm = -100;
        }
        for at in 1..plan.seats.len() {
            let (before, seat) = (plan.seat_info[at - 1], plan.seat_info[at]);
            let is_beside = (before.row, before.kind, before.x_mm + 500, plan.seats[at - 1])
                == (seat.row, seat.kind, seat.x_mm, plan.seats[at]);
            plan.seat_info[at].stretch = before.stretch + u32::from(!is_beside);
        }
        plan
    }
}

fn hash(plan: &SeatingPlan) -> SeatMapHash {
    SeatMapHash(Sha256::digest(hall::map_of(plan)).into())
}

pub(super) fn command(
    event_no: usize,
    from: &SeatingPlan,
    to: &SeatingPlan,
    removed: Vec<u32>,
) -> CommandKind {
    let change = Box::new(MapChange { from: hash(from), to: hash(to), removed });
    CommandKind::ReplaceMap { event: event_id(event_no), change }
}

impl Harness {
    /// Uploads the edited map, and returns the request that changes to it.
    pub(super) fn upload_plan(&mut self, stamp_ms: u64, edit: PlanEdit) -> Request {
        let current = self.model.events[edit.event_no].plan();
        let to = Box::new(edit.plan(&current));
        let (map, data) = (hash(&to), hall::map_of(&to));
        self.model.tick(stamp_ms);
        let put = CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data };
        assert_eq!(self.apply(stamp_ms, SYSTEM, 0, put), Ok(Reply::Done));
        self.close_channels(stamp_ms);
        let from = Box::new(if edit.is_stale { hall::plan() } else { current });
        let (event_no, removed) = (edit.event_no, Vec::from_iter(edit.removed));
        let request = Request::ChangePlan { event_no, from, to, removed };
        match edit.key {
            Some(key) => Request::Idempotent { key, request: Box::new(request) },
            None => request,
        }
    }
}

pub(super) fn plan_history() -> Histories {
    let sales = prop_oneof![
        history(),
        payments::payment_history(),
        waitlists::waitlist_history(),
        terms::terms_history(),
        terms::presale_history(),
        terms::multi_day_history(),
        moves::move_history(),
        retention::retention_history(),
        grace_periods::grace_history(),
    ];
    ops::with_inserted(sales, plan_op())
}

#[test]
fn p1_p4_p6_random_plan_changes_match_the_model() {
    compare_histories(0x91a4, 300_000, plan_history);
}

#[test]
fn plan_changes_alike_on_a_replica_that_evicts_and_crashes() {
    check_eviction(200, &plan_history());
}

#[test]
fn p1_p11_plan_changes_under_season_tickets_match_the_model() {
    let history = || ops::with_inserted(orders::seasons::season_history(), plan_op());
    compare_histories(0x91a5, 100_000, history);
}
