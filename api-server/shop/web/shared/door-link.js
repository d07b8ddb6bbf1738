// Door links, which sign helpers in at the door of one event. The desk and the door both create them.

import { el } from "./dom.js";
import { when } from "./format.js";
import { t } from "./texts.js";
import { dialog, field, form, say } from "./ui.js";

const DAY_MS = 24 * 60 * 60 * 1_000;
const NAME_BYTES_MAX = 64;

/** Returns the path of the API keys that an event's links are among. */
export const keysPath = ({ organisationId }) => (organisationId ? `/organisations/${organisationId}/api-keys` : "/users/me/api-keys");

/** Returns the values in a link, `…/door/#key=…&event=…&door=…&until=…`. The part behind # is sent to no server. */
export const readLink = (text) => Object.fromEntries(new URLSearchParams(/#(\S*)/.exec(text)?.[1] ?? ""));

export const writeLink = (values) => `${location.origin}/door/#${new URLSearchParams(Object.entries(values).filter(([, value]) => value))}`;

export const copyLink = (link) => navigator.clipboard.writeText(link).then(() => say(t("Copied.")), () => say(t("Select the link and copy it.")));

/** Returns the time at which a new link ends: a day after the event, or after the last day of a festival. */
const endOf = (event, lastDayMs) => new Date(Math.max(Date.parse(event.endDate ?? event.date), lastDayMs, Date.now()) + DAY_MS).toISOString();

const shorten = (text) => text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(NAME_BYTES_MAX)).read);

/**
 * Asks for the door's name, and for the password if the server wants it, then creates a link and shows it. `get(path)`
 * and `post(path, body)` call the API.
 */
export async function invite(id, door, { get, post }) {
  const [event, terms] = await Promise.all([get(`/events/${id}`), get(`/events/${id}/terms`).catch(() => ({}))]);
  // A day of a festival lasts until the next morning, in any time zone.
  const days = (terms.capacities ?? []).filter(({ date }) => date).map(({ date }) => Date.parse(date) + DAY_MS);
  const until = endOf(event, Math.max(0, ...days));
  const password = field(t("Your password"), { name: "password", type: "password", autocomplete: "current-password" });
  password.hidden = true;
  const link = await dialog(t("Invite helpers"), (close) => [
    el("p", t("Whoever has the link can scan for this event, and sees its visitors' names, until {0}. Send it only to people whom you trust.", when(until, event.timeZone))),
    form(
      {
        action: t("Create the link"),
        cancel: () => close(),
        async send(typed) {
          const name = typed.door.trim();
          const body = { name: shorten(name), role: "door", scopes: ["tickets:redeem"], eventId: id, expiresAt: until, password: typed.password || undefined };
          try {
            const { key } = await post(keysPath(event), body);
            close(writeLink({ key, event: id, door: name, until }));
          } catch (problem) {
            if (problem.field === "password" && !typed.password) {
              password.hidden = false;
              problem.message = t("A link lasts longer than your session, so it needs your password.");
            } else if (problem.status === 403 && !problem.field) {
              problem.message = t("Only an owner of the organisation can invite helpers.");
            }
            throw problem;
          }
        },
      },
      field(t("Door"), { name: "door", "data-problem": "name", value: door, maxlength: 40, required: true }),
      password,
    ),
  ]);
  if (!link) return false;
  await dialog(t("Invite helpers"), (close) => [
    el("p", t("The link is shown only now. You can end it in the desk, under Organisation or on the event's page.")),
    el("input", { value: link, readonly: true, "aria-label": t("Link"), onfocus: ({ target }) => target.select() }),
    el("div.line.end", el("button", { type: "button", onclick: () => close() }, t("Close")),
      navigator.share && el("button", { type: "button", onclick: () => navigator.share({ title: event.name, url: link }).catch(() => null) }, t("Share")),
      el("button.main", { type: "button", onclick: () => copyLink(link) }, t("Copy"))),
  ]);
  return true;
}
