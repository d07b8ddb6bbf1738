// The table of a season's subscribers. The server filters, searches and pages it.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { day, money, number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { dialog, doing, download, say } from "../shared/ui.js";
import { separator } from "./orders.js";
import { remindAll } from "./reminders.js";
import { renewalButton } from "./renewal-actions.js";
import { seasonHead, seasonsOf } from "./seasons.js";
import { subscriberActions } from "./subscriber-actions.js";
import { STATUSES, doubtWords, placeLines, statusBadge } from "./subscription-parts.js";

/**
 * @typedef {import("./seasons.js").Season} Season
 * @typedef {import("./subscription-parts.js").Subscription} Subscription
 * @typedef {{ subscriptions: Subscription[], total: number, counts: Record<string, number>, nextCursor?: string }} Page
 */

const PAGE = 50;
/** The pause in typing after which the search is sent. */
const TYPING_MS = 250;

/**
 * Returns the cell of a ticket's amount. The table's rows lack it, so it is read once the cell comes into view.
 * @param {Subscription} subscription
 */
function amountCell({ bookingId, status }) {
  const cell = el("td.number.amount");
  const observer = new IntersectionObserver(async (entries) => {
    if (!entries.some((entry) => entry.isIntersecting)) return;
    observer.disconnect();
    const ticket = await api.get(`/bookings/${bookingId}/season`).catch(() => undefined);
    cell.textContent = ticket ? money(ticket.totalAmount, ticket.currency) : "–";
  });
  if (["PAID", "OPEN"].includes(status)) observer.observe(cell);
  return cell;
}

/**
 * @param {Subscription} subscription
 * @param {{ season: Season, manages: boolean }} context
 * @param {() => unknown} changed
 */
function row(subscription, { season, manages }, changed) {
  const { name, email, phone, bookingReference, status, renewUntil, places, doubts } = subscription;
  const contact = [email ? name && email : t("No email address"), phone].filter(Boolean).join(" · ");
  const deadline = status === "OPEN" && t("until {0}", day(renewUntil, season.timeZone || undefined));

  return el(
    "tr",
    el(
      "th",
      { scope: "row" },
      el("a", { href: `#/orders/${bookingReference}` }, name || email || bookingReference),
      contact && el("div.small.soft", contact),
    ),
    el(
      "td",
      placeLines(places).map((line) => el("div", line)),
      doubts.length > 0 && el("div.small.doubt", doubtWords(subscription)),
    ),
    amountCell(subscription),
    el("td", statusBadge(subscription), deadline && el("div.small.soft", deadline)),
    el(
      "td",
      el(
        "div.line",
        renewalButton(subscription, { season, manages }, changed),
        subscriberActions(subscription, changed),
      ),
    ),
  );
}

/**
 * Lets staff choose the season in which these subscribers get their offer.
 * @param {Season} season
 */
async function offerNextSeason(season) {
  const all = await seasonsOf(season.organisationId);
  const others = all.filter(({ id, status }) => id !== season.id && status !== "ENDED");

  dialog(t("Offer the next season"), (/** @type {() => void} */ close) => [
    el(
      "p",
      others.length > 0
        ? t("Choose the season that these subscribers can renew for.")
        : t("Create the next season first."),
    ),
    el(
      "div.stack.tight",
      others.map(({ id, name }) =>
        el("a.button", { href: `#/seasons/${id}/renewals?from=${season.id}`, onclick: () => close() }, name),
      ),
    ),
    el(
      "div.line.end",
      el("a.button", { href: "#/seasons/new", onclick: () => close() }, t("New season")),
      el("button", { type: "button", onclick: () => close() }, t("Close")),
    ),
  ]);
}

