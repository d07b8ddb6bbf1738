// The waiting room: for days with more visitors than tickets.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { local, moment, number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, badge, doing, field, figures, form, say } from "../shared/ui.js";
import { saveFields } from "./edits.js";
import { eventHead, reload } from "./parts.js";

const LOOK_MS = 5_000;
const HOUR_MS = 3_600_000;
const SECRET = "rowlock.draw.";
const STATUS = { UPCOMING: [t("Not open yet"), ""], ENTERING: [t("People enter the draw"), "good"], DRAWING: [t("Waiting for the draw"), "warn"], ADMITTING: [t("Letting people in"), "good"], CLOSED: [t("Closed"), ""] };

export default async function waitingRoom({ event: id, me, signal }) {
  const event = await api.get(`/events/${id}`);
  const queue = await api.get(`/events/${id}/queue`).catch((problem) => {
    if (problem.status === 404) return null;
    throw problem;
  });
  const isOpen = queue && queue.status !== "CLOSED";
  return el("div.stack.wide", eventHead(event, me, "waiting-room"), isOpen ? running(event, queue, signal) : opening(event, queue));
}

function opening(event, before) {
  const start = Math.max(Date.parse(event.saleStartDate), Date.now() + 2 * HOUR_MS);
  const draw = el("input", { type: "checkbox", name: "draw" });
  const more = el("div.stack", field(t("People can enter from"), { type: "datetime-local", name: "enter", value: local(start - HOUR_MS, event.timeZone), required: true }), field(t("Public value"), { name: "source", required: true, maxlength: 256, value: t("drand quicknet, the first round after the opening"), hint: t("Where a number will come from that nobody can know before. With it anybody can check the draw.") }));
  const turn = () => (more.hidden = !draw.checked);
  draw.addEventListener("change", turn);
  turn();
  const fields = form(
    {
      action: t("Open the waiting room"),
      async send({ opens, rate, minutes, enter, source }) {
        const made = await api.post(`/events/${event.id}/queue`, {
          opensAt: moment(opens, event.timeZone),
          admission: { ratePerMinute: Number(rate), passSeconds: Number(minutes) * 60 },
          ...(draw.checked && { draw: { opensAt: moment(enter, event.timeZone), publicSource: source } }),
        });
        if (made.secret) localStorage.setItem(SECRET + event.id, made.secret);
        say(t("The waiting room is there. The event's page leads to it."));
        reload();
      },
    },
    el(
      "div.columns",
      field(t("Lets people in from"), { type: "datetime-local", name: "opens", value: local(start, event.timeZone), required: true }),
      field(t("People a minute"), { type: "number", name: "rate", min: 1, max: 1_000_000, value: 1000, required: true, inputmode: "numeric" }),
      field(t("Minutes to buy"), { type: "number", name: "minutes", min: 1, max: 1440, value: 15, required: true, inputmode: "numeric" }),
    ),
    el("label.check", draw, el("span", t("Draw lots among those who come early"), el("br"), el("span.small.soft", t("Nobody gains by being there first, and anybody can check that it was fair.")))),
    more,
  );
  return el("section.card.stack.readable", el("h2", t("Open a waiting room")), before && el("p.soft", t("The last one is closed.")), el("p.soft", t("Buyers wait their turn, see their position, and are let in one after the other. The desk sells on as usual.")), fields);
}

function running(event, queue, signal) {
  const path = `/events/${event.id}/queue`;
  const now = el("section.card.stack");
  const show = (it) => fill(now, el("div.line.apart", el("h2", t("Now")), badge(...STATUS[it.status])), figures([[number(it.waiting), t("waiting")], [number(it.shopping), t("choosing and paying")], [number(it.admitted), t("let in so far")]]), el("p.soft", t("Lets people in from {0}.", when(it.opensAt, event.timeZone))));
  show(queue);
  let { status } = queue;
  const look = setInterval(async () => {
    if (document.hidden) return;
    const next = await api.get(path).catch(() => null);
    if (!next || signal.aborted) return;
    show(next);
    if (next.status !== status) reload();
    status = next.status;
  }, LOOK_MS);
  signal.addEventListener("abort", () => clearInterval(look));

  const { admission } = queue;
  const changeAdmission = (changes) => saveFields(api.put, `${path}/admission`, admission, changes, { labels: { ratePerMinute: t("People a minute") } });
  const speed = form(
    {
      action: t("Change"),
      main: false,
      async send({ rate }) {
        const saved = await changeAdmission({ ratePerMinute: Number(rate) });
        say(t("{0} people a minute are let in.", number(saved.admission.ratePerMinute ?? Number(rate))));
      },
    },
    field(t("People a minute"), { type: "number", name: "rate", min: 1, max: 1_000_000, value: admission.ratePerMinute ?? 1000, required: true, inputmode: "numeric" }),
  );
  const pause = doing(admission.paused ? t("Let people in again") : t("Let nobody in for now"), async () => {
    await changeAdmission({ paused: !admission.paused });
    reload();
  });
  const close = doing(t("Close the waiting room"), async () => {
    const sure = await ask(t("Close the waiting room?"), t("Everybody who waits can go to the seats at once."), { action: t("Close it"), danger: true, keep: t("Keep it") });
    if (!sure) return;
    await api.remove(path);
    reload();
  }, "danger");
  return el("div.columns.halves", now, queue.draw && draw(event, queue, path), el("section.card.stack", el("h2", t("Pace")), speed, el("div.line", pause, close)));
}

/**
 * The two values of a draw: a public one that nobody could predict, and the secret that was made when it was opened.
 */
function draw(event, { draw, status }, path) {
  const secret = localStorage.getItem(SECRET + event.id);
  const isDue = status === "DRAWING";
  const value = form({ action: t("Set"), main: isDue, send: async ({ publicValue }) => reload(await api.put(`${path}/public-value`, { publicValue })) }, field(t("Public value"), { name: "publicValue", required: true, hint: t("In hexadecimal digits, from: {0}", draw.publicSource) }));
  const reveal = form({ action: t("Draw now"), send: async ({ secret }) => reload(await api.post(`${path}/reveal`, { secret })) }, field(t("Secret"), { name: "secret", required: true, value: secret ?? "", hint: t("It was shown when the waiting room was opened, and is kept in that browser.") }));
  return el(
    "section.card.stack",
    el("h2", t("Draw")),
    draw.seed && el("p", t("The order is drawn. Anybody can check it.")),
    !draw.seed && !isDue && el("p.soft", t("Once nobody can enter any more, come back here: the draw needs the public value and the secret, at the latest on {0}.", when(draw.revealBy, event.timeZone))),
    !draw.seed && secret && el("details", el("summary", t("The secret of this draw")), el("p.code.small", secret), el("p.small.soft", t("Keep it where no buyer sees it."))),
    !draw.seed && isDue && (draw.publicValue ? reveal : value),
  );
}
