//! `rowctl audit`: shows what happened to an event, or its state at a past moment, and checks that its history is
//! complete and unchanged.

use rowlock_client::audit::Until;
use rowlock_client::types::EventId;
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_backup::time::{from_ms, shown};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_feeds::as_of::{self, PastState};
use rowlock_cluster_feeds::audit::settings::{self, Settings};
use rowlock_cluster_feeds::audit::{self, Verified, Which};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Show every change of an event that the feed still has, or its seats and bookings at a past moment.
    Show {
        #[command(flatten)]
        which: Which,
        #[command(flatten)]
        moment: Moment,
    },
    /// Show who has changed an event's prices and settings, with the old and new values.
    Settings {
        /// The event's id.
        event: EventId,
    },
    /// Compute the hash over an event's changes and compare it with the cluster's.
    Verify(Which),
}

#[derive(Clone, Debug, clap::Args)]
struct Moment {
    /// Show the event as it was after this revision of its shard.
    #[arg(long, conflicts_with_all = ["at", "since", "keep"])]
    at_revision: Option<u64>,
    /// Show the event as it was at this RFC 3339 time, by the shard's replicated clock.
    #[arg(long, conflicts_with_all = ["since", "keep"])]
    at: Option<jiff::Timestamp>,
}

impl Moment {
    fn until(&self) -> Option<Until> {
        let at = self.at.map(|at| Until::Time(u64::try_from(at.as_millisecond()).unwrap_or(0)));
        self.at_revision.map(Until::Revision).or(at)
    }
}

pub async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let (which, has_trail) = match args.command {
        Verb::Show { which, moment } => match moment.until() {
            Some(until) => {
                output.show(
                    &as_of::read(which.event, until, &which.from, context).await?,
                    text_of_past,
                )?;
                return Ok(true);
            }
            None => (which, true),
        },
        Verb::Settings { event } => {
            output.show(&settings::read(context, event).await?, text_of_settings)?;
            return Ok(true);
        }
        Verb::Verify(which) => (which, false),
    };
    let verified = audit::verify(context, &which, has_trail).await?;
    output.show(&verified, text)?;
    Ok(verified.matches)
}

fn text(verified: &Verified) -> String {
    let Verified { head, looked_at, matches, unchecked, trail, dropped_edits } = verified;
    let is = if *matches { "matches the cluster's" } else { "DOES NOT MATCH THE CLUSTER'S" };
    let mut summary = format!(
        "head {} at revision {} over {} changes {is}; {looked_at} changes of the shard were read",
        head.head, head.revision, head.changes
    );
    if *unchecked > 0 {
        summary += &format!(
            "\n{unchecked} of the event's changes are from before a restore and were NOT CHECKED: the check trusts \
             the head that the backup had. To check them too, name the old cluster's feed archive with --from"
        );
    }
    if trail.is_empty() {
        return summary;
    }

    let rows = trail.iter().map(|line| {
        let (command, change) = (printable(&line.command), printable(&line.change));
        row![line.revision, shown(from_ms(line.time_ms)), line.principal, command, change]
    });
    let head = ["REVISION", "TIME", "PRINCIPAL", "COMMAND", "CHANGE"];

    // The table pads every row to the longest sentence, which can list thousands of seats.
    let table = table(&head, rows);
    let lines: Vec<&str> = table.lines().map(str::trim_end).collect();
    format!("{}\n\n{summary}{}", lines.join("\n"), note_on_dropped(*dropped_edits))
}

fn text_of_settings(settings: &Settings) -> String {
    if settings.changes.is_empty() {
        return "no change of the event's settings is recorded; the record needs cluster version 5"
            .to_owned();
    }

    let rows = settings.changes.iter().map(|line| {
        let [old, new] = [&line.old, &line.new].map(|value| printable(&or_dash(value.as_ref())));
        row![shown(from_ms(line.time_ms)), line.principal, printable(&line.setting), old, new]
    });
    table(&["TIME", "PRINCIPAL", "SETTING", "OLD", "NEW"], rows)
        + &note_on_dropped(settings.dropped)
}

fn note_on_dropped(edits: u64) -> String {
    match edits {
        0 => String::new(),
        _ => format!("\nthe cluster no longer has the values of the event's first {edits} edits"),
    }
}

fn text_of_past(was: &PastState) -> String {
    let PastState { event, revision, time_ms, state, seats, bookings, .. } = was;
    let time = shown(from_ms(*time_ms));
    let state = state.as_deref().unwrap_or("not created yet");
    let let_in = bookings.iter().flat_map(|booking| &booking.tickets);
    let let_in = let_in.filter(|ticket| ticket.door.is_some()).count();
    let refunds = || bookings.iter().flat_map(|booking| &booking.refunds);
    let refunded: u64 = refunds().map(|refund| refund.amount).sum();
    let owed: u64 = refunds().filter(|refund| !refund.paid).map(|refund| refund.amount).sum();
    let summary = format!(
        "event {event} at revision {revision}, time {time}: {state}\n\
         {} bookings made, {let_in} tickets admitted, {refunded} refunded in minor units ({owed} not yet paid)",
        bookings.len()
    );
    if seats.is_empty() {
        return summary;
    }
    let rows = seats.iter().map(|seat| {
        row![seat.seat, seat.state, or_dash(seat.booking.as_ref()), or_dash(seat.user.as_ref())]
    });
    format!("{}\n\n{summary}", table(&["SEAT", "STATE", "BOOKING", "USER"], rows))
}
