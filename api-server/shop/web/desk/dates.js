// The dates of an event's run: their list, adding dates, and copying the event for another production.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, local, moment, when } from "../shared/format.js";
import { locale, t } from "../shared/texts.js";
import { ask, dialog, doing, field, form, say } from "../shared/ui.js";
import { applyToDates, datesOf, forEachDate, isToCome, withResults } from "./all-dates.js";
import { contactQuestion } from "./contact.js";
import { dayAfter, inRange, readDate, weekday } from "./date-list.js";
import { eventBadge, eventHead, fullness, reload } from "./parts.js";

/** Limit of the dates of a run, set by the server. */
const DATES_MAX = 500;
const A_MONDAY = "2024-01-01";
/** The settings that other dates can take over, with their parts in the API. */
const SETTINGS = [
  [t("Name, description and poster"), "details"],
  [t("Doors, end and times of sale"), "times saleStart"],
  [t("Prices and ticket types"), "prices ticketTypes capacities"],
  [t("Fees and taxes"), "fees taxes"],
  [t("Returns, limits and other rules"), "refundPolicy transfers limits risk waitlist"],
  [t("Codes and presales"), "promotions channels"],
  [t("Seats that are held back"), "blocked"],
  [t("Waiting room"), "waitingRoom"],
];

export default async function dates({ event: id, me }) {
  const event = await api.get(`/events/${id}`);
  const [all, terms] = await Promise.all([datesOf(event), api.get(`/events/${id}/terms`)]);
  const hasLateCodes = [...terms.promotions, ...terms.channels].some((it) => !it.closed && !it.released && Date.parse(it.until ?? it.closesAt) > Date.parse(event.date));
  const drafts = all.filter((date) => date.status === "DRAFT" && isToCome(date));
  const others = all.filter((date) => date.id !== id && isToCome(date));
  const row = (date) =>
    el(
      "a.row.date",
      { href: `#/events/${date.id}`, "aria-current": all.length > 1 && date.id === id && "true" },
      el("span.line", el("strong", when(date.date, event.timeZone)), eventBadge(date.status)),
      date.places && fullness(date.places),
    );
  const publish = doing(t("Publish {0}", count(drafts.length, "draft")), async () => {
    if (!(await ask(t("Publish {0}?", count(drafts.length, "date")), t("Everybody can then see them, and buy once the sale is open."), { action: t("Publish") }))) return;
    await forEachDate(t("Publishing"), drafts, event.timeZone, (date) => api.post(`/events/${date.id}/publish`));
    reload();
  }, "main");
  const adding = addForm(event, all, hasLateCodes);
  return el(
    "div.stack.wide",
    eventHead(event, me, "dates"),
    drafts.length > 0 && (await contactQuestion(event.organisationId, me)),
    el(
      "div.sides.even",
      el("section.card.stack", el("h2", t("Add dates")), el("p.soft", t("Each date gets this event's prices, ticket types, fees, codes and all other settings.")), adding),
      el(
        "section.stack",
        el("div.line.apart", el("h2", count(all.length, "date")), all.length > 1 && drafts.length > 0 && publish),
        event.runId && el("p.small", el("a", { href: `/runs/${event.runId}`, target: "_blank", rel: "noopener" }, t("Address of all dates"))),
        others.length > 0 && el("p.small", el("a", { href: `#/seasons/new?event=${id}` }, t("Sell these dates as a season"))),
        el("div.card.flush.rows", all.map(row)),
        el(
          "div.line",
          others.length > 0 && doing(t("Apply settings to all dates"), () => apply(event, others)),
          all.length > 1 && el("a.button", { href: `#/reports?run=${event.runId}` }, t("Report on all dates")),
          doing(t("Copy as a new event"), () => copy(event)),
        ),
      ),
    ),
  );
}

