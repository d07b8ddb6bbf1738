// Extends the deadline of all open renewals of a season, page by page.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { moment, number, when } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { form, guardUnsaved } from "../shared/ui.js";
import { deadlineField } from "./renewal-actions.js";

const LISTED_MAX = 50;

/**
 * Returns the link to the list of open renewals. Their number follows with `count`, since a large season takes seconds.
 * @param {string} seasonId
 */
export function openRenewalsLink(seasonId) {
  const element = el("a", { href: `#/seasons/${seasonId}/subscribers?status=OPEN` }, t("Show list"));

  async function count() {
    // The link works without its number.
    const page = await api.get(`/seasons/${seasonId}/subscriptions`, { limit: 1 }).catch(() => undefined);
    element.textContent = page ? t("Show list ({0})", number(page.counts.open)) : t("Show list");
  }

  return { element, count };
}

/**
 * @param {import("./seasons.js").Season} season
 * @param {Node} listLink
 * @param {AbortSignal} signal
 */
export function deadlinesCard(season, listLink, signal) {
  const zone = season.timeZone || undefined;
  const result = el("div.stack.tight", { "aria-live": "polite" });

  /** @param {string} renewUntil */
  async function extendAll(renewUntil) {
    const bar = el("progress", { "aria-label": t("Renewals") });
    const done = el("span.soft");
    fill(result, bar, done);
    guardUnsaved(bar, () => true);
    const { counts } = await api.get(`/seasons/${season.id}/subscriptions`, { limit: 1 });

    /** @type {string[]} */
    const refused = [];
    let extended = 0;
    let cursor;
    do {
      /** @type {{ extended: number, refusedBookingIds: string[], nextCursor?: string }} */
      const page = await api.patch(`/seasons/${season.id}/renewals`, { renewUntil, cursor });
      extended += page.extended;
      refused.push(...page.refusedBookingIds);
      cursor = page.nextCursor;

      const handled = extended + refused.length;
      Object.assign(bar, { max: Math.max(counts.open, handled, 1), value: handled });
      done.textContent = t("{0} of {1}", number(handled), number(bar.max));
    } while (cursor && !signal.aborted);
    return { extended, refused };
  }

  /** @param {{ renewUntil: string }} values */
  async function send(values) {
    const renewUntil = moment(values.renewUntil, zone);
    const { extended, refused } = await extendAll(renewUntil).catch((problem) => {
      fill(
        result,
        !problem.field && el("p.notice.warn", t("Some deadlines may not be extended yet. It is safe to try again.")),
      );
      throw problem;
    });

    const links = refused.slice(0, LISTED_MAX).map((id) => el("li", el("a", { href: `#/orders/${id}` }, id)));
    fill(
      result,
      el("p.notice", t("Renewals that are open until {0}: {1}", when(renewUntil, zone), number(extended))),
      refused.length > 0 && [
        el("p.notice.warn", t("Not extended, for example because they are being paid: {0}", number(refused.length))),
        el("ul.small", links),
      ],
    );
  }

  return el(
    "section.card.stack",
    el("div.line.apart", el("h2", t("Open renewals")), listLink),
    form(
      { draft: undefined, cancel: undefined, main: false, action: t("Extend all deadlines"), send },
      deadlineField(season.renewUntil, season),
      el("p.small.soft", t("The link stays the same. Subscribers get an email with the new deadline.")),
    ),
    result,
  );
}
