//! The seat map of a venue or an event, as SVG or JSON.

use std::fmt::Write as _;

use api_app::access::{self, find};
use api_app::app::{App, Call};
use api_app::identity::caller::Caller;
use api_app::layout::Layout;
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::Path;
use api_http::cache::{self, CachePolicy};
use api_http::path::BASE;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use rowlock_client::types::{EventId, SeatMapHash, Slot, VenueId};
use rowlock_proto::seat_map::{Shape, flag};
use serde::Serialize;
use utoipa::ToSchema;

use crate::endpoint::endpoints;
use crate::schema::values;

endpoints! {
    get: Anyone, AnyKey, NoBody, Safe, session: Cached;
    of_event: Viewer, AnyKey, NoBody, Safe, session: Cached;
}

const SEAT_RADIUS_MM: u32 = 90;

#[derive(Serialize, ToSchema)]
#[schema(as = SeatMapView)]
pub(crate) struct MapView<'a> {
    width: u32,
    height: u32,
    categories: Vec<CategoryView<'a>>,
    /// The point that the audience faces, such as the stage.
    #[serde(skip_serializing_if = "Option::is_none")]
    focus: Option<FocusView>,
    sections: Vec<SectionView<'a>>,
    areas: Vec<AreaView<'a>>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = MapFocusView)]
struct FocusView {
    x: i32,
    y: i32,
}

/// A standing area of an event.
#[derive(Serialize, ToSchema)]
#[schema(as = MapAreaView)]
struct AreaView<'a> {
    name: &'a str,
    category: &'a str,
    capacity: u32,
    x: i32,
    y: i32,
    width: u32,
    height: u32,
}

#[derive(Serialize, ToSchema)]
#[schema(as = MapCategoryView)]
struct CategoryView<'a> {
    name: &'a str,
    colour: String,
}

#[derive(Serialize, ToSchema)]
#[schema(as = MapSectionView)]
struct SectionView<'a> {
    name: &'a str,
    rows: Vec<RowView<'a>>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = MapRowView)]
struct RowView<'a> {
    label: &'a str,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    table: bool,
    seats: Vec<SeatView<'a>>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = MapSeatView)]
struct SeatView<'a> {
    seat_number: &'a str,
    x: i32,
    y: i32,
    category: &'a str,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    wheelchair: bool,
    /// True if the seat is for the companion of a wheelchair user.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    companion: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    restricted_view: bool,
}