function addForm(event, all, hasLateCodes) {
  const zone = event.timeZone;
  const [ownDay, ownTime] = local(event.date, zone).split("T");
  const today = local(Date.now(), zone).slice(0, 10);
  const first = [dayAfter(local(all.at(-1).date, zone).slice(0, 10)), today].sort().at(-1);
  const taken = new Set(all.filter(({ status }) => status !== "CANCELLED").map(({ date }) => local(date, zone)));
  const thisMonth = `${[ownDay, today].sort().at(-1).slice(0, 8)}01`;
  // Browsers all over the world are set to American English, so the hall decides how 05/04 is read.
  const isMonthFirst = locale === "en-US" && zone.startsWith("America/");
  const isDraft = event.status === "DRAFT";
  const removed = new Set();
  const preview = el("ul.plain.new-dates", { "aria-label": t("New dates") });
  const note = el("p.small.soft", { role: "status" });
  const dayName = (at) => new Intl.DateTimeFormat(locale, { weekday: "short", timeZone: "UTC" }).format(new Date(dayAfter(A_MONDAY, at)));
  const day = (at) => el("label.choice", el("input", { type: "checkbox", name: "weekday", value: at, checked: at === weekday(ownDay) }), dayName(at));

  /** Returns the new dates that the form names, the lines that can't be read, and the number of dates left out. */
  function wanted() {
    const { from, until, time, list } = Object.fromEntries(new FormData(fields));
    const lines = list.split(/[\n;]/).map((line) => line.trim()).filter(Boolean);
    const pasted = lines.map((line) => readDate(line, time, thisMonth, isMonthFirst));
    const ranged = inRange(from, until, new FormData(fields).getAll("weekday").map(Number), time);
    const named = [...new Set([...ranged, ...pasted.filter(Boolean)])].filter((date) => !removed.has(date)).sort();
    const fresh = named.filter((date) => !taken.has(date) && date > local(Date.now(), zone));
    return { fresh, unread: lines.filter((_, at) => !pasted[at]), leftOut: named.length - fresh.length };
  }
  function show() {
    const { fresh, unread, leftOut } = wanted();
    const chip = (date) => {
      const words = when(`${date}:00Z`, "UTC");
      const leaveOut = () => {
        removed.add(date);
        show();
        button.focus();
      };
      return el("li", el("button", { type: "button", "aria-label": t("Leave out {0}", words), onclick: leaveOut }, words, el("span", "×")));
    };
    fill(preview, fresh.slice(0, DATES_MAX).map(chip));
    preview.hidden = fresh.length === 0;
    note.textContent = [leftOut > 0 && t("Left out, as past or already there: {0}.", count(leftOut, "date")), unread.length > 0 && t("Not understood: {0}", unread[0])].filter(Boolean).join(" ");
    button.textContent = fresh.length > 0 ? t("Add {0}", count(fresh.length, "date")) : t("Add dates");
  }
  const fields = form(
    {
      action: t("Add dates"),
      async send({ publish, moveSaleStart, keepCodeDates }) {
        const { fresh, unread } = wanted();
        const refuse = (field, detail) => new api.Problem(0, { field, detail });
        if (unread.length > 0) throw refuse("list", t("Write “{0}” like 2027-03-27 19:30.", unread[0]));
        if (fresh.length === 0) throw refuse("until", t("Choose a last day and weekdays, or paste a list."));
        if (fresh.length + all.length > DATES_MAX) throw refuse("until", t("A run has up to {0} dates.", DATES_MAX));
        // The server finds the event itself among the dates, and publishes it with them.
        const own = isDraft && publish && isToCome(event) ? [event.date] : [];
        const dates = [...own, ...fresh.map((date) => moment(date, zone))].map((date) => ({ date })).sort((a, b) => Date.parse(a.date) - Date.parse(b.date));
        await withResults(t("Adding dates"), dates, zone, async (batch) => {
          const added = await api.post(`/events/${event.id}/dates`, { dates: batch.map(({ date }) => date), publish: Boolean(publish), moveSaleStart: Boolean(moveSaleStart), keepCodeDates: Boolean(keepCodeDates) });
          const results = batch.map(({ date }) => added.dates.find((it) => Date.parse(it.date) === Date.parse(date)));
          return results.map((it) => (it.eventId === event.id && it.result === "EXISTS" ? { result: "PUBLISHED" } : it));
        });
        reload();
      },
    },
    el(
      "div.range",
      field(t("First day"), { type: "date", name: "from", value: first }),
      field(t("Last day"), { type: "date", name: "until", autofocus: true }),
      field(t("Begins"), { type: "time", name: "time", value: ownTime, required: true }),
    ),
    el("fieldset", el("legend", t("On these days")), el("div.weekdays", [0, 1, 2, 3, 4, 5, 6].map(day))),
    el("details", el("summary", t("Or paste a list")), field(t("Dates, one on each line"), { type: "textarea", name: "list", rows: 5, placeholder: `${first} 15:00`, hint: t("From a spreadsheet or an email. A line without a time gets the time above.") })),
    preview,
    note,
    el(
      "div",
      el("label.check", el("input", { type: "checkbox", name: "publish", checked: !isDraft }), isDraft ? t("Publish all dates now") : t("Publish the new dates")),
      el("label.check", el("input", { type: "checkbox", name: "moveSaleStart" }), t("Stagger the sale: each date opens as far ahead as this one")),
      hasLateCodes && el("label.check", el("input", { type: "checkbox", name: "keepCodeDates", checked: true }), t("Codes that outlast this date keep their last day")),
    ),
  );
  const button = fields.querySelector("[type=submit]");
  fields.addEventListener("input", show);
  show();
  return fields;
}

async function apply(event, others) {
  const send = (close) => (_, fields) => {
    const parts = new FormData(fields).getAll("parts").flatMap((names) => names.split(" "));
    if (parts.length === 0) throw new api.Problem(0, { detail: t("Choose at least one.") });
    close(parts);
  };
  const choice = ([words, value]) => el("label.check", el("input", { type: "checkbox", name: "parts", value }), words);
  const parts = await dialog(t("Apply settings to all dates"), (close) =>
    form({ action: t("Apply to {0}", count(others.length, "date")), cancel: () => close(null), send: send(close) }, el("fieldset", el("legend", t("Take from {0}:", when(event.date, event.timeZone))), SETTINGS.map(choice))),
  );
  if (!parts) return;
  await applyToDates(t("Apply settings to all dates"), event, others, { parts });
  reload();
}

async function copy(event) {
  const made = await dialog(t("Copy as a new event"), (close) => [
    el("p.soft", t("A draft with the same hall, prices and settings, for another production.")),
    form(
      {
        action: t("Copy"),
        cancel: () => close(null),
        send: async ({ name, date }) => close(await api.post(`/events/${event.id}/copy`, { name, date: moment(date, event.timeZone), keepCodeDates: true })),
      },
      field(t("Name"), { name: "name", value: event.name, required: true, maxlength: 255 }),
      field(t("Begins"), { type: "datetime-local", name: "date", required: true }),
    ),
  ]);
  if (!made) return;
  say(t("Copied. Now change what is different."));
  location.hash = `#/events/${made.id}/details`;
}
