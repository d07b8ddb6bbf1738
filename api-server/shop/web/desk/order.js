// One order: its tickets, buyer and payment, and everything that can be done for its buyer.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { money, sum, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, badge, dialog, doing, form, say } from "../shared/ui.js";
import { buyerFields, editBuyer } from "./buyer.js";
import { chargebackList, isDisputed, standingChargebacks } from "./chargebacks.js";
import { moveLinks, unfinishedMove } from "./move.js";
import { bookingBadge, owedBadge, placesOf, reload, taxesOnTop } from "./parts.js";
import { openPdf, printTickets } from "./print.js";
import { chooseDates, hasLinks, hasOtherDates, purchaseOf, purchaseWarning } from "./purchase.js";
import { refundRemainingAmount, refundRemainingTickets } from "./refund-dates.js";
import { refundAmount, refundList, refundTickets } from "./refund.js";
import { backToSeason, seasonOfOrder, seasonPayment, seasonTicketOf } from "./season-ticket.js";
import { areAllRefused, refusedNotice, stateBadges } from "./ticket-states.js";
import { personName } from "./who.js";

const TENDERS = { cash: t("Cash"), card: t("Card at the desk"), invoice: t("Invoice"), complimentary: t("Complimentary"), free: t("Nothing to pay") };

export default async function order({ order: id, me }) {
  const booking = await api.get(`/bookings/${id}`);
  const [event, purchase, ticket] = await Promise.all([api.get(`/events/${booking.eventId}`), purchaseOf(booking), booking.seasonId && seasonTicketOf(booking)]);
  const buyer = booking.buyer ?? (booking.userId === me.id && !booking.atDesk ? me : null);
  const isSold = booking.status === "CONFIRMED";
  const hasOthers = hasOtherDates(booking, purchase);
  const opened = { booking, event, purchase, ticket };
  if (ticket?.seasonId && booking.status === "PENDING") return seasonPayment(opened, me.manages(event), contact(opened, buyer, me));

  const amount = (value) => money(value, booking.currency);
  const origin = booking.movedFrom && t("Moved from {0}", booking.movedFrom.bookingReference);
  const row = ({ words, price, places }) => el("tr", el("td", words, stateBadges(booking, places)), el("td.number", amount(price)));
  const end = (words, value) => el("tr", el("th", { scope: "row" }, words), el("td.number", amount(value)));
  const extra = (words, value) => value !== undefined && el("tr", el("td", words), el("td.number", amount(value)));
  return el(
    "div.stack.wide",
    ticket?.seasonId ? backToSeason(ticket) : el("a.small", { href: `#/events/${event.id}/orders` }, t("← Orders of {0}", event.name)),
    el("div.stack.tight", el("h1", personName(buyer, booking.seasonId && t("Season ticket"))), el("p.line.soft", bookingBadge(booking.status, booking.movedTo), owedBadge(owedOf(booking), booking.currency), isDisputed(booking) && badge(t("Charged back"), "danger"), el("span.code", booking.bookingReference), when(booking.createdAt, event.timeZone))),
    unfinishedMove(booking),
    purchaseWarning(purchase),
    await moveLinks(booking),
    !booking.seasonId && booking.combined && (await paidTogether(booking)),
    el(
      booking.seasonId ? "div.sides.season-order" : "div.sides",
      el(
        "div.stack",
        booking.seasonId && (await seasonOfOrder(opened, me.manages(event))),
        el(
          "section.card.stack",
          el("h2", event.name),
          el("p.soft", `${when(event.date, event.timeZone)} · ${event.venue.name}`),
          el(
            "table.bill",
            el("tbody", placesOf(booking).map(row), extrasOf(booking).map(([words, value]) => extra(words, value))),
            el("tfoot", totalsOf(booking).map(([words, value]) => end(words, value))),
          ),
          (booking.receipts ?? []).map((receipt) => el("p.small.soft", [TENDERS[receipt.tender], amount(receipt.amount), when(receipt.at, event.timeZone), receipt.carried ? origin : receipt.reference !== `desk ${booking.bookingReference}` && receipt.reference, receipt.reason].filter(Boolean).join(" · "))),
          booking.oldOrderNumber && el("p.small.soft", t("Imported · old order number {0}", booking.oldOrderNumber)),
          booking.customer && el("p.small.soft", [t("Your own shop"), t("Customer {0}", booking.customer), booking.reference].filter(Boolean).join(" · ")),
          ["OPEN", "AUTHORIZED"].includes(booking.payment?.state) && el("p.small", t("Your shop has begun a payment. The customer may have been charged.")),
          booking.paymentId && el("p.small.soft", [t("Paid online"), booking.carriedOnline && amount(booking.carriedOnline), booking.paymentId, booking.carriedOnline && origin].filter(Boolean).join(" · ")),
          me.manages(event) && !isDisputed(booking) && (booking.remainingAmount > 0 || hasOthers) && el("div", doing(t("Refund an amount"), () => startAmountRefund(opened))),
        ),
        chargebackList(booking, event),
        (booking.refunds ?? []).length > 0 && refundList(booking, event, me.manages(event)),
        booking.confirmedAt && receipts(booking),
      ),
      el("div.stack", (isSold || hasOthers) && actions(opened, me, buyer), contact(opened, buyer, me)),
    ),
  );
}

