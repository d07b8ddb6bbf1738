//! A compact seat map encoding for the script that draws it (`web/shop/hall.js`).
//!
//! Positions are in centimetres, delta-encoded within each row. Regular seat numbering, and flags
//! and categories that a whole row shares, are written once. 20,000 seats take about 30 kB on the
//! wire.

use std::iter::once;

use api_app::access;
use api_app::app::App;
use api_app::layout::Layout;
use api_base::problem::Problem;
use api_http::cache::{self, CachePolicy};
use api_http::{Path, gzip};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::{IntoResponse, Response};
use flate2::Compression;
use rowlock_client::types::Event;
use rowlock_proto::seat_map::{Row, SeatMap};
use serde::Serialize;

use crate::session::visitor::Visitor;

const MM: i32 = 10;

#[derive(Serialize)]
struct HallView<'a> {
    /// The name and colour of each category.
    categories: Vec<(&'a str, String)>,
    focus: Option<(i32, i32)>,
    /// Each standing area as name, category, capacity, left, top, width and height.
    areas: Vec<(&'a str, u8, u32, i32, i32, u32, u32)>,
    sections: Vec<SectionView<'a>>,
}

#[derive(Serialize)]
struct SectionView<'a> {
    name: &'a str,
    rows: Vec<RowView<'a>>,
}

/// A row of seats as its label, x deltas, y deltas, seat numbers, categories, and flags if there are any.
#[derive(Serialize)]
struct RowView<'a>(&'a str, Vec<i32>, Vec<i32>, Numbers<'a>, Vec<u8>, Option<Vec<u8>>);

#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Numbers<'a> {
    /// Evenly spaced seat numbers: the first number, and the step from each to the next.
    Counted(u32, i64),
    Named(Vec<&'a str>),
}

impl<'a> Numbers<'a> {
    pub fn of(labels: Vec<&'a str>) -> Self {
        let read = |label: &&str| {
            let number: Option<u32> = label.parse().ok();
            // A non-canonical number, such as 007, is treated as a name.
            number.filter(|number| number.to_string() == **label)
        };
        let numbers: Option<Vec<u32>> = labels.iter().map(read).collect();
        let Some([first, rest @ ..]) = numbers.as_deref() else { return Self::Named(labels) };
        let step = rest.first().map_or(1, |second| i64::from(*second) - i64::from(*first));
        let mut pairs = numbers.iter().flatten().zip(rest);
        if pairs.all(|(one, next)| i64::from(*next) - i64::from(*one) == step) {
            Self::Counted(*first, step)
        } else {
            Self::Named(labels)
        }
    }
}

/// Converts positions to centimetres and delta-encodes them.
pub fn delta_encode(positions: impl Iterator<Item = i32> + Clone) -> Vec<i32> {
    let positions = positions.map(|mm| mm / MM);
    let before = once(0).chain(positions.clone());
    positions.zip(before).map(|(now, before)| now - before).collect()
}

impl<'a> RowView<'a> {
    fn of(row: &'a Row) -> Self {
        let seats = &row.seats;
        let mut categories: Vec<u8> = seats.iter().map(|seat| seat.category).collect();
        if categories.windows(2).all(|pair| pair[0] == pair[1]) {
            categories.truncate(1);
        }
        let has_flags = seats.iter().any(|seat| seat.flags != 0);
        Self(
            &row.label,
            delta_encode(seats.iter().map(|seat| seat.x_mm)),
            delta_encode(seats.iter().map(|seat| seat.y_mm)),
            Numbers::of(seats.iter().map(|seat| seat.label.as_str()).collect()),
            categories,
            has_flags.then(|| seats.iter().map(|seat| seat.flags).collect()),
        )
    }
}

impl<'a> HallView<'a> {
    fn of(map: &'a SeatMap) -> Self {
        let categories = map.categories.iter();
        let sections = map.sections.iter();
        Self {
            categories: categories.map(|it| (&*it.name, format!("#{:06x}", it.colour))).collect(),
            focus: map.focus_mm.map(|(x, y)| (x / MM, y / MM)),
            areas: map
                .areas
                .iter()
                .map(|it| {
                    let (width, height) = (it.width_mm / 10, it.height_mm / 10);
                    let (x, y) = (it.x_mm / MM, it.y_mm / MM);
                    (&*it.name, it.category, it.capacity, x, y, width, height)
                })
                .collect(),
            sections: sections
                .map(|it| SectionView {
                    name: &it.name,
                    rows: it.rows.iter().map(RowView::of).collect(),
                })
                .collect(),
        }
    }
}

/// Returns the URL of an event's seat map. The URL contains the map's hash, so browsers can cache
/// the response indefinitely.
pub(crate) fn path(event: &Event) -> String {
    format!("/events/{}/hall/{}", event.id, event.spec.map)
}

pub(crate) async fn show(
    app: App,
    visitor: Visitor,
    Path((id, hash)): Path<(String, String)>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let event = access::cached_visible_event(&app, &id, visitor.caller.as_ref()).await?;
    let mut map = event.spec.map;
    if hash != map.to_string() {
        // The page may be newer than the cache.
        map = access::visible_event(&app, &id, visitor.caller.as_ref()).await?.value.spec.map;
    }
    if hash != map.to_string() {
        return Err(Problem::page_not_found());
    }
    let layout = app.layout(event.id.slot(), map).await?;
    let is_gzipped = gzip::is_accepted(&headers);
    let cache_key = format!("{map}-hall{}", if is_gzipped { "-gzip" } else { "" });
    let draw = move || {
        let hall = to_json(&layout)?;
        Ok(if is_gzipped { gzip::compress(&hall, Compression::best()) } else { hall })
    };
    let drawn = app.seat_map_cache.get(&cache_key, draw).await?;
    let mut response = ([(header::CONTENT_TYPE, "application/json")], drawn).into_response();
    if is_gzipped {
        gzip::mark(&mut response);
    }

    // The embed reads it. Browsers show a response to other origins only if it was asked for without cookies.
    let any = HeaderValue::from_static("*");
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, any);
    Ok(cache::apply_to_file(&headers, response, &format!("\"{map}-hall\""), CachePolicy::Forever))
}

pub fn to_json(layout: &Layout) -> serde_json::Result<Vec<u8>> {
    serde_json::to_vec(&HallView::of(&layout.map))
}
