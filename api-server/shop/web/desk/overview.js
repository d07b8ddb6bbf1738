// Live sales of an event, and the actions on the event as a whole.

import * as api from "../shared/api.js";
import { el, fill, svg } from "../shared/dom.js";
import { count, day, money, number } from "../shared/format.js";
import { follow, hall as read, tally } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { ask, dialog, doing, field, figures, form, say } from "../shared/ui.js";
import { cancelButton } from "./cancellation.js";
import { contactQuestion } from "./contact.js";
import { doorCard, doorLink } from "./door.js";
import { embedCard } from "./embed.js";
import { hallMap } from "./hall-map.js";
import { eventHead, fullness, key, reload } from "./parts.js";
import { movedNote, taxName, tenderName, typeName } from "./report-tables.js";

/** Delay after a sale before the sums are read again, since each sale changes them. */
const CALM_MS = 2_000;

export default async function overview({ event: id, me, signal }) {
  const [event, seats] = await Promise.all([api.get(`/events/${id}`), api.get(`/events/${id}/seats`)]);
  const hall = read(await api.get(`/events/${event.id}/seat-map`, { map: seats.seatMapHash }), seats);
  const manages = me.manages(event);
  const isOpen = event.status !== "DRAFT" && !event.pendingCancellation;
  const numbers = el("section.card.stack");
  const sums = el("div.stack", { hidden: !manages || event.status === "DRAFT" });
  const splits = el("div.columns.splits", { hidden: true });
  const map = hallMap(hall, { label: t("Seats of {0} as they sell", event.name) });

  /** Valid tickets of the guest list. Only managers can read their number. */
  let guests = 0;

  const showPlaces = () => {
    const { A, R, S, B: blocked } = tally(hall);
    const B = Math.max(blocked - (event.removedSeats ?? 0), 0);
    const sold = Math.max(S - guests, 0);
    const counts = [[number(sold), manages ? t("sold") : t("sold, with guests")], guests > 0 && [number(guests), t("on the guest list")], [number(R), t("reserved")], [number(A), t("available")], B > 0 && [number(B), t("held back")]];
    fill(numbers, figures(counts), fullness({ total: event.totalSeats, sold, held: R, back: B + guests }));
  };
  const showSums = async () => {
    if (!manages || event.status === "DRAFT") return;
    const [{ currencies: [taken] }, { events: [{ rows }] }] = await Promise.all([api.get("/reports/treasurer", { event: id }), api.get("/reports/sales", { events: id, by: "category" })]);
    guests = taken?.total.guestTickets ?? 0;
    showPlaces();
    fill(sums, moneyCard(event, taken));
    const types = taken?.ticketTypes.map((it) => ({ name: typeName(it), tickets: it.ticketsSold - it.ticketsReturned + it.guestTickets, net: it.total }));
    const hasTypes = taken?.ticketTypes.some(({ name }) => name);
    const days = (taken?.days ?? []).map((it) => ({ name: it.day, tickets: it.ticketsSold }));
    fill(splits, rows.length > 0 && split(t("By category"), t("Category"), rows, event.currency), hasTypes && split(t("By ticket type"), t("Ticket type"), types, event.currency), days.length > 1 && perDay(days));
    splits.hidden = splits.children.length === 0;
  };
  showPlaces();
  const [door] = await Promise.all([manages && event.status !== "DRAFT" && doorCard(event, me, signal), showSums()]);
  if (event.status !== "DRAFT") {
    let due = null;
    follow(id, hall, () => {
      showPlaces();
      map.draw();
      clearTimeout(due);
      due = setTimeout(() => signal.aborted || showSums().catch(() => {}), CALM_MS);
    }, signal);
  }
  return el(
    "div.stack.wide",
    eventHead(event, me, "", isOpen && event.status !== "CANCELLED" && el("div.line", manages && doorLink(event), el("a.button.main", { href: `#/events/${id}/sell` }, t("Sell tickets")))),
    event.status === "DRAFT" && manages && (await contactQuestion(event.organisationId, me)),
    event.status === "DRAFT" && !event.pendingCancellation && manages && publishCard(event),
    event.soldBy === "api" && el("p.notice", t("Only your own shop and the desk sell this event. It has no page here, and buyers get no emails from here.")),
    event.pauseReason && el("div.notice.warn", el("p", el("strong", t("The sale is paused. ")), t("Buyers read: “{0}”", event.pauseReason))),
    el("div.sides.overview", el("div.stack", numbers, splits, el("section.card.stack", el("div.line.apart", el("h2", t("Seats now")), key()), map.element, el("div.line", hall.seats.length > 0 && el("a.button", { href: `#/events/${id}/history` }, t("History of a seat")), manages && event.status !== "CANCELLED" && el("a.button", { href: `#/events/${id}/plan` }, t("Change seating plan"))))), el("div.stack", sums, door, manages && isOpen && actions(event), manages && event.soldBy !== "api" && embedCard(event))),
  );
}

function publishCard(event) {
  const publish = doing(t("Publish"), async () => {
    await api.post(`/events/${event.id}/publish`);
    say(t("Published. It is in the shop now."));
    reload();
  }, "main");
  const opens = Date.parse(event.saleStartDate) <= Date.now() ? t("and people can buy at once") : t("and the sale opens on {0}", day(event.saleStartDate, event.timeZone));
  return el(
    "section.card.stack",
    el("h2", t("Ready to sell?")),
    el("p", t("Only you can see this event. Once it is published it is in the shop, {0}. Date and texts can still change; the hall and the currency can't.", opens)),
    el("div.line", publish, el("a.button", { href: `#/events/${event.id}/dates` }, t("Add dates")), el("a.button", { href: `#/events/${event.id}/prices` }, t("Check prices and fees")), el("a.button", { href: `#/events/${event.id}/preview` }, t("Preview"))),
  );
}

