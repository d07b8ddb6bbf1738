// The frame of the desk: the signed-in user, one search on every page, and the routing of addresses to pages.

import * as api from "../shared/api.js";
import { el, fill, svg } from "../shared/dom.js";
import { loadZones } from "../shared/format.js";
import * as session from "../shared/session.js";
import { t } from "../shared/texts.js";
import { dialog, languages, mayLeave } from "../shared/ui.js";
import { operationsBar, refreshOperations } from "./operations.js";
import { signInForm, takeToken } from "./sign-in.js";
import { personName, who } from "./who.js";

/** Pages by the parts of their address; `:x` stands for an id. */
const PAGES = [
  ["events", () => import("./events.js")],
  ["events/new", () => import("./new-event.js")],
  ["events/import", () => import("./import-events.js")],
  ["events/:event", () => import("./overview.js")],
  ["events/:event/visitors", () => import("./visitors.js")],
  ["events/:event/dates", () => import("./dates.js")],
  ["events/:event/sell", () => import("./sell.js")],
  ["events/:event/orders", () => import("./orders.js")],
  ["events/:event/history", () => import("./seat-history.js")],
  ["events/:event/import", () => import("./import-orders.js")],
  ["events/:event/write", () => import("./write.js")],
  ["events/:event/guests", () => import("./guests.js")],
  ["events/:event/seats", () => import("./hold-back.js")],
  ["events/:event/plan", () => import("./plan.js")],
  ["events/:event/prices", () => import("./prices.js")],
  ["events/:event/codes", () => import("./codes.js")],
  ["events/:event/waiting-room", () => import("./waiting-room.js")],
  ["events/:event/preview", () => import("./preview.js")],
  ["events/:event/details", () => import("./details.js")],
  ["orders/:order", () => import("./order.js")],
  ["orders/:order/exchange", () => import("./exchange.js")],
  ["orders/:order/reseat", () => import("./reseat.js")],
  ["orders/:order/move", () => import("./move.js")],
  ["seasons", () => import("./seasons.js")],
  ["seasons/new", () => import("./new-season.js")],
  ["seasons/:season", () => import("./season.js")],
  ["seasons/:season/sell", () => import("./season-sell.js")],
  ["seasons/:season/subscribers", () => import("./subscribers.js")],
  ["seasons/:season/renewals", () => import("./renewals.js")],
  ["find", () => import("./find.js")],
  ["shifts", () => import("./shifts.js")],
  ["reports", () => import("./report.js")],
  ["halls", () => import("./halls.js")],
  ["halls/new", () => import("./new-hall.js")],
  ["halls/:hall", () => import("./hall-page.js")],
  ["halls/:hall/plan", () => import("./hall-plan.js")],
  ["team", () => import("./team.js")],
  ["organisations/new", () => import("./found.js")],
  ["organisations/:organisation/brand", () => import("./brand.js")],
];
const HOME = "events";

const network = el("p.network", { role: "status", hidden: true });
const main = el("main.page", { id: "main", tabindex: "-1" });
const links = el("nav.places", { "aria-label": t("Desk") });
const account = el("div.account");
const search = el("input", { type: "search", name: "q", placeholder: t("Name, email or order"), "aria-label": t("Find an order"), autocomplete: "off" });
const lens = svg("svg", { viewBox: "0 0 20 20", width: 18, height: 18, fill: "none", stroke: "currentColor", "stroke-width": 2, "stroke-linecap": "round", "aria-hidden": "true" }, svg("circle", { cx: 8.5, cy: 8.5, r: 6 }), svg("path", { d: "M13 13l5 5" }));
const header = el(
  "header.top",
  el("a.brand", { href: "#/" }, el("img", { src: new URL("../shared/icon.svg", import.meta.url).href, alt: "", width: 26, height: 26 }), el("span", "Rowlock")),
  links,
  el("form.find", { role: "search", onsubmit: find }, search, el("button.icon", { type: "submit", "aria-label": t("Find") }, lens)),
  account,
);
const foot = el("footer.foot.no-print", languages(), el("button.text.leave", { type: "button", onclick: leave }, t("Sign out")));
document.body.append(el("button.skip", { type: "button", onclick: () => main.focus() }, t("Skip to content")), header, network, operationsBar, main, foot);

function find(event) {
  event.preventDefault();
  const wanted = search.value.trim();
  if (wanted) location.hash = `#/find?${new URLSearchParams({ q: wanted })}`;
}