/** Returns the sums of an order's unpaid refunds, as lists of orders have them. */
function owedOf({ refunds = [], currency }) {
  const owed = refunds.filter(({ status }) => status === "OWED");
  const total = (some) => sum(some.map(({ amount }) => amount), currency);
  return { refundOwed: total(owed), refundOwedAtDesk: total(owed.filter(({ paidBy }) => paidBy === "DESK")) };
}

/** Links to the other dates of an order. Only its lead lists them all. */
async function paidTogether({ bookingId, combined }) {
  const lead = await api.get(`/bookings/${combined.leadBookingId}`).catch(() => null);
  const others = (lead?.combined?.shares ?? []).filter((it) => it.bookingId !== bookingId);
  return others.length > 0 && el("p.line", t("Paid together with"), others.map((it) => el("a", { href: `#/orders/${it.bookingId}` }, it.bookingReference)));
}

/** Returns the lines of the bill that are no places, as `[words, amount]`. */
function extrasOf(booking) {
  const lines = [[t("Discount"), booking.discount && -booking.discount], [t("Fees"), booking.fees], ...taxesOnTop(booking), [t("Cash rounding"), booking.cashRounding]];
  // The taxes are net of a refunded amount already, so its line has the rest.
  const listed = [...placesOf(booking).map(({ price }) => price), ...lines.map(([, value = 0]) => value)];
  const refunded = taxesOnTop(booking).length > 0 ? t("Refunded amount, before added taxes") : t("Refunded amount");
  const words = booking.movedFrom && !booking.refunds?.length ? t("Deduction from the earlier order") : refunded;
  return [...lines, [words, booking.priceReduction && sum([booking.totalAmount, ...listed.map((it) => -it)], booking.currency)]];
}

/** Returns the last lines of the bill, as `[words, amount]`. */
function totalsOf(booking) {
  const paid = [t("Paid in all"), booking.paidAmount];

  // `remainingAmount` ignores chargebacks, so it would look like money that can still be refunded.
  if (isDisputed(booking)) return [paid, [t("Charged back"), -sum(standingChargebacks(booking).map(({ amount }) => amount), booking.currency)]];

  if (!booking.refunds || !booking.paidAmount) return [[booking.seasonId ? t("Share of this date") : t("Total"), booking.totalAmount]];
  return [paid, [booking.movedTo ? t("Left on this order") : t("Left after refunds"), booking.remainingAmount]];
}

