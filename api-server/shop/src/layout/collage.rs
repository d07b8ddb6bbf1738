//! The posters of a season's dates as one picture.

use api_app::pictures::Poster;
use maud::{Markup, html};
use rowlock_client::types::Event;

const POSTERS_MAX: usize = 4;

/// Returns the addresses of the first different posters.
pub(crate) fn posters<'a>(dates: impl Iterator<Item = &'a Event>) -> Vec<String> {
    let mut posters = Vec::new();
    for poster in dates.filter_map(|date| Poster::of(&date.spec.image_url)) {
        let address = poster.card();
        if posters.len() < POSTERS_MAX && !posters.contains(&address) {
            posters.push(address);
        }
    }
    posters
}

/// Renders nothing if there are no posters.
pub(crate) fn render(posters: &[String]) -> Markup {
    html! {
        @if !posters.is_empty() {
            span.art.collage { @for poster in posters { img src=(poster) alt="" loading="lazy"; } }
        }
    }
}
