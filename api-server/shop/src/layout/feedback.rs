//! Words for a buyer whose hold, change or payment was refused: what happened, and what to do next.

use api_base::i18n::t;
use api_base::problem::Problem;
use maud::{Markup, html};
use rowlock_proto::ErrorCode;

use crate::layout::template::{self, Notice};
use crate::session::flash::Flash;
pub(crate) use crate::session::flash::Part;

/// The outcome of a form, for the page that follows it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Feedback<'a> {
    pub(crate) notice: Option<&'a Notice>,
    pub(crate) part: Part,
    /// The entries of the refused form.
    pub(crate) form: Option<&'a Flash>,
}

impl<'a> Feedback<'a> {
    /// Returns the text that was entered into a field.
    pub(crate) fn entered(self, name: &str) -> Option<&'a str> {
        self.form?.find(name)
    }

    /// Renders the message if it is about `part`. It takes the focus, so that browsers scroll to it.
    pub(crate) fn render(self, part: Part) -> Markup {
        html! {
            @if let Some(notice) = self.notice.filter(|_| self.part == part) {
                @let is_refusal = !notice.status.is_success();
                @let is_warning = !is_refusal && matches!(part, Part::NewHold | Part::Promotion);
                p.notice.danger[is_refusal].warn[is_warning] #message role=(if is_refusal { "alert" } else { "status" }) tabindex="-1" autofocus {
                    (template::to_sentence(&notice.text))
                }
            }
        }
    }
}

/// Returns a text member of a problem; empty if it has none.
fn member(problem: &Problem, name: &str) -> String {
    serde_json::from_str(&problem.extra(name)).unwrap_or_default()
}

/// Explains a refused hold, or a refused change of one.
pub(crate) fn of_change(problem: &Problem) -> Notice {
    let general = Notice::from(problem);
    let with = |advice: &str| format!("{} {advice}", template::to_sentence(&general.text));
    let name = member(problem, "name");
    let text: String = match problem.code {
        ErrorCode::SeatTaken => t!("Somebody else had these seats for a moment. Try again.").into(),
        ErrorCode::NoSeats => t!("Choose at least one seat.").into(),
        ErrorCode::QueuePassNeeded => {
            t!("It is not your turn. Go to the waiting room first.").into()
        }
        ErrorCode::SingleSeatLeft => {
            t!("Please don't leave a single empty seat: try the seat next to it.").into()
        }
        ErrorCode::SeatKept | ErrorCode::QuotaKept => {
            t!("These seats need an access code. Enter yours, or choose other seats.").into()
        }
        ErrorCode::WaitlistFirst => {
            t!("These seats go to people on the waitlist first. You can join it, too.").into()
        }
        ErrorCode::AccessCodeUnknown | ErrorCode::PromotionUnknown => {
            t!("That code isn't valid. Check it for typos.").into()
        }
        ErrorCode::AccessCodeUsedUp | ErrorCode::PromotionUsedUp => {
            t!("That code has been used up. Try another, or go on without one.").into()
        }
        ErrorCode::PromotionNotNow | ErrorCode::ChannelClosed => {
            t!("That code isn't valid at this time. Try another, or go on without one.").into()
        }
        ErrorCode::PromotionDoesNotFit => {
            t!("That code is for more tickets, or other seats. Change your seats, or go on without it.").into()
        }
        ErrorCode::TicketTypeLimit => t!(
            "This order can have at most {0} of “{1}”. Choose another ticket type.",
            problem.extra("maxPerBooking"),
            name
        ),
        ErrorCode::CapacityReached => {
            t!("Too few tickets are left for “{0}”. Choose fewer, or another ticket type.", name)
        }
        ErrorCode::TicketTypeUnknown | ErrorCode::TicketTypeExpired => {
            t!("“{0}” is no longer on sale. Choose another ticket type.", name)
        }
        ErrorCode::LimitExceeded
        | ErrorCode::OrderLimitExceeded
        | ErrorCode::TooManySeats
        | ErrorCode::ChannelFull => with(t!("Choose fewer seats.")),
        ErrorCode::HeldLimitExceeded => {
            t!("You have reserved too many seats. Choose fewer, or finish your other order first.").into()
        }
        ErrorCode::TooManyLapsedHolds => {
            t!("Too many of your reservations have expired. Please contact the organiser.").into()
        }
        ErrorCode::ExchangeLimitReached => {
            t!("This order has been changed too often. Cancel it, and choose your seats again.").into()
        }
        ErrorCode::PaymentInProgress => {
            t!("A payment for your reserved seats is still open. Finish it, or try again in a few minutes.").into()
        }
        ErrorCode::NotAllowed if member(problem, "soldBy") == "api" => {
            t!("Tickets for this event are sold only in the organiser's own shop.").into()
        }
        ErrorCode::SalePaused => t!("The sale is paused. Try again later.").into(),
        ErrorCode::Unavailable | ErrorCode::Overloaded | ErrorCode::UnknownOutcome => {
            t!("The shop is busy. Try again in a moment.").into()
        }
        ErrorCode::Invalid if member(problem, "field") == "buyer.email" => {
            t!("Enter your email address, such as name@example.org.").into()
        }
        _ => general.text.clone(),
    };
    Notice { text, ..general }
}

/// Explains a payment that did not succeed.
pub(crate) fn of_payment(problem: &Problem) -> Notice {
    let not_confirmed = t!(
        "Your bank didn't confirm the payment, and you haven't been charged. Try again, or use another card."
    );
    let text = match problem.code {
        ErrorCode::PaymentActionRequired => not_confirmed,
        ErrorCode::CardDeclined => match member(problem, "declineCode").as_str() {
            code if code.contains("authentication") => not_confirmed,
            "insufficient_funds" => t!(
                "Your card was declined for insufficient funds, and you haven't been charged. Try another card."
            ),
            "instrument_declined" => {
                t!(
                    "Your payment was declined and you haven't been charged. Try another way to pay."
                )
            }
            "expired_card" => {
                t!("Your card has expired, and you haven't been charged. Try another card.")
            }
            "incorrect_cvc" | "incorrect_number" | "invalid_cvc" => t!(
                "The card details are wrong, and you haven't been charged. Check them, and try again."
            ),
            _ => t!("Your card was declined and you haven't been charged. Try another card."),
        },
        ErrorCode::AmountMismatch => {
            t!("Your total has changed, and you haven't been charged. Check your order, then pay.")
        }
        ErrorCode::PaymentMethodUnknown => {
            t!("You haven't been charged. Choose another way to pay.")
        }
        // The form may be the repeat of one that has charged the card.
        ErrorCode::Unavailable | ErrorCode::Overloaded | ErrorCode::DiskLow => {
            t!(
                "The payment can't be completed right now. Try again in a moment: you are charged only once."
            )
        }
        ErrorCode::PaymentProviderDown => {
            t!(
                "The payment didn't go through, and you haven't been charged. Try again in a moment."
            )
        }
        ErrorCode::UnknownOutcome | ErrorCode::PaymentInProgress => t!(
            "We don't know yet if your payment went through. Try again in a moment: you are charged only once."
        ),
        _ => return of_change(problem),
    };
    Notice { status: problem.status(), text: text.to_owned() }
}
