// Organisations and the people in them.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { locale, t } from "../shared/texts.js";
import { ask, doing, field, form, say, select } from "../shared/ui.js";
import { keysCard } from "./door.js";
import { editedValues, saveFields } from "./edits.js";
import { minimumField } from "./grace-periods.js";
import { LEGAL_LABELS, contactField, legalFields } from "./legal.js";
import { reload } from "./parts.js";
import { forget, personName } from "./who.js";

const HOUR_MS = 60 * 60 * 1000;

/** Returns "in 6 days". An invitation belongs to no hall, so there is no clock for its date. */
function inDays(time) {
  const hours = Math.round((Date.parse(time) - Date.now()) / HOUR_MS);
  const format = new Intl.RelativeTimeFormat(locale);
  return hours < 48 ? format.format(hours, "hour") : format.format(Math.round(hours / 24), "day");
}

const ROLES = [
  ["manager", t("Manager: events, prices, refunds")],
  ["seller", t("Seller: sells and changes seats")],
  ["door", t("Door: lets people in")],
  ["owner", t("Owner: everything, and the team")],
];
const roleWord = (role) => ROLES.find(([it]) => it === role)[1].split(":")[0];

export default async function team({ me }) {
  const its = await Promise.all(me.organisations.map((organisation) => one(organisation, me)));
  return el(
    "div.stack.wide",
    el("div.line.apart", el("h1", t("Organisation")), el(its.length === 0 ? "a.button.main" : "a.button", { href: "#/organisations/new" }, t("New organisation"))),
    its.length === 0 && el("section.card.readable", el("p", t("You are in no organisation yet. Found one, or ask a colleague to invite you."))),
    its,
  );
}

async function one(organisation, me) {
  const path = `/organisations/${organisation.id}`;
  const shop = el("a", { href: `/o/${organisation.id}`, target: "_blank" }, t("Open your shop"));
  if (organisation.role !== "owner") {
    return el("section.card.stack", el("h2", organisation.name), el("p.soft", t("You are here as {0}. Owners look after the team.", roleWord(organisation.role))), el("p", shop));
  }
  const [{ members }, { invitations }, keys, details] = await Promise.all([api.get(`${path}/members`), api.get(`${path}/invitations`), keysCard(organisation.id), api.get(path)]);
  const member = (person) => {
    const isMe = person.userId === me.id;
    const role = select({ "aria-label": t("Role of {0}", personName(person)) }, ROLES, person.role);
    role.addEventListener("change", async () => {
      try {
        const labels = { role: t("Role"), ...Object.fromEntries(ROLES.map(([it]) => [it, roleWord(it)])) };
        await saveFields(api.put, `${path}/members/${person.userId}`, person, { role: role.value }, { labels });
        forget();
        say(t("{0} is now {1}.", personName(person), roleWord(role.value)));
      } catch (problem) {
        role.value = person.role;
        await ask(t("That didn't work"), problem.message, { action: t("All right"), keep: t("Close") });
      }
    });
    const remove = doing(isMe ? t("Leave") : t("Remove"), async () => {
      const sure = await ask(isMe ? t("Leave {0}?", organisation.name) : t("Remove {0}?", personName(person)), isMe ? t("You lose access to its events.") : t("They lose access to the organisation's events within seconds. API keys that they created keep working: review them on this page."), { action: isMe ? t("Leave") : t("Remove"), danger: true });
      if (!sure) return;
      await api.remove(`${path}/members/${person.userId}`);
      forget();
      reload();
    });
    return el("tr", el("th", { scope: "row" }, personName(person), el("div.small.soft", person.email)), el("td", { "data-label": t("Role") }, role), el("td.number", remove));
  };
  const open = (it) =>
    el("li.line.apart", el("span", it.email, el("span.small.soft", t(" · {0} · expires {1}", roleWord(it.role), inDays(it.expiresAt)), it.createdBy?.email && t(" · invited by {0}", it.createdBy.email))), doing(t("Withdraw"), async () => {
      await api.remove(`${path}/invitations/${it.id}`);
      reload();
    }));
  const invite = form(
    {
      action: t("Send invitation"),
      async send({ email, role }) {
        await api.post(`${path}/invitations`, { email, role });
        say(t("An email is on its way to {0}.", email));
        reload();
      },
    },
    el("div.columns", field(t("Email"), { type: "email", name: "email", required: true, autocomplete: "off" }), field(t("Role"), { as: select({ name: "role" }, ROLES, "seller") })),
  );
  const keeps = el("input", { type: "checkbox", checked: details.keepCodes });
  const minimum = minimumField(details);
  const rename = form(
    {
      action: t("Save"),
      main: false,
      async send(values, _form, touched) {
        const trimmed = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, value.trim()]));
        const changes = { ...editedValues(trimmed, touched, details), ...(keeps.checked !== details.keepCodes && { keepCodes: keeps.checked }), ...minimum.changes() };
        await saveFields(api.patch, path, details, changes, { labels: { ...LEGAL_LABELS, minGraceSeconds: t("Minimum time to take a cancellation back, in seconds") } });
        forget();
        say(t("Saved."));
        reload();
      },
    },
    field(t("Name"), { name: "name", value: details.name, required: true, maxlength: 255 }),
    contactField(details.email),
    legalFields(details),
    el("label.check", keeps, t("Tickets sold at the desk keep their codes when the email address is corrected")),
    minimum.element,
  );
  const head = el("thead", el("tr", el("th", t("Name")), el("th", t("Role")), el("th", el("span.unseen", t("Do")))));
  return el(
    "section.stack",
    el("div.line.apart", el("h2", organisation.name), el("div.line", shop, el("a.button", { href: `#${path}/brand` }, t("Logo and colours")))),
    el(
      "div.sides",
      el(
        "div.stack",
        el("div.card.stack", el("h3", t("Team")), el("table.cards", head, el("tbody", members.map(member))), invitations.length > 0 && [el("h3", t("Invited")), el("ul.plain.stack.tight", invitations.map(open))]),
        el("div.card.stack", el("h3", t("Details")), rename),
      ),
      el("div.stack", el("div.card.stack", el("h3", t("Invite somebody")), invite), keys),
    ),
  );
}
