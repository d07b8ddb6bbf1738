// The guest list: free tickets, each under a name.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count } from "../shared/format.js";
import { categories, hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { complain, field, form, say, select } from "../shared/ui.js";
import { columnMapper } from "./columns.js";
import { eventHead, placesOf, reload, ticketCount } from "./parts.js";

const PAGE = 500;
const MEANINGS = [["name", t("Name")], ["firstname", t("First name")], ["lastname", t("Last name")], ["email", t("Email")], ["quantity", t("Quantity")], ["plusones", t("Plus-ones")], ["status", t("Status")]];

/** Returns all sold orders that cost nothing, except imported ones. */
async function guestsOf(id) {
  const { bookings } = await api.getAll(`/events/${id}/bookings`, "bookings", { status: "CONFIRMED", limit: PAGE });
  return bookings.filter(({ totalAmount, oldOrderNumber }) => totalAmount === 0 && !oldOrderNumber);
}

/** Gives places away; `cart` is as the API takes it. */
export async function giveAway(event, cart, { name, email, reason }) {
  const buyer = { name, ...(email && { email }) };
  const held = await api.post(`/events/${event}/bookings`, { ...cart, buyer });
  return api.post(`/bookings/${held.bookingId}/confirm-direct`, { tender: "complimentary", reason: [name, reason || t("guest list")].join(", ") });
}

/** Reads a pasted line: a name, and in any order perhaps an email address and a number of tickets. */
function readGuest(line) {
  const [email] = line.match(/[^\s,;<>]+@[^\s,;<>]+/) ?? [];
  const cells = line.replace(email ?? /^/, "").split(/[\t,;<>]/).map((cell) => cell.trim()).filter(Boolean);
  const many = cells.findLast((cell) => /^\d+$/.test(cell));
  return { name: cells.filter((cell) => cell !== many).join(", ") || email, email, quantity: Number(many ?? 1) };
}

function cartOf(where, quantity) {
  const [kind, ...rest] = where.split(" ");
  return kind === "area" ? { areas: [{ areaId: rest[0], quantity }] } : { bestAvailable: { quantity, categories: [rest.join(" ")] } };
}

const reasonOf = ({ code, body, message }) => (code === "not-enough-seats" ? t("Only {0} available.", body.available) : message);

/** Adds many guests. Each line leaves the field once it is done, so the rest can be sent again. */
function pastedList(event, where, done) {
  const mapper = columnMapper();
  const summary = el("div.stack", { "aria-live": "polite" });
  /** The table that was pasted, and the lines that replaced it in the field. */
  let pasted = { table: "", lines: "" };

  /** Replaces a table by a line for each guest, which staff check before they add them. Returns false if it has no headers. */
  async function readTable(table) {
    const columns = mapper.rules() || undefined;
    const found = await api.post(`/events/${event}/read-guests`, { table, columns }).catch((problem) => {
      // Typed lines have no headers.
      if (columns || !problem.body?.headers) throw problem;
    });
    if (!found) return false;

    const lines = found.guests.map(({ name, email, quantity }) => [name, email, quantity].filter(Boolean).join(", ")).join("\n");
    pasted = { table, lines };
    fields.elements.list.value = lines;
    mapper.show(table, { headers: found.headers, meanings: MEANINGS, read: found.columns });
    const tickets = found.guests.reduce((sum, { quantity }) => sum + quantity, 0);
    const sums = t("The table has {0} and {1}. Check the lines, and add them.", count(found.guests.length, "guest"), count(tickets, "ticket"));
    fill(summary, el("p.notice", sums), found.warnings.map((warning) => el("p.notice.warn", warning)));
    return true;
  }
  mapper.element.addEventListener("change", () => {
    fields.elements.list.value = pasted.table;
    fill(summary);
  });

  const fields = form(
    {
      action: t("Add all"),
      main: false,
      async send({ list, where, reason }, { elements }) {
        if (list.trim() !== pasted.table.trim()) mapper.reset();
        if (list.trim() !== pasted.lines && (await readTable(list))) return;
        mapper.reset();
        fill(summary);

        const lines = list.split("\n").filter((line) => line.trim() !== "");
        const [all, failed] = [lines.length, []];
        while (lines.length > 0) {
          const { quantity, ...guest } = readGuest(lines[0]);
          await giveAway(event, cartOf(where, quantity), { ...guest, reason }).catch((problem) => failed.push({ line: lines[0], problem }));
          lines.shift();
          elements.list.value = [...failed.map(({ line }) => line), ...lines].join("\n");
        }
        say(t("{0} added.", count(all - failed.length, "guest")));
        await done();
        if (failed.length > 0) complain(elements.list, t("These were not added. {0}: {1}", failed[0].line, reasonOf(failed[0].problem)));
      },
    },
    field(t("Guests, one on each line"), { type: "textarea", name: "list", required: true, rows: 6, placeholder: "Anna Ek, anna@example.org, 2", hint: t("Name, and if you like an email address and the number of tickets.") }),
    mapper.element,
    summary,
    el("div.columns", field(t("Seats for all"), { as: select({ name: "where" }, where) }), field(t("Note for all"), { name: "reason", optional: true, maxlength: 150, placeholder: t("Press") })),
  );
  return el("details", el("summary", t("Paste a list")), fields);
}

export default async function guests({ event: id, me }) {
  const event = await api.get(`/events/${id}`);
  const [map, seats, its] = await Promise.all([api.get(`/events/${event.id}/seat-map`), api.get(`/events/${id}/seats`), guestsOf(id)]);
  const hall = read(map, seats);
  const kinds = categories(hall).filter(({ name }) => hall.seats.some((seat) => seat.category === name));
  const where = [...kinds.map(({ name }) => [`seat ${name}`, name]), ...hall.areas.map((area) => [`area ${area.id}`, t("{0} (standing)", area.name)])];
  const add = form(
    {
      action: t("Add to the list"),
      async send({ name, email, many, where, reason }) {
        const quantity = Number(many);
        await giveAway(id, cartOf(where, quantity), { name, email, reason });
        say(t("{0} is on the list with {1}.", name, count(quantity, "ticket")));
        reload();
      },
    },
    el("div.columns", field(t("Name"), { name: "name", required: true, maxlength: 100, autofocus: true, autocomplete: "off" }), field(t("Email"), { type: "email", name: "email", optional: true, autocomplete: "off", hint: t("The tickets are sent there.") })),
    el(
      "div.columns",
      field(t("Tickets"), { type: "number", name: "many", min: 1, max: 100, value: 1, required: true, inputmode: "numeric" }),
      field(t("Where"), { as: select({ name: "where" }, where) }),
      field(t("Note"), { name: "reason", optional: true, maxlength: 255, placeholder: t("Press") }),
    ),
  );
  const row = (booking) =>
    el(
      "a.row",
      { href: `#/orders/${booking.bookingReference}` },
      el("span.line.apart", el("strong", booking.buyer.name ?? booking.bookingReference), el("span", count(ticketCount(booking), "ticket"))),
      el("span.small.soft", placesOf(booking).map(({ words }) => words).join("; ")),
    );
  const list = el("section.stack");
  const show = (its) => {
    const total = its.reduce((all, booking) => all + ticketCount(booking), 0);
    fill(list, el("h2", its.length > 0 ? t("{0} for {1}", count(total, "ticket"), count(its.length, "guest")) : t("Nobody is on the list yet")), its.length > 0 && el("div.card.flush.rows", its.map(row)));
  };
  show(its);
  return el(
    "div.stack.wide",
    eventHead(event, me, "guests"),
    el(
      "div.sides.even",
      list,
      el("section.card.stack", el("h2", t("New guest")), add, pastedList(id, where, async () => show(await guestsOf(id))), el("p.small.soft", t("For particular seats, choose them under "), el("a", { href: `#/events/${id}/sell` }, t("Sell")), t(" and take “Guest” instead of a payment."))),
    ),
  );
}