/** Listing receipts issues them for good, so that waits until staff have had a chance to correct or erase the buyer. */
function receipts({ bookingId, combined }) {
  const line = (it) =>
    el("li.line.apart", el("span", `${it.kind === "RECEIPT" ? t("Receipt") : t("Credit note")} ${it.number}`, el("span.soft", ` · ${money(it.amount, it.currency)}`)), doing(t("Print"), () => openPdf(new URL(it.downloadUrl, location.href).href.split("/api/v1")[1])));
  const statement = combined && el("li.line.apart", el("span", t("Statement for all dates")), doing(t("Print"), () => openPdf(`/bookings/${bookingId}/statement.pdf`)));

  const content = el("div.stack.tight", { tabindex: -1 });
  async function show() {
    const { receipts: papers } = await api.get(`/bookings/${bookingId}/receipts`);
    fill(content, papers.length > 0 ? el("ul.plain.stack.tight", papers.map(line), statement) : el("p.soft", t("Nothing was paid, so there is no receipt.")));
    content.focus();
  }
  fill(content, el("p.small.soft", t("A receipt is issued when it is first shown, and never changes. Correct the buyer first.")), el("div", doing(t("Show receipts"), show)));
  return el("section.card.stack", el("h2", t("Receipts")), content);
}

function actions(opened, me, buyer) {
  const { booking, event, purchase } = opened;
  const isSold = booking.status === "CONFIRMED";
  const hasValidTickets = isSold && !areAllRefused(booking);
  const isServedByDesk = booking.atDesk || purchase.servedByDesk;
  const isOwn = isServedByDesk || booking.userId === me.id;
  const hasAddress = (!isServedByDesk && !booking.customer) || Boolean(buyer?.email);
  return el(
    "section.card.stack.ticket-actions",
    el("h2", t("Tickets")),
    booking.seasonId && el("p.small.soft", `${when(event.date, event.timeZone)} · ${event.name}`),
    !isSold && el("p.soft", t("This date has no tickets left. You can change the remaining dates.")),
    refusedNotice(booking),
    isDisputed(booking) && el("p.small.soft", t("While a chargeback stands, you can't change seats, move tickets or refund an amount.")),
    el(
      "div.stack.tight",
      hasValidTickets && isOwn && doing(t("Print tickets"), () => printTickets(booking), "main"),
      hasValidTickets && hasAddress && doing(t("Send the tickets again"), async () => {
        await api.post(`/bookings/${booking.bookingId}/resend`);
        say(buyer?.email ? t("The tickets are on their way to {0}.", buyer.email) : t("The tickets are on their way."));
      }),
      isOwn && doing(t("New codes"), () => renewCodes(booking)),
      !isDisputed(booking) && doing(t("Change seats"), () => startExchange(opened)),
      isSold && !isDisputed(booking) && event.runId && el("a.button", { href: `#/orders/${booking.bookingReference}/move` }, t("Move to another date")),
      me.manages(event) && doing(t("Refund"), () => startRefund(opened, buyer), "danger"),
    ),
  );
}

async function startExchange(opened) {
  const { status, bookingReference } = opened.booking;
  const dates = await chooseDates(t("Change seats"), opened, status === "CONFIRMED");
  if (dates) location.hash = `#/orders/${bookingReference}/${dates === "one" ? "exchange" : "reseat"}`;
}

async function startRefund(opened, buyer) {
  const { booking, event } = opened;
  const dates = await chooseDates(t("Refund tickets"), opened, booking.status === "CONFIRMED");
  if (dates === "one") await refundTickets(booking, event, buyer);
  if (dates === "remaining") await refundRemainingTickets(booking, buyer);
}

async function startAmountRefund(opened) {
  const { booking, event } = opened;
  const dates = await chooseDates(t("Refund an amount"), opened, booking.remainingAmount > 0);
  if (dates === "one") await refundAmount(booking, event);
  if (dates === "remaining") await refundRemainingAmount(booking);
}

const cardsEndText = () => t("With new codes, the old season cards stop working. Print or send their replacements.");

