// The organisation that something is created for. Members of only one are not asked.

import { el } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { field, select } from "../shared/ui.js";

export function ownerField(me) {
  const choices = me.managed.map(({ id, name }) => [id, name]);
  if (choices.length === 0) return null;
  if (choices.length === 1) return el("input", { type: "hidden", name: "organisationId", value: choices[0][0] });
  return field(t("For"), { as: select({ name: "organisationId" }, choices) });
}
