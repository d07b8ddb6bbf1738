// Cash by clerk: a shift is opened with the cash in the drawer, and closed with a count.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { clock, count, day, decimals, moment, money, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, badge, dialog, doing, download, field, figures, form, say, select } from "../shared/ui.js";
import { amount, currencies, currencyInput } from "./new-event.js";
import { separator } from "./orders.js";
import { reload } from "./parts.js";
import { personName } from "./who.js";

const PAGE = 50;
const DAY_MS = 24 * 60 * 60 * 1000;

export default async function shifts({ me, query }) {
  const [first] = me.tills;
  if (!first) return el("section.card.narrow.stack", el("h1", t("Shifts")), el("p", t("Only those who sell have shifts. Owners of an organisation say who that is.")));
  const organisationId = query.get("of") ?? first.id;
  const owner = organisationId === "" ? {} : { organisationId };
  const manages = me.manages(owner);
  const answer = await api.getAll("/shifts", "shifts", owner);
  const { shifts: all } = answer;
  const open = all.filter(({ mine, closedAt }) => mine && !closedAt);
  const begin = opening(owner, all.find(({ mine }) => mine)?.currency, open.length === 0);
  const choice = select({ "aria-label": t("For"), class: "brief", onchange: () => (location.hash = `#/shifts?${new URLSearchParams({ of: choice.value })}`) }, me.tills.map(({ id, name }) => [id, name]), organisationId);
  return el(
    "div.stack.wide",
    el("div.line.apart", el("h1", t("Shifts")), me.tills.length > 1 && choice),
    el(
      "div.columns.halves",
      open.map((shift) => ownShift(shift, owner, answer.timeZone)),
      open.length === 0 ? el("section.card.stack", el("h2", t("Open a shift")), el("p.soft", t("Count the cash in the drawer first. From then on, what you take and pay back is added up.")), begin) : el("details.card", el("summary", t("Open one in another currency")), begin),
    ),
    list(answer, { owner, manages }),
  );
}

function opening(owner, currency, main) {
  const coin = currencyInput(currency);
  const float = amount(t("Cash in the drawer"), coin.value, { name: "cashFloat", required: true });
  coin.addEventListener("change", () => (float.querySelector("input").step = 10 ** -decimals(coin.value)));
  return form(
    {
      action: t("Open shift"),
      main,
      async send({ cashFloat, currency }) {
        await api.post("/shifts", { ...owner, currency, cashFloat: Number(cashFloat) });
        say(t("Your shift is open."));
        reload();
      },
    },
    el("div.columns.thirds", float, field(t("Currency"), { as: coin })),
    currencies(),
  );
}

/** The clerk's own shift, with the form that closes it. */
function ownShift(shift, owner, timeZone) {
  const card = el("section.card.stack", { "aria-live": "polite" });
  const show = (shift, next) => fill(card, el("h2", shift.closedAt ? t("Your shift is closed") : t("Your shift")), el("p.soft", period(shift, timeZone)), sums(shift), next);
  const done = (closed) => {
    const next = el("button.main", { type: "button", onclick: reload }, t("Done"));
    show(closed, el("div.line", next));
    next.focus();
  };
  return show(shift, closing(shift, owner, done));
}

function sums(shift) {
  const of = (value) => money(value, shift.currency);
  const row = (words, value) => el("tr", el("td", words), el("td.number", of(value)));
  const end = (words, value) => el("tr", el("th", { scope: "row" }, words), el("td.number", value));
  return [
    figures([[of(shift.cash), t("taken in cash")], [of(shift.card), t("taken by card")], shift.invoice > 0 && [of(shift.invoice), t("sold on invoice")]]),
    el(
      "table.bill",
      el("tbody", row(t("In the drawer at the beginning"), shift.cashFloat), row(t("Taken in cash"), shift.cash), shift.cashRefunds > 0 && row(t("Paid back in cash"), -shift.cashRefunds)),
      el("tfoot", end(t("Must be in the drawer"), of(shift.expected)), shift.closedAt && [end(t("Counted"), of(shift.counted)), end(t("Difference"), difference(shift))]),
    ),
  ];
}

function difference({ difference: value, currency }) {
  if (value === 0) return badge(t("Adds up"), "good");
  return value < 0 ? badge(t("{0} missing", money(-value, currency)), "danger") : badge(t("{0} too much", money(value, currency)), "warn");
}