async function renewCodes(booking) {
  const effects = [
    t("The tickets that the buyer has stop working. Print or send the new ones."),
    hasLinks(booking) && t("This applies to all of this buyer's dates in the order."),
    booking.seasonId && cardsEndText(),
  ];
  if (!(await ask(t("New codes"), effects.filter(Boolean), { action: t("Replace the codes"), danger: true }))) return;
  await api.post(`/bookings/${booking.bookingId}/new-codes?atDesk=true`);
  say(t("The tickets have new codes."));
  reload();
}

async function eraseBuyer(booking) {
  const effects = [
    t("The buyer's name, email address, phone number and postal address are deleted from this order. This can't be undone."),
    t("The tickets stay valid, and issued receipts stay as they are. The link in the buyer's emails stops working."),
    hasLinks(booking) && t("This applies to all of this buyer's dates in the order."),
  ];
  if (!(await ask(t("Delete the buyer's data"), effects.filter(Boolean), { action: t("Delete the data"), danger: true }))) return;
  await api.remove(`/bookings/${booking.bookingId}/buyer`);

  // An order that has no buyer of its own shows the account that bought it.
  const { buyer } = await api.get(`/bookings/${booking.bookingId}`);
  say(hasDetails(buyer) ? t("The details that remain are those of the buyer's account. The buyer can delete that in the shop.") : t("The buyer's data is deleted."));
  reload();
}

const hasDetails = (buyer) => ["name", "firstName", "lastName", "email", "phone", "address"].some((detail) => buyer?.[detail]);

function contact({ booking, event, purchase }, buyer, me) {
  const isEditable = booking.buyer !== undefined || booking.atDesk || booking.userId === me.id;
  const change = doing(t("Edit"), async () => {
    const isMoved = Boolean(booking.movedTo ?? booking.movedFrom);
    const isSold = booking.status === "CONFIRMED" || isMoved || hasOtherDates(booking, purchase);
    const { keepCodes } = isSold && booking.atDesk && event.organisationId ? await api.get(`/organisations/${event.organisationId}`) : {};
    const choices = isSold && [
      ["replace", t("New codes if the email address changes. Printed tickets then stop working.")],
      booking.atDesk && ["keep", t("Keep the codes. Printed tickets stay valid, and so do those sent to the old address.")],
      me.manages(event) && ["recall", t("Take back tickets that were sent on, and replace all codes.")],
    ].filter(Boolean).map(([value, words]) => el("label.check", el("input", { type: "radio", name: "codes", value, checked: value === (keepCodes ? "keep" : "replace") }), words));
    const done = await dialog(t("Who bought this"), (close) => [
      el("p.soft", event.soldBy === "api" ? t("If the email address changes, the tickets may get new codes. Your own shop has to send them.") : t("If the email address changes, the tickets are sent to the new address."), hasLinks(booking) && [" ", t("This applies to all of this buyer's dates in the order.")]),
      form(
        {
          action: t("Save"),
          cancel: () => close(false),
          async send({ codes, ...values }, _form, touched) {
            await editBuyer(booking, values, touched, { keepCodes: codes === "keep", recallTickets: codes === "recall" });
            close(true);
          },
        },
        ...buyerFields(buyer ?? {}),
        choices && el("fieldset", el("legend", t("Tickets")), choices),
        isSold && booking.seasonId && el("p.small.soft", cardsEndText()),
      ),
    ]);
    if (done) {
      say(t("Saved."));
      reload();
    }
  });
  const line = (words, value) => value && [el("dt.small.soft", words), el("dd", { class: "lines" }, value)];
  return el(
    "section.card.stack",
    el("h2", t("Buyer")),
    el("dl.facts", line(t("Name"), personName(buyer) !== buyer?.email && personName(buyer)), line(t("Email"), buyer?.email), line(t("Phone"), buyer?.phone), line(t("Address"), buyer?.address)),
    isEditable && el("div.line", change, hasDetails(booking.buyer) && doing(t("Delete the buyer's data"), () => eraseBuyer(booking), "danger")),
  );
}
