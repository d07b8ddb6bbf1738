// A list inside a form, such as the fees of an event: lines are added, changed and removed.

import { el, fill, fresh } from "../shared/dom.js";
import { t } from "../shared/texts.js";
import { field, select } from "../shared/ui.js";

/**
 * Returns the card, and a function that draws its lines again. `items` are flat objects, which are changed in place.
 * `parts(item)` returns the fields of a line, as `[key, label, options]`; options are those of `field`, with `choices`
 * for a list to choose from, or `tick` for a yes or no. Fields are named as the API names them: `fees[0].name`.
 */
export function listCard({ name, title, about, none, items, blank, add, parts }) {
  const list = el("div.stack");
  const draw = () => fill(list, items.length === 0 && el("p.soft", none), items.map(line));

  function line(item, at) {
    const take = (key, input) => {
      input.name = `${name}[${at}].${key}`;
      input.addEventListener("input", () => (item[key] = input.type === "checkbox" ? input.checked : input.value));
      return input;
    };
    const one = ([key, label, { choices, tick, ...options } = {}]) => {
      if (tick) return el("label.check", take(key, el("input", { type: "checkbox", id: fresh("tick"), checked: item[key] })), label);
      const it = field(label, { ...options, value: item[key] ?? "", ...(choices && { as: select({}, choices, item[key]) }) });
      take(key, it.querySelector("input, select"));
      return it;
    };
    const all = parts(item);
    const remove = () => {
      items.splice(at, 1);
      draw();
      more.focus();
    };
    return el(
      "fieldset.part.stack.tight",
      el("legend.unseen", t("{0}, line {1}", item.name || title, at + 1)),
      el("div.columns.thirds", all.filter(([, , options]) => !options?.tick).map(one)),
      el("div", all.filter(([, , options]) => options?.tick).map(one)),
      el("div", el("button.text.danger", { type: "button", onclick: remove }, t("Remove"), el("span.unseen", ` ${item.name ?? ""}`))),
    );
  }
  const more = el("button", { type: "button" }, add);
  more.addEventListener("click", () => {
    items.push(blank());
    draw();
    [...list.lastElementChild.querySelectorAll("input")].find((input) => input.value === "")?.focus();
  });
  draw();
  return { element: el("section.card.stack", el("div.stack.tight", el("h2", title), el("p.soft.small", about)), list, el("div", more)), draw };
}
