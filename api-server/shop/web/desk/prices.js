// Ticket prices and terms of sale, with one button that saves what has changed. Sold tickets keep their price.
//
// Each part is a request of its own. If one is refused, those before it stay saved, the page says which, and the next
// Save sends only the rest.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { money, number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { field, form, say, select } from "../shared/ui.js";
import { changesForAllDates } from "./all-dates.js";
import { saveEdit } from "./edits.js";
import { listCard } from "./list-card.js";
import { eventHead } from "./parts.js";
import { priceTable } from "./price-table.js";

const SUMS = (currency) => [["perPlace", t("{0} per ticket", currency)], ["perBooking", t("{0} per order", currency)], ["percent", t("% of the price")]];

/** Returns the kind of a sum and its value. */
const sumOf = (it) => SUMS("").map(([kind]) => [kind, it[kind]]).find(([, value]) => value !== undefined && value !== null) ?? ["perPlace", ""];

export const sumWords = (it, currency) => {
  const [kind, value] = sumOf(it);
  return kind === "percent" ? `${value} %` : t(kind === "perPlace" ? "{0} per ticket" : "{0} per order", money(value, currency));
};

const tick = (name, checked) => el("input", { type: "checkbox", name, checked });
const inputOf = (it) => it.querySelector("input, select");

export default async function prices({ event: id, me }) {
  const path = `/events/${id}`;
  const [event, terms, { allowed }] = await Promise.all([api.get(path), api.get(`${path}/terms`), api.get(`${path}/transfers`)]);
  const run = await changesForAllDates(event);
  let days = null;
  const table = priceTable(event, terms.ticketTypes, () => days?.draw());
  days = capacities(path, terms, table.types);
  const [tax, fee, back, friends, limit] = [taxes(path, terms), fees(event, terms), returns(path, terms.refundPolicy, event.currency), transfers(path, allowed), limits(path, terms.limits)];
  // `name` is the part's name for other dates, and `value()` its request's body. Capacities name ticket types, and a
  // fee can only go once no tax names it.
  const parts = [
    { name: "prices", title: t("Prices"), value: () => ({ prices: table.prices() }), ...(event.status === "DRAFT" ? { path, send: api.patch } : { path: `${path}/prices` }) },
    { name: "ticketTypes", title: t("Ticket types"), value: () => ({ ticketTypes: table.ticketTypes() }), path: `${path}/ticket-types` },
    days,
    tax,
    fee,
    back,
    friends,
    limit,
  ];
  const saved = new Map(parts.map((part) => [part, JSON.stringify(part.value())]));
  /** Parts that are saved for this date, and not yet offered to the others. */
  const done = new Set();

  async function send() {
    table.check();
    if (done.size === 0) await run.readBefore();
    for (const part of parts) {
      const value = part.value();
      if (JSON.stringify(value) === saved.get(part)) continue;
      await saveEdit(part.send ?? api.put, part.path, JSON.parse(saved.get(part)), value, event).catch((problem) => {
        throw explain(problem, part, value, [...done]);
      });
      saved.set(part, JSON.stringify(value));
      done.add(part);
    }
    await run.apply([...done].map(({ name }) => name));
    say(t("Saved. It applies to new orders."));
    done.clear();
  }
  const afterSale = el("section.card.stack", el("h2", t("After the sale")), back.element, friends.element);
  const fields = form(
    { action: t("Save"), guard: true, sticky: true, send },
    table.element,
    el("div.columns.halves", el("div.stack.wide", fee.element, tax.element), el("div.stack.wide", afterSale, limit.element, days.element)),
  );
  // It says where Save goes, so it stays beside the button.
  if (run.element) fields.querySelector(".save-bar [type=submit]").after(run.element);
  fields.classList.add("wide");
  return el("div.stack.wide", eventHead(event, me, "prices"), fields);
}