/** `taken` is the event's part of the treasurer's report, if anything was sold. */
function moneyCard(event, taken) {
  const report = (kind, words) => el("a", { href: `#/reports?${kind}=${event.id}` }, words);
  const links = el("p.line.small", report("event", t("Full report")), event.runId && report("run", t("Report on all dates")));
  if (!taken) return el("section.card.stack", el("h2", t("Money")), el("p.soft", t("Nothing is sold yet.")), event.runId && links);
  const { tenders, taxes, total } = taken;
  const row = (words, value) => value !== 0 && el("tr", el("td", words), el("td.number", money(value, event.currency)));
  const sum = (words, value) => el("tr.sum", el("th", { scope: "row" }, words), el("td.number", money(value, event.currency)));
  const lines = [tenders.map((it) => row(tenderName(it), it.sales)), row(t("Refunds"), -total.refunds), row(t("Chargebacks"), -total.chargebacks), sum(t("Total"), total.total)];
  const afterTax = total.tax !== 0 && [taxes.map((it) => row(taxName(it), -it.tax)), sum(t("Without tax"), total.totalWithoutTax)];
  return el("section.card.stack", el("h2", t("Money")), el("table.bill", el("tbody", lines, afterTax)), movedNote(taken), links);
}

/** Valid tickets and money, by category or ticket type. */
function split(title, first, rows, currency) {
  const row = ({ name, tickets, net }) => el("tr", el("td", name), el("td.number", number(tickets)), el("td.number", money(net, currency)));
  const head = el("thead", el("tr", el("th", first), el("th.number", t("Tickets")), el("th.number", t("Total"))));
  return el("section.card.stack.tight", el("h2", title), el("table.bill", head, el("tbody", rows.map(row))));
}

/** Tickets a day, as bars; a screen reader gets the same as a sentence. */
function perDay(days) {
  const last = days.slice(-30);
  const most = Math.max(...last.map(({ tickets }) => tickets), 1);
  const wide = 300 / last.length;
  const bar = ({ name, tickets }, at) => {
    const high = (Math.max(tickets, 0) / most) * 90;
    return svg("rect", { x: at * wide + 1, y: 95 - high, width: Math.max(wide - 2, 1), height: Math.max(high, 0.5), rx: 1.5 }, svg("title", `${day(`${name}T12:00:00Z`, "UTC")}: ${count(tickets, "ticket")}`));
  };
  const best = last.reduce((one, other) => (other.tickets > one.tickets ? other : one));
  const label = t("Tickets a day. Most on {0}: {1}", day(`${best.name}T12:00:00Z`, "UTC"), number(best.tickets));
  return el(
    "section.card.stack",
    el("h2", t("Tickets a day")),
    svg("svg.chart", { viewBox: "0 0 300 100", preserveAspectRatio: "none", role: "img", "aria-label": label }, svg("line", { x1: 0, y1: 96, x2: 300, y2: 96 }), last.map(bar)),
    el("p.small.soft.line.apart", el("span", day(`${last[0].name}T12:00:00Z`, "UTC")), el("span", day(`${last.at(-1).name}T12:00:00Z`, "UTC"))),
  );
}

function actions(event) {
  const resume = doing(t("Resume the sale"), async () => {
    await api.post(`/events/${event.id}/resume`);
    say(t("People can buy again."));
    reload();
  });
  const pause = doing(t("Pause the sale"), async () => {
    const done = await dialog(t("Pause the sale?"), (close) => [
      el("p", t("Nobody can choose new seats until you resume it. Reservations can still be paid, and the desk sells on.")),
      form(
        {
          action: t("Pause the sale"),
          cancel: () => close(false),
          async send({ reason }) {
            await api.post(`/events/${event.id}/pause`, { reason });
            close(true);
          },
        },
        field(t("What buyers read"), { name: "reason", required: true, maxlength: 255, value: t("The sale is paused for a moment. Please come back soon.") }),
      ),
    ]);
    if (done) reload();
  });
  const end = doing(t("End the sale"), async () => {
    const sure = await ask(t("End the sale for good?"), t("Nobody can buy any more, and this can't be undone. Tickets stay valid."), { action: t("End the sale"), danger: true, keep: t("Keep selling") });
    if (!sure) return;
    await api.post(`/events/${event.id}/end`);
    reload();
  });
  const isOver = ["CANCELLED", "ENDED"].includes(event.status);
  const canReopen = event.status === "ENDED" && !event.saleEndIsFinal;
  const reopen = el("a.button", { href: `#/events/${event.id}/details` }, t("Change the end of sale"));
  return el(
    "section.card.stack",
    el("h2", t("The sale")),
    canReopen && el("p", t("The online sale has ended. The desk has its own end, and a later end reopens the sale.")),
    el("div.line", !isOver && (event.status === "PAUSED" ? resume : pause), canReopen && reopen, (!isOver || canReopen) && end, event.status !== "CANCELLED" && cancelButton(event, reload)),
    event.soldBy !== "api" && el("p.small", el("a", { href: `/events/${event.id}`, target: "_blank", rel: "noopener" }, t("See it in the shop"))),
  );
}