/// Get the seat map of a venue.
///
/// As JSON with positions in millimetres, or as SVG with `?format=svg`.
#[utoipa::path(get, path = "/venues/{venueId}/seat-map", tag = "venues",
    params(("format" = Option<values::SeatMapFormat>, Query, description = "json by default, or svg if the Accept header asks for it"),
        ("map" = Option<String>, Query, description = "The map's hash: the answer then never changes, and can be cached"),
        ("If-None-Match" = Option<String>, Header, description = "The ETag of an earlier answer")),
    responses((status = 200, description = "The map", content(
            (MapView<'_> = "application/json"), (String = "image/svg+xml"))),
        (status = 304, description = "Not modified")))]
pub(crate) async fn get(
    Call { app, .. }: Call<()>,
    Path(id): Path<String>,
    query: Query,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let svg = wants_svg(&query, &headers)?;
    let found = find::venue(&app, &id).await?.value;
    respond(&app, (found.id.slot(), found.venue.map), (svg, CachePolicy::Minutes), &query, &headers)
        .await
}

/// Get the seat map of an event.
///
/// It is that of the venue, unless the event's plan was changed. Removed seats stay in it, and are blocked.
#[utoipa::path(get, path = "/events/{eventId}/seat-map", tag = "events",
    params(("format" = Option<values::SeatMapFormat>, Query, description = "json by default, or svg if the Accept header asks for it"),
        ("map" = Option<String>, Query, description = "The `seatMapHash` of the event's seats: the answer then never changes, and can be cached")),
    responses((status = 200, description = "The map", content(
            (MapView<'_> = "application/json"), (String = "image/svg+xml"))),
        (status = 304, description = "Not modified")))]
pub(crate) async fn of_event(
    Call { app, caller, .. }: Call<Option<Caller>>,
    Path(id): Path<String>,
    query: Query,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let svg = wants_svg(&query, &headers)?;
    let event = access::visible_event(&app, &id, caller.as_ref()).await?.value;
    respond(&app, (event.id.slot(), event.spec.map), (svg, CachePolicy::Never), &query, &headers)
        .await
}

fn wants_svg(query: &Query, headers: &HeaderMap) -> Result<bool, Problem> {
    let accept = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or("");
    Ok(match query.get("format") {
        Some("svg") => true,
        Some("json") => false,
        Some(_) => return Err(Problem::field("format", "must be json or svg")),
        None => accept.contains("image/svg+xml"),
    })
}

/// `policy` applies unless the query names the map.
async fn respond(
    app: &App,
    (slot, map): (Slot, SeatMapHash),
    (svg, policy): (bool, CachePolicy),
    query: &Query,
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    // The map's id is its content hash, so the ETag is known without rendering the map.
    let tag = format!("\"{map}-{}\"", if svg { "svg" } else { "json" });
    let keep = match query.get("map") {
        None => policy,
        Some(hash) if hash == map.to_string() => CachePolicy::Forever,
        Some(_) => {
            return Err(Problem::field("map", "does not match the hash of the seat map"));
        }
    };
    if cache::matches_etag(headers, &tag) {
        return Ok(cache::apply(headers, StatusCode::OK.into_response(), &tag, keep));
    }
    let layout = app.layout(slot, map).await?;
    let draw = move || {
        if svg {
            Ok(render_svg(&layout).into_bytes())
        } else {
            serde_json::to_vec(&map_view(&layout))
        }
    };
    let drawn = app.seat_map_cache.get(&tag, draw).await?;
    let kind = if svg { "image/svg+xml" } else { "application/json" };
    let response = ([(header::CONTENT_TYPE, kind)], drawn).into_response();
    Ok(cache::apply(headers, response, &tag, keep))
}

pub(crate) fn map_view(layout: &Layout) -> MapView<'_> {
    let map = &layout.map;
    let category = |index: u8| {
        map.categories.get(usize::from(index)).map_or("", |category| category.name.as_str())
    };
    MapView {
        width: map.width_mm,
        height: map.height_mm,
        categories: map
            .categories
            .iter()
            .map(|category| CategoryView {
                name: &category.name,
                colour: format!("#{:06x}", category.colour),
            })
            .collect(),
        focus: map.focus_mm.map(|(x, y)| FocusView { x, y }),
        areas: map
            .areas
            .iter()
            .map(|area| AreaView {
                name: &area.name,
                category: category(area.category),
                capacity: area.capacity,
                x: area.x_mm,
                y: area.y_mm,
                width: area.width_mm,
                height: area.height_mm,
            })
            .collect(),
        sections: map
            .sections
            .iter()
            .map(|section| SectionView {
                name: &section.name,
                rows: section
                    .rows
                    .iter()
                    .map(|row| RowView {
                        label: &row.label,
                        table: row.shape == Shape::Table,
                        seats: row
                            .seats
                            .iter()
                            .map(|seat| SeatView {
                                seat_number: &seat.label,
                                x: seat.x_mm,
                                y: seat.y_mm,
                                category: category(seat.category),
                                wheelchair: seat.flags & flag::WHEELCHAIR != 0,
                                companion: seat.flags & flag::COMPANION != 0,
                                restricted_view: seat.flags & flag::RESTRICTED_VIEW != 0,
                            })
                            .collect(),
                    })
                    .collect(),
            })
            .collect(),
    }
}

/// Draws the map as SVG: every seat is a dot in the colour of its category, every area a rectangle.
fn render_svg(layout: &Layout) -> String {
    let map = &layout.map;
    let (width, height) = (map.width_mm.max(1), map.height_mm.max(1));
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {width} {height}\" role=\"img\" \
         aria-label=\"Seat map\">\n"
    );
    for area in &map.areas {
        let colour = map.categories.get(usize::from(area.category)).map_or(0, |it| it.colour);
        let drawn = writeln!(
            svg,
            "<rect x=\"{}\" y=\"{}\" width=\"{}\" height=\"{}\" fill=\"#{colour:06x}\" \
             fill-opacity=\"0.3\"/>",
            area.x_mm, area.y_mm, area.width_mm, area.height_mm
        );
        drawn.expect("a string takes all that is written to it");
    }
    let mut paths = vec![String::new(); map.categories.len()];
    for (_, place) in layout.seats() {
        if let Some(path) = paths.get_mut(usize::from(place.seat.category)) {
            // A zero-length line with round caps is a dot that is compact and fast to draw.
            let drawn = write!(path, "M{} {}h0", place.seat.x_mm, place.seat.y_mm);
            drawn.expect("a string takes all that is written to it");
        }
    }
    for (path, category) in paths.iter().zip(&map.categories) {
        let drawn = writeln!(
            svg,
            "<path d=\"{path}\" stroke=\"#{:06x}\" stroke-width=\"{}\" stroke-linecap=\"round\"/>",
            category.colour,
            SEAT_RADIUS_MM * 2
        );
        drawn.expect("a string takes all that is written to it");
    }
    svg.push_str("</svg>\n");
    svg
}

pub(crate) fn event_seat_map_url(app: &App, event: EventId) -> String {
    app.link(&format!("{BASE}/events/{event}/seat-map?format=svg"))
}

pub(crate) fn seat_map_url(app: &App, venue: VenueId) -> String {
    app.link(&format!("{BASE}/venues/{venue}/seat-map?format=svg"))
}
