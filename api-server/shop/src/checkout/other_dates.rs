//! Asks a buyer who has reserved another date of the run whether they want this one instead, or as well, if the two
//! can't be paid together.

use api_app::app::App;
use api_base::i18n::{many, t};
use api_base::time;
use api_domain::places::place_count;
use maud::{Markup, html};
use rowlock_client::types::{Booking, Event};

use crate::checkout::cart::Cart;
use crate::checkout::shown;
use crate::layout::template;
use crate::selection::reservation::Reservation;
use crate::session::visitor::Visitor;

pub(super) async fn questions(
    app: &App,
    visitor: &Visitor,
    booking: &Booking,
    event: &Event,
    cart: &Cart,
) -> Markup {
    let mut dates = app.index.dates_of_run(event.id);
    dates.retain(|date| {
        date.id != event.id
            && !cart.has(date.id)
            && visitor.held.iter().any(|it| it.event == date.id)
    });
    let mut others = Vec::new();
    for date in dates {
        let when = time::display_at_venue(date.date_ms, &event.spec.time_zone);
        others.extend(
            Reservation::find(app, visitor, date.id).await.into_hold().map(|hold| (hold, when)),
        );
    }
    html! {
        @for (other, when) in &others {
            form.notice.other-date method="post" action={ "/bookings/" (other.id) "/release" } {
                (template::form_token_field(visitor))
                (shown::places(other))
                input type="hidden" name="next" value={ "/bookings/" (booking.id) };
                p {
                    (t!("You also have {0} reserved for {1}.", many!(place_count(other), "{0} ticket", "{0} tickets"), when))
                    " " strong { (t!("Do you want this date instead, or as well?")) }
                }
                button type="submit" { (t!("Instead: release the other date")) }
                details {
                    summary.button { (t!("As well")) }
                    p { (t!("Both stay reserved. Pay for this date first, and then for the other:")) " "
                        a href={ "/bookings/" (other.id) } { (when) } }
                }
            }
        }
    }
}