/** Words a refusal for the page: with the part that it is about, and with those that were saved before it. */
function explain(problem, part, value, done) {
  // The API begins with its own name of the field.
  const hasName = problem.field && problem.message.toLowerCase().startsWith(`${problem.field.toLowerCase()} `);
  const line = value[part.name]?.[/\[(\d+)\]/.exec(problem.field)?.[1]]?.name;
  const reason = hasName ? [line, problem.message.slice(problem.field.length + 1)].filter(Boolean).join(": ") : problem.message;
  const before = done.length > 0 ? t("Already saved: {0}.", done.map(({ title }) => title).join(", ")) : "";
  problem.message = `${t("Not saved: {0}.", part.title)} ${reason.replace(/^./, (letter) => letter.toUpperCase())} ${before}`.trim();
  // It names the amounts of a ticket type like the regular prices.
  if (part.name === "ticketTypes" && problem.field?.startsWith("prices")) problem.field = "";
  return problem;
}

function fees({ id, currency }, terms) {
  const items = terms.fees.map((fee) => ({ name: fee.name, kind: sumOf(fee)[0], value: sumOf(fee)[1], categories: fee.categories, waivedIfFree: fee.waivedIfFree ?? false }));
  const list = { name: "fees", title: t("Fees") };
  return {
    ...list,
    ...listCard({
      ...list,
      about: t("The shop shows prices with these fees included. At the desk they are charged only if you choose to."),
      none: t("No fees: buyers pay the price alone."),
      items,
      blank: () => ({ name: t("Booking fee"), kind: "perPlace", value: "", categories: [], waivedIfFree: true }),
      add: t("Add a fee"),
      parts: ({ categories }) => [
        ["name", t("Name"), { required: true, maxlength: 255, hint: categories.length > 0 && t("Only for {0}.", categories.join(", ")) }],
        ["value", t("How much"), { type: "number", min: 0, step: "any", required: true, inputmode: "decimal" }],
        ["kind", t("Unit"), { choices: SUMS(currency) }],
        ["waivedIfFree", t("Free tickets don't pay it"), { tick: true }],
      ],
    }),
    value: () => ({ fees: items.map(({ name, kind, value, categories, waivedIfFree }) => ({ name, [kind]: Number(value), categories, waivedIfFree })) }),
    path: `/events/${id}/fees`,
  };
}

/** Limits of tickets that some types share. Each type is a check box, even if it is no longer on sale. */
function capacities(path, terms, types) {
  const key = (id) => `type ${id}`;
  const counted = [...new Set(terms.capacities.flatMap((it) => it.ticketTypes))];
  const known = () => [...types, ...counted.filter((name) => !types.some(({ id }) => id === name)).map((name) => ({ id: name, name }))];
  const items = terms.capacities.map(({ ticketTypes, ...it }) => ({ ...it, ...Object.fromEntries(ticketTypes.map((type) => [key(type), true])) }));
  const list = { name: "capacities", title: t("Capacities") };
  // Tickets that were sold under a type's old name still count.
  const namesIn = (it) => [...new Set(known().filter(({ id }) => it[key(id)]).flatMap(({ name, savedName }) => [name, savedName ?? name]))];
  return {
    ...list,
    ...listCard({
      ...list,
      about: t("For events of several days: the hall takes so many people each day, and weekend passes count on each."),
      none: t("Tickets are sold until the hall is full."),
      items,
      blank: () => ({ name: "", places: "", date: "" }),
      add: t("Add a capacity"),
      parts: ({ available }) => [
        ["name", t("Name"), { required: true, maxlength: 255, placeholder: t("Friday") }],
        ["places", t("Tickets"), { type: "number", min: 0, required: true, inputmode: "numeric", hint: available !== undefined && t("{0} left", number(available)) }],
        ["date", t("Let in only on"), { type: "date" }],
        ...known().filter(({ name }) => name).map(({ id, name }) => [key(id), name, { tick: true }]),
      ],
    }),
    value: () => ({ capacities: items.map((it) => ({ name: it.name, places: Number(it.places), ticketTypes: namesIn(it), ...(it.date && { date: it.date }) })) }),
    path: `${path}/capacities`,
  };
}

