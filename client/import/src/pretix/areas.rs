//! Converts a plan's areas to standing areas. In the pretix format an area is just a drawing, but some have a capacity.

use std::collections::BTreeMap;

use rowlock_proto::seat_map::Area;

use super::{UNIT_MM, file};
use crate::companion::CAPACITY_MAX;
use crate::to_mm;

/// Default side length of an area that has no outline, in plan units.
const SIDE: f64 = 200.0;

/// Returns the number of places in an area; `None` if it is only a drawing.
pub(super) fn capacity(area: &file::Area) -> Option<u32> {
    let of_standing = area.standing.0.as_ref().map(|standing| standing.capacity);
    of_standing.or(area.capacity.0).filter(|&places| places > 0)
}

/// Converts a drawing to a standing area. Returns `None` if it has no capacity, and `Some(Err(reason))` if it has one
/// but can't be sold.
pub(super) fn to_standing_area(
    zone: (&str, (f64, f64)),
    area: &file::Area,
    categories: &BTreeMap<String, u8>,
) -> Option<Result<Area, String>> {
    let standing = area.standing.0.as_ref();
    let capacity = capacity(area)?;
    let text = area.text.as_ref().and_then(|text| text.text.as_deref()).map(str::trim);
    let name = text.filter(|text| !text.is_empty()).unwrap_or(zone.0).to_owned();
    let category = standing.and_then(|it| it.category.as_ref()).or(area.category.0.as_ref());
    let category = match category {
        Some(named) => categories.get(named).copied(),
        None if categories.len() == 1 => Some(0),
        None => None,
    };
    let outline = bounding_box_mm(zone.1, area);
    Some(match (category, outline) {
        (None, _) => Err(format!(
            "the standing area '{name}' for {capacity} people has no category of the plan: a companion can say it"
        )),
        (_, None) => Err(format!("the standing area '{name}' is too far out")),
        _ if capacity > CAPACITY_MAX || name.is_empty() => Err(format!(
            "the standing area '{name}' for {capacity} people needs a name, and at most {CAPACITY_MAX} places"
        )),
        (Some(category), Some(((x_mm, y_mm), (width_mm, height_mm)))) => {
            Ok(Area { name, category, capacity, x_mm, y_mm, width_mm, height_mm })
        }
    })
}

/// Returns the upper left corner and the size of an area's bounding box, in millimetres.
fn bounding_box_mm(zone_at: (f64, f64), area: &file::Area) -> Option<((i32, i32), (u32, u32))> {
    let at = area.position.0.unwrap_or_default().or_zero();
    let ((left, top), (width, height)) = bounding_box(area);
    let mm = |units: f64| to_mm(units * UNIT_MM);
    let corner = (mm(zone_at.0 + at.0 + left)?, mm(zone_at.1 + at.1 + top)?);
    let side = |units: f64| mm(units).and_then(|mm| u32::try_from(mm).ok());
    Some((corner, (side(width)?, side(height)?)))
}

/// Returns the upper left corner and the size of an area's bounding box, in plan units relative to the area's position.
fn bounding_box(area: &file::Area) -> ((f64, f64), (f64, f64)) {
    let size =
        area.rectangle.0.unwrap_or(file::Size { width: area.width.0, height: area.height.0 });
    if let Some(size) = size.width.zip(size.height) {
        return ((0.0, 0.0), size);
    }
    let round = area.circle.0.map(|circle| (circle.radius, circle.radius));
    if let Some((x, y)) = round.or(area.ellipse.0.map(|ellipse| ellipse.radius.or_zero())) {
        return ((-x, -y), (x * 2.0, y * 2.0));
    }
    let points = area.polygon.0.iter().flat_map(|polygon| &polygon.points).map(|it| it.or_zero());
    let (xs, ys): (Vec<_>, Vec<_>) = points.unzip();
    let ends = |line: &[f64]| {
        let least = line.iter().copied().reduce(f64::min)?;
        Some((least, line.iter().copied().reduce(f64::max)? - least))
    };
    match (ends(&xs), ends(&ys)) {
        (Some((left, width)), Some((top, height))) => ((left, top), (width, height)),
        _ => ((0.0, 0.0), (SIDE, SIDE)),
    }
}
