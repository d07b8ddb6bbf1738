// Builds the actions for one renewal, in the table of subscribers and on its order.

import * as api from "../shared/api.js";
import { el } from "../shared/dom.js";
import { local, moment, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { ask, dialog, doing, field, form, say } from "../shared/ui.js";
import { saveFields } from "./edits.js";
import { changeRenewal, changeSeats, chooseSubstitute, giveSubstitute, withSubstitute } from "./renewal-seats.js";
import { priceField, pricesOf } from "./seasons.js";
import { placeLines } from "./subscription-parts.js";

/**
 * @typedef {import("./seasons.js").Season} Season
 * @typedef {import("./subscription-parts.js").Subscription} Subscription
 * @typedef {(renewal: Subscription, season: Season) => Promise<unknown>} Action Resolves with true after a change.
 */

/**
 * Shows a form in a dialog. Resolves with true once `save` has succeeded, unless that returns false.
 * @param {string} title
 * @param {string} action
 * @param {(values: Record<string, string>) => Promise<unknown>} save
 * @param {unknown[]} children
 */
const formDialog = (title, action, save, ...children) =>
  dialog(title, (/** @type {(isSaved: boolean) => void} */ close) => {
    /** @param {Record<string, string>} values */
    const send = async (values) => (await save(values)) !== false && close(true);
    return form({ draft: undefined, action, cancel: () => close(false), send }, children);
  });

/**
 * @param {string | undefined} time
 * @param {Season} season
 */
export const deadlineField = (time, { timeZone }) =>
  field(t("New deadline"), {
    name: "renewUntil",
    type: "datetime-local",
    required: true,
    value: time && local(time, timeZone || undefined),
    hint: t("Within 90 days, and before the season's next date."),
  });

/** @type {Action} */
const extend = ({ bookingId, renewUntil }, season) =>
  formDialog(
    t("Extend the deadline"),
    t("Save"),
    async (values) => {
      const until = moment(values.renewUntil, season.timeZone || undefined);
      const context = { timeZone: season.timeZone, labels: { renewUntil: t("New deadline") } };
      await saveFields(api.patch, `/bookings/${bookingId}/renewal`, { renewUntil }, { renewUntil: until }, context);
      say(t("Reserved until {0}.", when(until, season.timeZone || undefined)));
    },
    deadlineField(renewUntil, season),
    el("p.small.soft", t("The link stays the same. Subscribers get an email with the new deadline.")),
  );

/** @type {Action} */
async function correctPrice({ bookingId }, season) {
  const { currency } = season;
  /** @type {{ prices: Season["prices"] }} */
  const { prices } = await api.get(`/bookings/${bookingId}/renewal`);
  return formDialog(
    t("Correct the price"),
    t("Save"),
    (values) => changeRenewal(bookingId, { prices }, { prices: pricesOf(values) }, season),
    el("p", t("Enter this subscriber's price of one seat for all dates. A concession applies only if it is lower.")),
    el(
      "div.columns",
      Object.entries(prices).map(([name, value]) => priceField(name, currency, { value })),
    ),
  );
}

/** @param {{ bookingId: string }} renewal */
async function withdraw({ bookingId }) {
  const text = t(
    "Its seats become free on all dates, and its link no longer takes a payment. The subscriber is told by email.",
  );
  if (!(await ask(t("Withdraw this renewal?"), text, { action: t("Withdraw"), danger: true }))) return false;

  await api.remove(`/bookings/${bookingId}/season`);
  say(t("The renewal is withdrawn."));
  return true;
}

/** @type {Action} */
async function offerAgain(renewal, season) {
  const { name, email, phone, address } = renewal;
  const { reference, places } = await api.get(`/bookings/${renewal.bookingId}/renewal`);
  /** @type {import("./renewal-seats.js").Substitute[]} */
  let substitutes = [];

  /** @param {Record<string, string>} values */
  async function offer(values) {
    const renewUntil = moment(values.renewUntil, season.timeZone || undefined);
    const subscribers = [{ reference, name, email, phone, address, places }];
    const { kept, refused } = await api.post(`/seasons/${season.id}/renewals`, {
      renewUntil,
      subscribers,
      substitutes,
      again: true,
      late: true,
      ownDeadline: true,
    });

    const [obstacle] = refused;
    if (!obstacle)
      return say(kept > 0 ? t("The renewal is offered.") : t("This subscriber already has a newer offer."));
    if (!obstacle.eventId) throw new api.Problem(409, obstacle);

    const isChosen = await chooseSubstitute(season, { places, ...obstacle, given: substitutes }, async (added) => {
      substitutes = withSubstitute(substitutes, added);
    });
    if (!isChosen) throw new api.Problem(409, obstacle);
    return offer(values);
  }

  return formDialog(
    t("Offer again"),
    t("Offer again"),
    offer,
    el(
      "p",
      email
        ? t("{0} gets an email with a new link to pay.", email)
        : t("This subscriber has no email address, and can renew only at the desk."),
    ),
    deadlineField(season.renewUntil, season),
  );
}

/**
 * Returns the words and the action of each change that is open to this user.
 * @param {boolean} isOpen
 * @param {boolean} manages
 * @returns {[string, Action][]}
 */
export function renewalActions(isOpen, manages) {
  if (!isOpen) return manages ? [[t("Offer again"), offerAgain]] : [];

  /** @type {[string, Action][]} */
  const ofManagers = manages ? [[t("Correct the price"), correctPrice]] : [];
  return [
    [t("Change seats"), changeSeats],
    [t("Substitute for one date"), giveSubstitute],
    ...ofManagers,
    [t("Extend the deadline"), extend],
    [t("Withdraw"), withdraw],
  ];
}

/**
 * Returns the button of a renewal's row. Several actions share one button, so that the table stays readable.
 * @param {Subscription} renewal
 * @param {{ season: Season, manages: boolean }} context
 * @param {() => unknown} changed
 */
export function renewalButton(renewal, { season, manages }, changed) {
  const isOpen = renewal.status === "OPEN";
  const actions = renewalActions(isOpen, manages);
  if (actions.length === 0 || !["OPEN", "DECLINED", "LAPSED"].includes(renewal.status)) return false;

  const holder = renewal.name || renewal.email || renewal.bookingReference;
  const choose = () =>
    dialog(holder, (/** @type {(action?: Action) => void} */ close) => [
      el("p", placeLines(renewal.places).join("; ")),
      el(
        "div.stack.tight",
        actions.map(([words, action]) => el("button", { type: "button", onclick: () => close(action) }, words)),
      ),
      el("div.line.end", el("button.text", { type: "button", onclick: () => close() }, t("Close"))),
    ]);

  async function run() {
    const action = isOpen ? await choose() : actions[0][1];
    if (await action?.(renewal, season)) await changed();
  }

  const button = doing(isOpen ? t("Change renewal") : actions[0][0], run, "text");
  button.append(el("span.unseen", `: ${holder}`));
  return button;
}
