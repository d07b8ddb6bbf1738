// Codes: promotions that take something off the price, and presales that open places to those who have a code.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { count, moment, number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, badge, doing, download, field, form, say, select } from "../shared/ui.js";
import { allDates, forEachDate } from "./all-dates.js";
import { saveEdit } from "./edits.js";
import { eventHead, reload } from "./parts.js";
import { sumWords } from "./prices.js";
import { seasonsOf } from "./seasons.js";

/** Letters and digits without those that look alike. */
const SIGNS = "ABCDEFGHJKLMNPQRSTUVWXYZ23456789";
const CODE_SIGNS = 8;
const CODES_AT_ONCE = 1_000;

export function makeCodes(many) {
  const one = () => [...crypto.getRandomValues(new Uint8Array(CODE_SIGNS))].map((byte) => SIGNS[byte % SIGNS.length]).join("");
  const codes = new Set();
  while (codes.size < many) codes.add(one());
  return [...codes];
}

export default async function codes({ event: id, me }) {
  const [event, terms] = await Promise.all([api.get(`/events/${id}`), api.get(`/events/${id}/terms`, { limit: 1000 })]);
  const run = await allDates(event);
  // A season's channel is changed with the season.
  const seasons = terms.channels.length > 0 ? await seasonsOf(event.organisationId) : [];
  terms.channels = terms.channels.filter(({ name }) => !seasons.some((it) => it.name === name && it.dates.some((date) => date.eventId === id)));
  /** Returns a checkbox, and `send(act)`, which calls `act` with the path of this date and, if it is ticked, of the others. */
  const forDates = () => {
    const { element, isOn } = run.box();
    const send = async (act) => {
      await act(`/events/${id}`);
      if (!isOn()) return;
      // A date may never have had the code or presale.
      const skip = (problem) => (["promotion-unknown", "channel-not-found", "channel-closed"].includes(problem.code) ? "SKIPPED" : Promise.reject(problem));
      await forEachDate(t("Saved. Now the other dates"), run.others, event.timeZone, (date) => act(`/events/${date.id}`).catch(skip));
    };
    return { element, send };
  };
  const perDate = run.others.length > 0 && el("p.soft", t("Uses and quotas are counted for each date."));
  return el("div.stack.wide", eventHead(event, me, "codes"), perDate, promotions(event, terms.promotions, forDates), presales(event, terms, forDates));
}

function promotions(event, all, forDates) {
  const row = (it) =>
    el(
      "tr",
      el("th", { scope: "row" }, el("span.code", it.code)),
      el("td", { "data-label": t("Discount") }, sumWords(it, event.currency)),
      el("td", { "data-label": t("Used") }, `${number(it.uses)}${it.maxUses ? t(" of {0}", number(it.maxUses)) : ""}`),
      el("td", { "data-label": t("Until") }, it.until ? when(it.until, event.timeZone) : t("the event")),
      el("td.number", it.closed ? badge(t("Stopped")) : doing(t("Stop"), async () => {
        const dates = forDates();
        const sure = await ask(t("Stop {0}?", it.code), [t("Nobody can use it any more. Orders that have it keep their discount."), dates.element].filter(Boolean), { action: t("Stop the code"), danger: true });
        if (!sure) return;
        await dates.send((path) => api.remove(`${path}/promotions/${encodeURIComponent(it.code)}`));
        reload();
      })),
    );
  const dates = forDates();
  const add = form(
    {
      action: t("Create code"),
      main: false,
      async send({ code, kind, value, uses, until }) {
        const promotion = { code: code.trim(), [kind]: Number(value), maxUses: uses === "" ? undefined : Number(uses), until: until === "" ? undefined : moment(until, event.timeZone) };
        await dates.send((path) => api.post(`${path}/promotions`, promotion));
        say(t("{0} works now.", code));
        reload();
      },
    },
    el(
      "div.columns",
      field(t("Code"), { name: "code", required: true, maxlength: 64, value: makeCodes(1)[0], hint: t("Upper and lower case make no difference.") }),
      field(t("Discount"), { type: "number", name: "value", min: 0, step: "any", required: true, inputmode: "decimal" }),
      field(t("Unit"), { as: select({ name: "kind" }, [["percent", t("% of the price")], ["perPlace", t("{0} per ticket", event.currency)], ["perBooking", t("{0} per order", event.currency)]]) }),
      field(t("Maximum uses"), { type: "number", name: "uses", min: 1, max: 1_000_000, optional: true, inputmode: "numeric" }),
      field(t("Until"), { type: "datetime-local", name: "until", optional: true }),
    ),
    dates.element,
  );
  const head = el("thead", el("tr", [t("Code"), t("Discount"), t("Used"), t("Until")].map((name) => el("th", name)), el("th", el("span.unseen", t("Action")))));
  return el("section.card.stack", el("h2", t("Promotion codes")), all.length > 0 ? el("table.cards", head, el("tbody", all.map(row))) : el("p.soft", t("Buyers type a code at the checkout and pay less.")), el("details", { open: all.length === 0 }, el("summary", t("New code")), add));
}

