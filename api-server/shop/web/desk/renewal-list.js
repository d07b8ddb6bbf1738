// The first step of an offer of renewals: its subscribers, from an earlier season or from a spreadsheet.

import * as api from "../shared/api.js";
import { el, fill } from "../shared/dom.js";
import { number } from "../shared/format.js";
import { t } from "../shared/texts.js";
import { complain, field, figures, form, select } from "../shared/ui.js";
import { columnMapper, PERSON_MEANINGS, PLACE_MEANINGS } from "./columns.js";
import { encodingField, textOf } from "./file-text.js";
import { placeLines } from "./subscription-parts.js";

/** @typedef {{ reference: string, name: string, email: string, places: import("./subscription-parts.js").Place[] }} Subscriber */
/** @typedef {{ subscribers: Subscriber[], problems: string[], notes: string[], warnings?: string[] }} List */

const LISTED_MAX = 200;
const PREVIEWED = 3;
const MEANINGS = [
  ["reference", t("Customer number")],
  ...PERSON_MEANINGS,
  ...PLACE_MEANINGS,
  ["lastseat", t("Last seat of a block")],
  ["type", t("Ticket type")],
];
const NAME_MEANINGS = ["name", "firstname", "lastname"];

/** @type {Record<string, string>} */
const QUESTIONS = {
  seat: t("Which column has the seat?"),
  row: t("Which column has the row?"),
  section: t("Which column has the section?"),
  name: t("Which column has the name?"),
  email: t("Which column has the email address?"),
};

/** @param {(string | Node)[]} items */
export const shortList = (items) => [
  el(
    "ul.plain.small.stack.tight",
    items.slice(0, LISTED_MAX).map((it) => el("li", it)),
  ),
  items.length > LISTED_MAX && el("p.small", t("These are the first {0} of {1}.", LISTED_MAX, number(items.length))),
];

/**
 * @param {string} season
 * @returns {Promise<List>}
 */
async function subscribersOf(season) {
  const subscribers = [];
  let doubtful = 0;
  for (let cursor = "0"; cursor;) {
    const page = await api.get(`/seasons/${season}/subscribers`, { cursor, limit: 25000 });
    doubtful += page.doubts?.length ?? 0;
    subscribers.push(...page.subscribers);
    cursor = page.nextCursor;
  }
  return {
    subscribers,
    problems: [],
    notes: doubtful > 0 ? [t("Subscribers to check before the next renewals: {0}", number(doubtful))] : [],
  };
}

/**
 * Puts the subscriber's name before each problem of a line, and joins the problems of one subscriber.
 * @param {string[]} problems
 * @param {(line: number) => string} nameAt
 */
function withNames(problems, nameAt) {
  /** @type {Map<string, string>} */
  const named = new Map();
  for (const problem of problems) {
    const name = nameAt(Number(/^line (\d+)/.exec(problem)?.[1]));
    if (name) named.set(name, named.has(name) ? `${named.get(name)}; ${problem}` : `${name}: ${problem}`);
    else named.set(problem, problem);
  }
  return [...named.values()];
}

/** @param {List} list */
function preview({ subscribers, problems, warnings = [] }) {
  /** @param {Subscriber} subscriber */
  const row = ({ name, email, reference, places }) =>
    el(
      "tr",
      el("td", el("strong", name || reference || t("No name")), el("div.soft", email || t("No email address"))),
      el("td", placeLines(places).join("; ")),
    );
  const seats = subscribers.reduce((all, it) => all + it.places.length, 0);

  return [
    figures([
      [number(subscribers.length), t("subscribers read")],
      [number(seats), t("seats read")],
      problems.length > 0 && [number(problems.length), t("not readable")],
    ]),
    warnings.map((warning) => el("p.notice.warn", warning)),
    problems.length > 0 && el("div.notice.warn", shortList(problems)),
    subscribers.length > 0 &&
      el(
        "table.small.first-subscribers",
        el("caption", t("The first subscribers")),
        el("tbody", subscribers.slice(0, PREVIEWED).map(row)),
      ),
  ];
}

/**
 * The fields of a spreadsheet. It is read again at each change, so that staff see at once what their choice does.
 * @param {string} seasonId
 */
