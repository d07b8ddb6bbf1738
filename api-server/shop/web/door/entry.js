// The steps before scanning: signing in, and choosing the event and the door.

import { el, fill } from "../shared/dom.js";
import { copyLink, readLink, writeLink } from "../shared/door-link.js";
import { clock, count, day } from "../shared/format.js";
import { field, form, languages } from "../shared/ui.js";
import * as api from "./api.js";
import { t } from "../shared/texts.js";
import * as gate from "./gate.js";

const DAY_MS = 24 * 60 * 60 * 1_000;

const frame = (title, ...content) =>
  el("div.page.narrow.stack.wide", el("header.stack.tight", el("p.soft.strong", "Rowlock Door"), el("h1", title)), ...content, el("footer.foot", languages()));

const isInstalled = () => navigator.standalone === true || matchMedia("(display-mode: standalone)").matches;

/** Returns advice for Safari on an iPhone, the only browser in which `standalone` is false. */
function installFirst() {
  if (navigator.standalone !== false) return null;
  const link = api.link().key && writeLink(api.link());
  return el(
    "div.notice.stack.tight",
    el("p", t("On an iPhone, add this page to the home screen first, and sign in there. That icon knows nothing of what you do here in Safari.")),
    link && el("div", el("button", { type: "button", onclick: () => copyLink(link) }, t("Copy the link to paste it there"))),
  );
}

export function signIn(done) {
  const withAccount = form(
    {
      action: t("Sign in"),
      async send({ email, password }) {
        await api.signIn(email, password);
        done();
      },
    },
    field(t("Email"), { name: "email", type: "email", autocomplete: "username", required: true }),
    field(t("Password"), { name: "password", type: "password", autocomplete: "current-password", required: true }),
  );
  const withKey = form(
    {
      action: t("Use this link"),
      main: isInstalled(),
      async send({ key }) {
        const values = readLink(key);
        if (!values.key && /[\s/#]|[^ -~]/.test(key.trim())) throw new api.Refused(0, { field: "key", detail: t("This link has no key. Copy the whole link from the organiser's message, not from the address bar.") });
        api.useLink(values.key ? values : { key: key.trim() });
        done();
      },
    },
    field(t("Link or key"), { name: "key", autocomplete: "off", autocapitalize: "off", autocorrect: "off", spellcheck: "false", required: true, hint: t("Paste the whole link from the organiser, or an API key for doors.") }),
  );
  const paste = async () => {
    const input = withKey.elements.key;
    input.value = await navigator.clipboard.readText().catch(() => input.value);
    withKey.requestSubmit();
  };
  if (navigator.clipboard?.readText) withKey.lastElementChild.append(el("button", { type: "button", onclick: paste }, t("Paste")));
  // On an iPhone, links open in Safari, whose storage the page on the home screen does not share.
  if (isInstalled()) return frame(t("Sign in to scan tickets"), unsent(), withKey, el("details.stack", el("summary", t("I have an account")), withAccount));
  return frame(
    t("Sign in to scan tickets"),
    installFirst(),
    unsent(),
    withAccount,
    el("p.soft", t("Did the organiser send you a link? Open it on this phone: it signs you in.")),
    el("details.stack", el("summary", t("I have a link or a key")), withKey),
  );
}

/** Returns a note about unsent scans of other users on this phone, which wait until somebody is signed in. */
const unsent = () =>
  gate.at.unsent > 0 && el("p.notice.warn", t("{0} on this phone were not sent yet. They are sent once you have signed in.", count(gate.at.unsent, "scan")));

/** Asks for event and door. `given` has the values of a link. */
export function choose(given, done, signInAgain) {
  // The form appears together with the events. If it came first, they would push its button away under a finger.
  const body = el("div.stack", el("p.waits", t("Looking for your events…")));
  const ask = (found) =>
    form(
      { action: t("Start scanning"), send: ({ event: id, door }) => done(found.find((event) => event.id === id), door.trim()) },
      choices(found),
      field(t("Door"), { name: "door", value: given.door ?? t("Main entrance"), maxlength: 40, required: true, hint: t("Shown when somebody comes a second time.") }),
    );
  const load = async () => {
    try {
      const found = given.event ? [await api.call("GET", `/events/${given.event}`)] : await upcoming();
      fill(body, found.length > 0 ? ask(found) : nothing());
    } catch (error) {
      if (error.status === 401) await gate.forget();
      fill(body, el("p.notice.danger", { role: "alert" }, why(error)), el("button", { type: "button", onclick: load }, t("Try again")));
    }
  };
  load();
  const leave = async () => {
    await gate.signOut();
    signInAgain();
  };
  return frame(t("Which event?"), installFirst(), body, el("div", el("button.text", { type: "button", onclick: leave }, t("Sign in as somebody else"))));
}

function why(error) {
  if (error instanceof api.Unanswered) return t("There is no connection to the server.");
  if (error.status === 401) return t("You are signed out, or this key has ended. Sign in again.");
  return error.message;
}

/** Returns events from yesterday on, since a night is not over at midnight, and earlier ones that lasted until then. */
async function upcoming() {
  const from = new Date(Date.now() - DAY_MS).toISOString().slice(0, 10);
  const events = [];
  let cursor = "";
  do {
    const page = await api.call("GET", `/events?date_from=${from}&running=true&limit=100&cursor=${encodeURIComponent(cursor)}`);
    events.push(...page.events);
    cursor = page.nextCursor;
  } while (cursor);
  return events.filter((event) => event.status !== "CANCELLED" && event.status !== "DRAFT");
}

const nothing = () =>
  el("p.notice", t("You have no events to scan for. Ask the organiser to add you to the team as “door”, or for a link."));

function choices(events) {
  const far = (event) => Math.abs(Date.parse(event.date) - Date.now());
  const nearest = events.reduce((best, event) => (far(event) < far(best) ? event : best));
  const choice = (event) =>
    el(
      "label.choice",
      el("input", { type: "radio", name: "event", value: event.id, checked: event === nearest, required: true }),
      el(
        "span.stack.tight",
        el("span.strong", event.name),
        el("span.soft.small", `${day(event.date, event.timeZone)}, ${clock(event.date, event.timeZone)} · ${event.venue.name ?? event.venue}`),
      ),
    );
  return el("fieldset", el("legend", t("Event")), el("div.stack.tight", events.map(choice)));
}
