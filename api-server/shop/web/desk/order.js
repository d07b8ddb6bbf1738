// One order: its tickets, buyer and payment, and everything that can be done for its buyer.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, money, sum, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { badge, dialog, doing, field, form, say } from "../shared/ui.js";
import { buyerFields, setBuyer } from "./buyer.js";
import { bookingBadge, placesOf, reload } from "./parts.js";
import { openPdf, printTickets } from "./print.js";
import { personName } from "./who.js";

const TENDERS = { cash: t("Cash"), card: t("Card at the desk"), invoice: t("Invoice"), complimentary: t("Given away"), free: t("Nothing to pay") };

export default async function order({ order: id, me }) {
  const booking = await api.get(`/bookings/${id}`);
  const event = await api.get(`/events/${booking.eventId}`);
  // There are no receipts if nothing was paid, or no seller is named.
  const { receipts: papers = [] } = booking.confirmedAt ? await api.get(`/bookings/${booking.bookingId}/receipts`).catch(() => ({})) : {};
  const buyer = booking.buyer ?? (booking.userId === me.id ? me : null);
  const isSold = booking.status === "CONFIRMED";
  const amount = (value) => money(value, booking.currency);
  const used = new Map((booking.tickets ?? []).map((ticket) => [ticket.place, ticket.status === "REDEEMED" || Boolean(ticket.leftAt)]));
  const row = ({ words, price, places }) =>
    el("tr", el("td", words, places.some((place) => used.get(place)) && [" ", badge(t("Used"), "")]), el("td.number", amount(price)));
  const end = (words, value) => el("tr", el("th", { scope: "row" }, words), el("td.number", amount(value)));
  const extra = (words, value) => value !== undefined && el("tr", el("td", words), el("td.number", amount(value)));
  return el(
    "div.stack.wide",
    el("a.small", { href: `#/events/${event.id}/orders` }, t("← Orders of {0}", event.name)),
    el("div.stack.tight", el("h1", personName(buyer)), el("p.line.soft", bookingBadge(booking.status), el("span.code", booking.bookingReference), when(booking.createdAt, event.timeZone))),
    el(
      "div.sides",
      el(
        "div.stack",
        el(
          "section.card.stack",
          el("h2", event.name),
          el("p.soft", `${when(event.date, event.timeZone)} · ${event.venue.name}`),
          el(
            "table.bill",
            el("tbody", placesOf(booking).map(row), extra(t("Discount"), booking.discount && -booking.discount), extra(t("Fees"), booking.fees)),
            el("tfoot", booking.refunds && booking.paidAmount ? [end(t("Paid in all"), booking.paidAmount), end(t("Left after refunds"), booking.remainingAmount)] : end(t("Total"), booking.totalAmount)),
          ),
          (booking.receipts ?? []).map((receipt) => el("p.small.soft", [TENDERS[receipt.tender], amount(receipt.amount), when(receipt.at, event.timeZone), receipt.reference, receipt.reason].filter(Boolean).join(" · "))),
          booking.paymentId && el("p.small.soft", t("Paid online · {0}", booking.paymentId)),
        ),
        (booking.refunds ?? []).length > 0 && refunds(booking, event),
        papers.length > 0 && receipts(papers),
      ),
      el("div.stack", isSold && actions(booking, event, me, buyer), contact(booking, buyer, me)),
    ),
  );
}

function refunds(booking, event) {
  const line = (refund) =>
    el("tr", el("td", refund.reason, el("div.small.soft", when(refund.decidedAt, event.timeZone))), el("td", refund.status === "PAID" ? badge(t("Paid"), "good") : badge(t("On its way"), "warn")), el("td.number", money(refund.amount, booking.currency)));
  return el("section.card.stack", el("h2", t("Refunds")), el("table.bill", el("tbody", booking.refunds.map(line))));
}

function receipts(papers) {
  const line = (it) =>
    el("li.line.apart", el("span", `${it.kind === "RECEIPT" ? t("Receipt") : t("Credit note")} ${it.number}`, el("span.soft", ` · ${money(it.amount, it.currency)}`)), doing(t("Print"), () => openPdf(new URL(it.downloadUrl, location.href).href.split("/api/v1")[1])));
  return el("section.card.stack", el("h2", t("Receipts")), el("ul.plain.stack.tight", papers.map(line)));
}

