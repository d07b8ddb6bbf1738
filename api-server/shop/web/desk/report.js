// The treasurer's report: the money of all events, or of one run or event, in a period.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { count, local, money, number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { doing, download, field, figures, form, select } from "../shared/ui.js";
import { separator } from "./orders.js";
import { reload } from "./parts.js";
import { dayName, movedNote, reportTables, unmatchedCard } from "./report-tables.js";

const EMPTY_DAY = "1970-01-02";
const PAGE = 100;

/** Returns the usual periods, as `[words, from, to]`. */
function periods(timeZone) {
  const today = local(Date.now(), timeZone).slice(0, 10);
  const [year, month] = today.split("-").map(Number);
  const day = (...parts) => new Date(Date.UTC(...parts)).toISOString().slice(0, 10);
  return [
    [t("Today"), today, today],
    [t("This month"), day(year, month - 1, 1), day(year, month, 0)],
    [t("Last month"), day(year, month - 2, 1), day(year, month - 1, 0)],
    [t("This year"), day(year, 0, 1), day(year, 11, 31)],
    [t("Last year"), day(year - 1, 0, 1), day(year - 1, 11, 31)],
    [t("All time"), "", ""],
  ];
}

export default async function report({ me, query }) {
  const owners = me.tills.filter(({ id }) => me.manages({ organisationId: id }));
  if (owners.length === 0) return el("section.card.narrow.stack", el("h1", t("Reports")), el("p", t("Only the owners and managers of an organisation see its reports.")));
  // One parameter of the API sets the scope: a run, an event or an organisation.
  const kind = ["run", "event"].find((name) => query.get(name)) ?? "organisationId";
  const scope = { [kind]: query.get(kind) ?? owners[0].id };
  // "Today" depends on the report's time zone, which the report of a day without sales tells.
  const { timeZone } = await api.get("/reports/treasurer", { ...scope, from: EMPTY_DAY, to: EMPTY_DAY });
  const usual = periods(timeZone);
  const [, from, to] = query.has("from") ? ["", query.get("from"), query.get("to") ?? ""] : usual.at(kind === "organisationId" ? 1 : -1);
  const [answer, { events }, named] = await Promise.all([
    api.get("/reports/treasurer", { ...scope, from, to }),
    api.getAll("/events", "events", { group: "run", limit: PAGE }),
    kind !== "organisationId" && api.get(`/events/${scope[kind]}`),
  ]);
  const link = (wanted) => `#/reports?${new URLSearchParams(wanted)}`;
  const go = (wanted) => (location.hash === link(wanted) ? reload() : (location.hash = link(wanted)));

  const ofEvent = (it, isRun) => [`${isRun ? "run" : "event"}=${isRun ? it.runId : it.id}`, `${it.name} (${isRun ? t("all dates") : dayName(local(it.date, it.timeZone).slice(0, 10))})`];
  const chosen = named ? ofEvent({ ...named, runId: named.runId ?? named.id }, kind === "run") : [`organisationId=${scope[kind]}`];
  const choices = new Map([
    ...owners.map(({ id, name }) => [`organisationId=${id}`, owners.length === 1 ? t("All events") : me.organisations.some((it) => it.id === id) ? t("All events of {0}", name) : name]),
    ...events.filter((it) => me.manages(it) && it.status !== "DRAFT").map((it) => ofEvent(it, Boolean(it.runId))),
    ...(named ? [chosen] : []),
  ]);
  const covers = select({ name: "covers", onchange: () => fields.requestSubmit() }, [...choices], chosen[0]);
  const fields = form(
    {
      action: t("Show"),
      main: false,
      send(values) {
        if (values.to && values.to < values.from) throw new api.Problem(422, { field: "to", detail: t("The last day is before the first.") });
        go({ ...Object.fromEntries(new URLSearchParams(values.covers)), from: values.from, to: values.to });
      },
    },
    field(t("Events"), { as: covers }),
    field(t("From"), { type: "date", name: "from", value: from }),
    field(t("To"), { type: "date", name: "to", value: to }),
  );
  fields.classList.add("filters");
  // On a phone, the open form would push the figures off the first screen.
  const filters = el("details.report-filters", { open: matchMedia("(min-width: 40.01rem)").matches }, el("summary", t("Choose events and days")), fields);
  const tab = ([words, first, last]) => el("a", { href: link({ ...scope, from: first, to: last }), "aria-current": first === from && last === to && "page" }, words);
  const file = doing(t("Download as table"), async () => {
    const name = [t("Report"), named?.name, from, to].filter(Boolean).join(" ");
    download(await api.file("/reports/treasurer", { ...scope, from, to, format: "csv", separator: separator(), unmatched: true }), `${name}.csv`);
  });
  const days = from || to ? [from, to].map((day) => (day ? dayName(day) : "…")).join(" – ") : t("All time");
  const isEmpty = answer.currencies.length === 0;
  return el(
    "div.stack.wide",
    el(
      "div.line.apart.report-head",
      el("div.stack.tight.grow", el("h1", t("Reports")), el("p.soft", [choices.get(chosen[0]), days].filter(Boolean).join(" · "))),
      (!isEmpty || answer.unmatched) && el("div.line.no-print", el("button", { type: "button", onclick: () => print() }, t("Print")), file),
    ),
    el("div.stack.no-print", el("nav.tabs", { "aria-label": t("Period") }, usual.map(tab)), filters),
    isEmpty ? el("p.card.soft", t("Nothing was sold or refunded in these days.")) : answer.currencies.map((tables) => ofCurrency(tables, answer.currencies.length > 1)),
    unmatchedCard(answer.unmatched, answer.unmatchedIncomplete),
    el("p.small.soft.readable", t("A payment counts on the day it was made, and a refund on the day it was granted ({0}). Amounts include fees and taxes, as on the receipts.", answer.timeZone.replaceAll("_", " "))),
  );
}

function ofCurrency(tables, isNamed) {
  const { currency, total } = tables;
  const of = (value) => money(value, currency);
  const tickets = [count(total.ticketsSold, "ticket sold", "tickets sold"), total.ticketsReturned > 0 && t("{0} returned", number(total.ticketsReturned)), total.guestTickets > 0 && count(total.guestTickets, "guest")];
  return el(
    "section.stack",
    el(isNamed ? "h2" : "h2.unseen", currency),
    el(
      "div.card.stack.totals",
      figures([[of(total.sales), t("Sales")], [of(0 - total.refunds), t("Refunds")], total.chargebacks !== 0 && [of(-total.chargebacks), t("Chargebacks")], [of(total.total), t("Total")], [of(total.tax), t("Tax in the total")], [of(total.totalWithoutTax), t("Without tax")]]),
      el("p.soft", tickets.filter(Boolean).join(" · ")),
      movedNote(tables),
    ),
    reportTables(tables),
  );
}