function taxes(path, terms) {
  const items = terms.taxes.map((tax) => ({ ...tax, additional: tax.additional ?? false }));
  const list = { name: "taxes", title: t("Taxes") };
  return {
    ...list,
    ...listCard({
      ...list,
      about: t("For receipts and reports. If several taxes apply, the first is used, along with any that are marked as additional."),
      none: t("No taxes are shown."),
      items,
      blank: () => ({ name: t("VAT"), percent: "", included: items[0]?.included ?? true, categories: [], fees: [], additional: items.some((tax) => tax.categories.length + tax.fees.length === 0) }),
      add: t("Add a tax"),
      parts: ({ categories, fees, unreachable }) => [
        ["name", t("Name"), { required: true, maxlength: 255, hint: categories.length + fees.length > 0 && t("Only for {0}.", [...categories, ...fees].join(", ")) }],
        ["percent", t("Percent"), { type: "number", min: 0, max: 100, step: "any", required: true, inputmode: "decimal", hint: unreachable && t("Never charged, unless it is additional.") }],
        ["included", t("The prices include it"), { tick: true }],
        ["additional", t("Additional: charged besides another tax"), { tick: true }],
      ],
    }),
    value: () => ({ taxes: items.map(({ name, percent, included, categories, fees, additional }) => ({ name, percent: Number(percent), included, categories, fees, additional })) }),
    path: `${path}/taxes`,
  };
}

function returns(path, policy, currency) {
  const [kind, value] = policy ? sumOf(policy) : ["perPlace", 0];
  const allowed = tick("returns", Boolean(policy));
  const hours = field(t("Until (hours before the start)"), { type: "number", name: "hoursBefore", value: policy?.hoursBefore ?? 48, min: 0, max: 8760, required: true, inputmode: "numeric" });
  const fee = field(t("Return fee"), { type: "number", name: "returnFee", value: value || 0, min: 0, step: "any", required: true, inputmode: "decimal" });
  const unit = select({ name: "returnFeeUnit" }, SUMS(currency), kind);
  const more = el("div.stack", hours, el("div.columns.thirds", fee, field(t("Unit"), { as: unit })));
  const turn = () => (more.hidden = !allowed.checked);
  allowed.addEventListener("change", turn);
  turn();
  return {
    name: "refundPolicy",
    title: t("Returns"),
    element: el("div.stack.tight", el("label.check", allowed, t("Buyers can return tickets themselves")), more, el("p.small.soft", t("You can always refund an order yourself."))),
    value: () => (allowed.checked ? { hoursBefore: Number(inputOf(hours).value), [unit.value]: Number(inputOf(fee).value) } : {}),
    path: `${path}/refund-policy`,
    send: (to, body) => ("hoursBefore" in body ? api.put(to, body) : removePolicy(path, body.original)),
  };
}

/** A DELETE takes no `original`, so the page compares it, and refuses a changed policy as the server would. */
async function removePolicy(path, original) {
  const { refundPolicy } = await api.get(`${path}/terms`, { limit: 1 });
  const conflicts = ["hoursBefore", "perPlace", "perBooking", "percent"]
    .map((name) => ({ path: [name], value: refundPolicy?.[name] ?? null }))
    .filter(({ path: [name], value }) => value !== (original[name] ?? null));
  if (refundPolicy && conflicts.length > 0) throw new api.Problem(409, { code: "changed-meanwhile", conflicts });

  return api.remove(`${path}/refund-policy`);
}

function transfers(path, isAllowed) {
  const allowed = tick("transfers", isAllowed);
  return {
    name: "transfers",
    title: t("Sending to friends"),
    element: el("label.check", allowed, t("Buyers can send tickets to friends")),
    value: () => ({ allowed: allowed.checked }),
    path: `${path}/transfers`,
  };
}

function limits(path, now) {
  const whole = (label, name, hint) => field(label, { type: "number", name, value: now[name] ?? "", min: 1, max: 1_000_000, optional: true, inputmode: "numeric", hint });
  const rule = (name, words) => el("label.check", tick(name, now[name]), words);
  const element = el(
    "section.card.stack",
    el("h2", t("Limits")),
    el("div.columns.thirds", whole(t("Tickets per order"), "maxPlacesPerOrder"), whole(t("Reserved at once"), "maxHeldPlaces", t("By one person, before paying."))),
    el("div", rule("noSingleSeats", t("Don't let buyers leave a single seat between others")), rule("accountsOnly", t("Sell online only to buyers with an account")), rule("verifiedOnly", t("Sell online only to accounts with a confirmed email address"))),
  );
  const entry = ({ name, type, checked, value }) => [name, type === "checkbox" ? checked : Number(value) || undefined];
  return {
    name: "limits",
    title: t("Limits"),
    element,
    value: () => Object.fromEntries([...element.querySelectorAll("input")].map(entry)),
    path: `${path}/limits`,
  };
}
