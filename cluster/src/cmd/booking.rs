//! `rowctl booking`: one booking in full, or those of an event.

use rowlock_client::plan::money;
use rowlock_client::types::EventId;
use rowlock_cluster_admin::bookings::{self, Booking, Name, Summary};
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::hall_clock::HallClock;
use rowlock_cluster_base::table::{fields, or_dash, row, table};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Show a booking or a hold, with its seats, payment, admissions and refunds.
    ///
    /// It needs no API server. The buyer's name and address are not shown.
    Show {
        /// The booking's id, its reference, or the id of one of its tickets.
        booking: Name,
    },
    /// List the bookings of an event, oldest first.
    List {
        /// The event's id.
        event: EventId,
        /// Only those that are held or being paid for.
        #[arg(long)]
        held: bool,
    },
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    match args.action {
        Action::Show { booking } => {
            output.show(&bookings::show(context, booking).await?, details)?
        }
        Action::List { event, held } => {
            let (all, clock) = bookings::list(context, event, held).await?;
            output.show(&all, |all| list(all, &clock))?;
        }
    }
    Ok(true)
}

fn amount(minor: u64, Summary { currency, .. }: &Summary) -> String {
    format!("{} {currency}", money::format(minor, currency))
}

fn list(all: &[Summary], clock: &HallClock) -> String {
    let shown = |time| clock.exact(time);
    let row = |it: &Summary| {
        let (total, expires) = (amount(it.total_minor, it), or_dash(it.expires.map(shown)));
        row![it.reference, it.state, total, shown(it.created), expires, it.user]
    };
    table(&["REFERENCE", "STATE", "TOTAL", "CREATED", "EXPIRES", "USER"], all.iter().map(row))
}

fn details(booking: &Booking) -> String {
    let Booking { summary, event, event_name, payment_attempts, clock, .. } = booking;
    let shown = |time| clock.exact(time);
    let values = [
        ("Booking", Some(summary.id.clone())),
        ("Reference", Some(summary.reference.clone())),
        ("State", Some(summary.state.to_owned())),
        ("Event", Some(format!("{event} ({event_name})"))),
        ("Shard", Some(booking.shard.to_string())),
        ("User", Some(summary.user.clone())),
        ("Total", Some(amount(summary.total_minor, summary))),
        ("Created", Some(shown(summary.created))),
        ("Expires", summary.expires.map(shown)),
        ("Confirmed", booking.confirmed.map(shown)),
        (
            "Payment",
            booking.payment.as_ref().map(|it| format!("{it} (attempt {payment_attempts})")),
        ),
        ("Declined", booking.decline_reason.clone()),
    ];
    let mut parts =
        vec![fields(values.map(|(name, value)| (name, value.as_deref().map(printable))))];
    if !booking.places.is_empty() {
        let rows = booking.places.iter().map(|it| {
            let (holder, admitted) = (or_dash(it.holder.as_ref()), or_dash(it.admitted.map(shown)));
            row![printable(&it.label), amount(it.price_minor, summary), holder, admitted, it.void]
        });
        parts.push(table(&["PLACE", "PRICE", "PASSED TO", "ADMITTED", "VOID"], rows));
    }
    if !booking.refunds.is_empty() {
        let rows = booking.refunds.iter().map(|it| {
            row![
                amount(it.amount_minor, summary),
                shown(it.decided),
                it.paid,
                printable(&it.reason)
            ]
        });
        parts.push(table(&["REFUND", "DECIDED", "PAID", "REASON"], rows));
    }
    parts.join("\n\n")
}
