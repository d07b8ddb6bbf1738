// Places that are not for sale: for cameras, the band, or later.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count } from "../shared/format.js";
import { hall as read, seatName } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { doing, field, form, say, select } from "../shared/ui.js";
import { chooser } from "./chooser.js";
import { saveEdit } from "./edits.js";
import { eventHead, reload } from "./parts.js";

/** Limit of seats in one request, set by the API. */
const SEATS_MAX = 10_000;
const NAMED = 6;

export default async function holdBack({ event: id, me, signal }) {
  const [event, seats, blocked] = await Promise.all([api.get(`/events/${id}`), api.get(`/events/${id}/seats`), api.get(`/events/${id}/blocked`)]);
  const hall = read(await api.get(`/events/${event.id}/seat-map`, { map: seats.seatMapHash }), seats);
  const side = el("section.card.stack", { "aria-live": "polite" });
  const places = chooser({ event, hall, signal, may: "AB", many: true, standing: false, most: SEATS_MAX, changed: () => show(), label: t("Choose seats to hold back, or to sell again") });

  const free = (seatIds, removed = false) => api.post(`/events/${id}/unblock-seats${removed ? "?includeRemoved=true" : ""}`, { seatIds });
  /** An area has one block, which a new one replaces. */
  const blockPlaces = (block) => {
    const original = blocked.places.find(({ areaId }) => areaId === block.areaId) ?? {};
    return saveEdit(api.put, `/events/${id}/blocked-places`, original, block, { labels: { quantity: t("Standing places"), reason: t("Reason") } });
  };
  const removedIds = new Set(blocked.seats.filter((it) => it.removed).flatMap((it) => it.seatIds));

  function show() {
    const chosen = places.seats();
    const [open, back] = [chosen.filter(({ state }) => state === "A"), chosen.filter((seat) => seat.state === "B" && !removedIds.has(seat.id))];
    const words = (its) => its.slice(0, NAMED).map(seatName).join("; ") + (its.length > NAMED ? t("; and {0} more", its.length - NAMED) : "");
    const hold = form(
      {
        action: t("Hold back {0}", count(open.length, "seat")),
        async send({ reason }) {
          await api.post(`/events/${id}/block-seats`, { seatIds: open.map((seat) => seat.id), reason });
          say(t("{0} are out of the sale.", count(open.length, "seat")));
          reload();
        },
      },
      el("p.small", words(open)),
      field(t("Reason"), { name: "reason", required: true, maxlength: 255, placeholder: t("Camera"), hint: t("Only your team sees it.") }),
    );
    const release = doing(t("Put {0} on sale again", count(back.length, "seat")), async () => {
      await free(back.map((seat) => seat.id));
      reload();
    });
    fill(side, el("h2", t("Hold seats back")), chosen.length === 0 && el("p.soft", t("Choose seats on the map. Press Shift to draw a frame around many.")), open.length > 0 && hold, back.length > 0 && [el("p.small", words(back)), release]);
  }
  show();

  const now = [
    ...blocked.seats.map(({ reason, seatIds, removed }) => [removed ? t("Removed from the plan") : reason, count(seatIds.length, "seat"), () => free(seatIds, removed)]),
    ...blocked.places.map(({ reason, areaId, name, quantity }) => [reason, `${name}: ${count(quantity, "standing place")}`, () => blockPlaces({ areaId, quantity: 0, reason })]),
  ];
  const line = ([reason, what, undo]) =>
    el("li.line.apart", el("span", el("strong", reason), el("br"), el("span.small.soft", what)), doing(t("Sell again"), async () => {
      await undo();
      say(t("{0}: on sale again.", what));
      reload();
    }));
  return el(
    "div.stack.wide",
    eventHead(event, me, "seats"),
    el(
      "div.sides",
      hall.seats.length > 0 ? places.element : el("div"),
      el(
        "div.stack",
        hall.seats.length > 0 && side,
        hall.areas.length > 0 && standing(hall, blockPlaces),
        el("section.card.stack", el("h2", t("Held back now")), now.length > 0 ? el("ul.plain.stack", now.map(line)) : el("p.soft", t("Everything is for sale."))),
      ),
    ),
  );
}

function standing(hall, blockPlaces) {
  const areas = hall.areas.map((area) => [area.id, t("{0} ({1} available)", area.name, area.free)]);
  return el(
    "section.card.stack",
    el("h2", t("Hold standing places back")),
    form(
      {
        action: t("Hold back"),
        main: false,
        async send({ areaId, quantity, reason }) {
          await blockPlaces({ areaId, quantity: Number(quantity), reason });
          reload();
        },
      },
      field(t("Where"), { as: select({ name: "areaId" }, areas) }),
      el("div.columns", field(t("Standing places"), { type: "number", name: "quantity", min: 1, max: 1_000_000, required: true, inputmode: "numeric" }), field(t("Reason"), { name: "reason", required: true, maxlength: 255, placeholder: t("Larger stage") })),
    ),
  );
}
