// The table of prices: a row for each ticket type, a column for each category.
//
// The regular prices are the event's own. Another type has either a percentage of them, and follows them, or amounts of
// its own. A first type at 100 % shares the row of the regular prices.

import * as api from "../shared/api.js";
import { el, fill, fresh } from "../shared/dom.js";
import { decimals, major, minor } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { field } from "../shared/ui.js";
import { amount } from "./new-event.js";

/** Limit of ticket types, set by the API. */
const TYPES_MAX = 32;

const numbers = (prices) => Object.fromEntries(Object.entries(prices).map(([category, price]) => [category, Number(price)]));

/** `changed()` is called when a type is added, renamed or removed. */
export function priceTable(event, ticketTypes, changed) {
  const { currency } = event;
  const categories = Object.keys(event.prices).sort((one, other) => event.prices[other] - event.prices[one]);
  const full = { ...event.prices };
  /** `id` outlasts a change of the name. `percent` is empty if the type has amounts of its own. */
  const types = ticketTypes.map((type, at) => ({ ...type, id: type.name, savedName: type.name, percent: type.percent ?? "", prices: { ...type.prices }, isFull: at === 0 && type.percent === 100 }));
  const body = el("tbody");
  const shown = (price) => (price === "" ? "" : Number(price).toFixed(decimals(currency)));
  const tidy = ({ target }) => target.validity.valid && (target.value = shown(target.value));

  /** Fills in the amounts of the types that have a percentage. */
  function follow() {
    types.forEach((type, at) => {
      if (type.isFull || type.percent === "") return;
      for (const [column, category] of categories.entries()) {
        type.prices[category] = major(Math.round((minor(full[category], currency) * type.percent) / 100), currency);
        body.querySelectorAll(`[data-type="${at}"] [data-amount]`)[column].value = shown(type.prices[category]);
      }
    });
  }

  function rows(type, at) {
    const isFull = !type || type.isFull;
    const named = (key) => `ticketTypes[${at}].${key}`;
    const cell = (label, content) => el("td", { "data-label": label }, content);
    const labelOf = (what) => [type?.name, what].filter(Boolean).join(", ");
    const keep = (key) => ({ target }) => (type[key] = target.type === "checkbox" ? target.checked : target.value);
    const setAmount = (category) => ({ target }) => {
      (isFull ? full : type.prices)[category] = target.value;
      if (isFull) return follow();
      type.percent = percent.querySelector("input").value = "";
    };
    const amounts = categories.map((category) =>
      amount(labelOf(category), currency, { name: isFull ? `prices.${category}` : named(`prices.${category}`), value: shown((isFull ? full : type.prices)[category]), required: true, "data-amount": true, oninput: setAmount(category), onchange: tidy }),
    );
    const cells = amounts.map((it, column) => cell(categories[column], it));
    const noPercent = types.length > 0 && el("td");
    if (!type) return el("tr", el("th", { scope: "row" }, t("Regular price")), noPercent, cells, el("td"));

    const setPercent = ({ target }) => {
      type.percent = target.value;
      follow();
    };
    const percent = field(labelOf(t("% of the regular price")), { type: "number", name: named("percent"), value: type.percent, min: 0, max: 100, step: 0.01, inputmode: "decimal", placeholder: "–", oninput: setPercent });
    const rename = ({ target }) => {
      type.name = target.value.trim();
      [[percent, t("% of the regular price")], ...amounts.map((it, column) => [it, categories[column]])].forEach(([it, what]) => (it.querySelector("label").textContent = labelOf(what)));
      removeButton.lastChild.textContent = ` ${type.name}`;
      changed();
    };
    const remove = () => {
      types.splice(at, 1);
      draw();
      add.focus();
    };
    const removeButton = el("button.text.danger", { type: "button", onclick: remove }, t("Remove"), el("span.unseen", ` ${type.name}`));
    const name = field(t("Ticket type {0}", at + 1), { name: named("name"), value: type.name, required: true, maxlength: 64, placeholder: t("Child"), oninput: rename });
    const conditions = el(
      "details",
      { open: Boolean(type.condition || type.maxPerBooking || type.companion) },
      el("summary.small", t("Conditions")),
      el(
        "div.columns",
        field(t("Who can have it"), { name: named("condition"), value: type.condition ?? "", maxlength: 255, placeholder: t("Up to 14 years"), oninput: keep("condition") }),
        field(t("Maximum per order"), { type: "number", name: named("maxPerBooking"), value: type.maxPerBooking ?? "", min: 1, max: 100, inputmode: "numeric", oninput: keep("maxPerBooking") }),
        el("label.check", el("input", { type: "checkbox", name: named("companion"), checked: type.companion, oninput: keep("companion") }), t("For those who accompany a wheelchair user")),
      ),
    );
    return [
      el("tr.type", { "data-type": at }, el("td", name), isFull ? el("td.soft.full-price", t("Regular price")) : cell(t("% of the regular price"), percent), cells, el("td", removeButton)),
      el("tr.conditions", el("td", { colspan: categories.length + 3 }, conditions)),
    ];
  }

  const head = el("tr");
  function draw() {
    fill(head, el("th", t("Ticket type")), types.length > 0 && el("th", t("% of the regular price")), categories.map((category) => el("th.number", category)), el("td"));
    fill(body, !types[0]?.isFull && rows(null), types.map(rows));
    add.hidden = types.length >= TYPES_MAX;
    changed();
  }
  const add = el("button", { type: "button" }, t("Add a ticket type"));
  add.addEventListener("click", () => {
    const blank = (name) => ({ id: fresh("type"), name, percent: 100, prices: { ...full }, companion: false });
    // Buyers get the first type unless they choose, so the regular price comes first.
    if (types.length === 0) types.push({ ...blank(t("Standard")), isFull: true });
    types.push(blank(""));
    draw();
    body.querySelector(`[data-type="${types.length - 1}"] input`).focus();
  });
  draw();

  return {
    element: el(
      "section.card.stack",
      el("div.stack.tight", el("h2", t("Prices in {0}", currency)), el("p.soft.small", t("Add ticket types for children or concessions, with amounts or a percentage. Buyers get the first type unless they choose."))),
      el("div.scroll", el("table.cards.price-table", el("thead", head), body)),
      el("div", add),
    ),
    types,
    prices: () => numbers(full),
    /** Returns the types as the API takes them. */
    ticketTypes: () =>
      types.map(({ name, condition, percent, prices, maxPerBooking, companion }) => ({
        name,
        companion,
        ...(condition && { condition }),
        ...(maxPerBooking && { maxPerBooking: Number(maxPerBooking) }),
        ...(percent === "" ? { prices: numbers(prices) } : { percent: Number(percent) }),
      })),
    /** Throws a problem if two types have one name. */
    check() {
      const again = types.findIndex(({ name }, at) => types.findIndex((other) => other.name === name) < at);
      if (again >= 0) throw new api.Problem(422, { field: `ticketTypes[${again}].name`, detail: t("Another ticket type has this name.") });
    },
  };
}
