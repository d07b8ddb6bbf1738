// Ticket prices and terms of sale. Sold tickets keep their price.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { money, number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { field, form, say, select } from "../shared/ui.js";
import { listForm } from "./list-form.js";
import { amount, putFees } from "./new-event.js";
import { eventHead } from "./parts.js";

const SUMS = (currency) => [["perPlace", t("{0} per ticket", currency)], ["perBooking", t("{0} per order", currency)], ["percent", t("% of the price")]];

/** Returns the kind of a sum and its value. */
const sumOf = (it) => SUMS("").map(([kind]) => [kind, it[kind]]).find(([, value]) => value !== undefined && value !== null) ?? ["perPlace", ""];

export const sumWords = (it, currency) => {
  const [kind, value] = sumOf(it);
  return kind === "percent" ? `${value} %` : t(kind === "perPlace" ? "{0} per ticket" : "{0} per order", money(value, currency));
};

export default async function prices({ event: id, me }) {
  const [event, terms] = await Promise.all([api.get(`/events/${id}`), api.get(`/events/${id}/terms`)]);
  const { currency } = event;
  const saved = () => say(t("Saved. New orders have it; older ones stay as they are."));
  const price = ([name, value]) => amount(name, currency, { name: `prices.${name}`, value, required: true });
  const priceForm = form(
    {
      action: t("Save prices"),
      main: false,
      async send(values) {
        const prices = Object.fromEntries(Object.entries(values).map(([key, value]) => [key.slice("prices.".length), Number(value)]));
        await (event.status === "DRAFT" ? api.patch(`/events/${id}`, { prices }) : api.put(`/events/${id}/prices`, { prices }));
        saved();
      },
    },
    el("div.columns", Object.entries(event.prices).map(price)),
  );
  return el(
    "div.stack.wide",
    eventHead(event, me, "prices"),
    el("div.columns.halves", el("section.card.stack", el("h2", t("Prices in {0}", currency)), priceForm), terms.ticketTypes && ticketTypes(id, terms, saved), terms.capacities && capacities(id, terms, saved), fees(id, terms, currency, saved), terms.taxes && taxes(id, terms, saved), returns(id, terms.refundPolicy, currency, saved), limits(id, terms.limits, saved)),
  );
}

function fees(id, terms, currency, saved) {
  return listForm({
    title: t("Fees"),
    about: t("On top of the prices, shown to buyers by name."),
    none: t("No fees: buyers pay the price alone."),
    items: terms.fees.map((fee) => ({ name: fee.name, kind: sumOf(fee)[0], value: sumOf(fee)[1], categories: fee.categories, waivedIfFree: fee.waivedIfFree ?? false })),
    blank: () => ({ name: t("Booking fee"), kind: "perPlace", value: "", categories: [], waivedIfFree: true }),
    add: t("Add a fee"),
    action: t("Save fees"),
    parts: ({ categories }) => [
      ["name", t("Name"), { required: true, maxlength: 255, hint: categories.length > 0 && t("Only for {0}.", categories.join(", ")) }],
      ["value", t("How much"), { type: "number", min: 0, step: "any", required: true, inputmode: "decimal" }],
      ["kind", t("Unit"), { choices: SUMS(currency) }],
      ["waivedIfFree", t("Free tickets don't pay it"), { tick: true }],
    ],
    async save(all) {
      const isWhole = await putFees(id, all.map(({ name, kind, value, categories, waivedIfFree }) => ({ name, [kind]: Number(value), categories, waivedIfFree })));
      if (isWhole) saved();
      else say(t("Saved, but free tickets pay the fees too until the server's upgrade is finalised."));
    },
  });
}

/** Form for ticket types. A type may have prices of its own, which stay as they are. */
function ticketTypes(id, terms, saved) {
  return listForm({
    title: t("Ticket types"),
    about: t("Such as adult, child and reduced. The first is what buyers get unless they choose."),
    none: t("One price for everybody."),
    items: terms.ticketTypes.map((it) => ({ ...it, condition: it.condition ?? "", percent: it.percent ?? "", maxPerBooking: it.maxPerBooking ?? "", own: it.percent === undefined ? it.prices : null })),
    blank: () => ({ name: "", condition: "", percent: 100, maxPerBooking: "", companion: false, own: null }),
    add: t("Add a ticket type"),
    action: t("Save ticket types"),
    parts: ({ own }) => [
      ["name", t("Name"), { required: true, maxlength: 64, placeholder: t("Child") }],
      own ? ["percent", t("% of the price"), { type: "number", min: 0, max: 100, step: "any", placeholder: t("own prices"), inputmode: "decimal" }] : ["percent", t("% of the price"), { type: "number", min: 0, max: 100, step: "any", required: true, inputmode: "decimal" }],
      ["maxPerBooking", t("Most in an order"), { type: "number", min: 1, max: 100, inputmode: "numeric" }],
      ["condition", t("Who can have it"), { maxlength: 255, placeholder: t("Up to 14 years") }],
      ["companion", t("For those who accompany a wheelchair user"), { tick: true }],
    ],
    async save(all) {
      const asked = all.map(({ name, condition, percent, maxPerBooking, companion, own }) => ({
        name,
        companion,
        ...(condition && { condition }),
        ...(maxPerBooking !== "" && { maxPerBooking: Number(maxPerBooking) }),
        ...(own && percent === "" ? { prices: own } : { percent: Number(percent) }),
      }));
      await api.put(`/events/${id}/ticket-types`, { ticketTypes: asked });
      terms.ticketTypes = asked;
      saved();
    },
  });
}

