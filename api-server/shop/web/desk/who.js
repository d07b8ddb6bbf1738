// The signed-in user and their rights. The server decides; this only hides buttons that would be refused.

import * as api from "../shared/api.js";
import * as session from "../shared/session.js";
import { t } from "../shared/texts.js";

let known = null;

session.onChange(() => {
  if (known && known.id !== session.user()?.id) known = null;
});

/** Forgets the user's organisations, after a change to them. */
export const forget = () => (known = null);

export async function who() {
  if (known) return known;
  const [me, { organisations }] = await Promise.all([api.get("/users/me"), api.get("/users/me/organisations")]);
  const roleIn = (id) => organisations.find((organisation) => organisation.id === id)?.role;
  const can = (roles) => (it) =>
    me.role === "admin" || (it.organisationId ? roles.includes(roleIn(it.organisationId)) : me.role === "organiser");
  const manages = can(["owner", "manager"]);
  const isOrganiser = me.role === "organiser" || me.role === "admin";
  const house = { id: "", name: t("Events of no organisation") };
  known = {
    ...me,
    organisations,
    /** Organisations for which the user may create halls and events. */
    managed: organisations.filter(({ role }) => role === "owner" || role === "manager"),
    /** The user may also create halls and events of no organisation. */
    isOrganiser,
    /** Organisations for which the user may take money at the desk. */
    tills: [...organisations.filter(({ role }) => role !== "door"), ...(isOrganiser ? [house] : [])],
    mayFound: ["founder", "organiser", "admin"].includes(me.role),
    manages,
    sells: can(["owner", "manager", "seller"]),
  };
  return known;
}

export const personName = (person, unnamed = t("No name")) =>
  person?.name || [person?.firstName, person?.lastName].filter(Boolean).join(" ") || person?.email || (person?.customer ? t("Customer {0}", person.customer) : unnamed);
