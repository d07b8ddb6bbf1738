// A new event. It is a draft until it is published.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { decimals, moment } from "../shared/format.js";
import { categories, hall as read } from "../shared/hall.js";
import { t } from "../shared/texts.js";
import { field, form, say, select } from "../shared/ui.js";
import { ownerField } from "./owner.js";
import { posterField } from "./poster.js";

const KINDS = [t("Concert"), t("Theatre"), t("Comedy"), t("Musical"), t("Opera"), t("Dance"), t("Festival"), t("Sport"), t("Family"), t("Film"), t("Talk"), t("Party")];
const CURRENCY = "rowlock.currency";
const CATEGORY = "rowlock.category";
const BY_REGION = { AU: "AUD", CA: "CAD", CH: "CHF", CZ: "CZK", DK: "DKK", GB: "GBP", HU: "HUF", IN: "INR", JP: "JPY", KW: "KWD", NO: "NOK", NZ: "NZD", PL: "PLN", SE: "SEK", TW: "TWD", US: "USD" };

const usualCurrency = () => localStorage.getItem(CURRENCY) ?? BY_REGION[navigator.language.split("-").at(-1)] ?? "EUR";

export const kinds = () => el("datalist", { id: "kinds" }, KINDS.map((value) => el("option", { value })));

export function currencyInput(value = usualCurrency()) {
  const input = el("input", { name: "currency", value, required: true, pattern: "[A-Z]{3}", minlength: 3, maxlength: 3, list: "currencies", autocapitalize: "characters" });
  input.addEventListener("input", () => (input.value = input.value.toUpperCase()));
  return input;
}

/** Suggested currencies. */
export const currencies = () => el("datalist", { id: "currencies" }, [...new Set(["EUR", "USD", "GBP", ...Object.values(BY_REGION)])].map((value) => el("option", { value })));

/** A field for an amount in the currency; `name` is its name in the form. */
export const amount = (label, currency, options) =>
  field(label, { type: "number", inputmode: "decimal", min: 0, step: 10 ** -decimals(currency), ...options });

export default async function newEvent({ me, query }) {
  const { venues } = await api.getAll("/venues", "venues", { limit: 100 });
  if (venues.length === 0) {
    return el("section.card.narrow.stack", el("h1", t("New event")), el("p", t("First describe the hall: its seats, or its standing room.")), el("p", el("a.button.main", { href: "#/halls/new?then=event" }, t("Describe the hall"))));
  }
  const chosen = query.get("hall") ?? venues[0].id;
  const halls = select({ name: "venueId", required: true }, venues.map((hall) => [hall.id, `${hall.name}, ${hall.city}`]), chosen);
  const currency = currencyInput();
  const prices = el("div.columns");
  const clock = el("p.hint");
  const opening = el("div", { hidden: true }, field(t("Sale opens"), { type: "datetime-local", name: "saleStart", required: true }));
  const zone = () => venues.find((hall) => hall.id === halls.value)?.timeZone ?? "UTC";

  async function showPrices() {
    clock.textContent = t("By the clocks of the hall ({0}).", zone().replaceAll("_", " "));
    const map = await api.get(`/venues/${halls.value}/seat-map`);
    // Keeps prices that were typed while the map was loading.
    const typed = new Map([...prices.querySelectorAll("input")].map((input) => [input.name, input.value]));
    const price = ({ name, places }) =>
      amount(name, currency.value, { name: `prices.${name}`, value: typed.get(`prices.${name}`) ?? "", required: true, hint: t("{0} available", places) });
    fill(prices, categories(read(map)).map(price));
  }
  halls.addEventListener("change", showPrices);
  currency.addEventListener("change", () => prices.querySelectorAll("input").forEach((input) => (input.step = 10 ** -decimals(currency.value))));
  await showPrices();

  const when = (value, words) => el("label.check", el("input", { type: "radio", name: "opens", value, checked: value === "now" }), words);
  const poster = posterField("", () => fields.elements.organisationId?.value);
  const fields = form(
    {
      action: t("Save as draft"),
      draft: "event",
      cancel: () => history.back(),
      async send(values) {
        const event = await api.post("/events", asked({ ...values, imageUrl: await poster.url() }, zone()));
        localStorage.setItem(CATEGORY, values.category);
        localStorage.setItem(CURRENCY, values.currency);
        const fee = Number(values.fee);
        const isCharged = fee === 0 || (await api.put(`/events/${event.id}/fees`, { fees: [{ name: t("Booking fee"), perPlace: fee, waivedIfFree: true }] }).then(() => true, () => false));
        say(isCharged ? t("Saved. Look it over, then publish it.") : t("Saved, but without the booking fee: add it under Prices."));
        location.hash = `#/events/${event.id}`;
      },
    },
    el(
      "section.card.stack",
      field(t("Name"), { name: "name", required: true, maxlength: 255, autofocus: !query.get("hall") }),
      el("div.columns", field(t("Hall"), { as: halls }, el("a.small", { href: "#/halls/new?then=event" }, t("Another hall"))), field(t("Begins"), { type: "datetime-local", name: "date", required: true, hint: t("You can add more dates next.") }, clock)),
      el("div.columns", field(t("Category"), { name: "category", value: localStorage.getItem(CATEGORY) ?? t("Theatre"), required: true, maxlength: 255, list: "kinds" }), ownerField(me)),
      field(t("What buyers should know"), { type: "textarea", name: "description", optional: true, maxlength: 16000, rows: 5 }),
      poster,
      kinds(),
    ),
    el(
      "section.card.stack",
      el("h2", t("Prices")),
      el("div.columns", field(t("Currency"), { as: currency }), amount(t("Booking fee per ticket"), currency.value, { name: "fee", optional: true, hint: t("Added to each price. Buyers see the sum from the start.") })),
      prices,
      currencies(),
    ),
    el("section.card.stack", el("fieldset", el("legend", t("When can people buy?")), when("now", t("As soon as it is published")), when("later", t("From a certain time on"))), opening),
  );
  const turn = () => (opening.hidden = fields.elements.opens.value === "now");
  fields.addEventListener("change", turn);
  turn();
  return el("div.stack.wide.readable", el("h1", t("New event")), fields);
}

/** Returns the filled-in values as `POST /events` takes them. */
function asked({ name, category, description, venueId, organisationId, date, opens, saleStart, currency, imageUrl, ...others }, timeZone) {
  const prices = Object.entries(others).filter(([key]) => key.startsWith("prices."));
  return {
    name,
    category,
    description,
    venueId,
    organisationId,
    date: moment(date, timeZone),
    saleStartDate: opens === "now" ? new Date(Date.now() - 60_000).toISOString().replace(/\.\d+/, "") : moment(saleStart, timeZone),
    currency,
    imageUrl: imageUrl || undefined,
    prices: Object.fromEntries(prices.map(([key, value]) => [key.slice("prices.".length), Number(value)])),
  };
}
