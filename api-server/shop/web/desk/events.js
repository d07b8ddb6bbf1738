// The first page: current events and their sales. New users are led to create their first event.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { atHall, clock, count, day } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { eventBadge, fullness } from "./parts.js";

const PAGE = 50;
const HALF_A_DAY_MS = 12 * 60 * 60 * 1000;

export default async function events({ query, me }) {
  const past = query.get("when") === "past";
  const now = new Date(Date.now() - HALF_A_DAY_MS).toISOString();
  const wanted = { limit: PAGE, group: "run", cursor: query.get("cursor"), ...(past ? { date_to: now } : { date_from: now, running: true }) };
  const { events, pagination } = await api.get("/events", wanted);
  const isEmpty = events.length === 0 && !past && !wanted.cursor;
  if (isEmpty) return firstSteps(me);
  const next = new URLSearchParams({ ...(past && { when: "past" }), cursor: pagination.nextCursor ?? "" });
  return el(
    "div.stack.wide",
    el("div.line.apart.events-head", el("h1", t("Events")), el("div.line", el("a.button", { href: "#/events/import" }, t("Import a schedule")), el("a.button.main", { href: "#/events/new" }, t("New event")))),
    el(
      "nav.tabs",
      { "aria-label": t("Which events") },
      el("a", { href: "#/events", "aria-current": !past && "page" }, t("Upcoming")),
      el("a", { href: "#/events?when=past", "aria-current": past && "page" }, t("Past")),
    ),
    events.length === 0 ? el("p.soft", t("No events in the last thirty days.")) : el("section.card.flush.rows", events.map(row)),
    pagination.nextCursor && el("p", el("a.button", { href: `#/events?${next}` }, t("More events"))),
  );
}

function row(event) {
  const part = (options) => atHall(event.date, event.timeZone, options);
  const { total, sold, held } = event.places;
  // A run's row leads to the first of its dates in the list, whose page has the others.
  const run = event.run?.dates > 1 && el("span.small.strong", t("{0}, until {1}", count(event.run.dates, "date"), day(event.run.lastDate, event.timeZone)));
  return el(
    "a.row.event",
    { href: `#/events/${event.id}` },
    el("span.leaf", el("span", part({ weekday: "short" })), el("b", part({ day: "numeric" })), el("span", part({ month: "short" }))),
    el("span.stack.tight", el("span.title", event.name), el("span.line.small.soft", !(run && ["CANCELLED", "ENDED"].includes(event.status)) && eventBadge(event.status), `${clock(event.date, event.timeZone)} · ${event.venue}, ${event.city}`), run),
    fullness({ total, sold, held }),
  );
}

async function firstSteps(me) {
  const halls = me.managed.length > 0 || me.isOrganiser ? (await api.get("/venues", { limit: 1 })).total : 0;
  const founded = me.organisations.length > 0;
  const owned = me.organisations.find(({ role }) => role === "owner");
  const brand = owned && (await api.get(`/organisations/${owned.id}/brand`));
  const isBranded = Boolean(brand?.logoUrl || brand?.slug);
  const step = (isDone, isNext, title, text, to, action) =>
    el("li", { class: isDone && "done" }, el("div", el("h2", title, isDone && el("span.unseen", t(" (done)"))), el("p.soft", text)), isDone ? el("span") : el(isNext ? "a.button.main" : "a.button", { href: to }, action));
  return el(
    "div.stack.wide.readable",
    el("div.stack.tight", el("h1", me.firstName ? t("Welcome, {0}", me.firstName) : t("Welcome")), el("p.soft", t("A few steps, and you sell your first ticket."))),
    el(
      "ol.plain.card.flush.steps",
      step(founded, !founded, t("Your organisation"), t("Its name is on your shop, tickets and receipts."), "#/organisations/new", t("Begin")),
      (owned || !founded) && step(isBranded, false, t("Your logo and colours"), t("For your shop, emails and tickets. You can also do this later."), owned ? `#/organisations/${owned.id}/brand?then=events` : "#/organisations/new", t("Add logo")),
      step(halls > 0, founded && halls === 0, t("Your hall"), t("Rows of seats, standing room, or both. A plan that you have can be uploaded."), "#/halls/new", t("Describe it")),
      step(false, halls > 0, t("Your event"), t("Date, poster and prices. You can preview it, and nobody else sees it before you publish it."), "#/events/new", t("Create it")),
    ),
    halls > 0 && el("p", el("a", { href: "#/events/import" }, t("Import a schedule"))),
    !founded && el("p.soft", t("Do colleagues sell here already? Ask one of them to invite you, and follow the link in the email.")),
  );
}