function presales(event, { channels, codes }, forDates) {
  const one = (channel) => {
    const its = codes.filter((code) => code.channel === channel.name);
    const kept = [...Object.entries(channel.quotas).map(([name, places]) => `${places} × ${name}`), channel.keptSeatIds?.length > 0 && count(channel.keptSeatIds.length, "seat")].filter(Boolean);
    const path = `/channels/${encodeURIComponent(channel.name)}`;
    const dates = forDates();
    const make = form(
      {
        action: t("Make codes"),
        main: false,
        async send({ many, uses }) {
          const fresh = makeCodes(Number(many));
          await dates.send((date) => api.post(`${date}${path}/codes`, { codes: fresh, maxUses: uses === "" ? undefined : Number(uses) }));
          download(new Blob([`${fresh.join("\r\n")}\r\n`], { type: "text/plain" }), `${channel.name}, codes.txt`);
          say(t("{0} made, and saved as a file.", count(fresh.length, "code")));
          reload();
        },
      },
      el("div.columns", field(t("How many"), { type: "number", name: "many", min: 1, max: CODES_AT_ONCE, value: 50, required: true, inputmode: "numeric" }), field(t("Orders for each"), { type: "number", name: "uses", min: 1, max: 1_000_000, value: 1, optional: true, inputmode: "numeric" })),
      dates.element,
    );
    const close = doing(t("End it"), async () => {
      const dates = forDates();
      const sure = await ask(t("End {0}?", channel.name), [t("Its codes stop working, and its remaining tickets go on public sale."), dates.element].filter(Boolean), { action: t("End the presale"), danger: true });
      if (!sure) return;
      await dates.send((date) => api.remove(date + path));
      reload();
    });
    return el(
      "section.part.stack",
      el("div.line.apart", el("h3", channel.name), channel.released ? badge(t("Ended")) : close),
      el("p.soft.small", [t("{0} sold or reserved", count(channel.places ?? 0, "ticket")), kept.length > 0 && t("kept for it: {0}", kept.join(", ")), channel.closesAt && t("ends {0}", when(channel.closesAt, event.timeZone)), count(its.length, "code"), count(its.filter(({ uses }) => uses > 0).length, "code used", "codes used")].filter(Boolean).join(" · ")),
      !channel.released && el("details", el("summary", t("More codes")), make),
      its.length > 0 && el("details", el("summary", t("See the codes")), el("p.code.small", its.map(({ code, uses }) => `${code}${uses > 0 ? " ✓" : ""}`).join("  "))),
    );
  };
  const quota = (name) => field(name, { type: "number", name: `quota.${name}`, min: 1, max: 1_000_000, optional: true, inputmode: "numeric" });
  const dates = forDates();
  const add = form(
    {
      action: t("Create presale"),
      main: false,
      async send({ name, opens, closes, ...others }) {
        const quotas = Object.entries(others).filter(([, places]) => places !== "").map(([key, places]) => [key.slice("quota.".length), Number(places)]);
        const time = (text) => (text === "" ? undefined : moment(text, event.timeZone));
        let replaces;
        await dates.send(async (date) => {
          const hasOwn = date !== `/events/${event.id}` && (await api.get(`${date}/terms`)).channels.some((it) => it.name === name.trim());
          if (hasOwn) replaces ??= ask(t("Some dates are different"), t("They already have a presale named {0}.", name), { action: t("Overwrite {0}", name), keep: t("Keep theirs") });
          if (hasOwn && !(await replaces)) return "SKIPPED";
          const path = `${date}/channels/${encodeURIComponent(name.trim())}`;
          const presale = { opensAt: time(opens), closesAt: time(closes), quotas: Object.fromEntries(quotas) };
          const labels = { opensAt: t("Opens"), closesAt: t("Ends"), quotas: t("Tickets kept for it"), maxPlaces: t("Tickets") };
          return hasOwn ? api.put(path, presale) : saveEdit(api.put, path, {}, presale, { timeZone: event.timeZone, labels });
        });
        say(t("Now make codes for it."));
        reload();
      },
    },
    el("div.columns", field(t("Name"), { name: "name", required: true, maxlength: 255, placeholder: t("Members") }), field(t("Opens"), { type: "datetime-local", name: "opens", optional: true, hint: t("Before the public sale, if you like.") }), field(t("Ends"), { type: "datetime-local", name: "closes", optional: true })),
    el("fieldset", el("legend", t("Tickets kept for it")), el("div.columns", Object.keys(event.prices).map(quota))),
    dates.element,
  );
  return el("section.card.stack", el("h2", t("Presales")), channels.length > 0 ? channels.map(one) : el("p.soft", t("Members, friends or a sponsor buy first, with codes of their own.")), el("details", { open: channels.length === 0 }, el("summary", t("New presale")), add));
}
