//! Compares every account of the money with the model.

use serde_json::Value;

use super::history::{History, cents, items, printed_cents};
use super::model::{ModelOrder, Origin, Sale, Tax};
use crate::pdf;

fn sum<'a>(rows: impl IntoIterator<Item = &'a Value>, field: &str) -> i64 {
    rows.into_iter().map(|row| cents(&row[field])).sum()
}

/// A missing row has only zeros.
fn row<'a>(rows: &'a Value, field: &str, name: &str) -> &'a Value {
    items(rows).iter().find(|it| it[field] == name).unwrap_or(&Value::Null)
}

fn count(number: &Value) -> i64 {
    number.as_i64().unwrap_or(0)
}

/// Returns sales, refunds, chargebacks, their balance, and the money that was moved in and out.
fn columns(orders: &[&ModelOrder]) -> [i64; 6] {
    let of = |amount: fn(&ModelOrder) -> i64| orders.iter().map(|it| amount(it)).sum::<i64>();
    let [sales, refunds, taken] =
        [of(|it| it.paid - it.carried_out), of(|it| it.refunded), of(ModelOrder::charged_back)];
    [
        sales,
        refunds,
        taken,
        sales - refunds - taken,
        of(|it| it.carried_in),
        of(|it| it.carried_out),
    ]
}

const SALES: [&str; 6] = ["income", "refunded", "chargedBack", "net", "movedIn", "movedOut"];
const TREASURER: [&str; 6] = ["sales", "refunds", "chargebacks", "total", "movedIn", "movedOut"];