/** Form for limits of tickets that some types share. Each type is a check box, even if it is no longer on sale. */
function capacities(id, terms, saved) {
  const key = (type) => `type ${type}`;
  const known = () => [...new Set([...terms.ticketTypes, ...terms.capacities.flatMap((it) => it.ticketTypes.map((name) => ({ name })))].map(({ name }) => name))];
  return listForm({
    title: t("Capacities"),
    about: t("For events of several days: the hall takes so many people each day, and weekend passes count on each. First save the ticket types."),
    none: t("Tickets are sold as long as there are places."),
    items: terms.capacities.map(({ ticketTypes, ...it }) => ({ ...it, ...Object.fromEntries(ticketTypes.map((type) => [key(type), true])) })),
    blank: () => ({ name: "", places: "", date: "" }),
    add: t("Add a capacity"),
    action: t("Save capacities"),
    parts: ({ available }) => [
      ["name", t("Name"), { required: true, maxlength: 255, placeholder: t("Friday") }],
      ["places", t("Tickets"), { type: "number", min: 0, required: true, inputmode: "numeric", hint: available !== undefined && t("{0} left", number(available)) }],
      ["date", t("Let in only on"), { type: "date" }],
      ...known().map((type) => [key(type), type, { tick: true }]),
    ],
    async save(all) {
      const asked = all.map((it) => ({ name: it.name, places: Number(it.places), ticketTypes: known().filter((type) => it[key(type)]), ...(it.date && { date: it.date }) }));
      await api.put(`/events/${id}/capacities`, { capacities: asked });
      saved();
    },
  });
}

function taxes(id, terms, saved) {
  const items = terms.taxes.map((tax) => ({ ...tax, additional: tax.additional ?? false }));
  return listForm({
    title: t("Taxes"),
    about: t("For receipts and reports. Of several that fit, the first counts, and so do those that are marked as additional."),
    none: t("No taxes are shown."),
    items,
    blank: () => ({ name: t("VAT"), percent: "", included: items[0]?.included ?? true, categories: [], fees: [], additional: items.some((tax) => tax.categories.length + tax.fees.length === 0) }),
    add: t("Add a tax"),
    action: t("Save taxes"),
    parts: ({ categories, fees, unreachable }) => [
      ["name", t("Name"), { required: true, maxlength: 255, hint: categories.length + fees.length > 0 && t("Only for {0}.", [...categories, ...fees].join(", ")) }],
      ["percent", t("Percent"), { type: "number", min: 0, max: 100, step: "any", required: true, inputmode: "decimal", hint: unreachable && t("Never charged, unless it is additional.") }],
      ["included", t("The prices include it"), { tick: true }],
      ["additional", t("Additional: charged besides another tax"), { tick: true }],
    ],
    async save(all) {
      await api.put(`/events/${id}/taxes`, { taxes: all.map(({ name, percent, included, categories, fees, additional }) => ({ name, percent: Number(percent), included, categories, fees, additional })) });
      all.forEach((tax) => delete tax.unreachable);
      saved();
    },
  });
}

function returns(id, policy, currency, saved) {
  const [kind, value] = policy ? sumOf(policy) : ["perPlace", 0];
  const allowed = el("input", { type: "checkbox", name: "allowed", checked: Boolean(policy) });
  const more = el(
    "div.stack",
    field(t("Until so many hours before it begins"), { type: "number", name: "hours", value: policy?.hoursBefore ?? 48, min: 0, max: 8760, required: true, inputmode: "numeric" }),
    el("div.columns", field(t("You keep"), { type: "number", name: "value", value: value || 0, min: 0, step: "any", required: true, inputmode: "decimal" }), field(t("Unit"), { as: select({ name: "kind" }, SUMS(currency), kind) })),
  );
  const turn = () => (more.hidden = !allowed.checked);
  allowed.addEventListener("change", turn);
  turn();
  const send = async ({ hours, kind, value }) => {
    if (allowed.checked) await api.put(`/events/${id}/refund-policy`, { hoursBefore: Number(hours), ...(Number(value) > 0 && { [kind]: Number(value) }) });
    else if (policy) await api.remove(`/events/${id}/refund-policy`);
    saved();
  };
  return el("section.card.stack", el("h2", t("Returns")), form({ action: t("Save"), main: false, send }, el("label.check", allowed, t("Buyers can return tickets themselves")), more), el("p.small.soft", t("You can refund any order, whatever stands here.")));
}

function limits(id, now, saved) {
  const whole = (label, name, value, hint) => field(label, { type: "number", name, value: value ?? "", min: 1, max: 1_000_000, optional: true, inputmode: "numeric", hint });
  const send = async ({ order, held, single, accounts, verified }) => {
    const bound = (text) => (text === "" ? undefined : Number(text));
    await api.put(`/events/${id}/limits`, { maxPlacesPerOrder: bound(order), maxHeldPlaces: bound(held), maxLapsedHolds: now.maxLapsedHolds ?? undefined, noSingleSeats: single === "on", accountsOnly: accounts === "on", verifiedOnly: verified === "on" });
    saved();
  };
  return el(
    "section.card.stack",
    el("h2", t("Limits")),
    form(
      { action: t("Save limits"), main: false, send },
      el("div.columns", whole(t("Tickets in an order"), "order", now.maxPlacesPerOrder), whole(t("Held at once"), "held", now.maxHeldPlaces, t("By one person, before paying."))),
      el("label.check", el("input", { type: "checkbox", name: "single", checked: now.noSingleSeats }), t("Don't let buyers leave a single seat between others")),
      el("label.check", el("input", { type: "checkbox", name: "accounts", checked: now.accountsOnly }), t("Sell online only to buyers with an account")),
      el("label.check", el("input", { type: "checkbox", name: "verified", checked: now.verifiedOnly }), t("Sell online only to accounts with a confirmed email address")),
    ),
  );
}
