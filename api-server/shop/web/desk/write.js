// An email to all ticket holders of an event, or of all its dates: written, previewed, and sent with its progress shown. The server writes
// to each booking only once, so after an interruption the same text can safely be sent again.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { doing, field, form } from "../shared/ui.js";
import { allDates } from "./all-dates.js";
import { eventHead } from "./parts.js";

export default async function write({ event: id, me, signal }) {
  const event = await api.get(`/events/${id}`);
  // Keeps the text until it is sent to everybody, since it has to be the same when sending resumes.
  const kept = `rowlock.letter.${id}`;
  const before = JSON.parse(localStorage.getItem(kept) ?? "{}");
  const { others } = await allDates(event);
  const whom = (value, words) => el("label.choice", el("input", { type: "radio", name: "whom", value, checked: (value === "all") === Boolean(before.allDates) }), words);
  const side = el("section.card.stack", { "aria-live": "polite" });
  const about = () =>
    fill(side, el("h2", t("How it works")), el("p.soft", t("You see the email and the number of recipients before anything is sent. It names your organisation, and replies go to its email address, or else to yours. An event can have five messages a day.")));

  /** Asks the server for one page after the other, and calls `step` with each. Stops when the user leaves the page. */
  async function all(message, step) {
    let cursor;
    do {
      const page = await api.post(`/events/${id}/messages`, { ...message, cursor });
      step(page);
      cursor = page.nextCursor;
    } while (cursor && !signal.aborted);
  }

  const look = async ({ subject, text, whom }) => {
    const message = { subject, text, allDates: whom === "all" };
    localStorage.setItem(kept, JSON.stringify(message));
    let [waiting, had, preview] = [0, 0, ""];
    await all({ ...message, dryRun: true }, (page) => {
      waiting += page.sent;
      had += page.skipped;
      preview ||= page.preview ?? "";
    });
    const send = doing(t("Send to {0}", count(waiting, "order")), () => deliver(message, waiting), "main");
    fill(
      side,
      el("h2", message.subject),
      el("p.lines.letter", preview),
      had > 0 && el("p.small.soft", t("Sent before, reached through another order, or without an address: {0}.", count(had, "order"))),
      waiting > 0 ? send : el("p.notice", t("There is nobody left to write to.")),
    );
  };

  async function deliver(message, waiting) {
    let sent = 0;
    const bar = el("progress", { max: waiting, value: 0, "aria-label": t("Sent") });
    const words = el("p.strong", { role: "status" });
    const show = () => {
      bar.value = sent;
      words.textContent = t("{0} of {1} sent", number(sent), number(waiting));
    };
    fill(side, el("h2", t("Sending")), bar, words, el("p.small.soft", t("Keep this page open. If it is cut off, send the same text again: nobody gets it twice.")));
    show();
    await all(message, (page) => {
      sent += page.sent;
      show();
    });
    if (signal.aborted) return;
    localStorage.removeItem(kept);
    fill(side, el("h2", t("Sent")), el("p", t("Sent to {0}.", count(sent, "order"))), el("p", el("a.button", { href: `#/events/${id}/orders` }, t("Back to the orders"))));
  }

  const letter = form(
    { action: t("Preview"), send: look },
    others.length > 0 && el("fieldset", el("legend", t("To the buyers of")), el("div.choices.two", whom("one", t("This date")), whom("all", t("All {0} dates", others.length + 1)))),
    field(t("Subject"), { name: "subject", value: before.subject ?? "", required: true, maxlength: 200, autofocus: true }),
    field(t("Text"), { type: "textarea", name: "text", value: before.text ?? "", required: true, maxlength: 10_000, rows: 12, hint: t("Event, date and the link to the tickets are added below it.") }),
  );
  about();
  return el("div.stack.wide", eventHead(event, me, "write"), event.soldBy === "api" && el("p.notice", t("Only your own shop and the desk sell this event. It has no page here, and buyers get no emails from here.")), el("div.sides.even", el("section.card.stack", el("h2", t("Email buyers")), letter), side));
}