impl History<'_> {
    pub(super) async fn check_money(&mut self, with_receipts: bool) {
        for order in self.orders.clone() {
            self.check_order(&order).await;
            if with_receipts {
                self.check_receipts(&order).await;
            }
        }
        self.check_reports().await;
        assert_eq!(self.overcharged(), 0, "cents too many in the provider's ledger");
    }

    fn overcharged(&self) -> i64 {
        let balance = self.theatre.servers.card_balance(&self.order_ids()) - self.opening_balance;
        balance + self.shop_balance - self.orders.iter().map(|it| it.on_card).sum::<i64>()
    }

    /// Waits for the refunds that follow a step in the background. If time runs out, the checks name the difference.
    pub(super) async fn await_refunds(&mut self) {
        let theatre = self.theatre;
        let wait = theatre.begin_wait();
        loop {
            if self.origin == Origin::Shop {
                self.pay_refunds_of_shop().await;
            }
            theatre.servers.reconcile(&self.order_ids()).await;
            let is_due = theatre.has_faults() && self.is_refund_due().await;
            if !is_due || !wait.pause().await {
                return;
            }
        }
    }

    async fn pay_refunds_of_shop(&mut self) {
        let (theatre, key) = (self.theatre, &self.theatre.shop.key);
        let owed = http!(theatre, bearer(key) GET "/organisations/me/owed-refunds" => 200);
        for refund in owed.list("/refunds") {
            self.shop_balance -= refund["amountMinor"].as_i64().unwrap();
            let (id, number) = (refund["bookingId"].as_str().unwrap(), &refund["number"]);
            http!(theatre, bearer(key) POST "/bookings/{id}/refunds/{number}/settle" {"reference": refund["key"]} => 200);
        }
    }

    async fn is_refund_due(&self) -> bool {
        for order in &self.orders {
            let seen = self.get(&format!("/bookings/{}", order.id)).await.json;
            let owed = items(&seen["refunds"]).iter().filter(|it| it["status"] == "OWED");
            let is_cancelled = self.dates[order.date].sale == Sale::Cancelled;
            if sum(owed, "amount") > order.owed || (is_cancelled && seen["status"] != "REFUNDED") {
                return true;
            }
        }
        self.overcharged() > 0
    }

    async fn check_order(&self, order: &ModelOrder) {
        let seen = self.get(&format!("/bookings/{}", order.id)).await.json;
        if order.places().is_empty() {
            check!(seen => .status == "REFUNDED");
        } else {
            check!(seen => .status == "CONFIRMED");
            let price = [cents(&seen["totalAmount"]), sum(items(&seen["taxes"]), "tax")];
            assert_eq!(price, [order.total(), order.tax()], "total and tax of {}", order.id);
        }
        let refunds = items(&seen["refunds"]);
        let owed = refunds.iter().filter(|it| it["status"] == "OWED");
        let standing = items(&seen["chargebacks"]).iter().filter(|it| it["reversedAt"].is_null());
        let carried = sum(items(&seen["movedTo"]), "carried");
        assert_eq!(
            [
                sum(refunds, "amount") - carried,
                sum(owed, "amount"),
                sum(standing, "amount"),
                carried
            ],
            [order.refunded, order.owed, order.charged_back(), order.carried_out],
            "refunded, owed, charged back and carried of {}",
            order.id
        );
        check!(seen => .movedFrom.bookingReference == order.moved_from.map(|it| &self.orders[it].reference));
    }

    async fn check_receipts(&mut self, order: &ModelOrder) {
        let list = self.get(&format!("/bookings/{}/receipts", order.id)).await;
        let [mut amount, mut tax] = [0; 2];
        for receipt in list.list("/receipts") {
            let number = receipt["number"].as_str().unwrap();
            if !self.receipts.contains_key(number) {
                let printed = self.read_receipt(order, receipt).await;
                self.receipts.insert(number.to_owned(), printed);
            }
            let printed = self.receipts[number];
            assert_eq!(cents(&receipt["amount"]), printed.0, "the total of receipt {number}");
            let sign = if receipt["kind"] == "RECEIPT" { 1 } else { -1 };
            amount += sign * printed.0;
            tax += sign * printed.1;
        }
        // A refund that a chargeback has replaced has a credit note only if that was issued before the chargeback.
        let kept = order.paid - order.refunded - order.carried_out;
        let is_right = (kept - order.set_off..=kept).contains(&amount);
        // The other system has issued the receipt of an imported order.
        assert!(
            is_right || order.is_imported,
            "the receipts of {} add up to {amount}, not {kept}",
            order.id
        );
        let open_tax = if order.terms.tax == Tax::None || order.set_off == 0 {
            0
        } else {
            (amount - order.total()) / 5
        };
        let is_right = (order.tax()..=order.tax() + open_tax).contains(&tax);
        assert!(is_right, "the receipts of {} have {tax} of tax, not {}", order.id, order.tax());
    }

    /// Returns the total and the tax that a PDF shows.
    async fn read_receipt(&self, order: &ModelOrder, receipt: &Value) -> (i64, i64) {
        let (_, path) = receipt["downloadUrl"].as_str().unwrap().split_once("/api/v1").unwrap();
        let text = pdf::text(&self.get(path).await.text);
        let lines = Vec::from_iter(text.lines().filter(|it| !it.is_empty()));
        let end = lines.iter().position(|it| ["Total", "Refunded"].contains(it)).expect(&text);
        let amounts = lines[..end].iter().filter(|it| it.trim_start_matches('-').starts_with('$'));
        let total = printed_cents(lines[end + 1]);
        assert_eq!(amounts.map(|it| printed_cents(it)).sum::<i64>(), total, "{lines:?}");
        if let Some(old) = order.moved_from.filter(|_| path.ends_with(".pdf")) {
            assert!(
                lines
                    .join(" ")
                    .contains(&format!("Moved from order {}", self.orders[old].reference)),
                "{lines:?}"
            );
        }
        let taxes = lines[end..].windows(2).filter(|it| it[0].starts_with("VAT 25 % on"));
        (total, taxes.map(|it| printed_cents(it[1])).sum())
    }

    async fn check_reports(&self) {
        let [first, second] = [0, 1].map(|it| &self.dates[it].id);
        let sales =
            self.get(&format!("/reports/sales?events={first},{second}&by=ticket-type")).await;
        let treasurer = self.get(&format!("/reports/treasurer?run={first}")).await;
        let tables = treasurer.at("/currencies/0");
        for (at, report) in sales.list("/events").iter().enumerate() {
            let orders = Vec::from_iter(self.orders.iter().filter(|it| it.date == at));
            let event = row(&tables["events"], "eventId", &self.dates[at].id);
            let total = SALES.map(|it| cents(&report["total"][it.replace("income", "gross")]));
            assert_eq!(total, columns(&orders), "the sales report");
            assert_eq!(
                SALES.map(|it| sum(items(&report["rows"]), it)),
                total,
                "the rows of the sales report"
            );
            assert_eq!(TREASURER.map(|it| cents(&event[it])), total, "the treasurer's report");
            let tax: i64 = orders.iter().map(|it| it.tax()).sum();
            assert_eq!(
                [sum(items(&report["taxes"]), "tax"), cents(&event["tax"])],
                [tax; 2],
                "tax in the two reports"
            );
        }
        let orders = Vec::from_iter(&self.orders);
        for table in ["tenders", "taxes", "ticketTypes", "days"] {
            assert_eq!(
                TREASURER.map(|it| sum(items(&tables[table]), it)),
                columns(&orders),
                "the treasurer's {table}"
            );
        }
        let [online, owed] = ["online", "owed"].map(|it| row(&tables["tenders"], "tender", it));
        assert_eq!(
            [cents(&online["sales"]) - cents(&online["refunds"]), cents(&owed["refunds"])],
            [
                orders.iter().map(|it| it.on_card).sum::<i64>(),
                orders.iter().map(|it| it.owed).sum()
            ],
            "the treasurer's online and owed money"
        );
        for name in ["Adult", "Child"] {
            let rows = Vec::from_iter(
                sales.list("/events").iter().map(|it| row(&it["rows"], "name", name)),
            );
            let line = row(&tables["ticketTypes"], "name", name);
            assert_eq!(
                SALES.map(|it| sum(rows.clone(), it)),
                TREASURER.map(|it| cents(&line[it])),
                "{name} in the two reports"
            );
            let live = orders
                .iter()
                .flat_map(|it| it.live())
                .filter(|it| it.kind.ticket_type() == name)
                .count();
            let returned = orders
                .iter()
                .flat_map(|it| &it.returned)
                .filter(|it| it.ticket_type() == name)
                .count();
            assert_eq!(
                [
                    rows.iter().map(|it| count(&it["tickets"])).sum(),
                    count(&line["ticketsSold"]),
                    count(&line["ticketsReturned"])
                ],
                [live, live + returned, returned].map(|it| i64::try_from(it).unwrap()),
                "valid, sold and returned tickets of type {name}"
            );
        }
    }
}
