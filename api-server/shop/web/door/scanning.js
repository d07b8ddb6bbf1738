// The screen for volunteers: the camera, the verdict over all of it, and the visitors still to come.

import { el, fill, svg } from "../shared/dom.js";
import { invite } from "../shared/door-link.js";
import { clock, count, day, number } from "../shared/format.js";
import { ask, dialog, say } from "../shared/ui.js";
import * as api from "./api.js";
import { t } from "../shared/texts.js";
import * as camera from "./camera.js";
import * as db from "./db.js";
import * as gate from "./gate.js";
import { allowSound, signal, stayAwake } from "./signals.js";
import * as typed from "./typed.js";

/** Time after which a welcome disappears, unless its ticket type has a condition to check. Other verdicts wait for the volunteer. */
const WELCOME_MS = 2_500;
const UNDO_MS = 10 * 60_000;
const HISTORY = 100;

/** Word and shape of each verdict, for people who see no colours. */
const LOOKS = {
  welcome: { word: t("Come in"), shape: "m20 52 20 22 40-46" },
  out: { word: t("See you later"), shape: "M20 50h56M54 26l24 24-24 24" },
  again: { word: t("Already in"), shape: "M50 20v38M50 74v4" },
  refused: { word: t("Not valid"), shape: "m26 26 48 48M74 26 26 74" },
  other: { word: t("Another event"), shape: "m26 26 48 48M74 26 26 74" },
  several: { word: t("Which ticket?"), shape: "M36 36c0-20 30-20 28 0-1 12-14 10-14 24M50 76v2" },
};

const places = ({ section, row, seatNumber }) =>
  [section, row && t("row {0}", row), seatNumber && t("seat {0}", seatNumber)].filter(Boolean).join(" · ");
const marks = (seat) =>
  [seat?.wheelchair && t("wheelchair space"), seat?.companion && t("wheelchair companion")].filter(Boolean).join(", ");
const zone = () => gate.at.event.timeZone;

/** Formats a time, with the day unless it is today. */
function time(at) {
  const isToday = day(at, zone()) === day(Date.now(), zone());
  return isToday ? clock(at, zone()) : `${day(at, zone())}, ${clock(at, zone())}`;
}