/** The count that ends a shift. `done` gets the shift as it was closed. */
function closing({ clerk, mine, currency }, owner, done, cancel) {
  return form(
    {
      action: t("Close shift"),
      cancel,
      async send(values) {
        const counted = Number(values.counted);
        // Sales may have come since the page was made. The server closes the clerk's one open shift in the currency.
        const { shifts: now } = await api.getAll("/shifts", "shifts", owner);
        const shift = now.find((it) => !it.closedAt && it.clerk.userId === clerk.userId && it.currency === currency);
        const off = shift && Number((counted - shift.expected).toFixed(decimals(currency)));
        const sure = !off || (await ask(t("Close it with a difference?"), [el("p", difference({ difference: off, currency })), t("Count once more, or close the shift as it is. That can't be undone.")], { action: t("Close it all the same"), danger: true, keep: t("Count again") }));
        if (sure) done(await api.post("/shifts/close", { ...owner, currency, counted, ...(!mine && { userId: clerk.userId }) }));
      },
    },
    amount(t("Cash counted"), currency, { name: "counted", required: true, hint: t("All that is in the drawer, also what was there at the beginning.") }),
  );
}

function period({ openedAt, closedAt }, zone) {
  if (!closedAt) return t("Since {0}", when(openedAt, zone));
  return `${when(openedAt, zone)} – ${day(openedAt, zone) === day(closedAt, zone) ? clock(closedAt, zone) : when(closedAt, zone)}`;
}

/** All shifts that the user may see, with a table of them to download. */
function list(first, { owner, manages }) {
  const place = el("div.stack.wide");
  const isEmpty = first.shifts.length === 0;
  let wanted = owner;
  const own = new Set(first.shifts.filter(({ mine }) => mine).map(({ clerk }) => clerk.userId));
  const nameOf = (clerk) => (own.has(clerk.userId) ? t("You") : personName(clerk));

  const closeFor = (shift) =>
    doing(t("Close"), async () => {
      const name = personName(shift.clerk);
      const closed = await dialog(t("Close the shift of {0}", name), (close) => [sums(shift), closing(shift, owner, close, () => close(null))]);
      if (!closed) return;
      say(t("The shift of {0} is closed.", name));
      reload();
    });
  const row = (shift) => {
    const cell = (label, value) => el("td.number", { "data-label": label }, value === undefined ? "" : money(value, shift.currency));
    const end = shift.closedAt ? difference(shift) : shift.mine ? badge(t("Open")) : closeFor(shift);
    return el(
      "tr",
      el("th", { scope: "row" }, manages && nameOf(shift.clerk), el("div.small.soft", period(shift, first.timeZone))),
      cell(t("Cash"), shift.cash),
      cell(t("Card"), shift.card),
      cell(t("Must be there"), shift.expected),
      cell(t("Counted"), shift.counted),
      el("td.number", { "data-label": shift.closedAt && t("Difference") }, end),
    );
  };
  const table = (shifts) => {
    const body = el("tbody", shifts.slice(0, PAGE).map(row));
    const rest = shifts.slice(PAGE);
    const more = el("button", { type: "button", onclick: () => (body.append(...rest.map(row)), more.remove()) }, t("Show more"));
    const head = [manages ? t("Clerk") : t("Shift"), t("Cash"), t("Card"), t("Must be there"), t("Counted"), t("Difference")];
    return [el("table.cards", el("thead", el("tr", head.map((words, at) => el(at === 0 ? "th" : "th.number", words)))), body), rest.length > 0 && more];
  };
  const perClerk = (clerks) =>
    el(
      "section.card.stack",
      el("h2", t("By clerk")),
      el("table.bill", el("tbody", clerks.map((it) => el("tr", el("th", { scope: "row" }, nameOf(it.clerk), el("div.small.soft", count(it.shifts, "closed shift"))), el("td.number", difference(it)))))),
    );
  const show = ({ shifts, clerks }) => fill(place, manages && clerks.length > 0 && perClerk(clerks), shifts.length === 0 ? el("p.soft", isEmpty ? t("No shifts yet.") : t("No shift was opened in these days.")) : el("section.card.stack", table(shifts)));

  const midnight = (day, later) => (day ? moment(new Date(Date.parse(day) + later).toISOString(), first.timeZone) : undefined);
  const search = form(
    {
      action: t("Find"),
      main: false,
      async send({ from, to }) {
        wanted = { ...owner, from: midnight(from, 0), to: midnight(to, DAY_MS) };
        show(await api.getAll("/shifts", "shifts", wanted));
      },
    },
    el("div.columns", field(t("From"), { type: "date", name: "from", optional: true }), field(t("To"), { type: "date", name: "to", optional: true })),
  );
  const file = doing(t("Download as table"), async () => {
    download(await api.file("/shifts", { ...wanted, format: "csv", separator: separator() }), "shifts.csv");
  });
  show(first);
  return el("section.stack.wide", el("div.line.apart", el("h2", manages ? t("All shifts") : t("My shifts")), !isEmpty && file), !isEmpty && el("details.card", el("summary", t("Choose days")), search), place);
}