function actions(booking, event, me, buyer) {
  const isOwn = booking.userId === me.id;
  return el(
    "section.card.stack",
    el("h2", t("Tickets")),
    el(
      "div.stack.tight",
      isOwn && doing(t("Print tickets"), () => printTickets(booking), "main"),
      doing(t("Send the tickets again"), async () => {
        await api.post(`/bookings/${booking.bookingId}/resend`);
        say(buyer?.email ? t("The tickets are on their way to {0}.", buyer.email) : t("The tickets are on their way."));
      }),
      el("a.button", { href: `#/orders/${booking.bookingReference}/exchange` }, t("Change seats")),
      me.manages(event) && doing(t("Refund"), () => refund(booking, buyer), "danger"),
    ),
  );
}

/** Asks which tickets go back, with the sum, before anything happens. */
async function refund(booking, buyer) {
  const lines = placesOf(booking);
  const paidBack = el("p.strong", { role: "status" });
  const atDesk = (booking.receipts ?? []).some(({ tender }) => ["cash", "card", "invoice"].includes(tender));
  const done = await dialog(t("Refund tickets"), (close) => {
    const fields = form(
      {
        action: t("Refund"),
        kind: "danger",
        cancel: () => close(null),
        async send({ reason, block }) {
          const places = chosen();
          if (places.length === 0) throw new api.Problem(0, { detail: t("Choose at least one ticket.") });
          const isAll = places.length === lines.flatMap((line) => line.places).length;
          close(await api.post(`/bookings/${booking.bookingId}/refund`, { reason, block: block === "on", ...(!isAll && { places }) }));
        },
      },
      el(
        "fieldset",
        el("legend", t("Which tickets?")),
        lines.map(({ words, price, places }) => el("label.check", el("input", { type: "checkbox", name: "line", value: places.join(" "), checked: true }), el("span.grow", words), el("span.number", money(price, booking.currency)))),
      ),
      field(t("Reason"), { name: "reason", required: true, maxlength: 255, placeholder: t("Ill"), hint: t("The buyer reads it, too.") }),
      el("label.check", el("input", { type: "checkbox", name: "block" }), t("Hold the seats back instead of selling them again")),
      paidBack,
      atDesk && el("p.small.soft", t("This was paid at the desk: hand the money back there.")),
    );
    const chosen = () => [...fields.querySelectorAll("[name=line]:checked")].flatMap((input) => input.value.split(" ").map(Number));
    const tell = () => {
      const places = chosen();
      const picked = lines.filter((line) => places.includes(line.places[0]));
      const isAll = picked.length === lines.length;
      const back = isAll ? booking.totalAmount : sum(picked.map(({ price }) => price), booking.currency);
      const rest = isAll ? "" : booking.discount || booking.fees ? t(", with their fees and less their discount") : "";
      const tickets = count(picked.reduce((all, { many }) => all + many, 0), "ticket");
      fill(paidBack, picked.length === 0 ? "" : t("{0}: {1} back to {2}{3}. The tickets stop working.", tickets, money(back, booking.currency), personName(buyer), rest));
    };
    fields.addEventListener("change", tell);
    tell();
    return fields;
  });
  if (!done) return;
  const { amount } = done.refunds.at(-1);
  say(t("{0} is refunded.", money(amount, done.currency)));
  reload();
}

function contact(booking, buyer, me) {
  const isEditable = booking.buyer !== undefined || booking.userId === me.id;
  const change = doing(t("Edit"), async () => {
    const done = await dialog(t("Who bought this"), (close) => [
      el("p.soft", t("If the email address changes, the tickets are sent to the new one.")),
      form(
        {
          action: t("Save"),
          cancel: () => close(false),
          async send(values) {
            const isKept = await setBuyer(booking, values);
            if (!isKept) throw new api.Problem(0, { detail: t("This server shows buyers as their accounts say. They can change that themselves.") });
            close(true);
          },
        },
        ...buyerFields(buyer ?? {}),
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
    isEditable && el("div", change),
  );
}