function spreadsheet(seasonId) {
  const mapper = columnMapper({ statuses: true });
  const file = field(t("CSV file"), {
    name: "table",
    type: "file",
    accept: ".csv,.tsv,.txt",
    required: true,
    hint: t("A line for each seat, with the columns name, email, section, row and seat."),
  });
  const input = /** @type {HTMLInputElement} */ (file.querySelector("input"));
  const encoding = Object.assign(encodingField(), { hidden: true });
  const [question, result] = [el("div.column-question"), el("div.stack.list-result", { "aria-live": "polite" })];
  let turn = 0;

  /** @param {string} meaning */
  function askForColumn(meaning) {
    const choice = select({}, [["", t("Choose a column")], ...mapper.choices()], "");
    choice.addEventListener("change", () => mapper.choose(choice.value, meaning));
    fill(
      question,
      field(
        QUESTIONS[meaning] ?? t("Which column is “{0}”?", MEANINGS.find(([it]) => it === meaning)?.[1] ?? meaning),
        { as: choice },
      ),
    );
  }

  /**
   * @param {string} table
   * @param {{ message: string, body?: { headers?: string[], detail?: string } }} problem
   */
  function explain(table, { message, body }) {
    // The API words these two problems for the command line.
    const meaning = /(?:no column was found for|could each be) the (\w+);/.exec(body?.detail ?? "")?.[1];
    if (body?.headers) mapper.show(table, { headers: body.headers, meanings: MEANINGS, open: !meaning });
    if (meaning) askForColumn(meaning);
    else complain(input, message);
  }

  function clear() {
    fill(question);
    fill(result);
  }

  /** @returns {Promise<string | undefined>} */
  async function chosenText() {
    const chosen = input.files?.[0];
    if (!chosen) return undefined;

    return textOf(chosen, encoding.querySelector("select")?.value).catch((problem) => {
      encoding.hidden = false;
      complain(input, problem.message);
      return undefined;
    });
  }

  /** @returns {Promise<List | undefined>} Nothing if the fields show a problem, or have changed meanwhile. */
  async function read() {
    const own = (turn += 1);
    const hadFocus = question.contains(document.activeElement);
    complain(input, "");
    const table = await chosenText();
    if (table === undefined) {
      clear();
      return undefined;
    }

    const list = await api
      .post(`/seasons/${seasonId}/read-subscribers`, { table, columns: mapper.rules() || undefined })
      .catch((problem) => ({ problem }));
    if (own !== turn) return undefined;
    clear();
    if (list.problem) explain(table, list.problem);
    const found = list.problem ? undefined : show(table, list);
    if (hadFocus)
      (question.querySelector("select") ?? mapper.element.querySelector("summary")).focus({ preventScroll: true });
    return found;
  }

  /**
   * @param {string} table
   * @param {List & { columns?: string[], unusedColumns?: string[] }} answer
   */
  function show(table, { subscribers, problems, notes, columns = [], unusedColumns = [], warnings = [] }) {
    const read = columns.map((it) => [it.slice(0, it.indexOf("=")), it.slice(it.indexOf("=") + 1)]);
    mapper.show(table, {
      headers: [...read.map(([, header]) => header), ...unusedColumns],
      meanings: MEANINGS,
      read: columns,
      open: warnings.length > 0,
    });

    const nameHeaders = NAME_MEANINGS.flatMap((wanted) =>
      read.filter(([meaning]) => meaning === wanted).map(([, header]) => header),
    );
    if (nameHeaders.length === 0 && unusedColumns.length > 0) askForColumn("name");

    const list = {
      subscribers,
      warnings,
      problems: withNames(problems, (line) => mapper.cells(line, nameHeaders).join(" ").trim()),
      notes: notes.filter((note) => !warnings.includes(note)),
    };
    fill(result, preview(list));
    return list;
  }

  /** @param {Event} change */
  async function readAndShow({ target }) {
    await read();
    // On a phone, "Next" is in view while the warnings about a new file would be below the screen.
    if (target === input) (question.hasChildNodes() ? question : result).scrollIntoView({ block: "nearest" });
  }

  input.addEventListener("change", mapper.reset);
  return {
    element: el("div.stack", { onchange: readAndShow }, file, encoding, question, result, mapper.element),
    read,
    question,
  };
}

/**
 * @param {string} seasonId
 * @param {{ earlier: import("./seasons.js").Season[], from: string | null }} sources
 * @param {(list: List) => void} done
 */
export function listStep(seasonId, { earlier, from }, done) {
  const table = spreadsheet(seasonId);
  const showSource = () => (table.element.hidden = source.value !== "");
  const source = select(
    { name: "source", onchange: showSource },
    [...earlier.map((it) => [it.id, it.name]), ["", t("A spreadsheet")]],
    from,
  );
  showSource();

  async function send() {
    const list = await (source.value ? subscribersOf(source.value) : table.read());
    if (!list) return (table.question.querySelector("select") ?? table.element.querySelector("input")).focus();
    if (list.subscribers.length === 0)
      throw new api.Problem(0, { detail: t("This list has no subscriber who can be offered a renewal.") });
    return done(list);
  }

  return form(
    { draft: undefined, cancel: undefined, action: t("Next"), sticky: true, send },
    earlier.length > 0 && field(t("Subscribers from"), { as: source }),
    table.element,
  );
}
