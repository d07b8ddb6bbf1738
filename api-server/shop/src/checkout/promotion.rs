//! The promotion code of a checkout. It is entered once, and goes to every date that has none yet.
//!
//! Each date has its own promotions, and may refuse the code. The page therefore names the dates of a code that does not
//! cover them all.

use api_base::i18n::t;
use maud::{Markup, html};
use rowlock_client::types::{Booking, Event};

use crate::checkout::cart::Cart;
use crate::checkout::date_notes::when;
use crate::checkout::shown;
use crate::layout::feedback::{Feedback, Part};
use crate::layout::template;
use crate::session::visitor::{SubmittedForm, Visitor};

/// Name of the field with a code that was refused. It stays on the page to be corrected, but does not hold up the payment.
pub(crate) const REFUSED_FIELD: &str = "refused";

/// True if the payment's form has a code that the buyer has not tried to apply.
pub(crate) fn is_only_typed(form_data: &SubmittedForm) -> bool {
    let code = form_data.get("code");
    !code.is_empty() && code != form_data.get(REFUSED_FIELD)
}

/// Renders the codes that the dates have, and the field for a code while a date has none.
pub(super) fn render(
    visitor: &Visitor,
    (lead, event): (&Booking, &Event),
    cart: &Cart,
    feedback: Feedback<'_>,
) -> Markup {
    let mut dates = vec![(lead, event)];
    dates.extend(cart.0.iter().map(|date| (&date.hold, &date.event)));
    dates.sort_by_key(|(_, event)| event.spec.date_ms);

    let mut codes = Vec::from_iter(dates.iter().map(|(hold, _)| hold.extras.promotion.as_str()));
    let has_date_without_code = codes.contains(&"");
    codes.retain(|code| !code.is_empty());
    codes.sort_unstable();
    codes.dedup();

    let action = format!("/bookings/{}/promotion", lead.id);
    let typed = feedback.entered("code").filter(|code| !code.is_empty());
    html! {
        div.stack.tight.promotion {
            @for &code in &codes {
                @let covered = dates.iter().filter(|(hold, _)| hold.extras.promotion == code);
                @let covered = Vec::from_iter(covered.map(|(_, event)| when(event)));
                form method="post" action=(action) data-quiet {
                    (template::form_token_field(visitor))
                    (shown::promotions(lead, cart))
                    input type="hidden" name="remove" value=(code);
                    p {
                        (t!("Promotion code")) " " strong { (code) } " · "
                        @if covered.len() < dates.len() { (t!("only for {0}", covered.join("; "))) " · " }
                        button.text type="submit" { (t!("Remove")) }
                    }
                }
            }
            @if has_date_without_code {
                details #code-entry open[typed.is_some()] {
                    summary {
                        @if codes.is_empty() { (t!("Do you have a promotion code?")) } @else { (t!("Do you have a code for the other dates?")) }
                    }
                    // The field belongs to the payment's form, so that paying can't overlook a code that was only typed.
                    div.code-entry {
                        label { (t!("Promotion code"))
                            input name="code" form="pay" maxlength="64" autocomplete="off" value=[typed]; }
                        button type="submit" form="pay" formnovalidate formaction=(action) data-quiet { (t!("Apply")) }
                    }
                    @if let Some(code) = feedback.entered(REFUSED_FIELD) {
                        input type="hidden" name=(REFUSED_FIELD) form="pay" value=(code);
                    }
                }
            }
            (feedback.render(Part::Promotion))
        }
    }
}