/** Returns the page that the address stands for, the ids in it, and its query. */
function wanted() {
  const [path, query = ""] = location.hash.replace(/^#\/?/, "").split("?");
  const parts = (path || HOME).split("/");
  for (const [pattern, load] of PAGES) {
    const names = pattern.split("/");
    const fits = names.length === parts.length && names.every((name, at) => name.startsWith(":") || name === parts[at]);
    if (!fits) continue;
    const ids = names.flatMap((name, at) => (name.startsWith(":") ? [[name.slice(1), decodeURIComponent(parts[at])]] : []));
    return { load, place: parts[0], ids: Object.fromEntries(ids), query: new URLSearchParams(query) };
  }
  return null;
}

let shown = new AbortController();
/** Address of the page that is shown. */
let address = location.href;

/** Follows a change of the address, unless the user wants to stay with their unsaved work. */
async function go({ newURL }) {
  // A page that reloads itself makes an event without an address.
  if (!newURL || (await mayLeave())) return show();
  history.pushState(null, "", address);
}

async function show() {
  address = location.href;
  shown.abort();
  const { signal } = (shown = new AbortController());
  await takeToken();
  // Signing in by a link changes the session, which shows the page again and aborts this run.
  if (signal.aborted) return;
  const isIn = session.user() !== null;
  document.body.classList.toggle("alone", !isIn);
  refreshOperations();
  if (!isIn) return open(signInForm(() => {}), signal);
  const page = wanted();
  const waits = setTimeout(() => signal.aborted || fill(main, el("p.waits", { role: "status" }, t("Loading"))), 250);
  try {
    const [me] = await Promise.all([who(), loadZones()]);
    frame(me, page?.place);
    if (!page) throw new api.Problem(404, { detail: t("This page isn't there. It may have moved.") });
    const { default: build } = await page.load();
    const content = await build({ ...page.ids, query: page.query, me, signal });
    open(content, signal);
  } catch (problem) {
    if (problem.status === undefined) console.error(problem);
    if (problem.status === 401) return session.end();
    open(failed(problem), signal);
  } finally {
    clearTimeout(waits);
  }
}

function open(content, signal) {
  if (signal.aborted) return;
  fill(main, content);
  const title = main.querySelector("h1");
  document.title = `${title?.textContent ?? t("Desk")} · Rowlock`;
  scrollTo(0, 0);
  main.querySelector(".tabs [aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" });
  // Screen readers then begin with the new page, and not at the old position.
  title?.setAttribute("tabindex", "-1");
  (main.querySelector("[autofocus]") ?? title)?.focus({ preventScroll: true });
}

const failed = (problem) =>
  el(
    "section.card.narrow.stack",
    el("h1", problem.status === 404 ? t("Nothing here") : t("This page can't be shown")),
    el("p", problem.status === undefined ? t("Something in this page went wrong. Loading it again may help.") : problem.message),
    el("div.line", el("button.main", { type: "button", onclick: show }, t("Try again")), el("a.button", { href: "#/" }, t("All events"))),
  );

async function leave() {
  if (!(await mayLeave())) return;
  await api.post("/auth/logout").catch(() => {});
  session.end();
  location.hash = "#/";
}

function frame(me, place) {
  const link = (to, words) => el("a", { href: `#/${to}`, "aria-current": place === to && "page" }, words);
  fill(links, link("events", t("Events")), me.tills.length > 0 && link("seasons", t("Seasons")), link("halls", t("Halls")), me.tills.length > 0 && link("shifts", t("Shifts")), (me.managed.length > 0 || me.isOrganiser) && link("reports", t("Reports")), link("team", t("Organisation")));
  links.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" });
  fill(account, el("span.soft.small.name", me.email ? personName(me) : me.id), el("button.text", { type: "button", onclick: leave }, t("Sign out")));
}

api.onNetwork((state) => {
  // A slow request may be a long change, whose progress the user then sees.
  if (state === "slow") refreshOperations();
  network.hidden = state === "good";
  network.textContent = state === "offline" ? t("You are offline. What you type is kept.") : t("The connection is slow. Still waiting for the server.");
});

// If a session ends in the middle of something, the user signs in again over the page, which stays as it is.
let asking = null;
api.onSessionEnd(() => {
  const before = session.user();
  asking ??= dialog(t("Please sign in again"), (close) => [
    el("p.soft", t("Your session has ended. Nothing that you typed is lost.")),
    signInForm(() => close(true), { again: true, email: before?.email ?? "" }),
  ]).then((isIn) => {
    asking = null;
    if (isIn && session.user()?.id !== before?.id) show();
    return isIn === true;
  });
  return asking;
});

let last = session.user()?.id;
session.onChange(() => {
  const now = session.user()?.id;
  if (now !== last && !asking) show();
  last = now;
});
addEventListener("hashchange", go);
show();
