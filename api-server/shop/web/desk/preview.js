// Opens an event in the shop as the signed-in user, who sees it there while it is still a draft.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import * as session from "../shared/session.js";
import { t } from "../shared/texts.js";

export default async function preview({ event: id }) {
  const event = await api.get(`/events/${id}`);
  const response = await fetch("/preview", { method: "POST", headers: { authorization: `Bearer ${await session.token()}` } });
  if (!response.ok) throw new api.Problem(response.status, await response.json().catch(() => ({})));
  location.replace(`/events/${event.id}`);
  return el("p.waits", { role: "status" }, t("Loading"));
}
