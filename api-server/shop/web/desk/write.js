// An email to all ticket holders of an event, or of all its dates: written, previewed, and sent with its progress shown. The servers send
// it whether or not this page stays open, and write to each booking only once, so the same text can safely be sent again.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { count, number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { doing, field, form } from "../shared/ui.js";
import { allDates } from "./all-dates.js";
import { followOperation, refreshOperations } from "./operations.js";
import { eventHead } from "./parts.js";

export default async function write({ event: id, me, signal }) {
  const event = await api.get(`/events/${id}`);
  // Keeps the text until the server has accepted it, since only the same text is recognised as a repeat.
  const kept = `rowlock.letter.${id}`;
  const before = JSON.parse(localStorage.getItem(kept) ?? "{}");
  const { others } = await allDates(event);
  const whom = (value, words) => el("label.choice", el("input", { type: "radio", name: "whom", value, checked: (value === "all") === Boolean(before.allDates) }), words);
  const side = el("section.card.stack", { "aria-live": "polite" });
  const about = () =>
    fill(side, el("h2", t("How it works")), el("p.soft", t("You see the email and the number of recipients before anything is sent. It names your organisation, and replies go to its email address, or else to yours. An event can have five messages a day.")));

  /** Asks the server for one page of a preview after the other, and calls `step` with each. Stops when the user leaves the page. */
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
    const send = doing(t("Send to {0}", count(waiting, "order")), () => deliver(message), "main");
    fill(
      side,
      el("h2", message.subject),
      el("p.lines.letter", preview),
      had > 0 && el("p.small.soft", t("Sent before, reached through another order, or without an address: {0}.", count(had, "order"))),
      waiting > 0 ? send : el("p.notice", t("There is nobody left to write to.")),
    );
  };

  async function deliver(message) {
    const bar = el("progress", { "aria-label": t("Sent") });
    const words = el("p.strong", { role: "status" });
    const back = el("p", el("a.button", { href: `#/events/${id}/orders` }, t("Back to the orders")));
    const showDelay = () => fill(side, el("h2", t("Sending")), el("p", t("Today's limit of emails is reached. The rest is sent by itself when the limit allows it.")), back);
    const show = ({ status, progress: { done, total } }) => {
      if (status === "WAITING") return showDelay();
      if (total === 0) return;
      Object.assign(bar, { max: total, value: done });
      words.textContent = t("{0} of {1} done", number(done), number(total));
    };

    // The preview stays until the server has accepted the message, so that a refusal leaves its button in place.
    let { sent, operationId, nextCursor, delayed } = await api.post(`/events/${id}/messages`, message);
    localStorage.removeItem(kept);
    if (delayed) {
      refreshOperations();
      return showDelay();
    }

    if (nextCursor) {
      fill(side, el("h2", t("Sending")), bar, words, el("p.small.soft", t("You can close this page. The message is sent all the same.")));
      const finished = await followOperation(operationId, show, signal).catch((problem) => {
        if (!signal.aborted) throw problem;
      });
      if (!finished) return;
      sent = finished.outcome.sent;
    }
    fill(side, el("h2", t("Sent")), el("p", t("Sent to {0}.", count(sent, "order"))), back);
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
