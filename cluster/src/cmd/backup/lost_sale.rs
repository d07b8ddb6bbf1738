//! `rowctl lost-sale`: money that no booking takes, such as a charge whose booking is lost.

use jiff::Timestamp;
use rowlock_client::restores::{LostSale, LostSaleState, MoneyKind};
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_admin::lost_sales::{List, Purchase, amount, id_of};
use rowlock_cluster_backup::time::from_ms;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::hall_clock::HallClock;
use rowlock_cluster_base::table::{or_dash, row, table};
use serde_json::{Value, json};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// List the charges, refunds and disputes that are not settled. Exits with 1 if there are any, or if the list is not complete yet.
    List {
        /// Also list the settled ones.
        #[arg(long)]
        all: bool,
    },
    /// Have the API servers search the provider's payments for lost sales and refunds.
    ///
    /// Run it after `node accept-loss` or `node repair --discard-fork`; a restore needs none. It returns at once, and
    /// the list is incomplete until the search is done.
    Search {
        /// An RFC 3339 time before the first lost write.
        #[arg(long, value_name = "TIME")]
        since: Timestamp,
    },
    /// Have the API servers refund charges. Exits with 1 unless all are settled.
    ///
    /// No charge is refunded twice. The refunds go on if this command is interrupted.
    Refund {
        #[command(flatten)]
        sales: Selection,
        /// Do not ask for confirmation. Required without a terminal.
        #[arg(long, short)]
        yes: bool,
    },
    /// Tick entries off without a refund, for example after giving the customer new tickets.
    ///
    /// If the cluster still has the hold of such a sale, it is released.
    Resolve {
        #[command(flatten)]
        sales: Selection,
        /// Text to keep with them, without personal data.
        #[arg(long, value_name = "TEXT")]
        note: Option<String>,
        /// With --all: do not ask for confirmation. Required without a terminal.
        #[arg(long, short)]
        yes: bool,
    },
    /// Undo `resolve`.
    Reopen {
        /// The provider's ids of payments, refunds or disputes, or booking references or ids.
        #[arg(value_name = "SALE", required = true)]
        names: Vec<String>,
    },
}

#[derive(Clone, Debug, clap::Args)]
#[group(required = true, multiple = false)]
struct Selection {
    /// The provider's ids of payments, refunds or disputes, or booking references or ids.
    #[arg(value_name = "SALE")]
    names: Vec<String>,
    /// All entries that are not settled. A refund takes only the charges.
    #[arg(long)]
    all: bool,
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let list = List::read(context).await?;
    let list = match &args.action {
        Action::List { all: true } => list,
        Action::List { all: false } => list.select(&[])?,
        Action::Search { since } => list.search(*since).await?.select(&[])?,
        Action::Refund { sales, yes } => {
            let list = if sales.all { list.only_charges() } else { list };
            list.select(&sales.names)?.refund(context, *yes).await?
        }
        Action::Resolve { sales, note, yes } => {
            if sales.all {
                let warning = "all open charges are kept without a refund, and their holds are released for good. All \
                    open refunds and disputes are ticked off too";
                context.reporter.confirm(warning, "Resolve them all?", *yes)?;
            }

            let note = note.as_deref().unwrap_or_default();
            list.select(&sales.names)?.decide(LostSaleState::Resolved, note).await?
        }
        Action::Reopen { names } => list.select(names)?.decide(LostSaleState::Open, "").await?,
    };

    // The events need all shards, and the list only the first.
    let purchases = Box::pin(list.purchases()).await.unwrap_or_else(|error| {
        output.note(&format!("warning: events and seats are not shown: {error:#}"));
        vec![Purchase::default(); list.sales.len()]
    });
    let sales = list.sales.iter().zip(&purchases);
    let sales: Vec<Value> = sales.map(|(sale, purchase)| fields(sale, purchase)).collect();
    output.show(&json!({"complete": list.is_complete, "sales": sales}), |_| {
        if matches!(args.action, Action::Search { .. }) {
            return "The search is requested. Run `rowctl lost-sale list` until the list is complete.".to_owned();
        }
        text(&list, &purchases)
    })?;
    let is_settled = list.sales.iter().all(|it| it.state.is_settled());
    Ok(match args.action {
        Action::List { .. } => is_settled && list.is_complete,
        Action::Refund { .. } => is_settled,
        Action::Search { .. } | Action::Resolve { .. } | Action::Reopen { .. } => true,
    })
}

fn fields(sale: &LostSale, purchase: &Purchase) -> Value {
    let event = purchase.event.as_ref();
    json!({
        "kind": sale.kind.as_str(),
        "id": id_of(sale),
        "payment": sale.payment,
        "booking": sale.booking.to_string(),
        "reference": sale.booking.reference().to_string(),
        "amount_minor": sale.amount,
        "currency": sale.currency,
        "state": sale.state.as_str(),
        "changed": Timestamp::from_millisecond(sale.changed_ms.cast_signed()).ok(),
        "note": sale.note,
        "event": event.map(|it| it.id.to_string()),
        "event_name": event.map(|it| &it.spec.name),
        "event_date": event.map(|it| from_ms(it.spec.date_ms)),
        "places": purchase.places,
    })
}

fn text(list: &List, purchases: &[Purchase]) -> String {
    let rows = list.sales.iter().zip(purchases).map(|(it, Purchase { event, places })| {
        let event = event.as_ref().map(|event| {
            let start = HallClock::of(&event.spec).format(event.spec.date_ms, "%F %R %Z");
            printable(&format!("{}, {start}", event.spec.name))
        });
        let seats = (!places.is_empty()).then(|| printable(&places.join("; ")));
        let kind = match it.kind {
            MoneyKind::Charge => it.kind.as_str().to_owned(),
            kind => printable(&format!("{} {}", kind.as_str(), it.reference)),
        };
        row![
            printable(&it.payment),
            kind,
            it.booking.reference(),
            amount(it.amount, &it.currency),
            or_dash(event),
            or_dash(seats),
            it.state.as_str(),
            it.note
        ]
    });
    let mut text = match list.sales.is_empty() {
        true => "No lost sale is open.".to_owned(),
        false => table(
            &["PAYMENT", "KIND", "REFERENCE", "AMOUNT", "EVENT", "SEATS", "STATE", "NOTE"],
            rows,
        ),
    };

    let is_charge = |sale: &LostSale| sale.kind == MoneyKind::Charge;
    if list.sales.iter().any(|it| !is_charge(it) && it.state == LostSaleState::Open) {
        text += "\n\nSettle each open refund, dispute or late charge as its note says, and tick it off with `rowctl lost-sale resolve ID`.";
    }

    let has = |state| list.sales.iter().any(|it| is_charge(it) && it.state == state);
    if has(LostSaleState::Open) {
        text += "\n\nSettle the open charges with `rowctl lost-sale refund` or `rowctl lost-sale resolve`.";
        text += "\nFind each customer by the payment: the reference may name another order by now.";
    }
    if has(LostSaleState::Open) && purchases.iter().any(|it| it.places.is_empty()) {
        text += "\nSeats are known only if their hold survived. The customer's ticket email has the others.";
    }
    if has(LostSaleState::Refunding) {
        text += "\n\nAPI servers pay the requested refunds. Start one if none is running.";
    }
    if !list.is_complete {
        text += "\n\nMore may follow: no API server has finished comparing the payments with the provider's.";
    }
    text
}
