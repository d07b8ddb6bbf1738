//! The statement of a payment for several dates. Each date has its own receipt, and the statement adds them up to the
//! amount that the buyer's bank shows. It is made from issued receipts alone, so it needs no number and is not stored.

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use rowlock_client::Answered;

use super::content::Tax;
use super::{Issued, Subject, nothing_paid_problem, of_order, pdf};
use crate::access::purchases;
use crate::app::App;
use crate::download::Download;
use crate::tickets::printed;

#[derive(Debug)]
pub(super) struct Statement {
    /// The season's name, if the payment bought a season ticket.
    pub(super) season: Option<String>,
    /// At least one.
    pub(super) receipts: Vec<Issued>,
    /// Index of the receipt that names seller and buyer.
    pub(super) own: usize,
}

impl Statement {
    pub(super) fn total(&self) -> i64 {
        self.receipts.iter().map(|receipt| receipt.content.total).sum()
    }

    /// Adds up the receipts' taxes by name and rate.
    pub(super) fn taxes(&self) -> Vec<Tax> {
        let mut sums: Vec<Tax> = Vec::new();
        for tax in self.receipts.iter().flat_map(|receipt| &receipt.content.taxes) {
            match sums.iter_mut().find(|sum| (&sum.name, sum.rate) == (&tax.name, tax.rate)) {
                Some(sum) => {
                    sum.gross += tax.gross;
                    sum.tax += tax.tax;
                }
                None => sums.push(tax.clone()),
            }
        }
        sums
    }
}

/// Returns the statement of the purchase's first payment, and issues the receipts that it lists.
pub async fn download(app: &App, found: &Answered<StoredOrder>) -> Result<Download, Problem> {
    let statement = Box::pin(read(app, &found.value)).await?;
    let name = format!("statement-{}.pdf", statement.receipts[0].content.booking);

    let organisation = app.cached_event(found.value.event).await?.spec.organisation;
    let logo = printed::logo(app, &app.brand(organisation).await).await;
    let bytes = app.render(move || pdf::statement(&statement, logo.as_ref())).await?;
    Ok(Download { media_type: "application/pdf", name, bytes })
}

async fn read(app: &App, named: &StoredOrder) -> Result<Statement, Problem> {
    if !named.state.was_sold() {
        return Err(nothing_paid_problem());
    }
    let purchase = Box::pin(purchases::sold(app, named.clone())).await?;

    // Somebody to whom the desk has moved tickets must not see the payment of their first buyer.
    let original = purchase.original();
    let is_own_payment = purchase.buyers_bookings().any(|order| order.id == original.id);
    let own = if is_own_payment { original } else { named };
    let paid = if is_own_payment { purchase.paid_together().collect() } else { vec![named] };

    let season = own.ledger.season.as_ref().map(|_| own.extras.channel.clone());
    let mut statement = Statement { season, receipts: Vec::new(), own: 0 };
    for order in paid {
        let found = app.inventory.order_with_event(order.id).await?;
        let issued = Box::pin(of_order(app, &found)).await?;
        let Some(sale) = issued.into_iter().find(|receipt| receipt.subject == Subject::Sale) else {
            continue;
        };
        if order.id == own.id {
            statement.own = statement.receipts.len();
        }
        statement.receipts.push(sale);
    }

    if statement.receipts.is_empty() { Err(nothing_paid_problem()) } else { Ok(statement) }
}
