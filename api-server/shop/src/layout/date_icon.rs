//! A date as a calendar icon.

use api_base::time;
use maud::{Markup, html};

/// Renders the icon. Screen readers skip it, since the date is also beside it as text.
pub(crate) fn date_icon(ms: u64, zone: &str) -> Markup {
    let [weekday, day, month] = time::calendar_parts(ms, zone);
    html! { span.leaf aria-hidden="true" { span { (weekday) } b { (day) } span { (month) } } }
}
