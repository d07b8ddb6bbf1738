//! The picture of an event in a list.

use api_app::pictures::Poster;
use maud::{Markup, html};

use crate::layout::date_icon::date_icon;

/// Number of colours of cards without a poster.
const HUES: usize = 8;

/// Renders the poster, or else the day on a colour that follows from the name.
pub(super) fn render(poster: Option<Poster>, name: &str, (ms, zone): (u64, &str)) -> Markup {
    let hue = name.bytes().map(usize::from).sum::<usize>() % HUES;
    html! {
        @if let Some(poster) = poster {
            // Cutting an upright poster to the card's shape would remove its title.
            @if poster.size().is_some_and(|(width, height)| 4 * width < 5 * height) {
                span.art.upright { @for _ in 0..2 { img src=(poster.card()) alt="" loading="lazy"; } }
            } @else {
                img.art src=(poster.card()) alt="" loading="lazy" width="720" height="480";
            }
        } @else {
            span.art data-hue=(hue) { (date_icon(ms, zone)) }
        }
    }
}
