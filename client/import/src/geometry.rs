//! Finds the order of seats and rows from their positions. All arithmetic is in integers.
//!
//! The inventory takes seats that follow each other in a row for neighbours, and finds aisles by the row's usual
//! distance. In a row that is out of order, it would sell seats together that are far apart.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::numbering::{self, Key, Verdict};

/// A position in millimetres.
pub(crate) type Point = (i32, i32);
type Vector = (i128, i128);

/// Rows whose depths differ by less are side by side.
const LEVEL_MM: i128 = 200;
/// No seat fits between two that are at most this many quarters of the shortest step apart.
const CLOSE_FOURTHS: u64 = 7;

fn vector(from: Point, to: Point) -> Vector {
    (i128::from(to.0) - i128::from(from.0), i128::from(to.1) - i128::from(from.1))
}

fn dot(a: Vector, b: Vector) -> i128 {
    a.0 * b.0 + a.1 * b.1
}

fn cross(a: Vector, b: Vector) -> i128 {
    a.0 * b.1 - a.1 * b.0
}

fn distance(a: Point, b: Point) -> u64 {
    let square = |a: i32, b: i32| u64::from(a.abs_diff(b)).pow(2);
    (square(a.0, b.0) + square(a.1, b.1)).isqrt()
}

/// Returns the indexes of a row's seats from one end to the other, or `None` if they are in that order already.
///
/// The right order is the shortest walk past all seats. A row is straight, curved or a ring, so only a few walks need
/// to be compared.
pub(crate) fn seat_order<'a>(
    points: &[Point],
    labels: impl Iterator<Item = &'a str>,
) -> Option<Vec<usize>> {
    let chord = vector(*points.first()?, *points.last()?);
    if points.windows(2).all(|two| dot(vector(two[0], two[1]), chord) > 0) {
        return None;
    }

    // Seats with the same position, such as those of a range, stay in the order of their labels.
    let keys = Vec::from_iter(labels.map(Key::of));
    let by_label = numbering::sorted(&keys);
    let steps = |order: &[usize]| {
        Vec::from_iter(order.windows(2).map(|two| distance(points[two[0]], points[two[1]])))
    };
    let length = |order: &[usize]| steps(order).into_iter().sum::<u64>();
    let (straight, round) = (along_line(points, &by_label), around_centre(points, &by_label));
    let best = [by_label, straight, round].into_iter().min_by_key(|order| length(order))?;

    // A seat in a wrong place costs a whole step, so less than half of one is rounding.
    let shortest_step = steps(&best).into_iter().min()?;
    let listed = Vec::from_iter(0..points.len());
    let is_short = length(&listed) <= length(&best) + shortest_step / 2;

    // A box with two seats behind two others has no one right order. Any is good that never leaps over a seat.
    let is_close = steps(&listed).into_iter().all(|step| step * 4 <= shortest_step * CLOSE_FOURTHS);
    let labels_object = || numbering::judge_seats(&keys, &BTreeSet::new()).is_disorder();
    if (is_short || is_close) && (shortest_step > 0 || !labels_object()) {
        return None;
    }
    Some(rising(best, &keys)).filter(|order| *order != listed)
}

/// Sorts points along the line between the two that are farthest apart.
fn along_line(points: &[Point], by_label: &[usize]) -> Vec<usize> {
    let farthest = |from: Point| {
        points.iter().copied().max_by_key(|&it| (distance(from, it), it)).unwrap_or(from)
    };
    let end = farthest(points[by_label[0]]);
    let direction = vector(end, farthest(end));

    let mut order = by_label.to_vec();
    order.sort_by_key(|&index| dot(vector(end, points[index]), direction));
    order
}

/// Sorts points by their angle around their centre, beginning after the widest opening.
fn around_centre(points: &[Point], by_label: &[usize]) -> Vec<usize> {
    let count = points.len() as i128;
    let sum = |part: fn(&Point) -> i32| points.iter().map(|it| i128::from(part(it))).sum::<i128>();
    let centre = (sum(|it| it.0).div_euclid(count), sum(|it| it.1).div_euclid(count));
    let ray = |index: usize| {
        let (x, y) = points[index];
        (i128::from(x) - centre.0, i128::from(y) - centre.1)
    };

    // The cross product orders rays only within half a turn, and says nothing of the centre itself.
    let half = |(x, y): Vector| (y, x).cmp(&(0, 0));
    let mut order = by_label.to_vec();
    order.sort_by(|&a, &b| {
        let (a, b) = (ray(a), ray(b));
        half(a).cmp(&half(b)).then_with(|| 0.cmp(&cross(a, b)))
    });

    let opening_before = |&at: &usize| {
        let previous = (at + order.len() - 1) % order.len();
        distance(points[order[previous]], points[order[at]])
    };
    let start = (0..order.len()).max_by_key(opening_before).unwrap_or(0);
    order.rotate_left(start);
    order
}

/// Turns an order round if its labels mostly count down.
fn rising(mut order: Vec<usize>, keys: &[Key<'_>]) -> Vec<usize> {
    let falls = order.windows(2).filter(|two| keys[two[0]] > keys[two[1]]).count();
    if falls * 2 >= order.len() {
        order.reverse();
    }
    order
}

/// Returns the indexes of a section's rows from front to back, or `None` if they are in that order already. The seats
/// of each row must be in order.
pub(crate) fn row_order(rows: &[Vec<Point>], keys: &[Key<'_>]) -> Option<Vec<usize>> {
    let middles = Vec::from_iter(rows.iter().map(|row| row[row.len() / 2]));
    let (_, longest) =
        rows.iter().enumerate().min_by_key(|(at, it)| (Reverse(it.len()), keys[*at]))?;
    let (start, end) = (*longest.first()?, *longest.last()?);

    // Rows of one seat have no direction, and are taken to run across the plan.
    let (across, width) = match distance(start, end) {
        0 => ((1, 0), 1),
        width => (vector(start, end), i128::from(width)),
    };
    let depth = |index: usize| cross(across, vector(start, middles[index])) / width;
    let is_by_depth = |order: &[usize]| {
        let steps = || order.windows(2).map(|two| depth(two[1]) - depth(two[0]));
        steps().all(|it| it > -LEVEL_MM) || steps().all(|it| it < LEVEL_MM)
    };

    // The end of a curved row can lie further forward than the middle of the row before it, so labels that count up
    // are not overruled.
    let (verdict, mut order) = (numbering::judge_rows(keys), numbering::sorted(keys));
    if verdict == Verdict::Unsorted && is_by_depth(&order) {
        return Some(order);
    }
    if verdict == Verdict::Counted || is_by_depth(&Vec::from_iter(0..rows.len())) {
        return None;
    }
    order.sort_by_key(|&index| depth(index));
    Some(rising(order, keys))
}

/// Rearranges `items` so that the one at `order[0]` comes first.
pub(crate) fn rearrange<T>(items: &mut Vec<T>, order: &[usize]) {
    let mut old = Vec::from_iter(items.drain(..).map(Some));
    items.extend(order.iter().filter_map(|&index| old[index].take()));
}
