// An event's door: who came, who is inside, and the links of helpers. Also lists an organisation's links and API keys.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { invite, keysPath } from "../shared/door-link.js";
import { number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, badge, dialog, doing, field, figures, form, say } from "../shared/ui.js";
import { newKey } from "./new-key.js";
import { reload } from "./parts.js";

/** Interval at which the counts are read again: admissions are not among the changes of seats that the page follows. */
const COUNT_MS = 15_000;

/** One key in a list. `about` says what it opens. */
function keyRow(path, key, about, timeZone) {
  const hasEnded = key.expiresAt && Date.parse(key.expiresAt) <= Date.now();
  const end = doing(hasEnded ? t("Remove") : t("End now"), async () => {
    const text = t("Phones and programs that use it are signed out at once. Scans that a phone has not sent yet wait there until somebody signs in.");
    if (!hasEnded && !(await ask(t("End {0}?", key.name), text, { action: t("End it"), danger: true }))) return;
    await api.remove(`${path}/${key.id}`);
    say(t("{0} has ended.", key.name));
    reload();
  });
  const until = key.expiresAt ? t("until {0}", when(key.expiresAt, timeZone)) : t("without an end");
  const quota = key.quota && t("{0} requests in {1} seconds", key.quota.requests, key.quota.seconds);
  const author = key.createdBy && t("created by {0}", key.createdBy.email ?? key.createdBy.userId);
  const review = key.createdBy && key.createdBy.role !== "owner" && badge(t("Review: its creator is no owner"), "warn");
  return el("li.line.apart", el("div.grow", el("p.line", el("strong", key.name), hasEnded ? badge(t("Expired")) : review), el("p.small.soft", [about, until, quota, author].filter(Boolean).join(" · "))), end);
}

export const doorLink = (event) => el("a.button", { href: `/door/#event=${event.id}`, target: "_blank", rel: "noopener" }, t("Scan tickets"));

/** The card on an event's overview, for its managers. */
export async function doorCard(event, me, signal) {
  const counts = el("div.admissions");
  const count = async () => {
    const { sold, admitted, inside } = await api.get(`/events/${event.id}/admissions`);
    fill(counts, figures([[number(admitted), t("came")], [number(inside), t("inside now")], [number(Math.max(sold - admitted, 0)), t("not here yet")]]));
  };
  const path = keysPath(event);
  const mayInvite = !event.organisationId || me.role === "admin" || me.organisations.some(({ id, role }) => id === event.organisationId && role === "owner");
  const [{ apiKeys }] = await Promise.all([mayInvite ? api.get(path) : { apiKeys: [] }, count()]);
  const timer = setInterval(() => (signal.aborted ? clearInterval(timer) : document.hidden || count().catch(() => {})), COUNT_MS);
  const links = apiKeys.filter((key) => key.eventId === event.id);
  const newLink = doing(t("Invite helpers"), async () => (await invite(event.id, t("Main entrance"), api)) && reload());
  return el(
    "section.card.stack",
    el("h2", t("At the door")),
    counts,
    links.length > 0 && el("ul.plain.stack.tight", { "aria-label": t("Door links") }, links.map((key) => keyRow(path, key, "", event.timeZone))),
    el("div.line", el("a.button", { href: `#/events/${event.id}/visitors` }, t("Who came")), mayInvite && newLink),
  );
}

/** Says whether new keys need a password, with a button that changes it. */
function passwordRule(organisationId, isRequired) {
  const save = (password) => api.put(`/organisations/${organisationId}/api-key-policy`, { requirePassword: !isRequired, password });
  const lift = () =>
    dialog(t("Stop asking for the password"), (close) => [
      el("p", t("Anybody at a device where an owner is signed in can then create a key. Owners still get an email about each one.")),
      form(
        { action: t("Allow it"), cancel: () => close(), send: async ({ password }) => close(await save(password || undefined)) },
        field(t("Your password"), { name: "password", type: "password", autocomplete: "current-password" }),
      ),
    ]);
  return el(
    "div.line.apart",
    el("p.small.soft.grow", isRequired ? t("New links and keys need a password or a recent sign-in.") : t("New links and keys need no password.")),
    doing(isRequired ? t("Stop asking for the password") : t("Ask for the password"), async () => (await (isRequired ? lift() : save())) && reload()),
  );
}

/** The card with all keys of an organisation, for its owners. */
export async function keysCard(organisationId) {
  const path = keysPath({ organisationId });
  const { apiKeys, requirePassword } = await api.get(path);
  const row = async (key) => {
    if (!key.eventId) return keyRow(path, key, t("For all events: {0}", key.scopes.join(", ")));
    const event = await api.get(`/events/${key.eventId}`).catch(() => ({ name: key.eventId, timeZone: "?" }));
    return keyRow(path, key, t("Door link for {0}", event.name), event.timeZone);
  };
  return el(
    "div.card.stack",
    el("h3", t("Door links and API keys")),
    apiKeys.length > 0 ? el("ul.plain.stack.tight", await Promise.all(apiKeys.map(row))) : el("p.soft", t("There are none. Invite helpers on the overview of an event.")),
    el("div", doing(t("New API key"), async () => (await newKey(path)) && reload())),
    passwordRule(organisationId, requirePassword !== false),
  );
}