export function scanning({ leave }) {
  const verdict = el("section.verdict", { hidden: true, role: "alert" });
  const status = el("div.status", { role: "status" });
  const counts = el("p.counts");
  const video = el("video", { muted: true, playsinline: true, "aria-label": t("Camera") });
  const view = el("div.view");
  const found = el("ul.plain.found", { "aria-label": t("Found visitors") });
  const recent = el("button", { type: "button", onclick: () => showHistory() }, t("Recent"));
  const search = el("input", {
    type: "search", id: "search", placeholder: t("Name or order"), "aria-label": t("Find by name or order, or scan into this field"),
    autocomplete: "off", autocapitalize: "off", spellcheck: "false", enterkeyhint: "search",
  });

  // The verdict.

  let hiding = 0;
  const hide = () => {
    clearTimeout(hiding);
    verdict.hidden = true;
  };
  const show = (it) => {
    clearTimeout(hiding);
    signal({ other: "refused", out: "welcome" }[it.kind] ?? it.kind);
    const { word, shape } = LOOKS[it.kind];
    const mark = svg("svg", { viewBox: "0 0 100 100", "aria-hidden": "true" }, svg("path", { d: shape }));
    verdict.dataset.kind = it.kind;
    // Undo is in a far corner, so that a thumb on its way to Next can't take an admission back.
    const undo = it.kind === "welcome" && el("button.undo", { type: "button", onclick: () => takeBack(it) }, t("Undo"));
    fill(verdict, el("div.says", mark, el("h2", word), details(it), it.kind === "several" && el("div.line", it.tickets.map(choiceOf))), el("button.next", { type: "button", onclick: hide }, t("Next")), undo);
    verdict.hidden = false;
    if ((it.kind === "welcome" && !it.condition) || it.kind === "out") hiding = setTimeout(hide, WELCOME_MS);
  };
  const details = (it) => [
    it.ticketType && el(`div.type${it.condition ? ".check-it" : ""}`, el("p.strong", it.ticketType), it.condition && el("p", t("Check: {0}", it.condition))),
    it.seat && el("p.seat", places(it.seat)),
    marks(it.seat) && el("p", marks(it.seat)),
    it.name && it.kind !== "other" && el("p", it.name),
    it.kind === "again" && el("p.first", t("First scan {0}", time(it.time)), it.door && ` · ${it.door}`),
    it.kind === "other" && el("p", it.name ? t("This ticket is for {0}, {1}. It stays valid.", it.name, time(it.time)) : t("This ticket is for another event. It stays valid.")),
    it.why && el("p", it.why),
    it.waits && el("p.small", t("Checked by this phone. Sent when there is a network.")),
  ];
  const choiceOf = ({ ticketId, seat, status, ticketType }) =>
    el("button", { type: "button", disabled: status !== "VALID", onclick: () => judge(gate.admitChosen(ticketId)) },
      places(seat), ticketType && ` · ${ticketType}`, status === "REDEEMED" && t(" (already in)"));
  const takeBack = async (it) => {
    hide();
    const isUndone = await gate.undo(it);
    say(isUndone ? t("{0} is valid again.", it.seat ? places(it.seat) : t("The ticket")) : t("This scan can't be undone any more."));
  };

  // One at a time, or answers could overtake each other.
  let judging = Promise.resolve();
  // After an error, such as one of the phone's storage, the next scan must still have a verdict.
  const failed = () => ({ kind: "refused", why: t("Something in this page went wrong. Loading it again may help.") });
  const judge = (asked) => {
    judging = Promise.all([asked.catch(failed), judging]).then(([it]) => show(it));
    return judging;
  };

  // Names, references, and scanners that act as keyboards.

  const look = () => {
    const text = search.value.trim();
    const isCode = typed.hasCode(text);
    const tickets = isCode ? [] : gate.find(text);
    view.hidden = text.length > 1 && !isCode;
    found.hidden = !view.hidden;
    const none = gate.at.listedAt ? t("Nobody on the list has this name or order.") : t("The list of visitors is not on this phone yet.");
    fill(found, tickets.length > 0 ? tickets.map(visitor) : el("li.soft", none));
  };
  const visitor = (ticket) => {
    const first = ticket.used;
    const admit = () => {
      clear();
      judge(gate.admitListed(ticket.ticketId));
    };
    return el(
      "li.line.apart",
      el("div.grow", el("p.strong", ticket.name || t("No name")), el("p.soft.small", `${[ticket.ticketType, places(ticket.seat)].filter(Boolean).join(" · ")} · `, el("span.nowrap", ticket.bookingReference)),
        !first && ticket.leftAt && el("p.small", t("Came, and left at {0}", time(ticket.leftAt)))),
      ticket.refusal || ticket.status === "VOID" ? el("span.badge.danger", t("Not valid"))
        : first && gate.at.leaving ? el("button.main", { type: "button", onclick: admit }, t("Let out"))
        : first ? el("span.badge.warn", t("In since {0}", time(first.at)))
        : !gate.at.leaving && el("button.main", { type: "button", onclick: admit }, t("Let in")),
    );
  };
  const clear = () => {
    search.value = "";
    search.blur();
    look();
  };
  search.addEventListener("input", look);
  const keys = typed.followKeys(search);
  const submit = async () => {
    const text = search.value;
    const { code, reference, barcodes = [], unknown } = typed.read(text, keys.take());
    // The field is cleared before anything is awaited, since the next scan may follow at once.
    clear();
    // Without a network, a reference that the list has is a search.
    if (reference && (gate.at.online || gate.find(text, 1).length === 0)) return judge(gate.admitBooking(reference));
    if (code) return judge(gate.admit(code, true));
    const known = await Promise.all(barcodes.map((barcode) => gate.isOldBarcode(barcode).catch(() => false)));
    const barcode = barcodes[known.indexOf(true)] ?? (gate.find(text, 1).length === 0 && unknown);
    if (barcode) return judge(gate.admit(barcode, true));
    // It was a search. It stays selected, so that the next scan replaces it.
    search.value ||= text;
    search.focus();
    if (search.value === text) search.select();
    return look();
  };
  search.addEventListener("keydown", (event) => {
    if (event.key === "Escape") clear();
    // Some scanners end a code with Tab.
    if (event.key !== "Enter" && !(event.key === "Tab" && typed.intactCode(search.value))) return;
    event.preventDefault();
    submit();
  });
  // A scanner types wherever the focus is. With AltGr, which some layouts need for codes, Windows reports Ctrl and Alt.
  const catchKeys = (event) => {
    const isText = event.key?.length === 1 && !event.metaKey && event.ctrlKey === event.altKey;
    if (!isText || event.target.closest("dialog")) return;
    keys.note(event);
    allowSound();
    if (!event.target.closest("input")) search.focus();
  };

  // The camera.

  let eye = null;
  const startCamera = async () => {
    allowSound();
    stayAwake();
    fill(view, el("p.waits", t("Opening the camera…")));
    try {
      eye = await camera.start(video, (text) => judge(gate.admit(text)), gate.hasOldBarcodes);
      const torch = el("button", { type: "button", "aria-pressed": "false", onclick: () => {
        const isLit = torch.getAttribute("aria-pressed") === "false";
        torch.setAttribute("aria-pressed", String(isLit));
        eye.light(isLit);
      } }, t("Light"));
      const other = el("button", { type: "button", onclick: () => eye.next().catch(() => say(t("There is no other camera."))) }, t("Other camera"));
      fill(view, video, el("div.frame", { "aria-hidden": "true" }), el("div.tools", eye.canLight() && torch, other));
    } catch (error) {
      fill(view, el("p", camera.explain(error)), el("button", { type: "button", onclick: startCamera }, t("Try again")));
    }
  };

  // The history of scans.

  const showHistory = async () => {
    gate.at.late = 0;
    paint();
    const entries = (await db.history(HISTORY)).filter((entry) => entry.eventId === gate.at.event.id);
    const row = (entry, close) => {
      const canUndo = entry.kind === "welcome" && !entry.undone && Date.now() - entry.scannedAt < UNDO_MS && gate.canUndo(entry);
      const undo = () => {
        close();
        takeBack(entry);
      };
      return el("li.line.apart", el("div.grow", el("p.strong", said(entry)), el("p.soft.small", `${time(entry.scannedAt)} ${more(entry)}`)),
        canUndo && el("button", { type: "button", onclick: undo }, t("Undo")));
    };
    await dialog(t("Recent scans"), (close) => [
      entries.length > 0 ? el("ul.plain.rows.recent", entries.map((entry) => row(entry, close))) : el("p.soft", t("Nothing was scanned yet.")),
      el("div.line.end", el("button.main", { type: "button", onclick: () => close() }, t("Close"))),
    ]);
  };
  const said = (entry) => {
    if (entry.kind !== "late") return entry.undone ? t("Undone") : LOOKS[entry.kind].word;
    const words = { CONFLICT: t("Let in twice"), VOID: t("Let in with a refunded ticket"), REPLACED: t("Let in with an old code"), NOT_UNDONE: t("Not undone: the ticket stays used") };
    return words[entry.status] ?? t("Let in with a ticket that is not valid");
  };
  const more = (entry) => {
    const first = entry.time && (entry.kind === "late" || entry.kind === "again") && t("· first {0}, {1}", time(entry.time), entry.door);
    return [entry.name && `· ${entry.name}`, entry.ticketType && `· ${entry.ticketType}`, entry.seat && `· ${places(entry.seat)}`, first, entry.why && `· ${entry.why}`].filter(Boolean).join(" ");
  };

  // The event and door of this phone.

  const showMenu = async () => {
    const { event, door, listedAt } = gate.at;
    const chosen = await dialog(event.name, (close) => [
      el("p", `${day(event.date, zone())}, ${clock(event.date, zone())} · ${door}`),
      el("p.soft.small", listedAt ? t("List of visitors from {0}", time(listedAt)) : t("The list of visitors is not on this phone yet.")),
      el(
        "div.stack.tight",
        [["list", t("Update the list")], !api.link().key && ["invite", t("Invite helpers")], ["place", t("Change event or door")], ["out", t("Sign out")]].filter(Boolean).map(([value, words]) =>
          el("button", { type: "button", onclick: () => close(value) }, words)),
      ),
      el("div.line.end", el("button.main", { type: "button", onclick: () => close() }, t("Go on scanning"))),
    ]);
    if (chosen === "list") gate.prepare().then(() => say(t("The list is up to date.")), () => say(t("The server can't be reached now.")));
    if (chosen === "invite") inviteHelpers();
    if (chosen === "place") end();
    if (chosen === "out") signOut();
  };
  const inviteHelpers = () => {
    const call = (method, path, options) => api.call(method, path, options).catch((error) => {
      throw error instanceof api.Refused ? error : new api.Refused(0, { detail: t("The server can't be reached now.") });
    });
    const calls = { get: (path) => call("GET", path), post: (path, body) => call("POST", path, { body, id: api.name() }) };
    invite(gate.at.event.id, gate.at.door, calls).catch((error) => say(error.message));
  };
  const signOut = async () => {
    const { unsent } = gate.at;
    const text = unsent > 0
      ? t("{0} of this phone were not sent yet. They stay on it until somebody signs in again.", count(unsent, "scan"))
      : t("The list of visitors is removed from this phone.");
    if (!(await ask(t("Sign out?"), text, { action: t("Sign out"), danger: unsent > 0 }))) return;
    await gate.signOut();
    end();
  };

  const way = el("button.way", { type: "button", onclick: () => {
    gate.at.leaving = !gate.at.leaving;
    paint();
    look();
  } });
  const button = el("button.text.place", { type: "button", onclick: showMenu });
  const paint = () => {
    const { event, door, online, unsent, counts: now, signInNeeded, problem, late } = gate.at;
    if (!event) return;
    fill(button, el("span.strong", event.name), el("span.small", `${day(event.date, zone())}, ${clock(event.date, zone())} · ${door}`), el("span.unseen", t(", menu")));
    const state = signInNeeded ? "signed-out" : online ? (problem ? "problem" : unsent > 0 ? "sending" : "online") : "offline";
    status.dataset.state = state;
    const words = {
      "signed-out": t("Signed out. Scanning goes on; sign in to send."), problem, sending: t("Sending…"), online: t("Online"), offline: t("Offline"),
    };
    fill(status, el("span", words[state]), unsent > 0 && el("strong.unsent", number(unsent), el("span", unsent === 1 ? t(" scan not sent") : t(" scans not sent"))),
      signInNeeded && el("button", { type: "button", onclick: signIn }, t("Sign in")));
    fill(recent, t("Recent"), late > 0 && el("span.badge.danger", t("{0} to check", late)));
    way.textContent = gate.at.leaving ? t("Letting out") : t("Letting in");
    way.setAttribute("aria-pressed", String(gate.at.leaving));
    // Stored counts may have no `inside`.
    const inside = now?.inside ?? now?.admitted;
    fill(counts, now && [el("strong", number(inside)), t(" of {0} are in", number(now.sold)), now.admitted > inside && el("span", t(" · {0} came", number(now.admitted)))]);
    // Names that were removed from the phone must leave the screen, too.
    if (!gate.at.listedAt) look();
  };
  const signIn = async () => {
    await gate.signOut(true);
    end();
  };

  const awake = () => {
    stayAwake();
    if (!document.hidden) gate.look();
  };
  const offline = () => gate.lose();
  const listeners = [[document, "keydown", catchKeys], [document, "visibilitychange", awake], [window, "online", gate.look], [window, "offline", offline], [document, "pointerdown", allowSound]];
  listeners.forEach(([target, name, act]) => target.addEventListener(name, act));
  const end = () => {
    eye?.stop();
    listeners.forEach(([target, name, act]) => target.removeEventListener(name, act));
    gate.close();
    leave();
  };

  gate.onChange(paint);
  fill(view, el("button.main.begin", { type: "button", onclick: startCamera }, t("Start the camera")), el("p.small", t("Or use a USB or Bluetooth scanner.")));
  // Users who allowed the camera before are not asked again.
  navigator.permissions?.query({ name: "camera" }).then(({ state }) => state === "granted" && startCamera(), () => null);
  paint();
  look();
  return el("div.door", el("header", el("h1.unseen", t("Scan tickets")), button, status), view, found, verdict, el("footer", el("div.line.apart", counts, way), el("div.line", el("div.grow", search), recent)));
}