/** @param {{ season: string, me: import("./seasons.js").Staff, query: URLSearchParams }} route */
export default async function subscribers({ season: id, me, query }) {
  /** @type {Season} */
  const season = await api.get(`/seasons/${id}`);
  const path = `/seasons/${id}/subscriptions`;

  const filters = el("div.subscriber-filters", { role: "group", "aria-label": t("Status") });
  const words = t("Name, email, phone or order number");
  const search = el("input", { type: "search", "aria-label": words, placeholder: words });
  const list = el("div");
  const range = el("span.small.soft", { role: "status" });
  const previous = doing(t("Back"), () => turnTo(cursors.slice(0, -1)));
  const next = doing(t("Next"), () => turnTo([...cursors, nextCursor]));

  /** A status, DOUBTFUL, or empty for all rows. */
  let chosen = query.get("status") ?? "";
  /** @type {(string | undefined)[]} The cursor of each page up to the one that is shown. */
  let cursors = [undefined];
  /** @type {string | undefined} */
  let nextCursor;
  let requests = 0;

  const filter = () => ({
    q: search.value.trim() || null,
    ...(chosen === "DOUBTFUL" ? { doubtful: true } : { status: chosen || null }),
  });

  /** @param {(string | undefined)[]} wanted */
  async function turnTo(wanted) {
    const request = (requests += 1);
    /** @type {Page} */
    const page = await api.get(path, { ...filter(), limit: PAGE, cursor: wanted.at(-1) });
    if (request !== requests) return;

    const hasTurned = wanted.length !== cursors.length;
    [cursors, nextCursor] = [wanted, page.nextCursor];
    showFilters(page.counts);
    showRows(page);
    if (hasTurned) filters.scrollIntoView({ block: "center" });
  }

  const refresh = () => turnTo(cursors);

  const choices = [
    ["", t("All")],
    ...Object.entries(STATUSES).map(([status, [name]]) => [status, name]),
    ["DOUBTFUL", t("To check")],
  ].map(([value, name]) => {
    const button = doing(name, () => {
      chosen = value;
      return turnTo([undefined]);
    });
    return { value, button, amount: button.appendChild(el("span.number")) };
  });
  fill(
    filters,
    choices.map(({ button }) => button),
  );

  /** @param {Record<string, number>} counts */
  function showFilters(counts) {
    const all = Object.keys(STATUSES).reduce((sum, status) => sum + counts[status.toLowerCase()], 0);
    for (const { value, button, amount } of choices) {
      const many = value ? counts[value.toLowerCase()] : all;
      amount.textContent = ` ${number(many ?? 0)}`;
      button.setAttribute("aria-pressed", String(value === chosen));
      button.hidden = many === 0 && value !== "" && value !== chosen;
    }
  }

  /** @param {Page} page */
  function showRows({ subscriptions, total }) {
    const first = (cursors.length - 1) * PAGE;
    const none =
      chosen || search.value ? t("No subscriber matches.") : t("Nobody has subscribed or been offered a renewal yet.");
    range.textContent =
      subscriptions.length > 0
        ? t("{0} to {1} of {2}", number(first + 1), number(first + subscriptions.length), number(total))
        : none;
    previous.hidden = cursors.length === 1;
    next.hidden = !nextCursor;

    const head = el(
      "tr",
      el("th", t("Name")),
      el("th", t("Seats")),
      el("th.amount", t("Price")),
      el("th", t("Status")),
      el("th", el("span.unseen", t("Actions"))),
    );
    const rows = subscriptions.map((subscription) =>
      row(subscription, { season, manages: me.manages(season) }, refresh),
    );
    fill(list, rows.length > 0 && el("table.subscribers", el("thead", head), el("tbody", rows)));
  }

  let typing = 0;
  search.addEventListener("input", () => {
    clearTimeout(typing);
    typing = window.setTimeout(() => turnTo([undefined]).catch((problem) => say(problem.message)), TYPING_MS);
  });

  async function saveTable() {
    download(
      await api.file(path, { ...filter(), format: "csv", separator: separator() }),
      `${season.name}, subscribers.csv`,
    );
  }

  /** @type {[string, () => unknown][]} */
  const actions = [[t("Download as table"), saveTable]];
  if (season.renewUntil) actions.unshift([t("Remind all"), () => remindAll(id)]);
  if (me.manages(season)) actions.push([t("Offer the next season"), () => offerNextSeason(season)]);

  // A phone has no room for the buttons.
  async function openMenu() {
    const action = await dialog(t("Subscribers"), (/** @type {(action?: () => unknown) => void} */ close) => [
      el(
        "div.stack.tight",
        actions.map(([name, act]) => el("button", { type: "button", onclick: () => close(act) }, name)),
      ),
      el("div.line.end", el("button.text", { type: "button", onclick: () => close() }, t("Close"))),
    ]);
    await action?.();
  }

  await turnTo(cursors);
  return el(
    "div.stack.wide",
    seasonHead(
      season,
      me,
      "/subscribers",
      el(
        "div.line.small.season-actions",
        actions.map(([name, act]) => doing(name, act)),
      ),
    ),
    el(
      "section.card.stack",
      el("div.subscriber-tools", search, doing(t("Actions"), openMenu, "subscriber-menu"), filters),
      list,
      el("div.line.apart", range, el("div.line", previous, next)),
    ),
  );
}
