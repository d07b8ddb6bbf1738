// The dialogs in which staff choose a renewal's seats: those of all dates, or a substitute for one date.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { money, when } from "../shared/format.js";
import { hall as readHall, seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { dialog, doing, field, form, say, select } from "../shared/ui.js";
import { chooser } from "./chooser.js";
import { saveFields } from "./edits.js";
import { seasonHall } from "./season-places.js";

/**
 * @typedef {import("./seasons.js").Season} Season
 * @typedef {import("./subscription-parts.js").Subscription} Subscription
 * @typedef {import("./subscription-parts.js").Place} Place
 * @typedef {{ eventId: string, seat: Place, substitute: Place }} Substitute
 */

/** @param {Place} place */
const labelOf = ({ section, row, seatNumber }) => ({ section, row, seatNumber });

/**
 * @param {Place} one
 * @param {Place} other
 */
export const isSamePlace = (one, other) => JSON.stringify(labelOf(one)) === JSON.stringify(labelOf(other));

/** @param {Place} place */
const placeName = (place) => (place.seatNumber ? seatName(place) : place.section);

/** @param {string} detail */
const refusal = (detail) => new api.Problem(422, { detail });

/**
 * Changes a renewal, and says what it costs afterwards.
 * @param {string} bookingId
 * @param {object} seen The renewal's fields from which the change was made.
 * @param {object} change
 * @param {Season} season
 */
export async function changeRenewal(bookingId, seen, change, { currency }) {
  const path = `/bookings/${bookingId}/renewal`;
  const { totalAmount } = await saveFields(api.patch, path, seen, change, { currency });
  say(t("Saved. The renewal costs {0}.", money(totalAmount, currency)));
}

/**
 * @param {Subscription} renewal
 * @param {Season} season
 */
export async function changeSeats({ bookingId }, season) {
  const { free, hall, types } = await seasonHall(season.id);
  /** @type {{ places: (Place & { ticketType?: string })[] }} */
  const { places } = await api.get(`/bookings/${bookingId}/renewal`);
  const typeChoices = types.map((/** @type {{ name: string }} */ { name }) => [name, name]);
  const own = places.map((place) => {
    const label = t("Ticket type of {0}", placeName(place));
    const type = types.length > 1 ? select({ "aria-label": label }, typeChoices, place.ticketType) : undefined;
    const box = el("input", { type: "checkbox", checked: true });
    if (type) box.addEventListener("change", () => (type.disabled = !box.checked));
    return { place, box, type };
  });
  const added = el("div.stack.tight", { "aria-live": "polite" });
  const { signal } = new AbortController();
  const map = chooser({ event: free, hall, signal, types, isLive: false, changed: showAdded, pickSold: undefined });

  function showAdded() {
    const lines = map
      .lines()
      .map((/** @type {{ words: string, price: number, types?: unknown }} */ { words, price, types: choice }) =>
        el("tr", el("td", words, choice), el("td.number", money(price, free.currency))),
      );
    fill(
      added,
      lines.length > 0
        ? el("table.bill", el("tbody", lines))
        : el("p.soft", t("Pick seats that are free on all dates.")),
    );
  }

  /**
   * Names the full price too, since a place without a type would keep or inherit a concession.
   * @param {string | undefined} name
   */
  const typed = (name) => (types.length > 0 ? { ticketType: name || types[0].name } : {});

  function chosenPlaces() {
    const lines = map.lines();
    const seats = map.seats().map((seat, index) => ({ ...labelOf(seat), ...typed(lines[index].type) }));

    /** @type {{ areaId: string, quantity: number, ticketTypes?: string[] }[]} */
    const areas = map.cart().areas ?? [];
    const standing = areas.flatMap(({ areaId, quantity, ticketTypes }) => {
      const section = hall.areas.find((/** @type {{ id: string }} */ area) => area.id === areaId).name;
      return Array.from({ length: quantity }, (_, index) => ({ section, ...typed(ticketTypes?.[index]) }));
    });
    const kept = own.filter(({ box }) => box.checked);
    return [...kept.map(({ place, type }) => ({ ...labelOf(place), ...typed(type?.value) })), ...seats, ...standing];
  }

  showAdded();
  return dialog(t("Change the renewal's seats"), (/** @type {(isSaved: boolean) => void} */ close) => {
    async function send() {
      const wanted = chosenPlaces();
      if (wanted.length === 0) throw refusal(t("Keep at least one seat, or withdraw the renewal."));
      // The form names the full price, where the renewal has no ticket type.
      const isEdited =
        JSON.stringify(wanted) !== JSON.stringify(places.map((it) => ({ ...labelOf(it), ...typed(it.ticketType) })));
      if (isEdited) await changeRenewal(bookingId, { places }, { places: wanted }, season);
      close(true);
    }

    const side = form(
      { draft: undefined, action: t("Save"), cancel: () => close(false), send },
      el(
        "fieldset.stack.tight",
        el("legend", t("Seats to keep")),
        own.map(({ place, box, type }) => el("div.line", el("label.check", box, placeName(place)), type)),
      ),
      el("h3", t("Seats to add")),
      added,
    );
    return el("div.sides.renewal-map", map.element, side);
  });
}

/**
 * Returns a date's hall, in which the seats that are kept for the season are available too.
 * @param {string} eventId
 * @param {Set<number>} freeOnAllDates
 */
async function hallOfDate(eventId, freeOnAllDates) {
  const seats = await api.get(`/events/${eventId}/seats`);
  const hall = readHall(await api.get(`/events/${eventId}/seat-map`, { map: seats.seatMapHash }), seats);
  for (const seat of hall.seats) if (freeOnAllDates.has(seat.index)) seat.state = "A";
  return hall;
}

/**
 * Asks for a date, one of `places`, and the seat that stands in for it. Resolves with true once `save` has succeeded.
 * @param {Season} season
 * @param {{ places: Place[], eventId?: string, seat?: Place, given?: Substitute[],
 *   remove?: (substitute: Substitute) => Promise<unknown> }} start
 * @param {(substitute: Substitute) => Promise<unknown>} save
 */
export async function chooseSubstitute(season, { places, eventId, seat, given = [], remove }, save) {
  const { free, hall } = await seasonHall(season.id);
  /** @type {{ index: number, state: string }[]} */
  const ofSeason = hall.seats;
  const freeOnAllDates = new Set(ofSeason.filter((it) => it.state === "A").map((it) => it.index));
  const seats = places.filter((place) => place.seatNumber);
  const dates = new Map(
    season.dates
      .filter((it) => it.included)
      .map((it) => [it.eventId, `${when(it.date, season.timeZone || undefined)} · ${it.name}`]),
  );

  const date = select({ name: "date" }, [...dates], eventId);
  const position = seats.findIndex((it) => seat && isSamePlace(it, seat));
  const own = select(
    { name: "seat" },
    seats.map((it, index) => [String(index), seatName(it)]),
    String(position),
  );
  const plan = el("div");
  const chosen = el("p.strong", { role: "status" });
  /** @type {ReturnType<typeof chooser> | undefined} */
  let map;

  function showChosen() {
    const [substitute] = map?.seats() ?? [];
    chosen.textContent = substitute
      ? t("Substitute: {0}", seatName(substitute))
      : t("Pick a seat that is free on this date.");
  }

  async function showDate() {
    const wanted = date.value;
    map = undefined;
    showChosen();
    fill(plan, el("p.waits", t("Loading")));

    const ofDate = await hallOfDate(wanted, freeOnAllDates);
    if (wanted !== date.value) return;
    const { signal } = new AbortController();
    map = chooser({
      event: free,
      hall: ofDate,
      signal,
      isLive: false,
      standing: false,
      most: 1,
      changed: showChosen,
      pickSold: undefined,
    });
    fill(plan, map.element);
  }

  date.addEventListener("change", () =>
    showDate().catch((problem) => fill(plan, el("p.notice.danger", problem.message))),
  );
  await showDate();

  return dialog(t("Substitute seat for one date"), (/** @type {(isSaved: boolean) => void} */ close) => {
    async function send() {
      const [substitute] = map?.seats() ?? [];
      if (!substitute) throw refusal(t("Pick a seat that is free on this date."));
      await save({ eventId: date.value, seat: labelOf(seats[Number(own.value)]), substitute: labelOf(substitute) });
      close(true);
    }

    const side = form(
      { draft: undefined, action: t("Save"), cancel: () => close(false), send },
      field(t("Date"), { as: date }),
      field(t("Instead of"), { as: own, hint: t("The price stays the same.") }),
      chosen,
      given.map((it) =>
        el(
          "p.small.soft",
          `${dates.get(it.eventId)}: ${seatName(it.seat)} → ${seatName(it.substitute)} `,
          remove && doing(t("Remove"), () => remove(it).then(() => close(true)), "text"),
        ),
      ),
    );
    return el("div.sides.renewal-map", plan, side);
  });
}

/**
 * @param {Substitute[]} substitutes
 * @param {Substitute} removed
 */
const withoutSubstitute = (substitutes, removed) =>
  substitutes.filter((it) => it.eventId !== removed.eventId || !isSamePlace(it.seat, removed.seat));

/**
 * Returns the substitutes with `added`, which replaces an earlier one for the same date and seat.
 * @param {Substitute[]} substitutes
 * @param {Substitute} added
 */
export const withSubstitute = (substitutes, added) => [...withoutSubstitute(substitutes, added), added];

/**
 * @param {Subscription} renewal
 * @param {Season} season
 */
export async function giveSubstitute({ bookingId, places }, season) {
  if (!places.some((place) => place.seatNumber)) throw refusal(t("Standing places have no substitutes."));

  // A request replaces all substitutes, and a colleague may have given one meanwhile.
  /** @returns {Promise<Substitute[]>} */
  const current = async () => (await api.get(`/bookings/${bookingId}/renewal`)).substitutes;
  /** @param {(substitutes: Substitute[]) => Substitute[]} edit */
  const change = async (edit) => {
    const substitutes = await current();
    await changeRenewal(bookingId, { substitutes }, { substitutes: edit(substitutes) }, season);
  };
  /** @param {Substitute} removed */
  const remove = (removed) => change((all) => withoutSubstitute(all, removed));

  return chooseSubstitute(season, { places, given: await current(), remove }, (added) =>
    change((all) => withSubstitute(all, added)),
  );
}
