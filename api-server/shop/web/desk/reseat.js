// Gives a buyer other seats on all remaining dates of a purchase. They are chosen on the map of one of those dates.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count } from "../shared/format.js";
import { hall as readHall } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { doing, say } from "../shared/ui.js";
import { chooser } from "./chooser.js";
import { offerKeptSeats } from "./kept-seats.js";
import { changeRemaining, dateName, isUnused, remainingDates, seatLabel, tellStopped } from "./purchase.js";

/**
 * @typedef {import("./purchase.js").RemainingDate} RemainingDate
 * @typedef {import("./purchase.js").Seat} Seat
 */

/** @param {RemainingDate} date */
const unusedSeats = ({ booking }) => booking.seats.filter((seat) => isUnused(booking, seat.place));

/** @param {{ order: string, signal: AbortSignal }} page */
export default async function reseat({ order: id, signal }) {
  const booking = await api.get(`/bookings/${id}`);
  const dates = await remainingDates(booking);

  // The open date may be past or refunded.
  const seated = dates.filter((date) => unusedSeats(date).length > 0);
  const shown = seated.find((date) => date.bookingId === booking.bookingId) ?? seated.at(0);

  return el(
    "div.stack.wide",
    el("a.small", { href: `#/orders/${id}` }, `← ${booking.bookingReference}`),
    el("h1", t("Change seats on the remaining dates")),
    shown
      ? await seatChoice(shown, dates, booking.seasonId, signal)
      : el("p", t("No remaining date has an unused ticket for a seat.")),
  );
}

/**
 * @param {RemainingDate} shown
 * @param {RemainingDate[]} dates
 * @param {string | undefined} seasonId
 * @param {AbortSignal} signal
 */
async function seatChoice(shown, dates, seasonId, signal) {
  const path = `/events/${shown.eventId}`;
  const [event, seats] = await Promise.all([api.get(path), api.get(`${path}/seats`)]);
  const hall = readHall(await api.get(`${path}/seat-map`, { map: seats.seatMapHash }), seats);
  if (seasonId) await offerKeptSeats(hall, seasonId);

  const places = chooser({
    event,
    hall,
    signal,
    changed: show,
    pickSold: undefined,
    standing: false,
    isLive: !seasonId,
    label: t("Choose the new seats"),
  });
  const old = unusedSeats(shown).map((seat) => ({
    seat,
    input: el("input", { type: "checkbox", checked: true, onchange: show }),
  }));
  const summary = el("div.stack", { "aria-live": "polite" });

  function show() {
    const going = old.filter(({ input }) => input.checked).map(({ seat }) => seat);
    const coming = places.seats();
    if (going.length === 0) return fill(summary, el("p.soft", t("Choose at least one ticket.")));

    return fill(
      summary,
      coming.length > 0 &&
        el(
          "ul.plain",
          coming.map((seat) => el("li", seatLabel(seat))),
        ),
      coming.length === going.length
        ? [effects(dates, going), doing(t("Change seats"), () => send(shown, dates, going, coming), "main")]
        : el("p.soft", t("Choose {0} on the map.", count(going.length, "seat"))),
    );
  }
  show();

  const current = el(
    "fieldset",
    el("legend", t("Current seats")),
    old.map(({ seat, input }) => el("label.check", input, seatLabel(seat))),
  );
  return [
    el(
      "p.soft",
      t(
        "The map shows {0}. The new seats must be free on each date, and in the same categories as the old ones. The price stays the same.",
        dateName(shown),
      ),
    ),
    el("div.sides", places.element, el("section.card.stack.stays", current, el("h2", t("New seats")), summary)),
  ];
}

/**
 * @param {RemainingDate[]} dates
 * @param {Seat[]} going
 */
function effects(dates, going) {
  const labels = going.map(seatLabel);
  const changing = dates.filter((date) => unusedSeats(date).some((seat) => labels.includes(seatLabel(seat))));
  const staying = dates.filter((date) => !changing.includes(date));

  return [
    el(
      "details",
      el("summary", count(changing.length, "date")),
      el(
        "ul.plain",
        changing.map((date) => el("li", dateName(date))),
      ),
    ),
    staying.length > 0 &&
      el(
        "p.notice.warn",
        t("These dates have other seats or used tickets, and stay as they are: {0}.", staying.map(dateName).join("; ")),
      ),
    el("p", t("The old tickets stop working, and each date gets new ones.")),
  ];
}

/**
 * @param {RemainingDate} shown
 * @param {RemainingDate[]} dates
 * @param {Seat[]} going
 * @param {Seat[]} coming
 */
async function send({ bookingId }, dates, going, coming) {
  const body = { give: going.map(({ id }) => id), seatIds: coming.map(({ id }) => id) };
  const { stopped } = await changeRemaining(`/bookings/${bookingId}/exchange`, body).catch((problem) => {
    throw withDate(problem, dates);
  });

  if (stopped) await tellStopped(stopped);
  else say(t("Changed. Each date's order has its new tickets."));
  location.hash = `#/orders/${bookingId}`;
}

/**
 * Names the date that refused. The translation of an error code would leave it out.
 * @param {api.Problem} problem
 * @param {RemainingDate[]} dates
 */
function withDate(problem, dates) {
  const date = dates.find(({ eventId }) => eventId === problem.body?.eventId);
  /** @type {Record<string, string>} */
  const reasons = {
    "seat-taken": t("A new seat is not free. Choose others, or change the dates one by one."),
    "booking-state-conflict": t(
      "The old and the new seats differ in number or category. Choose others, or change the dates one by one.",
    ),
  };
  const reason = reasons[problem.code];
  return date && reason ? new api.Problem(problem.status, { detail: `${dateName(date)}: ${reason}` }) : problem;
}
